/**
 * The syntax tree of a script, and what its variables stand for. Except in `isHidden`, scopes are ignored: a name has a
 * role only if all of its definitions give it that role.
 */
import luaparse, { type Node } from "luaparse";

const HIDING = ["_G", "getfenv", "setfenv", "load", "loadstring"];

export function textOf(node: Node): string | undefined {
  return /^(String|Numeric)Literal$/.test(node.type) ? String(node.value) : undefined;
}

export class SyntaxTree {
  readonly nodes: Node[] = [];
  readonly #parents = new Map<Node, Node>();
  /** The identifiers that define or assign a variable, and those that read one, by name. */
  readonly #definitions: ReadonlyMap<string, Node[]>;
  readonly #uses: ReadonlyMap<string, Node[]>;
  /** The answers of `#isKeys`, by name. A generated script can have thousands of calls. */
  readonly #keyTables = new Map<string, boolean>();

  /** Throws if the code, which is in latin-1, is invalid. */
  constructor(code: string) {
    // Lua allows a semicolon after `break`, but the parser doesn't.
    const source = code.replace(/(\bbreak\s*);/g, "$1 ");
    this.nodes.push(
      luaparse.parse(source, { comments: false, ranges: true, scope: true, encodingMode: "pseudo-latin1" }),
    );
    const add = (child: Node | null, parent: Node) => {
      if (child?.type === undefined) return;
      this.#parents.set(child, parent);
      this.nodes.push(child);
    };
    for (const node of this.nodes) {
      for (const field in node) {
        const value = node[field as "base" | "body"];
        if (!Array.isArray(value)) add(value as Node, node);
        else if (field !== "globals") { for (const child of value) add(child, node); }
      }
    }
    const variables = this.nodes.filter((node) => {
      if (node.type !== "Identifier") return false;
      const { type, identifier, key } = this.parentOf(node);
      return !(type === "MemberExpression" && identifier === node) && !(type === "TableKeyString" && key === node);
    });
    this.#definitions = Map.groupBy(variables.filter((node) => this.#isTarget(node)), ({ name }) => name);
    this.#uses = Map.groupBy(variables.filter((node) => !this.#isTarget(node)), ({ name }) => name);
  }

  parentOf(node: Node): Node {
    return this.#parents.get(node) ?? node;
  }
  usesOf(name: string): readonly Node[] {
    return this.#uses.get(name) ?? [];
  }
  #isTarget(node: Node): boolean {
    const { variables, parameters, variable, identifier } = this.parentOf(node);
    return (variables ?? parameters)?.includes(node) || variable === node || identifier === node;
  }
  #isAlways(name: string, test: (definition: Node, parent: Node) => boolean): boolean {
    return this.#definitions.get(name)?.every((node) => test(node, this.parentOf(node))) ?? false;
  }
  isCallOf({ type, base }: Node, ...globals: string[]): boolean {
    return type === "CallExpression" && globals.includes(base.name) && !this.#definitions.has(base.name);
  }

  /** True if a statement replaces the value of a variable with this name. */
  isAssigned(name: string): boolean {
    return this.#definitions.get(name)?.some((node) => {
      const { type, identifier, isLocal } = this.parentOf(node);
      return type === "AssignmentStatement" || (identifier === node && !isLocal);
    }) ?? false;
  }
  /** True if the script calls this global function with the library `redis`. */
  passesLibraryTo(name: string): boolean {
    return this.#libraries.some((node) => this.isCallOf(this.parentOf(node), name));
  }
  get #libraries(): Node[] {
    return [...this.usesOf("redis"), ...this.usesOf("server")];
  }
  /** True if the script may load code, or get past a local variable that replaces the library `redis`. */
  get isHidden(): boolean {
    // The parser takes the variables of a loop for local ones in its head, too.
    const isOfLoop = (name: string) =>
      this.#definitions.get(name)?.some((node) => /^For/.test(this.parentOf(node).type));
    return HIDING.some((name) => this.usesOf(name).some(({ isLocal }) => !isLocal || isOfLoop(name))) ||
      this.passesLibraryTo("getmetatable") || this.#definitions.get("redis")?.some(({ isLocal }) => !isLocal) === true;
  }

  /** The calls of `redis.call` and `redis.pcall`; undefined if the script also passes them around. */
  findRedisCalls(): Node[] | undefined {
    const members = this.#libraries.map((node) => this.parentOf(node));
    if (members.some(({ indexer }) => indexer !== ".")) return undefined;
    const callees = members.filter(({ identifier }) => /^p?call$/.test(identifier.name)).flatMap((member) => {
      const { type, variables, init } = this.parentOf(member);
      return type === "LocalStatement" ? this.usesOf(variables[init.indexOf(member)]?.name ?? "") : [member];
    });
    const calls = callees.map((node) => this.parentOf(node));
    return calls.every(({ type, base }, i) => type === "CallExpression" && base === callees[i]) ? calls : undefined;
  }

  /** True for `KEYS[i]`, `unpack(KEYS)`, and variables that hold nothing else. */
  isKey(node: Node): boolean {
    const isElement = (value: Node | undefined) => value?.type === "IndexExpression" && this.#isKeys(value.base);
    const isOver = (call: Node, ...names: string[]) => this.isCallOf(call, ...names) && this.#isKeys(call.arguments[0]);
    if (node.type !== "Identifier") return isElement(node) || isOver(node, "unpack");
    return this.#isAlways(
      node.name,
      (name, { type, variables, init, iterators }) =>
        type === "ForGenericStatement"
          ? variables[1] === name && iterators.length === 1 && isOver(iterators[0]!, "ipairs", "pairs")
          : isElement(init?.[variables.indexOf(name)]),
    );
  }
  /** True for KEYS, or the first parameter of registered functions, if the script only reads that table. */
  #isKeys(node: Node | undefined): boolean {
    if (node?.type !== "Identifier" || node.name === "ARGV") return false;
    if (!this.#keyTables.has(node.name)) this.#keyTables.set(node.name, this.#holdsKeys(node));
    return this.#keyTables.get(node.name)!;
  }
  #holdsKeys(node: Node): boolean {
    const isGiven = (node.name === "KEYS" && !this.#definitions.has("KEYS")) ||
      this.#isAlways(node.name, (name, parent) => parent.parameters?.[0] === name && this.#isOnlyRegistered(parent));
    return isGiven && this.usesOf(node.name).every((use) => {
      const parent = this.parentOf(use);
      if (parent.type === "IndexExpression") return parent.base === use && !this.#isTarget(parent);
      const isLoop = this.isCallOf(parent, "ipairs", "pairs") && this.parentOf(parent).iterators?.[0] === parent;
      return isLoop || parent.operator === "#" || this.isCallOf(parent, "unpack");
    });
  }
  #isOnlyRegistered(callback: Node): boolean {
    if (callback.identifier !== null && !callback.isLocal) return false;
    return (callback.isLocal ? this.usesOf(callback.identifier.name) : [callback]).every((use) => {
      const parent = this.parentOf(use);
      const { base } = parent.type === "TableKeyString" ? this.parentOf(this.parentOf(parent)) : parent;
      return base?.identifier?.name === "register_function" && /^(redis|server)$/.test(base.base.name);
    });
  }
}
