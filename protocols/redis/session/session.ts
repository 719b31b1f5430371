import type { ClientView } from "../../../core/contracts/client_view.ts";
import type { Consistency } from "../../../core/pipeline/consistency.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { NO_TOUCH, type Session } from "../../../core/pipeline/session.ts";
import type { User } from "../acl/user.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import type { ReaderState } from "../feed/feed.ts";
import type { Feeds } from "../feed/mod.ts";
import { namesMissingDatabase } from "../wire/databases.ts";
import { isResp3, ReplyFormat } from "../wire/encode.ts";
import type { QueuedTransaction, TransactionPool } from "./transaction.ts";

/** CLIENT REPLY: which replies the client wants. */
export const Replies = {
  All: 0,
  /** No reply to the next request. */
  SkipNext: 1,
  None: 2,
} as const;
export type Replies = typeof Replies[keyof typeof Replies];

export interface RefusedMode {
  /** The command that asked for the mode. */
  readonly command: string;
  /** The end of the error message, which tells the client how to leave the mode. */
  readonly exit: string;
}

/** The state of one Redis client connection. */
export class RedisSession implements Session {
  /** ReplyFormat.Resp2 until HELLO 3. Changed by `useFormat` and `noTouch`. */
  replyFormat: number = ReplyFormat.Resp2;
  database = 0;
  localOnly = false;
  readConsistency: Consistency | undefined;
  writeConsistency: Consistency | undefined;
  readsReplicas = false;
  name = "";
  library = "";
  libraryVersion = "";
  noEvict = false;
  replies: Replies = Replies.All;
  /** A restricted user's requests are checked by `admit`. */
  user: User;
  failedLogins = 0;
  isReplica = false;
  isAtSentinel = false;
  reader: ReaderState | undefined;
  #authenticated = false;
  #isSubscriber = false;
  readonly #refusedModes = new Set<RefusedMode>();
  #transaction: QueuedTransaction | undefined;

  /** Where `transaction` comes from. */
  readonly transactions: TransactionPool;

  constructor(authenticated: boolean, transactions: TransactionPool, user: User, readonly feeds?: Feeds) {
    this.transactions = transactions;
    this.user = user;
    this.authenticated = authenticated;
  }

  get userName(): string | undefined {
    return this.user.name === "default" ? undefined : this.user.label;
  }
  get authenticated(): boolean {
    return this.#authenticated;
  }
  set authenticated(authenticated: boolean) {
    this.#authenticated = authenticated;
    this.#updateLocalOnly();
  }

  /** What the client has queued since MULTI; undefined outside a transaction. */
  get transaction(): QueuedTransaction | undefined {
    return this.#transaction;
  }
  set transaction(transaction: QueuedTransaction | undefined) {
    this.#transaction = transaction;
    this.#updateLocalOnly();
  }

  /** Modes that the client has asked for, and thinks it is in. */
  get refusedModes(): ReadonlySet<RefusedMode> {
    return this.#refusedModes;
  }
  refuseMode(mode: RefusedMode): void {
    this.#refusedModes.add(mode);
    this.#updateLocalOnly();
  }
  /** Returns false if the client isn't in the mode. */
  leaveMode(mode: RefusedMode): boolean {
    const wasIn = this.#refusedModes.delete(mode);
    this.#updateLocalOnly();
    return wasIn;
  }

  /** Sets whether the client has subscriptions. */
  set isSubscriber(isSubscriber: boolean) {
    this.#isSubscriber = isSubscriber;
    this.#updateLocalOnly();
  }
  /** True for a RESP2 subscriber, which may send only `subscriberCommands`. */
  get onlyListens(): boolean {
    return this.#isSubscriber && !isResp3(this.replyFormat);
  }
  /** `replyFormat` is one of ReplyFormat. */
  useFormat(replyFormat: number): void {
    this.replyFormat = replyFormat | (this.replyFormat & NO_TOUCH);
    this.#updateLocalOnly();
  }
  get noTouch(): boolean {
    return (this.replyFormat & NO_TOUCH) !== 0;
  }
  set noTouch(isOn: boolean) {
    this.replyFormat = this.replyFormat & ReplyFormat.Resp3 | (isOn ? NO_TOUCH : 0);
  }

  #updateLocalOnly(): void {
    this.localOnly = !this.#authenticated || this.#transaction !== undefined || this.#refusedModes.size > 0 ||
      this.onlyListens;
  }

  /** RESET: the state of a new connection. */
  reset(authenticated: boolean, user: User): void {
    this.user = user;
    this.replyFormat = ReplyFormat.Resp2;
    this.#isSubscriber = false;
    this.database = 0;
    this.#refusedModes.clear();
    this.#transaction = undefined;
    this.authenticated = authenticated;
    this.readConsistency = this.writeConsistency = undefined;
    this.readsReplicas = false;
    this.name = "";
    this.noEvict = false;
    this.replies = Replies.All;
  }

  admit(request: Request, databases: number): void {
    const { user, transactions: { table } } = this;
    if (!user.isUnrestricted && this.#authenticated && !request.command.isPlaceholder && user.check(request)) {
      request.command = table.denied;
      request.keyArg = 0;
    }
    request.quiet = this.replies === Replies.All ? 0 : 1;
    if (this.replies === Replies.SkipNext) this.replies = Replies.All;
    if ((request.command as RedisCommand).namesDatabases && namesMissingDatabase(request, databases)) {
      request.command = table.missingDatabase;
    }
  }
}

/** Discards what is queued, and forgets the watched keys. */
export function endTransaction(client: ClientView): void {
  (client.session as RedisSession).transaction = undefined;
  client.queuedBytes = 0;
  client.unwatch();
}
