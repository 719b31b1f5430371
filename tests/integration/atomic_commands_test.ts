/** Cross-shard commands on real datastores. tests/sim/atomic_commands_test.ts has the races and faults. */
import { assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startTwoPerRack } from "../support/two_per_rack.ts";

const KEYS = Array.from({ length: 24 }, (_, i) => `${i * 7919}:key`);
const settings = { atomicCommands: true, readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const mset = (value: number): Args => ["MSET", ...KEYS.flatMap((key) => [key, value])];
const library = (name: string) => `#!lua name=${name}\nredis.register_function('f', function() return '${name}' end)`;

for (const hasServers of [false, true]) {
  const datastore = hasServers ? "Redis servers" : "embedded engines";
  testWith(["redis-server"], `full ${datastore} refuse a cross-shard MSET, and run DEL and EXISTS`, async () => {
    await using cluster = await startTwoPerRack(hasServers, settings);
    using client = await RespClient.connect(cluster.ports[0]!);
    await client.pipeline([mset(1), ["CONFIG", "SET", "maxmemory", 1]]);
    const replies = await client.pipeline([
      ["DEL", ...KEYS.slice(0, 8)],
      mset(2),
      ["UNLINK", ...KEYS.slice(0, 16)],
      ["EXISTS", ...KEYS],
    ]);
    assertMatch(replies.map(({ text }) => text).join("\n"), /^8\nOOM .*\n8\n8$/);
  });
}

testWith(["redis-server"], "a transaction replaces a library on the servers of all shards", async () => {
  await using cluster = await startTwoPerRack(true, settings);
  using client = await RespClient.connect(cluster.ports[0]!);
  await client.call("FUNCTION", "LOAD", library("old"));
  const calls = KEYS.map((key): Args => ["FCALL", "f", 1, key]);
  const changes = [["FUNCTION", "DELETE", "old"], ["FUNCTION", "LOAD", library("new")], ["SCRIPT", "FLUSH"]];
  const reply = (await client.pipeline([...calls, ["MULTI"], ...changes, ["EXEC"]])).at(-1)!;
  assertEquals(reply.items?.map(({ text }) => text), ["OK", "new", "OK"], reply.text);
  assertEquals((await client.pipeline(calls)).map(({ text }) => text), KEYS.map(() => "new"));
});
