/** The cluster version where 0.5, 0.6 and this release meet. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { PREVIOUS_RELEASE, RELEASE_0_5, testWithRelease, testWithReleases } from "../support/releases.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, statsOf, untilStored } from "../support/transfers.ts";
import { until } from "../support/until.ts";

const BOTH = [RELEASE_0_5, PREVIOUS_RELEASE];
const JOIN = "--data node.db --join a.example --secret 0123456789abcdef --password pw";

const untilStatus = (machines: RealCluster, node: Machine, text: string) =>
  until(`status says "${text}"`, async () => machines.toShown((await node.run("status")).stdout).includes(text));

testWithReleases(BOTH, [], "the cluster version follows the oldest of three releases", async ([oldest, previous]) => {
  await using machines = new RealCluster();
  const nodes = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
  const [a, b, c] = nodes;
  await machines.explain(async () => {
    for (const node of nodes) await node.start(`--host ${node.name} ${JOIN}`, oldest!.program).ready();
    await using load = new CheckedLoad(nodes, "pw");
    const restart = async (node: Machine, program?: readonly string[]) => {
      await node.succeed("healthcheck --safe-to-stop --wait=60");
      assertEquals(await node.stop(), 0);
      await node.start("--data node.db", program).ready();
      await load.check(node);
    };
    await restart(a);
    await restart(b, previous!.program);
    // The list is sorted by address, and the ports of a test can be in any order.
    const outdated = [b, c].sort((x, y) => x.peerPort - y.peerPort).map(({ name }) => `${name}:8101`);
    await untilStatus(machines, a, `0.5 to 0.7 is unfinished; not upgraded: ${outdated.join(", ")}\n`);

    await restart(c);
    await untilStatus(machines, a, "0.6 to 0.7 is unfinished; not upgraded: b.example:8101\n");
    await c.says("the cluster version is 0.6");
    await c.stop();
    assertEquals(await c.start("--data node.db", oldest!.program).ended, 1);
    assertStringIncludes(c.output, "was written by a later version");
    await c.start("--data node.db", previous!.program).ready();

    for (const node of [b, c]) await restart(node);
    for (const node of nodes) await node.says("the cluster version is 0.7");
    await load.check(a);
  });
});

testWithReleases(BOTH, [], "a new cluster with a hold admits 0.6, and reports 0.5", async ([oldest, previous]) => {
  const racks = [..."abc"].map((rack, i) => ({ rack, tokens: [0], lines: i === 0 ? ["hold_upgrade: true"] : [] }));
  await using cluster = await startConfiguredCluster(racks);
  const [first, last] = [cluster.node(0), cluster.node(2)];
  const untilShown = (node: typeof first, path: string, text: string) =>
    until(`${path} has ${text}`, async () => (await node.fetch(path)).body.includes(text));
  await untilShown(first, "/metrics", 'dynomite_cluster_version_info{version="0.6"}');
  await last.stop();
  await last.startFromFile(previous);
  await untilShown(last, "/readyz", "OK");
  await untilShown(last, "/metrics", 'dynomite_cluster_version_info{version="0.6"}');
  await last.stop();
  await last.startFromFile(oldest);
  await untilShown(first, "/topology", "runs an earlier release than the cluster version, 0.6, and is refused");
});

testWithRelease(
  PREVIOUS_RELEASE,
  [],
  "a single node with a hold has the features of 0.6, and can return",
  async ({ program }) => {
    await using machines = new RealCluster();
    const a = machines.get("a");
    await machines.explain(async () => {
      await a.start("--host a.example --data node.db", program).ready();
      await a.stop();
      await a.start("--data node.db --hold-upgrade").ready();
      await untilStatus(machines, a, "0.6 to 0.7 is unfinished; held by: a.example:8101\n");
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
      assertStringIncludes((await a.fetch("/metrics")).body, 'dynomite_cluster_version_info{version="0.6"}');
    });
  },
);

testWithRelease(RELEASE_0_5, [], "a continuous backup works while a hold keeps the version at 0.5", async (oldest) => {
  const places = [..."ab"].flatMap((rack) => [0, 2 ** 31].map((token) => ({ rack, tokens: [token], isDurable: true })));
  await using cluster = await startConfiguredCluster(places, ["write_consistency: dc_quorum"], oldest);
  await using folder = new Folder();
  const first = cluster.node(0);
  const stats = { statsUrl: `http://${first.host}:${first.statsPort}` };
  const follow = ["backup", "--follow", "archive", "--interval=100ms", ...statsOf(stats)];
  const untilReady = (node: Machine) => until("it is ready", async () => (await node.fetch("/readyz")).status === 200);
  for (const node of cluster.nodes) await untilReady(node);
  for (const node of cluster.nodes) {
    if (node === cluster.nodes.at(-1)) {
      await using refused = folder.start(...follow);
      await refused.prints("a member runs a release before 0.6");
    }
    await node.stop();
    await Deno.writeTextFile(`${node.disk}/node.yml`, "  hold_upgrade: true\n", { append: true });
    await node.startFromFile();
    await untilReady(node);
  }
  await using agent = folder.start(...follow);
  await agent.prints("is restorable");
  using client = await first.connect();
  await fill(client, [..."abcd"].map((round) => ["MSET", ...[..."0123456789"].flatMap((i) => [round + i, i])]));
  const moment = await untilStored(agent, stats);
  assertStringIncludes((await first.fetch("/metrics")).body, 'dynomite_cluster_version_info{version="0.5"}');
  assertEquals(await agent.stop("SIGTERM"), 0);
  await using target = await startEmbeddedNode();
  using copy = await RespClient.connect(target.port);
  await folder.output("restore", "archive", "--at", moment, ...statsOf(target));
  await assertData(copy, await dataOf(client));
});
