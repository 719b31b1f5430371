/**
 * Takes a datacenter out of service, and brings it back (docs/concepts/regions.md):
 *
 *     drain   move its homes -> mark it as resting -> wait until its clients have left, and the others have its writes
 *     undo    wait until it has the others' writes -> remove the mark -> move the homes back
 *
 * Each step follows from the rules and the datacenter's record alone, so any node can continue an interrupted command.
 *
 * Invariant: homes move while the datacenter is in service, and a home is recorded before it moves.
 */
import { Feature } from "../../contracts/cluster_version.ts";
import { describeKeys, type HomeChange, type HomeRule, isDatacenter, ruleNameOf } from "../../contracts/homes.ts";
import {
  definitionOfRest,
  type DrainProgress,
  type DrainRequest,
  NO_REST,
  type Rest,
} from "../../contracts/resting.ts";
import { awaitArrival, fence } from "../../coordinator/arrival.ts";
import type { Coordinator } from "../../coordinator/coordinator.ts";
import { Failure } from "../../pipeline/reply.ts";
import type { Replication } from "../../replication/replication.ts";
import type { EventRecorder } from "../../reports/insight.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import type { HomeMoves } from "../homes/home_moves.ts";
import type { ClusterState } from "../settings/cluster_state.ts";
import { namesOf, partnersOf, refusalOf, type Region, targetOf } from "./plan.ts";
import type { Resting } from "./resting.ts";
import { describeOnly } from "../../contracts/residency.ts";

/** A request waits this long for progress, and then says what it waits for. It is also the lag that an undo accepts. */
const WAIT_MS = 5_000;
const PAUSE_MS = 250;
/** The clients have left once none has written for this long. */
const QUIET_MS = 3_000;
const STORE_MS = 2_000;
/** Homes move together, because a request that uses two of them fails while only one has moved. */
const MOVES_AT_ONCE = 32;

export interface DrainingNode {
  readonly clock: Clock;
  readonly logs: Pick<Replication, "routing" | "router" | "version" | "ring">;
  readonly coordinator: Pick<Coordinator, "cluster">;
  readonly settings: {
    readonly state: Pick<ClusterState, "isSettled" | "rests" | "putHome" | "nodes" | "ask"> | undefined;
  };
  readonly homes: { readonly rules: readonly HomeRule[] };
  readonly homeMoves: Pick<HomeMoves, "change">;
  readonly resting: Pick<Resting, "all" | "has" | "datacenters" | "isReachable" | "askActivity">;
  readonly eventLog: EventRecorder;
}

export class Drains {
  readonly #node: DrainingNode;
  /** The datacenters for which a request is running. */
  readonly #busy = new Set<string>();

  constructor(node: DrainingNode) {
    this.#node = node;
  }

