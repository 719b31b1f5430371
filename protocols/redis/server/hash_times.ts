/**
 * Keeps the expiry time of a hash whose fields expire. A server deletes a hash with its last field, by its own clock
 * and without an event. A write that reaches a follower after that creates a new hash, which lacks the key's time. No
 * bound holds for a follower's delay, so the entry of each write to such a hash ends with that time:
 *
 *     HSET h f 1, PEXPIREAT h 1766000010000 NX
 *
 * Where the hash has survived, NX changes nothing and causes no event.
 *
 * A hash can also outlast the primary's, because a server removes expired fields only now and then. It then blocks a
 * write of another type, which the follower sees in the reply (`mayBlock`).
 *
 * Each replica marks these hashes in a table of bits, which it never clears: a wrong mark only costs a query. It misses
 * a hash whose fields have got no time since the node started, and one that a script doesn't declare.
 */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { Access, Request } from "../../../core/pipeline/request.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { keyArgsOf, textOf } from "../commands/parsed_commands.ts";
import { isScript } from "../effects/effects.ts";
import { overwrite } from "../effects/key_commands.ts";
import type { RedisProtocol } from "../protocol/mod.ts";
import { hasExpiringFields } from "../rdb/conversion.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, numberAt, readCommand } from "../wire/transaction_codec.ts";
import { HeldWrite } from "./datastore_calls.ts";
import { isNamed, nameStartOf } from "./effect_names.ts";
import { hashOfKey } from "./recent_overwrites.ts";

/** The table takes 8 MB. Each million of marked hashes adds a query to the writes of 1.5% of the others. */
const SLOT_BITS = 26;
const LETTER_H = 0x68;
/** These give the times of a hash's fields to their second key. */
const copying = ["rename", "renamenx", "copy"];

/** Takes pairs of a database and a key. Returns the expiry time of each. */
const QUERY = `local found,selected={},'0'
for i=1,#ARGV,2 do
  if ARGV[i]~=selected then selected=ARGV[i] redis.call('SELECT',selected) end
  found[#found+1]=math.min(redis.call('PEXPIRETIME',ARGV[i+1]),2^53-1)
end
return found`;

export class HashTimes {
  /** One bit for each hash of a key's name, in any database. Allocated at the first mark. */
  #marks: Uint8Array | undefined;
  /** What `findKeys` has found so far. */
  #found: Map<string, KeyName> | undefined;
  #isMarked = false;
  readonly #protocol: RedisProtocol;
  readonly #part: Request;
  readonly #cursor = new ReplyCursor();

  constructor(protocol: RedisProtocol) {
    this.#protocol = protocol;
    this.#part = new Request(protocol.table.unknown);
  }

