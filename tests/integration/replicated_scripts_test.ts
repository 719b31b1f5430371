/** Scripts on a Redis server whose data is replicated: see protocols/redis/server/script_recorder.ts. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Effect, EffectKind } from "../../core/effects/effect.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { commandOf, resolvedRequest } from "../../protocols/redis/wire/build_request.ts";
import { EffectPair, RedisRunner } from "../support/effects.ts";
import { parse } from "../support/examples/mod.ts";
import { scripts } from "../support/examples/scripts.ts";
import { until } from "../support/program.ts";
import { type RealServer, type RedisOptions, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { argBytes, type Args, RespClient } from "../support/resp_client.ts";
import { startEngineNode } from "../support/test_node.ts";

const latin1 = (bytes: Uint8Array) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
const textOf = ({ bytes }: Effect) => latin1(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");

interface Replicas {
  readonly primary: TestRedisReplica;
  readonly follower: TestRedisReplica;
  /** Clients of their servers. */
  readonly client: RespClient;
  readonly other: RespClient;
  /** Runs a command, and applies its effects to the other server. Returns the reply and the effects. */
  run(...args: Args): Promise<readonly [reply: string | undefined, effects: readonly string[]]>;
  /** Returns the first difference between the data of the servers. */
  differenceIn(database: number): Promise<string | undefined>;
}

async function withReplicas(body: (replicas: Replicas) => Promise<void>, options: RedisOptions = {}): Promise<void> {
  await using first = await startRedis(options);
  await using second = await startRedis(options);
  await using primary = await TestRedisReplica.open(first);
  await using follower = await TestRedisReplica.open(second);
  using client = await RespClient.connect(first.port);
  using other = await RespClient.connect(second.port);
  const pair = new EffectPair(new RedisRunner(client), new RedisRunner(other));
  await body({
    primary,
    follower,
    client,
    other,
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

const without = (...commands: readonly string[]): RedisOptions => ({
  args: commands.flatMap((command) => ["--rename-command", command, ""]),
});
/** On the second server, scripts can't publish their changes, and return them. */
const servers = { "a usual server": {}, "a server without CONFIG and CLIENT": without("CONFIG", "CLIENT") };
const CALL = "local call = redis.call";

const wrapperCases: readonly Args[] = [
  `${CALL} local first = ... return {select('#', ...), tostring(first), call('INCR', 'n')}`,
  `${CALL} call('INCR', 'n') return redis.error_reply('NOSCRIPT of the script itself')`,
  `${CALL} call('INCR', 'n')\nerror('second line')`,
  `${CALL} call('INCR', 'n')\n\nreturn nil + 1`,
  `${CALL} call('INCR', 'n')\nerror({err='MY own'})`,
  `${CALL} call('SET', 's', 1)\ncall('LPUSH', 's', 1) return 1`,
  ...["2^63", "-2^63", "2^62", "2^62 + 2^10", "1e17", "1e21", "0.1", "1/3", "1e-7", "-1/math.huge", "2^53 + 2"]
    .map((number) => `${CALL} call('SET', 'number', ${number}) return call('GET', 'number')`),
].map((script) => ["EVAL", script, 0]);

for (const [server, options] of Object.entries(servers)) {
  testWith(["redis-server"], `recorded scripts have the replies of Redis, and equal replicas: ${server}`, async () => {
    await using direct: RealServer = await startRedis(options);
    using expected = await RespClient.connect(direct.port);
    await withReplicas(async ({ run, differenceIn }) => {
      // From its third run on, a script is named by its hash.
      for (const args of [...parse(scripts), ...wrapperCases.flatMap((args) => [args, args, args])]) {
        const [name, script = ""] = args.map((arg) => latin1(argBytes(arg)));
        if (!/^eval(sha)?$/i.test(name!) || assignment.test(script)) continue;
        const [reply, effects] = await run(...args);
        // These need CLIENT TRACKING.
        if (options !== servers["a usual server"] && reply!.startsWith("-NOSCRIPT No matching")) {
          assertMatch((await expected.call(...args)).text, /^NOSCRIPT/);
          continue;
        }
        if (options !== servers["a usual server"] && /\b(_G|load|loadstring|[gs]etfenv)\b(?! =)/.test(script)) {
          assertMatch(reply!, /refuses CLIENT TRACKING/, script);
          continue;
        }
        const own = latin1((await expected.call(...args)).raw);
        // Valkey 9.1 leaves out the hash, which a script that returns its changes always names.
        const lacksHash = options !== servers["a usual server"] && own.includes("script: on @");
        assertEquals(lacksHash ? reply!.replace(/(?<=script: )\w{40}, /, "") : reply, own, script);
        const difference = await differenceIn(0) ?? await differenceIn(1);
        assertEquals(difference, undefined, `${script}\nwith the effects ${effects.join("\n")}`);
      }
    }, options);
  });
}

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
    const shown = effects.map((effect) => effect.replace(/^(SREM pool) [\d ]+$/, "$1"));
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
      "SORT sorted BY nosort STORE copy",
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
    // The address of a table differs between servers.
    await run("EVAL", "return redis.call('SET', KEYS[1], tostring({}))", 1, "address");
    assertEquals(await differenceIn(0), undefined);
  });
});