  /**
   * To be called a few times per second. After concurrent drains, or the removal of the others, all datacenters can be
   * marked. The last mark then ends, or it would take effect again when a datacenter joins.
   */
  update(): void {
    const { logs, resting, settings: { state } } = this.#node;
    if (!state?.rests.size || !logs.routing.isAgreed) return;
    const { datacenters } = resting;
    if (!datacenters.every((name) => this.#restOf(name).isResting)) return;
    const [last] = datacenters.toSorted((a, b) => this.#restOf(b).at - this.#restOf(a).at);
    if (last !== undefined) this.#record(last, { isResting: false });
  }
  /** Takes the next step. Resolves when there is something to report, or after some seconds of waiting. */
  async advance(request: DrainRequest, client: string): Promise<DrainProgress> {
    const { clock } = this.#node;
    if (this.#busy.has(request.datacenter)) return waiting("another request for this datacenter is still running");
    this.#busy.add(request.datacenter);
    try {
      for (const deadline = clock.now() + WAIT_MS;; await sleep(PAUSE_MS, clock)) {
        const progress = await this.#step(request, client);
        if ("failure" in progress || progress.lines.length > 0 || clock.now() >= deadline) return progress;
      }
    } finally {
      this.#busy.delete(request.datacenter);
    }
  }
  #step(request: DrainRequest, client: string): Promise<DrainProgress> | DrainProgress {
    const { logs, resting, settings: { state } } = this.#node;
    if (!state?.isSettled || !logs.version.allows(Feature.Resting)) {
      return { failure: "drain needs replication: ordered, and the cluster version 0.8; see dynomite status" };
    }
    const regions = resting.datacenters.map((name) => ({
      name,
      nodeCount: logs.routing.topology.voters.filter(({ datacenter }) => datacenter === name).length,
      isResting: resting.has(name),
      isReachable: resting.isReachable(name),
    }));
    const refusal = refusalOf(request, regions);
    if (refusal !== undefined) return { failure: refusal };
    return request.isUndo ? this.#undo(request, regions, client) : this.#drain(request, regions, client);
  }

  // ---- Out of service
  async #drain(request: DrainRequest, regions: readonly Region[], client: string): Promise<DrainProgress> {
    const { datacenter, to, isForced } = request;
    const { homes: { rules }, eventLog } = this.#node;
    const partners = partnersOf(datacenter, regions);
    const own = rules.filter(({ home }) => home === datacenter);
    const staying = own.filter((rule) => targetOf(rule, partners) === undefined);
    const outage = staying.map((rule) => `${describeOnly(rule)}, so their requests fail while ${datacenter} is off`);
    if (outage.length > 0 && !isForced) return { failure: `${outage.join("; ")}. --force accepts that` };
    if (own.length > staying.length) {
      const changes = own.filter((rule) => !staying.includes(rule)).slice(0, MOVES_AT_ONCE)
        .map((rule) => ({ keys: rule.keys, home: targetOf(rule, partners, to)!, isForced }));
      const moved = changes.map(({ keys, home }) => [ruleNameOf(keys), home] as const);
      this.#record(datacenter, { moved: [...new Map([...this.#restOf(datacenter).moved, ...moved])] });
      return await this.#move(changes, client);
    }
    // An unfinished move needs all datacenters.
    const moving = rules.filter(({ isMoving }) => isMoving).slice(0, MOVES_AT_ONCE);
    if (moving.length > 0) {
      if (!isForced) return waiting(`the home of ${describeKeys(moving[0]!.keys)} is moving`);
      return await this.#move(moving.map(({ keys, home }) => ({ keys, home, isForced })), client);
    }
    if (!this.#restOf(datacenter).isResting) {
      this.#record(datacenter, { isResting: true });
      eventLog.record("settings", `drained ${datacenter}`, client);
      return { lines: [`${datacenter} is resting: /readyz fails on its nodes`, ...outage], waiting: "" };
    }
    return await this.#awaitDrained(request, regions);
  }
  async #awaitDrained({ datacenter, isForced }: DrainRequest, regions: readonly Region[]): Promise<DrainProgress> {
    const { clock, logs, resting } = this.#node;
    const partners = partnersOf(datacenter, regions);
    const unstored = await this.#findUnstored(regions);
    if (unstored !== undefined) return waiting(unstored);
    if (!resting.isReachable(datacenter)) {
      return { lines: [`${datacenter} can't be reached: the writes that it hasn't sent are missing until it returns`] };
    }
    const abstains = logs.ring.resting.includes(datacenter);
    if (!abstains && !isForced) return waiting(`the members have yet to agree to decide without ${datacenter}`);
    const since = clock.now();
    const late = await this.#findLate(partners.map(({ name }) => [datacenter, name]));
    if (late !== undefined) return waiting(late);
    const activity = await resting.askActivity(datacenter);
    const quietMs = QUIET_MS + clock.now() - since;
    const used = [...activity].filter(([, one]) => (one?.quietMs ?? 0) < quietMs).map(([name]) => name).join(", ");
    if (used !== "" && !isForced) return waiting(`clients still write at ${used}; disconnect them, or add --force`);
    const has = `${namesOf(partners)} ${partners.length > 1 ? "have" : "has"} every write of ${datacenter}`;
    const left = regions.filter(({ isResting, isReachable }) => !isResting && !isReachable);
    return {
      lines: [
        ...left.map(({ name }) => `${name} can't be reached, and gets these writes when it returns`),
        used === ""
          ? `${has}: it is safe to switch ${datacenter} off`
          : `${has} so far, but clients still write at ${used}: stop the nodes with SIGTERM, which sends the rest`,
      ],
    };
  }

  // ---- Back in service
  async #undo(request: DrainRequest, regions: readonly Region[], client: string): Promise<DrainProgress> {
    const { datacenter, isForced } = request;
    const { homes, resting, eventLog } = this.#node;
    const { isResting, moved } = this.#restOf(datacenter);
    if (!resting.isReachable(datacenter)) return waiting(`${datacenter} can't be reached; start its nodes`);
    if (isResting) {
      const sources = regions.filter(({ name, isReachable }) => name !== datacenter && isReachable);
      const late = await this.#findLate(sources.map(({ name }) => [name, datacenter]));
      if (late !== undefined) return waiting(late);
      if (!isForced && await this.#needsRepair([datacenter, ...sources.map(({ name }) => name)])) {
        return waiting(`${datacenter} may lack writes until a repair has finished`);
      }
      this.#record(datacenter, { isResting: false });
      eventLog.record("settings", `ended the rest of ${datacenter}`, client);
      return { lines: [`${datacenter} has caught up: its nodes pass /readyz again`], waiting: "" };
    }
    const targets = new Map(moved);
    const rules = homes.rules.filter(({ keys }) => targets.has(ruleNameOf(keys)));
    const away = rules.filter(({ keys, home }) => home === targets.get(ruleNameOf(keys))).slice(0, MOVES_AT_ONCE);
    if (away.length > 0) {
      return await this.#move(away.map(({ keys }) => ({ keys, home: datacenter, isForced })), client);
    }
    const moving = rules.find(({ isMoving }) => isMoving);
    if (moving !== undefined) return waiting(`the home of ${describeKeys(moving.keys)} is moving`);
    const unstored = await this.#findUnstored(regions);
    if (unstored !== undefined) return waiting(unstored);
    if (moved.length > 0) this.#record(datacenter, { moved: [] });
    const changed = rules.filter(({ home }) => home !== datacenter)
      .map(({ keys }) => `kept the rule for ${describeKeys(keys)}, which was changed after the drain`);
    return { lines: [...changed, `${datacenter} is in service`] };
  }
  /** True if a backlog had no room for all writes, so that copies are wrong although every entry has arrived. */
  async #needsRepair(datacenters: readonly string[]): Promise<boolean> {
    const { ids } = this.#node.logs.routing;
    const reports = await Promise.all(datacenters.flatMap((name) => ids.map((id) => fence(this.#routerOf(name), id))));
    return reports.some((report) => report instanceof Failure || report.needsRepair);
  }

  // ---- Both directions
  #restOf(datacenter: string): Rest {
    return this.#node.settings.state!.rests.get(datacenter) ?? NO_REST;
  }
  #record(datacenter: string, change: Partial<Rest>): void {
    const { clock, settings: { state } } = this.#node;
    const last = this.#restOf(datacenter);
    const at = Math.max(Math.floor(clock.wall()), last.at + 1);
    state!.putHome(definitionOfRest(datacenter, { ...last, ...change, at }));
  }
  /** Describes a reachable datacenter in which most nodes haven't stored the record. */
  async #findUnstored(regions: readonly Region[]): Promise<string | undefined> {
    const state = this.#node.settings.state!;
    const reachable = regions.filter(({ isReachable }) => isReachable);
    const nodes = state.nodes.filter(({ datacenter }) => reachable.some(({ name }) => name === datacenter));
    // The record precedes the call.
    const answers = await state.ask(nodes, { type: "homes", definitions: [] }, STORE_MS);
    const storing = nodes.filter(({ name }) => answers.get(name)?.agrees);
    const region = reachable.find(({ name, nodeCount }) =>
      2 * storing.filter(({ datacenter }) => datacenter === name).length <= nodeCount
    );
    return region && `most nodes of ${region.name} have yet to store the change`;
  }
  async #move(changes: readonly HomeChange[], client: string): Promise<DrainProgress> {
    const outcomes = await Promise.all(changes.map((change) => this.#node.homeMoves.change(change, client)));
    const lines: string[] = [];
    for (const [i, outcome] of outcomes.entries()) {
      const [what, { home }] = [describeKeys(changes[i]!.keys), changes[i]!];
      if ("failure" in outcome) return { failure: `failed to move the home of ${what}: ${outcome.failure}` };
      const without = outcome.skipped.length > 0 ? `, without ${outcome.skipped.join(" and ")}` : "";
      lines.push(
        (isDatacenter(home) ? `moved the home of ${what} to ${home}` : `changed the rule for ${what}`) + without,
      );
    }
    return { lines, waiting: "" };
  }
  /** Describes a datacenter that doesn't get the writes in time which the other of its pair has acknowledged by now. */
  async #findLate(pairs: readonly (readonly [from: string, to: string])[]): Promise<string | undefined> {
    const { clock, coordinator, logs: { routing } } = this.#node;
    const parts = { clock, cluster: () => coordinator.cluster, limitMs: () => WAIT_MS };
    const problems = await Promise.all(pairs.map(async ([from, to]) => {
      const failure = await awaitArrival(parts, this.#routerOf(from), this.#routerOf(to), routing.ids);
      return failure && `${to} doesn't have all writes of ${from} yet`;
    }));
    return problems.find((problem) => problem !== undefined);
  }
  #routerOf(datacenter: string): Replication["router"] {
    const { router, routing } = this.#node.logs;
    return datacenter === routing.datacenter ? router : router.to(datacenter);
  }
}

function waiting(text: string): DrainProgress {
  return { lines: [], waiting: text };
}
