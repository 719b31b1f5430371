import { crc32 } from "node:zlib";
import { openTemporaryFile, type TemporaryFile } from "./deno_file_system.ts";
import type { VolumeSpace } from "./file_system.ts";
import { type ArchivedBytes, diskShareOf, type LogArchive } from "./log_archive.ts";
import { type Logger, messageOf } from "./logger.ts";

/** The size of most blocks that replication logs archive. */
const SLOT_BYTES = 2 ** 20;
/** A file with up to this many slots is closed quickly. */
const QUICK_SLOTS_MAX = 32;

/**
 * A LogArchive in a temporary file. The file has no name, so that nothing is left when the process is killed, and exists
 * only while something is in it.
 */
export class ArchiveFile implements LogArchive {
  #file: TemporaryFile | undefined;
  #slotCount = 0;
  readonly #free: number[] = [];
  /** Why the last `store` has failed. */
  problem: string | undefined;

  /** `folder` is undefined for the system's temporary folder. With `space`, it takes only a share of that disk. */
  constructor(
    readonly configuredBytes: number,
    readonly folder: string | undefined,
    readonly logger: Logger,
    readonly space?: () => VolumeSpace | undefined,
  ) {}

  get maxBytes(): number {
    return Math.min(this.configuredBytes, diskShareOf(this.space?.(), this.#slotCount * SLOT_BYTES));
  }
  get isFull(): boolean {
    return (this.#slotCount - this.#free.length) * SLOT_BYTES >= this.maxBytes;
  }

  store(bytes: Uint8Array): ArchivedBytes | undefined {
    if (this.isFull) return undefined;
    const slots: number[] = [];
    try {
      const file = this.#file ??= openTemporaryFile("dynomite_log_", this.folder);
      for (let offset = 0; offset < bytes.length; offset += SLOT_BYTES) {
        const slot = this.#free.pop() ?? this.#slotCount++;
        slots.push(slot);
        file.write(bytes.subarray(offset, offset + SLOT_BYTES), slot * SLOT_BYTES);
      }
    } catch (error) {
      this.#delete(slots);
      this.#warn(messageOf(error));
      return undefined;
    }
    this.problem = undefined;
    const [length, checksum] = [bytes.length, crc32(bytes)];
    return { length, read: () => this.#read(slots, length, checksum), delete: () => this.#delete(slots) };
  }
  #warn(reason: string): void {
    if (this.problem !== undefined) return;
    this.problem = reason;
    this.logger.warn(
      "failed to store writes for a datacenter that can't be reached: {reason}. Those that don't fit in memory are " +
        "dropped: the datacenter will need a resync",
      { reason },
    );
  }

  #read(slots: readonly number[], length: number, checksum: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(length);
    for (const [i, slot] of slots.entries()) {
      const part = bytes.subarray(i * SLOT_BYTES, (i + 1) * SLOT_BYTES);
      if (this.#file!.read(part, slot * SLOT_BYTES) < part.length) {
        throw new Error("the replication log archive is shorter than what was written");
      }
    }
    if (crc32(bytes) !== checksum) throw new Error("the temporary file with the replication log archive is damaged");
    return bytes;
  }
  #delete(slots: readonly number[]): void {
    this.#free.push(...slots);
    if (this.#free.length < this.#slotCount) return;
    this.close();
  }
  /** Closes the file, which discards its contents. */
  close(): void {
    if (this.#slotCount > QUICK_SLOTS_MAX) this.#file?.discard();
    else this.#file?.close();
    this.#file = undefined;
    this.#slotCount = this.#free.length = 0;
  }
}
