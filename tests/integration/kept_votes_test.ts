/** Real processes, with the permissions of `deno task start`, are restarted while one of three nodes is down. */
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { existsSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { pageCacheId } from "../../core/system/deno_page_cache.ts";
import { type NodeLocation, startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { distrolessProblem } from "../support/distroless_root.ts";
import { runTool } from "../support/run_tool.ts";
import { until } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";

const EXT4_AND_XFS = [0xef53, 0x58465342];

async function start(datastores: readonly Partial<NodeLocation>[]): Promise<RealCluster> {
  const locations = datastores.map((datastore, i) => ({ rack: `r${i + 1}`, tokens: [0], ...datastore }));
  const cluster = await startConfiguredCluster(locations, [
    "read_consistency: dc_quorum",
    "write_consistency: dc_quorum",
  ]);
  await until("they share a log", async () => /"primary": ?"/.test((await cluster.node(2).fetch("/topology")).body));
  await until("all are complete", async () => (await cluster.node(2).fetch("/safe_to_stop")).status === 200);
  await cluster.node(2).stop();
  return cluster;
}

async function increment(cluster: RealCluster): Promise<string> {
  await until("the node is ready", async () => (await cluster.node(1).fetch("/readyz")).status === 200);
  using client = await cluster.node(1).connect();
  return (await client.call("INCR", "n")).text;
}

async function assertNoVote(cluster: RealCluster): Promise<void> {
  using client = await cluster.node(1).connect();
  assertMatch((await client.call("INCR", "n")).text, /r3|timed out/);
}

Deno.test("a killed node keeps its vote, but not with an older copy written over its file", {
  ignore: Deno.build.os !== "linux" || !EXT4_AND_XFS.includes(statfsSync(tmpdir()).type),
}, async () => {
  await using cluster = await start(Array(3).fill({ isDurable: true }));
  assertEquals(await increment(cluster), "1");
  const path = `${cluster.node(1).disk}/node.db`;
  const copy = await Deno.readFile(path);
  await cluster.node(1).crash();
  await cluster.node(1).startFromFile();
  assertEquals(await increment(cluster), "2");
  await cluster.node(1).crash();
  await Deno.writeFile(path, copy);
  await cluster.node(1).startFromFile();
  await assertNoVote(cluster);
});

Deno.test("a node in front of Redis keeps its vote after an orderly stop, but not after a kill", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all([1, 2, 3].map(async () => stack.use(await startRedis())));
  await using cluster = await start(servers.map(({ port }) => ({ redisPort: port })));
  assertEquals(await increment(cluster), "1");
  for (const node of [0, 1]) {
    await cluster.node(node).stop();
    await cluster.node(node).startFromFile();
    assertEquals(await increment(cluster), String(2 + node));
  }
  await cluster.node(1).crash();
  await cluster.node(1).startFromFile();
  await assertNoVote(cluster);
});

Deno.test("pageCacheId() has the boot id, changes with each mount, and is unknown for other file systems", {
  ignore: distrolessProblem() !== undefined || !["/dev/loop-control", "/sbin/mkfs.ext4"].every(existsSync),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const shell = async (script: string) => {
    const { code, stderr } = await runTool("sh", ["-ec", `cd ${folder}; ${script}`]);
    assertEquals(code, 0, stderr);
  };
  const read = () => pageCacheId(`${folder}/volume`);
  await shell("mkdir volume; /sbin/mkfs.ext4 -q disk 4M; mount -o loop disk volume");
  stack.defer(() => shell("umount volume"));
  const first = read()!;
  assertEquals([read(), first.split(" ")[1]], [first, Deno.readTextFileSync("/proc/sys/kernel/random/boot_id").trim()]);
  await shell("umount volume; mount -o loop disk volume");
  assertNotEquals(read() ?? first, first);
  await shell("umount volume; mount -t tmpfs none volume");
  assertEquals(read(), undefined);
});
