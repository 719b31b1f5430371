/**
 * The lines on their way to stderr or the log file. They are written in the background, one write at a time, so a
 * reader that hangs blocks one thread of the runtime and nothing else. Lines are dropped when the queue is full or a
 * write fails, and the next write reports how many.
 */
import { encode, LF } from "../../../core/lib/bytes.ts";
import { type Clock, within } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";

export type LogFile = Pick<Deno.FsFile, "write" | "writeSync"> & Partial<Pick<Deno.FsFile, "isTerminal">>;

/** The limit of the queued lines, in characters. */
const QUEUED_MAX = 2 ** 20;
/** The file counts as blocked when a write takes this long. */
const BLOCKED_MS = 100;
/** The longest wait for output that should precede the next step, such as the exit. */
export const FLUSH_MS = 2_000;
/** How long a write gets before an immediate exit, when its end can't be observed. */
const EXIT_MS = 200;

export class LogQueue {
  /**
   * Loading a data file keeps the event loop from turning. While this is set, lines that it holds up are written
   * synchronously, but only to a terminal, or to a file that has accepted all earlier writes.
   */
  isStarting = false;
  readonly #file: LogFile;
  readonly #clock: Clock;
  readonly #describeLoss: (count: number, reason: string) => string;
  #state: "unused" | "idle" | "writing" | "blocked" = "unused";
  #lines: string[] = [];
  #length = 0;
  /** When the oldest line was added. */
  #queuedAt = 0;
  /** Settles when the queue is empty. */
  #drained: Promise<void> | undefined;
  #lostCount = 0;
  #lostReason = "";
  /** True if the file ends in the middle of a line. */
  endsInLine = false;

  /** `describeLoss` returns the line that reports dropped lines. */
  constructor(file: LogFile, clock: Clock, describeLoss: (count: number, reason: string) => string) {
    this.#file = file;
    this.#clock = clock;
    this.#describeLoss = describeLoss;
  }

  /** `line` has one line break, at its end. */
  add(line: string): void {
    if (this.#length >= QUEUED_MAX) return this.#lose(1, "the output was blocked or too slow");
    const now = this.#clock.now();
    if (this.#lines.push(line) === 1) this.#queuedAt = now;
    this.#length += line.length;
    this.#drained ??= Promise.resolve().then(() => this.#drain());
    if (!this.isStarting || now - this.#queuedAt < BLOCKED_MS) return;
    if (this.#state === "idle" || (this.#state === "unused" && this.#file.isTerminal?.())) this.#writeSync();
  }

  /** Settles when all lines are written, or after `FLUSH_MS`. */
  async flush(): Promise<void> {
    if (this.#drained !== undefined) await within(this.#drained, FLUSH_MS, this.#clock);
  }

  /** Writes the remaining lines without the event loop, unless the file is blocked. The process must exit next. */
  flushAtExit(): void {
    if (this.#drained === undefined || this.#state === "blocked") return;
    // Deno passes a write to a thread at once, unless it has yet to notice the end of the previous one.
    if (this.#state !== "writing") void this.#write();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, EXIT_MS);
    this.#writeSync();
  }

  async #drain(): Promise<void> {
    while (this.#lines.length > 0) await this.#write();
    this.#drained = undefined;
  }

  async #write(): Promise<void> {
    const { bytes, onEnd } = this.#take();
    this.#state = "writing";
    const cancel = this.#clock.after(BLOCKED_MS, () => this.#state = "blocked");
    let offset = 0;
    try {
      while (offset < bytes.length) offset += await this.#file.write(bytes.subarray(offset));
      onEnd(offset);
    } catch (error) {
      onEnd(offset, error);
    }
    cancel();
    this.#state = "idle";
  }

  #writeSync(): void {
    if (this.#lines.length === 0) return;
    const { bytes, onEnd } = this.#take();
    let offset = 0;
    try {
      while (offset < bytes.length) offset += this.#file.writeSync(bytes.subarray(offset));
      onEnd(offset);
    } catch (error) {
      onEnd(offset, error);
    }
  }

  /** Empties the queue. `onEnd` takes the number of bytes that were written, and why the others weren't. */
  #take(): { readonly bytes: Uint8Array; onEnd(written: number, error?: unknown): void } {
    const [lines, lost] = [this.#lines, this.#lostCount];
    const head = (this.endsInLine ? "\n" : "") + (lost > 0 ? this.#describeLoss(lost, this.#lostReason) : "");
    const bytes = encode(head + lines.join(""));
    this.#lines = [];
    this.#length = this.#lostCount = 0;
    const onEnd = (written: number, error?: unknown) => {
      if (written > 0) this.endsInLine = bytes[written - 1] !== LF;
      const left = bytes.subarray(written).filter((byte) => byte === LF).length;
      if (left > 0) this.#lose(left > lines.length ? lost + lines.length : left, messageOf(error));
    };
    return { bytes, onEnd };
  }

  #lose(count: number, reason: string): void {
    this.#lostCount += count;
    this.#lostReason = reason;
  }
}
