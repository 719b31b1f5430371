/**
 * Parses a configuration file:
 *
 *     text -> YAML (every scalar stays text) -> the pool -> the value of each option, by its row of schema.ts
 *          -> the rules between options (check.ts) -> Conf
 *
 * Problems are collected and thrown together, in the order of their lines. Parsing resolves no name and opens no file.
 */
import { parse as parseYaml } from "@std/yaml";
import { messageOf } from "../../core/system/logger.ts";
import { checkConf, type WrittenValue } from "./check.ts";
import { ConfError, type ConfProblem, describeProblem } from "./conf_error.ts";
import { isRequired, type Option } from "./option.ts";
import { type Conf, type ConfField, findOption, optionRows, type Values } from "./schema.ts";
import { suggest } from "./suggest.ts";
import { findTextProblem } from "./text_problems.ts";
import { Problem } from "./value_types.ts";
import { type OutlineKey, outlineYaml } from "./yaml_outline.ts";

/** The content of a configuration file. */
export interface ParsedConf {
  /** The configuration, with defaults for the options that the file omits. */
  readonly conf: Conf;
  /** Log lines about options that have no effect: `conf/dynomite.yml:12: mbuf_size: ...`. */
  readonly notices: readonly string[];
}

/** What Redis, Memcached and others call an option. */
const otherNames: Readonly<Record<string, string>> = {
  port: "listen",
  bind: "listen",
  address: "listen",
  unixsocket: "listen",
  dir: "servers",
  dbfilename: "servers",
  appendonly: "servers",
  maxclients: "client_connections",
  password: "requirepass",
  peers: "dyn_seeds",
  seeds: "dyn_seeds",
};

/** The option, or the name among `others`, that is probably meant by an unknown one. */
export function suggestOption(written: string, others: readonly string[] = []): string | undefined {
  const current = optionRows.filter(([, option]) => option.notice === undefined).map(([, option]) => option.key);
  return otherNames[written.toLowerCase()] ?? suggest(written, [...current, ...others]);
}

const LENGTH_MAX = 1024 * 1024;

const expectedPool = "expected a pool, such as `dyn_o_mite:`, with the options indented below it";

/**
 * Parses the text of a configuration file. `source` is its name in errors and notices. `adjust` may change the parsed
 * values before the rules between options are checked; flags override the file this way.
 *
 * @throws {ConfError} with every problem that was found.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const { conf } = parseConf("dyn_o_mite:\n  listen: 127.0.0.1:8102\n  servers: [embedded]\n", "example.yml");
 * assertEquals(conf.timeoutMs, 5000);
 * ```
 */
export function parseConf(text: string, source: string, adjust?: (values: Values) => Values): ParsedConf {
  return parseAmended(text, source, () => {}, adjust);
}

/** The options by name, as YAML has read them. `source` is set for those that aren't from the file. */
export type Entries = Map<string, { readonly value: unknown; readonly source?: string }>;

/** Like `parseConf`. `amend` changes the options of the file before they are parsed. */
export function parseAmended(
  text: string,
  source: string,
  amend: (entries: Entries) => void,
  adjust = (values: Values) => values,
): ParsedConf {
  return new ConfParser(source).parse(text, amend, adjust);
}

/** The options of a file, unchecked. Throws a ConfError if it has no pool. */
export function readEntries(text: string, source: string): Entries {
  return new ConfParser(source).read(text).entries;
}

class ConfParser {
  readonly #source: string;
  readonly #problems: ConfProblem[] = [];
  readonly #notices: ConfProblem[] = [];
  readonly #written = new Map<ConfField, WrittenValue>();
  readonly #entries: Entries = new Map();

  constructor(source: string) {
    this.#source = source;
  }

