/**
 * The extended regular expressions of ARGREP, over bytes. RE2 matches them in linear time; with JavaScript's own, one
 * pattern could stop the node for hours.
 */
import { RE2JS, RE2JSSyntaxException } from "re2js";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";

/** Redis' error messages, by the prefix of the corresponding RE2 message. */
const problems: Readonly<Record<string, string>> = {
  "missing closing )": "Missing ')'",
  "missing closing ]": "Missing ']'",
  "invalid nested repetition": "Invalid use of repetition operators",
  "invalid character class range": "Invalid character range",
  "trailing backslash": "Trailing backslash",
  "invalid repeat count": "Invalid contents of {}",
};

/** A bracket expression, an escape, or a repetition without its minimum. */
const SPECIAL = /\[\^?\]?(?:\[:[a-z]+:\]|[^\]])*\]|\\[^]|\{,(?=\d+\})/g;

/** Rewrites syntax that RE2 interprets differently from POSIX. */
function translate(part: string): string {
  if (part[0] === "[") return part.replaceAll("\\", "\\\\");
  if (/^\\[1-9]$/.test(part)) throw new CommandError("ERR regular expression backreferences are not supported");
  return part === "{," ? "{0," : part === "\\<" || part === "\\>" ? "\\b" : part;
}

/** Returns a function that is true if the expression matches a part of a value. Throws a `CommandError`. */
export function compileExpression(pattern: Uint8Array, ignoresCase: boolean): (value: Uint8Array) => boolean {
  if (pattern.length === 0) throw new CommandError("ERR regular expression is empty");
  try {
    const flags = RE2JS.DOTALL | (ignoresCase ? RE2JS.CASE_INSENSITIVE : 0);
    const expression = RE2JS.compile(decodeLatin1(pattern).replace(SPECIAL, translate), flags);
    return (value) => expression.test(decodeLatin1(value));
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    const description = error.getDescription();
    const known = Object.keys(problems).find((start) => description.startsWith(start));
    throw new CommandError(`ERR invalid regular expression: ${known === undefined ? description : problems[known]}`);
  }
}
