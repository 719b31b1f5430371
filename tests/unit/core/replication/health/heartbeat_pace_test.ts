import { assertEquals } from "@std/assert";
import { HeartbeatPace } from "../../../../../core/replication/health/heartbeat_pace.ts";
import { Attention, type Pace } from "../../../../../core/replication/messages/messages.ts";
import { TIMINGS } from "./timings.ts";

const PEER_COUNT = 20;
const REST: Pace = { restMs: 2000, attention: Attention.None };
const ANSWER: Pace = { restMs: 0, attention: Attention.None };
const WATCH: Pace = { restMs: 0, attention: Attention.Watching };
const ALARM: Pace = { restMs: 0, attention: Attention.Alarm };

/** Peers 1 and 2 have announced rests at the time 0. */
function resting(): HeartbeatPace {
  const pace = new HeartbeatPace(TIMINGS);
  for (const peer of [1, 2]) pace.receive(peer, REST, 0);
  return pace;
}
const next = (pace: HeartbeatPace, now: number, isUrgent = false) => pace.next(1, PEER_COUNT, now, isUrgent);

Deno.test("HeartbeatPace rests only while neither node depends on the other", () => {
  const cases: [name: string, event: (pace: HeartbeatPace) => void, now: number, expected: Pace][] = [
    ["an unrelated peer", () => {}, 0, REST],
    ["a neighbor", (pace) => pace.neighbors = new Set([1]), 9000, WATCH],
    ["a watched peer", (pace) => pace.watch(1, 0), 2999, WATCH],
    ["a peer that is no longer watched", (pace) => pace.watch(1, 0), 3000, REST],
    ["another peer is watched", (pace) => pace.watch(2, 0), 0, REST],
    ["the peer watches this node", (pace) => pace.receive(1, WATCH, 0), 999, ANSWER],
    ["the peer no longer watches this node", (pace) => pace.receive(1, WATCH, 0), 1000, REST],
    ["the peer only answers", (pace) => pace.receive(1, ANSWER, 0), 0, REST],
    ["another peer watches this node", (pace) => pace.receive(2, WATCH, 0), 0, REST],
    ["another peer has raised an alarm", (pace) => pace.receive(2, ALARM, 0), 2999, WATCH],
    ["that alarm is over", (pace) => pace.receive(2, ALARM, 0), 3000, REST],
    ["a new connection", (pace) => pace.forget(1), 0, ANSWER],
  ];
  for (const [name, event, now, expected] of cases) {
    const pace = resting();
    event(pace);
    assertEquals(next(pace, now), expected, name);
  }
});

Deno.test("HeartbeatPace rests only with more than eight peers", () => {
  assertEquals([8, 9].map((count) => resting().next(1, count, 0, false)), [ANSWER, { ...REST, restMs: 900 }]);
});

Deno.test("HeartbeatPace rests toward another datacenter until it is needed, and waits out the rests from there", () => {
  const pace = resting();
  pace.neighbors = pace.remote = new Set([1]);
  assertEquals([0, 999].map((now) => pace.next(1, 2, now, false)), [{ ...REST, restMs: 1000 }, undefined]);
  pace.watch(1, 999);
  assertEquals([pace.next(1, 2, 999, false), pace.restsUntil(1)], [WATCH, REST.restMs]);
});

Deno.test("HeartbeatPace sends only urgent heartbeats during its rest", () => {
  const pace = resting();
  assertEquals([next(pace, 0), next(pace, 1999), next(pace, 2000)], [REST, undefined, REST]);
  assertEquals([next(pace, 2100, true), next(pace, 4000)], [REST, undefined]);
});

Deno.test("HeartbeatPace ends its rest for a peer that begins to watch it", () => {
  const pace = resting();
  next(pace, 0);
  assertEquals([REST, WATCH].map((received) => pace.receive(1, received, 100)), [false, true]);
  assertEquals(next(pace, 100), ANSWER);
  assertEquals(pace.receive(1, WATCH, 200), false);
  // The peer expects the usual interval now, so the next rest has to be announced.
  assertEquals(next(pace, 1200), REST);
});

Deno.test("HeartbeatPace excuses a peer's silence only while it doesn't watch the peer", () => {
  const cases: [name: string, event: (pace: HeartbeatPace) => void, restsUntil: number][] = [
    ["an announced rest", () => {}, 2000],
    ["a heartbeat at the full rate", (pace) => pace.receive(1, ANSWER, 500), 500],
    ["watched during the rest", (pace) => pace.watch(1, 500), 500],
    ["watched after the rest", (pace) => pace.watch(1, 2500), 2000],
    ["an alarm during the rest", (pace) => pace.receive(2, ALARM, 500), 500],
    ["an alarm after the rest", (pace) => pace.receive(2, ALARM, 2500), 2000],
    ["a rest of a watched peer", (pace) => (pace.watch(1, 100), pace.receive(1, REST, 500)), 500],
    ["a new connection", (pace) => pace.forget(1), -Infinity],
  ];
  for (const [name, event, restsUntil] of cases) {
    const pace = resting();
    event(pace);
    assertEquals(pace.restsUntil(1), restsUntil, name);
  }
  assertEquals(resting().restsUntil(3), -Infinity);
});

Deno.test("HeartbeatPace raises one brief alarm for peers that go down together", () => {
  const pace = resting();
  const tick = (now: number, ...down: number[]) => {
    pace.findLosses([1, 2, 3], (peer) => down.includes(peer), now);
    return next(pace, now, true);
  };
  assertEquals([tick(0), tick(100, 2), tick(200, 2), tick(300, 2)], [REST, ALARM, ALARM, WATCH]);
  assertEquals([tick(400, 2, 3), tick(3199, 2, 3), tick(3200, 2, 3)], [WATCH, WATCH, REST]);
  assertEquals([tick(3300, 2), tick(3400, 2, 3)], [REST, ALARM]);
});
