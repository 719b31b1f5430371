import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import {
  describeCluster,
  describeTopology,
  dynoTokenMap,
  seedsList,
  showSeeds,
} from "../../../../core/admin/cluster.ts";
import { buildTopology, type Topology } from "../../../../core/ring/topology.ts";
import { parseSeedList } from "../../../../gossip/seeds/seed_list.ts";
import sample from "../../../fixtures/c_cluster_describe.json" with { type: "text" };
import { ringView } from "../../../support/ring_view.ts";
import { parseSeed } from "../../../support/seed_records.ts";

Deno.test("describeCluster() returns what C Dynomite returns, plus the state of each node", () => {
  const view = ringView(
    [
      "127.0.0.1:17021:rack1:dc1:0",
      "127.0.0.3:17041:rack3:dc1:0",
      "127.0.0.4:17051:rack1:dc2:0",
      "127.0.0.2:17031:rack2:dc1:0",
    ],
    { "127.0.0.3": "DOWN" },
  );
  const text = JSON.stringify(describeCluster(view));
  const states = [...text.matchAll(/,"state":"(\w+)"\}/g)].map(([, state]) => state);
  assertEquals(states, ["NORMAL", "NORMAL", "DOWN", "NORMAL"]);
  assertEquals(text.replaceAll(/,"state":"\w+"/g, ""), JSON.stringify(JSON.parse(sample)));
});

Deno.test("describeTopology() has tokens as strings, and ownership in percent of the rack", () => {
  const view = ringView(
    [
      "10.0.0.1:8101:rack1:dc1:1073741824",
      "10.0.0.2:8101:rack1:dc1:4294967295,2147483648",
      "10.0.1.1:8102:rack2:dc1:5",
    ],
    { "10.0.0.2": "STANDBY" },
  );
  const node = (
    host: string,
    port: number,
    tokens: string[],
    ownership_percent: number,
    state: string,
    self: boolean,
  ) => ({
    name: host,
    host,
    port,
    tokens,
    ownership_percent,
    state,
    problem: null,
    missed_writes: 0,
    keys: null,
    requests_per_second: null,
    errors_per_second: null,
    latency_99th: null,
    replicas: null,
    self,
  });
  assertEquals(describeTopology(view, "murmur", undefined), {
    version: 7,
    hash: "murmur",
    hash_tag: null,
    datacenters: [{
      name: "dc1",
      racks: [
        {
          name: "rack1",
          nodes: [
            node("10.0.0.1", 8101, ["1073741824"], 25, "NORMAL", true),
            node("10.0.0.2", 8101, ["4294967295", "2147483648"], 75, "STANDBY", false),
          ],
        },
        { name: "rack2", nodes: [node("10.0.1.1", 8102, ["5"], 100, "NORMAL", false)] },
      ],
    }],
    placements: null,
    client_problems: [],
    notices: [],
  });
});

/** No other node has reported its address. */
const onlyOwn: Parameters<typeof dynoTokenMap>[1] = ({ index, host }, usesTls) =>
  index === 0 && !usesTls ? { host, port: 8102 } : undefined;

Deno.test("dynoTokenMap() names the address that each node has reported, with and without TLS", () => {
  const { topology } = ringView(["10.0.0.1:8101:r1:dc1:0", "10.0.0.2:8101:r2:dc1:0"]);
  const map = dynoTokenMap(
    topology,
    ({ index }, usesTls) => ({ host: `public${index}`, port: (usesTls ? 7000 : 6000) + index }),
    undefined,
  );
  assertEquals(map.map(({ hostname, port, secure_port }) => [hostname, port, secure_port]), [
    ["public0", "6000", "7000"],
    ["public1", "6001", "7001"],
  ]);
});

