import { assert, assertEquals } from "@std/assert";
import { NO_STAMP } from "../../../../../../core/replication/log/key_times.ts";
import { Claim } from "../../../../../../core/replication/replica/datacenters/claims.ts";
import {
  type CopiedPart,
  DatacenterResync,
} from "../../../../../../core/replication/replica/datacenters/datacenter_resync.ts";
import { effectOf, idsOf, LOCK, TestReplica, textsOf, vectorOf } from "./test_replica.ts";

function setUp(logged: readonly string[], { has = "", hasAllKeys = false, dropped = 0 } = {}) {
  const replica = new TestReplica();
  const parts = replica.resyncParts();
  replica.add(...logged);
  if (dropped > 0) replica.log.drop(dropped);
  replica.store.keys = ["x", "y"];
  const resync = new DatacenterResync(replica.with(() => parts), vectorOf(has), hasAllKeys);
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
  assertEquals([resync.copiedKeys, resync.keysLeft], [0, 2]);
  assertEquals(next(), {
    position: 5,
    copies: [effectOf("VALUE a"), effectOf("VALUE s")],
    overwrittenAt: [2, 0],
    isChanged: [true, false],
    version: idsOf("A1:5 B1:1"),
    isLast: true,
    hasAllKeys: false,
    timestamp: 6,
    claims: [Claim.Logged, Claim.None],
    times: [{ ...idsOf("A1:2")[0]!, timestamp: 2, bound: 0, changedAt: 2 }, { ...NO_STAMP, bound: 0, changedAt: 0 }],
    flushes: [],
  });
  assertEquals([resync.copiedKeys, resync.keysLeft], [2, 0]);
});

Deno.test("DatacenterResync sends the absence of an evicted key only if the other side's value is outdated", () => {
  const { replica, next } = setUp(["A1 SET a", "A1 SNAPSHOT s A1:1"]);
  Object.assign(replica.node, { eviction: { mayBeEvicted: () => true } });
  assertEquals(next().copies, [effectOf("VALUE a")]);
});

Deno.test("DatacenterResync makes the highest claim to keys whose changes were dropped", () => {
  const { next } = setUp(["A1 SET a", "A1 SNAPSHOT s A1:1"], { dropped: 2 });
  assertEquals(next().claims, [Claim.Lost, Claim.None]);
});

Deno.test("DatacenterResync sends a key again only if it has changed since it was read", () => {
  const { replica, next } = setUp(Array.from({ length: 17 }, (_, i) => `A1 SET k${i}`));
  replica.add("A1 SET k0");
  assertEquals(next().isLast, false);
  replica.add("A1 SET k1", "A1 SET new", "B1 SET theirs");
  const last = next();
  assertEquals(summaryOf(last), ["VALUE k16; VALUE k1; VALUE new", [true, true, true], true]);
  assertEquals(last.claims, [Claim.Logged, Claim.Logged, Claim.Logged]);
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

Deno.test("DatacenterResync sends a flush in place of a scan", () => {
  const { next } = setUp(["A1 SET a", "A1 FLUSHDB 0", "A1 INCR b"], { dropped: 2 });
  const part = next();
  assertEquals(summaryOf(part), ["VALUE a; VALUE b", [true, true], true]);
  assertEquals(part.flushes, [{ ...idsOf("A1:2")[0]!, timestamp: 2, database: 0 }]);
  assertEquals(part.times!.map(({ timestamp }) => timestamp), [2, 2]);
});

Deno.test("DatacenterResync reads a long log in steps, and sends each key once", () => {
  const names = Array.from({ length: 9000 }, (_, i) => `k${i % 7000}`);
  const { replica, resync } = setUp(names.map((name) => `A1 SET ${name}`), { dropped: 4000 });
  assertEquals(resync.keysLeft, undefined);
  const sent: string[] = [];
  for (let isLast = false; !isLast; resync.part = undefined, replica.advance(5)) {
    resync.read();
    sent.push(...resync.part?.copies.map(({ keys }) => keys[0]!) ?? []);
    isLast = resync.part?.isLast === true;
  }
  assertEquals(sent.sort(), names.slice(0, 7000).sort());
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
