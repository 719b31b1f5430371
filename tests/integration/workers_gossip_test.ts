/** Machines with workers in a cluster with gossip, whose seeds don't list the workers. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { TopologyBody } from "../../core/reports/admin_bodies.ts";
import { Machine, type Options } from "../support/cluster/machine.ts";
import { freePorts, until } from "../support/program.ts";

const ignore = Deno.build.os !== "linux";
const WAIT_MS = 20_000;

async function topologyAt(machine: Machine): Promise<TopologyBody> {
  return JSON.parse((await machine.fetch("/topology")).body);
}
/** Waits until the ring has these numbers of workers, by rack, and all have their keys. */
function untilRing(machine: Machine, expected: Readonly<Record<string, number>>): Promise<unknown> {
  return until(`the ring is ${JSON.stringify(expected)}`, async () => {
    const { datacenters, notices, placements } = await topologyAt(machine);
    const owners = datacenters[0]!.racks.flatMap(({ name, nodes }) =>
      nodes.filter(({ tokens }) => tokens.length > 0).map((node) => ({ ...node, rack: name }))
    );
    const counts = [...Map.groupBy(owners, ({ rack }) => rack)].map(([rack, nodes]) => [rack, nodes.length]);
    return JSON.stringify(counts) === JSON.stringify(Object.entries(expected)) &&
      owners.every(({ state, replicas }) => state === "NORMAL" && typeof replicas?.keys_copied !== "number") &&
      !notices.some(({ about }) => about === "ring") && (placements ?? []).every(({ primary }) => primary !== null);
  }, WAIT_MS);
}

Deno.test("with gossip, machines with workers join, are replaced and leave", { ignore }, async (test) => {
  await using a = new Machine();
  await using b = new Machine();
  await using c = new Machine();
  const ports = { a: freePorts(2), b: freePorts(3), c: freePorts(1) };
  const optionsOf = (rack: keyof typeof ports, workers: number): Options => ({
    ...{ workers, rack, tokens: 0, dyn_listen: `127.0.0.1:${ports[rack]}` },
    ...{ enable_gossip: true, gos_interval: 300, read_consistency: "dc_quorum", write_consistency: "dc_quorum" },
    ...rack !== "a" && { dyn_seeds: `127.0.0.1:${ports.a}:a:localdc:0` },
  });
  await a.startWith(optionsOf("a", 2));
  using client = await a.connect();
  const keys: string[] = [];
  const write = async () => {
    const added = Array.from({ length: 200 }, (_, i) => `key${keys.length + i}`);
    await until("the keys are written", async () => {
      const replies = await client.pipeline(added.map((key) => ["SET", key, key]));
      return replies.every(({ text }) => text === "OK");
    });
    keys.push(...added);
  };
  /** Its own workers have each key once. */
  const assertHasAll = async (machine: Machine, rack: string) => {
    await until(`${rack} has ${keys.length} keys`, async () => {
      const { nodes } = (await topologyAt(machine)).datacenters[0]!.racks.find(({ name }) => name === rack)!;
      return nodes.reduce((sum, node) => sum + (node.keys ?? 0), 0) === keys.length;
    }, WAIT_MS);
    using reader = await machine.connect();
    assertEquals((await reader.call("MGET", ...keys)).items?.map(({ text }) => text), keys);
  };
  await write();

  await test.step("new racks learn the workers, and get the keys", async () => {
    await b.startWith(optionsOf("b", 2));
    await untilRing(a, { a: 2, b: 2 });
    await c.startWith(optionsOf("c", 1));
    await untilRing(c, { a: 2, b: 2, c: 1 });
    const [learned] = (await topologyAt(c)).datacenters[0]!.racks;
    assertEquals(learned!.nodes.map(({ worker, tokens }) => [worker, tokens]).sort(), [[1, ["0"]], [2, [
      "2147483648",
    ]]]);
    await write();
    await assertHasAll(b, "b");
    await assertHasAll(c, "c");
  });

  await test.step("a node that would take a part of a worker's range doesn't start", async () => {
    await using other = new Machine();
    const options = { ...optionsOf("c", 1), rack: "b", tokens: 2 ** 30, dyn_listen: `127.0.0.1:${freePorts(1)}` };
    const { code, stderr } = await other.runWith(options);
    assertEquals(code, 1);
    assertStringIncludes(stderr, "expects other workers in b");
    await untilRing(a, { a: 2, b: 2, c: 1 });
  });

  await test.step("an empty machine with more workers takes the place of one that is down", async () => {
    await b.stop();
    const isDown = (port: number) => new RegExp(`worker 1: node 127.0.0.1:${port} .* is down`).test(a.log);
    await until("b is down", () => isDown(ports.b) && isDown(ports.b + 1), WAIT_MS);
    await write();
    await b.startWith(optionsOf("b", 3));
    await untilRing(a, { a: 2, b: 3, c: 1 });
    await assertHasAll(b, "b");
  });

  await test.step("a machine leaves with all its workers", async () => {
    assertEquals((await a.fetch(`/ring/remove/127.0.0.1:${ports.b}`)).status, 200);
    await untilRing(a, { a: 2, c: 1 });
    await b.stop();
    await write();
    await assertHasAll(a, "a");
    await assertHasAll(c, "c");
  });
});
