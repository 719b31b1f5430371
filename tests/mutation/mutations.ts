/**
 * Finds the one-line changes that can be made to a source file: a comparison is flipped, or a statement is dropped. It
 * relies on the layout of `deno fmt`. Assertions are left alone, because they check the code and decide nothing.
 */

export interface Mutation {
  /** Counts from 1. */
  readonly line: number;
  readonly before: string;
  /** Empty if the statement is dropped. */
  readonly after: string;
}

const OPPOSITES: Readonly<Record<string, string>> = {
  "<": ">=",
  "<=": ">",
  ">": "<=",
  ">=": "<",
  "===": "!==",
  "!==": "===",
};
const COMMENT = /^\s*(\/\/|\/\*|\*)/;
/** Without one of these, the file wouldn't compile. */
const NEEDED = /^\s*(const|let|return|using|await using|super|case|default|[)\]}])/;

export function findMutations(source: string): Mutation[] {
  const lines = source.split("\n");
  const mutations: Mutation[] = [];
  /** The lines of the current top-level declaration are statements from this indentation on. */
  let bodyIndent = Infinity;
  /** The first line of the statement that the current line belongs to. */
  let start = 0;
  for (const [index, before] of lines.entries()) {
    if (before === "" || COMMENT.test(before)) {
      if (start === index) start++;
      continue;
    }
    if (/^\w/.test(before)) bodyIndent = bodyIndentOf(before);
    if (bodyIndent < Infinity && !/^\s*assert\w*\(/.test(lines[start]!)) {
      const line = index + 1;
      for (const after of flipComparisons(before)) mutations.push({ line, before, after });
      const isStatement = start === index && before.endsWith(";") && before.search(/\S/) >= bodyIndent;
      if (isStatement && !NEEDED.test(before) && !/^\s*else\b/.test(lines[index + 1] ?? "")) {
        mutations.push({ line, before, after: "" });
      }
    }
    if (/[;{}:]$/.test(before)) start = index + 1;
  }
  return mutations;
}

function bodyIndentOf(declaration: string): number {
  if (/^(export )?(import|interface|type|enum)\b/.test(declaration)) return Infinity;
  return /^(export )?(abstract )?class\b/.test(declaration) ? 4 : 2;
}

function flipComparisons(line: string): string[] {
  // Strings and comments are matched only to be skipped.
  return [...line.matchAll(/"(?:\\.|[^"\\])*"|`[^`]*`|\/\/.*| (<=?|>=?|[=!]==)(?= |$)/g)].flatMap((match) => {
    const [text, operator] = match;
    if (operator === undefined) return [];
    return `${line.slice(0, match.index)} ${OPPOSITES[operator]}${line.slice(match.index + text.length)}`;
  });
}

export function applyMutation(source: string, { line, after }: Mutation): string {
  return source.split("\n").with(line - 1, after).join("\n");
}
