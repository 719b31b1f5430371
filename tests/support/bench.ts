/** Runs `deno task bench` for tests. */
import { assertEquals } from "@std/assert";
import { v8Flags } from "./program.ts";

export const BENCH_MAIN = new URL("../bench/main.ts", import.meta.url).pathname;

/** Runs benchmarks with `--quick`. Returns the cells of every table row of the report, and the lines of progress. */
export async function bench(...args: readonly string[]): Promise<{ rows: string[][]; progress: string[] }> {
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-q", "-A", ...v8Flags, BENCH_MAIN, ...args, "--quick"],
    stdin: "null",
  }).output();
  const decode = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  assertEquals(code, 0, decode(stderr));
  const rows = decode(stdout).split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  assertEquals(rows.flat().includes("no result"), false);
  return { rows, progress: decode(stderr).trimEnd().split("\n") };
}

/** NaN for a cell without a number. */
export function figureOf(cell = ""): number {
  return parseFloat(cell.replaceAll(",", ""));
}
