/**
 * Runs the *rounds* that change the rules with successors (docs/internals/failover.md):
 *
 *     freeze   two of the three datacenters close the keys, and take no more entries for them
 *     plan     the latest rules that they know say whose writes count, and where the keys go (round_plan.ts)
 *     fence    the new homes get the writes that any of them has
 *     open     the rules name the new homes, and the datacenters that are stale
 *
 * A node begins one when a home is lost, when another node's round has ended halfway, when a stale datacenter is back,
 * and for an operator. Timeouts decide only that: a round is safe whenever it runs, and a later one ends all others.
 */
import { after, type Ballot, failsOver, freezeOf, groupOf, writerOf } from "../../contracts/failover.ts";
import { definitionOf, describeKeys, type HomeRule } from "../../contracts/homes.ts";
import type { EntryId } from "../../effects/effect.ts";
import { datacenterOf } from "../../replication/cluster/epochs.ts";
import type { EventRecorder } from "../../reports/insight.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import type { ClusterState } from "../settings/cluster_state.ts";
import type { Answer, FailoverCall } from "../settings/state_calls.ts";
import { type Fences, type FencingNode, SPREAD_MS } from "./fences.ts";
import { afterRound, askedIn, type Fencing, type FencingPlan, FIRST_ROUND } from "./fencing.ts";
import { DRAIN_MS, type Homes } from "./homes.ts";
import { fetchMissingKeys } from "./missing_keys.ts";
import { opened, planRound, type RoundFacts, type Wish } from "./round_plan.ts";

/** How long a reason for a round must last, and how much longer for each node that has precedence. */
const PATIENCE_MS = 250;
const STAGGER_MS = 400;
/** The time for the fence. The next round then tries another successor, or leaves the keys where they are. */
const FENCE_MS = 3_000;
/** The keys stay closed this much longer for a datacenter that isn't their new home. It is then stale. */
const BEHIND_MS = 750;
/** The pause after an attempt to heal. It doubles if that has closed the keys in vain. */
const HEALING_MS = 2_000;
const HEALING_MS_MAX = 300_000;
const CHECK_MS = 50;
/** An operator's change outlasts this many ring changes. */
const RING_CHANGES_MAX = 3;
const CHANGING_RING = { failure: "the ring is changing; try again when dynomite status shows no moving keys" };
const OVERTAKEN = { failure: "a failover has overtaken the change; see dynomite home --list" };

export interface FailoverNode extends FencingNode {
  readonly clock: Clock;
  readonly settings: {
    readonly state: Pick<ClusterState, "isSettled" | "nodes" | "ask" | "putHome" | "latest" | "hasEvicted"> | undefined;
  };
  readonly homes: Pick<Homes, "rules" | "freeze" | "hasGapsSince" | "residency">;
  readonly eventLog: EventRecorder;
}
export type RoundOutcome = { readonly skipped: readonly string[] } | { readonly failure: string };

/** `lost` is the home that seems lost. */
type Reason = { readonly type: "unfinished" | "stale" } | { readonly type: "lost"; readonly lost: string };

export class Failovers {
  readonly #node: FailoverNode;
  readonly #fences: Fences;
  /** The running task, which the next one waits for. */
  #task: Promise<unknown> | undefined;
  /** The ballot of this node's running round. */
  #ballot: Ballot | undefined;
  /** The current reason for a round, as a text, and since when it has lasted. */
  #reason = { text: "", since: 0 };
  #healing = { notBefore: 0, pauseMs: HEALING_MS };
  #isClosed = false;

  constructor(node: FailoverNode, fences: Fences) {
    this.#node = node;
    this.#fences = fences;
  }

