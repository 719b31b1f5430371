/**
 * Maintenance that reads the datastores of the whole cluster: verifying and repairing replicas (one run at a time,
 * verification.ts), moving orphaned keys, measuring data size and memory, and copying function libraries.
 */
import type { Memory } from "../contracts/capacity.ts";
import type { VersionGate } from "../contracts/cluster_version.ts";
import type { KeyCodec } from "../contracts/copy_codec.ts";
import type { Replica } from "../contracts/replica.ts";
import { amount } from "../lib/amounts.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { type Clock, within } from "../system/clock.ts";
import type { ClusterView } from "../coordinator/cluster_view.ts";
import type { LogRouter } from "../coordinator/log_router.ts";
import type { KeyName } from "../effects/effect.ts";
import { type Logger, messageOf } from "../system/logger.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { ReplicaSet } from "../ring/replica_set.ts";
import type { Topology } from "../ring/topology.ts";
import type { RepairRule, VerifyOptions, VerifyReport } from "../reports/verify_report.ts";
import { ClusterCopies, type Copy, CopyError } from "./cluster_copies.ts";
import { addressOf } from "../system/transport.ts";
import { type DataSize, estimateSize } from "./data_size.ts";
import { ItemCopies, type ListItems } from "./item_copies.ts";
import { movePrivateCopies } from "./private_copies.ts";
import type { Refetch } from "./refetch.ts";
import { Repair } from "./repair.ts";
import { Verification, type VerificationParts } from "./verification.ts";
import type { WriteHolds } from "./write_holds.ts";

/** What a repair without a log needs of the nodes. */
export interface LeaderlessParts {
  /** This node's datastore, whatever the node's state. */
  readonly datastore: Replica;
  /** The address of a node that is up, but can't hold the writes of its clients. */
  readonly unableToHold: string | undefined;
  readonly listItems: ListItems;
  holdWrites(): WriteHolds;
}

export interface VerifierParts {
  readonly protocol: Protocol;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly partitioner: Partitioner;
  readonly databases: number;
  readonly logs: LogRouter;
  readonly version: VersionGate;
  readonly refetch: Refetch;
  readonly leaderless: LeaderlessParts;
  readonly state?: VerificationParts["state"];
  /** True if the datacenter may have evicted the key, and others may still have it. */
  mayLack(datacenter: string, name: KeyName): boolean;
  /** True if a rule bars the key from the datacenter. */
  isBarred(datacenter: string, name: KeyName): boolean;
  /** Describes the nodes whose logs or files may have such keys. */
  findExposed(): Promise<readonly string[]>;
  cluster(): ClusterView;
  /** See `findKeyCodec`. */
  keyCodec(): KeyCodec | string;
}

/** The number of nodes that are asked for their function libraries, because the nearest one may be new too. */
const ASKED_MAX = 3;
/** The rate of the repairs that a switch to ordered replication, or a node's readiness, waits for. */
const OWN_KEYS_PER_SECOND = 20_000;

export class Verifier {
  readonly #parts: VerifierParts;
  #current: Verification | undefined;

  constructor(parts: VerifierParts) {
    this.#parts = parts;
  }

