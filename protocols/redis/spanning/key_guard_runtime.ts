/**
 * The Lua code of a guard (key_guard.ts), which fills in the names in capitals. It follows the scripts as one line, so
 * it has no comments. `a` is a command with its arguments, and a name is in lower case.
 */
import { NAMED_BYTES_MAX, TRY_CHANNEL, TryFlag, UNDONE, UNDONE_REASON } from "../wire/try_codec.ts";

export const GuardFlag = {
  ...TryFlag,
  ReadOnly: "r",
  /** Keys of the same name can have different owners in different databases. */
  OneDatabase: "d",
  /** No transaction follows if the script is undone, and the client gets the reply as it is. */
  Final: "f",
  /** Commands for all keys run on the keys of this node. */
  SeesNode: "n",
} as const;

/**
 * Reads the arguments, and decides whether a key is here. Once `stopped` is set, the script can run no command, and
 * catch no error.
 */
const OWNERSHIP = String.raw`
local redis,ARGV,type,unpack,tonumber,error=redis,ARGV,type,unpack,tonumber,error
local call,find,sub,lower,format=redis.pcall,string.find,string.sub,string.lower,string.format
local flags,database,braces,cursor=ARGV[1],ARGV[2],ARGV[3],4
local function has(flag) return find(flags,flag,1,true) end
local function list()
  local all={}
  for i=1,tonumber(ARGV[cursor]) do all[i]=ARGV[cursor+i] end
  cursor=cursor+#all+1
  return all
end
local excluded,prefixes,tags,excludedStems,stems,homes=list(),list(),list(),list(),list(),list()
local own,resp,stopped,incomplete={},2
for _,key in ipairs(KEYS) do own[key]=true end
local function stop(cause) stopped=stopped or cause error({err='ERR the script is being undone'}) end
local function begins(key,all) for _,prefix in ipairs(all) do if sub(key,1,#prefix)==prefix then return true end end end
local function isOwn(key)
  for _,rule in ipairs(homes) do
    if sub(key,1,#rule-1)==sub(rule,2) then if sub(rule,1,1)=='-' then return false end break end
  end
  if begins(key,excluded) then return false elseif begins(key,prefixes) then return true end
  local open=braces~='' and find(key,sub(braces,1,1),1,true)
  local close=open and find(key,sub(braces,2,2),open+1,true)
  if close and close>open+1 then key=sub(key,open+1,close-1) end
  for _,tag in ipairs(tags) do if tag==key then return true end end
  return begins(key,stems) and not begins(key,excludedStems)
end
local function check(key)
  own[key]=own[key] or isOwn(key) or stop('the key "'..string.gsub(sub(key,1,${NAMED_BYTES_MAX}),'[%c"\\\128-\255]',
    function(char) return format('\\x%02x',string.byte(char)) end)..'"')
end
local function unnamed(name,writes)
  if not has('${GuardFlag.SeesNode}') then stop(string.upper(name)) end
  incomplete=incomplete or writes
end
SPECS
local function usedKeys(name,a,specs)
  local found=specs and keysOf(a,specs) or {a[2] and {2,0,true}}
  if name=='sort' or name=='sort_ro' then
    for i=3,#a-1 do
      local word=lower(a[i])
      if word=='store' then found[#found+1]={i+1,0,true}
      elseif (word=='by' or word=='get') and find(a[i+1],'*',1,true) then unnamed(name) end
    end
  end
  return found
end`;

/**
 * Before a write, `save` adds the steps that reverse it. A small key is saved whole, once. Of a large one, the rule of
 * its type saves the elements that the command touches; it returns false if that isn't enough.
 *
 * An expiry time that the script has set (`retimed`) isn't saved. It may have passed when it is put back, and Redis 7.0
 * would then delete the key before the earlier steps restore it.
 */
