/** A datacenter keeps serving while the ring changes in another one, whatever happens to that one. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const ROUND_TRIP_MS = 30;
const conf = {
  enableGossip: true,
  gossipIntervalMs: 500,
  readConsistency: Consistency.Quorum,
  writeConsistency: Consistency.Quorum,
};
const counters = Array.from({ length: 6 }, (_, i) => `counter${i * 7919}`);

/** Increments all counters in rounds. The returned function ends that. */
async function increment(cluster: SimCluster, node: number): Promise<() => Promise<{ rounds: number; ms: number }>> {
  const { clock } = cluster;
  const client = await cluster.connect(node);
  const sentAt: number[] = [];
  const isIdle = () => client.arrived.length === sentAt.length * counters.length;
  const cancel = clock.every(20, () => {
    if (!isIdle()) return;
    sentAt.push(clock.now());
    client.send(counters.map((key) => ["INCR", key]));
  });
  return async () => {
    cancel();
    await clock.until(isIdle);
    client.close();
    const wrong = client.arrived.map(show).find((reply, i) => reply !== `${Math.floor(i / counters.length) + 1}`);
    assertEquals(wrong, undefined);
    const waits = client.arrivedAt.map((time, i) => time - sentAt[Math.floor(i / counters.length)]!);
    return { rounds: sentAt.length, ms: Math.max(...waits) };
  };
}

/** The third node of dc1 leaves. With one other datacenter, dc1 has most members. */
async function start(hasRedis: boolean, others = ["dc2"]) {
  const leaving = { datacenter: "dc1", rack: "rack1", tokens: [2 ** 31] };
  const options = { conf, hasRedis, delayMs: 0.25, remoteDelayMs: ROUND_TRIP_MS / 2 };
  const cluster = await SimCluster.start([...racks(2), leaving, ...others.flatMap((dc) => racks(2, 1, dc))], options);
  await cluster.ready();
  await cluster.clock.run(1000);
  const nodes = cluster.nodes.map(({ running }) => running.node);
  const links = [0, 1, 2].flatMap((a) => [...nodes.keys()].slice(3).map((b) => [a, b] as const));
  nodes[2]!.states.set("LEAVING");
  return { cluster, nodes, links, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

/** Returns the longest wait of a client of dc2. `cut`: dc1 is cut off this long after its `step`-th pause has begun. */
async function shrink(starting: ReturnType<typeof start>, cut?: { step: number; ms: number }): Promise<number> {
  await using started = await starting;
  const { cluster, cluster: { clock }, nodes, links } = started;
  const hasLeft = () => nodes.every(({ topology, logs }) => topology.owners.length < nodes.length && !logs.ring.change);
  const stop = await increment(cluster, 4);
  if (cut === undefined) await clock.until(hasLeft);
  else {
    for (let step = 0; step < cut.step; step++) {
      for (const isPaused of [false, true]) {
        await clock.until(() => nodes[4]!.logs.router.hasPausedClients === isPaused);
      }
    }
    await clock.run(cut.ms);
    for (const link of links) cluster.cut(...link);
  }
  await clock.run(700);
  const { rounds, ms } = await stop();
  for (const link of links) cluster.heal(...link);
  await clock.until(hasLeft);
  await clock.run(300);
  for (const node of [0, 1, 3, 4]) {
    assertEquals(await cluster.engine(node, "MGET", ...counters), `[${counters.map(() => rounds).join(" ")}]`);
  }
  return ms;
}

Deno.test("a change in another datacenter delays clients for about two round trips", async () => {
  for (const hasRedis of [false, true]) {
    const ms = await shrink(start(hasRedis));
    assert(ms < 2.5 * ROUND_TRIP_MS, `${ms} ms`);
  }
});

for (
  const [name, begin, step, moments] of [
    ["as the move begins", () => start(false), 1, [0.5, 2.5, 3.5, 4.5, 6.5]],
    ["as the move ends", () => start(true), 2, [3.5, 4.5]],
    ["from two others", () => start(false, ["dc2", "dc3"]), 2, [2.5, 5.5, 6.5]],
  ] as const
) {
  Deno.test(`no request fails elsewhere if the datacenter that changes is cut off ${name}`, async () => {
    for (const messages of moments) {
      const ms = await shrink(begin(), { step, ms: messages * ROUND_TRIP_MS / 2 });
      assert(ms < 500, `${ms} ms after ${messages} messages`);
    }
  });
}

Deno.test("a datacenter that has decided alone, and was then given up, learns that it is no member", async () => {
  await using started = await start(false);
  const { cluster, cluster: { clock }, nodes, links } = started;
  await clock.until(() => nodes[3]!.logs.ring.isFrozen);
  await clock.until(() => !nodes[3]!.logs.ring.isFrozen);
  for (const link of links) cluster.cut(...link);
  nodes[2]!.states.set("NORMAL");
  await clock.run(15_000);
  assert(nodes[1]!.logs.ring.isFrozen);
  for (const host of [4, 5]) assertEquals(nodes[0]!.ringChanges.remove(`10.0.0.${host}:8101`, true), undefined);
  await clock.until(() => nodes[0]!.topology.owners.length === 3);
  assertEquals(await cluster.call(0, "SET", "key", "value"), "OK");
  // Otherwise they would join again.
  for (const node of [3, 4]) nodes[node]!.states.set("LEAVING");
  for (const link of links) cluster.heal(...link);
  await clock.run(15_000);
  for (const node of nodes.keys()) assertEquals(await cluster.call(node, "GET", "key"), "value", `node ${node}`);
});
