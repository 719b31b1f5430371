/** What a Redis server stores of the logs, and what a replica makes of it: protocols/redis/server/journal.ts. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import type { SyncLevel } from "../../core/contracts/server_sync.ts";
import { CommandKind } from "../../core/effects/effect.ts";
import { LogMemory } from "../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../core/replication/log/stored_log.ts";
import { entryAt } from "../support/log_entries.ts";
import { until } from "../support/program.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { DATABASES, TestRedisReplica } from "../support/redis_replica.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

const COUNTERS = 40;
const KILLS = 4;

/** A replica with its log, as a primary has it. */
class LoggedReplica implements AsyncDisposable {
  readonly #replica: TestRedisReplica;
  readonly log: StoredLog;

  private constructor(replica: TestRedisReplica) {
    this.#replica = replica;
    this.log = new StoredLog(replica.replica, new LogMemory(1e9, 1e9));
    if (this.log.end === 0) {
      this.log.update({ epochs: [{ epoch: 1, start: 0, isDegraded: false }], isConsistent: true });
    }
  }
  /** Settles when the server can be used. */
  static async open(server: RealServer, level?: SyncLevel): Promise<LoggedReplica> {
    return new LoggedReplica(await TestRedisReplica.open(server, undefined, level));
  }
  get engine() {
    return this.#replica.engine;
  }
  get messages(): readonly string[] {
    return this.#replica.logger.lines;
  }

  /** Settles when the command is in the log, if it has changed something. */
  async run(...args: Args): Promise<string> {
    const { reply, effects } = await this.#replica.execute(args, CommandKind.Write);
    if (effects.length > 0) this.log.append(entryAt(this.log.end + 1, effects));
    return reply!;
  }
  /** To be called when the server has restarted. */
  recover(): void {
    this.log.recover();
  }
  get uncertainKeys(): readonly string[] {
    return this.log.uncertainKeys.map(({ key }) => key);
  }
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#replica[Symbol.asyncDispose]();
  }
}

testWith(["redis-server"], "a restarted node continues at the position that its server has", async () => {
  await using server = await startRedis();
  {
    await using replica = await LoggedReplica.open(server);
    for (let i = 0; i < 10; i++) await replica.run("SET", `key ${i}`, i);
    // It isn't logged, and changes nothing.
    await replica.run("DEL", "missing");
  }
  await using replica = await LoggedReplica.open(server);
  assertEquals([replica.log.after, replica.log.end, replica.log.isConsistent, replica.log.canVote], [
    9,
    9,
    true,
    false,
  ]);
  assertEquals(replica.uncertainKeys, ["key 9", "missing"]);
});

testWith(["redis-server"], "a restarted node has the entries again that had to survive it", async () => {
  await using server = await startRedis();
  {
    await using replica = await LoggedReplica.open(server);
    for (let i = 0; i < 5; i++) await replica.run("SET", `key ${i}`, i);
    replica.log.keepEntries(2);
    for (let i = 5; i < 10; i++) await replica.run("SET", `key ${i}`, i);
  }
  {
    await using replica = await LoggedReplica.open(server);
    const { log } = replica;
    // The last ones may not have reached the other replicas.
    assertEquals([log.after, log.slice(2).map(({ id }) => id.position)], [2, [3, 4, 5, 6, 7, 8]]);
    assertEquals(replica.uncertainKeys.length > 0, true);
    log.keepEntries(undefined);
    await replica.run("SET", "key", "x");
    await replica.run("SET", "key", "y");
  }
  await using replica = await LoggedReplica.open(server);
  assertEquals([replica.log.after > 7, replica.log.end], [true, replica.log.after]);
});

for (const level of ["full", "off"] as const) {
  testWith(
    ["redis-server"],
    `a killed server has all entries of the log, except for keys that the journal names (${level})`,
    async () => {
      const folder = await Deno.makeTempDir();
      const args = ["--appendonly", "yes", "--appendfsync", "no"];
      let server = await startRedis({ folder, args });
      try {
        await using replica = await LoggedReplica.open(server, level);
        let certain = 0;
        for (let kill = 0; kill < KILLS; kill++) {
          const { restarts } = replica.engine;
          const start = replica.log.end;
          const increment = async (first: number) => {
            for (let i = first; replica.engine.restarts === restarts && replica.engine.isServing; i++) {
              await replica.run("INCR", `counter ${kill}:${i % COUNTERS}`).catch(() => {});
            }
          };
          const clients = Promise.all([1, 5, 12, 30].map(increment));
          await until("there are entries", () => replica.log.end > start + 500);
          await server.stop("SIGKILL");
          await clients;
          server = await startRedis({ folder, args, port: server.port });
          await until("the server is back", () => replica.engine.isServing);
          replica.recover();
          const { log } = replica;
          assert(log.end > start && log.isConsistent, `the log ends at ${log.end}`);
          const counts = new Map<string, number>();
          for (const { effects } of log.slice(start)) {
            for (const key of effects[0]!.keys) counts.set(key, (counts.get(key) ?? 0) + 1);
          }
          using client = await RespClient.connect(server.port);
          for (const [key, count] of counts) {
            if (replica.uncertainKeys.includes(key)) continue;
            assertEquals((await client.call("GET", key)).text, String(count), key);
            certain++;
          }
        }
        assert(certain > 0, "the journal names all keys");
      } finally {
        await server.stop();
        await Deno.remove(folder, { recursive: true });
      }
    },
  );
}

