/**
 * The requests that other nodes have reported as running for long.
 *
 *     report --> suspected --(its node counts as down)--> unproven --(proof)--> blamed --> recorded
 *                    `----------------------(it has crashed its node)-------------^
 *
 * A node can die for its own reasons while a request runs, so being down proves nothing. Each of these does:
 *
 * - The node keeps reporting the request while it counts as down, so it is stalled rather than dead.
 * - The node has reported that the request is fatal.
 * - A node has gone down during the same request before.
 *
 * Blamed requests are refused. So is an unproven one while its proof may be on the way, because the next primary would
 * get it at once. A suspect is forgotten when its node reports that it has ended, or `KEEP_MS` after the last report.
 */
import type { StallReport } from "../../contracts/request_guard.ts";
import { assert } from "../../lib/assert.ts";
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import { describeSubject, type Subject } from "./subject.ts";

/** Long enough for a supervisor to restart the node, and short enough that a wrong blame needs no operator. */
export const KEEP_MS = 300_000;
/** A watchdog repeats its report twice per second, and a call may take a second. One that is silent for longer is dead. */
export const PROOF_MS = 2_000;
/** The first report that arrives while its node counts as down may have been sent before that node died. */
const PROVING_REPORTS = 2;
/** A node has one stall at a time, so only repeated restarts get near this. */
export const SUSPECTS_MAX = 64;

export interface Suspect {
  report: StallReport;
  state: "suspected" | "unproven" | "blamed" | "recorded";
  /** When the last report arrived. */
  reportedAt: number;
  /** How many reports have arrived while its node counted as down. */
  lateReports: number;
}

export interface SuspectCluster {
  isDown(address: string): boolean;
  /** True if the node has closed its port, which a stalled one doesn't. */
  hasStopped(address: string): boolean;
  /** True if every node of the datacenter is up and has its keys, so that it can bear another stall. */
  isComplete(): boolean;
}

export class Suspects {
  readonly #cluster: SuspectCluster;
  /** By `StallReport.stall`, in the order of their first reports. */
  readonly #suspects = new Map<string, Suspect>();
  /** Calls can overtake each other, so the last report of a stall may arrive after its end. */
  readonly #ended = new Set<string>();

  constructor(cluster: SuspectCluster) {
    this.#cluster = cluster;
  }

  get isEmpty(): boolean {
    return this.#suspects.size === 0;
  }
  find(stall: string): Suspect | undefined {
    return this.#suspects.get(stall);
  }

  receive(report: StallReport, now: number): void {
    const { stall } = report;
    if (report.state === "ended") this.#ended.add(stall);
    if (this.#ended.has(stall)) this.#suspects.delete(stall);
    else {
      const known = this.find(stall);
      this.#suspects.set(stall, {
        report: { ...report, isFatal: report.isFatal || known?.report.isFatal === true },
        state: known?.state ?? "suspected",
        reportedAt: now,
        lateReports: (known?.lateReports ?? 0) + Number(this.#cluster.isDown(report.address)),
      });
    }
    for (const table of [this.#suspects, this.#ended]) {
      if (table.size > SUSPECTS_MAX) table.delete(table.keys().next().value!);
      assert(table.size <= SUSPECTS_MAX, "a report adds one stall at most");
    }
  }

  /** Returns why a request must not run. `has` is true for its subjects. */
  refusalOf(has: (subject: Subject) => boolean, now: number): Failure | undefined {
    for (const suspect of this.#suspects.values()) {
      const { subject, address } = suspect.report;
      if (!has(subject)) continue;
      this.#advance(suspect);
      if (!this.#isRefused(suspect, now)) continue;
      return new Failure(
        FailureKind.Storage,
        "Dynomite",
        `${describeSubject(subject)} has ${
          verbOf(suspect.report)
        } ${address}, and is refused until that node is back; ` +
          "an earlier attempt may have been executed",
      );
    }
    return undefined;
  }

  /** Forgets old suspects. Returns each blamed one once. */
  update(now: number): Suspect[] {
    const blamed: Suspect[] = [];
    for (const [stall, suspect] of this.#suspects) {
      this.#advance(suspect);
      if (now - suspect.reportedAt > KEEP_MS) this.#suspects.delete(stall);
      else if (suspect.state === "blamed") {
        suspect.state = "recorded";
        blamed.push(suspect);
      }
    }
    return blamed;
  }

  #advance(suspect: Suspect): void {
    const { state, address } = suspect.report;
    const isDown = state === "crashed" || this.#cluster.isDown(address);
    if (suspect.state === "suspected" && isDown) suspect.state = "unproven";
    if (suspect.state === "unproven" && this.#isProven(suspect)) suspect.state = "blamed";
  }
  #isProven(suspect: Suspect): boolean {
    const { state, isFatal, subject } = suspect.report;
    if (state === "crashed" || isFatal) return true;
    if (suspect.lateReports >= PROVING_REPORTS) return true;
    const isAlike = (other: Suspect) => JSON.stringify(other.report.subject) === JSON.stringify(subject);
    const first = this.#suspects.values().find((other) => other.state !== "suspected" && isAlike(other));
    return first !== suspect;
  }
  #isRefused({ state, reportedAt, report: { address } }: Suspect, now: number): boolean {
    if (state === "suspected" || this.#cluster.isComplete()) return false;
    if (state !== "unproven") return true;
    return now - reportedAt < PROOF_MS && !this.#cluster.hasStopped(address);
  }
}

export function verbOf({ state }: StallReport): string {
  return state === "crashed" ? "crashed" : "stalled";
}
