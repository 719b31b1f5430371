/**
 * Copies the keys of a shard from its Redis server. The values of one batch correspond to a single position in
 * the replication log. A scan fetches key names first, and their values with the next request:
 *
 *     cursor: none         request: names 1              -> no values
 *     cursor: names 1      request: values 1, names 2    -> values 1
 */
import type { Effect, KeyName } from "../../../core/effects/effect.ts";
import type { CopyTask } from "../../../core/effects/replica_datastore.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { OwnTransactions } from "./own_transactions.ts";
import type { WriteLink } from "./write_link.ts";
import { type RedisReplicaCodec, SCAN_START, type ScanPosition } from "./replica_codec.ts";
import { integerOf } from "../wire/reply_cursor.ts";
import { sinkOf } from "./datastore_calls.ts";

export interface KeyCopiesParts {
  readonly link: WriteLink;
  readonly transactions: OwnTransactions;
  readonly codec: RedisReplicaCodec;
  readonly databases: number;
  owns(key: KeyName): boolean;
  /** Called with each error reply. Returns true if the server can't serve. */
  refuses(error: Reply): boolean;
}

interface Cursor {
  /** The keys whose values the next request fetches. */
  readonly keys: readonly KeyName[];
  /** Where the scan for names continues; undefined at its end. */
  readonly scan: ScanPosition | undefined;
}

/** One request for values and names. */
interface Copy extends Partial<Cursor> {
  readonly keys: readonly KeyName[];
  /** The next cursor, if it doesn't depend on the reply. */
  readonly rest?: Cursor | undefined;
  readonly task: CopyTask;
}

/** Target size of a batch. Its key count is estimated from the previous batch. */
const BYTES_MAX = 1024 * 1024;
const FIRST_KEYS = 16;

export class KeyCopies {
  readonly #parts: KeyCopiesParts;
  /** The number of keys whose values are expected to total `BYTES_MAX`. */
  #keysMax = FIRST_KEYS;

  constructor(parts: KeyCopiesParts) {
    this.#parts = parts;
  }

  /** `counted` gets the number of the keys that exist, or undefined if the server doesn't answer. */
  countKeys(keys: readonly KeyName[], counted: (count: number | undefined) => void): void {
    const { link, codec } = this.#parts;
    if (!link.isOpen) return counted(undefined);
    const onReply = (reply: Reply) => {
      const isError = reply.kind === ReplyKind.Error;
      if (isError) this.#parts.refuses(reply);
      counted(isError ? undefined : integerOf(reply));
    };
    link.send(codec.countRequest(keys), sinkOf(onReply, () => counted(undefined)), 0);
  }
  /** Copies the keys at a single log position. If that takes several requests, no command runs between them. */
  copyKeys(keys: readonly KeyName[], task: CopyTask): void {
    const count = this.#keysMax;
    if (keys.length <= count) return this.#send({ keys, task }, 0);
    const parts = new CopyParts(Math.ceil(keys.length / count), task);
    for (let i = 0; i < keys.length; i += count) this.#send({ keys: keys.slice(i, i + count), task: parts }, 0);
  }
  copyNext(cursor: string | undefined, count: number, task: CopyTask): void {
    const { keys, scan }: Cursor = cursor === undefined
      ? { keys: [], scan: { database: 0, cursor: SCAN_START } }
      : JSON.parse(cursor);
    const isAll = keys.length <= this.#keysMax;
    const rest = isAll ? undefined : { keys: keys.slice(this.#keysMax), scan };
    this.#send({ keys: keys.slice(0, this.#keysMax), scan: isAll ? scan : undefined, rest, task }, count);
  }
  #send(copy: Copy, count: number): void {
    const { link, codec, transactions } = this.#parts;
    if (!link.isOpen) return copy.task.failed();
    const request = codec.copyRequest(copy.keys, copy.scan, count);
    const end = link.copyCalls.begin();
    transactions.send(request, (reply) => {
      end();
      this.#copied(copy, reply);
    }, () => {
      end();
      copy.task.failed();
    });
  }

  #copied({ keys, scan, rest, task }: Copy, reply: Reply): void {
    const { codec, refuses, owns } = this.#parts;
    if (reply.kind === ReplyKind.Error) {
      refuses(reply);
      return task.failed();
    }
    if (keys.length > 0) this.#keysMax = Math.max(1, Math.floor(keys.length * BYTES_MAX / reply.length));
    const { values, names, cursor } = codec.readCopies(keys, scan, reply);
    const next: Cursor = rest ?? { keys: names.filter(owns), scan: scan && this.#nextScan(scan, cursor) };
    const isEnd = next.scan === undefined && next.keys.length === 0;
    task.copied(values, isEnd ? undefined : JSON.stringify(next));
  }
  #nextScan({ database }: ScanPosition, cursor: string): ScanPosition | undefined {
    if (cursor !== SCAN_START) return { database, cursor };
    return database + 1 < this.#parts.databases ? { database: database + 1, cursor } : undefined;
  }
}

/** Collects the values of several batches. */
class CopyParts implements CopyTask {
  #left: number;
  readonly #task: CopyTask;
  readonly #values: Effect[] = [];
  #hasFailed = false;

  constructor(count: number, task: CopyTask) {
    this.#left = count;
    this.#task = task;
  }
  copied(values: readonly Effect[]): void {
    for (const value of values) this.#values.push(value);
    this.#end();
  }
  failed(): void {
    this.#hasFailed = true;
    this.#end();
  }
  #end(): void {
    if (--this.#left > 0) return;
    if (this.#hasFailed) this.#task.failed();
    else this.#task.copied(this.#values, undefined);
  }
}
