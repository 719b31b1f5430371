/** The cluster of the README is upgraded node by node, while a client writes. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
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
    assertStringIncludes((await b.run("rotate secret new.txt")).stderr, "once the upgrade is finished");
    const all = { ...settings, "maxmemory-policy": "allkeys-lru", "timeout": "0" };
    for (const node of [a, b]) await check(node, all);

    await Promise.all([a, b, c].map((node) => node.stop()));
    // The first node has nothing but the files that the previous release wrote.
    await start(a);
    await check(a, all);
    assertStringIncludes(await a.succeed("config get timeout --token second-0123456789"), "7000");
  });
});