testWith(["redis-server"], "a new connection closes the previous one of this node first", async () => {
  await using server = await startRedis();
  // As a node that was killed has left it.
  using previous = await RespClient.connect(server.port);
  const runId = /run_id:(\w+)/.exec((await previous.call("INFO", "server")).text)![1];
  const id = (await previous.call("CLIENT", "ID")).text;
  await previous.call("SELECT", DATABASES);
  await previous.call("HSET", "dynomite:journal", "link", `${runId} ${id}`);
  using other = await RespClient.connect(server.port);
  await using replica = await LoggedReplica.open(server);
  await assertRejects(() => previous.call("PING"));
  await other.call("PING");
  // The server remembers the new one, also without logs.
  await replica.run("SET", "a", 1);
  replica.engine.deleteLogs();
  await other.call("SELECT", DATABASES);
  const fields = async () => (await other.call("HKEYS", "dynomite:journal")).items!.map(({ text }) => text);
  await until("the records are deleted", async () => (await fields()).join() === "link");
});

testWith(["redis-server"], "a server without free memory stores the journal, too", async () => {
  await using server = await startRedis();
  {
    await using replica = await LoggedReplica.open(server);
    await replica.run("SET", "a", 1);
    await replica.run("SET", "b", 1);
    using client = await RespClient.connect(server.port);
    await client.call("CONFIG", "SET", "maxmemory", 1);
    const refusal = await replica.run("SET", "c", 1);
    assert(refusal.startsWith("-OOM"), refusal);
    assertEquals(await replica.run("DEL", "a"), ":1\r\n");
    await replica.run("DEL", "b");
  }
  await using replica = await LoggedReplica.open(server);
  assertEquals([replica.log.end, replica.uncertainKeys], [2, ["a", "b"]]);
});

testWith(["redis-server"], "a server that is read-only for a while isn't serving meanwhile", async () => {
  await using server = await startRedis();
  await using other = await startRedis();
  await using replica = await LoggedReplica.open(server);
  await replica.run("SET", "a", 1);
  using client = await RespClient.connect(server.port);
  const { restarts } = replica.engine;
  await client.call("REPLICAOF", "127.0.0.1", other.port);
  await assertRejects(() => replica.run("SET", "a", 2));
  assertEquals(replica.engine.isServing, false);
  await until("it has the data of the other one", async () => (await client.call("DBSIZE")).text === "0");
  await client.call("REPLICAOF", "NO", "ONE");
  await until("it accepts writes", () => replica.engine.isServing);
  assertEquals(replica.engine.restarts, restarts + 1);
  replica.recover();
  assertEquals([replica.log.end, replica.log.isConsistent], [0, false]);
});

testWith(["redis-server"], "a loading server isn't serving until it has its data", async () => {
  const folder = await Deno.makeTempDir();
  let server = await startRedis({ folder });
  try {
    await using replica = await LoggedReplica.open(server);
    for (let i = 0; i < 100; i++) await replica.run("SET", `key ${i}`, "x".repeat(100));
    using client = await RespClient.connect(server.port);
    await client.call("SAVE");
    await server.stop("SIGKILL");
    await until("the server is down", () => !replica.engine.isServing);
    // Microseconds for each key.
    const args = ["--key-load-delay", "10000", "--loading-process-events-interval-bytes", "1024"];
    const starting = startRedis({ folder, port: server.port, args });
    let wasLoading = false;
    await until("the server has loaded its data", async () => {
      using client = await RespClient.connect(server.port).catch(() => undefined) ??
        { call: undefined, [Symbol.dispose]() {} };
      if (client.call !== undefined && (await client.call("GET", "key 1")).text.startsWith("LOADING")) {
        wasLoading = true;
        assertEquals(replica.engine.isServing, false);
      }
      return replica.engine.isServing;
    });
    server = await starting;
    assertEquals(wasLoading, true);
    replica.recover();
    assertEquals([replica.log.end, replica.uncertainKeys], [100, ["key 98", "key 99"]]);
  } finally {
    await server.stop();
    await Deno.remove(folder, { recursive: true });
  }
});

testWith(
  ["redis-server"],
  "without a database for the journal, a restarted node copies all keys and says so",
  async () => {
    await using server = await startRedis({ args: ["--databases", String(DATABASES)] });
    {
      await using replica = await LoggedReplica.open(server);
      await replica.run("SET", "a", 1);
      await replica.run("SET", "b", 1);
      assertEquals(
        replica.messages.filter((line) => line.includes("can't store the log position of its data")).length,
        1,
      );
    }
    await using replica = await LoggedReplica.open(server);
    assertEquals(replica.log.end, 0);
  },
);