Deno.test("dynoTokenMap() has the fields that Dyno clients read, all of them strings", () => {
  const { topology } = ringView(["10.0.0.1:8101:r1:dc1:0", "10.0.0.2:8101:r2:dc1:0", "10.1.0.1:8101:r1:dc2:0"]);
  const entry = (host: string, rack: string, dc: string) => ({
    token: "0",
    hostname: host,
    ip: host,
    zone: rack,
    rack,
    dc,
    port: "8102",
    secure_port: "8102",
    hashtag: "{}",
  });
  assertEquals(dynoTokenMap(topology, onlyOwn, "{}"), [
    entry("10.0.0.1", "r1", "dc1"),
    entry("10.0.0.2", "r2", "dc1"),
    entry("10.1.0.1", "r1", "dc2"),
  ]);
  assertEquals(dynoTokenMap(topology, onlyOwn, undefined)[0]!.hashtag, "");
});

/** How a Dyno client finds the node for a token: the first entry at or after it, or the lowest. */
function hostFor(map: ReturnType<typeof dynoTokenMap>, dc: string, zone: string, token: number): string {
  const own = map.filter((entry) => entry.dc === dc && entry.zone === zone);
  const sorted = own.sort((a, b) => Number(a.token) - Number(b.token));
  return (sorted.find((entry) => Number(entry.token) >= token) ?? sorted[0]!).hostname;
}

/** One or two datacenters; racks with different tokens; several tokens per node. */
const topologies: fc.Arbitrary<Topology> = fc
  .array(fc.tuple(fc.integer({ min: 0, max: 5 }), fc.array(fc.nat({ max: 40 }), { minLength: 1, maxLength: 3 })), {
    minLength: 1,
    maxLength: 9,
  })
  .map((places) => {
    const taken = new Set<string>();
    const nodes = places.map(([place, wanted], index) => {
      const tokens = [...new Set(wanted)].filter((token) => !taken.has(`${place}/${token}`));
      for (const token of tokens) taken.add(`${place}/${token}`);
      const [rack, datacenter] = [`rack${place % 3}`, `dc${Math.floor(place / 3)}`];
      return { name: `n${index}`, host: `n${index}`, port: 1, rack, datacenter, tokens };
    });
    const [self, ...others] = nodes;
    return buildTopology(1, self!, others);
  });

Deno.test("dynoTokenMap() lists each token of a datacenter equally often, and leads clients to the owner of each key", async () => {
  await fc.assert(fc.property(topologies, (topology) => {
    const map = dynoTokenMap(topology, onlyOwn, undefined);
    for (const { name, racks } of topology.datacenters) {
      const counts = new Map<string, number>();
      for (const { dc, token } of map) if (dc === name) counts.set(token, (counts.get(token) ?? 0) + 1);
      assert(new Set(counts.values()).size <= 1, "the client would throw");
      for (const rack of racks) {
        for (let token = 0; token < 42 && rack.ring.size > 0; token++) {
          assertEquals(hostFor(map, name, rack.name, token), topology.nodes[rack.ring.owner(token)]!.host);
        }
      }
    }
  }));
});

Deno.test("seedsList() has this node and all others in the format of a seeds provider", () => {
  const records = ["10.0.0.1:8101:r1:dc1:0", "10.0.0.2:8101:r2:dc1:5,9", "seeds.example:8101:r1:dc2:0"];
  const { topology } = ringView(records);
  assertEquals(seedsList(topology), records.join("|"));
  const read = parseSeedList(seedsList(topology), parseSeed);
  assertEquals(read.map(({ host, tokens }) => [host, ...tokens]), [
    ["10.0.0.1", 0],
    ["10.0.0.2", 5, 9],
    ["seeds.example", 0],
  ]);
});

Deno.test("showSeeds() fails if this node has no address that others can connect to", async () => {
  const answer = (host: string) => showSeeds(ringView([`${host}:8101:r1:dc1:0`, "10.0.0.2:8101:r2:dc1:0"]).topology);
  assertEquals([answer("0.0.0.0").status, answer("10.0.0.1").status], [409, 200]);
  assertEquals(await answer("10.0.0.1").text(), "10.0.0.1:8101:r1:dc1:0|10.0.0.2:8101:r2:dc1:0");
});
