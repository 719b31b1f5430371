/** Sets and moves homes, with the command of docs/concepts/homes.md. */
import type { Cluster } from "./cluster.ts";
import { ClusterError } from "../../cluster/plan.ts";
import type { HomeMove } from "./fault.ts";
import { pick } from "./schedule.ts";
import type { Random } from "../../../core/system/random.ts";

/** Gives the prefixes to the datacenters in turn. */
export async function setHomes(cluster: Cluster, prefixes: readonly string[]): Promise<void> {
  const { datacenters, nodes: [first] } = cluster;
  for (const [index, prefix] of prefixes.entries()) {
    await cluster.runCommand(first!, ["home", prefix, datacenters[index % datacenters.length]!]);
  }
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
