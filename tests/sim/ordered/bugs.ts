/**
 * Broken safety rules (core/replication/log_rules.ts), to test that the checks of the simulation notice. `deno task sim
 * --bug NAME` runs one.
 */
import { Consistency } from "../../../core/consistency.ts";
import { LogRules, REPLICAS_MAX } from "../../../core/replication/log_rules.ts";
import type { Settings } from "./settings.ts";

export interface BugTest {
  readonly name: string;
  readonly description: string;
  /** More than 100 seeds are needed to find it, if it is found at all. */
  readonly isRare?: boolean;
  /** Where two rules protect the same thing, breaking one shows nothing. Such bugs break both. */
  readonly rules: Partial<LogRules>;
  /** Settings under which the bug can show. Without them every seed chooses its own. */
  readonly settings?: Partial<Settings>;
}

/** Rules with the bug. */
export function plant({ rules }: BugTest): LogRules {
  return Object.assign(new LogRules(), rules);
}

const quorumStorm: Partial<Settings> = {
  racks: 3,
  level: Consistency.Quorum,
  storage: "file",
  faults: "all",
  isStorm: true,
  hasSlowClients: false,
  hasSlowDatastores: false,
};
const slowStorm: Partial<Settings> = { ...quorumStorm, hasSlowClients: true };
const datastoreFaults: Partial<Settings> = { storage: "datastore", faults: "datastores" };
const journalFaults: Partial<Settings> = {
  storage: "datastore",
  hasJournal: true,
  faults: "all",
  hasSlowDatastores: true,
};

/** Both sides of a partition accept writes. */
const partitions: Partial<Settings> = {
  level: Consistency.One,
  storage: "file",
  faults: "all",
  hasShortLogs: false,
  hasSlowDatastores: false,
};

/** Several datacenters, with cuts between them and all other faults. */
const datacenters: Partial<Settings> = {
  datacenters: 2,
  racks: 3,
  storage: "file",
  faults: "all",
  hasShortLogs: false,
  hasSlowDatastores: false,
};

/** Replicas with a journal restart, often alone in their datacenter. */
const restarts: Partial<Settings> = {
  ...datacenters,
  racks: 2,
  level: Consistency.Quorum,
  storage: "datastore",
  hasJournal: true,
  faults: "processes",
  isStorm: false,
};

const refusesNoCandidate = { refusesCandidate: () => false };

