/** A follower isn't sent the large values that it has already: those of its clients' writes, and of quorum reads. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { LogLane } from "../../core/net/log_link.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const BYTES = 100_000;
const valueOf = (letter: string) => letter.repeat(BYTES);
const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

async function start(count: number, options: SimClusterOptions = {}): Promise<[SimCluster, follower: number]> {
  const cluster = await SimCluster.start(racks(count), { delayMs: 1, conf, ...options });
  await cluster.ready();
  await cluster.clock.run(1_500);
  return [cluster, cluster.nodes.findIndex((_, i) => nodeOf(cluster, i).logs.report()!.replicaSetsLed === 0)];
}
/** How many large values all nodes send each other meanwhile. */
async function countSent(run: () => Promise<unknown>): Promise<number> {
  const { onSent } = LogLane.prototype;
  let bytes = 0;
  LogLane.prototype.onSent = function (count) {
    bytes += count;
    onSent.call(this, count);
  };
  await run().finally(() => LogLane.prototype.onSent = onSent);
  return Math.round(bytes / BYTES);
}

for (const [name, options] of [["memory", {}], ["files", { hasDisks: true }], ["Redis", { hasRedis: true }]] as const) {
  Deno.test(`a large write at a follower goes to the primary and to the other follower only: ${name}`, async () => {
    const [started, follower] = await start(3, options);
    await using cluster = started;
    const client = await cluster.connect(follower);
    const writes = [["SET", "a", valueOf("a")], ["INCR", "n"], ["SET", "b", valueOf("b")], ["SET", "a", valueOf("c")]];
    const write = async () => assertEquals((await client.pipeline(writes)).map(show), ["OK", "1", "OK", "OK"]);
    assertEquals(await countSent(() => write().then(() => cluster.clock.run(100))), 6);
    client.close();
    for (const found of await cluster.engines("MGET", "a", "b", "n")) {
      assert(found === `[${valueOf("c")} ${valueOf("b")} 1]`);
    }
  });
}

Deno.test("a follower answers large quorum reads itself, in the order of a pipeline", async () => {
  const [started, follower] = await start(3);
  await using cluster = started;
  assertEquals(await cluster.call(follower, "SET", "k", valueOf("a")), "OK");
  const client = await cluster.connect(follower);
  const commands = [["GET", "k"], ["SETRANGE", "k", 0, "b"], ["GET", "k"], ["DEL", "k"], ["GET", "k"]];
  const read = async () => {
    const replies = (await client.pipeline(commands)).map(show).map((reply) => `${reply.slice(0, 3)} ${reply.length}`);
    assertEquals(replies, [`aaa ${BYTES}`, "100 6", `baa ${BYTES}`, "1 1", "nil 3"]);
  };
  assertEquals(await countSent(read), 0);
  client.close();
});

Deno.test("such a read has keys expire by the clock of the primary", async () => {
  const [started, follower] = await start(3);
  await using cluster = started;
  assertEquals(await cluster.call((follower + 1) % 3, "SET", "k", valueOf("a"), "PX", 300), "OK");
  const { clock } = cluster.nodes[follower]!.running.node.parts;
  clock.slewTo(clock.base + 400);
  assertEquals((await cluster.call(follower, "GET", "k")).length, BYTES);
  await cluster.clock.run(300);
  assertEquals(await cluster.call(follower, "GET", "k"), "nil");
});

for (const [name, count, options] of [["five racks", 5, {}], ["Redis", 3, { hasRedis: true }]] as const) {
  Deno.test(`a quorum read carries its value if the follower's copy proves nothing: ${name}`, async () => {
    const [started, follower] = await start(count, options);
    await using cluster = started;
    assertEquals(await cluster.call(follower, "SET", "k", valueOf("a")), "OK");
    await cluster.clock.run(100);
    assertEquals(await countSent(async () => assert(await cluster.call(follower, "GET", "k") === valueOf("a"))), 1);
  });
}
