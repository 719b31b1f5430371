import type { DedicatedLink, Replica } from "../contracts/replica.ts";
import { Failure, FailureKind, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

const otherOwner = new Failure(
  FailureKind.Keys,
  "Dynomite",
  "Watched keys and transactions cannot span multiple nodes; a common hash tag keeps them together (option hash_tag)",
);
const otherDatabase = new Failure(
  FailureKind.State,
  "Dynomite",
  "Watched keys and the transaction must be in the same database",
  undefined,
  false,
);
const refused = new Failure(FailureKind.Storage, "Storage", "WATCH was refused");

/** The failure of a transaction that was discarded because its WATCH failed. The transaction certainly did not run. */
function discarded({ kind, text, canRetry }: Failure): Failure {
  const wasLost = kind === FailureKind.Disconnected || kind === FailureKind.Timeout;
  const ownKind = kind === FailureKind.Unavailable ? FailureKind.State : kind;
  return new Failure(ownKind, "Dynomite", `Transaction discarded: ${text}`, undefined, canRetry || wasLost);
}

/**
 * The keys that one client watches. Without replication logs they must all have the same primary, whose datastore
 * decides whether they have changed.
 *
 * After a WATCH that failed the next transaction is discarded, because the client may have sent it already.
 */
export class WatchedKeys implements ReplySink {
  #link: DedicatedLink | undefined;
  /** The name of the primary. */
  #primary: string | undefined;
  #database = 0;
  /** A WATCH has succeeded. */
  #hasKeys = false;
  /** Why a WATCH has failed. */
  #failure: Failure | undefined;
  /** The reply to the next transaction, if its keys count as changed. */
  #changedReply: ((replyFormat: number) => Uint8Array) | undefined;
  /** The client's replies. */
  #sink: ReplySink | undefined;

  /** The other datacenter in which the keys are watched, because it is their home. */
  get route(): string | undefined {
    return this.#link?.home;
  }
  /** Undefined if only a datastore knows the keys. */
  get keys(): DedicatedLink["keys"] {
    return this.#link?.keys;
  }
  /** Sends a WATCH. */
  add(request: Request, primary: Replica, sink: ReplySink, target: number): void {
    const hasFailed = this.#failure !== undefined && !this.#hasKeys;
    if (this.#link === undefined || hasFailed) this.#start(request, primary);
    if (!this.reaches(primary)) this.#failure ??= otherOwner;
    if (request.database !== this.#database) this.#failure ??= otherDatabase;
    if (this.#failure !== undefined) return sink.onFailure(target, this.#failure);
    this.#sink = sink;
    this.#link!.send(request, this, target);
  }
  /** False if keys of this primary can't be combined with the keys that are already watched. */
  reaches(primary: Replica): boolean {
    return this.#link === undefined || this.#link.isForAnyKey === true || primary.name === this.#primary;
  }
  #start({ replyFormat, database }: Request, primary: Replica): void {
    this.end();
    this.#database = database;
    const link = primary.openLink!(replyFormat, database);
    if (link instanceof Failure) this.#failure = link;
    else this.#link = link;
    this.#primary = primary.name;
  }

  /** Treats the keys as changed, because replication logs were started or stopped, and the watches were lost. */
  expire(changedReply: (replyFormat: number) => Uint8Array): void {
    if (this.#failure !== undefined) return;
    this.end();
    this.#changedReply = changedReply;
  }

  /** Records that a WATCH has failed or can't be sent. */
  fail(failure: Failure): void {
    this.#failure ??= failure;
  }

  onReply(target: number, reply: Reply): boolean {
    if (reply.kind === ReplyKind.Error) this.fail(refused);
    else this.#hasKeys = true;
    return this.#sink!.onReply(target, reply);
  }
  onFailure(target: number, failure: Failure): void {
    this.fail(failure);
    this.#sink!.onFailure(target, failure);
  }

  /**
   * Sends a transaction, which the datastore executes only if no watched key has changed. Then unwatches all keys.
   * `primary` is the primary of the transaction's keys, if it has any.
   */
  execute(transaction: Request, primary: Replica | undefined, sink: ReplySink, target: number): void {
    if (primary !== undefined && !this.reaches(primary)) this.fail(otherOwner);
    if (transaction.database !== this.#database) this.fail(otherDatabase);
    const failure = this.#failure;
    if (failure !== undefined) sink.onFailure(target, discarded(failure));
    else if (this.#changedReply === undefined) this.#link!.send(transaction, sink, target);
    else sink.onReply(target, Reply.of(this.#changedReply(transaction.replyFormat)));
    this.end();
  }

  /**
   * Sends a transaction that may be undone; `execute` or `end` has to follow. Returns false, and sends nothing, unless
   * `primary` can check the keys. A datastore forgets them with the transaction, so they then count as changed.
   */
  tryAt(
    primary: Replica,
    transaction: Request,
    sink: ReplySink,
    changedReply: (format: number) => Uint8Array,
  ): boolean {
    const link = this.#link;
    if (link === undefined || this.#failure !== undefined || transaction.database !== this.#database) return false;
    if (link.tryAt !== undefined) return link.tryAt(primary, transaction, sink);
    if (!this.reaches(primary)) return false;
    link.send(transaction, sink, 0);
    this.expire(changedReply);
    return true;
  }

  /** Forgets all keys. */
  end(): void {
    this.#link?.release();
    this.#link = undefined;
    this.#failure = undefined;
    this.#hasKeys = false;
  }
}
