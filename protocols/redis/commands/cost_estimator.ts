/** Estimates the work of requests and effects before they run, from `Row.cost` (costs.ts). */
import { EffectKind } from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import { ByteWriter, ZERO } from "../../../core/lib/bytes.ts";
import { KeyList, Request, Routing } from "../../../core/pipeline/request.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { Call } from "../handlers/call.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { FIRST_COMMAND, numberAt, readCommand } from "../wire/transaction_codec.ts";
import type { CommandTable, RedisCommand } from "./command_table.ts";
import { COMPUTED_BYTES, COPIED_BYTES, type Cost, type KeySizes } from "./costs.ts";
import { findKeys } from "./multi_key.ts";

/** The size that is assumed for each key of a server. */
const UNKNOWN_SIZE = 1e9;
/** The cost of an argument, which may be a key or an element, and of a brief effect. */
export const ARGUMENT_COST = 5;
/** From this many elements on, the bytes of a collection are estimated from a few of them. */
const SAMPLED_FROM = 256;
const SAMPLES = 3;
/** The cost of a stream's pending entry or consumer. */
const PENDING_COST = 5;
/** With more groups, every entry is assumed to be pending in each. */
const EXAMINED_GROUPS_MAX = 16;
const BRIEF_EFFECT_BYTES = 16 * 1024;

/** Commands that are brief on their own, but whose replies add up in a transaction or a long request. */
const copyingCosts = new Map<string, Cost>([
  ...["get", "getex", "getdel", "getset"].map((name) => [name, copying(1)] as const),
  ...["lmove", "blmove", "rpoplpush", "brpoplpush"].map((name) => [name, moving] as const),
  ["mget", copying(Infinity)],
  ["set", (request, keys) => hasGetOption(request) ? keys.countOf(1) / COPIED_BYTES : 0],
]);
/** The element is also in the effects, which take longer than a copy. */
function moving(_: Request, keys: KeySizes): number {
  const id = keys.idOf(1, KeyType.List);
  return id && keys.dataset!.encodings.bytesOf(id, KeyType.List, 1) / keys.countOf(1) / COMPUTED_BYTES;
}
function hasGetOption(set: Request): boolean {
  for (let arg = 3; arg < set.argCount; arg++) if (set.isWord(arg, "get")) return true;
  return false;
}
/** Copies the strings in the first `count` arguments. */
function copying(count: number): Cost {
  return ({ argCount }, keys) => {
    let bytes = 0;
    for (let arg = Math.min(count, argCount - 1); arg > 0; arg--) bytes += keys.countOf(arg);
    return bytes / COPIED_BYTES;
  };
}

/** True if the current effect is certainly brief, so that it needn't be parsed for an estimate. */
export function isBriefEffect({ kind, bytes, start, end, readsOtherKeys }: EffectList): boolean {
  if (readsOtherKeys || end - start > BRIEF_EFFECT_BYTES) return false;
  // DEL has two words.
  if (kind === EffectKind.Overwrite) return bytes[start + 1]! > ZERO + 2;
  return kind === EffectKind.Commutative || kind === EffectKind.Add || kind === EffectKind.Expiry;
}

export class CostEstimator implements KeySizes {
  dataset: Dataset | undefined;
  readonly #table: CommandTable;
  readonly #engine: Engine | undefined;
  readonly #part: Request;
  readonly #keys = new KeyList();
  #request: Request;
  #call: Call | undefined;
  /** The largest key that the commands so far have used. */
  #largest = 0;
  /** The size of a missing key: an earlier command of the same batch may create it from other keys. */
  #missingSize = 0;

  /** Without `engine`, the keys are in a server. */
  constructor(table: CommandTable, engine?: Engine) {
    this.#table = table;
    this.#engine = engine;
    this.#request = this.#part = new Request(table.unknown);
  }

  /** The cost of a command or a transaction. `isNext`: it runs after the previous request, which hasn't run yet. */
  costOf(request: Request, isNext = false): number {
    if (!isNext) this.#largest = this.#missingSize = 0;
    let { database } = request;
    let cost = ARGUMENT_COST * request.argCount;
    if (request.command.byPrimary !== "transaction") return cost + this.#ofCommand(request, database);
    const part = this.#part;
    for (let arg = FIRST_COMMAND; arg < request.argCount;) {
      arg = readCommand(this.#table, request, arg, part);
      if (part.command.name === "select") database = numberAt(part, 1);
      cost += this.#ofCommand(part, database);
    }
    return cost + (request.end - request.start) / COMPUTED_BYTES;
  }
  #ofCommand(request: Request, database: number): number {
    const { name, cost = this.#engine && copyingCosts.get(name), denyOom, routing } = request.command as RedisCommand;
    if (cost === undefined || database < 0 || database >= (this.#engine?.databases ?? Infinity)) return 0;
    this.#request = request;
    this.dataset = this.#engine?.dataset(database);
    try {
      const units = Math.max(0, cost(request, this) || 0);
      if (denyOom && routing === Routing.SameOwner) this.#missingSize = this.#largest;
      return units;
    } catch (error) {
      if (error instanceof CommandError) return 0;
      throw error;
    }
  }

  get keyCount(): number {
    return this.dataset?.index.size() ?? UNKNOWN_SIZE;
  }
  get call(): Call {
    const call = this.#call ??= new Call(this.#engine!, new RespWriter(new ByteWriter(), ReplyFormat.Resp2));
    call.begin(this.#request, this.dataset!);
    return call;
  }
  countOf(arg: number): number {
    return this.#sizeOf(this.#find(arg));
  }
  idOf(arg: number, type: KeyType): number {
    const id = this.#find(arg);
    return id !== 0 && this.dataset!.keyspace.records.typeOf(id) === type ? id : 0;
  }
  weights(first: number): number[] {
    const request = this.#request;
    if (request.command.routing === Routing.Owner) return [this.#weightOf(request.keyArg)];
    const keys = this.#keys;
    keys.clear();
    findKeys(request, keys);
    return Array.from({ length: keys.count - first }, (_, i) => this.#weightOf(keys.args[first + i]!));
  }

  #find(arg: number): number {
    return this.dataset?.index.idOf(this.#request.arg(arg)) ?? 0;
  }
  #sizeOf(id: number): number {
    if (this.dataset === undefined) return UNKNOWN_SIZE;
    const size = id === 0 ? this.#missingSize : this.dataset.keyspace.records.sizeOf(id);
    this.#largest = Math.max(this.#largest, size);
    return size;
  }
  #weightOf(arg: number): number {
    const id = this.#find(arg);
    const size = this.#sizeOf(id);
    if (id === 0) return size;
    const { keyspace: { records }, encodings } = this.dataset!;
    const type = records.typeOf(id);
    if (type === KeyType.String) return size / COMPUTED_BYTES;
    const parts = size + (type === KeyType.Stream && !records.isCold(id) ? this.#weightOfGroups(id, size) : 0);
    return size < SAMPLED_FROM || type === KeyType.Array
      ? parts
      : parts + encodings.bytesOf(id, type, SAMPLES) / COPIED_BYTES;
  }
  #weightOfGroups(id: number, size: number): number {
    const { groups } = this.dataset!;
    const count = groups.countGroups(id);
    if (count > EXAMINED_GROUPS_MAX) return PENDING_COST * count * (1 + size);
    const counts = groups.groups(id).map(({ name }) => groups.countPending(id, name) + groups.countConsumers(id, name));
    return PENDING_COST * counts.reduce((sum, count) => sum + count, 0);
  }
}
