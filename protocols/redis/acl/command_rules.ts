/**
 * The commands that a selector allows: its command rules, such as `+@read` and `-config|set`, in order, and the
 * resulting set of commands. A rule about a category also applies to commands that the datastore reports later.
 */
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { problems } from "./problems.ts";

const ALL = "@all";

export class CommandRules {
  /** `+@all` or `-@all`, followed by the other rules. As in Redis, they stay even if they change nothing. */
  rules: readonly string[] = [`-${ALL}`];
  allowsAll = false;
  readonly #table: CommandTable;
  /** 1 for each row that is allowed, by its id. */
  #allowed = new Uint8Array(0);
  /** The allowed first arguments by command name, from rules such as `+select|0`. */
  #firstArgs = new Map<string, string[]>();
  /** The generation of the command table for which `#allowed` and `#firstArgs` were computed. */
  #generation = -1;

  constructor(table: CommandTable) {
    this.#table = table;
  }

  copy(): CommandRules {
    const copy = new CommandRules(this.#table);
    copy.#set(this.rules);
    return copy;
  }

  /**
   * Applies `+name`, `-name`, `+@category`, `-@category` or `+name|argument`. Returns why that isn't possible, or
   * undefined. `mayLearn`: the datastore may have commands that aren't known yet.
   */
  apply(rule: string, mayLearn: boolean): string | undefined {
    const sign = rule[0]!;
    const name = rule.slice(1);
    const lower = name.toLowerCase();
    if (lower === ALL) {
      this.#set([sign + ALL]);
      return undefined;
    }
    if (lower.startsWith("@")) {
      if (!mayLearn && !this.#table.categories.has(lower.slice(1))) return problems.unknownCommand;
      return this.#add(sign, lower);
    }
    const bar = name.lastIndexOf("|");
    const parent = bar < 0 || sign === "-" ? undefined : this.#table.find(lower.slice(0, bar));
    if (parent?.name.includes("|")) return problems.argumentOfSubcommand;
    if (parent !== undefined && bar === name.length - 1) return problems.syntax;
    if (parent !== undefined && parent.subcommands === undefined) {
      return this.#add(sign, parent.name + name.slice(bar));
    }
    if (!mayLearn && this.#table.find(lower) === undefined) return problems.unknownCommand;
    return this.#add(sign, lower);
  }
  #add(sign: string, name: string): undefined {
    const isReplaced = (other: string) => other === name || other.startsWith(`${name}|`);
    this.#set([...this.rules.filter((rule) => !isReplaced(rule.slice(1))), sign + name]);
  }
  #set(rules: readonly string[]): void {
    this.rules = rules;
    this.allowsAll = rules.every((rule) => rule[0] === "+");
    this.#generation = -1;
  }

  /** Returns whether the request's command is allowed. */
  allows(request: Request): boolean {
    if (this.#generation !== this.#table.generation) this.#evaluate();
    const { id, name } = request.command;
    if (this.#allowed[id] === 1) return true;
    if (this.#firstArgs.size === 0 || request.argCount < 2) return false;
    return this.#firstArgs.get(name)?.some((arg) => request.isWord(1, arg)) === true;
  }

  /** True if the rules allow a command without arguments. */
  allowsRow({ id }: RedisCommand): boolean {
    if (this.#generation !== this.#table.generation) this.#evaluate();
    return this.#allowed[id] === 1;
  }
  /** `select|0`: commands that are allowed only with a certain first argument. */
  get firstArguments(): readonly string[] {
    if (this.#generation !== this.#table.generation) this.#evaluate();
    return [...this.#firstArgs].flatMap(([name, args]) => args.map((arg) => `${name}|${arg}`));
  }

  #evaluate(): void {
    const { rows, byName, generation } = this.#table;
    const allowed = this.#allowed = new Uint8Array(rows.length);
    const firstArgs = this.#firstArgs = new Map<string, string[]>();
    const all = [...byName.values()];
    const setOne = (row: RedisCommand, value: number) => {
      allowed[row.id] = value;
      if (row.whenBlocking !== undefined) allowed[row.whenBlocking.id] = value;
    };
    const set = (row: RedisCommand, value: number) => {
      setOne(row, value);
      firstArgs.delete(row.name);
      if (row.subcommands === undefined) return;
      for (const other of all) if (other.name.startsWith(`${row.name}|`)) setOne(other, value);
    };
    for (const rule of this.rules) {
      const value = rule[0] === "+" ? 1 : 0;
      const name = rule.slice(1);
      const row = byName.get(name);
      if (name === ALL) { for (const other of all) setOne(other, value); }
      else if (name.startsWith("@")) {
        for (const other of all) if (isIn(other, name.slice(1), value === 0)) set(other, value);
      } else if (row !== undefined) set(row, value);
      else if (value === 1 && name.includes("|")) {
        const bar = name.indexOf("|");
        const command = name.slice(0, bar);
        firstArgs.set(command, [...firstArgs.get(command) ?? [], name.slice(bar + 1).toLowerCase()]);
      }
    }
    // AUTH, HELLO and others that need no login.
    for (const row of all) if (row.metadata.flags.includes("no_auth")) setOne(row, 1);
    this.#generation = generation;
  }
}

/**
 * A command whose categories no server has reported could be in any, so it matches every rule that denies a category.
 */
function isIn({ metadata: { categories } }: RedisCommand, category: string, isForbidden: boolean): boolean {
  return categories.length === 0 ? isForbidden : categories.includes(category);
}
