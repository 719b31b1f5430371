/** Scripts on a Redis server whose data is replicated: see ScriptRecorder in core/effects/effect_codec.ts. */
import { assert, assertEquals } from "@std/assert";
import type { Effect } from "../../core/effects/effect.ts";
import { EffectPair, RedisRunner } from "../support/effects.ts";
import { parse } from "../support/examples/mod.ts";
import { scripts } from "../support/examples/scripts.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { argBytes, type Args, RespClient } from "../support/resp_client.ts";

const latin1 = (bytes: Uint8Array) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
const textOf = ({ bytes }: Effect) => latin1(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");

interface Replicas {
  readonly primary: TestRedisReplica;
  readonly client: RespClient;
  /** Runs a command, and applies its effects to the other server. Returns the reply and the effects. */
  run(...args: Args): Promise<readonly [reply: string | undefined, effects: readonly string[]]>;
  /** Returns the first difference between the data of the servers. */
  differenceIn(database: number): Promise<string | undefined>;
}

async function withReplicas(body: (replicas: Replicas) => Promise<void>): Promise<void> {
  await using first = await startRedis();
  await using second = await startRedis();
  await using primary = await TestRedisReplica.open(first);
  await using follower = await TestRedisReplica.open(second);
  using client = await RespClient.connect(first.port);
  using other = await RespClient.connect(second.port);
  const pair = new EffectPair(new RedisRunner(client), new RedisRunner(other));
  await body({
    primary,
    client,
    async run(...args) {
      const { reply, effects } = await primary.execute(args);
      if (effects.length > 0) assertEquals(await follower.apply(effects), false);
      return [reply, effects.map(textOf)];
    },
    async differenceIn(database) {
      for (const each of [client, other]) await each.call("SELECT", database);
      return await pair.compare();
    },
  });
}

/** See transaction_codec.ts. */
const transaction = (...commands: readonly Args[]): Args => [
  "MULTI",
  commands.length,
  ...commands.flatMap((command) => [command.length, ...command]),
];

/** Redis refuses these assignments. A recorded script has a table of its own. */
const assignment = /^redis(\.call)? = 1$/;

testWith(["redis-server"], "recorded scripts have the replies of Redis, and replicas get the same data", async () => {
  await using direct: RealServer = await startRedis();
  using expected = await RespClient.connect(direct.port);
  await withReplicas(async ({ run, differenceIn }) => {
    for (const args of parse(scripts)) {
      const [name, script = ""] = args.map((arg) => latin1(argBytes(arg)));
      if (!/^eval(sha)?$/i.test(name!) || assignment.test(script)) continue;
      const [reply, effects] = await run(...args);
      assertEquals(reply, latin1((await expected.call(...args)).raw), script);
      const difference = await differenceIn(0) ?? await differenceIn(1);
      assertEquals(difference, undefined, `${script}\nwith the effects ${effects.join("\n")}`);
    }
  });
});

testWith(["redis-server"], "a script is logged as what each of its commands did", async () => {
  await withReplicas(async ({ run, client, differenceIn }) => {
    for (let i = 0; i < 5; i++) await run("SADD", "pool", i);
    const [reply, effects] = await run(
      "EVAL",
      `local call, t = redis.call, redis.call('TIME')
       local taken = call('SPOP', KEYS[1], 2)
       call('HSET', 'job:' .. ARGV[1], 'at', t[1], 'float', 0.5, 'binary', '\\0\\255')
       call('EXPIRE', 'job:' .. ARGV[1], 10) call('SETEX', 'k', 5, 'v') call('SET', 'none', 1, 'XX')
       call('XADD', 'x', 'MAXLEN', '~', 1, '*', 'f', 'v') call('PUBLISH', 'c', 'm')
       call('RPUSH', 'sorted', 3, 1, 2) call('SORT', 'sorted', 'BY', 'nosort', 'STORE', 'copy')
       redis.setresp(3) call('ZADD', 'z', 1.5, 'm', 2, 'n') call('ZPOPMIN', 'z') call('SPOP', KEYS[1], 1)
       call('SELECT', 1) call('APPEND', 'other', 'x')
       return #taken`,
      1,
      "pool",
      "7",
    );
    assertEquals(reply, ":2\r\n");
    const expireTime = async (key: string) => Number((await client.call("PEXPIRETIME", key)).text);
    const [job, k] = [await expireTime("job:7"), await expireTime("k")];
    const entry = (await client.call("XINFO", "STREAM", "x")).items!;
    const id = entry[entry.findIndex(({ text }) => text === "last-generated-id") + 1]!.text;
    const shown = effects.map((effect) => effect.replace(/^(SREM pool) [\d ]+$/, "$1").replace(/(copy 0) .*/s, "$1"));
    const approximate = shown.findIndex((effect) => effect.startsWith("SET k v PXAT"));
    assert(Math.abs(Number(shown[approximate]!.split(" ").at(-1)) - k) < 1000);
    shown.splice(approximate, 1);
    assertEquals(shown, [
      "SREM pool",
      `HSET job:7 at ${shown[1]!.split(" ")[3]} float 0.5 binary \0\xff`,
      `PEXPIREAT job:7 ${job}`,
      `PEXPIREAT k ${k}`,
      `XADD x ${id} f v`,
      "XTRIM x MAXLEN 1",
      "PUBLISH c m",
      "RPUSH sorted 3 1 2",
      "RESTORE copy 0",
      "ZADD z 1.5 m 2 n",
      "ZREM z m",
      "SREM pool",
      "APPEND other x",
    ]);
    for (const database of [0, 1]) assertEquals(await differenceIn(database), undefined);
    // What it did before it failed stays.
    const [error, before] = await run("EVAL", "redis.call('INCR', 'n')\nlocal f = redis.call f('LPUSH', 'n', 1)", 0);
    assert(error!.endsWith(" on @user_script:2.\r\n"), error);
    assertEquals(before, ["INCR n"]);
  });
});

testWith(["redis-server"], "a transaction with scripts is logged in the order of its commands", async () => {
  await withReplicas(async ({ run, differenceIn }) => {
    const script = "local call = redis.call return call('APPEND', 'a', call('GET', KEYS[1]))";
    const [reply, effects] = await run(...transaction(
      ["SET", "b", 1],
      ["EVAL", script, 1, "b"],
      ["LPUSH", "b", 1],
      ["SELECT", 1],
      ["SET", "b", 2],
      ["EVAL", script, 1, "b"],
      ["EVAL", script, 1, "missing"],
      ["GETDEL", "b"],
    ));
    assertEquals(reply!.match(/WRONGTYPE|-ERR/g)?.length, 2);
    assertEquals(effects, ["SET b 1", "APPEND a 1", "SET b 2", "APPEND a 2", "DEL b"]);
    for (const database of [0, 1]) assertEquals(await differenceIn(database), undefined);
  });
});

testWith(["redis-server"], "the effects of scripts are found that Redis can't record", async () => {
  await withReplicas(async ({ run, client, differenceIn }) => {
    const library = `#!lua name=l
      redis.register_function('take', function(keys, args)
        local member = redis.call('SPOP', keys[1])
        redis.call('HSET', 'taken:' .. member, 'at', redis.call('TIME')[1])
        return member
      end)
      redis.register_function('clear', function() redis.call('FLUSHDB') redis.call('SET', 'new', 1) end)`;
    await client.call("FUNCTION", "LOAD", library);
    const unknown = (await client.call("SCRIPT", "LOAD", "return redis.call('SPOP', 'pool')")).text;
    for (let i = 0; i < 5; i++) await run("SADD", "pool", i);
    const member = (await run("FCALL", "take", 1, "pool"))[0]!.split("\r\n")[1]!;
    assertEquals((await client.call("EXISTS", `taken:${member}`)).text, "1");
    assertEquals(await differenceIn(0), undefined);
    await run("EVALSHA", unknown, 0);
    assertEquals(await differenceIn(0), undefined);
    const hidden = "return loadstring(\"return _G.redis.call('SPOP', 'pool')\")()";
    await run("EVAL", hidden, 0);
    assertEquals(await differenceIn(0), undefined);
    await run(...transaction(["SELECT", 2], ["FCALL", "take", 1, "none"], ["SET", "x", 1]));
    for (const database of [0, 2]) assertEquals(await differenceIn(database), undefined);
    await run("FCALL", "clear", 0);
    assertEquals(await differenceIn(0), undefined);
    assertEquals((await client.call("KEYS", "*")).items!.map(({ text }) => text), ["new"]);
  });
});

testWith(["redis-server"], "scripts are recorded again after SCRIPT FLUSH", async () => {
  await withReplicas(async ({ run, client }) => {
    const script = ["EVAL", "local call = redis.call return call('INCR', 'n')", 0] as const;
    for (const reply of [":1\r\n", ":2\r\n"]) assertEquals(await run(...script), [reply, ["INCR n"]]);
    await client.call("SCRIPT", "FLUSH");
    // Nothing has run: the node sends the request again.
    await run(...script).catch(({ message }) => assertEquals(message, "the server is down"));
    assertEquals(await run(...script), [":3\r\n", ["INCR n"]]);
  });
});
