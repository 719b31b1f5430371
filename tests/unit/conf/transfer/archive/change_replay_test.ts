import { assertEquals, assertThrows } from "@std/assert";
import { ChangeReplay } from "../../../../../conf/transfer/archive/change_replay.ts";
import { Selection } from "../../../../../conf/transfer/keys.ts";
import { ByteWriter, decode, encode } from "../../../../../core/lib/bytes.ts";
import { PayloadReader, writeString } from "../../../../../protocols/redis/rdb/encoding.ts";
import { readPayload, Type } from "../../../../../protocols/redis/rdb/payload.ts";
import { type Entry, payloadOf } from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { encodeCommands } from "../../../../../protocols/redis/wire/build_request.ts";

/** Entries are written as `database key value [expiry time]`. The value `module` has the type of a module. */
function entryOf(text: string): Entry {
  const [database, key, value, expiresAt = 0] = text.split(" ");
  const out = new ByteWriter();
  writeString(encode(value!), out);
  const type = value === "module" ? Type.Module : Type.String;
  return { database: Number(database), key: encode(key!), type, body: out.take(), expiresAt: Number(expiresAt) };
}

function replayed(snapshot: string, changes: string, pattern?: string, since = 0): string {
  const replay = new ChangeReplay(new Selection(pattern));
  const wordOf = (word: string) => word === "PAYLOAD" ? payloadOf(entryOf("0 k module")) : word;
  const bytes = encodeCommands(changes.split(", ").map((line) => line.split(" ").map(wordOf)));
  replay.survey(bytes);
  const passed = replay.load(snapshot.split(", ").map(entryOf), []);
  replay.apply(bytes, since);
  return [passed, ...replay.entries()].flat().map(({ database, key, type, body, expiresAt }) => {
    const value = decode(new PayloadReader(body).string());
    assertEquals(type === Type.Module, value === "module");
    return `${database} ${decode(key)} ${value} ${expiresAt || ""}`.trim();
  }).sort().join(", ");
}

Deno.test("ChangeReplay applies flushes and swaps to the keys that no command names, too", () => {
  assertEquals(replayed("0 a 1, 0 b 1, 1 c 1", "SWAPDB 0 1, SELECT 1, INCR a, SELECT 0, FLUSHDB"), "1 a 2, 1 b 1");
  assertEquals(replayed("0 a 1, 3 b 1", "INCR a, FLUSHALL, INCR a"), "0 a 1");
  assertEquals(replayed("0 a 1, 2 a 5, 0 b 7", "MOVE a 2, COPY b c DB 2"), "0 a 1, 0 b 7, 2 a 5, 2 c 7");
});

Deno.test("ChangeReplay lets no key expire by today's clock, and skips what failed at the primary", () => {
  assertEquals(replayed("0 a 1 1000", "INCR a, LPUSH a x, PERSIST a, SET b 1 PXAT 5, INCR b"), "0 a 2, 0 b 2 5");
});

Deno.test("ChangeReplay finds keys that aren't selected or declared", () => {
  assertEquals(replayed("0 old 1, 0 other 2", "RENAME old new", "n*"), "0 new 1");
  assertEquals(replayed("0 a 1", "EVAL redis.call('INCR','a') 0"), "0 a 2");
});

Deno.test("ChangeReplay keeps the values of modules, and refuses only the keys that their commands have changed", () => {
  assertEquals(
    replayed("0 a module, 0 b module", "RENAME a c, PEXPIREAT c 9, RESTORE d 0 PAYLOAD, FT.CREATE index"),
    "0 b module, 0 c module 9, 0 d module",
  );
  const changes = "JSON.MSET x $ 1 a $ 1, DEL x, RENAME a c";
  assertThrows(() => replayed("0 a module", changes), Error, `can't restore "c": JSON.MSET`);
  assertEquals(replayed("0 a module, 0 b 1", changes, "b"), "0 b 1");
  assertEquals(replayed("0 a module", `${changes}, SET c 1`), "0 c 1");
  assertThrows(() => replayed("0 b 1", "CL.THROTTLE a", "b"), Error, "can't replay CL.THROTTLE");
  assertThrows(() => replayed("0 b 1", "EVAL redis.call('JSON.SET','a') 0"), Error, "can't replay EVAL");
});

