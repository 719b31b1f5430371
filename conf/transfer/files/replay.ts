/**
 * Runs the commands of a file in an embedded engine of this process. The import then copies the resulting keys. So a
 * command can combine keys of different nodes, and a retry can't count an increment twice.
 */
import { ByteWriter, decode, encode, equalBytes, MINUS } from "../../../core/lib/bytes.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { Engine } from "../../../core/storage/embedded/mod.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { SystemClock } from "../../../core/system/clock.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { RedisCommand } from "../../../protocols/redis/commands/command_table.ts";
import { RedisExecutor } from "../../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../../protocols/redis/protocol/mod.ts";
import { dumpFound } from "../../../protocols/redis/rdb/payload.ts";
import { type Entry, entryOf, payloadOf } from "../../../protocols/redis/rdb/rdb_file.ts";
import { resolvedRequest } from "../../../protocols/redis/wire/build_request.ts";
import type { Command } from "../../../protocols/redis/wire/client/resp.ts";
import { embeddedVersion } from "../../../protocols/redis/wire/datastore_version.ts";
import { type Dialect, dialectOf } from "../../../protocols/redis/wire/dialect.ts";
import { ReplyFormat } from "../../../protocols/redis/wire/encode.ts";
import type { Selection } from "../keys.ts";
import type { FileCommand } from "./command_reader.ts";

/** More than any server is configured with. */
const DATABASES = 65_536;
const ZERO = encode(":0\r\n");
const CHUNK_KEYS = 1000;
const CHUNK_BYTES = 1024 * 1024;
/** Commands that can change keys that they don't name, or in another database. */
const unbounded = new Set(["flushall", "flushdb", "swapdb", "eval", "evalsha", "fcall", "move", "copy", "sort"]);
/** Commands that change no key. */
const ignored = new Set(["ping", "echo", "publish", "spublish"]);

/** True if the command has a time that is relative to now. Redis writes none of these to its own files. */
function needsClock({ name, args }: FileCommand): boolean {
  const has = (from: number, word: RegExp) => args.slice(from).some((arg) => arg.length < 8 && word.test(decode(arg)));
  if (/^(set|h?getex|hsetex|msetex|increx)$/.test(name)) return has(name === "set" ? 3 : 2, /^[ep]x$/i);
  if (name === "restore") return decode(args[2] ?? args[0]!) !== "0" && !has(4, /^absttl$/i);
  if (name === "xadd") return has(2, /^\*$/);
  return /^(h?p?expire|p?setex|eval|evalsha|fcall|xreadgroup|xautoclaim)$/.test(name);
}

