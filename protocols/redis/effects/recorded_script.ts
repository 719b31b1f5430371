/**
 * Instruments a Lua script so that it reports each of its changes when a server runs it. Its `redis.call` and
 * `redis.pcall` run the command, and publish it with its reply, in MessagePack:
 *
 *     run, reply, [SPOP, pool]       the last argument of the script is `run`, which the script itself doesn't see
 *     run, user_script:5:            redis.call has raised an error there
 *     run:2, reply, [SET, k, [2]]    `run` lists the large elements of ARGV, which a message only refers to
 *
 * Where the effect depends on more than the reply, additional commands follow: `PEXPIREAT` with the time at which a key
 * expires, `XTRIM` with the length of a stream, and `RESTORE` with the value of a key that an unknown command or option
 * may have changed. `HINCRBY` and similar commands are followed by the values and the expiry times of its fields
 * (fields.ts). `XNACK` and similar commands are followed by the length of the stream, or by its value, its expiry time
 * and its length (later_streams.ts). With several datacenters, a removal by range is followed by its members
 * (shared.ts), and `run` ends with `!` and the marks of the keys, by which writes are refused (merged_writes.ts).
 *
 * The messages go to a shard channel, because clients can't match those with a pattern. Where the node can't subscribe
 * to one, the script returns them instead: `[[message, ...], its own reply or error]`.
 *
 * If a change can't be reported, the script ends with an error that contains `UNRECORDED`.
 */
import { createHash } from "node:crypto";
import { concatBytes, encode, LF } from "../../../core/lib/bytes.ts";
import { Access } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { KnownOptions } from "../commands/log_rules/options.ts";
import { MARK_CHANNEL } from "../commands/message_codec.ts";
import { rows } from "../commands/rows.ts";
import { TRY_CHANNEL } from "../wire/try_codec.ts";
import { laterStreamWrites } from "./later_streams.ts";
import type { LoggedEffects } from "./logged_effects.ts";
import { KeyMark, OTHER_PRODUCER, replacing, wholeValueRefusal } from "./merged_writes.ts";
import { type Script, startOfCode } from "./scripts.ts";
import { MEMBERS_MAX, RANKS_MAX } from "./shared.ts";

export interface RecordedScript {
  readonly text: Uint8Array;
  /** The text for SCRIPT LOAD. It differs from `text`, because a server may evict a script that EVAL loaded first. */
  readonly loadedText: Uint8Array;
  /** The SHA-1 of `loadedText`. */
  readonly hash: string;
  /** The last line of the client's code. Errors raised by redis.call have a higher line number. */
  readonly lastLine: number;
  /** If the writer's runtime changes, the script must be instrumented again. */
  readonly runtime: Uint8Array;
}

export const UNRECORDED = "DYNOMITE_UNRECORDED";

/** Wraps the script in a vararg function. As in Redis, the script's `...` is empty. */
const HEAD = encode("local main=function(redis,server,...) ");

/** The parts of the runtime that publish the messages, and that run the script. */
const PUBLISHING = {
  TELL: `
local function publish(...) must('SPUBLISH',CHANNEL,pack(run,...)) end
local function tellPlace(place) call('SPUBLISH',CHANNEL,pack(run,place)) end`,
  RUN: `
local result=main(library,library)
return lost or result`,
};
/** The runtime parts for scripts that return their messages. Errors are formatted as by Redis' error handler. */
const RETURNING = {
  TELL: `
local told={}
local function publish(...) told[#told+1]=pack(run,...) end
local tellPlace=publish`,
  RUN: `
local _,result=xpcall(function() return main(library,library) end,function(problem)
  local _,place=pcall(error,'',3)
  if place=='' then _,place=pcall(error,'',4) end
  local text=type(problem)~='table' and 'ERR '..tostring(problem) or
    type(problem.err)=='string' and problem.err or 'ERR unknown error'
  return {err=text..' script: '..hash..', on @user_script:'..(string.match(place,':(%d+): $') or 1)..'.'}
end)
return lost or {told,result}`,
};

/**
 * Kinds of commands: 0 reads, 1 has an effect that follows from its reply. Versions differ in how they write a number
 * that isn't a small integer, so `digits` asks the server. After `redis.setresp(3)` a missing value is nil, which would
 * shorten a list, and false otherwise. `addedTo` returns something that XADD changes unless it finds a duplicate. It
 * asks XINFO last, which takes time for each producer. `hideDatabases` makes the server refuse the databases that
 * clients can't use, one of which has the journal.
 */
