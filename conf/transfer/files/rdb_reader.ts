/** Reads an RDB file with as much memory as its largest value needs. */
import { type GenericSchema, parse } from "valibot";
import { type SavedRule, savedRules } from "../../../core/backup/saved_rules.ts";
import { type SavedSearch, savedSearch } from "../../../core/backup/saved_search.ts";
import { openLocal } from "../../../core/backup/scratch.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { decode, encodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import { crc64 } from "../../../protocols/redis/rdb/crc64.ts";
import { BadPayload, Truncated } from "../../../protocols/redis/rdb/encoding.ts";
import {
  CHECKSUM_VERSION,
  type Entry,
  HEADER_BYTES,
  RdbParser,
  versionOfFile,
} from "../../../protocols/redis/rdb/rdb_file.ts";
import { Input } from "../../../protocols/redis/wire/input.ts";
import { type Job, refuseIndexes } from "../job.ts";
import type { Selection } from "../keys.ts";

export async function isRdbFile(path: string): Promise<boolean> {
  using file = openLocal(path);
  const input = new Input(file);
  await input.need(HEADER_BYTES);
  return versionOfFile(input.unread) !== undefined;
}

/** An RDB file that is complete and has a valid checksum. */
export class RdbFile {
  /** The number of selected keys in each database. */
  readonly keys = new Map<number, number>();
  /** What the file has besides keys. */
  records!: Pick<RdbParser, "libraries" | "facts" | "modules">;
  /** Where the RDB data ends. In an append-only file, commands follow. */
  end = 0;
  readonly #selection: Selection;

  private constructor(readonly path: string, readonly name: string, selection: Selection) {
    this.#selection = selection;
  }

  /** Reads the whole file once. Throws a TransferError with its `name` if it is damaged. */
  static async check(path: string, selection: Selection, name: string = path): Promise<RdbFile> {
    const file = new RdbFile(path, name, selection);
    for await (const entries of file.#read(selection, new Uint8Array(8))) {
      for (const { database } of entries) file.keys.set(database, (file.keys.get(database) ?? 0) + 1);
    }
    return file;
  }

  get isOfMemcached(): boolean {
    return this.records.facts.get("protocol") === "memcached";
  }

  /** The rules of `home` and `merge`. Throws a TransferError if they are malformed. */
  get rules(): readonly SavedRule[] {
    return this.#fact("dynomite-rules", savedRules, "rules of home and merge") ?? [];
  }
  get search(): SavedSearch | undefined {
    return this.#fact("dynomite-search", savedSearch, "search indexes");
  }
  #fact<T>(name: string, schema: GenericSchema<unknown, T>, what: string): T | undefined {
    const text = this.records.facts.get(name);
    try {
      return text === undefined ? undefined : parse(schema, JSON.parse(decode(encodeLatin1(text))));
    } catch {
      throw new TransferError(`${this.name}: the file is damaged: its ${what} are unreadable`);
    }
  }

  /** Yields the selected keys, without the first `skipped` ones. */
  async *entries(skipped = 0, selection: Selection = this.#selection): AsyncGenerator<Entry[]> {
    for await (const entries of this.#read(selection)) {
      yield entries.slice(Math.max(0, skipped));
      skipped -= entries.length;
    }
  }

  /** Checks that the cluster has its databases, and that all of the file can be imported. */
  announce(job: Job): void {
    for (const database of this.keys.keys()) job.writer.checkDatabase(database);
    this.checkModules(job);
  }
  checkModules(job: Job): void {
    const modules = [...this.records.modules].join(", ");
    if (modules !== "") refuseIndexes(job, `${this.name} has search indexes or other data of modules (${modules})`);
  }

  async *#read(selection: Selection, checksum?: Uint8Array): AsyncGenerator<Entry[]> {
    using file = openLocal(this.path);
    const input = new Input(file);
    const fail = (reason: string) => new TransferError(`${this.name}: ${reason}`);
    const incomplete = () => fail(`the file is incomplete: it ends within the record at byte ${input.position}`);
    const onBytes = checksum && ((bytes: Uint8Array) => crc64(bytes, checksum));
    await input.need(HEADER_BYTES);
    const version = versionOfFile(input.unread);
    if (version === undefined) throw fail("expected an RDB file, which begins with REDIS or VALKEY");
    try {
      const parser = this.records = new RdbParser(version);
      const header = input.take(HEADER_BYTES);
      onBytes?.(header);
      for await (const entries of parser.readAll(input, onBytes)) {
        yield entries.filter(({ database, key }) => selection.has(database, key));
      }
    } catch (error) {
      if (error instanceof Truncated) throw incomplete();
      throw error instanceof BadPayload ? fail(`can't read ${error.message}, at byte ${input.position}`) : error;
    }
    if (version >= CHECKSUM_VERSION) {
      if (!await input.need(8)) throw incomplete();
      const stored = input.take(8);
      // Zeros mean `rdbchecksum no`.
      if (checksum !== undefined && stored.some(Boolean) && !equalBytes(stored, 0, 8, checksum)) {
        throw fail("the file is damaged: its checksum is wrong");
      }
    }
    this.end = input.position;
  }
}
