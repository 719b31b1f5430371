/**
 * Memcached replicas in the embedded engine. An item has the same CAS value on all replicas. The value is a timestamp
 * in microseconds, so that another primary or datacenter doesn't reuse it for a different version.
 */
import { isAtNote } from "../../../core/effects/conditions.ts";
import type { ClientCommand, Effect, KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import {
  ANY_KEY,
  type ApplyTask,
  type CopyTask,
  type ExecuteTask,
  type KeyRange,
} from "../../../core/effects/replica_datastore.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";
import { ItemMark } from "../../../core/storage/embedded/data_types/items.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import type { ReplicaHost } from "../../../core/storage/embedded/embedded_datastore.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { EngineLogs } from "../../../core/storage/embedded/replica/engine_logs.ts";
import { EngineReplica, mayBeTorn } from "../../../core/storage/embedded/replica/engine_replica.ts";
import { ReplyWriter } from "../../../core/storage/embedded/reply_batch.ts";
import { rewriteCommand } from "../commands.ts";
import { keyAt } from "../inspection.ts";
import { isError, startsWith } from "../reply_parser.ts";
import { existsCommand, existsReply, internalError, keyOfExistsCommand, OK, RequestReader } from "./commands.ts";
import { copyOf, deletionOf, type Item, readEffect } from "./item_effects.ts";
import {
  comparesCas,
  effectsOf,
  flushEffect,
  flushTimeOf,
  hasFlag,
  mayCreate,
  mayHaveCondition,
} from "./write_effects.ts";

export class ItemLogs extends EngineLogs {
  readonly #host: ReplicaHost;

  constructor(host: ReplicaHost) {
    super(host);
    this.#host = host;
  }

  protected createReplica(range: KeyRange): ItemReplica {
    return new ItemReplica(this.#host, range);
  }
  readonly deletionOf = ({ key }: KeyName): Effect => deletionOf(key);
  existsCommand(key: KeyName): ClientCommand {
    return existsCommand(key);
  }
}

function itemOf({ items }: Engine, key: Uint8Array): Item | undefined {
  if (items.load(key) === 0) return undefined;
  const { value, flags, expiresAt, cas, marks } = items;
  const has = (mark: number) => (marks & mark) !== 0;
  const [isStale, isWon, hasBinaryKey] = [has(ItemMark.Stale), has(ItemMark.Won), has(ItemMark.BinaryKey)];
  return { value, flags, expiresAt, cas, isStale, isWon, hasBinaryKey };
}

class ItemReplica extends EngineReplica {
  readonly #host: ReplicaHost;
  readonly #range: KeyRange;
  readonly #requests = new RequestReader();
  readonly #out: ReplyWriter;
  readonly #reply = new Reply();
  /** The effects of the current command, starting with the deletions of expired or evicted keys. */
  readonly #effects = EffectList.reused();

  constructor(host: ReplicaHost, range: KeyRange) {
    super(host, range);
    this.#range = range;
    this.#out = new ReplyWriter(host.replyBytesMax);
    this.#host = host;
  }

  protected executeNow(command: ClientCommand, task: ExecuteTask): void {
    const { expiry, eviction } = this.#host.engine;
    expiry.mode = ExpiryMode.Remove;
    expiry.onRemoved = this.#onRemoved;
    eviction.scope = this.memory;
    const reply = this.#answer(command);
    expiry.mode = ExpiryMode.Hide;
    expiry.onRemoved = eviction.scope = undefined;
    this.answerCommand(task, reply, this.#effects);
    this.#host.engine.guard?.leave();
  }
  protected recordEvictions(evict: () => void): EffectList {
    const { expiry } = this.#host.engine;
    this.#effects.clear();
    expiry.onRemoved = this.#onRemoved;
    evict();
    expiry.onRemoved = undefined;
    return this.#effects;
  }
  readonly #onRemoved = (_: number, key: Uint8Array, isEvicted?: boolean): void =>
    this.#effects.add(this.removal(deletionOf(decodeLatin1(key)), isEvicted));

  protected parseRead(read: ClientCommand): Request | undefined {
    return keyOfExistsCommand(read) === undefined ? this.#requests.first(read) : undefined;
  }
  protected readNow(command: ClientCommand, task: ExecuteTask): void {
    task.executed(this.#answer(command), this.#effects);
    this.#host.engine.guard?.leave();
  }

  #answer(command: ClientCommand): Reply {
    const { engine, onFailure } = this.#host;
    this.#effects.clear();
    const { changeCount } = engine;
    let request: Request | undefined;
    try {
      const key = keyOfExistsCommand(command);
      if (key !== undefined) return existsReply(engine.items.load(encodeLatin1(key)) !== 0);
      const now = engine.clock.wall();
      request = this.#requests.ofCommand(command, now);
      const refusal = engine.guard?.refusalOf(request);
      if (refusal !== undefined) return this.#refuse(`SERVER_ERROR ${refusal}`);
      engine.guard?.enter(request, command.sender ?? "");
      if (request.command.access !== Access.Write) return this.#run(request);
      if (request.command === rewriteCommand) return this.#rewrite(request);
      if (request.command.name !== "flush_all") return this.#write(request, now);
      const time = flushTimeOf(request, now);
      this.#flush(time);
      this.#effects.add(flushEffect(time));
      return OK;
    } catch (error) {
      onFailure(error);
      if (request?.command.access === Access.Write && mayBeTorn(error, engine.changeCount !== changeCount)) {
        this.damage = [request.keyArg > 0 ? { database: 0, key: decodeLatin1(request.arg(request.keyArg)) } : ANY_KEY];
      }
      return internalError(error);
    }
  }
  #write(write: Request, now: number): Reply {
    const { engine, engine: { items, random }, executor } = this.#host;
    const existed = mayCreate(write) && items.load(write.arg(1)) !== 0;
    const { logsConditionsOf, mayLack: mayLackKey } = this.#range;
    const key = logsConditionsOf && mayHaveCondition(write)
      ? { database: 0, key: decodeLatin1(write.arg(1)) }
      : undefined;
    const logsCondition = key !== undefined && logsConditionsOf!(key);
    const mayLack = logsCondition && mayLackKey?.(key) === true;
    const before = logsCondition && comparesCas(write) ? itemOf(engine, write.arg(1))?.value.slice() : undefined;
    items.raiseCas(Math.floor(now) * 1000 + random.below(1000));
    const bytes = write.end - write.start;
    const isRefused = (bytes >= this.followerRoom || engine.lacksRoom(bytes)) && executor.refuse(write);
    const reply = isRefused ? this.#refuse(executor.refusalText(engine.file?.condition.problem)) : this.#run(write);
    // Whether the item has become stale depends on its CAS value, and a failure may have removed it.
    const isUnclear = write.command.name === "ms" && (reply.kind === ReplyKind.Error || hasFlag(write, "I"));
    // The previous release gives `md x` another meaning.
    const isEmptied = write.command.name === "md" && hasFlag(write, "x") && startsWith(reply.bytes, 0, reply.end, "HD");
    if (isUnclear || isEmptied) this.#addCopy(write);
    else {
      const outcome = { reply, existed, cas: items.cas, evictsSilently: false, logsCondition, mayLack, before };
      for (const effect of effectsOf(write, outcome)) this.#effects.add(effect);
    }
    return reply;
  }
  #rewrite(request: Request): Reply {
    const { engine } = this.#host;
    engine.items.flushIfDue();
    this.#effects.add(this.copyOf(engine.dataset(0), keyAt(request, 1)));
    return OK;
  }
  #addCopy(write: Request): void {
    this.#effects.add(this.copyOf(this.#host.engine.dataset(0), write.arg(write.keyArg)));
  }
  scheduledEffects(): readonly Effect[] {
    const { items } = this.#host.engine;
    items.flushIfDue();
    const { flushAt } = items.metadata;
    return flushAt === 0 ? [] : [flushEffect(Math.ceil(flushAt / 1000))];
  }
  protected override copyNextNow(cursor: string | undefined, count: number, task: CopyTask): void {
    this.#host.engine.items.flushIfDue();
    super.copyNextNow(cursor, count, task);
  }
  #flush(time: number): void {
    const { items, datasets } = this.#host.engine;
    items.flushIfDue();
    items.scheduleFlush(time * 1000);
    if (time === 0) this.removeKeys(datasets);
  }
  #run(request: Request): Reply {
    const { executor, stats } = this.#host;
    const out = this.#out;
    out.reset();
    out.beginReply();
    executor.execute(request, 0, out);
    stats.countRequest(request);
    stats.countReply(request.command.access === Access.Write, out.length);
    const kind = isError(out.bytes, 0, out.length) ? ReplyKind.Error : ReplyKind.Value;
    return this.#reply.set(out.bytes, 0, out.length, kind);
  }
  #refuse(line: string): Reply {
    const bytes = encodeLatin1(`${line.replace(/[\r\n]/g, " ")}\r\n`);
    return this.#reply.set(bytes, 0, bytes.length, ReplyKind.Error);
  }

  protected applyNow(effects: EffectList, task: ApplyTask): void {
    const { engine, engine: { expiry, items } } = this.#host;
    let isRefused = false;
    expiry.mode = ExpiryMode.Ignore;
    try {
      isRefused = engine.lacksMargin(effects.byteCount, this.followerRoom) && this.#addsData(effects);
      for (effects.rewind(); !isRefused && effects.next();) {
        if (isAtNote(effects)) continue;
        const { cas, start } = readEffect(effects);
        items.givenCas = cas;
        for (const request of this.#requests.all(effects.bytes, start, effects.end)) {
          if (request.command.name === "flush_all") this.#flush(flushTimeOf(request, this.#host.engine.clock.wall()));
          else this.#run(request);
        }
      }
    } catch (error) {
      this.failApplying(error, effects);
    }
    items.givenCas = 0;
    expiry.mode = ExpiryMode.Hide;
    this.answerEffects(task, isRefused);
  }
  #addsData(effects: EffectList): boolean {
    for (effects.rewind(); effects.next();) {
      const { bytes, end } = effects;
      if (this.#requests.first({ bytes, start: readEffect(effects).start, end }).command.denyOom) return true;
    }
    return false;
  }

  protected copyOf(_: Dataset, key: Uint8Array): Effect {
    return copyOf(decodeLatin1(key), itemOf(this.#host.engine, key));
  }
}
