/** The part of a node's report (node_report.ts) that serves automatic groups. */
import { array, boolean, type GenericSchema, number, object, optional, picklist, string } from "valibot";
import { type LearnedGroups, learnedGroupsSchema } from "../contracts/automatic_groups.ts";
import { amount, bytes as formatSize } from "../lib/amounts.ts";
import type { AutomaticBody } from "./admin_bodies.ts";

/** The keys, in latin-1, that one request has used atomically. It stands for `count` requests. */
export interface UsageSample {
  readonly database: number;
  readonly keys: readonly string[];
  readonly count: number;
  /** The keys are those of several pipelined requests, so they show load, but not what belongs together. */
  readonly isBatch?: boolean | undefined;
  /** A script may have used more keys, which the sample couldn't see. */
  readonly isPartial?: boolean | undefined;
  /**
   * The keys are the first ones of two consecutive writes in a pipeline: scripts that need tries, or other commands.
   * `isBatch` is set too, for planning nodes that don't know this field.
   */
  readonly pair?: "scripts" | "commands" | undefined;
}

/** Estimates for one group. `rate` counts the requests per second that use several of its keys. */
export interface GroupFigures {
  readonly keys: number;
  readonly bytes: number;
  readonly rate: number;
}

export interface GroupingReport {
  /** True while a backup or a verification runs, which a move of keys would restart. */
  readonly isBusy: boolean;
  /** The databases that clients have swapped. Nodes pass them on, so they outlast a rolling restart. */
  readonly swapped?: readonly number[] | undefined;
  /** Only while the ring has a single shard. */
  readonly learned?: LearnedGroups | undefined;
  /** Only in reports to the planning node: the samples since the last such report. */
  readonly samples?: readonly UsageSample[] | undefined;
  /** Only from the planning node: the figures of each group. `digest` identifies the list of groups. */
  readonly measured?: { readonly digest: string; readonly figures: readonly GroupFigures[] } | undefined;
  /** Only from the planning node: why keys that are used together are apart. */
  readonly refusals?: readonly string[] | undefined;
}

export const groupingReportSchema: GenericSchema<GroupingReport> = object({
  isBusy: boolean(),
  swapped: optional(array(number())),
  learned: optional(learnedGroupsSchema),
  samples: optional(
    array(
      object({
        database: number(),
        keys: array(string()),
        count: number(),
        isBatch: optional(boolean()),
        isPartial: optional(boolean()),
        pair: optional(picklist(["scripts", "commands"])),
      }),
    ),
  ),
  measured: optional(
    object({ digest: string(), figures: array(object({ keys: number(), bytes: number(), rate: number() })) }),
  ),
  refusals: optional(array(string())),
});

/** One line for operators. */
export function describeGroupStatus(
  { name, state, nodes, keys, bytes, rate }: AutomaticBody["groups"][number],
): string {
  const where = nodes === null ? "for each ID" : `on ${nodes.join(", ")}`;
  const texts = {
    learned: `will stay together${nodes === null ? ` ${where}` : ""} when a rack grows`,
    gathering: `are being gathered ${where}`,
    together: `are kept together ${where}`,
    spreading: "are leaving their group",
  };
  const size = keys === null ? "" : ` (about ${amount(keys, "key")}, ${formatSize(bytes!)})`;
  const reason = rate ? `they are used together ${amount(rate, "time")} per second` : "they were used together";
  return `the keys ${name}${size} ${texts[state]}${state === "spreading" ? "" : `, because ${reason}`}`;
}
