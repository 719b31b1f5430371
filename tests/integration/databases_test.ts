/** Several databases with real Redis servers: behind one node, and in clusters. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { type NodeLocation, startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { withRedisRacks } from "../support/cluster/redis_racks.ts";
import { contentsOf, sortedContents } from "../support/contents.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";
import { show } from "../support/sim_cluster.ts";
import { startEngineNode } from "../support/test_node.ts";

const redis = ["redis-server"];

async function replies(client: RespClient, ...lines: string[]): Promise<string[]> {
  return (await client.pipeline(lines.map((line) => line.split(" ")))).map(showValue);
}

/** How often a Redis server has executed a command. */
async function calls(server: RealServer, command: string): Promise<number> {
  using client = await RespClient.connect(server.port);
  const { text } = await client.call("INFO", "commandstats");
  return Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(text)?.[1] ?? 0);
}

testWith(redis, "clients in different databases share a node and never see each other's keys", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  await Promise.all(Array.from({ length: 12 }, async (_, i) => {
    using client = await RespClient.connect(node.port, i % 2 === 0 ? 2 : 3);
    let database = i % 4;
    await client.call("SELECT", String(database));
    for (let round = 0; round < 40; round++) {
      // Half of the clients change their database all the time.
      if (i >= 6) database = round % 4;
      const lines = [`SELECT ${database}`];
      for (let k = 0; k < 10; k++) lines.push(`SET ${i}:${k} ${database}`, `GET ${i}:${k}`);
      const found = (await replies(client, ...lines)).filter((_, index) => index > 0 && index % 2 === 0);
      assertEquals(found, Array(10).fill(`$"${database}"`));
    }
  }));
});

testWith(redis, "a client that keeps its database costs the server no extra commands", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(node.port);
  // At its start, the node has looked for a cluster map.
  const selects = await calls(server, "select");
  await replies(client, "SELECT 9", "SET k v", "GET k", "DEL k");
  assertEquals([await calls(server, "multi"), await calls(server, "select") - selects], [0, 1]);
  assertEquals(await replies(client, "SELECT 0", "SET k 0", "GET k"), ["+OK", "+OK", '$"0"']);
  assertEquals(await calls(server, "multi"), 2);
});

testWith(redis, "a busy server refuses requests in other databases, and runs none in the wrong one", async () => {
  await using server = await startRedis({ args: ["--busy-reply-threshold", "50"] });
  await using node = await startEngineNode(server, { autoEjectHosts: false });
  using direct = await RespClient.connect(server.port);
  using client = await RespClient.connect(node.port);
  await replies(client, "SET k 0", "SELECT 1", "SET k 1", "SELECT 0", "GET k");
  const script = direct.call("EVAL", "while true do end", "0");
  const errors: string[] = [];
  await until("the server is busy", async () => {
    errors.push(...await replies(client, "SELECT 1", "FLUSHDB", "SELECT 0", "GET k"));
    return errors.some((error) => error.startsWith("-BUSY"));
  });
  using killer = await RespClient.connect(node.port);
  assertEquals((await killer.call("SCRIPT", "KILL")).text, "OK");
  await script;
  await until("the server works", async () => (await replies(client, "GET k"))[0] === '$"0"');
  assertEquals(await replies(client, "SELECT 1", "FLUSHDB", "DBSIZE"), ["+OK", "+OK", ":0"]);
  assertEquals(await replies(client, "SELECT 0", "GET k"), ["+OK", '$"0"']);
});

testWith(redis, "a server with fewer databases refuses the missing ones, and works with the others", async () => {
  await using server = await startRedis({ args: ["--databases", "4"] });
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(node.port);
  using other = await RespClient.connect(node.port);
  const missing = /^-ERR Storage: Datastore has fewer databases than the option databases says/;
  assertEquals(await replies(other, "SELECT 3", "SET k 3", "GET k"), ["+OK", "+OK", '$"3"']);
  assertEquals(await replies(client, "SET k 0", "GET k"), ["+OK", '$"0"']);
  // The second one would find the database, but the node knows only that some are missing.
  for (const database of [9, 2]) assertMatch((await replies(client, `SELECT ${database}`, "FLUSHDB"))[1]!, missing);
  using third = await RespClient.connect(node.port);
  assertMatch((await replies(third, "SELECT 9", "FLUSHDB"))[1]!, missing);
  assertEquals(await replies(client, "SELECT 0", "GET k", "DBSIZE"), ["+OK", '$"0"', ":1"]);
});

