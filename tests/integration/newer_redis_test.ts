/**
 * Commands and options that Redis has had since 7.2, and Valkey: what they do on the server of a primary must reach
 * those of the other replicas. A node doesn't know them all.
 */
import { assertEquals } from "@std/assert";
import { effectsForOthers } from "../../core/replication/log/merge.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { commandsFor, forms, inScript, STREAM, streamWrites, valuesOf } from "../support/examples/later_streams.ts";
import { parse } from "../support/examples/mod.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { type RespValue, showValue } from "../support/resp_value.ts";

interface Replicas {
  /** Of their servers. */
  readonly clients: readonly RespClient[];
  /** Runs commands on the primary, and applies the effects to the follower. */
  run(...commands: readonly Args[]): Promise<void>;
}

/** `second`: the program of the follower's server, if it isn't the same. */
async function withReplicas(
  program: string,
  body: (replicas: Replicas) => Promise<void>,
  second: string = program,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const programs = [program, second];
  const servers = await Promise.all(programs.map(async (program) => stack.use(await startRedis({ program }))));
  const clients = await Promise.all(servers.map(async ({ port }) => stack.use(await RespClient.connect(port))));
  const replicas = await Promise.all(servers.map(async (server) => stack.use(await TestRedisReplica.open(server))));
  const [primary, follower] = [replicas[0]!, replicas[1]!];
  await body({
    clients,
    async run(...commands) {
      for (const command of commands) {
        const { effects } = await primary.execute(command);
        if (effects.length > 0) assertEquals(await follower.apply(effects), false, String(command));
      }
    },
  });
}

const readers: Readonly<Record<string, (key: string) => Args>> = {
  string: (key) => ["GET", key],
  hash: (key) => ["HGETALL", key],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  stream: (key) => ["XRANGE", key, "-", "+"],
};

/** All data of a server, as text. The delivery times of messages are left out: they are those of the node. */
async function contentOf(client: RespClient): Promise<string[]> {
  const keys = (await client.call("KEYS", "*")).items!.map(({ text }) => text).sort();
  const lines: string[] = [];
  for (const key of keys) {
    const { text: type } = await client.call("TYPE", key);
    const values: RespValue[] = [await client.call(...readers[type]!(key)), await client.call("PEXPIRETIME", key)];
    if (type === "hash") {
      const fields = (await client.call("HKEYS", key)).items!.map(({ text }) => text).sort();
      values[0] = await client.call("HMGET", key, ...fields);
      values.push(await client.call("HPEXPIRETIME", key, "FIELDS", fields.length, ...fields));
      lines.push(fields.join(" "));
    }
    for (const { items } of type === "stream" ? (await client.call("XINFO", "GROUPS", key)).items! : []) {
      const pending = await client.call("XPENDING", key, items![1]!.text, "-", "+", 100);
      for (const message of pending.items!) values.push({ ...message, items: message.items!.toSpliced(2, 1) });
    }
    lines.push(`${key}: ${values.map(showValue).join(" ")}`);
  }
  return lines;
}
async function assertEqualData({ clients }: Replicas, message?: string): Promise<void> {
  assertEquals(await contentOf(clients[1]!), await contentOf(clients[0]!), message);
}

