import { assert, assertEquals } from "@std/assert";
import { describeFault } from "../../../../../conf/tools/torture/describe_fault.ts";
import { destroysData, victimsOf } from "../../../../../conf/tools/torture/fault.ts";
import type { Layout } from "../../../../../conf/tools/torture/layout.ts";
import { homesLayout, stretchedLayout } from "../../../../../conf/tools/torture/region_layouts.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";

const optionsWith = (nodesPerRack: number) => ({ level: Consistency.Quorum, nodesPerRack });
const plan = (layout: Layout, seed: number) =>
  layout.planFaults({ random: new SeededRandom(seed), durationMs: 600_000, canFreeze: true }).flat()
    .map(({ fault }) => fault);

Deno.test("homesLayout() always moves a prefix to another datacenter, and destroys no datacenter's only copy", () => {
  for (let seed = 0; seed < 20; seed++) {
    const layout = homesLayout(optionsWith(1 + seed % 2));
    const homes = new Map(layout.homes!.map((prefix, index) => [prefix, ["eu", "us", "ap"][index % 3]]));
    const faults = plan(layout, seed);
    for (const fault of faults) {
      assert(!destroysData(fault) || victimsOf(fault).every((node) => layout.nodes[node]!.datacenter !== "ap"));
      if (fault.kind !== "move") continue;
      assert(homes.get(fault.prefix) !== fault.datacenter);
      homes.set(fault.prefix, fault.datacenter);
    }
    assertEquals(
      [...new Set(faults.map(({ kind }) => kind))].sort().join(),
      "blackout,cut,freeze,join,kill,move,power,refuse,remove,restart,sick,slow",
    );
  }
});

Deno.test("stretchedLayout() plans faults only for current members", () => {
  for (let seed = 0; seed < 20; seed++) {
    const layout = stretchedLayout(optionsWith(1 + seed % 2));
    const members = new Set(layout.startOrder.flat());
    for (const fault of plan(layout, seed)) {
      if (fault.kind === "join") {
        assert(!members.has(fault.nodes[0]));
        members.add(fault.nodes[0]);
      } else if (fault.kind === "remove") assert(members.delete(fault.nodes[0]));
      else assert(("nodes" in fault ? fault.nodes : [...fault.from, ...fault.to]).every((node) => members.has(node)));
    }
  }
});

Deno.test("describeFault() names regions", () => {
  const { nodes } = stretchedLayout(optionsWith(2));
  assertEquals([
    describeFault({ kind: "kill", nodes: [1, 4], deletesData: false }, nodes, 3_000),
    describeFault({ kind: "cut", from: [0, 3], to: [1, 4, 2, 5], isOneWay: false }, nodes, 3_000),
  ], ["killed all nodes of us; they restart in 3.0 s", "cut eu from us and ap for 3.0 s"]);
});
