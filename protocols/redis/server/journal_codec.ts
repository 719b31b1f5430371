/**
 * The commands by which a node stores the journal of its replicas in their Redis server: a hash in a database that
 * clients can't select.
 *
 *     dynomite:journal    link -> the server's run id, and the id of the node's connection
 *                         281474976710655 -> the record of this replica set
 *
 *     dynomite:journal:281474976710655    a list of entries (kept_entries.ts)
 *
 * A transaction or a script selects the database, so the connection stays in its own whatever happens. The transaction
 * takes a quarter of the time. But a server without free memory refuses it, and still runs writes that add no data. So
 * a server that has a limit gets a script. The HDEL in it deletes nothing: the server refuses the first command that
 * adds data, but not one after another write.
 */
import { type ByteWriter, concatBytes, decode, encode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/reply.ts";
import { type KeyList, Request, Routing } from "../../../core/request.ts";
import { buildRequest, commandOf } from "../wire/build_request.ts";
import type { RedisProtocol } from "../mod.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, readCommand } from "../transaction_codec.ts";

const SELECT = "redis.call('SELECT',KEYS[2])";
const READ = `${SELECT}return redis.call('HGETALL',KEYS[1])`;
const WRITE = `${SELECT}redis.call('HDEL',KEYS[1],'')redis.call('HSET',KEYS[1],unpack(ARGV))`;
/** The connection goes on without logs. */
const DELETE = `${SELECT}local link=redis.call('HGET',KEYS[1],'link')redis.call('DEL',KEYS[1])` +
  "if link then redis.call('HSET',KEYS[1],'link',link)end";
const ADD_ENTRIES = `${SELECT}if ARGV[1]=='1' then redis.call('DEL',KEYS[1])end ` +
  "if ARGV[2] then redis.call('RPUSH',KEYS[1],ARGV[2])end";
const READ_ENTRIES = `${SELECT}return redis.call('LRANGE',KEYS[1],0,-1)`;
/** Commands, and replies. */
const TRANSACTION_LENGTH = 5;
const RUN_ID = /^run_id:(\w+)/m;

export class RedisJournalCodec {
  readonly identityQuery = commandOf("INFO", "server");
  readonly linkQuery = commandOf("CLIENT", "ID");
  readonly memoryQuery = commandOf("CONFIG", "GET", "maxmemory");
  readonly readCommand: Uint8Array;
  /** Deletes all records. */
  readonly deleteRequest: Request;
  readonly readRequest: Request;
  readonly sizeRequest: Request;
  readonly #protocol: RedisProtocol;
  readonly #key: string;
  readonly #database: string;
  /** The arguments of the script before the fields. */
  readonly #scriptHead: Uint8Array;
  /** The commands of a transaction around HSET, and the name of its key. */
  readonly #transaction: { readonly start: Uint8Array; readonly key: Uint8Array; readonly end: Uint8Array };
  readonly #cursor = new ReplyCursor();
  readonly #part: Request;

  /**
   * `ownDatabase`: the one that the connection is in; nodes with different ones can share a server. `database`: that of
   * the journal.
   */
  constructor(protocol: RedisProtocol, ownDatabase: number, database: number) {
    this.#protocol = protocol;
    this.#part = new Request(protocol.table.unknown);
    const key = this.#key = ownDatabase === 0 ? "dynomite:journal" : `dynomite:journal:${ownDatabase}`;
    this.#database = String(database);
    const keys = ["2", key, String(database)];
    this.readCommand = commandOf("EVAL", READ, ...keys);
    this.deleteRequest = buildRequest(protocol.table.find("eval")!, "EVAL", DELETE, ...keys);
    this.readRequest = buildRequest(protocol.table.find("eval")!, "EVAL", READ, ...keys);
    this.sizeRequest = buildRequest(protocol.table.find("info")!, "INFO", "keyspace");
    this.#scriptHead = argumentsOf("EVAL", WRITE, ...keys);
    this.#transaction = {
      start: concatBytes(commandOf("MULTI"), commandOf("SELECT", String(database))),
      key: argumentsOf("HSET", key),
      end: concatBytes(commandOf("SELECT", String(ownDatabase)), commandOf("EXEC")),
    };
  }

  readIdentity(reply: Reply): string | undefined {
    return RUN_ID.exec(decode(reply.bytes, reply.start, reply.end))?.[1];
  }
  readLinkId(reply: Reply): string {
    const { bytes, start, end } = this.#cursor.begin(reply);
    return decode(bytes, start, end);
  }
  killCommand(linkId: string): Uint8Array {
    return commandOf("CLIENT", "KILL", "ID", linkId);
  }

  hasMemoryLimit(reply: Reply): boolean {
    const cursor = this.#cursor.begin(reply);
    if (cursor.isError || cursor.count !== 2) return true;
    cursor.next().next();
    return decode(cursor.bytes, cursor.start, cursor.end) !== "0";
  }

  beginWrite(count: number, hasMemoryLimit: boolean, out: ByteWriter): void {
    if (hasMemoryLimit) {
      out.ascii(`*${5 + 2 * count}\r\n`);
      return out.copy(this.#scriptHead);
    }
    out.copy(this.#transaction.start);
    out.ascii(`*${2 + 2 * count}\r\n`);
    out.copy(this.#transaction.key);
  }
  endWrite(hasMemoryLimit: boolean, out: ByteWriter): number {
    if (hasMemoryLimit) return 1;
    out.copy(this.#transaction.end);
    return TRANSACTION_LENGTH;
  }
  isAbort(error: Reply): boolean {
    return decode(error.bytes, error.start, error.end).startsWith("-EXECABORT");
  }
  writeField(name: string, value: ByteWriter, out: ByteWriter): void {
    out.ascii(`$${name.length}\r\n${name}\r\n`);
    writeValue(value, out);
  }
  /** The values of all fields, copied. */
  readFields(reply: Reply): Map<string, Uint8Array> {
    const cursor = this.#cursor.begin(reply);
    const fields = new Map<string, Uint8Array>();
    for (let left = cursor.count; left > 0; left -= 2) {
      cursor.next();
      const name = decode(cursor.bytes, cursor.start, cursor.end);
      cursor.next();
      fields.set(name, cursor.bytes.slice(cursor.start, cursor.end));
    }
    return fields;
  }

  writeEntries(replicaSet: number, isFirst: boolean, part: ByteWriter | undefined, out: ByteWriter): void {
    const key = this.#entriesKey(replicaSet);
    out.ascii(`*${part === undefined ? 6 : 7}\r\n`);
    out.copy(argumentsOf("EVAL", ADD_ENTRIES, "2", key, this.#database, isFirst ? "1" : "0"));
    if (part !== undefined) writeValue(part, out);
  }
  entriesQuery(replicaSet: number): Uint8Array {
    return commandOf("EVAL", READ_ENTRIES, "2", this.#entriesKey(replicaSet), this.#database);
  }
  #entriesKey(replicaSet: number): string {
    return `${this.#key}:${replicaSet}`;
  }
  /** The parts, copied. */
  readEntries(reply: Reply): readonly Uint8Array[] {
    const cursor = this.#cursor.begin(reply);
    if (cursor.isError) return [];
    return Array.from({ length: cursor.count }, () => {
      cursor.next();
      return cursor.bytes.slice(cursor.start, cursor.end);
    });
  }

  /** Finds the keys that a request may change, and perhaps more. `keys.complete` is false if it may change any key. */
  findChangedKeys(request: Request, keys: KeyList): void {
    if (request.command.routing === Routing.Owner && request.keyArg > 0) keys.add(request.keyArg);
    else this.#protocol.findKeys(request, keys);
    if (this.#changesOtherDatabase(request)) keys.complete = false;
  }
  #changesOtherDatabase(request: Request): boolean {
    const { table } = this.#protocol;
    if (request.command !== table.transaction) return isForOtherDatabase(request);
    for (let arg = FIRST_COMMAND; arg < request.argCount;) {
      arg = readCommand(table, request, arg, this.#part);
      if (isForOtherDatabase(this.#part)) return true;
    }
    return false;
  }
}

/** COPY can name another database, and the others always do. */
function isForOtherDatabase({ command: { name }, argCount }: Request): boolean {
  return name === "select" || name === "swapdb" || name === "move" || (name === "copy" && argCount > 4);
}

function writeValue({ bytes, length }: ByteWriter, out: ByteWriter): void {
  out.ascii("$");
  out.decimal(length);
  out.ascii("\r\n");
  out.copy(bytes, 0, length);
  out.ascii("\r\n");
}

function argumentsOf(...args: readonly string[]): Uint8Array {
  return encode(args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join(""));
}
