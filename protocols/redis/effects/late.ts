/** Effects of other datacenters that would fail if they arrive behind newer changes of their key. */
import { equalsIgnoreCase } from "../../../core/lib/bytes.ts";
import type { Effect } from "../../../core/effects/effect.ts";
import { commandOf } from "../wire/build_request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { RedisRequestParser } from "../wire/request_parser.ts";
import { idArgOf } from "./streams.ts";

/** Redis refuses an ID that isn't above the last one of the stream. Then the entry gets the next one. */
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

export function lateFormIn(table: CommandTable): (effect: Effect) => Effect {
  const parser = new RedisRequestParser(table, { maxRequestBytes: Infinity });
  return (effect) => {
    const { bytes } = effect;
    const name = bytes.indexOf(0x0a, bytes.indexOf(0x0a) + 1) + 1;
    if (!equalsIgnoreCase(bytes, name, name + 4, "xadd") || bytes[name + 4] !== 0x0d) return effect;
    parser.reset();
    if (parser.parse(bytes, 0, bytes.length) !== bytes.length) return effect;
    const { request } = parser;
    const args = Array.from({ length: request.argCount - 2 }, (_, i) => request.arg(i + 2));
    const place = String(idArgOf(request) - 1);
    return { ...effect, bytes: commandOf("EVAL", ADD, "1", request.arg(1), place, ...args) };
  };
}
