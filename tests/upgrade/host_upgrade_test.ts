/** The cluster of the README is upgraded node by node, while a client writes. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

const HEALTHY = "healthy: dc1 has 3 nodes and 3 copies of each key";

testWithRelease(
  PREVIOUS_RELEASE,
  [],
  "a held upgrade keeps all writes, features and the way back",
  async ({ program }) => {
    await using machines = new RealCluster();
    const nodes = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
    const [a, b, c] = nodes;
    await machines.explain(async () => {
      const join = "--data node.db --join a.example --secret 0123456789abcdef --password pw";
      for (const node of nodes) await node.start(`--host ${node.name} ${join}`, program).ready();
      for (const node of nodes) await node.says("the cluster version is 0.7");
      await using load = new CheckedLoad(nodes, "pw");
      const restart = async (node: Machine, version?: readonly string[]) => {
        await node.succeed("healthcheck --safe-to-stop --wait=60");
        assertEquals(await node.stop(), 0);
        await node.start(`--data node.db${version ? "" : " --hold-upgrade"}`, version).ready();
        await load.check(node);
      };
      for (const node of nodes) await restart(node);
      await a.shell("echo second-0123456789 > new.txt");
      await a.succeed("rotate secret new.txt");
      await restart(b, program);
      assertStringIncludes(machines.toShown((await a.run("finish-upgrade")).stderr), "upgrade b.example:8101 first");
      await restart(b);
      await until("only the hold remains", async () => (await c.run("status")).stdout.includes("finish-upgrade"));
      assertEquals(await c.succeed("finish-upgrade"), "the cluster version is 0.8\n");
      await load.check(a);
      await a.reports(HEALTHY);
    });
  },
);

testWithRelease(PREVIOUS_RELEASE, [], "settings, users and credentials survive an upgrade", async ({ program }) => {
  await using machines = new RealCluster();
  const [a, b, c] = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
  const start = (node: Machine, version?: readonly string[]) =>
    node.start(
      `--host ${node.name} --data node.db --join a.example --secret 0123456789abcdef --password first --token first ` +
        "--set data_store_maxmemory=100mb --set data_store_sync=normal --set write_consistency=dc_quorum",
      version,
    ).says("to add a node");
  const settings = {
    "maxmemory": "200000000",
    "appendfsync": "always",
    "write_consistency": "dc_safe_quorum",
    "notify-keyspace-events": "AK",
  };
  const check = async (node: Machine, expected: Record<string, string>) => {
    using client = await node.connect("second");
    for (const [name, value] of Object.entries(expected)) {
      assertEquals((await client.call("CONFIG", "GET", name)).items![1]!.text, value, `${name} at ${node.name}`);
    }
    assertEquals((await client.call("AUTH", "ann", "hers")).text, "OK");
    assertStringIncludes((await client.call("AUTH", "first")).text!, "WRONGPASS");
  };
  await machines.explain(async () => {
    await Promise.all([a, b, c].map((node) => start(node, program)));
    await a.reports(HEALTHY);
    using client = await a.connect("first");
    await client.call("CONFIG", "SET", ...Object.entries(settings).flat(), "requirepass", "second");
    await client.call("ACL", "SETUSER", "ann", "on", ">hers");
    await b.shell("echo second-0123456789 > new.txt");
    await b.succeed("rotate token new.txt");

    await b.stop();
    await start(b);
    await b.succeed("config set timeout=7s");
    await b.succeed("config set data_store_maxmemory_policy=allkeys-lru");
    const all = { ...settings, "maxmemory-policy": "allkeys-lru", "timeout": "0" };
    for (const node of [a, b]) await check(node, all);

    await Promise.all([a, b, c].map((node) => node.stop()));
    // The first node has nothing but the files that the previous release wrote.
    await start(a);
    await check(a, all);
    assertStringIncludes(await a.succeed("config get timeout --token second-0123456789"), "7000");
  });
});
