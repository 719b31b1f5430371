/**
 * The fields of a hash, or the members of a sorted set, that the clients of all datacenters set and remove. The later
 * write wins. All nodes have this machine's clock, so a write is later if it was sent after the other was acknowledged.
 */
import { formatTime } from "./format_time.ts";
import { type Finding, Findings, type Outcome } from "./ledger.ts";

/** Timestamps count milliseconds, and a node reads its clock once for all requests of a tick. */
const MARGIN_MS = 50;

interface Write {
  /** Undefined for a removal. */
  readonly value: string | undefined;
  readonly sentAt: number;
  /** Infinity if its outcome is unknown, so that it may have run at any time. */
  readonly acknowledgedAt: number;
}
const NEVER_WRITTEN: Write = { value: undefined, sentAt: -Infinity, acknowledgedAt: -Infinity };

export class SharedPartsLedger {
  /** By part. */
  readonly #writes = new Map<string, Write[]>();

  /** The write was sent at `sentAt` or later, and has its outcome at `now`. */
  settle(part: string, value: string | undefined, outcome: Outcome, sentAt: number, now: number): void {
    if (outcome === "refused") return;
    if (!this.#writes.has(part)) this.#writes.set(part, [NEVER_WRITTEN]);
    this.#writes.get(part)!.push({ value, sentAt, acknowledgedAt: outcome === "unknown" ? Infinity : now });
  }

  /** `pairs` has each part of the final value, followed by its value. */
  audit(key: string, pairs: readonly string[]): readonly Finding[] {
    const findings = new Findings(key);
    const values = new Map(pairs.flatMap((part, i) => i % 2 === 0 ? [[part, pairs[i + 1]!] as const] : []));
    for (const part of new Set([...values.keys(), ...this.#writes.keys()])) {
      const [value, writes] = [values.get(part), this.#writes.get(part) ?? []];
      const last = writes.filter(({ acknowledgedAt }) => acknowledgedAt < Infinity)
        .reduce((a, b) => a.sentAt > b.sentAt ? a : b, NEVER_WRITTEN);
      const sources = writes.filter((write) => write.value === value);
      if (sources.length === 0) findings.add("unexpected", `has ${part} = ${value}, which no client has written`);
      else if (sources.every(({ acknowledgedAt }) => acknowledgedAt + MARGIN_MS < last.sentAt)) {
        const later = `${last.value ?? "its removal"}, acknowledged at ${formatTime(last.acknowledgedAt)}`;
        findings.add("lost", `has ${part} = ${value ?? "nothing"}, which is older than ${later}`);
      }
    }
    return findings.list;
  }
}
