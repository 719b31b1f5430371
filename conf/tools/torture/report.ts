/** The report at the end of a run. */
import type { VerifyBody } from "../../../core/reports/admin_bodies.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { describeResult } from "../../cli/status/verify.ts";
import { amount, count } from "../../cli/shared/format.ts";
import { formatTable } from "../../cli/shared/text_table.ts";
import { consistency } from "../../options/value_types.ts";
import { type CopyFinding, isAllowed } from "./audit.ts";
import { formatServed } from "./availability.ts";
import { formatExactTime, formatSeconds, formatTime } from "./format_time.ts";
import type { HistoryResults, Violation } from "./histories.ts";
import { type Fault, isMemberChange } from "./fault.ts";
import type { Observation } from "./observer.ts";
import type { PipelineResults } from "./pipelines.ts";
import { REQUEST_MS_MAX, type Waits } from "./waits.ts";
import type { BackupResults } from "./backups.ts";

export interface ObservedFault extends Observation {
  readonly startMs: number;
  readonly label: string;
}

export interface Results {
  readonly level: Consistency;
  readonly faults: readonly Fault[];
  readonly acknowledged: number;
  readonly unknown: number;
  readonly refused: number;
  readonly reads: number;
  /** Undefined without queues. */
  readonly jobsTaken: number | undefined;
  readonly historyNames: string;
  readonly linearizability: HistoryResults;
  /** Undefined at `dc_one`. */
  readonly pipelines?: PipelineResults | undefined;
  readonly backups?: BackupResults | undefined;
  readonly waits: Pick<Waits, "longest">;
  readonly observed: readonly ObservedFault[];
  readonly keys: number;
  readonly copies: number;
  readonly nodes: number;
  /** Time from the last fault and write until all replicas converged, ms; undefined if they never did. */
  readonly equalAfterMs: number | undefined;
  /** The last comparison by a node; undefined if none was possible. */
  readonly verification: VerifyBody | undefined;
  readonly findings: readonly CopyFinding[];
  /** Unexpected exits of nodes, with the reason, and other failures of the cluster. */
  readonly failures: readonly string[];
}

const EXAMPLES_MAX = 20;

export function hasPassed({ level, findings, failures, equalAfterMs, linearizability, pipelines }: Results): boolean {
  if (pipelines !== undefined && pipelines.violations > 0) return false;
  if (linearizability.violations > 0 && level !== Consistency.One) return false;
  return equalAfterMs !== undefined && failures.length === 0 && findings.every((finding) => isAllowed(finding, level));
}

/** The one-line verdict: passed or failed. */
export function describeVerdict(results: Results): string {
  if (!hasPassed(results)) return "FAILED: see below what is wrong";
  if (results.linearizability.violations > 0) return "passed: all replicas are equal, but dc_one was not linearizable";
  const lost = results.findings.length === 0 ? "no acknowledged write was lost, and " : "";
  return `passed: ${lost}all replicas are equal`;
}

/** Without the verdict, a line for each thing that was checked, and what is wrong. */
export function describeResults(results: Results): readonly string[] {
  const { level, waits, findings, failures, verification, equalAfterMs, linearizability, pipelines } = results;
  const isJob = ({ key }: CopyFinding) => key.startsWith("jobs:");
  const sum = (kind: CopyFinding["kind"], ofJobs = false) =>
    sumOf(findings.filter((finding) => finding.kind === kind && (kind !== "repeated" || isJob(finding) === ofJobs)));
  const wait = (condition: Parameters<Waits["longest"]>[0]) => {
    const ms = waits.longest(condition);
    return ms === undefined ? "-" : formatSeconds(ms);
  };
  const rows: readonly (readonly [string, string])[] = [
    ["faults", describeFaults(results.faults)],
    ...results.faults.some(isMemberChange) ? [["members", describeChanges(results.faults)] as const] : [],
    [
      "writes",
      `${count(results.acknowledged)} acknowledged: ${count(sum("lost"))} lost, ${
        count(sum("repeated"))
      } counted twice`,
    ],
    ["", `${count(results.unknown)} without an answer: these may or may not have been executed`],
    ["", `${count(results.refused)} refused: ${count(sum("unexpected"))} executed anyway`],
    ["reads", `${count(results.reads)}: ${count(sum("stale"))} returned an old value`],
    ...results.jobsTaken === undefined ? [] : [
      ["jobs", `${count(results.jobsTaken)} taken from queues: ${count(sum("repeated", true))} given twice`] as const,
    ],
    ["histories", describeHistories(linearizability, results.historyNames)],
    ...pipelines === undefined ? [] : [["pipelines", describePipelines(pipelines)] as const],
    ...results.backups === undefined ? [] : describeBackups(results.backups),
    ["replicas", describeCopies(results)],
    ["longest wait", `${wait("healthy")} in a datacenter without a fault of its own`],
    ["", `${wait("degraded")} with one of three racks down, ${wait("down")} with more of them down`],
    ["", `${wait("changing")} while nodes joined or left`],
    ["", `(clients try another node after ${formatSeconds(REQUEST_MS_MAX)})`],
  ];
  const width = Math.max(...rows.map(([name]) => name.length));
  const lines = rows.map(([name, text]) => `  ${name.padEnd(width)}  ${text}`);
  lines.push(...describeAvailability(results.observed));
  const wrong = findings.filter((finding) => !isAllowed(finding, level));
  if (wrong.length < findings.length) {
    lines.push("", `${consistency.format(level)} allows lost writes and repeated numbers when a node fails.`);
  }
  if (failures.length > 0) lines.push("", ...failures);
  // Verification also finds differences that reads don't show, such as expiry times.
  const isExplained = equalAfterMs !== undefined || findings.some(({ kind }) => kind === "different");
  if (!isExplained && verification !== undefined) lines.push("", ...describeResult(verification));
  if (wrong.length > 0) {
    lines.push("", `${amount(wrong.length, "finding")}:`);
    for (const { key, text, nodes, count: number } of wrong.slice(0, EXAMPLES_MAX)) {
      const more = number > 1 ? ` (${count(number)} in all)` : "";
      lines.push(`  ${key} ${text}${more}${nodes.length < results.nodes ? `; on ${nodes.join(", ")}` : ""}`);
    }
    if (wrong.length > EXAMPLES_MAX) lines.push(`  and ${count(wrong.length - EXAMPLES_MAX)} more`);
  }
  for (const history of pipelines?.examples ?? []) {
    lines.push("", "one server can't give these replies to one connection:", ...history.split("\n"));
  }
  return [...lines, ...linearizability.examples.flatMap(describeViolation)];
}

