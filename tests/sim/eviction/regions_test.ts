/** A datacenter's evictions stay there, and leave no wrong value anywhere. */
import { assert, assertEquals, assertGreater, assertLess, assertMatch } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { call, callAll, type RegionOptions, type Regions, testInRegions } from "../homes/regions.ts";
import type { Machine } from "../operator/machine.ts";

const ONE = "DYNO_CONFIG:CONN_CONSISTENCY dc_one";
const SMALL = { data_store_maxmemory: "1500000", data_store_maxmemory_policy: "allkeys-lru" };
const FILLER = "x".repeat(20_000);
const range = (count: number) => Array.from({ length: count }, (_, i) => i);

/** `eu` has room for everything, and `us` doesn't. The keys that begin with `h:` have their home in `eu`. */
function testCache(
  name: string,
  { store = "file", flags = {}, size = 3, limit = SMALL }: RegionOptions & { size?: number; limit?: typeof SMALL },
  test: (world: Regions, eu: Machine, us: Machine) => Promise<void>,
): void {
  testInRegions(`${name} (${store}, ${size})`, { store, flags, nodes: { eu: Math.min(size, 3) } }, async (world) => {
    for (const _ of range(size)) await world.add("us", store === "file" ? limit : {});
    await world.settle();
    await world.mustHome(world.machines[0]!, "all", MERGED);
    await world.mustHome(world.machines[0]!, "prefix h:", "eu");
    await test(world, world.in("eu")[0]!, world.in("us").at(-1)!);
  });
}

async function assertOn(world: Regions, machines: readonly Machine[], command: string, expected: string) {
  const read = () => Promise.all(machines.map((machine) => call(machine, ONE, command)));
  await world.until(async () => (await read()).every((reply) => reply === expected), 30_000);
  assertEquals(await read(), machines.map(() => expected), command);
}

/** `send` returns what has arrived a second later, with spaces between the lines. */
async function connectRaw(world: Regions, { host, clientPort: port }: Machine) {
  const connection = await world.network.connect({ kind: "tcp", host, port }, 1000);
  let received = "";
  const read = async (buffer = new Uint8Array(1 << 16)) => {
    for (let count; (count = await connection.read(buffer)) !== null;) received += decodeLatin1(buffer, 0, count);
  };
  read().catch(() => {}); // The test has closed the connection.
  return {
    async send(text: string): Promise<string> {
      for (let rest = encodeLatin1(text); rest.length > 0;) rest = rest.subarray(await connection.write(rest));
      await world.sleep(1000);
      const lines = received.replaceAll("\r\n", " ").trim();
      received = "";
      return lines;
    },
    [Symbol.dispose]: () => connection.close(),
  };
}

/** Makes `us` evict the keys: a server is told to, and an engine is filled. */
async function evict(world: Regions, ...keys: string[]): Promise<void> {
  const [us, [eu]] = [world.in("us"), world.in("eu")];
  await world.sleep(2000);
  const { redis } = us[1 % us.length]!.volume.store;
  if (redis !== undefined) { for (const key of keys) redis.evict(key); }
  const isGone = async () => await call(us[0]!, ONE, ["EXISTS", ...keys]) === "0";
  for (let round = 0; redis === undefined && !await isGone(); round++) {
    assertLess(round, 100);
    await callAll(eu!, ...range(20).map((i) => `SET fill:${round}.${i} ${FILLER}`));
    await world.sleep(1000);
  }
  await assertOn(world, us, `EXISTS ${keys.join(" ")}`, "0");
  // Without the filler, nothing else is evicted.
  const filler = JSON.parse(await call(eu!, "KEYS fill:*")) as string[];
  if (filler.length > 0) await call(eu!, ["DEL", ...filler]);
  await world.sleep(1000);
}

/** A value's first write, a change, and its read before and after that. */
const VALUES = {
  hash: ["HSET K a 1", "HSET K b 2", "HMGET K a b", '["1",null]', '["1","2"]'],
  counter: ["SET K 100", "INCR K", "GET K", "100", "101"],
  text: ["SET K a", "APPEND K b", "GET K", "a", "ab"],
  list: ["RPUSH K a", "RPUSH K b", "LRANGE K 0 -1", '["a"]', '["a","b"]'],
} as const;
const valuesIn = (prefix: string) =>
  Object.entries(VALUES).map(([type, [first, change, read, before, after]]) => {
    const key = prefix + type;
    const named = (command: string) => command.replace("K", key);
    return { key, first: named(first), change: named(change), read: named(read), before, after };
  });

