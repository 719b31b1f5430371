/** The data of a simulated datastore: its commands, and their effects as the log has them. */
import { decode, encode } from "../../../core/lib/bytes.ts";
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  EffectKind,
  type EntryId,
  isBlocking,
} from "../../../core/effects/effect.ts";

/** A counter that can expire. */
export interface Lease {
  readonly count: number;
  /** By the clock of the datastore, ms; 0 for never. */
  readonly expiresAt: number;
}
export type Value = string | number | readonly string[] | ReadonlySet<string> | Lease;
export type Data = Map<string, Value>;
export type Reply = string | number | null | readonly (string | number | null)[];

export type Command =
  | { readonly name: "get" | "incr" | "lpop" | "del"; readonly key: string }
  | { readonly name: "set" | "setnx" | "delif" | "lpush" | "sadd"; readonly key: string; readonly value: string }
  /** Adds an entry to a stream. Its ID is the time, or the one behind the last entry. */
  | { readonly name: "xadd"; readonly key: string; readonly value: string; readonly time: number }
  /** Sets two keys, or reads them. */
  | { readonly name: "mset"; readonly key: string; readonly other: string; readonly value: string }
  | { readonly name: "mget"; readonly key: string; readonly other: string }
  /** Moves the first element of a list to another one. */
  | { readonly name: "lmove"; readonly key: string; readonly other: string }
  /** Waits until the list has an element, and pops it. */
  | { readonly name: "blpop"; readonly key: string }
  /** Begins to watch a key, for the next command. */
  | { readonly name: "watch"; readonly key: string }
  /** Sets the key, unless it has changed since then. */
  | { readonly name: "exec"; readonly key: string; readonly value: string; readonly since: EntryId }
  /** Copies a key to another one. */
  | { readonly name: "copy"; readonly key: string; readonly other: string }
  /** Replaces a lease. */
  | { readonly name: "lease"; readonly key: string; readonly lease: Lease }
  /** Adds 1 to a lease, or creates one that doesn't expire. */
  | { readonly name: "use"; readonly key: string }
  /** Changes when a lease expires. Returns 0 if there is none. */
  | { readonly name: "extend"; readonly key: string; readonly expiresAt: number }
  /** Only for replicas: changes nothing, and takes along what isn't logged yet. Its reply has the form of Redis. */
  | { readonly name: "exists"; readonly key: string };

export const NO_BYTES = new Uint8Array(0);

const commandKinds: Readonly<Partial<Record<Command["name"], CommandKind>>> = {
  get: CommandKind.Read,
  mget: CommandKind.Read,
  watch: CommandKind.Watch,
  blpop: CommandKind.Block,
};
const NULL = encode("null");

