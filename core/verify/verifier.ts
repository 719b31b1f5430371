/**
 * Maintenance that reads the datastores of the whole cluster: verifying and repairing replicas (one run at a time,
 * verification.ts), moving orphaned keys, measuring data size and memory, and copying function libraries.
 */
import type { Memory } from "../contracts/capacity.ts";
import type { KeyCodec } from "../contracts/copy_codec.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { type Clock, within } from "../system/clock.ts";
import type { ClusterView } from "../coordinator/cluster_view.ts";
import type { LogRouter } from "../coordinator/log_router.ts";
import type { KeyName } from "../effects/effect.ts";
import { type Logger, messageOf } from "../system/logger.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { ReplicaSet } from "../ring/replica_set.ts";
import type { VerifyOptions, VerifyReport } from "../reports/verify_report.ts";
import { ClusterCopies, CopyError } from "./cluster_copies.ts";
import { addressOf } from "../system/transport.ts";
import { type DataSize, estimateSize } from "./data_size.ts";
import { movePrivateCopies } from "./private_copies.ts";
import type { Refetch } from "./refetch.ts";
import { Repair } from "./repair.ts";
import { Verification, type VerificationParts } from "./verification.ts";

export interface VerifierParts {
  readonly protocol: Protocol;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly partitioner: Partitioner;
  readonly databases: number;
  readonly logs: LogRouter;
  readonly refetch: Refetch;
  readonly state?: VerificationParts["state"];
  cluster(): ClusterView;
  /** See `findKeyCodec`. */
  keyCodec(): KeyCodec | string;
}

/** The number of nodes that are asked for their function libraries, because the nearest one may be new too. */
const ASKED_MAX = 3;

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
  start(options: VerifyOptions): string | undefined {
    const { protocol, clock, logger, databases, cluster } = this.#parts;
    if (this.#current?.isRunning) return "a verification is already running";
    const codec = this.#parts.keyCodec();
    if (typeof codec === "string") return codec;
    const copies = new ClusterCopies(codec, protocol, clock, cluster);
    const requests = { router: this.#parts.logs, protocol, clock, logger };
    const repair = new Repair(
      copies,
      protocol.copies && new ClusterCopies(protocol.copies, protocol, clock, cluster),
      requests,
      (name) => cluster().logs[replicaSetOf(name, this.#parts).id],
      this.#parts.refetch,
      options.keepsKeys,
    );
    this.#current = new Verification(options, {
      copies,
      databases,
      topology: () => cluster().topology,
      ownersOf: (name) => [...replicaSetOf(name, this.#parts).nearest].sort((a, b) => a - b),
      learnersOf: (name) => replicaSetOf(name, this.#parts).learners ?? [],
      repair,
      state: this.#parts.state,
    });
    return undefined;
  }
  /** Makes all replicas equal, without deleting any key. Returns false if it was stopped early. */
  async repair(keysPerSecond: number): Promise<boolean> {
    // An operator may have started a verification that only compares.
    this.stop();
    await this.#current?.finished;
    this.start({ repairs: true, keepsKeys: true, keysPerSecond });
    await this.#current?.finished;
    return this.report?.state !== "stopped";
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

export function replicaSetOf(
  { key, database }: KeyName,
  { cluster, partitioner }: Pick<VerifierParts, "cluster" | "partitioner">,
): ReplicaSet {
  const bytes = encodeLatin1(key);
  return cluster().topology.replicaSets.at(partitioner.tokenOf(bytes, 0, bytes.length, database));
}
