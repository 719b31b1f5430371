/**
 * Sorts the elements that several datacenters have added to the ends of a list or stream, so that the rest of the value
 * needn't be sent (core/replication/replica/datacenters/reordered_keys.ts). The ends are read first, and are only
 * rewritten if they have exactly these elements, and something else lies before them.
 */
import { CommandKind, type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import type { Reordering } from "../../../core/effects/parts.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { asWrite, overwrite } from "./key_commands.ts";

/** A reply, with its strings and numbers in latin-1. */
type Value = string | readonly Value[];

interface Change {
  readonly effect: Effect;
  readonly name: string;
  /** Those after the key. */
  readonly args: readonly string[];
}

/** The elements in one command. */
const ELEMENTS_MAX = 1000;
/** XSETID takes 0-0 to mean that the greatest deleted ID stays. This one precedes all entries just as well. */
const LOWEST_ID = "0-1";

/** `effects` are in the order that they should have. */
export function reorderingOf(
  key: KeyName,
  effects: readonly Effect[],
  parse: (effect: Effect) => Request | undefined,
): Reordering | undefined {
  const changes = effects.map((effect) => {
    const request = parse(effect);
    const args = Array.from({ length: (request?.argCount ?? 0) - 2 }, (_, i) => decodeLatin1(request!.arg(i + 2)));
    return { effect, name: request?.command.name ?? "", args };
  });
  const isAppend = ({ name, args }: Change) => name === "xadd" && /^\d+-\d+$/.test(args[0]!);
  if (changes.every(isAppend)) return ofStream(key, changes);
  return changes.every(({ name }) => ["lpush", "rpush", "lrem"].includes(name)) ? ofList(key, changes) : undefined;
}

function ofList(key: KeyName, changes: readonly Change[]): Reordering | undefined {
  const pushedBy = (command: string) => changes.flatMap(({ name, args }) => name === command ? args : []);
  const [left, right] = [pushedBy("lpush"), pushedBy("rpush")];
  const pushed = new Set([...left, ...right]);
  // What a removal finds depends on the order only if it may be one of these elements.
  if (changes.some(({ name, args }) => name === "lrem" && pushed.has(args[1]!))) return undefined;
  const rewrite = (end: "L" | "R", found: readonly Value[], sorted: readonly string[]) => {
    if (sorted.every((element, i) => element === found[i])) return [];
    const operations = [commandOf(key, `${end}POP`, String(sorted.length))];
    for (let start = 0; start < sorted.length; start += ELEMENTS_MAX) {
      operations.push(commandOf(key, `${end}PUSH`, ...sorted.slice(start, start + ELEMENTS_MAX)));
    }
    return operations;
  };
  const count = left.length + right.length + 1;
  return {
    reads: [readOf(key, "LRANGE", "0", String(left.length)), readOf(key, "LRANGE", String(-count), "-1")],
    operationsOf(replies) {
      const [head, tail] = replies.map(listOf) as [Value[], Value[]];
      const [first, last] = [head.slice(0, left.length).reverse(), tail.slice(count - right.length)];
      if (tail.length < count || !areSame(first, left) || !areSame(last, right)) return undefined;
      return [...rewrite("L", first, left), ...rewrite("R", last, right)];
    },
  };
}

function ofStream(key: KeyName, appends: readonly Change[]): Reordering {
  return {
    reads: [
      readOf(key, "XREVRANGE", "+", "-", "COUNT", String(appends.length + 1)),
      readOf({ ...key, key: "STREAM" }, "XINFO", key.key),
    ],
    operationsOf(replies) {
      const [[before, ...entries], info] = [listOf(replies[0]!).reverse() as [string, Value][], listOf(replies[1]!)];
      const field = (name: string) => info[info.indexOf(name) + 1] as string;
      if (!areSame(entries.map(([, fields]) => fields), appends.map(({ args }) => args.slice(1)))) return undefined;
      if (entries.every(([id], i) => id === appends[i]!.args[0])) return [];
      const deleted = field("max-deleted-entry-id");
      if (compareIds(deleted, before![0]) > 0) return undefined;
      const added = String(Number(field("entries-added")) - entries.length);
      return [
        ...entries.map(([id]) => commandOf(key, "XDEL", id)),
        // The last ID can't go below the greatest deleted one, so that is reset first.
        commandOf(key, "XSETID", field("last-generated-id"), "MAXDELETEDID", deleted === "0-0" ? LOWEST_ID : deleted),
        commandOf(key, "XSETID", before![0], "ENTRIESADDED", added),
        ...appends.map(({ effect }) => effect),
      ];
    },
  };
}

function commandOf(key: KeyName, name: string, ...args: readonly string[]): Effect {
  return { ...overwrite(key, name, ...args.map((arg) => encodeLatin1(arg))), kind: EffectKind.Other };
}
function readOf(key: KeyName, name: string, ...args: readonly string[]) {
  return { ...asWrite(commandOf(key, name, ...args)), kind: CommandKind.Read };
}

/** An error counts as an empty list. */
function listOf(reply: Uint8Array): Value[] {
  const cursor = new ReplyCursor().beginAt(reply, 0);
  const read = (): Value =>
    cursor.count < 0 ? cursor.latin1 : Array.from({ length: cursor.count }, () => (cursor.next(), read()));
  return cursor.count < 0 ? [] : read() as Value[];
}
/** True if both have the same elements, in any order. */
function areSame(a: readonly Value[], b: readonly Value[]): boolean {
  const [first, second] = [a, b].map((values) => values.map((value) => JSON.stringify(value)).sort());
  return a.length === b.length && first!.every((text, i) => text === second![i]);
}
function compareIds(a: string, b: string): number {
  const [[ms, sequence], [otherMs, otherSequence]] = [a, b].map((id) => id.split("-").map(BigInt)) as [
    bigint[],
    bigint[],
  ];
  return Number(ms === otherMs ? sequence! - otherSequence! : ms! - otherMs!);
}