/** In front of a server: the frame before has the time 5000, and these changes were logged at 6000. */
const afterMark = (snapshot: string, changes: string) => replayed(snapshot, `PUBLISH time 6000, ${changes}`, "*", 5000);

Deno.test("ChangeReplay lets a server's keys expire, unless the command may have run before their time", () => {
  assertEquals(afterMark("0 a 5 4000, 0 b 5 5500", "INCR a, INCR b, PERSIST b"), "0 a 1, 0 b 6");
  assertEquals(afterMark("0 a 5 4000", "PEXPIREAT a 9000, INCR a"), "0 a 6 9000");
});

Deno.test("ChangeReplay cuts the index of LSET to 32 bits for the servers that do", () => {
  const firstAfter = (server: string) => {
    const replay = new ChangeReplay(new Selection());
    const lines = ["RPUSH l old", "LSET l 4294967296 new"].map((line) => line.split(" "));
    const bytes = encodeCommands([["PUBLISH", "server", server], ["PUBLISH", "time", "6000"], ...lines]);
    replay.survey(bytes);
    replay.apply(bytes, 5000);
    return /old|new/.exec(decode([...replay.entries()].flat()[0]!.body))![0];
  };
  assertEquals(["redis 7.0.15", "redis 8.8.0"].map(firstAfter), ["old", "new"]);
});

Deno.test("ChangeReplay deletes the expired key that is in the way of a server's command, and no other", () => {
  assertEquals(afterMark("0 a 1 5900, 0 b 2 5500", "RENAMENX a b"), "0 b 1 5900");
  assertEquals(afterMark("0 a 1, 2 a 2 5500, 0 b 3, 1 c 4 5500", "MOVE a 2, COPY b c DB 1"), "0 b 3, 1 c 3, 2 a 1");
  assertEquals(afterMark("0 a 1 9000", "LPUSH a x"), "0 a 1 9000");
});

Deno.test("ChangeReplay ends a server's hash with its last field, and the hash's expiry time with it", () => {
  const hash = (time: number) => `PUBLISH time 1, HSET h f 1, PEXPIREAT h 9000, HPEXPIREAT h ${time} FIELDS 1 f`;
  const after = (time: number, line: string) =>
    replayed("0 a 1", `${hash(time)}, PUBLISH time 6000, ${line}`, "h", 5000);
  assertEquals(after(5500, "INCR h"), "0 h 1");
  assertEquals([after(5500, "SET h 1 KEEPTTL"), after(6500, "SET h 1 KEEPTTL")], ["0 h 1", "0 h 1 9000"]);
});

Deno.test("ChangeReplay counts the reads of a consumer group as the server's version does", () => {
  const readCountAfter = (...marks: string[][]) => {
    const replay = new ChangeReplay(new Selection());
    replay.apply(encodeCommands([...marks, "XGROUP CREATE s g 0 MKSTREAM ENTRIESREAD 4".split(" ")]), 0);
    return readPayload(payloadOf([...replay.entries()].flat()[0]!)).stream!.groups[0]!.readCount;
  };
  assertEquals([readCountAfter(["PUBLISH", "server", "redis 7.0.15"]), readCountAfter()], [4, 0]);
});

Deno.test("ChangeReplay takes a hash without fields, which Valkey can dump, for a deletion", () => {
  const [replay, empty] = [new ChangeReplay(new Selection()), {
    ...entryOf("0 h x"),
    type: Type.Hash,
    body: Uint8Array.of(0),
  }];
  assertEquals(replay.load([empty], []), []);
  replay.apply(encodeCommands([["HSET", "h", "f", "1"], ["RESTORE", "h", "0", payloadOf(empty), "REPLACE"]]), 0);
  assertEquals([...replay.entries()].flat(), []);
});
