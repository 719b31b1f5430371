import { assertEquals } from "@std/assert";
import { RoleKind } from "../../../../../../core/replication/replica/base/role.ts";
import { Evictor, type EvictRequest } from "../../../../../../core/replication/replica/eviction/evictor.ts";
import { SLICE_MS } from "../../../../../../core/system/slices.ts";
import { FakeRange, FakeReplica, KEY_BYTES } from "./fakes.ts";

function setUp() {
  const [replica, range] = [new FakeReplica(), new FakeRange()];
  const evictor = new Evictor(replica, range);
  /** Returns the number of keys that are evicted. */
  const flush = () => {
    const before = range.evictedBytes;
    evictor.flush();
    return (range.evictedBytes - before) / KEY_BYTES;
  };
  /** By default, the sender has applied the whole log. */
  const request = (from: number, keys: number, changes: Partial<EvictRequest> = {}) => {
    const { end, epoch: { epoch } } = replica.log;
    evictor.request(from, { type: "evict", epoch, after: end, bytes: keys * KEY_BYTES, rankMax: 5, ...changes });
  };
  const ask = (...args: Parameters<typeof request>) => (request(...args), flush());
  return { replica, range, evictor, flush, request, ask };
}

Deno.test("Evictor logs the evictions that a replica requests", () => {
  const { replica, request, flush } = setUp();
  request(1, 3);
  assertEquals([replica.flushCount, flush(), replica.log.end], [1, 3, 13]);
  assertEquals([flush(), replica.clock.timerCount], [0, 0]);
});

Deno.test("Evictor counts the evictions that the sender of a request hasn't applied", () => {
  const cases: [name: string, from: number, keys: number, changes: Partial<EvictRequest>, evicted: number][] = [
    ["a repeated request", 1, 3, { after: 10 }, 0],
    ["the same request of another replica", 2, 3, { after: 10 }, 0],
    ["a larger request", 2, 5, { after: 10 }, 2],
    ["the sender has applied one eviction", 1, 3, { after: 11 }, 1],
    ["the sender has applied all", 1, 3, { after: 13 }, 3],
    ["the sender is in another epoch", 1, 9, { epoch: 0 }, 0],
    ["no key is cold enough", 1, 3, { rankMax: 4 }, 0],
  ];
  for (const [name, from, keys, changes, evicted] of cases) {
    const { ask } = setUp();
    ask(1, 3);
    assertEquals(ask(from, keys, changes), evicted, name);
  }
});

Deno.test("Evictor counts the evictions of commands, too", () => {
  const { replica, range, flush, ask } = setUp();
  range.evictedBytes += 2 * KEY_BYTES;
  replica.log.end = 11;
  flush();
  replica.log.end = 20;
  assertEquals(ask(1, 3, { after: 10 }), 1);
  assertEquals(ask(1, 3, { after: 15 }), 2);
});

Deno.test("Evictor ignores a replica that lacks entries of earlier primaries", () => {
  const { replica, ask } = setUp();
  ask(1, 3);
  replica.log.end = 20;
  replica.log.epoch = { epoch: 2, start: 20, isDegraded: false };
  assertEquals([ask(1, 2, { after: 19 }), ask(1, 2, { after: 20 })], [0, 2]);
});

Deno.test("Evictor forgets details of old evictions, and then evicts too little rather than too much", () => {
  const { ask } = setUp();
  ask(1, 1100);
  assertEquals([ask(2, 1100, { after: 11 }), ask(2, 1100, { after: 12 })], [0, 2]);
});

Deno.test("Evictor drops requests while it may not evict", () => {
  const { replica, ask, flush } = setUp();
  replica.primary.mayEvict = false;
  assertEquals(ask(1, 3), 0);
  replica.primary.mayEvict = true;
  assertEquals(flush(), 0);
  replica.role.kind = RoleKind.Follower;
  assertEquals([ask(1, 3), replica.sent], [0, []]);
});

Deno.test("Evictor spreads a large request over slices, while it is the primary", () => {
  const { replica, range, ask, flush } = setUp();
  const { clock } = replica;
  range.onEvict = () => clock.spend(SLICE_MS);
  assertEquals([ask(1, 9), flush(), clock.timerCount], [1, 0, 1]);
  clock.advance(SLICE_MS);
  assertEquals([replica.flushCount, flush(), clock.timerCount], [2, 1, 1]);
  replica.role.kind = RoleKind.Follower;
  clock.advance(SLICE_MS);
  assertEquals(replica.flushCount, 2);
});

Deno.test("Evictor evicts twice the size of recent writes without yielding", () => {
  const { replica, range, evictor, ask, flush } = setUp();
  range.onEvict = () => replica.clock.spend(SLICE_MS);
  evictor.tick();
  replica.log.end += 3;
  assertEquals(flush(), 0);
  // The slice adds one key, and the next slice isn't due.
  assertEquals([ask(1, 99), flush()], [7, 0]);
  replica.log.end += 2;
  assertEquals(flush(), 5);
});

Deno.test("Evictor sends each sample once to each peer that asks", () => {
  const { replica, range, ask } = setUp();
  for (const from of [0, 1, 1, 2]) ask(from, 0);
  const message = { type: "sample", end: 10, ...range.sample() } as const;
  assertEquals(replica.sent.splice(0), [[1, message], [2, message]]);
  ask(1, 3);
  assertEquals(replica.sent, [[1, { ...message, end: 13 }]]);
});

Deno.test("Evictor renews its sample when it is outdated", () => {
  type Event = (test: ReturnType<typeof setUp>) => void;
  const cases: [name: string, event: Event, isRenewed: boolean][] = [
    ["less than a heartbeat interval", ({ replica }) => replica.clock.advance(99), false],
    ["a heartbeat interval", ({ replica }) => replica.clock.advance(100), true],
    ["1/32 of the range is evicted", ({ ask }) => ask(0, 2), false],
    ["more is evicted", ({ ask }) => ask(0, 3), true],
    ["the coldest keys are used up", ({ ask }) => (ask(0, 1), ask(0, 1, { rankMax: 4 })), true],
    ["no cold key is found, but none was evicted", ({ ask }) => ask(0, 1, { rankMax: 4 }), false],
  ];
  for (const [name, event, isRenewed] of cases) {
    const test = setUp();
    test.ask(0, 5);
    const { sample } = test.evictor;
    event(test);
    assertEquals(test.evictor.sample !== sample, isRenewed, name);
  }
});
