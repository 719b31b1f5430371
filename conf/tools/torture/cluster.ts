/** The nodes of a layout as processes on this machine, with the proxies between them. */
import { decode } from "../../../core/lib/bytes.ts";
import { type VerifyBody, verifyBody } from "../../../core/reports/admin_bodies.ts";
import { REGROUPED } from "../../../core/reports/verify_report.ts";
import { peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { sleep } from "../../../core/system/clock.ts";
import { workerDataFile } from "../../../core/system/data_file_names.ts";
import type { Login } from "../../../protocols/redis/oracle/resp_client.ts";
import type { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { NodeProcess, programCommand } from "../../cli/process/node_process.ts";
import { AdminClient, AdminError } from "../../cli/shared/admin_client.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { caFileIn } from "./checklist.ts";
import { connect } from "./client.ts";
import { type Dialect, dialectOf } from "./dialect.ts";
import { findLag, findRingChange } from "./health.ts";
import type { Layout, Machine, NodeName } from "./layout.ts";
import { Links } from "./links.ts";
import { type PortBlock, reservePorts } from "./ports.ts";
import { ServerProcess } from "./server_process.ts";

/** How long one step may take: a start, a stop, a command or a recovery. */
const STEP_MS = 120_000;
const POLL_MS = 50;
const TIMEOUT_MS = 2_000;
/** Keys per second; high enough that verification isn't throttled. */
const VERIFY_RATE = 100_000;

export interface ClusterNode extends Machine, NodeName {
  readonly process: NodeProcess;
  readonly admin: AdminClient;
  /** The data file of each worker. */
  readonly dataFiles: readonly string[];
  /** The node's server. It survives a restart of the node, but not the loss of its disk. */
  readonly server: ServerProcess | undefined;
}

/** A method that waits throws a `ClusterError` if that takes too long, if a node ends, or after `stop`. */
export class Cluster {
  /** All nodes of the layout, by index. */
  readonly nodes: readonly ClusterNode[];
  readonly datacenters: readonly string[];
  readonly links: Links;
  /** The nodes that clients use, up or down, the oldest first. */
  readonly members = new Set<ClusterNode>();
  /** If the nodes use Redis servers: an extra server that provides the expected replies. */
  readonly oracle: ServerProcess | undefined;
  /** How clients connect; undefined for plain TCP without a password. */
  readonly login: Login | undefined;
  readonly dialect: Dialect;
  readonly #layout: Layout;
  readonly #ports: PortBlock;
  /** The flags of each node that has data. */
  readonly #flags = new Map<ClusterNode, readonly string[]>();
  readonly #stopped = new AbortController();

  /**
   * The nodes store their files in `folder`. `onEnd` is called if a node exits unexpectedly.
   *
   * @throws {ClusterError} if no ports are free.
   */
  constructor(layout: Layout, folder: string, onEnd: (node: ClusterNode, reason: string) => void) {
    this.#layout = layout;
    this.#ports = reservePorts();
    const { redisServer, memcached, checklist, host = "127.0.0.1", workers: length = 1 } = layout;
    const workers = Array.from({ length }, (_, i) => i + 1);
    const access = checklist && { token: checklist.adminToken, https: { ca: checklist.login.ca, anyHost: false } };
    this.login = checklist?.login;
    this.dialect = dialectOf(layout);
    const [protocol, program] = memcached ? ["memcached", memcached.server] as const : ["redis", redisServer] as const;
    const serverAt = (port: number, name: string) =>
      program === undefined
        ? undefined
        : new ServerProcess(protocol, program, port, folder, `${folder}/${name}.${protocol}.log`);
    this.oracle = memcached ? undefined : serverAt(this.#ports.oracle, "oracle");
    this.nodes = layout.nodes.map((named, index) => {
      const ports = this.#ports.nodes[index]!;
      const disk = `${folder}/node${index + 1}`;
      const node: ClusterNode = {
        ...named,
        index,
        host,
        ports,
        dataFiles: workers.map((worker) => workerDataFile(`${disk}/node.db`, worker)),
        files: { conf: `${disk}.yml`, log: `${disk}.log`, disk, data: `${disk}/node.db` },
        process: new NodeProcess({ onLog: (line) => log(node, line), onEnd: (reason) => onEnd(node, reason) }),
        server: serverAt(ports.server, `node${index + 1}`),
        admin: new AdminClient({ kind: "tcp", host: "127.0.0.1", port: ports.stats }, {
          ...access,
          timeoutMs: TIMEOUT_MS,
        }),
      };
      return node;
    });
    this.datacenters = [...new Set(this.nodes.map(({ datacenter }) => datacenter))];
    // A node with `--host` also calls itself.
    this.links = new Links(
      this.nodes.flatMap(({ index: from, ports: { proxyOffset } }) =>
        this.nodes.flatMap(({ index: to, ports: { peers } }) =>
          workers.map((worker) => peerPortOf(peers, worker)).map((targetPort) => ({
            from,
            to,
            port: targetPort + proxyOffset,
            targetPort,
          }))
        )
      ),
    );
    for (const rule of layout.distances ?? []) this.links.add(rule);
  }

  membersOf(datacenter: string): readonly ClusterNode[] {
    return [...this.members].filter((node) => node.datacenter === datacenter);
  }

  /** Connects as a client. Returns undefined if the node doesn't accept it. */
  connect({ ports }: ClusterNode): Promise<Connection | undefined> {
    return connect(ports.clients, this.login, this.dialect.wire);
  }

  /** Returns when the first members serve clients and are connected to each other. */
  async form(): Promise<void> {
    await this.oracle?.start();
    for (const group of this.#layout.startOrder) {
      for (const index of group) this.members.add(this.nodes[index]!);
      await this.startMissing();
    }
    await this.awaitReplicas();
  }
  /** Starts the members that aren't running. */
  async startMissing(): Promise<void> {
    await this.start([...this.members].filter(({ process }) => !process.isRunning));
  }
  /** Returns when the nodes are ready. */
  async start(nodes: readonly ClusterNode[]): Promise<void> {
    await Promise.all(nodes.map(async (node) => {
      await this.launch(node);
      await this.awaitPath(node, "/readyz");
    }));
  }
  /** Chooses the flags of a node with an empty disk. `launch` does that unless it was done before. */
  configure(node: ClusterNode, members: readonly ClusterNode[], moreFlags: readonly string[] = []): void {
    this.#throwIfStopped();
    Deno.mkdirSync(node.files.disk);
    this.#flags.set(node, [...this.#layout.configure(node, members), ...moreFlags]);
  }
  /** Starts a node, and returns when the others can connect to it. */
  async launch(node: ClusterNode): Promise<void> {
    this.#throwIfStopped();
    await node.server?.start();
    this.#throwIfStopped();
    if (!this.#flags.has(node)) this.configure(node, [...this.members]);
    const flags = this.#flags.get(node)!;
    log(node, `$ dynomite ${flags.join(" ")}`);
    node.process.start(flags);
    await this.waitFor(
      `${node.name} didn't start`,
      [node],
      () =>
        Deno.connect({ hostname: "127.0.0.1", port: node.ports.peers })
          .then((socket) => void socket.close(), () => "its peer port is closed"),
    );
    this.links.setListening(node.index, true);
  }

  /** Ends the processes with SIGKILL. */
  async kill(nodes: readonly ClusterNode[]): Promise<void> {
    const killed = nodes.map(({ process }) => process.kill());
    for (const { index } of nodes) this.links.setListening(index, false);
    await Promise.all(killed);
  }
  /** Stops a node with SIGTERM. An unclean shutdown is an error. */
  async terminate({ name, index, process, files }: ClusterNode): Promise<void> {
    const problem = await process.terminate(STEP_MS);
    this.links.setListening(index, false);
    if (problem !== undefined) throw new ClusterError(`${name} ${problem}; see ${files.log}`);
  }
  /** Resumes a node that was replaced while frozen, and checks that it shuts itself down. */
  async wakeReplaced({ name, index, process, files }: ClusterNode): Promise<void> {
    const code = await process.thawToExit(STEP_MS);
    this.links.setListening(index, false);
    const last = (await Deno.readTextFile(files.log)).trimEnd().split("\n").slice(-10).join();
    if (code === 1 && last.includes("has replaced this node")) return;
    throw new ClusterError(`${name} didn't stop after it was replaced; see ${files.log}`);
  }
  /** Deletes all data of a stopped node. */
  async wipe(node: ClusterNode): Promise<void> {
    await node.server?.kill();
    if (this.#flags.delete(node)) await Deno.remove(node.files.disk, { recursive: true });
  }

  /** Runs a command, such as `dynomite remove`, as an operator does on the machine of a node. */
  async runCommand(node: ClusterNode, words: readonly string[]): Promise<void> {
    this.#throwIfStopped();
    const own = this.#layout.isStatic ? ["-c", node.files.conf] : ["--data", node.files.data];
    const args = [...words, ...own, "--timeout", String(STEP_MS)];
    if (this.login !== undefined) args.push("--ca-file", caFileIn(node.files.disk));
    log(node, `$ dynomite ${args.join(" ")}`);
    const signal = AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(STEP_MS)]);
    const child = programCommand(args, { signal, stdin: "null", stdout: "piped", stderr: "piped" }).spawn();
    const { success, stdout, stderr } = await child.output();
    const output = (decode(stdout) + decode(stderr)).trimEnd();
    log(node, output);
    if (success) return;
    const how = signal.aborted ? `didn't end within ${STEP_MS / 1000} s` : "failed";
    throw new ClusterError(`dynomite ${words.join(" ")} ${how}: ${output.split("\n").at(-1)}; see ${node.files.log}`);
  }

  /** Polls until `findProblem` returns undefined. `nodes` must stay up. `failure` is the prefix of the error. */
  async waitFor(
    failure: string,
    nodes: readonly ClusterNode[],
    findProblem: () => Promise<string | undefined>,
  ): Promise<void> {
    for (const deadline = performance.now() + STEP_MS;; await sleep(POLL_MS)) {
      this.#throwIfStopped();
      const ended = nodes.find(({ process }) => !process.isRunning);
      if (ended !== undefined) throw new ClusterError(`${ended.name} isn't running; see ${ended.files.log}`);
      const problem = await findProblem();
      if (problem === undefined) return;
      if (performance.now() > deadline) throw new ClusterError(`${failure} within ${STEP_MS / 1000} s: ${problem}`);
    }
  }
  /** Waits until a health check of the node succeeds. */
  awaitPath(node: ClusterNode, path: "/healthz" | "/readyz"): Promise<void> {
    return this.waitFor(`${node.name} didn't pass ${path}`, [node], async () => {
      try {
        await node.admin.getText(path);
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
        return error.message;
      }
    });
  }
  /** Waits until all members are in the ring, have their keys, and are at most a moment behind. */
  awaitReplicas(): Promise<void> {
    const members = [...this.members];
    const findProblem = async () => await findRingChange(members, members.length) ?? await findLag(members);
    return this.waitFor("the nodes weren't ready", members, findProblem);
  }
  /** True if all nodes of the datacenter have caught up, so that one of them can safely lose its data. */
  async isComplete(datacenter: string): Promise<boolean> {
    return await findLag(this.membersOf(datacenter)) === undefined;
  }

  /** Compares all replicas of all keys, as `dynomite verify` does. */
  async verify(): Promise<VerifyBody> {
    const { admin } = [...this.members][0]!;
    await admin.getText(`/verify/start?rate=${VERIFY_RATE}`);
    while (true) {
      const body = await admin.getObject("/verify", verifyBody);
      if (body.problem === REGROUPED) return await this.verify();
      if (body.state !== "running" || this.#stopped.signal.aborted) return body;
      await sleep(POLL_MS);
    }
  }

  /** Ends all processes at once. */
  async stop(): Promise<void> {
    if (!this.#stopped.signal.aborted) this.#ports.release();
    this.#stopped.abort();
    this.links.close();
    await this.kill(this.nodes);
    await Promise.all([this.oracle?.kill(), ...this.nodes.map(({ server }) => server?.kill())]);
  }
  #throwIfStopped(): void {
    if (this.#stopped.signal.aborted) throw new ClusterError("the cluster is stopped");
  }
}

function log({ files }: Machine, line: string): void {
  Deno.writeTextFileSync(files.log, `${line}\n`, { append: true });
}
