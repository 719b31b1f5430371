import { assertEquals, assertThrows } from "@std/assert";
import type { Entry, EpochStart, RequestId } from "../../../../../core/effects/log_entry.ts";
import { checkEntries } from "../../../../../core/effects/entry_codec.ts";
import { equalBytes } from "../../../../../core/lib/bytes.ts";
import { isDerived } from "../../../../../core/replication/log/entry_log.ts";
import { LogMemory } from "../../../../../core/replication/log/log_memory.ts";
import { sharedLength, StoredLog } from "../../../../../core/replication/log/stored_log.ts";
import { effect, entryAt, increment, overwrite } from "../../../../support/log_entries.ts";
import { MemoryArchive } from "../../../../support/memory_archive.ts";
import { MemoryDatastore } from "../../../../support/memory_datastore.ts";

/** A log whose entry i overwrites the key `k<i>`. */
function logOf(count: number, datastore = new MemoryDatastore(), memory = new LogMemory(1e9, 1e9)): StoredLog {
  const log = new StoredLog(datastore, memory);
  log.update({ epochs: [{ epoch: 1, start: 0, isDegraded: false }] });
  for (let position = 1; position <= count; position++) log.append(entryAt(position, [overwrite(`k${position}`)]));
  return log;
}
const namesOf = (keys: ReadonlySet<string> | undefined) => keys === undefined ? undefined : [...keys].sort();

Deno.test("StoredLog finds entries by position and by request", () => {
  const log = logOf(5);
  assertEquals([log.after, log.end, log.at(3).timestamp], [0, 5, 3]);
  assertEquals(log.findRequest({ origin: 5, number: 4 })?.position, 4);
  assertEquals(log.findRequest({ origin: 6, number: 4 }), undefined);
});

Deno.test("StoredLog.positionBefore() doesn't stop at a backdated entry, because newer ones precede it", () => {
  for (const order of ["backdated", "overtaken"] as const) {
    const log = logOf(5);
    log.append({ ...entryAt(6, [overwrite("part")]), timestamp: 3, order });
    assertEquals([log.positionBefore(4), log.at(6).order, log.at(5).order], [3, order, undefined]);
  }
});

Deno.test("StoredLog.append() takes nothing of an entry that can't be encoded", () => {
  const log = logOf(1);
  assertThrows(() => log.append(entryAt(2, [overwrite("a"), { ...overwrite("b"), database: -1 }])));
  log.append(entryAt(2, [overwrite("c")]));
  assertEquals([log.end, checkEntries(log.rangeAfter(0, Infinity)).count], [2, 2]);
  assertEquals(namesOf(log.changedKeys(0)), ["0:c", "0:k1"]);
});

Deno.test("StoredLog finds requests that are out of order, while it grows, drops and replaces entries", () => {
  const log = logOf(0);
  const requests: RequestId[] = [];
  for (let round = 0; round < 6; round++) {
    for (let i = 0; i < 700; i++) {
      const request = { origin: i % 3, number: (i * 37 % 700) * 10 + round };
      log.append(entryAt(requests.push(request), [], { request }));
    }
    for (const [i, request] of requests.entries()) assertEquals(log.findRequest(request)?.position, i + 1);
    if (round % 2 === 0) log.drop(300);
    else log.truncate(log.end - 300);
    for (const request of requests.splice(log.end)) assertEquals(log.findRequest(request), undefined);
  }
});

