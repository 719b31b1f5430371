/** The memory and the pauses of the embedded engine and of Redis, while they get 10 million small keys and lose them. */
import { Machine } from "../support/cluster/machine.ts";
import { startRedis } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import type { BenchFlags } from "./main.ts";
import { watchPing } from "./ping_watch.ts";
import { residentMb } from "./process_usage.ts";

const KEYS = 10_000_000;
/** Time for a process to return memory. */
const SETTLE_MS = 5000;

/** Names of 16 bytes, nearly all different, and values of 16. */
async function addKeys(port: number, count: number): Promise<void> {
  const args = `-p ${port} -t set -n ${count} -r 2000000000 -d 16 -c 10 -P 16 -q`.split(" ");
  const { success } = await new Deno.Command("redis-benchmark", { args }).output();
  if (!success) throw new Error("redis-benchmark has failed");
}

async function measure(port: number, pid: number, flags: BenchFlags): Promise<string[]> {
  const half = flags.quick ? 1000 : Math.ceil(KEYS * flags.scale / 2);
  using client = await RespClient.connect(port);
  const emptyMb = residentMb(pid);
  const endPing = watchPing(port);
  await addKeys(port, half);
  const perKey = (residentMb(pid) - emptyMb) * 2 ** 20 / Number((await client.call("DBSIZE")).text);
  await addKeys(port, half);
  const [longestMs, fullMb] = [await endPing(), residentMb(pid)];
  await client.call("FLUSHALL");
  await new Promise((resolve) => setTimeout(resolve, flags.quick ? 0 : SETTLE_MS));
  return [emptyMb, perKey, fullMb, longestMs, residentMb(pid)].map((figure) => figure.toFixed(0));
}

export async function benchManyKeys(flags: BenchFlags): Promise<string> {
  await using redis = await startRedis();
  await using machine = new Machine();
  await machine.startWith({});
  const rows = [
    ["", "empty, MB", "bytes per key, at half", "full, MB", "longest PING, ms", "after `FLUSHALL`, MB"],
    ["---", ...Array<string>(5).fill("--:")],
    ["Redis", ...await measure(redis.port, redis.pid, flags)],
    ["embedded", ...await measure(machine.port, machine.process.pid, flags)],
  ];
  return rows.map((cells) => `| ${cells.join(" | ")} |\n`).join("");
}
