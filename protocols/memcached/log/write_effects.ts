/**
 * Derives the effects of a write from its request and its reply. The other replicas replay the write without its
 * conditions:
 *
 *     write                      reply        effect
 *     add, replace, cas          STORED       set
 *     ms k 5 C17 ME c            HD           ms k 5
 *     ms k 5 I C17, outdated     HD           ms k 5 I C1
 *     incr, decr, append, touch  success      the same
 *     gat 60 a b                              touch a 60, touch b 60
 *     ma k N0 J5, mg k N30       created      ms
 *     mg k R30                   flag W       mg k R, which takes that right at the other replicas, too
 *     delete                     any          md: a server can have evicted a key that other replicas still have
 *     any other                  a miss       md, for the replicas of this log only, and for the same reason
 *
 * With other datacenters, a note with the condition precedes the effect (core/effects/conditions.ts).
 *
 * After `decr`, servers can pad a shortened number differently. A resync that reads a stale item uses up the right to
 * recache it (flag W) on that server.
 */
import { type Condition, noteOf, Test } from "../../../core/effects/conditions.ts";
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import { CR, decodeLatin1, encodeLatin1, LF, NO_BYTES, SPACE, ZERO } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { type MemcachedCommand, Syntax } from "../commands.ts";
import { RELATIVE_SECONDS_MAX } from "../expiry.ts";
import { startsWith } from "../reply_parser.ts";
import { digestOf } from "./conditions.ts";
import { claimRequests, deletionOf, effectOf, metaRequest, partsOf, requestOf } from "./item_effects.ts";

/** What the datastore knows about a write that it has run. */
export interface Outcome {
  readonly reply: Reply;
  /** True if the item existed before the write. Used only if `mayCreate` is true. */
  readonly existed: boolean;
  /** The item's CAS value after the write; 0 if each replica has its own. */
  readonly cas: number;
  /** True if the CAS value of `staleUnless` was outdated. */
  readonly isStale?: boolean;
  /** The datastore evicts keys without notice. */
  readonly evictsSilently: boolean;
  /** True if the write is logged with its condition. */
  readonly logsCondition?: boolean;
  /** With `logsCondition`: true if this datacenter may have evicted the item, while others have it. */
  readonly mayLack?: boolean;
  /** With `logsCondition`, for a write that `comparesCas`: the item's value before it. */
  readonly before?: Uint8Array | undefined;
}

/** The values with which clients create a list for `append`, or a counter. */
const STARTS = ["", "0", "1"];
const LETTER_W = 0x57;
const MISSES = ["NOT_FOUND", "NF", "EN"];
const REFUSALS = ["NOT_STORED", "NS", "EXISTS", "EX"];

/** The words of the command line as forwarded to a server, in latin-1. A base64 key stays encoded. */
export function wordsOf({ bytes, start, cutStart, cutEnd }: Request): string[] {
  const line = decodeLatin1(bytes, start, bytes.indexOf(LF, start));
  return (line.slice(0, cutStart) + line.slice(cutEnd)).replace(/\r$/, "").split(" ").filter((word) => word !== "");
}
/** The data block of a storage command. */
export function dataOf(write: Request): Uint8Array | undefined {
  const { syntax } = write.command as MemcachedCommand;
  const hasData = syntax === Syntax.Storage || syntax === Syntax.Cas || syntax === Syntax.MetaSet;
  return hasData ? write.arg(write.argCount - 1) : undefined;
}
/** The index of the first flag; Infinity if it isn't a meta command. */
export function firstFlagOf({ command }: Request): number {
  const { syntax } = command as MemcachedCommand;
  if (syntax === Syntax.MetaSet) return 3;
  return syntax === Syntax.MetaGet || syntax === Syntax.MetaDelete || syntax === Syntax.MetaArithmetic ? 2 : Infinity;
}
export function hasFlag(write: Request, letter: string): boolean {
  const first = firstFlagOf(write);
  return first !== Infinity && wordsOf(write).slice(first).some((word) => word[0] === letter);
}
/** True if the write creates a missing item, without its reply showing whether it did. */
export function mayCreate(write: Request): boolean {
  return hasFlag(write, "N");
}

export function comparesCas(write: Request): boolean {
  return write.command.name === "cas" || (write.command.name !== "mg" && hasFlag(write, "C"));
}
/** The CAS value of an `ms` that stores its item as stale if that value is outdated. */
export function staleUnless(write: Request): bigint | undefined {
  const flags = write.command.name === "ms" ? wordsOf(write).slice(3) : [];
  const cas = flags.find((flag) => flag[0] === "C");
  const replaces = !flags.some((flag) => /^M[EAP]/.test(flag));
  return cas !== undefined && replaces && flags.some((flag) => flag[0] === "I") ? BigInt(cas.slice(1)) : undefined;
}
/** False for the most common writes, which need no further look. */
export function mayHaveCondition({ command: { name } }: Request): boolean {
  return name === "add" || name === "replace" || name === "cas" || name.length === 2;
}

