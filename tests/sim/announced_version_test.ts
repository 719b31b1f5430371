/** The replies of Redis 8.8 that depend on more than one engine. */
import { createHash } from "node:crypto";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

async function start(rackCount: number, nodes = 1): Promise<SimCluster> {
  const conf = {
    replication: "ordered",
    readConsistency: Consistency.Quorum,
    writeConsistency: Consistency.Quorum,
  } as const;
  const cluster = await SimCluster.start(racks(rackCount, nodes), { hasDisks: true, conf });
  await cluster.clock.run(5000);
  return cluster;
}

const read = (
  name: string,
  ...options: string[]
) => ["XREADGROUP", "GROUP", "g", name, ...options, "STREAMS", "s", ">"];

for (const count of [1, 3]) {
  Deno.test(`a consumer that finds nothing is inactive but not idle, even after a restart: ${count} racks`, async () => {
    await using cluster = await start(count);
    const client = await cluster.connect(0);
    await client.pipeline([["XADD", "s", 1, "f", "v"], ["XGROUP", "CREATE", "s", "g", 0], read("a")]);
    await cluster.clock.run(20_000);
    await client.pipeline([
      read("a"),
      ["XAUTOCLAIM", "s", "g", "b", 1e6, 0],
      ["XCLAIM", "s", "g", "c", 1e6, 1],
      ["EVAL", "return redis.call(unpack(ARGV))", 1, "s", ...read("d")],
      ...[["MULTI"], read("e"), ["EXEC"]],
    ]);
    for (const name of ["f", "g"]) {
      (await cluster.connect(0)).send([read(name, "BLOCK", "0")]);
      await cluster.clock.run(100);
    }
    await cluster.stop(0);
    await cluster.restart(0);
    for (const text of await cluster.engines("XINFO", "CONSUMERS", "s", "g")) {
      const found = [...text.matchAll(/name (\w) pending \d idle (\d+) inactive (-?\d+)/g)];
      assertEquals(found.map(([, name]) => name).join(""), "abcdefg");
      for (const [, name, idle, inactive] of found) {
        assert(Number(idle) < 10_000 && (name === "a" ? Number(inactive) >= 20_000 : inactive === "-1"), text);
      }
    }
  });
}

for (const nodes of [1, 2]) {
  Deno.test(`PUBSUB in a script sees the subscribers of all nodes, or fails: racks of ${nodes}`, async () => {
    await using cluster = await start(3, nodes);
    const run = (...args: string[]) =>
      cluster.call(0, "EVAL", "return redis.pcall('PUBSUB', unpack(ARGV))", 0, ...args);
    assertEquals([await run("CHANNELS"), await run("NUMPAT")], ["[]", "0"]);
    for (const index of [0, 1, 2]) await (await cluster.connect(index)).call("SUBSCRIBE", "news");
    await (await cluster.connect(1)).call("PSUBSCRIBE", "*");
    assertEquals(await run("NUMSUB", "none"), "[none 0]");
    assertMatch(await run("NUMSUB", "news", "none"), /^-ERR a script can't count/);
    assertMatch(await run("CHANNELS"), /^-ERR a script can't list/);
  });

  Deno.test(`PUBLISH in a script counts the subscribers of all nodes: racks of ${nodes}`, async () => {
    await using cluster = await start(3, nodes);
    for (const index of [0, 0, 1, 1, 2, 2]) await (await cluster.connect(index)).call("SUBSCRIBE", "news");
    const script = "return {redis.call('INCR', KEYS[1]), redis.call('PUBLISH', 'news', 'm')}";
    for (const index of [0, 1, 2]) assertEquals(await cluster.call(index, "EVAL", script, 1, "n"), `[${index + 1} 6]`);
    const hash = await cluster.call(0, "SCRIPT", "LOAD", `${script} -- by its hash`);
    await cluster.clock.run(100);
    const client = await cluster.connect(2);
    await client.pipeline([["MULTI"], ["SET", "n", 0], ["EVALSHA", hash, 1, "n"]]);
    assertEquals(await client.call("EXEC"), "[OK [1 6]]");
    const unloaded = `${script} -- known to one coordinator`;
    await cluster.call(1, "EVAL", unloaded, 1, "n");
    const digest = createHash("sha1").update(unloaded).digest("hex");
    assertEquals(await cluster.call(2, "EVALSHA", digest, 1, "n"), "[3 6]");
  });
}

Deno.test("consumers don't abort a transaction that watches their stream, but producers do", async () => {
  await using cluster = await start(3);
  const client = await cluster.connect(0);
  await client.pipeline([["XADD", "s", 1, "f", "v"], ["XGROUP", "CREATE", "s", "g", 0]]);
  for (
    const [other, expected] of [[read("a"), "[1]"], [read("b"), "[1]"], [["XADD", "s", "2", "f", "v"], "nil"]] as const
  ) {
    await client.pipeline([["WATCH", "s"], ["MULTI"], ["XLEN", "s"]]);
    await cluster.call(1, ...other);
    assertEquals(await client.call("EXEC"), expected, other.join(" "));
  }
});
