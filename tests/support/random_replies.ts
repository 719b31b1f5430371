/**
 * Compares commands whose replies depend on chance (SPOP) or on the order of a hash table (SCAN). Their replies don't
 * have to be equal, but must satisfy the checks below. What SPOP removed from the node is then removed from Redis too,
 * so that both servers continue with the same data.
 */
import { commandName, comparisonOf, sameValue } from "../../protocols/redis/oracle/comparisons.ts";
import { type Arg, argBytes, type Args, type RespClient } from "./resp_client.ts";
import { fromLatin1, isNull, latin1, type RespReply, type RespValue } from "./resp_value.ts";

/** The clients of a differential test. */
export interface Servers {
  readonly node: RespClient;
  readonly redis: RespClient;
}

/** The replies of the node and of Redis to a command. */
export interface Outcome {
  readonly actual: RespReply;
  readonly expected: RespReply;
  /** Undefined if the replies agree. */
  readonly fault: string | undefined;
}

/** The values in a reply without its structure. */
function leaves(value: RespValue): string[] {
  return value.items === undefined ? isNull(value) ? [] : [value.text] : value.items.flatMap(leaves);
}

/** Joins `size` values each to a text that can be compared. */
function grouped(texts: readonly string[], size: number): string[] {
  const groups: string[] = [];
  for (let i = 0; i < texts.length; i += size) groups.push(JSON.stringify(texts.slice(i, i + size)));
  return groups;
}

/** The command that returns all elements from which a random command chooses. */
const sources: Readonly<Record<string, (key: Arg) => Args>> = {
  randomkey: () => ["KEYS", "*"],
  spop: (key) => ["SMEMBERS", key],
  srandmember: (key) => ["SMEMBERS", key],
  hrandfield: (key) => ["HGETALL", key],
  zrandmember: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
};

const REPETITIONS_MAX = 1000;

/**
 * False for random commands that can't be compared:
 *
 * - a large negative count: Redis then returns a reply of billions of elements and runs out of memory
 * - SORT with a BY pattern without `*`: it keeps the order of a set, which is Redis' own
 * - floats out of range: they leave an error number behind that makes a later SORT fail in Redis
 * - ids of streams that contain the time, and scripts whose result depends on the time or on chance
 * - a score other than 0 in a set that is used for ranges of members: Redis' reply then depends on chance
 */
export function isComparable(args: Args): boolean {
  const texts = args.map((arg) => latin1(argBytes(arg)).toLowerCase());
  if (comparisonOf(args) === "random") return !(Number(texts[2] ?? 0) < -REPETITIONS_MAX);
  if (texts[0] === "xadd" && texts.includes("*")) return false;
  if (texts[0] === "eval" && /'\*'|'time'|'spop'/.test(texts[1] ?? "")) return false;
  if (texts.some((text) => /^[+-]?1e[+-]?\d{3}/.test(text))) return false;
  if (comparisonOf(args) === "scan" && texts.some((text) => Number(text) >= 2 ** 64)) return false;
  if (texts[0] === "zadd" && /^lex/.test(texts[1]!)) {
    return texts.every((text, i) => i < 2 || i % 2 === 1 || text === "0");
  }
  if (!/^sort(_ro)?$/.test(texts[0]!)) return true;
  return texts.every((text, i) => text !== "by" || texts[i + 1]?.includes("*") !== false);
}

