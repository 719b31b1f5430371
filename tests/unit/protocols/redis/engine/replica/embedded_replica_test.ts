import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { CommandKind, type Effect, EffectKind } from "../../../../../../core/effects/effect.ts";
import { ByteWriter } from "../../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { Choose } from "../../../../../../protocols/redis/oracle/generators/choose.ts";
import { laterGenerators } from "../../../../../../protocols/redis/oracle/generators/later.ts";
import { generators } from "../../../../../../protocols/redis/oracle/generators/mod.ts";
import { RedisProtocol } from "../../../../../../protocols/redis/protocol/mod.ts";
import { Type, writeFooter } from "../../../../../../protocols/redis/rdb/payload.ts";
import { commandOf } from "../../../../../../protocols/redis/wire/build_request.ts";
import { clientCommand, TestReplica } from "../../../../../support/replica.ts";
import { SimClock } from "../../../../../support/sim_clock.ts";

const { lateForm } = new RedisProtocol().lateEffects;
const textOf = ({ bytes }: Effect) =>
  String.fromCharCode(...bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");

/** See transaction_codec.ts. */
const transaction = (...commands: readonly (readonly (string | number)[])[]) => [
  "MULTI",
  commands.length,
  ...commands.flatMap((command) => [command.length, ...command]),
];

Deno.test("execute() returns the effects that give another replica the same data", () => {
  for (const [name, generator] of Object.entries({ ...generators, ...laterGenerators })) {
    const random = new SeededRandom(7);
    const choose = new Choose(random);
    const clock = new SimClock();
    using primary = new TestReplica(clock);
    // Its clock is ahead: it must not decide itself what has expired.
    const fastClock = new SimClock(1000, clock.wall() + 5000);
    using follower = new TestReplica(fastClock);
    for (let i = 0; i < 3000; i++) {
      const args = generator(choose);
      if (/^(SWAPDB|SELECT)$/i.test(String(args[0]))) continue;
      const { effects } = primary.execute(args, CommandKind.Write, random.below(4) === 0 ? 1 : 0);
      follower.apply(effects);
      if (i % 100 === 0) assertEquals(follower.contents(), primary.contents(), `${name}, ${i}: ${args}`);
      const ms = random.below(50);
      clock.advance(ms);
      fastClock.advance(ms);
    }
    assertEquals(follower.contents(), primary.contents(), name);
  }
});

Deno.test("execute() logs later writes to streams as their changes if all nodes have those commands", () => {
  const clock = new SimClock();
  using primary = new TestReplica(clock);
  using follower = new TestReplica(clock);
  primary.effects.usesLaterCommands = true;
  const choose = new Choose(new SeededRandom(7));
  for (let i = 0; i < 2000; i++) {
    const args = i % 3 === 0
      ? ["XADD", "t", "IDMP", choose.below(9), choose.below(9), "ACKED", "MAXLEN", "~", 5, "*", "f", "v"]
      : laterGenerators[i % 3 === 1 ? "later streams" : "producers"]!(choose);
    const { effects } = primary.execute(args);
    assertEquals(effects.map(textOf).filter((text) => /^(RESTORE|EVAL)/.test(text)), []);
    clock.advance(choose.below(1000));
    follower.apply(effects);
    if (i % 10 !== 0) continue;
    for (const key of ["t", "x", "p"]) {
      const [expected, actual] = [primary, follower].map((replica) =>
        replica.read("XINFO", "STREAM", key, "FULL", "COUNT", 0).replaceAll(/-time\r\n:-?\d+/g, "")
      );
      assertEquals(actual, expected, `${i}: ${args}`);
    }
  }
});

Deno.test("apply() replaces a producer's tag that has expired only by the primary's clock", () => {
  using primary = new TestReplica();
  using follower = new TestReplica();
  primary.effects.usesLaterCommands = true;
  const add = ["XADD", "s", "IDMP", "p", "tag", "*", "f", "v"];
  follower.apply(primary.execute(add).effects);
  primary.clock.advance(100_000);
  const { reply, effects } = primary.execute(add);
  follower.apply(effects);
  assertEquals(follower.execute(add).reply, reply);
});

Deno.test("with keyspace events, a key that is written with a past expiry time is removed on all replicas", () => {
  const clock = new SimClock();
  using primary = new TestReplica(clock);
  using follower = new TestReplica(clock);
  primary.execute(["CONFIG", "SET", "notify-keyspace-events", "KA"]);
  for (const args of [["SET", "a", 100, "PXAT", clock.wall() - 1], ["INCR", "a"]]) {
    follower.apply(primary.execute(args).effects);
  }
  assertEquals(primary.contents().length, 1);
  assertEquals(follower.contents(), primary.contents());
});

Deno.test("apply() skips the increment of a float only if the next effect sets the same float", () => {
  using primary = new TestReplica();
  const writes = [["INCRBYFLOAT a 1", 0], ["INCRBYFLOAT b 2", 0], ["INCRBYFLOAT b 2", 1], ["HINCRBYFLOAT h a 3", 0], [
    "HINCRBYFLOAT h b 4",
    0,
  ], ["HINCRBYFLOAT g b 5", 0]] as const;
  const pairs = writes.map(([line, database]) => primary.execute(line.split(" "), CommandKind.Write, database).effects);
  for (const [increment] of pairs) {
    for (const [, result] of pairs) {
      using together = new TestReplica();
      using apart = new TestReplica();
      together.apply([increment!, result!]);
      for (const effect of [increment!, result!]) apart.apply([effect]);
      assertEquals(together.contents(), apart.contents());
    }
  }
});

Deno.test("apply() deletes a key whose new value has an unknown type", () => {
  using replica = new TestReplica();
  replica.execute(["SET", "a", "old"]);
  const payload = new ByteWriter();
  payload.byte(Type.Array);
  writeFooter(0, payload, 14);
  const restore = commandOf("RESTORE", "a", "0", payload.take(), "REPLACE", "ABSTTL");
  const effect = { database: 0, keys: ["a"], elements: [], readsOtherKeys: false };
  replica.apply([{ ...effect, kind: EffectKind.Overwrite, bytes: restore }]);
  assertEquals(replica.contents(), []);
});

Deno.test("execute() logs the deletion of a key that has expired, also for reads", () => {
  using replica = new TestReplica();
  replica.execute(["SET", "a", 1, "PX", 100]);
  replica.clock.advance(101);
  assertEquals(replica.read("GET", "a"), "$-1\r\n");
  assertEquals(replica.contents().length, 1);
  const { reply, effects } = replica.execute(["GET", "a"], CommandKind.Read);
  assertEquals([reply, effects.map(textOf)], ["$-1\r\n", ["DEL a"]]);
  assertEquals(replica.contents(), []);
});

Deno.test("execute() describes effects as merging needs them", () => {
  using replica = new TestReplica();
  const effectsOf = (...args: (string | number)[]) =>
    replica.execute(args).effects.map((effect) => [textOf(effect), effect.kind, effect.keys, effect.elements]);
  assertEquals(effectsOf("MSET", "a", 1, "b", 2), [["SET a 1", 0, ["a"], []], ["SET b 2", 0, ["b"], []]]);
  assertEquals(effectsOf("INCR", "a"), [["INCR a", 1, ["a"], []]]);
  assertEquals(effectsOf("RPUSH", "l", "x", "y"), [["RPUSH l x y", 2, ["l"], ["x", "y"]]]);
  assertEquals(effectsOf("LPOP", "l"), [["LREM l 1 x", 3, ["l"], ["x"]]]);
  assertEquals(effectsOf("LMOVE", "l", "m", "LEFT", "RIGHT"), [
    ["LREM l 1 y", 3, ["l"], ["y"]],
    ["RPUSH m y", 2, ["m"], ["y"]],
  ]);
  assertEquals(effectsOf("LPOP", "l"), []);
  // The second one is for the replicas of this datacenter only.
  assertEquals(effectsOf("INCRBYFLOAT", "f", "0.1"), [
    ["INCRBYFLOAT f 0.1", 1, ["f"], []],
    ["SET f 0.1 KEEPTTL", 5, ["f"], []],
  ]);
  assertEquals(effectsOf("DEL", "a", "none"), [["DEL a", 0, ["a"], []], ["DEL none", 0, ["none"], []]]);
  assertEquals(effectsOf("MOVE", "b", 1), [["MOVE b 1", 4, ["b"], []], ["TOUCH b", 4, ["b"], []]]);
});

Deno.test("execute() returns the effects of each command in a script", () => {
  using replica = new TestReplica();
  const effectsOf = (script: string, ...args: (string | number)[]) => {
    const { reply, effects } = replica.execute(["EVAL", script, ...args]);
    return [reply, effects.map((effect) => [textOf(effect), effect.database])] as const;
  };
  replica.execute(["SADD", "s", "a"]);
  replica.execute(["SET", "expired", 1, "PX", 1]);
  replica.clock.advance(2);
  const now = replica.clock.wall();
  // The other replicas don't run the script, so they also get its message.
  assertEquals(
    effectsOf(
      `local call, t = redis.call, redis.call('TIME')
       call('SPOP', KEYS[1]) call('SPOP', KEYS[1]) call('HSET', 'job:1', 'at', t[1], 'float', 0.5) call('EXPIRE', 'job:1', 10)
       call('PUBLISH', 'c', 'm') call('APPEND', 'expired', 'x') call('SELECT', 1) call('SETEX', 'k', 5, 'v')
       call('XADD', 'x', 'MAXLEN', '~', 1, '1-1', 'f', 'v')
       redis.setresp(3) call('ZADD', 'z', 1, 'm') call('ZPOPMIN', 'z') call('SADD', 's', 'b') return call('SPOP', 's', 1)`,
      1,
      "s",
    ),
    ["*1\r\n$1\r\nb\r\n", [
      ["SREM s a", 0],
      [`HSET job:1 at ${Math.floor(now / 1000)} float 0.5`, 0],
      [`PEXPIREAT job:1 ${now + 10_000}`, 0],
      ["PUBLISH c m", 0],
      ["DEL expired", 0],
      ["APPEND expired x", 0],
      [`SET k v PXAT ${now + 5000}`, 1],
      ["XADD x MAXLEN 1 1-1 f v", 1],
      ["ZADD z 1 m", 1],
      ["ZREM z m", 1],
      ["SADD s b", 1],
      ["SREM s b", 1],
    ]],
  );
  // What it did before it failed stays.
  const [reply, effects] = effectsOf(
    "redis.call('INCR', 'n') redis.pcall('LPUSH', 'n', 1) redis.call('LPUSH', 'n', 1)",
    0,
  );
  assert(reply!.startsWith("-WRONGTYPE"));
  assertEquals(effects, [["INCR n", 0]]);
  assertEquals(effectsOf("return redis.call('GET', 'n')", 0), ["$1\r\n1\r\n", []]);
});

Deno.test("a script that can take long waits until the other nodes know, and later calls wait for it", () => {
  using replica = new TestReplica();
  const script = "for i = 1, 3 do redis.call('INCR', KEYS[1]) end return redis.call('GET', KEYS[1])";
  const waiting: (() => void)[] = [];
  replica.onPause = (run) => void waiting.push(run);
  const replies: string[] = [];
  let onReply = () => {};
  const execute = (...args: (string | number)[]) =>
    replica.replica.execute(clientCommand(args), {
      executed(reply) {
        replies.push(String.fromCharCode(...reply!.copyBytes()));
        onReply();
      },
      failed: () => {},
    });
  execute("SET", "n", 1);
  execute("EVAL", script, 1, "n");
  execute("INCR", "n");
  execute("EVAL", script, 1, "n");
  execute("INCR", "n");
  assertEquals(replies, ["+OK\r\n"]);
  // A client that waited for the key gets its turn behind the earlier calls.
  onReply = () => {
    onReply = () => {};
    execute("STRLEN", "n");
  };
  waiting.shift()!();
  assertEquals(replies.slice(1), ["$1\r\n4\r\n", ":5\r\n"]);
  waiting.shift()!();
  assertEquals(replies.slice(3), ["$1\r\n8\r\n", ":9\r\n", ":1\r\n"]);
  // It was quick so often that it no longer waits.
  replica.onPause = (run) => run();
  for (let i = 0; i < 20; i++) execute("EVAL", script, 1, "n");
  replica.onPause = (run) => void waiting.push(run);
  execute("EVAL", script, 1, "n");
  assertEquals([waiting.length, replies.length], [0, 27]);
});

Deno.test("execute() returns the effects of a transaction with scripts in their order", () => {
  using replica = new TestReplica();
  const script = "return redis.call('APPEND', 'a', redis.call('GET', KEYS[1]))";
  const { reply, effects } = replica.execute(transaction(
    ["SET", "b", 1],
    ["EVAL", script, 1, "b"],
    ["SELECT", 1],
    ["SET", "b", 2, "EX", 10],
    ["EVAL", script, 1, "b"],
    ["LPUSH", "b", 1],
    ["GETDEL", "b"],
  ));
  assertEquals(reply!.match(/WRONGTYPE/g)?.length, 1);
  assertEquals(effects.map((effect) => [textOf(effect), effect.database]), [
    ["SET b 1", 0],
    ["APPEND a 1", 0],
    [`SET b 2 PXAT ${replica.clock.wall() + 10_000}`, 1],
    ["APPEND a 2", 1],
    ["DEL b", 1],
  ]);
});

Deno.test("execute() has no reply for a command that has to wait", () => {
  using replica = new TestReplica();
  assertEquals(replica.execute(["BLPOP", "l", 0], CommandKind.Block), { reply: undefined, effects: [] });
  replica.execute(["RPUSH", "l", "x"]);
  const { reply, effects } = replica.execute(["BLPOP", "l", 0], CommandKind.Block);
  assertEquals([reply, effects.map(textOf)], ["*2\r\n$1\r\nl\r\n$1\r\nx\r\n", ["LREM l 1 x"]]);
});

Deno.test("FLUSHDB, clear() and copyNext() concern only the keys of the replica set", () => {
  using replica = new TestReplica(undefined, undefined, (key) => key[0] === 97);
  for (const key of ["a1", "a2", "b1"]) replica.execute(["SET", key, 1]);
  assertEquals(replica.contents().length, 2);
  const { reply, effects } = replica.execute(["FLUSHDB"]);
  assertEquals([reply, effects.map(textOf)], ["+OK\r\n", ["FLUSHDB"]]);
  assertEquals([replica.contents().length, replica.read("EXISTS", "b1")], [0, ":1\r\n"]);
  replica.execute(["SET", "a1", 1]);
  replica.replica.clear({ applied: () => {}, failed: () => {} });
  assertEquals([replica.contents().length, replica.read("EXISTS", "b1")], [0, ":1\r\n"]);
  assert(replica.execute(["FLUSHALL", "WHAT"]).reply!.startsWith("-ERR syntax error"));
});

Deno.test("an entry of another datacenter gets the next ID if it comes late", () => {
  using replica = new TestReplica();
  const add = (id: string, value: string): Effect => ({
    kind: EffectKind.Other,
    bytes: commandOf("XADD", "s", id, "name", value),
    database: 0,
    keys: ["s"],
    elements: [],
    readsOtherKeys: false,
  });
  replica.apply([add("5-1", "a"), lateForm(add("3-0", "late")), lateForm(add("9-0", "b"))]);
  assertEquals(replica.read("XRANGE", "s", "-", "+").match(/\d+-\d+|late|a\b|b\b/g), [
    "5-1",
    "a",
    "5-2",
    "late",
    "9-0",
    "b",
  ]);
});

Deno.test("execute() logs a consumer's empty polls once per second", () => {
  const clock = new SimClock();
  using replica = new TestReplica(clock);
  replica.execute(["XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"]);
  const counts = Array.from({ length: 6 }, () => {
    clock.advance(300);
    return replica.execute(["XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"]).effects.length;
  });
  assertEquals(counts, [1, 0, 0, 1, 0, 0]);
});

Deno.test("apply() accepts the effects of older primaries that clients can no longer send", () => {
  using replica = new TestReplica();
  for (const line of ["RPUSH l  1", "RPUSH m a", "XADD s 5 f v", "XDEL s 5"]) replica.execute(line.split(" "));
  for (const line of ["SORT l STORE sorted", "LREM m -9223372036854775808 a", "XSETID s 1"]) {
    const [words, before] = [line.split(" "), replica.contents()];
    assertEquals(replica.execute(words).effects, []);
    const effect = { kind: EffectKind.Other, database: 0, keys: [words[1]!], elements: [], readsOtherKeys: false };
    replica.apply([{ ...effect, bytes: commandOf(...words) }]);
    assertNotEquals(replica.contents(), before, line);
  }
});

Deno.test("execute() counts the expiry times of a script from its start, although time passes", () => {
  const clock = new (class extends SimClock {
    override wall(): number {
      this.spend(1);
      return super.wall();
    }
  })();
  using primary = new TestReplica(clock);
  using follower = new TestReplica(clock);
  const script = `redis.call('set', 'a', 1); redis.call('expire', 'a', 0); redis.call('rpush', 'a', 'x')
    redis.call('set', 'b', 1, 'px', 60000); return redis.call('pttl', 'b')`;
  const { reply, effects } = primary.execute(["EVAL", script, 2, "a", "b"], CommandKind.Write);
  assertEquals(reply, ":60000\r\n");
  follower.apply(effects);
  assertEquals(follower.contents(), primary.contents());
});
