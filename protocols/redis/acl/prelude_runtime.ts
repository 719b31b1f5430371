/**
 * The Lua prelude for the scripts of a restricted user. It replaces the library `redis` with one that enforces the
 * user's ACL rules. The prelude is a single line, so that the script keeps its line numbers.
 *
 * The script can't reach the original library: the names that lead to it, such as `_G`, are shadowed by local
 * variables, and all of the script's code is in their scope.
 *
 * script_permissions.ts fills in these placeholders:
 *
 *     SPECS        the functions that find the keys of commands (key_specs.ts)
 *     REASONS      the error for each reason of a denial, in parts that its object joins
 *     SELECTORS    {commands=' get ', allows={}, keys={{needs, pattern}}, channels={pattern}, all=reads all keys}
 *
 * After `forbid_writes()`, the script can only read. A denial ends with a mark for ACL LOG, which `pcall` removes.
 */

export const PRELUDE = String.raw`
local redis,server,forbid_writes,pcall,_G,load,loadstring,getfenv,setfenv=(function(redis)
  local find,lower,upper,format,gsub,byte=string.find,string.lower,string.upper,string.format,string.gsub,string.byte
  local type,unpack,ipairs,select,tonumber=type,unpack,ipairs,select,tonumber
  local function text(value) return type(value)=='number' and format('%.17g',value) or type(value)=='string' and value or '' end
  local try,call,pcall,raise=pcall,redis.call,redis.pcall,error
  local READ,WRITE=1,2
  local selectors,isReadOnly=SELECTORS
  SPECS
  local function word(a,i) return upper(text(a[i+1])) end
  local special={}
  function special.set(a,n,keys)
    local needs=WRITE
    for i=3,n-1 do if word(a,i)=='GET' then needs=READ+WRITE end end
    keys[1]={2,needs}
  end
  function special.bitfield(a,n,keys)
    local i,needs=2,READ
    while i<n and needs==READ do
      local option=word(a,i)
      if option=='GET' and i+2<n then i=i+3 elseif option=='OVERFLOW' and i+1<n then i=i+2 else needs=READ+WRITE end
    end
    keys[1]={2,needs}
  end
  function special.sort(a,n,keys)
    keys[1]={2,READ}
    local i,store=2,nil
    while i<n do
      local option=word(a,i)
      if option=='LIMIT' then i=i+2
      elseif option=='STORE' then i=i+1 store=a[i+1] and i+1
      elseif option=='BY' then i=i+1 if find(text(a[i+1]),'*',1,true) then keys.option=keys.option or 'BY' end
      elseif option=='GET' then i=i+1 keys.option=keys.option or 'GET' end
      i=i+1
    end
    if store then keys[2]={store,WRITE} end
  end
  special.sort_ro=special.sort
  local function usedKeys(name,a,n,specs)
    if special[name] and n>1 then local keys={} special[name](a,n,keys) return keys end
    local keys,isInvalid=keysOf(a,specs or {})
    return isInvalid and {} or keys
  end
  local function matches(patterns,name)
    for _,pattern in ipairs(patterns) do if find(name,pattern) then return true end end
    return false
  end
  local function allowsKey(selector,key,needs)
    for _,rule in ipairs(selector.keys) do
      if (rule[1]==3 or needs==0 or rule[1]==needs) and find(text(key),rule[2]) then return true end
    end
    return false
  end
  local reasons=REASONS
  local readOnly='ERR Write commands are not allowed from read-only scripts.'
  local function check(...)
    local a,n={...},select('#',...)
    for i=1,math.max(n,1) do if type(a[i])~='string' and type(a[i])~='number' then a[i]='' end end
    local name,specs,writes=commandOf(a)
    local worst,object,option,keys=1,name,nil,nil
    for _,selector in ipairs(selectors) do
      local reason,refused=nil,nil
      selector.allows[name]=selector.allows[name] or find(selector.commands,' '..name..' ',1,true)
      local isAllowed=selector.allows[name] or n>1 and find(selector.commands,' '..name..'|'..lower(text(a[2]))..' ',1,true)
      if not isAllowed then reason=1 refused=name end
      if not reason and selector.keys then
        keys=keys or usedKeys(name,a,n,specs)
        for _,key in ipairs(keys) do
          if not allowsKey(selector,a[key[1]],key[2]) then reason=2 refused=text(a[key[1]]) break end
        end
      end
      if not reason and selector.channels and (name=='publish' or name=='spublish') then
        if not matches(selector.channels,text(a[2])) then reason=3 refused=text(a[2]) end
      end
      if not reason and (selector.all or not keys or not keys.option) then
        local isRefused=isReadOnly and (writes or name=='publish' or name=='spublish' or name=='pfcount')
        return isRefused and readOnly or nil
      end
      if not reason then option=keys.option elseif reason>worst then worst=reason object=refused end
    end
    if option then return 'ERR '..option..' option of SORT denied due to insufficient ACL permissions.' end
    return 'ERR '..table.concat(reasons[worst],object),worst,object
  end
  local library={}
  for name,value in pairs(redis) do library[name]=value end
  function library.call(...)
    local problem,reason,object=check(...)
    if not problem then return call(...) end
    if reason then problem=problem..' {refused '..reason..' '..gsub(object,'.',function(c) return format('%02x',byte(c)) end)..'}' end
    raise({err=problem})
  end
  function library.pcall(...)
    local problem=check(...)
    if problem then return {err=problem} end
    return pcall(...)
  end
  function library.acl_check_cmd(...)
    if describe(lower(text((...))))==nil then raise({err='ERR Invalid command passed to redis.acl_check_cmd()'}) end
    return (check(...) or readOnly)==readOnly
  end
  local function unmarked(isDone,...)
    if isDone or type((...))~='string' then return isDone,... end
    return isDone,(gsub((...),' {refused %d %x*}',''))
  end
  return library,library,function() isReadOnly=true end,function(...) return unmarked(try(...)) end
end)(redis); `.replaceAll(/\s*\n\s*/g, " ").trimStart();
