import { WordCache } from "../../../core/lib/word_cache.ts";
import type { ReusableValueWriter } from "../../../core/pipeline/reply_writer.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { fail, notFloat, notInteger } from "../../../core/storage/embedded/command_error.ts";
import { BitBlocks } from "../../../core/storage/embedded/data_types/bit_blocks.ts";
import { HyperLogLog } from "../../../core/storage/embedded/data_types/hyperloglog.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { clampToSafe, parseDouble, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import type { ReplyWriter } from "../../../core/storage/embedded/reply_batch.ts";
import { baseDialect, type Dialect } from "../wire/dialect.ts";
import { Dialects } from "./dialects.ts";

/**
 * A Redis command in execution: its arguments, and the writer of its reply. Reused for every command. Arguments are
 * borrowed: they are valid until the handler returns.
 */
export class Call {
  readonly engine: Engine;
  /** The database that the client has selected. */
  dataset: Dataset;
  out: ReusableValueWriter;
  /** The number of arguments, including the command's name at index 0, and a subcommand's name at index 1. */
  argCount = 0;
  /** Keyspace events, such as `h hset`, that a handler sets to override those of `Row.event`. */
  events: readonly string[] | undefined;
  /** The hash fields of each event. Undefined unless subscribers can get them. */
  fields: Map<string, Uint8Array[]> | undefined = undefined;
  /** True if the last XADD was a duplicate from an idempotent producer, and added nothing. */
  isDuplicate = false;
  /** Whether the write aborts the transactions that watch its key, if the engine's changes don't tell that. */
  isTouched: boolean | undefined = undefined;
  /** True for the reads of the node itself, which run beside a client's command. */
  isQuery = false;
  /** The buffer of the reply, if that has a limit. */
  limited: ReplyWriter | undefined;
  onEvent: ((kind: string, event: string, database: number, key: Uint8Array) => void) | undefined;
  /** To be called with the keys that patterns name. Throws a CommandError if one has another home. */
  checkKeys: ((keys: Iterable<Uint8Array>, database: number) => void) | undefined;
  #request!: Request;
  readonly #words = new WordCache();
  #bitBlocks: BitBlocks | undefined;
  #hyperLogLog: HyperLogLog | undefined;

  constructor(
    engine: Engine,
    out: ReusableValueWriter,
    readonly dialects: Dialects = new Dialects(baseDialect, engine.expiry, {}),
  ) {
    this.engine = engine;
    this.dataset = engine.dataset(0);
    this.out = out;
  }

  begin(request: Request, dataset: Dataset): void {
    this.#request = request;
    this.dataset = dataset;
    this.argCount = request.argCount;
  }
  get dialect(): Dialect {
    return this.dialects.current;
  }
  get request(): Request {
    return this.#request;
  }

  get bitBlocks(): BitBlocks {
    return this.#bitBlocks ??= new BitBlocks();
  }
  /** Returns an empty HyperLogLog, which is valid until the next call. */
  emptyHyperLogLog(): HyperLogLog {
    return (this.#hyperLogLog ??= new HyperLogLog()).clear();
  }

  /** Publishes a keyspace event of a command without `Row.event`. */
  notify(event: string, key: Uint8Array): void {
    this.onEvent?.(event[0]!, event.slice(2), this.dataset.number, key);
  }

  /** Names a field in the keyspace event `event`, such as `hdel`. The field must be an argument. */
  noteField(event: string, field: Uint8Array): void {
    if (this.fields === undefined) return;
    if (!this.fields.has(event)) this.fields.set(event, []);
    this.fields.get(event)!.push(field);
  }

  arg(index: number): Uint8Array {
    return this.#request.arg(index);
  }
  /**
   * Argument `index` is `bytes[startOf(index), endOf(index))`. The hot path uses this, because `arg` creates a view.
   */
  get bytes(): Uint8Array {
    return this.#request.bytes;
  }
  startOf(index: number): number {
    return this.#request.argStart(index);
  }
  endOf(index: number): number {
    return this.#request.argEnd(index);
  }
  /** Argument `index` as lower-case text, to compare with option names. */
  word(index: number): string {
    return this.#words.decode(this.bytes, this.startOf(index), this.endOf(index));
  }
  /** Throws `ERR value is not an integer or out of range`. */
  integer(index: number): bigint {
    return BigInt(this.number(index));
  }
  /** Like `integer`, but a bigint only if it isn't a safe integer. Throws `error` if it is invalid. */
  number(index: number, error: string = notInteger): number | bigint {
    return parseInteger(this.bytes, this.startOf(index), this.endOf(index)) ?? fail(error);
  }
  /** Like `number`, but clamped to the safe integers: for counts and indexes. */
  count(index: number, error?: string): number {
    return clampToSafe(this.number(index, error));
  }
  /** Throws `error` if the argument is invalid. */
  float(index: number, error: string = notFloat): number {
    return parseDouble(this.bytes, this.startOf(index), this.endOf(index), this.dialects.announced.needsDecimals) ??
      fail(error);
  }

  /** Replies with a string, or with null for undefined. */
  bulkOrNil(value: Uint8Array | undefined): void {
    if (value === undefined) this.out.nil();
    else this.out.bulk(value);
  }
}

/**
 * Runs one command. Checks all arguments before it changes anything, and throws a `CommandError` for a client's
 * mistake.
 */
export type Handler = (call: Call) => void;
