import { assertEquals } from "@std/assert";
import type { HomeRule } from "../../../../../core/contracts/homes.ts";
import { HomeMoves, type MovingNode } from "../../../../../core/node/homes/home_moves.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

/** Returns true if a node without logs opens the keys of an abandoned move. */
async function opensWithoutLogs(isAgreed: boolean, datacenters: readonly string[]): Promise<boolean> {
  let rule: HomeRule = { keys: { type: "all" }, home: "us", isMoving: true, skipped: [], at: 1 };
  const routing = { ids: [], isAgreed, topology: { voters: datacenters.map((datacenter) => ({ datacenter })) } };
  const moves = new HomeMoves({
    clock: new SimClock(0),
    logs: { routing },
    settings: {
      state: { nodes: [], ask: () => Promise.resolve(new Map()), putHome: () => rule = { ...rule, isMoving: false } },
    },
    homes: { rules: [rule], ruleNamed: () => rule, hasAsked: true },
  } as unknown as MovingNode);
  moves.update(0);
  moves.update(10_000);
  await new Promise((resolve) => setTimeout(resolve));
  return !rule.isMoving;
}

Deno.test("HomeMoves skips the fence only in a cluster that has agreed on a single replica", async () => {
  assertEquals(await opensWithoutLogs(true, ["us"]), true);
  assertEquals(await opensWithoutLogs(false, ["us"]), false);
  assertEquals(await opensWithoutLogs(true, ["eu", "us"]), false);
});
