import type { ArchivedBytes, LogArchive } from "../../core/system/log_archive.ts";

/** A LogArchive of `maxBytes` in memory. */
export class MemoryArchive implements LogArchive {
  bytes = 0;

  constructor(readonly maxBytes: number = Infinity) {}

  get isFull(): boolean {
    return this.bytes >= this.maxBytes;
  }
  store(bytes: Uint8Array): ArchivedBytes | undefined {
    if (this.isFull) return undefined;
    const copy = bytes.slice();
    this.bytes += copy.length;
    return {
      length: copy.length,
      read: () => copy.slice(),
      delete: () => void (this.bytes -= copy.length),
    };
  }
}
