/**
 * The backup agent's local folder: the objects that wait for their upload, and a journal of the open segment. Both survive a
 * crash of the process. Nothing is fsynced: after a power failure, checksums show what is lost, which leaves a gap.
 *
 * With recipients, the folder has no readable data: objects are sealed, and the journal ends before the first data.
 */
import { crc32 } from "node:zlib";
import { bytes as formatSize } from "../../lib/amounts.ts";
import { concatBytes } from "../../lib/bytes.ts";
import { sleep } from "../../system/clock.ts";
import { tryLock } from "../../system/file_lock.ts";
import { messageOf } from "../../system/logger.ts";
import { readNote, type Recipients } from "../age.ts";
import { isSystemError, TransferError } from "../errors.ts";
import { unlessMissing } from "../local_files.ts";
import { writeAll } from "../write_all.ts";
import { parseSealed, seal } from "./encrypted_store.ts";
import {
  type ArchiveRecord,
  END_OF_RECORDS,
  pack,
  readRecords,
  summarize,
  timeOf,
  unlessBad,
  unpack,
} from "./format.ts";

const POLL_MS = 100;
/** The least space that a file takes. */
const BLOCK_BYTES = 4096;

interface OutboxOptions {
  readonly bytesMax: number;
  readonly recipients?: Recipients | undefined;
  readonly notice: (text: string) => void;
  readonly signal: AbortSignal;
}

/** What is known of a file that this process has written, so that it needn't be unpacked. */
interface Written {
  readonly checksum: number;
  readonly summary: Uint8Array;
}

export class Outbox implements Disposable {
  readonly #options: OutboxOptions;
  readonly #journal: Deno.FsFile;
  /** The journal lacks a record, so later records must not follow. */
  #isJournalCut = false;
  /** The waiting objects, oldest first. */
  readonly #objects = new Map<string, { readonly bytes: number; readonly written: Written | undefined }>();
  #bytes = 0;

  private constructor(readonly folder: string, journal: Deno.FsFile, options: OutboxOptions) {
    this.#journal = journal;
    this.#options = options;
    const names = [...Deno.readDirSync(folder)].map(({ name }) => name).filter((name) => timeOf(name) !== undefined);
    for (const name of names.sort()) this.#note(name, Deno.statSync(`${folder}/${name}`).size);
  }

  /** Waits while another agent has the folder. Returns undefined if the signal ends the wait. */
  static async open(folder: string, options: OutboxOptions): Promise<Outbox | undefined> {
    for (let isFirst = true; !options.signal.aborted; isFirst = false) {
      try {
        Deno.mkdirSync(folder, { recursive: true, mode: 0o700 });
        const journal = Deno.openSync(`${folder}/journal`, { create: true, read: true, write: true, mode: 0o600 });
        // The other agent deletes the folder when it stops.
        if (tryLock(journal) && journal.statSync().nlink !== 0) return new Outbox(folder, journal, options);
        journal.close();
      } catch (error) {
        throw new TransferError(`can't use ${folder}: ${messageOf(error)}; name a writable folder with --state-dir`);
      }
      if (isFirst) options.notice(`another backup agent has locked ${folder}; waiting until it stops`);
      await sleep(POLL_MS);
    }
  }

  get count(): number {
    return this.#objects.size;
  }
  /** The name of the oldest waiting object that passes the test. */
  find(test: (name: string) => unknown = () => true): string | undefined {
    return this.#objects.keys().find(test);
  }

  /** Waits while the folder or its disk is full. */
  async add(name: string, records: Uint8Array): Promise<void> {
    const { notice, signal, recipients } = this.#options;
    const [packed, summary] = [pack(name, records), summarize(name, readRecords(records).records)];
    const bytes = recipients === undefined ? packed : await seal(packed, summary, recipients);
    for (let problem; (problem = this.#write(name, bytes)) !== undefined; await sleep(POLL_MS)) {
      if (signal.aborted) throw new TransferError(problem);
      notice(`${problem}; not reading changes until there is room`);
    }
    this.#note(name, bytes.length, { checksum: crc32(bytes), summary });
  }
  #write(name: string, bytes: Uint8Array): string | undefined {
    const { bytesMax, signal } = this.#options;
    if (this.#bytes >= bytesMax && !signal.aborted) return `${this.folder} has reached ${formatSize(bytesMax)}`;
    try {
      Deno.writeFileSync(`${this.folder}/next`, bytes, { mode: 0o600 });
      Deno.renameSync(`${this.folder}/next`, `${this.folder}/${name}`);
    } catch (error) {
      if (!isSystemError(error) || error instanceof Deno.errors.NotFound) throw error;
      return error.message;
    }
  }
  #note(name: string, size: number, written?: Written): void {
    this.#objects.set(name, { bytes: size + BLOCK_BYTES, written });
    this.#bytes += size + BLOCK_BYTES;
  }

  /** Returns undefined if the file is lost or damaged. */
  async read(name: string): Promise<{ bytes: Uint8Array; summary: Uint8Array } | undefined> {
    const bytes = await Deno.readFile(`${this.folder}/${name}`).catch(unlessMissing);
    const { written } = this.#objects.get(name)!;
    if (bytes === undefined) return undefined;
    if (written !== undefined) {
      return crc32(bytes) === written.checksum ? { bytes, summary: written.summary } : undefined;
    }
    const sealed = parseSealed(bytes);
    if (sealed !== undefined) return sealed.isIntact() ? { bytes, summary: readNote(sealed.file)! } : undefined;
    try {
      return { bytes, summary: summarize(name, unpack(name, bytes)) };
    } catch (error) {
      return unlessBad(error);
    }
  }
  async remove(name: string): Promise<void> {
    await Deno.remove(`${this.folder}/${name}`).catch(unlessMissing);
    this.#bytes -= this.#objects.get(name)?.bytes ?? 0;
    this.#objects.delete(name);
  }

  /** The records that the previous process has left. */
  readJournal(): ArchiveRecord[] {
    const bytes = new Uint8Array(this.#journal.statSync().size);
    for (let filled = 0; filled < bytes.length;) filled += this.#journal.readSync(bytes.subarray(filled)) ?? Infinity;
    return readRecords(bytes).records;
  }
  /** Replaces the journal from `offset` on. A failure only makes a restart resume from an earlier cursor. */
  writeJournal(offset: number, records: Uint8Array, hasData = false): void {
    this.#isJournalCut ||= hasData && this.#options.recipients !== undefined;
    if (this.#isJournalCut && offset > 0) return;
    try {
      // The first record says where to resume. It is overwritten in place, so a crash leaves the old or the new one.
      if (offset > 0) this.#journal.truncateSync(offset);
      this.#journal.seekSync(offset, Deno.SeekMode.Start);
      writeAll(this.#journal, offset > 0 ? records : concatBytes(records, END_OF_RECORDS));
      if (offset === 0) this.#journal.truncateSync(records.length);
      this.#isJournalCut = false;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      this.#isJournalCut = true;
    }
  }

  /** Deletes the folder if it has nothing to resume with. */
  [Symbol.dispose](): void {
    using journal = this.#journal;
    const { size, nlink } = journal.statSync();
    if (this.count === 0 && size === 0 && nlink !== 0) Deno.removeSync(this.folder, { recursive: true });
  }
}
