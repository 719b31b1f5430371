/**
 * Every write command against every other one, whatever their types: two datacenters run them on the same key while
 * they can't reach each other, and have equal copies afterwards. Each pair has a key of its own.
 */
import { assertEquals } from "@std/assert";
import { rows } from "../../protocols/redis/commands/rows.ts";
import { racks, show, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { testOrdered } from "../support/ordered_cluster.ts";

/** `%` stands for the key, and `%2` for a second one. */
const COMMANDS = `
APPEND % 7, DECR %, DECRBY % 3, GETDEL %, GETEX % EX 5000, GETSET % 6, INCR %, INCRBY % 5, INCRBY % 4,
INCRBY % 9223372036854775000, INCRBYFLOAT % 0.1, INCRBYFLOAT % 1e17, INCRBYFLOAT % -1e17, INCREX % BYINT 3,
INCREX % BYFLOAT 0.7, MSET % 1 %2 2, MSETNX % 3, MSETEX 1 % 7 EX 2000, PSETEX % 4000000 8, SET % 5, SET % text,
SET % 1 KEEPTTL, SETEX % 3000 4, SETNX % 9, SETRANGE % 1 0, BITFIELD % INCRBY u8 8 1, BITOP NOT %2 %, SETBIT % 7 1,
PFADD % x, PFADD % y z, PFMERGE % %2, DELEX %, DELIFEQ % 10,
COPY % %2 REPLACE, DEL %, UNLINK %, EXPIRE % 1000, EXPIREAT % 4000000000, PEXPIRE % 2000000, PEXPIREAT % 4000000000001,
PERSIST %, RENAME % %2, RENAMENX % %2, MOVE % 1, COPY % % DB 1, SELECT 1; SET % 2; SELECT 0, RESTORE % 0 PAYLOAD REPLACE, SORT % ALPHA STORE %2,
HDEL % a, HINCRBY % a 5, HINCRBY % a 4, HINCRBYFLOAT % a 0.1, HINCRBYFLOAT % a 1e17, HINCRBYFLOAT % a -1e17, HMSET % a 4,
HSET % a x, HSETNX % b 9, HEXPIRE % 1000 FIELDS 1 a, HEXPIREAT % 4000000000 FIELDS 1 a, HPEXPIRE % 2000000 FIELDS 1 a,
HPEXPIREAT % 4000000000001 FIELDS 1 a, HPERSIST % FIELDS 1 a, HGETDEL % FIELDS 1 a, HGETEX % EX 3000 FIELDS 1 a,
HSETEX % EX 4000 FIELDS 1 a 6,
LINSERT % BEFORE b w, LMOVE % %2 LEFT RIGHT, LMPOP 1 % LEFT, LPOP %, LPUSH % x, LPUSHX % y, LREM % 1 b, LSET % 0 A,
LTRIM % 1 2, RPOP %, RPOPLPUSH % %, RPUSH % z, RPUSHX % v, BLMOVE % % LEFT RIGHT 0.001, BLMPOP 0.001 1 % RIGHT,
BLPOP % 0.001, BRPOP % 0.001, BRPOPLPUSH % %2 0.001,
SADD % x, SADD % y, SDIFFSTORE %2 %, SINTERSTORE %2 %, SMOVE % %2 a, SPOP %, SREM % a, SUNIONSTORE % % %2,
ZADD % 5 a, ZADD % INCR 0.3 a, ZDIFFSTORE %2 1 %, ZINCRBY % 2 a, ZINCRBY % 1 a, ZINCRBY % 0.1 a, ZINCRBY % 0.7 a,
ZINCRBY % inf a, ZINCRBY % -inf a, ZINTERSTORE %2 1 %, ZMPOP 1 % MIN, ZPOPMAX %, ZPOPMIN %, ZRANGESTORE %2 % 0 0, ZREM % a,
ZREMRANGEBYLEX % [a [a, ZREMRANGEBYRANK % 0 0, ZREMRANGEBYSCORE % 0 2, ZUNIONSTORE % 2 % %2, BZMPOP 0.001 1 % MAX,
BZPOPMAX % 0.001, BZPOPMIN % 0.001, GEOADD % 13 38 a, GEORADIUS % 0 0 30000 km STORE %2,
GEORADIUSBYMEMBER % b 100 km STORE %2, GEOSEARCHSTORE %2 % FROMLONLAT 0 0 BYRADIUS 30000 km,
XACK % g 1-1, XACKDEL % g IDS 1 1-1, XADD % * n 3, XAUTOCLAIM % g d 0 0, XCFGSET % IDMP-DURATION 50, XCLAIM % g e 0 1-1,
XDEL % 1-1, XDELEX % IDS 1 2-1, XGROUP CREATE % h 0 MKSTREAM, XGROUP CREATECONSUMER % g f, XGROUP DELCONSUMER % g c,
XGROUP DESTROY % g, XGROUP SETID % g 0, XNACK % g FAIL IDS 1 1-1, XREADGROUP GROUP g c STREAMS % >, XSETID % 9-9,
XTRIM % MAXLEN 1, XIDMPRECORD % p t 1-1,
ARDEL % 0, ARDELRANGE % 0 9, ARINSERT % d, ARMSET % 0 e 5 f, ARRING % 2 g, ARSEEK % 7, ARSET % 1 h,
EVAL return(redis.call('INCRBY',KEYS[1],4)) 1 %, MULTI; INCRBY % 3; INCR %2; EXEC`.trim().split(/,\s+/);

/** They change all keys, or none. */
const WITHOUT_KEYS = /^(flushall|flushdb|swapdb|function\|.*|script\|.*)$/;
/** The log has the commands that they run. */
const SCRIPTS = ["evalsha", "fcall"];

/** They may be logged, although the digest and the expiry time of their key stay the same. */
const UNSEEN =
  /^(DEL|UNLINK|HDEL|SREM|ZREM|SELECT|COPY % %|LTRIM|RPOPLPUSH|H\w*(EXPIRE|PERSIST|GETEX)\w*|X\w+|ARSEEK) /;

/** The cut lasts until such keys have expired. */
const EXPIRY_MS = 5000;
const SOON = `PX ${EXPIRY_MS}`;
/** The first datacenter settles 160 keys a second, and not all keys need that. */
const SETTLED_PER_SECOND = 200;
const starts: Readonly<Record<string, string>> = {
  "a missing key": "DEL %",
  "an integer": "SET % 10",
  "an integer near the limit": "SET % 9223372036854775801",
  "a float": "SET % 0.3",
  "an integer that expires": `SET % 10 ${SOON}`,
  "a HyperLogLog": "PFADD % a b",
  "a hash": "HSET % a 1 c 3",
  "a field near the limit": "HSET % a 9223372036854775801",
  "a field that expires": `HSET % c 3; HSETEX % ${SOON} FIELDS 1 a 1`,
  "a list": "RPUSH % a b c",
  "a set": "SADD % a b c",
  "a set that expires": `SADD % a b c; PEXPIRE % ${EXPIRY_MS}`,
  "a sorted set": "ZADD % 1 a 2 b 3 c",
  "a score that is rounded": "ZADD % 9007199254740992 a 2 b",
  "a score with a fraction": "ZADD % 0.15 a 2 b",
  "a stream": "XADD % 1-1 n 1; XADD % 2-1 n 2; XGROUP CREATE % g 0; XREADGROUP GROUP g c COUNT 1 STREAMS % >",
  "an array": "ARINSERT % a b c",
};

type Clients = readonly [SimClient, SimClient];

/** Commands that a client sends at once. */
const PIPELINE = 200;
/** What DUMP returns for the string "10". */
const PAYLOAD = Uint8Array.fromHex("000231300a00d486fd035e758edc");

/** Runs each line, whose commands are separated by semicolons, on its key. Returns the replies. */
async function run(client: SimClient, lines: readonly (readonly [line: string, key: string])[]): Promise<string[]> {
  const commands = lines.flatMap(([line, key]) =>
    line.split("; ").map((command) =>
      command.split(" ").map((word) => word === "PAYLOAD" ? PAYLOAD : word.replace("%", key))
    )
  );
  const replies: string[] = [];
  while (commands.length > 0) replies.push(...(await client.pipeline(commands.splice(0, PIPELINE))).map(show));
  return replies;
}

/** The digest and the expiry time of each key. */
async function statesOf(client: SimClient, keys: readonly string[]): Promise<string[]> {
  const states: string[] = [];
  for (let first = 0; first < keys.length; first += PIPELINE) {
    const part = keys.slice(first, first + PIPELINE);
    const times = part.map((key) => ["PEXPIRETIME", key]);
    const [digests, ...replies] = await client.pipeline([["DEBUG", "DIGEST-VALUE", ...part], ...times]);
    states.push(...replies.map(({ text }, i) => `${digests!.items![i]!.text} ${text}`));
  }
  return states;
}

async function findDifferent([one, other]: Clients, keys: readonly string[]): Promise<string[]> {
  const [here, there] = [await statesOf(one, keys), await statesOf(other, keys)];
  return keys.filter((_, i) => here[i] !== there[i]);
}

/** The commands that log something if the key is as `start` leaves it. A read stands for the others. */
async function findWrites(client: SimClient, start: string): Promise<string[]> {
  const keys = COMMANDS.map((_, i) => `probe ${i} |`);
  const states = async () => [await statesOf(client, keys), await statesOf(client, keys.map((key) => `${key}2`))];
  await run(client, keys.map((key) => [start, key]));
  const before = await states();
  const writes = ["EXISTS %"];
  const replies = [];
  for (const [i, command] of COMMANDS.entries()) replies.push(await run(client, [[command, keys[i]!]]));
  const after = await states();
  for (const [i, command] of COMMANDS.entries()) {
    const hasChanged = before.some((states, key) => states[i] !== after[key]![i]);
    const hasFailed = replies[i]!.some((reply) => /^-[A-Z]/.test(reply));
    if (hasChanged || (!hasFailed && UNSEEN.test(command))) writes.push(command);
  }
  return writes;
}

async function startDatacenters(): Promise<[SimCluster, Clients]> {
  const conf = { replication: "ordered", enableDebugCommand: true } as const;
  const cluster = await SimCluster.start([...racks(1, 1), ...racks(1, 1, "dc2")], { delayMs: 1, conf });
  await cluster.ready(10_000);
  return [cluster, [await cluster.connect(0), await cluster.connect(1)]];
}

Deno.test("the pairs include every command that writes to a key", () => {
  const words = COMMANDS.map((command) => command.toLowerCase().split(" "));
  const included = new Set([...SCRIPTS, ...words.flatMap(([name, second]) => [name, `${name}|${second}`])]);
  const writes = Object.keys(rows).filter((name) =>
    !WITHOUT_KEYS.test(name) && rows[name]!.isOfModule !== true && rows[name]!.log !== undefined
  );
  assertEquals(writes.filter((name) => !included.has(name)), []);
});

for (const [name, start] of Object.entries(starts)) {
  Deno.test(`two datacenters have equal copies after any pair of commands on ${name}`, async () => {
    const [started, clients] = await startDatacenters();
    await using cluster = started;
    const commands = await findWrites(clients[0], start);
    const pairs = commands.flatMap((one) => commands.map((other) => ({ one, other, key: `${one} | ${other} |` })));
    await run(clients[0], pairs.map(({ key }) => [start, key]));
    // Until then, the second datacenter refuses additions to the stream.
    await cluster.clock.run(start.startsWith("XADD") ? 10_000 : 500);
    cluster.cut(0, 1);
    await run(clients[0], pairs.map(({ one, key }) => [one, key]));
    await run(clients[1], pairs.map(({ other, key }) => [other, key]));
    if (name.endsWith("expires")) await cluster.clock.run(EXPIRY_MS);
    cluster.heal(0, 1);
    const keys = pairs.flatMap(({ key }) => key.includes("%2") ? [key, `${key}2`] : [key]);
    await cluster.clock.run(8000 + 1000 * keys.length / SETTLED_PER_SECOND);
    const different = await findDifferent(clients, keys);
    for (const client of clients) await client.call("SELECT", 1);
    different.push(...await findDifferent(clients, keys.filter((key) => /MOVE % 1|DB 1|SELECT/.test(key))));
    assertEquals(different, []);
  });
}

const FOR_DATABASES = ["FLUSHALL", "FLUSHDB", "SELECT 1; FLUSHDB; SELECT 0", "SWAPDB 0 1", "SWAPDB 1 2"];
const FOR_KEYS = "INCR n; SET new 1; DEL old; MOVE moved 1; SELECT 1; INCR n; SET other 1; SELECT 0";

/** The values of all these keys in databases 0 to 2. */
async function contentsOf(client: SimClient): Promise<string[]> {
  const replies = await run(
    client,
    [2, 1, 0].map((database) => [`SELECT ${database}; MGET n new old moved other`, ""]),
  );
  return replies.filter((reply) => reply !== "OK").reverse();
}

testOrdered("two datacenters have equal copies after commands for whole databases", async (start) => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")]);
  const clients = [await cluster.connect(0), await cluster.connect(1)] as const;
  const lines = [...FOR_DATABASES, FOR_KEYS];
  const results = new Map<string, string[]>();
  for (const [earlier, later] of [clients, clients.toReversed()]) {
    for (const [one, other] of lines.flatMap((one) => lines.map((other) => [one, other] as const))) {
      await run(clients[0], [[
        "FLUSHALL; SELECT 2; SET n 30; SELECT 1; SET n 20; SELECT 0; MSET n 10 old 1 moved 1",
        "",
      ]]);
      await cluster.clock.run(100);
      cluster.cut(0, 1);
      await run(earlier, [[one, ""]]);
      await run(later, [[other, ""]]);
      cluster.heal(0, 1);
      await cluster.clock.run(2_000);
      const name = `${one} | ${other}`;
      results.set(name, await contentsOf(clients[0]));
      assertEquals(await contentsOf(clients[1]), results.get(name), name);
    }
    // A flush deletes only what is older, and only in its databases.
    assertEquals(results.get(`${FOR_KEYS} | ${FOR_DATABASES[2]}`)![0], "[11 1 nil nil nil]");
    assertEquals(results.get(`FLUSHALL | ${FOR_KEYS}`)![1], "[1 nil nil nil 1]");
  }
});