export const BUG_TESTS: readonly BugTest[] = [
  {
    name: "primary-votes-twice",
    description: "the primary counts its own vote twice",
    rules: { ownVotes: () => 2 },
  },
  {
    name: "replace-live-primary",
    description: "a replica promises a new epoch although it still hears its primary",
    rules: refusesNoCandidate,
    settings: { level: Consistency.One, racks: 3, storage: "memory", faults: "one-pair", hasLargeValues: false },
  },
  {
    name: "elect-incomplete-copy",
    isRare: true,
    description: "a replica is elected that lacks copies of keys",
    rules: { offersLog: () => true },
    settings: { ...journalFaults, datacenters: 1, racks: 2, level: Consistency.One, hasShortLogs: true },
  },
  {
    name: "accept-old-epoch",
    isRare: true,
    description: "a follower accepts entries of an epoch older than the one it promised",
    rules: { isOutdated: () => false, ...refusesNoCandidate },
    settings: slowStorm,
  },
  {
    name: "keep-vote-after-promise",
    isRare: true,
    description: "the primary counts its own vote after it promised a higher epoch",
    rules: { ownVotes: (canVote) => canVote ? 1 : 0, ...refusesNoCandidate },
    settings: slowStorm,
  },
  {
    name: "ack-missing-entry",
    description: "a follower adds its vote for an entry that it doesn't have",
    rules: { canAddVote: () => true, ...refusesNoCandidate },
    settings: quorumStorm,
  },
  {
    name: "vote-after-memory-loss",
    description: "a replica that lost its memory votes at once",
    rules: { trustsLostMemory: () => true },
  },
  {
    name: "reuse-epochs",
    isRare: true,
    description: "epoch numbers start from 1, not from the clock",
    rules: {
      nextEpoch: (promised, _time, replica) => (Math.floor(promised / REPLICAS_MAX) + 1) * REPLICAS_MAX + replica,
    },
    settings: { level: Consistency.One, storage: "memory", faults: "all" },
  },
  {
    name: "elect-longest-log",
    description: "the longest log wins an election, whatever its epochs are",
    rules: {
      bestLog: (promises) => [...promises].reduce((best, other) => other[1].end > best[1].end ? other : best)[0],
    },
  },
  {
    name: "join-incomplete-primary",
    description: "a replica joins a degraded primary that lacks acknowledged entries",
    rules: { mayJoinDegraded: () => true },
  },
  {
    name: "run-retry-again",
    description: "the primary runs a retried request a second time",
    rules: { looksUpRequest: () => false },
  },
  {
    name: "accept-stale-reply",
    isRare: true,
    description: "a coordinator accepts the reply to an earlier attempt",
    rules: { isLatestAttempt: () => true },
  },
  {
    name: "forget-noop-retry",
    isRare: true,
    description: "a retry that changed nothing isn't logged",
    rules: { logsWithoutEffects: () => false },
    settings: slowStorm,
  },
  {
    name: "read-without-quorum",
    isRare: true,
    description: "a quorum read doesn't ask whether the primary still is the primary",
    rules: { readNeedsRound: () => false },
    settings: quorumStorm,
  },
  {
    name: "reply-before-append",
    description: "at dc_one the primary replies before it sends the entry",
    rules: { repliesAfterAppend: () => false },
    settings: { level: Consistency.One, faults: "processes", isStorm: true, hasSlowClients: false, hasLongTicks: true },
  },
  {
    name: "serve-after-pause",
    description: "a primary that was frozen serves at once",
    rules: { confirmsAfterPause: () => false },
    settings: { ...quorumStorm, datacenters: 1, hasLargeValues: false },
  },
  {
    name: "elect-after-pause",
    isRare: true,
    description: "a replica that was frozen becomes the primary by the votes of before",
    rules: { dropsVotesAfterPause: () => false },
    settings: { level: Consistency.One, racks: 2, faults: "processes", isStorm: true },
  },
  {
    name: "serve-when-superseded",
    isRare: true,
    description: "a primary goes on during an election, and after a promise to another replica",
    rules: { isSuperseded: () => false, handsOver: () => false },
    settings: { level: Consistency.One, faults: "processes", storage: "memory", isStorm: true },
  },
  {
    name: "serve-after-handover",
    isRare: true,
    description: "a primary goes on after it handed over",
    rules: { handsOver: () => false },
    settings: { racks: 3, level: Consistency.One, storage: "memory", faults: "processes", hasLongTicks: true },
  },
  {
    name: "accept-stale-catchup",
    isRare: true,
    description: "a replica accepts the answer to an earlier join",
    rules: { isLatestJoin: () => true },
    settings: slowStorm,
  },
  {
    name: "trust-any-copy",
    description: "a replica trusts a copy from a primary that had lost its own log",
    rules: { copyIsConsistent: () => true },
    settings: { ...quorumStorm, racks: 4, storage: "datastore" },
  },
  {
    name: "leave-conflicts",
    description: "no datacenter settles what two of them changed in another order",
    rules: { settlesConflicts: () => false },
    settings: datacenters,
  },
  {
    name: "drop-divergent-entries",
    description: "divergent entries are dropped",
    rules: { takesDivergent: () => false },
  },
  {
    name: "keep-divergent-data",
    description: "the data that divergent entries changed isn't replaced",
    rules: { replacesDivergentData: () => false },
  },
  {
    name: "merge-unacknowledged-entries",
    isRare: true,
    description: "divergent entries of a quorum level are merged, although no client got a reply",
    rules: { isDiscarded: () => false },
  },
  {
    name: "merge-twice",
    description: "an entry that the log already has is merged again",
    rules: { isKnown: () => false },
  },
  {
    name: "ignore-timestamps",
    description: "merging ignores timestamps",
    rules: { keepsNewerChanges: () => false },
    settings: partitions,
  },
  {
    name: "always-reply-early",
    isRare: true,
    description: "the primary leaves the last vote to the coordinator even if there is a majority without it",
    rules: { repliesEarly: (hasMajority, isFollower) => isFollower || !hasMajority },
    settings: { ...datastoreFaults, level: Consistency.Quorum },
  },
  {
    name: "vote-without-engine",
    description: "a replica votes, and can be elected, while its engine is down",
    rules: { canTakePart: () => true, beginsWithoutDatastore: () => true },
    settings: datastoreFaults,
  },
  {
    name: "trust-restarted-engine",
    description: "a replica goes on with whatever data its restarted engine has",
    rules: { trustsRestartedDatastore: () => true },
    settings: datastoreFaults,
  },
  {
    name: "trust-uncertain-keys",
    description: "a restarted replica doesn't replace the keys that its engine may have changed behind the log",
    rules: { trustsUncertainKeys: () => true },
    settings: journalFaults,
  },
  {
    name: "log-refused-entry",
    description: "a follower logs and acknowledges an entry that its engine refused",
    rules: { logsRefusedEntry: () => true },
    settings: datastoreFaults,
  },
  {
    name: "vote-without-entry",
    description: "a follower keeps its vote although its engine refused an entry that it had acknowledged",
    rules: { votesWithoutEntry: () => true },
    settings: datastoreFaults,
  },
  {
    name: "forget-late-writes",
    description: "an old primary doesn't log what its engine ran after the handover",
    rules: { logsLateWrites: () => false },
    settings: datastoreFaults,
  },
  {
    name: "count-late-writes",
    isRare: true,
    description: "late writes count in an election",
    rules: { electedEnd: (end) => end },
    settings: datastoreFaults,
  },
  {
    name: "merge-late-writes",
    isRare: true,
    description: "late writes are merged, although no client got a reply",
    rules: { lateIsRepliedEarly: (isRepliedEarly) => isRepliedEarly },
    settings: { ...datastoreFaults, level: Consistency.One },
  },
  {
    name: "lead-without-log",
    isRare: true,
    description: "a replica whose engine restarted during an election becomes the primary",
    rules: { hasPromisedLog: () => true },
    settings: { ...datastoreFaults, isStorm: true },
  },
  {
    name: "begin-without-engine",
    isRare: true,
    description: "a replica begins its epoch although its engine is silent",
    rules: { beginsWithoutDatastore: () => true },
    settings: { ...datastoreFaults, level: Consistency.One, racks: 2, isStorm: true },
  },
  {
    name: "lead-without-engine",
    description: "a primary whose engine is down doesn't hand over",
    rules: { leavesWithoutDatastore: (isPrimary) => !isPrimary },
    settings: datastoreFaults,
  },
  {
    name: "forget-earlier-entries",
    isRare: true,
    description: "a restarted replica gets no earlier entries, so it can't send them to other datacenters",
    rules: { needsEarlierEntries: () => false },
    settings: restarts,
  },
  {
    name: "apply-twice",
    isRare: true,
    description: "a restarted replica gets entries from another datacenter that its data already has",
    rules: { appliesTwice: () => true },
    settings: restarts,
  },
  {
    name: "send-uncommitted-entries",
    description: "other datacenters get entries that an election may still discard",
    rules: { endForOthers: (_final, end) => end },
    settings: { ...datacenters, level: Consistency.Quorum, isStorm: true },
  },
  {
    name: "skip-waiting-entries",
    isRare: true,
    description: "an entry that has to wait doesn't hold back later ones of its epoch",
    rules: { holdsBack: () => false },
    settings: { ...datacenters, level: Consistency.One },
  },
  {
    name: "accept-stale-pull",
    isRare: true,
    description: "a primary accepts answers to an earlier pull",
    rules: { isLatestPull: () => true },
    settings: { ...datacenters, level: Consistency.Quorum, isStorm: true },
  },
  {
    name: "pull-twice",
    description: "an entry that another datacenter sends again is applied again",
    rules: { isKnown: () => false },
    settings: { ...datacenters, level: Consistency.Quorum, datacenters: 3, faults: "datacenters" },
  },
  {
    name: "undo-newer-overwrites",
    description: "an overwrite from another datacenter undoes a newer one",
    rules: { keepsNewerChanges: () => false },
    settings: { ...datacenters, level: Consistency.Quorum, faults: "datacenters" },
  },
  {
    name: "pull-without-log",
    isRare: true,
    description: "a degraded primary that has lost its log pulls entries that its data already has",
    rules: { mayPull: () => true },
    settings: { ...datacenters, level: Consistency.One, storage: "datastore", faults: "processes" },
  },
  {
    name: "take-back-in-degraded-epoch",
    isRare: true,
    description: "a degraded primary takes back entries that its datacenter has lost",
    rules: { takesBack: () => true },
    settings: { ...datacenters, level: Consistency.One },
  },
  {
    name: "acknowledge-uncommitted-pull",
    isRare: true,
    description: "a datacenter acknowledges entries that only its primary has",
    rules: { mustBeCommitted: () => false },
    settings: { ...datacenters, level: Consistency.EachSafeQuorum, isStorm: true },
  },
];
