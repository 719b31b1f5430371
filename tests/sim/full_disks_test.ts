/** Clusters with `--host` on disks that fill up. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { type Command, describeReply } from "../support/concurrent_client.ts";
import type { Machine } from "./operator/machine.ts";
import { found } from "./operator/simulate.ts";
import { World } from "./operator/world.ts";

const KB = 1024;
const FULL = /^-(EXECABORT .*)?OOM command not allowed: the disk of/;

class Cluster {
  /** The acknowledged ones that weren't deleted. */
  keys: string[] = [];
  value = "x".repeat(2_000);
  #count = 0;

  constructor(readonly world: World) {}

  async send(commands: readonly Command[]): Promise<string[]> {
    using client = await this.world.pick(this.world.serving).connect();
    const replies = await client!.pipeline(commands);
    return commands.map((_, i) => describeReply(replies[i]));
  }
  async call(...command: Command): Promise<string> {
    return (await this.send([command]))[0]!;
  }
  /** Returns the number of new keys that were accepted. */
  async write(count: number): Promise<number> {
    const keys = Array.from({ length: count }, () => `key${this.#count++}`);
    const replies = await this.send(keys.map((key) => ["SET", key, this.value]));
    for (const reply of replies) if (reply !== "OK") assertMatch(reply, FULL);
    const accepted = keys.filter((_, i) => replies[i] === "OK");
    this.keys.push(...accepted);
    return accepted.length;
  }
  /** Writes until compaction makes no more room. */
  async fill(): Promise<void> {
    do {
      while (await this.write(8) > 0);
      await this.world.sleep(2_000);
    } while (await this.write(8) > 0);
  }
  async read(): Promise<void> {
    const lengths = await this.send(this.keys.map((key) => ["STRLEN", key]));
    assertEquals(lengths.find((length) => length !== `${this.value.length}`), undefined);
  }
  /** Deletes all but each `step`th key, `count` with a command. */
  async thinOut(step: number, count = 10): Promise<void> {
    const deleted = this.keys.filter((_, i) => i % step !== 0);
    this.keys = this.keys.filter((_, i) => i % step === 0);
    for (let keys; (keys = deleted.splice(0, count)).length > 0;) {
      assertEquals(await this.call("DEL", ...keys), `${keys.length}`);
    }
  }
  async restart(machines: readonly Machine[], how: "stop" | "kill"): Promise<void> {
    await Promise.all(machines.map((machine) => machine[how]()));
    for (const machine of machines) machine.start();
    assert(
      await this.world.until(() => machines.every(({ node }) => node?.logs.status.hasCaughtUp), 30_000),
      "no restart",
    );
  }
  async findings(): Promise<string> {
    return (await this.world.machines[0]!.status()).map(({ text }) => text).join("\n");
  }
  /** All nodes have room and their keys. */
  async recover(): Promise<void> {
    const { machines, layout: { copies } } = this.world;
    const problems = () => machines.flatMap(({ node }) => node ? node.insight.whyNotReady() ?? [] : "down");
    const stored = () => machines.reduce((sum, { node }) => sum + node!.dataStore.keyCount!(), 0);
    await this.world.until(() => problems().length === 0 && stored() === copies * this.keys.length, 60_000);
    assertEquals([problems(), stored()], [[], copies * this.keys.length]);
    await this.world.sleep(1_000);
    assertEquals(await this.write(4), 4);
    await this.read();
  }
}

function diskOf({ volume }: Machine) {
  return volume.store.disk!;
}

/** `sizes`: those of the disks, in KB. */
function testOn(sizes: readonly number[], name: string, run: (cluster: Cluster, world: World) => Promise<void>): void {
  Deno.test(`${name} (disks of ${sizes.join(", ")} KB)`, async () => {
    const layout = { copies: Math.min(3, sizes.length), nodes: sizes.length, store: "file", commands: "same" } as const;
    const world = new World(layout, 1);
    for (const size of sizes) diskOf(world.addMachine()).capacity = size * KB;
    await world.check(found(world, world.machines).then(() => run(new Cluster(world), world)), 600_000);
  });
}

const EQUAL = [800, 800, 800];
const UNEQUAL = [500, 900, 2000];

for (const sizes of [[800], [2000, 800], EQUAL, [800, 800, 2000], [2000, 800, 810], UNEQUAL, [...EQUAL, ...EQUAL]]) {
  testOn(sizes, "reads work on full disks, and DEL and FLUSHALL make room", async (cluster) => {
    await cluster.fill();
    await cluster.read();
    assertMatch(await cluster.call("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "key"), FULL);
    assertMatch(await cluster.call("MSET", ...cluster.keys.slice(0, 8).flatMap((key) => [key, "1"])), FULL);
    await cluster.thinOut(4);
    await cluster.recover();
    await cluster.fill();
    assertEquals(await cluster.call("FLUSHALL"), "OK");
    cluster.keys = [];
    await cluster.recover();
  });
}

testOn(
  [500, 4000, 4000],
  "one full disk refuses no write, and catches up when it is larger",
  async (cluster, world) => {
    for (let i = 0; i < 50; i++) assertEquals(await cluster.write(8), 8);
    diskOf(world.machines[0]!).capacity *= 8;
    await cluster.recover();
  },
);

testOn(EQUAL, "deletions of many small keys don't use up the disk", async (cluster) => {
  cluster.value = "x".repeat(150);
  await cluster.fill();
  await cluster.thinOut(2, 1);
  await cluster.recover();
});

testOn(EQUAL, "writes that add no data can continue on full disks", async (cluster) => {
  await cluster.fill();
  for (let i = 0; i < 100; i++) {
    const replies = await cluster.send(cluster.keys.slice(0, 20).map((key) => ["EXPIRE", key, `${9_000 + i}`]));
    assertEquals(new Set(replies), new Set("1"));
  }
});

testOn([4000, 800, 800], "a value that fits only on one disk is refused", async (cluster) => {
  assertMatch(await cluster.call("SET", "large", "x".repeat(900 * KB)), FULL);
  await cluster.recover();
});

for (const count of [1, 2, 3]) {
  testOn(
    [9000, 9000, 9000],
    `nodes restart and delete after another program has filled ${count}`,
    async (cluster, world) => {
      for (let i = 0; i < 25; i++) await cluster.write(8);
      await world.sleep(2_000);
      for (const machine of world.machines.slice(-count)) diskOf(machine).fill();
      await cluster.write(8);
      for (const how of ["stop", "kill"] as const) {
        for (const machines of [...world.machines.map((machine) => [machine]), world.machines]) {
          await cluster.restart(machines, how);
          await cluster.read();
        }
      }
      await cluster.thinOut(4);
      await cluster.recover();
    },
  );
}

for (const sizes of [EQUAL, [2000, 800, 800]]) {
  testOn(sizes, "more nodes make room", async (cluster, world) => {
    await cluster.fill();
    for (let i = 0; i < 3; i++) {
      const machine = world.addMachine();
      machine.start(world.machines[0]!.flags);
      assert(await world.until(() => world.owners.includes(machine), 60_000), await cluster.findings());
    }
    await cluster.recover();
  });
}

testOn(UNEQUAL, "a replica that has fallen behind on its full disk can be replaced", async (cluster, world) => {
  await cluster.fill();
  const smallest = world.machines[0]!;
  await smallest.stop();
  const { flags, host } = world.machines[1]!;
  world.addMachine().start({ ...flags, join: host });
  assertEquals(await world.machines[1]!.run(`replace ${smallest.address}`, 60_000), undefined);
  assert(await world.until(async () => await cluster.write(4) === 4, 30_000));
  await cluster.read();
});
