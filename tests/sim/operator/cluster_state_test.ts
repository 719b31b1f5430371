/** Users, settings and function libraries of a cluster with `--host` change by a quorum, and reach every node. */
import { assert, assertEquals, assertGreater, assertMatch } from "@std/assert";
import type { Settings } from "../../../conf/options/settings.ts";
import { verifyBody } from "../../../core/reports/admin_bodies.ts";
import type { Machine } from "./machine.ts";
import { captureConsole } from "./simulate.ts";
import { type Layout, World } from "./world.ts";

type Words = readonly string[];
const SEEDS = 3;
const NO_QUORUM = /needs 2 of the datacenter's 3 nodes, but only 1 can vote; it was not done/;
const FORCE = ["DYNO_CONFIG:CONN_CONSISTENCY", "dc_one"];

/** Starts a machine in each of `datacenters`. */
function testOn(
  name: string,
  { datacenters = "aaa", store = "file" as Layout["store"], seed = 1, flags = {} as Settings },
  test: (world: World, ...machines: Machine[]) => Promise<void>,
): void {
  Deno.test(name, async () => {
    const world = new World({ copies: 3, nodes: 3, store, commands: "same" }, seed);
    using _output = captureConsole(() => {});
    const run = async () => {
      for (const datacenter of datacenters) await add(world, datacenter, flags);
      await world.sleep(2000);
      await test(world, ...world.machines);
    };
    await world.check(run(), 1_200_000);
  });
}
async function add(world: World, datacenter = "a", flags: Settings = {}): Promise<Machine> {
  const [first, machine] = [world.machines[0], world.addMachine()];
  machine.flags = { secret: world.secret, datacenter, ...first && { join: first.host }, ...flags };
  await start(world, machine);
  world.cluster ??= machine.node!.map.cluster;
  assert(await world.until(() => world.owners.includes(machine), 60_000));
  return machine;
}
async function start(world: World, machine: Machine): Promise<void> {
  machine.start();
  const isReady = () => machine.node !== undefined && machine.node.insight.whyNotReady() === undefined;
  assert(await world.until(isReady, 60_000), machine.process!.error);
}
/** Returns the reply to the last command as text. */
async function call(machine: Machine, ...commands: (string | Words)[]): Promise<string> {
  using client = await machine.connect();
  const replies = await client?.pipeline(commands.map((one) => typeof one === "string" ? one.split(" ") : [...one]));
  return typeof replies?.at(-1) === "string" ? replies.at(-1) as string : JSON.stringify(replies?.at(-1) ?? null);
}
async function assertAll(world: World, command: string, expected: string): Promise<void> {
  const replies = await Promise.all(world.machines.map((machine) => call(machine, command)));
  assertEquals(replies, world.machines.map(() => expected), command);
}
function load(version: number, library = "shop", name = "price"): Words {
  const code = `#!lua name=${library}\nredis.register_function('${name}', function() return ${version} end)`;
  return ["FUNCTION", "LOAD", "REPLACE", code];
}
/** The versions in the datastore of each node. */
async function versions({ machines }: World): Promise<string[]> {
  const lists = await Promise.all(machines.map((machine) => call(machine, "FUNCTION LIST WITHCODE")));
  return lists.map((list) => [...list.matchAll(/return (\d+)/g)].map(([, version]) => version).sort().join());
}
async function differences(world: World, machine: Machine): Promise<readonly string[] | undefined> {
  const client = machine.adminClient();
  await client.getText("/verify/start");
  assert(await world.until(() => machine.node!.verifier.report!.state === "finished", 60_000));
  return (await client.getObject("/verify", verifyBody)).different_state;
}

for (const store of ["file", "redis"] as const) {
  testOn(`nodes that were down, or join later, get the libraries (${store})`, { store }, async (world, a, b, c) => {
    assertEquals([await call(a, load(1)), await call(a, load(7, "old", "gone"))], ["shop", "old"]);
    assertEquals(await versions(world), ["1,7", "1,7", "1,7"]);
    await a.stop();
    assertEquals([await call(b, load(2)), await call(c, "FUNCTION DELETE old")], ["shop", "OK"]);
    await start(world, a);
    assertEquals(await versions(world), ["2", "2", "2"]);
    await add(world);
    assertEquals(await versions(world), ["2", "2", "2", "2"]);
    await assertAll(world, "FCALL price 1 key", "2");
    assertEquals(await differences(world, a), []);
  });

  testOn(`a transaction's library isn't brought back by the log (${store})`, { store }, async (world, a, b, c) => {
    await c.stop();
    assertEquals(await call(b, "MULTI", load(1), "SET k v", "EXEC"), '["shop","OK"]');
    assertEquals(await call(a, load(2)), "shop");
    await start(world, c);
    await world.sleep(500);
    assertEquals(await versions(world), ["2", "2", "2"]);
    assertEquals(await call(c, "MULTI", load(3), "EXEC"), '["shop"]');
    await world.sleep(6000);
    assertEquals(await versions(world), ["3", "3", "3"]);
  });
}

