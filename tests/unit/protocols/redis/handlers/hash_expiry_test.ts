/** Fields of hashes while time passes. tests/integration/differential_test.ts compares the commands with Redis. */
import { assert, assertEquals } from "@std/assert";
import { CommandKind } from "../../../../../core/effects/effect.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import type { Watch } from "../../../../../core/storage/embedded/watches.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { allKeys, Choose } from "../../../../../protocols/redis/oracle/generators/choose.ts";
import { expiringFields } from "../../../../../protocols/redis/oracle/generators/later.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { TestReplica } from "../../../../support/replica.ts";
import type { Args } from "../../../../support/resp_client.ts";
import { fromLatin1 } from "../../../../support/resp_value.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const namesOf = (count: number) => Array.from({ length: count }, (_, i) => `f${i}`);
const pairsOf = (names: readonly string[]) => ["FIELDS", String(names.length), ...names.flatMap((name) => [name, "1"])];
const transaction = (commands: readonly Args[]): Args => [
  "MULTI",
  commands.length,
  ...commands.flatMap((command) => [command.length, ...command]),
];
/** The content of a bulk string. */
const payloadOf = (reply: string) => fromLatin1(reply.slice(reply.indexOf("\n") + 1, -2));

Deno.test("a field is gone after its time, and the key with its last field", () => {
  using redis = new EmbeddedRedis();
  redis.check([["HSETEX h PX 100 FIELDS 2 a 1 b 2", "1"], ["HPEXPIRE h 200 FIELDS 1 b", "[1]"]]);
  redis.clock.advance(100);
  redis.check([["HPTTL h FIELDS 2 a b", "[0 100]"], ["HTTL h FIELDS 1 b", "[1]"]]);
  redis.clock.advance(1);
  redis.check([["HGETALL h", "[b 2]"], ["HINCRBY h a 5", "5"], ["HTTL h FIELDS 1 a", "[-1]"], ["HDEL h a", "1"]]);
  redis.clock.advance(100);
  redis.check([["KEYS *", "[]"], ["LPUSH h x", "1"], ["DBSIZE", "1"]]);
});

Deno.test("removeExpired() finds fields after their keys were renamed, copied, moved and swapped", () => {
  using redis = new EmbeddedRedis();
  for (const key of "abcd") redis.run(`HSETEX ${key} PX 100 FIELDS 1 f 1`);
  redis.check([["RENAME a x", "OK"], ["COPY b y DB 1", "1"], ["MOVE c 2", "1"], ["SET d 1", "OK"], [
    "SWAPDB 0 3",
    "OK",
  ]]);
  redis.clock.advance(101);
  const removed = [0, 1, 2, 3].map((database) => redis.engine.dataset(database).removal.removeExpired(100));
  assertEquals([removed, redis.engine.keyCount], [[0, 1, 1, 2], 1]);
});

Deno.test("expiry times take memory only as long as their fields have them", () => {
  const names = namesOf(3000);
  for (const end of ["DEL h", "FLUSHDB", "SET h 1", `HPERSIST h FIELDS 3000 ${names.join(" ")}`, undefined]) {
    using redis = new EmbeddedRedis();
    const empty = redis.engine.arena.usedBytes;
    redis.args("HSETEX", "h", "PX", "100", ...pairsOf(names));
    if (end === undefined) redis.clock.advance(101);
    else redis.run(end);
    redis.run("DEL h");
    redis.engine.maintain();
    assertEquals(redis.engine.arena.usedBytes, empty, end?.slice(0, 10));
  }
});

Deno.test("a watched key has changed when one of its fields has expired", () => {
  using redis = new EmbeddedRedis();
  redis.check([["HSET h a 1 b 2", "2"], ["HPEXPIRE h 100 FIELDS 1 a", "[1]"]]);
  const watch: Watch = new Map();
  redis.engine.watches.add(watch, 0, encode("h"));
  assert(!redis.engine.watches.hasChanged(watch));
  redis.clock.advance(101);
  assert(redis.engine.watches.hasChanged(watch));
});

Deno.test("a replica hides expired fields until the primary has logged their deletion", () => {
  using replica = new TestReplica();
  const names = namesOf(2500);
  replica.execute(["HSETEX", "h", "PX", 100, ...pairsOf(names)]);
  replica.execute(["HSET", "h", "stays", 1]);
  replica.execute(["HSETEX", "gone", "PX", 100, ...pairsOf(["a"])]);
  const before = replica.contents();
  replica.clock.advance(101);
  const stays = "$5\r\nstays\r\n";
  assertEquals(replica.read("HKEYS", "h"), `*1\r\n${stays}`);
  assertEquals(replica.read("HRANDFIELD", "h", -2), `*2\r\n${stays}${stays}`);
  assertEquals(replica.read("HSCAN", "h", 0, "COUNT", 9999, "NOVALUES"), `*2\r\n$1\r\n0\r\n*1\r\n${stays}`);
  assertEquals([replica.read("HGET", "h", "f1"), replica.read("KEYS", "*")], ["$-1\r\n", "*1\r\n$1\r\nh\r\n"]);
  assertEquals(replica.contents(), before);
  assertEquals(replica.engine.dataset(0).removal.expiredKeys(10).length, 2);
  assertEquals(replica.execute(["EXISTS", "h"]).effects.length, 3);
  assertEquals(replica.engine.dataset(0).removal.expiredKeys(10), [encode("gone")]);
});