/** True if the reply to `mg` grants the right to recache the item. */
function hasWon({ bytes, start, end, kind }: Reply): boolean {
  for (let i = start; i < end && bytes[i] !== CR; i++) {
    if (bytes[i] === SPACE && bytes[i + 1] === LETTER_W) return kind !== ReplyKind.Error;
  }
  return false;
}
/**
 * The effect of such a write for an existing item. A read has none: it runs again after a failover, and would find the
 * right taken, so that no client would refresh the item.
 */
function claimOf(key: Uint8Array): Effect {
  return effectOf(EffectKind.Exact, decodeLatin1(key), 0, ...claimRequests(decodeLatin1(key)));
}

/** Returns the effects of an executed write. `write` must have absolute times, and must not be `flush_all`. */
export function effectsOf(write: Request, outcome: Outcome): Effect[] {
  const changes = changesOf(write, outcome);
  const claims = write.command.name === "mg" && hasWon(outcome.reply) && (outcome.existed || !mayCreate(write));
  return claims ? [...changes, claimOf(write.arg(1))] : changes;
}
function changesOf(write: Request, outcome: Outcome): Effect[] {
  const { reply, evictsSilently } = outcome;
  const { name, syntax } = write.command as MemcachedCommand;
  const words = wordsOf(write);
  const keyAt = (arg: number) => decodeLatin1(write.bytes, write.argStart(arg), write.argEnd(arg));
  const key = keyAt(write.keyArg);
  const flags = words.slice(firstFlagOf(write));
  const isOneOf = (codes: readonly string[]) =>
    codes.some((code) => startsWith(reply.bytes, reply.start, reply.end, code));
  const mode = flags.find((flag) => flag[0] === "M")?.[1] ?? "";
  if (syntax === Syntax.RetrievalTouch) {
    const touch = (key: string) => effectOf(EffectKind.Expiry, key, 0, requestOf(["touch", key, words[1]!]));
    return reply.kind === ReplyKind.Error ? [] : words.slice(2).map(touch);
  }
  if (reply.kind === ReplyKind.Error) {
    // Memcached deletes the old value if the new one doesn't fit. For other commands, it depends on its version.
    if (dataOf(write) === undefined || !isOneOf(["SERVER_ERROR"])) return [];
    return name === "set" || (name === "ms" && "S".includes(mode)) ? [deletionOf(key)] : [];
  }
  const isMiss = isOneOf(MISSES) || (isOneOf(["NOT_STORED", "NS"]) && name !== "add" && mode !== "E");
  if (name === "delete" || (name === "md" && isMiss && !comparesCas(write))) return [deletionOf(key)];
  if (isMiss) return evictsSilently ? [deletionOf(key, EffectKind.Exact)] : [];
  if (isOneOf(REFUSALS)) return [];
  if (outcome.isStale) {
    // No item has an older CAS value than 1. It keeps its expiry time.
    const kept = flags.filter((flag) => "bF".includes(flag[0]!));
    return [effectOf(EffectKind.Other, key, 0, ...partsOf([...words.slice(0, 3), ...kept, "I", "C1"], dataOf(write)))];
  }
  const repeated = repeat(write, words, flags, mode, outcome.existed);
  if (repeated === undefined) return [];
  const [kind, parts] = repeated;
  // After a silent eviction, another datacenter may still have the old counter, which must be replaced.
  const start = kind === EffectKind.Overwrite && !evictsSilently ? startShared(name, flags, mode, parts) : undefined;
  if (outcome.logsCondition && (start === undefined || !outcome.mayLack)) {
    const other = (existed: boolean) => {
      const found = repeat(write, words, flags, mode, existed);
      return found && effectOf(found[0], key, outcome.cas, ...found[1]);
    };
    const effect = effectOf(kind, key, outcome.cas, ...parts);
    const condition = conditionOf(write, mode, outcome, other);
    if (condition === undefined) return [effect];
    return [noteOf(effectOf(kind, key, 0, metaRequest("me", key, [])), condition, 1), effect];
  }
  if (start === undefined) return [effectOf(kind, key, outcome.cas, ...parts)];
  return [
    effectOf(EffectKind.Other, key, outcome.cas, ...start),
    effectOf(EffectKind.Exact, key, outcome.cas, ...parts),
  ];
}

