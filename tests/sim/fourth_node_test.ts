/** Commands for all nodes reply as on a single node, even if a datastore has the keys of two ranges. */
import { assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const KEYS = Array.from({ length: 8 }, (_, i) => `${i * 7919}:key`);
const SCRIPT = "return redis.call('INCR', KEYS[1])";
const HASH = createHash("sha1").update(SCRIPT).digest("hex");
const library = (name: string, result: number) =>
  `#!lua name=${name}\nredis.register_function('f', function() return ${result} end)`;
const multi = (...commands: Args[]): Args[] => [["MULTI"], ...commands, ["EXEC"]];
const state = [0, 1].flatMap((database): Args[] => [
  ["SELECT", database],
  ["MGET", ...KEYS],
  ["LRANGE", "list", 0, -1],
  ["PEXPIRETIME", "list"],
  ["DBSIZE"],
]);
const calls = KEYS.flatMap((key): Args[] => [["FCALL", "f", 1, key], ["EVALSHA", HASH, 1, key]]);

const pipelines: Args[][] = [
  [["MSET", ...KEYS.slice(2).flatMap((key) => [key, 1])], ["RPUSH", "list", ...Array(100).keys()]],
  [["PEXPIREAT", "list", 2 ** 43], ["SELECT", 1], ["MSET", ...KEYS.slice(0, 5).flatMap((key) => [key, 20])]],
  [["SWAPDB", 0, 1], ["SWAPDB", 1, 1], ["SWAPDB", "x", 1], ["SWAPDB", 0, -1], ...state],
  [...multi(["INCR", KEYS[0]!], ["SWAPDB", 0, 1], ["LPOP", "list"], ["INCR", KEYS[0]!], ["DBSIZE"]), ...state],
  [...multi(["LPOP", "list"], ["SWAPDB", 0, 1], ["DEL", KEYS[3]!], ["SWAPDB", 0, 2], ["SWAPDB", 2, 1]), ...state],
  multi(["SCRIPT", "LOAD", SCRIPT], ["EVALSHA", HASH, 1, KEYS[0]!], ["SCRIPT", "EXISTS", HASH, "none"]),
  multi(["FUNCTION", "LOAD", library("a", 1)], ["FCALL", "f", 0], ["FUNCTION", "LOAD", library("a", 2)]),
  calls,
  multi(["FUNCTION", "DELETE", "a"], ["FUNCTION", "LOAD", library("b", 3)], ["FUNCTION", "LIST"], ["INCR", "n"]),
  calls,
  multi(["SCRIPT", "FLUSH"], ["FUNCTION", "FLUSH"], ["SCRIPT", "LOAD", "("], ["SCRIPT", "KILL"]),
  ...Array(4).fill(calls),
];

Deno.test("a fourth node takes away neither SWAPDB, nor SCRIPT and FUNCTION in a transaction", async () => {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, databases: 3 };
  await using single = await SimCluster.start(racks(1), { conf });
  await using cluster = await SimCluster.start([...racks(1, 2), ...racks(3).slice(1)], { conf });
  await cluster.ready();
  for (const [i, pipeline] of pipelines.entries()) {
    const expected = await (await single.connect(0)).pipeline(pipeline);
    assertEquals((await (await cluster.connect(i % 4)).pipeline(pipeline)).map(show), expected.map(show), `${i}`);
    await cluster.clock.run(100);
    const libraries = await single.engine(0, "FUNCTION", "LIST");
    assertEquals(await cluster.engines("FUNCTION", "LIST"), Array(4).fill(libraries));
  }
});
