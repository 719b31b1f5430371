/** Recognizes locks, pops and additions to streams, also in transactions and scripts. */
import type { EffectJudge, ExclusiveKind, ExclusiveUseCodec } from "../../../core/contracts/exclusive_uses.ts";
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import type { RequestParser } from "../../../core/frontend/protocol.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";

const POP = /^b?(lpop|rpop|lmpop|lmove|rpoplpush|zpopmin|zpopmax|zmpop)$/;
/** The effect of a script doesn't show its condition, so only a random token marks a lock. */
const TOKEN = /^(?=.*[a-z])(?=.*\d).{16,}$/i;
const PLAIN_WRITES: ReadonlySet<string> = new Set(
  "setex psetex mset getex del unlink expire pexpire expireat pexpireat persist hset hmset hdel".split(" "),
);
const EFFECT_BYTES_MAX = 512;

export class ExclusiveUses implements ExclusiveUseCodec {
  readonly #parser: RequestParser;
  readonly #commandsOf: (request: Request) => readonly Request[];

  constructor(parser: RequestParser, commandsOf: (request: Request) => readonly Request[]) {
    this.#parser = parser;
    this.#commandsOf = commandsOf;
  }

  isPlain(request: Request): boolean {
    const { command: { name, access, scripts, byPrimary }, argCount } = request;
    if (name === "set") return argCount === 3 || (argCount === 5 && /^[ep]x(at)?$/i.test(textOf(request, 3)));
    return access === Access.Read ? scripts === undefined && byPrimary === undefined : PLAIN_WRITES.has(name);
  }
  judgeOf(request: Request | undefined): EffectJudge | undefined {
    if (request === undefined) return this.#judgeQueues;
    const commands = this.#commandsOf(request);
    if (commands.some(({ command }) => command.scripts === "run")) return this.#judgeScript;
    if (commands.some(({ command }) => POP.test(command.name))) {
      return (effect, all) => effect.kind === EffectKind.Remove ? "pop" : this.#judgeQueues(effect, all);
    }
    const kinds = new Map<string, ExclusiveKind>();
    for (const one of commands) {
      const kind = kindOf(one);
      if (kind !== undefined) kinds.set(textOf(one, 1), kind);
    }
    if (kinds.size === 0) return undefined;
    return (effect, all) => {
      const kind = kinds.get(effect.keys[0]!);
      // Many clients keep a list of recent items with LPUSH, LTRIM and LRANGE.
      const isDrained = ["del", "unlink", "ltrim"].includes(this.#nameOf(effect)) && !isAddedTo(effect, all);
      return kind !== "drain" || isDrained ? kind : undefined;
    };
  }
  valueOf(effect: Effect): string | undefined {
    const request = effect.bytes.length > EFFECT_BYTES_MAX ? undefined : this.#parse(effect);
    const name = request?.command.name;
    return name === "set" || name === "setnx" ? textOf(request!, 2) : undefined;
  }

  /** A pop from a list is logged as LREM. A script that also adds to the list only reorders it. */
  readonly #judgeQueues: EffectJudge = (effect, all) => {
    const name = this.#nameOf(effect);
    return name === "xadd" ? "append" : name === "lrem" && !isAddedTo(effect, all) ? "pop" : undefined;
  };
  readonly #judgeScript: EffectJudge = (effect, all) =>
    TOKEN.test(this.valueOf(effect) ?? "") ? "lock" : this.#judgeQueues(effect, all);

  #nameOf(effect: Effect): string {
    return this.#parse(effect)?.command.name ?? "";
  }
  #parse({ bytes }: Effect): Request | undefined {
    this.#parser.reset();
    return this.#parser.parse(bytes, 0, bytes.length) < 0 ? undefined : this.#parser.request;
  }
}

function kindOf(request: Request): ExclusiveKind | undefined {
  const { name } = request.command;
  if (request.argCount < 3) return undefined;
  for (let arg = 3; name === "set" && arg < request.argCount; arg++) if (request.isWord(arg, "nx")) return "lock";
  return name === "setnx" ? "lock" : name === "xadd" ? "append" : name === "lrange" ? "drain" : undefined;
}

function isAddedTo({ keys: [key] }: Effect, all: readonly Effect[]): boolean {
  return all.some(({ kind, keys }) => kind === EffectKind.Add && keys[0] === key);
}

function textOf(request: Request, arg: number): string {
  return decodeLatin1(request.bytes, request.argStart(arg), request.argEnd(arg));
}
