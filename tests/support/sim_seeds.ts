/** The seeds of random tests in the simulator. `DYNOMITE_SIM_SEEDS=200` runs 200 of them, `201-400` the next 200. */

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
