/**
 * Blocked clients in simulated clusters.
 *
 * `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. The name of a test contains its seed.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { simRuns } from "../support/sim_seeds.ts";

const blockedCount = (cluster: SimCluster, index: number) =>
  [...cluster.nodes[index]!.running.node.clients.list()].filter(({ replies }) => replies.isBlocked).length;

Deno.test("where a key has several copies a blocking command is refused, and nothing is popped", async () => {
  for (const locations of [racks(2), [...racks(1), ...racks(1, 1, "dc2")]]) {
    await using cluster = await SimCluster.leaderless(locations);
    await cluster.call(0, "RPUSH", "k", "1");
    assertMatch(await cluster.call(0, "BLPOP", "k", "0"), /^-ERR Dynomite: .*needs a primary/);
    assertEquals(await cluster.call(0, "LRANGE", "k", "0", "-1"), "[1]");
  }
});

Deno.test("a client that is blocked at another node outlasts the timeout, and holds up no other request", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2), { conf: { timeoutMs: 1_000 } });
  const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 1)!;
  const client = await cluster.connect(0);
  let reply: string | undefined;
  client.pipeline([["BLPOP", key, "0"]]).then(([first]) => reply = show(first!));
  await cluster.clock.until(() => blockedCount(cluster, 0) === 1);
  for (let i = 0; i < 20; i++) {
    await cluster.clock.run(1_000);
    assertEquals(await cluster.call(0, "EXISTS", key), "0");
  }
  assertEquals(reply, undefined);
  assertEquals(await cluster.call(1, "RPUSH", key, "1"), "1");
  await cluster.clock.until(() => reply !== undefined);
  assertEquals(reply, `[${key} 1]`);
  client.close();
});

Deno.test("a client is disconnected if the link to the node where it is blocked breaks, and loses no element", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 2));
  const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 1)!;
  const client = await cluster.connect(0);
  client.send([["BLPOP", key, "0"]]);
  await cluster.clock.until(() => blockedCount(cluster, 0) === 1);
  await cluster.clock.run(100);
  cluster.nodes[0]!.running.node.peers.list()[0]!.reset();
  await cluster.clock.until(() => client.ended);
  assertEquals(client.arrived, []);
  await cluster.clock.run(1_000);
  assertEquals(await cluster.call(1, "RPUSH", key, "1"), "1");
  assertEquals(await cluster.call(1, "LRANGE", key, "0", "-1"), "[1]");
  client.close();
});

Deno.test("an element is put back in order if the client disconnects while the reply is on its way between two nodes", async () => {
  const pops = {
    "BLPOP k 0": "RPUSH",
    "BRPOP k 0": "RPUSH",
    "BZPOPMAX k 0": "ZADD",
    "BLMPOP 0 1 k LEFT COUNT 2": "RPUSH",
  };
  for (const [pop, push] of Object.entries(pops)) {
    await using cluster = await SimCluster.leaderless(racks(1, 2), { delayMs: 20 });
    const key = ["a", "b", "c", "d", "e"].find((name) => cluster.ownerOf(name) === 1)!;
    const client = await cluster.connect(0);
    client.pipeline([pop.replace("k", key).split(" ")]).catch(() => {});
    await cluster.clock.until(() => blockedCount(cluster, 0) === 1);
    await cluster.clock.run(100);
    const pusher = await cluster.connect(1);
    const elements = push === "ZADD" ? ["1", "1", "2", "2", "3", "3"] : ["1", "2", "3"];
    const pushed = pusher.pipeline([[push, key, ...elements]]);
    // The owner gets the push after 20 ms and the first node learns of the end after 30 ms, 10 ms before the reply.
    await cluster.clock.run(10);
    client.close();
    await cluster.clock.run(1_000);
    assertEquals((await pushed).map(show), ["3"]);
    const range = push === "ZADD" ? "ZRANGE" : "LRANGE";
    assertEquals(await cluster.call(1, range, key, "0", "-1"), "[1 2 3]", pop);
    const { stats } = cluster.nodes[1]!.running.node.parts.dataStore;
    assert(stats.write_requests >= 4, "the element was popped and put back");
    pusher.close();
  }
});

const WORKERS = 12;
const ELEMENTS = 300;

for (const { seed, replication, name } of simRuns(3)) {
  Deno.test(`each element goes to one worker while workers come and go: ${name}`, async () => {
    const random = new SeededRandom(seed);
    // Without a log, this needs keys with one copy.
    const locations = replication === "ordered" && seed % 3 > 0 ? racks(3) : racks(1, 3);
    await using cluster = await SimCluster.start(locations, { seed, conf: { replication }, delayMs: 1, jitterMs: 5 });
    const received: string[] = [];
    let isDone = false;
    const sleep = (ms: number) => new Promise<void>((resolve) => cluster.clock.after(ms, resolve));
    const work = async (index: number) => {
      while (!isDone) {
        const client = await cluster.connect(index % 3);
        for (let round = random.below(20); round >= 0 && !isDone; round--) {
          const popped = client.pipeline([["BLPOP", `q${random.below(3)}`, "0.2"]]).then(([first]) => {
            const reply = show(first!);
            assert(!reply.startsWith("-"), reply);
            if (reply !== "nil") received.push(reply.slice(4, -1));
          });
          if (round > 0) await popped;
          else {
            // It disconnects while it is blocked, or while an element is on its way.
            popped.catch(() => {});
            await sleep(random.below(30));
          }
        }
        client.close();
      }
    };
    const push = async () => {
      const client = await cluster.connect(0);
      for (let i = 0; i < ELEMENTS; i++) {
        await client.pipeline([["RPUSH", `q${random.below(3)}`, String(i)]]);
        await sleep(random.below(20));
      }
      await sleep(5_000);
      isDone = true;
      client.close();
    };
    let hasEnded = false;
    Promise.all([push(), ...Array.from({ length: WORKERS }, (_, i) => work(i))]).then(() => hasEnded = true);
    await cluster.clock.until(() => hasEnded, 3_600_000);
    assertEquals(new Set(received).size, received.length, "an element went to two workers");
    // As with Redis, an element is lost if the client disconnects while the reply is on the network.
    const lost = ELEMENTS - received.length;
    assert(lost <= ELEMENTS / 50, `${lost} of ${ELEMENTS} elements were lost`);
  });
}

for (const locations of [racks(1), racks(3), racks(3, 2)]) {
  Deno.test(`XREADGROUP with CLAIM gets an entry that becomes idle, with ${locations.length} nodes`, async () => {
    await using cluster = await SimCluster.start(locations, { delayMs: 1 });
    await cluster.ready();
    // With six nodes, they are in both shards.
    const streams = ["jobs", ..."abcdef"];
    for (const key of streams) await cluster.call(0, "XGROUP", "CREATE", key, "claim", "$", "MKSTREAM");
    await cluster.call(0, "XADD", "jobs", "1-1", "job", "a");
    await cluster.call(0, "XREADGROUP", "GROUP", "claim", "crashed", "STREAMS", "jobs", ">");
    const served: string[] = [];
    for (const name of ["first", "second"]) {
      const client = await cluster.connect(locations.length - 1);
      const read = ["XREADGROUP", "GROUP", "claim", name, "BLOCK", 0, "CLAIM", 3_000];
      client.pipeline([[...read, "STREAMS", ...streams, ...streams.map(() => ">")]])
        .then(([reply]) => served.push(`${name} ${reply!.items![0]!.items![1]!.items![0]!.items![0]!.text}`));
      await cluster.clock.run(50);
    }
    await cluster.clock.run(2_500);
    assertEquals(served, []);
    await cluster.clock.run(1_100);
    assertEquals(served.length, 1);
    await cluster.clock.run(3_600);
    assertEquals(served.sort(), ["first 1-1", "second 1-1"]);
  });
}

Deno.test("a blocked client is disconnected if its user loses the key, and only then", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(3000);
  await cluster.call(0, "ACL", "SETUSER", "worker", "on", "nopass", "+@all", "~*");
  const replies: string[] = [];
  for (const key of ["kept", "lost"]) {
    const client = await cluster.connect(1);
    await client.call("AUTH", "worker", "any");
    client.pipeline([["BLPOP", key, 0]]).then(([reply]) => reply && replies.push(show(reply)), () => {});
  }
  await cluster.clock.until(() => blockedCount(cluster, 1) === 2);
  await cluster.call(0, "ACL", "SETUSER", "worker", "resetkeys", "~kept");
  for (const key of ["lost", "kept"]) await cluster.call(0, "RPUSH", key, "job");
  await cluster.clock.run(100);
  assertEquals([replies, await cluster.call(0, "LRANGE", "lost", 0, -1)], [["[kept job]"], "[job]"]);
});