export function toClientCommand(command: Command): ClientCommand {
  const keys = [{ database: 0, key: command.key }];
  // As with Redis, a SET is its own effect.
  const bytes = encode(JSON.stringify(command).replace(/^\{"name":"set"/, '{"type":"set"'));
  return {
    kind: commandKinds[command.name] ?? CommandKind.Write,
    bytes,
    start: 0,
    end: bytes.length,
    database: 0,
    replyFormat: 0,
    awaited: command.name === "blpop" ? keys : [],
    watched: command.name === "exec" ? { keys, since: command.since, changedReply: NULL } : undefined,
  };
}
function commandIn(bytes: Uint8Array, start: number, end: number): Command {
  return JSON.parse(decode(bytes, start, end).replace(/^\{"type"/, '{"name"')) as Command;
}
/** The reply to `watch`, and to a command that was cancelled, is empty. */
export function readReply(reply: Uint8Array): Reply {
  return reply.length === 0 ? null : JSON.parse(decode(reply)) as Reply;
}

/** What an effect does, in its bytes. */
type Change =
  | { readonly type: "set"; readonly key: string; readonly value: string | number | readonly string[] }
  | { readonly type: "setMembers"; readonly key: string; readonly members: readonly string[] }
  | { readonly type: "delete"; readonly key: string }
  | { readonly type: "increment"; readonly key: string }
  | { readonly type: "push" | "remove" | "add"; readonly key: string; readonly item: string }
  /** If the stream has this ID or a higher one, a late entry gets the next one, and any other is refused. */
  | {
    readonly type: "append";
    readonly key: string;
    readonly item: string;
    readonly id: number;
    readonly isLate?: true;
  }
  | { readonly type: "copy"; readonly key: string; readonly from: string }
  | { readonly type: "lease"; readonly key: string; readonly lease: Lease }
  | { readonly type: "use"; readonly key: string }
  | { readonly type: "extend"; readonly key: string; readonly expiresAt: number };

const kinds: Readonly<Record<Change["type"], EffectKind>> = {
  set: EffectKind.Overwrite,
  setMembers: EffectKind.Overwrite,
  delete: EffectKind.Overwrite,
  copy: EffectKind.Overwrite,
  increment: EffectKind.Commutative,
  add: EffectKind.Commutative,
  push: EffectKind.Add,
  append: EffectKind.Other,
  remove: EffectKind.Remove,
  lease: EffectKind.Overwrite,
  use: EffectKind.Commutative,
  extend: EffectKind.Expiry,
};

function toEffect(change: Change): Effect {
  return {
    kind: kinds[change.type],
    bytes: encode(JSON.stringify(change)),
    database: 0,
    keys: [change.key],
    elements: change.type === "push" || change.type === "remove" ? [change.item] : [],
    readsOtherKeys: change.type === "copy",
  };
}
function changeOf({ bytes }: Effect): Change {
  return JSON.parse(decode(bytes)) as Change;
}

/** See `LateEffectCodec.lateForm`. */
export function lateForm(effect: Effect): Effect {
  const change = changeOf(effect);
  return change.type === "append" ? toEffect({ ...change, isLate: true }) : effect;
}
function nextId(stream: Value | undefined, min: number): number {
  return Math.max(min, parseInt(itemsOf(stream).at(-1) ?? "0") + 1);
}

/** The keys that a command may change. */
export function keysOf({ bytes, start, end }: ClientCommand): readonly string[] {
  const command = commandIn(bytes, start, end);
  return "other" in command ? [command.key, command.other] : [command.key];
}

/** The command's reply, and its effects. Changes nothing. The reply is undefined if the command has to wait. */
export function evaluate(
  data: Data,
  { bytes, start, end, kind }: ClientCommand,
): { reply: Uint8Array | undefined; effects: readonly Effect[] } {
  const command = commandIn(bytes, start, end);
  if (command.name === "exists") return { reply: encode(data.has(command.key) ? ":1" : ":0"), effects: [] };
  const { reply, changes } = run(data, command);
  if (reply === null && isBlocking(kind)) return { reply: undefined, effects: [] };
  return { reply: encode(JSON.stringify(reply)), effects: changes.map(toEffect) };
}

function run(data: Data, command: Command): { reply: Reply; changes: readonly Change[] } {
  const { key } = command;
  const value = data.get(key);
  const scalar = (name: string) => {
    const found = data.get(name);
    return typeof found === "string" || typeof found === "number" ? found : null;
  };
  switch (command.name) {
    case "get":
      return { reply: scalar(key), changes: [] };
    case "mget":
      return { reply: [scalar(key), scalar(command.other)], changes: [] };
    case "set":
    case "exec":
      return { reply: "OK", changes: [{ type: "set", key, value: command.value }] };
    case "watch":
    case "exists":
      throw new Error("the datastore doesn't get this command");
    case "mset": {
      const { other, value } = command;
      return { reply: "OK", changes: [{ type: "set", key, value }, { type: "set", key: other, value }] };
    }
    case "setnx":
      if (value !== undefined) return { reply: null, changes: [] };
      return { reply: "OK", changes: [{ type: "set", key, value: command.value }] };
    case "del":
      return value === undefined ? { reply: 0, changes: [] } : { reply: 1, changes: [{ type: "delete", key }] };
    case "delif":
      return value === command.value ? { reply: 1, changes: [{ type: "delete", key }] } : { reply: 0, changes: [] };
    case "incr":
      return { reply: Number(value ?? 0) + 1, changes: [{ type: "increment", key }] };
    case "lpush":
      return { reply: itemsOf(value).length + 1, changes: [{ type: "push", key, item: command.value }] };
    case "xadd": {
      const id = nextId(value, command.time);
      return { reply: id, changes: [{ type: "append", key, item: command.value, id }] };
    }
    case "lpop":
    case "blpop": {
      const item = itemsOf(value)[0];
      return item === undefined
        ? { reply: null, changes: [] }
        : { reply: item, changes: [{ type: "remove", key, item }] };
    }
    case "lmove": {
      const item = itemsOf(value)[0];
      if (item === undefined) return { reply: null, changes: [] };
      return { reply: item, changes: [{ type: "remove", key, item }, { type: "push", key: command.other, item }] };
    }
    case "sadd":
      if ((value as Set<string> | undefined)?.has(command.value)) return { reply: 0, changes: [] };
      return { reply: 1, changes: [{ type: "add", key, item: command.value }] };
    case "copy":
      return { reply: 1, changes: [{ type: "copy", key: command.other, from: key }] };
    case "lease":
      return { reply: "OK", changes: [{ type: "lease", key, lease: command.lease }] };
    case "use":
      return { reply: countOf(value) + 1, changes: [{ type: "use", key }] };
    case "extend":
      if (value === undefined) return { reply: 0, changes: [] };
      return { reply: 1, changes: [{ type: "extend", key, expiresAt: command.expiresAt }] };
  }
}

export function isLease(value: Value | undefined): value is Lease {
  return typeof value === "object" && "expiresAt" in value;
}
export function countOf(value: Value | undefined): number {
  return isLease(value) ? value.count : 0;
}

/** When the key expires that an effect replaces. */
export function expiryOf(effect: Uint8Array): number {
  const change = JSON.parse(decode(effect)) as Change;
  return change.type === "lease" && change.lease.expiresAt > 0 ? change.lease.expiresAt : Infinity;
}
/** All keys that an effect reads or changes. */
export function keysOfEffect(effect: Effect): readonly string[] {
  const change = changeOf(effect);
  return change.type === "copy" ? [change.key, change.from] : [change.key];
}

export function itemsOf(value: Value | undefined): readonly string[] {
  return Array.isArray(value) || value instanceof Set ? [...value] : [];
}

export function apply(data: Data, effect: Effect): void {
  const change = changeOf(effect);
  const { key } = change;
  const value = data.get(key);
  switch (change.type) {
    case "set":
      return void data.set(key, change.value);
    case "setMembers":
      return void data.set(key, new Set(change.members));
    case "delete":
      return void data.delete(key);
    case "copy": {
      const source = data.get(change.from);
      return void (source === undefined ? data.delete(key) : data.set(key, source));
    }
    case "lease":
      return void data.set(key, change.lease);
    case "use":
      return void data.set(key, { count: countOf(value) + 1, expiresAt: isLease(value) ? value.expiresAt : 0 });
    case "extend":
      if (isLease(value)) data.set(key, { count: value.count, expiresAt: change.expiresAt });
      return;
    case "increment":
      return void data.set(key, Number(value ?? 0) + 1);
    case "push":
      return void data.set(key, [change.item, ...itemsOf(value)]);
    case "append": {
      const id = nextId(value, change.id);
      if (id === change.id || change.isLate) data.set(key, [...itemsOf(value), `${id}:${change.item}`]);
      return;
    }
    case "add":
      return void data.set(key, new Set([...itemsOf(value), change.item]));
    case "remove": {
      const items = itemsOf(value);
      const index = items.indexOf(change.item);
      if (index >= 0 && items.length === 1) data.delete(key);
      else if (index >= 0) data.set(key, items.toSpliced(index, 1));
    }
  }
}

/** The effect that gives a key its current value. */
export function copyOf(data: Data, key: string): Effect {
  const value = data.get(key);
  if (value === undefined) return toEffect({ type: "delete", key });
  if (value instanceof Set) return toEffect({ type: "setMembers", key, members: [...value] });
  if (isLease(value)) return toEffect({ type: "lease", key, lease: value });
  return toEffect({ type: "set", key, value: value as string | number | readonly string[] });
}

/** A datastore without memory refuses these effects. */
export function addsData(effect: Effect): boolean {
  const { type } = changeOf(effect);
  return type !== "remove" && type !== "delete";
}

/** All keys and values in a fixed order: equal data gives equal text. */
export function format(data: Data): string {
  return [...data.keys()].sort().map((key) => {
    const value = data.get(key)!;
    if (isLease(value)) return `${key}=${value.count}/${value.expiresAt}`;
    return `${key}=${value instanceof Set ? `{${[...value].sort()}}` : Array.isArray(value) ? `[${value}]` : value}`;
  }).join(" ");
}
