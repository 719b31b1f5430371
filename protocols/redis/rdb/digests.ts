/**
 * The digest of a value: equal for equal values, whatever datastore has them and however it stores them. DUMP differs
 * between versions and datastores, so the value is read with ordinary commands.
 *
 * A large value is read in parts, so that it doesn't block the datastore. Its digest is the sum over all parts, so it
 * doesn't depend on the order in which a datastore returns the elements of a set or a hash.
 */
import { createHash } from "node:crypto";
import { decode, encode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";

const PART_BYTES = 256 * 1024;
const PART_ELEMENTS = 1000;
const DIGEST_MAX = 2n ** 128n;
const POSITION_MAX = 2n ** 64n - 2n;
/** Where the first part begins. */
export const FIRST = "0";

const PART_VECTORS = 100;
/**
 * Reads a vector set without its graph, which differs between replicas. It replies like SSCAN, and its cursor is `x`
 * and the last element in hex. Redis before 8.4 lacks VRANGE, so it reads all at once. Line breaks keep the code one
 * word.
 */
const VECTORS = `local key,from,cursor,found=KEYS[1],'-','${FIRST}',{}
if ARGV[1]~=cursor then from='('..ARGV[1]:sub(2):gsub('..',function(hex) return string.char(tonumber(hex,16)) end) end
local names=redis.pcall('VRANGE',key,from,'+',${PART_VECTORS})
if names.err then names=redis.call('VRANDMEMBER',key,redis.call('VCARD',key))
elseif #names==${PART_VECTORS} then
cursor='x'..names[#names]:gsub('.',function(char) return string.format('%02x',char:byte()) end) end
for i,name in ipairs(names) do
found[i]={name,redis.call('VEMB',key,name,'RAW'),redis.call('VGETATTR',key,name) or ''} end
return {cursor,found}`.replaceAll(" ", "\n");

/** The commands that read the part from `from` on. `%` stands for the key. Unknown types are read with DUMP. */
export function readsOf(type: string, from: string): readonly string[] {
  const last = Number(from) + PART_ELEMENTS - 1;
  switch (type) {
    case "string":
      return [`GETRANGE % ${from} ${Number(from) + PART_BYTES - 1}`];
    case "list":
      return [`LRANGE % ${from} ${last}`];
    case "zset":
      return [`ZRANGE % ${from} ${last} WITHSCORES`];
    case "set":
      return [`SSCAN % ${from} COUNT ${PART_ELEMENTS}`];
    case "hash":
      return [`HSCAN % ${from} COUNT ${PART_ELEMENTS}`];
    case "stream":
      if (from === FIRST) return [`XRANGE % - + COUNT ${PART_ELEMENTS}`, "XINFO GROUPS %"];
      return [`XRANGE % (${from} + COUNT ${PART_ELEMENTS}`];
    case "array":
      return [`ARSCAN % ${from} ${POSITION_MAX} LIMIT ${PART_ELEMENTS}`, "ARNEXT %"];
    case "vectorset":
      return [`EVAL_RO ${VECTORS} 1 % ${from}`];
    default:
      return ["DUMP %"];
  }
}

export interface PartDigest {
  readonly value: bigint;
  /** Where the next part begins; undefined after the last one. */
  readonly next: string | undefined;
}

/** Computes the digest of one part. `replies` answer the commands of `readsOf(type, from)`. */
export function digestPart(type: string, from: string, replies: readonly Reply[]): PartDigest {
  const [reply] = replies as [Reply];
  const whole = (next: string | undefined, ...parts: readonly Uint8Array[]) => ({
    value: digestOf(type, [encode(`${from} `), ...parts]),
    next,
  });
  const nextIndex = (length: number, max: number) => length === max ? String(Number(from) + max) : undefined;
  switch (type) {
    case "string": {
      const value = bytesOf(reply);
      return whole(nextIndex(value.length, PART_BYTES), from === FIRST ? withoutCachedCount(value) : value);
    }
    case "list": {
      const elements = elementsIn(reply, 1);
      return whole(nextIndex(elements.length, PART_ELEMENTS), ...elements);
    }
    case "zset": {
      const elements = elementsIn(reply, 1).map((element, i) => i % 2 === 0 ? element : normalizeScore(element));
      return whole(nextIndex(elements.length / 2, PART_ELEMENTS), ...elements);
    }
    case "set":
    case "vectorset":
    case "hash": {
      const [cursor, array] = elementsIn(reply, 1) as [Uint8Array, Uint8Array];
      const next = decode(bytesOf({ bytes: cursor, start: 0 }));
      const elements = elementsIn({ bytes: array, start: 0 }, type === "hash" ? 2 : 1);
      const value = elements.reduce((sum, element) => addDigests(sum, digestOf(type, [element])), 0n);
      return { value, next: next === FIRST ? undefined : next };
    }
    case "stream": {
      const entries = elementsIn(reply, 1);
      const groups = replies[1] === undefined ? "" : groupsOf(replies[1]);
      const last = entries.at(-1);
      const next = entries.length < PART_ELEMENTS
        ? undefined
        : decode(bytesOf({ bytes: elementsIn({ bytes: last!, start: 0 }, 1)[0]!, start: 0 }));
      return whole(next, ...entries, encode(groups));
    }
    case "array": {
      const elements = elementsIn(reply, 1);
      const last = elements.length < PART_ELEMENTS
        ? POSITION_MAX
        : BigInt(new ReplyCursor().beginAt(elements.at(-1)!, 0).next().text);
      return whole(last === POSITION_MAX ? undefined : String(last + 1n), ...elements, bytesOf(replies[1]!));
    }
    default:
      return whole(undefined, bytesOf(reply));
  }
}

export function addDigests(a: bigint, b: bigint): bigint {
  return (a + b) % DIGEST_MAX;
}
function digestOf(type: string, parts: readonly Uint8Array[]): bigint {
  const hash = createHash("sha256").update(type);
  for (const part of parts) hash.update(part);
  return BigInt(`0x${hash.digest("hex")}`) % DIGEST_MAX;
}

type Value = Pick<Reply, "bytes" | "start">;

/** Returns the bytes of a string. */
function bytesOf(value: Value): Uint8Array {
  const { bytes, start, end } = new ReplyCursor().beginAt(value.bytes, value.start);
  return bytes.subarray(start, end);
}
/** The elements of an array with their lengths, `count` at a time. */
function elementsIn(array: Value, count: number): Uint8Array[] {
  const offsets = elementsOf(array);
  const elements: Uint8Array[] = [];
  for (let i = count; i < offsets.length; i += count) {
    elements.push(array.bytes.subarray(offsets[i - count]!, offsets[i]!));
  }
  return elements;
}

/** Normalizes a score, which server versions format differently: `0.10000000000000001` and `0.1`. */
function normalizeScore(score: Uint8Array): Uint8Array {
  return encode(`${Number(decode(bytesOf({ bytes: score, start: 0 })).replace("inf", "Infinity"))}\n`);
}

/** A HyperLogLog begins with `HYLL`, and has the result of the last PFCOUNT in its bytes 8 to 15. */
export function withoutCachedCount(value: Uint8Array): Uint8Array {
  if (value.length < 16 || decode(value, 0, 4) !== "HYLL") return value;
  return value.slice().fill(0, 8, 16);
}

/** Lists what each consumer group has read, and how many entries are pending. Later versions report more. */
function groupsOf(reply: Reply): string {
  const cursor = new ReplyCursor().begin(reply);
  const lines: string[] = [];
  for (let groups = cursor.count; groups > 0; groups--) {
    for (let fields = cursor.next().count / 2; fields > 0; fields--) {
      const [name, value] = [cursor.next().text, cursor.next().text];
      if (name === "name" || name === "pending" || name === "last-delivered-id") lines.push(`${name} ${value}`);
    }
  }
  return lines.join("\n");
}
