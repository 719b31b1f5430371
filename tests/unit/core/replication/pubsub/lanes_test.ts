import { assertEquals } from "@std/assert";
import type { Cause } from "../../../../../core/replication/messages/packets.ts";
import { Lane, Lanes } from "../../../../../core/replication/pubsub/lanes.ts";
import { logCause, OLD, PROCESS, streamCause } from "./fake_node.ts";

/** A step is named by a number. Once it has run, the causes with that source count as delivered. */
function create(known: readonly Cause[] = []) {
  const ran: number[] = [];
  const lanes = new Lanes(PROCESS, ({ source }) => ran.includes(source));
  lanes.start(known);
  const add = (lane: Lane, name: number, ...causes: number[]) =>
    lanes.add(lane, { causes: causes.map(after), bytes: 10, run: () => ran.push(name) });
  return { lanes, ran, add };
}
const after = (source: number) => logCause(source, OLD, 1);

Deno.test("Lanes.isMissing() holds for the undelivered causes that this node's subscribers need", () => {
  const { lanes, ran } = create([logCause(1, OLD, 5), streamCause(2, PROCESS + 1, 9)]);
  ran.push(3);
  const cases: [string, Cause, boolean][] = [
    ["from before the subscriptions", logCause(1, OLD, 5), false],
    ["after them", logCause(1, OLD, 6), true],
    ["of a new source", after(4), true],
    ["delivered", after(3), false],
    ["in a stream to this node", streamCause(2, PROCESS, 1), true],
    ["in a stream to another node", streamCause(2, PROCESS + 1, 10), false],
  ];
  for (const [name, cause, isMissing] of cases) assertEquals(lanes.isMissing(cause), isMissing, name);
  assertEquals([lanes.excusedOf(1), lanes.excusedOf(2)], [logCause(1, OLD, 5), undefined]);
});

Deno.test("Lanes runs each step after its causes and after the earlier steps of its lane", () => {
  const { lanes, ran, add } = create();
  const [a, b] = [new Lane(), new Lane()];
  add(a, 3, 2);
  add(a, 4);
  add(b, 2, 1);
  lanes.advance();
  assertEquals([ran, lanes.bytes], [[], 30]);
  add(new Lane(), 1);
  lanes.advance();
  assertEquals([ran, lanes.bytes, lanes.tick([])], [[1, 2, 3, 4], 0, 0]);
});

Deno.test("Lanes.advance() finishes a step before the next, even if the step calls it", () => {
  const { lanes, ran, add } = create();
  const lane = new Lane();
  const run = () => {
    lanes.advance();
    ran.push(2);
  };
  lanes.add(lane, { causes: [after(1)], bytes: 0, run });
  add(lane, 3);
  ran.push(1);
  lanes.advance();
  assertEquals(ran, [1, 2, 3]);
});

Deno.test("Lanes.tick() returns the longest wait for a cause that is still missing", () => {
  const { lanes, ran, add } = create();
  add(new Lane(), 9, 1);
  assertEquals([lanes.tick([]), lanes.tick([after(2)]), lanes.tick([])], [50, 100, 150]);
  ran.push(1);
  assertEquals(lanes.tick([]), 150);
  ran.push(2);
  assertEquals(lanes.tick([after(2)]), 0);
});

Deno.test("Lanes.stop() runs the waiting steps, and forgets how long they have waited", () => {
  const { lanes, ran, add } = create();
  add(new Lane(), 2, 1);
  lanes.tick([]);
  lanes.stop();
  add(new Lane(), 3, 1);
  assertEquals(ran, [2, 3]);
  lanes.start([]);
  assertEquals(lanes.tick([]), 0);
});
