/** Keys that expire in one datacenter while another one changes them. */
import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const STRING = "SET % 5 PX 4000";
const FIELDS = "HSET % c 3; HSETEX % PX 4000 FIELDS 2 a 1 b 2";
/** The writes before the cut, before the expiry and after it; a read, and its reply. */
const CASES = [
  [STRING, "PEXPIRE % 900000", "", "GET %", "5"],
  [STRING, "PERSIST %", "", "GET %", "5"],
  [STRING, "SET % 6 PX 900000", "", "GET %", "6"],
  [STRING, "INCR %; PERSIST %", "INCR %", "GET %", "7"],
  [STRING, "PERSIST %", "DEL %", "EXISTS %", "0"],
  [STRING, "INCR %", "", "EXISTS %", "0"],
  [STRING, "INCR %", "INCR %", "GET %", "1"],
  [STRING, "RENAME % %2; PERSIST %2", "", "GET %2", "5"],
  ["", "INCR %; PEXPIRE % 1000", "INCR %", "GET %", "1"],
  ["RPUSH % a; PEXPIRE % 4000", "PERSIST %", "RPUSH % b", "LRANGE % 0 -1", "[a b]"],
  [FIELDS, "HPERSIST % FIELDS 1 a", "", "HLEN %", "2"],
] as const;

function datacenters(count: number, rackCount = 1) {
  return Array.from({ length: count }, (_, i) => racks(rackCount, 1, `dc${i + 1}`)).flat();
}
function wordsOf(line: string, key: string): string[] {
  return line.replaceAll("%", key).split(" ");
}
async function assertAll(cluster: SimCluster, read: readonly string[], reply: string): Promise<void> {
  assertEquals(await cluster.engines(...read), cluster.nodes.map(() => reply), read.join(" "));
}

for (const count of [2, 3]) {
  testOrdered(`all of ${count} datacenters get the values of the only one that writes`, async (start) => {
    await using cluster = await start(datacenters(count));
    // The simulated server has no fields that expire.
    const cases = CASES.filter(([first]) => first !== FIELDS || cluster.servers.length === 0);
    const nodes = [...cluster.nodes.keys()];
    for (const writer of nodes) {
      const write = async (step: 0 | 1 | 2, ms: number) => {
        for (const [i, steps] of cases.entries()) {
          const lines = steps[step].split("; ").filter(Boolean);
          for (const line of lines) await cluster.call(writer, ...wordsOf(line, `${writer}:${i}:`));
        }
        await cluster.clock.run(ms);
      };
      await write(0, 300);
      for (const node of nodes) if (node !== writer) cluster.cut(writer, node);
      await write(1, 6000);
      await write(2, 100);
      for (const node of nodes) if (node !== writer) cluster.heal(writer, node);
      await cluster.clock.run(15_000);
      for (const [i, [, , , read, reply]] of cases.entries()) {
        await assertAll(cluster, wordsOf(read, `${writer}:${i}:`), reply);
      }
    }
  });
}

testOrdered("a renewed key comes back while it keeps changing, unless a client has deleted it", async (start) => {
  await using cluster = await start(datacenters(2));
  for (const writer of [0, 1]) {
    for (const key of ["busy", "deleted"]) await cluster.call(writer, "SET", key, 1000, "PX", 2000);
    await cluster.clock.run(300);
    cluster.cut(0, 1);
    for (const key of ["busy", "deleted"]) await cluster.call(writer, "PERSIST", key);
    await cluster.clock.run(4000);
    await cluster.call(1 - writer, "DEL", "deleted");
    cluster.heal(0, 1);
    for (let i = 0; i < 300; i++) {
      await cluster.call(writer, "INCR", "busy");
      await cluster.clock.run(30);
    }
    await assertAll(cluster, ["GET", "busy"], "1300");
    await assertAll(cluster, ["EXISTS", "deleted"], "0");
  }
});