testOn("a function can move between libraries while a node is down", {}, async (world, a, _, c) => {
  await call(a, load(1, "one", "f"), load(2, "two", "g"));
  await c.stop();
  assertEquals(await call(a, load(3, "two", "h"), load(4, "one", "g"), load(5, "two", "f")), "two");
  await start(world, c);
  assertEquals(await versions(world), ["4,5", "4,5", "4,5"]);
});

testOn("a node without a majority refuses changes, unless they are forced", {}, async (world, a, _, c) => {
  assertEquals(await call(a, "ACL SETUSER leaver on >old ~* +@all"), "OK");
  world.isolate([c]);
  assertEquals(await call(a, "ACL DELUSER leaver"), "1");
  for (const command of ["ACL SETUSER leaver &news", "CONFIG SET maxclients 99", load(1)]) {
    assertMatch(await call(c, command), NO_QUORUM);
  }
  assertMatch(await call(c, "MULTI", "ACL SETUSER leaver &news", "EXEC"), NO_QUORUM);
  assertMatch(await c.run("config set client_connections=98", 30_000) ?? "", /503/);
  assertEquals(await c.run("config set client_connections=97 --force", 30_000), undefined);
  assertEquals(await call(c, FORCE, "ACL SETUSER leaver &news", "ACL SETUSER rescuer on"), "OK");
  world.isolate([]);
  await world.sleep(5000);
  await assertAll(world, "ACL USERS", '["default","rescuer"]');
  await assertAll(world, "CONFIG GET maxclients", '["maxclients","97"]');
  assertEquals(await versions(world), ["", "", ""]);
});

testOn(
  "a deletion wins over another datacenter's later change",
  { datacenters: "aaab" },
  async (world, a, _, __, d) => {
    await call(a, "ACL SETUSER leaver on", load(1), "CONFIG SET maxclients 99");
    assertEquals([await call(d, "ACL USERS"), await versions(world)], ['["default","leaver"]', ["1", "1", "1", "1"]]);
    world.isolate([d]);
    await call(a, "ACL DELUSER leaver", "FUNCTION FLUSH");
    await a.run("config reset client_connections", 30_000);
    await world.sleep(3000);
    assertEquals(
      await call(d, "ACL SETUSER leaver &news", load(2), load(3, "new", "f"), "CONFIG SET maxclients 98"),
      "OK",
    );
    world.isolate([]);
    await world.sleep(10_000);
    await assertAll(world, "ACL USERS", '["default"]');
    assertEquals(await versions(world), ["3", "3", "3", "3"]);
    assertEquals(
      world.machines.map(({ node }) => node!.settings.valueOf("client_connections")),
      Array(4).fill(undefined),
    );
    // These changes have seen the deletions.
    await call(d, "ACL SETUSER leaver on", load(4));
    await assertAll(world, "ACL USERS", '["default","leaver"]');
    assertEquals(await versions(world), Array(4).fill("3,4"));
  },
);

function storedNames({ machines }: World, name: string): boolean[] {
  return machines.map(({ node }) => JSON.stringify(node!.settings.state!.stored).includes(name));
}

testOn(
  "a deleted user is dropped once all nodes have seen that",
  { datacenters: "aaab" },
  async (world, a, b, _, d) => {
    await call(a, "ACL SETUSER leaver on", "ACL SETUSER ann on");
    await b.stop();
    const oldDisk = world.copy(b.volume!);
    await start(world, b);
    world.isolate([d]);
    assertEquals(await call(a, "ACL DELUSER leaver"), "1");
    await world.sleep(20_000);
    assertEquals(storedNames(world, "leaver"), [true, true, true, true]);
    world.isolate([]);
    await world.sleep(20_000);
    assertEquals(storedNames(world, "leaver"), [false, false, false, false]);

    await b.stop();
    b.volume = oldDisk;
    await start(world, b);
    await world.sleep(3000);
    await assertAll(world, "ACL USERS", '["ann","default"]');
    assertEquals(storedNames(world, "leaver"), [false, false, false, false]);
    await call(d, "ACL SETUSER leaver on");
    await assertAll(world, "ACL USERS", '["ann","default","leaver"]');
  },
);

