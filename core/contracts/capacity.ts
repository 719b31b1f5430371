/** How close a node is to its limits. This is part of the node's report (node_report.ts). */
import { amount } from "../lib/amounts.ts";

interface Use {
  readonly usedBytes: number;
  /** 0 for no limit. */
  readonly limitBytes: number;
  /** Commands that add data are refused. */
  readonly isFull: boolean;
}
export interface Memory extends Use {
  /** True if the datastore frees memory at the limit, by evicting keys or by keeping values only in its data file. */
  readonly makesRoom: boolean;
}
export interface Capacity {
  /** The datastore's memory. A node report includes it only for the embedded engine. */
  readonly memory?: Memory | undefined;
  /** The counters of the embedded engine. */
  readonly cache?: Pick<DataUsage, "hits" | "misses" | "evicted"> | undefined;
  /** The usage of the file system that holds the embedded engine's data file. */
  readonly disk?: Use | undefined;
  /** Describes corruption in the data file that hasn't been repaired yet. */
  readonly damage?: string | undefined;
  /** When the first of the node's certificates expires, in wall clock ms. */
  readonly expiresAt?: number | undefined;
}

/** What a datastore holds, and how it is used. A figure that a server doesn't report is NaN. */
export interface DataUsage {
  readonly keys: number;
  readonly usedBytes: number;
  /** 0 for no limit. */
  readonly limitBytes: number;
  /** An estimate of the memory that can't be freed at the limit. Writes fail when this reaches it. */
  readonly unevictableBytes: number;
  /** The size of the cold values and of the data file, if the embedded engine has one. */
  readonly coldBytes?: number;
  readonly fileBytes?: number;
  readonly hits: number;
  readonly misses: number;
  readonly evicted: number;
}

const NEARLY_FULL = 0.9;
const RENEWAL_DAYS = 14;

export function daysLeft(expiresAt: number, now: number): number {
  return Math.floor((expiresAt - now) / 86_400_000);
}

/** Returns the capacity problems that an operator should act on. `failing` is true if clients are affected. */
export function findLimits({ memory, disk, damage, expiresAt }: Capacity, now: number) {
  const found: { about: "memory" | "disk" | "file" | "certificate"; failing: boolean; text: string }[] = [];
  for (const [about, use] of [["memory", memory], ["disk", disk]] as const) {
    const share = use?.limitBytes ? use.usedBytes / use.limitBytes : 0;
    // Whether a full disk makes writes fail depends on the other replicas (coordinator/client_problems.ts).
    if (use?.isFull) found.push({ about, failing: about === "memory", text: `its ${about} is full` });
    else if (share >= NEARLY_FULL && !(about === "memory" && memory!.makesRoom)) {
      found.push({ about, failing: false, text: `its ${about} is ${Math.floor(100 * share)}% full` });
    }
  }
  if (damage !== undefined) found.push({ about: "file", failing: false, text: damage });
  const days = daysLeft(expiresAt ?? Infinity, now);
  if (days >= RENEWAL_DAYS) return found;
  const text = `a certificate ${days < 0 ? "has expired" : `expires in ${amount(days, "day")}`}`;
  return [...found, { about: "certificate" as const, failing: days < 0, text }];
}