  /** The current comparison, or else the last one. */
  get report(): VerifyReport | undefined {
    return this.#current?.report;
  }
  stop(): void {
    this.#current?.stop();
  }
  /** Starts a verification. Returns the reason if that isn't possible. */
  start(options: VerifyOptions, rule: RepairRule = "majority"): string | undefined {
    const { protocol, clock, logger, databases, leaderless, refetch, version } = this.#parts;
    if (this.#current?.isRunning) return "a verification is already running";
    const isFill = rule === "fill";
    const cluster = isFill ? this.#withOwnDatastore : this.#parts.cluster;
    const hasLogs = cluster().logs.length > 0;
    const items = hasLogs ? undefined : protocol.items;
    const codec = items === undefined ? this.#parts.keyCodec() : protocol.engineKeys!;
    if (typeof codec === "string") return codec;
    const { unableToHold } = leaderless;
    const needsHolds = !hasLogs && (rule === "quorum" || rule === "union");
    if (needsHolds && unableToHold !== undefined) return `${unableToHold} runs C Dynomite or an earlier release`;
    const holdsWrites = options.repairs && !hasLogs && (isFill || unableToHold === undefined);
    const copies = new ClusterCopies(codec, protocol, clock, cluster);
    const values = protocol.copies && new ClusterCopies(protocol.copies, protocol, clock, cluster);
    const itemCopies = items && new ItemCopies(items, copies, leaderless.listItems);
    const shardOf = (name: KeyName) => replicaSetOf(name, this.#parts);
    const repair = new Repair({
      values,
      logs: { router: this.#parts.logs, protocol, clock, logger, copies, version },
      refetch,
      rule,
      logOf: (name) => cluster().logs[shardOf(name).id],
      datacentersOf: (name) => [shardOf(name).local, ...shardOf(name).remote].filter(({ length }) => length > 0),
      copy: (...args) => itemCopies === undefined ? values!.copy(...args) : itemCopies.copy(...args),
    });
    const ownersOf = ({ nearest }: ReplicaSet) =>
      isFill && !nearest.includes(0) ? [] : [...nearest].sort((a, b) => a - b);
    this.#current = new Verification(options, {
      copies: itemCopies ?? copies,
      databases,
      ...isFill && { isFill, nodes: [...new Set(cluster().topology.replicaSets.replicaSets.flatMap(ownersOf))] },
      topology: () => cluster().topology,
      ownersOf: (name) => ownersOf(shardOf(name)),
      // A fill skips the keys of other shards, which doesn't make them orphans.
      learnersOf: (name) => isFill ? shardOf(name).nearest : shardOf(name).learners ?? [],
      withoutEvicted: (name, found) => withoutEvicted(name, found, this.#parts),
      isBarred: barredBy(this.#parts),
      findExposed: this.#parts.findExposed,
      repair,
      holds: holdsWrites ? leaderless.holdWrites() : undefined,
      state: rule === "majority" ? this.#parts.state : undefined,
    });
    return undefined;
  }
  /** The state of a node that is being filled refuses reads. */
  readonly #withOwnDatastore = (): ClusterView => {
    const view = this.#parts.cluster();
    return { ...view, replicas: view.replicas.with(0, this.#parts.leaderless.datastore) };
  };
  /** Runs a repair for the node itself. Returns why it has failed, or undefined. */
  async repair(rule: RepairRule): Promise<string | undefined> {
    // An operator's repair goes first, but not a verification that only compares.
    if (this.report?.repairs === false) this.stop();
    await this.#current?.finished;
    const refusal = this.start({ repairs: true, keysPerSecond: OWN_KEYS_PER_SECOND }, rule);
    if (refusal !== undefined) return refusal;
    const [verification, { topology }] = [this.#current!, this.#parts.cluster()];
    await verification.finished;
    return whyUnrepaired(verification.report, topology, rule);
  }
  /** Moves orphaned keys to their owners. Returns their number, or the error of a node that didn't answer. */
  async movePrivateCopies(): Promise<number | CopyError> {
    const { protocol, clock, cluster, logs: router } = this.#parts;
    const copies = new ClusterCopies(protocol.copies!, protocol, clock, cluster);
    try {
      return await movePrivateCopies({
        ...this.#parts,
        router,
        copies,
        replicaSetOf: (name) => replicaSetOf(name, this.#parts),
      });
    } catch (error) {
      if (error instanceof CopyError) return error;
      throw error;
    }
  }
  /** Estimates the size of the data set, without replication; undefined if no rack responds. */
  async estimateSize(): Promise<DataSize | undefined> {
    const { protocol, clock, databases, cluster } = this.#parts;
    if (protocol.copies === undefined) return undefined;
    return await estimateSize(
      new ClusterCopies(protocol.copies, protocol, clock, cluster),
      cluster().rackNodes,
      databases,
    );
  }
  /** The memory usage of each datastore that answers, by `host:port`. */
  async findMemory(isWanted = (_node: string) => true, limitMs?: number): Promise<ReadonlyMap<string, Memory>> {
    const { protocol, clock, cluster } = this.#parts;
    const found = new Map<string, Memory>();
    if (protocol.copies === undefined) return found;
    const view = cluster();
    const copies = new ClusterCopies(protocol.copies, protocol, clock, () => view);
    const { askMemory, readMemory } = copies.codec;
    const nodes = view.topology.owners.filter((node) => view.replicas[node.index]!.up && isWanted(addressOf(node)));
    const asked = nodes.map(async (node) => {
      const memory = await copies.run(node.index, 0, askMemory()).then(readMemory, () => undefined);
      if (memory !== undefined) found.set(addressOf(node), memory);
    });
    await (limitMs === undefined ? Promise.all(asked) : within(Promise.all(asked), limitMs, clock));
    return found;
  }
  /**
   * Copies the function libraries from the nearest other node that has any. Unless `replaces` is set, it does so only
   * if this node has none. Returns false if none were found, but a node that may have some didn't answer.
   */
  async copyLibraries(replaces: boolean): Promise<boolean> {
    const { protocol, clock, logger, cluster } = this.#parts;
    if (protocol.copies === undefined) return true;
    const view = cluster();
    const copies = new ClusterCopies(protocol.copies, protocol, clock, () => view);
    const { codec } = copies;
    const others = view.rackNodes.flat().filter((node) => node !== 0);
    const asked = others.filter((node) => view.replicas[node]!.up).slice(0, ASKED_MAX);
    let isSure = asked.length === Math.min(others.length, ASKED_MAX);
    const read = (node: number) =>
      copies.run(node, 0, codec.dumpLibraries()).then(codec.restoreLibraries, () => void (isSure = false));
    if (!replaces && await read(0)) return true;
    for (const node of asked) {
      const restore = await read(node);
      if (!restore) continue;
      await copies.run(0, 0, restore).catch((error) =>
        logger.warn("failed to copy the function libraries to this node: {reason}; load them again", {
          reason: messageOf(error),
        })
      );
      return true;
    }
    return isSure;
  }
}

function whyUnrepaired(report: VerifyReport, { nodes, replicaSets }: Topology, rule: RepairRule): string | undefined {
  const { state, problem, missingNodes, differentKeys, repairedKeys, examples } = report;
  if (state === "stopped") return problem ?? "the repair was stopped";
  const isMissing = (node: number) => missingNodes.has(node);
  // A fill needs this node, and one other replica of each of its shards.
  const lacking = replicaSets.replicaSets.flatMap(({ nearest }) => {
    if (rule !== "fill") return nearest.filter(isMissing);
    const others = nearest.includes(0) ? nearest.filter((node) => node !== 0) : [];
    return isMissing(0) ? 0 : others.every(isMissing) ? others : [];
  })[0];
  if (lacking !== undefined) return `${addressOf(nodes[lacking]!)} can't be read: ${missingNodes.get(lacking)}`;
  if (differentKeys === repairedKeys) return undefined;
  const reason = examples.find((example) => example.problem !== undefined)?.problem;
  return `replicas differ in ${amount(differentKeys - repairedKeys, "key")}, for one because ${reason}`;
}

/** A datacenter has evicted a key if none of its replicas has it. */
export function withoutEvicted(
  name: KeyName,
  copies: readonly Copy[],
  { cluster, mayLack }: Pick<VerifierParts, "cluster" | "mayLack">,
): readonly Copy[] {
  const { nodes } = cluster().topology;
  return [...Map.groupBy(copies, ({ node }) => nodes[node]!.datacenter)].flatMap(([datacenter, own]) =>
    own.every(({ digest }) => digest === undefined) && mayLack(datacenter, name) ? [] : own
  );
}

export function barredBy(parts: Pick<VerifierParts, "cluster" | "isBarred">): VerificationParts["isBarred"] {
  return (node, name) => parts.isBarred(parts.cluster().topology.nodes[node]!.datacenter, name);
}

export function replicaSetOf(
  { key, database }: KeyName,
  { cluster, partitioner }: Pick<VerifierParts, "cluster" | "partitioner">,
): ReplicaSet {
  const bytes = encodeLatin1(key);
  return cluster().topology.replicaSets.at(partitioner.tokenOf(bytes, 0, bytes.length, database));
}