for (const [server, options] of Object.entries(servers)) {
  testWith(
    ["redis-server"],
    `a transaction with scripts is logged in the order of its commands: ${server}`,
    async () => {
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
        assertMatch(reply!, /@user_script:1\.\r\n\$1\r\n2\r\n$/);
        assertEquals(effects, ["SET b 1", "APPEND a 1", "SET b 2", "APPEND a 2", "DEL b"]);
        for (const database of [0, 1]) assertEquals(await differenceIn(database), undefined);
      }, options);
    },
  );
}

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
    await run("FUNCTION", "LOAD", "#!lua name=m\nredis.register_function('one', function() return 1 end)");
    const mixed = transaction(["FCALL", "one", 0], ["EVAL", "return redis.call('INCR', 'n')", 0]);
    assertEquals((await run(...mixed))[0], "*2\r\n:1\r\n:1\r\n");
    await run("FCALL", "clear", 0);
    assertEquals(await differenceIn(0), undefined);
    assertEquals((await client.call("KEYS", "*")).items!.map(({ text }) => text), ["new"]);
  });
});

testWith(["redis-server"], "scripts are recorded again after SCRIPT FLUSH", async () => {
  await withReplicas(async ({ run, client }) => {
    const script = ["EVAL", `${CALL} return call('INCR', 'n')`, 0] as const;
    for (const reply of [":1\r\n", ":2\r\n"]) assertEquals(await run(...script), [reply, ["INCR n"]]);
    await client.call("SCRIPT", "FLUSH");
    assertEquals(await run(...transaction(["DECR", "m"], script)), ["*2\r\n:-1\r\n:3\r\n", ["DECR m", "INCR n"]]);
    // Nothing has run: the node sends the request again.
    await assertRejects(() => run(...script), Error, "the server is down");
    assertEquals(await run(...script), [":4\r\n", ["INCR n"]]);
  });
});

testWith(["redis-server-7.4"], "a recorded script runs at once after the server has evicted scripts", async () => {
  await withReplicas(async ({ run, client }) => {
    const script = ["EVAL", `${CALL} return call('INCR', 'n')`, 0] as const;
    for (let n = 1; n <= 4; n++) {
      assertEquals(await run(...script), [`:${n}\r\n`, ["INCR n"]]);
      await client.pipeline(Array.from({ length: 600 }, (_, i) => ["EVAL", `return '${n} ${i}'`, 0]));
    }
  }, { program: "redis-server-7.4" });
});

testWith(["redis-server-8.8"], "a script that uses RESP3 has the same effect on fields in all replicas", async () => {
  await withReplicas(async ({ run, client, other }) => {
    const lists = ["1,'f'", "1,'no'", "2,'no','f'", "2,'f','no'", "3,'no','g','none'"];
    const commands = ["'HGETDEL',k", "'HEXPIRE',k,0", "'HEXPIRE',k,1000", "'HGETEX',k,'EX',1000", "'HPERSIST',k"];
    for (const call of commands.flatMap((command) => lists.map((fields) => `${command},'FIELDS',${fields}`))) {
      await run("DEL", "h");
      await run("HSET", "h", "f", 1, "g", 2);
      await run("EVAL", `redis.setresp(3) local k = KEYS[1] return redis.call(${call})`, 1, "h");
      const [first, second] = await Promise.all([client, other].map(async (each) => {
        const replies = await each.pipeline([["HGETALL", "h"], ["HPEXPIRETIME", "h", "FIELDS", 2, "f", "g"]]);
        return replies.map(({ raw }) => latin1(raw));
      }));
      assertEquals(second, first, call);
    }
  }, { program: "redis-server-8.8" });
});

const LIBRARY = `#!lua name=l
  redis.register_function('count', function(k) return redis.call('INCR', k[1]) end)`;

