/** Real servers that say that they can't serve, and what clients and health checks see. */
import { assertEquals, assertMatch } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { freePort, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { show } from "../support/sim_cluster.ts";
import { startEngineNode } from "../support/test_node.ts";

interface Trouble {
  /** The first word of the server's error. */
  readonly code: string;
  readonly refusesReads: boolean;
  readonly begin: readonly (readonly string[])[];
  readonly end: readonly (readonly string[])[];
}

const troubles: readonly Trouble[] = [
  {
    code: "OOM",
    refusesReads: false,
    begin: [["CONFIG", "SET", "maxmemory", "1"]],
    end: [["CONFIG", "SET", "maxmemory", "0"]],
  },
  {
    code: "READONLY",
    refusesReads: false,
    begin: [["REPLICAOF", "127.0.0.1", String(freePort())]],
    end: [["REPLICAOF", "NO", "ONE"]],
  },
  {
    code: "MASTERDOWN",
    refusesReads: true,
    begin: [["CONFIG", "SET", "replica-serve-stale-data", "no"], ["REPLICAOF", "127.0.0.1", String(freePort())]],
    end: [["REPLICAOF", "NO", "ONE"]],
  },
  {
    code: "NOREPLICAS",
    refusesReads: false,
    begin: [["CONFIG", "SET", "min-replicas-to-write", "1"]],
    end: [["CONFIG", "SET", "min-replicas-to-write", "0"]],
  },
];

testWith(
  ["redis-server"],
  "a Redis server that can't serve is an unavailable replica, and its node isn't ready",
  async () => {
    await using own = await startRedis();
    await using other = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: own.port },
      { rack: "r2", tokens: [0], redisPort: other.port },
    ], ["replication: leaderless"]);
    using client = await cluster.node(0).connect();
    using server = await RespClient.connect(own.port);
    const ask = async (...args: string[]) => show(await client.call(...args));
    const readiness = () => cluster.node(0).fetch("/readyz");
    for (const { code, refusesReads, begin, end } of troubles) {
      await until("it is ready", async () => (await readiness()).status === 200);
      assertEquals(await ask("SET", "k", "old"), "OK");
      for (const command of begin) assertEquals(show(await server.call(...command)), "OK");
      const { missed_writes: missed } = await cluster.node(0).stats();
      assertEquals([code, await ask("SET", "k", "new")], [code, "OK"]);
      assertMatch(await ask("GET", "k"), refusesReads ? /^new$/ : /^(old|new)$/);
      assertEquals(await ask("PING"), "PONG");
      await until(
        "the missed write is counted",
        async () => (await cluster.node(0).stats()).missed_writes === missed! + 1,
      );
      await until(`it isn't ready: ${code}`, async () => (await readiness()).body.includes(`Storage: ${code} `));
      assertEquals((await readiness()).status, 503);
      assertEquals(await ask("DEL", "k"), "1");
      for (const command of end) assertEquals(show(await server.call(...command)), "OK");
    }
  },
);

testWith(
  ["redis-server"],
  "a client gets the error of the only Redis server, also for PING while it is busy",
  async () => {
    await using redis = await startRedis({ args: ["--busy-reply-threshold", "50"] });
    await using node = await startEngineNode(redis);
    using client = await RespClient.connect(node.port);
    using server = await RespClient.connect(redis.port);
    const ask = async (...args: string[]) => show(await client.call(...args));
    for (const { code, refusesReads, begin, end } of troubles) {
      for (const command of begin) await server.call(...command);
      // Redis refuses a write as READONLY before it looks at its primary.
      assertMatch(await ask(refusesReads ? "GET" : "INCR", "k"), new RegExp(`^-${code} `));
      for (const command of end) await server.call(...command);
    }
    const script = server.call("EVAL", "while true do end", "0");
    await until("PING fails", async () => (await ask("PING")).startsWith("-BUSY "));
    assertMatch(await ask("GET", "k"), /^-BUSY /);
    using operator = await RespClient.connect(redis.port);
    assertEquals(show(await operator.call("SCRIPT", "KILL")), "OK");
    await script;
    await until("PING succeeds", async () => await ask("PING") === "PONG");
  },
);
