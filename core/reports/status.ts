/** The verdict on a cluster, which `dynomite status` and the dashboard show (admin/verdict.ts). */
import { bytes, count, duration } from "../lib/amounts.ts";
import type { Region, RingNode, RuleRow } from "./admin_bodies.ts";

/** The index is the exit code of `dynomite status`, as for the checks of Nagios. */
export const statusLevels = ["healthy", "degraded", "failing", "unknown"] as const;

export interface Finding {
  readonly level: typeof statusLevels[number];
  readonly text: string;
  readonly remedy?: string;
}

/** The body of `/status`. */
export interface StatusBody {
  readonly status: Finding["level"];
  readonly summary: string;
  /** The worst first. */
  readonly findings: readonly Finding[];
  /** These two are absent in a cluster of one datacenter. */
  readonly regions?: readonly Region[];
  readonly rules?: readonly RuleRow[];
}

/** The stats port of a node that doesn't run yet sends this header with status 503 (admin/starting.ts). */
export const STARTING_HEADER = "dynomite-starting";

type Replicas = NonNullable<RingNode["replicas"]>;

/** Lag below this isn't shown: under load, some entries are always in flight. */
const NORMAL_LAG_MS = 100;

/**
 * `1,234 entries behind (12 s)`, `copying keys: 12,300 of 50,000, 40.0 MB/s, 3 m 5 s left`; empty if the replicas are up to date, or if
 * nothing is known of them.
 */
export function describeLag(replicas: Replicas): string {
  const { lag_entries, lag_ms, keys_copied, keys_left, keys_per_second, bytes_per_second } = replicas;
  if (keys_copied !== null) {
    return [
      `copying keys: ${count(keys_copied)} ${keys_left === null ? "done" : `of ${count(keys_copied + keys_left)}`}`,
      ...bytes_per_second === undefined ? [] : [`${bytes(bytes_per_second)}/s`],
      ...keys_left && keys_per_second ? [`${duration(1000 * keys_left / keys_per_second)} left`] : [],
    ].join(", ");
  }
  if (replicas.complete === false) return "incomplete: waiting for a resync";
  return lag_ms < NORMAL_LAG_MS
    ? ""
    : `${count(lag_entries)} ${lag_entries === 1 ? "entry" : "entries"} behind (${duration(lag_ms)})`;
}

/** Describes an outage: `writes fail for some keys: write needs 2 of 3 racks`. */
export function describeFailing(
  { what, all_keys, reason }: { what: string; all_keys: boolean; reason: string },
): string {
  return `${what} fail${all_keys ? "" : " for some keys"}: ${reason}`;
}