/** How a key begins, what each datacenter does, and the read that then has this reply in both. */
const increments = [
  ["SET % 10", "INCR %; INCR %; DECRBY % -3", "INCRBYFLOAT % 0.5", "GET %", "15.5"],
  ["DEL %", "DECR %; INCRBY % 5", "INCRBYFLOAT % 0.25; INCRBYFLOAT % 0.5", "GET %", "4.75"],
  ["SET % 10", "MULTI; INCR %; EXPIRE % 1000; EXEC", "INCRBYFLOAT % 0.5", "GET %", "11.5"],
  ["HSET % a 1", "HINCRBY % a 2; HINCRBY % a 3", "HINCRBYFLOAT % a 0.5", "HGET % a", "6.5"],
  ["ZADD % 1 a", "ZINCRBY % 2 a", "ZINCRBY % 0.5 a; ZINCRBY % 1 a", "ZSCORE % a", "4.5"],
  ["SET % 9223372036854775000", "INCRBY % 5", "INCRBY % 4", "GET %", "9223372036854775009"],
] as const;

testOrdered("increments of integers and of floats all count, in every rack of both datacenters", async (start) => {
  await using cluster = await start([...racks(3), ...racks(1, 1, "dc2")]);
  const clients = [await cluster.connect(1), await cluster.connect(3)];
  const cases = increments.flatMap(([first, one, other, read, value]) =>
    [[one, other], [other, one]].map((lines) => ({ key: lines.join("|"), first, lines, read, value }))
  );
  await run(clients[0]!, cases.map(({ first, key }) => [first, key]));
  await cluster.clock.run(500);
  for (const node of [0, 1, 2]) cluster.cut(node, 3);
  for (const [i, client] of clients.entries()) await run(client, cases.map(({ lines, key }) => [lines[i]!, key]));
  for (const node of [0, 1, 2]) cluster.heal(node, 3);
  await cluster.clock.run(8000);
  for (const { key, read, value } of cases) {
    const args = read.split(" ").map((word) => word.replace("%", key));
    assertEquals(await cluster.engines(...args), [value, value, value, value], key);
  }
});

