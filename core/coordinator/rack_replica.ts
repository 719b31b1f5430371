/**
 * A rack as one replica of all data. A command without a key goes to each node of the rack, and the replies are merged.
 * So such commands are planned like all others, with racks in place of owners.
 *
 *     DBSIZE  ->  rack 1: node A 120, node B 95  ->  215
 */
import { assert } from "../lib/assert.ts";
import { ByteWriter } from "../lib/bytes.ts";
import { noMemory, type ReplyBudget, ReplyBuffer } from "../pipeline/reply_buffer.ts";
import { Kinds } from "../contracts/node_state.ts";
import { Pool } from "../lib/pool.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import { Failure, FailureKind, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { actionOf } from "../replication/requests/replica_failures.ts";
import { Access, type Command, KeyCopies, Merge, type Request } from "../pipeline/request.ts";

/** How many idle objects are kept for later requests. */
const POOL_MAX = 64;

export class RackReplica implements Replica {
  readonly name: string;
  readonly #nodes: readonly Replica[];
  readonly #replies: Pool<RackReply>;

  constructor(name: string, nodes: readonly Replica[], protocol: Protocol, memory: ReplyBudget) {
    this.name = name;
    this.#nodes = nodes;
    this.#replies = new Pool(() => new RackReply(protocol, this.#replies, memory), POOL_MAX);
  }

  /** True if all nodes are up. */
  get up(): boolean {
    return this.#nodes.every((node) => node.up);
  }
  /** The kinds of requests that any node of the rack avoids. */
  get avoid(): Kinds {
    let avoid = 0;
    for (const node of this.#nodes) avoid |= node.avoid ?? Kinds.None;
    return avoid as Kinds;
  }
  get legacy(): boolean {
    return this.#nodes.some((node) => node.legacy === true);
  }

  send(request: Request, sink: ReplySink, target: number, flags?: number): void {
    const nodes = this.#nodes;
    if (nodes.length === 1) return nodes[0]!.send(request, sink, target, flags);
    const reply = this.#replies.acquire();
    reply.begin(nodes, request.command, sink, target);
    for (let i = 0; i < nodes.length; i++) nodes[i]!.send(request, reply, i, flags);
  }
}

const NO_KEYS = new Int32Array(0);
const NO_KEY_COPIES = new KeyCopies();

/** Merges the replies of the nodes. */
class RackReply implements ReplySink {
  readonly #protocol: Protocol;
  readonly #pool: Pool<RackReply>;
  readonly #memory: ReplyBudget;
  /** The reply of each node. Undefined if the node failed. */
  #replies: ReplyBuffer[] = [];
  #nodes: readonly Replica[] = [];
  #failure: Failure | undefined;
  #outstanding = 0;
  #sink: ReplySink | undefined;
  #target = 0;
  #merge: Merge = Merge.None;
  #isWrite = false;

  constructor(protocol: Protocol, pool: Pool<RackReply>, memory: ReplyBudget) {
    this.#protocol = protocol;
    this.#pool = pool;
    this.#memory = memory;
  }

  begin(nodes: readonly Replica[], { merge, access }: Command, sink: ReplySink, target: number): void {
    this.#nodes = nodes;
    this.#outstanding = nodes.length;
    this.#sink = sink;
    this.#target = target;
    this.#merge = merge;
    this.#isWrite = access === Access.Write;
  }

  onReply(node: number, { bytes, start, end, kind }: Reply): boolean {
    const copy = new ReplyBuffer(this.#memory);
    if (copy.store(bytes, start, end, kind, this)) this.#replies[node] = copy;
    else this.#failure ??= noMemory;
    this.#finishOne();
    return true;
  }
  onFailure(node: number, failure: Failure): void {
    // A real failure on one node takes precedence over a deferred write on another.
    if (this.#failure === undefined || this.#failure.kind === FailureKind.Deferred) {
      const { kind, source, text, canRetry } = failure;
      const action = `lacks the keys of ${this.#nodes[node]!.name}, which ${actionOf(failure)}`;
      this.#failure = new Failure(kind, source, text, action, canRetry && this.#failure === undefined);
    } else if (!failure.canRetry) this.#failure = this.#failure.withoutRetry();
    this.#finishOne();
  }
  onSlow(): undefined {
    this.#sink = this.#sink!.onSlow?.(this.#target) ?? this.#sink;
  }

  /** The rack fails if one of its nodes does, unless one good reply is enough. */
  #finishOne(): void {
    this.#outstanding--;
    assert(this.#outstanding >= 0, "each node of a rack replies once");
    if (this.#outstanding > 0) return;
    const replies = this.#replies.filter((reply) => reply !== undefined);
    const errors = replies.filter((reply) => reply.kind === ReplyKind.Error).length;
    const hasSucceeded = this.#merge === Merge.AnySucceeded && errors < replies.length;
    const sink = this.#sink!;
    if (this.#failure !== undefined && !hasSucceeded) {
      const hasRun = this.#isWrite && replies.length > 0;
      sink.onFailure(this.#target, hasRun ? this.#failure.withoutRetry() : this.#failure);
    } else {
      const out = new ByteWriter();
      this.#protocol.split.mergeReplies(this.#merge, replies, NO_KEYS, 0, out, NO_KEY_COPIES);
      const kind = errors > 0 && !hasSucceeded ? ReplyKind.Error : ReplyKind.Value;
      sink.onReply(this.#target, Reply.of(out, kind));
    }
    for (const reply of replies) reply.clear();
    this.#replies = [];
    this.#failure = undefined;
    this.#sink = undefined;
    this.#pool.release(this);
  }
}
