import { assert, assertEquals } from "@std/assert";
import { NO_GROUPS } from "../../../../../core/contracts/automatic_groups.ts";
import { GroupPlanner } from "../../../../../core/node/groups/group_planner.ts";
import { PERIOD_MS } from "../../../../../core/node/groups/recent_uses.ts";
import { hashByName } from "../../../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../../../core/ring/partitioner.ts";
import { buildTopology } from "../../../../../core/ring/topology.ts";

Deno.test("GroupPlanner ends a group within an hour of its last use, without a census of the idle cluster", async () => {
  const nodes = [1, 2].map((port) => ({
    name: "",
    host: "h",
    port,
    rack: "r",
    datacenter: "d",
    tokens: [port * 2 ** 31 - 1],
  }));
  const topology = buildTopology(1, nodes[0]!, nodes);
  let [now, censusAt, groups] = [0, 0, NO_GROUPS];
  const planner = new GroupPlanner({
    clock: { now: () => now },
    logger: { notice() {} },
    partitioner: new Partitioner(hashByName.murmur),
    hash: hashByName.murmur,
    takeCensus() {
      censusAt = now;
      return Promise.resolve({ keys: [], free: [2 ** 30, 2 ** 30] });
    },
  });
  const run = async (minutes: number, requests: number) => {
    for (const end = now + minutes * 60_000; now < end; now += PERIOD_MS) {
      planner.add(Array.from({ length: requests }, (_, i) => ({ database: 0, keys: ["q:wait", `q:${i}`], count: 10 })));
      planner.endPeriod(now);
      groups = await planner.plan(groups, topology, {
        mayMove: true,
        recentMoves: 0,
        swapped: [],
      });
    }
    return groups.length;
  };
  assertEquals([await run(1, 20), await run(20, 0), await run(40, 0)], [1, 1, 0]);
  assert(censusAt < 120_000);
});