  read(text: string): { name: string; outline: readonly OutlineKey[]; entries: Entries } {
    const root = this.#parseYaml(text);
    const outline = outlineYaml(text);
    const { name, entries } = this.#findPool(root, outline);
    for (const [key, value] of entries) this.#entries.set(key, { value });
    return { name, outline, entries: this.#entries };
  }

  parse(text: string, amend: (entries: Entries) => void, adjust: (values: Values) => Values): ParsedConf {
    const { name, outline } = this.read(text);
    amend(this.#entries);
    // With `host`, a missing `listen` has a default.
    if (this.#entries.get("listen")?.value === "none") this.#entries.delete("listen");
    const values = adjust(this.#readOptions(name, outline));
    const checked = checkConf(values, this.#written);
    this.#problems.push(...checked.problems);
    this.#notices.push(...checked.notices);
    if (this.#problems.length > 0) this.#throw();
    return {
      // Without a problem, every option has a value. The check has removed this node from its own seeds.
      conf: { ...values, dynSeeds: checked.dynSeeds } as Conf,
      notices: this.#locate(this.#notices).map((notice) => describeProblem(this.#source, notice)),
    };
  }

  #add(line: number, key: string, text: string): void {
    this.#problems.push({ line, key, text });
  }

  #throw(): never {
    throw new ConfError(this.#source, this.#locate(this.#problems));
  }

  #locate(problems: readonly ConfProblem[]): ConfProblem[] {
    return problems.map((problem) => {
      const source = this.#entries.get(problem.key)?.source;
      return source === undefined ? problem : { ...problem, line: 0, source };
    }).sort((a, b) => a.line - b.line);
  }

  /** Adds a problem that hides all others. */
  #fail(line: number, key: string, text: string): never {
    this.#add(line, key, text);
    this.#throw();
  }

  #parseYaml(text: string): unknown {
    if (text.length > LENGTH_MAX) {
      this.#fail(0, "", `expected a configuration of at most ${LENGTH_MAX} characters, got ${text.length}`);
    }
    const problem = findTextProblem(text);
    if (problem !== undefined) this.#fail(problem.line, "", problem.text);
    try {
      // The outline finds repeated keys, so that they are reported together with the other problems.
      return parseYaml(text, { schema: "failsafe", allowDuplicateKeys: true });
    } catch (error) {
      const message = messageOf(error);
      // The parser's message has ` at line 3, column 5:` and then an excerpt of the file.
      const position = / at line ([0-9]+), column [0-9]+/.exec(message);
      const reason = error instanceof RangeError
        ? "nested too deeply"
        : (position ? message.slice(0, position.index) : message.split("\n")[0]!);
      this.#fail(Number(position?.[1] ?? 0), "", `invalid YAML: ${reason}`);
    }
  }

  /** The name and the options of the file's only pool. */
  #findPool(root: unknown, outline: readonly OutlineKey[]): { name: string; entries: [string, unknown][] } {
    if (!isMapping(root)) this.#fail(root ? 1 : 0, "", `${expectedPool}, got ${describeShape(root)}`);
    const tops = outline.filter((key) => key.path.length === 1);
    const names = tops.length > 0 ? tops.map((top) => top.path[0]!) : Object.keys(root);
    const lineOf = (index: number) => tops[index]?.line ?? 0;
    const name = names[0];
    if (name === undefined) this.#fail(0, "", `${expectedPool}, got nothing`);
    if (names.some((top) => findOption(top) !== undefined)) {
      this.#fail(lineOf(0), name, `the option is outside a pool; ${expectedPool}`);
    }
    for (let index = 1; index < names.length; index++) {
      this.#add(lineOf(index), names[index]!, `expected one pool, got another after ${name}`);
    }
    const pool = Object.hasOwn(root, name) ? root[name] : undefined;
    if (!isMapping(pool)) {
      this.#fail(lineOf(0), name, `expected options, as \`key: value\`, got ${describeShape(pool)}`);
    }
    return { name, entries: Object.entries(pool) };
  }

  #readOptions(pool: string, outline: readonly OutlineKey[]): Values {
    const values: Record<string, unknown> = { poolName: pool };
    const keys = this.#findKeys(pool, outline);
    const invalid = new Set<string>();
    for (const [key, { value }] of this.#entries) {
      const outlined = keys.get(key);
      const line = outlined?.line ?? 0;
      const found = findOption(key);
      if (found === undefined) {
        const near = suggestOption(key);
        // The value isn't shown: it may be a password under a misspelled name.
        const help = near === undefined ? "`dynomite --help options` lists all options" : `did you mean ${near}?`;
        this.#add(line, key, `unknown option; ${help}`);
        continue;
      }
      const [field, option] = found;
      const written = this.#readItems(option, line, outlined, value);
      const parsed = written && this.#parseValue(option, written);
      if (written === undefined || parsed === undefined) {
        invalid.add(field);
        continue;
      }
      if (option.notice !== undefined) this.#notices.push({ line, key, text: option.notice });
      this.#written.set(field as ConfField, written);
      values[field] = option.shape === "only item" ? (parsed as unknown[])[0] : parsed;
      if (option.shape === "only item" && written.items.length > 1) values.workerServers = parsed;
    }
    this.#applyRedis(values, invalid);
    for (const [field, option] of optionRows) {
      if (field in values || invalid.has(field) || option.notice !== undefined) continue;
      if (isRequired(option)) {
        this.#add(0, option.key, `missing; expected ${option.type.expected}`);
      } else {
        const unset = option.shape === "list" ? [] : undefined;
        values[field] = option.default === undefined ? unset : option.type.parse(option.default);
      }
    }
    return values;
  }

