/** Makes this node's clients and primaries follow the rules for homes (docs/internals/homes.md). */
import type { Definition } from "../../contracts/cluster_state.ts";
import { type Ballot, closed, failsOver, freezeIn, gapMarkOf, rulesIn } from "../../contracts/failover.ts";
import {
  describeKeys,
  GAPS,
  HOLD_MS,
  type HomeRule,
  HomeTable,
  isRemoved,
  keysOfRule,
  ruleNameOf,
} from "../../contracts/homes.ts";
import { Residency } from "../../contracts/residency.ts";
import type { Coordinator } from "../../coordinator/coordinator.ts";
import { type HomeRouteParts, HomeRoutes } from "../../coordinator/home_routes.ts";
import type { Planner } from "../../coordinator/planner.ts";
import { lacksCopyBy } from "../../frontend/home_finder.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { RequestGate } from "../../frontend/request_gate.ts";
import type { Client } from "../../frontend/request_sink.ts";
import { amount } from "../../lib/amounts.ts";
import { HomeChecks } from "../../replication/control/home_checks.ts";
import type { Replication } from "../../replication/replication.ts";
import type { EventRecorder } from "../../reports/insight.ts";
import type { SlowLog } from "../../stats/slow_log.ts";
import type { Clock } from "../../system/clock.ts";
import { awaitAnswers } from "../running_requests.ts";
import type { Logger } from "../../system/logger.ts";

/** The longest wait for the requests that are in flight when a move begins. Later ones are refused by their primary. */
export const DRAIN_MS = 2_500;
/** Late writes are reported once none has come for this long. */
const LATE_MS = 1_000;

export interface HomesNode {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly time: { roundTripMsTo(datacenter: string): number | undefined };
  readonly topology: { readonly local: { readonly datacenter: string } };
  readonly parts: { readonly protocol: Protocol };
  readonly logs: Pick<Replication, "routing" | "router" | "useHomes" | "setPreamble" | "stateOf">;
  readonly coordinator: Pick<Coordinator, "homes">;
  readonly gate: Pick<RequestGate, "holdMoving">;
  readonly ring: { moveBlocked(): void };
  readonly clients: { list(): readonly Pick<Client, "replies" | "watchedKeys">[] };
  readonly eventLog: EventRecorder;
  readonly metrics: { readonly slowLog: Pick<SlowLog, "redact"> };
  readonly settings: {
    readonly state:
      | {
        readonly latestHome: number;
        hasEvicted(datacenter: string): boolean;
        putHome(definition: Definition): boolean;
      }
      | undefined;
  };
  readonly homeTraffic: HomeRouteParts["traffic"];
  readonly homeMoves: { awaitedBy(rule: HomeRule): readonly string[]; isIsolated(rule: HomeRule): boolean };
}

type HomePlanner = Pick<Planner, "levelOf" | "needsGuard" | "lacksCopy">;

export class Homes {
  readonly #node: HomesNode;
  readonly #planner: HomePlanner;
  /** By name, with the removed ones that haven't been dropped yet. */
  #rules: ReadonlyMap<string, HomeRule> = new Map();
  #definitions: readonly Definition[] = [];
  /** The rules that have a `closure` only for this node, by name. */
  #closed: ReadonlyMap<string, HomeRule> = new Map();
  /** False until this node knows that its datacenter wasn't replaced while it was down (start_check.ts). */
  hasAsked = false;
  /** By name: the times of the moves that have been announced, but haven't begun. Only clients follow them. */
  readonly #announced = new Map<string, number>();
  /** By name: since when clients wait for the keys. */
  readonly #heldSince = new Map<string, number>();
  /** What this node's clients follow. */
  table: HomeTable = new HomeTable([]);
  /** Undefined while all datacenters store all keys. */
  residency: Residency | undefined;
  #logged: HomeTable | undefined;
  readonly #lateWrites = new Map<string, { count: number; at: number }>();

  constructor(node: HomesNode, planner: HomePlanner) {
    this.#node = node;
    this.#planner = planner;
  }