const SAVING = String.raw`
local steps,whole,retimed,version={},{},{},redis.REDIS_VERSION_NUM or 0
local function failed(value) return type(value)=='table' and value.err end
local function must(...)
  local value=call(...)
  if failed(value) then error(value) end
  return value
end
local function add(...) steps[#steps+1]={...} end
local function now() local time=must('TIME') return time[1]*1000+math.floor(time[2]/1000) end
local function saveTime(key)
  if retimed[database..' '..key] then return end
  local time=must(version>0 and 'PEXPIRETIME' or 'PTTL',key)
  if time>=0 then add(version>0 and 'PEXPIREAT' or 'PEXPIRE',key,format('%.0f',math.min(time,2^63-1024))) end
  return time
end
local function saveWhole(key,isMissing)
  local value=not isMissing and must('DUMP',key)
  if value and version>0 and not redis.acl_check_cmd('RESTORE',key,0,'') then error() end
  if value then saveTime(key) add('RESTORE',key,0,value,'REPLACE') else add('DEL',key) end
  whole[key]=#steps
end
local rules={}
function rules.HLEN(name,key,a)
  local expires=version>=0x70400 or (redis.VALKEY_VERSION_NUM or 0)>=0x90000
  local first,last,step=3,#a,find(name,'set') and 2 or 1
  if find(name,'incr') then last=3 elseif not find(' hset hmset hsetnx hdel ',' '..name..' ',1,true) then
    while lower(a[first])~='fields' do first=first+1 end
    first,last=first+2,math.min(#a,first+1+a[first+1]*step)
  end
  for i=first,last,step do
    local value=must('HGET',key,a[i])
    local time=value and expires and must('HPEXPIRETIME',key,'FIELDS',1,a[i])[1]
    if time and time>0 then add('HPEXPIREAT',key,format('%.0f',time),'FIELDS',1,a[i]) end
    if value then add('HSET',key,a[i],value) else add('HDEL',key,a[i]) end
  end
end
function rules.SCARD(name,key,a)
  if name=='spop' then
    a.after=function(reply)
      local popped=type(reply)=='table' and reply or {reply}
      for member in pairs(popped.set or {}) do add('SADD',key,member) end
      for _,member in ipairs(popped) do add('SADD',key,member) end
    end
  else
    for i=#name==5 and 4 or 3,#a do add(must('SISMEMBER',key,a[i])==1 and 'SADD' or 'SREM',key,a[i]) end
  end
end
function rules.ZCARD(name,key,a)
  local members,first,step=a,3,name=='zrem' and 1 or name=='geoadd' and 3 or 2
  if find(name,'^zpop') then
    local count=tonumber(a[3] or 1)
    members=count>0 and must(name=='zpopmin' and 'ZRANGE' or 'ZREVRANGE',key,0,count-1) or {}
  elseif find(name,'^zremrange') then
    members=must(name=='zremrangebyrank' and 'ZRANGE' or 'z'..sub(name,5),key,a[3],a[4])
  end
  if members~=a then first,step=1,1 end
  for i=#members,first,-step do
    local score=must('ZSCORE',key,members[i])
    if score then add('ZADD',key,score,members[i]) else add('ZREM',key,members[i]) end
  end
end
function rules.LLEN(name,key,a,size,index)
  local function saveEnd(isLeft,count)
    local all=count>0 and must('LRANGE',key,isLeft and 0 or -count,isLeft and count-1 or -1) or {}
    for i=1,#all do add(isLeft and 'LPUSH' or 'RPUSH',key,all[isLeft and i or #all+1-i]) end
  end
  local function savePush(isLeft) add('LTRIM',key,isLeft and -size or 0,isLeft and -1 or size-1) end
  if name=='lset' then add('LSET',key,a[3],must('LINDEX',key,a[3]))
  elseif name=='ltrim' then
    local from,to=tonumber(a[3]),tonumber(a[4])
    from,to=from<0 and math.max(0,size+from) or from,to<0 and size+to or math.min(to,size-1)
    if from>to then return false end
    saveEnd(true,from) saveEnd(false,size-1-to)
  elseif name=='lrem' or name=='linsert' then
    local count=name=='lrem' and tonumber(a[3]) or 1
    local found,side=must('LPOS',key,a[4],'RANK',count<0 and -1 or 1,'COUNT',math.abs(count)),count<0 and 'R' or 'L'
    steps[#steps+1]=function()
      local all={}
      for _,position in ipairs(found) do
        local distance=count<0 and size-1-position or lower(a[3])=='after' and position+1 or position
        while #all<distance do all[#all+1]=must(side..'POP',key) end
        if name=='lrem' then all[#all+1]=a[4] else must('LPOP',key) end
      end
      for i=#all,1,-1 do must(side..'PUSH',key,all[i]) end
    end
  elseif find(name,'^.pop$') then saveEnd(name=='lpop',tonumber(a[3] or 1))
  elseif find(name,'^.push') then savePush(sub(name,1,1)=='l')
  elseif index==2 then saveEnd(lower(a[4] or '')=='left',1)
  elseif a[2]==a[3] then add(lower(a[5] or 'left')=='left' and 'LPOP' or 'RPOP',key)
  else savePush(lower(a[5] or 'left')=='left') end
end
function rules.STRLEN(name,key,a,size)
  local from=name=='append' and size or name=='setbit' and math.floor(a[3]/8) or tonumber(a[3])
  local to=from+#tostring(a[#a])+32
  if to>size then steps[#steps+1]=function() must('SET',key,must('GETRANGE',key,0,size-1)) end end
  if from<size then add('SETRANGE',key,from,must('GETRANGE',key,from,to)) end
end
local function counterOf(word) COUNTERS end
local function saveParts(name,key,a,index)
  if name=='persist' or find(name,'^p?expire') then
    local ms=name=='persist' and 1/0 or a[3]*(find(name,'^p') and 1 or 1000)
    if find(name,'at$') then ms=version>0 and ms-now() or 0 end
    if ms<100 then return false end
    if saveTime(key)==-1 then add('PERSIST',key) end
    a.after=function() retimed[database..' '..key]=true end
    return
  end
  local counter,small=counterOf(' '..name..' ')
  if not counter then return false end
  local size=must(counter,key)
  if size<=small then return saveWhole(key,size==0 and counter~='STRLEN') end
  saveTime(key)
  return rules[counter](name,key,a,size,index)
end
local function save(name,key,a,index)
  if whole[key] then return end
  local count=#steps
  local succeeded,isSaved=pcall(saveParts,name,key,a,index)
  if succeeded and isSaved~=false then return end
  for i=#steps,count+1,-1 do steps[i]=nil end
  if pcall(saveWhole,key) then return end
  if not has('${GuardFlag.Final}') then stop(string.upper(name)) end
  incomplete=true
end`;

