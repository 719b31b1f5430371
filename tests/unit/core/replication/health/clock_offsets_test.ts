import { assertEquals } from "@std/assert";
import { ClockOffsets } from "../../../../../core/replication/health/clock_offsets.ts";

const WALL = 1_000_000;

function setUp() {
  const changes: [peer: number, offsetMs: number, isFar: boolean][] = [];
  const offsets = new ClockOffsets((...change) => changes.push(change));
  /** A heartbeat arrives whose time is `laterMs` after this node's. */
  const receive = (peer: number, laterMs: number, receiverAheadMs = 0) =>
    offsets.receive(peer, { wall: WALL + laterMs, receiverAheadMs }, WALL);
  return { offsets, changes, receive };
}

Deno.test("ClockOffsets counts only an offset that no delay can explain", () => {
  const cases: [name: string, laterMs: number, receiverAheadMs: number, offsetMs: number, isFar: boolean][] = [
    ["equal clocks", 0, 0, 0, false],
    ["a slow heartbeat", -5_000, 0, 0, false],
    ["ahead, at the limit", 500, 0, 500, false],
    ["ahead, above the limit", 501, 0, 501, true],
    ["behind, by the peer's measurement", -700, 600, -600, true],
    ["ahead, with an outdated measurement of the peer", 100, 600, 100, false],
  ];
  for (const [name, laterMs, receiverAheadMs, offsetMs, isFar] of cases) {
    const { offsets, changes, receive } = setUp();
    receive(1, laterMs, receiverAheadMs);
    assertEquals([offsets.isFar(1), offsets.maxOffset([1])], [isFar, Math.abs(offsetMs)], name);
    assertEquals(changes, isFar ? [[1, offsetMs, true]] : [], name);
  }
});

Deno.test("ClockOffsets keeps a clock far until its offset has fallen to half of the limit", () => {
  const { changes, receive } = setUp();
  for (const ms of [600, 700, 251, 250, 400]) receive(1, ms);
  assertEquals(changes, [[1, 600, true], [1, 250, false]]);
});

Deno.test("ClockOffsets tells each peer how far it is ahead", () => {
  const { offsets, receive } = setUp();
  receive(1, 300);
  receive(2, -300, 200);
  assertEquals(offsets.readingFor(1, 7), { wall: 7, receiverAheadMs: 300 });
  assertEquals([2, 3].map((peer) => offsets.readingFor(peer, 7).receiverAheadMs), [0, 0]);
  assertEquals([[1, 2, 3], [2], [3]].map((peers) => offsets.maxOffset(peers)), [300, 200, 0]);
  assertEquals(offsets.isFar(3), false);
});
