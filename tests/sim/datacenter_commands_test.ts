/**
 * Two datacenters write the same key while they can't reach each other: each command against each other one of its
 * type. Afterwards both have the same value. The outcomes are listed in docs/concepts/datacenters.md.
 */
import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

/** A type: how a key begins, and commands. `%` stands for the key, and `%2` for a second one. */
const types: Readonly<Record<string, { readonly start: string; readonly commands: readonly string[] }>> = {
  number: {
    start: "SET % 10",
    commands: [
      ...["SET % 5", "GETSET % 6", "DEL %", "GETDEL %", "INCR %", "DECRBY % 3", "APPEND % 7"],
      ...["EXPIRE % 1000", "EXPIRE % 2000", "SETEX % 3000 4", "PERSIST %", "SET % 1 KEEPTTL", "SETNX % 9"],
    ],
  },
  "number, with commands of Redis 8,": {
    start: "SET % 10",
    commands: [
      ...["INCREX %", "INCREX % BYINT 5 UBOUND 12 SATURATE", "INCREX % EX 1000 ENX", "INCREX % PERSIST", "INCR %"],
      ...["INCREX % EXAT 1", "SET % 5 IFEQ 10", "SET % 6 IFNE 10 GET", "DELEX % IFEQ 10", "MSETEX 2 % 7 %2 8 EX 2000"],
    ],
  },
  array: {
    start: "ARINSERT % a b c",
    commands: ["ARINSERT % d", "ARSET % 1 e f", "ARRING % 2 g", "ARDEL % 0", "ARDELRANGE % 0 9", "ARSEEK % 7", "DEL %"],
  },
  "decimal number": { start: "SET % 1.5", commands: ["INCRBYFLOAT % 0.5", "INCRBYFLOAT % -1.2", "SET % 2.5", "DEL %"] },
  string: {
    start: "SET % abcdef",
    commands: [
      ...[
        "SET % xyz",
        "APPEND % g",
        "APPEND % hi",
        "SETRANGE % 1 XY",
        "SETRANGE % 2 Z",
        "SETBIT % 5 1",
        "SETBIT % 5 0",
      ],
      ...["BITFIELD % SET u8 0 65", "BITFIELD % INCRBY u8 8 1", "GETEX % EX 500", "DEL %"],
    ],
  },
  hash: {
    start: "HSET % a 1 b 2 c 3",
    commands: [
      ...[
        "HSET % a 5",
        "HSET % a 6 b 7",
        "HSET % d 8",
        "HDEL % a",
        "HDEL % d",
        "HINCRBY % a 2",
        "HINCRBYFLOAT % b 0.5",
      ],
      ...["HSETNX % d 9", "HMSET % c 4", "DEL %"],
    ],
  },
  "hash whose fields expire": {
    start: "HSETEX % EX 5000 FIELDS 2 a 1 b 2",
    commands: [
      ...["HSET % a 5", "HINCRBY % a 2", "HDEL % a", "HEXPIRE % 1000 FIELDS 1 a", "HPEXPIRE % 50 FIELDS 1 a"],
      ...["HPERSIST % FIELDS 1 a", "HSETEX % PX 50 FIELDS 2 a 6 c 7", "HGETDEL % FIELDS 2 a b", "DEL %"],
    ],
  },
  list: {
    start: "RPUSH % a b c d",
    commands: [
      ...["LPUSH % x", "RPUSH % y z", "LPOP %", "RPOP %", "LPOP % 2", "LSET % 1 B", "LREM % 1 c", "LTRIM % 1 2"],
      ...["LINSERT % BEFORE c w", "LMOVE % % LEFT RIGHT", "RPUSHX % v", "DEL %"],
    ],
  },
  set: {
    start: "SADD % a b c d",
    commands: ["SADD % x", "SADD % a", "SREM % a b", "SREM % x", "SPOP %", "SUNIONSTORE % %", "DEL %"],
  },
  "sorted set": {
    start: "ZADD % 1 a 2 b 3 c",
    commands: [
      ...["ZADD % 5 a", "ZADD % 6 a 7 x", "ZADD % GT 4 a", "ZADD % NX 8 x", "ZINCRBY % 2 a", "ZREM % a", "ZREM % x"],
      ...["ZPOPMIN %", "ZPOPMAX %", "ZREMRANGEBYRANK % 0 0", "ZREMRANGEBYSCORE % 2 3", "GEOADD % 13 38 a", "DEL %"],
    ],
  },
  stream: {
    start: "XADD % 1-1 n 1",
    commands: [
      ...["XADD % * n 2", "XADD % * n 3", "XADD % MAXLEN 2 * n 4", "XDEL % 1-1", "XTRIM % MAXLEN 0"],
      ...["XGROUP CREATE % g 0", "XGROUP CREATE % g $", "XDELEX % IDS 1 1-1", "XTRIM % MAXLEN 0 ACKED", "DEL %"],
    ],
  },
  "string, and one that is derived from it,": {
    start: "SET % abc",
    commands: [
      "SET % xyz",
      "APPEND % d",
      "DEL %",
      "SET %2 x",
      "COPY % %2 REPLACE",
      "RENAME % %2",
      "RENAMENX % %2",
      "BITOP NOT %2 %",
      "MSETNX %2 y",
    ],
  },
  "list, and one that is derived from it,": {
    start: "RPUSH % c a b",
    commands: ["LPUSH % x", "LPOP %", "RPUSH %2 y", "LMOVE % %2 LEFT RIGHT", "SORT % ALPHA STORE %2", "RENAME % %2"],
  },
  "set, and one that is derived from it,": {
    start: "SADD % a b",
    commands: [
      "SADD % x",
      "SREM % a",
      "SADD %2 b",
      "SMOVE % %2 a",
      "SUNIONSTORE %2 %",
      "SDIFFSTORE %2 % %2",
      "SINTERSTORE %2 %",
    ],
  },
  "sorted set, and one that is derived from it,": {
    start: "ZADD % 1 a 2 b",
    commands: [
      "ZINCRBY % 2 a",
      "ZREM % b",
      "ZADD %2 3 c",
      "ZUNIONSTORE %2 2 % %2",
      "ZINTERSTORE %2 1 %",
      "ZDIFFSTORE %2 1 %",
      "ZRANGESTORE %2 % 0 0",
    ],
  },
  "HyperLogLog, and one that is derived from it,": {
    start: "PFADD % a b",
    commands: ["PFADD % c", "PFADD %2 d", "PFMERGE %2 %"],
  },
  HyperLogLog: { start: "PFADD % a b", commands: ["PFADD % c", "PFADD % d e", "PFMERGE % %", "DEL %"] },
};

