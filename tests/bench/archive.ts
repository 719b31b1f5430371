/**
 * What `dynomite backup --follow` costs the README's cluster, how long `dynomite restore --at` takes, and what
 * encryption costs the backup agent.
 */
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { NodeProcess } from "../../conf/cli/process/node_process.ts";
import { Catalog } from "../../core/backup/archive/catalog.ts";
import { parseName } from "../../core/backup/archive/encrypted_store.ts";
import { sleep } from "../../core/system/clock.ts";
import { runProgram, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { ownLauncher } from "./contenders.ts";
import { joined } from "./deployments.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs, peakResidentMb, residentMb } from "./process_usage.ts";
import { measureValues } from "./redis_benchmark.ts";

const VALUE_BYTES = 100;
const LOADS = [{ name: "50x16", clients: 50, depth: 16, requests: 400_000 }, {
  name: "50x1",
  clients: 50,
  depth: 1,
  requests: 60_000,
}];
const LIMIT_MS = 900_000;

/** Writes the keys of `redis-benchmark -r`, with values that compress to about half. */
async function fill(port: number, keys: number): Promise<void> {
  using client = await RespClient.connect(port);
  for (let first = 0; first < keys; first += 1000) {
    const text = crypto.getRandomValues(new Uint8Array(500 * VALUE_BYTES)).toHex();
    const pairs = Array.from({ length: Math.min(1000, keys - first) }, (_, i) => [
      `key:${String(first + i).padStart(12, "0")}`,
      text.slice(i * VALUE_BYTES, (i + 1) * VALUE_BYTES),
    ]);
    const reply = await client.call("MSET", ...pairs.flat());
    if (reply.text !== "OK") throw new Error(reply.text);
  }
}

async function secondsOf(work: Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work;
  return (performance.now() - startedAt) / 1000;
}

async function measure(keys: number, flags: BenchFlags, stop: AbortSignal): Promise<Record<string, string>> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  // Two clusters take turns, because an agent that is paused for a round would need a new snapshot.
  const [plain, followed] = [await joined(ownLauncher)(folder, stack), await joined(ownLauncher)(folder, stack)];
  await Promise.all([plain, followed].map(({ ports }) => fill(ports[0]!, keys)));
  const restore = async (...args: string[]) => {
    const { code, stdout, stderr } = await runProgram(["restore", "archive", ...args], folder);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  };
  const list = async () => JSON.parse(await restore("--list", "--json")).periods as { from: number }[];
  const follower = stack.adopt(new NodeProcess({ onLog: console.error, onEnd: console.error }), (one) => one.kill());
  follower.start(["backup", "--follow", `${folder}/archive`, `127.0.0.1:${followed.statsPort}`, "--state-dir", folder]);
  let peakMb = 0;
  stack.adopt(setInterval(() => peakMb = Math.max(peakMb, residentMb(follower.pid!) || 0), 100), clearInterval);
  const startedAt = Date.now();
  const hasSnapshot = () => sleep(2000).then(list).then(({ length }) => length > 0, () => false);
  await until("the archive has a snapshot", hasSnapshot, LIMIT_MS);
  const { from } = (await list())[0]!;
  const row: Record<string, string> = { "first snapshot, s": ((from - startedAt) / 1000).toFixed(1) };

  let writes = 0;
  for (const load of LOADS) {
    const requests = flags.quick ? 800 : load.requests * flags.scale;
    const cpuOf = async ({ pids, ports }: typeof plain) => {
      const total = () => pids.reduce((sum, pid) => sum + cpuTimeUs(pid), 0);
      const before = total();
      await measureValues("SET", { bytes: VALUE_BYTES, keys })({ port: ports[0]! }, load, requests, stop);
      // The agent reads the last writes.
      await sleep(300);
      return (total() - before) / requests;
    };
    const rounds: (readonly [number, number])[] = [];
    for (let i = 0; i <= flags.rounds; i++, writes += requests) {
      rounds.push([await cpuOf(plain), await cpuOf(followed)]);
    }
    const [without, with_] = [0, 1].map((side) => median(rounds.slice(1).map((round) => round[side]!)));
    row[`CPU us of the nodes per SET, ${load.name}: without, with an agent`] = `${without!.toFixed(1)}, ${
      with_!.toFixed(1)
    } (${(100 * with_! / without! - 100).toFixed(0)}%)`;
  }
  const problem = await follower.terminate(LIMIT_MS);
  if (problem !== undefined) throw new Error(`the backup agent ${problem}`);
  row["largest agent, MB"] = peakMb.toFixed(0);
  row["gaps"] = String((await list()).length - 1);
  const moments = {
    "the snapshot": new Date(from).toISOString(),
    [`${writes.toLocaleString("en-US")} writes later`]: "latest",
  };
  for (const [i, [name, at]] of Object.entries(moments).entries()) {
    row[`restore to a file, s: ${name}`] = (await secondsOf(restore("--at", at, "--output", `${i}.rdb`))).toFixed(1);
  }
  return row;
}

