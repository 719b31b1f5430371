import { assertEquals } from "@std/assert";
import { buildTopology } from "../../../../core/ring/topology.ts";
import { describeWorkers, type Machine, workersOf } from "../../../../core/ring/worker_tokens.ts";

function machine(host: string, rack: string, tokens: number[], workers?: number): Machine {
  return { name: host, host, port: 8201, rack, datacenter: "dc", tokens, workers };
}

Deno.test("workersOf() cuts each range of a machine into equal parts, also across token 0", () => {
  const machines = [
    machine("a", "r", [100, 1000], 3),
    machine("b", "r", [400, 2 ** 32 - 200]),
    machine("c", "s", [700]),
  ];
  assertEquals(workersOf(machines[0]!, machines).map(({ port, tokens }) => [port, tokens]), [
    [8201, [100, 1000]],
    [8202, [0, 800]],
    [8203, [2 ** 32 - 100, 600]],
  ]);
});

Deno.test("workersOf() leaves every key on its machine", () => {
  const machines = [machine("a", "r", [5, 3e9], 7), machine("b", "r", [6, 1e9], 4), machine("c", "r", [2e9])];
  const nodes = machines.flatMap((one) => workersOf(one, machines));
  const hostsIn = ([self, ...seeds]: readonly Machine[]) => {
    const topology = buildTopology(1, self!, seeds);
    const edges = nodes.flatMap(({ tokens }) => tokens).flatMap((token) => [token, token + 1]);
    return edges.map((token) => topology.nodes[topology.replicaSetOf(token).nearest[0]!]!.host);
  };
  assertEquals(nodes.length, 12);
  assertEquals(hostsIn(nodes), hostsIn(machines));
});

Deno.test("describeWorkers() doesn't depend on addresses and order, and is undefined without workers", () => {
  const [a, b] = [machine("a", "r", [9, 5], 2), machine("b", "s", [0], 4)];
  assertEquals(
    describeWorkers([b, machine("c", "r", [1]), a]),
    "2 workers for 8 tokens at r:dc:5, 4 workers for 4294967296 tokens at s:dc:0",
  );
  assertEquals(describeWorkers([{ ...a, host: "other" }, b]), describeWorkers([b, a]));
  assertEquals(describeWorkers([machine("c", "t", [0], 1)]), undefined);
});