const RUNTIME = `
local redis,run,kinds,known,selects=redis,ARGV[#ARGV],{},{},{}
ARGV[#ARGV]=nil
local marks
if IS_SHARED then run,marks=string.match(run,'([^!]*)!?(.*)') end
local call,pack,find,upper,format=redis.pcall,cmsgpack.pack,string.find,string.upper,string.format
if find(run,':',1,true) then
  local large,packAll={},pack
  for index in string.gmatch(run,':(%d+)') do large[ARGV[tonumber(index)]]={tonumber(index)} end
  pack=function(...)
    local parts={...}
    if type(parts[3])=='table' then
      local args={}
      for i,arg in ipairs(parts[3]) do args[i]=large[arg] or arg end
      parts[3]=args
    end
    return packAll(unpack(parts,1,select('#',...)))
  end
end
local lost
local function must(...)
  local value=call(...)
  if type(value)=='table' and value.err then
    lost={err='${UNRECORDED} '..value.err}
    error(lost)
  end
  return value
end
TELL
local function kindOf(name)
  if type(name)~='string' then return 0 end
  local word=' '..upper(name)..' '
  if find(READS,word,1,true) then return 0 end
  if find(' EXPIRE PEXPIRE ',word,1,true) then return 2 end
  if find(' SET SETEX PSETEX GETEX RESTORE ',word,1,true) then return 3 end
  if find(' XADD XTRIM ',word,1,true) then return 4 end
  if word==' PUBLISH ' or word==' SPUBLISH ' then return 8 end
  if word==' SORT ' then return 5 end
  if find(FIELD_WRITES,word,1,true) then return 7 end
  if IS_SHARED and find(word,'^ ZREMRANGEBY') then return 9 end
  return find(WRITES,word,1,true) and 1 or 6
end
local function membersOf(args)
  local by=string.sub(upper(args[1]),10)
  if by~='BYRANK' then return call('ZRANGE',args[2],args[3],args[4],by,'LIMIT',0,${MEMBERS_MAX}) end
  local start,stop=tonumber(args[3]),tonumber(args[4])
  local last=start+${MEMBERS_MAX - 1}
  if start>=0 and stop<0 then last=start+${
  RANKS_MAX - 1
} else last=math.min(last,start<0 and stop>=0 and -1 or stop) end
  return call('ZRANGE',args[2],args[3],format('%.0f',last))
end
local function fieldsOf(args)
  if find(upper(args[1]),'^HINCR') then return {args[3]} end
  local i=3
  while upper(args[i])~='FIELDS' do i=i+1 end
  local fields,step={},upper(args[1])=='HSETEX' and 2 or 1
  for n=1,tonumber(args[i+1]) do fields[n]=args[i+2+(n-1)*step] end
  return fields
end
local function optionsOf(name)
  OPTIONS
end
local function hasUnknown(args,options)
  local i=options[1]+(options.keys and tonumber(args[options.keys]) or 0)
  while i<=#args do
    local values=options[upper(args[i])]
    if values then
      if values==1 and find(args[i+1] or '','^[=~]$') then values=2 end
      i=i+values+1
    elseif find(args[i],'^%a') then return true
    elseif options.ends then return false
    else i=i+1 end
  end
  return false
end
local function digits(n)
  if n%1==0 and n<1e17 and n>-1e17 and (n~=0 or 1/n>0) then return end
  local text=call('ECHO',n)
  return type(text)=='string' and text or format('%.17g',n)
end
local function copy(key)
  local value,time=must('DUMP',key),must('PEXPIRETIME',key)
  if value and time~=-2 then publish({ok='OK'},'RESTORE',key,time<0 and 0 or time,value,'REPLACE','ABSTTL')
  else publish(1,'DEL',key) end
end
local function laterOptionsOf(name)
  LATER_STREAMS
end
local function addedTo(args)
  local key,trims=args[2],false
  for i=3,#args do
    local word=type(args[i])=='string' and #args[i]<7 and upper(args[i])
    trims=trims or word=='MAXLEN' or word=='MINID'
  end
  if not trims then return call('XLEN',key) end
  local top=call('XREVRANGE',key,'+','-','COUNT',1)[1]
  if top then return top[1] end
  local facts=call('XINFO','STREAM',key)
  if facts.err=='ERR no such key' then return 0 end
  if facts.map then return facts.map['entries-added'] end
  for i=1,#facts,2 do if facts[i]=='entries-added' then return facts[i+1] end end
end
local function hideDatabases(args)
  local name,found=upper(args[1])
  for i=2,#args do
    local text=tostring(args[i])
    local isIndex=name=='SELECT' or name=='SWAPDB' or name=='MOVE' and i==3 or i>4 and upper(tostring(args[i-1]))=='DB'
    if isIndex and #text<10 and find(text,'^[1-9]%d*$') and tonumber(text)>=DATABASES then args[i],found='-1',true end
  end
  return found
end
MERGING
local function wrap(raises)
  return function(...)
    local name=...
    local kind=kinds[name]
    if not kind then
      kind=kindOf(name)
      if name then
        kinds[name]=kind
        known[name]=kind>0 and optionsOf(upper(name))
        selects[name]=kind>0 and find(' SELECT SWAPDB MOVE COPY ',' '..upper(name)..' ',1,true)
      end
    end
    local args,value=kind~=0 and {...}
    local converted,refusal=false
    if args then
      for i=2,#args do
        local text=type(args[i])=='number' and digits(args[i])
        if text then args[i]=text converted=true end
      end
      if selects[name] and hideDatabases(args) then converted=true end
      if IS_SHARED then
        local isValid,found=pcall(refusalOf,kind,args,known[name])
        refusal=isValid and found
        if kind==4 and select(2,pcall(trimExactly,args))==true then converted=true end
      end
    end
    local added=kind==4 and upper(name)=='XADD' and select(2,pcall(hasUnknown,args,known[name]))==true and addedTo(args)
    local members=kind==9 and select(2,pcall(membersOf,args))
    local denial=kind==6 and call('COMMAND','GETKEYS','GET','k').err
    local isMarked=kind==8 and args[2]~='${TRY_CHANNEL}' and call('PUBLISH','${MARK_CHANNEL}','logged')
    if denial then value={err='ERR Dynomite: '..name..' needs COMMAND GETKEYS to be replicated: '..denial}
    elseif refusal then value={err=refusal}
    elseif converted then value=call(unpack(args)) else value=call(...) end
    if isMarked then call('PUBLISH','${MARK_CHANNEL}','end') end
    if type(value)=='table' and value.err then
      if not raises then return value end
      local _,place=pcall(error,'',3)
      tellPlace(place)
      error(value)
    end
    if kind==0 or (kind==6 and value==0 and upper(name)=='MSETEX') then return value end
    local key=args[2]
    if known[name] and kind~=2 and hasUnknown(args,known[name]) then kind=6 end
    if kind==2 then
      if value==0 then return value end
      local time=must('PEXPIRETIME',key)
      if time>0 then publish(1,'PEXPIREAT',key,time,unpack(args,4))
      elseif #args>3 then publish(1,'PEXPIREAT',key,0,unpack(args,4))
      else publish(1,'DEL',key) end
    elseif kind==9 then
      if value>0 then publish(value,args,type(members)=='table' and {unpack(members,1,math.min(value,#members))} or {}) end
    elseif kind==5 then
      local has={}
      for i=3,#args do has[upper(args[i])]=true end
      if has.BY and has.ALPHA then
        for i=3,#args-1 do if upper(args[i])=='STORE' then copy(args[i+1]) end end
      elseif has.STORE then publish(value,args) end
    elseif kind==7 then
      local fields=fieldsOf(args)
      local values,times=must('HMGET',key,unpack(fields)),must('HPEXPIRETIME',key,'FIELDS',#fields,unpack(fields))
      local isList=type(value)=='table' and not value.double
      local reply=isList and {} or value
      for i=1,#fields do
        values[i]=values[i] or false
        if isList then reply[i]=value[i] or false end
      end
      publish(reply,args,{values,times})
    elseif kind==6 and laterOptionsOf(upper(name)) then
      local isDuplicate=added and added==addedTo(args)
      local state=must('XLEN',key)
      if not USES_LATER or added==nil or hasUnknown(args,laterOptionsOf(upper(name))) then
        state={must('DUMP',key) or false,must('PEXPIRETIME',key),state}
      end
      publish(not isDuplicate and value or false,args,state)
    elseif IS_SHARED and kind==6 and isChange(args,value) then
      publish(value,args,upper(name)=='INCREX' and {must('DUMP',key) or false,must('PEXPIRETIME',key)} or {})
    elseif kind==6 then
      if kinds[name]~=6 then must('COMMAND','GETKEYS','GET','k') end
      local keys=call('COMMAND','GETKEYS',unpack(args))
      if keys.err then publish(value,args) else for i=1,#keys do copy(keys[i]) end end
    else
      local time=kind==3 and #args>3 and must('PEXPIRETIME',key) or 0
      if IS_SHARED and time>0 and upper(name)=='SET' then
        for i=4,#args-1 do
          local isValue=i>4 and find(upper(args[i-1]),'^IF')
          if not isValue and find(upper(args[i]),'^[EP]X$') then args[i],args[i+1]='PXAT',time end
        end
        time=0
      end
      publish(value,args)
      if kind==3 then
        if time>0 then publish(1,'PEXPIREAT',key,time) end
      elseif kind==4 and value then
        for i=3,6 do
          if args[i]=='~' and find(upper(args[i-1]),'^M[AI][XN]') then
            local limit=upper(args[i-1])=='MAXLEN' and tonumber(args[i+1]) or 0
            publish(1,'XTRIM',key,'MAXLEN',math.max(must('XLEN',key),math.min(limit,2^31)))
            break
          end
        end
      end
    end
    return value
  end
end
local library=setmetatable({call=wrap(true),pcall=wrap(false)},{__index=redis})
if lists then for name in pairs(redis) do library[name]=library[name] end end
RUN`;

