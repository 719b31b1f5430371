import { assertEquals } from "@std/assert";
import { planCluster } from "../../../../../conf/cluster/plan.ts";
import { EventLog } from "../../../../../conf/tools/demo/event_log.ts";
import { nameOf } from "../../../../../conf/tools/demo/names.ts";
import { demoRequest } from "../../../../../conf/tools/demo/ports.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

function setUp(layout: { name: string; racks: number; nodes: number }[]) {
  const plans = planCluster(demoRequest(layout, 8102)).map((plan) => ({ ...plan, path: "" }));
  return plans.map((plan) => ({ plan, name: nameOf(plan, plans), hasEnded: false }));
}

Deno.test("EventLog prints an event of all nodes once, and nothing that follows from the end of a process", () => {
  const nodes = setUp([{ name: "dc1", racks: 3, nodes: 1 }]);
  const [first, second, third] = nodes;
  const clock = new SimClock();
  const lines: string[] = [];
  const log = new EventLog(nodes, (line) => lines.push(line), clock);
  const time = "[2026-12-17 10:00:00.000]";
  for (const node of [first!, third!]) log.add(node, `${time} warn: peer 127.0.0.1:8111 is unreachable: closed`);
  second!.hasEnded = true;
  clock.advance(1_000);
  assertEquals(lines, []);
  for (const node of [first!, third!]) log.add(node, `${time} notice: node 127.0.0.1:8111 restarted`);
  log.add(third!, "a line without a time");
  clock.advance(1_000);
  assertEquals(lines, ["rack3: a line without a time", "rack1: node rack2 restarted"]);
});

Deno.test("nameOf() leaves out what all nodes have in common", () => {
  const namesOf = (...layout: [string, number, number][]) =>
    setUp(layout.map(([name, racks, nodes]) => ({ name, racks, nodes }))).map(({ name }) => name);
  assertEquals(namesOf(["dc1", 2, 1]), ["rack1", "rack2"]);
  assertEquals(namesOf(["dc1", 1, 2]), ["rack1 node1", "rack1 node2"]);
  assertEquals(namesOf(["a", 1, 1], ["b", 1, 1]), ["a rack1", "b rack1"]);
});
