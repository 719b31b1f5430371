/** The first line of a script (`#!lua flags=no-writes`), and the flags of scripts and functions. */
import { LF } from "../../../../core/lib/bytes.ts";
import { CommandError } from "../../../../core/storage/embedded/command_error.ts";

/**
 * https://redis.io/docs/latest/develop/interact/programmability/lua-api/#script-flags. Only `no-writes` and `allow-oom`
 * have a meaning for this engine: it isn't a replica.
 */
export const scriptFlags = ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"] as const;
export type ScriptFlag = typeof scriptFlags[number];

export interface Header {
  /** Undefined if the script has no shebang line. Such a script may write, and EVAL_RO runs it until it tries to. */
  readonly flags: ReadonlySet<ScriptFlag> | undefined;
  /** Where the code begins. The line feed stays, so that errors have the right line. */
  readonly codeStart: number;
}

/** A word can have parts in quotes: name="my lib". */
const WORD = /(?:"[^"]*"|'[^']*'|[^\s"'])+/g;
const QUOTED = /"([^"]*)"|'([^']*)'/g;

/** Reads the first line of `#!lua name=mylib flags=a,b` as words. Undefined if the text doesn't begin with `#!`. */
export function readFirstLine(
  text: Uint8Array,
): { readonly words: readonly string[]; readonly end: number } | undefined {
  if (text[0] !== 0x23 || text[1] !== 0x21) return undefined;
  const end = text.indexOf(LF);
  const line = new TextDecoder().decode(text.subarray(0, end < 0 ? text.length : end));
  return { words: [...line.matchAll(WORD)].map(([word]) => word.replaceAll(QUOTED, "$1$2")), end };
}

/** Parses a script's shebang line. Throws a CommandError if the line is invalid. */
export function readHeader(script: Uint8Array): Header {
  const line = readFirstLine(script);
  if (line === undefined) return { flags: undefined, codeStart: 0 };
  if (line.end < 0) throw new CommandError("ERR Invalid script shebang");
  const [engine, ...options] = line.words;
  if (engine !== "#!lua") throw new CommandError(`ERR Unexpected engine in script shebang: ${engine}`);
  const flags = new Set<ScriptFlag>();
  for (const option of options) {
    if (!option.startsWith("flags=")) throw new CommandError(`ERR Unknown lua shebang option: ${option}`);
    for (const name of option.slice("flags=".length).split(",").filter((name) => name !== "")) {
      const flag = scriptFlags.find((flag) => flag === name);
      if (flag === undefined) throw new CommandError(`ERR Unexpected flag in script shebang: ${name}`);
      flags.add(flag);
    }
  }
  return { flags, codeStart: line.end };
}