/**
 * The part of the runtime for several datacenters, which follows merged_writes.ts. `isChange` is true for a write with a
 * form for them, unless Lua has rounded its reply.
 */
const MERGING = `
local markByKey={}
for i=1,#marks-1 do markByKey[KEYS[i]]=string.sub(marks,i+1,i+1) end
local function markOf(key)
  return markByKey[tostring(key)] or marks=='' and '${KeyMark.Home}' or string.sub(marks,1,1)
end
local function refusalOf(kind,args,options)
  local name=upper(args[1])
  if name=='XADD' and markOf(args[2])=='${KeyMark.OtherProducer}' then return '${OTHER_PRODUCER}' end
  if kind==2 or (kind~=6 and not options) then return end
  if find(' MSETEX INCREX ${[...replacing].join(" ").toUpperCase()} ',' '..name..' ',1,true) then return end
  options=laterOptionsOf(name) or options
  if options and not hasUnknown(args,options) or find(name,'^FT%.') and not find(name,'^FT%.SUG') then return end
  for _,key in ipairs(call('COMMAND','GETKEYS',unpack(args))) do
    if markOf(key)~='${KeyMark.Home}' then return 'ERR Dynomite: This '..name..'${wholeValueRefusal("")}' end
  end
end
local function trimExactly(args)
  local options,i,tilde,limit=laterOptionsOf(upper(args[1])),3
  while args[i] and options[upper(args[i])] do
    local word=upper(args[i])
    if word=='LIMIT' then limit=i end
    if find(word,'^M') and find(args[i+1],'^[=~]$') then
      i=i+1
      tilde=word=='MINID' and args[i]=='~' and i
    end
    i=i+1+options[word]
  end
  if not tilde or markOf(args[2])=='${KeyMark.Home}' then return end
  args[tilde]='='
  for _=1,limit and 2 or 0 do table.remove(args,limit) end
  return true
end
local function isChange(args,value)
  local name=upper(args[1])
  if name=='INCREX' then return type(value[2])~='number' or math.abs(value[2])<2^53 end
  for i=name=='MSETEX' and 3+2*args[2] or #args+1,#args do if upper(args[i])=='KEEPTTL' then return true end end
end`;

