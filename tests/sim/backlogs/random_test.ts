/** Each load of the simulator of long outages. `DYNOMITE_SIM_SEEDS=100` runs 100 seeds of each. */
import { assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { generate, loads } from "./plan.ts";
import { simulate } from "./simulate.ts";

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
  assertEquals(await simulate(generate(1060), 1060), []);
});

Deno.test("the snapshots of a key that two busy regions settle again and again don't fill the backlog", async () => {
  for (const seed of [2020, 4013, 5075]) assertEquals(await simulate(generate(seed), seed), []);
});

Deno.test("a resync that begins again still sends the write that a kill has left only in Redis", async () => {
  assertEquals(await simulate(generate(3188), 3188), []);
});

Deno.test("a key is settled although the only node in front of Redis restarts just after a resync", async () => {
  assertEquals(await simulate(generate(10097), 10097), []);
});
