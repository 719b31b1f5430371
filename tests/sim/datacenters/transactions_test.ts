/**
 * Datacenters write the same merged keys of several shards at the same time. Each transaction treats the keys of a group
 * alike, so they end equal in any serial order. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds.
 */
import { assertEquals, assertGreater } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { Args } from "../../support/resp_client.ts";
import { racks, type SimClient, SimCluster } from "../../support/sim_cluster.ts";
import { simSeeds } from "../../support/sim_seeds.ts";

const [GROUPS, GROUP_KEYS] = [24, 6];
const SKEW_MS = 300;
const keysOf = (group: number) => Array.from({ length: GROUP_KEYS }, (_, i) => `${i}:group${group}:${i * i}`);
const transaction = (commands: readonly Args[]): Args[] => [["MULTI"], ...commands, ["EXEC"]];

const writes: readonly ((keys: readonly string[], value: number) => Args[])[] = [
  (keys, value) => [["MSET", ...keys.flatMap((key) => [key, value])]],
  (keys, value) => transaction(keys.map((key) => ["SET", key, value, "EX", 1000])),
  (keys, value) => transaction(keys.map((key) => ["INCRBY", key, value])),
  (keys) => [["DEL", ...keys]],
];

/** `slow`: a shard's primary stalls, so that the other datacenter's part arrives before its own is finished. */
const faults = ["none", "cut", "skew", "slow", "crash"] as const;

for (const fault of faults) {
  for (const seed of simSeeds(1)) {
    Deno.test(`racing transactions have one order in all shards (${fault}, seed ${seed})`, () => run(fault, seed));
  }
}

async function run(fault: typeof faults[number], seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const names = ["eu", "us", "ap"].slice(0, seed % 4 === 0 ? 3 : 2);
  // The only node in front of a server loses entries when it is killed, and each key is then settled by itself.
  const hasRedis = seed % 3 === 0 && fault !== "crash";
  const locations = names.flatMap((name) => racks(1, 2, name));
  await using cluster = await SimCluster.start(locations, {
    seed,
    delayMs: 1,
    jitterMs: 3,
    remoteDelayMs: 10,
    splitsOnceIn: 1e9,
    hasDisks: !hasRedis,
    hasRedis,
    conf: { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, atomicCommands: true },
  });
  const { clock } = cluster;
  const nodes = [...locations.keys()];
  await cluster.ready();
  await clock.run(2000);
  const forLinks = (visit: "cut" | "heal") =>
    [0, 1].forEach((a) => nodes.slice(2).forEach((b) => cluster[visit](a, b)));
  if (fault === "skew") { for (const node of nodes) cluster.clockOffsets[node] = random.below(SKEW_MS); }
  if (fault === "cut") forLinks("cut");

  const clients: SimClient[] = [];
  for (let group = 0; group < GROUPS; group++) {
    const victim = random.below(nodes.length);
    for (let round = group % 3; round >= 0; round--) {
      for (const datacenter of names.keys()) {
        const client = await cluster.connect(2 * datacenter + random.below(2));
        // Most groups end with two overwrites, whose order shows.
        client.send(
          writes[random.below(round === 0 && group % 4 > 0 ? 2 : writes.length)]!(keysOf(group), clients.push(client)),
        );
        await clock.run(2 * random.next());
      }
    }
    await clock.run(20 * random.next());
    if (fault === "slow") cluster.nodes[victim]!.host.process.block(50 + random.below(100));
    if (fault === "crash" && group % 3 === 0) {
      await cluster.crash(victim);
      await cluster.restart(victim);
      await cluster.ready();
    }
    await clock.run(fault === "crash" ? 1000 : 200);
  }
  forLinks("heal");
  await clock.run(fault === "crash" ? 25_000 : 8000);

  const hasSucceeded = ({ arrived }: SimClient) => arrived.length > 0 && arrived.at(-1)!.type !== "-";
  assertGreater(clients.filter(hasSucceeded).length, clients.length / 2);
  for (let group = 0; group < GROUPS; group++) {
    const found = await Array.fromAsync(names.keys(), (i) => cluster.call(2 * i, "MGET", ...keysOf(group)));
    assertEquals(new Set(found.flatMap((values) => values.slice(1, -1).split(" "))).size, 1, `${group}: ${found}`);
  }
}
