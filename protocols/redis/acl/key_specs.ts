/** Lua code that finds the keys of a command, for the code around scripts that checks permissions or owners. */
import { encode } from "../../../core/lib/bytes.ts";
import { Access, Routing } from "../../../core/pipeline/request.ts";
import type { KeySpec } from "../commands/command_metadata.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { luaText } from "../effects/lua/literals.ts";
import { accessesOf } from "./key_accesses.ts";

/**
 * `a` is a command with its arguments, all strings or numbers. The code needs the local variables `find` and `lower`.
 *
 *     commandOf(a)      its name, such as 'object|freq'; its specifications, which are false if it uses keys that it
 *                       doesn't name, and nil if it is unknown; and whether it writes
 *     keysOf(a,specs)   a list of {index in a, needed permissions, is written}, and whether a key count is invalid
 */
const READER = `
local described={}
local function describe(name)
  described[name]=described[name] or {specsOf(' '..name..' ')}
  return described[name][1],described[name][2]
end
local function commandOf(a)
  local name=lower(a[1])
  local specs,writes=describe(name)
  if specs~=true then return name,specs,writes elseif not a[2] then return name,{} end
  name=name..'|'..lower(a[2])
  specs,writes=describe(name)
  return name,specs or {},writes
end
local function addKeys(keys,a,first,needs,writes,_,_,last,step,limit,count)
  if count then
    local number=tonumber(a[first+count]) or 0
    first=first+last
    last=first+(number-1)*step
    keys.isInvalid=keys.isInvalid or number<1 or number%1~=0 or last>#a
  elseif limit>1 then last=first+(#a+1-first)/limit-1
  else last=last<0 and #a+1+last or first+last end
  for i=first,math.min(last,#a),step do keys[#keys+1]={i,needs,writes} end
end
local function keysOf(a,specs)
  local keys={}
  for _,spec in ipairs(specs) do
    local from,word=spec[3],spec[4]
    if not word then addKeys(keys,a,from+1,unpack(spec)) else
      for i=from<0 and #a+1+from or from+1,from<0 and 2 or #a-1,from<0 and -1 or 1 do
        if lower(a[i])==word then
          addKeys(keys,a,i+1,unpack(spec))
          if spec[5]<0 then break end
        end
      end
    end
  end
  return keys,keys.isInvalid
end`.replaceAll(/\s*\n\s*/g, " ");

/** Returns one line that defines the functions of `READER`. Commands with equal specifications share a statement. */
export function writeSpecs(table: CommandTable): string {
  const rows = [...table.byName.values()].filter((row) => !row.name.includes("|") || accessesOf(row).length > 0);
  const statements = [...Map.groupBy(rows, specsOf)].sort(([, a], [, b]) => b.length - a.length)
    .map(([specs, group]) => whenAmong(group.map(({ name }) => name).join(" "), specs));
  return `local function specsOf(word) ${statements.join(" ")} end${READER}`;
}

/** A statement that returns `result` if the variable `word`, a name between spaces, is one of the names. */
export function whenAmong(names: string, result: string): string {
  return `if find(${luaText(encode(` ${names} `))},word,1,true) then return ${result} end`;
}

function specsOf(row: RedisCommand): string {
  const { name, routing, access, subcommands, isLearned } = row;
  if (subcommands !== undefined) return "true";
  const specs = accessesOf(row).flatMap(({ spec, needs }) => specOf(spec, needs, name));
  const isUnnamed = specs.length === 0 && (routing === Routing.AllNodes || isLearned);
  return `${isUnnamed ? "false" : `{${specs.join()}}`},${access === Access.Write}`;
}

/**
 * `{needs, is written, from, keyword, last, step, limit, count}`. The keys begin at argument `from`, or after the keyword,
 * which is searched from there. With `count`, the offset of their number, `last` is the offset of the first key.
 */
function specOf({ begin_search: begin, find_keys: find, flags }: KeySpec, needs: number, name: string): string[] {
  if (begin.type === "unknown" || find.type === "unknown") return [];
  // Redis calls the keys of XREADGROUP read-only, although it changes their consumer groups.
  const isWritten = !flags.includes("RO") || name === "xreadgroup";
  const start = begin.type === "index"
    ? [begin.spec.index, false]
    : [begin.spec.startfrom, luaText(encode(begin.spec.keyword.toLowerCase()))];
  const keys = find.type === "range"
    ? [find.spec.lastkey, find.spec.keystep, find.spec.limit]
    : [find.spec.firstkey, find.spec.keystep, 0, find.spec.keynumidx];
  return [`{${[needs, isWritten, ...start, ...keys].join()}}`];
}