testOrdered("a change that arrives after its key has expired leaves equal copies", async (start) => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")]);
  const clients = [await cluster.connect(0), await cluster.connect(1)];
  const expiry = `PEXPIRE % ${EXPIRY_MS}`;
  const changes = [
    ...["INCR %", "INCRBYFLOAT % 0.5", "APPEND % 1", "PERSIST %", "EXPIRE % 1000"].map((
      line,
    ) => [`SET % 1; ${expiry}`, line, "GET %"]),
    [`SADD % a; ${expiry}`, "SADD % b", "SCARD %"],
  ];
  const cases = changes.flatMap(([first, line, read]) =>
    [0, 1].map((node) => ({ key: `${line} at ${node}`, first: first!, line: line!, read: read!, node }))
  );
  await run(clients[0]!, cases.map(({ first, key }) => [first, key]));
  await cluster.clock.run(500);
  cluster.cut(0, 1);
  for (const { node, line, key } of cases) await run(clients[node]!, [[line, key]]);
  await cluster.clock.run(EXPIRY_MS);
  cluster.heal(0, 1);
  await cluster.clock.run(12_000);
  const [here, there] = await Array.fromAsync(clients, async (client) => {
    const values = await run(client, cases.map(({ read, key }) => [read, key]));
    return values.map((value, i) => `${cases[i]!.key}: ${value}`);
  });
  assertEquals(here, there);
});