function optionsOf(usesLaterCommands: boolean): string {
  return Object.entries(rows).flatMap(([name, { options, laterOptions }]) =>
    options ? returning(name, (usesLaterCommands && laterOptions) || options) : []
  ).join(" ");
}
const LATER_STREAMS = [...laterStreamWrites].map(([name, options]) => returning(name, options)).join(" ");

/** Lua that returns the options of a command: `{4,['NX']=0,['EX']=1}`. An index is one higher in Lua. */
function returning(name: string, { from, keyCountArg, words, endAtValue }: KnownOptions): string {
  const fields = words.map(([word, values]) => `['${word.toUpperCase()}']=${values}`);
  if (endAtValue) fields.push("ends=true");
  if (keyCountArg > 0) fields.push(`keys=${keyCountArg + 1}`);
  return `if name=='${name.toUpperCase()}' then return {${[from + 1, ...fields].join(",")}} end`;
}

type EffectForms = Pick<LoggedEffects, "usesLaterCommands" | "logsAbsent">;

export class ScriptWriter {
  readonly #table: CommandTable;
  /** The channel of the messages; undefined if scripts return them. */
  readonly #channel: string | undefined;
  readonly #effects: EffectForms;
  readonly #databases: number;
  /** What `#runtime` was built for. */
  #rowCount = 0;
  #usesLaterCommands = false;
  #logsAbsent = false;
  #runtime: Uint8Array = new Uint8Array(0);

