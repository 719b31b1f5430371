import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { clusterFiles, fileNameOf } from "../../../../conf/cluster/files.ts";
import { ClusterError, type ClusterRequest, planCluster } from "../../../../conf/cluster/plan.ts";
import { parseConf } from "../../../../conf/options/parse.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { buildTopology } from "../../../../core/ring/topology.ts";

const two = [{ name: "dc1", racks: 3, nodes: 2 }, { name: "dc2", racks: 2, nodes: 1 }];

/** Parses the files of a cluster. */
function confsOf(request: ClusterRequest) {
  return [...clusterFiles(planCluster(request))].map(({ name, text }) => {
    const { conf, notices } = parseConf(text, name);
    assertEquals(notices, []);
    return conf;
  });
}

function refused(request: Partial<ClusterRequest>, message: RegExp): void {
  assertMatch(assertThrows(() => planCluster({ datacenters: two, ...request }), ClusterError).message, message);
}

Deno.test("clusterFiles() returns a valid file per node, which lists all nodes", () => {
  const confs = confsOf({ datacenters: two, hosts: "10.0.{dc}.{n}" });
  assertEquals(confs.length, 8);
  const everyone = new Set(confs.map((conf) => JSON.stringify(conf.dynListen)));
  assertEquals(everyone.size, 8);
  for (const conf of confs) {
    const others = conf.dynSeeds.map(({ host, port }) => JSON.stringify({ kind: "tcp", host, port }));
    assertEquals(new Set([...others, JSON.stringify(conf.dynListen)]), everyone);
    assertEquals(others.length, 7);
  }
});

Deno.test("planCluster() numbers the racks of each datacenter and gives all racks the same tokens", () => {
  const nodes = planCluster({ datacenters: two, hosts: "10.0.{dc}.{n}" });
  assertEquals(nodes.map((node) => `${fileNameOf(node)} ${node.host} ${node.tokens}`), [
    "dc1-rack1-node1.yml 10.0.1.1 0",
    "dc1-rack1-node2.yml 10.0.1.2 2147483648",
    "dc1-rack2-node1.yml 10.0.1.3 0",
    "dc1-rack2-node2.yml 10.0.1.4 2147483648",
    "dc1-rack3-node1.yml 10.0.1.5 0",
    "dc1-rack3-node2.yml 10.0.1.6 2147483648",
    "dc2-rack1-node1.yml 10.0.2.7 0",
    "dc2-rack2-node1.yml 10.0.2.8 0",
  ]);
  const many = planCluster({ datacenters: [{ name: "a", racks: 10, nodes: 1 }] });
  assertEquals([many[0]!.rack, many[9]!.rack], ["rack01", "rack10"]);
});

Deno.test("planCluster() gives nodes with several tokens equal shares of the ring", () => {
  const confs = confsOf({ datacenters: [{ name: "dc1", racks: 1, nodes: 3 }], tokensPerNode: 8, hosts: "10.0.0.{n}" });
  const [conf] = confs;
  assertEquals(confs.map(({ tokens }) => tokens.length), [8, 8, 8]);
  const { rack, datacenter, tokens } = conf!;
  const self = { name: "self", host: "10.0.0.1", port: 8101, rack, datacenter, tokens };
  const topology = buildTopology(1, self, conf!.dynSeeds);
  const owned = [0, 0, 0];
  for (let i = 0; i < 2400; i++) owned[topology.replicaSetOf(Math.floor((i + 0.5) * 2 ** 32 / 2400)).local[0]!]!++;
  assertEquals(owned, [800, 800, 800]);
});

Deno.test("planCluster() gives different ports only to nodes on the same host", () => {
  const here = planCluster({ datacenters: [{ name: "dc1", racks: 3, nodes: 1 }] });
  assertEquals(here.map(({ values, peerPort }) => [values.listen, values.dyn_listen, peerPort, values.stats_listen]), [
    ["127.0.0.1:8102", "127.0.0.1:8101", 8101, "127.0.0.1:22222"],
    ["127.0.0.1:8112", "127.0.0.1:8111", 8111, "127.0.0.1:22232"],
    ["127.0.0.1:8122", "127.0.0.1:8121", 8121, "127.0.0.1:22242"],
  ]);
  const mixed = planCluster({ datacenters: [{ name: "dc1", racks: 3, nodes: 1 }], hosts: "a,b,a" });
  assertEquals(mixed.map(({ host, values }) => `${host} ${values.listen}`), [
    "a 0.0.0.0:8102",
    "b 0.0.0.0:8102",
    "a 0.0.0.0:8112",
  ]);
  const own = planCluster({
    datacenters: [{ name: "dc1", racks: 2, nodes: 1 }],
    settings: [{ key: "listen", value: "127.0.0.1:70{n}2" }],
  });
  assertEquals(own.map(({ values }) => values.listen), ["127.0.0.1:7012", "127.0.0.1:7022"]);
});

