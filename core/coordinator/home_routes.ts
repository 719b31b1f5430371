/**
 * Gives each client's request to the coordinator for its home (docs/internals/homes.md). That of another datacenter is
 * like this node's own, but sends to the primaries there. So transactions, scripts and blocking commands need no special
 * treatment.
 */
import { advisedSuccessor, soleHomeRemedy, takeOverCommand } from "../contracts/advised_successor.ts";
import { awayKeysBy, swapRefusal } from "../contracts/away_keys.ts";
import { failsOver } from "../contracts/failover.ts";
import { describeKeys, homeCommand, type HomeRule, type HomeTable, restricts, ruleNameOf } from "../contracts/homes.ts";
import { areApart, describeOnly, onlyOf, type Residency, storageIn } from "../contracts/residency.ts";
import type { KeyName } from "../effects/effect.ts";
import type { AwayKeys } from "../effects/replica_datastore.ts";
import {
  emptiesKeys,
  HomeFinder,
  joinHomes,
  type RequestHome,
  rulesOfFlush,
  TwoHomes,
} from "../frontend/home_finder.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Client } from "../frontend/request_sink.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { swappedBy } from "../pipeline/flushes.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { Access, Merge, type Request, Routing, Scope } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import { isolated } from "../replication/requests/request_failures.ts";
import { isKeyList } from "./planner.ts";

export interface HomeRouteParts {
  readonly protocol: Protocol;
  /** The datacenter whose logs this node uses. */
  datacenter(): string;
  /** Those with replicas. */
  datacenters(): readonly string[];
  /** "absent": the datacenter has no replicas. "down": this node reaches none of them. */
  stateOf(datacenter: string): "up" | "down" | "absent";
  /** True if this datacenter has evicted keys. */
  hasEvicted(): boolean;
  levelOf(request: Request, session: Session): Consistency;
  /** The datacenters that a move is waiting for, as far as this node knows. */
  awaitedBy(rule: HomeRule): readonly string[];
  readonly residency?: Residency | undefined;
  /** Sees each request for keys with a home, which is borrowed, and those that are refused for having two. */
  readonly traffic: { add(request: Request, isDistant: boolean): void; addRefused(homes: TwoHomes): void };
}
type RoutedClient = Pick<Client, "session" | "watchedKeys" | "replies">;

/** Another datacenter's name; undefined for this one. */
export type Route = string | undefined;

/** Where a script runs next, after it has met keys that it couldn't use. */
export interface ScriptRoute {
  readonly route: Route;
  readonly isMixed: boolean;
}

const MOVING_ACTION = "is moving a key";

export function isMoving(outcome: ScriptRoute | Failure): boolean {
  return outcome instanceof Failure && outcome.action === MOVING_ACTION;
}

const watchedElsewhere = new Failure(
  FailureKind.Keys,
  "Dynomite",
  "The request has keys with a home, but the client watches keys in another datacenter; watch a key of that home first",
);

export class HomeRoutes {
  readonly #table: HomeTable;
  readonly #parts: HomeRouteParts;
  readonly #finder: HomeFinder;
  readonly #awayFrom: ReturnType<typeof awayKeysBy>;
  /** After `#find`: true if the request uses merged keys. */
  #usesMerged = false;

  constructor(table: HomeTable, parts: HomeRouteParts) {
    this.#table = table;
    this.#awayFrom = awayKeysBy(table);
    this.#parts = parts;
    this.#finder = new HomeFinder(parts.protocol);
  }

