/**
 * `deno task bench shapes`: the README's cluster beside Redis 8.8 with two replicas and append-only files, with the
 * data and the commands that applications have. Each group gets new servers.
 */
import type { BenchFlags } from "../main.ts";
import { formatSamples } from "../sample_table.ts";
import { commands } from "./commands.ts";
import { large } from "./large.ts";
import { cache, memory } from "./memory.ts";
import { type Findings, type Group, ratioOf, type Row, startSides } from "./sides.ts";

export const shapeGroups: Readonly<Record<string, Group>> = { memory, cache, commands, large };

const QUICK_SCALE = 0.02;

export async function benchShapes(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const scale = flags.quick ? QUICK_SCALE : flags.scale;
  const isChosen = (name: string) =>
    !stop.aborted && (flags.commands.length === 0 || flags.commands.some((part) => name.includes(part)));
  const found: Findings[] = [];
  for (const name of flags.groups.length > 0 ? flags.groups : Object.keys(shapeGroups)) {
    if (stop.aborted) break;
    const start = performance.now();
    await using stack = new AsyncDisposableStack();
    try {
      found.push(await shapeGroups[name]!(await startSides(stack), { scale, rounds: flags.rounds, isChosen }));
    } catch (error) {
      // An interrupt also ends the servers.
      if (!stop.aborted) throw error;
    }
    console.error(`${name}: ${Math.round((performance.now() - start) / 1000)} s`);
  }
  return reportOf(found);
}

function reportOf(found: readonly Findings[]): string {
  const cellsOf = (row: Row) => {
    const { name, rounds = [row] } = row;
    const figures = (["redis", "ours"] as const).map((side) => formatSamples(rounds.map((round) => round[side])));
    return [name, ...figures, row.redis > 0 ? ratioOf(row).toFixed(2) : ""];
  };
  const table = (...rows: readonly (readonly unknown[])[]) =>
    rows.toSpliced(1, 0, ["---", "--:", "--:", "--:"]).map((row) => `| ${row.join(" | ")} |\n`).join("");
  const targets = found.flatMap(({ targets }) => targets)
    .map(({ name, figure, max }) => [name, figure.toFixed(2), max, figure <= max ? "yes" : "**no**"]);
  const details = found.flatMap(({ tables }) => Object.entries(tables)).filter(([, rows]) => rows.length > 0)
    .map(([unit, rows]) => table([unit, "Redis", "Dynomite", "ratio"], ...rows.map(cellsOf)));
  return [table(["target", "figure", "at most", "holds"], ...targets), ...details].join("\n");
}
