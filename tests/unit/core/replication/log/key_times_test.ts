import { assertEquals } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { TIMESTAMPS_PER_MS } from "../../../../../core/replication/log/hybrid_clock.ts";
import { KeyTimes } from "../../../../../core/replication/log/key_times.ts";
import { TestReplica } from "../replica/datacenters/test_replica.ts";

function timesOf(entries: readonly string[], maxBytes = Infinity): KeyTimes {
  const replica = new TestReplica();
  replica.log.isOwn = replica.isOwn;
  replica.add(...entries);
  const times = new KeyTimes(0, 0, { bytes: 0, maxBytes });
  replica.log.addTimes(times, replica.log.end);
  return times;
}
const msOf = (timestamp: number) => timestamp / TIMESTAMPS_PER_MS;

Deno.test("KeyTimes has the newest overwrite of any datacenter, and the changes of its own", () => {
  const times = timesOf(["A1 10 SET k", "B1 30 SET k; SET b", "B1 40 INCR k", "C1 20 SET k", "A1 50 EXPIRED k"]);
  const { overwrite, changedAt, lastOwn } = times.get("0:k")!;
  assertEquals([msOf(overwrite.timestamp), msOf(changedAt), lastOwn], [30, 40, 1]);
  assertEquals([...times.names(({ lastOwn }) => lastOwn > 0)], ["0:k"]);
});

Deno.test("KeyTimes tells changes from snapshots, requests and exact values", () => {
  const times = timesOf(["A1 SNAPSHOT s A1:1", "A1 ASK r", "A1 EXACT e", "B1 SNAPSHOT b A1:1", "A1 7 LOST l"]);
  assertEquals([[...times.names(({ settled }) => settled > 0)], [...times.names(({ lastOwn }) => lastOwn > 0)]], [[
    "0:s",
  ], ["0:l"]]);
  assertEquals(msOf(times.get("0:l")!.uncertainAt), 7);
});

Deno.test("KeyTimes skips new keys when its memory is full, says until when, and stays exact for the others", () => {
  const times = timesOf(["a", "b", "long".repeat(30), "c", "a"].map((key, i) => `A1 ${10 * (i + 1)} SET ${key}`), 300);
  assertEquals([[...times.names(() => true)], msOf(times.overwriteOf("0:a").timestamp)], [["0:a", "0:b"], 50]);
  assertEquals([times.after, times.namesAfter, msOf(times.skippedAt)], [0, 4, 40]);
});

Deno.test("KeyTimes counts a flush as an overwrite of all its keys, and is incomplete up to a swap", () => {
  const times = timesOf(["A1 10 SET k", "B1 20 FLUSHALL", "A1 30 SET l", "A1 40 FLUSHDB 1", "A1 50 SWAPDB 2 3"]);
  assertEquals(["0:k", "0:l", "1:m"].map((name) => msOf(times.overwriteOf(name).timestamp)), [20, 30, 40]);
  assertEquals([times.flushed, times.after, msOf(times.forgottenAt)], [4, 5, 50]);
});

Deno.test("KeyTimes.merge() gives the same records in any order, and however often", () => {
  const entries = [
    "A1 10 SET k",
    "B1 30 INCR 3:l",
    "A1 40 LOST m",
    "A1 45 ASK k",
    "A1 50 SNAPSHOT k A1:1",
    "A1 60 SET k",
  ];
  const [early, late] = [timesOf(entries.slice(0, 3)), timesOf(entries)];
  const recordsOf = (times: KeyTimes) => new Map([...times.names(() => true)].map((name) => [name, times.get(name)]));
  for (const tables of [[early, late], [late, early, late, early]]) {
    const merged = new KeyTimes();
    for (const table of tables) {
      const out = new ByteWriter();
      table.reader()(out, Infinity);
      merged.merge(out.bytes.subarray(0, out.length), table.end);
    }
    assertEquals(recordsOf(merged), recordsOf(late));
  }
});
