import { assert, assertEquals } from "@std/assert";
import { Change } from "../../../../../../core/replication/replica/datacenters/copy_rules.ts";
import {
  type CopiedPart,
  DatacenterResync,
} from "../../../../../../core/replication/replica/datacenters/datacenter_resync.ts";
import { B, effectOf, idsOf, LOCK, TestReplica, textsOf, vectorOf } from "./test_replica.ts";

function setUp(logged: readonly string[], { has = "", hasAllKeys = false, dropped = 0 } = {}) {
  const replica = new TestReplica();
  const parts = replica.resyncParts();
  replica.add(...logged);
  if (dropped > 0) replica.log.drop(dropped);
  replica.store.keys = ["x", "y"];
  const resync = new DatacenterResync(replica.with(() => parts), { has: vectorOf(has), datacenter: B }, hasAllKeys);
  /** Reads and takes a batch, and waits until the throttle allows the next. */
  function next(): CopiedPart {
    resync.read();
    const { part } = resync;
    assert(part !== undefined);
    resync.part = undefined;
    replica.advance(5);
    return part;
  }
  return { replica, resync, next };
}
const summaryOf = ({ copies, isChanged, isLast }: CopiedPart) => [textsOf(copies), isChanged, isLast];

Deno.test("DatacenterResync sends the keys that were changed or settled here since the other side's version", () => {
  const logged = ["A1 SET old", "A1 SET a", "B1 SET theirs", "A1 SNAPSHOT s A1:1", `A1 SET ${LOCK}`];
  const { resync, next } = setUp(logged, { has: "A1:1" });
  assertEquals([resync.copiedKeys, resync.keysLeft], [0, undefined]);
  assertEquals(next(), {
    position: 5,
    copies: [effectOf("VALUE a"), effectOf("VALUE s")],
    overwrittenAt: [2, 0],
    isChanged: [true, false],
    version: idsOf("A1:5 B1:1"),
    isLast: true,
    hasAllKeys: false,
    timestamp: 6,
    claims: [Change.Logged, Change.None],
    needsSweep: false,
    parts: [],
  });
  assertEquals([resync.copiedKeys, resync.keysLeft], [2, 0]);
});

Deno.test("DatacenterResync asks for a repair instead of a sweep if keys may have been evicted here", () => {
  const { replica, next } = setUp(["A1 SET a", "B1 FLUSHALL", "A1 SET x"], { dropped: 2, has: "B1:1" });
  Object.assign(replica.node, { eviction: { mayBeEvicted: () => true, hasEvicted: true } });
  const parts = [next(), next(), next()];
  assertEquals(parts.map(summaryOf).slice(0, 2), [["VALUE x", [true], false], [
    "VALUE x; VALUE y",
    [true, undefined],
    false,
  ]]);
  assertEquals([parts[2]!.needsSweep, replica.node.repairs.length], [false, 1]);
});

Deno.test("DatacenterResync names the keys of its own lost entries", () => {
  const { next } = setUp(["A1 SET a", "B1 SET theirs", "A1 EXPIRED gone", "A1 SET b"], { dropped: 3 });
  const { copies, claims } = next();
  assertEquals([textsOf(copies), claims], ["VALUE a; VALUE b", [Change.Lost, Change.Logged]]);
});

Deno.test("DatacenterResync sends a key again only if it has changed since it was read", () => {
  const { replica, next } = setUp(Array.from({ length: 17 }, (_, i) => `A1 SET k${i}`));
  replica.add("A1 SET k0");
  assertEquals(next().isLast, false);
  replica.add("A1 SET k1", "A1 SET new", "B1 SET theirs");
  const last = next();
  assertEquals(summaryOf(last), ["VALUE k16; VALUE k1; VALUE new", [true, true, true], true]);
  assertEquals(last.claims, [Change.Logged, Change.Logged, Change.Logged]);
});

Deno.test("DatacenterResync of all keys sends deleted keys, a scan, and what any datacenter changed meanwhile", () => {
  const { replica, resync, next } = setUp(["A1 SET deleted"], { hasAllKeys: true });
  assertEquals(resync.keysLeft, undefined);
  assertEquals(summaryOf(next()), ["VALUE deleted", [true], false]);
  assertEquals(summaryOf(next()), ["VALUE x; VALUE y", [false, false], false]);
  replica.add("B1 SET x");
  const last = next();
  assertEquals([...summaryOf(last), last.hasAllKeys], ["VALUE x", [false], true, true]);
});

Deno.test("DatacenterResync scans after a flush, and asks for a sweep unless it had to scan twice", () => {
  for (const isFlushedAgain of [false, true]) {
    const { replica, next } = setUp(["A1 FLUSHDB 0", "A1 INCR b"]);
    assertEquals([next(), next()].map(({ copies }) => textsOf(copies)), ["VALUE b", "VALUE x; VALUE y"]);
    if (isFlushedAgain) replica.add("A1 FLUSHALL"), next();
    const { isLast, needsSweep } = next();
    assertEquals([isLast, needsSweep, replica.node.repairs.length], [true, !isFlushedAgain, Number(isFlushedAgain)]);
  }
});

Deno.test("DatacenterResync reads a long log in steps, and sends each key", () => {
  const names = Array.from({ length: 9000 }, (_, i) => `k${i % 7000}`);
  const { replica, resync } = setUp(names.map((name) => `A1 SET ${name}`), { dropped: 4000 });
  assertEquals(resync.keysLeft, undefined);
  const sent: string[] = [];
  for (let isLast = false; !isLast; resync.part = undefined, replica.advance(5)) {
    resync.read();
    sent.push(...resync.part?.copies.map(({ keys }) => keys[0]!) ?? []);
    isLast = resync.part?.isLast === true;
  }
  assertEquals([...new Set(sent)].sort(), names.slice(0, 7000).sort());
});

Deno.test("DatacenterResync.read() waits for the throttle, and until the last batch is taken", () => {
  const { replica, resync } = setUp(["A1 SET a"], { hasAllKeys: true });
  resync.read();
  resync.part = undefined;
  resync.read();
  assertEquals([resync.copiedKeys, replica.flushes], [1, 0]);
  replica.advance(5);
  assertEquals(replica.flushes, 1);
  resync.read();
  assertEquals(resync.copiedKeys, 3);
  replica.advance(5);
  replica.add("A1 SET b");
  resync.read();
  assertEquals(resync.copiedKeys, 3);
});

Deno.test("DatacenterResync.read() works again when the datastore is back", () => {
  const { replica, resync, next } = setUp(["A1 SET a"]);
  replica.datastore.setDown(true);
  resync.read();
  assertEquals(resync.part, undefined);
  replica.datastore.setDown(false);
  assertEquals(textsOf(next().copies), "VALUE a");
});

const endings: Record<string, (replica: TestReplica) => void> = {
  "its primary has stepped down": (replica) => replica.isPrimary = false,
  "another epoch has begun": (replica) => replica.elect("A2"),
};
for (const [name, end] of Object.entries(endings)) {
  Deno.test(`DatacenterResync discards values that arrive after ${name}`, () => {
    const { replica, resync } = setUp(["A1 SET a"]);
    replica.store.isSlow = true;
    resync.read();
    end(replica);
    replica.store.answer();
    assertEquals(resync.part, undefined);
  });
}
