/** Nodes can return to the previous release with their data until the cluster version rises, and not afterwards. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { laterGenerators } from "../../protocols/redis/oracle/generators/later.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { LARGE_BYTES } from "../../core/lib/large_buffers.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { startRedis } from "../support/real_servers.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import type { Arg, Args, RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";
import { until } from "../support/until.ts";

const REDIS = "redis-server-8.8";
const JOIN = `--data node.db --join a.example,b.example,c.example --secret ${"5e".repeat(20)}`;
const NEW_SECRET = "6f".repeat(20);
const OUTDATED = "this node runs a release before 0.8, the cluster version; upgrade it";
const LATER = Date.UTC(2100, 0);
const PIPELINE = 100;
const SMALL = 3;
/** A collection of this size is compacted and copied in parts. */
const LARGE = 6_000;

/** For each form of value: the commands that write an element for each number. */
const writers: Readonly<Record<string, (key: string, numbers: number[]) => Args[]>> = {
  string: (key, numbers) => [["SET", key, numbers.join(".".repeat(200))], ["APPEND", key, "end"]],
  counter: (key, { length }) => [["INCRBY", key, length]],
  bitmap: (key, { length }) => [["SETBIT", key, 1_000 * length, 1], ["SETBIT", key, length, 1]],
  hyperloglog: (key, numbers) => [["PFADD", key, ...numbers]],
  list: (key, numbers) => [["RPUSH", key, ...numbers]],
  integers: (key, numbers) => [["SADD", key, ...numbers]],
  set: (key, numbers) => [["SADD", key, ...numbers.map((i) => `member ${i}`)]],
  hash: (key, numbers) => [["HSET", key, ...fieldsOf(numbers)]],
  expiringFields: (key, numbers) => [["HSETEX", key, "PXAT", LATER, "FIELDS", numbers.length, ...fieldsOf(numbers)]],
  zset: (key, numbers) => [["ZADD", key, ...numbers.flatMap((i) => [i / 4, `member ${i}`])]],
  stream: (key, numbers) => [
    ...numbers.map((i) => ["XADD", key, `${i + 1}-0`, "field", i]),
    ["XGROUP", "CREATE", key, "group", 0],
    ["XREADGROUP", "GROUP", "group", "consumer", "STREAMS", key, ">"],
  ],
  array: (key, numbers) => [["ARSET", key, 0, ...numbers]],
};
const fieldsOf = (numbers: number[]) => numbers.flatMap((i) => [`field ${i}`, i]);
const readers: Readonly<Record<string, (key: Arg) => Args[]>> = {
  none: () => [],
  string: (key) => [["GET", key]],
  list: (key) => [["LRANGE", key, 0, -1]],
  set: (key) => [["SORT_RO", key, "ALPHA"]],
  hash: (key) => [["HGETALL", key], ["HPEXPIRETIME", key, "FIELDS", 1, "field 2"]],
  zset: (key) => [["ZRANGE", key, 0, -1, "WITHSCORES"]],
  stream: (key) => [["XRANGE", key, "-", "+"], ["XPENDING", key, "group"]],
  array: (key) => [["ARGETRANGE", key, 0, LARGE]],
};

async function succeed(client: RespClient, commands: readonly Args[]): Promise<void> {
  for (let start = 0; start < commands.length; start += PIPELINE) {
    const replies = await client.pipeline(commands.slice(start, start + PIPELINE));
    assertEquals(replies.find(({ type }) => type === "-")?.text, undefined);
  }
}

