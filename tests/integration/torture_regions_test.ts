/** Clients in three regions share keys while regions fail. */
import { assertEquals } from "@std/assert";
import { staticHomesLayout } from "../../conf/tools/torture/datacenters_layout.ts";
import type { Fault } from "../../conf/tools/torture/fault.ts";
import { homesLayout, stretchedLayout } from "../../conf/tools/torture/region_layouts.ts";
import { assertSurvives } from "../support/torture.ts";

const move = (prefix: string, datacenter: string): Fault => ({ kind: "move", nodes: [], prefix, datacenter });

Deno.test("Torture finds keys with a home linearizable through cuts, failovers, growth and moves", async () => {
  const [eu, us, ap] = [[0, 1, 2], [3, 4, 5], [6]];
  const { nodes, copies } = await assertSurvives(
    homesLayout,
    [{ kind: "cut", from: eu, to: [...us, ...ap], isOneWay: false }, { kind: "join", nodes: [7] }],
    [{ kind: "freeze", nodes: [3] }, { kind: "kill", nodes: [0], deletesData: false }],
    [move("register:", "us"), move("lock:", "ap"), move("tx:", "eu"), move("jobs:", "us"), move("session", "eu")],
  );
  assertEquals([nodes, copies], [8, 7]);
});

Deno.test("Torture finds keys with a home linearizable in two static datacenters", async () => {
  const [dc1, dc2] = [[0, 1, 2], [3, 4, 5]];
  const { nodes, copies } = await assertSurvives(
    staticHomesLayout,
    [{ kind: "cut", from: dc1, to: dc2, isOneWay: false }, { kind: "kill", nodes: dc1, deletesData: false }],
    [{ kind: "freeze", nodes: [3] }, { kind: "kill", nodes: [4], deletesData: true }],
    [move("register:", "dc2"), move("lock:", "dc1"), move("tx:", "dc2"), move("jobs:", "dc1")],
  );
  assertEquals([nodes, copies], [6, 6]);
});

Deno.test("Torture finds every write in a stretched cluster after each region has failed", async () => {
  const { nodes, copies } = await assertSurvives(stretchedLayout, [
    { kind: "kill", nodes: [0], deletesData: true },
    { kind: "cut", from: [1], to: [0, 2], isOneWay: false },
    { kind: "freeze", nodes: [2] },
  ]);
  assertEquals([nodes, copies], [3, 3]);
});
