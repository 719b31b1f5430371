import { assertEquals } from "@std/assert";
import { TIMESTAMPS_PER_MS } from "../../../../../core/replication/log/hybrid_clock.ts";
import { KeyTimes } from "../../../../../core/replication/log/key_times.ts";
import { TestReplica } from "../replica/datacenters/test_replica.ts";

function timesOf(entries: readonly string[], sizeMax?: number): KeyTimes {
  const replica = new TestReplica();
  replica.log.isOwn = replica.isOwn;
  replica.add(...entries);
  const times = new KeyTimes(0, 0, sizeMax);
  replica.log.addTimes(times, replica.log.end);
  return times;
}
const msOf = (timestamp: number) => timestamp / TIMESTAMPS_PER_MS;

Deno.test("KeyTimes has the newest overwrite of any datacenter, and the changes of its own", () => {
  const times = timesOf(["A1 10 SET k", "B1 30 SET k; SET b", "B1 40 INCR k", "C1 20 SET k", "A1 50 EXPIRED k"]);
  const { overwrite, changedAt, lastOwn } = times.records.get("0:k")!;
  assertEquals([msOf(overwrite.timestamp), msOf(changedAt), lastOwn], [30, 40, 1]);
  assertEquals([...times.namesAfter(0, "lastOwn")], ["0:k"]);
});

Deno.test("KeyTimes tells changes from snapshots, requests and exact values", () => {
  const times = timesOf(["A1 SNAPSHOT s A1:1", "A1 ASK r", "A1 EXACT e", "B1 SNAPSHOT b A1:1", "A1 7 LOST l"]);
  assertEquals([[...times.namesAfter(0, "settled")], [...times.namesAfter(0, "lastOwn")]], [["0:s"], ["0:l"]]);
  assertEquals(msOf(times.records.get("0:l")!.uncertainAt), 7);
});

Deno.test("KeyTimes forgets the keys that changed longest ago, and says until when", () => {
  const keys = ["hot", "a", "b", "c", "d", "e", "f", "g", "hot", "h"];
  const times = timesOf(keys.map((key, i) => `A1 ${10 * (i + 1)} SET ${key}`), 8);
  assertEquals([times.records.size, times.records.has("0:hot"), times.after, msOf(times.forgottenAt)], [
    7,
    true,
    3,
    30,
  ]);
});

Deno.test("KeyTimes is incomplete up to a flush", () => {
  const times = timesOf(["A1 10 SET k", "A1 20 FLUSHALL", "A1 30 SET l"]);
  assertEquals([times.after, msOf(times.forgottenAt)], [2, 20]);
});

Deno.test("KeyTimes.decode() returns what was encoded", () => {
  const times = timesOf(["A1 10 SET k", "A1 20 FLUSHALL", "B1 30 INCR 3:l", "A1 40 LOST m", "A1 50 SNAPSHOT k A1:1"]);
  const { after, end, forgottenAt, records, lastId } = KeyTimes.decode(times.encode());
  assertEquals([after, end, forgottenAt, records, lastId.position], [2, 5, times.forgottenAt, times.records, 5]);
});
