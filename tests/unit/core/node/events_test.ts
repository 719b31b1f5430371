import { assertEquals } from "@std/assert";
import { eventsBetween, type NodeEvent, NodeEvents, type NodeSnapshot } from "../../../../core/node/events.ts";
import type { NodeState } from "../../../../core/contracts/node_state.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";

const snapshot = (version: number, states: Record<string, NodeState>, missedWrites = 0): NodeSnapshot => ({
  version,
  states: new Map(Object.entries(states)),
  missedWrites,
});

Deno.test("eventsBetween() is empty if nothing changed", () => {
  const same = snapshot(3, { a: "NORMAL", b: "DOWN" }, 7);
  assertEquals(eventsBetween(same, snapshot(3, { a: "NORMAL", b: "DOWN" }, 7)), []);
});

Deno.test("eventsBetween() has the ring first, then states, then missed writes", () => {
  const before = snapshot(1, { a: "NORMAL", b: "NORMAL", gone: "DOWN" }, 2);
  const after = snapshot(2, { a: "STANDBY", b: "NORMAL", joined: "NORMAL", late: "JOINING" }, 5);
  assertEquals(eventsBetween(before, after), [
    { type: "ring", version: 2, nodes: ["a", "b", "joined", "late"] },
    { type: "state", node: "a", state: "STANDBY", before: "NORMAL" },
    { type: "state", node: "late", state: "JOINING", before: "NORMAL" },
    { type: "missed_writes", count: 3 },
  ]);
});

Deno.test("eventsBetween() ignores a counter that was reset", () => {
  assertEquals(eventsBetween(snapshot(1, {}, 9), snapshot(1, {}, 1)), []);
});

Deno.test("NodeEvents.poll() takes no snapshot without listeners, and compares with that of the subscription", () => {
  const events = new NodeEvents(new RecordingLogger());
  events.poll(() => {
    throw new Error("there is no listener");
  });
  const received: NodeEvent[] = [];
  const end = events.subscribe((event) => received.push(event), snapshot(1, { a: "NORMAL" }));
  events.poll(() => snapshot(1, { a: "DOWN" }));
  events.poll(() => snapshot(1, { a: "DOWN" }));
  assertEquals(received, [{ type: "state", node: "a", state: "DOWN", before: "NORMAL" }]);
  end();
  events.poll(() => {
    throw new Error("no listener is left");
  });
});

Deno.test("NodeEvents.poll() logs the error of a listener and calls the others", () => {
  const logger = new RecordingLogger();
  const events = new NodeEvents(logger);
  const now = snapshot(1, {});
  events.subscribe(() => {
    throw new Error("broken");
  }, now);
  let calls = 0;
  events.subscribe(() => calls++, now);
  events.poll(() => snapshot(1, {}, 1));
  assertEquals(calls, 1);
  assertEquals(logger.lines.filter((line) => line.includes("broken")).length, 1);
});
