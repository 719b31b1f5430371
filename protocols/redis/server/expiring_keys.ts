/**
 * Writes to keys that are about to expire. A follower's server can receive such a write after it has deleted the key:
 * INCR then leaves a counter that never expires, and EXPIRE renews nothing. The follower notices that
 * (deleted_keys.ts), but can't repair it if the primary fails first. So the log entry of such a write also carries the
 * resulting values.
 *
 * Querying the server before each write would double its commands. Instead, each replica records the expiry times in
 * the effects that it sees, by a hash of their keys. It misses times from before its start, and times whose slot was
 * reused.
 *
 * Only strings of up to 16 KB and collections of up to 64 elements are protected, and only if the request names them.
 * Followers' keyspace notifications show such a write as `restore`.
 */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import { encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { KeyList, type Request, Routing } from "../../../core/pipeline/request.ts";
import { commandsOf, keysOf, textOf } from "../commands/parsed_commands.ts";
import { deletionOf, overwrite } from "../effects/key_commands.ts";
import type { RedisProtocol } from "../protocol/mod.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { HeldWrite } from "./datastore_calls.ts";
import { EndingHashes } from "./ending_hashes.ts";
import { HashTimes } from "./hash_times.ts";
import { hashOfKey } from "./recent_overwrites.ts";

/** A follower may apply a write this much later than the primary, or have a clock that differs by as much. */
const NEAR_MS = 250;
const SLOT_BITS = 21;
/** The values of a request with more keys aren't logged. */
const KEYS_MAX = 100;
/** Commands whose effects don't depend on the previous value. */
const replacing: ReadonlySet<string> = new Set(["set", "setex", "psetex", "mset", "del", "unlink"]);

/** Takes pairs of a database and a key. Returns the expiry time of each, and its value unless that is large. */
const QUERY = `local counters={string='STRLEN',list='LLEN',hash='HLEN',set='SCARD',zset='ZCARD'}
local found,selected={},'0'
for i=1,#ARGV,2 do
  if ARGV[i]~=selected then selected=ARGV[i] redis.call('SELECT',selected) end
  local key=ARGV[i+1]
  local kind=redis.call('TYPE',key).ok
  local isSmall=counters[kind] and redis.call(counters[kind],key)<=(kind=='string' and 16384 or 64)
  found[i+1]=isSmall and redis.call('DUMP',key) or false
  found[i]=math.min(redis.call('PEXPIRETIME',key),2^53-1)
end
return found`;

export class ExpiringKeys {
  readonly hashes = new EndingHashes();
  readonly hashTimes: HashTimes;
  /** The lower 32 bits of expiry times (Unix ms), by key hash. Allocated when the first key has an expiry time. */
  #times: Int32Array | undefined;
  /** The expiry time that the current effect sets. */
  #time = 0;
  readonly #keys = new KeyList();
  readonly #protocol: RedisProtocol;
  readonly #wall: () => number;

  constructor(protocol: RedisProtocol, wall: () => number) {
    this.#protocol = protocol;
    this.#wall = wall;
    this.hashTimes = new HashTimes(protocol);
  }

  /** Records the expiry time that the current effect sets on its keys. 0 and Infinity are ignored. */
  add(effects: EffectList, expiresAt: number): void {
    this.#time = expiresAt;
    if (expiresAt > 0 && expiresAt < Infinity) effects.forEachKey(this.#addKey);
  }
  readonly #addKey = (_database: number, bytes: Uint8Array, start: number, end: number): void => {
    (this.#times ??= new Int32Array(1 << SLOT_BITS))[slotOf(bytes, start, end)] = this.#time;
  };
  /** Returns the keys of a write if one of them is about to expire, as its `ClientCommand.deadline` can also show. */
  findKeys(write: Request, deadline: number | undefined): readonly KeyName[] | undefined {
    if (this.#times === undefined && deadline === undefined) return undefined;
    const { command: { name, routing }, keyArg, argCount, bytes } = write;
    if (replacing.has(name) && !write.isWord(argCount - 1, "keepttl")) return undefined;
    const keys = this.#keys;
    keys.clear();
    if (routing === Routing.Owner) keys.add(keyArg);
    else this.#protocol.findKeys(write, keys);
    let isNear = deadline !== undefined && this.#isNear(deadline);
    for (let i = 0; i < keys.count && !isNear; i++) {
      const time = this.#times?.[slotOf(bytes, write.argStart(keys.args[i]!), write.argEnd(keys.args[i]!))];
      if (time) isNear = this.#isNear(time);
    }
    if (!isNear) return undefined;
    const named = commandsOf(write, this.#protocol.table).flatMap(keysOf).filter(({ database }) =>
      database !== LOCKS_DATABASE
    );
    const distinct = new Map(named.map((key) => [textOf(key), key]));
    return distinct.size > 0 && distinct.size <= KEYS_MAX ? [...distinct.values()] : undefined;
  }
  #isNear(time: number): boolean {
    return Math.abs(time - Math.floor(this.#wall()) | 0) < NEAR_MS;
  }
}

function slotOf(bytes: Uint8Array, start: number, end: number): number {
  return Math.imul(hashOfKey(0, bytes, start, end), 0x9e3779b1) >>> 32 - SLOT_BITS;
}

/** Adds the values of a write's keys to its effects. */
export class LoggedWithValues extends HeldWrite {
  /** `isShared`: the effects also go to other datacenters. */
  constructor(readonly keys: readonly KeyName[], readonly isShared: boolean, task: ExecuteTask) {
    super(task);
  }

  get query(): Uint8Array {
    return encodeCommands([[
      "EVAL",
      QUERY,
      "0",
      ...this.keys.flatMap(({ database, key }) => [String(database), encodeLatin1(key)]),
    ]]);
  }
  protected effectsOf(effects: Effect[], answer: Reply | undefined): EffectList {
    const changed = new Set(effects.flatMap(({ database, keys }) => keys.map((key) => textOf({ database, key }))));
    const cursor = answer && new ReplyCursor().begin(answer);
    for (const key of cursor?.isError === false ? this.keys : []) {
      const time = cursor!.next().integer;
      const { isNull, value } = cursor!.next();
      if (!changed.has(textOf(key))) continue;
      if (time === -2) effects.push({ ...deletionOf(key), kind: EffectKind.Exact });
      else if (!isNull) {
        effects.push({
          ...overwrite(key, "RESTORE", String(Math.max(0, time)), value, "REPLACE", "ABSTTL"),
          kind: EffectKind.Exact,
        });
      } else if (time > 0 && !this.isShared) {
        effects.push({ ...overwrite(key, "PEXPIREAT", String(time)), kind: EffectKind.Expiry });
      }
    }
    return EffectList.of(effects);
  }
}
