import type { LocalFile } from "../../../core/backup/scratch.ts";
import type { SavedRule } from "../../../core/backup/saved_rules.ts";
import type { SavedSearch } from "../../../core/backup/saved_search.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { RdbEncoder } from "../../../protocols/redis/feed/snapshots/rdb_encoder.ts";
import { crc64 } from "../../../protocols/redis/rdb/crc64.ts";
import { VERSION } from "../../../protocols/redis/rdb/payload.ts";
import { type Entry, headerOf, Opcode, writeFact, writeLibrary } from "../../../protocols/redis/rdb/rdb_file.ts";
import { Input } from "../../../protocols/redis/wire/input.ts";

/** Writes an RDB file to an empty file that is also open for reading. */
export class RdbWriter {
  keys = 0;
  readonly #file: LocalFile;
  readonly #out = new ByteWriter();
  readonly #encoder: RdbEncoder;

  constructor(file: LocalFile, isForValkey: boolean, time: number) {
    this.#encoder = new RdbEncoder(isForValkey, true);
    this.#file = file;
    const out = this.#out;
    out.copy(headerOf(VERSION));
    writeFact("ctime", String(Math.floor(time / 1000)), out);
  }

  /** Says that the strings are Memcached items (`RdbFile.isOfMemcached`). */
  markAsMemcached(): void {
    writeFact("protocol", "memcached", this.#out);
  }
  /** Stores the rules of `home` and `merge` in an auxiliary field, which Redis ignores (`RdbFile.rules`). */
  writeRules(rules: readonly SavedRule[]): void {
    if (rules.length > 0) writeFact("dynomite-rules", JSON.stringify(rules), this.#out);
  }
  /** Likewise (`RdbFile.search`). */
  writeSearch(search: SavedSearch | undefined): void {
    if (search !== undefined) writeFact("dynomite-search", JSON.stringify(search), this.#out);
  }
  writeLibraries(codes: readonly Uint8Array[]): void {
    for (const code of codes) writeLibrary(code, this.#out);
  }
  /** Returns the number of bytes. */
  write(entries: readonly Entry[]): number {
    this.#encoder.write(entries, this.#out);
    this.keys += entries.length;
    return this.#flush();
  }

  async finish(): Promise<void> {
    const file = this.#file;
    this.#out.byte(Opcode.End);
    this.#flush();
    // The version is known only now, and the checksum covers it.
    await file.seek(0, Deno.SeekMode.Start);
    writeAll(file, headerOf(this.#encoder.version));
    await file.seek(0, Deno.SeekMode.Start);
    const checksum = new Uint8Array(8);
    for (const input = new Input(file); await input.fill();) crc64(input.take(Infinity), checksum);
    writeAll(file, checksum);
    await file.sync();
  }

  #flush(): number {
    const { bytes, length } = this.#out;
    writeAll(this.#file, bytes.subarray(0, length));
    this.#out.clear();
    return length;
  }
}
