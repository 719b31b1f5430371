/**
 * Bugs to plant in the source of core/replication, to test that the checks of the simulation notice. Each breaks a
 * safety rule. `deno task sim --bug NAME` runs one.
 */
import { Consistency } from "../../../core/consistency.ts";
import type { Edit } from "../../support/planted_bugs.ts";
import type { Settings } from "./settings.ts";

export interface BugTest {
  readonly name: string;
  readonly description: string;
  /** More than 100 seeds are needed to find it, if it is found at all. */
  readonly isRare?: boolean;
  /** The test begins its search with this seed, to save time. `deno task sim --bug NAME` prints it. Default: 1. */
  readonly firstSeed?: number;
  /** Where two rules protect the same thing, breaking one shows nothing. Such bugs break both. */
  readonly edits: readonly Edit[];
  /** Settings under which the bug can show. Without them every seed chooses its own. */
  readonly settings?: Partial<Settings>;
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

const refusesNoCandidate: Edit = ["replica/election.ts", "isServed = hearsPrimary", "isServed = false"];
const keepsLeading: Edit = ["replica/election.ts", "if (!isPrimary) return;", "return;"];
const beginsAtOnce: Edit = [
  "replica/primary.ts",
  "datastore.whenAnswered(() => void (epoch >=",
  "return this.#begin(epoch, isDegraded); $&",
];
const mergesKnownEntries: readonly Edit[] = [["replica/catch_up.ts", "!log.has(id)", "true"], [
  "replica/catch_up.ts",
  " || isDone",
  "",
], ["datacenters/datacenters.ts", "!log.has(id)", "true"]];
const ignoresTimestamps: readonly Edit[] = [["replica/catch_up.ts", "changes.merge(entry)", "entry.effects"], [
  "datacenters/datacenters.ts",
  "this.changes.merge(others)",
  "others",
]];

export const BUG_TESTS: readonly BugTest[] = [
  {
    name: "primary-votes-twice",
    firstSeed: 84,
    description: "the primary counts its own vote twice",
    edits: [["replica/followers.ts", "log.canVote && log.promised <= log.epoch.epoch ? 1 : 0", "2"]],
  },
  {
    name: "replace-live-primary",
    firstSeed: 72,
    description: "a replica promises a new epoch although it still hears its primary",
    edits: [refusesNoCandidate],
    settings: { level: Consistency.One, racks: 3, storage: "memory", faults: "one-pair", hasLargeValues: false },
  },
  {
    name: "elect-incomplete-copy",
    isRare: true,
    description: "a replica is elected that lacks copies of keys",
    edits: [["replica/election.ts", "offersLog = !log.isCopying", "offersLog = true"]],
    settings: { ...journalFaults, datacenters: 1, racks: 2, level: Consistency.One, hasShortLogs: true },
  },
  {
    name: "accept-old-epoch",
    isRare: true,
    description: "a follower accepts entries of an epoch older than the one it promised",
    edits: [["replica/follower.ts", "epoch < log.promised && !log.epoch.isDegraded", "false"], refusesNoCandidate],
    settings: slowStorm,
  },
  {
    name: "keep-vote-after-promise",
    isRare: true,
    description: "the primary counts its own vote after it promised a higher epoch",
    edits: [["replica/followers.ts", " && log.promised <= log.epoch.epoch ?", " ?"], refusesNoCandidate],
    settings: slowStorm,
  },
  {
    name: "ack-missing-entry",
    description: "a follower adds its vote for an entry that it doesn't have",
    edits: [["requests/own_vote.ts", "return log.canVote &&", "return true ||"], refusesNoCandidate],
    settings: quorumStorm,
  },
  {
    name: "vote-after-memory-loss",
    firstSeed: 46,
    description: "a replica that lost its memory votes at once",
    edits: [[
      "replica/log_replica.ts",
      "node.timestamps.observe(",
      "if (!this.log.canVote) this.log.update({ knowsPromises: true, canVote: true, isConsistent: true }); $&",
    ]],
  },
  {
    name: "reuse-epochs",
    isRare: true,
    description: "epoch numbers start from 1, not from the clock",
    edits: [["epochs.ts", "+ 1, time)", "+ 1, 0)"]],
    settings: { level: Consistency.One, storage: "memory", faults: "all" },
  },
  {
    name: "elect-longest-log",
    firstSeed: 73,
    description: "the longest log wins an election, whatever its epochs are",
    edits: [[
      "replica/election.ts",
      "bestLog(promises, preferred, replica.majority)",
      "[...promises].reduce((best, other) => other[1].end > best[1].end ? other : best)[0]",
    ]],
  },
  {
    name: "join-incomplete-primary",
    firstSeed: 36,
    description: "a replica joins a degraded primary that lacks acknowledged entries",
    edits: [["replica/catch_up.ts", "!this.#mayJoinDegraded(primary)", "false"]],
  },
  {
    name: "run-retry-again",
    description: "the primary runs a retried request a second time",
    edits: [["replica/primary.ts", "needsLog || request.isRetry || wasRetried", "needsLog"], [
      "replica/primary.ts",
      "log.findRequest(id)",
      "undefined",
    ]],
  },
  {
    name: "accept-stale-reply",
    isRare: true,
    description: "a coordinator accepts the reply to an earlier attempt",
    edits: [["requests/log_coordinator.ts", "attempt !== pending.attempt", "false"]],
  },
  {
    name: "forget-noop-retry",
    isRare: true,
    description: "a retry that changed nothing isn't logged",
    edits: [["replica/primary.ts", "(isRetry && kind !== CommandKind.Read)", "false"]],
    settings: slowStorm,
  },
  {
    name: "read-without-quorum",
    isRare: true,
    description: "a quorum read doesn't ask whether the primary still is the primary",
    edits: [["replica/primary_replies.ts", "level === Consistency.One", "$& || !isLogged"]],
    settings: quorumStorm,
  },
  {
    name: "reply-before-append",
    firstSeed: 10,
    description: "at dc_one the primary replies before it sends the entry",
    edits: [[
      "replica/primary_replies.ts",
      "return replies.add(request, reply, isLogged ? position : undefined)",
      "$&, this.sendAtOnce()",
    ]],
    settings: { level: Consistency.One, faults: "processes", isStorm: true, hasSlowClients: false, hasLongTicks: true },
  },
  {
    name: "serve-after-pause",
    description: "a primary that was frozen serves at once",
    edits: [["replica/log_replica.ts", "this.primary.confirm();", ";"]],
    settings: { ...quorumStorm, datacenters: 1, hasLargeValues: false },
  },
  {
    name: "elect-after-pause",
    isRare: true,
    description: "a replica that was frozen becomes the primary by the votes of before",
    edits: [[
      "replica/log_replica.ts",
      "this.primary.confirm();\n    this.election.abandon();",
      "this.primary.confirm();",
    ]],
    settings: { level: Consistency.One, racks: 2, faults: "processes", isStorm: true },
  },
  {
    name: "serve-when-superseded",
    isRare: true,
    description: "a primary goes on during an election, and after a promise to another replica",
    edits: [
      ["replica/primary.ts", "election.isRunning || (!epoch.isDegraded && promised > epoch.epoch)", "false"],
      keepsLeading,
    ],
    settings: { level: Consistency.One, faults: "processes", storage: "memory", isStorm: true },
  },
  {
    name: "serve-after-handover",
    isRare: true,
    description: "a primary goes on after it handed over",
    edits: [keepsLeading],
    settings: { racks: 3, level: Consistency.One, storage: "memory", faults: "processes", hasLongTicks: true },
  },
  {
    name: "accept-stale-catchup",
    isRare: true,
    description: "a replica accepts the answer to an earlier join",
    edits: [["replica/catch_up.ts", "message.number !== this.#joinCount", "false"]],
    settings: slowStorm,
  },
  {
    name: "trust-any-copy",
    firstSeed: 29,
    description: "a replica trusts a copy from a primary that had lost its own log",
    edits: [["replica/catch_up.ts", "= copy.isConsistent", "= true"]],
    settings: { ...quorumStorm, racks: 4, storage: "datastore" },
  },
  {
    name: "leave-conflicts",
    description: "no datacenter settles what two of them changed in another order",
    edits: [["datacenters/conflicted_keys.ts", "this.#replica.replicaSet.datacenter === FIRST_DATACENTER", "false"], [
      "datacenters/conflicted_keys.ts",
      "(datacenter === FIRST_DATACENTER) this.#gotValue",
      "(false) this.#gotValue",
    ]],
    settings: datacenters,
  },
  {
    name: "drop-divergent-entries",
    firstSeed: 37,
    description: "divergent entries are dropped",
    edits: [["replica/catch_up.ts", "!log.has(id)", "false"]],
  },
  {
    name: "keep-divergent-data",
    description: "the data that divergent entries changed isn't replaced",
    edits: [["replica/catch_up.ts", "of join.divergent)", "of [])"]],
  },
  {
    name: "merge-unacknowledged-entries",
    isRare: true,
    description: "divergent entries of a quorum level are merged, although no client got a reply",
    edits: [["replica/catch_up.ts", "!areFinal && !entry.isRepliedEarly", "false"]],
  },
  {
    name: "merge-twice",
    description: "an entry that the log already has is merged again",
    edits: mergesKnownEntries,
  },
  {
    name: "ignore-timestamps",
    description: "merging ignores timestamps",
    edits: ignoresTimestamps,
    settings: partitions,
  },
  {
    name: "always-reply-early",
    isRare: true,
    description: "the primary leaves the last vote to the coordinator even if there is a majority without it",
    edits: [["replica/primary_replies.ts", "hasMajority ? undefined", "voter === this.#replica.node.self && $&"]],
    settings: { ...datastoreFaults, level: Consistency.Quorum },
  },
  {
    name: "vote-without-engine",
    firstSeed: 30,
    description: "a replica votes, and can be elected, while its engine is down",
    edits: [["replica/election.ts", "isPassedOver || node.isDatastoreDown", "isPassedOver"], [
      "replica/election.ts",
      " && !node.isDatastoreDown",
      "",
    ], beginsAtOnce],
    settings: datastoreFaults,
  },
  {
    name: "trust-restarted-engine",
    description: "a replica goes on with whatever data its restarted engine has",
    edits: [["replica/log_replica.ts", "this.log.recover();", ""]],
    settings: datastoreFaults,
  },
  {
    name: "trust-uncertain-keys",
    description: "a restarted replica doesn't replace the keys that its engine may have changed behind the log",
    edits: [["replica/catch_up.ts", "hasUncertain ? log.uncertainKeys : []", "[]"], [
      "replica/primary.ts",
      "log.uncertainKeys.length > 0",
      "false",
    ]],
    settings: journalFaults,
  },
  {
    name: "log-refused-entry",
    description: "a follower logs and acknowledges an entry that its engine refused",
    edits: [["replica/follower.ts", "if (isRefused) {", "if (isRefused) replica.noteFull(); if (false) {"]],
    settings: datastoreFaults,
  },
  {
    name: "vote-without-entry",
    firstSeed: 264,
    description: "a follower keeps its vote although its engine refused an entry that it had acknowledged",
    edits: [["replica/follower.ts", "if (isAcknowledged) {", "if (false) {"]],
    settings: datastoreFaults,
  },
  {
    name: "forget-late-writes",
    description: "an old primary doesn't log what its engine ran after the handover",
    edits: [["replica/primary.ts", "if (isLogged) {", "if (isLogged && isServed) {"]],
    settings: datastoreFaults,
  },
  {
    name: "count-late-writes",
    isRare: true,
    description: "late writes count in an election",
    edits: [["replica/election.ts", "log.end - log.lateEntries", "log.end"]],
    settings: datastoreFaults,
  },
  {
    name: "merge-late-writes",
    isRare: true,
    description: "late writes are merged, although no client got a reply",
    edits: [["replica/catch_up.ts", "{ ...entry, isRepliedEarly: false }", "entry"]],
    settings: { ...datastoreFaults, level: Consistency.One },
  },
  {
    name: "lead-without-log",
    isRare: true,
    description: "a replica whose engine restarted during an election becomes the primary",
    edits: [["replica/election.ts", " && log.candidateFor === epoch", ""]],
    settings: { ...datastoreFaults, isStorm: true },
  },
  {
    name: "begin-without-engine",
    isRare: true,
    description: "a replica begins its epoch although its engine is silent",
    edits: [beginsAtOnce],
    settings: { ...datastoreFaults, level: Consistency.One, racks: 2, isStorm: true },
  },
  {
    name: "lead-without-engine",
    description: "a primary whose engine is down doesn't hand over",
    edits: [["replica/log_replica.ts", "datastoreDown(): void {", "$& if (!this.isPrimary)"]],
    settings: datastoreFaults,
  },
  {
    name: "forget-earlier-entries",
    isRare: true,
    description: "a restarted replica gets no earlier entries, so it can't send them to other datacenters",
    edits: [["replica/catch_up.ts", "shared === log.after", "false"]],
    settings: restarts,
  },
  {
    name: "apply-twice",
    isRare: true,
    description: "a restarted replica gets entries from another datacenter that its data already has",
    edits: [["datacenters/datacenters.ts", "log.uncertainKeys.length > 0", "false"]],
    settings: restarts,
  },
  {
    name: "send-uncommitted-entries",
    description: "other datacenters get entries that an election may still discard",
    edits: [["datacenters/log_streams.ts", "const isFinal = this.#finalEntries();", "$& end = log.end;"], [
      "datacenters/log_streams.ts",
      "const end = isDegraded",
      "let end = isDegraded",
    ]],
    settings: { ...datacenters, level: Consistency.Quorum, isStorm: true },
  },
  {
    name: "skip-waiting-entries",
    isRare: true,
    description: "an entry that has to wait doesn't hold back later ones of its epoch",
    edits: [["datacenters/log_streams.ts", "if (!this.#isDoubtful) return () => true;", "return () => true;"]],
    settings: { ...datacenters, level: Consistency.One },
  },
  {
    name: "accept-stale-pull",
    isRare: true,
    description: "a primary accepts answers to an earlier pull",
    edits: [["datacenters/datacenters.ts", "number === source.number", "true"]],
    settings: { ...datacenters, level: Consistency.Quorum, isStorm: true },
  },
  {
    name: "pull-twice",
    firstSeed: 2,
    description: "an entry that another datacenter sends again is applied again",
    edits: mergesKnownEntries,
    settings: { ...datacenters, level: Consistency.Quorum, datacenters: 3, faults: "datacenters" },
  },
  {
    name: "undo-newer-overwrites",
    description: "an overwrite from another datacenter undoes a newer one",
    edits: ignoresTimestamps,
    settings: { ...datacenters, level: Consistency.Quorum, faults: "datacenters" },
  },
  {
    name: "pull-without-log",
    isRare: true,
    description: "a degraded primary that has lost its log pulls entries that its data already has",
    edits: [["datacenters/datacenters.ts", "(log.epoch.isDegraded && !log.isConsistent)", "false"]],
    settings: { ...datacenters, level: Consistency.One, storage: "datastore", faults: "processes" },
  },
  {
    name: "take-back-in-degraded-epoch",
    isRare: true,
    description: "a degraded primary takes back entries that its datacenter has lost",
    edits: [["datacenters/datacenters.ts", "log.epoch.isDegraded ? [] : ", ""]],
    settings: { ...datacenters, level: Consistency.One },
  },
  {
    name: "acknowledge-uncommitted-pull",
    isRare: true,
    description: "a datacenter acknowledges entries that only its primary has",
    edits: [["datacenters/datacenters.ts", "followers.committed < position", "false"]],
    settings: { ...datacenters, level: Consistency.EachSafeQuorum, isStorm: true },
  },
];
