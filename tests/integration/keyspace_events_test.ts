/**
 * Keyspace notifications: the embedded engine sends those of Redis, and subscribers at all nodes get each of them once.
 */
import { assertEquals } from "@std/assert";
import { withRedisRacks } from "../support/cluster/redis_racks.ts";
import { testOnAllLayouts } from "../support/framework_nodes.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

const parse = (text: string) => text.trim().split(/\||\n/).map((command) => command.trim().split(" "));

const commands = parse(`
  SET s 1 | SET s 2 | SET s 3 EX 100 | SET s 4 KEEPTTL | GETEX s PERSIST | GETEX s EX 100 | GETEX s | GETDEL s
  SETEX s 100 1 | SETNX s 2 | GETSET s 3 | MSET s 1 t 2 | MSETNX s 1 u 2 | MSETNX u 1 v 2 | APPEND s x | SETRANGE s 1 y
  DEL s nothing | INCR s | DECR s | INCRBY s 5 | DECRBY s 5 | INCRBYFLOAT s 0.5 | DEL s t u v | SETBIT b 1 1
  BITOP NOT c b | BITOP AND b none none | BITFIELD f SET u8 0 1 | PFADD h a | PFMERGE i h
  EXPIRE h 100 | PERSIST h | PERSIST h | EXPIRE h -1 | RENAME i j | RENAMENX j i | COPY i k | MOVE k 1
  RPUSH l a b c d e | LPUSH l z | LPUSHX l y | RPUSHX none y | LPOP l | RPOP l | LINSERT l BEFORE b x | LSET l 0 q | LREM l 0 x
  LTRIM l 0 3 | LMOVE l l LEFT RIGHT | LMOVE l m RIGHT LEFT | RPOPLPUSH m n | BLPOP none l 0 | BRPOP l 0 | LMPOP 2 none l LEFT
  BLMPOP 0 2 n none RIGHT | SORT l STORE o | SORT none STORE o | RPUSH l 1 | SORT l STORE o | DEL l
  SADD s a b c | SADD s a | SREM s a none | SREM s none | SMOVE s t b | SPOP s | SADD s a | SUNIONSTORE u s t | SINTERSTORE u s t
  SDIFFSTORE u s t | SREM s a
  HSET h a 1 | HMSET h b 1 | HSETNX h b 1 | HINCRBY h a 1 | HINCRBYFLOAT h a 1 | HDEL h a none | HDEL h b
  ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g | ZADD z 1 a | ZINCRBY z 1 a | ZREM z a | ZPOPMIN z | ZPOPMAX z | BZPOPMIN z 0 | ZMPOP 1 z MAX
  ZREMRANGEBYRANK z 0 0 | ZUNIONSTORE y 1 z | ZRANGESTORE x z 0 -1 | ZREMRANGEBYSCORE z 0 100 | ZINTERSTORE y 1 z
  GEOADD g 1 1 a | GEOSEARCHSTORE p g FROMMEMBER a BYRADIUS 1 km | GEORADIUS g 1 1 1 km STORE q
  SET v 1 | SADD w a | SUNIONSTORE v w | SUNIONSTORE v w | SET w 1 | COPY w v REPLACE | RPUSH v1 1 | RENAME v1 v | MSET v 1 w 2
  BITOP NOT v w | SORT none STORE v | HSET h2 a 1 a 2 bb 3 | HDEL h2 a none a | RENAME w v | SET w 1 | RENAME w v
  XADD x1 1-1 a 1 | XADD x1 2-1 a 1 | XGROUP CREATE x1 g 0 | XGROUP CREATECONSUMER x1 g c | XGROUP DELCONSUMER x1 g c
  XREADGROUP GROUP g c STREAMS x1 > | XREADGROUP GROUP g c STREAMS x1 0 | XCLAIM x1 g d 0 1-1 | XAUTOCLAIM x1 g e 0 0
  EVAL return(redis.call("incr",KEYS[1])) 1 s | XGROUP SETID x1 g 0 | XGROUP DESTROY x1 g | XDEL x1 1-1 | XDEL x1 1-1 | XTRIM x1 MAXLEN 0 | XSETID x1 5-1
`);

