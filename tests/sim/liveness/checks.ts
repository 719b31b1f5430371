/** Judges what clients and operators have seen. */
import type { Finding } from "../../../conf/cli/status/status.ts";

export const requirements = {
  "outage": "no request at a healthy node fails or takes over 3 s",
  "latency": "from 10 s after the fault, requests at healthy nodes have their usual latency",
  "primary-changes": "a shard's primary changes at most twice a minute, and never without a fault or a ring change",
  "unreported": "from 10 s after the fault, status names the node and the kind of fault",
  "false-alarm": "status accuses no healthy node, and doesn't say that requests fail",
  "ring-change": "a ring change ends if there is no fault, under any load",
  "wrong-count": "no acknowledged write is lost or applied twice",
  "messages": "subscribers get each message once and in order, and those at healthy nodes stay connected",
  "crash": "no node throws an uncaught error, and no healthy node exits",
} as const;
export type ViolationKind = keyof typeof requirements;
export type Report = (kind: ViolationKind, text: string) => void;

const OUTAGE_MS_MAX = 3_000;
export const SETTLE_MS = 10_000;
export const CHANGES_MAX = 2;
/** The usual latency is up to twice the highest before the fault, plus this: a relay or a hedged round adds hops. */
const SLACK_MS = 20;
/** This share of the requests may exceed the usual latency, by up to `OUTLIER_MS`, as during a handover. */
const OUTLIER_SHARE = 0.01;
const OUTLIER_MS = 500;

/** One request. */
export interface Sample {
  readonly host: string;
  readonly request: string;
  /** A bulk load may be slowed, but must not fail. */
  readonly isBulk: boolean;
  readonly sentAt: number;
  readonly ms: number;
  readonly error: string | undefined;
}
export interface Latency {
  readonly median: number;
  readonly max: number;
}
export interface Service {
  /** The longest time from a request to the next success at its node, in ms. */
  readonly gapMs: number;
  readonly before: Latency;
  /** From `SETTLE_MS` after the fault. */
  readonly after: Latency;
}

/** `samples`: those of the healthy nodes, in the order of their replies. */
export function checkRequests(samples: readonly Sample[], faultAt: number, report: Report): Service {
  const describe = ({ request, sentAt, ms, error }: Sample) =>
    `${request}, sent at ${seconds(sentAt - faultAt)}, took ${Math.round(ms)} ms${error ? `: ${error}` : ""}`;
  const failed = samples.filter(({ error, ms, isBulk }) => error !== undefined || (ms > OUTAGE_MS_MAX && !isBulk));
  if (failed.length > 0) report("outage", `${failed.length} requests; the first: ${describe(failed[0]!)}`);

  const ordinary = samples.filter(({ isBulk }) => !isBulk);
  const before = latencyOf(ordinary.filter(({ sentAt, ms }) => sentAt + ms < faultAt));
  const settled = ordinary.filter(({ sentAt }) => sentAt >= faultAt + SETTLE_MS);
  const [after, usualMs] = [latencyOf(settled), Math.round(2 * before.max + SLACK_MS)];
  const slow = settled.filter(({ ms }) => ms > usualMs);
  if (slow.length > OUTLIER_SHARE * settled.length || after.max > usualMs + OUTLIER_MS) {
    const worst = describe(slow.find(({ ms }) => ms === after.max)!);
    report("latency", `${slow.length} of ${settled.length} requests took over ${usualMs} ms; the slowest: ${worst}`);
  }
  return { gapMs: longestGap(ordinary), before, after };
}

function latencyOf(samples: readonly Sample[]): Latency {
  const times = samples.map(({ ms }) => ms).sort((a, b) => a - b);
  return { median: times[times.length >> 1] ?? NaN, max: times.at(-1) ?? NaN };
}

function longestGap(samples: readonly Sample[]): number {
  const failingSince = new Map<string, number>();
  let gapMs = 0;
  for (const { host, sentAt, ms, error } of samples) {
    const since = Math.min(sentAt, failingSince.get(host) ?? Infinity);
    gapMs = Math.max(gapMs, sentAt + ms - since);
    failingSince.set(host, error === undefined ? Infinity : since);
  }
  return gapMs;
}

/** What `status` has to say about one unhealthy node. */
export interface Diagnosis {
  readonly host: string;
  readonly phrases: readonly string[];
  readonly isOptional: boolean;
  /** The other end of a broken link, with which the line may begin instead. */
  readonly otherEnd: string | undefined;
}

/** A line is about the first of `hosts` that it names. */
export function checkStatus(
  findings: readonly Finding[],
  expected: readonly Diagnosis[],
  hosts: readonly string[],
  report: Report,
): void {
  const problems = findings.filter(({ level }) => level !== "healthy");
  const subjectOf = (text: string) =>
    hosts.filter((host) => text.includes(host)).sort((a, b) => text.indexOf(a) - text.indexOf(b))[0];
  const isAbout = (text: string, { host, otherEnd }: Diagnosis) =>
    text.includes(host) && [host, otherEnd].includes(subjectOf(text));
  for (const diagnosis of expected) {
    const { host, phrases, isOptional } = diagnosis;
    const lines = problems.filter(({ text }) => isAbout(text, diagnosis));
    if (isOptional && lines.length === 0) continue;
    if (lines.some(({ text }) => phrases.some((phrase) => text.toLowerCase().includes(phrase)))) continue;
    const said = problems.map(({ text }) => text).join(" | ") || "healthy";
    report("unreported", `expected "${phrases.join('" or "')}" of ${host}, got: ${said}`);
  }
  for (const { level, text } of problems) {
    const isExplained = expected.some(({ host, otherEnd }) => [undefined, host, otherEnd].includes(subjectOf(text)));
    if (level !== "degraded" || !isExplained) report("false-alarm", `${level}: ${text}`);
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
