/**
 * What a user may do (https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/): the commands, keys
 * and channels of one selector. A user has a root selector, and optionally more in parentheses. A request is allowed if
 * a single selector allows all of it.
 */
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Glob } from "../../../core/lib/glob.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { CommandRules } from "./command_rules.ts";
import { type KeyAccesses, READ, WRITE } from "./key_accesses.ts";
import { problems } from "./problems.ts";

/** What a selector refuses. If several selectors refuse a request, the highest value is reported. */
export const Refused = { Nothing: 0, Command: 1, Key: 2, Channel: 3 } as const;
export type Refused = typeof Refused[keyof typeof Refused];

/** Names and patterns are strings with a character for each byte (latin-1). */
interface Pattern {
  readonly text: string;
  readonly glob: Glob;
}
interface KeyPattern extends Pattern {
  /** A sum of READ and WRITE. */
  readonly access: number;
}

const prefixes = ["", "%R~", "%W~", "~"];
const SPACE = /[\0\t-\r ]/;

export class Selector {
  commands: CommandRules;
  keys: readonly KeyPattern[] = [];
  hasAllKeys = false;
  channels: readonly Pattern[] = [];
  hasAllChannels: boolean;
  /** The index of the argument that `check` last refused. */
  refusedArg = 0;
  readonly #table: CommandTable;

  constructor(table: CommandTable, hasAllChannels: boolean) {
    this.#table = table;
    this.commands = new CommandRules(table);
    this.hasAllChannels = hasAllChannels;
  }

