/** Effects that find a hash ended with its last field on one server, but not on the other. */
import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../core/effects/effect.ts";
import { decode } from "../../core/lib/bytes.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";

const redis = ["redis-server-8.8"];
const TIME = 4_000_000_000_000;
/** The hash `h` expires, and so does its only field. */
const HASH = ["HSET h a 1", `PEXPIREAT h ${TIME}`, "HEXPIRE h 1000 FIELDS 1 a"];

class Replica {
  constructor(readonly test: TestRedisReplica, readonly client: RespClient) {}

  static async open(stack: AsyncDisposableStack, program = redis[0]!): Promise<Replica> {
    const server = stack.use(await startRedis({ program }));
    return new Replica(
      stack.use(await TestRedisReplica.open(server)),
      stack.use(await RespClient.connect(server.port)),
    );
  }
  /** Sends the commands as a pipeline, and returns the effects of each. */
  run(commands: readonly (string | Args)[], database = 0): Promise<(readonly Effect[])[]> {
    return Promise.all(commands.map(async (command) => {
      const args = typeof command === "string" ? command.split(" ") : command;
      return (await this.test.execute(args, undefined, database)).effects;
    }));
  }
  async apply(entries: readonly (readonly Effect[])[]): Promise<void> {
    for (const effects of entries) assertEquals(await this.test.apply(effects), false);
  }
  /** Like the server's own expiry of the field, this causes no event that the node receives. */
  async endHash(key = "h"): Promise<void> {
    await this.client.call("HPEXPIREAT", key, 1, "FIELDS", 1, "a");
    assertEquals(showValue(await this.client.call("EXISTS", key)), ":0");
  }
  async timeOf(key: string): Promise<number> {
    return Number((await this.client.call("PEXPIRETIME", key)).text);
  }
  takeWrong(): string[] {
    return this.test.replica.takeWrongKeys!(0).map(({ database, key }) => `${database} ${key}`);
  }
}

function namesOf(effects: readonly Effect[]): string[] {
  return effects.map(({ bytes }) => decode(bytes).split("\r\n")[2]!);
}

testWith(redis, "a late write to a hash that has ended at a follower keeps the key's expiry time", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await Replica.open(stack), await Replica.open(stack)];
  const writes = [
    "HSET % b 1",
    "hmset % b 1",
    "HSETNX % b 1",
    "HINCRBY % a 1",
    "HINCRBYFLOAT % b 1.5",
    "HSETEX % EX 2000 FIELDS 1 b 1",
    "HPERSIST % FIELDS 1 a",
    "HEXPIRE % 2000 FIELDS 1 a",
    "HGETEX % PERSIST FIELDS 1 a",
    "MULTI 2 3 SET other 1 4 HSET % b 1",
    "EVAL redis.call('HSET',KEYS[1],'b',1) 1 %",
  ];
  for (const database of [0, 2]) {
    await follower.client.call("SELECT", database);
    for (const [i, write] of writes.entries()) {
      const key = `h${database}:${i}`;
      const lines = [...HASH.map((line) => line.replace(" h ", " % ")), write].map((line) => line.replace("%", key));
      const entries = await primary.run(lines, database);
      await follower.apply(entries.slice(0, -1));
      await follower.endHash(key);
      await follower.apply(entries.slice(-1));
      assertEquals(await follower.timeOf(key), TIME, write);
    }
  }
  assertEquals(follower.takeWrong(), []);
});

testWith(redis, "a hash's expiry time is logged wherever its fields have got theirs", async () => {
  await using stack = new AsyncDisposableStack();
  const [first, second] = [await Replica.open(stack), await Replica.open(stack)];
  const loggedFor = async (replica: Replica, ...lines: (string | Args)[]) =>
    namesOf((await replica.run(lines)).at(-1)!).join(" ");
  const timed = "HSET PEXPIREAT";
  await second.apply(await first.run([...HASH, "COPY h copy"]));
  assertEquals(await loggedFor(second, "HSET h b 1"), timed, "a former follower");
  assertEquals(await loggedFor(second, "HSET copy b 1"), timed, "a former follower's copy");
  assertEquals(await loggedFor(first, "RENAME copy renamed", "HSET renamed b 1"), timed);
  const script = "EVAL redis.call('hsetex',KEYS[1],'EX',1000,'FIELDS',1,'a',1) 1 scripted";
  assertEquals(await loggedFor(first, script, "EXPIRE scripted 1000", "HSET scripted b 1"), timed);
  await second.apply([await first.test.copies()]);
  assertEquals(await loggedFor(second, "HSET scripted c 1"), timed, "after a resync");
  first.test.effects.logsAbsent = true;
  const [shared] = await first.run(["HSET h c 1"]);
  assertEquals([namesOf(shared!).at(-1), shared!.at(-1)!.kind], ["PEXPIREAT", EffectKind.Exact], "it stays local");
});