export class Replay {
  database = 0;
  readonly protocol = new RedisProtocol();
  readonly #engine = new Engine({
    path: ":memory:",
    clock: new SystemClock(),
    random: new SeededRandom(1),
    databases: DATABASES,
  });
  readonly #executor = new RedisExecutor(this.#engine, this.protocol);
  readonly #reply = new ByteWriter();
  #imitated: string | undefined;

  constructor() {
    this.#engine.isReplaying = true;
  }

  /** The keys that a command reads or writes; undefined if it may use others too. */
  keysOf({ name, args }: FileCommand): Uint8Array[] | undefined {
    if (unbounded.has(name)) return undefined;
    const keys = new KeyList();
    this.protocol.findKeys(resolvedRequest(this.protocol.table, args), keys);
    return [...keys.args.subarray(0, keys.count)].map((arg) => args[arg]!);
  }

  /** Runs a command. Like `add` and `addLibrary`, it returns the error, if any. */
  run(command: FileCommand): string | undefined {
    const { name, args } = command;
    if (ignored.has(name)) return undefined;
    if (name !== "select") return this.#execute(this.database, args, needsClock(command));
    const number = args.length === 2 ? decode(args[1]!) : "";
    if (!/^\d+$/.test(number) || Number(number) >= DATABASES) return "ERR invalid DB index";
    this.database = Number(number);
  }
  add(entry: Entry): string | undefined {
    const { database, key, expiresAt } = entry;
    return this.#execute(database, ["RESTORE", key, String(expiresAt), payloadOf(entry), "ABSTTL", "REPLACE"]);
  }
  addLibrary(code: Uint8Array): string | undefined {
    return this.#execute(0, ["FUNCTION", "LOAD", "REPLACE", code]);
  }

  get libraries(): Uint8Array[] {
    return this.#engine.libraries.codes();
  }

  /** The number of selected keys in each database. */
  count(selection: Selection): Map<number, number> {
    this.#engine.expiry.mode = ExpiryMode.Ignore;
    return new Map(this.#engine.datasets.flatMap(({ number, listing }) => {
      let count = 0;
      for (const key of listing.keys()) if (selection.has(number, key)) count++;
      return count === 0 ? [] : [[number, count]];
    }));
  }

  *entries(selection: Selection): Generator<Entry[]> {
    this.#engine.expiry.mode = ExpiryMode.Ignore;
    for (const dataset of this.#engine.datasets) {
      const { number, keyspace, listing } = dataset;
      let [chunk, bytes]: [Entry[], number] = [[], 0];
      for (const name of listing.keys()) {
        const key = name.slice();
        if (!selection.has(number, key) || keyspace.find(key) === 0) continue;
        const { expiresAt } = keyspace;
        const payload = dumpFound(dataset);
        chunk.push(entryOf(number, key, payload, expiresAt));
        if ((bytes += payload.length) < CHUNK_BYTES && chunk.length < CHUNK_KEYS) continue;
        yield chunk;
        [chunk, bytes] = [[], 0];
      }
      yield chunk;
    }
  }

  #execute(database: number, command: Command, usesClock = false): string | undefined {
    const request = resolvedRequest(this.protocol.table, command);
    if (request.command === this.protocol.table.wrongArity) return "wrong number of arguments";
    if (!this.supports(request)) return "only the embedded engine's data commands can be read from a file";
    request.database = database;
    return this.execute(request, usesClock);
  }

  supports({ command }: Request): boolean {
    return (command as RedisCommand).row.run !== undefined || /^(eval|fcall|script\||function\|)/.test(command.name);
  }
  /** Runs a supported request in its own database, and returns the error, if any. */
  execute(request: Request, usesClock = false): string | undefined {
    // As when Redis loads its files, no key expires: a later command may extend its time.
    this.#engine.expiry.mode = usesClock ? ExpiryMode.Remove : ExpiryMode.Ignore;
    const reply = this.#reply;
    reply.reset();
    this.#executor.execute(request, ReplyFormat.Resp2, reply);
    this.#engine.maintain();
    return reply.bytes[0] === MINUS ? decode(reply.bytes, 1, reply.length - 2) : undefined;
  }
  /** True if the reply to the last request was the integer 0. */
  get repliedZero(): boolean {
    return equalBytes(this.#reply.bytes, 0, this.#reply.length, ZERO);
  }
  get dialect(): Dialect {
    return this.#executor.dialects.announced;
  }
  /** Versions differ in how they count a consumer group's reads. `name` is `redis 7.0.15`, or undefined for the engine. */
  imitate(name: string | undefined): void {
    if (name === this.#imitated) return;
    const [server, version] = (this.#imitated = name)?.split(" ") ?? [];
    this.#executor.dialects.announced = dialectOf(
      server && version ? { server, version, entries: [] } : embeddedVersion,
    );
  }

  /** Returns a key even if it has expired. */
  find(database: number, key: Uint8Array): Entry | undefined {
    this.#engine.expiry.mode = ExpiryMode.Ignore;
    const dataset = this.#engine.dataset(database);
    if (dataset.keyspace.find(key) === 0) return undefined;
    const { expiresAt } = dataset.keyspace;
    return entryOf(database, key, dumpFound(dataset), expiresAt);
  }
  delete(database: number, key: Uint8Array): void {
    this.#execute(database, ["DEL", key]);
  }
  /** Deletes a key that has expired by `time`, or all of whose fields have by `fieldTime`. Times are Unix ms. */
  expire(database: number, key: Uint8Array, time: number, fieldTime: number): void {
    const { expiry } = this.#engine;
    const { keyspace } = this.#engine.dataset(database);
    expiry.mode = ExpiryMode.Ignore;
    if (keyspace.find(key) === 0) return;
    const expiresAt = keyspace.expiresAt || Infinity;
    if (expiresAt < time) return this.delete(database, key);
    if (keyspace.type !== KeyType.Hash) return;
    expiry.mode = ExpiryMode.Remove;
    expiry.stopAt(Math.min(fieldTime, expiresAt));
    const hasEnded = keyspace.find(key) === 0;
    expiry.stopAt(undefined);
    if (hasEnded) this.delete(database, key);
  }
}
