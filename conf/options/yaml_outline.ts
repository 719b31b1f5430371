/**
 * Finds the lines of the keys and list items in a YAML text, for error messages: the YAML parser returns values without
 * positions. Only lines are taken from here, never values.
 *
 *     dyn_o_mite:              key  ["dyn_o_mite"]             line 1
 *       servers:               key  ["dyn_o_mite", "servers"]  line 2
 *       - 127.0.0.1:6379:1     item of the key above           line 3
 *       hash: {a: [b, c]}      flow collections are walked too
 *
 * It handles the syntax that determines where keys are: indentation, quotes, comments, block scalars, flow collections
 * and document markers. The YAML parser has already accepted the text, so an unsupported form only leads to a wrong
 * line number.
 *
 * The library `yaml` (2.9.1) has positions, but reads the variables LOG_TOKENS and LOG_STREAM while it parses. So
 * `parseConf` would throw in a program without that permission. It would also add 50 ms of CPU time to every start.
 */

/** One occurrence of a key; a repeated key has several. */
export interface OutlineKey {
  /** The names from the root to the key itself. */
  readonly path: readonly string[];
  /** The line of the key, starting at 1. */
  readonly line: number;
  /** If the value is a list, the line of each item. */
  readonly items: number[];
}

/** Flow collections that are nested deeper are skipped. */
const FLOW_DEPTH_MAX = 64;

// The tokens. Each pattern is sticky, and the text always ends with a line break.
const DIRECTIVE_OR_DOCUMENT_MARKER = /%[^\n]*|(?:---|\.\.\.)(?=[ \t\n])/y;
const SPACES = /[ \t]*/y;
const REST_OF_LINE = /[^\n]*\n/y;
const ITEM = /-(?=[ \t\n])/y;
/** The indicators of an explicit key and its value, an anchor, or a tag. */
const NODE_PREFIX = /[?:](?=[ \t\n])|[&!][^ \t\n]*/y;
/** A quoted scalar, which may span several lines. */
const QUOTED = /"(?:[^"\\]|\\[^])*"?|'(?:[^']|'')*'?/y;
/** A plain scalar ends at a colon, a comment or the end of the line, and in a flow collection also at an indicator. */
const BLOCK_PLAIN = /(?:(?!:[ \t\n]|(?<=[ \t])#)[^\n])*/y;
const FLOW_PLAIN = /(?:(?!:[ \t\n,[\]{}]|(?<=[ \t])#)[^\n,[\]{}])*/y;
const BLOCK_COLON = /[ \t]*:(?=[ \t\n])/y;
const FLOW_COLON = /:/y;
/** Spaces, line breaks and comments. */
const FLOW_SPACES = /(?:[ \t\n]|#[^\n]*)*/y;
const FLOW_COMMA = /,/y;
const FLOW_START = /[[{]/y;
const FLOW_END = /[\]}]|$/y;

/** The header of a block scalar (`|` or `>`), and all lines that are empty or indented deeper than the parent. */
function blockScalar(parentColumn: number): RegExp {
  return new RegExp(`[|>][^\\n]*(?:\\n(?:[ \\t]{${parentColumn + 1}}[^\\n]*|[ \\t]*(?=\\n)))*`, "y");
}

/** All keys of `text` in their order. */
export function outlineYaml(text: string): readonly OutlineKey[] {
  return new Outliner(text).walk();
}

class Outliner {
  readonly #text: string;
  readonly #keys: OutlineKey[] = [];
  /** The keys that contain the current position in block style, outermost first, each with its column. */
  readonly #open: { column: number; key: OutlineKey }[] = [];
  #offset = 0;
  #line = 1;
  #lineStart = 0;

  constructor(text: string) {
    this.#text = `${text.replace(/^\ufeff/, "").replace(/\r\n?/g, "\n")}\n`;
  }

  walk(): readonly OutlineKey[] {
    do this.#readBlockLine(); while (this.#take(REST_OF_LINE) !== undefined);
    return this.#keys;
  }

  /** Consumes and returns the token at the current position, if it matches. */
  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#offset;
    const token = pattern.exec(this.#text)?.[0];
    if (token === undefined) return undefined;
    const lines = token.split("\n");
    this.#offset += token.length;
    this.#line += lines.length - 1;
    if (lines.length > 1) this.#lineStart = this.#offset - lines.at(-1)!.length;
    return token;
  }

  /** Reads a line in block style. A flow collection, block scalar or quoted scalar that starts on it may have more lines. */
  #readBlockLine(): void {
    this.#take(DIRECTIVE_OR_DOCUMENT_MARKER);
    // The column of the innermost `- ` or key on this line.
    let parentColumn = -1;
    while (true) {
      this.#take(SPACES);
      const [first, line, column] = [this.#text[this.#offset], this.#line, this.#offset - this.#lineStart];
      if (first === "#") return;
      if (first === "|" || first === ">") return void this.#take(blockScalar(parentColumn));
      if (this.#readFlow(this.#open.at(-1)?.key, 0)) return;
      if (this.#take(NODE_PREFIX)) continue;
      if (this.#take(ITEM)) {
        // List items may have the same column as their key.
        this.#closeKeysFrom(column + 1)?.items.push(line);
      } else {
        const name = this.#readScalar(BLOCK_PLAIN);
        if (!this.#take(BLOCK_COLON)) return;
        const key = this.#addKey(this.#closeKeysFrom(column), name, line);
        this.#open.push({ column, key });
      }
      parentColumn = column;
    }
  }

  /** Of the escapes in a quoted scalar, only those of quotes and backslashes are resolved. */
  #readScalar(plain: RegExp): string {
    const quoted = this.#take(QUOTED);
    if (quoted === undefined) return this.#take(plain)!.trimEnd();
    return quoted.slice(1, -1).replaceAll(quoted[0] === '"' ? /\\([^])/g : /'(')/g, "$1");
  }

  /** Reads the flow collection that is the value of `parent`. Returns false if none starts here. */
  #readFlow(parent: OutlineKey | undefined, depth: number): boolean {
    const bracket = this.#take(FLOW_START);
    if (bracket === undefined) return false;
    if (depth > FLOW_DEPTH_MAX) this.#offset = this.#text.length;
    while (true) {
      this.#take(FLOW_SPACES);
      if (this.#take(FLOW_END) !== undefined) return true;
      if (this.#take(FLOW_COMMA)) continue;
      const line = this.#line;
      if (bracket === "[") parent?.items.push(line);
      const name = this.#readFlowNode(parent, depth);
      if (this.#take(FLOW_COLON)) this.#readFlowNode(this.#addKey(parent, name, line), depth);
    }
  }

  /** Reads a scalar and returns its text, or a nested collection and returns "". */
  #readFlowNode(parent: OutlineKey | undefined, depth: number): string {
    this.#take(FLOW_SPACES);
    const text = this.#readFlow(parent, depth + 1) ? "" : this.#readScalar(FLOW_PLAIN);
    this.#take(FLOW_SPACES);
    return text;
  }

  #addKey(parent: OutlineKey | undefined, name: string, line: number): OutlineKey {
    const key = { path: [...parent?.path ?? [], name], line, items: [] };
    this.#keys.push(key);
    return key;
  }

  /** Closes the keys in this column and deeper ones. Returns the innermost key that stays open. */
  #closeKeysFrom(column: number): OutlineKey | undefined {
    while (this.#open.length > 0 && this.#open.at(-1)!.column >= column) this.#open.pop();
    return this.#open.at(-1)?.key;
  }
}
