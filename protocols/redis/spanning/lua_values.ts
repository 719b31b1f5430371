/**
 * Finds what the variables of a Lua script can hold. It ignores scopes and the order of statements: a name can hold
 * whatever is assigned to that name anywhere. So it finds all real values, and perhaps more.
 */
import luaparse, { type Node } from "luaparse";

/** The libraries `redis` and `server`, their `call` and `pcall`, the table KEYS, one of its elements, or anything. */
export type Special = "library" | "call" | "keys" | "key" | "any";
/** A node is a literal or a function. */
export type Value = Special | Node;

export interface LuaCall {
  readonly callee: Node;
  readonly args: readonly Node[];
  /** The offset behind it. */
  readonly end: number;
  /** Nothing uses its result. */
  readonly isStatement: boolean;
}

/** Other ways to the globals, and to code that isn't in the text. */
const HIDING = new Set(["_G", "getfenv", "setfenv", "load", "loadstring"]);
/** They only read the table that they get. */
const READERS = new Set(["ipairs", "pairs", "unpack", "type", "table.getn", "table.concat", "cjson.encode"]);
/** They have a value before the script assigns one, as in `local pcall = pcall`. */
const GLOBALS = new Set([
  "ARGV",
  "assert",
  "bit",
  "cjson",
  "cmsgpack",
  "coroutine",
  "error",
  "ipairs",
  "math",
  "next",
  "pairs",
  "pcall",
  "rawget",
  "rawset",
  "select",
  "setmetatable",
  "string",
  "struct",
  "table",
  "unpack",
  "xpcall",
]);
const SINGLE_VALUED = new Set(["tostring", "tonumber", "string.format", "cjson.encode", "cmsgpack.pack"]);

export class LuaValues {
  readonly calls: LuaCall[] = [];
  /** It may reach `redis.call` in a way that `calls` doesn't show. */
  readonly hidesCalls: boolean;
  /** It may change the table KEYS. */
  readonly changesKeys: boolean;
  readonly #held = new Map<string, Set<Value>>();
  /** Each adds values to names. They are repeated until none is new. */
  readonly #flows: (() => void)[] = [];
  /** Expressions whose values go where this class doesn't follow them. */
  readonly #lost = new Set<Node>();
  #count = 0;
  #isHiding = false;
  #replacesReader = false;

