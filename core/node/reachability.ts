/**
 * Notices that this node reaches others, but they don't reach it: its certificate has the wrong name, for example. It
 * then misses their writes. So reads of its clients go to them, as long as its replica sets have no logs, which know
 * that.
 *
 * With logs, it notices that this node is cut off from the majority of a replica set.
 */
import type { Clock } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import type { Peer } from "../net/peer.ts";
import type { LogReplica } from "../replication/replica/log_replica.ts";

/** An election takes less time. */
const CUT_OFF_MS = 2_000;
/** The others send a report every 5 s (peers.ts). */
const SILENCE_MS = 15_000;
/** Time until the problem is logged: a node that has just started waits for the others. */
const LOGGED_AFTER_MS = 5_000;

export interface ReachabilityNode {
  readonly peers: { list(): readonly Peer[] };
  readonly workers?: { has(address: string): boolean } | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly logs: { readonly replicas: readonly LogReplica[] };
  tellPeers(): void;
}

export class Reachability {
  /** What is wrong; undefined if nothing is. */
  problem: string | undefined;
  /** See `RackData.isCutOff`. */
  isCutOff = false;
  #cutSince = Infinity;
  readonly #node: ReachabilityNode;
  /** When another node has sent a report last. */
  #heardAt = -Infinity;
  #since = Infinity;
  #isLogged = false;

  constructor(node: ReachabilityNode) {
    this.#node = node;
  }

  /** Another node has connected to this one, and tells what it has to. */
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
        "the other nodes can't connect to this node, so it misses writes, and reads are sent to them. Their logs say why",
        { category: "peers" },
      );
    } else if (problem === undefined && this.#isLogged) {
      logger.notice("the other nodes can connect to this node again", { category: "peers" });
    } else return;
    this.#isLogged = isLasting;
  }
  #checkLogs(): void {
    const { logs, clock } = this.#node;
    this.#cutSince = logs.replicas.some(mayMissWrites) ? Math.min(this.#cutSince, clock.now()) : Infinity;
    const isCutOff = clock.now() - this.#cutSince > CUT_OFF_MS;
    if (isCutOff === this.isCutOff) return;
    this.isCutOff = isCutOff;
    this.#node.tellPeers();
  }
}

/** Beside a degraded epoch, the replicas that seem to be down can have a primary of their own. */
function mayMissWrites({ isLearner, isPrimary, log, role, known }: LogReplica): boolean {
  return !isLearner && (log.epoch.isDegraded || !(isPrimary || (role.joinedEpoch >= 0 && known.live !== undefined)));
}
