/**
 * The parts of a stream (core/effects/parts.ts): its entries as a whole, and for each group its last delivered ID and
 * each pending entry. So producers and consumers don't conflict.
 */
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import type { PartChange, SequenceRole } from "../../../core/effects/parts.ts";
import { decodeLatin1, LF } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { findWord } from "../wire/build_request.ts";
import { idArgOf, isId, isPoll } from "./streams.ts";

const type = "stream";
const ENTRIES = "entries";
/** Additions and deletions by ID have the same result in any order. A trim depends on the other entries. */
const BY_ID = "ids";
const NEW_CONSUMER: PartChange = { type, verb: "adjust", parts: ["consumers"], sum: "union", owners: [] };
const TRIM: PartChange = { type, verb: "adjust", parts: [ENTRIES], owners: [] };

/** A quick test, without parsing: the command's name begins with X. */
export function mayChangeStream({ kind, bytes }: Effect): boolean {
  return kind === EffectKind.Other && (bytes[bytes.indexOf(LF, bytes.indexOf(LF) + 1) + 1]! | 0x20) === 0x78;
}
export function streamRoleOf(effect: Request): SequenceRole | undefined {
  const { name } = effect.command;
  if (name === "xadd" || name === "xsetid") return "append";
  return name === "xgroup|setid" || isLastId(effect) ? "advance" : undefined;
}
/** `XCLAIM key group consumer 0 LASTID id` */
function isLastId(effect: Request): boolean {
  return effect.command.name === "xclaim" && effect.argCount === 7 && effect.isWord(5, "lastid");
}

/** The arguments that are IDs of pending entries, as `[first, end)`. Undefined for other commands. */
export function pendingArgsOf(effect: Request): readonly [number, number] | undefined {
  const { command: { name }, argCount } = effect;
  if (name === "xack") return [3, argCount];
  if (name !== "xclaim" || isLastId(effect)) return undefined;
  let end = 5;
  while (end < argCount && isId(effect, end)) end++;
  return [5, end];
}

export function streamChangeOf(effect: Request): PartChange | undefined {
  switch (effect.command.name) {
    case "xadd": {
      const idArg = idArgOf(effect);
      const trims = idArg > (effect.isWord(2, "nomkstream") ? 3 : 2);
      return { ...TRIM, sum: trims ? undefined : BY_ID, creates: idAt(effect, idArg) };
    }
    case "xdel": {
      const owners = idsAt(effect, 2, effect.argCount);
      return { type, verb: "adjust", parts: owners.map(() => ENTRIES), sum: BY_ID, owners };
    }
    case "xtrim":
      return TRIM;
    case "xgroup|createconsumer":
      return NEW_CONSUMER;
    case "xreadgroup":
      return isPoll(effect) ? NEW_CONSUMER : undefined;
    case "xgroup|setid":
      return isId(effect, 4) ? { type, verb: "assign", ...lastIdOf(effect, 3, 4) } : undefined;
    case "xack":
      return { type, verb: "assign", ...pendingOf(effect) };
    case "xclaim": {
      if (isLastId(effect)) return { type, verb: "adjust", sum: "max", ...lastIdOf(effect, 2, 6) };
      const has = (word: string) => findWord(effect, word, 5) > 0;
      if (has("lastid")) return undefined;
      return { type, verb: has("force") && has("retrycount") ? "assign" : "adjust", ...pendingOf(effect) };
    }
  }
}

function lastIdOf(effect: Request, groupArg: number, idArg: number) {
  return { parts: [`> ${decodeLatin1(effect.arg(groupArg))}`], owners: [idAt(effect, idArg)] };
}
function pendingOf(effect: Request) {
  const group = decodeLatin1(effect.arg(2));
  const owners = idsAt(effect, ...pendingArgsOf(effect)!);
  return { parts: owners.map((id) => `${id} ${group}`), owners };
}
function idsAt(effect: Request, first: number, end: number): string[] {
  return Array.from({ length: end - first }, (_, i) => idAt(effect, first + i));
}
/** The ID as Redis would print it. */
function idAt(effect: Request, arg: number): string {
  const id = decodeLatin1(effect.arg(arg)).replaceAll(/\b0+(?=\d)/g, "");
  return id.includes("-") ? id : `${id}-0`;
}
