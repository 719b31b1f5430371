/** Keys can be copied between the embedded engine and a Redis server with DUMP and RESTORE, in both directions. */
import { assertEquals } from "@std/assert";
import { convertPayload } from "../../protocols/redis/rdb/conversion.ts";
import { versionOf } from "../../protocols/redis/rdb/payload.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { fromLatin1 } from "../support/resp_value.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

const text = (length: number) => "abcdefgh, and again: ".repeat(length / 20).slice(0, length);
const LATER = 4_000_000_000_000;
const numbers = Array.from({ length: 600 }, (_, i) => i * 7);

/** One key for each form in which Redis dumps a value. */
const commands: readonly Args[] = [
  ["SET", "string:short", "value"],
  ["SET", "string:int8", "-5"],
  ["SET", "string:int16", "-3000"],
  ["SET", "string:int32", "70000"],
  ["SET", "string:int64", "99999999999"],
  ["SET", "string:compressed", text(100_000)],
  ["SET", "string:binary", Uint8Array.from({ length: 256 }, (_, i) => i)],
  ["RPUSH", "list:small", "a", "1", "-1", "127", "128", "-4096", "4095", "32768", "8388607", "-8388608", "99999999999"],
  ["RPUSH", "list:strings", text(63), text(64), text(4095), text(4096), "", text(20_000)],
  ["RPUSH", "list:long", ...numbers],
  ["SADD", "set:int16", 1, -2, 300],
  ["SADD", "set:int32", 1, 70_000],
  ["SADD", "set:int64", 1, "-99999999999"],
  ["SADD", "set:text", "a", "b", 3],
  ["HSET", "hash:small", "b", 1, "a", text(30)],
  ["HSET", "hash:large", ...numbers],
  ["ZADD", "zset:small", 1, "a", "-inf", "b", 2.5, "c", "1e300", "d"],
  ["ZADD", "zset:large", ...numbers],
];
const readers: Readonly<Record<string, (key: string) => Args>> = {
  string: (key) => ["GET", key],
  list: (key) => ["LRANGE", key, 0, -1],
  set: (key) => ["SORT", key, "ALPHA"],
  hash: (key) => ["HGETALL", key],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
};

async function valueOf(client: RespClient, key: string): Promise<unknown> {
  const type = key.split(":")[0]!;
  const { items, text } = await client.call(...readers[type]!(key));
  const values = items?.map((item) => item.text) ?? text;
  // Versions write scores with another number of digits.
  if (type === "zset") return (values as string[]).map((value) => Number.isNaN(Number(value)) ? value : Number(value));
  if (type !== "hash") return values;
  const fields = values as string[];
  return fields.map((field, i) => i % 2 === 0 ? `${field} ${fields[i + 1]}` : "").sort();
}

testWith([REFERENCE], "DUMP and RESTORE copy keys between the embedded engine and Redis", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using embedded = await startEmbeddedNode();
  using redis = await RespClient.connect(server.port);
  using node = await RespClient.connect(embedded.port);
  for (const [from, to] of [[redis, node], [node, redis]] as const) {
    await from.call("FLUSHALL");
    await to.call("FLUSHALL");
    for (const command of commands) {
      const key = command[1] as string;
      await from.call(...command);
      const payload = fromLatin1((await from.call("DUMP", key)).text);
      assertEquals((await to.call("RESTORE", key, 0, payload)).text, "OK", key);
      assertEquals(await valueOf(to, key), await valueOf(from, key), key);
    }
  }
});

testWith([REFERENCE], "DUMP and RESTORE copy streams with their consumer groups", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using embedded = await startEmbeddedNode();
  using redis = await RespClient.connect(server.port);
  using node = await RespClient.connect(embedded.port);
  const steps: readonly Args[] = [
    ...numbers.slice(0, 30).map((n): Args => ["XADD", "s", `${1 + n}-${n}`, "name", `value ${n}`, "n", n]),
    ["XADD", "s", "1000-5", "other", text(5000)],
    ["XADD", "s", "18446744073709551615-3", "name", "x", "n", 1],
    ["XDEL", "s", "8-7"],
    ["XGROUP", "CREATE", "s", "g", 0],
    ["XGROUP", "CREATE", "s", "unread", "1000-0"],
    ["XREADGROUP", "GROUP", "g", "alice", "COUNT", 3, "STREAMS", "s", ">"],
    ["XREADGROUP", "GROUP", "g", "bob", "COUNT", 2, "STREAMS", "s", ">"],
    ["XREADGROUP", "GROUP", "g", "bob", "STREAMS", "s", 0],
    ["XGROUP", "CREATECONSUMER", "s", "unread", "carol"],
  ];
  for (const [from, to] of [[redis, node], [node, redis]] as const) {
    await from.call("FLUSHALL");
    await to.call("FLUSHALL");
    for (const step of steps) await from.call(...step);
    const payload = fromLatin1((await from.call("DUMP", "s")).text);
    assertEquals((await to.call("RESTORE", "s", 0, payload)).text, "OK");
    // The node counts the inner nodes of Redis' tree by a simple rule. Its payloads, which Redis 7.0 can read, lack
    // active times.
    const describe = async (client: RespClient) =>
      new TextDecoder("latin1").decode((await client.call("XINFO", "STREAM", "s", "FULL", "COUNT", 0)).raw)
        .replaceAll(from === node ? /(radix-tree-\w+|active-time)\r\n:-?\d+/g : /(radix-tree-\w+)\r\n:\d+/g, "$1");
    assertEquals(await describe(to), await describe(from));
  }
});

