/**
 * Two datacenters of three racks on this machine, with the proxies between their nodes. It carries out the faults of
 * the schedule.
 */
import { type RingNode, topologyBody, type VerifyBody, verifyBody } from "../../../core/admin_bodies.ts";
import type { Consistency } from "../../../core/consistency.ts";
import { describeNode } from "../../cluster/files.ts";
import { ClusterError, planCluster } from "../../cluster/plan.ts";
import { AdminClient, AdminError } from "../shared/admin_client.ts";
import { bytes } from "../shared/format.ts";
import { nameOf } from "../demo/names.ts";
import { isFree, portsOf } from "../demo/ports.ts";
import { describeSample } from "../../describe.ts";
import { consistency } from "../../value_types.ts";
import { type LinkPair, Links } from "./links.ts";
import { NodeProcess } from "../process/node_process.ts";
import { failPower } from "./power_failure.ts";
import type { Fault } from "./schedule.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { sleep } from "../../../core/system/clock.ts";

const DATACENTERS = [{ name: "dc1", racks: 3 }, { name: "dc2", racks: 3 }];
/** Of each key: one per rack. */
export const COPIES = 6;
/** Below the range from which systems take ports for connections, so that a node finds its port after a restart. */
const PORTS = { first: 10_000, last: 29_800, step: 300 };
/** The ports of the nodes are ten apart; those of the proxies follow. */
const LINK_PORTS_OFFSET = 120;
const START_MS = 60_000;
const STOP_MS = 60_000;
/** How long a rack misses writes before a power failure: enough for the others to replace it as the primary. */
const BEHIND_MS = 1_500;
/** How long the racks that lack the last writes are alone after a power failure: enough for an election. */
const ALONE_MS = 2_500;
const DATA_FILE = "node.db";
const POLL_MS = 50;
const TIMEOUT_MS = 2_000;
/** Replicas that are further behind lack too much for the others to lose their data. */
const LAG_MS_MAX = 1_000;
/** Keys per second: all of them in a moment. */
const VERIFY_RATE = 100_000;

export interface ClusterNode {
  readonly index: number;
  /** `dc1 rack2`. */
  readonly name: string;
  readonly datacenter: string;
  readonly clientPort: number;
  readonly statsPort: number;
  /** `data` is the folder of the embedded engine's files. */
  readonly files: { readonly log: string; readonly data: string };
  readonly process: NodeProcess;
  readonly admin: AdminClient;
}

export class Cluster {
  readonly nodes: readonly ClusterNode[];
  /** The indexes of the nodes of each datacenter. */
  readonly datacenters: readonly (readonly number[])[];
  readonly #links: Links;
  #isStopped = false;

  private constructor(nodes: readonly ClusterNode[], links: Links) {
    this.nodes = nodes;
    this.#links = links;
    this.datacenters = DATACENTERS.map(({ name }) =>
      nodes.filter((node) => node.datacenter === name).map(({ index }) => index)
    );
  }

