import { assertEquals, assertStrictEquals } from "@std/assert";
import type { MemoryStatus } from "../../../../../../core/replication/messages/messages.ts";
import { RoleKind } from "../../../../../../core/replication/replica/base/role.ts";
import { ShardMemory } from "../../../../../../core/replication/replica/eviction/shard_memory.ts";
import { SLICE_MS } from "../../../../../../core/system/slices.ts";
import { FakeMemory, FakeRange, FakeReplica, KEY_BYTES } from "./fakes.ts";

/** A shard with a quarter of its node's keys. The node uses 1000 bytes of memory for 5000 bytes of data. */
function setUp(kind: RoleKind = RoleKind.Follower) {
  const [replica, range, memory] = [new FakeReplica(), new FakeRange(), new FakeMemory()];
  replica.role.kind = kind;
  const shard = new ShardMemory(replica, range, memory);
  /** A sample arrives that the primary took at `end`. That is also its key count, which identifies it. */
  const receive = (end: number) => shard.onSample({ type: "sample", end, keys: [], keyCount: end });
  /** Acts as the keeper after `ms`. Returns the sample's key count. */
  const find = (ms = 0) => {
    replica.clock.advance(ms);
    const sample = shard.findSample();
    shard.ask(0, 0);
    return sample?.keyCount;
  };
  return { replica, range, memory, shard, receive, find };
}
type Test = ReturnType<typeof setUp>;
const limitOf = (evictsAt: number): MemoryStatus => ({ evictsAt, shardBytes: evictsAt / 2, overflowBytes: 0 });
const fullBy = (overflowBytes: number): MemoryStatus => ({ evictsAt: 0, shardBytes: 0, overflowBytes });

Deno.test("ShardMemory sends its status when it changes", () => {
  const { replica, range, shard } = setUp();
  const report = (evictsAt: number, overflowBytes: number) => {
    shard.report(evictsAt, overflowBytes);
    return [replica.statusCount, shard.status];
  };
  assertEquals(report(0, 0), [0, undefined]);
  assertEquals(report(400, 0), [1, { evictsAt: 400, shardBytes: 100, overflowBytes: 0 }]);
  assertEquals(report(400, 0)[0], 1);
  range.share = 1 / 2;
  assertEquals(report(400, 0), [2, limitOf(400)]);
  assertEquals([report(0, 7), report(0, 8), report(0, 0)], [[3, fullBy(7)], [4, fullBy(8)], [5, undefined]]);
});

Deno.test("ShardMemory limits its node for peers that can't ask for evictions", () => {
  const whole = ({ range }: Test) => range.isWhole = true;
  const down = ({ replica }: Test) => replica.down.add(1);
  const use = (test: Test, bytes: number) => (test.memory.usedBytes = bytes, test.shard.tick());
  const cases: [name: string, event: (test: Test) => void, limit: number][] = [
    ["several shards: the peer asks", () => {}, Infinity],
    ["one shard: the peer's limit", whole, 2000],
    ["one shard: the lowest limit", (t) => (whole(t), t.shard.onStatus(2, limitOf(1500))), 1500],
    ["a peer that evicts nothing", (t) => (whole(t), t.shard.onStatus(2, fullBy(1))), 2000],
    ["a node that is no replica", (t) => (whole(t), t.shard.onStatus(9, limitOf(10))), 2000],
    ["a peer that is down: as much as would fill it", down, 4000],
    ["this node held more while the peer was up", (t) => (use(t, 4500), down(t), use(t, 4800)), 4500],
    ["a new limit of this node", (t) => (down(t), t.memory.limitBytes++), Infinity],
  ];
  for (const [name, event, limit] of cases) {
    const test = setUp();
    test.shard.onStatus(1, limitOf(2000));
    event(test);
    test.shard.tick();
    assertEquals(test.shard.peerLimit, limit, name);
  }
});

