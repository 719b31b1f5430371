/**
 * A client that sends many commands without waiting gets the same replies as from a single Redis: each command sees
 * what those before it have done, and nothing of those behind it, whichever nodes they run on.
 */
import { assertEquals } from "@std/assert";
import { type NodeLocation, startConfiguredCluster } from "../support/cluster/configured.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";

/** The order depends on chance, so each pipeline is sent several times. */
const ROUNDS = 2;
/** Of all nodes. */
const KEYS = "a b c d e f g h";
const SET_ALL = `MSET ${KEYS.replaceAll(/\w/g, "$& 1")}`;
const words: Readonly<Record<string, string>> = {
  LIBRARY: "#!lua name=l\nredis.register_function('f', function() return 1 end)",
  SCRIPT: "return 1",
  HASH: "e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
};

/** Commands between `|` leave in one write. Those behind `&&` follow when all replies have arrived. */
const sequences: readonly string[] = [
  "SET k 1 | DBSIZE | DEL k | DBSIZE | SET k 2 | DBSIZE",
  "SET k 1 | KEYS * | DEL k | KEYS * | SET k 1 | KEYS *",
  "SET k 1 | RANDOMKEY | DEL k | RANDOMKEY | SET k 1 | RANDOMKEY",
  `${SET_ALL} | INFO keyspace | DEL a | INFO keyspace | FLUSHALL | INFO keyspace`,
  "HSETEX a EX 99 FIELDS 1 f v | HSETEX b EX 99 FIELDS 1 f v | INFO keyspace | DEL a | INFO keyspace",
  `${SET_ALL} | MGET ${KEYS} | EXISTS ${KEYS} | UNLINK a c e | MGET ${KEYS} | DBSIZE | TOUCH ${KEYS}`,
  `${SET_ALL} | FLUSHALL | DBSIZE | GET a | GET b | MGET a b c d | SET c 1 | DBSIZE`,
  `${SET_ALL} | FLUSHDB | DBSIZE | ${SET_ALL} | DBSIZE | FLUSHDB | EXISTS ${KEYS}`,
  `${SET_ALL} | SWAPDB 0 1 | DBSIZE | GET a | SELECT 1 | DBSIZE | GET b | SWAPDB 0 1 | DBSIZE | SELECT 0 | DBSIZE`,
  "SELECT 1 | SET k 1 | DBSIZE | SELECT 0 | DBSIZE | SET k 2 | SELECT 1 | GET k | SELECT 0 | GET k",
  "SET a 0 && GET a | SET a 1 && GET a | SET a 2 && GET a | SET a 3 | GET a | SET a 4",
  "MGET a b c d | MSET a 1 b 1 c 1 d 1 && MGET a b c d | DEL a b && MGET a b c d | SET a 2",
  "SCRIPT LOAD SCRIPT | EVALSHA HASH 1 a | EVALSHA HASH 1 b | EVALSHA HASH 1 c | EVALSHA_RO HASH 1 d",
  "SCRIPT LOAD SCRIPT | SCRIPT EXISTS HASH | SCRIPT FLUSH | SCRIPT EXISTS HASH | EVALSHA HASH 1 a | EVALSHA HASH 1 b",
  "FUNCTION LOAD LIBRARY | FCALL f 1 a | FCALL f 1 b | FUNCTION DELETE l | FCALL f 1 a | FCALL f 1 b | FUNCTION LIST",
  "FUNCTION LOAD LIBRARY | FUNCTION FLUSH | FCALL f 1 a | FUNCTION LIST | FUNCTION LOAD LIBRARY | FCALL f 1 a",
  "CONFIG SET slowlog-max-len 5 | CONFIG GET slowlog-max-len | CONFIG SET slowlog-max-len 6 | CONFIG GET slowlog-max-len",
  `CONFIG SET hash-max-listpack-entries 1 | HSET h a 1 b 2 | OBJECT ENCODING h | CONFIG SET hash-max-listpack-entries 128
   | HSET i a 1 b 2 | OBJECT ENCODING i`,
  "SET k 1 | OBJECT ENCODING k | APPEND k x | OBJECT ENCODING k | TYPE k | STRLEN k",
  "XADD s 1-1 f v | XREAD STREAMS s 0 | XADD s 1-2 f v | XREAD COUNT 9 BLOCK 1000 STREAMS s 1-1 | XLEN s",
  "RPUSH l 1 2 | BLPOP l 0 | LLEN l | LPOP l | DBSIZE",
  "MULTI | SET k 1 | INCR k | EXEC | DBSIZE | GET k | MULTI | DEL k | EXEC | DBSIZE",
  "WATCH k | FLUSHALL | MULTI | PING | EXEC",
  "SET j 1 | WATCH k | FLUSHALL | MULTI | SET k 2 | EXEC | DBSIZE",
  "SET k 1 | WATCH k | FLUSHALL | MULTI | PING | EXEC",
  "WATCH k | SET k 1 | FLUSHALL | MULTI | PING | EXEC",
  "SUBSCRIBE ch | PUBLISH ch x | PUBSUB CHANNELS | UNSUBSCRIBE ch | PUBLISH ch y | PUBSUB CHANNELS",
];
/** These need all keys on one node. */
const wholeSequences: readonly string[] = [
  "SCAN 0 | SET k 1 | SCAN 0 | DEL k | SCAN 0 | SET k 1 | SCAN 0 COUNT 100",
  "RPUSH l 2 1 | MSET w_1 2 w_2 1 | SORT l BY w_* | MSET w_1 1 w_2 2 | SORT l BY w_* GET w_*",
  "MULTI | FLUSHALL | SET k 1 | DBSIZE | EXEC | DBSIZE",
];