  /**
   * Writes the configuration files to `folder`. `onEnd` is called if a node ends by itself.
   *
   * @throws {ClusterError} if no ports are free.
   */
  static async create(
    { folder, level, nodesPerRack = 1 }: { folder: string; level: Consistency; nodesPerRack?: number },
    onEnd: (node: ClusterNode, reason: string) => void,
  ): Promise<Cluster> {
    const port = findPorts();
    const plans = planCluster({
      datacenters: DATACENTERS.map((datacenter) => ({ ...datacenter, nodes: nodesPerRack })),
      settings: [
        { key: "listen", value: `{host}:${port}` },
        { key: "dyn_listen", value: `{host}:${port + 1}` },
        { key: "stats_listen", value: `{host}:${port + 2}` },
        { key: "servers", value: `embedded:${folder}/node{n}/${DATA_FILE}` },
        { key: "read_consistency", value: consistency.format(level) },
        { key: "write_consistency", value: consistency.format(level) },
        // Histories need an atomic MGET.
        ...nodesPerRack > 1 ? [{ key: "strict_order", value: "true" }] : [],
      ],
    });
    const pairs = plans.flatMap((_, from) => plans.map((_, to) => ({ from, to }))).filter(({ from, to }) => from !== to)
      .map(({ from, to }, i): LinkPair => (
        { from, to, port: port + LINK_PORTS_OFFSET + i, targetPort: plans[to]!.peerPort }
      ));
    const nodes: ClusterNode[] = [];
    for (const [index, plan] of plans.entries()) {
      const files = {
        conf: `${folder}/node${index + 1}.yml`,
        log: `${folder}/node${index + 1}.log`,
        data: `${folder}/node${index + 1}`,
      };
      // A node knows the others by the addresses of the proxies, and recognises them by their racks.
      const known = plans.map((other, to) => {
        const pair = pairs.find((pair) => pair.from === index && pair.to === to);
        return pair === undefined ? other : { ...other, peerPort: pair.port };
      });
      await Deno.mkdir(files.data);
      await Deno.writeTextFile(files.conf, describeSample(describeNode(plan, known, "A node of a torture run.")));
      const { clients, stats } = portsOf(plan);
      const node: ClusterNode = {
        index,
        name: nameOf(plan, plans),
        datacenter: plan.datacenter,
        clientPort: clients,
        statsPort: stats,
        files,
        process: new NodeProcess(files.conf, {
          onLog: (line) => Deno.writeTextFileSync(files.log, `${line}\n`, { append: true }),
          onEnd: (reason) => onEnd(node, reason),
        }),
        admin: new AdminClient({ kind: "tcp", host: "127.0.0.1", port: stats }, { timeoutMs: TIMEOUT_MS }),
      };
      nodes.push(node);
    }
    return new Cluster(nodes, new Links(pairs));
  }

  /** Returns when all nodes serve clients and are connected to each other. */
  async start(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.#start(node)));
    await this.awaitReplicas(START_MS);
  }
  /** Starts the nodes that have ended by themselves. */
  async startMissing(): Promise<void> {
    await Promise.all(this.nodes.filter(({ process }) => !process.isRunning).map((node) => this.#start(node)));
  }
  /** Returns true when the node is ready; false if it has ended, or isn't ready in time. */
  async #start(node: ClusterNode): Promise<boolean> {
    await this.#launch(node);
    return await this.#until(node, "/readyz");
  }
  /** Returns when the other nodes can connect to it. */
  async #launch(node: ClusterNode): Promise<void> {
    if (this.#isStopped) return;
    node.process.start();
    await this.#until(node, "/healthz");
    if (node.process.isRunning) this.#links.setListening(node.index, true);
  }
  async #until(node: ClusterNode, path: string): Promise<boolean> {
    const deadline = performance.now() + START_MS;
    while (node.process.isRunning && !this.#isStopped && performance.now() < deadline) {
      const response = await node.admin.get(path).catch(() => undefined);
      if (response?.status === 200) return true;
      await sleep(POLL_MS);
    }
    return false;
  }

