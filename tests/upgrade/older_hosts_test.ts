/** A cluster of 0.4.0, whose members have no ids, is upgraded node by node, while a client writes. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

const HEALTHY = "healthy: dc1 has 3 nodes and 3 copies of each key";

testWithRelease(
  "56150d35",
  [],
  "a cluster with --host loses nothing in an upgrade, and then knows its members",
  async ({ program }) => {
    await using machines = new RealCluster();
    const [a, b, c] = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
    await machines.explain(async () => {
      await a.start("--host a.example --data node.db --password pw", program).ready();
      const secret = /--secret (\w+)/.exec(a.output)![1]!;
      const lineOf = ({ name }: Machine) => `--host ${name} --data node.db --join a.example --secret ${secret}`;
      for (const node of [b, c]) await node.start(lineOf(node), program).ready();
      await using load = new CheckedLoad([a, b, c], "pw");
      await load.check(a);
      const restart = async (node: Machine, version?: readonly string[]) => {
        await node.succeed("healthcheck --safe-to-stop --wait=60");
        assertEquals(await node.stop(), 0);
        await node.start(`--data node.db${version ? "" : " --hold-upgrade"}`, version).ready();
        await load.check(node);
      };
      for (const node of [b, a, c]) await restart(node);
      // One node goes back, and forth again.
      await restart(b, program);
      await restart(b);
      await until("only the hold remains", async () => (await a.run("status")).stdout.includes("finish-upgrade"));
      await a.succeed("finish-upgrade");
      await a.reports(HEALTHY);

      await Promise.all([b, c].map((node) => node.stop()));
      for (const node of [b, c]) node.start(lineOf(node).replace("node.db", "empty.db"));
      await until(
        "the empty nodes wait",
        async () => (await a.run("status")).stdout.match(/has started without the data/g)?.length === 2,
      );
      assertStringIncludes((await a.run("replace b.example")).stderr, "--lose-keys");
      await b.stop();
      await b.start("--data node.db").ready();
      await c.reports(HEALTHY);
      await load.check(c);
    });
  },
);