  /** The keys of the pool with their lines. Of a repeated key the last one takes precedence, as in the YAML parser. */
  #findKeys(pool: string, outline: readonly OutlineKey[]): Map<string, OutlineKey> {
    const keys = new Map<string, OutlineKey>();
    for (const outlined of outline) {
      if (outlined.path.length !== 2 || outlined.path[0] !== pool) continue;
      const key = outlined.path[1]!;
      const earlier = keys.get(key);
      if (earlier) this.#add(outlined.line, key, `already set in line ${earlier.line}`);
      keys.set(key, outlined);
    }
    return keys;
  }

  /** The scalar or the items of the list as text, or undefined after adding a problem. */
  #readItems(
    option: Option<unknown>,
    line: number,
    outlined: OutlineKey | undefined,
    value: unknown,
  ): WrittenValue | undefined {
    const items = Array.isArray(value) ? value as unknown[] : [value];
    // The outline has more items when they are nested; then the line of the key is used.
    const lines = outlined?.items.length === items.length ? outlined.items : [];
    const nested = items.findIndex((item) => typeof item !== "string");
    const isScalar = option.shape === "scalar";
    if (value === null || value === "" || nested >= 0 || (isScalar && items.length !== 1)) {
      const got = describeShape(nested >= 0 ? items[nested] : value);
      this.#add(lines[nested] ?? line, option.key, `expected ${option.type.expected}, got ${got}`);
      return undefined;
    }
    return { line, items: items.map((item, index) => ({ text: item as string, line: lines[index] ?? line })) };
  }

  /** The value of an option, or undefined after adding a problem. */
  #parseValue(option: Option<unknown>, written: WrittenValue): unknown {
    const { type, key, shape } = option;
    if (shape === "only item" && written.items.length === 0) {
      this.#add(written.line, key, "expected one entry, got 0");
      return undefined;
    }
    const items = shape === "comma list"
      ? [{ text: written.items.map((item) => item.text).join(","), line: written.line }]
      : written.items;
    const values: unknown[] = [];
    for (const { text, line } of items) {
      if (option.zeroIsUnset && /^0+$/.test(text)) {
        if (option.default === undefined) return 0;
        this.#notices.push({
          line,
          key,
          text: `0 means unset, as in C Dynomite: the default, ${option.default}, applies`,
        });
        return type.parse(option.default);
      }
      const value = type.parse(text);
      if (value instanceof Problem) this.#add(line, key, option.secret ? `expected ${type.expected}` : value.text);
      else values.push(value);
    }
    if (values.length < items.length) return undefined;
    return shape === "list" || shape === "only item" ? values : values[0];
  }

  /** `redis` is the name of `data_store` in files of 2014. */
  #applyRedis(values: Record<string, unknown>, invalid: Set<string>): void {
    const redis = values.redis;
    delete values.redis;
    if (typeof redis !== "boolean" || invalid.has("dataStore")) return;
    const dataStore = redis ? "redis" : "memcached";
    if (values.dataStore !== undefined && values.dataStore !== dataStore) {
      const line = this.#written.get("redis" as ConfField)?.line ?? 0;
      this.#add(line, "redis", `${redis} contradicts data_store: ${values.dataStore}; remove redis`);
    }
    values.dataStore = dataStore;
  }
}

function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function describeShape(value: unknown): string {
  if (value === null || value === undefined || value === "") return "nothing";
  if (Array.isArray(value)) return "a list";
  return isMapping(value) ? "a mapping" : JSON.stringify(String(value).slice(0, 80));
}
