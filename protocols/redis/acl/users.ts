/** The users of a node. Changes by clients apply to all nodes (core/node/settings/users.ts). */
import { decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { UserDirectory } from "../../../core/contracts/users.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { KeyAccesses } from "./key_accesses.ts";
import type { AclLog } from "./log.ts";
import { problems } from "./problems.ts";
import { joinSelectors, wordsOf } from "./rule_words.ts";
import type { ScriptPermissions } from "./script_permissions.ts";
import { User, type UserContext } from "./user.ts";

export const DEFAULT = "default";
/** Windows editors write this mark at the beginning of a file. */
const BYTE_ORDER_MARK = "\xEF\xBB\xBF";

/** The users of a node: `auth.users` of a NodeView. */
export function usersOf({ auth }: { readonly auth: { readonly users: UserDirectory | undefined } }): Users {
  return auth.users as Users;
}

export class Users implements UserDirectory {
  readonly log: AclLog;
  readonly scriptPermissions: ScriptPermissions;
  readonly #context: UserContext;
  readonly #users = new Map<string, User>();
  /** The passwords of a default user that no file defines, as a rule and as hashes that take precedence. */
  #passwordRule = "nopass";
  #keptHashes: readonly string[] = [];

  constructor(table: CommandTable, scriptPermissions: ScriptPermissions) {
    this.scriptPermissions = scriptPermissions;
    this.log = scriptPermissions.log;
    this.#context = { table, keys: new KeyAccesses(), allowsChannels: false };
    this.#users.set(DEFAULT, this.#createDefault());
  }
  #createDefault(): User {
    const user = new User(DEFAULT, this.#context);
    const passwords = this.#keptHashes.length > 0 ? this.#keptHashes.map((hash) => `#${hash}`) : [this.#passwordRule];
    for (const rule of ["on", ...passwords, "~*", "&*", "+@all"]) user.apply(rule);
    return user;
  }

  get isOpen(): boolean {
    return this.default.isEnabled && this.default.needsNoPassword;
  }
  get defaultPasswords(): string {
    const { isEnabled, hashes } = this.default;
    return this.isOpen ? "" : JSON.stringify(isEnabled ? hashes.toSorted() : []);
  }
  isAdministrator(name: string, password: string): boolean {
    const user = this.find(decodeLatin1(encode(name)) || DEFAULT);
    if (user === undefined || !user.accepts(decodeLatin1(encode(password)))) return false;
    const setUser = this.#context.table.find("acl|setuser")!;
    return user.selectors.some(({ commands }) => commands.allowsRow(setUser));
  }
  setPassword(password: string | undefined, source?: "command"): void {
    const rule = password === undefined ? "nopass" : `>${decodeLatin1(encode(password))}`;
    if (source === undefined) [this.#passwordRule, this.#keptHashes] = [rule, []];
    this.default.apply("resetpass");
    this.default.apply(rule);
  }
  keepPasswords(): void {
    this.#keptHashes = [...this.default.hashes];
  }
  /** `acl-pubsub-default`: whether new users may use all channels. */
  get allowsChannels(): boolean {
    return this.#context.allowsChannels;
  }
  set allowsChannels(isAllowed: boolean) {
    this.#context.allowsChannels = isAllowed;
  }

  get all(): readonly User[] {
    return [...this.#users.values()].sort((a, b) => a.name < b.name ? -1 : 1);
  }
  get default(): User {
    return this.#users.get(DEFAULT)!;
  }
  /** `name` is in latin-1. */
  find(name: string): User | undefined {
    return this.#users.get(name);
  }
  delete(name: string): boolean {
    return this.#users.delete(name);
  }

  /**
   * Changes or creates a user. On failure, changes nothing and returns the error. `mayLearn`: the datastore may have
   * commands that aren't known yet.
   */
  set(name: string, words: readonly string[], mayLearn = false): string | undefined {
    const { rules, unclosed } = joinSelectors(words);
    if (unclosed !== undefined) return `Unmatched parenthesis in acl selector starting at '${unclosed}'.`;
    const changed = new User(name, this.#context);
    const user = this.#users.get(name);
    if (user !== undefined) changed.assign(user);
    for (const rule of rules) {
      const problem = changed.apply(rule, mayLearn);
      if (problem !== undefined) return `Error in ACL SETUSER modifier '${rule.split("\0")[0]}': ${problem}`;
    }
    this.#put(changed);
    return undefined;
  }

  /**
   * Replaces all users by those of an ACL file. Returns the errors; if there are any, nothing changes. Clients stay
   * logged in if the file has their user.
   */
  load(file: Uint8Array, mayLearn = false): string[] {
    const loaded = new Map<string, User>();
    const errors: string[] = [];
    const text = decodeLatin1(file);
    const lines = (text.startsWith(BYTE_ORDER_MARK) ? text.slice(BYTE_ORDER_MARK.length) : text).split(
      text.includes("\n") ? "\n" : "\r",
    );
    for (const [i, line] of lines.entries()) {
      const words = wordsOf(line);
      if (words.length === 0 || words[0]!.startsWith("#")) continue;
      const problem = this.#loadLine(words, loaded, mayLearn);
      if (problem !== undefined) errors.push(`line ${i + 1}: ${problem}`);
    }
    if (errors.length > 0) return errors;
    if (!loaded.has(DEFAULT)) loaded.set(DEFAULT, this.#createDefault());
    for (const name of this.#users.keys()) if (!loaded.has(name)) this.#users.delete(name);
    for (const user of loaded.values()) this.#put(user);
    return [];
  }
  /** Changes a known user in place, because the sessions of its clients refer to it. */
  #put(changed: User): void {
    const user = this.#users.get(changed.name);
    if (user === undefined) this.#users.set(changed.name, changed);
    else user.assign(changed);
  }
  #loadLine([word, name, ...words]: string[], loaded: Map<string, User>, mayLearn: boolean): string | undefined {
    if (word !== "user" || name === undefined) return "expected user and a name";
    if (loaded.has(name)) return `Duplicate user '${name}' found`;
    const { rules, unclosed } = joinSelectors(words);
    if (unclosed !== undefined) return "Unmatched parenthesis in selector definition";
    const user = new User(name, this.#context);
    loaded.set(name, user);
    for (const rule of rules) {
      const problem = user.apply(rule, mayLearn);
      // Quote only command rules in the error: other rules can contain a password.
      if (problem === problems.unknownCommand) return `Error in applying operation '${rule}': ${problem}`;
      if (problem !== undefined) return problem;
    }
    return undefined;
  }
  get lines(): readonly string[] {
    return this.all.map((user) => user.describe());
  }
  lineOf(name: string): string | undefined {
    return this.#users.get(name)?.describe();
  }
  replace(name: string, line: string | undefined): string | undefined {
    if (line === undefined) {
      if (name !== DEFAULT) this.#users.delete(name);
      return undefined;
    }
    const loaded = new Map<string, User>();
    const problem = this.#loadLine(wordsOf(line), loaded, true);
    if (problem !== undefined) return problem;
    this.#put(loaded.get(name)!);
    return undefined;
  }
  /** The content of an ACL file. */
  save(): Uint8Array {
    return encodeLatin1(this.lines.map((line) => `${line}\n`).join(""));
  }

  /** Names in the rules that are neither known commands nor categories. */
  get unknownNames(): readonly string[] {
    const { table } = this.#context;
    const rules = this.all.flatMap(({ selectors }) => selectors.flatMap(({ commands }) => commands.rules));
    return [...new Set(rules.map((rule) => rule.slice(1)).filter((name) => !table.knows(name)))];
  }
}
