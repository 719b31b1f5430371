import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { describeFault } from "../../../../../conf/tools/torture/describe_fault.ts";
import { destroysData, type Fault, isExclusive, keepingData } from "../../../../../conf/tools/torture/fault.ts";
import { datacentersLayout } from "../../../../../conf/tools/torture/datacenters_layout.ts";
import { joinLayout } from "../../../../../conf/tools/torture/join_layout.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";

const datacenters = [[0, 1, 2], [3, 4, 5]];
const options = { level: Consistency.Quorum, nodesPerRack: 1 };
const layout = datacentersLayout(options);
const plan = (seed: number, durationMs = 60_000, canFreeze = true) =>
  layout.planFaults({ random: new SeededRandom(seed), durationMs, canFreeze });

Deno.test("planFaults() returns the same faults for the same seed", () => {
  assertEquals(plan(7), plan(7));
  assert(JSON.stringify(plan(7)) !== JSON.stringify(plan(8)));
});

Deno.test("planFaults() fails one node of a datacenter at a time, or all, and ends in time", () => {
  for (let seed = 0; seed < 50; seed++) {
    const [network, ...nodes] = plan(seed);
    for (const sequence of [network!, ...nodes]) {
      let end = 0;
      for (const { startMs, endMs } of sequence) {
        assert(startMs > end && endMs > startMs && endMs <= 60_000);
        end = endMs;
      }
    }
    nodes.forEach((sequence, i) => {
      for (const { fault } of sequence) {
        const failed = "nodes" in fault ? fault.nodes : fault.from;
        assert(failed.every((node) => datacenters[i]!.includes(node)));
        assert(failed.length === 1 || failed.length === 3);
        assertEquals(new Set(failed).size, failed.length);
        assert(fault.kind !== "kill" || !fault.deletesData || fault.nodes.length === 1);
      }
    });
    assert(network!.every(({ fault }) => isExclusive(fault) || !("nodes" in fault)));
    assert(plan(seed, 60_000, false).flat().every(({ fault }) => fault.kind !== "freeze"));
  }
});

Deno.test("planFaults() has each kind of fault within two minutes", () => {
  for (let seed = 0; seed < 20; seed++) {
    const kinds = new Set(plan(seed, 120_000).flat().map(({ fault }) => fault.kind));
    assertEquals(
      [...kinds].sort(),
      ["blackout", "cut", "freeze", "kill", "power", "refuse", "restart", "ring", "sick", "slow"],
      `seed ${seed}`,
    );
  }
});

Deno.test("planFaults() with onlySick has each possible symptom within two minutes, and no other fault", () => {
  for (const { planFaults } of [layout, joinLayout(options)]) {
    for (const canFreeze of [true, false]) {
      const faults = planFaults({ random: new SeededRandom(1), durationMs: 120_000, canFreeze, onlySick: true }).flat();
      assertEquals(
        new Set<string>(faults.map(({ fault }) => fault.kind === "sick" ? fault.symptom : fault.kind)),
        new Set(["deaf", "forgotten", "mute", "slow-link", ...canFreeze ? ["stalls", "slow-process"] : []]),
      );
    }
  }
});

Deno.test("keepingData() replaces the faults that destroy data", () => {
  const destructive: readonly Fault[] = [
    { kind: "kill", nodes: [1], deletesData: true },
    { kind: "restart", nodes: [0, 1, 2], deletesData: true },
    { kind: "power", nodes: [1] },
  ];
  assertEquals(destructive.map(destroysData), [true, true, true]);
  assertEquals(destructive.map(keepingData), [
    { kind: "kill", nodes: [1], deletesData: false },
    { kind: "restart", nodes: [0, 1, 2], deletesData: false },
    { kind: "kill", nodes: [1], deletesData: false },
  ]);
  assertEquals(destructive.map(keepingData).some(destroysData), false);
});

Deno.test("describeFault() names the commands that change the members", () => {
  const faults: readonly Fault[] = [
    { kind: "join", nodes: [3] },
    { kind: "remove", nodes: [0], isDown: false },
    { kind: "replace", nodes: [1, 4], isDown: true },
    { kind: "spare", nodes: [2, 5] },
    { kind: "cut", from: [3, 4], to: [5], isOneWay: true },
  ];
  assertEquals(faults.map((fault) => describeFault(fault, joinLayout(options).nodes, 3_000)), [
    "adding node4 with --join",
    "removing node1 with dynomite remove",
    "killing node2 for good, and replacing it by node5 with dynomite replace",
    "killing node3 for good; the spare node6 takes over with --replace-after",
    "cut the link from all other nodes to node6 in that direction only for 3.0 s",
  ]);
});

Deno.test("describeFault() names the nodes in plain words", () => {
  const describe = (fault: Parameters<typeof describeFault>[0]) => describeFault(fault, layout.nodes, 3_000);
  assertEquals([
    describe({ kind: "kill", nodes: [1], deletesData: false }),
    describe({ kind: "kill", nodes: [1], deletesData: true }),
    describe({ kind: "kill", nodes: [3, 4, 5], deletesData: false }),
    describe({ kind: "power", nodes: [1] }),
    describe({ kind: "power", nodes: [1, 2, 0] }),
    describe({ kind: "restart", nodes: [4, 5, 3], deletesData: false }),
    describe({ kind: "restart", nodes: [4, 5, 3], deletesData: true }),
    describe({ kind: "freeze", nodes: [0] }),
    describe({ kind: "cut", from: [0, 1, 2], to: [3, 4, 5], isOneWay: false }),
    describe({ kind: "cut", from: [3, 4, 5], to: [0, 1, 2], isOneWay: true }),
    describe({ kind: "cut", from: [0], to: [1, 2, 3, 4, 5], isOneWay: false }),
    describe({ kind: "refuse", from: [0, 1, 2], to: [3, 4, 5] }),
    describe({ kind: "slow", from: [0, 1, 2], to: [3, 4, 5], delayMs: 200 }),
  ], [
    "killed dc1 rack2; it restarts in 3.0 s",
    "killed dc1 rack2 and deleted its data; it restarts in 3.0 s",
    "killed all nodes of dc2; they restart in 3.0 s",
    "cut the power of dc1 rack2; it restarts in 3.0 s",
    "cut the power of dc1 rack2 and killed dc1 rack1 while dc1 rack3 was behind; they restart in 3.0 s",
    "restarting the nodes of dc2 one after the other, with their data",
    "restarting the nodes of dc2 one after the other, each without its data",
    "froze dc1 rack1 for 3.0 s",
    "cut dc1 from dc2 for 3.0 s",
    "cut the link from dc2 to dc1 in that direction only for 3.0 s",
    "cut dc1 rack1 from all other nodes for 3.0 s",
    "closed all connections between dc1 and dc2 for 3.0 s",
    "delayed everything between dc1 and dc2 by 200 ms for 3.0 s",
  ]);
});