testOrdered("a counter that expires again and again stays equal", async (start) => {
  await using cluster = await start(datacenters(3), {}, 10);
  for (const writers of [[0], [1], [0, 1, 2]]) {
    const key = writers.join();
    let count = "";
    for (let i = 0; i < 60; i++) {
      const node = writers[i % writers.length]!;
      count = await cluster.call(node, "INCR", key);
      if (count === "1" && i < 50) await cluster.call(node, "PEXPIRE", key, 50 + 3 * i);
      await cluster.clock.run(15);
    }
    await cluster.clock.run(10_000);
    await assertAll(cluster, ["GET", key], writers.length === 1 ? count : await cluster.call(0, "GET", key));
  }
});

testOrdered("a renewed key survives a failover while its value is on the way", async (start) => {
  for (const [failing, ms] of [[0, 50], [0, 650], [3, 50], [3, 650]] as const) {
    await using cluster = await start(datacenters(2, 3));
    const links = [0, 1, 2].flatMap((a) => [3, 4, 5].map((b) => [a, b] as const));
    await cluster.call(3, "SET", "lease", "me", "PX", 2000);
    await cluster.clock.run(300);
    for (const link of links) cluster.cut(...link);
    await cluster.call(3, "PERSIST", "lease");
    await cluster.call(3, "SET", "arrived", 1);
    await cluster.clock.run(4000);
    for (const link of links) cluster.heal(...link);
    while (await cluster.call(0, "EXISTS", "arrived") === "0") await cluster.clock.run(50);
    await cluster.clock.run(ms);
    await cluster.crash(failing);
    await cluster.clock.run(10_000);
    for (const node of [1, 2, 4, 5]) assertEquals(await cluster.call(node, "GET", "lease"), "me", `${failing}, ${ms}`);
  }
});

const WRITES = ["INCR %", "INCR %", "APPEND % 1", "PEXPIRE % #", "PEXPIRE % #", "SET % 1 PX #", "PERSIST %", "DEL %"];

for (let seed = 1; seed <= 4; seed++) {
  Deno.test(`random writes with short expiry times leave equal copies, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const count = 2 + seed % 2;
    const conf = { replication: "ordered" } as const;
    await using cluster = await SimCluster.start(datacenters(count), { seed, delayMs: 5, conf });
    await cluster.clock.run(3000);
    const clients = await Array.fromAsync(cluster.nodes.keys(), (node) => cluster.connect(node));
    // The keys below `owned` have a single writer.
    const [owned, keys] = [20, 40];
    for (let step = 0; step < 400; step++) {
      if (step === 150 && seed % 4 < 2) cluster.cut(0, 1);
      const key = random.below(keys);
      const line = WRITES[random.below(WRITES.length)]!.replace("#", `${1 + random.below(1500)}`);
      await clients[key < owned ? key % count : random.below(count)]!.call(...wordsOf(line, `${key}`));
    }
    const values = [];
    for (let key = 0; key < owned; key++) {
      await clients[key % count]!.call("PERSIST", key);
      values.push(await cluster.call(key % count, "GET", key));
    }
    await cluster.clock.run(1000);
    cluster.heal(0, 1);
    await cluster.clock.run(20_000);
    for (let key = 0; key < keys; key++) {
      await assertAll(cluster, ["GET", `${key}`], values[key] ?? await cluster.call(0, "GET", key));
    }
  });
}

Deno.test("a key that expires in the middle of a slow tick is deleted in the other datacenter too", async () => {
  await using cluster = await SimCluster.start(datacenters(2), { conf: { replication: "ordered" } });
  await cluster.clock.run(3000);
  const { clock } = cluster.nodes[0]!.running.node;
  const wall = clock.wall.bind(clock);
  let offset = 0;
  // Time passes while the node works.
  clock.wall = () => wall() + offset++;
  const keys = Array.from({ length: 20 }, (_, i) => `balance${i}`);
  for (const [i, key] of keys.entries()) {
    await cluster.call(0, "SET", key, 100_000, "PX", 20 + i);
    while (await cluster.call(0, "DECRBY", key, 10) !== "-10");
  }
  clock.wall = () => wall() + offset;
  await cluster.clock.run(offset + 10_000);
  for (const key of keys) await assertAll(cluster, ["GET", key], "-10");
});