/** Writes every form of value in each size, and all else that a node stores. Returns the keys. */
async function fill(client: RespClient, name: string): Promise<string[]> {
  const keys: string[] = [];
  for (const size of [SMALL, LARGE]) {
    for (const [form, write] of Object.entries(writers)) {
      const key = `${name} ${form} ${size}`;
      keys.push(key);
      await succeed(client, [...write(key, [...Array(size).keys()]), ["PEXPIREAT", key, LATER]]);
    }
  }
  // Such a value takes another path to the replicas and into the file.
  keys.push(`${name} large string`);
  await succeed(client, [["SET", keys.at(-1)!, "v".repeat(LARGE_BYTES)]]);
  const flushed = Array.from({ length: LARGE }, (_, i) => `flushed ${i}`);
  await succeed(client, [["SELECT", 1], ["MSET", ...flushed], ["FLUSHDB"], ["SELECT", 0]]);
  await succeed(client, [
    ["FUNCTION", "LOAD", `#!lua name=${name}\nredis.register_function('${name}', function() return 7 end)`],
    ["ACL", "SETUSER", name, "on", ">pw", "~*", "+@all", "-config"],
    ["AUTH", name, "pw"],
    ["EVAL", "return redis.call('INCR', KEYS[1])", 1, `${name} counter ${SMALL}`],
    ["RESET"],
  ]);
  // Random keys may expire at any time, so they aren't compared. The previous release still has to read their records.
  const choose = new Choose(new SeededRandom(seed + name.length));
  const { databases: _, ...ofKeys } = generators;
  for (const generate of Object.values({ ...ofKeys, ...laterGenerators })) {
    const random = Array.from({ length: PIPELINE }, () => generate(choose));
    await client.pipeline([["SELECT", 2], ...random.filter(([command]) => command !== "FLUSHALL"), ["SELECT", 0]]);
  }
  return keys;
}

async function contentsAt(machine: Machine, keys: readonly string[]): Promise<string[]> {
  using client = await machine.connect();
  const contents = [];
  for (const key of keys) {
    const { text: type } = await client.call("TYPE", key);
    const [expiry, value, ...others] = await client.pipeline([["PEXPIRETIME", key], ...readers[type]!(key)]);
    assert(value !== undefined && value.type !== "-", `${key}: ${value?.text}`);
    const items = value.items?.map(showValue) ?? [value.raw.toHex()];
    const pairs = () => items.flatMap((field, i) => i % 2 === 0 ? `${field}=${items[i + 1]}` : []).sort();
    contents.push([key, expiry!.text, type === "hash" ? pairs() : items, others.map(showValue)].join(" "));
  }
  const calls = ["before", "after"].flatMap((name) => [["FCALL", name, 0], ["ACL", "DRYRUN", name, "GET", "k"]]);
  assertEquals((await client.pipeline(calls)).map(({ text }) => text), ["7", "OK", "7", "OK"]);
  return contents;
}

async function compact(machine: Machine): Promise<void> {
  using client = await machine.connect();
  await succeed(client, [["BGREWRITEAOF"]]);
  const isDone = async () => (await client.call("INFO", "persistence")).text.includes("aof_rewrite_in_progress:0");
  await until("the compaction has ended", isDone);
}

function hasDeletedUser({ disk }: Machine): boolean {
  return /deleted \d+ gone/.test(Deno.readTextFileSync(`${disk}/node.db.cluster`));
}

