/** Writes keys to the cluster, each with one idempotent command unless it is large (large_keys.ts). */
import { randomUUID } from "node:crypto";
import { describeKey, TransferError } from "../../core/backup/errors.ts";
import { amount, formatBytes, parseBytes } from "../../core/lib/amounts.ts";
import { ByteWriter } from "../../core/lib/bytes.ts";
import {
  convertPayload,
  hasExpiringFields,
  losslessPayload,
  portablePayload,
} from "../../protocols/redis/rdb/conversion.ts";
import { BadPayload, PayloadReader } from "../../protocols/redis/rdb/encoding.ts";
import {
  FIELD_EXPIRY_VERSION,
  readPayload,
  streamForms,
  Type,
  VALKEY_VERSION,
  writePayload,
} from "../../protocols/redis/rdb/payload.ts";
import { type Entry, payloadOf } from "../../protocols/redis/rdb/rdb_file.ts";
import type { Client } from "../../protocols/redis/wire/client/client.ts";
import { type Command, elementsOf, ErrorReply, textOf } from "../../protocols/redis/wire/client/resp.ts";
import { checkClock } from "./clocks.ts";
import { KeyReader, type ReadKey, sum } from "./keys.ts";
import { isLargeCollection, NeedsOnePiece, writeInParts } from "./large_keys.ts";
import type { Progress } from "./progress.ts";
import { liveValueOf } from "./values.ts";

const BATCH_KEYS = 1000;
const BATCH_BYTES = 1024 * 1024;
/** Maximum number of batches in flight. */
const BATCHES_MAX = 4;
/** The import is aborted if more keys than this can't be written. */
const FAILURES_MAX = 1000;
/** A request may exceed `max_request_bytes` by 64 KB. This leaves room for the rest of the command. */
const KEY_ROOM = 63 * 1024;

export interface WriterOptions {
  /** Keys that already exist in the cluster aren't overwritten. */
  readonly keepsExisting: boolean;
  /** Keys are counted, but not written. */
  readonly isDryRun: boolean;
  readonly progress: Progress;
  /** The reason for each key that couldn't be written. The writer adds to it. */
  readonly failures: Record<string, string>;
}

/** What the cluster accepts. */
interface Limits {
  readonly databases: number;
  readonly valueBytes: number;
  readonly reader: KeyReader;
}

/** The keys of a batch that weren't written, because the cluster has them, or because they have expired. */
export interface Skipped {
  readonly database: number;
  readonly kept: Entry[];
  readonly expired: Entry[];
}

async function readLimits(client: Client): Promise<Limits> {
  const setting = async (name: string) => {
    const value = parseBytes(textOf(elementsOf(await client.probe(["CONFIG", "GET", name]))[1]));
    return value >= 1 ? value : Infinity;
  };
  return {
    databases: await setting("databases"),
    valueBytes: await setting("max_request_bytes"),
    reader: await KeyReader.of(client),
  };
}

export class KeyWriter {
  readonly counts = {
    written: 0,
    deleted: 0,
    changes: 0,
    kept: 0,
    expired: 0,
    withoutFieldExpiry: 0,
    withoutStreamState: 0,
    libraries: 0,
    skippedBytes: 0,
  };
  readonly #options: WriterOptions;
  /** The datastore lets the fields of a hash expire. Undefined until there is such a hash. */
  #hasFieldExpiry: boolean | undefined;

  private constructor(readonly client: Client, public limits: Limits, options: WriterOptions) {
    this.#options = options;
  }

  static async of(client: Client, options: WriterOptions): Promise<KeyWriter> {
    await checkClock(client.name, () => client.probe(["TIME"]));
    return new KeyWriter(client, await readLimits(client), options);
  }
  /** To be called after a change of the cluster's settings. */
  async updateLimits(): Promise<void> {
    this.limits = await readLimits(this.client);
  }

  /** Throws if the cluster doesn't have the database. */
  checkDatabase(database: number): void {
    const { databases } = this.limits;
    if (database < databases) return;
    throw new TransferError(
      `the source has keys in database ${database}, and the cluster has ${amount(databases, "database")}; ` +
        "raise its option databases, or select others with --db",
    );
  }

  /**
   * Writes distinct keys, several batches at a time. `onDone` gets the number of keys that are done since its last
   * call, in the order of `chunks`. A batch is done only after `onSkipped`.
   */
  async writeAll(
    chunks: AsyncIterable<readonly Entry[]>,
    onDone: (keys: number) => void,
    onSkipped?: (skipped: Skipped) => Promise<void>,
  ): Promise<void> {
    const pending: Promise<number>[] = [];
    try {
      for await (const chunk of chunks) {
        for (const batch of this.#batchesOf(chunk)) {
          if (pending.length === BATCHES_MAX) onDone(await pending.shift()!);
          await this.#options.progress.pace(batch.length, sizeOf(batch));
          const done = this.#write(batch, "written").then(onSkipped).then(() => batch.length);
          // The error is handled when the promise is awaited.
          done.catch(() => {});
          pending.push(done);
        }
      }
      for (const done of pending) onDone(await done);
    } finally {
      // A batch that is still retried must not follow newer values of its keys.
      await Promise.allSettled(pending);
    }
  }

