import { assertEquals } from "@std/assert";
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { ANY_KEY } from "../../../../core/effects/replica_datastore.ts";
import { EffectList } from "../../../../core/effects/effect_list.ts";
import type { StoredReplica } from "../../../../core/effects/replica_datastore.ts";
import { readRecord, ReplicaJournal } from "../../../../core/storage/replica_journal.ts";
import { overwrite } from "../../../support/log_entries.ts";
import { TestPosition } from "../../../support/log_position.ts";

function write(journal: ReplicaJournal, ...keys: readonly string[]): void {
  for (const key of keys.map(encode)) journal.addKey(0, key, 0, key.length);
  journal.sent();
}
function record(journal: ReplicaJournal): StoredReplica | undefined {
  const out = new ByteWriter();
  journal.write(out);
  return readRecord(out.take());
}
/** The position that a restarted replica begins with, and the keys that it needs. */
const summary = (stored: StoredReplica | undefined) =>
  stored && [stored.after, ...stored.uncertainKeys!.map(({ database, key }) => `${database}:${key}`)];

Deno.test("ReplicaJournal.write() names the keys of writes that aren't answered, and of the last tick", () => {
  const log = new TestPosition();
  const journal = new ReplicaJournal(log, 1);
  write(journal, "a");
  write(journal, "b", "c");
  assertEquals(summary(record(journal)), [0, "0:a", "0:b", "0:c"]);
  // `a` is in the log, but perhaps not on other nodes yet.
  log.end = 1;
  journal.answered();
  write(journal, "d");
  assertEquals(summary(record(journal)), [0, "0:a", "0:b", "0:c", "0:d"]);
  write(journal, "e");
  assertEquals(summary(record(journal)), [1, "0:b", "0:c", "0:d", "0:e"]);
});

Deno.test("ReplicaJournal.write() has the current position when the log was changed", () => {
  const log = new TestPosition();
  const journal = new ReplicaJournal(log, 1);
  write(journal, "a");
  record(journal);
  log.end = 12;
  journal.answered();
  journal.onLogChanged();
  log.uncertainKeys = [{ database: 2, key: "b" }];
  assertEquals(summary(record(journal)), [12, "2:b"]);
});

Deno.test("ReplicaJournal.write() names wrong keys as uncertain, or says that any key may be", () => {
  let wrong = [{ database: 0, key: "a" }];
  const journal = new ReplicaJournal(new TestPosition(), 1, () => wrong);
  assertEquals(summary(record(journal)), [0, "0:a"]);
  wrong = Array.from({ length: 1001 }, (_, i) => ({ database: 0, key: `${i}` }));
  journal.onLogChanged();
  assertEquals(record(journal)!.uncertainKeys, [ANY_KEY]);
});

Deno.test("ReplicaJournal.write() has the last entries that the server was sent", () => {
  const log = new TestPosition();
  const journal = new ReplicaJournal(log, 1);
  write(journal, "a");
  write(journal, "b");
  assertEquals(record(journal)!.sent, [{ epoch: 7, position: 2 }]);
  log.end = 1;
  journal.answered();
  assertEquals(record(journal)!.sent, [{ epoch: 7, position: 2 }]);
  write(journal, "c");
  assertEquals(record(journal)!.sent, [{ epoch: 7, position: 3 }]);
});

Deno.test("readRecord() returns what is known after a restart", () => {
  const log = new TestPosition();
  log.end = 3;
  const stored = record(new ReplicaJournal(log, 1))!;
  assertEquals(stored.entries, []);
  assertEquals(stored.state, {
    ...log.state,
    promised: 7,
    candidateFor: -1,
    knowsPromises: false,
    canVote: false,
    base: { version: [{ epoch: 7, position: 3 }], timestamp: 1003 },
  });
});

Deno.test("readRecord() is undefined where the record doesn't describe the data", () => {
  for (const changes of [{ isConsistent: false }, { isCopying: true }]) {
    assertEquals(record(new ReplicaJournal(new TestPosition(changes), 1)), undefined);
  }
  assertEquals(readRecord(encode("\x01\x01\x03 of a later version")), undefined);
});

Deno.test("readRecord() has the position of a record that can't name the changed keys", () => {
  const log = new TestPosition({ lateEntries: 1 });
  log.end = 3;
  const { after, uncertainKeys } = record(new ReplicaJournal(log, 1))!;
  assertEquals([after, uncertainKeys], [3, [ANY_KEY]]);
  const journal = new ReplicaJournal(new TestPosition(), 1);
  journal.addEffects(EffectList.of([overwrite("a"), { ...overwrite(""), keys: [] }]));
  journal.sent();
  assertEquals(record(journal)!.uncertainKeys, [ANY_KEY]);
  journal.answered();
  record(journal);
  assertEquals(summary(record(journal)), [0]);
});

Deno.test("readRecord() knows if a restarted server has all that it had answered", () => {
  const journal = new ReplicaJournal(new TestPosition(), 1);
  const records = ["a", "b", "c"].map((key) => {
    write(journal, key);
    const out = new ByteWriter();
    journal.write(out);
    return out.take();
  });
  const isLatest = () => records.map((bytes) => readRecord(bytes, journal)!.isLatest);
  assertEquals(isLatest(), [true, true, true]);
  journal.answered();
  journal.answered();
  assertEquals(isLatest(), [false, true, true]);
  journal.failed();
  assertEquals(isLatest(), [false, true, true]);
  assertEquals(readRecord(records[2]!)!.isLatest, false);
  assertEquals(readRecord(records[2]!, new ReplicaJournal(new TestPosition(), 2))!.isLatest, false);
});

Deno.test("ReplicaJournal keeps the keys of many writes", () => {
  const log = new TestPosition();
  const journal = new ReplicaJournal(log, 1);
  for (let i = 0; i < 1000; i++) {
    write(journal, `key ${i}`);
    if (i >= 20) {
      log.end++;
      journal.answered();
    }
    if (i % 7 === 0) record(journal);
  }
  record(journal);
  const [after, ...keys] = summary(record(journal))!;
  assertEquals([after, keys.length, keys[0], keys.at(-1)], [980, 20, "0:key 980", "0:key 999"]);
});
