/**
 * `-d`: runs the node as a child process in its own session, so that it outlives the terminal. The parent waits until the child
 * is ready or has failed, and reports the result:
 *
 *     parent                                     child (same arguments and --daemon-child)
 *       spawn, detached                  ---->     start
 *                                       <----      its messages, on stdout
 *       print them, exit 0              <----      READY, on stdout
 *       or print them, exit 1           <----      end
 *
 * After READY the child writes to its log only. Its stderr is /dev/null, because the runtime may write to it at any
 * time, and a broken pipe would end the process. (node:child_process could redirect it to a log file, but changes the
 * arguments of a compiled program.)
 */
import { onSignal } from "./early_signals.ts";
import { TRIM_VARIABLE } from "./memory_release.ts";
import { unstableFlags } from "./start_task.ts";

/** A byte that no text contains. */
const READY = 0;

/** Tells the parent that the node is ready. The child calls it once, after its last line on stdout. */
export function reportReady(): void {
  Deno.stdout.writeSync(Uint8Array.of(READY));
}

/**
 * Starts this program with `args` as a daemon. The daemon may read those of the environment `variables` that this
 * process may read. Returns the parent's exit code.
 */
export async function startDaemon(args: readonly string[], variables: readonly string[]): Promise<number> {
  const child = new Deno.Command(Deno.execPath(), {
    args: [...await runtimeArguments(variables), ...args, "--daemon-child"],
    detached: true,
    stdin: "null",
    stdout: "piped",
    stderr: "null",
  }).spawn();
  const interrupt = onSignal("SIGINT", () => child.kill("SIGTERM"));
  const { output, isReady } = await readOutput(child.stdout);
  interrupt[Symbol.dispose]();
  if (isReady) {
    console.log(output.trimEnd());
    child.unref();
    return 0;
  }
  const { code, signal } = await child.status;
  const reason = `the daemon exited with ${signal ?? `code ${code}`}; start it without -d to see why`;
  console.error(output === "" ? `dynomite: failed to start: ${reason}` : output.trimEnd());
  return 1;
}

/**
 * The arguments with which `deno` runs this program with the same permissions, and with `flags`; none for the compiled
 * program.
 */
export async function runtimeArguments(variables: readonly string[], flags: readonly string[] = []): Promise<string[]> {
  if (Deno.build.standalone) return [];
  const permissions: readonly (readonly [flag: string, permission: Deno.PermissionDescriptor])[] = [
    ...(["net", "read", "write", "run"] as const).map((name) => [`--allow-${name}`, { name }] as const),
    ...(["hostname", "networkInterfaces", "statfs", "systemMemoryInfo"] as const).map((kind) =>
      [`--allow-sys=${kind}`, { name: "sys", kind }] as const
    ),
    ...[...variables, TRIM_VARIABLE].map((variable) => [`--allow-env=${variable}`, { name: "env", variable }] as const),
  ];
  const states = await Promise.all(permissions.map(([, permission]) => Deno.permissions.query(permission)));
  const granted = permissions.filter((_, index) => states[index]!.state === "granted").map(([flag]) => flag);
  return ["run", "--no-prompt", ...unstableFlags, ...flags, ...granted, Deno.mainModule];
}

/** Reads text until READY or the end of the stream. */
async function readOutput(stream: ReadableStream<Uint8Array>): Promise<{ output: string; isReady: boolean }> {
  const decoder = new TextDecoder();
  let output = "";
  for await (const bytes of stream) {
    const end = bytes.indexOf(READY);
    output += decoder.decode(end < 0 ? bytes : bytes.subarray(0, end), { stream: true });
    if (end >= 0) return { output, isReady: true };
  }
  return { output, isReady: false };
}
