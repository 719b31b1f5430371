/**
 * Finds out whether a replica has gone back in time, as when its volume is restored from a snapshot. Its own files
 * can't show that, but its peers can: each replica has a *count* that rises while its log changes, and the peers store
 * the highest count that they have heard.
 *
 * - A replica of which a peer has heard a higher count than its own loses its vote, until it has caught up.
 * - A replica that starts from files which may be a snapshot *suspends* its vote. It gets it back when it forms a
 *   majority with peers that have heard nothing newer. A peer that was down when the files were last written can't
 *   tell, so that takes either the other peers, or all.
 */
import { WITHOUT_VOTE } from "../../../effects/replica_datastore.ts";
import type { Message } from "../../messages/messages.ts";
import type { SharedReplica } from "../base/shared.ts";

interface WitnessedReplica extends SharedReplica {
  readonly election: { abandon(): void };
  readonly primary: { readonly followers: { readonly isMajorityUp: boolean } };
}

/** How often the count rises at most, in units of `primaryTimeout`. */
const COUNT_TIMEOUTS = 1 / 2;

export class Witnesses {
  /** The peer that has last shown that this replica has gone back in time, for the node log. */
  accuser: number | undefined;
  readonly #replica: WitnessedReplica;
  /** This replica's number; -1 for a learner, or without a data file. A server stores no counts. */
  readonly #own: number;
  /** The count that peers may hear, because it is durable. */
  #told: number;
  /** The fsync that stores a new count, and what the replica had when it rose. */
  #counted: { readonly sync: number; readonly at: number; readonly end: number; readonly promised: number };
  /** The numbers of the peers that have heard of this replica, and nothing newer. */
  readonly #confirmed = new Set<number>();

  constructor(replica: WitnessedReplica) {
    const { log, node, replicaSet: { replicas }, peers } = this.#replica = replica;
    this.#own = log.syncs === undefined || replica.datastore.deletesExpired ? -1 : replicas.indexOf(node.self);
    this.#told = this.#countOf(this.#own);
    this.#counted = { sync: 0, at: -Infinity, end: log.end, promised: log.promised };
    if (peers.length === 0 && log.state.isSuspended) log.update({ canVote: true, knowsPromises: true });
  }

  #countOf(number: number): number {
    return this.#replica.log.state.counts?.[number] ?? 0;
  }
  #counts(number: number, count: number): number[] {
    return this.#replica.replicaSet.replicas.map((_, other) => other === number ? count : this.#countOf(other));
  }
  /** For a `status`. While the vote is suspended, a peer that has lost its files must not learn the count from there. */
  get reported(): readonly number[] | undefined {
    const { log, peers } = this.#replica;
    if (this.#own < 0 || peers.length === 0) return undefined;
    return this.#counts(this.#own, log.state.isSuspended ? 0 : this.#told);
  }

  onStatus(from: number, { counts, canVote }: Message & { type: "status" }): void {
    const { log, replicaSet: { replicas } } = this.#replica;
    const peer = replicas.indexOf(from);
    if (peer < 0 || this.#own < 0) return;
    const [its = 0, heard = 0] = [counts?.[peer], counts?.[this.#own]];
    if (its > this.#countOf(peer)) log.note({ counts: this.#counts(peer, its) });
    const own = this.#countOf(this.#own);
    if (heard > own) return this.#wentBack(from, heard);
    // A peer without a data file, or of 0.7, keeps no counts.
    if (counts === undefined ? canVote : heard > 0 || own <= 1) this.#confirmed.add(peer);
    if (log.state.isSuspended && this.#isConfirmed) {
      log.update({ canVote: true, knowsPromises: true });
      this.#replica.votesChanged();
    }
  }
  get #isConfirmed(): boolean {
    const { log: { state: { absent = [] } }, peers, majority } = this.#replica;
    const present = this.#confirmed.difference(new Set(absent));
    return present.size + 1 >= majority || this.#confirmed.size === peers.length;
  }
  #wentBack(from: number, heard: number): void {
    const replica = this.#replica;
    const { log } = replica;
    const hadVote = log.canVote || log.state.isSuspended;
    log.update({ ...hadVote && WITHOUT_VOTE, counts: this.#counts(this.#own, heard) });
    if (!hadVote) return;
    this.accuser = from;
    replica.election.abandon();
    replica.leaveEpoch();
    replica.votesChanged();
  }

  /** Called every heartbeat interval. */
  tick(): void {
    const replica = this.#replica;
    const { log, log: { syncs, state, end, promised }, node, peers, replicaSet: { replicas } } = replica;
    if (this.#own < 0 || peers.length === 0 || state.isSuspended) return;
    // Without a majority, nothing can be acknowledged that the absent peers would miss.
    if (replica.primary.followers.isMajorityUp) {
      const absent = peers.filter((peer) => node.isDown(peer)).map((peer) => replicas.indexOf(peer));
      if (absent.join() !== (state.absent ?? []).join()) log.note({ absent });
    }
    const [own, counted] = [this.#countOf(this.#own), this.#counted];
    if (this.#told < own) {
      if (syncs!.isRequired && syncs!.done < counted.sync) return;
      this.#told = own;
      return replica.votesChanged();
    }
    const hasChanged = end !== counted.end || promised !== counted.promised;
    if (!hasChanged || node.now - counted.at < COUNT_TIMEOUTS * node.timings.primaryTimeout) return;
    this.#counted = { sync: syncs!.next, at: node.now, end, promised };
    log.note({ counts: this.#counts(this.#own, own + 1) });
    replica.scheduleFlush();
  }
}
