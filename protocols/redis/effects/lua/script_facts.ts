/**
 * What the text of a script or a library shows, from one parse. Where it shows too little, the safe answer is given.
 */
import type { Node } from "luaparse";
import { ByteWriter, decodeLatin1 } from "../../../../core/lib/bytes.ts";
import { Access, Request, Routing } from "../../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../../commands/command_table.ts";
import { keyArgsOf } from "../../commands/parsed_commands.ts";
import { writeRequest } from "../../wire/build_request.ts";
import { GUARD_START } from "../../wire/try_codec.ts";
import { SyntaxTree, textOf } from "./syntax_tree.ts";

export interface ScriptFacts {
  /**
   * The keys that the script can use. With `declared`, it needs no try (spanning/tries.ts). With `hidden`, it may get
   * around code that wraps it to check or record its commands, or its text is invalid.
   */
  readonly keys: "declared" | "any" | "hidden";
  /** The commands that calls name in their first argument. */
  readonly commands: readonly RedisCommand[];
  /** True if the script can call no other command. */
  readonly namesAll: boolean;
  /** True if the script has no loops, and calls only plain commands on its declared keys. */
  readonly isSimple: boolean;
  readonly hasLoops: boolean;
  /** False if the script calls only reads. */
  readonly writes: boolean;
  /** True if the script may change keys in other databases. */
  readonly selects: boolean;
  /** The highest database that `commands` name; Infinity if the script computes one. */
  readonly lastDatabase: number;
  /** True if a string in the script mentions PUBLISH or SPUBLISH. */
  readonly publishes: boolean;
  /** False if the text shows that nothing uses the reply to PUBLISH or SPUBLISH. */
  readonly countsReceivers: boolean;
  /** True if the script may choose RESP3. */
  readonly setsProtocol: boolean;
  /** True if the script iterates over the library `redis`, so that a substitute needs all of its fields. */
  readonly listsLibrary: boolean;
  /** True for the guard around the scripts of a try. */
  readonly isGuard: boolean;
  /** The additional commands that a server must run to find the effects of `commands`. */
  readonly queries: readonly string[];
  /** The line of the first `return redis.call(...)`, because Lua loses the line number of a tail call. */
  readonly lineOfCall: number;
  /** The flags of a library's functions, by their names in lower case; undefined where the code computes them. */
  readonly functions: ReadonlyMap<string, readonly string[] | undefined>;
  /** True if a library only registers functions, and defines functions and constants that it never replaces. */
  readonly isStateless: boolean;
}

export const UNKNOWN_FACTS: ScriptFacts = {
  keys: "hidden",
  commands: [],
  namesAll: false,
  isSimple: false,
  hasLoops: true,
  writes: true,
  selects: true,
  lastDatabase: 0,
  publishes: true,
  countsReceivers: true,
  setsProtocol: true,
  listsLibrary: true,
  isGuard: false,
  queries: [],
  lineOfCall: 1,
  functions: new Map(),
  isStateless: false,
};

/** Stands for an unknown argument. As a number of keys, it makes keys of all that follow. */
const UNKNOWN = "99";
const LOOP = /^(?:For|While|Repeat)/;
/** The options of SET that older servers don't support. */
const LATER_OPTION = /^ifd?(?:eq|ne)$/i;

