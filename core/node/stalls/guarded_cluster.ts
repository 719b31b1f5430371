/** A node's datacenter, as its `StallGuard` sees it. */
import type { DataStore } from "../../contracts/datastore.ts";
import type { WatchdogSettings } from "../../contracts/request_guard.ts";
import { clientOf } from "../../effects/effect.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Request } from "../../pipeline/request.ts";
import type { Replication } from "../../replication/replication.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import type { Clients } from "../clients.ts";
import type { NodeOptions } from "../options.ts";
import type { GuardedCluster } from "./stall_guard.ts";

/** `watchdog_timeout: auto`. The slowest commands, such as SORT of ten million elements, take about half a minute. */
const EXIT_MS = 120_000;
/** A script can take as long again to undo or to log, and may have waited for another one. */
const SCRIPT_LIMITS = 4;
/** The peers fail over after `primary_timeout`. The rest of that time is for the report to reach them. */
const REPORT_SHARE = 1 / 3;

interface GuardedNode {
  readonly options: Pick<NodeOptions, "logs" | "watchdogTimeoutMs">;
  readonly parts: { readonly protocol: Protocol };
  readonly topology: Topology;
  readonly logs: Pick<Replication, "status">;
  readonly clients: Pick<Clients, "list">;
  readonly dataStore: Pick<DataStore, "scriptLimitMs">;
}

/** When a stuck process ends; 0 for never. `option` is undefined for `auto`, and `scriptLimitMs` 0 for no limit. */
export function exitMsOf(option: number | undefined, scriptLimitMs: number | undefined): number {
  if (option !== undefined) return option;
  return scriptLimitMs === 0 ? 0 : Math.max(EXIT_MS, SCRIPT_LIMITS * (scriptLimitMs ?? 0));
}

export class NodeCluster implements GuardedCluster {
  readonly #node: GuardedNode;
  #settings: WatchdogSettings | undefined;
  /** The topology from which `#settings` was made. */
  #topology: Topology | undefined;

  constructor(node: GuardedNode) {
    this.#node = node;
  }

  get #members(): readonly TopologyNode[] {
    const { nodes, local } = this.#node.topology;
    return nodes.filter(({ datacenter }) => datacenter === local.datacenter);
  }
  get settings(): WatchdogSettings {
    const { topology, options, dataStore } = this.#node;
    const exitMs = exitMsOf(options.watchdogTimeoutMs, dataStore.scriptLimitMs);
    if (this.#topology === topology && this.#settings?.exitMs === exitMs) return this.#settings;
    this.#topology = topology;
    const address = addressOf(topology.local);
    const peers = this.#members.map(addressOf).filter((peer) => peer !== address);
    return this.#settings = { address, peers, reportMs: REPORT_SHARE * options.logs!.primaryTimeoutMs, exitMs };
  }

  isDown(address: string): boolean {
    return this.#members.some((node) => addressOf(node) === address && this.#node.logs.status.isDown(node));
  }
  hasStopped(address: string): boolean {
    return this.#members.some((node) => addressOf(node) === address && this.#node.logs.status.hasStopped(node));
  }
  isComplete(): boolean {
    const { status } = this.#node.logs;
    return this.#members.every((node) => !status.isDown(node) && status.hasAllKeysAt(node) !== false);
  }
  isRecorder(stalled: string): boolean {
    const { topology, logs: { status } } = this.#node;
    const up = this.#members.filter((node) => !status.isDown(node)).map(addressOf);
    return up.filter((address) => address !== stalled).sort()[0] === addressOf(topology.local);
  }

  findClient(test: (request: Request) => boolean): string {
    const { logs, clients, parts: { protocol } } = this.#node;
    const parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
    for (const { bytes, start, end, client } of logs.status.unansweredCommands()) {
      parser.reset();
      if (!client || parser.parse(bytes, start, end) !== end || !test(parser.request)) continue;
      const senders = clients.list().filter((one) => clientOf(one) === client && one.replies.count > 0);
      if (senders.length === 1) return senders[0]!.remote;
    }
    return "";
  }
}