Deno.test("StoredLog knows the last requests whose entries were dropped", () => {
  const log = logOf(0);
  const replyTo = (number: number) => log.findRequest({ origin: 5, number });
  for (let position = 1; position <= 20; position++) {
    log.append(entryAt(position, [overwrite("k")], { reply: new Uint8Array([position]) }));
  }
  log.drop(15);
  assertEquals(
    [1, 15, 16].map((number) => replyTo(number)),
    [1, 15, 16].map((position) => {
      return { position, reply: new Uint8Array([position]) };
    }),
  );
  assertEquals([replyTo(21), log.forgottenRequests], [undefined, 0]);
  // Of a long reply, only the time is kept.
  log.append(entryAt(21, [], { reply: new Uint8Array(5000) }));
  log.drop(6);
  assertEquals([replyTo(21), replyTo(20)?.position, log.forgottenRequests], [undefined, 20, 21]);
  for (let position = 22; position <= 20_000; position++) log.append(entryAt(position, []));
  log.drop(19_000);
  assertEquals([replyTo(20), replyTo(18_000)?.position], [undefined, 18_000]);
  assertEquals(log.forgottenRequests > 21 && log.forgottenRequests < 18_000, true);
  log.replaceAfter(30_000, { version: [], timestamp: 30_000 });
  assertEquals([replyTo(18_000), log.forgottenRequests], [undefined, 30_000]);
});

Deno.test("StoredLog has ranges of entries, which another log can append", () => {
  const source = logOf(0);
  const target = logOf(0);
  // Larger together than what is kept in one piece.
  const reply = new Uint8Array(100_000);
  for (let position = 1; position <= 50; position++) {
    source.append(entryAt(position, [overwrite(`k${position}`)], { reply }));
  }
  let ranges = 0;
  for (; target.end < source.end; ranges++) target.appendRange(source.rangeAfter(target.end, 1e9));
  assertEquals(ranges > 2, true);
  assertEquals(source.rangeAfter(0, 250_000).count, 3);
  source.drop(24);
  for (const log of [source, target]) log.truncate(48);
  assertEquals([source.after, source.end, target.end], [24, 48, 48]);
  assertEquals(target.slice(24), source.slice(24));
  assertEquals(target.at(25).effects, [overwrite("k25")]);
  source.append(entryAt(49, [overwrite("new")]));
  assertEquals([source.at(49).effects[0]!.keys, source.at(48).id.position], [["new"], 48]);
});

Deno.test("StoredLog doesn't overwrite entries that a link has borrowed", () => {
  const removals: Record<string, (log: StoredLog) => void> = {
    dropped: (log) => log.drop(10),
    truncated: (log) => log.truncate(2),
    archived: (log) => Object.assign(log, { sharedWithOthers: () => 0 }).drop(10),
  };
  for (const [name, remove] of Object.entries(removals)) {
    const log = logOf(0, new MemoryDatastore(), new LogMemory(1e9, 1e9, new MemoryArchive()));
    const append = (byte: number) => {
      for (let i = 0; i < 60; i++) log.append(entryAt(log.end + 1, [], { reply: new Uint8Array(100_000).fill(byte) }));
    };
    append(1);
    // The first segment has another size, and is never used again.
    if (name !== "truncated") log.drop(10);
    const { bytes, start, end, loans } = log.rangeAfter(log.after, Infinity);
    loans!.count++;
    const before = bytes.slice(start, end);
    remove(log);
    append(2);
    assertEquals(equalBytes(bytes, start, end, before), true, name);
  }
});

Deno.test("StoredLog has the same base and size whether or not it keeps the names of dropped keys", () => {
  const datastore = () => Object.assign(new MemoryDatastore(), { saveEntry() {} });
  const [named, nameless] = [logOf(0, datastore()), logOf(0, datastore())];
  nameless.needsNames = () => false;
  // Entries that were merged: of another epoch, and older than the one before.
  const merged: Record<number, Partial<Entry>> = { 150: { id: { epoch: 7, position: 3 } }, 300: { timestamp: 1 } };
  for (let position = 1; position <= 52_000; position++) {
    const entry = entryAt(position, [overwrite(`k${position % 100}`)], merged[position]);
    for (const log of [named, nameless]) log.append(entry);
  }
  for (const count of [100, 100, 100, 1, 0, 1000, 10_000]) {
    const [expected, found] = [named, nameless].map((log) => {
      log.drop(count);
      return [log.after, log.base, log.bytes, log.forgottenRequests];
    });
    assertEquals(found, expected);
    assertEquals([nameless.nameCount, nameless.changedKeys(nameless.after - 1)], [0, undefined]);
  }
  nameless.needsNames = () => true;
  nameless.drop(nameless.end);
  assertEquals(namesOf(nameless.changedKeys(named.after)), namesOf(named.changedKeys(named.after)));
});

