/**
 * Applies the changes of an archive to its snapshot, as a replica does. Only the keys that the changes name are loaded
 * into an engine; the others pass through:
 *
 *     1. survey    all changes     notes the keys that they name, and what happens to whole databases
 *     2. load      the snapshot    returns the keys that pass through
 *     3. apply     all changes
 *     4. entries                   returns the other keys
 *
 * The engine has no modules. A string stands in for a module's value, so that DEL, RENAME or PEXPIREAT work on it. A
 * module's command leaves a stand-in without a value, which is an error only if that key is restored.
 */
import { describeKey, TransferError } from "../../../core/backup/errors.ts";
import { Mark } from "../../../core/backup/frames.ts";
import { ByteWriter, decode, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { fnv1a } from "../../../core/lib/fnv1a.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import { OF_MODULES } from "../../../protocols/redis/commands/modules.ts";
import { isEmptyHash } from "../../../protocols/redis/rdb/conversion.ts";
import { PayloadReader, writeString } from "../../../protocols/redis/rdb/encoding.ts";
import { Type } from "../../../protocols/redis/rdb/payload.ts";
import { type Entry, entryOf, moduleName, payloadOf } from "../../../protocols/redis/rdb/rdb_file.ts";
import { resolvedRequest } from "../../../protocols/redis/wire/build_request.ts";
import { Replay } from "../files/replay.ts";
import type { Selection } from "../keys.ts";
import { executeAsServer } from "./server_expiry.ts";

/** The names of the used keys set one of 2 ** 28 bits (32 MB) each. A collision only loads another key. */
const FILTER_BITS = 28;
/** Search commands that change only indexes, which no backup has. */
const OF_INDEXES = /^ft\._?(create|alter|alias|syn|dict|config|dropindex)/;
const TIME_SERIES = "TSDB-TYPE";

/** The database is left out, because keys can move between databases. */
function bitOf(key: Uint8Array): number {
  const hash = fnv1a(key, 0, key.length);
  return hash & (2 ** FILTER_BITS - 1);
}

const numberAt = (request: Request, arg: number) => Number(decode(request.arg(arg)));

export class ChangeReplay {
  /** The commands of modules that have changed keys. */
  readonly moduleCommands = new Set<string>();
  readonly #selection: Selection;
  readonly #replay = new Replay();
  readonly #parser = this.#replay.protocol.createRequestParser({ maxRequestBytes: Infinity });
  readonly #keys = new KeyList();
  /** Undefined if the changes may use any key. */
  #used: Uint8Array | undefined = new Uint8Array(2 ** FILTER_BITS / 8);
  /** For each flush and swap: where it moves the keys of a database; undefined if it deletes them. */
  readonly #moves: ((database: number) => number | undefined)[] = [];
  readonly #destinations = new Map<number, number | undefined>();
  /** A stand-in is this mark and an index into `#foreign`, which has a value, or the command that has changed it. */
  readonly #mark = crypto.randomUUID();
  readonly #foreign: (Pick<Entry, "type" | "body"> | string)[] = [];
  readonly #standInsOfCommands = new Map<string, Entry["body"]>();
  /** A command for one time series can change others, through compaction rules. */
  #timeSeriesCommand: string | undefined;

  constructor(selection: Selection) {
    this.#selection = selection;
  }

  /** Returns the number of commands. */
  survey(changes: Uint8Array): number {
    return this.#forEach(changes, (request) => {
      const { command: { name }, database } = request;
      if (name === "flushall") this.#moves.push(() => undefined);
      else if (name === "flushdb") this.#moves.push((one) => one === database ? undefined : one);
      else if (name === "swapdb") {
        const [a, b] = [numberAt(request, 1), numberAt(request, 2)];
        this.#moves.push((one) => one === a ? b : one === b ? a : one);
      } else if (!this.#replay.supports(request)) this.#keysOfModule(request).forEach(this.#use);
      else {
        const keys = this.#keys;
        keys.clear();
        this.#replay.protocol.findKeys(request, keys);
        if (keys.hasScript || (name === "sort" && !keys.complete)) this.#used = undefined;
        for (let i = 0; i < keys.count; i++) this.#use(request.arg(keys.args[i]!));
      }
    });
  }
  readonly #use = (key: Uint8Array): void => {
    const bit = bitOf(key);
    if (this.#used !== undefined) this.#used[bit >> 3]! |= 1 << (bit & 7);
  };

  load(entries: readonly Entry[], libraries: readonly Uint8Array[]): Entry[] {
    for (const code of libraries) {
      const error = this.#replay.addLibrary(code);
      if (error !== undefined) throw new TransferError(`can't load a library of the snapshot: ${error}`);
    }
    const passed: Entry[] = [];
    for (const entry of entries) {
      if (isEmptyHash(entry.type, entry.body[0])) continue;
      const bit = bitOf(entry.key);
      if (this.#used === undefined || this.#used[bit >> 3]! & 1 << (bit & 7)) {
        this.#add(entry);
        continue;
      }
      const database = this.#destinationOf(entry.database);
      if (database === undefined || !this.#selection.has(database, entry.key)) continue;
      passed.push(this.#checked(database === entry.database ? entry : { ...entry, database }));
    }
    return passed;
  }
  #add(entry: Entry): void {
    const { type, body, database, key } = entry;
    const error = this.#replay.add(
      type === Type.Module ? { ...entry, type: Type.String, body: this.#standIn({ type, body: body.slice() }) } : entry,
    );
    if (error !== undefined) throw new TransferError(`can't load ${describeKey(database, key)}: ${error}`);
  }
  #destinationOf(database: number): number | undefined {
    if (!this.#destinations.has(database)) {
      const end = this.#moves.reduce<number | undefined>((one, move) => one === undefined ? one : move(one), database);
      this.#destinations.set(database, end);
    }
    return this.#destinations.get(database);
  }

  /** Returns the number of commands. `since` is the time of the frame before. */
  apply(changes: Uint8Array, since: number): number {
    return this.#forEach(changes, (request, loggedAt) => {
      if (!this.#replay.supports(request)) return this.#applyOfModule(request);
      const isRestore = request.command.name === "restore";
      if (isRestore && isEmptyHash(request.arg(3)[0], request.arg(3)[1])) {
        return this.#replay.delete(request.database, request.arg(1));
      }
      if (isRestore) request = this.#withStandIn(request);
      const error = loggedAt === undefined
        ? this.#replay.execute(request)
        : executeAsServer(this.#replay, request, since, loggedAt);
      if (error === undefined) return;
      // A log can have commands that failed at the primary too, such as a push to a string. These two kinds had worked.
      if (
        request.command.scripts === "run" ? !error.includes("WRONGTYPE") : isRestore && !error.startsWith("BUSYKEY")
      ) {
        throw new TransferError(`can't replay ${request.command.name.toUpperCase()}: ${error}`);
      }
    });
  }
  #withStandIn(restore: Request): Request {
    if (restore.arg(3)[0] !== Type.Module) return restore;
    const words = Array.from({ length: restore.argCount }, (_, arg) => restore.arg(arg));
    const entry = entryOf(restore.database, words[1]!.slice(), words[3]!.slice(), 0);
    words[3] = payloadOf({ ...entry, type: Type.String, body: this.#standIn(entry) });
    return Object.assign(resolvedRequest(this.#replay.protocol.table, words), { database: restore.database });
  }
  #applyOfModule(request: Request): void {
    const name = decode(request.arg(0)).toUpperCase();
    const body = this.#standInsOfCommands.get(name) ?? this.#standIn(name);
    this.#standInsOfCommands.set(name, body);
    for (const key of this.#keysOfModule(request)) {
      this.#add({ database: request.database, key, type: Type.String, body, expiresAt: 0 });
    }
  }
  /** The keys that a command which the engine lacks has changed. Throws if they aren't known. */
  #keysOfModule(request: Request): Uint8Array[] {
    const name = decode(request.arg(0)).toLowerCase();
    const args = Array.from({ length: request.argCount - 1 }, (_, i) => request.arg(i + 1));
    // With a second argument, FT.DROPINDEX deletes the documents.
    if (OF_INDEXES.test(name) && !(name.includes("drop") && args.length > 1)) return [];
    if (!OF_MODULES.test(name) || /^ft\.(?!sug)/.test(name)) {
      throw new TransferError(`can't replay ${name.toUpperCase()}: the embedded engine doesn't have this command`);
    }
    this.moduleCommands.add(name.toUpperCase());
    if (name.startsWith("ts.")) this.#timeSeriesCommand = name.toUpperCase();
    return args.filter((_, i) => i === 0 || (i % 3 === 0 && (name === "json.mset" || name === "ts.madd")));
  }
  #standIn(value: Pick<Entry, "type" | "body"> | string): Uint8Array {
    const out = new ByteWriter();
    writeString(encode(`${this.#mark}${this.#foreign.push(value) - 1} `), out);
    return out.take();
  }

  get libraries(): Uint8Array[] {
    return this.#replay.libraries;
  }
  *entries(): Generator<Entry[]> {
    for (const entries of this.#replay.entries(this.#selection)) {
      yield this.#foreign.length === 0 ? entries : entries.map((entry) => this.#withoutStandIn(entry));
    }
  }
  #withoutStandIn(entry: Entry): Entry {
    if (entry.type !== Type.String) return entry;
    const text = decodeLatin1(new PayloadReader(entry.body).string().subarray(0, 2 * this.#mark.length));
    if (!text.startsWith(this.#mark)) return entry;
    const value = this.#foreign[Number.parseInt(text.slice(this.#mark.length))]!;
    if (typeof value === "string") throw unreplayable(entry, value);
    return this.#checked({ ...entry, type: value.type, body: value.body });
  }
  #checked(entry: Entry): Entry {
    if (entry.type !== Type.Module || this.#timeSeriesCommand === undefined) return entry;
    if (moduleName(new PayloadReader(entry.body).integer()) !== TIME_SERIES) return entry;
    throw unreplayable(entry, this.#timeSeriesCommand);
  }

  /** Visits each command but SELECT, borrowed, with the time of the last `Mark`. Returns their number. */
  #forEach(changes: Uint8Array, visit: (request: Request, loggedAt: number | undefined) => void): number {
    const parser = this.#parser;
    let loggedAt: number | undefined;
    this.#replay.imitate(undefined);
    let count = 0;
    for (let offset = 0, database = 0; offset < changes.length;) {
      parser.reset();
      offset = parser.parse(changes, offset, changes.length);
      if (offset < 0) throw new TransferError("the archive has a malformed command");
      const { request } = parser;
      if (request.command.name === "select") database = numberAt(request, 1);
      else if (request.command.publishesTo === undefined) {
        request.database = database;
        visit(request, loggedAt);
        count++;
      } else if (request.isWord(1, Mark.Time)) loggedAt = numberAt(request, 2);
      else if (request.isWord(1, Mark.Server)) this.#replay.imitate(decode(request.arg(2)));
    }
    return count;
  }
}

function unreplayable({ database, key }: Entry, command: string): TransferError {
  return new TransferError(
    `can't restore ${describeKey(database, key)}: ${command} has run since the snapshot, and a module's commands ` +
      "can't be replayed; select other keys with --match or --db",
  );
}
