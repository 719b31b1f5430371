/** Prometheus sees how full a node is, and alerts before its writes fail. */
import { assert, assertAlmostEquals, assertEquals, assertGreater, assertLess, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { parseMetrics } from "../support/prometheus_text.ts";
import { startMemcached, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode, type TestNode } from "../support/test_node.ts";
import { Folder } from "../support/transfers.ts";
import { until } from "../support/until.ts";

const MB = 2 ** 20;

/** The samples without labels, by their names without the prefix. */
async function scrape({ statsUrl }: TestNode): Promise<Record<string, number>> {
  const families = parseMetrics(await (await fetch(`${statsUrl}/metrics`)).text());
  const samples = [...families.values()].flatMap(({ samples }) => samples);
  return Object.fromEntries(samples.map(({ name, value }) => [name.replace("dynomite_", ""), value]));
}
const sets = (count: number, prefix: string, value: string, ...options: string[]) =>
  Array.from({ length: count }, (_, i) => ["SET", `${prefix}${i}`, value, ...options]);

async function checkCache(node: TestNode, settings: RespClient): Promise<void> {
  using client = await RespClient.connect(node.port);
  const value = "x".repeat(2000);
  await settings.call("CONFIG", "SET", "maxmemory", 12 * MB, "maxmemory-policy", "volatile-lru");
  await client.pipeline([...sets(1000, "kept", value), ...sets(1000, "cached", value, "EX", "999")]);
  const before = await scrape(node);
  assertEquals([before.keys, before.maxmemory_bytes, before.evicted_keys_total], [2000, 12 * MB, 0]);
  assertGreater(before.data_memory_bytes!, 2000 * value.length);
  assertAlmostEquals(before.data_unevictable_bytes! / before.data_memory_bytes!, 0.5, 0.1);

  await client.call("MGET", "kept1", "kept2", "absent");
  await client.pipeline(sets(8000, "more", value, "EX", "999"));
  const after = await scrape(node);
  assertEquals(after.keyspace_hits_total! - before.keyspace_hits_total!, 2);
  assertGreater(after.keyspace_misses_total!, before.keyspace_misses_total!);
  assertGreater(after.evicted_keys_total!, 0);
  assertEquals(after.keys! + after.evicted_keys_total!, 10_000);

  // The fields behind the panels of redis_exporter's dashboard.
  const info = (await client.call("INFO", "all")).text;
  const fields = "uptime_in_seconds connected_clients blocked_clients used_memory maxmemory total_commands_processed " +
    "keyspace_hits keyspace_misses total_net_input_bytes total_net_output_bytes expired_keys evicted_keys";
  for (const field of fields.split(" ")) assertMatch(info, new RegExp(`^${field}:\\d+\r`, "m"));
  assertMatch(info, /^db0:keys=\d+,expires=\d+,avg_ttl=\d+/m);
  assertMatch(info, /^cmdstat_set:calls=10000,usec=\d+,/m);
}

Deno.test("the metrics show the keys, memory, hits and evictions of the embedded engine", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await checkCache(node, client);
});

testWith(["redis-server"], "the metrics show those of Redis, and don't wait for one that hangs", async () => {
  await using redis = await startRedis();
  await using node = await startEngineNode(redis);
  using server = await RespClient.connect(redis.port);
  await checkCache(node, server);
  await server.call("CLIENT", "PAUSE", 4000);
  const { keys, heap_bytes } = await scrape(node);
  assert(keys === undefined && heap_bytes! > 0);
});

testWith(["memcached"], "the metrics show the items, memory and hits of Memcached", async () => {
  await using memcached = await startMemcached();
  await using node = await startEngineNode(memcached, { dataStore: "memcached" });
  using connection = await Deno.connect({ port: node.port });
  await connection.write(new TextEncoder().encode("set a 0 0 1\r\nx\r\nget a\r\n"));
  await until("the read is counted", async () => (await scrape(node)).keyspace_hits_total === 1);
  const { keys, evicted_keys_total, data_memory_bytes, maxmemory_bytes } = await scrape(node);
  assertEquals([keys, evicted_keys_total], [1, 0]);
  assert(data_memory_bytes! > 0 && maxmemory_bytes! > MB);
});

Deno.test("with cold values, the unevictable memory passes the alert's threshold before writes fail", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode({
    server: { kind: "embedded", path: `${folder.path}/node.db`, name: "embedded" },
  });
  using client = await RespClient.connect(node.port);
  await client.call("CONFIG", "SET", "maxmemory", MB);
  await client.pipeline(sets(1000, "long", "x".repeat(3000)));
  await client.call("SAVE");
  let metrics = await scrape(node);
  assertLess(metrics.data_unevictable_bytes!, MB / 10);
  assert(metrics.data_cold_bytes! > MB && metrics.data_file_bytes! > metrics.data_cold_bytes!);
  assert(metrics.fsync_seconds_count! > 0 && metrics.fsync_seconds_sum! > 0);
  assert(metrics.disk_free_bytes! > 0 && metrics.disk_free_bytes! < metrics.disk_size_bytes!);
  for (let round = 0; metrics.data_unevictable_bytes! <= 0.8 * MB; round++) {
    for (const { text } of await client.pipeline(sets(200, `short${round}:`, "x".repeat(60)))) assertEquals(text, "OK");
    metrics = await scrape(node);
  }
  // The last sample of the family is that of writes.
  assertEquals(metrics.requests_failing, 0);
  assert((await client.pipeline(sets(10_000, "more", "x".repeat(60)))).some(({ text }) => text.startsWith("OOM")));
  assertEquals((await scrape(node)).requests_failing, 1);
  const remove = (count: number) => client.call("DEL", ...Array.from({ length: count }, (_, i) => `short0:${i}`));
  await remove(5);
  assertEquals((await scrape(node)).requests_failing, 1, "room for a few keys doesn't clear the alert");
  await remove(200);
  assertEquals((await scrape(node)).requests_failing, 0);
});

Deno.test("the metrics show when the certificate expires", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await (await TestAuthority.create()).issue(undefined, 10));
  await using node = await startEmbeddedNode({ ...files, listenTls: { kind: "tcp", host: "127.0.0.1", port: 0 } });
  const { certificate_expiry_timestamp_seconds: expiry } = await scrape(node);
  assertAlmostEquals((expiry! - Date.now() / 1000) / 86_400, 10, 0.1);
});

testWith(["promtool"], "the alerts on capacity fire in time, and only then", async () => {
  const args = ["test", "rules", fileURLToPath(new URL("../fixtures/capacity_alerts.yml", import.meta.url))];
  const { success, stdout, stderr } = await new Deno.Command("promtool", { args }).output();
  assert(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
});