testOn("a lone node drops a deleted user", { datacenters: "a" }, async (world, a) => {
  await call(a, "ACL SETUSER leaver on", "ACL SETUSER ann on", "ACL DELUSER leaver");
  await world.sleep(10_000);
  assertEquals(storedNames(world, "leaver"), [false]);
  await a.stop();
  await start(world, a);
  assertEquals([await call(a, "ACL USERS"), storedNames(world, "leaver")], ['["ann","default"]', [false]]);
});

testOn("a removed rule for a home is dropped, and stays so", { datacenters: "aaab" }, async (world, a, b, _, d) => {
  const homes = () => world.machines.map(({ node }) => node!.homes.rules.map(({ home }) => home).join());
  for (const line of ["home kept: a", "home gone: b"]) assertEquals(await a.run(line, 60_000), undefined);
  await b.stop();
  const oldDisk = world.copy(b.volume!);
  await start(world, b);
  assertEquals(await a.run("home gone: --undo", 60_000), undefined);
  await world.sleep(15_000);
  assertEquals(storedNames(world, "gone:"), [false, false, false, false]);

  await b.stop();
  b.volume = oldDisk;
  await start(world, b);
  await world.sleep(3000);
  assertEquals([homes(), storedNames(world, "gone:")], [["a,a", "a,a", "a,a", "a,a"], [false, false, false, false]]);
  assertEquals(await d.run("home gone: b", 60_000), undefined);
  await world.sleep(15_000);
  assertEquals(homes(), ["a,b,a", "a,b,a", "a,b,a", "a,b,a"]);
});

testOn("users and libraries outlast all servers", { store: "redis" }, async (world, a) => {
  await call(a, "ACL SETUSER ann on", load(1));
  for (const machine of world.machines) machine.kill();
  for (const { volume } of world.machines) Object.assign(volume!, { store: world.createVolume().store });
  await Promise.all(world.machines.map((machine) => start(world, machine)));
  await assertAll(world, "ACL USERS", '["ann","default"]');
  assertEquals(await versions(world), ["1", "1", "1"]);
});

testOn("verify names a user that differs between nodes", {}, async (world, a, b) => {
  // As a different ACL file does.
  b.node!.auth.users!.replace("ann", "user ann on nopass ~* +@all");
  assertEquals(await differences(world, a), [
    "user ann: missing at 10.0.0.1:8101, 10.0.0.3:8101; version 2 at 10.0.0.2:8101",
  ]);
});

for (let seed = 1; seed <= SEEDS; seed++) {
  const datacenters = seed % 3 === 0 ? "aaaaa" : "aaa";
  testOn(
    `concurrent changes through faults all apply, in one order (seed ${seed})`,
    { datacenters, seed },
    async (world) => {
      const { machines, random, clock } = world;
      const end = clock.now() + 30_000;
      const done: { readonly rule: string; readonly sentAt: number; readonly repliedAt: number }[] = [];
      const refused: string[] = [];
      // Each change extends the user, so one that misses an earlier change loses it.
      const change = async (machine: Machine) => {
        for (let count = 0; clock.now() < end; await world.sleep(random.below(400))) {
          const [rule, sentAt] = [`~${machine.host}/${count++}/`, clock.now()];
          const reply = await call(machine, ["ACL", "SETUSER", "ann", rule]).catch(() => "lost");
          if (reply === "OK") done.push({ rule, sentAt, repliedAt: clock.now() });
          else if (reply.includes("it was not done")) refused.push(rule);
        }
      };
      const disturb = async () => {
        while (clock.now() < end) {
          await world.sleep(random.below(3000));
          const machine = machines[random.below(machines.length)]!;
          const kills = random.below(2) === 0;
          if (kills) machine.kill();
          else world.isolate([machine]);
          await world.sleep(random.below(5000));
          if (kills) await start(world, machine);
          else world.isolate([]);
        }
      };
      await Promise.all([...machines.map(change), disturb()]);
      await world.sleep(10_000);
      const rules = await call(machines[0]!, "ACL LIST");
      await assertAll(world, "ACL LIST", rules);
      assertGreater(done.length, 30);
      assertEquals([done.filter(({ rule }) => !rules.includes(rule)), refused.filter((rule) => rules.includes(rule))], [
        [],
        [],
      ]);
      const ordered = done.toSorted((a, b) => rules.indexOf(a.rule) - rules.indexOf(b.rule));
      assertEquals(
        ordered.filter(({ repliedAt }, i) => ordered.slice(0, i).some(({ sentAt }) => sentAt > repliedAt)),
        [],
      );
    },
  );
}
