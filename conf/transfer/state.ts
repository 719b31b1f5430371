/** The folder in which an import saves its progress, so that the same command resumes it. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { boolean, type InferOutput, nullable, number, object, record, safeParse, string } from "valibot";
import { isSystemError, TransferError } from "../../core/backup/errors.ts";
import { tryLock } from "../../core/system/file_lock.ts";
import { messageOf } from "../../core/system/logger.ts";

const SAVE_INTERVAL_MS = 500;

/** The progress of the import from one server. */
const position = object({
  /** The server's replication id. */
  id: string(),
  /** The number of snapshot keys that have been written; null once all are. */
  snapshotKeys: nullable(number()),
  /** The replication offset up to which changes have been written. */
  offset: number(),
  /** The database that is selected at that offset. */
  database: number(),
});
const content = object({
  /** The cluster may have keys from this import. */
  hasBegun: boolean(),
  /** The number of keys of an RDB file that have been written. */
  fileKeys: number(),
  servers: record(string(), position),
  /** The reason for each key that couldn't be written. */
  failures: record(string(), string()),
});
export type Position = InferOutput<typeof position>;
export type Saved = InferOutput<typeof content>;

export const nothingSaved = (): Saved => ({ hasBegun: false, fileKeys: 0, servers: {}, failures: {} });

export class ImportState implements Disposable {
  readonly folder: string;
  /** The progress, which is saved twice a second. */
  saved: Saved = nothingSaved();
  readonly #lock: Deno.FsFile;
  readonly #timer: ReturnType<typeof setInterval>;
  #written = "";
  #isRemoved = false;
  readonly #hidesNames: boolean;
  /** The saved number of keys before the first failure. */
  #keysBeforeFailure = 0;

  /**
   * `identity`: all that must be the same for a resumption. With `hidesNames`, failures aren't saved, and a resumption
   * repeats them. Throws if another import uses the folder.
   */
  constructor(parent: string, identity: unknown, hidesNames = false) {
    this.#hidesNames = hidesNames;
    const hash = createHash("sha256").update(JSON.stringify(identity)).digest("hex").slice(0, 12);
    const folder = this.folder = `${parent}/dynomite-import-${hash}`;
    try {
      Deno.mkdirSync(folder, { recursive: true, mode: 0o700 });
      this.#lock = Deno.openSync(`${folder}/lock`, { create: true, write: true });
    } catch (error) {
      throw new TransferError(`can't save the progress: ${messageOf(error)}; name a writable folder with --state-dir`);
    }
    if (!tryLock(this.#lock)) throw new TransferError(`the same import is running: ${folder} is locked`);
    try {
      const { success, output } = safeParse(content, JSON.parse(Deno.readTextFileSync(`${folder}/state.json`)));
      if (success) this.saved = output;
    } catch {
      // Without a readable file the import starts over.
    }
    this.#timer = setInterval(() => this.#saveIfPossible(), SAVE_INTERVAL_MS);
  }

  /** The path for the files of one source server. */
  folderOf(server: string): string {
    return `${this.folder}/${server.replaceAll(/\W+/g, "-")}`;
  }

  /** To be called before the first key is written. */
  begin(): void {
    this.saved.hasBegun = true;
    this.save();
  }

  save(): void {
    const { saved } = this;
    if (Object.keys(saved.failures).length === 0) this.#keysBeforeFailure = saved.fileKeys;
    const hidden = this.#hidesNames && { fileKeys: this.#keysBeforeFailure, failures: {} };
    const text = JSON.stringify({ ...saved, ...hidden });
    if (text === this.#written || this.#isRemoved) return;
    writeFileSync(`${this.folder}/state.new`, text, { mode: 0o600, flush: true });
    Deno.renameSync(`${this.folder}/state.new`, `${this.folder}/state.json`);
    this.#written = text;
  }
  /** An older state is still valid: it only makes a resumption repeat more. */
  #saveIfPossible(): void {
    try {
      this.save();
    } catch (error) {
      if (!isSystemError(error)) throw error;
    }
  }

  /** Deletes the folder when the import is over. */
  remove(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    clearInterval(this.#timer);
    this.#lock.close();
    Deno.removeSync(this.folder, { recursive: true });
  }
  /** Keeps the folder if there is something to resume. */
  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    if (this.saved.hasBegun) this.#saveIfPossible();
    else this.remove();
  }
}
