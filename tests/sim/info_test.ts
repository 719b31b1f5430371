/** The fields of INFO and the parameters of CONFIG that exporters read. */
import { assert, assertAlmostEquals, assertEquals, assertMatch } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("INFO counts expired fields and denials, until CONFIG RESETSTAT", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  const counts = async () =>
    (await cluster.call(0, "INFO", "stats")).match(/(?<=(expired_subkeys|acl_access_denied_\w+):)\d+/g)!.map(Number);
  await cluster.call(0, "HSETEX", "h", "PX", 10, "FIELDS", 2, "a", 1, "b", 1);
  await cluster.call(0, "ACL", "SETUSER", "u", "on", ">secret", "+get", "+publish", "~mine");
  const client = await cluster.connect(0);
  const repeat = (count: number, ...command: string[]) => Array.from({ length: count }, () => command);
  await client.pipeline([["AUTH", "u", "wrong"], ["AUTH", "u", "secret"]]);
  await client.pipeline([...repeat(3, "DEL", "mine"), ...repeat(4, "GET", "other"), ...repeat(5, "PUBLISH", "c", "m")]);
  await cluster.clock.run(1000);
  assertEquals(await counts(), [2, 1, 3, 4, 5]);
  await cluster.call(0, "CONFIG", "RESETSTAT");
  assertEquals(await counts(), [0, 0, 0, 0, 0]);
});

async function numbersOf(cluster: SimCluster, ...names: string[]): Promise<number[]> {
  const info = await cluster.call(0, "INFO");
  return names.map((name) => Number(new RegExp(`\\b${name}[:=](-?\\d+)`).exec(info.replaceAll("\\x0a", " "))?.[1]));
}

Deno.test("INFO counts subscribers and watchers", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  const counts = () => numbersOf(cluster, "pubsub_clients", "watching_clients");
  const [subscriber, watcher] = [await cluster.connect(0), await cluster.connect(0)];
  await subscriber.call("SUBSCRIBE", "a");
  await watcher.call("WATCH", "a", "b");
  await cluster.clock.run(500);
  assertEquals(await counts(), [1, 1]);
  const [few] = await numbersOf(cluster, "mem_clients_normal");
  for (let i = 0; i < 3; i++) await (await cluster.connect(0)).call("WATCH", "a");
  subscriber.close();
  await watcher.call("UNWATCH");
  await cluster.clock.run(500);
  assertEquals(await counts(), [0, 3]);
  assert((await numbersOf(cluster, "mem_clients_normal"))[0]! > few!);
});

Deno.test("INFO has the peak of the data, the memory of scripts and the average time to live", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  const client = await cluster.connect(0);
  await client.call("SET", "large", "x".repeat(500_000));
  await client.call("DEL", "large");
  const [used, peak] = await numbersOf(cluster, "used_memory", "used_memory_peak");
  assertAlmostEquals(peak! - used!, 500_000, 10_000);
  await client.call("EVAL", "return 1", 0);
  const [texts, lua] = await numbersOf(cluster, "used_memory_scripts_eval", "used_memory_lua");
  assertEquals([texts, lua! > 0], ["return 1".length, true]);
  await client.pipeline(Array.from({ length: 2000 }, (_, i) => ["SET", i, 1, "EX", 1000 + i * 7 % 2000]));
  assertAlmostEquals((await numbersOf(cluster, "avg_ttl"))[0]!, 2_000_000, 100_000);
});

Deno.test("INFO counts saves, rewrites, replicas and socket calls, until CONFIG RESETSTAT", async () => {
  await using cluster = await SimCluster.start(racks(1), { hasDisks: true });
  await cluster.ready();
  const counts = () => numbersOf(cluster, "rdb_saves", "aof_rewrites", "sync_full", "sync_partial_err");
  const times = () =>
    numbersOf(
      cluster,
      ...["last", "current"].flatMap((run) => [`rdb_${run}_bgsave_time_sec`, `aof_${run}_rewrite_time_sec`]),
    );
  const calls = () => numbersOf(cluster, "total_reads_processed", "total_writes_processed");
  assertEquals(await times(), [-1, -1, -1, -1]);
  for (let i = 0; i < 100; i++) await cluster.call(0, "SET", i, 1);
  for (const command of ["BGSAVE", "BGREWRITEAOF", "BGSAVE"]) {
    await cluster.call(0, command);
    await cluster.clock.run(2000);
  }
  for (const id of ["?", "unknown"]) (await cluster.connect(0)).send([["PSYNC", id, -1]]);
  await cluster.clock.run(100);
  assertEquals([await counts(), await times()], [[2, 1, 2, 1], [0, 0, -1, -1]]);
  assert((await calls()).every((count) => count > 100));
  await cluster.call(0, "CONFIG", "RESETSTAT");
  assertEquals(await counts(), [0, 0, 0, 0]);
  assert((await calls()).every((count) => count < 100));
  await cluster.stop(0);
  await cluster.restart(0);
  await cluster.ready();
  assertEquals(await numbersOf(cluster, "rdb_last_load_keys_loaded"), [100]);
});

