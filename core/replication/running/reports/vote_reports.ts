/**
 * Warns in the node log when this node has gone back in time, and when a shard waits for nodes that are down, because
 * too few running ones can vote.
 */
import type { Logger } from "../../../system/logger.ts";
import type { LogReplica } from "../../replica/log_replica.ts";
import { describeReplica } from "../../requests/replica_failures.ts";

/** A shorter wait isn't logged, because nodes that start together need a moment to connect. */
const SHORT_MS = 2_000;
const INTERVAL_MS = 60_000;

export class VoteReports {
  readonly #logger: Logger;
  /** The nodes that are down or can't vote, and when the next warning is due. Undefined if nothing is waiting. */
  #wait: { readonly down: string; readonly behind: string; dueAt: number } | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  reportRollback(replicas: readonly LogReplica[]): void {
    const accused = replicas.find(({ witnesses }) => witnesses.accuser !== undefined);
    if (accused === undefined) return;
    this.#logger.warn(
      "this node has gone back in time, as after a restore of its volume: {peer} has seen newer writes of it. It has " +
        "no vote until it has caught up with the other racks",
      { peer: describeReplica(accused.node.describe(accused.witnesses.accuser!)) },
    );
    for (const { witnesses } of replicas) witnesses.accuser = undefined;
  }

  /** To be called once a second. `led`: the replicas of this node that are primaries. */
  update(led: readonly LogReplica[], now: number): void {
    const [down, behind] = [new Set<string>(), new Set<string>()];
    for (const { log, node, replicaSet: { replicas }, coordinator: { statuses }, primary } of led) {
      if (!log.epoch.isDegraded || primary.followers.canElectFull) continue;
      const canVote = (peer: number) => peer === node.self ? log.canVote : statuses.canVote(peer);
      const withoutVote = replicas.filter((peer) => !node.isDown(peer) && !canVote(peer));
      // If the only problem is that nodes are down, each of them has already been logged.
      if (withoutVote.length === 0) continue;
      const nameOf = (peer: number) => peer === node.self ? "this node" : describeReplica(node.describe(peer));
      for (const peer of withoutVote) behind.add(nameOf(peer));
      for (const peer of replicas) if (node.isDown(peer)) down.add(nameOf(peer));
    }
    if (down.size === 0) return void (this.#wait = undefined);
    const fields = { down: [...down].sort().join(", "), behind: [...behind].sort().join(", ") };
    if (this.#wait?.down !== fields.down || this.#wait.behind !== fields.behind) {
      this.#wait = { ...fields, dueAt: now + SHORT_MS };
    }
    if (now < this.#wait.dueAt) return;
    this.#wait.dueAt = now + INTERVAL_MS;
    this.#logger.warn(
      "waiting for {down} to serve quorum requests: too few replicas can vote, because {behind} may have lost " +
        "writes in a restart. Start the nodes that are down; if the data of one is lost, replace it with --lose-keys",
      fields,
    );
  }
}
