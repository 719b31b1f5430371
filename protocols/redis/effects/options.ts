/**
 * The options of Redis 7.0 for the writes whose effect depends on them, as data, and some later ones. Another word can
 * have any meaning. So of a request with such a word, the log has the values of its keys (state.ts).
 */
import { equalsIgnoreCase } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/request.ts";
import { integerArg } from "./expiry.ts";

export interface KnownOptions {
  /** Index of the first argument that can be an option, without the keys in front of it. */
  readonly from: number;
  /** Index of the number of these keys; 0 if there is none. */
  readonly keyCountArg: number;
  /** In lower case, with the number of arguments that follow each. */
  readonly words: readonly (readonly [word: string, values: number])[];
  /** They end at the first argument that isn't one: the ID of XADD. */
  readonly endAtValue: boolean;
}

const TIMES = "ex:1 px:1 exat:1 pxat:1";
/** KEEPREF, of Redis 8.2, is what streams do without it. DELREF removes messages from groups that aren't named. */
const TRIM = "maxlen:1 minid:1 limit:1 keepref";
/** The rest of the arguments. */
const REST = 1 << 20;

const commands: readonly (readonly [names: string, from: number, words: string])[] = [
  ["set", 3, `nx xx get keepttl ${TIMES}`],
  ["getex", 2, `persist ${TIMES}`],
  ["expire pexpire expireat pexpireat", 3, "nx xx gt lt"],
  ["restore", 4, "replace absttl idletime:1 freq:1"],
  ["bitop", 1, `and:${REST} or:${REST} xor:${REST} not:${REST}`],
  ["zunionstore zinterstore", 3, "weights aggregate sum min max"],
  ["geosearchstore", 3, "frommember:1 fromlonlat:2 byradius:2 bybox:3 asc desc count:1 any storedist"],
  ["xadd", 2, `nomkstream ${TRIM}`],
  ["xtrim", 2, TRIM],
  ["xreadgroup", 1, `group:2 count:1 block:1 claim:1 noack streams:${REST}`],
  ["xackdel", 3, `keepref acked ids:${REST}`],
  ["xdelex", 2, `keepref acked ids:${REST}`],
  ["xclaim", 5, "idle:1 time:1 retrycount:1 force justid lastid:1"],
  ["xautoclaim", 6, "count:1 justid"],
];

/** By command. */
export const knownOptions: ReadonlyMap<string, KnownOptions> = new Map(
  commands.flatMap(([names, from, text]) => {
    const words = text.split(" ").map((word) => {
      const [name, values = "0"] = word.split(":");
      return [name!, Number(values)] as const;
    });
    return names.split(" ").map((name) => {
      const keyCountArg = name.startsWith("z") ? 2 : 0;
      return [name, { from, keyCountArg, words, endAtValue: name === "xadd" }] as const;
    });
  }),
);

export function hasUnknownOption(write: Request, { from, keyCountArg, words, endAtValue }: KnownOptions): boolean {
  const { bytes, argCount } = write;
  for (let arg = from + (keyCountArg === 0 ? 0 : integerArg(write, keyCountArg)); arg < argCount; arg++) {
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
  const [start, end] = [write.argStart(arg), write.argEnd(arg)];
  return equalsIgnoreCase(write.bytes, start, end, "~") || equalsIgnoreCase(write.bytes, start, end, "=");
}

function isLetter(byte: number): boolean {
  const lower = byte | 32;
  return lower >= 97 && lower <= 122;
}