const redis = String.raw`
SET a 1
SET a 2 IFEQ 1
SET a 3 IFEQ wrong
SET a 4 IFEQ wrong GET
SET a 5 IFNE 1 EX 100 GET
SET a 6 EX 200 IFEQ 5
SET g ifne IFNE 1 GET
SET g 2 GET IFEQ ifne
SET g 3 IFEQ 2 IFEQ wrong GET
SET g 4 IFEQ wrong IFEQ 2 GET
SET g 5 IFDEQ 0123456789abcdef GET
SET g "" IFDNE 0123456789abcdef GET
SET g 6 IFDEQ 2D06800538D394C2 GET
SET absent 1 IFEQ "" GET
MULTI 4 8 HSETEX o EX 100 FIELDS 1 f v 3 EXPIRE o 500 3 COPY o p 5 HGETDEL o FIELDS 1 f
DELEX a IFEQ 7
SET n 5
INCREX n BYINT 3 EX 100
XADD s 1-1 f v
XADD s KEEPREF * f v
XADD s NOMKSTREAM ACKED * f v
XADD s KEEPREF MAXLEN ~ 10 * f v
XADD s MAXLEN 10 KEEPREF * f v
XADD s IDMP p 1 * f v
XADD s IDMP p 1 * f v
XADD s IDMPAUTO p * f v
XGROUP CREATE s g 0
XREADGROUP GROUP g c1 COUNT 4 STREAMS s >
XREADGROUP GROUP g c2 CLAIM 0 STREAMS s >
XDEL s 1-1
XGROUP CREATE s h 0
XREADGROUP GROUP h c1 COUNT 3 STREAMS s >
XREADGROUP GROUP h c2 COUNT 4 CLAIM 0 STREAMS s >
XREADGROUP GROUP h c2 CLAIM 0 NOACK STREAMS s >
XREADGROUP GROUP h c3 CLAIM 0 STREAMS s 0
XADD t 1-1 f v
XADD t 2-1 f v
XADD t 3-1 f v
XADD t 4-1 f v
XGROUP CREATE t g 0
XREADGROUP GROUP g c STREAMS t >
XNACK t g SILENT IDS 1 1-1
XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS t >
XACKDEL t g IDS 2 1-1 9-9
XACKDEL t g ACKED IDS 1 2-1
XDELEX t ACKED IDS 1 3-1
XDELEX t DELREF IDS 1 3-1
XADD s DELREF MAXLEN = 4 * f v
XTRIM s MAXLEN 3 DELREF
XTRIM s MAXLEN 2 KEEPREF
XTRIM s MAXLEN ~ 0 ACKED
SET b abc
BITOP DIFF c a b
BITOP ONE d a b
ZADD z 1 a 2 b
EVAL "return redis.call('ZUNIONSTORE', KEYS[1], 1, KEYS[2], 'AGGREGATE', 'COUNT')" 2 x z
ZADD z 1 a 2 b
ZUNIONSTORE y 1 z AGGREGATE COUNT
EVAL "return redis.call('SET', KEYS[1], '1', 'IFEQ', '7', 'GET')" 1 a
EVAL "return redis.call('SET', KEYS[1], '1', 'IFEQ', '6', 'EX', 100)" 1 a
EVAL "return redis.call('XREADGROUP', 'GROUP', 'h', 'c4', 'CLAIM', 0, 'STREAMS', KEYS[1], '>')" 1 s
EVAL "redis.call('XADD', KEYS[1], 'IDMP', 'p', '2', '*', 'f', redis.call('TIME')[1])" 1 s
EVAL "return redis.call('MSETEX', 1, KEYS[1], '1', 'EX', 100)" 1 m
`;
/** Redis 7.4 has them without HSETEX and HGETEX. */
const fields = String.raw`
HSET h a 1 b 2 c 3 d 4
HPEXPIRE h 100000 FIELDS 1 a
HINCRBYFLOAT h a 1.5
HINCRBYFLOAT h b 1.5
HPEXPIRE h 100000 FIELDS 1 c
HINCRBY h c 1
HSETNX h c 5
HSETNX h e 5
EVAL "redis.call('HINCRBY', KEYS[1], 'c', 2) return redis.call('HINCRBYFLOAT', KEYS[1], 'a', '0.25')" 1 h
EVAL "for i = 1, 2 do redis.call('HINCRBY', KEYS[1], 'c', i) redis.call('HINCRBYFLOAT', KEYS[1], 'a', 1) end" 1 h
EVAL "redis.call('HSET', KEYS[1], 'a', 1) return redis.call('HEXPIRE', KEYS[1], 100, 'FIELDS', 1, 'a')" 1 i
`;
const newerFields = String.raw`
HSETEX j EX 100 FIELDS 2 a 1 b 2
HGETEX j PERSIST FIELDS 1 a
HGETDEL j FIELDS 1 b
EVAL "return redis.call('HSETEX', KEYS[1], 'EX', 100, 'FIELDS', 1, 'a', '1')" 1 k
`;
const valkey = String.raw`
SET a 1
SET a 2 IFEQ 1 EX 100
SET a 3 IFEQ wrong
SET a 4 IFEQ wrong GET
SET a 5 IFEQ 2 GET
DELIFEQ a 7
EVAL "server.call('SET', KEYS[1], '1', 'EX', 100)" 1 b
`;

for (
  const [program, commands] of [
    ["redis-server-8.8", redis + fields + newerFields],
    ["valkey-server", valkey + fields + newerFields],
  ] as const
) {
  testWith(
    [program],
    `commands and options that are new in ${program} reach all replicas`,
    () =>
      withReplicas(program, async (replicas) => {
        for (const command of parse(commands)) {
          await replicas.run(command);
          await assertEqualData(replicas, command.join(" "));
        }
      }),
  );

  testWith(
    [program],
    `replicas have the same fields after some have expired, with ${program}`,
    () =>
      withReplicas(program, async (replicas) => {
        const { run, clients } = replicas;
        const [primary, follower] = [clients[0]!, clients[1]!];
        const names = ["a", "b", "c", "d", "e", "f"];
        await run(["HSET", "h", ...names.flatMap((name) => [name, 5]), "other", 1]);
        await run(["HEXPIRE", "h", 100, "FIELDS", names.length, ...names]);
        const expire = async (client: RespClient, ...fields: readonly string[]) => {
          await client.call("HPEXPIRE", "h", 1, "FIELDS", fields.length, ...fields);
          const exist = () => client.pipeline(fields.map((field) => ["HEXISTS", "h", field]));
          await until("the fields have expired", async () => (await exist()).every(({ text }) => text === "0"));
        };
        // Each of the servers is the first to delete some of them.
        await expire(follower, "a", "b", "e");
        await expire(primary, "c", "d", "f");
        await run(["HINCRBY", "h", "a", 1], ["HINCRBYFLOAT", "h", "b", 0.5], ["HINCRBY", "h", "c", 1]);
        await run(["HSETNX", "h", "d", 1]);
        // MULTI with the number of its commands, and that of the arguments of each.
        await run(["MULTI", 2, 4, "HINCRBY", "h", "e", 1, 4, "HINCRBY", "h", "f", 1]);
        await assertEqualData(replicas);
        const values = (await follower.call("HMGET", "h", ...names)).items!.map(({ text }) => text);
        assertEquals(values, ["6", "5.5", "1", "1", "6", "1"]);
      }),
  );
}