Deno.test("planCluster() listens on all interfaces if hosts are names", () => {
  const confs = confsOf({ datacenters: two, hosts: "node{n}.example.com" });
  for (const conf of confs) {
    assertEquals([conf.dynListen, conf.dynSeeds.length], [
      { kind: "tcp", host: "0.0.0.0", port: 8101 },
      7,
    ]);
  }
  const [six] = confsOf({ datacenters: [{ name: "dc1", racks: 2, nodes: 1 }], hosts: "fd00::{n}" });
  assertEquals([six!.listen, six!.dynSeeds[0]!.host], [{ kind: "tcp", host: "fd00::1", port: 8102 }, "fd00::2"]);
});

Deno.test("planCluster() applies settings to every node and fills their placeholders", () => {
  const confs = confsOf({
    datacenters: two,
    settings: [
      { key: "write_consistency", value: "dc_quorum" },
      { key: "servers", value: "embedded:/data/{datacenter}-{rack}-{node}.db" },
      { key: "hash_tag", value: "{}" },
      { key: "stats_listen", value: "{host}:9000" },
    ],
  });
  assertEquals(new Set(confs.map((conf) => conf.writeConsistency)), new Set([Consistency.Quorum]));
  assertEquals(new Set(confs.map((conf) => conf.hashTag)), new Set(["{}"]));
  const stores = confs.map(({ server }) => server.kind === "embedded" ? server.path : "");
  assertEquals([stores[0], stores[3], stores[7]], ["/data/dc1-1-1.db", "/data/dc1-2-2.db", "/data/dc2-2-1.db"]);
  assertEquals(confs[1]!.statsListen, { kind: "tcp", host: "127.0.0.1", port: 9010 });
});

Deno.test("planCluster() gives each node a data file, unless servers is set", () => {
  const serversOf = (settings?: ClusterRequest["settings"]) =>
    planCluster({ datacenters: [{ name: "dc1", racks: 2, nodes: 1 }], settings }).map(({ values }) => values.servers);
  assertEquals(serversOf(), ["embedded:dc1-rack1-node1.db", "embedded:dc1-rack2-node1.db"]);
  assertEquals(serversOf([{ key: "servers", value: "embedded" }]), ["embedded", "embedded"]);
});

Deno.test("planCluster() reads a setting in brackets as a list, if the option has one", () => {
  const key = "hash_tag_prefixes";
  const settings = [{ key, value: '["rq:", jobs]' }, { key: "hash_tag", value: "[]" }];
  const [conf] = confsOf({ datacenters: two, settings });
  assertEquals([conf!.hashTagPrefixes, conf!.hashTag], [["rq:", "jobs"], "[]"]);
  for (const value of ["[rq:]", "[[a]]", '["a]']) refused({ settings: [{ key, value }] }, /expected a list such as/);
});

Deno.test("planCluster() rejects invalid settings with one line", () => {
  const set = (key: string, value: string) => ({ settings: [{ key, value }] });
  refused(set("lisen", "a:1"), /^--set: lisen: unknown option; did you mean listen\?$/);
  refused(set("stats_interval", "512"), /^--set: stats_interval: no effect: /);
  refused(set("tokens", "5"), /^--set: tokens: can't be set, it follows from --generate-cluster/);
  refused(set("timeout", "5x"), /^--set: timeout: expected an integer from 1 to 2147483647, in ms or .*, got "5x"$/);
  refused(
    set("servers", "embedded:/a{x}.db"),
    /^--set: servers: expected the placeholders \{n\}, .*\{host\}, got "\{x\}"$/,
  );
  refused(set("servers", "127.0.0.1:6379:1"), /would be shared by several nodes; expected a different one for each/);
  refused({ ...set("servers", "far:6379:1"), hosts: "10.0.0.{n}" }, /would be shared by several nodes/);
  refused(
    set("dyn_listen", "127.0.0.1:8102"),
    /^dyn_listen: port 8102 on 127\.0\.0\.1 is already used by listen; expected another port$/,
  );
  refused(set("listen", "127.0.0.1:65500"), /^listen: no port left on 127\.0\.0\.1/);
  refused({ hosts: "a,b" }, /^--hosts: expected a pattern such as .*, got "a,b" \(2 hosts for 8 nodes\)$/);
  refused({ tokensPerNode: 2049 }, /^--tokens-per-node: expected at most 2048 for 8 nodes, got 2049$/);
  // The same Redis address means another server on another host.
  assert(planCluster({ datacenters: two, hosts: "10.0.0.{n}", ...set("servers", "127.0.0.1:6379:1") }).length === 8);
});