/** With the version of their payloads. */
const servers = { "redis-server": 10, "redis-server-7.2": 11, "redis-server-8.8": 14, "valkey-server": 80 };
/** Types and forms that some versions have. */
const newerCommands: readonly Args[] = [
  ["SADD", "set:small", "a", "b", 3],
  ["HSET", "hash:expiring", "b", 1, "a", text(30), "c", "x"],
  ["HPEXPIREAT", "hash:expiring", LATER, "FIELDS", 1, "a"],
  ["HSET", "hash:long expiring", "b", 1, "a", text(100)],
  ["HPEXPIREAT", "hash:long expiring", LATER, "FIELDS", 1, "a"],
  ["XADD", "stream", "1-1", "a", "b"],
  ["XADD", "stream", "2-1", "a", "b"],
  ["XGROUP", "CREATE", "stream", "g", 0],
  ["XREADGROUP", "GROUP", "g", "alice", "STREAMS", "stream", ">"],
  ["XNACK", "stream", "g", "FAIL", "IDS", 1, "1-1"],
  ["XADD", "stream", "IDMP", "producer", "id", "*", "a", "b"],
];

testWith(["redis-server-8.8"], "types that a server lacks aren't converted for it", async () => {
  await using server = await startRedis({ program: "redis-server-8.8" });
  using client = await RespClient.connect(server.port);
  await client.call("VADD", "vectors", "VALUES", 2, 1, 2, "a");
  await client.call("ARSET", "array", 0, "a");
  for (const key of ["vectors", "array"]) {
    const payload = fromLatin1((await client.call("DUMP", key)).text);
    for (const version of [10, 11, 80]) assertEquals(convertPayload(payload, version), undefined, `${key}, ${version}`);
    assertEquals(convertPayload(payload, 14), payload);
  }
});

for (const [from, fromVersion] of Object.entries(servers)) {
  for (const [to, toVersion] of Object.entries(servers)) {
    if (from === to) continue;
    testWith([from, to], `payloads of ${from} are converted for ${to}`, async () => {
      await using source = await startRedis({ program: from });
      await using target = await startRedis({ program: to });
      using reader = await RespClient.connect(source.port);
      using writer = await RespClient.connect(target.port);
      for (const command of [...commands, ...newerCommands]) {
        // A server that lacks the command has nothing to copy.
        await reader.call(...command);
      }
      const keys = (await reader.call("KEYS", "*")).items!.map((key) => key.text!);
      assertEquals(keys.length, commands.length + 4);
      for (const key of keys) {
        const payload = fromLatin1((await reader.call("DUMP", key)).text);
        assertEquals(versionOf(payload), fromVersion);
        const converted = convertPayload(payload, toVersion)!;
        assertEquals((await writer.call("RESTORE", key, 0, converted)).text, "OK", key);
        if (key === "stream") {
          assertEquals((await writer.call("XLEN", key)).text, (await reader.call("XLEN", key)).text);
          assertEquals((await writer.call("XPENDING", key, "g")).items![0]!.text, "2");
          continue;
        }
        assertEquals(await valueOf(writer, key), await valueOf(reader, key), key);
        const expiresAt = async (client: RespClient) => {
          const { items } = await client.call("HPEXPIRETIME", key, "FIELDS", 2, "a", "b");
          return items?.map(({ text }) => text);
        };
        if (!key.includes("expiring") || Math.min(fromVersion, toVersion) < 12) continue;
        assertEquals(await expiresAt(writer), [String(LATER), "-1"]);
      }
    });
  }
}

for (const program of ["redis-server-7.4", "redis-server-8.8"]) {
  testWith([program], `DUMP and RESTORE copy the expiry times of fields to and from ${program}`, async () => {
    await using server = await startRedis({ program, args: ["--enable-debug-command", "yes"] });
    await using embedded = await startEmbeddedNode({ enableDebugCommand: true });
    using redis = await RespClient.connect(server.port);
    using node = await RespClient.connect(embedded.port);
    const digestAt = async (client: RespClient) => (await client.call("DEBUG", "DIGEST")).text;
    for (const [from, to] of [[redis, node], [node, redis]] as const) {
      for (const others of [[], numbers]) {
        await from.call("DEL", "h");
        await from.call("HSET", "h", "a", 1, "b", 2, "c", 3, ...others);
        await from.call("HPEXPIREAT", "h", LATER, "FIELDS", 1, "c");
        await from.call("HPEXPIREAT", "h", LATER + 2 ** 40, "FIELDS", 1, "a");
        const payload = fromLatin1((await from.call("DUMP", "h")).text);
        assertEquals((await to.call("RESTORE", "h", 0, payload, "REPLACE")).text, "OK");
        const times = (await to.call("HPEXPIRETIME", "h", "FIELDS", 3, "a", "b", "c")).items!;
        assertEquals(times.map(({ text }) => Number(text)), [LATER + 2 ** 40, -1, LATER]);
        assertEquals(await digestAt(to), await digestAt(from));
      }
    }
  });
}
