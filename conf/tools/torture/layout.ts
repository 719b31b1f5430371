/** What differs between the clusters that `torture` can run. Processes, links, faults and checks are shared. */
import type { Consistency } from "../../../core/pipeline/consistency.ts";
import type { Checklist } from "./checklist.ts";
import type { LinkRule } from "./links.ts";
import type { NodePorts } from "./ports.ts";
import type { Schedule, ScheduleOptions } from "./schedule.ts";

export interface LayoutOptions {
  readonly level: Consistency;
  /** The number of nodes in each rack: 1 or 2. */
  readonly nodesPerRack: number;
  /** The program of the Redis server behind each node. Default: the embedded engine. */
  readonly redisServer?: string | undefined;
  /** The nodes speak Memcached's protocol; with `server`, each in front of its own process of that program. */
  readonly memcached?: { readonly server?: string | undefined } | undefined;
  /** The number of workers of each node with `--host`: 1 or 2. Default: 1. */
  readonly workers?: number | undefined;
}

export interface NodeName {
  /** `node2`, or `dc1 rack2`. */
  readonly name: string;
  readonly datacenter: string;
  /** Only if the racks are regions. */
  readonly rack?: string;
}

/** The ports and files of one node. */
export interface Machine {
  /** Its position in `Layout.nodes`. */
  readonly index: number;
  readonly host: string;
  readonly ports: NodePorts;
  /** Paths. `data` is the data file. It is in the folder `disk`, which is emptied when the node loses its data. */
  readonly files: { readonly conf: string; readonly log: string; readonly disk: string; readonly data: string };
}

export interface Layout extends Pick<LayoutOptions, "redisServer" | "memcached" | "workers"> {
  /** The name by which the nodes reach each other. Default: 127.0.0.1. */
  readonly host?: string;
  /** The credentials, if the ports need any. */
  readonly checklist?: Checklist;
  /** The nodes have configuration files in place of `--host`. */
  readonly isStatic?: boolean;
  /** A short description, such as `6 nodes in 2 datacenters`. */
  readonly summary: string;
  /** All nodes, including those that join later. At most `NODES_MAX`. */
  readonly nodes: readonly NodeName[];
  /** The first members. The nodes of a group start together, when those before them are ready. */
  readonly startOrder: readonly (readonly number[])[];
  /** The delays between regions, which last for the whole run. */
  readonly distances?: readonly LinkRule[];
  /** The prefixes that have a home. The clients of all datacenters then share the keys that must be exact. */
  readonly homes?: readonly string[];
  /** True if the other two datacenters take those keys over when their home is lost. */
  readonly hasSuccessors?: boolean;
  /** The number of replicas of each key, in all datacenters together. */
  readonly copies: number;
  /**
   * Returns the flags of a node, and writes the files that they name. It is called before each start with an empty
   * disk; other starts repeat the flags. `members` are those that stay in the cluster, and may include this node. The
   * node has to reach its peers through its proxies (ports.ts).
   */
  configure(node: Machine, members: readonly Machine[]): readonly string[];
  planFaults(options: ScheduleOptions): Schedule;
}
