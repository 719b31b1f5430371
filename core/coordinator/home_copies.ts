/**
 * Holds the requests that use a copy of keys until it is current (docs/internals/homes.md):
 *
 *     a *mixed* request, which uses merged keys in another datacenter     until that one has the writes of this one
 *     its reply                                                           until this one has its effects
 *     SCAN, KEYS or DBSIZE                                                until its datacenter has the writes of all homes
 *
 * Invariant: a client's pending requests are either all mixed and for one datacenter, or none is. So the writes that it
 * has made here precede the barrier of its next mixed request, and its next request here follows their effects.
 */
import { CommandKind, emptyCommand } from "../effects/effect.ts";
import type { Client } from "../frontend/request_sink.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { Access, KeyList, type Request, Routing } from "../pipeline/request.ts";
import { awaitArrival } from "./arrival.ts";
import { ClientBarriers } from "./client_barriers.ts";
import type { HomeRoutes, Route } from "./home_routes.ts";
import type { Planner } from "./planner.ts";
import type { SpanParts } from "./spanning/ranges.ts";

const READ_END = emptyCommand(CommandKind.Watch);

export class HomeCopies {
  readonly #parts: SpanParts;
  readonly #planner: Planner;
  readonly #keys = new KeyList();
  readonly #mixed = new ClientBarriers();
  readonly #lists = new ClientBarriers();

  /** `parts` are those of this node's own datacenter. */
  constructor(parts: SpanParts, planner: Planner) {
    this.#parts = parts;
    this.#planner = planner;
  }

  /** See `RequestSink.awaitsHomes`. */
  awaits(request: Request, client: Client, isFollowed: boolean, homes: HomeRoutes): boolean | Failure {
    const { replies, replies: { order } } = client;
    const route = homes.mixedRouteOf(request, client);
    if (route !== order.mixedRoute && homes.usesKeys(request, client)) {
      if (replies.count > 0) return true;
      order.mixedRoute = route;
      this.#mixed.forget(client);
    }
    if (homes.listsKeys(request, client)) return this.#awaitsList(request, client, homes);
    if (route === undefined) return false;
    const logs = this.#logsOf(request, client);
    const begun = isFollowed ? this.#parts.cluster().logs : logs;
    return this.#mixed.awaits(client, logs, begun, (log, end) => void this.send(route, [log]).then(end));
  }
  /** Calls `submit`, which adds a mixed request to the client's replies. */
  submitMixed(request: Request, client: Client, route: string, submit: () => void): void {
    const { access, byPrimary } = request.command;
    // The requests after it begin when it has ended, which can be much later.
    if (byPrimary === "block") this.#mixed.forget(client);
    if (access === Access.Read || byPrimary === "watch") return submit();
    const logs = this.#logsOf(request, client);
    client.replies.review(submit, () => this.fetch(route, logs));
  }

  /** Resolves when the other datacenter has all writes that this one has acknowledged, or with the failure. */
  async send(route: string, logs = this.#parts.cluster().logs): Promise<Failure | undefined> {
    const { router } = this.#parts;
    const failure = await awaitArrival(this.#parts, router, router.to!(route), logs);
    return failure && notRun(failure, `uses merged keys in ${route}, which lacks this datacenter's latest writes`);
  }
  /** Resolves when this datacenter has this node's writes in the other one, or with the failure. */
  async fetch(route: string, logs = this.#parts.cluster().logs): Promise<Failure | undefined> {
    const { router } = this.#parts;
    const failure = await awaitArrival(this.#parts, router.to!(route), router, logs, "own writes");
    if (failure !== undefined) {
      const text = `The request may have run in ${route}, but its effects haven't arrived here: ${failure.text}`;
      return new Failure(FailureKind.Timeout, "Dynomite", text, undefined, false);
    }
    // This node's reads at `dc_one` wait for the last position that it has heard of.
    const readEnd = (log: number) =>
      new Promise((done) => router.submit(log, READ_END, Consistency.One, { replied: done, failed: done }));
    await Promise.all(logs.map(readEnd));
    return undefined;
  }

  #logsOf(request: Request, { session }: Client): readonly number[] {
    const [keys, cluster, { routing, namesDatabases }] = [this.#keys, this.#parts.cluster(), request.command];
    if (session.localOnly || routing === Routing.AllNodes || namesDatabases) return cluster.logs;
    keys.clear();
    this.#parts.protocol.findKeys(request, keys);
    if (keys.hasScript || !keys.complete) return cluster.logs;
    const logOf = (arg: number) => cluster.logs[this.#planner.replicaSetOf(request, arg, cluster).id]!;
    return [...new Set(Array.from(keys.args.subarray(0, keys.count), logOf))];
  }

  #awaitsList(request: Request, client: Client, homes: HomeRoutes): boolean | Failure {
    const listed = homes.listedRoutesOf(request, client);
    if (listed instanceof Failure) return listed;
    const { mixedRoute } = client.replies.order;
    // A list in another datacenter also needs this one's writes to merged keys.
    const routes = [...new Set([...listed.homes, ...mixedRoute === undefined ? [] : [undefined]])];
    if (routes.length === 0) return false;
    if (client.replies.count > 0) return true;
    const { router, cluster } = this.#parts;
    const routerTo = (route: Route) => route === undefined ? router : router.to!(route);
    const outcome = this.#lists.awaits(client, cluster().logs, cluster().logs, async (log, end) => {
      const failures = await Promise.all(
        routes.map((route) => awaitArrival(this.#parts, routerTo(route), routerTo(listed.at), [log])),
      );
      const failure = failures.find((failure) => failure !== undefined);
      end(failure && notRun(failure, "lists keys with another home, whose latest writes haven't arrived"));
    });
    if (outcome !== true) this.#lists.forget(client);
    return outcome;
  }
}

function notRun({ text }: Failure, reason: string): Failure {
  return new Failure(FailureKind.State, "Dynomite", `The request was not executed. It ${reason}: ${text}`);
}
