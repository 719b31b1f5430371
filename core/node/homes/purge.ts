/**
 * Removes from this node all that it has of the keys which a rule has barred from its datacenter
 * (docs/internals/residency.md):
 *
 *     delete    the primaries delete the keys, in this datacenter only
 *     drop      the logs drop their entries up to those deletions, once the other datacenters have them
 *     rewrite   the datastore rewrites its files
 *
 * The node stores for which rules it has done that, so it starts over after a restart.
 */
import { describeOnly, type Residency, storageIn } from "../../contracts/residency.ts";
import type { Rewrite } from "../../effects/replica_datastore.ts";
import { listOf } from "../../lib/amounts.ts";
import { type Cursor, purgeCommand, readMovingKeys } from "../../replication/replica/eviction/moving_keys.ts";
import type { LogReplica } from "../../replication/replica/log_replica.ts";
import type { Replication } from "../../replication/replication.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import type { ClusterState } from "../settings/cluster_state.ts";
import { Fences, SPREAD_MS } from "./fences.ts";

const PAUSE_MS = 250;
/** The last entries stay this long, for followers, feeds and retries. */
const KEPT_MS = 3_000;
const DROPPED_AT_ONCE = 10_000;

export interface PurgingNode {
  readonly clock: Clock;
  readonly options: { readonly datacenter: string };
  readonly logs: Pick<Replication, "routing" | "router" | "status">;
  readonly settings: { readonly state: Pick<ClusterState, "nodes" | "ask" | "purged" | "store"> | undefined };
  readonly homes: { readonly residency: Residency | undefined };
  readonly dataStore: { readonly logDatastore?: { rewrite?(): Rewrite | undefined } | undefined };
  readonly metrics: { readonly slowLog: { reset(): void } };
}

/** Thrown when the rules or the logs have changed, so that the purge starts over. */
class Outdated extends Error {}

export class Purge {
  readonly #node: PurgingNode;
  readonly #fences: Fences;
  /** What the running purge waits for; undefined if there is none. */
  #stage: string | undefined;
  #isClosed = false;

  constructor(node: PurgingNode) {
    this.#node = node;
    this.#fences = new Fences(node);
  }

  /** Why this node may still have barred keys; undefined if it has none. */
  get problem(): string | undefined {
    return this.#due.length === 0 ? undefined : this.#stage ?? "it hasn't begun to remove them";
  }
  /** When the rules that aren't done yet have barred their keys. */
  get #due(): readonly number[] {
    return this.#barredSince.filter((since) => !this.#node.settings.state!.purged.includes(since));
  }
  get #barredSince(): readonly number[] {
    const { homes: { residency }, options: { datacenter } } = this.#node;
    const barring = residency?.rules.filter((rule) => storageIn(rule, datacenter) === "barred") ?? [];
    return barring.map(({ storage }) => storage!.since);
  }

  /** Asks the nodes of the datacenters that pass the test. Returns a line for each that may still have barred keys. */
  async findExposed(isAsked: (node: { datacenter: string; isUp: boolean }) => boolean): Promise<readonly string[]> {
    const { homes: { residency }, settings: { state } } = this.#node;
    if (residency === undefined) return [];
    const nodes = state!.nodes.filter((node) => residency.has(node.datacenter, "barred") && isAsked(node));
    const answers = await state!.ask(nodes, { type: "purged" }, 2 * SPREAD_MS);
    return nodes.flatMap(({ name, datacenter }) => {
      const { problem } = answers.get(name) ?? { problem: "it doesn't answer" };
      const rules = residency.rules.filter((rule) => storageIn(rule, datacenter) === "barred").map(describeOnly);
      return problem === undefined ? [] : `${listOf(rules)}, but ${name} in ${datacenter} may have some: ${problem}`;
    });
  }

  /** To be called a few times per second. */
  update(): void {
    const { logs: { routing }, options } = this.#node;
    if (this.#stage !== undefined || this.#due.length === 0) return;
    if (routing.ids.length === 0 || routing.datacenter !== options.datacenter) return;
    this.#run().catch((error) => {
      if (!(error instanceof Outdated)) throw error;
    }).finally(() => this.#stage = undefined);
  }
  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<void> {
    const { clock, logs, settings: { state }, dataStore, metrics } = this.#node;
    const [barredSince, replicas] = [this.#barredSince, [...logs.status.replicas]];
    const pause = async (ms = PAUSE_MS) => {
      await sleep(ms, clock);
      const current = logs.status.replicas;
      const hasSameLogs = current.length === replicas.length && replicas.every((one) => current.includes(one));
      if (this.#isClosed || !hasSameLogs || this.#barredSince.join() !== barredSince.join()) throw new Outdated();
    };
    this.#stage = "it is deleting them";
    metrics.slowLog.reset();
    const ends = [];
    for (const replica of replicas) ends.push(await this.#delete(replica, pause));
    this.#stage = "its log has their changes until all datacenters have caught up";
    for (let ms = 0; ms < KEPT_MS; ms += PAUSE_MS) await pause();
    for (const [i, replica] of replicas.entries()) await dropEntries(replica, ends[i]!, pause);
    for (const rewrite = dataStore.logDatastore?.rewrite?.(); rewrite !== undefined;) {
      await pause();
      const problem = await rewrite.advance();
      if (problem === undefined) break;
      this.#stage = problem;
    }
    await pause(0);
    state!.purged = barredSince;
    state!.store();
  }
  /** Resolves with a position of the replica's log after which no entry names a barred key. */
  async #delete({ log, replicaSet: { id } }: LogReplica, pause: Pause): Promise<number> {
    const { datacenter } = this.#node.options;
    const untilDone = async <T>(attempt: () => Promise<T | undefined>): Promise<T> => {
      for (;; await pause()) {
        const result = await attempt();
        if (result !== undefined) return result;
      }
    };
    let cursor: Cursor | undefined;
    do {
      cursor = readMovingKeys(await untilDone(() => this.#fences.ask(datacenter, id, purgeCommand(cursor)))).cursor;
      await pause(0);
    } while (cursor !== undefined);
    const { own, merged } = await untilDone(() => this.#fences.fence(datacenter, id));
    while (log.isCopying || ![...own, ...merged].every((entry) => log.has(entry))) await pause();
    return log.end;
  }
}

type Pause = (ms?: number) => Promise<void>;

async function dropEntries({ log }: LogReplica, end: number, pause: Pause): Promise<void> {
  while (log.after < Math.min(end, log.end) || log.hasBacklog) {
    const count = Math.min(end, log.end, log.sharedWithOthers(), log.neededAfter) - log.after;
    if (count > 0) log.drop(Math.min(count, DROPPED_AT_ONCE));
    await pause(count > 0 ? 0 : PAUSE_MS);
  }
  log.eraseDropped();
}
