/**
 * Detects one-way connectivity: this node reaches its peers, but they can't reach it, for example because its
 * certificate has the wrong name. It then misses their writes, so its clients' reads are sent to the peers. That is
 * needed only without replication logs, which detect stale replicas themselves.
 *
 * With replication logs, also detects that this node is cut off from the majority of a shard.
 */
import type { Clock } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import type { Peer } from "../net/peer.ts";
import type { LogReplica } from "../replication/replica/log_replica.ts";

/** The time without a primary or a majority after which the node counts as cut off. An election takes less. */
const CUT_OFF_MS = 2_000;
/** The time without a report after which peers are assumed unable to connect. They report every 5 s (peers.ts). */
const SILENCE_MS = 15_000;
/** Time until the problem is logged: a node that has just started waits for the others. */
const LOGGED_AFTER_MS = 5_000;

export interface ReachabilityNode {
  readonly peers: { list(): readonly Peer[] };
  readonly workers?: { has(address: string): boolean } | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly logs: { readonly status: { readonly replicas: readonly LogReplica[] } };
  tellPeers(): void;
}

export class Reachability {
  /** What is wrong; undefined if nothing is. */
  problem: string | undefined;
  /** True if this node may be missing writes, because it has lost contact with a primary or a majority. */
  isCutOff = false;
  #cutSince = Infinity;
  readonly #node: ReachabilityNode;
  /** When the last report from a peer arrived. */
  #heardAt = -Infinity;
  #since = Infinity;
  #isLogged = false;

  constructor(node: ReachabilityNode) {
    this.#node = node;
  }

  /** Records that a peer has connected to this node and sent a report. */
  heard(): void {
    this.#heardAt = this.#node.clock.now();
  }
  /** To be called a few times per second, once the others had time to connect. */
  update(): void {
    this.#checkLogs();
    const { peers, workers, clock, logger } = this.#node;
    const isSilent = clock.now() - this.#heardAt > SILENCE_MS;
    const shouldConnect = ({ up, legacy, sameDatacenter, name }: Peer) =>
      up && !legacy && sameDatacenter && workers?.has(name) !== true;
    const problem = isSilent && peers.list().some(shouldConnect) ? "the other nodes can't connect to it" : undefined;
    this.problem = problem;
    if (problem === undefined) this.#since = Infinity;
    else this.#since = Math.min(this.#since, clock.now());
    const isLasting = clock.now() - this.#since > LOGGED_AFTER_MS;
    if (isLasting && !this.#isLogged) {
      logger.error(
        "the other nodes can't connect to this node, so it misses writes and forwards reads; see their node logs",
        { category: "peers" },
      );
    } else if (problem === undefined && this.#isLogged) {
      logger.notice("the other nodes can connect to this node again", { category: "peers" });
    } else return;
    this.#isLogged = isLasting;
  }
  #checkLogs(): void {
    const { logs, clock } = this.#node;
    this.#cutSince = logs.status.replicas.some(mayMissWrites) ? Math.min(this.#cutSince, clock.now()) : Infinity;
    const isCutOff = clock.now() - this.#cutSince > CUT_OFF_MS;
    if (isCutOff === this.isCutOff) return;
    this.isCutOff = isCutOff;
    this.#node.tellPeers();
  }
}

/** During a degraded epoch, the replicas that seem to be down can have a primary of their own. */
function mayMissWrites({ isLearner, isPrimary, log, role, known }: LogReplica): boolean {
  return !isLearner && (log.epoch.isDegraded || !(isPrimary || (role.joinedEpoch >= 0 && known.live !== undefined)));
}
