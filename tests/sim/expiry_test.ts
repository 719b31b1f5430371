/** Copies of a key expire at the same moment, also if a write reaches some of them late. */
import { assert, assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";
import { enter, startGossiping } from "../support/state_cluster.ts";

/** More than the clocks of the engines may differ. */
const DELAY_MS = 40;
const locations = [...racks(3), ...racks(2, 1, "dc2")];

const writes: readonly (readonly string[])[] = [
  ["SET", "k", "v", "EX", "100"],
  ["SET", "k", "v", "PX", "100000", "NX"],
  ["SETEX", "k", "100", "v"],
  ["PSETEX", "k", "100000", "v"],
  ["EXPIRE", "old", "100"],
  ["PEXPIRE", "old", "100000", "NX"],
  ["GETEX", "old", "EX", "100"],
];

for (const write of writes) {
  Deno.test(`copies that get ${write.slice(0, 4).join(" ")} at different times expire together`, async () => {
    await using cluster = await SimCluster.leaderless(locations, { delayMs: DELAY_MS });
    for (const node of locations.keys()) await cluster.engine(node, "SET", "old", "value");
    const key = write[1]!;
    const reply = await cluster.call(0, ...write);
    const time = cluster.clock.wall();
    assertEquals(reply, write[0] === "GETEX" ? "value" : write[1] === "old" ? "1" : "OK");
    await cluster.clock.run(10 * DELAY_MS);
    const times = new Set(await cluster.engines("PEXPIRETIME", key));
    assertEquals(times.size, 1, [...times].join());
    assert(Math.abs(Number([...times][0]) - time - 100_000) <= 3 * DELAY_MS);
  });
}

Deno.test("a deferred write doesn't live longer", async () => {
  await using cluster = await startGossiping(racks(3));
  await enter(cluster, 1, "WRITES_ONLY");
  await cluster.call(0, "SET", "k", "v", "EX", "100");
  await cluster.clock.run(30_000);
  await enter(cluster, 1, "NORMAL");
  await cluster.clock.run(1000);
  assertEquals(new Set(await cluster.engines("PEXPIRETIME", "k")).size, 1);
});

Deno.test("clients get Redis' error for an invalid expiry time", async () => {
  await using cluster = await SimCluster.leaderless(racks(2));
  assertEquals(await cluster.call(0, "SET", "k", "v", "EX", "0"), "-ERR invalid expire time in 'set' command");
  assertEquals(await cluster.call(0, "SETEX", "k", "-1", "v"), "-ERR invalid expire time in 'setex' command");
  assertEquals(await cluster.call(0, "SET", "k", "v", "EX", "x"), "-ERR value is not an integer or out of range");
});

Deno.test("Memcached: copies that get a write at different times expire together", async () => {
  await using cluster = await SimCluster.leaderless(racks(2), { delayMs: 1500, conf: { dataStore: "memcached" } });
  const clients = [await connectMemcached(cluster, 0), await connectMemcached(cluster, 1)];
  const stored = ["a", "b", "c"].map((key) => `set ${key} 0 0 1\r\n1\r\n`).join("");
  const requests = `${stored}touch a 100\r\ngat 100 b\r\nmg c T100\r\nset d 0 100 1\r\n1\r\nms e 1 T100\r\n1\r\n`;
  await callMemcached(cluster, clients[0]!, requests);
  await cluster.clock.run(10_000);
  // Each node reads its own copy.
  const left = await Promise.all(clients.map((client) => {
    client.lines.length = 0;
    client.send([..."abcde"].map((key) => `mg ${key} t\r\n`).join(""));
    return cluster.clock.until(() => client.lines.length === 5).then(() => client.lines);
  }));
  assertEquals(left[0]!.length, 5);
  assert(left[0]!.every((line) => /^HD t8\d\r$/.test(line)), left[0]!.join());
  assertEquals(left[0], left[1]);
  for (const client of clients) client.connection.close();
});

Deno.test("fields that no command reads are deleted in all racks and datacenters", async () => {
  await using cluster = await SimCluster.start(locations, { delayMs: 1, conf: { replication: "ordered" } });
  await cluster.ready(10_000);
  await cluster.call(0, "HSET", "h", "a", 1, "b", 2);
  await cluster.call(0, "HEXPIRE", "h", 5, "FIELDS", 1, "a");
  await cluster.call(3, "HSETEX", "gone", "EX", 5, "FIELDS", 1, "a", 1);
  await cluster.clock.run(1000);
  const all = (reply: string) => locations.map(() => reply);
  assertEquals(await cluster.engines("HLEN", "h"), all("2"));
  assertEquals(new Set(await cluster.engines("HPEXPIRETIME", "h", "FIELDS", "1", "a")).size, 1);
  assertEquals(await cluster.engines("DBSIZE"), all("2"));
  await cluster.clock.run(10_000);
  assertEquals(await cluster.engines("DBSIZE"), all("1"));
  // On a replica that only hid the field, this would make it 2.
  await cluster.call(1, "HINCRBY", "h", "a", 1);
  await cluster.clock.run(1000);
  assertEquals(await cluster.engines("HGET", "h", "a"), all("1"));
});

Deno.test("DEBUG SET-ACTIVE-EXPIRE keeps expired keys, and DEBUG RELOAD keeps all data", async () => {
  await using cluster = await SimCluster.start(racks(1), { conf: { enableDebugCommand: true } });
  await cluster.call(0, "SET", "lasting", "value");
  for (const [isActive, keys] of [["1", "1"], ["0", "2"]] as const) {
    await cluster.call(0, "DEBUG", "SET-ACTIVE-EXPIRE", isActive);
    await cluster.call(0, "PSETEX", "expired", "1", "value");
    await cluster.clock.run(10_000);
    assertEquals(await cluster.call(0, "DBSIZE"), keys);
  }
  assertEquals(await cluster.call(0, "DEBUG", "RELOAD"), "OK");
  assertEquals(await cluster.call(0, "GET", "lasting"), "value");
  assertEquals(await cluster.call(0, "EXISTS", "expired"), "0");
});
