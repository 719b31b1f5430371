/**
 * The README's cluster, from the executable. If its runtime is too old to check certificates, the executable must say
 * so, and its bundle runs with the same permissions on this runtime instead.
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { bundleCommand, ownCommand, until } from "../support/program.ts";

const FLAGS = `--data node.db --standalone-port --secret ${"5e".repeat(20)}`;

async function findProgram(): Promise<readonly string[]> {
  await using machines = new RealCluster();
  const machine = machines.get("a").start(`--host a.example ${FLAGS}`);
  let code: number | undefined;
  void machine.ended.then((ended) => code = ended);
  await until("the node is ready, or has ended", async () => code !== undefined || await machine.isReady());
  if (code === undefined) return ownCommand;
  assertStringIncludes(machine.output, "can't check the certificates of others");
  console.log("the runtime of the executable is too old for --host; running its bundle");
  return bundleCommand;
}

Deno.test("the README's cluster keeps all writes when each node is killed in turn", async () => {
  const program = await findProgram();
  await using machines = new RealCluster();
  await machines.explain(async () => {
    const nodes = [..."abc"].map((letter) => machines.get(letter));
    const join = "--join a.example,b.example,c.example";
    await Promise.all(nodes.map((node) => node.start(`--host ${node.name} ${join} ${FLAGS}`, program).ready()));
    const isHealthy = () => nodes[0]!.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
    await isHealthy();
    await using load = new CheckedLoad(nodes);
    await load.check(nodes[0]!);
    assertEquals(load.errors, []);
    for (const node of nodes) {
      await node.stop("SIGKILL");
      await node.start("--data node.db", program).ready();
      await isHealthy();
      await load.check(node);
    }
  });
});
