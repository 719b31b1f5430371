import { assert, assertEquals } from "@std/assert";
import { isMemberChange } from "../../../../../conf/tools/torture/fault.ts";
import { joinLayout } from "../../../../../conf/tools/torture/join_layout.ts";
import { dividePorts } from "../../../../../conf/tools/torture/ports.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";

function plan(seed: number, minutes: number, nodesPerRack = 1) {
  const [sequence, ...others] = joinLayout({ level: Consistency.Quorum, nodesPerRack })
    .planFaults({ random: new SeededRandom(seed), durationMs: minutes * 60_000, canFreeze: true });
  assertEquals(others, []);
  return sequence!.map(({ fault }) => fault);
}

Deno.test("joinLayout() plans each change of the members within a minute, and each fault within four", () => {
  assertEquals(plan(7, 1), plan(7, 1));
  for (let seed = 0; seed < 200; seed++) {
    const changes = plan(seed, 1).filter(isMemberChange).slice(0, 4).map(({ kind }) => kind);
    assertEquals(changes.sort(), ["join", "remove", "replace", "spare"], `seed ${seed}`);
    const others = new Set(plan(seed, 4).filter((fault) => !isMemberChange(fault)).map(({ kind }) => kind));
    assertEquals([...others].sort().join(), "blackout,cut,freeze,kill,power,refuse,restart,sick,slow", `seed ${seed}`);
  }
});

Deno.test("joinLayout() plans faults only for current members, and never shrinks a rack below its first size", () => {
  for (let seed = 0; seed < 10; seed++) {
    const perRack = 1 + seed % 2;
    const rackOf = new Map(Array.from({ length: 3 * perRack }, (_, node) => [node, node % 3]));
    const add = (node: number, rack: number) => {
      assert(node < 12 && !rackOf.has(node));
      rackOf.set(node, rack);
    };
    for (const fault of plan(seed, 60, perRack)) {
      if (fault.kind === "join") add(fault.nodes[0], 0);
      else if (isMemberChange(fault)) {
        const [leaving, joining] = fault.nodes;
        if (joining !== undefined) add(joining, rackOf.get(leaving)!);
        assert(rackOf.delete(leaving));
      } else {
        const nodes = "nodes" in fault ? fault.nodes : [...fault.from, ...fault.to];
        assert(nodes.every((node) => rackOf.has(node)));
        if (fault.kind === "power") assertEquals(new Set(nodes.map((node) => rackOf.get(node))).size, nodes.length);
        else assert(nodes.length === 1 || new Set(nodes).size === rackOf.size);
      }
      for (const rack of [0, 1, 2]) assert([...rackOf.values()].filter((other) => other === rack).length >= perRack);
    }
  }
});

Deno.test("joinLayout() sets no option but ports, and a level other than the default", () => {
  const node = {
    index: 0,
    host: "127.0.0.1",
    ports: dividePorts(100)[0]!,
    files: { conf: "", log: "", disk: "", data: "node.db" },
  };
  const flags = (level: Consistency) => joinLayout({ level, nodesPerRack: 2 }).configure(node, [node]).join(" ");
  const plain = "--host 127.0.0.1:101 --data node.db --stats-port 103 --proxy-offset 220 --port 100";
  assertEquals(flags(Consistency.Quorum), plain);
  assertEquals(flags(Consistency.One), `${plain} --set read_consistency=dc_one --set write_consistency=dc_one`);
});
