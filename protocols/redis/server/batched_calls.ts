/**
 * The batched commands of a replica that its Redis server hasn't answered, oldest first. Nearly all commands are
 * batched: one request, with one reply. They need no allocation per command.
 */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import type { Command, Request } from "../../../core/pipeline/request.ts";
import { RingBuffer } from "../../../core/lib/ring_buffer.ts";

export const BatchedKind = {
  Read: 0,
  /** A read on the primary. Keys that the server has deleted meanwhile are logged with it. */
  ReadAtPrimary: 1,
  Write: 2,
  /** A write whose effects don't depend on the reply. */
  KnownWrite: 3,
  /** A write that is its own effect. */
  OwnWrite: 4,
} as const;
export type BatchedKind = typeof BatchedKind[keyof typeof BatchedKind];

/** The buffer is compacted once answered commands occupy more than this many bytes. */
const FREE_BYTES_MAX = 64 * 1024;

export class BatchedCalls {
  readonly #ring = new RingBuffer((capacity) => this.#grow(capacity), 64);
  #tasks = new Array<ExecuteTask | undefined>(this.#ring.capacity).fill(undefined);
  #commands = new Array<Command | undefined>(this.#ring.capacity).fill(undefined);
  #argCounts = new Int32Array(this.#ring.capacity);
  #formats = new Uint8Array(this.#ring.capacity);
  #kinds = new Uint8Array(this.#ring.capacity);
  #databases = new Int32Array(this.#ring.capacity);
  #times = new Float64Array(this.#ring.capacity);
  #lengths = new Int32Array(this.#ring.capacity);
  /** The writes or their effects, back to back, from `#offset` on. */
  readonly #out = new ByteWriter(4096);
  #offset = 0;

  /**
   * These fields describe the call that `shift` has removed. A write, or its effects, are `bytes[start, end)`, valid
   * until the next `push`.
   */
  task: ExecuteTask | undefined;
  command: Command | undefined;
  argCount = 0;
  replyFormat = 0;
  kind: BatchedKind = BatchedKind.Read;
  database = 0;
  now = 0;
  start = 0;
  end = 0;
  get bytes(): Uint8Array {
    return this.#out.bytes;
  }

  /**
   * A write is copied, because its effects are found when the reply is known. `now`: when it was sent, wall clock ms.
   */
  push(kind: BatchedKind, request: Request, now: number, task: ExecuteTask): void {
    const index = this.#push(kind, request, task);
    this.#times[index] = now;
    if (kind !== BatchedKind.Write) return;
    this.#makeRoom();
    this.#out.copy(request.bytes, request.start, request.end);
    this.#lengths[index] = request.end - request.start;
  }
  /** Adds a write that is its own effect. */
  pushOwn(request: Request, effects: LoggedEffects, task: ExecuteTask): void {
    const index = this.#push(BatchedKind.OwnWrite, request, task);
    this.#makeRoom();
    const { length } = this.#out;
    effects.writeOwnEffect(request, this.#out);
    this.#lengths[index] = this.#out.length - length;
  }
  /** Adds a write whose effects are already known, and copies them. Its `now` is the first expiry time that they set. */
  pushKnown(request: Request, effects: EffectList, expiresAt: number, task: ExecuteTask): void {
    const index = this.#push(BatchedKind.KnownWrite, request, task);
    this.#times[index] = expiresAt;
    this.#makeRoom();
    const { length } = this.#out;
    effects.copyTo(this.#out);
    this.#lengths[index] = this.#out.length - length;
  }
  #push(kind: BatchedKind, { command, argCount, replyFormat, database }: Request, task: ExecuteTask): number {
    const index = this.#ring.append() & this.#ring.mask;
    this.#tasks[index] = task;
    this.#commands[index] = command;
    this.#argCounts[index] = argCount;
    this.#formats[index] = replyFormat;
    this.#kinds[index] = kind;
    this.#databases[index] = database;
    this.#lengths[index] = 0;
    return index;
  }
  #makeRoom(): void {
    const out = this.#out;
    if (this.#offset === out.length) this.#offset = out.length = 0;
    else if (this.#offset > FREE_BYTES_MAX && this.#offset > out.length / 2) {
      out.bytes.copyWithin(0, this.#offset, out.length);
      out.length -= this.#offset;
      this.#offset = 0;
    }
  }

  shift(): void {
    const index = this.#ring.headIndex;
    this.task = this.#tasks[index];
    this.command = this.#commands[index];
    this.argCount = this.#argCounts[index]!;
    this.replyFormat = this.#formats[index]!;
    this.kind = this.#kinds[index] as BatchedKind;
    this.database = this.#databases[index]!;
    this.now = this.#times[index]!;
    this.start = this.#offset;
    this.end = this.#offset += this.#lengths[index]!;
    this.#ring.removeHead();
  }

  #grow(capacity: number): void {
    this.#tasks = this.#ring.moved(this.#tasks, new Array<ExecuteTask | undefined>(capacity).fill(undefined));
    this.#commands = this.#ring.moved(this.#commands, new Array<Command | undefined>(capacity).fill(undefined));
    this.#argCounts = this.#ring.moved(this.#argCounts, new Int32Array(capacity));
    this.#formats = this.#ring.moved(this.#formats, new Uint8Array(capacity));
    this.#kinds = this.#ring.moved(this.#kinds, new Uint8Array(capacity));
    this.#databases = this.#ring.moved(this.#databases, new Int32Array(capacity));
    this.#times = this.#ring.moved(this.#times, new Float64Array(capacity));
    this.#lengths = this.#ring.moved(this.#lengths, new Int32Array(capacity));
  }
}
