/**
 * The commands by which a node stores the journal of its replicas in their Redis server: a hash in a database that
 * clients can't select.
 *
 *     dynomite:journal    link -> the server's run id, and the id of the node's connection; see also stop_note.ts
 *                         map -> the cluster map
 *                         281474976710655 -> the record of this shard
 *                         -1 to -1024 -> names of keys (written_keys.ts)
 *
 *     dynomite:journal:281474976710655    a list of entries (kept_entries.ts)
 *     dynomite:journal:limit              raised -> the last raised `maxmemory`, and the operator's (memory_limit.ts)
 *
 * A transaction or a script selects the database, so the connection stays in its own database whatever happens. The
 * transaction takes a quarter of the time. But a server without free memory refuses it, and still runs writes that add
 * no data. So a server that has a limit gets a script. The HDEL in it deletes nothing: the server refuses the first
 * command that adds data, but not one after another write.
 */
import { type ByteWriter, concatBytes, encode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { type KeyList, Request, Routing } from "../../../core/pipeline/request.ts";
import type { RedisProtocol } from "../protocol/mod.ts";
import { buildRequest, commandOf, writeBulk, writeWords } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { hasCommand } from "../wire/transaction_codec.ts";

const SELECT = "redis.call('SELECT',KEYS[2])";
const READ = `${SELECT}return redis.call('HGETALL',KEYS[1])`;
const WRITE = `${SELECT}redis.call('HDEL',KEYS[1],'')redis.call('HSET',KEYS[1],unpack(ARGV))`;
const TOUCH = `${WRITE}redis.call('HDEL',KEYS[1],ARGV[1])`;
/** Deletes the records, whose names are numbers, and the field named in ARGV[1]. */
const DELETE = `${SELECT}for _,name in ipairs(redis.call('HKEYS',KEYS[1]))do ` +
  "if tonumber(name)or name==ARGV[1] then redis.call('HDEL',KEYS[1],name)end end";
const READ_FIELD = `${SELECT}return redis.call('HGET',KEYS[1],ARGV[1])or''`;
const ADD_ENTRIES = `${SELECT}if ARGV[1]=='1' then redis.call('DEL',KEYS[1])end ` +
  "if ARGV[2] then redis.call('RPUSH',KEYS[1],ARGV[2])end";
const READ_ENTRIES = `${SELECT}return redis.call('LRANGE',KEYS[1],0,-1)`;
/** Replies with 1 if the database has a key that no node has written. Nodes have few keys there, so it ends soon. */
const HAS_OTHER_KEYS = `${SELECT}local at='0' repeat local page=redis.call('SCAN',at,'COUNT',100)at=page[1] ` +
  "for _,key in ipairs(page[2])do if key:sub(1,9)~='dynomite:' then return 1 end end until at=='0' return 0";
/** The field of the cluster map. */
export const MAP = "map";
/** The field that names the server and the connection of this node. */
export const LINK = "link";
/** The number of commands, and of replies, in the transaction that writes records. */
const TRANSACTION_LENGTH = 5;

export class RedisJournalCodec {
  readonly readCommand: Uint8Array;
  /** Adds to the server's append-only file, and leaves the data as it was. */
  readonly touchCommand: Uint8Array;
  /** Deletes all records. */
  readonly deleteRequest: Request;
  /** `readCommand` as a request that can be sent on any connection. */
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
   * `ownDatabase` is the connection's database; nodes with different ones can share a server. `database` is the
   * database of the journal.
   */
  constructor(protocol: RedisProtocol, ownDatabase: number, database: number) {
    this.#protocol = protocol;
    this.#part = new Request(protocol.table.unknown);
    const key = this.#key = ownDatabase === 0 ? "dynomite:journal" : `dynomite:journal:${ownDatabase}`;
    this.#database = String(database);
    const keys = ["2", key, String(database)];
    this.readCommand = commandOf("EVAL", READ, ...keys);
    this.touchCommand = commandOf("EVAL", TOUCH, ...keys, "sync", "");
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

  // ---- The cluster map, on any connection
  get readMapRequest(): Request {
    return this.#mapRequest(READ_FIELD);
  }
  get readNoteRequest(): Request {
    return buildRequest(this.sizeRequest.command, "EVAL", READ_FIELD, "2", this.#key, this.#database, LINK);
  }
  get runIdRequest(): Request {
    return buildRequest(this.sizeRequest.command, "INFO", "server");
  }
  get otherKeysRequest(): Request {
    return this.#mapRequest(HAS_OTHER_KEYS);
  }
  writeMapRequest(map: Uint8Array): Request {
    return this.#mapRequest(WRITE, map);
  }
  /** Deletes the map and all records. */
  get eraseRequest(): Request {
    return this.#mapRequest(DELETE);
  }
  /** Builds a script request with the row of INFO. With EVAL's row, it would count as a write and as slow. */
  #mapRequest(script: string, ...values: readonly Uint8Array[]): Request {
    return buildRequest(this.sizeRequest.command, "EVAL", script, "2", this.#key, this.#database, MAP, ...values);
  }

  // ---- The memory limit
  get readLimitCommand(): Uint8Array {
    return commandOf("EVAL", READ_FIELD, "2", `${this.#key}:limit`, this.#database, "raised");
  }
  writeLimitCommand(note: string): Uint8Array {
    return commandOf("EVAL", WRITE, "2", `${this.#key}:limit`, this.#database, "raised", note);
  }

  // ---- Records
  /** Begins to write `count` fields, which follow. */
  beginWrite(count: number, hasMemoryLimit: boolean, out: ByteWriter): void {
    if (hasMemoryLimit) {
      out.ascii(`*${5 + 2 * count}\r\n`);
      return out.copy(this.#scriptHead);
    }
    out.copy(this.#transaction.start);
    out.ascii(`*${2 + 2 * count}\r\n`);
    out.copy(this.#transaction.key);
  }
  /** Returns the number of replies. */
  endWrite(hasMemoryLimit: boolean, out: ByteWriter): number {
    if (hasMemoryLimit) return 1;
    out.copy(this.#transaction.end);
    return TRANSACTION_LENGTH;
  }
  writeField(name: string, value: ByteWriter, out: ByteWriter): void {
    out.ascii(`$${name.length}\r\n${name}\r\n`);
    writeBulk(value.bytes, 0, value.length, out);
  }
  /** The values of all fields, copied. */
  readFields(reply: Reply): Map<string, Uint8Array> {
    const cursor = this.#cursor.begin(reply);
    const fields = new Map<string, Uint8Array>();
    for (let left = cursor.count; left > 0; left -= 2) fields.set(cursor.next().text, cursor.next().value.slice());
    return fields;
  }

  /** Writes a command that adds `part`, if there is one, to the list of a shard. `isFirst` empties the list first. */
  writeEntries(replicaSet: number, isFirst: boolean, part: ByteWriter | undefined, out: ByteWriter): void {
    const key = this.#entriesKey(replicaSet);
    out.ascii(`*${part === undefined ? 6 : 7}\r\n`);
    writeWords(["EVAL", ADD_ENTRIES, "2", key, this.#database, isFirst ? "1" : "0"], out);
    if (part !== undefined) writeBulk(part.bytes, 0, part.length, out);
  }
  entriesQuery(replicaSet: number): Uint8Array {
    return commandOf("EVAL", READ_ENTRIES, "2", this.#entriesKey(replicaSet), this.#database);
  }
  #entriesKey(replicaSet: number): string {
    return `${this.#key}:${replicaSet}`;
  }
  /** Returns copies of the parts in a reply to `entriesQuery`. */
  readEntries(reply: Reply): readonly Uint8Array[] {
    const cursor = this.#cursor.begin(reply);
    return Array.from({ length: cursor.count }, () => cursor.next().value.slice());
  }

  /** Finds the keys that a request may change, and perhaps more. `keys.complete` is false if it may change any key. */
  findChangedKeys(request: Request, keys: KeyList): void {
    if (request.command.routing === Routing.Owner && request.keyArg > 0) keys.add(request.keyArg);
    else this.#protocol.findKeys(request, keys);
    if (hasCommand(this.#protocol.table, request, this.#part, isForOtherDatabase)) keys.complete = false;
  }
}

/** True for commands that may use another database: SELECT, SWAPDB, MOVE, and COPY with DB. */
function isForOtherDatabase({ command: { name }, argCount }: Request): boolean {
  return name === "select" || name === "swapdb" || name === "move" || (name === "copy" && argCount > 4);
}

function argumentsOf(...args: readonly string[]): Uint8Array {
  return encode(args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join(""));
}