  /**
   * Returns the marked hashes to which a write may add a field. It first marks those whose fields the write may give a
   * time, because a pipeline's next write is sent before the effects are known.
   */
  findKeys(write: Request): readonly KeyName[] | undefined {
    const { table } = this.#protocol;
    let { database } = write;
    if (write.command !== table.transaction) this.#visit(write, database);
    else {
      for (let arg = FIRST_COMMAND; arg < write.argCount;) {
        arg = readCommand(table, write, arg, this.#part);
        if (this.#part.command.name === "select") database = Math.max(0, numberAt(this.#part, 1));
        else this.#visit(this.#part, database);
      }
    }
    const found = this.#found;
    this.#found = undefined;
    return found && [...found.values()];
  }
  #visit(write: Request, database: number): void {
    const { name, effect, access } = write.command as RedisCommand;
    if (write.argCount < 3 || database === LOCKS_DATABASE || name === "hdel" || name === "hgetdel") return;
    if (isScript(write)) {
      const marks = this.#protocol.effects.scriptOf(write)?.mayExpireFields === true;
      if (!marks && this.#marks === undefined) return;
      for (const arg of keyArgsOf(write).args) this.#visitKey(write, arg, database, marks);
    } else if (name.charCodeAt(0) === LETTER_H) {
      if (access === Access.Write) this.#visitKey(write, 1, database, effect === "fields");
    } else if (name === "restore") {
      if (write.argCount > 3 && hasExpiringFields(write.bytes[write.argStart(3)]!)) this.#mark(slotOfArg(write, 1));
    } else if (this.#marks !== undefined && copying.includes(name) && this.#has(slotOfArg(write, 1))) {
      this.#mark(slotOfArg(write, 2));
    }
  }
  #visitKey(write: Request, arg: number, database: number, marks: boolean): void {
    if (marks) this.#mark(slotOfArg(write, arg));
    else if (this.#marks === undefined || !this.#has(slotOfArg(write, arg))) return;
    const key = { database, key: decodeLatin1(write.bytes, write.argStart(arg), write.argEnd(arg)) };
    (this.#found ??= new Map()).set(textOf(key), key);
  }

  /** Marks the hash whose fields get a time from the current effect. A follower needs that once it is the primary. */
  learn({ bytes, start, end, readsOtherKeys }: EffectList): void {
    if (start === end) return;
    const name = nameStartOf(bytes, start);
    const isRestore = isNamed(bytes, name, "restore");
    const isCopy = readsOtherKeys && this.#marks !== undefined && copying.some((one) => isNamed(bytes, name, one));
    if (!isRestore && !isCopy && !isNamed(bytes, name, "hpexpireat")) return;
    const cursor = this.#cursor.beginAt(bytes, start).next().next();
    const slot = slotOf(bytes, cursor.start, cursor.end);
    if (isCopy) {
      if (this.#has(slot)) this.#mark(slotOf(bytes, cursor.next().start, cursor.end));
    } else if (!isRestore || hasExpiringFields(bytes[cursor.next().next().start]!)) this.#mark(slot);
  }
  /** True if the current effect can fail with WRONGTYPE because of a marked hash that has ended at the primary. */
  mayBlock(effects: EffectList): boolean {
    const { bytes, start, end, kind } = effects;
    if (this.#marks === undefined || start === end || kind === EffectKind.Overwrite) return false;
    // An effect lists only the keys that it changes.
    if (effects.readsOtherKeys) return true;
    if ((bytes[nameStartOf(bytes, start)]! | 32) === LETTER_H) return false;
    this.#isMarked = false;
    effects.forEachKey(this.#findMark);
    return this.#isMarked;
  }
  readonly #findMark = (_database: number, bytes: Uint8Array, start: number, end: number): void => {
    this.#isMarked ||= this.#has(slotOf(bytes, start, end));
  };
  #mark(slot: number): void {
    (this.#marks ??= new Uint8Array(1 << SLOT_BITS - 3))[slot >>> 3]! |= 1 << (slot & 7);
  }
  #has(slot: number): boolean {
    return (this.#marks![slot >>> 3]! & 1 << (slot & 7)) !== 0;
  }
}

function slotOf(bytes: Uint8Array, start: number, end: number): number {
  return Math.imul(hashOfKey(0, bytes, start, end), 0x9e3779b1) >>> 32 - SLOT_BITS;
}
function slotOfArg(write: Request, arg: number): number {
  return slotOf(write.bytes, write.argStart(arg), write.argEnd(arg));
}

/** Adds the expiry times of a write's hashes to its effects. Merging and other datacenters ignore them. */
export class LoggedWithTimes extends HeldWrite {
  constructor(readonly keys: readonly KeyName[], task: ExecuteTask) {
    super(task);
  }

  get query(): Uint8Array {
    const pairs = this.keys.flatMap(({ database, key }) => [String(database), encodeLatin1(key)]);
    return encodeCommands([["EVAL", QUERY, "0", ...pairs]]);
  }
  protected effectsOf(effects: Effect[], answer: Reply | undefined): EffectList {
    const written = new Set(effects.filter(addsField).map(({ database, keys }) => textOf({ database, key: keys[0]! })));
    const cursor = answer && new ReplyCursor().begin(answer);
    for (const key of cursor?.isError === false ? this.keys : []) {
      const time = cursor!.next().integer;
      if (time > 0 && written.has(textOf(key))) {
        effects.push({ ...overwrite(key, "PEXPIREAT", String(time), "NX"), kind: EffectKind.Exact });
      }
    }
    return EffectList.of(effects);
  }
}

function addsField({ bytes }: Effect): boolean {
  if (bytes.length === 0) return false;
  const name = nameStartOf(bytes, 0);
  return (bytes[name]! | 32) === LETTER_H && !isNamed(bytes, name, "hdel") && !isNamed(bytes, name, "hpexpireat");
}
