/**
 * A Memcached server as the storage of a replica (core/effects/replica_datastore.ts). The server evicts keys silently,
 * so a replica can be missing a key that others have, but it never has a different value.
 */
import type { ClientCommand, Effect, KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { type Logger, stackOf } from "../../../core/system/logger.ts";
import {
  ANY_KEY,
  type ApplyTask,
  type CopyTask,
  type ExecuteTask,
  type KeyRange,
  type LogPosition,
  type ReplicaDatastore,
  type StoredReplica,
} from "../../../core/effects/replica_datastore.ts";
import { SequentialReplica } from "../../../core/effects/sequential_replica.ts";
import { isBug } from "../../../core/lib/assert.ts";
import { decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { type MemcachedCommand, Syntax } from "../commands.ts";
import type { CasMask } from "./cas_mask.ts";
import { existsReply, internalError, keyOfExistsCommand, OK, RequestReader } from "./commands.ts";
import { copyOf, deletionOf, metaRequest, readEffect, requestOf } from "./item_effects.ts";
import type { Journal, ShardJournal } from "./journal.ts";
import type { KeyDumps } from "./key_dump.ts";
import type { KeyScans } from "./key_scans.ts";
import { isOwnKey, OWN_KEYS } from "./own_items.ts";
import { Renewal } from "./renewals.ts";
import type { ServerLink } from "./server_link.ts";
import {
  comparesCas,
  effectsOf,
  flushEffect,
  flushTimeOf,
  mayCreate,
  mayHaveCondition,
  staleUnless,
} from "./write_effects.ts";

/** Maximum keys per resync batch. Item sizes aren't known in advance, and can reach a megabyte. */
const COPIED_KEYS_MAX = 64;
const DELETED_AT_ONCE = 1000;
const NO_EFFECTS = new EffectList();
const EMPTYING = "emptying a shard: most of its replicas have lost their journal, so its items may be outdated";
const RESERVED = Reply.of(encode("CLIENT_ERROR this key is reserved for the node\r\n"), ReplyKind.Error);

/** What the replicas of a node share. */
export interface Server {
  readonly link: ServerLink;
  readonly journal: Journal;
  readonly dumps: KeyDumps;
  readonly scans: KeyScans;
  /** The CAS mask of the current connection. */
  readonly mask: CasMask;
  readonly parts: { readonly clock: Clock; readonly logger: Pick<Logger, "error" | "warn"> };
  /** The number of pending calls that may take a long time. */
  slowCalls: number;
  /** Writes the node's own items again. */
  renew(): void;
}

export class ServerReplica extends SequentialReplica implements ReplicaDatastore {
  readonly deletesExpired = true;
  readonly isCache = true;
  /** It never refuses, but a follower must acknowledge only what its journal has. */
  readonly canRefuse = true;
  readonly #server: Server;
  readonly #range: KeyRange;
  readonly #requests = new RequestReader();
  /** When the last `flush_all` takes effect, in Unix seconds; 0 if it was immediate. */
  #flushAt = 0;

  constructor(server: Server, range: KeyRange) {
    super();
    this.#server = server;
    this.#range = range;
  }

  protected executeNow(command: ClientCommand, task: ExecuteTask): void {
    const { link, parts: { clock } } = this.#server;
    const key = keyOfExistsCommand(command);
    if (key !== undefined) {
      return link.exists(key, (is) => is === undefined ? task.failed() : task.executed(existsReply(is), NO_EFFECTS));
    }
    const now = clock.wall();
    let request;
    try {
      request = this.#requests.ofCommand(command, now);
    } catch (error) {
      return this.#refuse(this.#replyFor(error), task);
    }
    const { bytes, keyArg } = request;
    if (keyArg > 0 && isOwnKey(bytes, request.argStart(keyArg), request.argEnd(keyArg))) {
      return this.#refuse(RESERVED, task);
    }
    if (request.command.name !== "flush_all") return this.#run(request, task);
    const time = flushTimeOf(request, now);
    this.#inSteps(() => this.#flush(time), () => task.executed(OK, EffectList.of([flushEffect(time)])), task);
  }
  protected readNow(command: ClientCommand, task: ExecuteTask): void {
    this.executeNow(command, task);
  }
  #refuse(reply: Reply, task: ExecuteTask): void {
    this.#server.link.whenAnswered((isAnswered) => isAnswered ? task.executed(reply, NO_EFFECTS) : task.failed());
  }
  #run(request: Request, task: ExecuteTask): void {
    const { link, mask } = this.#server;
    const { name, access } = request.command;
    const write = access === Access.Write ? request.copy() : undefined;
    const shard = write && this.#willChange(write);
    let existed = false;
    if (write !== undefined && mayCreate(write)) link.exists(decodeLatin1(write.arg(1)), (is) => existed = is === true);
    const { logsConditionsOf } = this.#range;
    const logsCondition = logsConditionsOf !== undefined && write !== undefined && mayHaveCondition(write) &&
      logsConditionsOf({ database: 0, key: decodeLatin1(write.arg(1)) });
    let before: Uint8Array | undefined;
    if (logsCondition && comparesCas(write)) {
      link.readItem(decodeLatin1(write.arg(1)), (item) => before = item.value.slice());
    }
    let isStale = false;
    const given = write && staleUnless(write);
    if (given !== undefined) link.readCas(decodeLatin1(write!.arg(1)), (cas) => isStale = !mask.matches(given, cas));
    const renewal = write && Renewal.begin(write, link);
    const answer = (reply: Reply | undefined) => {
      if (reply === undefined) return task.failed();
      let effects = NO_EFFECTS;
      try {
        if (write !== undefined) {
          const outcome = { reply, existed, isStale, cas: 0, evictsSilently: true, logsCondition, before };
          effects = EffectList.of([...effectsOf(write, outcome), ...renewal?.effects ?? []]);
        }
        reply = mask.toClient(name, reply);
      } catch (error) {
        const refusal = this.#replyFor(error);
        const refuse = () => task.executed(refusal, NO_EFFECTS);
        if (write === undefined) return refuse();
        this.answerDamaged([{ database: 0, key: decodeLatin1(write.arg(1)) }], refuse);
        return shard?.answered();
      }
      task.executed(reply, effects);
      shard?.answered();
    };
    const sent = mask.toServer(request) ?? request;
    if (renewal === undefined) return link.send(sent, answer);
    let kept: Reply | undefined;
    link.send(sent, (reply) => kept = reply && Reply.of(reply.bytes.slice(reply.start, reply.end), reply.kind));
    renewal.readItems();
    link.whenAnswered((isAnswered) => answer(isAnswered ? kept : undefined));
  }
  get #shard(): ShardJournal | undefined {
    return this.#server.journal.shard(this.#range.replicaSet);
  }
  #willChange(write: Request): ShardJournal | undefined {
    const shard = this.#shard;
    if (shard === undefined) return undefined;
    const { bytes, keyArg, argCount, command } = write;
    const end = (command as MemcachedCommand).syntax === Syntax.RetrievalTouch ? argCount : keyArg + 1;
    for (let arg = keyArg; arg < end; arg++) shard.addKey(0, bytes, write.argStart(arg), write.argEnd(arg));
    this.#server.journal.willWrite(shard);
    return shard;
  }
  #replyFor(error: unknown): Reply {
    this.#log(error);
    return internalError(error);
  }
  #log(error: unknown): void {
    this.#server.parts.logger.error("internal error in a call to the datastore: {reason}", { reason: stackOf(error) });
  }

  protected applyNow(effects: EffectList, task: ApplyTask): void {
    const { journal, link } = this.#server;
    // The journal of earlier writes must not wait for these entries.
    link.release();
    const shard = this.#shard;
    if (shard !== undefined) shard.isApplying = true;
    for (effects.rewind(); effects.next();) {
      if (effects.hasKeys) continue;
      const all = effects.decode();
      return this.#inSteps(() => this.#applyWithFlush(all), () => task.applied(false), task);
    }
    if (shard !== undefined) {
      shard.addEffects(effects);
      journal.willWrite(shard);
      link.release();
    }
    let damaged: readonly KeyName[] | undefined;
    try {
      for (effects.rewind(); effects.next();) this.#apply(effects.bytes, effects.start, effects.end);
    } catch (error) {
      this.#log(error);
      damaged = effects.keyNames() ?? [ANY_KEY];
    }
    journal.endBatch(shard, (isAnswered) => {
      if (!isAnswered) return task.failed();
      if (damaged === undefined) task.applied(false);
      else this.answerDamaged(damaged, () => task.applied(false));
      shard?.answered();
    });
  }
  #apply(bytes: Uint8Array, start: number, end: number): void {
    const { link } = this.#server;
    for (const request of this.#requests.all(bytes, readEffect({ bytes, start, end }).start, end)) {
      const key = decodeLatin1(request.arg(1));
      // The command of a note only reads.
      if (OWN_KEYS.includes(key) || request.command.name === "me") continue;
      // If the write fails (out of memory, for example), delete the key: its old value is stale.
      link.send(request, (reply) => void (reply?.kind === ReplyKind.Error && link.send(metaRequest("md", key, []))));
    }
  }
  async #applyWithFlush(effects: readonly Effect[]): Promise<void> {
    const { journal, parts: { clock } } = this.#server;
    const shard = this.#shard;
    for (const { bytes, keys } of effects) {
      const end = bytes.length;
      if (keys.length > 0) this.#apply(bytes, 0, end);
      else {
        const flush = this.#requests.first({ bytes, start: readEffect({ bytes, start: 0, end }).start, end });
        await this.#flush(flushTimeOf(flush, clock.wall()));
      }
    }
    if (!await new Promise((resolve) => journal.endBatch(shard, resolve))) throw new Error("the connection has ended");
  }

  protected copyKeysNow(keys: readonly KeyName[], task: CopyTask): void {
    this.#copy(keys.map(({ key }) => key), undefined, task);
  }
  protected copyNextNow(cursor: string | undefined, count: number, task: CopyTask): void {
    const page = this.#server.scans.next(cursor, Math.min(count, COPIED_KEYS_MAX), this.#owns);
    this.#copy(page.keys, page.cursor, task);
  }
  readonly #owns = (key: string): boolean => this.#range.owns(encodeLatin1(key), 0);
  #copy(keys: readonly string[], cursor: string | undefined, task: CopyTask): void {
    const { link } = this.#server;
    const values = keys.map((key) => deletionOf(key));
    keys.forEach((key, i) => link.readItem(key, (item) => values[i] = copyOf(key, item)));
    link.whenAnswered((isAnswered) => isAnswered ? task.copied(values, cursor) : task.failed());
  }

  override clear(task: ApplyTask, isOutdated = false): void {
    if (isOutdated) this.#server.parts.logger.warn(EMPTYING, {});
    super.clear(task);
  }
  protected clearNow(task: ApplyTask): void {
    this.#inSteps(() => this.#flush(0), () => task.applied(false), task);
  }
  scheduledEffects(): readonly Effect[] {
    return this.#flushAt * 1000 > this.#server.parts.clock.wall() ? [flushEffect(this.#flushAt)] : [];
  }
  async #flush(time: number): Promise<void> {
    this.#flushAt = time;
    await (time === 0 ? this.#removeKeys() : this.#server.link.flushAt(time));
  }
  async #removeKeys(): Promise<void> {
    const { link, dumps } = this.#server;
    const isAll = this.#range.isWhole;
    // Wait for earlier requests, so that the dump sees their keys. The dump is also the fallback for a server that has
    // `flush_all` disabled.
    const reply = link.ask(requestOf([isAll ? "flush_all" : "mn"]));
    // The node's own items must follow the flush.
    link.release();
    this.#server.renew();
    if (await reply === "OK") return;
    for (let isTruncated = true; isTruncated;) {
      const { dump, ended } = dumps.begin((key) => this.#owns(key));
      await ended;
      if (dump.state === "failed") throw dump.error;
      while (!dump.isExhausted) {
        for (const key of dump.take(DELETED_AT_ONCE)) link.send(metaRequest("md", key, []));
        await link.ask(requestOf(["mn"]));
      }
      isTruncated = dump.isTruncated;
    }
  }

  /** Runs an asynchronous operation, and defers later calls until `run` has settled and the task is answered. */
  #inSteps(run: () => Promise<void>, answer: () => void, task: { failed(): void }): void {
    this.deferCalls();
    this.#server.slowCalls++;
    const shard = this.#shard;
    if (shard !== undefined) {
      shard.addAllKeys();
      this.#server.journal.willWrite(shard);
    }
    const end = (answer: () => void) => {
      this.#server.slowCalls--;
      this.resumeCalls(() => {
        answer();
        shard?.answered();
        this.saveState();
      });
    };
    run().then(() => end(answer), (error) => {
      if (isBug(error)) this.#log(error);
      // Some keys may have changed without a log entry. Reconnecting forces a full resync.
      if (this.#server.link.up) this.#server.link.reset();
      end(() => task.failed());
    });
  }

  // ---- The replication log, of which the server stores only the position
  load(log: LogPosition): StoredReplica | undefined {
    return this.#server.journal.load(this.#range.replicaSet, log);
  }
  saveState(): void {
    this.#server.journal.logChanged(this.#shard);
  }
  saveEntry(): void {}
  /** Stores nothing, but makes the log save these entries in the files of its backlog. */
  keepEntries(): void {}
  trimEntries(): void {
    this.saveState();
  }
}