testWith(
  ["redis-server-8.8"],
  "an invalid command whose effect needs a query doesn't discard its transaction",
  () =>
    withReplicas("redis-server-8.8", async ({ run, clients }) => {
      await run(["MULTI", 2, 6, "HEXPIRE", "h", 100, "FIELDS", 0, "f", 3, "SET", "k", "v"]);
      assertEquals((await clients[1]!.call("GET", "k")).text, "v");
    }),
);

testWith(
  ["redis-server", "redis-server-8.8"],
  "a replica with an older server has the values of fields that expire",
  () =>
    withReplicas("redis-server-8.8", async ({ run, clients }) => {
      await run(["HSET", "h", "a", 1, "b", 1], ["HEXPIRE", "h", 100, "FIELDS", 1, "a"]);
      await run(["HINCRBY", "h", "a", 1], ["HINCRBYFLOAT", "h", "a", 0.5]);
      await run(["MULTI", 2, 4, "HINCRBY", "h", "b", 1, 3, "SET", "k", "v"]);
      const values = await clients[1]!.pipeline([["HGET", "h", "a"], ["HGET", "h", "b"], ["GET", "k"]]);
      assertEquals(values.map(({ text }) => text), ["2.5", "2", "v"]);
    }, "redis-server"),
);

testWith(["redis-server-8.8"], "later writes to streams reach a follower with Redis 8.8 as changes", async () => {
  await using stack = new AsyncDisposableStack();
  const start = async () => {
    const server = stack.use(await startRedis({ program: "redis-server-8.8" }));
    return [stack.use(await TestRedisReplica.open(server)), stack.use(await RespClient.connect(server.port))] as const;
  };
  const [[primary, first], [follower, second]] = [await start(), await start()];
  primary.engine.allowLaterCommands(true);
  const run = async (command: Args) => {
    const { reply, effects } = await primary.execute(command);
    assertEquals(/^-|\n-[A-Z]/.test(reply!), false, reply);
    assertEquals(effects.filter(({ bytes }) => /RESTORE|EVAL/.test(new TextDecoder().decode(bytes))), []);
    if (effects.length > 0) assertEquals(await follower.apply(effects), false);
    return effects.length;
  };
  const inTransaction = (command: string[]) => ["MULTI", 2, command.length, ...command, 2, "GET", "k"];
  for (const [i, form] of [(command: string[]) => command, inScript, inTransaction].entries()) {
    for (const [line] of streamWrites) {
      for (const command of commandsFor(`${i} ${line}`, STREAM)) await run(command);
      for (const command of commandsFor(`${i} ${line}`, line)) await run(form(command));
    }
    for (const trim of [[], ["MAXLEN", "1"], ["MAXLEN", "0"]]) {
      const add = (tag: string) => run(form(["XADD", `${i} ${trim}`, "IDMP", "p", tag, ...trim, "*", "f", "v"]));
      const counts = await Array.fromAsync("abab", add);
      assertEquals(counts.map(Boolean), [true, true, false, false], "only a duplicate has no effect");
    }
  }
  // The hash function of IDMPAUTO has a case for each of these ranges of lengths.
  for (const length of [0, 1, 8, 9, 24, 25, 60, 120, 121, 160, 232, 233, 3000]) {
    const value = "0123456789abc".repeat(300).slice(0, length);
    const command = ["XADD", "auto", "IDMPAUTO", "p", "*", "", value, "name", "v", "other", "v"];
    await run(command);
    await second.call(...command);
  }
  assertEquals(await contentOf(second), await contentOf(first));
});

