/** `coalesce_requests` on whole nodes. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const CLIENTS = 40;
const ROUNDS = 25;

async function start(coalesceRequests: boolean) {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, coalesceRequests };
  const cluster = await SimCluster.start(racks(3, 1), { conf, delayMs: 0.1 });
  await cluster.ready();
  return cluster;
}

/** Sends node 0 20,000 increments of `n` per second. Returns the clients. */
async function load(cluster: SimCluster) {
  const clients = [];
  for (let i = 0; i < CLIENTS; i++) clients.push(await cluster.connect(0));
  await clients[0]!.call("SET", "n", 0);
  for (let round = 0; round < ROUNDS; round++) {
    for (const client of clients) client.send([["INCR", "n"]]);
    await cluster.clock.run(2);
  }
  return clients;
}

for (const isOn of [true, false]) {
  Deno.test(`with coalesce_requests: ${isOn}, a request under load ${isOn ? "waits" : "begins at once"}`, async () => {
    await using cluster = await start(isOn);
    const [client] = await load(cluster);
    const { stats } = cluster.nodes[0]!.running.node.metrics;
    const before = stats.client_requests;
    client!.send([["INCR", "n"]]);
    await cluster.clock.run(0.5);
    assertEquals(stats.client_requests - before, isOn ? 0 : 1);
    await cluster.clock.run(2);
    assertEquals(await cluster.call(1, "GET", "n"), `${CLIENTS * ROUNDS + 1}`);
  });
}

Deno.test("coalesced requests keep their order, and run although their client has disconnected", async () => {
  await using cluster = await start(true);
  const [client] = await load(cluster);
  for (const element of ["a", "b", "c"]) {
    client!.send([["RPUSH", "list", element]]);
    await cluster.clock.run(0.2);
  }
  client!.close();
  await cluster.clock.run(10);
  assertEquals(await cluster.call(1, "LRANGE", "list", 0, -1), "[a b c]");
});