function describeAvailability(observed: readonly ObservedFault[]): readonly string[] {
  if (observed.length === 0) return [];
  type Row = Omit<ObservedFault, "startMs"> & { readonly startMs?: number };
  const sum = (field: "requests" | "served" | "changes") => observed.reduce((sum, row) => sum + row[field], 0);
  const total: Row = {
    label: "total",
    requests: sum("requests"),
    served: sum("served"),
    changes: sum("changes"),
    gapMs: Math.max(...observed.map(({ gapMs }) => gapMs)),
    diagnoses: [],
  };
  const ifMeasured = (cell: (row: Row) => string) => (row: Row) => row.requests === 0 ? "-" : cell(row);
  const statusOf = ifMeasured(({ diagnoses }) => diagnoses.join(", ") || "nothing");
  const table = formatTable<Row>([
    { title: "time", cell: ({ startMs }) => startMs === undefined ? "" : formatTime(startMs) },
    { title: "fault", cell: ({ label }) => label },
    { title: "longest gap", cell: ifMeasured(({ gapMs }) => formatSeconds(gapMs)) },
    { title: "within 1 s", cell: formatServed },
    { title: "changes of primary", cell: ifMeasured(({ changes }) => count(changes)) },
    { title: "status said", cell: (row) => row === total ? "" : statusOf(row) },
  ], [...observed, total]);
  return ["", "availability at the healthy nodes:", ...table.map((line) => `  ${line}`)];
}

function describeBackups({ restores, transfers, problems, kills, restorable, gaps }: BackupResults) {
  return [
    ["restores", `${count(restores)} to random moments of ${amount(transfers, "transfer")}: ${problems.length} wrong`],
    [
      "",
      `${Math.floor(100 * restorable)}% of the time is restorable, after ${amount(kills, "kill")} of the backup agent`,
    ],
    ...gaps.map((reason) => ["", `gap: ${reason}`] as const),
  ] as const;
}

function describePipelines({ sessions, requests, violations }: PipelineResults): string {
  return `${amount(sessions, "connection")} with ${amount(requests, "random request")}: ${
    count(violations)
  } unlike one server`;
}

function describeHistories({ histories, operations, violations }: HistoryResults, names: string): string {
  const all = `${count(histories)} of ${names}, with ${amount(operations, "operation")}`;
  return `${all}: ${count(violations)} not linearizable`;
}

function describeViolation({ keys, operations }: Violation): readonly string[] {
  return [
    "",
    `not linearizable: ${keys.join(", ")}; no order of these operations explains their replies:`,
    ...operations.map(({ startMs, endMs, node, text }) => {
      const end = endMs === Infinity ? "unknown" : formatExactTime(endMs);
      return `  ${formatExactTime(startMs).padStart(9)} to ${end.padEnd(9)}  ${node}  ${text}`;
    }),
  ];
}

function describeFaults(faults: readonly Fault[]): string {
  const of = (...kinds: Fault["kind"][]) => faults.filter(({ kind }) => kinds.includes(kind)).length;
  return `${faults.length}: ` + [
    amount(of("kill"), "kill"),
    amount(of("freeze"), "freeze"),
    `${of("cut", "refuse", "slow")} in the network`,
    amount(of("power"), "power failure"),
    amount(of("restart"), "rolling restart"),
    `${amount(of("blackout"), "restart")} of all nodes`,
    amount(2 * of("ring") + faults.filter(isMemberChange).length, "ring change"),
    amount(of("sick"), "unhealthy node"),
    ...of("move") > 0 ? [`${amount(of("move"), "move")} of a home`] : [],
  ].join(", ");
}

function describeChanges(faults: readonly Fault[]): string {
  const of = (kind: Fault["kind"]) => faults.filter((fault) => fault.kind === kind).length;
  return `${of("join")} joined, ${of("remove")} removed, ${of("replace")} replaced by command, ${
    of("spare")
  } by a spare's timeout`;
}

/** Adds up the findings. A finding that several replicas share counts once. */
function sumOf(findings: readonly CopyFinding[]): number {
  const byKey = new Map<string, number>();
  for (const { key, count } of findings) byKey.set(key, Math.max(count, byKey.get(key) ?? 0));
  return [...byKey.values()].reduce((sum, count) => sum + count, 0);
}

function describeCopies({ keys, copies, equalAfterMs }: Results): string {
  const all = `${copies} of each of ${amount(keys, "key")}`;
  return equalAfterMs === undefined
    ? `${all}: not equal`
    : `${all}: equal ${formatSeconds(equalAfterMs)} after the last fault`;
}