  /** Like `routeOf`, for a request that is being submitted. */
  take(request: Request, client: Client): Route | Failure {
    const { order } = client.replies;
    // WAIT counts the replicas that the client's last write went to.
    if (request.command.awaitsCopies === true) return order.writeRoute;
    const found = this.#find(request, client);
    const route = this.#swapRefusalOf(request, client) ?? this.#routeTo(found, request, client);
    if (found instanceof TwoHomes) this.#parts.traffic.addRefused(found);
    if (route instanceof Failure || !this.usesKeys(request, client)) return route;
    order.route = route;
    order.mixedRoute = this.#isMixed(request, client) ? route : undefined;
    if (found !== undefined && (found as HomeRule).storage === undefined) {
      this.#parts.traffic.add(this.#executed(request, client) ?? request, route !== undefined);
    }
    if (request.command.access === Access.Write || client.session.localOnly) order.writeRoute = route;
    return route;
  }
  #swapRefusalOf(request: Request, client: Client): Failure | undefined {
    if (this.#parts.residency === undefined || !this.#table.hasDatabaseRule) return undefined;
    const executed = this.#executed(request, client);
    const commands = executed ? this.#parts.protocol.extentOf?.(executed)?.commands ?? [] : [request];
    if (executed === undefined && client.session.localOnly) return undefined;
    const swaps = commands.map(swappedBy).filter(({ length }) => length === 2);
    return swaps.map((databases) => swapRefusal(this.#table, databases)).find((refusal) => refusal !== undefined);
  }
  /** Where the request has to run, or why it can't. */
  routeOf(request: Request, client: RoutedClient): Route | Failure {
    return this.#routeTo(this.#find(request, client), request, client);
  }
  /** The other datacenter in which the request would use merged keys, if there is one. */
  mixedRouteOf(request: Request, client: RoutedClient): Route {
    if (!this.#table.hasMerged || this.#isSplit(request, client)) return undefined;
    const found = this.#find(request, client);
    const route = this.#isMixed(request, client) ? this.#routeTo(found, request, client) : undefined;
    return route instanceof Failure ? undefined : route;
  }
  #isMixed(request: Request, client: RoutedClient): boolean {
    return this.#usesMerged && !this.#isLocalRead(request, client);
  }
  /** False for a request that this node answers, such as PING or a queued command. */
  usesKeys(request: Request, client: Pick<Client, "session">): boolean {
    const isLocal = client.session.localOnly || request.command.routing === Routing.Local;
    return !isLocal || this.#executed(request, client) !== undefined;
  }
  /** The route of each key, if the request is divided among datacenters. */
  splitRoutesOf(request: Request, client: Client): readonly (Route | Failure)[] | undefined {
    if (!this.#isSplit(request, client)) return undefined;
    const { argCount, keyArg, bytes, database } = request;
    const routeAt = (arg: number) =>
      this.#routeTo(this.#table.ofKey(bytes, request.argStart(arg), request.argEnd(arg), database), request, client);
    const routes = Array.from({ length: argCount - keyArg }, (_, i) => routeAt(keyArg + i));
    if (routes.some((route) => route !== routes[0])) return routes;
    return this.#find(request, client) instanceof TwoHomes ? routes : undefined;
  }
  /**
   * Client libraries put unrelated keys into one MGET or DEL. Memcached's `get` isn't atomic anyway. MSET promises all
   * or nothing, so it is never divided.
   */
  #isSplit(request: Request, client: RoutedClient): boolean {
    const { command: { routing, merge }, argCount, keyArg, scope } = request;
    if (routing !== Routing.Split || argCount - keyArg < 2 || scope !== Scope.Ring) return false;
    if (this.#parts.protocol.transactions === undefined) return true;
    return merge !== Merge.AllSucceeded && this.#find(request, client) instanceof TwoHomes;
  }
  /** The routes to all homes of a flush, in the order of their names, if it has several. */
  flushRoutesOf(request: Request, client: Client): readonly Route[] | Failure | undefined {
    if (request.command.routing !== Routing.AllNodes || !emptiesKeys(request)) return undefined;
    if (!(this.#find(request, client) instanceof TwoHomes)) return undefined;
    const rules = rulesOfFlush(request, this.#table);
    // It would run at one of the homes, whose writes don't count for the keys that fail over from another.
    return rules.some(failsOver) ? undefined : this.#routesTo(rules, request, client);
  }
  /**
   * True for SCAN, KEYS and DBSIZE at a quorum level. A snapshot is of this datacenter's copy, so that backups work while
   * a home is unreachable.
   */
  listsKeys(request: Request, { session }: Pick<Client, "session">): boolean {
    return !session.localOnly && isKeyList(request, this.#parts.protocol) &&
      this.#parts.levelOf(request, session) !== Consistency.One;
  }
  /** Where such a request runs, and the other homes whose writes it needs there. */
  listedRoutesOf(request: Request, client: Client): { at: Route; homes: readonly Route[] } | Failure {
    const at = this.routeOf(request, client);
    if (at instanceof Failure) return at;
    const routes = this.#routesTo(this.#table.within([client.session.database]), request, client);
    return routes instanceof Failure ? routes : { at, homes: routes.filter((route) => route !== at) };
  }
  #routesTo(rules: readonly HomeRule[], request: Request, client: Client): readonly Route[] | Failure {
    const sorted = rules.toSorted((a, b) => a.home! < b.home! ? -1 : 1);
    const routes = [...new Set(sorted.map((rule) => this.#routeTo(rule, request, client)))];
    return routes.find((route) => route instanceof Failure) ?? routes as Route[];
  }
  ruleOf(key: KeyName): HomeRule | undefined {
    return this.#table.ofName(key);
  }
  /** The rule for the same keys now; undefined if it has been removed, or merges them. */
  latestOf({ keys }: HomeRule): HomeRule | undefined {
    return this.#table.rules.find((rule) => restricts(rule) && ruleNameOf(rule.keys) === ruleNameOf(keys));
  }
  /** `met` has the rules of the undeclared keys that the script has met, and undefined for merged ones. */
  routeOfScript(request: Request, client: RoutedClient, met: readonly (HomeRule | undefined)[]): ScriptRoute | Failure {
    const found = met.reduce<RequestHome>(joinHomes, this.#finder.find(request, this.#table));
    if (found instanceof TwoHomes) this.#parts.traffic.addRefused(found);
    const route = this.#routeTo(found, request, client);
    const usesMerged = this.#finder.usesMerged || met.includes(undefined);
    return route instanceof Failure ? route : { route, isMixed: usesMerged && route !== undefined };
  }
  #routeTo(found: RequestHome, request: Request, client: RoutedClient): Route | Failure {
    if (found instanceof TwoHomes) return twoHomes(found);
    const isLocalRead = found !== undefined && this.#isLocalRead(request, client);
    if (found?.isMoving) return isLocalRead ? undefined : this.#moving(found);
    const route = found === undefined || found.home === this.#parts.datacenter() ? undefined : found.home!;
    const { watchedKeys } = client;
    if (watchedKeys?.keys !== undefined && this.#usesWatches(request, client)) {
      return found === undefined || route === watchedKeys.route ? watchedKeys.route : watchedElsewhere;
    }
    const state = route === undefined ? "up" : this.#parts.stateOf(route);
    // The request waits for the successor.
    if (state === "up" || (failsOver(found!) && state === "down" && !isLocalRead)) return route;
    return isLocalRead ? undefined : this.#unreachable(found!, state);
  }
  /** The route of the keys that a request names, whatever its client and the state of their home. */
  routeOfKeys(request: Request): Route {
    const found = this.#finder.find(request, this.#table);
    const home = found instanceof TwoHomes || found?.isMoving ? undefined : found?.home ?? undefined;
    return home === this.#parts.datacenter() ? undefined : home;
  }
  /** `usesMerged` is as for `LogRouter.to`. */
  awayFrom(route: Route, usesMerged: boolean): AwayKeys | undefined {
    return this.#awayFrom(route ?? this.#parts.datacenter(), !usesMerged);
  }
  /** True if the request may meet an undeclared key that it can't use where it runs. */
  mayMeetAwayKey(request: Request, onlyInScripts: boolean): boolean {
    const route = this.routeOfKeys(request);
    const { hasScript, usesMerged } = this.#finder;
    return (hasScript || !onlyInScripts) && this.awayFrom(route, usesMerged || route === undefined) !== undefined;
  }
  /** The rule for which the request has to wait, because it is moving. */
  movingRuleOf(request: Request, client: Client): HomeRule | undefined {
    const found = this.#find(request, client);
    return !(found instanceof TwoHomes) && found?.isMoving && !this.#isLocalRead(request, client) ? found : undefined;
  }

  #find(request: Request, client: Pick<Client, "session" | "watchedKeys">): RequestHome {
    const { session, watchedKeys } = client;
    const used = session.localOnly ? this.#executed(request, client) : request;
    this.#usesMerged = false;
    if (used === undefined || request.scope !== Scope.Ring) return undefined;
    used.database = session.database;
    const listed = this.listsKeys(request, client) ? this.#findCompleteCopy(session.database) : undefined;
    if (listed !== undefined) {
      this.#usesMerged = this.#table.hasMerged;
      return listed;
    }
    const found = this.#finder.find(used, this.#table);
    const { usesMerged, failing } = this.#finder;
    this.#usesMerged = usesMerged;
    const mayLeak = failing !== undefined && !(found instanceof TwoHomes) && used.command.access === Access.Write;
    if (mayLeak && !found!.isMoving && areApart(found!, failing)) return new TwoHomes(found!, failing);
    if (used === request || watchedKeys?.keys === undefined) return found;
    const watched = watchedKeys.keys.map((key) => this.#table.ofName(key));
    // A transaction that watches keys can't be sent elsewhere after its script has met a key.
    this.#usesMerged ||= watched.includes(undefined) || (this.#finder.hasScript && this.#table.hasMerged);
    return watched.reduce<RequestHome>(joinHomes, found);
  }
  /** The home that can list all keys; undefined if this datacenter can. Its copy lacks evicted and barred keys. */
  #findCompleteCopy(database: number): RequestHome {
    const { residency, datacenter, hasEvicted } = this.#parts;
    if (hasEvicted()) return this.#table.within([database]).reduce<RequestHome>(joinHomes, undefined);
    const confined = residency?.table.within([database]).filter(({ storage }) => storage !== undefined) ?? [];
    const lacking = (name: string) => confined.find((rule) => storageIn(rule, name) !== "stores");
    const rule = lacking(datacenter());
    if (rule === undefined) return undefined;
    const complete = confined.find(({ home }) => lacking(home!) === undefined);
    const found = complete ?? (rule.isMoving ? rule : new TwoHomes(rule, lacking(rule.home!)!));
    return found instanceof TwoHomes ? found : this.latestOf(found);
  }
  #executed(request: Request, { session }: Pick<Client, "session">): Request | undefined {
    return this.#parts.protocol.transactions?.executedBy(request, session);
  }
  #usesWatches(request: Request, client: Pick<Client, "session">): boolean {
    return client.session.localOnly
      ? this.#executed(request, client) !== undefined
      : request.command.byPrimary === "watch";
  }
  /** True for a read that this datacenter's copy may answer, whatever the state of the home. */
  #isLocalRead(request: Request, { session, replies }: Pick<Client, "session" | "replies">): boolean {
    const { access, byPrimary, readsAtPrimary } = request.command;
    return access === Access.Read && byPrimary === undefined && readsAtPrimary !== true && !replies.order.hasWrite &&
      this.#parts.levelOf(request, session) === Consistency.One;
  }

  #moving(rule: HomeRule): Failure {
    if (rule.closure === "isolated") return isolated(rule, false);
    if (rule.closure === "unasked") return unasked(rule);
    const awaited = this.#parts.awaitedBy(rule);
    const remedy = awaited.length === 0 ? "" : `. The move waits for ${awaited.join(" and ")}; to finish it without: ` +
      `${homeCommand(rule.keys, rule.home)} --force`;
    const text = `The home of ${describeKeys(rule.keys)} is changing; the request was not executed${remedy}`;
    return new Failure(FailureKind.State, "Dynomite", text, MOVING_ACTION);
  }
  #unreachable(rule: HomeRule, state: "down" | "absent"): Failure {
    const [keys, home] = [rule.keys, rule.home!];
    const successor = advisedSuccessor(home, this.#parts.datacenters(), rule) ?? this.#parts.datacenter();
    const [problem, usual] = state === "down"
      ? ["is unreachable", `If ${home} is lost: ${takeOverCommand(home, successor, rule)}`]
      : ["isn't in the cluster", `To give them another: ${homeCommand(keys, successor)}`];
    const remedy = soleHomeRemedy(rule, this.#parts.datacenters()) ?? usual;
    const text = `Datacenter ${home}, the home of ${
      describeKeys(keys)
    }, ${problem}; the request was not executed. ${remedy}`;
    return new Failure(FailureKind.State, "Dynomite", text);
  }
}

function unasked({ keys, home }: HomeRule): Failure {
  const text = `Datacenter ${home} has started, and no other one has confirmed that it is still the home of ` +
    `${describeKeys(keys)}; the request was not executed. If the others are lost: ${takeOverCommand(home!, home!)}`;
  return new Failure(FailureKind.State, "Dynomite", text);
}

function twoHomes({ first, second }: TwoHomes): Failure {
  if (first.home === second.home && onlyOf(first) !== null) {
    const reason = `${describeOnly(first)}, but ${describeKeys(second.keys)} have successors`;
    return new Failure(FailureKind.Keys, "Dynomite", `The request was not executed: ${reason}, and it uses both`);
  }
  const homes = [first, second].map(({ keys, home }) => `${home} for ${describeKeys(keys)}`).join(", and ");
  return new Failure(
    FailureKind.Keys,
    "Dynomite",
    `The request uses keys of two homes, and was not executed: ${homes}`,
  );
}
