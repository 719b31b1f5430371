import type { ValueWriter } from "../../../core/reply_writer.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";

/**
 * A Redis command in execution: its arguments, and the writer of its reply. Reused for every command. Arguments are
 * borrowed: they are valid until the handler returns.
 */
export interface Call {
  readonly engine: Engine;
  /** The database that the client has selected. */
  dataset: Dataset;
  readonly out: ValueWriter;
  /** Includes the command's name at index 0, and a subcommand's name at index 1. */
  readonly argCount: number;
  arg(index: number): Uint8Array;
  /** For the hot path, without a view: argument `index` is `bytesOf(index)[startOf(index), endOf(index))`. */
  bytesOf(index: number): Uint8Array;
  startOf(index: number): number;
  endOf(index: number): number;
  /** Argument `index` as lower-case text, to compare with option names. */
  word(index: number): string;
  /** Throws `ERR value is not an integer or out of range`. */
  integer(index: number): bigint;
  /** Like `integer`, but clamped to the safe integers: for counts and indexes. */
  count(index: number): number;
  /** Throws `ERR value is not a valid float`. */
  float(index: number): number;
}

/**
 * Runs one command. Checks all arguments before it changes anything, and throws a `CommandError` for a client's
 * mistake.
 */
export type Handler = (call: Call) => void;
