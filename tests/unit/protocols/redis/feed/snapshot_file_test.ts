import { assert, assertEquals, assertThrows } from "@std/assert";
import { ByteWriter, concatBytes, decode, encode } from "../../../../../core/lib/bytes.ts";
import { CHUNK_BYTES, type FileReader, SnapshotFile } from "../../../../../protocols/redis/feed/snapshot_file.ts";
import { crc64 } from "../../../../../protocols/redis/rdb/crc64.ts";
import { VALKEY_VERSION, VERSION } from "../../../../../protocols/redis/rdb/payload.ts";
import { Opcode, versionOfFile, writeLibrary } from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { contentsOf, FakeSpool, MB, partOf, stringEntry, valkeyHash } from "./fakes.ts";

const MARK = "m".repeat(40);
const small = (key: string) => partOf([stringEntry(key)]);
const large = (key: string, version?: number) => partOf([stringEntry(key, 1.1 * MB | 0)], version);

/** Checks the framing and the checksum. `earlyAt` is the first part after which something was sent, or -1. */
function send(parts: readonly Uint8Array[], reader: Partial<FileReader> = {}, spool = new FakeSpool()) {
  using file = new SnapshotFile(
    { valkeyVersion: undefined, wantsOnlyKeys: false, acceptsMark: true, ...reader },
    MARK,
    spool,
  );
  const early = parts.map((part) => [...file.add(part)]);
  const spooledBytes = spool.file.bytes;
  const [head, ...chunks] = [...early.flat(), ...file.end()];
  assert(chunks.every(({ length }) => length <= CHUNK_BYTES));
  const all = concatBytes(...chunks);
  const rdb = file.hasMark ? all.subarray(0, -MARK.length) : all;
  assertEquals(decode(head!), file.hasMark ? `$EOF:${MARK}\r\n` : `$${rdb.length}\r\n`);
  assertEquals(decode(all, rdb.length), file.hasMark ? MARK : "");
  assertEquals([rdb.at(-9), ...rdb.subarray(-8)], [Opcode.End, ...crc64(rdb.subarray(0, -8))]);
  const earlyAt = early.findIndex(({ length }) => length > 0);
  return { contents: contentsOf(rdb), version: versionOfFile(rdb), earlyAt, spooledBytes };
}

Deno.test("SnapshotFile joins keys and libraries into one file with a length", () => {
  const library = new ByteWriter();
  writeLibrary(encode("code"), library);
  assertEquals(
    send([small("a"), concatBytes(small("b"), library.take())]),
    { contents: ["a", "b", "code"], version: VERSION, earlyAt: -1, spooledBytes: 0 },
  );
});

const disks: readonly (readonly [name: string, spool: FakeSpool, acceptsMark: boolean, earlyAt: number])[] = [
  ["uses an eighth of the disk", new FakeSpool(16 * MB), true, -1],
  ["switches to an EOF mark beyond an eighth of the disk", new FakeSpool(15 * MB), true, 1],
  ["switches to an EOF mark if a write fails", new FakeSpool(Infinity, 0), true, 0],
  ["uses three quarters of the disk for a reader without EOF marks", new FakeSpool(3 * MB), false, -1],
];
for (const [name, spool, acceptsMark, earlyAt] of disks) {
  Deno.test(`SnapshotFile ${name}`, () => {
    const file = send([large("a"), large("b"), small("c")], { acceptsMark }, spool);
    assertEquals([file.contents, file.earlyAt, file.spooledBytes], [
      ["a", "b", "c"],
      earlyAt,
      earlyAt < 0 ? 2 * MB : 0,
    ]);
    assertEquals([spool.file.bytes, spool.isClosed], [0, true]);
  });
}

Deno.test("SnapshotFile fails if the disk is too small for a reader without EOF marks", () => {
  assertThrows(() => send([large("a")], { acceptsMark: false }, new FakeSpool(MB)), Error, "no room");
});

const versions: readonly (readonly [name: string, reader: Partial<FileReader>, source: number, version: number])[] = [
  ["Redis", {}, VALKEY_VERSION, VERSION],
  ["Valkey 8", { valkeyVersion: 8 }, VALKEY_VERSION, VERSION],
  ["Valkey 9", { valkeyVersion: 9 }, VERSION, VALKEY_VERSION],
  ["a tool that reads from Redis", { wantsOnlyKeys: true }, VERSION, VERSION],
  ["a tool that reads from Valkey", { wantsOnlyKeys: true }, VALKEY_VERSION, VALKEY_VERSION],
];
for (const [name, reader, source, version] of versions) {
  Deno.test(`SnapshotFile announces version ${version} early to ${name}`, () => {
    assertEquals(send([large("a", source)], reader, new FakeSpool(0)).version, version);
  });
}

Deno.test("SnapshotFile takes a type of Valkey only while its header can have that version", () => {
  const parts = [large("a"), partOf([valkeyHash], VALKEY_VERSION)];
  assertEquals(send(parts, { valkeyVersion: 8 }).version, VALKEY_VERSION);
  assertThrows(() => send(parts, { valkeyVersion: 8 }, new FakeSpool(0)), Error, "needs a replica with Valkey 9");
});
