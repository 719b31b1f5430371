/**
 * The README's cluster, from the executable. If its runtime is too old to check certificates, the executable must say
 * so. Then the executable with clear-text links stands in, if DYNOMITE_CLEAR_TEXT_BIN names one, or else the bundle on
 * this runtime.
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { bundleCommand, freePorts, ownCommand, until } from "../support/program.ts";

const FLAGS = `--data node.db --standalone-port --secret ${"5e".repeat(20)}`;

async function findProgram(): Promise<readonly string[]> {
  await using machines = new RealCluster();
  const machine = machines.get("a").start(`--host a.example ${FLAGS}`);
  let code: number | undefined;
  void machine.ended.then((ended) => code = ended);
  await until("the node is ready, or has ended", async () => code !== undefined || await machine.isReady());
  assertEquals(machine.output.match(/FOR TESTS ONLY.*/), null);
  if (code === undefined) return ownCommand;
  assertStringIncludes(machine.output, "can't check the certificates of others");
  const clearText = Deno.env.get("DYNOMITE_CLEAR_TEXT_BIN");
  console.log(`the runtime of the executable is too old for --host; running ${clearText ?? "its bundle"}`);
  return clearText === undefined ? bundleCommand : [clearText];
}

for (const workers of Deno.build.os === "linux" ? [1, 2] : [1]) {
  Deno.test(`the README's cluster with --workers ${workers} survives kills, runs Lua and restores a backup`, async () => {
    const program = await findProgram();
    await using machines = new RealCluster();
    await machines.explain(async () => {
      // Each worker has a port for cluster clients, 10,000 above the client port.
      const nodes = [1, 2, 3].map(() =>
        Object.assign(machines.add({ port: freePorts(workers) - 10_000 }), { program })
      );
      const first = nodes[0]!;
      const flags = `--join ${nodes.map((node) => node.peerAddress).join()} --workers ${workers} ${FLAGS}`;
      await Promise.all(
        nodes.map((node) =>
          node.start(`--host ${node.peerAddress} --port ${node.port} --stats-port ${node.statsPort} ${flags}`).ready()
        ),
      );
      const isHealthy = () =>
        until(
          "the cluster is healthy",
          async () => /^healthy: dc1 has 3 /.test((await first.run("status --data node.db")).stdout),
        );
      await isHealthy();
      {
        await using load = new CheckedLoad(nodes);
        await load.check(first);
        assertEquals(load.errors, []);
        for (const node of nodes) {
          await node.crash();
          await node.start("--data node.db").ready();
          await isHealthy();
          await load.check(node);
        }
      }
      using client = await first.connect();
      const script = "redis.call('MSET', KEYS[1], 6, KEYS[2], 7) return cjson.encode({6 * 7})";
      assertEquals((await client.call("EVAL", script, 2, "a", "b")).text, "[42]");
      await first.succeed("backup all.rdb --data node.db");
      assertEquals((await client.call("FLUSHALL")).text, "OK");
      await first.succeed("restore all.rdb --verify --data node.db");
      assertEquals((await client.call("MGET", "a", "b")).items!.map(({ text }) => text), ["6", "7"]);
    });
  });
}