for (const hasServers of [false, true]) {
  const name = `nodes return to 0.7 until the upgrade is finished (${hasServers ? "Redis" : "files"})`;
  testWithRelease(PREVIOUS_RELEASE, hasServers ? [REDIS] : [], name, async ({ program: previous }) => {
    await using stack = new AsyncDisposableStack();
    const machines = stack.use(new RealCluster());
    const nodes = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
    const [a, b, c] = nodes;
    const untilStatus = (node: Machine, text: string) =>
      until(`status says "${text}"`, async () => machines.toShown((await node.run("status")).stdout).includes(text));
    const restart = async (node: Machine, flags = "", program?: readonly string[]) => {
      await node.succeed("healthcheck --safe-to-stop --wait=60");
      assertEquals(await node.stop(), 0);
      await node.start(`--data node.db${flags}`, program).ready();
    };
    await machines.explain(async () => {
      for (const node of nodes) {
        const server = hasServers ? ` --servers 127.0.0.1:${stack.use(await startRedis({ program: REDIS })).port}` : "";
        node.start(`--host ${node.name} ${JOIN}${server}`, previous);
      }
      await Promise.all(nodes.map((node) => node.ready()));
      await a.says("the cluster version is 0.7");
      await restart(a, " --hold-upgrade");
      await restart(b);
      await untilStatus(b, "0.7 to 0.8 is unfinished; not upgraded: c.example:8101; held by: a.example:8101\n");
      assertStringIncludes(machines.toShown((await b.run("finish-upgrade")).stderr), "upgrade c.example:8101 first");
      await restart(c);
      // The hold is remembered.
      await restart(a);
      await untilStatus(c, "Run dynomite finish-upgrade");

      using client = await b.connect();
      await succeed(client, [["ACL", "SETUSER", "gone", "on", "nopass"], ["ACL", "DELUSER", "gone"]]);
      // Without fingerprints, one node passes the secret on, so the previous release finds it in each node file.
      await b.shell(`echo ${NEW_SECRET} > new-secret.txt`);
      await b.succeed("rotate secret new-secret.txt --data node.db");
      const keys = await fill(client, "before");
      if (!hasServers) await Promise.all(nodes.map(compact));
      keys.push(...await fill(client, "after"));
      const expected = await contentsAt(b, keys);

      // All return at once, so that no upgraded node can supply what the previous release fails to read.
      await Promise.all([a.stop(), b.stop(), c.stop("SIGKILL")]);
      assertEquals(nodes.map(hasDeletedUser), [true, true, true]);
      await Promise.all(nodes.map((node) => node.start("--data node.db", previous).ready()));
      assertEquals(await contentsAt(c, keys), expected);
      await a.succeed("verify --timeout=30000");

      for (const node of nodes) await restart(node);
      await untilStatus(c, "Run dynomite finish-upgrade");
      await c.succeed("finish-upgrade");
      for (const node of nodes) await node.says("the cluster version is 0.8");
      await until("the deleted user is dropped", () => !nodes.some(hasDeletedUser));
      await c.stop();
      assertEquals(await c.start("--data node.db", previous).ended, 1);
      assertStringIncludes(c.output, OUTDATED);
      await c.start("--data node.db").ready();
      assertEquals(await contentsAt(c, keys), expected);
      await machines.get("d").start(`--host d.example --join a.example --secret ${NEW_SECRET}`, previous)
        .says(OUTDATED);
    });
  });
}

testWithRelease(PREVIOUS_RELEASE, [], "a node without files ends after a late downgrade to 0.7", async (release) => {
  await using cluster = await startConfiguredCluster([..."abc"].map((rack) => ({ rack, tokens: [0] })), []);
  for (const node of cluster.nodes) await node.says("the cluster version is 0.8");
  const node = cluster.node(2);
  await node.stop();
  assertEquals(await node.start("-c node.yml", release.program).ended, 1);
  assertStringIncludes(node.output, OUTDATED);
  await node.startFromFile();
  await until("the upgraded node is ready", () => node.isReady());
});

// Release 0.7 would take a recorded id for that of a data file, and ask for an operator's consent after each restart.
testWithRelease(PREVIOUS_RELEASE, [], "a node in memory restarts beside 0.7, and returns to it", async (release) => {
  const locations = [0, 2 ** 31].map((token) => ({ rack: "a", tokens: [token] }));
  await using cluster = await startConfiguredCluster(locations, [], release);
  const node = cluster.node(1);
  await node.says("the cluster version is 0.7");
  for (const launch of [{}, {}, release]) {
    await node.stop();
    await node.startFromFile(launch);
    await until("the node is ready", () => node.isReady());
    using client = await cluster.node(0).connect();
    await succeed(client, [..."abcdefgh"].map((key) => ["SET", key, "v"]));
  }
});
