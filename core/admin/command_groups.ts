import type { Command, StatsGroup } from "../request.ts";

export type CommandGroup = StatsGroup | "other";

/**
 * Sum of `counts`, which is indexed by command id, over the commands of a group. C Dynomite counts some commands in
 * surprising groups (INCRBY and most list commands in `other`, set commands in `set`); here each command is in the group
 * of its name or data type.
 */
export function countGroup(group: CommandGroup, commands: readonly Command[], counts: Float64Array): number {
  let sum = 0;
  for (const { id, groups = [] } of commands) {
    if (group === "other" ? groups.length === 0 : groups.includes(group)) sum += counts[id]!;
  }
  return sum;
}