export function factsOf(text: Uint8Array, table: CommandTable): ScriptFacts {
  const code = decodeLatin1(text).replace(/^#![^\n]*/, "");
  const isGuard = code.trimStart().startsWith(GUARD_START);
  let tree: SyntaxTree;
  try {
    tree = new SyntaxTree(code);
  } catch {
    return { ...UNKNOWN_FACTS, isGuard };
  }
  const commandOf = (call: Node) => {
    const [name, sub] = call.arguments.slice(0, 2).map((arg) => textOf(arg)?.toLowerCase());
    const command = table.find(name ?? "");
    return command?.subcommands === undefined ? command : table.find(`${name}|${sub}`);
  };
  const strings = tree.nodes.filter(({ type }) => type === "StringLiteral");
  const hasString = (pattern: RegExp) => strings.some((node) => pattern.test(textOf(node)!));
  const messages = strings.filter((node) => /^s?publish$/i.test(textOf(node)!));
  const countsReceivers = messages.length === 0 ||
    messages.some((node) => tree.parentOf(tree.parentOf(node)).type !== "CallStatement");
  const { isHidden } = tree;
  const calls = isHidden ? undefined : tree.findRedisCalls();
  const namesAll = calls?.every(commandOf) === true;
  const isDeclared = namesAll && calls!.every((call) => {
    const command = commandOf(call)!;
    return command.publishesTo === undefined ? hasDeclaredKeys(call, command, tree) : !countsReceivers;
  });
  const named = (calls ?? tree.nodes.filter(({ type }) => type === "CallExpression")).filter(commandOf);
  const commands = named.map((call) => commandOf(call)!);
  const hasLoops = tree.nodes.some(({ type }) => LOOP.test(type));
  return {
    keys: isHidden ? "hidden" : isDeclared ? "declared" : "any",
    commands,
    namesAll,
    isSimple: isDeclared && commands.every(isPlain) && !hasString(LATER_OPTION) &&
      !hasLoops,
    hasLoops,
    writes: !namesAll || commands.some(({ access }) => access !== Access.Read),
    selects: !namesAll || commands.some(({ namesDatabases }) => namesDatabases),
    lastDatabase: named.reduce((last, call, i) => Math.max(last, ...databasesIn(call, commands[i]!)), 0),
    publishes: hasString(/publish/i),
    countsReceivers,
    setsProtocol: hasString(/setresp/) || tree.nodes.some(({ name }) => name === "setresp"),
    listsLibrary: tree.passesLibraryTo("pairs"),
    isGuard,
    queries: commands.flatMap((command) => queriesOf(command, table)),
    lineOfCall: lineOfCall(code, tree),
    functions: functionsOf(tree),
    isStateless: isStateless(tree),
  };
}

function databasesIn({ arguments: args }: Node, { name, namesDatabases }: RedisCommand): number[] {
  const words = namesDatabases ? args.map(textOf) : [];
  const isIndex = (i: number) =>
    name === "copy" ? i > 3 && /^db$/i.test(words[i - 1] ?? "") : i > (name === "move" ? 1 : 0);
  return words.filter((_, i) => isIndex(i)).map((word) => word === undefined ? Infinity : Number(word) || 0);
}

function isPlain({ name, routing, isLearned, namesDatabases }: RedisCommand): boolean {
  return (routing === Routing.Owner || routing === Routing.Split) && !name.includes("|") && !isLearned &&
    !namesDatabases;
}

function hasDeclaredKeys({ arguments: args }: Node, command: RedisCommand, tree: SyntaxTree): boolean {
  const { routing, name, metadata } = command;
  const hasKeyword = metadata.key_specs?.some(({ begin_search }) => begin_search.type !== "index");
  if (routing === Routing.AllNodes || (hasKeyword && !name.startsWith("xread"))) return false;
  const last = args.at(-1)!;
  const isOpen = /CallExpression$|^VarargLiteral$/.test(last.type) && !tree.isCallOf(last, "tostring", "tonumber");
  if (hasKeyword && isOpen) return false;
  // MSET takes pairs, so both an odd and an even number of values are tried.
  return (isOpen ? [3, 4] : [0]).every((count) => {
    const list = [...args, ...Array<Node>(count).fill(last)];
    const words = list.map((arg) => textOf(arg) ?? UNKNOWN);
    const found = keyArgsOf(writeRequest(words, new Request(command), new ByteWriter()));
    return found.isComplete && (found.args.length > 0 || !hasKeyword) &&
      found.args.every((arg) => tree.isKey(list[arg]!));
  });
}

function queriesOf({ name, expiresFrom, effect }: RedisCommand, table: CommandTable): string[] {
  if (effect === "values" || effect === "module") return ["DUMP", "PEXPIRETIME"];
  if (expiresFrom !== undefined) return ["PEXPIRETIME"];
  if (name === "xadd" || name === "xtrim") return ["XLEN"];
  return name.startsWith("hincr") && table.find("hpexpiretime") !== undefined ? ["HMGET"] : [];
}

function lineOfCall(code: string, { nodes }: SyntaxTree): number {
  const isCall = ({ type, base }: Node) => type === "CallExpression" && /call$/.test((base.identifier ?? base).name);
  const offset = nodes.filter((node) => node.type === "ReturnStatement" && node.arguments.some(isCall))
    .reduce((min, { range }) => Math.min(min, range[0]), code.length);
  return code.slice(0, offset).split("\n").length;
}

/** Finds `register_function("f", ...)` and `{function_name = "f", flags = {...}}`. */
function functionsOf(tree: SyntaxTree): ScriptFacts["functions"] {
  const functions = new Map<string, readonly string[] | undefined>();
  const add = (node: Node | undefined, flags: readonly string[] | undefined) => {
    const name = node && textOf(node)?.toLowerCase();
    if (name !== undefined) functions.set(name, functions.has(name) ? undefined : flags);
  };
  const registers = ({ base }: Node) => (base?.identifier ?? base)?.name === "register_function";
  for (const node of tree.nodes) {
    if (node.type === "CallExpression" && registers(node)) add(node.arguments[0], []);
    if (node.type !== "TableConstructorExpression") continue;
    const [name, flags] = ["function_name", "flags"].map((wanted) =>
      node.fields.findLast(({ type, key }) => (type === "TableKey" ? key.value : key?.name) === wanted)?.value
    ) as (Node | undefined)[];
    const words = flags === undefined
      ? []
      : flags.fields?.map(({ value }) => textOf(value as Node)?.toLowerCase() ?? "");
    const areKnown = registers(tree.parentOf(node)) && words?.every((word) => /^[a-z-]+$/.test(word));
    add(name, areKnown ? words : undefined);
  }
  return functions;
}

function isStateless(tree: SyntaxTree): boolean {
  const isConstant = ({ type }: Node) => type.endsWith("Literal") || type === "FunctionDeclaration";
  const isKept = (name: Node | null) => name?.type === "Identifier" && !tree.isAssigned(name.name);
  const isArgument = (node: Node): boolean =>
    node.type === "TableConstructorExpression"
      ? node.fields.every(({ value }) => isArgument(value as Node))
      : isConstant(node) || node.type === "Identifier";
  return tree.nodes[0]!.body.every((node) => {
    if (node.type === "FunctionDeclaration") return isKept(node.identifier);
    if (node.type === "LocalStatement") return node.variables.every(isKept) && node.init.every(isConstant);
    if (node.type !== "CallStatement" || node.expression.type === "StringCallExpression") return false;
    const { base, arguments: args } = node.expression;
    return base.type === "MemberExpression" && [args].flat().every(isArgument);
  });
}