  /**
   * Waits until every node has all keys and is at most a moment behind.
   *
   * @throws {ClusterError} with what is missing, after `limitMs`, or at once if a node has ended.
   */
  async awaitReplicas(limitMs: number): Promise<void> {
    const deadline = performance.now() + limitMs;
    while (!this.#isStopped) {
      const ended = this.nodes.find(({ process }) => !process.isRunning);
      if (ended !== undefined) throw new ClusterError(`${ended.name} doesn't run; see ${ended.files.log}`);
      const problem = await this.#problemOf(this.nodes);
      if (problem === undefined) return;
      if (performance.now() > deadline) {
        throw new ClusterError(`the nodes weren't ready within ${limitMs / 1000} s: ${problem}`);
      }
      await sleep(POLL_MS);
    }
  }
  /** Why these nodes don't have everything, or aren't connected to all others; undefined if they are. */
  async #problemOf(nodes: readonly ClusterNode[]): Promise<string | undefined> {
    const isChecked = (datacenter: string) => nodes.some((node) => node.datacenter === datacenter);
    for (const node of nodes) {
      try {
        const { placements, datacenters } = await node.admin.getObject("/topology", topologyBody);
        if (placements === null || placements.some(({ primary }) => primary === null)) {
          return `${node.name} has no primary`;
        }
        for (const { name: datacenter, racks } of datacenters.filter(({ name }) => isChecked(name))) {
          for (const [rack, other] of racks.flatMap(({ name, nodes }) => nodes.map((node) => [name, node] as const))) {
            const problem = other.state === "NORMAL" ? undefined : other.state;
            // Each node knows how far the replicas of its own datacenter are.
            const lag = datacenter === node.datacenter ? describeLag(other.replicas) : undefined;
            if (problem ?? lag) return `${node.name} sees ${datacenter} ${rack} as ${problem ?? lag}`;
          }
        }
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
        return error.message;
      }
    }
    return undefined;
  }

  /**
   * Begins a fault. Returns a function that ends it, and returns when the nodes are ready again. A rolling restart or
   * a change of the ring is over when this returns. `report` gets lines about what has happened.
   *
   * @throws {ClusterError} if a node of a rolling restart fails to stop or to become ready, or if the ring doesn't change.
   */
  async begin(fault: Fault, report: (line: string) => void): Promise<() => Promise<void>> {
    if (fault.kind === "power") return await this.#failPower(fault.nodes, report);
    if (fault.kind === "restart") {
      for (const index of fault.nodes) await this.#restart(this.nodes[index]!, fault.deletesData);
      return () => Promise.resolve();
    }
    if (fault.kind === "ring") {
      const [leaving, killed] = fault.nodes.map((index) => this.nodes[index]) as [ClusterNode, ClusterNode];
      for (const isMember of [false, true]) await this.#changeRing(leaving, isMember, killed, fault.delayMs);
      return () => Promise.resolve();
    }
    if (fault.kind === "blackout") {
      await this.#kill(this.nodes, false);
      return async () => {
        for (const index of fault.nodes) await this.#launch(this.nodes[index]!);
        await this.awaitReplicas(START_MS);
      };
    }
    if (fault.kind === "kill") {
      return await this.#kill(fault.nodes.map((index) => this.nodes[index]!), fault.deletesData);
    }
    if (fault.kind === "freeze") {
      const nodes = fault.nodes.map((index) => this.nodes[index]!.process);
      for (const node of nodes) node.freeze();
      return async () => void await Promise.all(nodes.map((node) => node.thaw()));
    }
    const { from, to } = fault;
    const effect = fault.kind === "slow" ? fault.delayMs : fault.kind;
    const rules = [
      { from, to, effect },
      ...fault.kind === "cut" && fault.isOneWay ? [] : [{ from: to, to: from, effect }],
    ];
    const endings = rules.map((rule) => this.#links.add(rule));
    return () => {
      for (const end of endings) end();
      return Promise.resolve();
    };
  }
  async #kill(nodes: readonly ClusterNode[], deletesData: boolean): Promise<() => Promise<void>> {
    await Promise.all(nodes.map(async ({ index, process, files }) => {
      const killed = process.kill();
      this.#links.setListening(index, false);
      await killed;
      if (deletesData) await emptyFolder(files.data);
    }));
    return async () => void await Promise.all(nodes.map((node) => this.#start(node)));
  }
  async #failPower(indexes: readonly number[], report: (line: string) => void): Promise<() => Promise<void>> {
    const [machine, behind, killed] = indexes.map((index) => this.nodes[index]) as [ClusterNode, ...ClusterNode[]];
    const down = killed === undefined ? [machine] : [machine, killed];
    // Unlike a cut, this doesn't deliver the bytes later.
    const reconnect = behind &&
      this.#links.add({ from: [behind.index], to: down.map(({ index }) => index), effect: "refuse" });
    if (behind !== undefined) await sleep(BEHIND_MS);
    const path = `${machine.files.data}/${DATA_FILE}`;
    const lost = await failPower(path, async () => void await this.#kill(down, false));
    reconnect?.();
    report(`${machine.name} lost ${bytes(lost)} of its file that had not been flushed`);
    return async () => {
      await this.#launch(machine);
      if (killed !== undefined) {
        await sleep(ALONE_MS);
        await this.#start(killed);
      }
      await this.#until(machine, "/readyz");
    };
  }
  /** Like an operator's script, it relies on `/readyz` alone to know that the next node may follow. */
  async #restart(node: ClusterNode, deletesData: boolean): Promise<void> {
    const { name, index, process, files } = node;
    const problem = await process.terminate(STOP_MS);
    this.#links.setListening(index, false);
    if (deletesData && !this.#isStopped) await emptyFolder(files.data);
    const isReady = await this.#start(node);
    if (this.#isStopped || (isReady && problem === undefined)) return;
    const text = problem ?? `did not become ready within ${START_MS / 1000} s of its start`;
    throw new ClusterError(`the rolling restart ended early: ${name} ${text}; see ${files.log}`);
  }
  /** Returns when all nodes have a ring with this node, or without it. */
  async #changeRing(node: ClusterNode, isMember: boolean, killed: ClusterNode, delayMs: number): Promise<void> {
    await node.admin.get(`/state/${isMember ? "normal" : "leaving"}`).catch(() => {});
    await sleep(delayMs);
    await (await this.#kill([killed], false))();
    const expected = this.nodes.length - (isMember ? 0 : 1);
    const findPending = async ({ admin, name }: ClusterNode) => {
      const { datacenters, notices } = await admin.getObject("/topology", topologyBody);
      const all = datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
      const count = all.filter(({ tokens }) => tokens.length > 0).length;
      return notices.find(({ about }) => about === "ring")?.text ??
        (count === expected ? "" : `${name} has ${count} nodes`);
    };
    for (const deadline = performance.now() + START_MS; !this.#isStopped; await sleep(POLL_MS)) {
      const pending = (await Promise.all(this.nodes.map((other) => findPending(other).catch(messageOf)))).find(Boolean);
      if (pending === undefined) return;
      if (performance.now() > deadline) {
        throw new ClusterError(`the ring didn't change within ${START_MS / 1000} s: ${pending}`);
      }
    }
  }
  /** The other nodes of its datacenter have everything, so this one can lose its data. */
  async canLoseData(index: number): Promise<boolean> {
    const { datacenter } = this.nodes[index]!;
    return await this.#problemOf(this.nodes.filter((node) => node.datacenter === datacenter)) === undefined;
  }

  /** Compares all copies of all keys, as `dynomite verify` does. */
  async verify(): Promise<VerifyBody> {
    const { admin } = this.nodes[0]!;
    await admin.getText(`/verify/start?rate=${VERIFY_RATE}`);
    while (true) {
      const body = await admin.getObject("/verify", verifyBody);
      if (body.state !== "running" || this.#isStopped) return body;
      await sleep(POLL_MS);
    }
  }

  /** Ends all processes at once. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#links.close();
    await Promise.all(this.nodes.map(({ process }) => process.kill()));
  }
}

async function emptyFolder(path: string): Promise<void> {
  await Deno.remove(path, { recursive: true });
  await Deno.mkdir(path);
}

function describeLag(replicas: RingNode["replicas"]): string | undefined {
  if (replicas === null) return "without a copy";
  if (replicas.keys_copied !== null) return "copying keys";
  return replicas.lag_ms > LAG_MS_MAX ? `${replicas.lag_ms} ms behind` : undefined;
}

/** The first of `PORTS.step` free ports. */
function findPorts(): number {
  const count = (PORTS.last - PORTS.first) / PORTS.step;
  const start = Math.floor(Math.random() * count);
  for (let i = 0; i < count; i++) {
    const first = PORTS.first + PORTS.step * ((start + i) % count);
    if (Array.from({ length: PORTS.step }, (_, port) => first + port).every(isFree)) return first;
  }
  throw new ClusterError(`no ${PORTS.step} free ports in a row found from ${PORTS.first} to ${PORTS.last}`);
}
