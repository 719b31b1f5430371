import { assertEquals, assertThrows } from "@std/assert";
import { decodeLatin1, encode, encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { LARGE_BYTES } from "../../../../../core/lib/large_buffers.ts";
import { crc64 } from "../../../../../protocols/redis/rdb/crc64.ts";
import { BadPayload, PayloadReader, Truncated } from "../../../../../protocols/redis/rdb/encoding.ts";
import { FOOTER_BYTES } from "../../../../../protocols/redis/rdb/payload.ts";
import {
  type Entry,
  headerOf,
  payloadOf,
  RdbParser,
  versionOfFile,
} from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

const string = (text: string) =>
  (text.length < 64
    ? String.fromCharCode(text.length)
    : String.fromCharCode(0x40 | text.length >> 8, text.length & 255)) + text;
/** Readers need neither its header nor the lengths of previous elements. */
const ziplist = (...elements: readonly string[]) => string(`${"\0".repeat(10)}${elements.join("")}\xff`);
const long = "x".repeat(300);

/** The types of Redis 2 to 6: a record, a command that reads its key, and the reply. */
const old: readonly (readonly [record: string, command: string, reply: string])[] = [
  [`\x03\x01a\x03\x01x\x031.5\x01y\xfe\x01z\xff`, "ZRANGE a 0 -1 WITHSCORES", "[z -inf x 1.5 y inf]"],
  [`\x09\x01b${string(`\x02\x01f\x01\x02v??\x01g\xfe\x2c\x01\0\0\0${long}\xff`)}`, "HMGET b f g", `[v ${long}]`],
  [
    `\x0a\x01c${
      ziplist("\0\xf1", "\0\xfd", "\0\xfe\xff", "\0\xc0\x00\x80", "\0\xf0\xff\xff\x7f", "\0\xd0\xfe\xff\xff\xff")
    }`,
    "LRANGE c 0 -1",
    "[0 12 -1 -32768 8388607 -2]",
  ],
  [`\x0c\x01d${ziplist("\0\x01m", "\0\x030.5")}`, "ZSCORE d m", "0.5"],
  [`\x0d\x01e${ziplist("\0\x01f", `\0\xe0${"\xff".repeat(7)}\x7f`)}`, "HGET e f", "9223372036854775807"],
  [
    `\x0e\x01f\x02${ziplist(`\0${string(long)}`, "\xfe\x2f\x01\0\0\x01b")}${ziplist("\0\x80\0\0\0\x01c")}`,
    "LRANGE f 0 -1",
    `[${long} b c]`,
  ],
];
const others = "\xfa\x03ver\xc0\x07" + "\xf7\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x02\x02\x05\x01x\x03abcd\0" +
  "\xfe\x02\xfb\x01\x01\xf4\x01\x01\x01" + "\xfd\x10\0\0\0\xf8\x05\0\x01s\x01v" +
  "\xfc\x01\x01\0\0\0\0\0\0\xf9\xff\0\xc0\x07\x01v" + "\0\0\0";

/** Gives the parser one more byte whenever it needs more. */
function parse(text: string, parser = new RdbParser(9)): Entry[] {
  const bytes = encodeLatin1(`${text}\xff`);
  const entries: Entry[] = [];
  for (let start = 0, end = 0; !parser.hasEnded;) {
    const reader = new PayloadReader(bytes.subarray(start, end));
    try {
      entries.push(...[parser.next(reader) ?? []].flat());
      start += reader.offset;
    } catch (error) {
      if (!(error instanceof Truncated) || end++ > bytes.length) throw error;
    }
  }
  return entries;
}

Deno.test("RdbParser finds the values of old versions, and RESTORE reads them", () => {
  using redis = new EmbeddedRedis();
  const entries = parse(old.map(([record]) => record).join(""));
  assertEquals(entries.map((entry) => redis.args("RESTORE", entry.key, "0", payloadOf(entry))), old.map(() => "OK"));
  redis.check(old.map(([, command, reply]) => [command, reply]));
});

Deno.test("RdbParser reads the hashes of Redis 7.4's release candidates, with their fields' expiry times", () => {
  using redis = new EmbeddedRedis();
  // A length of 64 bits: 2 ** 42 ms.
  const [entry] = parse("\x16\x01k\x02\x81\0\0\x04\0\0\0\0\0\x01f\x01v\0\x01g\x01w", new RdbParser(12));
  assertEquals(redis.args("RESTORE", entry!.key, "0", payloadOf(entry!)), "OK");
  redis.check([["HMGET k f g", "[v w]"], ["HPEXPIRETIME k FIELDS 2 f g", `[${2 ** 42} -1]`]]);
});

Deno.test("RdbParser gives each key its database and expiry time, and skips other records", () => {
  const parser = new RdbParser(9);
  const entries = parse(others, parser).map(({ database, key, expiresAt }) => [database, decodeLatin1(key), expiresAt]);
  assertEquals(entries, [[2, "s", 16_000], [2, "7", 257], [2, "", 0]]);
  assertEquals([...parser.facts, ...parser.modules], [["ver", "7"], "ReJSON-RL"]);
});

Deno.test("RdbParser names what it can't read", () => {
  assertThrows(() => new RdbParser(15), BadPayload, "version 15");
  assertThrows(() => parse("\x63"), BadPayload, "the unknown type 99");
  assertThrows(() => parse(`\xfa${string("keydb-subexpire-key")}\x01m`), BadPayload, "KeyDB's EXPIREMEMBER");
  assertThrows(() => parse("\x18\x01k\0", new RdbParser(80)), BadPayload, "the unknown type 24");
  assertThrows(() => parse("\xf3", new RdbParser(80)), BadPayload, "a slot that is being moved");
});

Deno.test("versionOfFile() reads the headers of Redis and Valkey", () => {
  assertEquals([10, 80].map((version) => decodeLatin1(headerOf(version))), ["REDIS0010", "VALKEY080"]);
  const versions = ["REDIS0003\xfe", "VALKEY080", "REDIS", "*2\r\n$6\r\nSELECT"].map((text) =>
    versionOfFile(encode(text))
  );
  assertEquals(versions, [3, 80, undefined, undefined]);
});

Deno.test("crc64() computes the check value in parts", () => {
  const checksum = new Uint8Array(8);
  for (const part of ["1234", "", "56789"]) crc64(encode(part), checksum);
  assertEquals(new DataView(checksum.buffer).getBigUint64(0, true), 0xe9c6d914c4b8d9can);
});

Deno.test("the payload of a large value ends with its footer", () => {
  const body = new Uint8Array(LARGE_BYTES + 1);
  const { length } = payloadOf({ database: 0, key: encode("k"), type: 0, body, expiresAt: 0 });
  assertEquals(length, 1 + body.length + FOOTER_BYTES);
});
