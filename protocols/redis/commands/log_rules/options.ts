/**
 * The options of the writes whose effect depends on them (`Row.options`). An unknown option could mean anything, so a
 * write that has one is logged as the values of its keys (state.ts).
 */
import { equalsIgnoreCase } from "../../../../core/lib/bytes.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { integerArg } from "./expiry.ts";

export interface KnownOptions {
  /** Index of the first argument that can be an option, not counting the keys that precede the options. */
  readonly from: number;
  /** Index of the `numkeys` argument; 0 if there is none. */
  readonly keyCountArg: number;
  /** The options in lower case, with the number of arguments that follow each. */
  readonly words: readonly (readonly [word: string, values: number])[];
  /** True if the options end at the first argument that isn't an option, such as the ID of XADD. */
  readonly endAtValue: boolean;
}

/** The value count of an option that consumes all remaining arguments. */
export const REST = 1 << 20;

/** `text` lists the words, such as `nx ex:1`: a number says how many arguments follow. */
export function options(from: number, text: string, { keyCountArg = 0, endAtValue = false } = {}): KnownOptions {
  const words = text.split(" ").map((word) => {
    const [name, values = "0"] = word.split(":");
    return [name!, Number(values)] as const;
  });
  return { from, keyCountArg, words, endAtValue };
}

export function hasUnknownOption(write: Request, { from, keyCountArg, words, endAtValue }: KnownOptions): boolean {
  const { bytes, argCount } = write;
  const keyCount = keyCountArg === 0 ? 0 : integerArg(write, keyCountArg);
  // The datastore refuses such a write.
  if (keyCount < 0) return false;
  for (let arg = from + keyCount; arg < argCount; arg++) {
    const [start, end] = [write.argStart(arg), write.argEnd(arg)];
    let i = 0;
    while (i < words.length && !equalsIgnoreCase(bytes, start, end, words[i]![0])) i++;
    if (i < words.length) {
      const values = words[i]![1];
      arg += values;
      // MAXLEN ~ 1000
      if (values === 1 && arg < argCount && isComparison(write, arg)) arg++;
    } else if (isLetter(bytes[start]!)) return true;
    else if (endAtValue) return false;
  }
  return false;
}

function isComparison(write: Request, arg: number): boolean {
  return write.isWord(arg, "~") || write.isWord(arg, "=");
}

function isLetter(byte: number): boolean {
  const lower = byte | 32;
  return lower >= 97 && lower <= 122;
}
