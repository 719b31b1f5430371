/** The replies of one tick. They are sent when its changes are in the file. */
import { ByteWriter } from "../../lib/bytes.ts";
import type { Failure, ReplySink } from "../../pipeline/reply.ts";
import { replyTooLarge } from "../../pipeline/reply_buffer.ts";

/**
 * A buffer that has grown beyond this is released after delivery. Pipelined range reads need that much in every tick.
 */
const RETAINED_BYTES_MAX = 1 << 21;

/** Parallel arrays, reused for every tick. The bytes of reply i are `out.bytes[ends[i - 1], ends[i])`. */
export class ReplyBatch {
  out: ReplyWriter;
  count = 0;
  readonly sinks: ReplySink[] = [];
  readonly targets: number[] = [];
  readonly ends: number[] = [];
  /** Undefined for a request that has a reply. */
  readonly failures: (Failure | undefined)[] = [];
  /** True for a write command. */
  readonly isWrite: boolean[] = [];
  /** True for a read that depends on no pending fsync. */
  readonly isSynced: boolean[] = [];
  /** When each request was sent, in monotonic ms. */
  readonly sentAt: number[] = [];
  /** Size of the requests. */
  requestBytes = 0;
  /** Index of the first request whose changes aren't in the file yet; -1 if there is none. */
  firstWrite = -1;
  readonly #replyBytesMax: number;

  /** `replyBytesMax`: limit of a single reply. */
  constructor(replyBytesMax: number) {
    this.#replyBytesMax = replyBytesMax;
    this.out = new ReplyWriter(replyBytesMax);
  }

  add(sink: ReplySink, target: number, failure: Failure | undefined): void {
    const index = this.count++;
    this.sinks[index] = sink;
    this.targets[index] = target;
    this.ends[index] = this.out.length;
    this.failures[index] = failure;
  }

  clear(): void {
    // The arrays are not cleared: sinks are pooled by their owners, and the next tick overwrites them.
    this.count = 0;
    this.requestBytes = 0;
    this.firstWrite = -1;
    if (this.out.bytes.length > RETAINED_BYTES_MAX) this.out = new ReplyWriter(this.#replyBytesMax);
    else this.out.clear();
  }
}

/** Thrown by a `ReplyWriter` whose reply would exceed the limit. */
export class ReplyTooLarge extends Error {
  constructor(replyBytesMax: number) {
    super(replyTooLarge(replyBytesMax).text);
  }
}

/** A command may always write this much, because the error in its place would be no shorter. */
const BRIEF_BYTES = 128;
/**
 * A buffer with more content grows to the limit at once, as its unused pages are free. Doubling would leave garbage of
 * twice the reply's size.
 */
const DOUBLED_BYTES_MAX = 16 * 2 ** 20;
const JUMP_BYTES_MAX = 512 * 2 ** 20;

/**
 * Limits each reply in a shared buffer, because a request of a few bytes can ask for any number of large values. An
 * exception mustn't interrupt a change, so a write can fail only through `checkRoom`, before it changes anything.
 */
export class ReplyWriter extends ByteWriter {
  readonly #replyBytesMax: number;
  /** Where the reply has to end. */
  #end = Infinity;
  /** Where `reserve` throws. */
  #reservedEnd = Infinity;
  #hasOverflowed = false;

  constructor(replyBytesMax: number) {
    super();
    this.#replyBytesMax = replyBytesMax;
  }

  /** True if a command of the current reply has exceeded the limit. */
  get hasOverflowed(): boolean {
    return this.#hasOverflowed;
  }

  /** Must be called before each reply. */
  beginReply(): void {
    this.#end = this.length + this.#replyBytesMax;
    this.#hasOverflowed = false;
    this.endCommand();
  }
  /** Called before each command of the reply. `mayFail`: an exception can interrupt it anywhere. */
  beginCommand(mayFail: boolean): void {
    this.#end = Math.max(this.#end, this.length + BRIEF_BYTES);
    if (mayFail) this.#reservedEnd = this.#end;
  }
  endCommand(): void {
    this.#reservedEnd = Infinity;
  }

  /** Throws `ReplyTooLarge` unless the reply has room for `count` more bytes. */
  checkRoom(count: number): void {
    if (this.length + count > this.#end) this.#overflow();
  }
  override reserve(count: number): void {
    const { length } = this;
    if (length + count > this.#reservedEnd) this.#overflow();
    if (length + count <= this.bytes.length) return;
    super.reserve(length < DOUBLED_BYTES_MAX ? count : Math.max(count, Math.min(this.#end - length, JUMP_BYTES_MAX)));
  }
  #overflow(): never {
    // Otherwise each command of a long transaction could fill the room again, only to fail.
    if (this.#hasOverflowed) this.#end = 0;
    this.#hasOverflowed = true;
    this.endCommand();
    throw new ReplyTooLarge(this.#replyBytesMax);
  }
}
