/** Runs one process of `deno test`. */
import { kill } from "../../conf/setup/process/child.ts";
import { isInstalled } from "../support/real_servers.ts";
import { type FileTime, readFileTimes } from "./batch.ts";
import { readFailures, readSkipReasons, readSummary, type Tally } from "./summary.ts";

/** Of a longer output only the end is kept. */
const OUTPUT_LENGTH_MAX = 1 << 20;

export interface Outcome extends Tally {
  /** What has failed, a line each. */
  readonly failures: readonly string[];
  readonly skipReasons: readonly string[];
  /** Empty unless the process has run several files. */
  readonly fileTimes: readonly FileTime[];
  readonly output: string;
}

export interface TestProcess {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly limitMs: number;
  /** Gets the output as it arrives. */
  readonly onOutput?: (text: string) => void;
}

export async function runTests({ command, env, limitMs, onOutput }: TestProcess): Promise<Outcome> {
  let output = "";
  const failure = (line: string) => ({
    passed: 0,
    failed: 1,
    skipped: 0,
    failures: [line],
    skipReasons: [],
    fileTimes: [],
    output,
  });
  if (limitMs <= 0) return failure("not started: the time limit of the run has passed");
  const [program, ...args] = command;
  const child = new Deno.Command(program!, {
    args,
    env: { NO_COLOR: "1", ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  // Servers that it has started may keep its output open, so a timeout also ends the reading.
  const signal = limitMs === Infinity ? undefined : AbortSignal.timeout(Math.ceil(limitMs));
  signal?.addEventListener("abort", () => kill(child));
  const collect = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
    for await (const text of stream.pipeThrough(new TextDecoderStream(), { signal })) {
      output = (output + text).slice(-OUTPUT_LENGTH_MAX);
      onOutput?.(text);
    }
  };
  await Promise.allSettled([collect(child.stdout), collect(child.stderr)]);
  const { success, code } = await child.status;
  if (signal?.aborted) return failure(`killed after ${Math.round(limitMs / 1000)} s`);
  const failures = readFailures(output);
  if (!success && failures.length === 0) failures.push(`deno test exited with ${code}`);
  const tally = readSummary(output, success);
  const fileTimes = readFileTimes(output);
  // A process that has crashed has no count, with or without the markers.
  const passed = Math.max(0, tally.passed - fileTimes.length);
  return { ...tally, passed, failures, skipReasons: readSkipReasons(output), fileTimes, output };
}

/**
 * A command that runs its arguments in a network namespace; undefined if this machine allows none. A user without root
 * gets a user namespace too, in which tests can create bridges and mount small disks.
 */
export function findIsolation(): readonly string[] | undefined {
  if (Deno.build.os !== "linux" || !isInstalled("ip") || !isInstalled("unshare")) return undefined;
  const asRoot = Deno.uid() === 0 ? [] : ["--map-root-user", "--mount"];
  const args = [...asRoot, "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const { success } = new Deno.Command("unshare", { args: [...args, "true"] }).outputSync();
  return success ? ["unshare", ...args] : undefined;
}
