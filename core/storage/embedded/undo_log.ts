/**
 * Takes back the changes of a script. While a savepoint is open, each method of `Keyspace` and data_types/ that changes
 * something first adds a step that reverses it:
 *
 *     if (undo.covers(id)) this.#saveField(id, name);
 *
 * So a step costs what its change touches, whatever the size of the key. Steps run newest first, and are recorded in
 * the data file like any other change. They are made in methods of their own, because a closure would cost the changing
 * method an allocation even without a savepoint.
 *
 * Invariant: ids stay valid. A removed key is freed only when the last savepoint is closed.
 */
import { assert } from "../../lib/assert.ts";
import { BinaryReader, integer } from "../../lib/binary_codec.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import type { ChangeBuffer } from "./file/change_buffer.ts";

const STEPS_MAX = 2_000_000;
const BYTES_MAX = 512 * 2 ** 20;

export class UndoLog {
  /** True while changes need steps. */
  isActive = false;
  readonly #buffer: Pick<ChangeBuffer, "isRecording">;
  #openCount = 0;
  #steps: (() => void)[] = [];
  /** The key of each step; 0 if it has none. */
  #ids: number[] = [];
  readonly #whenKept: (() => void)[] = [];
  readonly #bytes = new ByteWriter();
  /** The key that was created last. It will be removed whole, so its changes need no steps. */
  #created = 0;
  /** The keys that a rollback has brought back and the file lacks, each with the function that records it. */
  readonly #unrecorded = new Map<number, () => void>();

  constructor(buffer: Pick<ChangeBuffer, "isRecording">) {
    this.#buffer = buffer;
  }

  /** Returns a savepoint. They can be nested, and each needs a call of `close`. */
  open(): number {
    if (this.#openCount++ === 0) this.isActive = true;
    this.#created = 0;
    return this.#steps.length;
  }
  close(): void {
    assert(this.#openCount > 0, "a savepoint is closed once");
    if (--this.#openCount === 0) this.keepAll();
  }
  /** Makes all changes final, even those that follow under the open savepoints. Call it before one without a step. */
  keepAll(): void {
    this.isActive = false;
    if (this.#steps.length === 0) return;
    this.#steps = [];
    this.#ids = [];
    this.#bytes.reset();
    if (this.#whenKept.length > 0) { for (const run of this.#whenKept.splice(0)) run(); }
  }
  get stepCount(): number {
    return this.#steps.length;
  }
  /** True if the next command must be preceded by `rollBack` or `keepAll`. */
  get isFull(): boolean {
    return this.#steps.length > STEPS_MAX || this.#bytes.length > BYTES_MAX;
  }
  /** Reverses the changes since an open savepoint. Returns false if `keepAll` has made them final. */
  rollBack(savepoint: number): boolean {
    if (!this.isActive) return false;
    const buffer = this.#buffer;
    const { isRecording } = buffer;
    this.isActive = false;
    try {
      while (this.#steps.length > savepoint) {
        buffer.isRecording = !this.#unrecorded.has(this.#ids.pop()!) && isRecording;
        this.#steps.pop()!();
      }
      buffer.isRecording = isRecording;
      if (isRecording) { for (const record of this.#unrecorded.values()) record(); }
    } finally {
      buffer.isRecording = isRecording;
      this.#unrecorded.clear();
    }
    if (savepoint === 0) this.#bytes.reset();
    this.#created = 0;
    return this.isActive = true;
  }

  // ---- Steps
  /** True if a change of this key's value needs a step. */
  covers(id: number): boolean {
    return this.isActive && id !== this.#created;
  }
  add(id: number, step: () => void): void {
    this.#ids.push(id);
    this.#steps.push(step);
  }
  addCreation(id: number, step: () => void): void {
    this.add(this.#created = id, step);
  }
  /** Calls `run` when the changes so far have become final, and never if they are reversed. */
  whenKept(run: () => void): void {
    this.#whenKept.push(run);
    this.add(0, this.#dropLast);
  }
  readonly #dropLast = (): void => void this.#whenKept.pop();
  /** For a step that brings a key back: `record` writes it to the file after the last step. Undefined cancels that. */
  recordLater(id: number, record: (() => void) | undefined): void {
    if (record === undefined) this.#unrecorded.delete(id);
    else this.#unrecorded.set(id, record);
  }

  // ---- The bytes that steps need
  /** The offset of the next copy. */
  get offset(): number {
    return this.#bytes.length;
  }
  /** Copies `bytes[start, end)`, and returns the offset of the copy. */
  save(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    const { offset } = this;
    integer.write(end - start, this.#bytes);
    this.#bytes.copy(bytes, start, end);
    return offset;
  }
  /** Returns a function that borrows the copies from `offset` on, one with each call. */
  reader(offset: number): () => Uint8Array {
    const input = new BinaryReader(this.#bytes.bytes, offset, this.#bytes.length);
    return () => input.bytes.subarray(input.take(integer.read(input)), input.offset);
  }
  saved(offset: number): Uint8Array {
    return this.reader(offset)();
  }
}
