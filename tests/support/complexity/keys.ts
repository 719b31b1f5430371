/**
 * The keys that the cases of the complexity check use, in any size. A case's text has these placeholders:
 *
 *     @hash      a key of `fillers`, which is filled before its first use
 *     {n} {n/2}  the number of elements, and half of it
 *     #          the number of an element that no earlier run has used: `m#` exists, and `new#` doesn't
 *     {db}       the database of the keys
 *     {library}  a library with the function `one`
 *     {reply}    the reply to the previous command
 */
import { Buffer } from "node:buffer";
import { assert } from "@std/assert";
import type { Arg, Args } from "../resp_client.ts";

/** How many times as large the large keys are. */
export const SCALE = 1000;
/** A string has this many bytes for each element of a collection. */
const BYTES_PER_ELEMENT = 50;
const BATCH = 500;
const LIBRARY = `#!lua name=complexity
redis.register_function{function_name="one", callback=function() return 1 end, flags={"no-writes"}}`;

type Filler = (key: string, size: number) => Args[];

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

function inBatches(size: number, head: (count: number) => Args, element: (i: number) => Args): Args[] {
  return times(Math.ceil(size / BATCH), (batch) => {
    const count = Math.min(BATCH, size - batch * BATCH);
    return [...head(count), ...times(count, (i) => element(batch * BATCH + i)).flat()];
  });
}
const collection = (command: string, element: (i: number) => Args): Filler => (key, size) =>
  inBatches(size, () => [command, key], element);
const entries: Filler = (key, size) => times(size, (i) => ["XADD", key, i + 1, "field", i]);

const fillers: Readonly<Record<string, Filler>> = {
  /** Not one key, but as many as the others have elements. */
  keys: (key, size) => inBatches(size, () => ["MSET"], (i) => [`${key}:${i}`, i]),
  /** As in Redis, the first APPEND copies the string, and reserves room for more. */
  string: (key, size) => [["SET", key, "x".repeat(size * BYTES_PER_ELEMENT)], ["APPEND", key, "x"]],
  text: (key, size) => [["SET", key, "ab".repeat(size / 2)]],
  zeros: (key, size) => [["SETRANGE", key, size * BYTES_PER_ELEMENT, "x"]],
  /** Dense in every size, because the sparse form has other costs. */
  hll: (key, size) => collection("PFADD", (i) => [i])(key, 3000 + size),
  hash: collection("HSET", (i) => [`m${i}`, i]),
  expiring: (key, size) => inBatches(size, (n) => ["HSETEX", key, "EX", 50_000, "FIELDS", n], (i) => [`m${i}`, i]),
  list: collection("RPUSH", (i) => [`m${i}`]),
  queue: collection("RPUSH", (i) => [i * 7919 % 100_003]),
  set: collection("SADD", (i) => [`m${i}`]),
  ids: collection("SADD", (i) => [i]),
  pool: collection("SADD", (i) => [`m${i}`]),
  few: (key) => [["SADD", key, "m1", "m2", "other"]],
  zset: collection("ZADD", (i) => [i, `m${i}`]),
  heap: collection("ZADD", (i) => [i, `m${i}`]),
  words: collection("ZADD", (i) => [0, `m${i}`]),
  /** Five places near 0 0, and the others far from there. */
  geo: collection("GEOADD", (i) => [...i < 5 ? [i / 1000, 0] : [10 + i % 300 / 100, 10 + i / 30_000], `m${i}`]),
  array: collection("ARINSERT", (i) => [i]),
  ring: collection("ARINSERT", (i) => [i]),
  /** All entries are pending in the group `g`, and none in `unread`. */
  stream: (key, size) => [
    ...entries(key, size),
    ["XGROUP", "CREATE", key, "g", 0],
    ["XGROUP", "CREATE", key, "unread", 0],
    ["XGROUP", "CREATECONSUMER", key, "g", "idle"],
    ...times(Math.ceil(size / BATCH), () => ["XREADGROUP", "GROUP", "g", "c", "COUNT", BATCH, "STREAMS", key, ">"]),
  ],
  capped: entries,
  aged: entries,
  /** Each consumer has two pending entries. */
  consumers: (key, size) => [
    ...entries(key, size),
    ["XGROUP", "CREATE", key, "g", 0],
    ...times(size / 2, (i) => ["XREADGROUP", "GROUP", "g", `c${i}`, "COUNT", 2, "STREAMS", key, ">"]),
  ],
  groups: (key, size) => times(Math.ceil(size / 10), (i) => ["XGROUP", "CREATE", key, `g${i}`, 0, "MKSTREAM"]),
};

/** Smaller keys would be used up, so they are filled again for each case. */
const KEPT_SIZE_MIN = 1000;

/** The keys of one size, in a database of their own. */
export class Keys {
  readonly #filled = new Set<string>();
  #runs = 0;

  constructor(readonly size: number, readonly database: number) {}

  /** Returns the commands that create the keys which a case needs. */
  fill(text: string): Args[] {
    const isKept = this.size >= KEPT_SIZE_MIN;
    if (!isKept) {
      this.#filled.clear();
      this.#runs = 0;
    }
    const missing = [...new Set(text.match(/(?<=@)[a-z]+/g)).difference(this.#filled)];
    for (const key of missing) this.#filled.add(key);
    return [isKept ? ["UNLINK", "t", "u"] : ["FLUSHDB"], ...missing.flatMap((key) => fillers[key]!(key, this.size))];
  }

  /** Returns the commands of a case's next run. The last one is measured. */
  nextRun(text: string): string[][] {
    if (text.includes("#")) this.#runs++;
    const unused = Math.floor(this.size * 0.6) + this.#runs;
    assert(unused < this.size, "the cases have used up the keys");
    const values: Readonly<Record<string, string | number>> = {
      "@": "",
      "#": unused,
      "{n}": this.size,
      "{n/2}": this.size / 2,
      "{db}": this.database,
      "{library}": LIBRARY,
    };
    const filledIn = (word: string) => word.replace(/[@#]|\{.*?\}/g, (name) => String(values[name] ?? name));
    return text.split("; ").map((command) => command.split(" ").map(filledIn));
  }
}

/** Encodes commands whose strings are ASCII, many times as fast as `encodeCommand`. */
export function encodeAll(commands: readonly Args[]): Uint8Array {
  let all = "";
  for (const args of commands) {
    all += `*${args.length}\r\n`;
    for (const arg of args) {
      const text = typeof arg === "object" ? Buffer.from(arg).toString("latin1") : String(arg);
      all += `$${text.length}\r\n${text}\r\n`;
    }
  }
  return new Uint8Array(Buffer.from(all, "latin1"));
}

/** Replaces `{reply}` with the content of `reply`, a bulk string in RESP. */
export function withReply(args: Args, reply: Uint8Array): Arg[] {
  return args.map((arg) => arg === "{reply}" ? reply.slice(reply.indexOf(10) + 1, -2) : arg);
}
