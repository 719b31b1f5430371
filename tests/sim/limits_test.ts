/** The lines of docs/reference/limits.md hold at every node, with any number of replicas and shards. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/conf.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const VALUE_BYTES_MAX = 2 ** 17;
const layouts = { "one node": racks(1), "three nodes": racks(3), "six nodes": racks(3, 2) };

for (const [name, locations] of Object.entries(layouts)) {
  const start = async (conf: Partial<Conf>) => {
    const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    const cluster = await SimCluster.start(locations, { conf: { ...levels, ...conf }, splitsOnceIn: 0 });
    await cluster.ready();
    return cluster;
  };

  Deno.test(`limits of values, transactions, scripts and databases: ${name}`, async () => {
    await using cluster = await start({ maxRequestBytes: VALUE_BYTES_MAX, databases: 4 });
    const value = "x".repeat(VALUE_BYTES_MAX);
    for (const node of cluster.nodes.keys()) {
      const call = (...args: (string | number)[]) => cluster.call(node, ...args);
      assertEquals(await call("SET", "k", value), "OK");
      assert(await call("GET", "k") === value);
      assertMatch(await call("SET", "k", `${value}!`), /^-ERR Protocol error: invalid bulk length/);

      const client = await cluster.connect(node);
      const sets = [..."abcd"].map((key) => ["SET", key, value.slice(VALUE_BYTES_MAX / 2)]);
      assertMatch(show((await client.pipeline([["MULTI"], ...sets, ["EXEC"]])).at(-1)!), /^-EXECABORT/);
      assertEquals(await call("EXISTS", ..."abcd"), "0");
      client.close();

      await call("SADD", "set", "a");
      assertMatch(await call("SRANDMEMBER", "set", -(2 ** 20) - 1), /^-ERR /);
      assertEquals([await call("SELECT", 3), (await call("SELECT", 4)).slice(0, 4)], ["OK", "-ERR"]);
      assertMatch(await call("EVAL", "return redis.call('SELECT', 4)", 0), /^-ERR DB index is out of range/);
    }
  });

  Deno.test(`the limit of connections: ${name}`, async () => {
    await using cluster = await start({ clientConnections: 2 });
    for (const node of cluster.nodes.keys()) {
      const replies = [];
      for (let i = 0; i < 3; i++) replies.push(await (await cluster.connect(node)).call("SET", "k", i));
      assertMatch(replies.join(), /^OK,OK,-ERR max number of clients/);
    }
  });

  Deno.test(`limits of Memcached's keys and items: ${name}`, async () => {
    await using cluster = await start({ dataStore: "memcached" });
    const node = cluster.nodes.length - 1;
    const client = await connectMemcached(cluster, node);
    const call = (text: string) => callMemcached(cluster, client, text);
    const store = (name: string, key: string, bytes: number) =>
      call(`${name} ${key} 0 0 ${bytes}\r\n${"x".repeat(bytes)}\r\n`);
    assertEquals(await store("set", "k".repeat(250), 1), ["STORED"]);
    assertMatch((await call(`get ${"k".repeat(251)}\r\n`)).join(), /^CLIENT_ERROR/);
    assertEquals(await store("set", "k", 1_000_000), ["STORED"]);
    assertMatch((await store("append", "k", 100_000)).join(), /^(NOT_STORED|SERVER_ERROR)/);
    assertEquals(await call("mg k s\r\n"), ["HD s1000000"]);
    assertEquals(await store("set", "k", 2 ** 20), ["SERVER_ERROR object too large for cache"]);
    assertEquals(await call("mg k s\r\n"), ["EN"]);
    client.connection.close();
  });
}