Deno.test("StoredLog archives dropped entries that another datacenter lacks", () => {
  const archive = new MemoryArchive(4 * 2 ** 20);
  const log = logOf(0, new MemoryDatastore(), new LogMemory(1e9, 1e9, archive));
  const all = logOf(0);
  const reply = new Uint8Array(100_000);
  for (let position = 1; position <= 80; position++) {
    for (const each of [log, all]) each.append(entryAt(position, [overwrite(`k${position}`)], { reply }));
  }
  let shared = 5;
  log.sharedWithOthers = () => shared;
  log.drop(35);
  // Three whole segments, and the beginning of one in memory.
  assertEquals([log.after, log.oldest, Math.round(archive.bytes / 1e5)], [35, 0, 30]);
  assertEquals(log.slice(0), all.slice(0));
  assertEquals([log.archiveBase.version, log.base.version], [[], [{ epoch: 1, position: 35 }]]);
  // The archive is full, and loses the oldest ones.
  log.drop(25);
  log.drop(5);
  assertEquals([log.after, log.oldest > 0, archive.bytes < 5 * 2 ** 20], [65, true, true]);
  assertEquals(log.archiveBase.version, [{ epoch: 1, position: log.oldest }]);
  assertEquals(log.slice(log.oldest), all.slice(log.oldest));
  log.releaseShared();
  assertEquals(log.oldest < 65, true);
  log.truncate(65);
  log.append(entryAt(66, [overwrite("new")]));
  assertEquals([log.at(65), log.at(66).effects], [all.at(65), [overwrite("new")]]);
  shared = 65;
  log.releaseShared();
  assertEquals([log.oldest, archive.bytes], [65, 0]);
});

Deno.test("StoredLog leaves nothing in the archive when it is closed", () => {
  const archive = new MemoryArchive();
  const log = logOf(0, new MemoryDatastore(), new LogMemory(1e9, 1e9, archive));
  const reply = new Uint8Array(100_000);
  for (let position = 1; position <= 40; position++) log.append(entryAt(position, [], { reply }));
  log.sharedWithOthers = () => 0;
  log.drop(30);
  assertEquals(archive.bytes > 0, true);
  log.close();
  assertEquals([archive.bytes, log.oldest, log.slice(30).length], [0, 30, 10]);
});

Deno.test("StoredLog.has() knows entries that were dropped, and follows epochs", () => {
  const log = logOf(5);
  log.drop(4);
  assertEquals([1, 5, 6].map((position) => log.has({ epoch: 1, position })), [true, true, false]);
  log.update({ epochs: [...log.epochs, { epoch: 9, start: 5, isDegraded: false }] });
  // Epoch 9 has no entry yet, but began with the first five.
  assertEquals([5, 6].map((position) => log.has({ epoch: 9, position })), [true, false]);
  assertEquals(log.has({ epoch: 8, position: 1 }), false);
});

Deno.test("StoredLog.startOf() and baseAt() describe a shorter log", () => {
  const log = logOf(5);
  log.drop(1);
  const entryBytes = log.bytes / 4;
  assertEquals([1e9, 3 * entryBytes, 0].map((bytes) => log.startOf(5, bytes)), [1, 3, 5]);
  assertEquals(log.baseAt(3, log.base), { version: [{ epoch: 1, position: 3 }], timestamp: 3 });
});