  /** Scripts can use the first `databases` of the server. */
  constructor(table: CommandTable, effects: EffectForms, channel: string | undefined, databases: number) {
    this.#databases = databases;
    this.#effects = effects;
    this.#table = table;
    this.#channel = channel;
  }

  write({ text, hash: ownHash, facts }: Script): RecordedScript {
    const codeStart = startOfCode(text);
    const end = encode(`\nend local hash,lists='${ownHash}',${facts.listsLibrary} `);
    const code = [text.subarray(0, codeStart), HEAD, text.subarray(codeStart), end, this.#findRuntime()];
    const loadedText = concatBytes(...code, encode(" "));
    const lastLine = text.reduce((count, byte) => byte === LF ? count + 1 : count, 1);
    const hash = createHash("sha1").update(loadedText).digest("hex");
    return { text: loadedText.subarray(0, -1), loadedText, hash, lastLine, runtime: this.#runtime };
  }
  isCurrent({ runtime }: RecordedScript): boolean {
    return runtime === this.#findRuntime();
  }

  /** Returns the Lua runtime. It is rebuilt when the known commands of this server or the others change. */
  #findRuntime(): Uint8Array {
    const { byName } = this.#table;
    const { usesLaterCommands, logsAbsent } = this.#effects;
    const hasSameForms = this.#usesLaterCommands === usesLaterCommands &&
      this.#logsAbsent === logsAbsent;
    if (this.#rowCount === byName.size && hasSameForms) return this.#runtime;
    this.#logsAbsent = logsAbsent;
    this.#usesLaterCommands = usesLaterCommands;
    this.#rowCount = byName.size;
    const reads: string[] = [];
    const writes = ["SELECT", "PUBLISH", "SPUBLISH"];
    const fields = byName.has("hpexpiretime") ? ["HINCRBY", "HINCRBYFLOAT"] : [];
    for (const { name, access, effect } of byName.values()) {
      const word = name.split("|")[0]!.toUpperCase();
      if (effect === "fields") fields.push(word);
      const isCopied = effect === "values";
      if (access === Access.Write) { if (!isCopied && !writes.includes(word)) writes.push(word); }
      else if (!writes.includes(word) && !reads.includes(word)) reads.push(word);
    }
    const names = {
      CHANNEL: `'${this.#channel}'`,
      READS: `' ${reads.filter((name) => !writes.includes(name)).join(" ")} '`,
      WRITES: `' ${writes.join(" ")} '`,
      OPTIONS: optionsOf(usesLaterCommands),
      LATER_STREAMS,
      DATABASES: String(this.#databases),
      IS_SHARED: String(logsAbsent),
      USES_LATER: String(usesLaterCommands),
      FIELD_WRITES: `' ${fields.join(" ")} '`,
    };
    const form = { ...this.#channel === undefined ? RETURNING : PUBLISHING, MERGING: logsAbsent ? MERGING : "" };
    const code = RUNTIME.replace(/\b(?:TELL|RUN|MERGING)\b/g, (name) => form[name as keyof typeof form]).replace(
      /CHANNEL|READS|WRITES|OPTIONS|FIELD_WRITES|LATER_STREAMS|USES_LATER|IS_SHARED|DATABASES/g,
      (name) => names[name as keyof typeof names],
    );
    // The runtime is a single line that follows the script.
    return this.#runtime = encode(code.replaceAll(/\s*\n\s*/g, " "));
  }
}
