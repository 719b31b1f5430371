/**
 * Transactions in simulated clusters. Clients increase counters with WATCH while connections break; each increase that
 * was acknowledged must be there.
 *
 * `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. The name of a test contains its seed.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { simRuns } from "../support/sim_seeds.ts";

/** Sends all commands at once to a node, and returns the replies. */
async function pipeline(cluster: SimCluster, index: number, ...lines: string[]): Promise<string[]> {
  const client = await cluster.connect(index);
  const replies = await client.pipeline(lines.map((line) => line.split(" ")));
  client.close();
  return replies.map(show);
}

Deno.test("where a key has several copies a transaction is refused, and nothing of it is executed", async () => {
  for (const locations of [racks(2), [...racks(1), ...racks(1, 1, "dc2")]]) {
    await using cluster = await SimCluster.leaderless(locations);
    const replies = await pipeline(cluster, 0, "MULTI", "INCR n", "PING", "EXEC", "GET n", "WATCH n", "PING");
    assertMatch(replies[0]!, /^-ERR MULTI: transactions aren't supported with leaderless replication/);
    assertEquals(replies.slice(3), [
      "-EXECABORT Transaction discarded because of previous errors.",
      "nil",
      "-ERR Dynomite: The request needs a primary, which replicated keys have only with replication: ordered",
      "PONG",
    ]);
  }
});

Deno.test("a transaction through another node is one request to the owner, which other nodes' clients can't interleave", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2));
  const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 1)!;
  const before = cluster.nodes[1]!.running.node.metrics.peerStats.client_requests;
  assertEquals(await pipeline(cluster, 0, "MULTI", `INCR ${key}`, "PING", `INCR ${key}`, "EXEC"), [
    "OK",
    "QUEUED",
    "QUEUED",
    "QUEUED",
    "[1 PONG 2]",
  ]);
  assertEquals(cluster.nodes[1]!.running.node.metrics.peerStats.client_requests - before, 1);
});

Deno.test("the owner's state can refuse a transaction, and nothing of it is executed", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2));
  const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 1)!;
  const refusal = /^-LOADING Dynomite: Dynomite's current state does not allow this request/;
  cluster.nodes[1]!.running.node.states.set("STANDBY");
  for (const index of [0, 1]) {
    assertMatch((await pipeline(cluster, index, "MULTI", `INCR ${key}`, "EXEC"))[2]!, refusal);
    const watched = await pipeline(cluster, index, `WATCH ${key}`, "MULTI", `INCR ${key}`, "EXEC");
    assertMatch(watched[0]!, refusal);
    assertMatch(watched[3]!, /^-LOADING Dynomite: Transaction discarded: /);
  }
  cluster.nodes[1]!.running.node.states.set("NORMAL");
  assertEquals(await pipeline(cluster, 0, `WATCH ${key}`, "MULTI", `INCR ${key}`, "EXEC"), [
    "OK",
    "OK",
    "QUEUED",
    "[1]",
  ]);
});

Deno.test("queued commands count as memory for requests until EXEC, or until the client disconnects", async () => {
  await using cluster = await SimCluster.leaderless(racks(1));
  const { node } = cluster.nodes[0]!.running;
  const usedBytes = () => node.parts.backpressure.requests.usedBytes;
  const value = "x".repeat(100_000);
  const client = await cluster.connect(0);
  await client.pipeline([["MULTI"], ["SET", "a", value], ["SET", "b", value]]);
  assert(usedBytes() >= 2 * value.length, `${usedBytes()} bytes`);
  await client.pipeline([["EXEC"]]);
  assertEquals(usedBytes(), 0);
  await client.pipeline([["MULTI"], ["SET", "a", value]]);
  client.close();
  await cluster.clock.until(() => usedBytes() === 0);
});

const CLIENTS = 8;
const ROUNDS = 25;

for (const { seed, replication, name } of simRuns(3)) {
  Deno.test(`counters that are increased with WATCH lose no increase: ${name}`, async () => {
    const random = new SeededRandom(seed);
    // Without a log, this needs keys with one copy.
    const locations = replication === "ordered" && seed % 3 > 0 ? racks(3) : racks(1, 3);
    const conf = { replication, readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    await using cluster = await SimCluster.start(locations, { seed, conf, delayMs: 1, jitterMs: 5 });
    const acknowledged = new Map<string, number>();
    const unknown = new Map<string, number>();
    const add = (counts: Map<string, number>, key: string) => counts.set(key, (counts.get(key) ?? 0) + 1);
    const work = async (index: number) => {
      let client = await cluster.connect(index % 3);
      for (let round = 0; round < ROUNDS; round++) {
        const key = `n${random.below(3)}`;
        try {
          const [, value] = (await client.pipeline([["WATCH", key], ["GET", key]])).map(show);
          if (value!.startsWith("-")) continue;
          const next = String(Number(value === "nil" ? 0 : value) + 1);
          const reply = show((await client.pipeline([["MULTI"], ["SET", key, next], ["EXEC"]]))[2]!);
          if (reply === "[OK]") add(acknowledged, key);
          else if (reply !== "nil") add(unknown, key);
        } catch {
          client = await cluster.connect(index % 3);
        }
      }
      client.close();
    };
    const sleep = (ms: number) => new Promise<void>((resolve) => cluster.clock.after(ms, resolve));
    /** Two nodes lose each other now and then. */
    const disturb = async () => {
      while (!isDone) {
        const [a, b] = [random.below(3), random.below(2)];
        cluster.cut(a, (a + b + 1) % 3);
        await sleep(random.below(3_000));
        cluster.heal(a, (a + b + 1) % 3);
        await sleep(random.below(1_000));
      }
    };
    let isDone = false;
    const clients = Promise.all(Array.from({ length: CLIENTS }, (_, i) => work(i)));
    const disturbed = disturb();
    clients.then(() => isDone = true);
    await cluster.clock.until(() => isDone, 3_600_000);
    await cluster.clock.run(10_000);
    await disturbed;
    let total = 0;
    for (const key of ["n0", "n1", "n2"]) {
      const value = Number(await cluster.call(0, "GET", key));
      const least = acknowledged.get(key) ?? 0;
      assert(value >= least && value <= least + (unknown.get(key) ?? 0), `${key} is ${value}; acknowledged: ${least}`);
      total += least;
    }
    assert(total > CLIENTS, `only ${total} transactions succeeded`);
  });
}
