/**
 * Runs one plan with whole nodes, at `dc_quorum`. The same plan and seed give the same run.
 *
 *     plan.ts --steps--> operator.ts --> world.ts: machines, network, clock <-- workload.ts: clients
 *                                            ^
 *                                        checks.ts: rings, datastores, settings
 *
 * The checks see what clients and operators see, so they don't depend on how the nodes agree on their members.
 */
import type { Violation } from "../../support/sim_world.ts";
import { watch } from "./checks.ts";
import { Operator } from "./operator.ts";
import { describe, type Plan } from "./plan.ts";
import type { ViolationKind } from "./violations.ts";
import { Workload } from "./workload.ts";
import { World } from "./world.ts";

const RUN_MS_MAX = 3_600_000;
/** Clients run for this time before the first step. */
const WARM_UP_MS = 1_000;

export interface Result {
  /** The first one of each kind, in the order in which they were found. */
  readonly violations: readonly Violation<ViolationKind>[];
  readonly answered: number;
  readonly virtualMs: number;
}

export interface RunOptions {
  /** Gets the steps, the logs of the nodes, and the violations. */
  readonly print?: (line: string) => void;
  /** The run ends at the first violation of this kind. */
  readonly stopAt?: ViolationKind;
}

/** Only one run at a time is possible. */
export async function simulate(
  { layout, steps }: Plan,
  seed: number,
  { print, stopAt }: RunOptions = {},
): Promise<Result> {
  const world = new World(layout, seed, print);
  const workload = new Workload(world);
  const operator = new Operator(world, workload);
  const main = async () => {
    await operator.found();
    if (operator.isStuck) return;
    workload.noteStep();
    world.spawn(watch(world));
    await world.sleep(WARM_UP_MS);
    for (const step of steps.at(-1)?.do === "settle" ? steps : [...steps, { do: "settle" } as const]) {
      world.trace(describe(step));
      workload.noteStep();
      await operator.perform(step);
      if (operator.isStuck) break;
    }
    await workload.audit();
  };
  await world.run(main(), RUN_MS_MAX, () => world.has(stopAt));
  return { violations: world.violations, answered: workload.answered, virtualMs: world.elapsedMs };
}
