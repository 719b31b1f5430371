/**
 * Checks a cluster against a single datastore. A client with exclusive use of its keys must receive the replies that
 * one datastore would give to its requests in order. A request with an unknown outcome may be skipped, but never in
 * part.
 */
import { agree, commandName, comparisonOf } from "./comparisons.ts";
import { ANY_ERROR, type Reference } from "./reference.ts";
import { type Args, showCommand } from "./resp_client.ts";
import { isNull, type RespValue, showValue } from "./resp_value.ts";
import { type Exchange, type History, isFailure, outcomeOf } from "./session.ts";

const LINE_LENGTH_MAX = 600;

interface Difference {
  readonly exchange: Exchange;
  readonly expected: RespValue;
}

/** Returns undefined if `reference` could produce this history, or else the history up to the impossible reply. */
export async function findViolation(
  { exchanges, expiresAt, refused }: History,
  reference: Reference,
): Promise<string | undefined> {
  const accepted = exchanges.find(({ unit, replies }) =>
    refused?.has(unit) && (replies[unit.length - 1]?.type ?? "-") !== "-"
  );
  if (accepted !== undefined) return `${describe(accepted)}\n    ^ expected an error`;
  const possible = exchanges.filter((exchange) => outcomeOf(exchange) !== "not done" && !refused?.has(exchange.unit));
  const unknown = possible.filter((exchange) => outcomeOf(exchange) === "unknown");
  let furthest = { index: -1, expected: "" };
  for (let mask = 0; mask < 2 ** unknown.length; mask++) {
    const leftOut = unknown.filter((_, i) => mask >> (unknown.length - 1 - i) & 1);
    const executed = possible.filter((exchange) => !leftOut.includes(exchange));
    for (const times of possibleTimes(executed, expiresAt)) {
      const difference = await replay(executed, times, reference);
      if (difference === undefined) return undefined;
      const index = exchanges.indexOf(difference.exchange);
      if (index > furthest.index) furthest = { index, expected: showValue(difference.expected) };
    }
  }
  const lines = exchanges.map((exchange, i) =>
    describe(exchange) + (i === furthest.index ? `\n    ^ expected ${shorten(furthest.expected)}` : "")
  );
  const end = exchanges.findLastIndex(({ sentAt }) => sentAt === exchanges[furthest.index]?.sentAt);
  return lines.slice(0, end + 1).join("\n");
}

async function replay(
  exchanges: readonly Exchange[],
  times: readonly number[],
  reference: Reference,
): Promise<Difference | undefined> {
  const steps = exchanges.flatMap((exchange, i) =>
    resultsOf(exchange).map(([command, actual]) => ({ exchange, command, actual, wallMs: times[i]! }))
  );
  const replies = await reference.replay(steps);
  const skewMs = skewOf(exchanges, times, reference);
  let index = 0;
  for (const expected of replies) {
    const { exchange, command, actual } = steps[index++]!;
    if (outcomeOf(exchange) !== "done") continue;
    if (actual !== undefined && exchange.unit[0]![0] === "WATCH" && isFailure(actual)) continue;
    if (actual === undefined || !matches(command, actual, expected, skewMs)) return { exchange, expected };
  }
  return undefined;
}

/** Twice the longest time between the executions of a unit in the cluster and in the reference. */
function skewOf(exchanges: readonly Exchange[], times: readonly number[], reference: Reference): number {
  const distances = exchanges.flatMap((exchange, i) => {
    const { answeredAt } = outcomeOf(exchange) === "done" ? exchange : exchanges.at(-1)!;
    return [exchange.sentAt, answeredAt].map((at) => Math.abs(at - (reference.wall?.() ?? times[i]!)));
  });
  return 2 * Math.max(0, ...distances);
}

function matches(command: Args, actual: RespValue, expected: RespValue, skewMs: number): boolean {
  if (expected === ANY_ERROR) return actual.type === "-" && !isFailure(actual);
  // These commands return a different type of null in a transaction than after a timeout.
  if (isNull(expected) && ["blmove", "brpoplpush"].includes(commandName(command))) return isNull(actual);
  const comparison = comparisonOf(command);
  // Scans and random choices select all elements (commands.ts).
  if (comparison === "scan") return agree("elements", actual.items?.[1] ?? actual, expected.items?.[1] ?? expected);
  return agree(comparison === "random" ? "elements" : comparison, actual, expected, skewMs);
}

/** The commands of a unit that use keys, each with its reply. */
function resultsOf({ unit, replies }: Exchange): (readonly [Args, RespValue | undefined])[] {
  const multi = unit.findIndex(([name]) => name === "MULTI");
  const replyTo = (i: number) => multi < 0 || i < multi ? replies[i] : replies.at(-1)?.items?.[i - multi - 1];
  return unit.map((command, i) => [command, replyTo(i)] as const)
    .filter(([[name]]) => name !== "WATCH" && name !== "MULTI" && name !== "EXEC");
}

/** The possible execution times of the units. All that matters is whether each ran before or after `expiresAt`. */
function* possibleTimes(exchanges: readonly Exchange[], expiresAt: number | undefined): Generator<readonly number[]> {
  if (expiresAt === undefined) return yield exchanges.map(({ sentAt }) => sentAt);
  const ranBefore = exchanges.findLastIndex((one) => outcomeOf(one) === "done" && one.answeredAt < expiresAt) + 1;
  const sentBefore = exchanges.findLastIndex(({ sentAt }) => sentAt <= expiresAt) + 1;
  for (let before = ranBefore; before <= sentBefore; before++) {
    yield exchanges.map((_, i) => i < before ? expiresAt - 1 : expiresAt + 1);
  }
}

function describe({ unit, replies, sentAt, answeredAt }: Exchange): string {
  const reply = replies.length === 0 ? "no reply" : `${showValue(replies.at(-1)!)} (${answeredAt - sentAt} ms)`;
  const time = new Date(sentAt).toISOString().slice(14, 23);
  return `  ${time}  ${shorten(unit.map(showCommand).join("; "))} -> ${shorten(reply)}`;
}

function shorten(text: string): string {
  return text.replaceAll(/"(\w+ \w+)[^"]{100,}"(\.\.\. \(\d+ bytes\))?/g, '"$1..."').replaceAll(
    /(.)\1{20,}/g,
    "$1$1$1...",
  ).slice(0, LINE_LENGTH_MAX);
}