testWith(redis, "writes to other hashes need no query, and no time is logged for a key without one", async () => {
  await using stack = new AsyncDisposableStack();
  const primary = await Replica.open(stack);
  const entries = await primary.run([...HASH, "PERSIST h", "HSET h b 1"]);
  assertEquals(namesOf(entries.at(-1)!), ["HSET"]);
  await primary.client.call("CONFIG", "RESETSTAT");
  const plain = await primary.run(["HSET plain a 1", "EXPIRE plain 1000", "HSET plain b 1", "HDEL h b"]);
  assertEquals(namesOf(plain.flat()), ["HSET", "PEXPIREAT", "HSET", "HDEL"]);
  assertEquals((await primary.client.call("INFO", "commandstats")).text.includes("cmdstat_pexpiretime"), false);
});

testWith(redis, "a follower asks for the destination of a hash that has ended before it was moved", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await Replica.open(stack), await Replica.open(stack)];
  const cases = [
    ["COPY h d REPLACE", "0 d"],
    ["COPY h d DB 2 REPLACE", "2 d"],
    ["RENAME h d", "0 d"],
    ["RENAMENX h d", "0 d"],
    ["MOVE h 2", "2 h"],
  ] as const;
  for (const [write, destination] of cases) {
    await follower.apply(await primary.run(["DEL h d", ...HASH, write]));
    assertEquals(follower.takeWrong(), [], write);
    await follower.apply(await primary.run(["DEL h d"], 2));
    await follower.apply(await primary.run(["DEL h d", ...HASH]));
    await follower.endHash();
    const entries = await primary.run([write, "HINCRBY d a 1"]);
    await follower.apply([entries.flat()]);
    assertEquals(follower.takeWrong().includes(destination), true, write);
  }
});

testWith(
  redis,
  "a follower asks for the keys of a write that a hash blocks, which has ended at the primary",
  async () => {
    await using stack = new AsyncDisposableStack();
    const [primary, follower] = [await Replica.open(stack), await Replica.open(stack)];
    const cases = [
      [2, ["SET h 1", "MOVE h 0"], ["0 h", "2 h"]],
      [0, ["SET s 1", "RENAMENX s h"], ["0 h", "0 s"]],
      [0, ["SET s 1", "COPY s h"], ["0 h"]],
      [0, ["INCR h"], ["0 h"]],
      [0, ["SADD h a"], ["0 h"]],
      [0, ["XADD h * f 1"], ["0 h"]],
      [0, ["RPUSH s a", "LMOVE s h LEFT LEFT"], ["0 h"]],
      [0, ["SET s 1", "BITOP OR d s h"], ["0 d"]],
      [0, ["INCR h", "SET h 5"], []],
    ] as const;
    for (const [database, writes, wrong] of cases) {
      for (const hasEnded of [true, false]) {
        await follower.apply([...await primary.run(["DEL h"], 2), ...await primary.run(["DEL h s d", ...HASH])]);
        await primary.endHash();
        if (hasEnded) await follower.endHash();
        await follower.apply([(await primary.run(writes, database)).flat()]);
        assertEquals(follower.takeWrong().sort(), hasEnded ? [] : [...wrong], writes.join());
        await Promise.all([primary, follower].map(({ client }) => client.call("FLUSHDB")));
      }
    }
  },
);

testWith(redis, "a follower asks for a hash that its logged expiry time has deleted", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await Replica.open(stack), await Replica.open(stack)];
  const [set, time] = (await primary.run([...HASH, "HSET h b 1"])).at(-1)!;
  const passed = new TextEncoder().encode(decode(time!.bytes).replace(String(TIME), String(TIME / 4)));
  await follower.apply([[set!, { ...time!, bytes: passed }]]);
  assertEquals(follower.takeWrong(), ["0 h"]);
});

testWith([...redis, "redis-server"], "a follower without field expiry applies writes of many fields", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await Replica.open(stack), await Replica.open(stack, "redis-server")];
  await follower.apply(await primary.run([...HASH, "HSETEX h EX 1000 FIELDS 5 a 1 b 1 c 1 d 1 e 1"]));
  assertEquals([showValue(await follower.client.call("HLEN", "h")), await follower.timeOf("h")], [":5", TIME]);
});
