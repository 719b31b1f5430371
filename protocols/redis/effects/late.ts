/** Support for merging late effects, which arrive after newer changes to their keys. */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { assert } from "../../../core/lib/assert.ts";
import { decodeLatin1, equalsIgnoreCase } from "../../../core/lib/bytes.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { findKeys } from "../commands/multi_key.ts";
import { RedisRequestParser } from "../commands/request_parser.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { RedisConditions } from "./conditions.ts";
import { SCRIPT_ARGS_MAX } from "./later_streams.ts";
import { RedisParts } from "./parts.ts";
import { idArgOf } from "./streams.ts";
import { asFloatIncrement, FLOAT_SUM } from "./sums.ts";

/** An XADD that falls back to the next free ID if Redis rejects its ID as not greater than the stream's last ID. */
const ADD = `
local key,place=KEYS[1],tonumber(ARGV[1])
table.remove(ARGV,1)
local reply=redis.pcall('XADD',key,unpack(ARGV))
if type(reply)~='table' or not reply.err then return reply end
local facts=redis.call('XINFO','STREAM',key)
for i=1,#facts,2 do
  if facts[i]=='last-generated-id' then ARGV[place]=string.match(facts[i+1],'%d+')..'-*' end
end
return redis.call('XADD',key,unpack(ARGV))`;

export class LateEffects {
  readonly #parser: RedisRequestParser;
  readonly #keys = new KeyList();
  readonly parts = new RedisParts((effect) => this.#parse(effect));
  readonly conditions = new RedisConditions((effect) => this.#parse(effect));

  constructor(table: CommandTable) {
    this.#parser = new RedisRequestParser(table, { maxRequestBytes: Infinity });
  }

  /** Returns a form of the effect that still succeeds after newer changes to its key. */
  readonly lateForm = (effect: Effect): Effect => {
    const { bytes, kind, elements } = effect;
    // Redis refuses INCR if the value isn't an integer.
    if (kind === EffectKind.Commutative && elements[0] === FLOAT_SUM) {
      const args = asFloatIncrement(this.#parse(effect)!);
      return args === undefined ? effect : { ...effect, bytes: encodeCommands([args]) };
    }
    const name = bytes.indexOf(0x0a, bytes.indexOf(0x0a) + 1) + 1;
    if (!equalsIgnoreCase(bytes, name, name + 4, "xadd") || bytes[name + 4] !== 0x0d) return effect;
    const request = this.#parse(effect);
    if (request === undefined || request.argCount > SCRIPT_ARGS_MAX) return effect;
    const args = Array.from({ length: request.argCount - 2 }, (_, i) => request.arg(i + 2));
    const place = String(idArgOf(request) - 1);
    return { ...effect, bytes: encodeCommands([["EVAL", ADD, "1", request.arg(1), place, ...args]]) };
  };
  /** Returns all keys that the effect reads or writes. */
  readonly keysOf = (effect: Effect): readonly KeyName[] => {
    const request = this.#parse(effect);
    assert(request !== undefined, "an effect that reads other keys is one command");
    const keys = this.#keys;
    keys.clear();
    findKeys(request, keys);
    const textAt = (arg: number) => decodeLatin1(request.bytes, request.argStart(arg), request.argEnd(arg));
    return Array.from(keys.args.subarray(0, keys.count), (arg) => ({ database: effect.database, key: textAt(arg) }));
  };

  /** Parses an effect. Returns undefined if it has several commands, as effects that copy a value do. */
  #parse({ bytes }: Effect): Request | undefined {
    this.#parser.reset();
    return this.#parser.parse(bytes, 0, bytes.length) === bytes.length ? this.#parser.request : undefined;
  }
}
