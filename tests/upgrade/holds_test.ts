/** `hold_upgrade` beside the previous release, and members whose release is too old. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { PREVIOUS_RELEASE, testWithRelease, testWithReleases, TOO_OLD_RELEASE } from "../support/releases.ts";
import { until } from "../support/until.ts";

const JOIN = "--data node.db --join a.example --secret 0123456789abcdef --password pw";
const STEP = "Start this node with 0.7, upgrade all other nodes to 0.7, and only then to 0.8";

const threeOf = (machines: RealCluster) =>
  [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
const untilStatus = (machines: RealCluster, node: Machine, text: string) =>
  until(`status says "${text}"`, async () => machines.toShown((await node.run("status")).stdout).includes(text));
const untilShown = (node: Machine, path: string, text: string) =>
  until(`${path} has ${text}`, async () => (await node.fetch(path)).body.includes(text));

async function restart(node: Machine, load: CheckedLoad, program?: readonly string[]): Promise<void> {
  await node.succeed("healthcheck --safe-to-stop --wait=60");
  assertEquals(await node.stop(), 0);
  await node.start("--data node.db", program).ready();
  await load.check(node);
}

testWithRelease(PREVIOUS_RELEASE, [], "a cluster that was held before is upgraded without a further step", async ({
  program,
}) => {
  await using machines = new RealCluster();
  const nodes = threeOf(machines);
  const [a, b] = nodes;
  await machines.explain(async () => {
    for (const node of nodes) await node.start(`--host ${node.name} ${JOIN} --hold-upgrade`, program).ready();
    await untilStatus(machines, a, "from cluster version 0.6 to 0.7 is unfinished");
    await using load = new CheckedLoad(nodes, "pw");
    await restart(a, load);
    for (const node of nodes) await node.says("the cluster version is 0.7");
    // The remembered flag now holds this upgrade, so the way back to 0.7 is open.
    await restart(a, load, program);
    for (const node of nodes) await restart(node, load);
    await untilStatus(machines, b, "from cluster version 0.7 to 0.8 is unfinished; held by: ");
  });
});

testWithRelease(PREVIOUS_RELEASE, [], "a new cluster with a hold admits the previous release", async (previous) => {
  const racks = [..."abc"].map((rack, i) => ({ rack, tokens: [0], lines: i === 0 ? ["hold_upgrade: true"] : [] }));
  await using cluster = await startConfiguredCluster(racks);
  const last = cluster.node(2);
  await untilShown(cluster.node(0), "/metrics", 'dynomite_cluster_version_info{version="0.7"}');
  await last.stop();
  await last.startFromFile(previous);
  await untilShown(last, "/readyz", "OK");
  await untilShown(last, "/metrics", 'dynomite_cluster_version_info{version="0.7"}');
});

testWithRelease(PREVIOUS_RELEASE, [], "a single node with a hold can return", async ({ program }) => {
  await using machines = new RealCluster();
  const a = machines.get("a");
  await machines.explain(async () => {
    await a.start("--host a.example --data node.db", program).ready();
    await a.stop();
    await a.start("--data node.db --hold-upgrade").ready();
    await untilStatus(machines, a, "0.7 to 0.8 is unfinished; held by: a.example:8101\n");
    await a.shell("echo second-0123456789 > new.txt");
    await a.succeed("rotate secret new.txt");
    {
      using client = await a.connect();
      await client.call("SET", "key", "value");
    }
    await a.stop("SIGKILL");
    await a.start("--data node.db --set hold_upgrade=false", program).ready();
    using client = await a.connect();
    assertEquals((await client.call("GET", "key")).text, "value");
    assertStringIncludes((await a.fetch("/metrics")).body, 'dynomite_cluster_version_info{version="0.7"}');
  });
});

testWithReleases(
  [TOO_OLD_RELEASE, PREVIOUS_RELEASE],
  [],
  "a node doesn't start beside a member that is too old, and the step that it names works",
  async ([tooOld, previous]) => {
    await using machines = new RealCluster();
    const nodes = threeOf(machines);
    const [a, b, c] = nodes;
    const assertRefused = async (...members: Machine[]) => {
      await a.succeed("healthcheck --safe-to-stop --wait=60");
      await a.stop();
      assertEquals(await a.start("--data node.db").ended, 1);
      const [, names] = /([^ ]+(?:, [^ ]+)*): expected release 0.7 or later/.exec(machines.toShown(a.output)) ?? [];
      assertEquals(names?.split(", ").sort(), members.map(({ name }) => `${name}:8101`));
      assertStringIncludes(a.output, STEP);
    };
    await machines.explain(async () => {
      for (const node of nodes) await node.start(`--host ${node.name} ${JOIN}`, tooOld!.program).ready();
      await using load = new CheckedLoad(nodes, "pw");
      await assertRefused(b, c);
      // It has stored nothing that keeps its former release from starting.
      await a.start("--data node.db", tooOld!.program).ready();
      await load.check(a);
      await restart(b, load, previous!.program);
      await assertRefused(c);
      await a.start("--data node.db", previous!.program).ready();
      await restart(c, load, previous!.program);
      for (const node of nodes) await restart(node, load);
      for (const node of nodes) await node.says("the cluster version is 0.8");
    });
  },
);

testWithRelease(TOO_OLD_RELEASE, [], "a leaderless node doesn't start beside one that is too old", async (tooOld) => {
  const racks = [..."ab"].map((rack) => ({ rack, tokens: [0] }));
  await using cluster = await startConfiguredCluster(racks, ["replication: leaderless"], tooOld);
  await cluster.node(0).stop();
  assertEquals(await cluster.node(0).start("-c node.yml").ended, 1);
  assertStringIncludes(cluster.node(0).output, STEP);
});

testWithRelease(TOO_OLD_RELEASE, [], "a node that is too old doesn't stop an upgraded cluster", async (tooOld) => {
  await using cluster = await startConfiguredCluster([..."abc"].map((rack) => ({ rack, tokens: [0] })), []);
  for (const node of cluster.nodes) await node.says("the cluster version is 0.8");
  const last = cluster.node(2);
  await last.stop();
  assertEquals(await last.start("-c node.yml", tooOld.program).ended, 1);
  assertStringIncludes(last.output, "this node runs a release before 0.8, the cluster version; upgrade it");
  using client = await cluster.node(0).connect();
  assertEquals((await client.call("INCR", "key")).text, "1");
});
