/**
 * The safety rules of the log: each of these decisions prevents a fault that the simulator has shown
 * (tests/sim/ordered). The simulator also replaces them one by one, to test that its checks notice.
 */
import type { Consistency } from "../consistency.ts";
import { CommandKind, type EntryId } from "../effects/effect.ts";
import type { Entry } from "../effects/log_entry.ts";
import { bestLog } from "./replica/best_log.ts";
import type { LogSummary } from "./messages/messages.ts";

/**
 * An epoch is a number, which begins with the time, and the number of the replica that held the election, among those
 * of all datacenters: 64 for each of them.
 */
export const REPLICAS_MAX = 4096;
/** Replicas in a datacenter, and datacenters. */
export const RACKS_MAX = 64;
/** The number of the datacenter that settles conflicts. */
export const FIRST_DATACENTER = 0;

/** The number of the datacenter that an epoch belongs to. */
export function datacenterOf(epoch: number): number {
  return Math.floor((epoch % REPLICAS_MAX) / RACKS_MAX);
}

export class LogRules {
  // ---- Other datacenters
  /** One datacenter decides, so that all end up with the same value. */
  settlesConflicts(datacenter: number): boolean {
    return datacenter === FIRST_DATACENTER;
  }

  // ---- Elections
  /**
   * The epoch of a new election. It begins with the time, so that a replica that lost its memory doesn't use an epoch
   * twice. The replica's number keeps those of two candidates apart. `time`: ms.
   */
  nextEpoch(promised: number, time: number, replica: number): number {
    return Math.max(Math.floor(promised / REPLICAS_MAX) + 1, time) * REPLICAS_MAX + replica;
  }
  /**
   * A replica that hears the primary of a full epoch refuses candidates: one that can't reach the primary would replace
   * it again and again. The exception has followed a newer full epoch, so this primary is outdated.
   */
  refusesCandidate(hearsPrimary: boolean, candidateFullEpoch: number, fullEpoch: number): boolean {
    return hearsPrimary && candidateFullEpoch <= fullEpoch;
  }
  /** Without its datastore, a replica has no log that it could promise. */
  canTakePart(isDatastoreDown: boolean): boolean {
    return !isDatastoreDown;
  }
  /** A primary that promised another epoch stops at once. The new one may already run the same requests. */
  handsOver(isPrimary: boolean): boolean {
    return isPrimary;
  }
  /** A replica whose datastore has restarted since its promise no longer has the log that it described. */
  hasPromisedLog(candidateFor: number, epoch: number): boolean {
    return candidateFor === epoch;
  }
  /**
   * After a pause of the process, votes from before are void: the others gave up on this replica, and may have elected
   * another primary that serves `dc_one`.
   */
  dropsVotesAfterPause(): boolean {
    return true;
  }
  /** Late entries don't count in an election: the new primary may have run the same requests. */
  electedEnd(end: number, lateEntries: number): number {
    return end - lateEntries;
  }
  /** Without voters, any replica can win. One that lacks copies of keys must not: the others would lose theirs. */
  offersLog(isCopying: boolean): boolean {
    return !isCopying;
  }
  /**
   * While others are missing that may have all keys, a replica with a part of them doesn't go on without them: clients
   * would get nothing for keys that exist.
   */
  mayLeadAlone(isCopying: boolean): boolean {
    return !isCopying;
  }
  /** An epoch begins when the datastore has answered: no replica could join it before. */
  beginsWithoutDatastore(): boolean {
    return false;
  }

  /** The winner has every entry that may have been acknowledged at a quorum level. */
  bestLog(promises: ReadonlyMap<number, LogSummary>, replicas: readonly number[], majority: number): number {
    return bestLog(promises, replicas, majority);
  }

  // ---- The primary
  /** A replica that promised a higher epoch has no vote in this one. That holds for the primary, too. */
  ownVotes(canVote: boolean, promised: number, epoch: number): number {
    return canVote && promised <= epoch ? 1 : 0;
  }
  /**
   * During an election another replica may become the primary, and after a promise of a higher epoch it may have been
   * one for long.
   */
  isSuperseded(isElecting: boolean, isDegraded: boolean, promised: number, epoch: number): boolean {
    return isElecting || (!isDegraded && promised > epoch);
  }
  /** After a pause of the process another replica may be the primary: this one asks its followers before it serves. */
  confirmsAfterPause(): boolean {
    return true;
  }
  /** A primary without its datastore hands over. */
  leavesWithoutDatastore(_isPrimary: boolean): boolean {
    return true;
  }
  /** The first attempt of a request may have been done, or may arrive after its retry. */
  looksUpRequest(isRetry: boolean, wasRetried: boolean): boolean {
    return isRetry || wasRetried;
  }
  /** A retry that changed nothing is logged too, so that its first attempt changes nothing when it arrives later. */
  logsWithoutEffects(isRetry: boolean, kind: CommandKind): boolean {
    return isRetry && kind !== CommandKind.Read;
  }
  /** An outdated primary could answer with an old value, so a quorum read asks the followers. */
  readNeedsRound(_level: Consistency): boolean {
    return true;
  }
  /** An entry is sent before its reply, so that an acknowledged write survives the primary's process. */
  repliesAfterAppend(): boolean {
    return true;
  }
  /** The reply goes out one vote early only to the follower that has this vote, and only if it is needed. */
  repliesEarly(hasMajority: boolean, _isFollower: boolean): boolean {
    return !hasMajority;
  }
  /** What the datastore ran after its client had been told to retry is in the data, so it must be in the log. */
  logsLateWrites(): boolean {
    return true;
  }