Deno.test("new primaries settle a key whose sums differ, if their predecessors fail before they have", async () => {
  const conf = { replication: "ordered" } as const;
  await using cluster = await SimCluster.start([...racks(3), ...racks(3, 1, "dc2")], { delayMs: 1, conf });
  await cluster.clock.run(3000);
  const [one, other] = [await cluster.connect(1), await cluster.connect(4)];
  one.send([["INCR", "k"]]);
  other.send([["SADD", "k", "a"]]);
  await cluster.clock.run(200);
  assertEquals(await cluster.engines("TYPE", "k"), ["string", "string", "string", "set", "set", "set"]);
  for (const primary of [0, 3]) await cluster.crash(primary);
  await cluster.clock.run(8000);
  // Both were written at the same moment, so either may win.
  const [read, value] = await cluster.engine(1, "TYPE", "k") === "set" ? ["SMEMBERS", "[a]"] : ["GET", "1"];
  for (const node of [1, 2, 4, 5]) assertEquals(await cluster.engine(node, read, "k"), value);
});

const MEMCACHED_COMMANDS = [
  ...["set % 1 0 1\r\n5", "add % 2 0 1\r\n6", "replace % 3 0 1\r\nx", "append % 0 0 1\r\n7", "prepend % 0 0 1\r\n8"],
  ...["incr % 5", "incr % 4", "decr % 3", "decr % 20", "touch % 1000", "gat 2000 %", "delete %", "mg % T3000 N4000"],
  ...["ms % 1\r\n9", "ms % 1 MA N0\r\n1", "md %", "md % I T500", "ma % N0 J3 D2", "ma % MD D7", "ma % D6 T700"],
];