for (const [type, { start, commands }] of Object.entries(types)) {
  Deno.test(`two datacenters that change a ${type} at the same time end up with the same value`, async () => {
    await using cluster = await SimCluster.start([...racks(1, 1), ...racks(1, 1, "dc2")], {
      seed: 1,
      delayMs: 1,
      conf: { replication: "ordered", enableDebugCommand: true },
    });
    await cluster.ready(10_000);
    const run = (node: number, command: string, key: string) =>
      cluster.call(node, ...command.split(" ").map((word) => word.replace("%", key)));
    const pairs = commands.flatMap((one) => commands.map((other) => [one, other] as const));
    const keys = pairs.map(([one, other]) => `${one} | ${other}`);
    for (const key of keys) await run(0, start, key);
    // Until then, the second datacenter refuses additions to the stream.
    await cluster.clock.run(start.startsWith("XADD") ? 10_000 : 1000);
    cluster.cut(0, 1);
    // The second datacenter is later for these, and earlier in the pair the other way round.
    for (const [i, [one, other]] of pairs.entries()) {
      await run(0, one, keys[i]!);
      await run(1, other, keys[i]!);
    }
    cluster.heal(0, 1);
    keys.push(...keys.map((key) => `${key}2`));
    const valuesAt = async (node: number) => {
      const values = await Promise.all(keys.map((key) => cluster.call(node, "DEBUG", "DIGEST-VALUE", key)));
      const times = await Promise.all(keys.map((key) => cluster.call(node, "PEXPIRETIME", key)));
      return keys.map((key, i) => `${key}: ${values[i]} ${times[i]}`);
    };
    let [here, there]: string[][] = [[], ["unknown"]];
    for (let i = 0; i < 40 && here!.join() !== there!.join(); i++) {
      await cluster.clock.run(500);
      [here, there] = [await valuesAt(0), await valuesAt(1)];
    }
    assertEquals(here!.filter((value, i) => value !== there![i]), there!.filter((value, i) => value !== here![i]));
  });
}

Deno.test("INCREX counts in all racks of both datacenters, and a refused MSETEX replaces nothing", async () => {
  await using cluster = await SimCluster.start([...racks(3), ...racks(1, 1, "dc2")], {
    seed: 1,
    delayMs: 1,
    conf: { replication: "ordered" },
  });
  await cluster.ready(10_000);
  await cluster.call(0, "SET", "k", "old");
  await cluster.clock.run(1000);
  for (const node of [0, 1, 2]) cluster.cut(node, 3);
  await cluster.call(3, "SET", "k", "new");
  for (const node of [0, 3, 1, 3]) {
    await cluster.call(node, "INCREX", "n", "BYINT", 2, "EX", 1000, "ENX");
    await cluster.call(node, "INCREX", "f", "BYFLOAT", 0.25);
  }
  assertEquals(await cluster.call(0, "MSETEX", 1, "k", "other", "NX"), "0");
  for (const node of [0, 1, 2]) cluster.heal(node, 3);
  await cluster.clock.run(20_000);
  for (const [key, value] of [["n", "8"], ["f", "1"], ["k", "new"]] as const) {
    assertEquals(await cluster.engines("GET", key), [value, value, value, value], key);
  }
  const times = await cluster.engines("PEXPIRETIME", "n");
  assertEquals([new Set(times).size, Number(times[0]) > 0], [1, true]);
});
