/** Runs of `dynomite torture` with chosen faults. They are much shorter than those of a seed. */
import { assert, assertEquals } from "@std/assert";
import type { Fault } from "../../conf/tools/torture/fault.ts";
import type { Layout, LayoutOptions } from "../../conf/tools/torture/layout.ts";
import { describeResults, hasPassed, type Results } from "../../conf/tools/torture/report.ts";
import { Torture } from "../../conf/tools/torture/torture.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";

/** Longer than `primary_timeout`, so that a silent primary is replaced. */
const FAULT_MS = 1_500;
const SICK_MS = 6_000;

type CreateLayout = (options: LayoutOptions) => Layout | Promise<Layout>;
type Schedule = readonly (readonly Fault[])[];

/** Runs the sequences at the same time, and asserts that all their faults have happened and all checks have passed. */
export function assertSurvives(createLayout: CreateLayout, ...sequences: Schedule): Promise<Results> {
  return assertRestores(undefined, createLayout, ...sequences);
}

/** Like `assertSurvives`, with a continuous backup that is restored this many times. */
export async function assertRestores(
  restores: number | undefined,
  createLayout: CreateLayout,
  ...sequences: Schedule
): Promise<Results> {
  const level = Consistency.Quorum;
  const layout = await createLayout({ level, nodesPerRack: 1 });
  const faults = sequences.map((sequence) =>
    sequence.map((fault) => ({ startMs: 0, endMs: fault.kind === "sick" ? SICK_MS : FAULT_MS, fault }))
  );
  const folder = await Deno.makeTempDir({ prefix: "dynomite_torture_" });
  const options = { durationMs: 0, seed: 1, clients: 6, level, layout, folder, faults, restores };
  const results = (await new Torture(options, console.log).run())!;
  assert(hasPassed(results), [...describeResults(results), `logs and data: ${folder}`].join("\n"));
  assertEquals(results.faults.length, sequences.flat().length);
  assert(results.acknowledged > 0 && results.linearizability.operations > 0);
  assert(layout.memcached !== undefined || results.pipelines!.requests > 0);
  await Deno.remove(folder, { recursive: true });
  return results;
}
