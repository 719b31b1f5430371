/** Sets and moves homes, with the command of docs/concepts/homes.md. */
import type { Cluster } from "./cluster.ts";
import { ClusterError } from "../../cluster/plan.ts";
import type { HomeMove } from "./fault.ts";
import type { Layout } from "./layout.ts";
import { after } from "../../../core/contracts/failover.ts";
import { type Card, deckOf, pick, planSequence, type Schedule, type ScheduleOptions } from "./schedule.ts";
import type { Random } from "../../../core/system/random.ts";

const PAUSE_MS = { min: 1_000, max: 3_000 };

/** Gives the prefixes to the datacenters in turn. */
export async function setHomes(cluster: Cluster, { homes = [], hasSuccessors }: Layout): Promise<void> {
  const { datacenters, nodes: [first] } = cluster;
  for (const [index, prefix] of homes.entries()) {
    const home = datacenters[index % datacenters.length]!;
    await cluster.runCommand(first!, [
      "home",
      prefix,
      home,
      ...hasSuccessors ? ["--then", after(home, datacenters).join()] : [],
    ]);
  }
}

/** A sequence that moves each home of `setHomes` to another datacenter in turn. */
export function planMoves(
  prefixes: readonly string[],
  datacenters: readonly string[],
  options: ScheduleOptions,
): Schedule[number] {
  const { random } = options;
  const homes = prefixes.map((_, index) => index % datacenters.length);
  const cards = prefixes.map((prefix, index): Card => () => {
    const home = homes[index] = (homes[index]! + 1 + random.below(datacenters.length - 1)) % datacenters.length;
    return [{ kind: "move", nodes: [], prefix, datacenter: datacenters[home]! }, 1_000, 1_000];
  });
  return planSequence(options, PAUSE_MS, deckOf(cards, random));
}

export interface MoveContext {
  readonly cluster: Cluster;
  readonly random: Random;
  /** True if another fault, or the recovery from it, has overlapped the last `ms`. */
  wasDisturbed(ms: number): boolean;
  report(line: string): void;
}

/**
 * A move needs all datacenters, so it can fail during another fault. Like an operator, this then repeats the command.
 *
 * @throws {ClusterError} if it fails without such a reason, or for too long.
 */
export function moveHome({ prefix, datacenter }: HomeMove, context: MoveContext): Promise<void> {
  const { cluster, random, wasDisturbed, report } = context;
  return cluster.waitFor(`${prefix} didn't move to ${datacenter}`, [], async () => {
    const running = [...cluster.members].filter(({ process }) => process.isRunning);
    if (running.length === 0) return "no node is running";
    const start = performance.now();
    try {
      await cluster.runCommand(pick(running, random), ["home", prefix, datacenter]);
    } catch (error) {
      if (!(error instanceof ClusterError) || !wasDisturbed(performance.now() - start)) throw error;
      report(error.message.replace(/; see \S+$/, ""));
      return error.message;
    }
  });
}
