/** Requests that Memcached reads differently since 1.6.40 (sim_memcached_server.ts). */
import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../../support/sim_memcached.ts";

async function start(replication: "ordered" | "leaderless") {
  const conf = { dataStore: "memcached", replication } as const;
  const cluster = await SimCluster.start(racks(3), { conf, hasMemcached: true });
  await cluster.ready();
  const client = await connectMemcached(cluster, 0);
  return {
    call: (requests: string) => callMemcached(cluster, client, requests),
    async assertValue(key: string, value: string | undefined) {
      await cluster.clock.run(500);
      assertEquals(cluster.memcached.map((server) => server.get(key)), [value, value, value]);
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

for (const replication of ["ordered", "leaderless"] as const) {
  Deno.test(`${replication}: a line that starts with spaces gets its own reply`, async () => {
    await using cluster = await start(replication);
    const replies = await cluster.call("  set a 0 60 1 noreply\r\nx\r\n ms Yg== 1 q b\r\ny\r\n get a b\r\n");
    assertEquals(replies, ["VALUE a 0 1", "x", "VALUE b 0 1", "y", "END"]);
    await cluster.assertValue("a", "x");
  });

  Deno.test(`${replication}: deleting the key "noreply" gets its own reply`, async () => {
    await using cluster = await start(replication);
    const deletions = ["delete noreply", "delete noreply 0", "delete noreply noreply"];
    const replies = await cluster.call(deletions.map((line) => `set noreply 0 0 1\r\nx\r\n${line}\r\n`).join(""));
    assertEquals(replies, ["STORED", "DELETED", "STORED", "DELETED", "STORED"]);
    await cluster.assertValue("noreply", undefined);
  });
}

Deno.test("the flag N doesn't create a binary key again on the other replicas", async () => {
  await using cluster = await start("ordered");
  const key = btoa("a b");
  assertEquals(await cluster.call(`ms ${key} 1 b\r\n7\r\nma ${key} b N0\r\nmg ${key} b N0\r\n`), ["HD", "HD", "HD"]);
  await cluster.assertValue("a b", "8");
});
