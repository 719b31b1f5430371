/** Rules with `--only`: what other datacenters store, and what their clients see (docs/internals/residency.md). */
import { assert, assertEquals, assertLess, assertMatch } from "@std/assert";
import { describeResult } from "../../../conf/cli/status/verify.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { verifyBody } from "../../../core/reports/admin_bodies.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, callAll, type Regions, testInRegions } from "./regions.ts";

const ONE = "DYNO_CONFIG:CONN_CONSISTENCY dc_one";
/** Each name and value of a key that must stay in its datacenters has this word. */
const SECRET = "geheim";

/** The places of a machine that have the word. */
function leaksAt({ node, volume }: Machine): string[] {
  const entries = node!.logs.status.replicas.flatMap(({ log }) => log.slice(log.oldest));
  const logged = entries.flatMap(({ effects, operations, reply }) => [
    reply,
    ...[...effects, ...operations].map(({ bytes }) => bytes),
  ]);
  return [
    ...volume.store.disk?.copyFiles().entries().map(([path, bytes]) => [path, decodeLatin1(bytes)] as const) ?? [],
    ["log", logged.map((bytes) => decodeLatin1(bytes)).join()] as const,
    ["slow log", JSON.stringify(node!.metrics.slowLog.list())] as const,
  ].filter(([, text]) => text.includes(SECRET)).map(([place]) => place);
}
async function assertPurged(world: Regions, ...datacenters: string[]): Promise<void> {
  const machines = datacenters.flatMap((name) => world.in(name));
  await world.until(() => machines.every(({ node }) => node!.purge.problem === undefined), 30_000);
  assertEquals(machines.map(({ node }) => node!.purge.problem), machines.map(() => undefined));
  await world.sleep(1000);
  assertEquals(machines.flatMap(leaksAt), []);
}
/** The keys that the datacenter itself has. */
async function keysIn(world: Regions, datacenter: string): Promise<string[]> {
  const pages = world.in(datacenter).map(({ node }) => node!.dataStore.logDatastore!.scanKeys(undefined, 100_000));
  return [...new Set((await Promise.all(pages)).flatMap(({ keys }) => keys.map(({ key }) => key)))].sort();
}
async function verify(world: Regions, machine: Machine): Promise<string> {
  await machine.adminClient().getText("/verify/repair?rate=2000");
  assert(await world.until(() => machine.node!.verifier.report!.state === "finished", 60_000));
  return describeResult(await machine.adminClient().getObject("/verify", verifyBody)).join("\n");
}
const firstsOf = (world: Regions, ...names: string[]) => names.map((name) => world.in(name)[0]!);