  /** Writes the keys that were read to the cluster, and deletes those that don't exist. `counter` counts the writes. */
  async copy(database: number, read: readonly ReadKey[], counter: "written" | "changes"): Promise<void> {
    const { keepsExisting, isDryRun, progress } = this.#options;
    const now = Date.now();
    const isLive = ({ entry }: ReadKey) => entry !== undefined && !hasExpired(entry, now);
    for (const batch of this.#batchesOf(read.filter(isLive).map(({ entry }) => entry!))) {
      if (counter === "written") progress.add(batch.length, sizeOf(batch));
      await progress.throttle(batch.length, sizeOf(batch));
      await this.#write(batch, counter);
    }
    const deletions = read.filter((key) => !isLive(key)).map(({ key }) => ["DEL", key]);
    if (deletions.length === 0 || keepsExisting || isDryRun) return;
    this.checkDatabase(database);
    await this.client.expectAll(database, deletions);
    this.counts.changes += deletions.length;
  }

  async writeLibraries(codes: readonly Uint8Array[]): Promise<void> {
    const { keepsExisting, isDryRun } = this.#options;
    for (const code of codes) {
      const load = ["FUNCTION", "LOAD", ...keepsExisting ? [] : ["REPLACE"], code];
      const [reply] = isDryRun ? [] : await this.client.run(0, [load]);
      if (!(reply instanceof ErrorReply)) this.counts.libraries++;
      else if (!reply.text.includes("already exists") || !keepsExisting) {
        this.fail(`the library ${describeKey(0, code.subarray(0, Math.max(0, code.indexOf(10))))}`, reply.text);
      }
    }
  }