  /** The stored rules that apply to any key. */
  get rules(): readonly HomeRule[] {
    return [...this.#rules.values()].filter((rule) => !isRemoved(rule));
  }
  /** The last change of the rule with this name, even if that has removed it. */
  ruleNamed(name: string): HomeRule | undefined {
    return this.#rules.get(name);
  }

  /** To be called when the stored rules have changed, before any other message is handled. `text` tells them to peers. */
  use(definitions: readonly Definition[], text: string): void {
    this.#definitions = definitions;
    this.#rules = new Map(rulesIn(definitions).map((rule) => [ruleNameOf(rule.keys), rule]));
    this.#node.logs.setPreamble(text);
    this.#closed = this.#findClosed();
    this.#apply();
  }
  #apply(): void {
    const { logs, parts: { protocol } } = this.#node;
    const table = new HomeTable([...new Map([...this.#rules, ...this.#closed]).values()]);
    const datacenter = () => logs.routing.datacenter;
    const parts = { protocol, datacenter, onLateWrite: this.#onLateWrite, markGaps: this.#markGaps };
    const [residency, own] = [this.residency = Residency.of(table), this.#node.topology.local.datacenter];
    this.#planner.lacksCopy = residency && lacksCopyBy(residency, protocol, () => [datacenter(), own]);
    this.#node.metrics.slowLog.redact = residency?.has(own, "barred")
      ? (args) => residency.redact(args, own)
      : undefined;
    logs.useHomes(!table.hasHomes ? undefined : new HomeChecks(table, parts));
    this.#route();
  }

  // ---- Rules that this datacenter can't serve
  get needsAnswer(): boolean {
    return this.#closed.values().some(({ closure }) => closure === "unasked");
  }
  onAnswered(): void {
    this.hasAsked = true;
    this.#updateClosed();
  }
  #updateClosed(): void {
    const found = this.#findClosed();
    if ([...found.keys()].join() === [...this.#closed.keys()].join()) return;
    this.#closed = found;
    this.#apply();
  }
  #findClosed(): ReadonlyMap<string, HomeRule> {
    const found = new Map<string, HomeRule>();
    const { logs: { routing }, homeMoves } = this.#node;
    let isIsolated: boolean | undefined;
    for (const [name, rule] of this.#rules) {
      if (rule.isMoving || rule.home !== routing.datacenter) continue;
      if (!failsOver(rule) && !this.hasAsked) found.set(name, closed(rule, "unasked"));
      if (failsOver(rule) && (isIsolated ??= homeMoves.isIsolated(rule))) found.set(name, closed(rule, "isolated"));
    }
    return found;
  }

  // ---- Failovers
  /** The ballot of the latest round. */
  get freeze(): Ballot | undefined {
    return freezeIn(this.#definitions);
  }
  hasGapsSince(datacenter: string, time: number): boolean {
    return this.#definitions.some(({ kind, name, at }) => kind === GAPS && name === datacenter && at > time);
  }
  readonly #markGaps = (): void => {
    const { logs: { routing: { datacenter } }, settings: { state } } = this.#node;
    const latest = Math.max(this.freeze?.at ?? 0, ...this.rules.map(({ at }) => at));
    if (!this.hasGapsSince(datacenter, latest)) state!.putHome(gapMarkOf(datacenter, state!.latestHome + 1));
  };

  // ---- Clients
  /**
   * Holds new requests for the keys of a move with this time, and resolves when the earlier ones have their replies. So
   * no primary has to refuse a request, and pipelines keep their order.
   */
  async drain(name: string, at: number): Promise<void> {
    const { clock, clients } = this.#node;
    this.#announced.set(name, Math.max(at, this.#announced.get(name) ?? 0));
    this.#route();
    await awaitAnswers(clients.list(), clock, DRAIN_MS);
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const overdue = [...this.#heldSince].filter(([, since]) => since > -Infinity && now - since >= HOLD_MS);
    for (const [name] of overdue) {
      this.#heldSince.set(name, -Infinity);
      this.#announced.delete(name);
    }
    if (overdue.length > 0) this.#route();
    this.#updateClosed();
    if (this.#logged !== this.table) this.#logDistance();
    for (const [text, { count, at }] of this.#lateWrites) {
      if (now - at < LATE_MS) continue;
      this.#lateWrites.delete(text);
      this.#node.eventLog.record("home", `merged ${amount(count, "write")} ${text}`);
    }
  }
  /** Tells the operator of a node that most requests leave its datacenter. */
  #logDistance(): void {
    const { logger, time, topology: { local } } = this.#node;
    const rule = this.table.ofDatabase(0);
    if (rule !== undefined && !rule.isMoving && rule.home !== local.datacenter) {
      const ms = time.roundTripMsTo(rule.home!);
      if (ms === undefined) return;
      const text = "requests run in {home}, the home of {keys}, with a round trip of {ms} ms from here. " +
        "To read and write some keys in every datacenter: dynomite merge PREFIX";
      const isKnown = this.#logged?.ofDatabase(0)?.home === rule.home;
      if (!isKnown) logger.notice(text, { category: "clients", home: rule.home!, keys: describeKeys(rule.keys), ms });
    }
    this.#logged = this.table;
  }
  readonly #onLateWrite = ({ keys }: HomeRule, datacenter: string): void => {
    const text = `to ${describeKeys(keys)} that ${datacenter} had accepted before it learned of their forced move`;
    this.#lateWrites.set(text, { count: 1 + (this.#lateWrites.get(text)?.count ?? 0), at: this.#node.clock.now() });
  };

  #route(): void {
    const { logs, coordinator, gate, ring, homeMoves, parts: { protocol } } = this.#node;
    const rules = new Map([...this.#rules, ...this.#closed]);
    for (const [name, at] of this.#announced) {
      if (at <= (rules.get(name)?.at ?? 0)) this.#announced.delete(name);
      else rules.set(name, { keys: keysOfRule(name), home: null, isMoving: true, skipped: [], at });
    }
    const former = this.table;
    const table = this.table = new HomeTable([...rules.values()]);
    const routes = coordinator.homes = !table.hasHomes ? undefined : new HomeRoutes(table, {
      protocol,
      datacenter: () => logs.routing.datacenter,
      datacenters: () => [...new Set(logs.routing.topology.voters.map(({ datacenter }) => datacenter))],
      stateOf: (datacenter) => logs.stateOf(datacenter),
      hasEvicted: () => this.#node.settings.state!.hasEvicted(logs.routing.datacenter),
      levelOf: (request, session) => this.#planner.levelOf(request, session),
      awaitedBy: (rule) => homeMoves.awaitedBy(rule),
      residency: this.residency,
      traffic: this.#node.homeTraffic,
    });
    this.#planner.needsGuard = routes && ((request) => routes.mayMeetAwayKey(request, logs.router.allAreEmbedded()));
    this.#abortWatches(former);
    const held = this.#findHeld();
    ring.moveBlocked();
    gate.holdMoving(
      held.size === 0 ? undefined : (request, client) => held.has(routes!.movingRuleOf(request, client as Client)),
    );
  }
  /** A watch is a position in the log of one datacenter. */
  #abortWatches(former: HomeTable): void {
    const { clients, parts: { protocol } } = this.#node;
    for (const { watchedKeys } of clients.list()) {
      const hasMoved = watchedKeys?.keys?.some((key) => {
        const [rule, formerRule] = [this.table.ofName(key), former.ofName(key)];
        return rule?.at !== formerRule?.at || rule?.isMoving !== formerRule?.isMoving;
      });
      if (hasMoved) watchedKeys!.expire(protocol.transactions!.changedReply);
    }
  }
  /** The moving rules for which requests still wait. */
  #findHeld(): ReadonlySet<HomeRule | undefined> {
    const moving = new Map(
      this.table.rules.filter(({ isMoving }) => isMoving).map((rule) => [ruleNameOf(rule.keys), rule]),
    );
    for (const name of this.#heldSince.keys()) if (!moving.has(name)) this.#heldSince.delete(name);
    for (const name of moving.keys()) {
      const since = this.#heldSince.get(name);
      // A move that replaces a stuck one holds requests again.
      if (since === undefined || (since === -Infinity && this.#announced.has(name))) {
        this.#heldSince.set(name, this.#node.clock.now());
      }
    }
    return new Set([...moving].flatMap(([name, rule]) => this.#heldSince.get(name) === -Infinity ? [] : [rule]));
  }
}
