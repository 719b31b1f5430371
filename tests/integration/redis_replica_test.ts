/** Replicas that share a log, on Redis servers: see protocols/redis/server/. */
import { assert, assertEquals, assertMatch, fail } from "@std/assert";
import { CommandKind, type Effect, EffectKind } from "../../core/effects/effect.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { EffectPair, RedisRunner } from "../support/effects.ts";
import { Choose, withMistake } from "../../protocols/redis/oracle/generators/choose.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { streams } from "../../protocols/redis/oracle/generators/streams.ts";
import { until } from "../support/program.ts";
import { redisPackages } from "../support/conda_packages.ts";
import { type RealServer, REDIS_7_0, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import { fromLatin1 } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";

const BATCHES = 31;
const BATCH = 40;

/** Redis compresses others. */
const randomBytes = (length: number) => {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i += 50_000) crypto.getRandomValues(bytes.subarray(i, i + 50_000));
  return bytes;
};
const textOf = ({ bytes }: Effect) =>
  String.fromCharCode(...bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");

async function withReplicas(
  body: (primary: TestRedisReplica, follower: TestRedisReplica, servers: readonly RealServer[]) => Promise<void>,
) {
  // Since 7.2, a read of a group that finds nothing creates its consumer, on the primary only.
  await using first = await startRedis(REDIS_7_0);
  await using second = await startRedis(REDIS_7_0);
  await using primary = await TestRedisReplica.open(first);
  await using follower = await TestRedisReplica.open(second);
  await body(primary, follower, [first, second]);
}

/** Returns a function that finds the first difference between the data of two servers. */
async function comparison(servers: readonly RealServer[]) {
  const clients = await Promise.all(servers.map(({ port }) => RespClient.connect(port)));
  const [first, second] = clients.map((client) => new RedisRunner(client));
  const pair = new EffectPair(first!, second!);
  return {
    async differenceIn(database: number) {
      for (const client of clients) await client.call("SELECT", database);
      return await pair.compare();
    },
    [Symbol.dispose]: () => clients.forEach((client) => client.close()),
  };
}

testWith(["redis-server"], "a follower's server has the same data after random commands", async () => {
  await withReplicas(async (primary, follower, servers) => {
    using comparing = await comparison(servers);
    const random = new SeededRandom(seed);
    const choose = new Choose(random);
    for (const [name, generator] of Object.entries({ ...generators, streams })) {
      for (let batch = 0; batch < BATCHES; batch++) {
        const commands: Args[] = [];
        const running = Array.from({ length: BATCH }, () => {
          const args = withMistake(choose, generator(choose), 25);
          if (/^(SWAPDB|SELECT)$/i.test(String(args[0]))) return undefined;
          commands.push(args);
          return primary.execute(args, CommandKind.Write, random.below(4) === 0 ? 1 : 0);
        });
        const effects = (await Promise.all(running)).flatMap((done) => done?.effects ?? []);
        if (effects.length > 0) assertEquals(await follower.apply(effects), false);
        for (const database of batch % 5 === 0 ? [0, 1] : []) {
          const difference = await comparing.differenceIn(database);
          if (difference === undefined) continue;
          fail(`seed ${seed}, ${name}, batch ${batch}, database ${database}: ${difference}
after ${commands.map(showCommand).join("\n      ")}
with the effects ${effects.map(textOf).join("\n      ")}`);
        }
      }
    }
  });
});

testWith(["redis-server"], "a copy of all keys gives another server the same data", async () => {
  await withReplicas(async (primary, follower, servers) => {
    using comparing = await comparison(servers);
    for (let i = 0; i < 500; i++) await primary.execute(["SET", `key ${i}`, i], CommandKind.Write, i % 3);
    await primary.execute(["RPUSH", "list", 1, 2, 3]);
    await primary.execute(["SET", "expiring", "x", "EX", 1000]);
    await follower.execute(["SET", "other", 1]);
    await follower.clear();
    await follower.apply(await primary.copies());
    for (const database of [0, 1, 2]) assertEquals(await comparing.differenceIn(database), undefined);
  });
});

testWith(["redis-server", "redis-server-8.8"], "an older server gets what it can store of a newer one", async () => {
  await using newer = await startRedis({ program: "redis-server-8.8" });
  await using older = await startRedis({ program: "redis-server" });
  await using primary = await TestRedisReplica.open(newer);
  await using follower = await TestRedisReplica.open(older);
  using client = await RespClient.connect(older.port);
  await primary.execute(["SADD", "set", "a", "b"]);
  await primary.execute(["RPUSH", "list", 1, 2]);
  await primary.execute(["ARSET", "array", 0, "a"]);
  await follower.execute(["SET", "array", "old"]);
  await follower.apply(await primary.copies());
  assertEquals((await client.call("SORT", "set", "ALPHA")).items!.map(({ text }) => text), ["a", "b"]);
  assertEquals((await client.call("LLEN", "list")).text, "2");
  assertEquals((await client.call("EXISTS", "array")).text, "0");
  // As a client's command, too.
  const { reply } = await primary.execute(["DUMP", "set"], CommandKind.Read);
  const dump = fromLatin1(/^\$\d+\r\n([^]*)\r\n$/.exec(reply!)![1]!);
  assertEquals((await follower.execute(["RESTORE", "copy", 0, dump])).reply, "+OK\r\n");
  const isLogged = () => follower.logger.lines.some((line) => line.includes("can't store 1 keys: their types"));
  await until("the log says what is missing", () => Promise.resolve(isLogged()));
  // The other effects of an entry apply.
  const [insertion, push] = [
    await primary.execute(["ARINSERT", "array", "b"]),
    await primary.execute(["RPUSH", "list", 3]),
  ];
  assertEquals(await follower.apply([...insertion.effects, ...push.effects]), false);
  assertEquals((await client.call("LLEN", "list")).text, "3");
});

testWith(["redis-server-8.8", "redis-server-7.4"], "a value that the server refuses is missing there", async () => {
  await using newer = await startRedis({ program: "redis-server-8.8" });
  await using older = await startRedis({ program: "redis-server-7.4" });
  await using primary = await TestRedisReplica.open(newer);
  await using follower = await TestRedisReplica.open(older);
  using client = await RespClient.connect(older.port);
  // Redis 7.4 lacks the module, and both versions write the same payloads of modules.
  await primary.execute(["VADD", "vectors", "VALUES", 2, 1, 2, "a"]);
  await primary.execute(["SET", "other", 1]);
  await follower.execute(["SET", "vectors", "old"]);
  assertEquals(await follower.apply(await primary.copies()), false);
  assertEquals((await client.call("KEYS", "*")).items!.map(({ text }) => text), ["other"]);
  const isLogged = () => follower.logger.lines.some((line) => line.includes("can't store 1 keys: their types"));
  await until("the log says what is missing", () => Promise.resolve(isLogged()));
});

testWith(["redis-server"], "copyNext() copies fewer keys at once if their values are large", async () => {
  await using server = await startRedis();
  await using primary = await TestRedisReplica.open(server);
  for (let i = 0; i < 60; i++) await primary.execute(["SET", `key ${i}`, randomBytes(200_000)]);
  const sizes: number[] = [];
  const copies = await primary.copies(sizes);
  assertEquals(copies.length, 60);
  assert(Math.max(...sizes) < 4 << 20, `a copy has ${Math.max(...sizes)} bytes`);
});

/** Redis 7.0 reports an expired key before the reply to the command that found it, and others after it. */
for (const program of ["redis-server", ...Object.keys(redisPackages)]) {
  testWith([program], `execute() logs what became of keys that commands found expired, with ${program}`, async () => {
    await using server = await startRedis({ program, args: ["--enable-debug-command", "yes"] });
    await using other = await startRedis({ program });
    await using primary = await TestRedisReplica.open(server);
    await using follower = await TestRedisReplica.open(other);
    using comparing = await comparison([server, other]);
    const clients = await Promise.all([server, other].map(({ port }) => RespClient.connect(port)));
    // The follower's clock is behind: it has the values, and for long. The other server deletes them when a command
    // finds them.
    const old: Args[] = [["SET", "a", 1], ["SET", "b", 1], ["HSET", "c", "old", 1], ["SADD", "d", 1], [
      "RPUSH",
      "e",
      1,
    ]];
    const keys = old.map((args) => args[1]!);
    for (const client of clients) await client.pipeline(old);
    const [client] = clients;
    // Redis 7.0 takes a time that ends during PEXPIRE for a `DEL`.
    await client!.pipeline([["DEBUG", "SET-ACTIVE-EXPIRE", 0], ...keys.map((key) => ["PEXPIRE", key, 100])]);
    await new Promise((resolve) => setTimeout(resolve, 110));

    const effects: Effect[] = [];
    const run = async (kind: CommandKind, ...args: Args) => {
      const done = await primary.execute(args, kind);
      effects.push(...done.effects);
      return done.reply;
    };
    assertEquals(await run(CommandKind.Write, "INCR", "a"), ":1\r\n");
    assertEquals(await run(CommandKind.Read, "MGET", "a", "b", "a"), "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n1\r\n");
    assertEquals(await run(CommandKind.Write, "HSET", "c", "new", 1), ":1\r\n");
    assertEquals(await run(CommandKind.Write, "SUNIONSTORE", "copy of d", "d"), ":0\r\n");
    assertEquals(await run(CommandKind.Block, "BLPOP", "e", 0), undefined);
    const isLogged = (key: unknown) => effects.some(({ kind, keys }) => kind === EffectKind.Exact && keys[0] === key);
    await until("the log has all of them", async () => {
      await run(CommandKind.Read, "GET", "a");
      return [...keys, "copy of d"].every(isLogged);
    });
    await follower.apply(effects);
    assertEquals(await comparing.differenceIn(0), undefined, effects.map(textOf).join("\n"));
    for (const client of clients) client.close();
  });
}

testWith(["redis-server"], "replies may be larger than what Redis allows clients that subscribe", async () => {
  await using server = await startRedis({ args: ["--client-output-buffer-limit", "pubsub 50kb 0 0"] });
  await using replica = await TestRedisReplica.open(server);
  const value = randomBytes(100_000);
  await replica.execute(["SET", "large", value]);
  assertEquals((await replica.execute(["GET", "large"], CommandKind.Read)).reply!.length, value.length + 11);
  assertEquals((await replica.copies()).length, 1);
});

testWith(["redis-server"], "copyKeys() copies values that are too large for one reply", async () => {
  await using server = await startRedis();
  await using replica = await TestRedisReplica.open(server);
  using client = await RespClient.connect(server.port);
  const value = randomBytes(3_000_000);
  const keys = Array.from({ length: 30 }, (_, i) => ({ database: 0, key: `key ${i}` }));
  for (const { key } of keys.slice(1)) await client.call("SET", key, value);
  const copies = await new Promise<readonly Effect[]>((copied, reject) =>
    replica.replica.copyKeys(keys, { copied, failed: () => reject(new Error("the server is down")) })
  );
  assertEquals(copies.map(({ keys }) => keys[0]), keys.map(({ key }) => key));
  assertEquals(copies.map(({ bytes }) => bytes.length > value.length), keys.map((_, i) => i > 0));
});

testWith(["redis-server"], "the log says why the connection for replicas was lost while the server is up", async () => {
  await using server = await startRedis();
  await using replica = await TestRedisReplica.open(server);
  using client = await RespClient.connect(server.port);
  // The reply is larger than the node accepts.
  await client.call("SETRANGE", "large", 70_000_000, "x");
  const failure = await replica.execute(["GET", "large"], CommandKind.Read).catch((error: Error) => error.message);
  assertEquals(failure, "the server is down");
  const isLogged = () => replica.logger.lines.some((line) => /is up, but .* was lost: .*above the limit/.test(line));
  await until("the log has the reason", () => Promise.resolve(isLogged()));
});

testWith(["redis-server"], "a replica learns of expired keys again after that connection was lost", async () => {
  await using server = await startRedis();
  await using replica = await TestRedisReplica.open(server);
  using client = await RespClient.connect(server.port);
  const [, id] = /^id=(\d+) .* psub=2 /m.exec((await client.call("CLIENT", "LIST")).text)!;
  assertEquals((await client.call("CLIENT", "KILL", "ID", id!)).text, "1");
  const isLogged = () =>
    replica.logger.lines.some((line) => /sent no notifications of expired or evicted keys for \d+ ms/.test(line));
  await until("the log says that reports may be missing", () => Promise.resolve(isLogged()));
  // The server has to get the command before this time, or there is nothing to expire.
  await replica.execute(["SET", "a", 1, "PX", 200]);
  await until("the deletion is logged", async () => {
    const { effects } = await replica.execute(["GET", "a"], CommandKind.Read);
    return effects.map(textOf).join() === "DEL a";
  });
});

testWith(["redis-server"], "the events that replicas need are added to those that users have set", async () => {
  await using server = await startRedis({ args: ["--notify-keyspace-events", "Kl"] });
  await using _replica = await TestRedisReplica.open(server);
  using client = await RespClient.connect(server.port);
  const events = async () => [...(await client.call("CONFIG", "GET", "notify-keyspace-events")).items![1]!.text].sort();
  assertEquals(await events(), ["E", "K", "e", "l", "x"]);
  await client.call("CONFIG", "SET", "notify-keyspace-events", "Ex");
  await until("the missing events are added again", async () => (await events()).join("") === "Eex");
});

testWith(["redis-server"], "a server that forbids CONFIG is reported, and used", async () => {
  await using server = await startRedis({ args: ["--rename-command", "CONFIG", ""] });
  await using replica = await TestRedisReplica.open(server);
  assertMatch(replica.logger.lines.join(), /doesn't let this node set notify-keyspace-events/);
  assertEquals((await replica.execute(["SET", "a", 1])).reply, "+OK\r\n");
  // Its scripts can't publish their changes, so they return them.
  const { effects } = await replica.execute(["EVAL", "redis.call('INCR', 'a') return redis.call('INCR', 'b')", 0]);
  assertEquals(effects.map(({ keys }) => keys.join()).sort(), ["a", "b"]);
});

testWith(["redis-server"], "a server may be silent while it stores a large value, or dumps keys", async () => {
  await withReplicas(async (primary) => {
    const value = "v".repeat(2 ** 21);
    const writes = [["SET", "k", value], ["SET", "k", value, "EX", 100], ["APPEND", "k", value]];
    for (const write of writes) {
      const executed = primary.execute(write);
      assert(primary.engine.patience > 0, `no patience for ${write[0]} with ${write.length} words`);
      await executed;
    }
    const copied = new Promise((resolve, reject) =>
      primary.replica.copyKeys([{ database: 0, key: "k" }], { copied: resolve, failed: reject })
    );
    assert(primary.engine.patience > 0);
    await copied;
    assertEquals(primary.engine.patience, 0);
  });
});