Deno.test("ShardMemory refuses growth until the data has shrunk by a full peer's overflow", () => {
  const cases: [name: string, event: (test: Test) => void, ceiling: number][] = [
    ["a full peer", () => {}, 4700],
    ["a fuller peer", ({ shard }) => shard.onStatus(2, fullBy(400)), 4600],
    ["it reports room", ({ shard }) => shard.onStatus(1, limitOf(2000)), Infinity],
    ["it has no limit any more", ({ shard }) => shard.onStatus(1, undefined), Infinity],
    ["it is down", (t) => (t.replica.down.add(1), t.shard.tick()), Infinity],
    ["the limit has changed", (t) => (t.memory.limitBytes++, t.shard.tick()), Infinity],
    ["it stays full after that", (t) => (t.memory.limitBytes++, t.shard.onStatus(1, fullBy(50)), t.shard.tick()), 4950],
  ];
  for (const [name, event, ceiling] of cases) {
    const test = setUp();
    test.shard.onStatus(1, fullBy(300));
    event(test);
    assertEquals(test.range.ceiling, ceiling, name);
  }
});

Deno.test("ShardMemory uses the latest sample whose position it has reached", () => {
  const { replica, receive, find } = setUp();
  assertEquals(find(), undefined);
  for (const end of [11, 12, 13]) receive(end);
  assertEquals([replica.flushCount, find()], [3, undefined]);
  replica.log.end = 12;
  assertEquals([find(), find()], [12, 12]);
  replica.log.end = 13;
  assertEquals(find(), 13);
});

Deno.test("ShardMemory keeps the oldest early samples and the newest one", () => {
  const { replica, receive, find } = setUp();
  find();
  for (let end = 11; end <= 40; end++) receive(end);
  assertEquals([11, 39, 40].map((end) => (replica.log.end = end, find())), [11, 25, 40]);
});

Deno.test("ShardMemory drops its samples when it hasn't asked for a while", () => {
  const { replica, receive, find } = setUp();
  find();
  for (const end of [10, 11]) receive(end);
  assertEquals(find(1000), 10);
  replica.log.end = 11;
  assertEquals(find(1001), undefined);
});

Deno.test("ShardMemory leaves eviction to the other shards if its primary is silent for two timeouts", () => {
  const { receive, find } = setUp();
  assertEquals([find(), find(1000), find(1000), find(100)], [undefined, undefined, undefined, 0]);
  receive(10);
  assertEquals([find(), find(1000), find(1000), find(100)], [10, 10, 10, 0]);
});

Deno.test("ShardMemory uses its own sample as the primary, and for a while after that", () => {
  const { replica, shard, find } = setUp(RoleKind.Primary);
  assertStrictEquals(shard.findSample(), shard.evictor.sample);
  find();
  replica.role.kind = RoleKind.Follower;
  assertEquals(find(500), 64);
});

Deno.test("ShardMemory asks the primary that it follows", () => {
  const cases: [name: string, event: (replica: FakeReplica) => void, isSent: boolean][] = [
    ["a follower", () => {}, true],
    ["no live primary", ({ known }) => known.live = undefined, false],
    ["still joining", ({ role }) => role.kind = RoleKind.Joining, false],
    ["a frozen log", ({ coordinator }) => coordinator.isFrozen = true, false],
  ];
  for (const [name, event, isSent] of cases) {
    const { replica, shard } = setUp();
    event(replica);
    shard.ask(300, 5);
    assertEquals(
      replica.sent,
      isSent ? [[1, { type: "evict", epoch: 1, after: 10, bytes: 300, rankMax: 5 }]] : [],
      name,
    );
  }
});

Deno.test("ShardMemory asks for a mere sample at most twice per heartbeat interval", () => {
  const { replica, shard } = setUp();
  const requests: [afterMs: number, bytes: number][] = [[0, 0], [49, 0], [1, 0], [0, 300]];
  const counts = requests.map(([afterMs, bytes]) => {
    replica.clock.advance(afterMs);
    shard.ask(bytes, 5);
    return replica.sent.length;
  });
  assertEquals(counts, [1, 1, 2, 3]);
});

Deno.test("ShardMemory asks its own evictor as the primary, which keeps pace with writes since the heartbeat", () => {
  const { replica, range, shard } = setUp(RoleKind.Primary);
  range.onEvict = () => replica.clock.spend(SLICE_MS);
  shard.tick();
  replica.log.end += 2;
  shard.ask(4 * KEY_BYTES, 5);
  shard.evictor.flush();
  assertEquals([range.evictedBytes, replica.sent], [4 * KEY_BYTES, []]);
});
