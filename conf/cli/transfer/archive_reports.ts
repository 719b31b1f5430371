/** `dynomite restore --list` and `--check`. Both return the exit code. */
import { type Catalog, describeLastGood } from "../../../core/backup/archive/catalog.ts";
import {
  countAtEnd,
  explainGap,
  findBursts,
  findFlushes,
  type Flush,
  gapsOf,
} from "../../../core/backup/archive/events.ts";
import { BadObject, timeOf, unlessBad } from "../../../core/backup/archive/format.ts";
import { formatTime, timeZone } from "../../../core/backup/archive/times.ts";
import type { Store } from "../../../core/backup/stores/store.ts";
import { amount, bytes } from "../../../core/lib/amounts.ts";
import { checkArchive } from "../../transfer/archive/check.ts";
import { Progress } from "../shared/progress.ts";
import { printable } from "../shared/text_table.ts";

const FLUSHES_MAX = 100;

export async function listArchive(store: Store, catalog: Catalog, isJson: boolean): Promise<number> {
  const problems = [
    ...catalog.missing.map(({ name, time }) => `${name} is missing${describeLastGood(catalog, time)}`),
    ...catalog.damage.filter(({ object }) => catalog.names.has(object))
      .map(({ object }) => `${object} is damaged${describeLastGood(catalog, timeOf(object))}`),
  ];
  const note = (error: unknown) => {
    if (!(error instanceof BadObject)) throw error;
    problems.push(`${error.message}; some events aren't listed`);
    return [];
  };
  const periods = await Array.fromAsync(catalog.intact.periods, async (period) => ({
    ...period,
    keys: await countAtEnd(store, catalog.intact, period).catch(unlessBad),
  }));
  const flushes: Pick<Flush, "time" | "command" | "keysBefore">[] = [];
  try {
    for await (const { time, command, keysBefore } of findFlushes(store, catalog)) {
      if (flushes.unshift({ time, command, keysBefore }) === FLUSHES_MAX) break;
    }
  } catch (error) {
    note(error);
  }
  const deletions = await findBursts(store, catalog).catch(note);
  const gaps = await Array.fromAsync(gapsOf(catalog), (gap) => explainGap(store, catalog, gap));
  const about = (keys: number | undefined, when: string) =>
    keys === undefined ? "" : ` (about ${amount(keys, "key")} ${when})`;
  const events = [
    ...periods.map(({ from, to, keys }) => [from, `restorable until ${formatTime(to)}${about(keys, "then")}`] as const),
    ...flushes.map(({ time, command, keysBefore }) => [time, command + about(keysBefore, "before")] as const),
    ...deletions.map(({ from, to, keys, keysBefore }) =>
      [from, `${amount(keys, "key")} deleted until ${formatTime(to)}${about(keysBefore, "before")}`] as const
    ),
    ...gaps.map(({ from, reason }) => [from, `gap: ${reason}`] as const),
  ].sort(([a], [b]) => a - b).map(([time, text]) => `${formatTime(time)}  ${text}`);
  const lines = [
    periods.length === 0 ? "no moment can be restored" : `time zone: ${timeZone()}`,
    ...events,
    ...problems,
  ];
  console.log(
    isJson ? JSON.stringify({ periods, gaps, flushes, deletions, problems }) : lines.map(printable).join("\n"),
  );
  return problems.length === 0 ? 0 : 1;
}

export async function printCheck(store: Store, catalog: Catalog, isJson: boolean): Promise<number> {
  using progress = new Progress();
  const result = await checkArchive(store, catalog, progress);
  const { objects, keys, changes, problems } = result;
  const summary = `checked ${amount(objects, "object")} (${bytes(result.bytes)}) with ${amount(keys, "key")} and ` +
    `${amount(changes, "change")}: ${problems.length === 0 ? "no problem" : amount(problems.length, "problem")}`;
  const end = problems.length === 0 ? [`the archive ends at ${formatTime(catalog.newest!.to)}`] : [];
  const lines = isJson ? [JSON.stringify({ ...result, periods: catalog.periods })] : [...problems, summary, ...end];
  for (const line of lines) progress.print(line);
  return problems.length === 0 ? 0 : 1;
}