/**
 * No command takes back XADD or XTRIM. On a large stream, `defer` computes their replies, and they run when the script
 * has ended, or uses the stream in another way. It trims exactly, because what "~" leaves can't be predicted.
 */
const STREAMS = String.raw`
local streams={}
local function defer(name,key,a)
  local stream=streams[key]
  if name=='xlen' then return #a==2 and stream and stream.length end
  local words,i,limit={name,key},3
  if lower(a[3] or '')=='maxlen' then
    i=(a[4]=='~' or a[4]=='=') and 6 or 5
    limit=tostring(a[i-1])
    if #limit>12 or not find(limit,'^[1-9]%d*$') then return end
    words[3],words[4]='MAXLEN',limit
  end
  if name=='xadd' and (a[i]~='*' or #a==i or (#a-i)%2==1) or name=='xtrim' and (not limit or #a>=i) then return end
  if not stream then
    local facts=call('XINFO','STREAM',key)
    for j=1,#facts,2 do facts[facts[j]]=facts[j+1] end
    local ms,sequence=string.match(facts['last-generated-id'] or '','(%d+)-(%d+)')
    if not ms or facts.length<=16 or #ms>15 or #sequence>15 then return end
    stream={length=facts.length,ms=tonumber(ms),sequence=tonumber(sequence)}
    streams[key]=stream
  end
  local length=stream.length+(name=='xadd' and 1 or 0)
  stream[#stream+1],stream.length=words,math.min(length,tonumber(limit or length))
  if name=='xtrim' then return length-stream.length end
  local ms=now()
  if ms>stream.ms then stream.ms,stream.sequence=ms,0 else stream.sequence=stream.sequence+1 end
  a[i]=format('%.0f-%.0f',stream.ms,stream.sequence)
  for j=i,#a do words[#words+1]=a[j] end
  return a[i]
end
local function settle(key,saves)
  if saves then save('',key) end
  for _,words in ipairs(streams[key]) do if failed(call(unpack(words))) then stop(string.upper(words[1])) end end
  streams[key]=nil
end`;

