/**
 * Transactions of one and of several clients: in front of Redis, with the embedded engine, and through a node that
 * doesn't own the keys. Each sequence must get the same replies as from a Redis server without a node.
 */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { LOOPBACK_ADDRESSES, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

/**
 * Clients `a` and `b` send the lines one after the other. Those behind `|` leave in the same write as the line before.
 */
const sequences: Readonly<Record<string, string>> = {
  "an empty transaction": "a MULTI | EXEC",
  "several data types":
    `a MULTI | SET k 1 | INCR k | GET k | HSET h f v | HGETALL h | SADD s m | SMEMBERS s | ZADD z 1.5 m
    a ZRANGE z 0 -1 WITHSCORES | MGET k none | DEL k h | EXEC`,
  "commands of the node between others": "a MULTI | SET k 1 | PING | ECHO x | GET k | SELECT 0 | EXEC",
  "commands of the node only": "a MULTI | PING | EXEC",
  "an error doesn't undo the others": "a MULTI | SET k v | LPUSH k a | SET k w | EXEC | GET k",
  "a command that can't be queued": "a SET k 1 | MULTI | INCR k | NOSUCH | INCR k | EXEC | GET k",
  "a wrong number of arguments": "a SET k 1 | MULTI | INCR k | GET | EXEC | GET k",
  "SAVE": "a MULTI | SAVE | EXEC",
  "nested MULTI, WATCH inside": "a MULTI | MULTI | WATCH k | SET k 1 | EXEC",
  "DISCARD": "a SET k 1 | MULTI | INCR k | DISCARD | GET k | EXEC | DISCARD",
  "EXEC with an argument": "a MULTI | SET k 1 | EXEC x | EXEC | GET k",
  "RESET": "a MULTI | SET k 1 | RESET | EXEC | GET k",
  "two transactions at once": "a MULTI | INCR k | EXEC | INCR k | MULTI | INCR k | GET k | EXEC | GET k",
  "commands for all keys": "a SET k 1 | MULTI | DBSIZE | FLUSHALL | DBSIZE | SET k 2 | KEYS * | EXEC",
  "WATCH without a change": "a SET k 1 | WATCH k | GET k | MULTI | INCR k | EXEC | GET k",
  "WATCH with a change": "a SET k 1 | WATCH k \n b SET k 2 \n a MULTI | INCR k | EXEC | GET k",
  "a change to the same value": "a SET k 1 | WATCH k \n b SET k 1 \n a MULTI | INCR k | EXEC",
  "a change by the client itself": "a SET k 1 | WATCH k | SET k 2 | MULTI | INCR k | EXEC",
  "a change between MULTI and EXEC": "a SET k 1 | WATCH k | MULTI | INCR k \n b INCR k \n a EXEC | GET k",
  "a change in a transaction": "a WATCH k | GET k \n b MULTI | GET k | SET k 2 | EXEC \n a MULTI | INCR k | EXEC",
  "a read in a transaction": "a WATCH k | GET k \n b MULTI | GET k | SET j 2 | EXEC \n a MULTI | INCR k | EXEC",
  "one of several keys": "a WATCH j k l | GET k \n b SET l 2 \n a MULTI | INCR k | EXEC",
  "another key": "a WATCH j k | GET k \n b SET l 2 \n a MULTI | INCR k | EXEC",
  "a missing key is created": "a WATCH k \n b SET k 1 \n a MULTI | INCR k | EXEC",
  "a missing key is deleted": "a WATCH k \n b SET j 1 | DEL j k \n a MULTI | INCR k | EXEC",
  "created and deleted": "a WATCH k \n b SET k 1 | DEL k \n a MULTI | INCR k | EXEC",
  "deleted and created": "a SET k 1 | WATCH k \n b DEL k | SET k 1 \n a MULTI | INCR k | EXEC",
  "renamed": "a SET k 1 | SET j 2 | WATCH j \n b RENAME k j \n a MULTI | INCR j | EXEC",
  "an element changes": "a HSET h f 1 | WATCH h \n b HSET h f 2 \n a MULTI | HGET h f | EXEC",
  "the source of another key": "a SADD s m | WATCH s \n b SUNIONSTORE t s \n a MULTI | SMEMBERS s | EXEC",
  "a destination": "a SADD s m | WATCH t \n b SUNIONSTORE t s \n a MULTI | SMEMBERS s | EXEC",
  "the expiry changes": "a SET k 1 | WATCH k \n b EXPIRE k 100 \n a MULTI | INCR k | EXEC",
  "expired since": "a SET k 1 PX 200 | WATCH k \n sleep \n a MULTI | SET k 2 | EXEC",
  "expired before": "a SET k 1 PX 200 \n sleep \n a WATCH k | MULTI | SET k 2 | EXEC",
  "FLUSHALL": "a SET k 1 | WATCH k \n b FLUSHALL \n a MULTI | SET k 2 | EXEC",
  "FLUSHALL without the key": "a WATCH k \n b FLUSHALL \n a MULTI | SET k 2 | EXEC",
  "UNWATCH": "a SET k 1 | WATCH k | UNWATCH \n b SET k 2 \n a MULTI | INCR k | EXEC",
  "DISCARD forgets watched keys": "a SET k 1 | WATCH k | MULTI | DISCARD \n b SET k 2 \n a MULTI | INCR k | EXEC",
  "EXEC forgets watched keys": "a WATCH k | SET k 1 | MULTI | PING | EXEC | SET k 2 | MULTI | PING | EXEC",
  "an aborted EXEC forgets watched keys": "a WATCH k | SET k 1 | MULTI | NOSUCH | EXEC | MULTI | PING | EXEC",
  "RESET forgets watched keys": "a WATCH k | SET k 1 | RESET | MULTI | PING | EXEC",
  "WATCH and a transaction without keys": "a SET k 1 | WATCH k \n b SET k 2 \n a MULTI | PING | EXEC",
  "SELECT in a transaction":
    `a SET k 0 | MULTI | SELECT 1 | SET k 1 | SELECT 2 | SET k 2 | EXEC | GET k | SELECT 1 | GET k | SELECT 0 | GET k
    a MULTI | GET k | SELECT 1 | EXEC | GET k | MULTI | SELECT 2 | GET k | DISCARD | GET k`,
  "a transaction in another database":
    `a SELECT 3 | MULTI | SET k 3 | EXEC | GET k | SELECT 0 | GET k | MULTI | SET k 0 | GET k | SELECT 3 | GET k | EXEC
    a GET k | SELECT 1 | MULTI | GET k | SET k 1 | GET k | EXEC | MULTI | EXEC | GET k`,
  "a missing database in a transaction":
    "a MULTI | SET k 1 | SELECT x | MOVE k 99 | COPY k k DB 99 | INCR k | EXEC | GET k",
  "WATCH in another database": "a SELECT 2 | WATCH k \n b SELECT 2 | SET k 2 \n a MULTI | INCR k | EXEC | GET k",
  "WATCH in one database, a change in another": "a SELECT 2 | WATCH k \n b SET k 2 \n a MULTI | INCR k | EXEC | GET k",
  "WATCH after a change of the database": "a GET k | SELECT 2 | WATCH k | MULTI | INCR k | EXEC | SELECT 0 | GET k",
  "a failed transaction with SELECT": "a WATCH k | SET k 1 | MULTI | SELECT 2 | EXEC | GET k",
  "SWAPDB changes watched keys": "a SET k 1 | WATCH k \n b SWAPDB 0 1 \n a MULTI | SET k 2 | EXEC",
  "two clients watch": "a WATCH k \n b WATCH k | MULTI | SET k 1 | EXEC \n a MULTI | SET k 2 | EXEC | GET k",
};

interface Server {
  readonly host?: string;
  readonly port: number;
}

/** Sends a sequence and returns all replies. */
async function run({ port, host }: Server, protocol: 2 | 3, sequence: string): Promise<string[]> {
  using a = await RespClient.connect(port, protocol, host);
  using b = await RespClient.connect(port, protocol, host);
  const replies = [showValue(await a.call("FLUSHALL"))];
  for (const step of sequence.split("\n").map((line) => line.trim())) {
    if (step === "sleep") {
      await new Promise((resolve) => setTimeout(resolve, 250));
      continue;
    }
    const lines = step.slice(2).split("|").map((line) => line.trim().split(" "));
    replies.push(...(await (step.startsWith("a") ? a : b).pipeline(lines)).map(showValue));
  }
  return replies;
}

/** Runs all sequences on both servers. `change` changes each first. */
async function compare(server: Server, redis: Server, change = (sequence: string) => sequence): Promise<void> {
  for (const [name, sequence] of Object.entries(sequences)) {
    const text = change(sequence);
    for (const protocol of [2, 3] as const) {
      assertEquals(await run(server, protocol, text), await run(redis, protocol, text), `${name}: ${text}`);
    }
  }
}

testWith(
  [REFERENCE],
  "a client that sends a whole transaction at once gets all replies in one write",
  async () => {
    await using engine = await startRedis(REDIS_8_8);
    await using node = await startEngineNode(engine);
    using client = await Deno.connect({ port: node.port });
    const buffer = new Uint8Array(1024);
    for (let i = 1; i <= 20; i++) {
      await client.write(new TextEncoder().encode("MULTI\r\nINCR n\r\nEXEC\r\n"));
      const count = await client.read(buffer);
      assertEquals(new TextDecoder().decode(buffer.subarray(0, count!)), `+OK\r\n+QUEUED\r\n*1\r\n:${i}\r\n`);
    }
  },
);

testWith([REFERENCE], "transactions in front of Redis get the same replies as from Redis", async () => {
  await using redis = await startRedis(REDIS_8_8);
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  await compare(node, redis);
});

testWith([REFERENCE], "transactions of the embedded engine get the same replies as from Redis", async () => {
  await using redis = await startRedis(REDIS_8_8);
  await using node = await startEmbeddedNode();
  await compare(node, redis);
});

testWith(
  [LOOPBACK_ADDRESSES, REFERENCE],
  "transactions in a rack of two nodes get the same replies as from Redis, through the owner and the other node",
  async () => {
    await using redis = await startRedis(REDIS_8_8);
    await using first = await startRedis(REDIS_8_8);
    await using second = await startRedis(REDIS_8_8);
    const locations = [first, second].map(({ port }, i) => ({ rack: "r1", tokens: [i * 2 ** 31], redisPort: port }));
    await using cluster = await startConfiguredCluster(locations, ["hash_tag: '{}'"]);
    // Commands for the keys of all nodes would start the logs.
    const change = (sequence: string) =>
      sequence.replace("DBSIZE | FLUSHALL | DBSIZE | SET k 2 | KEYS *", "PING").replaceAll(
        /(?<=\S) ([a-z]|none)\b/g,
        " {t}$1",
      );
    for (const node of cluster.nodes) await compare(node, redis, change);

    using client = await cluster.node(0).connect();
    await client.call("FLUSHALL");
    const all = Array.from({ length: 20 }, (_, i) => ["SET", `key${i}`, "1"]);
    const run = async (...commands: string[][]) => showValue((await client.pipeline(commands)).at(-1)!);
    // The rack starts its logs, which don't know what has changed before them.
    assertEquals(await run(["WATCH", "key0"], ["MULTI"], ...all, ["EXEC"]), "*-1");
    assertEquals(await run(["DBSIZE"]), ":0");
    await run(["WATCH", ...all.map(([, key]) => key!)], ["MULTI"], ...all, ["EXEC"]);
    assertEquals(await run(["DBSIZE"]), ":20");
    assertEquals(await run(["MULTI"], ["SWAPDB", "0", "1"], ["EXEC"], ["DBSIZE"]), ":0");
  },
);

Deno.test("each command of a transaction counts, and the slow log shows all of them together", async () => {
  await using node = await startEmbeddedNode({ slowlogSlowerThanUs: 0 });
  using client = await RespClient.connect(node.port);
  await client.call("SET", "s", "text");
  await client.pipeline([["MULTI"], ["GET", "s"], ["INCR", "s"], ["PING"], ["GET", "s"], ["EXEC"]]);
  await client.pipeline([["MULTI"], ["GET", "s"], ["DISCARD"]]);
  const info = (await client.call("INFO", "commandstats", "errorstats")).text;
  const calls = (name: string) =>
    new RegExp(`cmdstat_${name}:calls=(\\d+),.*failed_calls=(\\d+)`).exec(info)?.slice(1).join();
  assertEquals(["get", "incr", "ping", "multi", "exec", "discard"].map(calls), [
    "2,0",
    "1,1",
    "1,0",
    "2,0",
    "1,0",
    "1,0",
  ]);
  assertMatch(info, /errorstat_ERR:count=1\r/);
  const log = showValue(await client.call("SLOWLOG", "GET", "10"));
  assertStringIncludes(log, `*[$"EXEC" $"GET" $"s" $"INCR" $"s" $"GET" $"s"]`);
});

testWith([REFERENCE], "WATCH on the embedded engine ignores a key that a command only could change", async () => {
  await using redis = await startRedis(REDIS_8_8);
  await using node = await startEmbeddedNode();
  const commands = [
    ["SADD {k}1 a b | SADD {k}2 a", "SMOVE {k}1 {k}2 a"],
    ["SADD {k}1 a b | SADD {k}2 a", "SMOVE {k}1 {k}2 b"],
    ["RPUSH {k}1 a b | RPUSH {k}2 a", "LMPOP 2 {k}1 {k}2 LEFT"],
    ["RPUSH {k}1 a b | RPUSH {k}2 a", "BRPOP {k}2 {k}1 0"],
    ["ZADD {k}1 1 a | ZADD {k}2 1 a", "BZPOPMIN {k}1 {k}2 0"],
    ["MSET {k}1 1 {k}2 1", "EVAL return(redis.call('INCR',KEYS[1])) 2 {k}1 {k}2"],
  ];
  for (const [before, command] of commands) {
    for (const key of ["{k}1", "{k}2"]) {
      const sequence = `a ${before} | WATCH ${key} \n b ${command} \n a MULTI | EXISTS ${key} | EXEC`;
      assertEquals(await run(node, 2, sequence), await run(redis, 2, sequence), sequence);
    }
  }
});

testWith([REFERENCE], "blocking commands in a transaction don't wait", async () => {
  await using redis = await startRedis(REDIS_8_8);
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  const sequence = "a RPUSH l 1 | MULTI | BLPOP l 0 | BLPOP l 0 | BZPOPMIN z 0 | XREAD BLOCK 0 STREAMS s $ | EXEC";
  assertEquals(await run(node, 2, sequence), await run(redis, 2, sequence));
});

testWith(
  [REFERENCE],
  "EXEC names the error if the engine is out of memory, and nothing was executed",
  async () => {
    await using engine = await startRedis(REDIS_8_8);
    await using node = await startEngineNode(engine);
    using direct = await RespClient.connect(engine.port!);
    using client = await RespClient.connect(node.port);
    await direct.call("CONFIG", "SET", "maxmemory", "1");
    const replies = await client.pipeline([["MULTI"], ["GET", "k"], ["SET", "k", "v"], ["EXEC"]]);
    assertMatch(showValue(replies[3]!), /^-EXECABORT Transaction discarded because of: OOM command not allowed/);
    await direct.call("CONFIG", "SET", "maxmemory", "0");
    assertEquals(showValue(await client.call("GET", "k")), "$-1");
  },
);

/**
 * redis-py sends a pipeline as a transaction by default, and `transaction` repeats it until no watched key has changed.
 */
const python = `
import redis, sys, threading
client = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
pipeline = client.pipeline()
pipeline.set("k", 1).incr("k").hset("h", mapping={"f": "v"}).hgetall("h")
print(pipeline.execute())
try:
    client.pipeline().set("k", "v").lpush("k", "a").get("k").execute()
except redis.ResponseError as error:
    print(error)
def increment(pipeline):
    value = int(pipeline.get("n") or 0)
    pipeline.multi()
    pipeline.set("n", value + 1)
def work():
    for _ in range(20): client.transaction(increment, "n")
threads = [threading.Thread(target=work) for _ in range(5)]
for thread in threads: thread.start()
for thread in threads: thread.join()
print(client.get("n"), client.get("k"))
`;

testWith(
  [REFERENCE, "python3-redis"],
  "redis-py: pipelines, and increments of 5 threads that watch the key",
  async () => {
    await using engine = await startRedis(REDIS_8_8);
    await using inFront = await startEngineNode(engine);
    await using embedded = await startEmbeddedNode();
    for (const { port } of [inFront, embedded]) {
      const args = ["-c", python, String(port)];
      const { stdout, stderr } = await new Deno.Command("/usr/bin/python3", { args }).output();
      assertEquals(new TextDecoder().decode(stderr), "");
      assertEquals(new TextDecoder().decode(stdout).split("\n"), [
        "[True, 2, 1, {'f': 'v'}]",
        "Command # 2 (LPUSH k a) of pipeline caused error: WRONGTYPE Operation against a key holding the wrong kind of value",
        "100 v",
        "",
      ]);
    }
  },
);

Deno.test("a single node that is out of memory refuses to queue a command that adds data", async () => {
  await using embedded = await startEmbeddedNode();
  using client = await RespClient.connect(embedded.port);
  await client.pipeline([["SET", "k", "value"], ["CONFIG", "SET", "maxmemory", "1"]]);
  const replies = await client.pipeline([["MULTI"], ["GET", "k"], ["SET", "k", "other"], ["EXEC"], ["GET", "k"]]);
  assertEquals(replies.map(({ text }) => text.split(" ")[0]), ["OK", "QUEUED", "OOM", "EXECABORT", "value"]);
});
