/**
 * The primary of a replica set with a log, for requests that only a primary can run (`Command.byPrimary`). This node
 * needn't know which replica it is: the `LogRouter` finds it, also when it changes.
 *
 *     WATCH      the primary answers with the end of its log, from which the keys of a later transaction are watched
 *     EXEC       runs, unless an entry since then has changed a watched key, or one has expired
 *     BLPOP      waits at the primary. This node ends it, at its timeout or when the client disconnects
 */
import { type BlockedRequest, putBack, Unblock } from "../blocked_request.ts";
import { ByteWriter, decodeLatin1 } from "../lib/bytes.ts";
import { Consistency } from "../consistency.ts";
import { CommandKind, type EntryId, type KeyName } from "../effects/effect.ts";
import type { RequestId } from "../effects/log_entry.ts";
import type { DedicatedLink, Replica } from "../replica.ts";
import { type Failure, Reply, type ReplySink } from "../reply.ts";
import { KeyList, type Request } from "../request.ts";
import { commandOf } from "../replication/requests/batched_request.ts";
import { LogReply } from "../replication/requests/pending_request.ts";
import type { LogParts } from "./log_router.ts";

export class LogPrimary implements Replica {
  readonly name = "the primary of the key";
  readonly up = true;

  constructor(readonly parts: LogParts, readonly log: number, readonly level: Consistency) {}

  send(request: Request, sink: ReplySink, target: number): void {
    this.parts.router.send(this.log, request, this.level, sink, target);
  }
  openLink(): DedicatedLink {
    return new Watching(this);
  }
  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    const blocked = new Blocked(this, request, sink, target);
    blocked.begin(request);
    return blocked;
  }
}

/** What a client watches. */
class Watching implements DedicatedLink {
  readonly #primary: LogPrimary;
  #keys: KeyName[] = [];
  /** The end of the log at the first WATCH. Keys of a later one count as changed also if they changed before it. */
  #since: EntryId | undefined;
  /** No key existed at its WATCH. */
  #areMissing = true;
  /** When the first of them expires, wall ms. The log has its deletion only some time later. */
  #expiresAt = Infinity;

  constructor(primary: LogPrimary) {
    this.#primary = primary;
  }

  send(request: Request, sink: ReplySink, target: number): void {
    const { log, level, parts: { router, protocol, clock } } = this.#primary;
    const { watchReply, changedReply, findWatched, readWatched } = protocol.transactions!;
    if (request.command.byPrimary !== "watch") {
      if (clock.wall() > this.#expiresAt) {
        return void sink.onReply(target, Reply.of(changedReply(request.replyFormat)));
      }
      const keys = this.#keys;
      const watched = this.#since && { keys, since: this.#since, changedReply: changedReply(request.replyFormat) };
      const awaited = this.#areMissing ? keys : [];
      router.submit(log, { ...commandOf(request), watched, awaited }, level, new LogReply(protocol, sink, target));
      return;
    }
    const awaited = keysOf(request, (keys) => protocol.findKeys(request, keys));
    this.#keys.push(...awaited);
    const replied = (found: Uint8Array, end: EntryId | undefined) => {
      this.#since ??= end;
      const { areMissing, expiresAt } = readWatched(found);
      this.#areMissing &&= areMissing;
      this.#expiresAt = Math.min(this.#expiresAt, expiresAt);
      sink.onReply(target, Reply.of(watchReply));
    };
    // If another replica has become the primary, the transaction finds out.
    const command = { ...commandOf(findWatched(request)), kind: CommandKind.Watch, awaited };
    router.submit(log, command, Consistency.One, { replied, failed: (failure) => sink.onFailure(target, failure) });
  }
  release(): void {}
}

class Blocked implements BlockedRequest, ReplySink {
  isWaiting = true;
  hasWaited = false;
  readonly #primary: LogPrimary;
  readonly #sink: ReplySink;
  readonly #target: number;
  /** Also tells what to put back. */
  copy: Request;
  #id: RequestId | undefined;
  #reason: Unblock | undefined;
  #cancelTimeout: (() => void) | undefined;

