/**
 * Characters that come with copied or reformatted text, and that YAML misunderstands: its errors name another cause or
 * another line, or it reads something else without an error.
 */
import type { ConfProblem } from "./conf_error.ts";

/** Where a value or key begins and nothing was quoted yet. */
const UNQUOTED = /^[^"'#]*/;
/** Spaces that look like the normal one. */
const SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/;

/** Returns the first problem; undefined if there is none. */
export function findTextProblem(text: string): ConfProblem | undefined {
  const lines = text.replace(/^\ufeff/, "").split(/\r\n?|\n/);
  for (const [index, content] of lines.entries()) {
    const problem = problemOf(content);
    if (problem !== undefined) return { line: index + 1, key: "", text: problem };
  }
  return undefined;
}

function problemOf(line: string): string | undefined {
  if (/^ *\t\s*[^\s#]/.test(line)) return "the line is indented with a tab; use spaces";
  if (/^\s*(```|~~~)/.test(line)) return "the line is a code fence of Markdown; remove it";
  const space = SPACE.exec(UNQUOTED.exec(line)![0])?.[0];
  if (space === undefined) return undefined;
  const code = space.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  return `the line has a special space (U+${code}), as copied text often has; type it again`;
}