Deno.test("a command deletes only some of many expired fields, and all that it could see", () => {
  const clock = new SimClock();
  using primary = new TestReplica(clock);
  using follower = new TestReplica(clock);
  const run = (...args: Args) => {
    const { reply, effects } = primary.execute(args);
    follower.apply(effects);
    assertEquals(follower.contents(), primary.contents());
    return [reply, effects.length];
  };
  run("HSETEX", "h", "PX", 100, ...pairsOf(namesOf(22_000)));
  run("HSETEX", "gone", "PX", 100, ...pairsOf(namesOf(4000)));
  run("HSET", "h", "stays", 1);
  clock.advance(101);
  assertEquals(run("HKEYS", "h"), ["*1\r\n$5\r\nstays\r\n", 3]);
  assertEquals(run("HSETNX", "h", "f9999", 1), [":1\r\n", 5]);
  // Its effects need two further lookups.
  assertEquals(run("HINCRBY", "h", "f9998", 5), [":5\r\n", 12]);
  assertEquals(run("HDEL", "h", "f9997", "f9997", "stays"), [":1\r\n", 5]);
  assertEquals(run("COPY", "h", "copy"), [":1\r\n", 5]);
  assertEquals(run("HLEN", "h"), [":2\r\n", 0]);
  assertEquals(run("HLEN", "gone"), [":0\r\n", 1]);
});

Deno.test("a transaction logs the fields that it names, not the whole hash", () => {
  using replica = new TestReplica();
  replica.execute(["HSETEX", "h", ...pairsOf(namesOf(1000))]);
  const { effects } = replica.execute(transaction([["HSET", "h", "a", 1], ["HEXPIRE", "h", 100, "FIELDS", 1, "a"]]));
  assert(effects.length > 0 && effects.every(({ bytes }) => bytes.length < 100));
  assertEquals(replica.execute(["HEXPIRE", "h", 100, "NX", "FIELDS", 1, "a"]).effects, []);
  assertEquals(replica.execute(["HGETEX", "h", "FIELDS", 1, "a"]).effects, []);
});

/** Time passes whenever it is read, as it may within a command. */
class RunningClock extends SimClock {
  isRunning = false;
  #passed = 0;

  override wall(): number {
    return super.wall() + (this.isRunning ? this.#passed += 2 : this.#passed);
  }
}

Deno.test("nothing expires between the commands of a transaction", () => {
  const cases: readonly (readonly [create: (ms: number) => Args, commands: readonly Args[]])[] = [
    [(ms) => ["SET", "k", 5, "PX", ms], [["INCR", "k"], ["GET", "k"]]],
    [(ms) => ["HSETEX", "k", "PX", ms, "FIELDS", 1, "a", 5], [["RENAME", "k", "h"], ["HGET", "h", "a"]]],
  ];
  for (const [create, commands] of cases) {
    for (let ms = 1; ms < 12; ms++) {
      const clock = new RunningClock();
      using primary = new TestReplica(clock);
      using follower = new TestReplica(clock);
      follower.apply(primary.execute(create(ms)).effects);
      clock.isRunning = true;
      follower.apply(primary.execute(transaction(commands)).effects);
      assertEquals(follower.contents(), primary.contents(), `${create(ms)}`);
    }
  }
});

Deno.test("replicas have the same fields after random commands, while fields expire", () => {
  const choose = new Choose(new SeededRandom(3));
  const generator = expiringFields(() => ["PX", 1 + choose.below(300)]);
  const clock = new RunningClock();
  using primary = new TestReplica(clock);
  using follower = new TestReplica(clock);
  let dumped: Uint8Array | undefined;
  const next = (): Args => {
    if (choose.onceIn(15)) return ["PEXPIRE", choose.key("hash"), 2000];
    return dumped && choose.onceIn(15) ? ["RESTORE", choose.key("hash"), 0, dumped, "REPLACE"] : generator(choose);
  };
  for (let i = 0; i < 1500; i++) {
    const commands = choose.some(1, 4, next);
    const script = ["EVAL", "return redis.pcall(unpack(ARGV))", 0, ...commands[0]!];
    const command = choose.of([commands[0]!, transaction(commands), script, transaction([script, ...commands])]);
    clock.isRunning = true;
    const { effects } = primary.execute(command);
    clock.isRunning = false;
    follower.apply(effects);
    assertEquals(follower.contents(), primary.contents(), `${i}: ${command}`);
    if (choose.onceIn(20) && follower.read("TYPE", "h") === "+hash\r\n") dumped = payloadOf(follower.read("DUMP", "h"));
    // What the follower hides is what the primary deletes.
    const read = [choose.of(["HGETALL", "HLEN", "TYPE", "DUMP"]), choose.of(allKeys)];
    const hidden = follower.read(...read);
    const removed = primary.execute(read, CommandKind.Read);
    assertEquals(hidden, removed.reply, `${i}: ${read}`);
    follower.apply(removed.effects);
  }
  assertEquals([primary.failures, follower.failures], [[], []]);
});
