/** A user: its passwords, and what it may do. */
import { createHash } from "node:crypto";
import { decode, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { isPassword } from "../../../core/lib/password.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { SNAPSHOT } from "../commands/rows.ts";
import { InlineArguments } from "../wire/inline.ts";
import type { KeyAccesses } from "./key_accesses.ts";
import { problems } from "./problems.ts";
import { Refused, Selector, wordOf } from "./selector.ts";

/** What a request isn't allowed to use. */
export interface Denial {
  /** `pattern`: SORT reads other keys by BY or GET. Redis notices it when it runs the command. */
  readonly reason: "command" | "key" | "channel" | "pattern";
  /** The name of the denied command, key, channel or SORT option, in latin-1. */
  readonly object: string;
}

/** What users of one node have in common. */
export interface UserContext {
  readonly table: CommandTable;
  readonly keys: KeyAccesses;
  /** New users, and those after `reset`, may use all channels (`acl-pubsub-default`). */
  allowsChannels: boolean;
}

const HASH = /^[0-9a-f]{64}$/;

function hashOf(password: string): string {
  return createHash("sha256").update(encodeLatin1(password)).digest("hex");
}

const readAllKeys: readonly string[] = [SNAPSHOT, "sync", "psync"];

/** All strings have a character for each byte (latin-1). */
export class User {
  readonly name: string;
  isEnabled = false;
  needsNoPassword = false;
  hashes: readonly string[] = [];
  /** The root selector, then the selectors in parentheses. Every change replaces the array. */
  selectors: readonly Selector[];
  /** True if the user has all permissions, so that its requests aren't checked. */
  isUnrestricted = false;
  /** Redis' flag `sanitize-payload` or `skip-sanitize-payload`, which makes no difference here. */
  #sanitizing: string | undefined;
  readonly #context: UserContext;

  constructor(name: string, context: UserContext) {
    this.name = name;
    this.#context = context;
    this.selectors = [new Selector(context.table, context.allowsChannels)];
  }

  /** The name decoded as UTF-8, for display. */
  get label(): string {
    return decode(encodeLatin1(this.name));
  }
  get root(): Selector {
    return this.selectors[0]!;
  }

  /** Copies everything except the name from another user. */
  assign(other: User): void {
    this.isEnabled = other.isEnabled;
    this.needsNoPassword = other.needsNoPassword;
    this.hashes = other.hashes;
    this.selectors = other.selectors.map((selector) => selector.copy());
    this.isUnrestricted = other.isUnrestricted;
    this.#sanitizing = other.#sanitizing;
  }

  /** Applies a rule such as `on`, `>password` or `+get`. Returns why that isn't possible, or undefined. */
  apply(rule: string, mayLearn = false): string | undefined {
    const problem = this.#apply(rule, mayLearn);
    this.isUnrestricted = this.selectors.some((selector) => selector.isUnrestricted);
    return problem;
  }
  #apply(rule: string, mayLearn: boolean): string | undefined {
    const word = wordOf(rule);
    switch (word) {
      case "":
        return undefined;
      case "on":
      case "off":
        this.isEnabled = word === "on";
        return undefined;
      case "nopass":
      case "resetpass":
        this.hashes = [];
        this.needsNoPassword = word === "nopass";
        return undefined;
      case "sanitize-payload":
      case "skip-sanitize-payload":
        this.#sanitizing = word;
        return undefined;
      case "clearselectors":
        this.selectors = [this.root];
        return undefined;
      case "reset":
        this.assign(new User(this.name, this.#context));
        this.#sanitizing = "sanitize-payload";
        return undefined;
    }
    if (/^[>#<!]/.test(rule)) return this.#changePassword(rule[0]!, rule.slice(1));
    if (rule.startsWith("(") && rule.endsWith(")")) return this.#addSelector(rule.slice(1, -1), mayLearn);
    return this.root.apply(rule, mayLearn);
  }
  #changePassword(sign: string, text: string): string | undefined {
    const isHash = sign === "#" || sign === "!";
    if (isHash && !HASH.test(text)) return problems.hash;
    const hash = isHash ? text : hashOf(text);
    const others = this.hashes.filter((other) => other !== hash);
    const isKnown = others.length < this.hashes.length;
    if (sign === "<" || sign === "!") {
      if (!isKnown) return problems.missingPassword;
      this.hashes = others;
      return undefined;
    }
    if (!isKnown) this.hashes = [...this.hashes, hash];
    this.needsNoPassword = false;
    return undefined;
  }
  #addSelector(text: string, mayLearn: boolean): string | undefined {
    const selector = new Selector(this.#context.table, this.#context.allowsChannels);
    const words = new InlineArguments();
    const bytes = encodeLatin1(text);
    if (!words.split(bytes, 0, bytes.length)) return problems.syntax;
    for (let i = 0; i < words.count; i++) {
      const problem = selector.apply(decodeLatin1(words.text.bytes, words.startOf(i), words.startOf(i + 1)), mayLearn);
      if (problem !== undefined) return problem;
    }
    this.selectors = [...this.selectors, selector];
    return undefined;
  }

  accepts(password: string): boolean {
    if (!this.isEnabled) return false;
    const given = hashOf(password);
    return this.needsNoPassword || this.hashes.filter((hash) => isPassword(hash, given)).length > 0;
  }

  /** Returns what the user may not do, or undefined. */
  check(request: Request): Denial | undefined {
    if (this.isUnrestricted) return undefined;
    const { keys } = this.#context;
    keys.areFound = false;
    let refused: Refused = Refused.Command;
    let arg = 0;
    let lacksKeys = false;
    for (const selector of this.selectors) {
      if (readAllKeys.includes(request.command.name) && !selector.readsAllKeys) continue;
      const found = selector.check(request, keys);
      if (found === Refused.Nothing) {
        if (!keys.areFound || keys.pattern === undefined || selector.readsAllKeys) return undefined;
        lacksKeys = true;
      } else if (found > refused || (found === refused && selector.refusedArg > arg)) {
        refused = found;
        arg = found === Refused.Command ? 0 : selector.refusedArg;
      }
    }
    if (lacksKeys) return { reason: "pattern", object: keys.pattern! };
    if (refused === Refused.Command) return { reason: "command", object: request.command.name };
    return { reason: refused === Refused.Key ? "key" : "channel", object: decodeLatin1(request.arg(arg)) };
  }
  /** True if the user may subscribe to the channel or pattern. */
  maySubscribe(name: Uint8Array, isPattern: boolean): boolean {
    return this.selectors.some((selector) => selector.allowsChannel(name, isPattern));
  }

  /** With `namesDefault`, the flags include `sanitize-payload` even if no rule has set it. */
  flags(namesDefault: boolean): readonly string[] {
    const sanitizing = this.#sanitizing ?? (namesDefault ? "sanitize-payload" : undefined);
    return [
      this.isEnabled ? "on" : "off",
      ...(this.needsNoPassword ? ["nopass"] : []),
      ...(sanitizing === undefined ? [] : [sanitizing]),
    ];
  }
  /** A line of ACL LIST, and of an ACL file. */
  describe(namesDefault = false): string {
    const [root, ...others] = this.selectors;
    const hashes = this.hashes.map((hash) => `#${hash}`);
    const selectors = others.map((other) => `(${other.describe().split(" ").map(quoted).join(" ")})`);
    return ["user", this.name, ...this.flags(namesDefault), ...hashes, root!.describe(), ...selectors].join(" ");
  }
}

/** Quotes a word of a parenthesized selector if it contains quotes or would close the selector. */
function quoted(word: string): string {
  return /["']|\)$/.test(word) ? `"${word.replace(/["\\]/g, "\\$&")}"` : word;
}