for (const [store, size] of [["file", 3], ["file", 4], ["redis", 3]] as const) {
  testCache("a change of an evicted key brings back its whole value", { store, size }, async (world, eu, us) => {
    const [received, own] = [[...valuesIn("h:"), ...valuesIn("m:")], valuesIn("own:")];
    const all = [...received, ...own];
    await callAll(eu, ...all.map(({ first }) => first));
    await evict(world, ...all.map(({ key }) => key));
    for (const { read, before } of all) await assertOn(world, world.in("eu"), read, before);

    const missing = await callAll(us, ONE, ...received.map(({ read }) => read));
    await callAll(eu, ...received.map(({ change }) => change));
    for (const _ of range(60)) {
      const replies = await callAll(us, ONE, ...received.map(({ read }) => read));
      received.forEach(({ after }, i) => assert([missing[i + 1], after].includes(replies[i + 1]), replies[i + 1]));
      await world.sleep(5);
    }
    await callAll(us, ...own.map(({ change }) => change));
    for (const { read, after } of all) await assertOn(world, world.machines, read, after);
  });

  testCache("a new home gets the keys that it has evicted", { store, size }, async (world, eu, us) => {
    const keys = [...range(50).map((i) => `h:${i}`), "lock:merged"];
    await callAll(eu, ...keys.map((key) => `SET ${key} held`));
    await evict(world, ...keys);
    await world.mustHome(eu, "prefix h:", "us");
    await world.mustHome(eu, "prefix lock:", "us");
    assertEquals(await callAll(us, ...keys.map((key) => `SET ${key} mine NX`)), keys.map(() => "null"));
    // Now they are its own, so their copies go too.
    await evict(world, "h:1");
    await assertOn(world, world.machines, "EXISTS h:1", "0");
  });
}

for (const store of ["file", "redis"] as const) {
  testCache("no value is derived from an evicted key", { store }, async (world, eu, us) => {
    await callAll(eu, "SADD {a}1 1", "SADD {b}1 1", "SET {c}1 new");
    await evict(world, "{a}1", "{b}1", "{c}1");
    await callAll(eu, "SADD {a}2 2", "SADD {b}2 2", "SET {c}2 old");
    await assertOn(world, world.machines, "EXISTS {a}2 {b}2 {c}2", "3");
    await callAll(eu, "SUNIONSTORE {a}3 {a}1 {a}2", "RENAME {c}1 {c}2");
    await call(us, "SUNIONSTORE {b}3 {b}1 {b}2");
    for (const key of ["{a}3", "{b}3"]) await assertOn(world, world.machines, `SCARD ${key}`, "2");
    await assertOn(world, world.machines, "GET {c}2", "new");
  });

  testCache("a repair neither spreads evictions nor undoes them", { store }, async (world, eu, us) => {
    await callAll(eu, "SET m 1", "SET h:a 1");
    await evict(world, "m", "h:a");
    for (const { node } of [us, eu]) {
      assertEquals(await node!.verifier.repair("majority"), undefined);
      assertEquals(node!.verifier.report!.differentKeys, 0);
    }
    const { datacenters } = world.in("us").flatMap(({ node }) => node!.logs.status.replicas).find((one) =>
      one.isPrimary
    )!;
    us.node!.autoRepair.request("a test");
    await world.sleep(20_000);
    await assertOn(world, world.in("us"), "EXISTS m h:a", "0");
    // As if this datacenter had the best value of a conflict.
    datacenters.conflicts.add("0:m", Infinity);
    await world.sleep(10_000);
    await assertOn(world, world.in("eu"), "EXISTS m h:a", "2");
  });

  testCache("a datacenter remembers its evictions through a cut and a restart", { store }, async (world, eu, us) => {
    await callAll(eu, "SET n 100", "HSET h:a a 1");
    await evict(world, "n", "h:a");
    world.cut("us");
    await call(eu, "HSET h:a b 2");
    for (const machine of world.in("us")) machine.kill();
    await Promise.all(world.in("us").map((machine) => world.start(machine)));
    assertEquals(await call(us, "INCR n"), "1");
    const primary = world.in("us").find(({ node }) => node!.logs.status.replicas.some((one) => one.isPrimary))!;
    await world.sleep(100);
    primary.kill();
    await world.start(primary);
    world.cut();
    await assertOn(world, world.machines, "GET n", "101");
    await assertOn(world, world.machines, "HMGET h:a a b", '["1","2"]');
  });

  testCache("every increment counts while a datacenter keeps evicting", { store }, async (world, eu, us) => {
    const random = new SeededRandom(1);
    const keys = range(40).map((i) => `${i % 2 === 0 ? "h:" : "m:"}${i}`);
    const counts = keys.map(() => 0);
    for (const round of range(600)) {
      const i = random.below(keys.length);
      const commands = [
        `HINCRBY ${keys[i]} n 1`,
        ...counts[i]!++ === 0 ? [`HSET ${keys[i]} pad ${FILLER.repeat(3)}`] : [],
      ];
      for (const reply of await callAll(random.below(2) === 0 ? eu : us, ...commands)) assertMatch(reply, /^\d+$/);
      if (round % 3 === 0) world.in("us")[random.below(3)]!.volume.store.redis?.evict(keys[random.below(keys.length)]!);
      await world.sleep(random.below(20));
    }
    await world.sleep(15_000);
    const read = (machine: Machine) =>
      callAll(machine, ONE, ...keys.flatMap((key) => [`HGET ${key} n`, `HLEN ${key}`]));
    const expected = ["OK", ...counts.flatMap((count) => [String(count), "2"])];
    for (const machine of world.in("eu")) assertEquals(await read(machine), expected);
    for (const machine of world.in("us")) {
      const found = await read(machine);
      const isMissing = (i: number) => i > 0 && found[i + i % 2] === "0";
      assertEquals(found.filter((_, i) => !isMissing(i)), expected.filter((_, i) => !isMissing(i)));
      assertGreater(found.filter((_, i) => isMissing(i)).length, 0);
    }
  });
}

