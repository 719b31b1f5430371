/** The seeds of random tests in the simulator. `DYNOMITE_SIM_SEEDS=200` runs 200 of them, `201-400` the next 200. */
import { messageOf } from "../../core/system/logger.ts";

/** The values of the option replication, the default first. */
const replications = ["ordered", "leaderless"] as const;

/** `count`: how many run by default. After the quick run, the runner leaves out the seeds that it has had. */
export function simSeeds(count: number): number[] {
  const value = Deno.env.get("DYNOMITE_SIM_SEEDS") ?? String(count);
  const [, first = "1", last] = /^(?:(\d+)-)?(\d+)$/.exec(value) ?? [];
  if (last === undefined) {
    throw new TypeError(`DYNOMITE_SIM_SEEDS: expected a count or a range such as 201-400, got "${value}"`);
  }
  const done = Number(Deno.env.get("DYNOMITE_SIM_SEEDS_DONE") ?? -1);
  return Array.from({ length: Number(last) - Number(first) + 1 }, (_, i) => Number(first) + i).filter((seed) =>
    seed > done
  );
}

/** Each seed with each kind of replication. `name` ends the name of a test, so `--filter=ordered` selects one kind. */
export function simRuns(count: number) {
  return replications.flatMap((replication) =>
    simSeeds(count).map((seed) => ({ seed, replication, name: `${replication}, seed ${seed}` }))
  );
}

/** For `deno task sim`: prints the seeds for which `run` throws, and the sums of the counts that it returns. */
export async function runSeeds(from: number, count: number, run: (seed: number) => Promise<Record<string, number>>) {
  const sums = new Map<string, number>();
  let failed = 0;
  for (let seed = from; seed < from + count; seed++) {
    try {
      for (const [name, value] of Object.entries(await run(seed))) sums.set(name, (sums.get(name) ?? 0) + value);
    } catch (error) {
      failed++;
      console.log(`seed ${seed}: ${messageOf(error)}`);
    }
  }
  console.log(
    `${count - failed} passed, ${failed} failed; ${[...sums].map(([name, sum]) => `${sum} ${name}`).join(", ")}`,
  );
  if (failed > 0) Deno.exitCode = 1;
}
