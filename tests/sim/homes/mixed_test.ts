/** Requests for keys that have different rules. */
import { assert, assertEquals, assertLess, assertMatch } from "@std/assert";
import { MERGED } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, callAll, type RegionOptions, type Regions, testInRegions } from "./regions.ts";

const layouts: Readonly<Record<string, RegionOptions>> = {
  "one shard": { nodes: { eu: 3, us: 3 }, isExact: true },
  "two shards": { nodes: { eu: 2, us: 2 }, flags: { copies: "1", auto_keep_together: "false" }, isExact: true },
};
const PUSH = "redis.call('INCR', ARGV[1]); return redis.call('RPUSH', ARGV[2], 'x')";

async function scan(machine: Machine, cursor = "0"): Promise<string[]> {
  const [next, keys] = JSON.parse(await call(machine, `SCAN ${cursor} COUNT 50`));
  return [...keys, ...next === "0" ? [] : await scan(machine, next)].sort();
}

/** Keys with `m:` are merged, those with `us:` have their home there, and the others in eu. */
function testWithRules(name: string, test: (world: Regions) => Promise<void>): void {
  for (const [layout, options] of Object.entries(layouts)) {
    testInRegions(`${name} (${layout})`, { ...options, fsyncMs: 1 }, async (world) => {
      await world.mustHome(world.machines[0]!, "prefix m:", MERGED);
      await world.mustHome(world.machines[0]!, "prefix us:", "us");
      await test(world);
    });
  }
}

testWithRules("a request with merged keys and a home is in order with its region", async (world) => {
  const [us, other] = [world.in("us")[0]!, world.in("us")[1]!];
  for (let i = 0; i < 4; i++) {
    const commands = [
      `SET m:${i} a`,
      `MGET h m:${i}`,
      `MSET h ${i} m:${i} b`,
      `GET m:${i}`,
      `DEL h m:${i}`,
      `GET m:${i}`,
    ];
    assertEquals(await callAll(us, ...commands), ["OK", '[null,"a"]', "OK", "b", "2", "null"]);
    await call(other, `RPUSH m:work${i} first`);
    await call(us, `RPUSH queue${i} job later`);
    assertEquals(await call(us, `${i % 2 ? "B" : ""}RPOPLPUSH queue${i} m:work${i}${i % 2 ? " 0" : ""}`), "later");
    assertEquals(await callAll(other, `LREM m:work${i} 1 later`, `LRANGE m:work${i} 0 -1`), ["1", '["first"]']);
  }
  const pipeline = Array.from({ length: 20 }, (_, i) => `MSET {m:}h ${i} m: ${i}`);
  const [[, one], [, twenty]] = [
    await world.timed(() => call(us, pipeline[0]!)),
    await world.timed(() => call(us, ...pipeline)),
  ];
  assert(one < 3 && twenty < 4, `${one} and ${twenty} round trips`);

  world.cut("eu");
  await world.sleep(10_000);
  assertMatch(await call(us, "MSET h 1 m:cut 1"), /unreachable; the request was not executed/);
  assertEquals(await call(us, "INCR m:cut"), "1");
});

testWithRules("a script runs at the home of an undeclared key", async (world) => {
  for (const region of ["eu", "us"]) {
    const machine = world.in(region)[0]!;
    for (const counter of ["n", "us:n"]) {
      const list = `m:${region}:${counter}`;
      const scripts = [[], [list], [counter]].map((keys) => ["EVAL", PUSH, `${keys.length}`, ...keys, counter, list]);
      const replies = await callAll(
        machine,
        ...scripts.flatMap((script) => [`RPUSH ${list} x`, script]),
        `LLEN ${list}`,
      );
      assertEquals(replies.join(), "1,2,3,4,5,6,6", `${counter} from ${region}`);
    }
    assertMatch(await call(machine, ["EVAL", PUSH, "0", "n", "us:list"]), /keys of two homes, and was not executed/);
  }
  const us = world.in("us")[0]!;
  assertEquals(await callAll(us, "MGET n us:n", "EXISTS us:list"), ['["6","6"]', "0"]);
  const [, trips] = await world.timed(() => call(us, ["EVAL", PUSH, "1", "{a}n", "{a}n", "{a}list"]));
  assert(trips < 1.5, `${trips} round trips without merged keys`);
  world.cut("eu");
  await world.sleep(10_000);
  assertEquals(await call(us, ["EVAL", PUSH, "0", "m:n", "m:list"]), "1");
});