const laterCommands = parse(`
  SET s 1 | SET s 2 IFEQ 1 EX 100 | SET s 3 IFEQ 1 | DELEX s IFEQ 1 | DELEX s IFEQ 2 | MSETEX 2 s 1 t 2 EX 100 | MSETEX 1 s 1 NX
  INCREX n | INCREX n BYFLOAT 1 EX 100 | INCREX n EX 200 ENX | INCREX n PERSIST | INCREX n UBOUND 0 | INCREX n EXAT 1
  XADD x 1-1 a 1 | XADD x 2-1 a 1 | XGROUP CREATE x g 0 | XGROUP CREATECONSUMER x g c | XREADGROUP GROUP g c STREAMS x >
  XDELEX x ACKED IDS 1 1-1 | XDELEX x IDS 1 1-1 | XACKDEL x g IDS 1 1-1 | XACKDEL x g IDS 1 2-1
  HSETEX h FIELDS 4 a 1 b 2 c 3 d 4 | HSETEX h EX 100 FIELDS 1 a 1 | HSETEX h FNX FIELDS 1 a 1 | HSETEX h PXAT 1 FIELDS 1 d 1
  HEXPIRE h 100 FIELDS 2 b none | HEXPIRE h 100 NX FIELDS 1 b | HPERSIST h FIELDS 1 b | HPERSIST h FIELDS 1 b
  HGETEX h FIELDS 1 a | HGETEX h PERSIST FIELDS 1 a | HGETEX h EX 100 FIELDS 1 a | HGETDEL h FIELDS 1 a | HGETEX h EXAT 1 FIELDS 1 b
  HEXPIRE h 0 FIELDS 1 c
  ARSET r 0 a b | ARMSET r 5 c | ARINSERT r d | ARRING r 3 e | ARSEEK r 1 | ARSEEK none 1 | ARDEL r 9 | ARDEL r 0 | ARDELRANGE r 0 9
`);

/** The messages about all commands, by channel. The last command publishes "end". */
async function eventsOf(port: number, classes: string, commands: readonly Args[]): Promise<string[]> {
  using subscriber = await RespClient.connect(port);
  using client = await RespClient.connect(port);
  assertEquals((await client.call("CONFIG", "SET", "notify-keyspace-events", classes)).text, "OK");
  await subscriber.call("PSUBSCRIBE", "*");
  for (const command of commands) await client.call(...command);
  await client.call("PUBLISH", "end", "");
  const events: string[] = [];
  while (true) {
    const [, , channel, message] = (await subscriber.replies(1))[0]!.items!.map(({ text }) => text);
    if (channel === "end") return events;
    events.push(`${channel} ${message}`);
  }
}

testWith([REFERENCE], "the embedded engine sends the keyspace notifications of Redis", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using node = await startEmbeddedNode();
  for (const classes of ["KEA", "Eln", "EAnoc", "hSTIV"]) {
    const [actual, expected] = [
      await eventsOf(node.port, classes, [["FLUSHALL"], ...commands]),
      await eventsOf(server.port, classes, [["FLUSHALL"], ...commands]),
    ];
    assertEquals(actual, expected);
  }
});

testWith([REFERENCE], "the embedded engine reports the misses that Redis reports", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using node = await startEmbeddedNode();
  const reads = parse(`
    GET a | SET s 1 | GET s | MGET b b s | EXISTS c | TYPE d | TTL e | TOUCH f | HGET g x | LRANGE h 0 1 | SINTER i j
    GETDEL k | GETEX l | GETSET m 1 | SET n 1 GET | SET o 1 XX | LPOP p | DEL q | COPY r t | PFCOUNT u | PFMERGE v w
    SUNIONSTORE x y | BITOP NOT z aa | SORT bb | OBJECT ENCODING cc | MEMORY USAGE dd | XINFO STREAM ee | WATCH ff
    EVAL return(redis.call("get",KEYS[1])) 2 gg hh
  `);
  assertEquals(await eventsOf(node.port, "KEAnm", reads), await eventsOf(server.port, "KEAnm", reads));
});