  constructor(primary: LogPrimary, request: Request, sink: ReplySink, target: number) {
    this.#primary = primary;
    this.#sink = sink;
    this.#target = target;
    this.copy = primary.parts.protocol.blocking!.copy(request);
  }

  begin(request: Request): void {
    const { clock, protocol } = this.#primary.parts;
    const codec = protocol.blocking!;
    const timeoutMs = codec.timeoutMsOf(request);
    const start = timeoutMs === undefined ? undefined : codec.findStart(this.copy);
    if (start === undefined) this.#submit(request, timeoutMs !== undefined);
    else this.#findStart(start);
    if (!this.isWaiting || timeoutMs === undefined || timeoutMs === 0) return;
    this.#cancelTimeout = clock.after(timeoutMs, () => this.unblock(Unblock.Timeout));
  }
  #submit(request: Request, canWait: boolean): void {
    const { log, level, parts: { router, protocol } } = this.#primary;
    const awaited = keysOf(request, (keys) => protocol.blocking!.findAwaitedKeys(request, keys));
    const kind = canWait ? CommandKind.Block : CommandKind.Write;
    const command = { ...commandOf(request), kind, awaited };
    const sink = Object.assign(new LogReply(protocol, this, 0), { waits: () => void (this.hasWaited = true) });
    this.#id = router.submit(log, command, level, sink);
  }
  /** A reader of new entries waits for those after the last one of now, also if it is tried again later. */
  #findStart(request: Request): void {
    const { log, level, parts: { router, protocol } } = this.#primary;
    const codec = protocol.blocking!;
    const onReply = (_: number, reply: Reply) => {
      if (this.#reason !== undefined) return this.#answerUnblocked();
      const error = new Reply();
      const copy = codec.setStart(this.copy, reply, error);
      if (copy === undefined) return this.onReply(0, error);
      this.copy = copy;
      this.#submit(codec.commandOf(copy), true);
      return true;
    };
    const onFailure = (_: number, failure: Failure) => this.onFailure(0, failure);
    router.submit(log, commandOf(request), level, new LogReply(protocol, { onReply, onFailure }, 0));
  }

  unblock(reason: Unblock): void {
    if (!this.isWaiting || this.#reason !== undefined) return;
    this.#reason = reason;
    const { log, parts: { router } } = this.#primary;
    if (this.#id !== undefined) router.cancel(log, this.#id);
  }

  /** The reply is empty if it was unblocked, and has got nothing. */
  onReply(_: number, reply: Reply): boolean {
    const { protocol, logger } = this.#primary.parts;
    if (reply.start === reply.end) return this.#answerUnblocked();
    this.#finish();
    const isUsed = this.#reason !== Unblock.Disconnected && this.#sink.onReply(this.#target, reply);
    if (!isUsed) putBack(protocol.blocking!, this.copy, reply, this.#primary, logger);
    return isUsed;
  }
  onFailure(_: number, failure: Failure): void {
    this.#finish();
    this.#sink.onFailure(this.#target, failure);
  }
  #answerUnblocked(): boolean {
    this.#finish();
    const reason = this.#reason ?? Unblock.Timeout;
    if (reason === Unblock.Disconnected) return false;
    const out = new ByteWriter(64);
    const kind = this.#primary.parts.protocol.blocking!.writeUnblocked(reason, this.copy.replyFormat, out);
    return this.#sink.onReply(this.#target, Reply.of(out, kind));
  }
  #finish(): void {
    this.isWaiting = false;
    this.#cancelTimeout?.();
  }
}

function keysOf(request: Request, find: (keys: KeyList) => void): KeyName[] {
  const keys = new KeyList();
  find(keys);
  const names: KeyName[] = [];
  for (let i = 0; i < keys.count; i++) {
    names.push({ database: request.database, key: decodeLatin1(request.arg(keys.args[i]!)) });
  }
  return names;
}
