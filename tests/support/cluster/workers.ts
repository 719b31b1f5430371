/** The workers of a node that `Machine.startWith` has started. */
import { until } from "../program.ts";
import { RespClient } from "../resp_client.ts";
import type { Machine } from "./machine.ts";

/** The ids of all processes of a worker that have become ready. */
export function workerPids({ log }: Machine, worker: number): number[] {
  return [...log.matchAll(new RegExp(`worker ${worker} is ready: pid (\\d+)`, "g"))].map(([, pid]) => +pid!);
}

/** Kills a worker, and returns when the next one is ready. */
export async function killWorker(machine: Machine, worker: number): Promise<void> {
  const pids = workerPids(machine, worker);
  Deno.kill(pids.at(-1)!, "SIGKILL");
  await until(`worker ${worker} is ready again`, () => workerPids(machine, worker).length > pids.length);
}

/** Connects until the kernel chooses this worker. */
export async function connectToWorker({ port }: Machine, worker: number, protocol: 2 | 3 = 2): Promise<RespClient> {
  for (let attempt = 0; attempt < 200; attempt++) {
    const client = await RespClient.connect(port, protocol);
    if ((await client.call("INFO", "dynomite")).text.includes(`\nworker:${worker}\r`)) return client;
    // The worker has closed the connection when this reply ends it.
    await client.call("QUIT");
    await client.replies(1).catch(() => {});
    client.close();
  }
  throw new Error(`no connection has reached worker ${worker}`);
}
