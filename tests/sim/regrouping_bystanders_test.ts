/** What clients of other keys notice of a regrouping. */
import { assert, assertEquals } from "@std/assert";
import type { AutomaticGroups } from "../../core/contracts/automatic_groups.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { exec, findMove, keysOf, untilGrouped } from "../support/spanning_keys.ts";

const FOUR_NODES = [...racks(1, 2), ...racks(3).slice(1)];
const GROUP = { names: [], prefixes: ["q:"], place: 5 };
const MOVING_KEYS = Array.from({ length: 6 }, (_, i) => `q:${i * 7919}`);
const ABORTED = "nil";

async function start(options: SimClusterOptions = {}, locations = FOUR_NODES): Promise<SimCluster> {
  const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const conf = { autoKeepTogether: true, ...levels, ...options.conf };
  const cluster = await SimCluster.start(locations, { delayMs: 2, ...options, conf });
  await cluster.ready();
  await cluster.clock.run(1_000);
  return cluster;
}
function request(cluster: SimCluster, groups: AutomaticGroups): void {
  cluster.nodes[0]!.running.node.logs.ring.requestRegrouping(groups);
}
const isMoving = ({ nodes }: SimCluster) => nodes.some(({ running }) => findMove(running.node) !== undefined);
async function watch(cluster: SimCluster, node: number, ...keys: string[]) {
  const client = await cluster.connect(node);
  assertEquals(await client.call("WATCH", ...keys), "OK");
  return client;
}

for (const [hasRedis, place] of [[false, 5], [false, ":"], [true, 5]] as const) {
  Deno.test(`a regrouping to ${place} aborts only the transactions whose keys change (${hasRedis ? "Redis" : "memory"})`, async () => {
    await using cluster = await start({ hasRedis, conf: { copyRate: 4096 } });
    await cluster.call(0, "MSET", ...Array.from({ length: 100 }, (_, i) => [`q:fill${i}`, "x".repeat(100)]).flat());
    const phases = ["earlier", "before", "during", "after"] as const;
    const keysIn = (phase: string) => MOVING_KEYS.flatMap((key) => [phase + key, key + phase]);
    const write = async (phase: string) => {
      for (const key of keysIn(phase)) assertEquals(await cluster.call(2, "SET", key, 1), "OK");
    };
    await write("earlier");
    const watchers = [];
    for (const phase of phases) {
      for (const [i, key] of keysIn(phase).entries()) {
        watchers.push({ phase, key, client: await watch(cluster, i % 4, key) });
      }
    }
    const { a, a2, b, b2 } = keysOf(cluster);
    const [unchanged, changed] = [await watch(cluster, 0, a, b), await watch(cluster, 1, "before" + MOVING_KEYS[0])];
    await write("before");
    request(cluster, [{ ...GROUP, place }]);
    const isCopying = () => cluster.nodes[2]!.running.node.topology.groups?.nextAutomatic !== undefined;
    await cluster.clock.until(isCopying);
    await write("during");
    assert(isCopying());
    await untilGrouped(cluster);
    await write("after");

    for (const { phase, key, client } of watchers) {
      const reply = await exec(client, ["INCR", key]);
      if (phase !== "earlier") assertEquals(reply, ABORTED, key);
      else if (!key.startsWith("q:")) assertEquals(reply, "[2]", key);
    }
    for (const [client, expected] of [[changed, ABORTED], [unchanged, "[1]"]] as const) {
      await client.call("WATCH", a2, b2);
      assertEquals(await exec(client, ["INCR", a]), expected);
    }
  });
}

Deno.test("WATCH aborts a transaction after a regrouping if the entry of a change wasn't kept", async () => {
  await using cluster = await start();
  const { a, a2 } = keysOf(cluster);
  const client = await watch(cluster, 0, a);
  await cluster.call(0, "SET", a, 1);
  for (let i = 0; i < 5; i++) await cluster.call(0, "SET", a2, "x".repeat(2 ** 20));
  request(cluster, [GROUP]);
  await untilGrouped(cluster);
  assertEquals(await exec(client, ["INCR", a]), ABORTED);
});

Deno.test("a step of a regrouping doesn't pause a shard whose keys stay the same", async () => {
  await using cluster = await start({ delayMs: 20 });
  const { logs: { routing, router }, topology } = cluster.nodes[2]!.running.node;
  const logOf = (key: string) => routing.logOfName({ database: 0, key });
  const target = routing.ids[topology.replicaSetOf(GROUP.place).id];
  const { a, b } = keysOf(cluster);
  const keys = logOf(a) === target ? [a, b] : [b, a];
  const clients = [await watch(cluster, 2, keys[0]!), await watch(cluster, 2, keys[1]!)];
  request(cluster, [GROUP]);
  for (const [step, key] of keys.entries()) {
    await cluster.clock.until(() => router.hasPausedClients);
    const log = logOf(key);
    assertEquals([await exec(clients[step]!, ["INCR", key]), router.hasPausedClients], ["[1]", true]);
    await cluster.clock.until(() => !router.hasPausedClients);
    assertEquals(logOf(key), log);
  }
});

for (const locations of [FOUR_NODES, racks(3, 2)]) {
  Deno.test(`transactions get no error and lose no update during regroupings (${locations.length} nodes)`, async () => {
    await using cluster = await start({}, locations);
    const { a, b } = keysOf(cluster);
    const keys = [a, b, ...MOVING_KEYS];
    await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, 0]));
    let count = 0;
    for (const groups of [[GROUP], [{ ...GROUP, place: 2 ** 32 - 5 }], []]) {
      request(cluster, groups);
      await Promise.all(keys.map(async (_, i) => {
        const client = await cluster.connect(i % locations.length);
        for (let round = i >> 1; isMoving(cluster); round++) {
          const [key, other] = [keys[round % keys.length]!, keys[(round + 1 + i % 3) % keys.length]!];
          assertEquals(await client.call("WATCH", key), "OK");
          const reply = await exec(client, ["SET", key, Number(await client.call("GET", key)) + 1], ["INCR", other]);
          assert(reply === ABORTED || reply.startsWith("[OK"), reply);
          if (reply !== ABORTED) count += 2;
        }
      }));
    }
    assert(count > 0);
    for (const key of keys) count -= Number(await cluster.call(0, "GET", key));
    assertEquals(count, 0);
  });
}