testWith(redis, "clients can't use the last database of the server, which is reserved", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(node.port);
  const outOfRange = "-ERR DB index is out of range";
  const lines = ["SET k v", "MOVE k 15", "SWAPDB 0 15", "COPY k k DB 15", "SELECT 15"];
  assertEquals(await replies(client, ...lines), ["+OK", ...Array(4).fill(outOfRange)]);
  const notDone = "-ERR FLUSHDB: not executed, because SELECT was refused; select another database";
  assertEquals(await replies(client, "FLUSHDB", "SELECT 0", "GET k"), [notDone, "+OK", '$"v"']);
  assertEquals(await replies(client, "MULTI", "MOVE k 15", "EXEC", "CONFIG GET databases"), [
    "+OK",
    "+QUEUED",
    `*[${outOfRange}]`,
    '*[$"databases" $"15"]',
  ]);
  using direct = await RespClient.connect(server.port);
  assertEquals(await replies(direct, "SELECT 15", "DBSIZE"), ["+OK", ":0"]);
});

testWith(redis, "with datastore_database clients have one database, whatever its number", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server, { datastoreDatabase: 5 });
  using client = await RespClient.connect(node.port);
  const outOfRange = "-ERR DB index is out of range";
  const lines = ["SET k v", "MOVE k 0", "SWAPDB 0 5", "COPY k j DB 0", "SELECT 1", "SELECT 0", "DBSIZE"];
  assertEquals(await replies(client, ...lines), ["+OK", ...Array(4).fill(outOfRange), "+OK", ":1"]);
  assertEquals(await replies(client, "MULTI", "SELECT 0", "GET k", "EXEC"), [
    "+OK",
    "+QUEUED",
    "+QUEUED",
    '*[+OK $"v"]',
  ]);
  assertMatch(
    (await client.call("INFO", "keyspace")).text,
    /^# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0(,subexpiry=0)?\r\n$/,
  );
  using direct = await RespClient.connect(server.port);
  assertEquals(await replies(direct, "DBSIZE", "SELECT 5", "GET k"), [":0", "+OK", '$"v"']);
});

/** Starts a Redis server for each location. */
async function withCluster(
  racks: readonly Omit<NodeLocation, "redisPort">[],
  test: (cluster: RealCluster, servers: readonly RealServer[]) => Promise<void>,
): Promise<void> {
  const servers = await Promise.all(racks.map(() => startRedis()));
  try {
    const locations = racks.map((rack, i) => ({ ...rack, redisPort: servers[i]!.port }));
    await using cluster = await startConfiguredCluster(locations);
    await test(cluster, servers);
  } finally {
    await Promise.all(servers.map((server) => server.stop("SIGKILL")));
  }
}

testWith([LOOPBACK_ADDRESSES, ...redis], "databases of a rack with two nodes, through either of them", async () => {
  await withCluster([{ rack: "r1", tokens: [0] }, { rack: "r1", tokens: [2 ** 31] }], async (cluster, servers) => {
    using a = await cluster.node(0).connect();
    using b = await cluster.node(1).connect();
    const keys = Array.from({ length: 40 }, (_, i) => `key${i}`);
    await replies(a, "SELECT 3", ...keys.map((key) => `SET ${key} three`), "EXPIRE key0 1000");
    assertEquals(await replies(b, "DBSIZE", "SELECT 3", "DBSIZE", "GET key7"), [":0", "+OK", ":40", '$"three"']);
    for (const server of servers) {
      using direct = await RespClient.connect(server.port);
      const [, size] = await replies(direct, "SELECT 3", "DBSIZE");
      assert(size !== ":0" && size !== ":40", `the nodes share the keys, one has ${size}`);
    }
    assertMatch(
      (await replies(b, "INFO keyspace"))[0]!,
      /# Keyspace\\x0d\\x0adb3:keys=40,expires=1,avg_ttl=\d+(,subexpiry=0)?\\x0d\\x0a/,
    );
    assertEquals(await replies(b, "MOVE key0 1", "COPY key1 key1 DB 1", "SWAPDB 3 0", "DBSIZE"), [
      ":1",
      ":1",
      "+OK",
      ":0",
    ]);
    assertEquals(await replies(a, "SELECT 0", "DBSIZE", "SELECT 1", "MGET key0 key1"), [
      "+OK",
      ":39",
      "+OK",
      '*[$"three" $"three"]',
    ]);
    assertEquals(await replies(a, "FLUSHDB", "DBSIZE", "SELECT 0", "DBSIZE"), ["+OK", ":0", "+OK", ":39"]);
    assertEquals(await replies(b, "FLUSHALL", "SELECT 0", "DBSIZE"), ["+OK", "+OK", ":0"]);
  });
});

/** All keys of the first databases of a server. */
async function databasesOf(server: RealServer): Promise<[string, string][][]> {
  using client = await RespClient.connect(server.port);
  const found: [string, string][][] = [];
  for (const database of ["0", "1", "2"]) {
    await client.call("SELECT", database);
    found.push(sortedContents(await contentsOf(async (...args) => show(await client.call(...args)))));
  }
  return found;
}

