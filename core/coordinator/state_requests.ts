/**
 * Runs a client's request that changes users, settings or definitions in a turn (node/settings/turns.ts). The request
 * waits for its turn, and its reply for the commit.
 */
import type { StateChange, StateChanges, Turn } from "../contracts/cluster_state.ts";
import type { Client, Permit } from "../frontend/request_sink.ts";
import { Consistency, type Levels } from "../pipeline/consistency.ts";
import { Failure, FailureKind, Reply, ReplyKind } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Clock } from "../system/clock.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { LogRouter } from "./log_router.ts";

/** A turn that its client doesn't use by then is given up. The client may be paused, or gone. */
const UNUSED_MS = 1_000;
const NO_REPLY = new Reply();
const LOCAL = [0];

const unrecorded = new Failure(
  FailureKind.Timeout,
  "Dynomite",
  "The request has run, but its change of functions or indexes may be undone; repeat that change",
);

export interface StateRequestParts {
  readonly state: StateChanges;
  readonly node: { readonly levels: Levels; readonly clock: Pick<Clock, "after"> };
  readonly router: Pick<LogRouter, "awaitLatestWrites">;
  cluster(): ClusterView;
  submit(request: Request, client: Client): void;
  /** Sends the request to this node's datastore alone. */
  submitLocally(request: Request, client: Client): void;
}

export class StateRequests {
  readonly #parts: StateRequestParts;
  readonly #begun = new WeakMap<Client, { readonly turn: Turn | Failure; cancel(): void }>();

  constructor(parts: StateRequestParts) {
    this.#parts = parts;
  }

  /** See `RequestSink.awaitsTurn`. */
  awaits(request: Request, client: Client): boolean | Failure | Permit {
    const { state, cluster } = this.#parts;
    const change = state.changeOf(request, client.session, cluster().partitioned);
    if (change === undefined || change instanceof Failure) return change ?? false;
    if (client.replies.count > 0) return true;
    const begun = this.#begun.get(client);
    if (begun === undefined) return (void this.#begin(client, change), true);
    const { turn } = begun;
    const take = () => (begun.cancel(), this.#begun.delete(client));
    if (turn instanceof Failure) return (take(), turn);
    return { submit: (request) => (take(), this.#submit(request, client, change, turn)) };
  }
  #levelOf({ session }: Client): Consistency {
    return session.writeConsistency ?? this.#parts.node.levels.write;
  }
  async #begin(client: Client, { via }: StateChange): Promise<void> {
    const { state, node: { clock } } = this.#parts;
    const { replies } = client;
    const barrier = replies.pushBarrier();
    const turn = await state.begin(this.#levelOf(client) === Consistency.One, via !== "node");
    const abort = () => void (turn instanceof Failure || turn.abort());
    if (replies.closed) return abort();
    this.#begun.set(client, { turn, cancel: clock.after(UNUSED_MS, () => (this.#begun.delete(client), abort())) });
    replies.onReply(barrier, NO_REPLY);
  }
  #submit(request: Request, client: Client, change: StateChange, turn: Turn): void {
    const { submit, submitLocally } = this.#parts;
    const { replies } = client;
    const level = this.#levelOf(client);
    change.request?.copyOrigin(request);
    replies.review(
      () => (change.via === "datastore" ? submitLocally : submit)(change.request ?? request, client),
      async (reply) => {
        const isRecorded = (change.via !== "log" || await this.#awaitOwnReplicas(level)) &&
          await change.record?.(reply) !== false;
        const failure = await turn.commit();
        return reply.kind === ReplyKind.Error ? undefined : isRecorded ? failure : unrecorded;
      },
    );
    replies.order.isExclusive = true;
  }
  /** Resolves with true when this node's datastore has executed the request. */
  #awaitOwnReplicas(level: Consistency): Promise<boolean> {
    const { router, cluster } = this.#parts;
    if (cluster().logs.length === 0) return Promise.resolve(true);
    return new Promise((resolve) => router.awaitLatestWrites(LOCAL, level, (failure) => resolve(!failure)));
  }
}