Deno.test("the percentiles of INFO are a setting of the cluster", async () => {
  const name = "latency-tracking-info-percentiles";
  await using cluster = await SimCluster.start(racks(3));
  await cluster.ready();
  await cluster.clock.run(3000);
  assertEquals(await cluster.call(0, "CONFIG", "SET", name, "25 75"), "OK");
  assertEquals(await cluster.call(2, "CONFIG", "GET", name), `[${name} 25 75]`);
});

Deno.test("CONFIG GET shows limits that apply, and CONFIG SET refuses them", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  const client = await cluster.connect(0);
  const valueOf = async (name: string) => (await client.pipeline([["CONFIG", "GET", name]]))[0]!.items![1]!.text;
  assertEquals([Number(await valueOf("maxmemory-clients"))], await numbersOf(cluster, "buffer_budget"));
  await client.call("CONFIG", "SET", "slowlog-log-slower-than", 0);
  await client.call("SADD", "x".repeat(200), ...Array(50).keys());
  const args = (await client.pipeline([["SLOWLOG", "GET", 1]]))[0]!.items![0]!.items![3]!.items!;
  assertEquals(await valueOf("slowlog-entry-max-argc"), String(args.length));
  assertEquals(await valueOf("slowlog-entry-max-string-len"), String(args[1]!.text.indexOf("...")));
  for (const name of ["io-threads", "tls-port", "protected-mode", "activedefrag", "active-defrag-ignore-bytes"]) {
    assertMatch(await client.call("CONFIG", "SET", name, await valueOf(name)), /immutable/, name);
  }
});

Deno.test("busy-reply-threshold and lua-time-limit are one setting, also after a restart", async () => {
  await using cluster = await SimCluster.start(racks(3));
  await cluster.ready();
  await cluster.clock.run(3000);
  await cluster.call(0, "CONFIG", "SET", "lua-time-limit", 1000);
  await cluster.call(1, "CONFIG", "SET", "busy-reply-threshold", 9000);
  await cluster.stop(2);
  await cluster.restart(2);
  await cluster.clock.run(5000);
  for (const node of [0, 1, 2]) {
    const reply = await cluster.call(node, "CONFIG", "GET", "lua-time-limit", "busy-*");
    assertEquals(reply, "[lua-time-limit 9000 busy-reply-threshold 9000]");
  }
});

Deno.test("INFO sums up the slow commands, which outlast SLOWLOG RESET but not CONFIG RESETSTAT", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  await cluster.call(0, "CONFIG", "SET", "slowlog-log-slower-than", 0);
  for (const key of "ab") await cluster.call(0, "GET", key);
  await cluster.call(0, "CONFIG", "SET", "slowlog-log-slower-than", -1);
  await cluster.call(0, "SLOWLOG", "RESET");
  await cluster.call(0, "DEL", "a");
  const info = await cluster.call(0, "INFO", "stats", "commandstats");
  assertMatch(info, /^slowlog_commands_count:[34]\r$/m);
  assertMatch(info, /^cmdstat_get:.*,slowlog_count=2,slowlog_time_ms_sum=[\d.]+,slowlog_time_ms_max=[\d.]+\r$/m);
  assertMatch(info, /^cmdstat_del:.*failed_calls=0\r$/m);
  await cluster.call(0, "CONFIG", "RESETSTAT");
  assertMatch(await cluster.call(0, "INFO", "stats"), /^slowlog_commands_count:0\r$/m);
});
