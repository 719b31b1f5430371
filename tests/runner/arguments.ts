/** The command line of tests/run.ts. */
import { posix } from "node:path";

export interface RunOptions {
  /** `rest`: all that the quick run leaves out. With paths, `quick` becomes `all`. */
  readonly scope: "quick" | "all" | "rest";
  /** Files and folders, relative to the repository. Empty for no restriction. */
  readonly paths: readonly string[];
  /** `index` counts from 1. */
  readonly shard: { readonly index: number; readonly count: number };
  /** Whatever hasn't ended by then fails, so that a slow machine reports the other results in time. */
  readonly minutes: number;
  /** Options of `deno test`, such as `--filter=TEXT`. */
  readonly denoArgs: readonly string[];
}

/** A mistake in the command line. */
export class UsageError extends Error {}

export function parseArguments(args: readonly string[]): RunOptions {
  const words = args.filter((arg) => arg !== "--");
  const [paths, denoArgs]: [string[], string[]] = [[], []];
  let scope: RunOptions["scope"] | undefined;
  let shard = { index: 1, count: 1 };
  let minutes = Infinity;
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [name, inline] = word.split(/=(.*)/s);
    const value = () => inline ?? words.shift() ?? "";
    if (name === "--all") scope ??= "all";
    else if (name === "--skip-quick") scope = "rest";
    else if (name === "--shard") shard = parseShard(value());
    else if (name === "--minutes") minutes = parseMinutes(value());
    else if (name === "--filter") denoArgs.push(`--filter=${value()}`);
    else if (word.startsWith("-")) denoArgs.push(word);
    else paths.push(posix.normalize(word.replaceAll("\\", "/")).replace(/\/$/, ""));
  }
  return { scope: scope ?? (paths.length > 0 ? "all" : "quick"), paths, shard, minutes, denoArgs };
}

function parseShard(text: string): RunOptions["shard"] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (index >= 1 && index <= count) return { index, count };
  throw new UsageError(`--shard: expected i/n with i from 1 to n, such as 2/4, got "${text}"`);
}

function parseMinutes(text: string): number {
  if (Number(text) > 0) return Number(text);
  throw new UsageError(`--minutes: expected a positive number, got "${text}"`);
}
