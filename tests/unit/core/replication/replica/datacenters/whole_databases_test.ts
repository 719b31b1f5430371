import { assertEquals } from "@std/assert";
import { NEVER, timeOf } from "../../../../../../core/replication/log/key_changes.ts";
import {
  findDiffering,
  flushBefore,
  Flushes,
} from "../../../../../../core/replication/replica/datacenters/whole_databases.ts";
import { effectOf, entriesOf, textsOf } from "./test_replica.ts";

const at = (ms: number) => timeOf(entriesOf(`B1 ${ms}`)[0]!);

Deno.test("Flushes.of() returns the newest flush of the database, or of all databases", () => {
  const flushes = new Flushes();
  flushes.add(1, at(30));
  flushes.add(1, at(10));
  assertEquals([flushes.of(0), flushes.of(1), flushes.of(undefined)], [NEVER, at(30), NEVER]);
  flushes.add(undefined, at(20));
  assertEquals([flushes.of(0), flushes.of(1), flushes.of(undefined)], [at(20), at(30), at(20)]);
  flushes.clear();
  assertEquals(flushes.of(1), NEVER);
});

Deno.test("flushBefore() replays the newer changes of the flushed databases, oldest first", () => {
  const entries = entriesOf("A1 40 SET old", "A1 70 INCR k; EXACT k", "C1 60 SET 1:k", "A1 80 FLUSHDB 2");
  assertEquals(textsOf(flushBefore(effectOf("FLUSHDB 0"), at(50), entries)), "FLUSHDB 0; INCR k");
  assertEquals(textsOf(flushBefore(effectOf("FLUSHALL"), at(50), entries)), "FLUSHALL; SET 1:k; INCR k; FLUSHDB 2");
});

const cases: [name: string, received: string, concurrent: string, differing: string[] | undefined][] = [
  ["no key after a flush and a write", "FLUSHALL", "A1 SET a; SET b", []],
  ["no key after two flushes", "FLUSHALL", "A1 FLUSHDB 1", []],
  ["a key that moved between databases during a flush", "FLUSHDB 0", "A1 SET k; SET 1:k", ["0:k", "1:k"]],
  ["a key that changed during a swap, in both databases", "SWAPDB 0 1", "A1 SET k", ["0:k", "1:k"]],
  ["all keys after a swap during a flush", "SWAPDB 0 1", "A1 FLUSHALL", undefined],
  ["all keys after a flush during a swap", "FLUSHDB 0", "A1 SWAPDB 0 1", undefined],
];
for (const [name, received, concurrent, differing] of cases) {
  Deno.test(`findDiffering() finds ${name}`, () => {
    assertEquals(findDiffering(effectOf(received), entriesOf(concurrent)), differing);
  });
}
