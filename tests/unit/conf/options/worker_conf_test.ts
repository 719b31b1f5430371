import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { clusterFiles } from "../../../../conf/cluster/files.ts";
import { ClusterError, planCluster } from "../../../../conf/cluster/plan.ts";
import { ConfError } from "../../../../conf/options/conf_error.ts";
import { parseSeed } from "../../../../conf/options/own_node.ts";
import { parseConf } from "../../../../conf/options/parse.ts";
import type { Conf } from "../../../../conf/options/schema.ts";
import { canSharePorts, type SeedAddress, seedAddress } from "../../../../conf/options/value_types.ts";
import { workerConf } from "../../../../conf/options/worker_conf.ts";

const ignore = !canSharePorts;
const other = "10.0.0.2:8201-8202:other:localdc:0";

function confOf(options: Readonly<Record<string, string | number | boolean>>): Conf {
  const all = { listen: "10.0.0.1:8102", dyn_listen: "10.0.0.1:8201", servers: "embedded", tokens: 0, ...options };
  const lines = Object.entries(all).map(([key, value]) => `  ${key}: ${value}\n`);
  return parseConf(`p:\n${lines.join("")}`, "test.yml").conf;
}

Deno.test("workerConf() gives a worker its tokens, ports, server and share of the limits", { ignore }, () => {
  const machine = confOf({ workers: 2, dyn_seeds: other, servers: "[a:1, b:1]", max_held_writes: 11 });
  const { tokens, dynListen, dynSeeds, server, redisClusterPortOffset, maxHeldWrites } = workerConf(machine, 2);
  assertEquals([tokens, dynListen], [[2 ** 31], { kind: "tcp", host: "10.0.0.1", port: 8202 }]);
  assertEquals([server.name, redisClusterPortOffset, maxHeldWrites], ["b:1", 10_001, 6]);
  assertEquals(dynSeeds.map(seedAddress.format), [
    "10.0.0.2:8201:other:localdc:0",
    "10.0.0.2:8202:other:localdc:2147483648",
  ]);
});

Deno.test("workerConf() derives the workers of the seeds for a node without workers", () => {
  const machine = confOf({ dyn_seeds: other });
  assertEquals(machine.dynSeeds.map(seedAddress.format), [other]);
  assertEquals(workerConf(machine, 1).dynSeeds.map(({ port }) => port), [8201, 8202]);
});

Deno.test("workerConf() takes worker_tokens, and leaves the tokens of its rack to gossip", { ignore }, () => {
  const seeds = `[${other}, 10.0.0.3:8201:localrack:localdc:9]`;
  const machine = confOf({ workers: 2, enable_gossip: true, worker_tokens: '[0, "5,7"]', dyn_seeds: seeds });
  const { tokens, dynSeeds } = workerConf(machine, 2);
  assertEquals([tokens, dynSeeds.map(({ tokens }) => tokens)], [[5, 7], [[0], [2 ** 31], []]]);
});

Deno.test("workers: auto is the number of cores", { ignore }, () => {
  assertEquals(confOf({ workers: "auto" }).workers, Math.min(navigator.hardwareConcurrency, 128));
});

Deno.test("parseConf() refuses what doesn't work with workers", { ignore }, () => {
  const cases = [
    [{ dyn_seed_provider: "dns_provider" }, "workers: requires enable_gossip for a dyn_seed_provider"],
    [{ enable_gossip: true, dyn_listen: "10.0.0.1:8101" }, "needs the ports 8101-8102"],
    [{ workers: 1, dyn_seeds: other, dyn_seed_provider: "dns_provider" }, "dyn_seeds: a node with workers requires"],
    [{ listen: "/run/d.sock" }, "workers: requires a TCP port for clients"],
    [{ hash: "crc32" }, "workers: requires a hash that uses the whole ring"],
    [{ worker_tokens: "[0, 5]" }, "worker_tokens: requires enable_gossip"],
    [{ enable_gossip: true, worker_tokens: "[0]" }, "expected one entry for each worker, 2 in all, got 1"],
    [{ enable_gossip: true, worker_tokens: "[5, 0]" }, "expected the value of tokens as the first entry, got 5"],
    [{ enable_gossip: true, worker_tokens: '[0, "5,0"]' }, "expected each token once, got 0 twice"],
    [{ servers: "a:1" }, "servers: expected 2 entries, one for each worker, got 1"],
    [{ servers: "[a:1, a:1]" }, "servers: expected a server of its own for each worker, got a:1"],
    [{ servers: "[a:1, embedded]" }, "servers: expected one entry, got 2"],
    [{ redis_cluster: true, redis_cluster_port_offset: 0 }, "but redis_cluster_port_offset is 0"],
    [
      { dyn_seeds: other, dyn_listen: "10.0.0.1:8101" },
      "needs the ports 8101-8102, but 8102 is used by another option",
    ],
    [{ dyn_seeds: other, dyn_listen: "10.0.0.1:65535" }, "but 65536 is not a valid port; change dyn_listen"],
    [{ dyn_seeds: "10.0.0.1:8201:localrack:localdc:0" }, "expected ports 8201-8202 in this node's own line"],
    [{ dyn_seeds: "10.0.0.2:8201:localrack:localdc:4294967295" }, "requires a token for each worker"],
    [{ dyn_seeds: "10.0.0.2:8202-8201:other:localdc:0" }, "a range has 1 to 128 ports"],
  ] as const;
  for (const [options, problem] of cases) assertThrows(() => confOf({ workers: 2, ...options }), ConfError, problem);
  assertStringIncludes((parseSeed(other) as SyntaxError).message, "workers need enable_gossip");
  assertEquals(seedAddress.format(parseSeed(other, true) as SeedAddress), "10.0.0.2:8201:other:localdc:0");
});

Deno.test("a generated cluster has the ports of all workers in dyn_seeds", { ignore }, () => {
  const plan = (value: string) =>
    planCluster({ datacenters: [{ name: "dc", racks: 2, nodes: 1 }], settings: [{ key: "workers", value }] });
  const [first] = clusterFiles(plan("4"));
  assertStringIncludes(first!.text, "- 127.0.0.1:8211-8214:rack2:dc:0\n");
  assertThrows(() => plan("11"), ClusterError, "expected at most 10 for nodes on the same host");
  assertThrows(() => plan("auto"), ClusterError, "expected a number");
});
