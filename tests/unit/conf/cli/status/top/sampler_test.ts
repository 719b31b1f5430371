import { assertEquals, assertRejects } from "@std/assert";
import { AdminError } from "../../../../../../conf/cli/shared/admin_client.ts";
import { ClusterSampler } from "../../../../../../conf/cli/status/top/sampler.ts";
import { FakeStatsPort, info, peers, topology } from "../../../../../support/admin_bodies.ts";

/** The cluster in admin_bodies.ts; requests grow with the time. `more` adds or replaces responses. */
function setUp(more: Record<string, () => unknown> = {}, statsPort?: number) {
  let now = 1000;
  const bodies = new Map<string, () => unknown>(Object.entries({
    "10.0.1.1:22222/topology": () => topology,
    "10.0.1.1:22222/peers": () => peers.map((peer) => ({ ...peer, requests: now / 10, timeouts: now / 1000 })),
    "10.0.1.1:22222/info": () => info("rack1", "dc1", now),
    "10.0.2.1:22222/info": () => info("rack2", "dc1", now * 2, now / 10),
    ...more,
  }));
  const client = new FakeStatsPort({ kind: "tcp", host: "10.0.1.1", port: 22222 }, bodies);
  const sampler = new ClusterSampler(client, { statsPort, now: () => now });
  return { sampler, bodies, pass: (ms: number) => now += ms };
}

Deno.test("ClusterSampler.sample() reads the counters of reachable nodes, and returns rates from the second sample on", async () => {
  const { sampler, pass } = setUp();
  const first = await sampler.sample();
  assertEquals([first.source, first.version, first.note], ["10.0.1.1:22222", "0.1.0", undefined]);
  assertEquals(first.nodes.map(({ node, rates }) => [node.host, rates]), [
    ["10.0.1.1", undefined],
    ["10.0.1.2", undefined],
    ["10.0.2.1", undefined],
    ["10.1.1.1", undefined],
  ]);
  pass(2000);
  const second = await sampler.sample();
  assertEquals(second.nodes.map(({ rates }) => rates), [
    { readsPerSecond: 750, writesPerSecond: 250, errorsPerSecond: 0 },
    undefined,
    { readsPerSecond: 1500, writesPerSecond: 500, errorsPerSecond: 100 },
    undefined,
  ]);
  assertEquals(second.nodes.map(({ counters }) => counters === undefined), [false, true, false, true]);
  assertEquals(second.peers.map(({ requestsPerSecond, timeoutsPerSecond }) => [requestsPerSecond, timeoutsPerSecond]), [
    [100, 1],
    [100, 1],
    [100, 1],
  ]);
});

Deno.test("ClusterSampler.sample() derives the stats ports of other nodes from their peer ports, unless one is given", async () => {
  const moved = structuredClone(topology);
  moved.datacenters[0]!.racks[1]!.nodes[0]!.port = 8111;
  const responses = { "10.0.1.1:22222/topology": () => moved };
  const isReachable = async (port: number, statsPort?: number) => {
    const { sampler, bodies } = setUp(
      { ...responses, [`10.0.2.1:${port}/info`]: () => info("rack2", "dc1", 1) },
      statsPort,
    );
    if (port !== 22222) bodies.delete("10.0.2.1:22222/info");
    return (await sampler.sample()).nodes[2]!.counters !== undefined;
  };
  assertEquals([await isReachable(22232), await isReachable(22222), await isReachable(22222, 22222)], [
    true,
    false,
    true,
  ]);
});

Deno.test("ClusterSampler.sample() retries a stats port that timed out only after a while", async () => {
  let queries = 0;
  const { sampler, bodies, pass } = setUp();
  bodies.set("10.0.1.2:22222/info", () => {
    queries++;
    pass(1000);
  });
  for (let i = 0; i < 5; i++) {
    await sampler.sample();
    pass(2000);
  }
  assertEquals(queries, 1);
  bodies.delete("10.0.2.1:22222/info");
  await sampler.sample();
  bodies.set("10.0.2.1:22222/info", () => info("rack2", "dc1", 4));
  assertEquals(
    (await sampler.sample()).nodes[2]!.counters?.reads,
    3,
    "one that refused the connection is retried at once",
  );
  bodies.set("10.0.1.2:22222/info", () => info("rack1", "dc1", 1));
  pass(10_000);
  assertEquals((await sampler.sample()).nodes[1]!.counters?.reads, 0.75);
});

Deno.test("ClusterSampler.sample() queries a limited number of nodes", async () => {
  const large = structuredClone(topology);
  const [node] = large.datacenters[1]!.racks[0]!.nodes;
  large.datacenters[1]!.racks[0]!.nodes = Array.from(
    { length: 1000 },
    (_, i) => ({ ...node!, host: `10.1.${i >> 8}.${i & 255}` }),
  );
  let queries = 0;
  const responses = large.datacenters[1]!.racks[0]!.nodes.map(({ host }) =>
    [`${host}:22222/info`, () => (queries++, info("rack1", "dc2", 1))] as const
  );
  const { sampler } = setUp({ ...Object.fromEntries(responses), "10.0.1.1:22222/topology": () => large });
  const { nodes } = await sampler.sample();
  assertEquals([nodes.length, queries <= 256, queries > 200], [1003, true, true]);
});

Deno.test("ClusterSampler.sample() ignores the counters of another node", async () => {
  const { sampler } = setUp({ "10.0.2.1:22222/info": () => info("rack9", "dc1", 1) });
  assertEquals((await sampler.sample()).nodes[2]!.counters, undefined);
});

Deno.test("ClusterSampler.sample() returns only the queried node if that hides the others", async () => {
  const { sampler, bodies, pass } = setUp();
  bodies.delete("10.0.1.1:22222/peers");
  await sampler.sample();
  pass(1000);
  const { nodes, peers, note } = await sampler.sample();
  assertEquals([nodes.length, peers.length, note], [1, 0, "10.0.1.1:22222 is down"]);
  assertEquals([nodes[0]!.datacenter, nodes[0]!.node.self, nodes[0]!.rates?.readsPerSecond], ["dc1", true, 750]);
});

Deno.test("ClusterSampler.sample() fails if the queried node doesn't respond", async () => {
  const { sampler, bodies } = setUp();
  bodies.delete("10.0.1.1:22222/info");
  await assertRejects(() => sampler.sample(), AdminError, "10.0.1.1:22222 is down");
});

Deno.test("ClusterSampler.sample() shows the workers of a machine as one node", async () => {
  const divided = structuredClone(topology);
  const { nodes } = divided.datacenters[0]!.racks[1]!;
  const first = Object.assign(nodes[0]!, { worker: 1 });
  nodes.push({ ...first, port: first.port + 1, worker: 2, state: "DOWN" });
  const sample = await setUp({ "10.0.1.1:22222/topology": () => divided }).sampler.sample();
  const rows = sample.nodes.filter(({ node }) => node.host === first.host);
  assertEquals(rows.map(({ node, counters }) => [node.port, node.state, counters !== undefined]), [
    [first.port, "DOWN", true],
  ]);
});
