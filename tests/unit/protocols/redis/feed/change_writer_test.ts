import { assertEquals, assertThrows } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { ChangeWriter, type ReaderKind } from "../../../../../protocols/redis/feed/change_writer.ts";
import { LATEST_VERSION, Type, VERSION } from "../../../../../protocols/redis/rdb/payload.ts";
import { baseVersion } from "../../../../../protocols/redis/wire/datastore_version.ts";
import { listOf, payloadOf, textOf } from "./fakes.ts";

/** A bar stands for a commit. */
function write(writer: ChangeWriter, text: string, database = 0, isOfClient = true): ChangeWriter {
  for (const group of text.split(" | ")) {
    for (const command of group.split("; ")) writer.add(listOf(command, database), isOfClient, 0);
    writer.commit();
  }
  return writer;
}

const cases: readonly (readonly [name: string, reader: ReaderKind, effects: string, result: string])[] = [
  ["copies single commands", "redis", "SET a 1 | DEL b", "SELECT 0; SET a 1; DEL b"],
  ["makes a group a transaction", "redis", "DEL a | DEL b; DEL c", "SELECT 0; DEL a; MULTI; DEL b; DEL c; EXEC"],
  ["has no transactions in an archive", "archive", "DEL a; DEL b", "SELECT 0; DEL a; DEL b"],
  ["drops what changes no key", "archive", "PUBLISH a 1; spublish a 1; SCRIPT FLUSH; TOUCH a; Function FLUSH", ""],
  ["drops producers for a replica", "valkey", "XCFGSET a; XIDMPRECORD a", ""],
  ["keeps producers in an archive", "archive", "XCFGSET a; XIDMPRECORD a", "SELECT 0; XCFGSET a; XIDMPRECORD a"],
];
for (const [name, reader, effects, result] of cases) {
  Deno.test(`ChangeWriter ${name}`, () => {
    assertEquals(textOf(write(new ChangeWriter(reader), effects).take().commands), result);
  });
}

Deno.test("ChangeWriter reports the first flush and the deletions of clients, and then starts over", () => {
  const writer = write(new ChangeWriter("redis"), "FLUSHDB | FLUSHALL | DEL a | DEL b | SET c 1", 3);
  write(writer, "DEL expired", 3, false);
  const { byteCount } = writer;
  const first = writer.take();
  assertEquals([first.flush, first.deletions, first.commands.length], ["FLUSHDB 3", 2, byteCount]);
  const { commands, ...rest } = write(writer, "INCR a; INCR b", 3).take();
  assertEquals([textOf(commands), rest], ["MULTI; SELECT 3; INCR a; INCR b; EXEC", { deletions: 0, flush: undefined }]);
});

for (const [reader, version] of [["redis", VERSION], ["valkey", VERSION], ["archive", LATEST_VERSION]] as const) {
  Deno.test(`ChangeWriter gives a reader of kind ${reader} payloads of version ${version}`, () => {
    const writer = new ChangeWriter(reader);
    writer.add(listOf(["RESTORE", "a", "0", payloadOf(LATEST_VERSION)]), true, 0);
    assertEquals(textOf(writer.take().commands), `SELECT 0; RESTORE a 0 ${decodeLatin1(payloadOf(version))}`);
  });
}

Deno.test("ChangeWriter reports a gap for a type that Valkey lacks", () => {
  const array = listOf(["RESTORE", "a", "0", payloadOf(LATEST_VERSION, Type.Array)]);
  new ChangeWriter("redis").add(array, true, 0);
  assertThrows(() => new ChangeWriter("valkey").add(array, true, 0), FeedGap, "Valkey doesn't support");
});

Deno.test("ChangeWriter marks each new time of the changes that it keeps, and the first of each frame", () => {
  const writer = new ChangeWriter("archive", () => baseVersion);
  const start = "SELECT 0; PUBLISH server redis 7.0.15";
  for (const [text, time] of [["DEL a", 7], ["DEL b", 7], ["TOUCH a", 8], ["DEL c", 9]] as const) {
    writer.add(listOf(text), true, time);
  }
  assertEquals(textOf(writer.take().commands), `${start}; PUBLISH time 7; DEL a; DEL b; PUBLISH time 9; DEL c`);
  writer.add(listOf("DEL d"), true, 9);
  assertEquals(textOf(writer.take().commands), `${start}; PUBLISH time 9; DEL d`);
});
