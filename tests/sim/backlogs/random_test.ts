/** Each load of the simulator of long outages. `DYNOMITE_SIM_SEEDS=100` runs 100 seeds of each. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, loads } from "./plan.ts";
import { simulate } from "./simulate.ts";

/** Runs a seed without its blackout, which would change the history. */
function replay(seed: number) {
  const plan = generate(seed);
  return simulate({ ...plan, faults: plan.faults.filter((fault) => fault !== "blackout") }, seed);
}

for (const load of loads) {
  for (const seed of simSeeds(1)) {
    Deno.test(`an outage that outgrows the disks loses no write: ${load} (seed ${seed})`, async () => {
      const plan = generate(seed, [load]);
      assertEquals(await simulate(plan, seed), [], JSON.stringify(plan));
    });
  }
}

Deno.test("the later expiry time wins although a node in front of Redis was killed during the outage", async () => {
  const plan = { nodes: { eu: 1, us: 1 }, store: "redis", bytesPerSecond: 1e6, load: "sessions" } as const;
  assertEquals(await simulate({ ...plan, faults: ["kill"] }, 2), []);
});

Deno.test("a primary refuses increments when the backlogs of fuller followers have no room for them", async () => {
  assertEquals(await replay(1060), []);
});

Deno.test("the snapshots of a key that two busy regions settle again and again don't fill the backlog", async () => {
  for (const seed of [2020, 4013, 5075]) assertEquals(await replay(seed), []);
});

Deno.test("a resync that begins again still sends the write that a kill has left only in Redis", async () => {
  assertEquals(await replay(3188), []);
});

Deno.test("a key is settled although the only node in front of Redis restarts just after a resync", async () => {
  assertEquals(await replay(10097), []);
});

Deno.test("the changes that a resync replays don't fill the backlog", async () => {
  assertEquals(await replay(11085), []);
});

Deno.test("a backlog in front of Redis survives a power failure of its whole region", async () => {
  const plan = { store: "redis", bytesPerSecond: 1e6, load: "overwrites", faults: ["blackout"] } as const;
  for (const [eu, seed] of [[1, 4], [3, 2]] as const) {
    assertEquals(await simulate({ ...plan, nodes: { eu, us: 1 } }, seed), []);
  }
});
