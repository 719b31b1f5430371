/** Requests for very many keys, or for all, see and change all shards at one moment. */
import { assert, assertEquals } from "@std/assert";
import { SPANNED_KEYS_MAX } from "../../core/contracts/spanning.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import type { RespReply } from "../support/resp_value.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { keysOf } from "../support/spanning_keys.ts";

async function start(rackCount = 3): Promise<SimCluster> {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, atomicCommands: true };
  const cluster = await SimCluster.start(racks(rackCount, 2), { conf, delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(2_000);
  return cluster;
}
const namesOf = (count: number) => Array.from({ length: count }, (_, i) => `${i * 7919}:key`);
const countValues = ({ items }: RespReply) => items!.filter((item) => show(item) === "1").length;

for (const rackCount of [1, 3]) {
  Deno.test(`DBSIZE and KEYS find a key once while it moves between shards, in ${rackCount} racks`, async () => {
    await using cluster = await start(rackCount);
    const { a, b } = keysOf(cluster);
    await cluster.call(0, "SET", a, 1);
    const mover = await cluster.connect(1);
    mover.send(Array.from({ length: 400 }, (_, i) => i % 2 === 0 ? ["RENAME", a, b] : ["RENAME", b, a]));
    const reader = await cluster.connect(0);
    const seen = new Set<string>();
    for (let turn = 0; turn < 40; turn++) {
      seen.add(await reader.call("DBSIZE")).add(await reader.call("KEYS", "*"));
      await cluster.clock.run(turn % 7);
    }
    assert(mover.arrived.length < 400, "the key has moved all the time");
    assertEquals(seen, new Set(["1", `[${a}]`, `[${b}]`]));
  });

  Deno.test(`no read sees a part of SWAPDB, in ${rackCount} racks`, async () => {
    await using cluster = await start(rackCount);
    const { a, b } = keysOf(cluster);
    await (await cluster.connect(0)).pipeline([["MSET", a, 0, b, 0], ["SELECT", 1], ["MSET", a, 1, b, 1]]);
    const [swapper, reader] = [await cluster.connect(0), await cluster.connect(1)];
    swapper.send(Array(200).fill(["SWAPDB", 0, 1]));
    const seen = new Set<string>();
    while (swapper.arrived.length < 200) seen.add(await reader.call("MGET", a, b));
    assertEquals([seen, new Set(swapper.arrived.map((reply) => show(reply)))], [
      new Set(["[0 0]", "[1 1]"]),
      new Set(["OK"]),
    ]);
  });
}

Deno.test("SWAPDB is whole or absent after the crash of its node at any step", async () => {
  await using cluster = await start();
  const { a, b } = keysOf(cluster);
  await (await cluster.connect(0)).pipeline([["MSET", a, 0, b, 0], ["SELECT", 1], ["MSET", a, 1, b, 1]]);
  const seen = new Set<string>();
  for (let ms = 0; ms < 16; ms += 2) {
    (await cluster.connect(0)).send([["SWAPDB", 0, 1]]);
    await cluster.clock.run(ms);
    await cluster.crash(0);
    await cluster.clock.run(5_000);
    seen.add(await cluster.call(2, "MGET", a, b));
    await cluster.restart(0);
    await cluster.ready();
  }
  assertEquals(seen, new Set(["[0 0]", "[1 1]"]));
});

Deno.test("DBSIZE locks no shard while it waits for a failover in another", async () => {
  await using cluster = await start();
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "MSET", a, 1, b, 1);
  for (const lost of [0, 1]) {
    const owners = cluster.nodes.filter((_, i) => i % 2 === lost);
    for (const { host } of owners) host.freeze();
    const [counter, reader] = [await cluster.connect(1 - lost), await cluster.connect(1 - lost)];
    counter.send([["DBSIZE"]]);
    await cluster.clock.run(20);
    reader.send([["GET", cluster.ownerOf(a) === lost ? b : a]]);
    await cluster.clock.run(20);
    assertEquals([counter.arrived.length, reader.arrived.length], [0, 1]);
    for (const { host } of owners) host.thaw();
    await cluster.clock.run(500);
    assertEquals(show(counter.arrived[0]!), "2");
  }
});

Deno.test("a DEL of more keys than a transaction can lock deletes none while a shard doesn't answer", async () => {
  await using cluster = await start();
  const { a, b } = keysOf(cluster);
  await cluster.call(0, "MSET", a, 1, b, 1);
  const owners = cluster.nodes.filter((_, i) => i % 2 === 1);
  for (const { host } of owners) host.freeze();
  const client = await cluster.connect(0);
  client.send([["DEL", ...namesOf(SPANNED_KEYS_MAX + 1)]]);
  await cluster.clock.run(200);
  assertEquals(await cluster.engine(0, "EXISTS", a, b), "1");
  for (const { host } of owners) host.thaw();
  await cluster.clock.run(2_000);
  assertEquals([show(client.arrived[0]!), await cluster.call(0, "DBSIZE")], ["2", "0"]);
});

const [FEW, MANY] = [namesOf(20), namesOf(300)];
const gets = (keys: readonly string[]) => keys.map((key): Args => ["GET", key]);
const EXPIRING: [name: string, keys: string[], commands: Args[], count: (reply: RespReply) => number][] = [
  ["MGET", MANY, [["MGET", ...MANY]], countValues],
  ["DEL", FEW, [["DEL", ...FEW]], ({ text }) => Number(text)],
  ["a small transaction", FEW, [["MULTI"], ...gets(FEW), ["EXEC"]], countValues],
  ["a large transaction that reads", MANY, [["MULTI"], ...gets(MANY), ["EXEC"]], countValues],
  [
    "a large transaction that writes",
    MANY,
    [["MULTI"], ...MANY.map((key): Args => ["GETDEL", key]), ["EXEC"]],
    countValues,
  ],
  ["a script", MANY, [["EVAL", "return redis.call('MGET', unpack(KEYS))", MANY.length, ...MANY]], countValues],
];
for (const [name, keys, commands, count] of EXPIRING) {
  Deno.test(`${name} finds all keys with the same expiry time, or none`, async () => {
    await using cluster = await start();
    const [client, writer] = [await cluster.connect(0), await cluster.connect(2)];
    await client.pipeline(commands);
    const seen = new Set<number>();
    for (let leadMs = -1; leadMs < 24; leadMs++) {
      const time = Math.floor(cluster.clock.wall()) + 200;
      await writer.pipeline(keys.map((key) => ["SET", key, 1, "PXAT", time]));
      await cluster.clock.run(time - leadMs - 10 - cluster.clock.wall());
      // These writes change nothing, but make MGET take locks.
      writer.send(Array.from({ length: 20 }, (_, i) => ["PEXPIREAT", keys[i % 2]!, time]));
      await cluster.clock.run(10);
      seen.add(count((await client.pipeline(commands)).at(-1)!));
      await cluster.clock.run(200);
    }
    assertEquals(seen, new Set([0, keys.length]));
  });
}