  get isRunning(): boolean {
    return this.#task !== undefined;
  }
  get #rules(): readonly HomeRule[] {
    return this.#node.homes.rules.filter(failsOver);
  }
  get #own(): string {
    return this.#node.logs.routing.datacenter;
  }
  get #available(): readonly string[] {
    const fences = this.#fences;
    return this.#node.logs.routing.ids.length === 0 ? [] : fences.datacenters.filter((name) => !fences.seemsLost(name));
  }
  /** True if this datacenter reaches none of the others that have these keys. */
  isIsolated(rule: HomeRule): boolean {
    const available = this.#available;
    return !after(this.#own, groupOf(rule)).some((name) => available.includes(name));
  }
  answer(call: FailoverCall): Answer {
    return { agrees: call.type === "lost" ? !this.#available.includes(call.datacenter) : this.#ballot !== undefined };
  }
  close(): void {
    this.#isClosed = true;
  }

  // ---- Reasons
  /** To be called a few times per second. */
  update(now: number): void {
    const [reason, { homes, settings: { state } }] = [this.#findReason(), this.#node];
    const text = reason === undefined ? "" : JSON.stringify([reason, homes.freeze]);
    if (text !== this.#reason.text || this.isRunning) this.#reason = { text, since: now };
    if (reason === undefined || (reason.type === "stale" && now < this.#healing.notBefore)) return;
    const group = groupOf(this.#rules[0]!);
    const order = reason.type === "lost" ? after(reason.lost, group) : reason.type === "stale" ? [this.#own] : group;
    const ahead = (datacenter: string) => state!.nodes.filter((node) => node.isUp && node.datacenter === datacenter);
    const before = order.slice(0, order.indexOf(this.#own)).filter((name) => this.#available.includes(name)).length +
      ahead(this.#own).filter(({ name }) => name < this.#name).length;
    if (now - this.#reason.since < PATIENCE_MS + STAGGER_MS * before) return;
    void this.#inTurn(() => this.#actOn(reason));
  }
  #findReason(): Reason | undefined {
    const rules = this.#rules;
    if (rules.length === 0 || this.#node.settings.state?.isSettled !== true) return undefined;
    const available = this.#available;
    const members = groupOf(rules[0]!).filter((name) => available.includes(name));
    if (members.length < 2 || !members.includes(this.#own)) return undefined;
    if (rules.some(({ isMoving }) => isMoving)) return { type: "unfinished" };
    const lost = rules.find(({ home }) => !available.includes(home!))?.home;
    if (lost !== undefined) return { type: "lost", lost: lost! };
    const isBack = rules.some(({ failover }) => failover!.stale.some((name) => available.includes(name)));
    return isBack && rules[0]!.home === this.#own ? { type: "stale" } : undefined;
  }
  async #actOn(reason: Reason): Promise<void> {
    const { clock, homes, settings: { state } } = this.#node;
    const [freeze, rules] = [homes.freeze, this.#rules];
    const askAll = async (isAsked: (node: { name: string; datacenter: string }) => boolean, call: FailoverCall) =>
      [...(await state!.ask(state!.nodes.filter(isAsked), call, SPREAD_MS)).values()].map(({ agrees }) => agrees);
    if (reason.type === "lost") {
      // A home that only this datacenter can't reach still has a successor, and serves its own clients.
      const third = after(reason.lost, groupOf(rules[0]!)).find((name) => name !== this.#own);
      const votes = await askAll(({ datacenter }) => datacenter === third, { type: "lost", datacenter: reason.lost });
      if (!votes.includes(true)) return;
    } else if (reason.type === "unfinished") {
      if ((await askAll(({ name }) => name === freeze?.by, { type: "running" })).includes(true)) return;
    }
    if (JSON.stringify([this.#findReason(), homes.freeze]) !== JSON.stringify([reason, freeze])) return;
    const outcome = await this.#run(undefined, reason.type === "stale");
    if (reason.type !== "stale") return;
    const factor = this.#ballot === undefined ? 1 : 2;
    const pauseMs = "failure" in outcome ? Math.min(factor * this.#healing.pauseMs, HEALING_MS_MAX) : HEALING_MS;
    this.#healing = { notBefore: clock.now() + pauseMs, pauseMs };
  }
  /** Makes an operator's change. A rule that loses its successors stays moving, for an ordinary fence. */
  change(wish: Wish): Promise<RoundOutcome> {
    const isStale = () => this.#rules.some(({ failover }) => failover!.stale.includes(wish.home!));
    const { clock, logs } = this.#node;
    return this.#inTurn(async () => {
      for (let left = RING_CHANGES_MAX;; left--) {
        const ids = logs.routing.ids.join();
        const outcome = await this.#run(wish, wish.successors.length > 0 && isStale());
        // A ring change ends the logs that the round has fenced, so it begins again with the new ones.
        const isInterrupted = logs.router.hasPausedClients || logs.routing.ids.join() !== ids;
        if (!("failure" in outcome) || !isInterrupted) return outcome;
        const deadline = clock.now() + FENCE_MS;
        while (logs.router.hasPausedClients && clock.now() < deadline) await sleep(CHECK_MS, clock);
        if (left === 0 || logs.router.hasPausedClients) return CHANGING_RING;
      }
    });
  }
  #inTurn<T>(run: () => Promise<T>): Promise<T> {
    const task: Promise<T> = (this.#task ?? Promise.resolve()).then(run).finally(() => {
      this.#ballot = undefined;
      if (this.#task === task) this.#task = undefined;
    });
    return this.#task = task;
  }
  get #name(): string {
    return this.#node.settings.state!.nodes.find(({ peer }) => peer === undefined)!.name;
  }

  // ---- A round
  async #run(wish: Wish | undefined, heals: boolean): Promise<RoundOutcome> {
    const { clock, homes, settings: { state } } = this.#node;
    const nextBallot = () => ({ at: Math.max(Math.floor(clock.wall()), state!.latest + 1), by: this.#name });
    const plan = (participants: readonly string[], emptied: RoundFacts["emptied"], ballot: Ballot) => {
      const skipped = this.#fences.datacenters.filter((name) => !participants.includes(name));
      const rules = this.#rules;
      return rules.length === 0 ? OVERTAKEN : planRound({ rules, participants, skipped, emptied, ballot, wish, heals });
    };
    const [available, known] = [this.#available, homes.freeze];
    const expected = plan(available, [], nextBallot());
    if ("failure" in expected) return expected;
    if (heals && !await this.#haveCaughtUp(available)) {
      return { failure: "a datacenter is still catching up, or waits for a repair; see dynomite status" };
    }
    if (heals || wish !== undefined) await this.#drain(expected, available);
    if (homes.freeze?.at !== known?.at || this.#isClosed) return OVERTAKEN;

    const ballot = this.#ballot = nextBallot();
    state!.putHome(freezeOf(ballot));
    const promised = await this.#promisesOf(available);
    if (!this.#isCurrent([])) return OVERTAKEN;
    const participants = [...promised.keys()];
    const rules = plan(participants, participants.filter((name) => promised.get(name)), ballot);
    if ("failure" in rules) return rules;
    state!.putHome(...rules.map(definitionOf));
    return await this.#finish(rules.filter(failsOver), participants, heals) ?? { skipped: rules[0]!.skipped };
  }
  /** False once a later round has begun, or one of these datacenters seems lost. */
  #isCurrent(participants: readonly string[]): boolean {
    const { freeze } = this.#node.homes;
    if (this.#isClosed || freeze?.at !== this.#ballot?.at || freeze?.by !== this.#ballot?.by) return false;
    return !participants.some((name) => this.#fences.seemsLost(name));
  }
  /** Lets the requests in flight finish. Those with merged keys, and transactions, couldn't follow the keys. */
  async #drain(rules: readonly HomeRule[], datacenters: readonly string[]): Promise<void> {
    const state = this.#node.settings.state!;
    const nodes = state.nodes.filter(({ datacenter }) => datacenters.includes(datacenter));
    const callOf = (rule: HomeRule) => ({ type: "drain", name: definitionOf(rule).name, at: rule.at }) as const;
    await Promise.all(rules.map((rule) => state.ask(nodes, callOf(rule), DRAIN_MS + SPREAD_MS)));
  }
  /** Resolves with the datacenters that have stored the freeze, and whether each has lost its data. */
  async #promisesOf(datacenters: readonly string[]): Promise<ReadonlyMap<string, boolean>> {
    const fences = this.#fences;
    const promiseOf = (name: string) => this.#while(() => this.#isCurrent([name]), fences.fenceAll(name));
    const [unstored, reports] = await Promise.all([
      fences.findUnstored(datacenters),
      Promise.all(datacenters.map(promiseOf)),
    ]);
    return new Map(
      datacenters.flatMap((name, i) =>
        reports[i] === undefined || unstored.includes(name)
          ? []
          : [[name, reports[i].some(({ isEmptied }) => isEmptied)] as const]
      ),
    );
  }
  /** Opens the rules once that is safe. Resolves with a failure otherwise. */
  async #finish(
    rules: readonly HomeRule[],
    participants: readonly string[],
    heals: boolean,
  ): Promise<RoundOutcome | undefined> {
    if (rules.length === 0) return undefined;
    const { homes, eventLog, settings: { state } } = this.#node;
    const isCurrent = () => this.#isCurrent(participants);
    const targets = rules.map(({ home }) => home!);
    const writers = rules.map((rule) => this.#fences.numberOf(writerOf(rule)!));
    const isClean = (name: string) => rules.some(({ failover }) => !failover!.stale.includes(name));
    const plan = {
      datacenters: participants,
      receivers: heals ? participants : participants.filter(isClean),
      awaitsConflicts: heals,
      wants: (id: EntryId, from: string) =>
        (heals || writers.includes(datacenterOf(id.epoch))) && this.#passesOn(from, id),
    };
    const [behind, unstored] = await Promise.all([
      this.#arrive(plan, heals ? participants : targets, isCurrent),
      this.#fences.findUnstored(participants),
    ]);
    const hasKeys = behind !== undefined && unstored.length === 0 &&
      await this.#fetch(rules, plan.receivers, isCurrent);
    if (!this.#isCurrent([])) return OVERTAKEN;
    if (!hasKeys || rules.some((rule) => rule.home !== writerOf(rule) && homes.hasGapsSince(rule.home!, rule.at))) {
      return { failure: `${[...new Set(targets)].join(" and ")} didn't get all writes in time` };
    }
    state!.putHome(...rules.map((rule) => definitionOf(opened(rule, behind, heals))));
    for (const rule of rules.filter((rule) => rule.skipped.includes(writerOf(rule)!))) {
      eventLog.record(
        "home",
        `made ${rule.home} the home of ${describeKeys(rule.keys)}, because ${writerOf(rule)} is lost`,
      );
    }
    return undefined;
  }
  /** False if the datacenter has the entry without the keys that are barred from it. It then relays it to no successor. */
  #passesOn(datacenter: string, { epoch }: EntryId): boolean {
    const [{ residency }, { datacenters }] = [this.#node.homes, this.#fences];
    const origin = datacenters[datacenterOf(epoch)]!;
    const receivers = this.#rules.flatMap(groupOf).filter((name) => name !== origin);
    return receivers.every((name) => residency?.mayRelay(datacenter, origin, name, datacenters) ?? true);
  }
  /** Before a round that heals, so that the keys aren't closed while a long backlog arrives. */
  async #haveCaughtUp(datacenters: readonly string[]): Promise<boolean> {
    const isCurrent = () => !this.#isClosed && !datacenters.some((name) => this.#fences.seemsLost(name));
    const wants = (id: EntryId, from: string) => this.#passesOn(from, id);
    const plan = { datacenters, receivers: datacenters, awaitsConflicts: true, ignoresLocks: true, wants };
    if (await this.#arrive(plan, datacenters, isCurrent) === undefined) return false;
    const reports = await Promise.all(datacenters.map((name) => this.#while(isCurrent, this.#fences.fenceAll(name))));
    return reports.every((all) => all?.every(({ needsRepair, isEmptied }) => !needsRepair && !isEmptied));
  }
  /** Fences all logs until `needed` have the entries. Resolves with the receivers that don't; undefined if it fails. */
  async #arrive(
    plan: FencingPlan,
    needed: readonly string[],
    isCurrent: () => boolean,
  ): Promise<readonly string[] | undefined> {
    const { clock, logs: { routing } } = this.#node;
    const [{ ids }, deadline] = [routing, clock.now() + FENCE_MS];
    const states = new Map<number, Fencing>(ids.map((log) => [log, FIRST_ROUND]));
    const goesOn = () => isCurrent() && clock.now() < deadline && routing.ids.join() === ids.join();
    const step = async ([log, state]: [number, Fencing]) => {
      if (state.stage !== "done") {
        states.set(log, afterRound(state, await this.#fences.round(askedIn(state, plan), log), plan));
      }
    };
    for (let [pauseMs, opensAt] = [1, Infinity]; goesOn(); pauseMs = Math.min(2 * pauseMs, CHECK_MS)) {
      if (await this.#while(goesOn, Promise.all([...states].map(step))) === undefined) return undefined;
      const awaited = [...new Set([...states.values()].flatMap(({ awaited }) => awaited))];
      const hasGoal = states.values().every(({ stage }) => stage !== "closing");
      if (hasGoal && !awaited.some((name) => needed.includes(name))) {
        opensAt = Math.min(opensAt, clock.now() + BEHIND_MS, deadline - BEHIND_MS);
        if (awaited.length === 0 || clock.now() >= opensAt) return awaited;
      }
      await sleep(pauseMs, clock);
    }
    return undefined;
  }
  /** Gives the new homes the keys that they have evicted. */
  async #fetch(rules: readonly HomeRule[], datacenters: readonly string[], isCurrent: () => boolean): Promise<boolean> {
    const { clock, logs: { routing }, settings: { state } } = this.#node;
    const byHome = new Map(rules.filter((rule) => rule.home !== writerOf(rule)).map((rule) => [rule.home, rule]));
    const fetches = [...byHome.values()].flatMap((rule) =>
      routing.ids.map((log) =>
        fetchMissingKeys(rule, {
          clock,
          datacenters,
          hasEvicted: (datacenter) => state!.hasEvicted(datacenter),
          ask: (datacenter, command) => this.#fences.ask(datacenter, log, command),
          isCurrent: () => isCurrent() && routing.ids.includes(log),
        })
      )
    );
    return !(await Promise.all(fetches)).includes(false);
  }
  /** Resolves with the result of `task`, or with undefined once `holds` is false. */
  #while<T>(holds: () => boolean, task: Promise<T>): Promise<T | undefined> {
    const { promise, resolve } = Promise.withResolvers<T | undefined>();
    const cancel = this.#node.clock.every(CHECK_MS, () => void (holds() || resolve(undefined)));
    task.then(resolve);
    return promise.finally(cancel);
  }
}