testWith(
  ["redis-server-8.8"],
  "the embedded engine sends the notifications of Redis 8 for later commands",
  async () => {
    await using server = await startRedis({ program: "redis-server-8.8" });
    await using node = await startEmbeddedNode();
    const classes = "EAnocSTIV";
    assertEquals(
      await eventsOf(node.port, classes, laterCommands),
      await eventsOf(server.port, classes, laterCommands),
    );
  },
);

Deno.test("the embedded engine sends a notification when a key expires", async () => {
  await using node = await startEmbeddedNode();
  using subscriber = await RespClient.connect(node.port);
  using client = await RespClient.connect(node.port);
  await client.call("CONFIG", "SET", "notify-keyspace-events", "Ex");
  await subscriber.call("PSUBSCRIBE", "*");
  await client.call("PSETEX", "k", 20, "value");
  assertEquals((await subscriber.replies(1))[0]!.items!.map(({ text }) => text).slice(2), [
    "__keyevent@0__:expired",
    "k",
  ]);
});

Deno.test("the embedded engine sends notifications when fields expire, and with them their key", async () => {
  await using node = await startEmbeddedNode();
  using subscriber = await RespClient.connect(node.port);
  using client = await RespClient.connect(node.port);
  await client.call("CONFIG", "SET", "notify-keyspace-events", "Khg");
  await subscriber.call("PSUBSCRIBE", "*");
  // Fields whose time is over before the command has ended would be deleted by it, with other notifications.
  await client.call("HSETEX", "h", "PX", 1000, "FIELDS", 2, "a", 1, "b", 2);
  const events = (await subscriber.replies(4)).map(({ items }) => items![3]!.text);
  assertEquals(events, ["hset", "hexpire", "hexpired", "del"]);
});

/** Two ways to connect to the cluster. */
async function checkEvents(...[first, second]: readonly (() => Promise<RespClient>)[]): Promise<void> {
  using client = await first!();
  using other = await second!();
  assertEquals((await client.call("CONFIG", "SET", "notify-keyspace-events", "EA")).text, "OK");
  const subscribers = [await first!(), await second!()];
  for (const subscriber of subscribers) await subscriber.call("PSUBSCRIBE", "__key*__:*");
  const commands =
    `SADD s a | SPOP s | INCRBYFLOAT f 0.5 | SET t 1 PX 1000 | LPUSH l a b | LMOVE l m LEFT LEFT | DEL m l`;
  for (const [i, command] of commands.split(" | ").entries()) {
    const words = command.replace(/ (s|f|t|l|m)\b/g, " {e}$1").split(" ");
    await (i % 2 === 0 ? client : other).call(...words);
  }
  const expected = [
    "sadd {e}s",
    "spop {e}s",
    "del {e}s",
    "incrbyfloat {e}f",
    "set {e}t",
    "expire {e}t",
    "lpush {e}l",
    "lpush {e}m",
    "lpop {e}l",
    "del {e}m",
    "del {e}l",
    "expired {e}t",
  ].sort();
  for (const subscriber of subscribers) {
    const events = (await subscriber.replies(expected.length)).map(({ items }) => {
      const [, , channel, key] = items!;
      return `${channel!.text.replace("__keyevent@0__:", "")} ${key!.text}`;
    });
    assertEquals(events.sort(), expected);
    subscriber[Symbol.dispose]();
  }
}

testOnAllLayouts("keyspace notifications", {
  "reach subscribers at any node once": ([first, second]) =>
    checkEvents(() => RespClient.connect(first), () => RespClient.connect(second)),
});

testWith(
  [REFERENCE],
  "keyspace notifications reach subscribers once with three racks of Redis servers",
  () =>
    withRedisRacks(async ({ cluster, engines, primary }) => {
      const [first, second] = [0, 1, 2].filter((node) => node !== primary);
      await checkEvents(() => cluster.node(first!).connect(), () => cluster.node(second!).connect());
      // Those that the nodes need stay on.
      for (const engine of engines) {
        const [, classes] = (await engine.call("CONFIG", "GET", "notify-keyspace-events")).items!;
        assertEquals(classes!.text, "AE");
      }
    }),
);