Deno.test("two datacenters have equal copies after any pair of commands of Memcached", async () => {
  const conf = { replication: "ordered", dataStore: "memcached" } as const;
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], { delayMs: 1, conf });
  await cluster.clock.run(3000);
  const clients = [await connectMemcached(cluster, 0), await connectMemcached(cluster, 1)];
  const cases = [undefined, "10", "18446744073709551610", "text"].flatMap((value) =>
    MEMCACHED_COMMANDS.flatMap((one) => MEMCACHED_COMMANDS.map((other) => ({ value, lines: [one, other] })))
  );
  const run = (node: number, lineOf: (pair: typeof cases[number]) => string) => {
    const requests = cases.map((pair, i) => `${lineOf(pair).replace("%", `key${i}`)}\r\n`);
    return callMemcached(cluster, clients[node]!, requests.join(""));
  };
  await run(0, ({ value }) => value === undefined ? "mg %" : `set % 0 0 ${value.length}\r\n${value}`);
  await cluster.clock.run(500);
  cluster.cut(0, 1);
  for (const node of [0, 1]) await run(node, ({ lines }) => lines[node]!);
  cluster.heal(0, 1);
  await cluster.clock.run(8000 + 1000 * cases.length / SETTLED_PER_SECOND);
  // Each replica gives the right to replace an item by itself.
  const itemsAt = async (node: number) =>
    (await run(node, () => "mg % k v f")).map((line) => line.replace(/ [WZ]/, ""));
  const [here, there] = [await itemsAt(0), await itemsAt(1)];
  assertEquals(here.filter((line) => line.startsWith("VA ")).length > cases.length / 2, true);
  assertEquals(here, there);
  for (const client of clients) client.connection.close();
});
