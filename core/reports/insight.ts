/** What any node can tell about the requests and keys of its whole datacenter (node/insight/). */
import type { HotKeysJson } from "../stats/hot_keys.ts";
import type { SlowEntry } from "../stats/slow_log.ts";
import type { ShownKey } from "../stats/shown_key.ts";

/** The nodes that a query covers: this process, the workers of its machine, or all nodes of its datacenter. */
export type Extent = "node" | "machine" | "datacenter";

/** The `host:port` of the nodes that a result lacks: they are down, too slow, or run C Dynomite. */
type Missing = readonly string[];

/** @internal */
export interface MergedSlowLog {
  /** The newest entries first, each with the `host:port` of the node that has logged it. */
  readonly entries: readonly (SlowEntry & { readonly node: string })[];
  /** The number of entries in all logs. */
  readonly length: number;
  readonly missing: Missing;
}

/** @internal */
export interface DatacenterInsight {
  /** With `resets`, the logs are emptied. */
  readSlowLog(extent: Extent, count: number, resets?: boolean): Promise<MergedSlowLog>;
  readHotKeys(extent: Extent): Promise<HotKeysJson & { readonly missing_nodes: Missing }>;
  /** Settles once the other nodes forward their clients' requests to this node's monitors. */
  startMonitoring(): Promise<void>;
}

/** The types of event that one node records for all. */
export type RecordedType = "primary" | "stall" | "flush" | "settings" | "backup" | "home";

/** @internal */
export interface EventRecorder {
  /** Logs an event, and sends it to all nodes. `text` follows this node's name, and must contain no password. */
  record(type: RecordedType, text: string, client?: string): void;
}

export interface BigKey extends ShownKey {
  readonly database: number;
  readonly bytes: number;
  /** The node whose copy was measured. */
  readonly node: string;
}

/** The body of `/bigkeys`. */
export interface BigKeysBody {
  readonly state: "none" | "running" | "finished" | "stopped";
  /** When the search began, in wall-clock ms. */
  readonly time: number | null;
  readonly scanned_keys: number;
  /** Why some keys weren't measured. */
  readonly problem: string | null;
  /** The largest first. */
  readonly keys: readonly BigKey[];
}