/** Runs a command that returns random elements, and checks that the node's reply contains only elements of the key. */
export async function runRandom({ node, redis }: Servers, args: Args): Promise<Outcome> {
  const name = commandName(args);
  const key = args[1] ?? "";
  const source = await node.call(...sources[name]!(key));
  const actual = await node.call(...args);
  const expected = await redis.call(...args);
  const outcome = (fault: string | undefined) => ({ actual, expected, fault });
  if (sameValue(actual, expected)) return outcome(undefined);
  if (actual.type !== expected.type) return outcome("replies of different types");
  const returned = leaves(actual);
  if (returned.length !== leaves(expected).length) return outcome("replies of different lengths");
  if (actual.type === "-") return outcome("different errors");
  const withValues = args.length > 3;
  const pairs = name === "hrandfield" || name === "zrandmember";
  const all = grouped(leaves(source), pairs ? 2 : 1);
  const existing = new Set(pairs && !withValues ? all.map((pair) => JSON.stringify([JSON.parse(pair)[0]])) : all);
  const groups = grouped(returned, withValues ? 2 : 1);
  if (!groups.every((group) => existing.has(group))) return outcome("an element that the key doesn't have");
  const allowsRepetition = args.length > 2 && latin1(argBytes(args[2]!)).startsWith("-");
  if (!allowsRepetition && new Set(groups).size < groups.length) return outcome("a repeated element");
  if (name === "spop") await replaceRemoved(redis, key, leaves(expected), returned);
  return outcome(undefined);
}

/** Restores the members that SPOP removed from Redis, and removes those that it removed from the node. */
async function replaceRemoved(redis: RespClient, key: Arg, inRedis: string[], inNode: string[]): Promise<void> {
  // If the key is gone, SPOP removed all members from both.
  if ((await redis.call("EXISTS", key)).text === "0") return;
  await redis.call("SADD", key, ...inRedis.map(fromLatin1));
  await redis.call("SREM", key, ...inNode.map(fromLatin1));
}

/** A scan of the few elements of a test needs far fewer calls. */
const CALLS_MAX = 10_000;

/** Runs a SCAN command on both servers until its cursor is 0, and compares the elements returned by all calls. */
export async function runScan({ node, redis }: Servers, args: Args): Promise<Outcome> {
  const [actual, expected] = await Promise.all([node.call(...args), redis.call(...args)]);
  const outcome = (fault: string | undefined) => ({ actual, expected, fault });
  if (sameValue(actual, expected)) return outcome(undefined);
  if (actual.items?.length !== 2 || expected.items?.length !== 2) return outcome("different replies");
  // The result of a cursor that no server returned is undefined.
  if (latin1(argBytes(args[cursorArg(args)]!)) !== "0") return outcome(undefined);
  const [inNode, inRedis] = await Promise.all([scanAll(node, args, actual), scanAll(redis, args, expected)]);
  if (inNode === undefined || inRedis === undefined) return outcome("a scan that doesn't end");
  const missing = [...inRedis].filter((element) => !inNode.has(element));
  const extra = [...inNode].filter((element) => !inRedis.has(element));
  if (missing.length + extra.length === 0) return outcome(undefined);
  return outcome(`missing elements: ${missing.join(" ") || "none"}; extra elements: ${extra.join(" ") || "none"}`);
}

function cursorArg(args: Args): number {
  return commandName(args) === "scan" ? 1 : 2;
}

async function scanAll(client: RespClient, args: Args, first: RespReply): Promise<Set<string> | undefined> {
  const name = commandName(args);
  const size = name === "hscan" || name === "zscan" ? 2 : 1;
  const cursorIndex = cursorArg(args);
  const found = new Set<string>();
  let reply: RespValue = first;
  for (let i = 0; i < CALLS_MAX; i++) {
    const [cursor, elements] = reply.items ?? [];
    if (cursor === undefined || elements === undefined) return undefined;
    const texts = leaves(elements);
    for (const group of grouped(name === "zscan" ? normalizeScores(texts) : texts, size)) found.add(group);
    if (cursor.text === "0") return found;
    reply = await client.call(...args.map((arg, index) => index === cursorIndex ? cursor.text : arg));
  }
  return undefined;
}

/** `texts` alternates members and scores. How Redis prints large integers and -0 depends on the encoding of the key. */
function normalizeScores(texts: readonly string[]): string[] {
  return texts.map((text, i) => i % 2 === 0 || text.endsWith("inf") ? text : String(Number(text)));
}