testWithRules("a script waits for the move of an undeclared key, and doesn't delay it", async (world) => {
  const us = world.in("us")[0]!;
  const replies: string[] = [];
  let isMoving = true;
  const push = async () => {
    while (isMoving) replies.push(await call(us, ["EVAL", PUSH, "0", "us:n", "m:list"]));
  };
  const pushing = push();
  const [, trips] = await world.timed(async () => {
    for (const home of ["eu", "us"]) await world.mustHome(us, "prefix us:", home);
  });
  isMoving = false;
  await pushing;
  assertEquals(replies, replies.map((_, i) => `${i + 1}`));
  assertLess(trips, 25);
});

testWithRules("MGET, DEL and flushes work over several homes, and status names a refusal", async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  const writes = ["SET a 1", "SET us:b 2", "SET m:c 3"];
  for (const machine of [eu, us]) {
    const replies = await callAll(
      machine,
      ...writes,
      "MGET a us:b x m:c",
      "EXISTS a us:b",
      "DEL us:b a m:c",
      "MGET a us:b",
    );
    assertEquals(replies.slice(3), ['["1","2",null,"3"]', "2", "3", "[null,null]"]);
    for (const flush of ["FLUSHALL", "FLUSHDB"]) {
      const replies = await callAll(machine, ...writes, flush, "INCR us:b", "MGET a us:b m:c");
      assertEquals(replies.slice(3), ["OK", "1", '[null,"1",null]']);
      assertEquals([await call(eu, "DBSIZE"), await call(us, "KEYS *")], ["1", '["us:b"]']);
    }
  }
  assertMatch(await call(eu, "MSET a 1 us:b 2"), /keys of two homes/);
  await world.sleep(6000);
  const { level, text, remedy } = (await us.status())[0]!;
  assertMatch(`${level} ${text}`, /^degraded 1 request failed for using keys of two homes: eu for all keys, and us/);
  await paste(us, remedy!);
  assertEquals([await call(eu, "MSET a 1 us:b 2"), await us.status()], ["OK", []]);
});

testWithRules("a flush of several homes comes between the requests of each", async (world) => {
  const counts = new Map<string, number[]>([["eu", []], ["us", []]]);
  let isFlushing = true;
  const counting = [...counts].map(async ([region, replies]) => {
    while (isFlushing) replies.push(Number(await call(world.in(region)[1]!, `INCR ${region}:n`)));
  });
  await world.sleep(50);
  assertEquals(await call(world.in("us")[0]!, "FLUSHALL"), "OK");
  await world.sleep(100);
  isFlushing = false;
  await Promise.all(counting);
  for (const replies of counts.values()) {
    assertEquals(replies.filter((reply, i) => i > 0 && reply !== replies[i - 1]! + 1), [1]);
  }
});

testWithRules("SCAN, KEYS and DBSIZE see what a distant home has acknowledged", async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  assertEquals((await call(eu, "SET a 1"), await call(us, "DBSIZE")), "1");
  assertEquals((await call(eu, "RENAME a {a}"), await call(us, "KEYS *")), '["{a}"]');
  assertEquals((await call(eu, "SET b 1"), await scan(us)), ["b", "{a}"]);
  assertEquals(await callAll(us, "DEL b", "DBSIZE", "DEL {a}", "DBSIZE", "SET c 1"), ["1", "1", "1", "0", "OK"]);
  world.cut("eu");
  await world.sleep(10_000);
  assertMatch(await call(us, "DBSIZE"), /the home of all keys, is unreachable/);
  assertEquals(await call(us, "DYNO_CONFIG:CONN_CONSISTENCY dc_one", "DBSIZE"), "1");
});

for (const size of [1, 2]) {
  const options = { nodes: { eu: size }, flags: { copies: "1" }, isExact: true };
  testInRegions(
    `a datacenter that has evicted copies lists the keys at their home (${size})`,
    options,
    async (world) => {
      const limit = { data_store_maxmemory: "1500000", data_store_maxmemory_policy: "allkeys-lru" };
      const [eu, us] = [world.machines[0]!, await world.add("us", limit)];
      await world.settle();
      const keys = Array.from({ length: 150 }, (_, i) => `page:${i}`).sort();
      for (const key of keys) await call(eu, `SET ${key} ${"x".repeat(20_000)}`);
      await world.sleep(3000);
      assertLess(Number(await call(us, "DYNO_CONFIG:CONN_CONSISTENCY dc_one", "DBSIZE")), keys.length);
      const found = [await call(us, "DBSIZE"), JSON.parse(await call(us, "KEYS *")).sort(), await scan(us)];
      assertEquals(found, ["150", keys, keys]);
    },
  );
}
