/**
 * Gives each client's request to the coordinator for its home (docs/internals/homes.md). That of another datacenter is
 * like this node's own, but sends to the primaries there. So transactions, scripts and blocking commands need no special
 * treatment.
 */
import { awayKeysBy } from "../contracts/away_keys.ts";
import { describeKeys, homeCommand, type HomeRule, type HomeTable } from "../contracts/homes.ts";
import type { AwayKeys } from "../effects/replica_datastore.ts";
import { HomeFinder, joinHomes, type RequestHome, TwoHomes } from "../frontend/home_finder.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Client } from "../frontend/request_sink.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { Access, type Request, Routing, Scope } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";

export interface HomeRouteParts {
  readonly protocol: Protocol;
  /** The datacenter whose logs this node uses. */
  datacenter(): string;
  /** "absent": the datacenter has no replicas. "down": this node reaches none of them. */
  stateOf(datacenter: string): "up" | "down" | "absent";
  levelOf(request: Request, session: Session): Consistency;
  /** The datacenters that a move is waiting for, as far as this node knows. */
  awaitedBy(rule: HomeRule): readonly string[];
}

/** Another datacenter's name; undefined for this one. */
export type Route = string | undefined;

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
    const route = this.routeOf(request, client);
    if (route instanceof Failure || request.command.routing === Routing.Local && !this.#executed(request, client)) {
      return route;
    }
    order.route = route;
    if (request.command.access !== Access.Read && request.command.byPrimary !== "watch") order.writeRoute = route;
    return route;
  }
  /** Where the request has to run, or why it can't. */
  routeOf(request: Request, client: Pick<Client, "session" | "watchedKeys" | "replies">): Route | Failure {
    return this.#routeTo(this.#find(request, client), request, client);
  }
  /**
   * The route of each key of Memcached's `get`, if they differ. It isn't atomic anyway, and client libraries put
   * unrelated keys into one.
   */
  splitRoutesOf(request: Request, client: Client): readonly (Route | Failure)[] | undefined {
    const { command, argCount, keyArg, bytes, scope } = request;
    const isSplit = command.routing === Routing.Split && this.#parts.protocol.transactions === undefined;
    if (!isSplit || argCount - keyArg < 2 || scope !== Scope.Ring) return undefined;
    const routeAt = (arg: number) =>
      this.#routeTo(this.#table.ofKey(bytes, request.argStart(arg), request.argEnd(arg), 0), request, client);
    const routes = Array.from({ length: argCount - keyArg }, (_, i) => routeAt(keyArg + i));
    return routes.every((route) => route === routes[0]) ? undefined : routes;
  }
  #routeTo(
    found: RequestHome,
    request: Request,
    client: Pick<Client, "session" | "watchedKeys" | "replies">,
  ): Route | Failure {
    if (found instanceof TwoHomes) return twoHomes(found);
    const isLocalRead = found !== undefined && this.#isLocalRead(request, client);
    if (found?.isMoving) return isLocalRead ? undefined : this.#moving(found);
    const route = found === undefined || found.home === this.#parts.datacenter() ? undefined : found.home!;
    const { watchedKeys } = client;
    if (watchedKeys?.keys !== undefined && this.#usesWatches(request, client)) {
      return found === undefined || route === watchedKeys.route ? watchedKeys.route : watchedElsewhere;
    }
    const state = route === undefined ? "up" : this.#parts.stateOf(route);
    if (state === "up") return route;
    return isLocalRead ? undefined : this.#unreachable(found!, state);
  }
  /** The route of the keys that a request names, whatever its client and the state of their home. */
  routeOfKeys(request: Request): Route {
    const found = this.#finder.find(request, this.#table);
    const home = found instanceof TwoHomes || found?.isMoving ? undefined : found?.home ?? undefined;
    return home === this.#parts.datacenter() ? undefined : home;
  }
  awayFrom(route: Route): AwayKeys | undefined {
    return this.#awayFrom(route ?? this.#parts.datacenter());
  }
  /** The rule for which the request has to wait, because it is moving. */
  movingRuleOf(request: Request, client: Client): HomeRule | undefined {
    const found = this.#find(request, client);
    return !(found instanceof TwoHomes) && found?.isMoving && !this.#isLocalRead(request, client) ? found : undefined;
  }

  #find(request: Request, client: Pick<Client, "session" | "watchedKeys">): RequestHome {
    const { session, watchedKeys } = client;
    const used = session.localOnly ? this.#executed(request, client) : request;
    if (used === undefined || request.scope !== Scope.Ring) return undefined;
    used.database = session.database;
    const found = this.#finder.find(used, this.#table);
    if (used === request || watchedKeys?.keys === undefined) return found;
    return watchedKeys.keys.map((key) => this.#table.ofName(key)).reduce<RequestHome>(joinHomes, found);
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
    const awaited = this.#parts.awaitedBy(rule);
    const remedy = awaited.length === 0 ? "" : `. The move waits for ${awaited.join(" and ")}; to finish it without: ` +
      `${homeCommand(rule.keys, rule.home)} --force`;
    const text = `The home of ${describeKeys(rule.keys)} is changing; the request was not executed${remedy}`;
    return new Failure(FailureKind.State, "Dynomite", text);
  }
  #unreachable({ keys, home }: HomeRule, state: "down" | "absent"): Failure {
    const [problem, condition, flag] = state === "down"
      ? ["is unreachable", `If ${home} is lost`, " --force"]
      : ["isn't in the cluster", "To give them another", ""];
    const text = `Datacenter ${home}, the home of ${describeKeys(keys)}, ${problem}; the request was not executed. ` +
      `${condition}: ${homeCommand(keys, this.#parts.datacenter())}${flag}`;
    return new Failure(FailureKind.State, "Dynomite", text);
  }
}

function twoHomes({ first, second }: TwoHomes): Failure {
  const homes = [first, second].map(({ keys, home }) => `${home} for ${describeKeys(keys)}`).join(", and ");
  return new Failure(
    FailureKind.Keys,
    "Dynomite",
    `The request uses keys of two homes, and was not executed: ${homes}`,
  );
}