testWith(["redis-server"], "without CLIENT TRACKING, what needs it is refused with the reason", async () => {
  await withReplicas(async ({ primary, run, client }) => {
    assertMatch(primary.logger.lines.join("\n"), /refuses CLIENT TRACKING: ERR unknown command/);
    assertMatch(primary.logger.lines.join("\n"), /doesn't let this node close its previous connection/);
    await client.call("FUNCTION", "LOAD", LIBRARY);
    const call = ["FCALL", "count", 1, "n"];
    for (const args of [call, transaction(["SET", "a", 1], call)]) {
      assertMatch((await run(...args))[0]!, /^-ERR .* refuses CLIENT TRACKING: ERR unknown command/);
    }
    const unknown = (await client.call("SCRIPT", "LOAD", "return redis.call('INCR', 'n')")).text;
    assertMatch((await run("EVALSHA", unknown, 0))[0]!, /^-NOSCRIPT/);
    assertEquals((await client.call("EXISTS", "a", "n")).text, "0");
  }, without("CLIENT"));
});

testWith(["redis-server"], "without DUMP, a write that needs it is refused in its turn", async () => {
  await withReplicas(async ({ primary, client }) => {
    assertMatch(primary.logger.lines.join("\n"), /refuses DUMP: ERR unknown command/);
    const answered: string[] = [];
    await Promise.all([
      ["SADD", "set", "a", "b"],
      ["SORT", "set", "BY", "w*", "ALPHA", "STORE", "sorted"],
      ["EVAL", `${CALL} return call('INCR', 'n')`, 0],
      ["SET", "last", 1],
    ].map(async (args) =>
      answered.push((await primary.execute(args)).reply!.replace(/^-ERR .*(refuses \w+).*/s, "$1"))
    ));
    assertEquals(answered, [":2\r\n", "refuses DUMP", "refuses DUMP", "+OK\r\n"]);
    assertEquals((await client.call("EXISTS", "sorted", "n")).text, "0");
  }, without("DUMP"));
});

testWith(["redis-server"], "without FLUSHDB, a replica is emptied key by key", async () => {
  await withReplicas(async ({ primary, run, client }) => {
    await run("SET", "a", 1);
    assertMatch((await run("FLUSHDB"))[0]!, /refuses FLUSHDB/);
    assertEquals(await primary.clear(), false);
    assertEquals((await client.call("EXISTS", "a")).text, "0");
  }, without("FLUSHDB"));
});

testWith(["redis-server"], "a script whose changes can't be told isn't acknowledged", async () => {
  await withReplicas(async ({ primary, run, client }) => {
    await client.call("ACL", "SETUSER", "default", "-spublish");
    const script = ["EVAL", `${CALL} pcall(call, 'INCR', KEYS[1]) return 'done'`, 1];
    await assertRejects(() => run(...script, "lost"), Error, "the server is down");
    assertMatch(primary.logger.lines.join("\n"), /ran a write, but didn't report what it changed/);
    await until("the replica is open again", () => Promise.resolve(primary.engine.isServing));
    assertEquals(await run(...script, "n"), ["$4\r\ndone\r\n", ["INCR n"]]);
  });
});

testWith(["redis-server"], "a follower doesn't skip an effect that its server denies or fails", async () => {
  await withReplicas(async ({ primary, follower, other }) => {
    await other.call("ACL", "SETUSER", "default", "-incr");
    assertEquals(await follower.apply((await primary.execute(["INCR", "n"])).effects), true);
    assertMatch(follower.logger.lines.join("\n"), /refuses a command that replication needs: NOPERM/);
    // Stored logs can have scripts as they are.
    const own = "redis.call('SET', KEYS[1], 1) return redis.error_reply('NOPERM of the script itself')";
    const effect = { kind: EffectKind.Other, database: 0, keys: ["k"], elements: [], readsOtherKeys: false };
    for (const script of ["return redis.call('INCR', KEYS[1])", own]) {
      assertEquals(await follower.apply([{ ...effect, bytes: commandOf("EVAL", script, "1", "k") }]), false);
    }
    assertEquals((await other.call("GET", "k")).text, "1");
    assertEquals(follower.replica.takeWrongKeys!(0), [{ database: 0, key: "k" }]);
  });
});

testWith(["redis-server"], "without INFO, a node still finds out whether its server has keys", async () => {
  await using server = await startRedis(without("INFO"));
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(server.port);
  const inspect = () => node.running.node.parts.dataStore.logDatastore!.inspect(1);
  assertEquals(await inspect(), { hasKeys: false, keyCount: 0, hasLog: false });
  await client.pipeline([["SELECT", 3], ["SET", "k", 1]]);
  assertEquals(await inspect(), { hasKeys: true, keyCount: 1, hasLog: false });
});

const SIMPLE = `#!lua name=simple
local STEP = 2
local function score(keys) return redis.call('ZSCORE', keys[1], 'm') end
redis.register_function('copy', function(keys, args) return redis.call('HSET', keys[2], args[1], score(keys)) end)
redis.register_function{function_name='add', flags={'allow-oom'}, callback=function(keys)
  local sum = redis.call('INCRBY', keys[1], STEP)
  return sum + nil
end}`;
const COUNTING = `#!lua name=counting
local calls = 0
redis.register_function('count', function(keys) calls = calls + 1 return redis.call('SET', keys[1], calls) end)`;

testWith(["redis-server"], "a function is logged as what it did, and replies as in Redis", async () => {
  await using direct = await startRedis();
  using expected = await RespClient.connect(direct.port);
  await withReplicas(async ({ run, client, differenceIn }) => {
    const effectsOf = async (...args: Args) => {
      const [reply, effects] = await run(...args);
      assertEquals(reply, latin1((await expected.call(...args)).raw));
      return effects;
    };
    for (const library of [SIMPLE, COUNTING]) await effectsOf("FUNCTION", "LOAD", library);
    await effectsOf("ZADD", "z", 0.5, "m");
    assertEquals(await effectsOf("FCALL", "copy", 2, "z", "h", "f"), ["HSET h f 0.5"]);
    assertEquals(await effectsOf("FCALL", "add", 1, "n"), ["INCRBY n 2"]);
    assertEquals(await effectsOf("FCALL", "add", 1, "h"), []);
    for (let i = 0; i < 2; i++) assertMatch((await effectsOf("FCALL", "count", 1, "c"))[0]!, /^RESTORE c/);
    assertEquals((await client.call("GET", "c")).text, "2");
    // The server keeps the former code.
    await effectsOf("FUNCTION", "LOAD", "REPLACE", SIMPLE.replace("STEP = 2", "STEP = 5").replace("allow-oom", "none"));
    await effectsOf("FCALL", "add", 1, "n");
    assertEquals((await client.call("GET", "n")).text, "4");
    assertEquals(await differenceIn(0), undefined);
  });
});

testWith(["redis-server"], "a comment or a restricted user doesn't change how a script is logged", async () => {
  const protocol = new RedisProtocol();
  const users = protocol.users.createDirectory(undefined);
  users.set("app", ["~*", "+@all", "-flushall"]);
  const code = "-- safe under load\nreturn redis.call('RPUSH', KEYS[1], #redis.sha1hex(''))";
  const guarded = protocol.scriptPermissions.wrapped(
    resolvedRequest(protocol.table, ["EVAL", code, "0"]),
    users.find("app")!,
  );
  await withReplicas(async ({ run }) => {
    for (const text of [code, guarded.arg(1)]) assertEquals((await run("EVAL", text, 1, "jobs"))[1], ["RPUSH jobs 40"]);
  });
});

testWith(["redis-server"], "a server runs no script whose user only the embedded engine can check", async () => {
  await withReplicas(async ({ run, client }) => {
    const script = ['eval["app",["+eval"]]', "return redis.call('INCR', KEYS[1])", 1, "n"];
    for (const args of [script, transaction(["INCR", "m"], script)]) {
      assertMatch((await run(...args))[0]!, /^-TRYAGAIN/);
    }
    assertMatch((await run('eval_ro["app",["+eval_ro"]]', "return 1", 0))[0]!, /^-ERR unknown command/);
    assertEquals((await client.call("EXISTS", "m", "n")).text, "0");
  });
});

testWith(["redis-server"], "a script without loops needs only the queries of its own commands", async () => {
  await withReplicas(async ({ run }) => {
    assertEquals(await run("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"), [":1\r\n", ["INCR n"]]);
    assertMatch((await run("EVAL", "return redis.call('EXPIRE', KEYS[1], 9)", 1, "n"))[0]!, /refuses PEXPIRETIME/);
  }, without("DUMP", "PEXPIRETIME"));
});

testWith(["redis-server-8.8"], "a transaction's only increment is applied once where fields can expire", async () => {
  await withReplicas(async ({ run, other }) => {
    await run("HSET", "h", "n", 1, "timed", 1);
    await run("HEXPIRE", "h", 100, "FIELDS", 1, "timed");
    await run(...transaction(["HINCRBY", "h", "n", 2]));
    await run(...transaction(["HINCRBYFLOAT", "h", "timed", 0.5]));
    assertEquals((await other.call("HVALS", "h")).items!.map(({ text }) => text).sort(), ["1.5", "3"]);
    assert(Number((await other.call("HTTL", "h", "FIELDS", 1, "timed")).items![0]!.text) > 0);
  }, { program: "redis-server-8.8" });
});
