/** The command line of tests/run.ts. */
import { posix } from "node:path";
import { type Tier, TIERS } from "./tiers.ts";

export interface RunOptions {
  /** The tiers to run, without a gap. With paths, the default is all of them. */
  readonly tiers: readonly Tier[];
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
  let first: Tier = "quick";
  let last: Tier | undefined;
  let shard = { index: 1, count: 1 };
  let minutes = Infinity;
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [name, inline] = word.split(/=(.*)/s);
    const value = () => inline ?? words.shift() ?? "";
    if (name === "--all") last = "all";
    else if (name === "--core") last ??= "core";
    else if (name === "--skip-quick") first = first === "all" ? first : "core";
    else if (name === "--skip-core") first = "all";
    else if (name === "--shard") shard = parseShard(value());
    else if (name === "--minutes") minutes = parseMinutes(value());
    else if (name === "--filter") denoArgs.push(`--filter=${value()}`);
    else if (word.startsWith("-")) denoArgs.push(word);
    else paths.push(posix.normalize(word.replaceAll("\\", "/")).replace(/\/$/, ""));
  }
  last ??= paths.length > 0 || first !== "quick" ? "all" : "quick";
  const tiers = TIERS.slice(TIERS.indexOf(first), TIERS.indexOf(last) + 1);
  if (tiers.length === 0) throw new UsageError("--skip-core: no tests are left; use it with test:all");
  return { tiers, paths, shard, minutes, denoArgs };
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
