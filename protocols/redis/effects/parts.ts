/** The parts of a value that each effect changes (core/effects/parts.ts). */
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  EffectKind,
  type KeyName,
} from "../../../core/effects/effect.ts";
import type { PartChange, PartCodec, Reordering, SequenceRole } from "../../../core/effects/parts.ts";
import { decodeLatin1, equalsIgnoreCase, LF } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { asWrite, overwrite } from "./key_commands.ts";
import { reorderingOf } from "./reordering.ts";
import { mayChangeStream, pendingArgsOf, streamChangeOf, streamRoleOf } from "./stream_parts.ts";
import { amountOf } from "./sums.ts";

const DELETIONS = ["$3\r\ndel", "$6\r\nunlink"];

/** From the argument `first` on, a command has `step` arguments for each part. The one at `offset` is its name. */
interface Shape extends Omit<PartChange, "parts"> {
  readonly first: number;
  /** 0 if the value is a single part. */
  readonly step: number;
  readonly offset: number;
}

function shape(type: string, verb: Shape["verb"], step: number, offset = 0, sum?: string): Shape {
  return { type, verb, first: 2, step, offset, sum };
}

const INTEGERS = "integers";
const counter = shape("string", "adjust", 0, 0, INTEGERS);

const shapes: ReadonlyMap<string, Shape> = new Map(Object.entries({
  decr: counter,
  decrby: counter,
  incr: counter,
  incrby: counter,
  incrbyfloat: shape("string", "adjust", 0),
  // Any other SET is an overwrite.
  set: shape("string", "assign", 0),
  setbit: shape("bitmap", "assign", 2),
  pfadd: shape("hyperloglog", "adjust", 0, 0, "union"),
  hdel: shape("hash", "remove", 1),
  hincrby: shape("hash", "adjust", 2, 0, INTEGERS),
  hincrbyfloat: shape("hash", "adjust", 2),
  hmset: shape("hash", "assign", 2),
  // HPEXPIREAT key time FIELDS count field [field ...]
  hpexpireat: { ...shape("hash", "adjust", 1), first: 5 },
  hpersist: { ...shape("hash", "adjust", 1), first: 4 },
  hsetnx: shape("hash", "adjust", 2),
  hset: shape("hash", "assign", 2),
  sadd: shape("set", "assign", 1),
  srem: shape("set", "remove", 1),
  geoadd: shape("zset", "assign", 3, 2),
  zadd: shape("zset", "assign", 2, 1),
  zincrby: shape("zset", "adjust", 2, 1, INTEGERS),
  zrem: shape("zset", "remove", 1),
}));
const countCommands: Readonly<Record<string, string>> = { hash: "HLEN", set: "SCARD", zset: "ZCARD" };

/** The options of ZADD and GEOADD. Only CH leaves them assignments. */
const OPTION = /^(nx|xx|gt|lt|ch|incr)$/i;
/** Keeping the highest or the lowest score doesn't depend on the order. */
const COMMUTING_OPTION = /^(gt|lt)$/;

function shapeOf(request: Request): Shape | undefined {
  const { name } = request.command;
  const plain = shapes.get(name);
  if (plain === undefined || (name !== "zadd" && name !== "geoadd")) return plain;
  let first = plain.first;
  const conditions: string[] = [];
  for (; OPTION.test(textOf(request, first)); first++) {
    if (!request.isWord(first, "ch")) conditions.push(textOf(request, first).toLowerCase());
  }
  if (conditions.length === 0) return { ...plain, first };
  const condition = conditions.join();
  return { ...plain, first, verb: "adjust", sum: COMMUTING_OPTION.test(condition) ? condition : undefined };
}

const NO_CHANGE: PartChange = { type: "", verb: "assign", parts: [] };

export class RedisParts implements PartCodec {
  /** `parse` returns undefined for an effect with several commands. Its result is valid until the next call. */
  constructor(readonly parse: (effect: Effect) => Request | undefined) {}

