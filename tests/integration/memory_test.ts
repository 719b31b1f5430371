/** The program finds its memory limit, shows what uses its memory, and returns that of a burst. */
import { assert, assertEquals, assertGreater } from "@std/assert";
import { freePort, Program, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { smallDiskProblem } from "../support/small_disk.ts";
import { startEmbeddedCluster, untilReady } from "../support/test_node.ts";
import { fill, Folder } from "../support/transfers.ts";

const MB = 2 ** 20;

async function megabytes(client: RespClient, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec((await client.call("INFO", "memory")).text)![1]) / MB;
}
function portFlags(port: number): string[] {
  return `--port ${port} -s ${freePort()} --set dyn_listen=127.0.0.1:${freePort()}`.split(" ");
}

/** Runs the command that follows it with imitated files of a group that has 768 MB, on a private mount. */
function inGroup(line: string, limitFile: string): string[] {
  const path = `/sys/fs/cgroup/${limitFile}`;
  const script = `mount -t tmpfs none /sys/fs/cgroup && mkdir -p $(dirname ${path}) && echo ${768 * MB} > ${path} &&
    echo ${line} > cgroup && mount --bind cgroup /proc/$$/cgroup && exec "$@"`;
  return ["unshare", "--mount", "sh", "-c", script, "sh"];
}
const container = inGroup("4:memory:/docker/abc", "memory/memory.limit_in_bytes");
const slice = inGroup("0::/db.slice/dynomite.service", "db.slice/memory.max");

for (
  const [name, prefix, flags, keyMb] of [
    ["in a container of cgroup v1", container, "--data node.db", 168],
    ["under the limit of a parent group", slice, "--data node.db", 168],
    ["with a policy in capitals", slice, "--data node.db --set data_store_maxmemory_policy=NOEVICTION", 168],
    ["if the option is 0", slice, "--data node.db --set data_store_maxmemory=0", 0],
    ["without a data file", slice, "--set servers=embedded", 0],
    ["if keys would be evicted", slice, "--data node.db --set data_store_maxmemory_policy=allkeys-lru", 0],
  ] as const
) {
  Deno.test(`maxmemory is ${keyMb} MB ${name}`, { ignore: smallDiskProblem !== undefined }, async () => {
    await using folder = new Folder();
    const port = freePort();
    await using _node = await Program.start([...portFlags(port), ...flags.split(" ")], folder.path, prefix);
    using client = await RespClient.connect(port);
    assertEquals([await megabytes(client, "maxmemory"), await megabytes(client, "buffer_budget")], [keyMb, 192]);
  });
}

Deno.test("INFO memory tells the data from the log", async () => {
  await using nodes = new AsyncDisposableStack();
  const [node] = (await startEmbeddedCluster(2)).map((node) => nodes.use(node));
  await untilReady([node!]);
  using client = await RespClient.connect(node!.port);
  for (let i = 0; i < 20; i++) await fill(client, [["SET", "key", new Uint8Array(MB)]]);
  await until("the log has the writes", async () => await megabytes(client, "mem_replication_log") >= 20);
  assertEquals(Math.round(await megabytes(client, "used_memory_dataset")), 1);
});

Deno.test("an idle node returns the memory of a burst", { ignore: Deno.build.os !== "linux" }, async () => {
  await using folder = new Folder();
  const port = freePort();
  await using node = await Program.start([...portFlags(port), "--servers", "embedded"], folder.path);
  using client = await RespClient.connect(port);
  const before = await megabytes(client, "used_memory_rss");
  // The values that stay lie between the freed ones, so the C library doesn't return those by itself.
  const keys = Array.from({ length: 4_000 }, (_, i) => i);
  for (const key of keys) await fill(client, [["SET", key, new Uint8Array(60_000)]]);
  assertGreater(await megabytes(client, "used_memory_rss"), before + 150);
  await client.call("DEL", ...keys.filter((key) => key % 50 !== 49));
  await until("the memory is returned", async () => {
    // Frequent requests would keep the node from being idle.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return await megabytes(client, "used_memory_rss") < before + 50;
  }, 120_000);
  node.kill("SIGTERM");
  assert(!(await node.ended()).stderr.includes("SIGUSR2"));
});