testInRegions("clients anywhere use keys that only eu stores", { nodes: { eu: 1, us: 3 } }, async (world) => {
  const [eu, us] = firstsOf(world, "eu", "us") as [Machine, Machine];
  await call(us, "CONFIG SET slowlog-log-slower-than 0", `SET berlin:${SECRET} ${SECRET}`, "SET other 1");
  await call(eu, `RPUSH berlin:list ${SECRET}`, "CONFIG SET notify-keyspace-events KEA");
  await world.sleep(1000);
  assertEquals(leaksAt(us).length, 3);
  assertEquals(
    await paste(us, "dynomite home berlin: eu --only"),
    'eu is now the home of the keys that begin with "berlin:"; stored only in eu\n' +
      "the copies in us are being removed; dynomite verify passes when they are gone",
  );
  assertMatch(await verify(world, eu), /are stored only in eu, but 10.0.0.2:8101 in us may have some/);

  using subscriber = await eu.connect();
  await subscriber!.pipeline([["PSUBSCRIBE", "__key*"]]);
  const script = [
    "EVAL",
    "redis.call('INCR', KEYS[1]) return redis.call('GET', KEYS[2])",
    "2",
    "n",
    `berlin:${SECRET}`,
  ];
  assertEquals(
    await callAll(us, `APPEND berlin:${SECRET} 1`, "LPOP berlin:list", script, `MSET berlin:2 ${SECRET} other 2`),
    ["7", SECRET, `${SECRET}1`, "OK"],
  );
  assertEquals(
    await callAll(us, ONE, `GET berlin:${SECRET}`, "MGET other berlin:2", "DBSIZE", "KEYS berlin:2", "GET n"),
    ["OK", `${SECRET}1`, `["2","${SECRET}"]`, "4", '["berlin:2"]', "1"],
  );
  assertEquals(await call(us, ONE, ["EVAL_RO", "return redis.call('GET', 'berlin:2')", "0"]), SECRET);
  await assertPurged(world, "us");
  assertEquals(await keysIn(world, "us"), ["n", "other"]);
  assertEquals(await verify(world, us), "all replicas of 4 keys are equal");

  assertMatch(await paste(us, "dynomite home berlin: us"), /only in eu, so us can't be their home/);
  assertMatch(await paste(us, "dynomite merge berlin:x"), /only in eu, so they can't be merged/);
  assertMatch(await paste(us, "dynomite home berlin: --undo"), /first use --only or --everywhere/);
  assertMatch(await paste(us, "dynomite drain eu"), /so their requests fail while eu is off. --force accepts that/);
  world.cut("eu");
  await world.sleep(6000);
  assertMatch(await call(us, ONE, "GET berlin:2"), /No other datacenter stores these keys/);
  assertMatch(await paste(us, "dynomite home berlin: us --only --force"), /us would have to fetch the keys/);
});

testInRegions(
  "a key that is derived from a barred one arrives as a value",
  { nodes: { eu: 1, us: 1 } },
  async (world) => {
    const [eu, us] = world.machines as [Machine, Machine];
    await paste(eu, "dynomite home berlin: eu --only");
    await paste(eu, "dynomite home --db 1 eu --only");
    await call(eu, `SADD berlin:${SECRET} a b`, "SET gone 1", "SELECT 1", "SET moved 2", "MOVE moved 0");
    await call(eu, "MULTI", `SUNIONSTORE copy berlin:${SECRET}`, "INCR n", `RENAME gone berlin:${SECRET}2`, "EXEC");
    await world.sleep(2000);
    assertEquals(await callAll(us, "SCARD copy", "GET n", "GET gone", "GET moved"), ["2", "1", "null", "2"]);
    assertMatch(await call(us, "SWAPDB 0 1"), /can't be swapped: database 1 is stored only in eu/);
    assertMatch(await call(eu, ["EVAL", "return redis.call('SWAPDB', 0, 1)", "0"]), /can't be swapped/);
    await assertPurged(world, "us");
  },
);

testInRegions("datacenters that get the keys fetch them, and the others remove them", {
  nodes: { eu: 1, uk: 1, us: 1 },
  isExact: true,
}, async (world) => {
  const [eu, uk, us] = world.machines as [Machine, Machine, Machine];
  await paste(eu, "dynomite home berlin: eu --only");
  await call(us, ...Array.from({ length: 50 }, (_, i) => `RPUSH berlin:${i} ${SECRET} ${i}`), "SET other 1");
  await assertPurged(world, "uk", "us");
  assertMatch(await paste(us, "dynomite home berlin: uk --only"), /from eu to uk; stored only in uk\n/);
  assertEquals([await call(us, "RPOP berlin:7"), (await keysIn(world, "uk")).length], ["7", 51]);
  await assertPurged(world, "eu", "us");
  assertMatch(await paste(us, "dynomite home berlin: uk --only --with eu"), /stored only in eu and uk\n/);

  // us has these writes without their keys, so it must not relay them.
  world.partition((a, b) => a === uk && b === eu);
  await call(uk, "RPUSH berlin:7 again");
  await world.sleep(8000);
  world.cut();
  await world.sleep(8000);
  assertMatch(await paste(us, "dynomite home berlin: eu"), /from uk to eu; stored only in eu and uk$/);
  assertEquals(await call(eu, "LRANGE berlin:7 0 -1"), `["${SECRET}","again"]`);
  await assertPurged(world, "us");
  assertMatch(await paste(us, "dynomite home berlin: us --everywhere"), /from eu to us$/);
  assertEquals(await call(us, "LRANGE berlin:7 0 -1"), `["${SECRET}","again"]`);
  assertEquals(await verify(world, us), "all replicas of 51 keys are equal");
});

testInRegions("a new datacenter never stores the keys, also while it fills", {
  nodes: { eu: 3 },
  isExact: true,
}, async (world) => {
  const [eu] = world.machines as [Machine];
  await paste(eu, "dynomite home berlin: eu --only");
  await call(eu, `SET berlin:${SECRET} ${SECRET}`, "SET other 1", "SADD berlin:set a");
  let [hasJoined, count] = [false, 0];
  const leaks = new Set<string>();
  const write = async () => {
    for (; !hasJoined; await world.sleep(20)) {
      await call(eu, `GETSET berlin:${SECRET} ${SECRET}${++count}`, "INCR n");
      assertLess(count, 300);
      if (count % 5 > 0) continue;
      await call(eu, `SADD berlin:set ${count}`, "SUNIONSTORE copy berlin:set");
      for (const place of world.in("us").filter(({ node }) => node).flatMap(leaksAt)) leaks.add(place);
    }
  };
  const [us] = await Promise.all([world.add("us").finally(() => hasJoined = true), write()]);
  await world.sleep(2000);
  assertEquals([...leaks, ...leaksAt(us)], []);
  assertEquals(await callAll(us, ONE, "GET n", `GET berlin:${SECRET}`), ["OK", `${count}`, `${SECRET}${count}`]);
  await assertPurged(world, "us");
  assertEquals(await call(us, ONE, "SCARD copy"), `${1 + Math.floor(count / 5)}`);
  assertMatch(await verify(world, us), /^all replicas of \d keys are equal$/);
});

testInRegions("a datacenter that has lost its data gets back exactly the keys that it stores", {
  nodes: { eu: 1, uk: 1, ap: 1 },
}, async (world) => {
  const [eu, uk, ap] = world.machines as [Machine, Machine, Machine];
  await paste(eu, "dynomite home berlin: eu --only --with uk");
  await Promise.all([call(eu, `SET berlin:a ${SECRET}`, "SET other 1"), call(ap, "SET asia 1")]);
  await assertPurged(world, "ap");
  for (const machine of [eu, ap]) {
    for (const { log } of world.machines.flatMap(({ node }) => node!.logs.status.replicas)) {
      log.drop(log.end - log.after);
    }
    machine.kill();
    machine.volume.store.disk!.restoreFiles(new Map());
    const started = world.start(machine);
    await world.sleep(5000);
    await machine.adminClient().getText(`/ring/replace/${machine.host}:8101?lose_keys=true`);
    await started;
    await world.sleep(10_000);
  }
  assertEquals([await call(eu, "GET berlin:a"), await call(uk, ONE, "GET berlin:a")], [SECRET, SECRET]);
  assertEquals([await keysIn(world, "ap"), leaksAt(ap)], [["asia", "other"], []]);
});

testInRegions("other keys fail over, without the values of those that stay", {
  nodes: { eu: 1, us: 1, ap: 1 },
  isExact: true,
}, async (world) => {
  const [eu, us] = world.machines as [Machine, Machine];
  await paste(eu, "dynomite home --all eu --then us,ap");
  assertMatch(await paste(eu, "dynomite home --all eu --only"), /add --then none or --then us,ap/);
  assertMatch(await paste(eu, "dynomite home berlin: eu --only --with us"), /must have one or all of ap, eu and us/);
  assertMatch(await paste(eu, "dynomite home berlin: eu --only"), /"berlin:"; stored only in eu\n/);
  assertMatch(await call(us, `MSET n 1 berlin:a ${SECRET}`), /only in eu, but all keys have successors/);
  assertEquals(await callAll(us, `SET berlin:a ${SECRET}`, "INCR n", "MGET n berlin:a"), [
    "OK",
    "1",
    `["1","${SECRET}"]`,
  ]);
  assertEquals(await callAll(us, `SET berlin:${SECRET} 1`, `DEL none berlin:${SECRET}`), ["OK", "1"]);
  await assertPurged(world, "us", "ap");
  world.cut("eu");
  assertEquals(await call(us, "INCR n"), "2");
  world.cut();
  assert(await world.until(() => us.node!.homes.ruleNamed("all")!.failover!.stale.length === 0, 60_000));
  assertEquals(await callAll(us, "GET berlin:a", "DBSIZE"), [SECRET, "2"]);
  await assertPurged(world, "us", "ap");
});

testInRegions("keys fail over among their datacenters, although a fourth has later entries", {
  nodes: { eu: 1, uk: 1, de: 1, us: 1 },
  isExact: true,
}, async (world) => {
  const [eu, uk, de, us] = world.machines as [Machine, Machine, Machine, Machine];
  assertMatch(await paste(eu, "dynomite home berlin: eu --then uk,de --only"), /stored only in de, eu and uk\n/);
  await call(us, `RPUSH berlin:jobs ${SECRET}`);
  world.partition((a, b) => a === eu && b !== us);
  const lost = call(eu, "LPOP berlin:jobs");
  await world.sleep(200);
  world.cut("eu");
  assertEquals(await call(de, "RPUSH berlin:jobs next"), "2");
  assertMatch(await lost, /reaches neither/);
  world.cut();
  assert(await world.until(() => uk.node!.homes.ruleNamed("prefix berlin:")!.failover!.stale.length === 0, 60_000));
  assertEquals(await call(eu, ONE, "LRANGE berlin:jobs 0 -1"), `["${SECRET}","next"]`);
  await assertPurged(world, "us");
});
