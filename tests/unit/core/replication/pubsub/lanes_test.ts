import { assertEquals } from "@std/assert";
import type { Dependency } from "../../../../../core/replication/messages/packets.ts";
import { Lane, Lanes } from "../../../../../core/replication/pubsub/lanes.ts";
import { logDependency, OLD, outboxDependency, PROCESS } from "./fake_node.ts";

/** A step is named by a number. Once it has run, the dependencies with that source count as delivered. */
function create(known: readonly Dependency[] = []) {
  const ran: number[] = [];
  const lanes = new Lanes(PROCESS, ({ source }) => ran.includes(source));
  lanes.start(known);
  const add = (lane: Lane, name: number, ...dependencies: number[]) =>
    lanes.add(lane, { dependencies: dependencies.map(after), bytes: 10, run: () => ran.push(name) });
  return { lanes, ran, add };
}
const after = (source: number) => logDependency(source, OLD, 1);

Deno.test("Lanes.isMissing() holds for the undelivered dependencies that this node's subscribers need", () => {
  const { lanes, ran } = create([logDependency(1, OLD, 5), outboxDependency(2, PROCESS + 1, 9)]);
  ran.push(3);
  const cases: [string, Dependency, boolean][] = [
    ["from before the subscriptions", logDependency(1, OLD, 5), false],
    ["after them", logDependency(1, OLD, 6), true],
    ["of a new source", after(4), true],
    ["delivered", after(3), false],
    ["in an outbox to this node", outboxDependency(2, PROCESS, 1), true],
    ["in an outbox to another node", outboxDependency(2, PROCESS + 1, 10), false],
  ];
  for (const [name, dependency, isMissing] of cases) assertEquals(lanes.isMissing(dependency), isMissing, name);
  assertEquals([lanes.excusedOf(1, 0), lanes.excusedOf(2, 0)], [logDependency(1, OLD, 5), undefined]);
});

Deno.test("Lanes runs each step after its dependencies and after the earlier steps of its lane", () => {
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
  lanes.add(lane, { dependencies: [after(1)], bytes: 0, run });
  add(lane, 3);
  ran.push(1);
  lanes.advance();
  assertEquals(ran, [1, 2, 3]);
});

Deno.test("Lanes.tick() returns the longest wait for a dependency that is still missing", () => {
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