for (const store of ["file", "redis"] as const) {
  const options = { store, nodes: { eu: 1 }, flags: { copies: "1", copy_rate: "1mb" } };
  testInRegions(`a small datacenter that joins deletes nothing in the first one (${store})`, options, async (world) => {
    const [eu, keys] = [world.machines[0]!, range(200).map((i) => `page:${i}`)];
    await world.mustHome(eu, "all", MERGED);
    for (const key of keys) await call(eu, `SET ${key} ${FILLER}`);
    let isAdded = false;
    const adding = world.add("us", store === "file" ? SMALL : {}).finally(() => isAdded = true);
    for (const { store } = world.machines[1]!.volume; !isAdded; await world.sleep(200)) {
      for (const key of keys.slice(50)) store.redis?.evict(key);
    }
    await world.settle();
    const us = await adding;
    if (store === "redis") assertLess(Number(await call(us, ["EXISTS", ...keys])), 150);
    else {assertLess(
        Number(/used_memory:(\d+)/.exec(await call(us, "INFO memory"))![1]),
        1.1 * +SMALL.data_store_maxmemory,
      );}
    assertEquals(await call(eu, ["EXISTS", ...keys]), "200");
  });
}

testInRegions("a value that only the third datacenter has kept wins, and moves", {
  store: "redis",
  flags: { copies: "1" },
  nodes: { ap: 1, eu: 1, us: 1 },
}, async (world) => {
  const [ap, eu, us] = world.machines as [Machine, Machine, Machine];
  await world.mustHome(ap, "all", MERGED);
  await callAll(ap, "SET n 100", "SET lock held");
  await assertOn(world, world.machines, "EXISTS n lock", "2");
  for (const { volume } of [ap, eu]) for (const key of ["n", "lock"]) volume.store.redis!.evict(key);
  await world.sleep(2000);
  await Promise.all([call(ap, "INCR n"), call(eu, "INCR n")]);
  await assertOn(world, world.machines, "GET n", "102");
  await world.mustHome(us, "all", "ap");
  assertEquals(await call(ap, "GET lock"), "held");
});

testCache("a client that caches a home's key hears of its deletion, although the copy is evicted", {
  flags: { copies: "1" },
  size: 1,
}, async (world, eu, us) => {
  await call(eu, "SET h:a 1");
  await evict(world, "h:a");
  using cache = await connectRaw(world, us);
  await cache.send("HELLO 3\r\nCLIENT TRACKING ON\r\n");
  assertMatch(await cache.send("GET h:a\r\n"), /\$1 1$/);
  await call(eu, "DEL h:a");
  assertEquals(await cache.send(""), ">2 $10 invalidate *1 $3 h:a");
});

testCache("a full datacenter without eviction keeps all keys, and stops no other", {
  flags: { copies: "1" },
  size: 1,
  limit: { ...SMALL, data_store_maxmemory_policy: "noeviction" },
}, async (world, eu, us) => {
  // Such short values can't become cold.
  const keys = range(30_000).map((i) => `h:${i}`);
  for (const part of range(30)) {
    const pairs = keys.slice(1000 * part, 1000 * (part + 1)).flatMap((key) => [key, "v".repeat(60)]);
    assertEquals(await call(eu, ["MSET", ...pairs]), "OK");
  }
  await assertOn(world, [us], `EXISTS ${keys[0]} ${keys.at(-1)}`, "2");
  assertMatch(await call(us, "SET m 1"), /OOM/);
  assertEquals(await call(us, "SET h:new 1"), "OK");
});

testCache("Memcached's counters survive a datacenter's eviction", {
  flags: { copies: "1", data_store: "memcached" },
  size: 1,
}, async (world, eu, us) => {
  const send = async (machine: Machine, text: string) => {
    using client = await connectRaw(world, machine);
    return await client.send(text);
  };
  await send(eu, ["a", "b", "h:c"].map((key) => `set ${key} 0 0 3\r\n100\r\n`).join(""));
  for (const round of range(12)) {
    await send(eu, range(20).map((i) => `ms fill:${round}.${i} ${FILLER.length}\r\n${FILLER}\r\n`).join(""));
  }
  assertEquals(await send(us, "mg a\r\nmg b\r\n"), "EN EN");
  assertEquals(await send(eu, "incr a 1\r\n"), "101");
  assertEquals(await send(us, "add b 0 0 1\r\n0\r\nincr b 1\r\n"), "STORED 1");
  await world.mustHome(eu, "prefix h:", "us");
  for (const machine of [eu, us]) {
    assertEquals(await send(machine, "mg a v\r\nmg b v\r\nmg h:c v\r\n"), "VA 3 101 VA 3 101 VA 3 100");
  }
});
