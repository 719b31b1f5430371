/**
 * What the clients know about their writes, and what a value may therefore contain at the end:
 *
 *     outcome        example                          the write is
 *     acknowledged   OK                               on every replica, once
 *     refused        LOADING ..., or never sent       on no replica
 *     unknown        a timeout, a lost connection     on every replica once, or on none
 *
 * Every element is unique, so that one that is lost can't be hidden by another one that counts twice.
 */
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Reply } from "./client.ts";
import { formatTime } from "./format_time.ts";

export type Outcome = "acknowledged" | "refused" | "unknown";

/** Classifies a reply. `reply` is undefined if none arrived. */
export function outcomeOf(reply: Reply | undefined): Outcome {
  if (reply === undefined) return "unknown";
  if (!(reply instanceof ErrorReply)) return "acknowledged";
  // LOADING is the only error that guarantees that the request wasn't executed.
  return reply.text.startsWith("LOADING") ? "refused" : "unknown";
}

/** What is wrong with a key. */
export interface Finding {
  readonly key: string;
  /**
   * `lost`: an acknowledged write is missing. `repeated`: a write counts twice, or a job or number was given twice.
   * `unexpected`: a write that was refused, or that no client has sent. `stale`: a read returned an older value.
   */
  readonly kind: "lost" | "repeated" | "unexpected" | "stale";
  /** The number of wrong writes, elements or reads. */
  readonly count: number;
  /** A sentence with the first example. */
  readonly text: string;
}

/** A number that clients increment. */
export class CounterLedger {
  #acknowledged = 0;
  #unknown = 0;

  add(outcome: Outcome): void {
    if (outcome === "acknowledged") this.#acknowledged++;
    else if (outcome === "unknown") this.#unknown++;
  }

  audit(key: string, value: number): Finding[] {
    const [min, max] = [this.#acknowledged, this.#acknowledged + this.#unknown];
    if (value >= min && value <= max) return [];
    const text = `is ${value}; expected ${min === max ? min : `${min} to ${max}`}`;
    return [{
      key,
      text,
      ...value < min ? { kind: "lost", count: min - value } : { kind: "repeated", count: value - max },
    }];
  }
}

/** Sentinel values, stored instead of the time of an acknowledgement. */
const PENDING = -1;
const REFUSED = -2;
const UNKNOWN = -3;

/** Elements of a set, list or stream: `dc1.3-17` is the 17th of the writer dc1.3. */
export class ElementLedger {
  /** By writer, then by the number of the element: when it was acknowledged, or one of the constants. */
  readonly #writers = new Map<string, number[]>();
  #size = 0;

  /** Elements that were sent. */
  get size(): number {
    return this.#size;
  }

  /** Names a new element. */
  send(writer: string): string {
    let marks = this.#writers.get(writer);
    if (marks === undefined) this.#writers.set(writer, marks = []);
    marks.push(PENDING);
    this.#size++;
    return `${writer}-${marks.length}`;
  }
  settle(element: string, outcome: Outcome, now: number): void {
    const [marks, index] = this.#find(element)!;
    marks[index] = outcome === "acknowledged" ? Math.round(now) : outcome === "refused" ? REFUSED : UNKNOWN;
  }
  #find(element: string): [marks: number[], index: number] | undefined {
    const dash = element.lastIndexOf("-");
    const marks = this.#writers.get(element.slice(0, dash));
    const index = Number(element.slice(dash + 1)) - 1;
    return marks?.[index] === undefined ? undefined : [marks, index];
  }

  /** Checks the elements of one replica, given in any order. */
  audit(key: string, elements: readonly string[]): Finding[] {
    const counts = new Map<string, number>();
    for (const element of elements) counts.set(element, (counts.get(element) ?? 0) + 1);
    const findings = new Findings(key);
    for (const [writer, marks] of this.#writers) {
      for (const [index, mark] of marks.entries()) {
        const element = `${writer}-${index + 1}`;
        if (mark >= 0 && !counts.has(element)) {
          findings.add("lost", `lacks ${element}, acknowledged at ${formatTime(mark)}`);
        }
      }
    }
    for (const [element, count] of counts) {
      const [marks, index] = this.#find(element) ?? [];
      if (marks === undefined) findings.add("unexpected", `has ${element}, which no client has written`);
      else if (marks[index!] === REFUSED) findings.add("unexpected", `has ${element}, which was refused`);
      if (count > 1) findings.add("repeated", `has ${element} ${count} times`, count - 1);
    }
    return findings.list;
  }
}

/**
 * A value that a single client overwrites. After an unknown outcome the client switches to a new register, because the
 * old write may still arrive and would make a later write look lost.
 */
export class RegisterLedger {
  #acknowledged: string | undefined;
  #acknowledgedAt = 0;
  #unknown: string | undefined;

