/**
 * The requests that other nodes have reported as running for long.
 *
 *     report --> suspected --(its node counts as down, or has crashed)--> blamed --> recorded
 *
 * A suspect is forgotten when its node reports that it has ended, or `KEEP_MS` after the last report. Only blamed
 * requests are refused, so a slow command whose pause was announced costs nothing.
 */
import type { StallReport } from "../../contracts/request_guard.ts";
import { assert } from "../../lib/assert.ts";
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import { describeSubject, type Subject } from "./subject.ts";

/** Long enough for a supervisor to restart the node, and short enough that a wrong blame needs no operator. */
export const KEEP_MS = 300_000;
/** A node has one stall at a time, so only repeated restarts get near this. */
export const SUSPECTS_MAX = 64;

export interface Suspect {
  report: StallReport;
  state: "suspected" | "blamed" | "recorded";
  /** When the last report arrived. */
  reportedAt: number;
}

export interface SuspectCluster {
  isDown(address: string): boolean;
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
    else this.#suspects.set(stall, { report, state: this.find(stall)?.state ?? "suspected", reportedAt: now });
    for (const table of [this.#suspects, this.#ended]) {
      if (table.size > SUSPECTS_MAX) table.delete(table.keys().next().value!);
      assert(table.size <= SUSPECTS_MAX, "a report adds one stall at most");
    }
  }

  /** Returns why a request must not run. `has` is true for its subjects. */
  refusalOf(has: (subject: Subject) => boolean): Failure | undefined {
    for (const suspect of this.#suspects.values()) {
      const { subject, address } = suspect.report;
      if (!has(subject) || !this.#isBlamed(suspect) || this.#cluster.isComplete()) continue;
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
      if (now - suspect.reportedAt > KEEP_MS) this.#suspects.delete(stall);
      else if (this.#isBlamed(suspect) && suspect.state === "blamed") {
        suspect.state = "recorded";
        blamed.push(suspect);
      }
    }
    return blamed;
  }

  #isBlamed(suspect: Suspect): boolean {
    const { state, address } = suspect.report;
    if (suspect.state === "suspected" && (state === "crashed" || this.#cluster.isDown(address))) {
      suspect.state = "blamed";
    }
    return suspect.state !== "suspected";
  }
}

export function verbOf({ state }: StallReport): string {
  return state === "crashed" ? "crashed" : "stalled";
}
