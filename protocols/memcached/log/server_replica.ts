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
  type ReplicaDatastore,
} from "../../../core/effects/replica_datastore.ts";
import { SequentialReplica } from "../../../core/effects/sequential_replica.ts";
import { isBug } from "../../../core/lib/assert.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { CasMask } from "./cas_mask.ts";
import { existsReply, internalError, keyOfExistsCommand, OK, RequestReader } from "./commands.ts";
import { copyOf, deletionOf, metaRequest, readEffect, requestOf } from "./item_effects.ts";
import type { KeyDumps } from "./key_dump.ts";
import type { KeyScans } from "./key_scans.ts";
import type { ServerLink } from "./server_link.ts";
import { effectsOf, flushEffect, flushTimeOf, mayCreate } from "./write_effects.ts";

/** Maximum keys per resync batch. Item sizes aren't known in advance, and can reach a megabyte. */
const COPIED_KEYS_MAX = 64;
const DELETED_AT_ONCE = 1000;
const NO_EFFECTS = new EffectList();

/** What the replicas of a node share. */
export interface Server {
  readonly link: ServerLink;
  readonly dumps: KeyDumps;
  readonly scans: KeyScans;
  /** The CAS mask of the current connection. */
  readonly mask: CasMask;
  readonly parts: { readonly clock: Clock; readonly logger: Pick<Logger, "error"> };
  /** The number of pending calls that may take a long time. */
  slowCalls: number;
}

export class ServerReplica extends SequentialReplica implements ReplicaDatastore {
  readonly deletesExpired = true;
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
      const reply = this.#replyFor(error);
      return link.whenAnswered((isAnswered) => isAnswered ? task.executed(reply, NO_EFFECTS) : task.failed());
    }
    if (request.command.name !== "flush_all") return this.#run(request, task);
    const time = flushTimeOf(request, now);
    this.#inSteps(() => this.#flush(time), () => task.executed(OK, EffectList.of([flushEffect(time)])), task);
  }
  protected readNow(command: ClientCommand, task: ExecuteTask): void {
    this.executeNow(command, task);
  }
  #run(request: Request, task: ExecuteTask): void {
    const { link, mask } = this.#server;
    const { name, access } = request.command;
    const write = access === Access.Write ? request.copy() : undefined;
    let existed = false;
    if (write !== undefined && mayCreate(write)) link.exists(decodeLatin1(write.arg(1)), (is) => existed = is === true);
    link.send(mask.toServer(request) ?? request, (reply) => {
      if (reply === undefined) return task.failed();
      let effects = NO_EFFECTS;
      try {
        if (write !== undefined) {
          effects = EffectList.of(effectsOf(write, { reply, existed, cas: 0, evictsSilently: true }));
        }
        reply = mask.toClient(name, reply);
      } catch (error) {
        const refusal = this.#replyFor(error);
        const answer = () => task.executed(refusal, NO_EFFECTS);
        if (write === undefined) return answer();
        return this.answerDamaged([{ database: 0, key: decodeLatin1(write.arg(1)) }], answer);
      }
      task.executed(reply, effects);
    });
  }
  #replyFor(error: unknown): Reply {
    this.#log(error);
    return internalError(error);
  }
  #log(error: unknown): void {
    this.#server.parts.logger.error("internal error in a call to the datastore: {reason}", { reason: stackOf(error) });
  }

  protected applyNow(effects: EffectList, task: ApplyTask): void {
    for (effects.rewind(); effects.next();) {
      if (effects.hasKeys) continue;
      const all = effects.decode();
      return this.#inSteps(() => this.#applyWithFlush(all), () => task.applied(false), task);
    }
    let damaged: readonly KeyName[] | undefined;
    try {
      for (effects.rewind(); effects.next();) this.#apply(effects.bytes, effects.start, effects.end);
    } catch (error) {
      this.#log(error);
      damaged = effects.keyNames() ?? [ANY_KEY];
    }
    this.#server.link.whenAnswered((isAnswered) => {
      if (!isAnswered) task.failed();
      else if (damaged === undefined) task.applied(false);
      else this.answerDamaged(damaged, () => task.applied(false));
    });
  }
  #apply(bytes: Uint8Array, start: number, end: number): void {
    const { link } = this.#server;
    for (const request of this.#requests.all(bytes, readEffect({ bytes, start, end }).start, end)) {
      const key = decodeLatin1(request.arg(1));
      // If the write fails (out of memory, for example), delete the key: its old value is stale.
      link.send(request, (reply) => void (reply?.kind === ReplyKind.Error && link.send(metaRequest("md", key, []))));
    }
  }
  async #applyWithFlush(effects: readonly Effect[]): Promise<void> {
    const { link, parts: { clock } } = this.#server;
    for (const { bytes, keys } of effects) {
      const end = bytes.length;
      if (keys.length > 0) this.#apply(bytes, 0, end);
      else {
        const flush = this.#requests.first({ bytes, start: readEffect({ bytes, start: 0, end }).start, end });
        await this.#flush(flushTimeOf(flush, clock.wall()));
      }
    }
    await link.ask(requestOf(["mn"]));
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

  protected clearNow(task: ApplyTask): void {
    this.#inSteps(() => this.#flush(0), () => task.applied(false), task);
  }
  scheduledEffects(): readonly Effect[] {
    return this.#flushAt * 1000 > this.#server.parts.clock.wall() ? [flushEffect(this.#flushAt)] : [];
  }
  async #flush(time: number): Promise<void> {
    this.#flushAt = time;
    await (time === 0 ? this.#removeKeys() : this.#server.link.ask(requestOf(["flush_all", `${time}`])));
  }
  async #removeKeys(): Promise<void> {
    const { link, dumps } = this.#server;
    const isAll = this.#range.isWhole;
    // Wait for earlier requests, so that the dump sees their keys. The dump is also the fallback for a server that has
    // `flush_all` disabled.
    if (await link.ask(requestOf([isAll ? "flush_all" : "mn"])) === "OK") return;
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
    const end = (answer: () => void) => {
      this.#server.slowCalls--;
      this.resumeCalls(answer);
    };
    run().then(() => end(answer), (error) => {
      if (isBug(error)) this.#log(error);
      // Some keys may have changed without a log entry. Reconnecting forces a full resync.
      if (this.#server.link.up) this.#server.link.reset();
      end(() => task.failed());
    });
  }

  // Returns nothing: the server doesn't store the replication log.
  load(): undefined {
    return undefined;
  }
  saveState(): void {}
  saveEntry(): void {}
  trimEntries(): void {}
}