  /** No write has an unknown outcome, so a read must return `value`. */
  get isCertain(): boolean {
    return this.#unknown === undefined;
  }
  get value(): string | undefined {
    return this.#acknowledged;
  }

  settle(value: string, outcome: Outcome, now: number): void {
    if (outcome === "acknowledged") {
      this.#acknowledged = value;
      this.#acknowledgedAt = now;
    } else if (outcome === "unknown") this.#unknown = value;
  }

  /** Checks the final value. For a hash field, `name` describes the field and ends with a space. */
  audit(key: string, value: string | undefined, name = ""): Finding[] {
    if (value === this.#acknowledged || (value !== undefined && value === this.#unknown)) return [];
    const expected = this.#acknowledged ?? "no value";
    const or = this.#unknown === undefined ? "" : ` or ${this.#unknown}`;
    const since = this.#acknowledged === undefined ? "" : `, acknowledged at ${formatTime(this.#acknowledgedAt)}`;
    const text = `${name}is ${value ?? "missing"}; expected ${expected}${or}${since}`;
    return [{ key, kind: this.#acknowledged === undefined ? "unexpected" : "lost", count: 1, text }];
  }
}

/** Jobs that clients put into a list and take out of it, each exactly once. */
export class QueueLedger {
  /** Jobs that weren't taken; `undefined` until the outcome is known. */
  readonly #waiting = new Map<string, Outcome | undefined>();
  readonly #findings: Findings;
  #sent = 0;
  /** Pops with an unknown outcome. Each may have taken a job. */
  #unknownPops = 0;
  taken = 0;

  constructor(readonly key: string) {
    this.#findings = new Findings(key);
  }

  /** Names a new job. */
  send(writer: string): string {
    const job = `${writer}-${++this.#sent}`;
    this.#waiting.set(job, undefined);
    return job;
  }
  settle(job: string, outcome: Outcome): void {
    if (this.#waiting.has(job)) {
      if (outcome === "refused") this.#waiting.delete(job);
      else this.#waiting.set(job, outcome);
    } else if (outcome === "refused") this.#findings.add("unexpected", `had ${job}, which was refused`);
  }
  /** `job` is undefined if the queue was empty, or the outcome isn't `acknowledged`. */
  take(job: string | undefined, outcome: Outcome, now: number): void {
    if (outcome === "unknown") this.#unknownPops++;
    if (job === undefined) return;
    this.taken++;
    if (!this.#waiting.delete(job)) this.#findings.add("repeated", `gave ${job} again at ${formatTime(now)}`);
  }

  audit(jobs: readonly string[]): Finding[] {
    const findings = new Findings(this.key, this.#findings);
    const left = new Set(jobs);
    if (left.size < jobs.length) findings.add("repeated", "has a job twice", jobs.length - left.size);
    for (const job of left) {
      if (!this.#waiting.has(job)) findings.add("repeated", `has ${job}, which was taken or refused`);
    }
    const missing = [...this.#waiting].filter(([job, outcome]) => outcome === "acknowledged" && !left.has(job));
    if (missing.length > this.#unknownPops) {
      const count = missing.length - this.#unknownPops;
      findings.add("lost", `lacks jobs that weren't taken, such as ${missing[0]![0]}`, count);
    }
    return findings.list;
  }
}

/** Numbers that `INCR` has returned to clients of one datacenter: each of them once. */
export class TicketLedger {
  readonly #counter = new CounterLedger();
  readonly #findings: Findings;
  /** A bit for each number. */
  #seen = new Uint8Array(1024);

  constructor(readonly key: string) {
    this.#findings = new Findings(key);
  }

  add(ticket: number | undefined, outcome: Outcome, now: number): void {
    this.#counter.add(outcome);
    if (ticket === undefined) return;
    const [index, bit] = [ticket >> 3, 1 << (ticket & 7)];
    if (index >= this.#seen.length) {
      const grown = new Uint8Array(2 * (index + 1));
      grown.set(this.#seen);
      this.#seen = grown;
    }
    if ((this.#seen[index]! & bit) !== 0) {
      this.#findings.add("repeated", `gave the number ${ticket} again at ${formatTime(now)}`);
    }
    this.#seen[index]! |= bit;
  }

  audit(value: number): Finding[] {
    return [...this.#findings.list, ...this.#counter.audit(this.key, value)];
  }
}

/** The findings of one key: the first example of each kind, and how many there are. */
export class Findings {
  readonly #byKind = new Map<Finding["kind"], Finding>();

  constructor(readonly key: string, before?: Findings) {
    for (const finding of before?.list ?? []) this.#byKind.set(finding.kind, finding);
  }

  add(kind: Finding["kind"], text: string, count = 1): void {
    const before = this.#byKind.get(kind);
    this.#byKind.set(kind, { key: this.key, kind, text: before?.text ?? text, count: count + (before?.count ?? 0) });
  }
  get list(): Finding[] {
    return [...this.#byKind.values()];
  }
}