  /** Throws if the code, which is in latin-1, is invalid. */
  constructor(code: string) {
    for (const [name, value] of [["redis", "library"], ["server", "library"], ["KEYS", "keys"]] as const) {
      this.#add(name, [value]);
    }
    this.#visit(luaparse.parse(code, { comments: false, ranges: true, encodingMode: "pseudo-latin1" }));
    const lost = () => [...this.#lost].flatMap((node) => this.of(node));
    for (let before = -1; before !== this.#count + this.#lost.size;) {
      before = this.#count + this.#lost.size;
      for (const flow of this.#flows) flow();
      for (const value of lost()) this.#pass(value, () => ["any"]);
    }
    const values = new Set(lost());
    this.hidesCalls = this.#isHiding || values.has("library") || values.has("call");
    this.changesKeys = this.#replacesReader || values.has("keys");
  }

  /** The possible values of an expression, except for nil. */
  of(node: Node): Value[] {
    switch (node.type) {
      case "Identifier":
        return [...this.#held.get(node.name) ?? ["any"]];
      case "NilLiteral":
        return [];
      case "StringLiteral":
      case "NumericLiteral":
      case "FunctionDeclaration":
        return [node];
      case "LogicalExpression":
        return [...node.operator === "or" ? this.of(node.left) : [], ...this.of(node.right)];
      case "MemberExpression":
        return this.of(node.base).map((base) =>
          base === "library" && /^p?call$/.test(node.identifier.name) ? "call" : "any"
        );
      case "IndexExpression":
        return this.#elementsOf(node.base);
      default:
        return isCallOf(node, "unpack") ? this.#elementsOf(node.arguments[0]!) : ["any"];
    }
  }
  #elementsOf(table: Node): Value[] {
    return this.of(table).flatMap((base) => base === "keys" ? "key" : base === "library" ? ["call", "any"] : "any");
  }
  /** The values at an index of a list of expressions. */
  #at(list: readonly Node[], index: number): Value[] {
    const node = list[index] ?? list.slice(-1).find(isMultiple);
    return node === undefined ? [] : this.of(node);
  }

  #add(name: string, values: readonly Value[]): void {
    const held = this.#held.get(name) ?? new Set();
    this.#held.set(name, held);
    this.#count -= held.size;
    for (const value of values) held.add(value);
    this.#count += held.size;
  }
  #assign({ name }: Node, values: () => readonly Value[]): void {
    // The meaning of these names is assumed.
    this.#replacesReader ||= READERS.has(name) && name !== "type";
    this.#add(name, GLOBALS.has(name) ? ["any"] : []);
    this.#flows.push(() => this.#add(name, values()));
  }
  /** Gives the parameters of a function their values. */
  #pass(callee: Value, valuesAt: (index: number) => readonly Value[]): void {
    if (isFunction(callee)) callee.parameters.forEach(({ name }, i) => this.#add(name, valuesAt(i)));
  }

  /** `isFollowed`: the caller looks after the value of the node. */
  #visit(node: Node, isFollowed = false): void {
    if (!isFollowed) this.#lost.add(node);
    const follow = (...nodes: readonly Node[]) => nodes.forEach((inner) => this.#visit(inner, true));
    switch (node.type) {
      case "Identifier":
        return void (this.#isHiding ||= HIDING.has(node.name));
      case "MemberExpression":
        return this.#visit(node.base, node.indexer === ".");
      case "IndexExpression":
        return follow(node.base, node.index);
      case "UnaryExpression":
        return follow(node.argument);
      case "BinaryExpression":
      case "LogicalExpression":
        return follow(node.left, node.right);
      case "TableKeyString":
        return this.#visit(node.value as Node);
      case "CallStatement":
        return this.#visitCall(node.expression, true);
      case "CallExpression":
      case "StringCallExpression":
      case "TableCallExpression":
        return this.#visitCall(node);
      case "LocalStatement":
      case "AssignmentStatement":
        node.init.forEach((value, i) => this.#visit(value, node.variables[i]?.type === "Identifier"));
        return node.variables.forEach((target, i) => this.#visitTarget(target, () => this.#at(node.init, i)));
      case "FunctionDeclaration":
        if (node.identifier?.type === "Identifier") this.#lost.delete(node);
        if (node.identifier) this.#visitTarget(node.identifier, () => [node]);
        for (const parameter of node.parameters) this.#assign(parameter, () => []);
        return node.body.forEach((statement) => this.#visit(statement));
      case "ForNumericStatement":
        this.#assign(node.variable, () => ["any"]);
        break;
      case "ForGenericStatement": {
        const table = node.iterators.slice(0, 1).find((first) => isCallOf(first, "ipairs", "pairs"))?.arguments[0];
        node.variables.forEach((name, i) =>
          this.#assign(name, () => i === 1 && table ? this.#elementsOf(table) : ["any"])
        );
      }
    }
    this.#visitChildren(node);
  }
  #visitChildren(node: Node): void {
    for (const child of Object.values(node).flat()) if (child?.type !== undefined) this.#visit(child);
  }
  #visitTarget(target: Node, values: () => readonly Value[]): void {
    if (target.type === "Identifier") this.#assign(target, values);
    else this.#visitChildren(target);
  }
  #visitCall(node: Node, isStatement = false): void {
    const { base: callee } = node;
    // `f "text"` and `f {}` have one argument.
    const args = [node.argument ?? node.arguments].flat();
    const name = nameOf(callee);
    this.calls.push({ callee, args, end: node.range[1], isStatement });
    this.#visit(callee, true);
    if (/^(redis|server)\.register_function$/.test(name)) return this.#visitRegistered(args);
    for (const arg of args) this.#visit(arg, true);
    if (READERS.has(name)) return;
    this.#flows.push(() => {
      for (const value of this.of(callee)) {
        this.#pass(value, (index) => this.#at(args, index));
        const named = isFunction(value) ? value.parameters.filter(({ type }) => type === "Identifier").length : 0;
        for (const arg of args.slice(named)) this.#lost.add(arg);
      }
    });
  }
  /** A function of a library gets the keys as its first argument. */
  #visitRegistered(args: readonly Node[]): void {
    const values = args.flatMap((arg) =>
      arg.type === "TableConstructorExpression" ? arg.fields.map(({ value }) => value as Node) : arg
    );
    for (const node of values) {
      this.#visit(node, true);
      this.#flows.push(() =>
        this.of(node).forEach((value) => this.#pass(value, (index) => [index === 0 ? "keys" : "any"]))
      );
    }
  }
}

/** True for an expression that gives any number of values at the end of a list. */
export function isMultiple(node: Node): boolean {
  if (!node.type.endsWith("CallExpression")) return node.type === "VarargLiteral";
  const name = nameOf(node.base);
  return !SINGLE_VALUED.has(name) && !name.startsWith("math.");
}
function isFunction(value: Value): value is Node {
  return typeof value !== "string" && value.type === "FunctionDeclaration";
}
function isCallOf(node: Node, ...names: readonly string[]): boolean {
  return node.type === "CallExpression" && node.arguments.length > 0 && names.includes(nameOf(node.base));
}
/** `unpack`, `table.concat`; empty for other expressions. */
function nameOf(node: Node): string {
  if (node.type === "MemberExpression") return `${nameOf(node.base)}.${node.identifier.name}`;
  return node.type === "Identifier" ? node.name : "";
}
