/** `verify`, big keys and hot keys in a Memcached cluster. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { encodeLatin1 } from "../../core/lib/bytes.ts";
import type { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import { findKeyCodec } from "../../core/verify/cluster_copies.ts";
import { MemcachedProtocol } from "../../protocols/memcached/mod.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const BINARY_KEY = "a b\r\n\xff";
/** The longest keys make the longest requests. */
const KEYS = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(250, "k"));

/** The last rack is node 4 alone. */
async function start() {
  const conf = { dataStore: "memcached", replication: "ordered", hotkeysSampleEvery: 1 } as const;
  const cluster = await SimCluster.start([...racks(2, 2), racks(3)[2]!], { conf, delayMs: 1, splitsOnceIn: 0 });
  await cluster.ready();
  const call = async (requests: string) => {
    const client = await connectMemcached(cluster, 0);
    const replies = await callMemcached(cluster, client, requests);
    client.connection.close();
    return replies;
  };
  await call(KEYS.map((key) => `ms ${key} 2 F7 T3600\r\nok\r\n`).join("") + `ms ${btoa(BINARY_KEY)} 2 b\r\nok\r\n`);
  await cluster.clock.run(100);
  return { cluster, call, nodes: cluster.nodes.map(({ running }) => running!.node) };
}

Deno.test("verify finds and repairs items that differ in value, flags, expiry or existence", async () => {
  const { cluster, call, nodes } = await start();
  await using _ = cluster;
  const verify = async (repairs: boolean) => {
    const { verifier } = nodes[0]!;
    assertEquals(verifier.start({ repairs, keysPerSecond: 100_000 }), undefined);
    await cluster.clock.until(() => verifier.report!.state !== "running");
    const { state, missingNodes, comparedKeys, differentKeys, repairedKeys } = verifier.report!;
    assertEquals([state, [...missingNodes]], ["finished", []]);
    return [comparedKeys, differentKeys, repairedKeys];
  };
  assertEquals(await verify(false), [301, 0, 0]);

  /** Changes a key at one of its followers. */
  const damage = (name: string, change: (items: EmbeddedDataStore["engine"]["items"], key: Uint8Array) => void) => {
    const key = encodeLatin1(name);
    const { id } = nodes[0]!.logs.routing.replicaSetOf(key, 0);
    const log = nodes[0]!.coordinator.cluster.logs[id];
    const follower = nodes.find(({ logs }) =>
      logs.status.replicas.some(({ replicaSet, isPrimary }) => replicaSet.id === log && !isPrimary)
    )!;
    const { items } = (follower.dataStore as EmbeddedDataStore).engine;
    items.load(key);
    change(items, key);
  };
  damage(KEYS[0]!, (items) => items.overwrite(encodeLatin1("no")));
  damage(KEYS[1]!, (items, key) => items.store(key, items.value, 8, items.expiresAt, 0));
  damage(KEYS[2]!, (items) => items.expireAt(0));
  damage(BINARY_KEY, (items) => items.remove(items.id));
  damage("extra", (items, key) => items.store(key, encodeLatin1("no"), 0, 0, 0));
  assertEquals(await verify(false), [302, 5, 0]);
  assertEquals(await verify(true), [302, 5, 5]);
  assertEquals(await verify(false), [301, 0, 0]);
  assertEquals(await call(`mg ${KEYS[0]} v f h\r\nmg extra\r\n`), ["VA 2 f7 h0", "ok", "EN"]);

  // The automatic repair needs no operator.
  damage(KEYS[3]!, (items) => items.overwrite(encodeLatin1("no")));
  damage(KEYS[4]!, (items) => items.remove(items.id));
  damage("extra", (items, key) => items.store(key, encodeLatin1("no"), 0, 0, 0));
  nodes[4]!.autoRepair.request("a test");
  await cluster.clock.until(() => nodes.every(({ autoRepair }) => !autoRepair.isPending), 200_000);
  assertEquals(await verify(false), [301, 0, 0]);
});

Deno.test("the largest and the hottest items are found, and clients can't inspect", async () => {
  const { cluster, call, nodes: [node] } = await start();
  await using _ = cluster;
  await call(`ms large 50000\r\n${"x".repeat(50_000)}\r\n${"get hot\r\n".repeat(50)}`);
  assertEquals(node!.metrics.hotKeys.list().keys[0]!.key, "hot");
  assertEquals(node!.bigKeys.start(), undefined);
  await cluster.clock.until(() => node!.bigKeys.report.state !== "running");
  const { problem, scanned_keys, keys: [largest] } = node!.bigKeys.report;
  assertEquals([problem, scanned_keys, largest!.key], [null, 302, "large"]);
  assert(largest!.bytes > 50_000);
  assertEquals(await call("dynomite.inspect count\r\ndynomite.rewrite YQ==\r\n"), ["ERROR", "ERROR"]);
});

Deno.test("findKeyCodec() says why items can't be listed", () => {
  const protocol = new MemcachedProtocol();
  assertMatch(String(findKeyCodec(protocol, {}, true)), /works only with the embedded engine/);
  assertMatch(String(findKeyCodec(protocol, { keyCount: () => 0 }, false)), /needs ordered replication/);
});

Deno.test("dynomite.keys lists the items of all nodes, and both commands refuse bad arguments", async () => {
  const { cluster, call } = await start();
  await using _ = cluster;
  const found = new Set<string>();
  let cursor = "0";
  do {
    const [next, ...keys] = (await call(`dynomite.keys ${cursor}\r\n`))[1]!.split(" ");
    for (const key of keys) found.add(atob(key));
    cursor = next!;
  } while (cursor !== "0");
  assertEquals(found, new Set([...KEYS, BINARY_KEY]));
  assertEquals(await call(`dynomite.item ${btoa(BINARY_KEY)}\r\n`), ["VA 2 0 0 1", "ok"]);
  const wrong = ["keys", "keys -1", "keys 1 2", "item", "item YQ", `item ${btoa("k".repeat(251))}`, "item YQ== b"];
  const replies = await call(wrong.map((words) => `dynomite.${words}\r\n`).join(""));
  assertEquals(replies, wrong.map(() => "CLIENT_ERROR bad command line format"));
  assertMatch((await call("dynomite.keys 9999999999999999\r\n"))[0]!, /^VA /);
});