  changesOf(effects: readonly Effect[]): readonly (PartChange | undefined)[] {
    const changes = effects.map((effect) => this.#changeOf(effect));
    // TOUCH follows an increment that may be rounded or overflow (sums.ts). Otherwise it stands for a MOVE or COPY.
    if (!changes.includes(NO_CHANGE)) return changes;
    const isMark = changes.some((change) => change?.sum === INTEGERS);
    return changes.map((change) =>
      change === NO_CHANGE
        ? isMark ? change : undefined
        : change?.sum === INTEGERS
        ? { ...change, sum: undefined }
        : change
    );
  }
  #changeOf(effect: Effect): PartChange | undefined {
    const request = effect.kind === EffectKind.Overwrite ? undefined : this.parse(effect);
    if (request?.command.name === "touch") return NO_CHANGE;
    const found = request && shapeOf(request);
    if (request === undefined || found === undefined) return request && streamChangeOf(request);
    const { type, verb, sum, first, step, offset } = found;
    if (step === 0) return { type, verb, sum, parts: [""] };
    const parts: string[] = [];
    for (let arg = first + offset; arg < request.argCount; arg += step) parts.push(textOf(request, arg));
    return { type, verb, sum, parts };
  }

  roleOf(effect: Effect): SequenceRole | undefined {
    const request = mayChangeStream(effect) ? this.parse(effect) : undefined;
    return request && streamRoleOf(request);
  }

  restrict(effect: Effect, isKept: (part: string) => boolean): Effect {
    const request = this.parse(effect)!;
    const found = shapeOf(request);
    if (found === undefined) return restrictPending(effect, request, isKept);
    const { first, step, offset } = found;
    if (step === 0) return effect;
    const args: (string | Uint8Array)[] = Array.from({ length: first }, (_, arg) => request.arg(arg));
    for (let arg = first; arg < request.argCount; arg += step) {
      if (!isKept(textOf(request, arg + offset))) continue;
      for (let i = 0; i < step; i++) args.push(request.arg(arg + i));
    }
    if (args.length === request.argCount) return effect;
    if (request.command.name === "hpexpireat") args[first - 1] = String(args.length - first);
    return { ...effect, bytes: encodeCommands([args]), elements: [] };
  }

  isDeletion(bytes: Uint8Array, start: number): boolean {
    const name = bytes.indexOf(LF, start) + 1;
    return DELETIONS.some((text) => equalsIgnoreCase(bytes, name, name + text.length, text));
  }
  resetOf(deletion: Effect, newer: readonly Effect[]): Effect | undefined {
    if (!this.isDeletion(deletion.bytes, 0)) return undefined;
    let sum = 0;
    for (const effect of newer) {
      if (effect.kind === EffectKind.Expiry) continue;
      const request = this.parse(effect);
      sum += (request && amountOf(request)) ?? NaN;
      if (!Number.isSafeInteger(sum)) return undefined;
    }
    return overwrite({ database: deletion.database, key: deletion.keys[0]! }, "SET", String(sum), "XX", "KEEPTTL");
  }
  reorderingOf(key: KeyName, effects: readonly Effect[]): Reordering | undefined {
    return reorderingOf(key, effects, this.parse);
  }
  expiryOf(key: KeyName, time: number): Effect {
    return { ...overwrite(key, "PEXPIREAT", String(time)), kind: EffectKind.Expiry, elements: [String(time)] };
  }
  countCommand(type: string, key: KeyName): ClientCommand | undefined {
    const name = countCommands[type];
    return name === undefined ? undefined : { ...asWrite(overwrite(key, name)), kind: CommandKind.Read };
  }
}

/** Other changes to a stream have a single part. */
function restrictPending(effect: Effect, request: Request, isKept: (part: string) => boolean): Effect {
  const [first, end] = pendingArgsOf(request) ?? [0, 0];
  const { parts } = streamChangeOf(request)!;
  const args = Array.from({ length: request.argCount }, (_, arg) => request.arg(arg))
    .filter((_, arg) => arg < first || arg >= end || isKept(parts[arg - first]!));
  return { ...effect, bytes: encodeCommands([args]) };
}

function textOf(request: Request, arg: number): string {
  return decodeLatin1(request.bytes, request.argStart(arg), request.argEnd(arg));
}