testWith(["redis-server-8.8", "redis-server"], "an older follower asks for the keys of later effects", async () => {
  await using stack = new AsyncDisposableStack();
  const [newer, older] = await Array.fromAsync(
    ["redis-server-8.8", "redis-server"],
    async (program) => stack.use(await startRedis({ program })),
  );
  const [primary, follower] = [
    stack.use(await TestRedisReplica.open(newer!)),
    stack.use(await TestRedisReplica.open(older!)),
  ];
  primary.engine.allowLaterCommands(true);
  const lines = [
    "SET source 1",
    "XADD a IDMP p 1 * f v",
    "BITOP ONE b source",
    "XADD c 1-1 f v",
    "XTRIM c MAXLEN 0 DELREF",
    "XADD known 1-1 f v",
    "XTRIM known MAXLEN 0",
    "BITOP OR result source",
  ];
  const effects = await Array.fromAsync(lines, async (line) => (await primary.execute(line.split(" "))).effects);
  assertEquals(await follower.apply(effects.flat()), false);
  assertEquals(follower.replica.takeWrongKeys!(0).map(({ key }) => key).sort(), ["a", "b", "c"]);
  using client = await RespClient.connect(older!.port);
  assertEquals((await client.call("GET", "result")).text, "1");
});

for (const second of ["redis-server-8.8", "redis-server"]) {
  testWith(
    ["redis-server-8.8", second],
    `later writes to streams keep the entries of a datacenter with ${second}`,
    async () => {
      await using server = await startRedis({ program: "redis-server-8.8" });
      await using remoteServer = await startRedis({ program: second });
      await using primary = await TestRedisReplica.open(server);
      await using remote = await TestRedisReplica.open(remoteServer);
      using client = await RespClient.connect(remoteServer.port);
      primary.effects.logsAbsent = true;
      const run = async (command: Args) => {
        const { reply, effects } = await primary.execute(command);
        assertEquals(/^-|\n-[A-Z]/.test(reply!), false, reply);
        const sent = effectsForOthers(effects);
        assertEquals(sent.filter(({ bytes }) => new TextDecoder().decode(bytes).includes("RESTORE")), []);
        if (sent.length > 0) assertEquals(await remote.apply(sent), false);
        return sent.length;
      };
      const inTransaction = (command: string[]) => ["MULTI", 2, command.length, ...command, 2, "GET", "k"];
      for (const [i, form] of [(command: string[]) => command, inScript, inTransaction].entries()) {
        for (const [line, left, pending] of streamWrites) {
          const key = `${i} ${line}`;
          for (const command of commandsFor(key, STREAM)) await run(command);
          await client.call("XADD", key, "9-1", "n", "x");
          const commands = commandsFor(key, line);
          let count = 0;
          for (const command of commands) count = await run(form(command));
          assertEquals(count === 0, commands.length > 1, "only a duplicate has no effect");
          const [entries, owned] = await client.pipeline(commandsFor(key, "XRANGE % - +; XPENDING % g - + 9 c"));
          const isOlder = second === "redis-server";
          if (!isOlder || !line.endsWith("ACKED")) assertEquals(valuesOf(entries!), `${left} x`, key);
          if (!isOlder) assertEquals(owned!.items!.length, pending, key);
        }
      }
    },
  );
}

testWith(["redis-server-8.8", LOOPBACK_ADDRESSES], "nodes send another datacenter the changes of streams", async () => {
  await using stack = new AsyncDisposableStack();
  const ports = await Array.fromAsync(
    [0, 1, 2],
    async () => stack.use(await startRedis({ program: "redis-server-8.8" })).port,
  );
  await using cluster = await startConfiguredCluster([
    { rack: "r1", tokens: [0], redisPort: ports[0]! },
    { rack: "r1", tokens: [2 ** 31], redisPort: ports[1]! },
    { datacenter: "dc2", rack: "r1", tokens: [0], redisPort: ports[2]! },
  ], ["write_consistency: dc_each_safe_quorum"]);
  for (const node of [0, 1, 2]) {
    await until("it is ready", async () => (await cluster.node(node).fetch("/readyz")).status === 200);
  }
  using client = await cluster.node(0).connect();
  using remote = await RespClient.connect(ports[2]!);
  for (const [name, form] of Object.entries(forms)) {
    for (const [line, left, pending] of streamWrites) {
      const key = `${line} ${name}`;
      await client.pipeline(commandsFor(key, STREAM));
      await remote.call("XADD", key, "9-1", "n", "x");
      const replies = await client.pipeline(form(commandsFor(key, line)));
      assertEquals(
        replies.flatMap((reply) => reply.items ?? reply).filter(({ type }) => type === "-").map(showValue),
        [],
        key,
      );
      await until(`the other datacenter has ${key}`, async () => {
        const [entries, owned] = await remote.pipeline(commandsFor(key, "XRANGE % - +; XPENDING % g - + 9 c"));
        return valuesOf(entries!) === `${left} x` && owned!.items!.length === pending;
      });
    }
  }
});
