/** The machines of a datacenter that was removed as lost start again, with their files and their old commands. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";
import { show } from "../support/sim_cluster.ts";
import { until } from "../support/until.ts";

const KEYS = Array.from({ length: 50 }, (_, i) => `key${i}`);

async function run(node: Machine, commands: readonly string[][]): Promise<string[]> {
  using client = await node.connect();
  return (await client.pipeline(commands)).map(show);
}
async function untilValues(node: Machine, expected: readonly string[]): Promise<void> {
  const read = () => run(node, KEYS.map((key) => ["GET", key]));
  await until(`${node.name} has the values`, async () => (await read()).join() === expected.join())
    .catch(async () => assertEquals(await read(), expected));
}

for (const [flags, count] of [["", 3], [" --workers 2", 2]] as const) {
  testWith([NAMESPACES], `a removed datacenter of ${count} nodes rejoins with its old commands${flags}`, async () => {
    await using network = await NamespaceCluster.create();
    await network.explain(async () => {
      const start = (node: Machine, datacenter: string) =>
        node.start(
          `--host ${node.name} --datacenter ${datacenter} --join eu.example --data node.db ` +
            `--secret 0123456789abcdef --insecure --set merge=--all${flags}`,
        ).ready();
      const eu = await network.addMachine("eu.example");
      await start(eu, "eu");
      const us = await Array.fromAsync({ length: count }, (_, i) => network.addMachine(`us${i + 1}.example`));
      for (const node of us) await start(node, "us");
      await run(eu, KEYS.map((key) => ["SET", key, "old"]));
      for (const node of us) await untilValues(node, KEYS.map(() => "old"));

      const heal = await network.cut([eu], us);
      assertEquals(await run(us[0]!, [["SET", KEYS[1]!, "lost"], ["SET", "unreplicated", "1"]]), ["OK", "OK"]);
      await Promise.all(us.map((node) => node.crash()));
      await eu.says("us can't be reached");
      // The connections have only gone silent, so they haven't failed yet.
      const plan = await eu.succeed("ring plan remove --datacenter us --apply --lose-keys --data node.db");
      assertStringIncludes(plan, "This may LOSE data");
      await run(eu, KEYS.map((key, i) => i === 0 ? ["DEL", key] : ["SET", key, "new"]));

      await heal();
      for (const node of us.toReversed()) await start(node, "us");
      for (const node of network.nodes) {
        await untilValues(node, KEYS.map((_, i) => i === 0 ? "nil" : "new"));
        assertEquals(await run(node, [["DBSIZE"]]), [`${KEYS.length - 1}`]);
      }
      await run(us[0]!, KEYS.map((key) => ["SET", key, "back"]));
      await untilValues(eu, KEYS.map(() => "back"));
      await eu.succeed("verify --data node.db");
    });
  });
}
