/** Requests and replies that exceed the stack of a function that recurses, or that spreads them over its arguments. */
import { assertEquals, assertMatch } from "@std/assert";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const MANY = 150_000;

Deno.test("requests with very many arguments, or very deep expressions, leave the node running", async () => {
  await using cluster = await SimCluster.start(racks(1, 2));
  await cluster.ready();
  const client = await cluster.connect(0);
  const scripts = [
    `redis.call('PING'${",1".repeat(MANY)})`,
    `return ${"(".repeat(MANY)}1`,
    `x = redis${".a".repeat(MANY)}()`,
  ];
  for (const script of scripts) assertMatch(await client.call("EVAL", script, 0), /^-ERR /);
  const [refusal] = await client.pipeline([["BLPOP", ...Array(MANY).keys()]]);
  assertMatch(show(refusal!), /more than 100000 keys of several nodes/);
  await client.pipeline([["ACL", "SETUSER", "app", "on", ">p", "~a*", "+@all"], ["AUTH", "app", "p"]]);
  const replies = await client.pipeline([["EVAL", "return #ARGV", 0, ...Array(MANY).fill(1)]]);
  assertEquals(replies.map(show), [String(MANY)]);
});