function commandsOf(pipeline: string): Args[] {
  return pipeline.split("|").map((command) => command.trim().split(" ").map((word) => words[word] ?? word));
}

/** Returns all replies, and the messages between them. */
async function run(client: RespClient, sequence: string): Promise<string> {
  for (const command of ["FLUSHALL", "SCRIPT FLUSH", "FUNCTION FLUSH"]) {
    const [name] = command.split(" ");
    if (name === "FLUSHALL" || sequence.includes(name!)) {
      assertEquals(showValue(await client.call(...command.split(" "))), "+OK");
    }
  }
  const replies: string[] = [];
  for (const pipeline of sequence.split("&&")) {
    await client.sendAll([...commandsOf(pipeline), ["ECHO", "end"]]);
    do replies.push(...(await client.replies(1)).map(showValue)); while (replies.at(-1) !== '$"end"');
  }
  return replies.join(" ");
}

/** The number of keys, by SCAN; undefined while a replica gets its first copy of the keys. */
async function countKeys(client: RespClient): Promise<number | undefined> {
  let count = 0;
  let cursor = "0";
  do {
    const { items } = await client.call("SCAN", cursor);
    if (items === undefined) return undefined;
    cursor = items[0]!.text;
    count += items[1]!.items!.length;
  } while (cursor !== "0");
  return count;
}

const HALF = 2 ** 31;
const racks = (count: number, tokens: readonly number[]): NodeLocation[] =>
  Array.from({ length: count }, (_, i) => tokens.map((token) => ({ rack: `r${i + 1}`, tokens: [token] }))).flat();
const QUORUM = ["read_consistency: dc_quorum", "write_consistency: dc_quorum"];

for (
  const { name, nodes, hasRedis = false, conf } of [
    { name: "three racks", nodes: racks(3, [0]) },
    { name: "three racks with Redis servers", nodes: racks(3, [0]), hasRedis: true },
    { name: "two racks of two nodes", nodes: racks(2, [0, HALF]) },
    {
      name: "two racks of two nodes with Redis servers, at dc_quorum",
      nodes: racks(2, [0, HALF]),
      hasRedis: true,
      conf: QUORUM,
    },
    { name: "a rack of two nodes with Redis servers", nodes: racks(1, [0, HALF]), hasRedis: true },
  ]
) {
  testWith([LOOPBACK_ADDRESSES, REFERENCE], `pipelines get the same replies as from Redis: ${name}`, async () => {
    await using stack = new AsyncDisposableStack();
    const redis = stack.use(await startRedis(REDIS_8_8));
    const servers = hasRedis ? await Promise.all(nodes.map(async () => stack.use(await startRedis(REDIS_8_8)))) : [];
    const locations = nodes.map((node, i) => hasRedis ? { ...node, redisPort: servers[i]!.port } : node);
    await using cluster = await startConfiguredCluster(locations, conf);
    const isWhole = new Set(nodes.map(({ rack }) => rack)).size === nodes.length;
    for (const index of nodes.keys()) {
      using client = await cluster.node(index).connect();
      await client.call("SET", "k", "1");
      await until("the rack has all keys", async () => await countKeys(client) === 1);
    }
    for (const sequence of isWhole ? [...sequences, ...wholeSequences] : sequences) {
      using expected = await RespClient.connect(redis.port, 3);
      const replies = await run(expected, sequence);
      for (const { host, port } of cluster.nodes) {
        using client = await RespClient.connect(port, 3, host);
        for (let round = 0; round < ROUNDS; round++) assertEquals(await run(client, sequence), replies, sequence);
      }
    }
  });
}