Deno.test("StoredLog.truncate() forgets what it removes", () => {
  const log = logOf(5);
  log.append(entryAt(6, [], { isRetry: true }));
  assertEquals(log.wasRetried({ origin: 5, number: 6 }), true);
  log.truncate(3);
  assertEquals([log.end, log.has({ epoch: 1, position: 4 }), log.has({ epoch: 1, position: 3 })], [3, false, true]);
  assertEquals([log.findRequest({ origin: 5, number: 4 })?.position, log.wasRetried({ origin: 5, number: 6 })], [
    undefined,
    false,
  ]);
});

Deno.test("StoredLog.changedKeys() uses the names of dropped entries, as far as they go", () => {
  const log = logOf(5);
  log.drop(3);
  assertEquals(namesOf(log.changedKeys(1)), ["0:k2", "0:k3", "0:k4", "0:k5"]);
  log.dropNames(2);
  assertEquals(log.changedKeys(1), undefined);
  assertEquals(namesOf(log.changedKeys(2)), ["0:k3", "0:k4", "0:k5"]);
});

Deno.test("StoredLog.changedKeys() is undefined over an effect that names no keys", () => {
  const log = logOf(2);
  log.append(entryAt(3, [{ ...overwrite(""), keys: [] }]));
  log.append(entryAt(4, [overwrite("k4")]));
  assertEquals([log.changedKeys(2), namesOf(log.changedKeys(3))], [undefined, ["0:k4"]]);
  log.drop(4);
  assertEquals([log.changedKeys(2), namesOf(log.changedKeys(3))], [undefined, ["0:k4"]]);
});

Deno.test("StoredLog.changedKeys() can select keys that depend on others", () => {
  const log = logOf(2);
  log.append(entryAt(3, [{ ...effect(0, "copy"), readsOtherKeys: true }, increment("n")]));
  assertEquals(namesOf(log.changedKeys(0, isDerived)), ["0:copy"]);
});

Deno.test("StoredLog.hasChanged() looks behind a position, and doesn't trust what it no longer has", () => {
  const log = logOf(5);
  const changed = (key: string, after: number) => log.hasChanged([{ database: 0, key }], after);
  assertEquals([changed("k3", 2), changed("k3", 3), changed("k9", 0)], [true, false, false]);
  log.drop(2);
  assertEquals(changed("k9", 0), true);
});

Deno.test("StoredLog continues where its datastore has stored it", () => {
  const datastore = new MemoryDatastore();
  const log = logOf(5, datastore);
  log.update({ promised: 77, canVote: true });
  log.drop(2);
  const again = new StoredLog(datastore, new LogMemory(1e9, 1e9));
  assertEquals([again.after, again.end, again.promised, again.canVote], [2, 5, 77, true]);
  assertEquals([again.has({ epoch: 1, position: 1 }), again.findRequest({ origin: 5, number: 5 })?.position], [
    true,
    5,
  ]);
});

Deno.test("LogMemory.trim() drops the oldest entries of the largest log, then names", () => {
  const memory = new LogMemory(20_000, 10);
  const [large, small] = [logOf(100, new MemoryDatastore(), memory), logOf(5, new MemoryDatastore(), memory)];
  memory.trim([large, small]);
  assertEquals([memory.bytes <= 20_000, memory.names <= 10, small.after, large.end], [true, true, 0, 100]);
  assertEquals(memory.names, large.nameCount);
});

Deno.test("sharedLength() ends where the first log left a common epoch", () => {
  const epochs = (...starts: readonly [epoch: number, start: number][]): EpochStart[] =>
    starts.map(([epoch, start]) => ({ epoch, start, isDegraded: false }));
  assertEquals(sharedLength(epochs([1, 0], [3, 82]), epochs([1, 0]), 83), 82);
  assertEquals(sharedLength(epochs([1, 0], [3, 82]), epochs([1, 0], [2, 80]), 95), 80);
  assertEquals(sharedLength(epochs([1, 0]), epochs([1, 0]), 83), 83);
  assertEquals(sharedLength(epochs([4, 0]), epochs([1, 0]), 83), 0);
});