  // ---- Followers
  /**
   * A follower that promised a higher epoch accepts nothing of an older one, which would then seem to be acknowledged.
   */
  isOutdated(epoch: number, promised: number, isDegraded: boolean): boolean {
    return epoch < promised && !isDegraded;
  }
  /** The log ends before an entry that the datastore had no room for. */
  logsRefusedEntry(): boolean {
    return false;
  }
  /**
   * After it has acknowledged an entry that its datastore then refused, a replica lacks an entry that may be committed.
   */
  votesWithoutEntry(): boolean {
    return false;
  }
  /** The coordinator adds its vote only for an entry that its replica has, in an epoch that it still follows. */
  canAddVote(vote: EntryId, end: number, joinedEpoch: number, promised: number, canVote: boolean): boolean {
    return canVote && joinedEpoch === vote.epoch && promised <= vote.epoch && end >= vote.position;
  }
  /** The reply to an earlier attempt may be that of an outdated primary. */
  isLatestAttempt(attempt: number, latest: number): boolean {
    return attempt === latest;
  }
  /** A replica that lost its memory may have promised an epoch, and acknowledged entries, that it no longer knows. */
  trustsLostMemory(): boolean {
    return false;
  }
  /** What a replica has acknowledged and then forgotten is among the entries that its primary had when it joined. */
  hasCaughtUp(end: number, primaryEnd: number): boolean {
    return end >= primaryEnd;
  }
  /** Which writes a restarted datastore has is unknown. */
  trustsRestartedDatastore(): boolean {
    return false;
  }
  /** Keys that the datastore may have changed behind the end of the log are replaced, or logged by a new primary. */
  trustsUncertainKeys(): boolean {
    return false;
  }

  // ---- Catch-up
  /**
   * A degraded primary may lack entries that a majority has acknowledged, or their data. A replica that has them
   * doesn't join it.
   */
  mayJoinDegraded(hasAllEntries: boolean, isPrimaryConsistent: boolean, isConsistent: boolean): boolean {
    return hasAllEntries && (isPrimaryConsistent || !isConsistent);
  }
  /** An answer to an earlier `join` would apply entries twice. */
  isLatestJoin(number: number, latest: number): boolean {
    return number === latest;
  }
  /**
   * A journal has no entries, so the log of a restarted replica is empty. It gets earlier ones: without them, it could
   * as the primary only copy keys to a datacenter that lacks these entries, and keys that were deleted would stay
   * there.
   */
  needsEarlierEntries(isLogEmpty: boolean): boolean {
    return isLogEmpty;
  }
  /** The copy of a primary that had lost its log isn't what the log produces. */
  copyIsConsistent(isPrimaryConsistent: boolean): boolean {
    return isPrimaryConsistent;
  }
  /** Data that divergent entries changed is replaced by that of the primary. */
  replacesDivergentData(): boolean {
    return true;
  }
  /** What the primary does with a divergent entry. */
  takesDivergent(): boolean {
    return true;
  }
  /** An entry or request that the log has isn't merged again. */
  isKnown(isInLog: boolean): boolean {
    return isInLog;
  }
  /**
   * An entry that was acknowledged at a quorum level is in the primary's log. So no client got a reply to this one, and
   * the request may have been done again.
   */
  isDiscarded({ isRepliedEarly }: Entry): boolean {
    return !isRepliedEarly;
  }
  /** No client got a reply to a late write, whatever its level. */
  lateIsRepliedEarly(_isRepliedEarly: boolean): boolean {
    return false;
  }
  /** Merging keeps the order of the timestamps: an older overwrite doesn't undo a newer one. */
  keepsNewerChanges(): boolean {
    return true;
  }

  // ---- Other datacenters
  /** Other datacenters get only what can't be discarded here any more. `final`: the end of it. */
  endForOthers(final: number, _end: number): number {
    return final;
  }
  /**
   * A version vector tells the last entry of an epoch, and stands for all before it. So an entry that has to wait holds
   * back the later ones of its epoch.
   */
  holdsBack(): boolean {
    return true;
  }
  /** Entries that were sent to an earlier primary, or for an earlier question, could leave a gap. */
  isLatestPull(number: number, latest: number): boolean {
    return number === latest;
  }
  /**
   * After a restart, the data of uncertain keys has entries that the log lacks. Without a note in the log, another
   * datacenter sends them, and they are applied again.
   */
  appliesTwice(): boolean {
    return false;
  }
  /** After a loss of memory, the data may have entries of other datacenters that the log doesn't know. */
  mayPull(isDegraded: boolean, isConsistent: boolean): boolean {
    return !isDegraded || isConsistent;
  }
  /** This datacenter has lost entries that another one has. Only a full epoch can tell whether a majority had them. */
  takesBack(isDegraded: boolean): boolean {
    return !isDegraded;
  }
  /** Another datacenter counts as having an entry when a majority of its racks has it. */
  mustBeCommitted(): boolean {
    return true;
  }
}