  copy(): Selector {
    const copy = new Selector(this.#table, this.hasAllChannels);
    copy.commands = this.commands.copy();
    copy.keys = this.keys;
    copy.hasAllKeys = this.hasAllKeys;
    copy.channels = this.channels;
    return copy;
  }

  /** Applies a rule such as `+@read` or `~user:*`. Returns why that isn't possible, or undefined. */
  apply(rule: string, mayLearn: boolean): string | undefined {
    const sign = rule[0];
    switch (wordOf(rule)) {
      case "allkeys":
      case "~*":
        this.hasAllKeys = true;
        this.keys = [];
        return undefined;
      case "resetkeys":
        this.hasAllKeys = false;
        this.keys = [];
        return undefined;
      case "allchannels":
      case "&*":
        this.hasAllChannels = true;
        this.channels = [];
        return undefined;
      case "resetchannels":
        this.hasAllChannels = false;
        this.channels = [];
        return undefined;
      case "allcommands":
        return this.commands.apply("+@all", mayLearn);
      case "nocommands":
        return this.commands.apply("-@all", mayLearn);
    }
    if (sign === "+" || sign === "-") return this.commands.apply(rule, mayLearn);
    if (sign === "~" || sign === "%") return this.#addKeys(rule);
    if (sign === "&") return this.#addChannels(rule.slice(1));
    return problems.syntax;
  }
  /** `~k*`, or `%R~k*`, `%W~k*` and `%RW~k*` for keys that can only be read, or only be written. `%R` is `%R~`. */
  #addKeys(rule: string): string | undefined {
    if (this.hasAllKeys) return problems.afterAllKeys;
    const [, letters, text] = /^(?:%(r|w|rw|wr)(?:~|$)|~)([^]*)$/i.exec(rule) ?? [];
    if (text === undefined || SPACE.test(text)) return problems.syntax;
    const access = (/r/i.test(letters ?? "r") ? READ : 0) | (/w/i.test(letters ?? "w") ? WRITE : 0);
    const known = this.keys.find((pattern) => pattern.text === text);
    if (known === undefined) this.keys = [...this.keys, patternOf(text, access)];
    else this.keys = this.keys.map((one) => one === known ? patternOf(text, access | known.access) : one);
    return undefined;
  }
  #addChannels(text: string): string | undefined {
    if (this.hasAllChannels) return problems.afterAllChannels;
    if (SPACE.test(text)) return problems.syntax;
    if (!this.channels.some((pattern) => pattern.text === text)) {
      this.channels = [...this.channels, { text, glob: new Glob(encodeLatin1(text)) }];
    }
    return undefined;
  }

  get isUnrestricted(): boolean {
    return this.commands.allowsAll && this.hasAllKeys && this.hasAllChannels;
  }

  /** Returns which part of the request is refused, if any. `keys` is filled on first use. */
  check(request: Request, keys: KeyAccesses): Refused {
    if (!this.commands.allows(request)) return Refused.Command;
    if (!this.hasAllKeys) {
      if (!keys.areFound) keys.find(request);
      if (keys.isIncomplete) return Refused.Command;
      for (let i = 0; i < keys.count; i++) {
        // `redis.acl_check_cmd` can ask about a command without its arguments.
        if (keys.args[i]! >= request.argCount || this.#allowsKey(request, keys.args[i]!, keys.needs[i]!)) continue;
        this.refusedArg = keys.args[i]!;
        return Refused.Key;
      }
    }
    return this.hasAllChannels ? Refused.Nothing : this.#checkChannels(request);
  }
  #allowsKey(request: Request, arg: number, needs: number): boolean {
    const { bytes } = request;
    const start = request.argStart(arg);
    const end = request.argEnd(arg);
    for (const pattern of this.keys) {
      if ((pattern.access & needs) === needs && matches(pattern, bytes, start, end)) return true;
    }
    return false;
  }
  #checkChannels(request: Request): Refused {
    const { name, publishesTo, subscribes } = request.command as RedisCommand;
    if (publishesTo === undefined && (!subscribes || name === "client|tracking")) return Refused.Nothing;
    const last = publishesTo === undefined ? request.argCount - 1 : 1;
    for (let arg = 1; arg <= last && arg < request.argCount; arg++) {
      if (this.allowsChannel(request.arg(arg), name === "psubscribe")) continue;
      this.refusedArg = arg;
      return Refused.Channel;
    }
    return Refused.Nothing;
  }
  /** A client's pattern must equal a rule literally, because it could otherwise match more than the rule allows. */
  allowsChannel(name: Uint8Array, isPattern: boolean): boolean {
    if (this.hasAllChannels) return true;
    const text = isPattern ? decodeLatin1(name) : undefined;
    return this.channels.some((pattern) => isPattern ? pattern.text === text : matches(pattern, name));
  }

  /** True if every key may be read, as SORT requires for a BY or GET pattern. */
  get readsAllKeys(): boolean {
    return this.hasAllKeys || this.keys.some(({ access, text }) => text === "*" && (access & READ) !== 0);
  }

  /** The rules that make an equal selector out of one that allows nothing. */
  get rules(): readonly string[] {
    return [
      // Unlike `~*`, the pattern `%RW~*` can be followed by others.
      ...this.hasAllKeys ? ["~*"] : this.keys.map(({ access, text }) => prefixes[access]!.replace(/^~/, "%RW~") + text),
      ...this.hasAllChannels ? ["&*"] : this.channels.map(({ text }) => `&${text}`),
      ...this.commands.rules,
    ];
  }
  get keyText(): string {
    return this.hasAllKeys ? "~*" : this.keys.map(({ access, text }) => prefixes[access] + text).join(" ");
  }
  get channelText(): string {
    return this.hasAllChannels ? "&*" : this.channels.map(({ text }) => `&${text}`).join(" ");
  }
  /** Returns the rules as ACL LIST shows them. */
  describe(): string {
    const channels = this.hasAllChannels ? "&*" : `resetchannels ${this.channelText}`.trimEnd();
    return [this.keyText, channels, ...this.commands.rules].filter((part) => part !== "").join(" ");
  }
}

/** A rule that is a keyword, in lower case. Redis reads it up to a zero byte. */
export function wordOf(rule: string): string {
  const zero = rule.indexOf("\0");
  return (zero < 0 ? rule : rule.slice(0, zero)).toLowerCase();
}

function patternOf(text: string, access: number): KeyPattern {
  return { text, glob: new Glob(encodeLatin1(text)), access };
}

/** In ACL rules, unlike in KEYS, `*` doesn't match an empty name. */
function matches({ text, glob }: Pattern, bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  return start === end ? text === "" : glob.matches(bytes, start, end);
}