/** The condition that a successful write has passed. `other` returns its effect if the item had existed, or hadn't. */
function conditionOf(
  write: Request,
  mode: string,
  { before, existed }: Outcome,
  other: (existed: boolean) => Effect | undefined,
): Condition | undefined {
  const { name } = write.command;
  if (before !== undefined) return { test: Test.Unchanged, operand: digestOf(before) };
  if (name === "add" || (name === "ms" && mode === "E")) return { test: Test.Absent };
  if (name === "replace" || (name === "ms" && mode === "R")) return { test: Test.Present };
  if (!mayCreate(write) || (name === "ms" && mode !== "A" && mode !== "P")) return undefined;
  return { test: existed ? Test.Present : Test.Absent, otherwise: other(!existed) };
}

/**
 * If a write has created a counter or a list, returns requests that create it only where it is missing, because a `set`
 * would erase another datacenter's changes. A condition does that too, but not if the item was only evicted here. `line`
 * and `data` store the item.
 */
function startShared(name: string, flags: readonly string[], mode: string, [line, data]: readonly Uint8Array[]) {
  if (name !== "add" && name !== "ma" && (name !== "ms" || mode !== "E")) return undefined;
  if (name !== "ma" && (data!.length > 1 || !STARTS.includes(decodeLatin1(data!)))) return undefined;
  const [, key, ...rest] = decodeLatin1(line!).slice(0, -2).split(" ") as [string, string, ...string[]];
  if (name === "add") return partsOf(["add", key, ...rest], data);
  const delta = flags.find((flag) => flag[0] === "D")?.slice(1) ?? "1";
  // An initial value that equals the delta stands for the first increment.
  if (name === "ms" || !"I+".includes(mode) || decodeLatin1(data!) !== delta) {
    return partsOf(["ms", key, ...rest, "ME"], data);
  }
  return [
    ...partsOf(["ms", key, "1", ...rest.slice(1), "ME"], Uint8Array.of(ZERO)),
    requestOf(["ma", key, `D${delta}`, ...rest.filter((flag) => flag === "b")]),
  ];
}

/** Builds the unconditional request that replays a successful write. Undefined if the write changed nothing. */
function repeat(
  write: Request,
  words: readonly string[],
  flags: readonly string[],
  mode: string,
  existed: boolean,
): [EffectKind, Uint8Array[]] | undefined {
  const [name, key] = words as [string, string];
  const data = dataOf(write);
  const only = (letters: string) => flags.filter((flag) => letters.includes(flag[0]!));
  const [vivify] = only("N");
  if (vivify !== undefined && !existed && (name !== "ms" || mode === "A" || mode === "P")) {
    const value = data ?? (name === "ma" ? encodeLatin1(`${BigInt(only("J")[0]?.slice(1) ?? 0)}`) : NO_BYTES);
    // The later flag takes precedence.
    const time = `T${(name === "ms" ? vivify : only("NT").at(-1)!).slice(1)}`;
    const kept = only(name === "ms" ? "bF" : "b");
    const claim = name === "mg" ? claimRequests(decodeLatin1(write.arg(1)), Number(time.slice(1)) === 0) : [];
    return [EffectKind.Overwrite, [...partsOf(["ms", key, `${value.length}`, time, ...kept], value), ...claim]];
  }
  switch (name) {
    case "incr":
      return [EffectKind.Commutative, partsOf(words)];
    case "decr":
    case "append":
    case "prepend":
      return [EffectKind.Other, partsOf(words, data)];
    case "touch":
      return [EffectKind.Expiry, partsOf(words)];
    case "mg":
      return only("T").length === 0 ? undefined : [EffectKind.Expiry, partsOf([name, key, "u", ...only("bT")])];
    case "md":
      return [only("Ix").length > 0 ? EffectKind.Other : EffectKind.Overwrite, partsOf([name, key, ...only("bIxTF")])];
    case "ma": {
      const commutes = "I+".includes(mode) && only("T").length === 0;
      return [commutes ? EffectKind.Commutative : EffectKind.Other, partsOf([name, key, ...only("bDMT")])];
    }
    case "ms":
      return mode === "A" || mode === "P"
        ? [EffectKind.Other, partsOf([...words.slice(0, 3), ...only("bM")], data)]
        : [EffectKind.Overwrite, partsOf([...words.slice(0, 3), ...only("bFT")], data)];
    default:
      return [EffectKind.Overwrite, partsOf(["set", ...words.slice(1, 5)], data)];
  }
}

/** When `flush_all` removes the items, in seconds since 1970; 0 for at once. */
export function flushTimeOf(flush: Request, nowMs: number): number {
  const time = Number(wordsOf(flush)[1] ?? 0);
  const now = Math.floor(nowMs / 1000);
  const at = time > RELATIVE_SECONDS_MAX ? time : now + time;
  return at > now ? at : 0;
}
/** The effect of `flush_all`. A delayed flush overwrites nothing yet: each replica runs it by its own clock. */
export function flushEffect(time: number): Effect {
  return effectOf(
    time === 0 ? EffectKind.Overwrite : EffectKind.Other,
    undefined,
    0,
    requestOf(["flush_all", `${time}`]),
  );
}
