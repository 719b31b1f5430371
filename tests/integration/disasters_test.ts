/** What docs/operate/disasters.md says, with real nodes. */
import { assertEquals, assertNotEquals, assertStringIncludes } from "@std/assert";
import type { TopologyBody } from "../../core/reports/admin_bodies.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { OperatedCluster } from "../support/cluster/operated.ts";
import { runProgram, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";

const PLACES = [["rack1", "0"], ["rack1", "2147483648"], ["rack2", "0"], ["rack3", "0"]] as const;
const KEYS = Array.from({ length: 200 }, (_, i) => `k${i * 7919}`);

async function topologyOf(node: Machine): Promise<TopologyBody> {
  return JSON.parse((await node.fetch("/topology")).body);
}
/** Waits until all running nodes are ready and have the same id of their cluster, and returns it. */
async function settled(cluster: OperatedCluster): Promise<string> {
  const nodes = [...cluster.started];
  const idOf = async (node: Machine) =>
    (await node.fetch("/readyz")).status === 200 ? (await topologyOf(node)).cluster_id : undefined;
  let ids: (string | undefined)[] = [];
  await until("all nodes are ready", async () => {
    ids = await Promise.all(nodes.map(idOf));
    return ids.every((id) => id !== undefined && id === ids[0]);
  }, 60_000);
  return ids[0]!;
}
/** Increments all keys, and checks the results. */
async function count(cluster: OperatedCluster, expected: number): Promise<void> {
  using client = await RespClient.connect(cluster.first.port);
  const replies = await client.pipeline(KEYS.map((key) => ["INCR", key]));
  assertEquals(new Set(replies.map(({ text }) => text)), new Set([`${expected}`]));
}

Deno.test("a cluster moves to new addresses with its disks, and a clone of them is another cluster", async () => {
  await using original = new OperatedCluster({ seeds: "static" });
  const addresses = await original.begin(...PLACES);
  await count(original, 1);
  const id = await settled(original);
  const dataIds = await Promise.all(original.nodes.map(async (node) => (await topologyOf(node)).data_id));
  await Promise.all(addresses.map((address) => original.stop(address)));
  const disks = PLACES.map((place, i) => [...place, original.fileOf(addresses[i]!)] as const);

  await using moved = new OperatedCluster({ seeds: "gossip" });
  await moved.begin(...disks);
  assertEquals(await settled(moved), id);
  await count(moved, 2);

  await using clone = new OperatedCluster({ seeds: "static", lines: [`adopt_data: ${JSON.stringify(dataIds)}`] });
  await clone.begin(...disks);
  assertNotEquals(await settled(clone), id);
  await count(clone, 2);
  await count(moved, 3);
});

Deno.test("the survivor of a lost majority continues when the loss is accepted", async () => {
  await using cluster = new OperatedCluster({ seeds: "file" });
  const [, ...lost] = await cluster.begin(["rack1", "0"], ["rack2", "0"], ["rack3", "0"]);
  await count(cluster, 1);
  await settled(cluster);
  assertEquals((await runProgram(["verify", cluster.first.statsAddress], ".")).code, 0);
  await Promise.all(lost.map((address) => cluster.stop(address, "SIGKILL")));
  const plan = ["ring", "plan", "remove", "--down", cluster.first.statsAddress];
  await until("both are down", async () => (await runProgram(plan, ".")).stdout.includes("This may LOSE"), 30_000);
  assertStringIncludes((await runProgram([...plan, "--apply"], ".")).stderr, "add --lose-keys");
  await cluster.apply("remove", "--down", "--lose-keys");
  await count(cluster, 2);
});
