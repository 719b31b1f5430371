/** The platforms of the executables, and the compiler's command line. */
import { startFlags, unstableFlags } from "../../setup/process/start_task.ts";

export interface Target {
  /** The compiler's name of the platform. */
  readonly triple: string;
  /** The platform in file names. */
  readonly name: string;
  readonly suffix: string;
}

export const targets: readonly Target[] = [
  { triple: "x86_64-unknown-linux-gnu", name: "linux-x64", suffix: "" },
  { triple: "aarch64-unknown-linux-gnu", name: "linux-arm64", suffix: "" },
  { triple: "x86_64-apple-darwin", name: "macos-x64", suffix: "" },
  { triple: "aarch64-apple-darwin", name: "macos-arm64", suffix: "" },
  { triple: "x86_64-pc-windows-msvc", name: "windows-x64", suffix: ".exe" },
];

/** The file name of an executable, such as `dynomite-1.2.3-linux-x64`. */
export function fileNameFor(target: Target, version: string): string {
  return `dynomite-${version}-${target.name}${target.suffix}`;
}

/**
 * Defaults for the runtime's variables, as an env file: limits follow the container's memory, and an idle node returns
 * memory. The runtime reads DENO_TOKIO_MAX_IO_EVENTS_PER_TICK before it loads the file, so that one can't be embedded.
 */
export const EMBEDDED_VARIABLES = "DENO_USE_CGROUPS=1\nDENO_USR2_MEMORY_TRIM=1\n";

export interface Compilation {
  /** The executable to write. */
  readonly output: string;
  /** Undefined compiles for this machine. */
  readonly triple: string | undefined;
  /** Files to embed beside the modules. */
  readonly include: readonly string[];
  /** A file with `EMBEDDED_VARIABLES`. */
  readonly envFile: string;
  readonly main: string;
}

/**
 * The arguments of `deno`. The code cache stays off: the executable would keep it under a predictable name in the
 * system's folder for temporary files, where another user could replace it.
 */
export function compileArguments({ output, triple, include, envFile, main }: Compilation): string[] {
  return [
    ...["compile", "--quiet", "--no-config", "--no-check", "--no-code-cache", "--no-prompt"],
    ...unstableFlags,
    ...startFlags,
    ...(triple === undefined ? [] : ["--target", triple]),
    ...include.flatMap((path) => ["--include", path]),
    `--env-file=${envFile}`,
    ...["--output", output, main],
  ];
}
