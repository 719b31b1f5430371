/** `dynomite import` from a Redis server into one node with the embedded engine, and `dynomite backup` of that node. */
import { Machine } from "../support/cluster/machine.ts";
import { runProgram } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs } from "./process_usage.ts";

/** Strings that aren't compressed. */
const datasets = [{ keys: 2_000_000, valueBytes: 20 }, { keys: 10_000, valueBytes: 100_000 }];
const SOURCE = ["--enable-debug-command", "local", "--rdbcompression", "no", "--repl-diskless-sync-delay", "0"];

interface Run {
  /** With the start of the program. */
  readonly seconds: number;
  readonly nodeUs: number;
}

async function measure({ disk, statsPort, pid }: Machine, ...args: readonly string[]): Promise<Run> {
  const [startedAt, before] = [performance.now(), cpuTimeUs(pid!)];
  const { code, stderr } = await runProgram([...args, `127.0.0.1:${statsPort}`, "--timeout=60000"], disk);
  if (code !== 0) throw new Error(stderr);
  return { seconds: (performance.now() - startedAt) / 1000, nodeUs: cpuTimeUs(pid!) - before };
}

export async function benchTransfers(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const lines = [
    "| command | keys | bytes of a value | keys/s | MB/s | CPU us of the node |",
    "| --- | --: | --: | --: | --: | --: |",
  ];
  for (const { keys: all, valueBytes } of datasets) {
    const keys = flags.quick ? 100 : Math.ceil(all * flags.scale);
    await using source = await startRedis({ args: SOURCE });
    using client = await RespClient.connect(source.port);
    await client.call("DEBUG", "POPULATE", keys, "key", valueBytes);
    const runs = { import: [] as Run[], backup: [] as Run[] };
    for (let round = 0; round < flags.rounds && !stop.aborted; round++) {
      await using machine = new Machine();
      await machine.startWith({});
      runs.import.push(await measure(machine, "import", "--once", `redis://127.0.0.1:${source.port}`));
      runs.backup.push(await measure(machine, "backup", "dump.rdb"));
    }
    if (runs.backup.length === 0) break;
    for (const [command, rounds] of Object.entries(runs)) {
      const rate = keys / median(rounds.map(({ seconds }) => seconds));
      const rates = [rate, rate * valueBytes / 1e6].map((value) => Number(value.toPrecision(3)));
      const numbers = [keys, valueBytes, ...rates].map((value) => value.toLocaleString("en-US"));
      const cpuUs = median(rounds.map(({ nodeUs }) => nodeUs)) / keys;
      lines.push(`| ${[command, ...numbers, cpuUs.toFixed(1)].join(" | ")} |`);
    }
  }
  return `${lines.join("\n")}\n`;
}