testWith(
  [LOOPBACK_ADDRESSES, ...redis],
  "two racks have the same databases after clients have moved keys between them",
  async () => {
    await withCluster([{ rack: "r1", tokens: [0] }, { rack: "r2", tokens: [0] }], async (cluster, servers) => {
      console.log(`seed ${seed}`);
      // Each client has keys of its own: without a primary, the racks may run writes of two clients in different order.
      await Promise.all(Array.from({ length: 8 }, async (_, i) => {
        const random = new SeededRandom(seed + i);
        using client = await cluster.node(i % 2).connect();
        for (let round = 0; round < 100; round++) {
          const lines = Array.from({ length: 12 }, () => {
            const key = `${i}:${random.below(4)}`;
            const database = random.below(3);
            return [
              `SELECT ${database}`,
              `MOVE ${key} ${database}`,
              `COPY ${key} ${i}:0 DB ${database} REPLACE`,
              `INCR ${key}`,
              `DEL ${key}`,
              `APPEND ${key} ${round % 10}`,
            ][random.below(6)]!;
          });
          await replies(client, ...lines);
        }
      }));
      let contents: [string, string][][][] = [];
      await until("both racks have run everything", async () => {
        // A key can be gone before its value is read.
        contents = await Promise.all(servers.map(databasesOf)).catch(() => []);
        return contents.length > 0 && JSON.stringify(contents[0]) === JSON.stringify(contents[1]);
      }).catch(() => assertEquals(contents[0], contents[1]));
      assert(contents[0]!.every((database) => database.length > 0), "every database has keys");
    });
  },
);

testWith([LOOPBACK_ADDRESSES, ...redis], "three racks run a transaction whose MOVE or SELECT fails", async () => {
  await withCluster(["r1", "r2", "r3"].map((rack) => ({ rack, tokens: [0] })), async (cluster, servers) => {
    using client = await cluster.node(0).connect();
    for (const [i, failing] of ["MOVE k 99", "COPY k l DB 99", "SELECT -1"].entries()) {
      const [result] = (await client.pipeline(["MULTI", failing, "INCR n", "EXEC"].map((line) => line.split(" "))))
        .slice(-1);
      assertEquals(result!.items?.map(({ text }) => text), ["ERR DB index is out of range", String(i + 1)], failing);
    }
    for (const server of servers) {
      using direct = await RespClient.connect(server.port);
      await until("the server has all increments", async () => (await direct.call("GET", "n")).text === "3");
    }
  });
});

testWith([LOOPBACK_ADDRESSES, ...redis], "a replicated script can't use the reserved database", async () => {
  await withRedisRacks(async ({ client }) => {
    await client.call("SET", "k", "v");
    for (const line of ["SELECT 15", "SWAPDB 0 15", "move k 15", "COPY k l REPLACE db 15"]) {
      const reply = await client.call("EVAL", "return redis.pcall(unpack(ARGV))", 1, "k", ...line.split(" "));
      assertEquals(reply.text, "ERR DB index is out of range", line);
    }
    for (const call of ["'SELECT', 15", "'SELECT', ARGV[1]", "'COPY', KEYS[1], 'l', 'DB', 15", "'SWAPDB', 15, 0"]) {
      const reply = await client.call("EVAL", `local _ = _G return redis.call(${call})`, 1, "k", 15);
      assertMatch(reply.text, /may name a database only by a constant/, call);
    }
    assertEquals((await client.call("EVAL", "local _ = _G return redis.call('SELECT', 14)", 0)).text, "OK");
    const loop = "function(_, args) for _, n in ipairs(args) do redis.call('SELECT', n) end return 1 end";
    await client.call("FUNCTION", "LOAD", `#!lua name=visits\nredis.register_function('visit', ${loop})`);
    assertEquals(show(await client.call("FCALL", "visit", 0, 1, 14)), "1");
    assertMatch((await client.call("FCALL", "visit", 0, 1, 15)).text, /DB index is out of range/);
    const script = "redis.pcall('SELECT', 15) return redis.call('COPY', KEYS[1], '15', 'DB', 14)";
    assertEquals(show(await client.call("EVAL", script, 1, "k")), "1");
    assertEquals(await replies(client, "KEYS *", "SELECT 14", "GET 15"), ['*[$"k"]', "+OK", '$"v"']);
  });
});

testWith(redis, "a blocked client gets an element that comes from another database", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  for (const { port } of [server, node]) {
    using blocked = await RespClient.connect(port);
    using client = await RespClient.connect(port);
    await replies(blocked, "SELECT 2");
    const ways = [
      ["SELECT 2", "LPUSH q 0", "SELECT 0"],
      ["LPUSH q 1", "MOVE q 2"],
      ["LPUSH list 2", "COPY list q DB 2"],
      ["MULTI", "SELECT 2", "LPUSH q 3", "SELECT 0", "EXEC"],
      ["FLUSHALL", "LPUSH q 4", "SWAPDB 0 2"],
    ];
    for (const [i, way] of ways.entries()) {
      const popped = blocked.call("BLPOP", "q", "9");
      await client.call("PING");
      await new Promise((resolve) => setTimeout(resolve, 50));
      await replies(client, ...way);
      assertEquals(showValue(await popped), `*[$"q" $"${i}"]`, way.join(", "));
    }
  }
});
