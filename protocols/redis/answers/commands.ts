/** COMMAND: the command table. */
import { hasValidCount } from "../acl/key_accesses.ts";
import { lacksModuleOf } from "../commands/modules.ts";
import { decode, encode } from "../../../core/lib/bytes.ts";
import { Glob } from "../../../core/lib/glob.ts";
import { KeyList, Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandMetadata, KeySpec } from "../commands/command_metadata.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import type { RespWriter } from "../wire/encode.ts";
import { findKeys, findKeysOf } from "../commands/multi_key.ts";
import type { Call, Handler } from "./call.ts";

/** The commands and subcommands that this node supports. */
export function listed(table: CommandTable, node?: Call["node"]): RedisCommand[] {
  return [...table.byName.values()].filter(({ name, routing }) =>
    routing !== Routing.Refused && !(node && lacksModuleOf(name, node))
  );
}

/** The top-level commands that this node supports. */
export function supported(table: CommandTable, node: Call["node"]): RedisCommand[] {
  return listed(table, node).filter(({ name }) => !name.includes("|"));
}

function info(table: CommandTable, name: string, metadata: CommandMetadata, out: RespWriter): void {
  out.array(10);
  out.bulkText(name);
  out.integer(metadata.arity);
  out.set(metadata.flags.length);
  for (const flag of metadata.flags) out.status(flag);
  out.integer(metadata.keys.first);
  out.integer(metadata.keys.last);
  out.integer(metadata.keys.step);
  out.set(metadata.categories.length);
  for (const category of metadata.categories) out.status(`@${category}`);
  const tips = metadata.tips ?? [];
  out.set(tips.length);
  for (const tip of tips) out.bulkText(tip);
  const specs = metadata.key_specs ?? [];
  out.set(specs.length);
  for (const spec of specs) writeSpec(spec, out);
  const subs = Object.entries(metadata.subcommands ?? {});
  // As in Redis: an empty set, or an array.
  if (subs.length === 0) out.set(0);
  else out.array(subs.length);
  for (const [sub, subMetadata] of subs) info(table, `${name}|${sub}`, subMetadata, out);
}

function writeSpec(spec: KeySpec, out: RespWriter): void {
  out.map(spec.notes === undefined ? 3 : 4);
  if (spec.notes !== undefined) {
    out.bulkText("notes");
    out.bulkText(spec.notes);
  }
  out.bulkText("flags");
  out.set(spec.flags.length);
  for (const flag of spec.flags) out.status(flag);
  for (const [name, part] of [["begin_search", spec.begin_search], ["find_keys", spec.find_keys]] as const) {
    out.bulkText(name);
    out.map(2);
    out.bulkText("type");
    out.bulkText(part.type);
    out.bulkText("spec");
    const entries = Object.entries(part.spec as Record<string, string | number>);
    out.map(entries.length);
    for (const [key, value] of entries) {
      out.bulkText(key);
      if (typeof value === "number") out.integer(value);
      else out.bulkText(value);
    }
  }
}

function all({ table, node, out }: Call): void {
  const rows = supported(table, node);
  out.array(rows.length);
  for (const row of rows) info(table, row.name, row.metadata, out);
}

/** The request in the arguments of `COMMAND GETKEYS`. */
function nestedRequest(request: Request, table: CommandTable): Request {
  const part = new Request(table.unknown);
  part.bytes = request.bytes;
  part.start = request.start;
  part.end = request.end;
  part.argCount = request.argCount - 2;
  for (let i = 2; i < request.argCount; i++) {
    part.setArg(i - 2, request.offsets[2 * i]!, request.offsets[2 * i + 1]!);
  }
  table.resolve(part);
  return part;
}

/** The error for a nested request without keys, or undefined. */
function keysProblem(request: Request, table: CommandTable): string | undefined {
  const { command } = request;
  if (command === table.unknown || command === table.unknownSubcommand || command === table.http) {
    return "ERR Invalid command specified";
  }
  if (command === table.wrongArity) return "ERR Invalid number of arguments specified for command";
  const { key_specs: specs, keys } = (command as RedisCommand).metadata;
  // A script may have no keys.
  if (command.scripts !== "run" && specs?.some((spec) => !hasValidCount(spec, request))) {
    return "ERR Invalid arguments specified for command";
  }
  return keys.first === 0 && (specs ?? []).length === 0 ? "ERR The command has no key arguments" : undefined;
}

