/** Reads all data of a server or a cluster with ordinary commands, so that no code of a restore is involved. */
import { fromLatin1 } from "../../../protocols/redis/oracle/resp_value.ts";
import type { Args, RespClient } from "../resp_client.ts";
import type { RespValue } from "../resp_value.ts";

export const DATABASES = 3;
/** Each replica takes the time of a delivery from its own clock. */
const DELIVERY_SLACK_MS = 2000;

interface Value {
  readonly text: string;
  /** When the pending entries of a stream were delivered. */
  readonly deliveries?: readonly number[];
}
/** By database and key. The libraries have the name `functions`. */
export type State = ReadonlyMap<string, Value>;

const textsOf = ({ text, items }: RespValue): string[] => items?.flatMap(textsOf) ?? [text];
const pairsOf = <T>(items: readonly T[]) => items.flatMap((item, i) => i % 2 === 0 ? [[item, items[i + 1]!]] : []);
const fieldsOf = ({ items }: RespValue) => Object.fromEntries(pairsOf(items!).map(([a, b]) => [a!.text, b!]));

const readers: Readonly<Record<string, (key: Uint8Array) => Args[]>> = {
  string: (key) => [["GET", key]],
  list: (key) => [["LRANGE", key, 0, -1]],
  set: (key) => [["SMEMBERS", key]],
  hash: (key) => [["HGETALL", key]],
  zset: (key) => [["ZRANGE", key, 0, -1, "WITHSCORES"]],
  stream: (key) => [["XINFO", "STREAM", key, "FULL", "COUNT", 0]],
  array: (key) => [["ARSCAN", key, 0, String(2n ** 64n - 2n)], ["ARNEXT", key]],
  none: () => [],
};

/** Leaves out the keys and fields that expire before `horizon` (Unix ms): they may be gone at any other reading. */
export async function readState(client: RespClient, horizon: number): Promise<State> {
  const state = new Map<string, Value>();
  const ask = async (commands: readonly Args[]) => {
    const replies = await client.pipeline(commands);
    const error = replies.find(({ type, text }) => type === "-" && !text.includes("no such key"));
    if (error !== undefined) throw new Error(`failed to read the state: ${error.text}`);
    return replies;
  };
  const lasts = (time: string) => time === "-1" || Number(time) >= horizon;
  const hasFieldExpiry = (await client.call("HPEXPIRETIME", "missing", "FIELDS", 1, "f")).type !== "-";
  for (let database = 0; database < DATABASES; database++) {
    const names = textsOf((await ask([["SELECT", database], ["KEYS", "*"]]))[1]!);
    const facts = pairsOf(await ask(names.map(fromLatin1).flatMap((key) => [["TYPE", key], ["PEXPIRETIME", key]])));
    const keys = names.map((name, i) => ({ name, type: facts[i]![0]!.text, time: facts[i]![1]!.text }))
      .filter(({ time }) => lasts(time));
    const reads = keys.map(({ name, type }) => readers[type]!(fromLatin1(name)));
    const replies = (await ask(reads.flat())).values();
    for (const [i, { name, type, time }] of keys.entries()) {
      const own = reads[i]!.map(() => replies.next().value!);
      let parts: unknown[] = describe(type, own.flatMap(textsOf));
      const deliveries: number[] = [];
      if (type === "stream") parts = describeStream(own[0]!, deliveries);
      if (type === "hash" && parts.length > 0) {
        const pairs = parts as string[][];
        const query = ["HPEXPIRETIME", fromLatin1(name), "FIELDS", pairs.length, ...pairs.map(([a]) => fromLatin1(a!))];
        const times = hasFieldExpiry ? textsOf((await ask([query]))[0]!) : pairs.map(() => "-1");
        parts = pairs.map((pair, j) => [...pair, inRange(times[j] ?? "-2")]).filter((field) => lasts(field[2]!));
      }
      if (parts.length === 0) continue;
      const text = `${type} ${inRange(time)} ${JSON.stringify(parts)}`;
      state.set(`${database} ${JSON.stringify(name)}`, { text, deliveries });
    }
  }
  const [libraries] = await ask([["FUNCTION", "LIST", "WITHCODE"]]);
  return state.set("functions", {
    text: libraries!.items!.map((one) => fieldsOf(one).library_code!.text).sort().join(),
  });
}

/** The embedded engine, which replays the changes, has no later times. They are 285,000 years away. */
function inRange(time: string): string {
  return String(Math.min(Number(time), Number.MAX_SAFE_INTEGER));
}

function describe(type: string, texts: string[]): unknown[] {
  // A HyperLogLog caches its count in these bytes.
  if (type === "string") return texts.map((text) => text.startsWith("HYLL") ? text.slice(0, 8) + text.slice(16) : text);
  if (type === "set") return texts.sort();
  if (type === "hash") return pairsOf(texts).sort(([a], [b]) => a! < b! ? -1 : 1);
  if (type !== "zset") return texts;
  return pairsOf(texts).map(([member, score]) => [member, describeScore(Number(score!.replace("inf", "Infinity")))]);
}

/** The last digits of a distance that STOREDIST has stored depend on the math library. */
function describeScore(score: number): string {
  return Number.isInteger(score) || score < 1 || score > 20_100 ? String(score) : score.toPrecision(12);
}

function describeStream(reply: RespValue, deliveries: number[]): unknown[] {
  const stream = fieldsOf(reply);
  const groups = stream.groups!.items!.map(fieldsOf).map((group) => [
    ...["name", "last-delivered-id", "entries-read"].map((name) => group[name]!.text),
    group.pending!.items!.map(textsOf).map(([id, consumer, time, count]) => {
      deliveries.push(Number(time));
      return [id, consumer, count];
    }),
    group.consumers!.items!.map((consumer) => fieldsOf(consumer).name!.text),
  ]);
  const facts = ["last-generated-id", "max-deleted-entry-id", "entries-added"].map((name) => stream[name]!.text);
  return [facts, groups, textsOf(stream.entries!)];
}

export function findDifferences(expected: State, found: State): string[] {
  const show = (value: Value | undefined) =>
    value ? `${value.text.slice(0, 500)} ${value.deliveries ?? ""}` : "nothing";
  return [...new Set([...expected.keys(), ...found.keys()])].flatMap((name) => {
    const [a, b] = [expected.get(name), found.get(name)];
    const isEqual = a?.text === b?.text &&
      (a!.deliveries ?? []).every((time, i) => Math.abs(time - b!.deliveries![i]!) <= DELIVERY_SLACK_MS);
    return isEqual ? [] : `${name}: expected ${show(a)}, got ${show(b)}`;
  });
}
