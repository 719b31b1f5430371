import type { ValueWriter } from "../../../core/reply_writer.ts";
import { CommandError, notFloat, notInteger } from "../../../core/storage/embedded/command_error.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { asciiText, clampToSafe, parseDouble, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import type { Call } from "./call.ts";

/** Reads arguments in all forms of `Call`. */
export abstract class CallWithArguments implements Call {
  abstract readonly engine: Engine;
  abstract dataset: Dataset;
  abstract readonly out: ValueWriter;
  abstract readonly argCount: number;
  abstract arg(index: number): Uint8Array;
  abstract bytesOf(index: number): Uint8Array;
  abstract startOf(index: number): number;
  abstract endOf(index: number): number;

  word(index: number): string {
    return asciiText(this.arg(index)).toLowerCase();
  }
  integer(index: number): bigint {
    return BigInt(this.#integer(index));
  }
  count(index: number): number {
    return clampToSafe(this.#integer(index));
  }
  float(index: number): number {
    const value = parseDouble(this.bytesOf(index), this.startOf(index), this.endOf(index));
    if (value === undefined) throw new CommandError(notFloat);
    return value;
  }

  #integer(index: number): number | bigint {
    const value = parseInteger(this.arg(index));
    if (value === undefined) throw new CommandError(notInteger);
    return value;
  }
}

/** A command that another one runs, with its reply as the reply. */
export class ListedCall extends CallWithArguments {
  readonly engine: Engine;
  dataset: Dataset;
  readonly out: ValueWriter;
  readonly argCount: number;
  readonly #args: readonly Uint8Array[];

  constructor({ engine, dataset, out }: Call, args: readonly Uint8Array[]) {
    super();
    this.engine = engine;
    this.dataset = dataset;
    this.out = out;
    this.argCount = args.length;
    this.#args = args;
  }
  arg(index: number): Uint8Array {
    return this.#args[index]!;
  }
  bytesOf(index: number): Uint8Array {
    return this.#args[index]!;
  }
  startOf(): number {
    return 0;
  }
  endOf(index: number): number {
    return this.#args[index]!.length;
  }
}
