/** Requests from other nodes: a node runs them on its own engine, or forwards them within its datacenter. */
import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { message, SimPeerLink } from "../support/sim_peer_link.ts";

const EXECUTE = 3;
const FORWARD = 4;
const incr = (key: string) => `*2\r\n$4\r\nINCR\r\n$${key.length}\r\n${key}\r\n`;
const own = { version: 2 };

/** Two datacenters with two racks of two nodes each. */
const locations = [...racks(2, 2), ...racks(2, 2, "dc2")];

Deno.test("a request to execute runs only on the node that receives it, whatever that node owns", async () => {
  await using cluster = await SimCluster.leaderless(locations);
  for (const node of locations.keys()) {
    using link = await SimPeerLink.open(cluster, node);
    for (let i = 0; i < 8; i++) {
      const key = `n${node}:${i}`;
      assertEquals(await link.send(message(i, EXECUTE, incr(key))), message(i, 5, ":1\r\n", own));
      assertEquals(
        await cluster.engines("GET", key),
        locations.map((_, other) => other === node ? "1" : "nil"),
        `${key} at node ${node}`,
      );
    }
  }
});

Deno.test("a request to forward runs once in each rack of the receiver's datacenter, and in no other datacenter", async () => {
  await using cluster = await SimCluster.leaderless(locations);
  for (const node of locations.keys()) {
    using link = await SimPeerLink.open(cluster, node);
    for (let i = 0; i < 8; i++) {
      const key = `n${node}:${i}`;
      assertEquals(
        await link.send(message(i, FORWARD, incr(key), { sameDatacenter: false })),
        message(i, 5, ":1\r\n", {
          ...own,
          sameDatacenter: false,
        }),
      );
      const values = await cluster.engines("GET", key);
      const counts = new Map<string, number>();
      locations.forEach(({ datacenter, rack }, other) => {
        const name = `${datacenter}/${rack}`;
        counts.set(name, (counts.get(name) ?? 0) + (values[other] === "nil" ? 0 : Number(values[other])));
      });
      const { datacenter } = locations[node]!;
      for (const [name, count] of counts) assertEquals(count, name.startsWith(datacenter) ? 1 : 0, `${key} in ${name}`);
    }
  }
});

Deno.test("a forwarded request with several keys is split by the tokens of the receiver's datacenter", async () => {
  await using cluster = await SimCluster.leaderless(locations);
  using link = await SimPeerLink.open(cluster, 5);
  const keys = Array.from({ length: 10 }, (_, i) => `k${i}`);
  const words = ["mset", ...keys.flatMap((key) => [key, "v"])];
  const payload = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
  assertEquals(await link.send(message(1, FORWARD, payload)), message(1, 5, "+OK\r\n", own));
  for (const node of [4, 7]) {
    assertEquals(await cluster.call(node, "MGET", ...keys), `[${keys.map(() => "v").join(" ")}]`);
  }
  assertEquals((await cluster.engines("DBSIZE")).slice(0, 4), ["0", "0", "0", "0"]);
});

Deno.test("a DC_ONE write reaches every rack of every datacenter", async () => {
  await using cluster = await SimCluster.leaderless([...racks(3), ...racks(2, 1, "dc2")]);
  for (let node = 0; node < 5; node++) {
    assertEquals(await cluster.call(node, "SET", `k${node}`, "v"), "OK");
    await cluster.clock.run(50);
    assertEquals(await cluster.engines("GET", `k${node}`), new Array(5).fill("v"));
  }
});

Deno.test("a node that listens on 0.0.0.0 recognises its own seed record", async () => {
  // By datacenter, rack and tokens, because it doesn't know its address.
  const everywhere = { kind: "tcp", host: "0.0.0.0", port: 8101 } as const;
  await using cluster = await SimCluster.leaderless(racks(1), { conf: { dynListen: everywhere } });
  const { node } = cluster.nodes[0]!.running;
  assertEquals([node.peers.list().length, node.topology.nodes.length], [0, 1]);
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
});