  /** Each batch has the keys of one database. */
  *#batchesOf(entries: readonly Entry[]): Generator<Entry[]> {
    const limit = this.#options.progress.batchLimit;
    const [keysMax, bytesMax] = [Math.min(BATCH_KEYS, limit.keys), Math.min(BATCH_BYTES, limit.bytes)];
    let batch: Entry[] = [];
    let bytes = 0;
    for (const entry of entries) {
      if (batch.length >= keysMax || bytes >= bytesMax || entry.database !== (batch[0] ?? entry).database) {
        yield batch;
        [batch, bytes] = [[], 0];
      }
      batch.push(entry);
      bytes += entry.key.length + entry.body.length;
    }
    if (batch.length > 0) yield batch;
  }

  async #write(batch: readonly Entry[], counter: "written" | "changes"): Promise<Skipped> {
    const { counts } = this;
    const { database } = batch[0]!;
    const skipped: Skipped = { database, kept: [], expired: [] };
    this.checkDatabase(database);
    if (batch.some(({ type }) => hasExpiringFields(type))) {
      this.#hasFieldExpiry ??=
        await this.client.probe(["HPEXPIRETIME", randomUUID(), "FIELDS", "1", "any"]) !== undefined;
    }
    const now = Date.now();
    const [entries, commands]: [Entry[], Command[]] = [[], []];
    for (const entry of batch) {
      const command = this.#commandFor(entry, now);
      if (command === "expired") skipped.expired.push(entry);
      else if (command === undefined) continue;
      else if (this.#options.isDryRun) counts[counter]++;
      else {
        const isWritten = isLargeCollection(entry) ? await this.#writeLarge(entry) : undefined;
        if (isWritten === undefined) {
          entries.push(entry);
          commands.push(command);
        } else if (isWritten) counts[counter]++;
        else skipped.kept.push(entry);
      }
    }
    for (let [i, reply] of (commands.length === 0 ? [] : await this.client.run(database, commands)).entries()) {
      const entry = entries[i]!;
      const payload = reply instanceof ErrorReply && reply.text.includes("payload version") && otherFormOf(entry);
      if (payload) reply = (await this.client.run(database, [this.#restore(entry, payload)]))[0]!;
      if (payload && reply === "OK" && entry.type in streamForms) counts.withoutStreamState++;
      if (reply === "OK") counts[counter]++;
      else if (reply === null || textOf(reply).startsWith("BUSYKEY")) skipped.kept.push(entry);
      else this.fail(describeKey(database, entry.key), explain(entry, textOf(reply)));
    }
    counts.kept += skipped.kept.length;
    counts.expired += skipped.expired.length;
    return skipped;
  }

  /** Returns false if the cluster's key was kept, and undefined if the key still has to be written. */
  async #writeLarge(entry: Entry): Promise<boolean | undefined> {
    const { keepsExisting, progress } = this.#options;
    try {
      return await writeInParts(this.client, entry, keepsExisting);
    } catch (error) {
      if (!(error instanceof NeedsOnePiece)) throw error;
      progress.notice(`writing ${describeKey(entry.database, entry.key)} in one piece: ${error.message}`);
    }
  }

  /** Returns the command that writes the key, or undefined if it can't be written. */
  #commandFor(entry: Entry, now: number): Command | "expired" | undefined {
    const { key, type, body, expiresAt, database } = entry;
    try {
      const value = hasExpired(entry, now)
        ? undefined
        : type === Type.String
        ? new PayloadReader(body).string()
        : this.#payloadFor(entry, now);
      if (value === undefined) return "expired";
      const { valueBytes } = this.limits;
      if (Math.max(value.length, key.length) > valueBytes || value.length + key.length > valueBytes + KEY_ROOM) {
        const reason = `it has ${amount(value.length + key.length, "byte")}; max_request_bytes is ${
          formatBytes(valueBytes)
        }`;
        return void this.fail(describeKey(database, key), reason);
      }
      if (type !== Type.String) return this.#restore(entry, value);
      const command = expiresAt === 0 ? ["SET", key, value] : ["SET", key, value, "PXAT", String(expiresAt)];
      return this.#options.keepsExisting ? [...command, "NX"] : command;
    } catch (error) {
      if (!(error instanceof BadPayload)) throw error;
      return void this.fail(describeKey(database, key), `its value is damaged: ${error.message}`);
    }
  }
  /** Returns the payload for RESTORE, or undefined if all fields of a hash have expired. */
  #payloadFor(entry: Entry, now: number): Uint8Array | undefined {
    if (entry.type === Type.PlainStream) return this.#withTrueLength(entry);
    if (!hasExpiringFields(entry.type)) return losslessPayload(payloadOf(entry));
    const value = liveValueOf(entry, now);
    if (value.elements.length === 0) return undefined;
    if (this.#hasFieldExpiry) return payloadOf(entry);
    if (value.fieldExpiries!.some((time) => time !== 0)) this.counts.withoutFieldExpiry++;
    const out = new ByteWriter();
    writePayload({ ...value, fieldExpiries: undefined }, out);
    return out.take();
  }
  #withTrueLength(entry: Entry): Uint8Array {
    const payload = portablePayload(payloadOf(entry));
    const value = readPayload(payload);
    const { storedLength, entries: { length } } = value.stream!;
    if (storedLength === undefined) return payload;
    const key = describeKey(entry.database, entry.key);
    this.#options.progress.notice(
      `the stream ${key} has the stored length ${storedLength}; using its true one, ${length}`,
    );
    const out = new ByteWriter();
    writePayload(value, out);
    return out.take();
  }
  #restore({ key, expiresAt }: Entry, payload: Uint8Array): Command {
    return ["RESTORE", key, String(expiresAt), payload, "ABSTTL", ...this.#options.keepsExisting ? [] : ["REPLACE"]];
  }

  /** Records an item that can't be imported. Throws if there are too many. */
  fail(name: string, reason: string): void {
    const { failures } = this.#options;
    failures[name] = reason;
    if (Object.keys(failures).length <= FAILURES_MAX) return;
    throw new TransferError(
      `more than ${amount(FAILURES_MAX, "key")} can't be written; the last is ${name}: ${reason}`,
    );
  }
}

/** The payload for a datastore that has refused the first one, if there is another. */
function otherFormOf(entry: Entry): Uint8Array | undefined {
  const { type } = entry;
  if (type === Type.StreamOfProducers || type === Type.StreamOfReleased) return portablePayload(payloadOf(entry));
  // Redis and Valkey each have their own type for a hash whose fields expire.
  const other = type === Type.ValkeyHash ? FIELD_EXPIRY_VERSION : VALKEY_VERSION;
  return hasExpiringFields(type) ? convertPayload(payloadOf(entry), other) : undefined;
}

export function hasExpired({ expiresAt }: Entry, now: number): boolean {
  return expiresAt !== 0 && expiresAt <= now;
}

export function sizeOf(entries: readonly Entry[]): number {
  return sum(entries.map(({ key, body }) => key.length + body.length));
}

function explain({ type }: Entry, error: string): string {
  if (type === Type.Module) return `the datastore lacks the module of this value (${error})`;
  return type === Type.Array ? `arrays need Redis 8.8 or the embedded engine (${error})` : error;
}
