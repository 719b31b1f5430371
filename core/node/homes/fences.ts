/** Asks the primaries and nodes of any datacenter what a change of homes needs to know. */
import { type ClientCommand, CommandKind, emptyCommand } from "../../effects/effect.ts";
import { Consistency } from "../../pipeline/consistency.ts";
import { type FenceReport, readFence } from "../../replication/replica/primary/home_fence.ts";
import type { Replication } from "../../replication/replication.ts";
import type { ClusterState } from "../settings/cluster_state.ts";

/** The longest wait for all nodes to have a rule. */
export const SPREAD_MS = 1_000;
const FENCE = emptyCommand(CommandKind.Fence);

export interface FencingNode {
  readonly logs: Pick<Replication, "routing" | "router">;
  readonly settings: { readonly state: Pick<ClusterState, "nodes" | "ask"> | undefined };
}

export class Fences {
  readonly #node: FencingNode;

  constructor(node: FencingNode) {
    this.#node = node;
  }

  /** Those with replicas. */
  get datacenters(): readonly string[] {
    return [...new Set(this.#node.logs.routing.topology.voters.map(({ datacenter }) => datacenter))].sort();
  }
  /** True if a log of the datacenter has no majority, as far as this node knows. */
  seemsLost(datacenter: string): boolean {
    const router = this.#routerOf(datacenter);
    return this.#node.logs.routing.ids.some((log) => router.seemsUnavailable(log, Consistency.Quorum));
  }
  /** The number of a datacenter in its epochs. */
  numberOf(datacenter: string): number | undefined {
    return this.#routerOf(datacenter).datacenter;
  }

  async fence(datacenter: string, log: number): Promise<FenceReport | undefined> {
    const reply = await this.ask(datacenter, log, FENCE);
    return reply && readFence(reply);
  }
  /** Resolves with the report of each log; undefined if one fails. */
  async fenceAll(datacenter: string): Promise<readonly FenceReport[] | undefined> {
    const reports = await Promise.all(this.#node.logs.routing.ids.map((log) => this.fence(datacenter, log)));
    return reports.every((report) => report !== undefined) ? reports : undefined;
  }
  /** The reports of one log, by datacenter. */
  async round(datacenters: readonly string[], log: number): Promise<ReadonlyMap<string, FenceReport | undefined>> {
    return new Map(await Promise.all(datacenters.map(async (name) => [name, await this.fence(name, log)] as const)));
  }
  /** Sends a command to the log's primary in a datacenter. Resolves with undefined if that fails. */
  ask(datacenter: string, log: number, command: ClientCommand): Promise<Uint8Array | undefined> {
    const router = this.#routerOf(datacenter);
    // A ring change waits until no request is in flight.
    if (router.hasPausedClients) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const sink = { replied: (reply: Uint8Array) => resolve(reply.slice()), failed: () => resolve(undefined) };
      router.submit(log, command, Consistency.Quorum, sink);
    });
  }
  /**
   * A node that couldn't write the rules to its file confirms a fence anyway, and would forget them in a restart.
   * Resolves with the datacenters in which such nodes may be part of a majority that doesn't know the rules.
   */
  async findUnstored(datacenters: readonly string[]): Promise<readonly string[]> {
    const { logs: { routing }, settings: { state } } = this.#node;
    const nodes = state!.nodes.filter(({ datacenter }) => datacenters.includes(datacenter));
    const answers = await state!.ask(nodes, { type: "homes", definitions: [] }, SPREAD_MS);
    return datacenters.filter((name) => {
      const isIn = ({ datacenter }: { readonly datacenter: string }) => datacenter === name;
      const votes = nodes.filter(isIn).map((node) => answers.get(node.name)?.agrees);
      const copies = new Set(routing.topology.voters.filter(isIn).map(({ rack }) => rack)).size;
      return votes.includes(false) && 2 * votes.filter((vote) => vote !== true).length > copies;
    });
  }
  #routerOf(datacenter: string): Replication["router"] {
    const { router, routing } = this.#node.logs;
    return datacenter === routing.datacenter ? router : router.to(datacenter);
  }
}