/** Two agents, one of which encrypts, follow one cluster at the same time. So they get the same work and conditions. */
async function measureEncryption(keys: number, flags: BenchFlags, stop: AbortSignal): Promise<Record<string, string>> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const { ports, statsPort } = await joined(ownLauncher)(folder, stack);
  using client = await RespClient.connect(ports[0]!);
  await fill(ports[0]!, keys);
  const recipient = await identityToRecipient(await generateX25519Identity());
  const agents = [[], ["--recipient", recipient]].map((more, i) => {
    const path = `${folder}/archive${i}`;
    const agent = stack.adopt(new NodeProcess({ onLog() {}, onEnd: console.error }), (one) => one.kill());
    Deno.mkdirSync(path);
    agent.start([
      "backup",
      "--follow",
      path,
      `127.0.0.1:${statsPort}`,
      "--state-dir",
      folder,
      "--interval=1s",
      ...more,
    ]);
    return {
      pid: agent.pid!,
      catalog: () => new Catalog([...Deno.readDirSync(path)].map(({ name }) => parseName(name).name)),
    };
  });
  const untilBoth = (what: string, test: (catalog: Catalog) => boolean) =>
    until(what, () => sleep(200).then(() => agents.every(({ catalog }) => test(catalog()))), LIMIT_MS);
  await untilBoth("there is a snapshot", ({ newest }) => newest !== undefined);
  const works = {
    async "a snapshot"() {
      const since = Date.now();
      await until("an agent has reported", async () => (await client.call("DYNO_BACKUP", "SNAPSHOT")).text === "OK");
      await untilBoth("there is a new snapshot", ({ snapshots }) => snapshots.at(-1)!.from > since);
    },
    async "a write of each key"() {
      await fill(ports[0]!, keys);
      const end = Date.now();
      // An archive's end moves only with a change.
      await sleep(10).then(() => client.call("SET", "end", 1));
      await untilBoth("all writes are stored", ({ newest }) => newest!.to >= end);
    },
  };
  const row: Record<string, string> = {};
  for (const [name, work] of Object.entries(works)) {
    // The mean, because a garbage collection falls into only some rounds.
    const before = agents.map(({ pid }) => cpuTimeUs(pid));
    let rounds = 0;
    for (; rounds < flags.rounds && !stop.aborted; rounds++) await work();
    const [plain, encrypted] = agents.map(({ pid }, i) => (cpuTimeUs(pid) - before[i]!) / 1000 / rounds);
    row[`CPU ms for ${name}: plain, encrypted`] = `${plain!.toFixed(0)}, ${encrypted!.toFixed(0)} (${
      (100 * encrypted! / plain! - 100).toFixed(0)
    }%)`;
  }
  row["peak MB: plain, encrypted"] = agents.map(({ pid }) => peakResidentMb(pid).toFixed(0)).join(", ");
  row["gaps"] = agents.map(({ catalog }) => catalog().periods.length - 1).join(", ");
  return row;
}

export function benchArchive(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  return tableOf(measure, [1e6, 1e7], flags, stop);
}
export function benchEncryption(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  return tableOf(measureEncryption, [250_000, 1e6], flags, stop);
}

async function tableOf(run: typeof measure, sizes: number[], flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const columns: Record<string, string>[] = [];
  for (const keys of flags.keys.length > 0 ? flags.keys : flags.quick ? [1000] : sizes) {
    if (!stop.aborted) columns.push({ keys: keys.toLocaleString("en-US"), ...await run(keys, flags, stop) });
  }
  const [head, ...rows] = Object.keys(columns[0] ?? {}).map((name) => [name, ...columns.map((column) => column[name])]);
  return [head ?? [], ["---", ...columns.map(() => "--:")], ...rows].map((cells) => `| ${cells.join(" | ")} |\n`).join(
    "",
  );
}
