/** `dynomite backup` and `dynomite restore` for Memcached, with real processes. */
import { assertEquals, assertMatch } from "@std/assert";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { Folder, statsOf } from "../support/transfers.ts";

const BINARY_KEY = btoa("a b\r\n\xff");
const KEYS = Array.from({ length: 3000 }, (_, i) => i === 0 ? "\xe9".repeat(250) : `key:${i}`);
const VALUES = ["", "\r\nEND\r\n\0\xff", "17", "x".repeat(70_000)];
const EXPIRY = Math.floor(Date.now() / 1000) + 3600;

const writes = [
  ...KEYS.map((key, i) => {
    const value = VALUES[i] ?? key;
    return `set ${key} ${2 ** 32 - 1 - i} ${i % 2 * EXPIRY} ${value.length}\r\n${value}\r\n`;
  }),
  `ms ${BINARY_KEY} 2 b F5\r\nok\r\nms stale 2\r\nno\r\nmd stale I\r\n`,
].join("");
const reads = `${KEYS.map((key) => `get ${key}\r\n`).join("")}mg ${BINARY_KEY} b k f v\r\n`;

Deno.test("a backup of a Memcached cluster restores values, flags and expiry times into another layout", async () => {
  await using cluster = new RealCluster();
  const nodes = [..."abcd"].map((letter) => cluster.get(letter));
  const flags = `--data node.db --join ${nodes.map(({ name }) => name)} --secret ${crypto.randomUUID()} ` +
    "--password sesame --set data_store=memcached";
  await Promise.all(nodes.map((node) => node.start(`--host ${node.name} ${flags}`).ready()));
  const [first] = nodes;
  await first!.reports("healthy: dc1 has 4 nodes and 3 copies of each key");
  using client = await MemcachedClient.connect(first!.port);
  await client.call(`set login 0 0 10\r\nann sesame\r\n${writes}`);
  await using folder = new Folder();
  const file = `${folder.path}/b.rdb`;
  assertMatch(await first!.succeed(`backup ${file} --data node.db`), /saved 3,001 keys/);
  assertEquals(await client.call("mg stale\r\n"), ["HD X W\r\n"]);

  await using node = await startEmbeddedNode({ dataStore: "memcached" });
  const restore = ["restore", "b.rdb", ...statsOf(node)];
  assertMatch(await folder.output(...restore, "--dry-run", "--match=key:1?"), /would have restored 10 keys/);
  assertMatch(await folder.output(...restore), /restored 3,001 keys/);
  using copy = await MemcachedClient.connect(node.port);
  assertEquals(await copy.call(reads), await client.call(reads));
  assertEquals(await copy.call(`dynomite.item ${btoa("key:5")}\r\nmg key:4 t\r\nmg stale\r\n`), [
    `VA 5 ${2 ** 32 - 6} ${1000 * EXPIRY} 0\r\nkey:5\r\n`,
    "HD t-1\r\n",
    "EN\r\n",
  ]);
  assertMatch(await folder.error(...restore), /the cluster has keys; add --on-conflict/);

  await client.call("delete key:7\r\ntouch key:8 100\r\nset key:9 0 0 3\r\nnew\r\n");
  const kept = await first!.run(`restore ${file} --data node.db --on-conflict keep --verify`);
  assertEquals(kept.code, 1);
  assertMatch(kept.stdout, /restored 1 key\nkept 3,000 keys of the cluster\ncompared 3,001 keys: 2 differences/);
  assertMatch(await first!.succeed(`restore ${file} --data node.db --on-conflict replace --verify`), /no difference/);

  const identity = await generateX25519Identity();
  await Deno.writeTextFile(`${folder.path}/key`, identity);
  await folder.output("backup", "b.age", `--recipient=${await identityToRecipient(identity)}`, ...statsOf(node));
  await copy.call("flush_all\r\n");
  await folder.output("restore", "b.age", "--identity=key", ...statsOf(node));
  assertEquals(await copy.call(reads), await client.call(reads));

  await using redis = await startEmbeddedNode();
  assertMatch(await folder.error("restore", "b.rdb", ...statsOf(redis)), /is a backup of Memcached/);
  await folder.output("backup", "redis.rdb", ...statsOf(redis));
  assertMatch(await folder.error("restore", "redis.rdb", ...statsOf(node)), /is a backup of Redis/);
});