/** The library `redis` that the scripts get. The steps of a write that fails are dropped. */
const CALLS = String.raw`
local messages,begun,line={}
local function switch(number)
  for key in pairs(streams) do settle(key,true) end
  local value=call(SELECT,number)
  if not failed(value) then add(SELECT,database) database,whole=number,{} end
  return value
end
local function prepare(name,a)
  local _,specs,writes=commandOf(a)
  writes=(writes or specs==nil) and not has('${GuardFlag.ReadOnly}')
  if specs==false then return unnamed(name,writes) end
  local found=usedKeys(name,a,specs)
  for _,key in ipairs(found) do
    local i=key[1]
    if type(a[i])=='number' then a[i]=must('ECHO',a[i]) end
    check(a[i])
  end
  if writes and not begun then begun=true call(PUBLISH,'${TRY_CHANNEL}','begun') end
  local defers=found[1] and not whole[a[2]] and (name=='xlen' or writes and (name=='xadd' or name=='xtrim'))
  local reply=defers and defer(name,a[2],a)
  if reply then return reply end
  for _,key in ipairs(found) do if streams[a[key[1]]] then settle(a[key[1]],true) end end
  local other=(name==SELECT and #a==2 and a[2]) or (name==MOVE and a[3])
  if name==COPY then for i=4,#a-1 do if lower(a[i])=='db' then other=a[i+1] end end end
  if other and has('${GuardFlag.OneDatabase}') then stop(string.upper(name)) end
  if other and name==SELECT then return switch(other) end
  local before=database
  if other and writes and not failed(switch(other)) then save('',a[name==MOVE and 2 or 3]) switch(before) end
  if not writes then return end
  a.steps=#steps
  for _,key in ipairs(found) do if key[3] then save(name,a[key[1]],a,key[1]) end end
end
local function run(a)
  if stopped then stop() end
  local name=lower(a[1])
  if (name==PUBLISH or name=='s'..PUBLISH) and #a==3 and not has('${GuardFlag.ReadOnly}') then
    if not has('${GuardFlag.CountsReceivers}') then messages[#messages+1]=a return 0 end
    if not has('${GuardFlag.Final}') then stop(string.upper(name)) end
  end
  if resp==3 then redis.setresp(2) end
  local reply=prepare(name,a)
  if resp==3 then redis.setresp(3) end
  if reply then return reply end
  reply=call(unpack(a))
  if a.steps and failed(reply) then
    for i=#steps,a.steps+1,-1 do steps[i]=nil end
    for _,key in ipairs(a) do if (whole[key] or 0)>a.steps then whole[key]=nil end end
  elseif a.after then a.after(reply) end
  return reply
end
local function lineAt(level)
  local _,place=pcall(error,'',level+2)
  return tonumber(string.match(place,':(%d+): $'))
end
local function wrap(raises)
  return function(...)
    local a,count={...},select('#',...)
    local isValid,value=count>0
    for i=1,count do isValid=isValid and (type(a[i])=='string' or type(a[i])=='number') end
    if isValid then value=run(a) else value=call(...) end
    if raises and failed(value) then line=lineAt(2) error(value) end
    return value
  end
end
local library=setmetatable({},{__index=redis})
LIBRARY
library.call,library.pcall=wrap(true),wrap(false)
function library.setresp(...) redis.setresp(...) resp=tonumber((...)) end
local function unlessStopped(...) if stopped then stop() end return ... end
local function catching(protected) return function(...) return unlessStopped(protected(...)) end end
local coroutines=setmetatable({resume=catching(coroutine.resume)},{__index=coroutine})`;

/** Runs the commands. Each result is in a table of its own, because nil would end the list. */
const MAIN = String.raw`
local results={}
while cursor<=#ARGV and not stopped do
  local script=dynomite_guarded[tonumber(ARGV[cursor])]
  cursor=cursor+1
  local keys,args=list(),list()
  local _,result=xpcall(function()
    if not script then return run(args) end
    return (script[1](library,library,keys,args,catching(pcall),catching(xpcall),coroutines))
  end,function(problem)
    if not script then stopped=stopped or args[1] return end
    local text=type(problem)~='table' and 'ERR '..tostring(problem) or
      type(problem.err)=='string' and problem.err or 'ERR unknown error'
    local at=lineAt(2) or lineAt(3) or 1/0
    if at>=lineAt(1) then at=line or script[3]+script[4] end
    text=string.gsub(text,'user_script:(%d+):',function(number) return 'user_script:'..(number-script[3])..':' end)
    return {err=text..' script: '..script[2]..', on @user_script:'..(at-script[3])..'.'}
  end)
  if not script and type(result)=='number' and math.abs(result)>=2^53 then stopped=args[1] end
  if database~=ARGV[2] and not stopped then pcall(switch,ARGV[2]) end
  results[#results+1]={result}
end
for key in pairs(streams) do
  if not stopped and pcall(settle,key) then incomplete=true end
end
if stopped then
  if resp==3 then redis.setresp(2) end
  for i=#steps,1,-1 do
    local step=steps[i]
    if type(step)=='table' then incomplete=failed(call(unpack(step))) or incomplete
    else incomplete=not pcall(step) or incomplete end
  end
end
if begun then call(PUBLISH,'${TRY_CHANNEL}',stopped and not incomplete and 'undone' or 'kept') end
if stopped and incomplete then
  return {err='CROSSSLOT The script was stopped at '..stopped..', ${UNDONE_REASON}, and could not be undone'}
elseif stopped then
  return {err='${UNDONE} '..stopped..', ${UNDONE_REASON}'..(#results>1 and ' (command '..#results..')' or '')}
end
for _,message in ipairs(messages) do call(unpack(message)) end
local first=results[1][1]
local isFull=has('${GuardFlag.Single}') and #steps==0 and find(tostring(failed(first)),'^OOM ')
if find(tostring(failed(first)),'^${UNDONE}') then first={err='ERR '..first.err} end
if isFull or has('${GuardFlag.Final}') then return first end
return results`;

export const RUNTIME = [OWNERSHIP, SAVING, STREAMS, CALLS, MAIN].join(" ").replaceAll(/\s*\n\s*/g, " ");