function getKeys({ request, table, out }: Call): void {
  const part = nestedRequest(request, table);
  const problem = keysProblem(part, table);
  if (problem !== undefined) return out.error(problem);
  const keys = new KeyList();
  findKeys(part, keys);
  out.array(keys.count);
  for (let i = 0; i < keys.count; i++) out.bulk(part.arg(keys.args[i]!));
}

/** How SET, DELEX and BITFIELD use their key, which depends on their options. */
function flagsOf(request: Request): readonly string[] {
  const words = Array.from({ length: request.argCount }, (_, arg) => decode(request.arg(arg)).toLowerCase());
  const compares = (first: number) => words.slice(first).some((word) => /^ifd?(eq|ne)$/.test(word));
  if (words[0] === "delex") return [compares(2) ? "RW" : "RM", "delete"];
  if (words[0] === "set") {
    return words.includes("get", 3) ? ["RW", "access", "update"] : [compares(3) ? "RW" : "OW", "update"];
  }
  return words.some((word, arg) => arg > 1 && /^(set|incrby)$/.test(word))
    ? ["RW", "access", "update"]
    : ["RO", "access"];
}

function getKeysAndFlags({ request, table, out }: Call): void {
  const part = nestedRequest(request, table);
  const problem = keysProblem(part, table);
  if (problem !== undefined) return out.error(problem);
  const found: { readonly arg: number; readonly flags: readonly string[] }[] = [];
  const keys = new KeyList();
  for (const spec of (part.command as RedisCommand).metadata.key_specs ?? []) {
    keys.clear();
    findKeysOf(spec, part, keys);
    const flags = spec.flags.includes("variable_flags") ? flagsOf(part) : spec.flags;
    for (let i = 0; i < keys.count; i++) found.push({ arg: keys.args[i]!, flags });
  }
  out.array(found.length);
  for (const { arg, flags } of found) {
    out.array(2);
    out.bulk(part.arg(arg));
    out.set(flags.length);
    for (const flag of flags) out.status(flag);
  }
}

function list({ args, table, node, out }: Call): void {
  let rows = listed(table, node);
  if (args.length > 2) {
    const [filter, by, value] = [args[2]!.toLowerCase(), args[3]?.toLowerCase(), args[4]];
    if (filter !== "filterby" || by === undefined || value === undefined || args.length !== 5) {
      return out.error("ERR syntax error");
    }
    if (by === "aclcat") rows = rows.filter((row) => row.metadata.categories.includes(value.toLowerCase()));
    else if (by === "pattern") {
      const pattern = globPattern(value);
      rows = rows.filter((row) => pattern.test(row.name));
    } else if (by === "module") rows = [];
    else return out.error("ERR syntax error");
  }
  out.array(rows.length);
  for (const row of rows) out.bulkText(row.name);
}

/** Matches names of commands and settings against a glob pattern. Case is ignored. */
export function globPattern(glob: string): { test(name: string): boolean } {
  const pattern = new Glob(encode(glob.toLowerCase()));
  return { test: (name) => pattern.matches(encode(name.toLowerCase())) };
}

export const commandHandlers: Readonly<Record<string, Handler>> = {
  command: all,
  "command|count": ({ table, node, out }) => out.integer(supported(table, node).length),
  "command|info": (call) => {
    const { args, table, out } = call;
    if (args.length === 2) return all(call);
    out.array(args.length - 2);
    for (const name of args.slice(2)) {
      const row = table.find(name.toLowerCase());
      if (row === undefined || lacksModuleOf(row.name, call.node)) out.nil();
      else info(table, row.name, row.metadata, out);
    }
  },
  "command|getkeys": getKeys,
  "command|getkeysandflags": getKeysAndFlags,
  "command|list": list,
};
