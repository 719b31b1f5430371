/**
 * Runs several test files in one process, and still tells how much CPU time each takes: a marker follows the tests of
 * each file. Deno runs nothing between tests but tests, so a marker is one, which the runner doesn't count.
 */
import { pathToFileURL } from "node:url";

export interface FileTime {
  readonly name: string;
  readonly durationMs: number;
}

const MARKER = "CPU time after";

/** The text of a module that registers the tests of `files`. */
export function batchModule(files: readonly string[]): string {
  const imports = files.map((file) => `await import("${pathToFileURL(file)}");\nmark("${file}");\n`);
  return `import { cpuUsage } from "node:process";
    const mark = (file) => Deno.test("${MARKER} " + file, () => {
      const { user, system } = cpuUsage();
      console.log("${MARKER}", file, Math.round((user + system) / 1000), "ms");
    });
    ${imports.join("")}`;
}

/** One entry for each marker that has run. The first file's time includes loading all of them. */
export function readFileTimes(output: string): FileTime[] {
  const markers = [...output.matchAll(new RegExp(`^${MARKER} (\\S+) (\\d+) ms$`, "gm"))];
  return markers.map(([, name, ms], i) => ({ name: name!, durationMs: Number(ms) - Number(markers[i - 1]?.[2] ?? 0) }));
}

/** The output without the markers and the tests that have passed. */
export function withoutPassed(output: string): string {
  return output.replaceAll(new RegExp(`^${MARKER} [^]*?\\.\\.\\. ok \\(.*\\n`, "gm"), "")
    .replaceAll(/^.* \.\.\. ok \(.*\n/gm, "");
}
