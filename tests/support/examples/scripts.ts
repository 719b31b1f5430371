/** EVAL, SCRIPT, and the libraries that scripts have. */
export const scripts = String.raw`
EVAL "return 1" 0
EVAL "return {KEYS[1],KEYS[2],ARGV[1],ARGV[2],#ARGV}" 2 a b c d
EVAL "return 'a\x00b\xff'" 0
EVAL "return ARGV[1]" 0 "a\x00b\xff\r\n"
EVAL "return 3.99" 0
EVAL "return -3.99" 0
EVAL "return 1e300" 0
EVAL "return true" 0
EVAL "return false" 0
EVAL "return nil" 0
EVAL "return" 0
EVAL "return {1,2,nil,4}" 0
EVAL "return {1,{2,{3,'x'}},{}}" 0
EVAL "return {ok='fine'}" 0
EVAL "return {ok='two\r\nlines'}" 0
EVAL "return {err='MY error'}" 0
EVAL "return {err='single'}" 0
EVAL "return {double=1.5}" 0
EVAL "return {map={a=1}}" 0
EVAL "return {set={a=true}}" 0
EVAL "return {big_number='12345678901234567890'}" 0
EVAL "return {verbatim_string={format='txt',string='hello'}}" 0
EVAL "return {verbatim_string={format='txt'}}" 0
EVAL "return redis.status_reply('FINE')" 0
EVAL "return redis.error_reply('MY error')" 0
EVAL "return redis.error_reply('-MY error')" 0
EVAL "return redis.error_reply('single')" 0
EVAL "return redis.error_reply({})" 0
EVAL "return redis.status_reply()" 0
EVAL "return redis.sha1hex('abc')" 0
EVAL "return redis.sha1hex()" 0
EVAL "return redis.REDIS_VERSION_NUM >= 0x00070000" 0
EVAL "return type(redis.REDIS_VERSION)" 0
EVAL "return redis.call('SET',KEYS[1],ARGV[1])" 1 k v
GET k
EVAL "return redis.call('GET',KEYS[1])" 1 k
EVAL "return redis.call('GET',KEYS[1])" 1 none
EVAL "return redis.call('GET','none') == false" 0
EVAL "return redis.call('INCR',KEYS[1])" 1 k
EVAL "return redis.pcall('INCR',KEYS[1])" 1 k
EVAL "return redis.pcall('INCR',KEYS[1])['err']" 1 k
EVAL "local ok,err = pcall(redis.call,'INCR',KEYS[1]) return {tostring(ok),err}" 1 k
EVAL "return redis.call('SET','n',10)" 0
EVAL "return redis.call('INCRBY','n',2.0)" 0
EVAL "return redis.call('SET','n',0.1)" 0
GET n
EVAL "return redis.call('SET','n',1e20)" 0
GET n
EVAL "return redis.call('RPUSH','l','a','b','c')" 0
EVAL "return redis.call('LRANGE','l',0,-1)" 0
EVAL "local t = redis.call('LRANGE','l',0,-1) return #t" 0
EVAL "redis.call('HSET','h','f','v') return redis.call('HGETALL','h')" 0
EVAL "redis.setresp(3) return redis.call('HGETALL','h')" 0
EVAL "redis.setresp(3) return redis.call('HGETALL','h').map.f" 0
EVAL "redis.setresp(3) return redis.call('GET','none')" 0
EVAL "redis.setresp(3) return true" 0
EVAL "redis.setresp(3) return false" 0
EVAL "redis.setresp(3) redis.call('SADD','s','m') return redis.call('SMEMBERS','s')" 0
EVAL "redis.setresp(3) redis.call('ZADD','z',1.5,'m') return redis.call('ZSCORE','z','m')" 0
EVAL "redis.setresp(3) return redis.call('ZRANGE','z',0,-1,'WITHSCORES')" 0
EVAL "return redis.call('ZSCORE','z','m')" 0
EVAL "redis.setresp(4)" 0
EVAL "redis.setresp()" 0
EVAL "return redis.call()" 0
EVAL "return redis.call('nosuch')" 0
EVAL "return redis.pcall('nosuch')" 0
EVAL "return redis.call('GET')" 0
EVAL "return redis.call('GET',{})" 0
EVAL "return redis.call('GET',nil)" 0
EVAL "return redis.call('GET',true)" 0
EVAL "return redis.call('EVAL','return 1',0)" 0
EVAL "return redis.call('MULTI')" 0
EVAL "return redis.call('SUBSCRIBE','c')" 0
EVAL "return redis.call('PING')" 0
EVAL "return redis.call('PING').ok" 0
EVAL "return redis.call('PING','x')" 0
EVAL "return redis.call('ECHO','x')" 0
EVAL "return #redis.call('TIME')" 0
EVAL "redis.call('PUBLISH','c','m') return 1" 0
EVAL "return redis.call('SELECT',1)" 0
EVAL "redis.call('SELECT',1) redis.call('SET','other',1) redis.call('SELECT',0) return redis.call('EXISTS','other')" 0
EXISTS other
EVAL "return redis.call('OBJECT','ENCODING','l')" 0
EVAL "return redis.call('BLPOP','none',0)" 0
EVAL "return redis.call('XREAD','BLOCK',0,'STREAMS','none','$')" 0
EVAL "redis.call('SADD','letters','c','a','b','d') return redis.call('SORT','letters','BY','nosort')" 0
EVAL "return redis.call('SORT','letters','BY','nosort','GET','#','GET','none*')" 0
EVAL "return loadstring(string.dump(function() return 1 end))()" 0
EVAL "local parts = {'return ', '5'} local i = 0 return load(function() i = i + 1 return parts[i] end)()" 0
EVAL "local a = {} for i = 1, 7999 do a[i] = 1 end return redis.call('RPUSH', 'many', unpack(a))" 0
EVAL "return redis.call('BLPOP','l',0)" 0
EVAL "error('my error')" 0
EVAL "error({err='MY error'})" 0
EVAL "error()" 0
EVAL "\n\nerror('third line')" 0
EVAL "local x = nil; return x.y" 0
EVAL "return 1 +" 0
EVAL "return (" 0
EVAL "return x" 0
EVAL "x = 1" 0
EVAL "KEYS = 1" 0
EVAL "return _G.x" 0
EVAL "_G = {}" 0
EVAL "_G.x = 1" 0
EVAL "redis.call = 1" 0
EVAL "redis = 1" 0
EVAL "string.format = 1" 0
EVAL "setmetatable(_G, {})" 0
EVAL "local g = getmetatable(_G); g.__index = 1" 0
EVAL "getmetatable('').__index = 1" 0
EVAL "return tostring(redis.nosuch)" 0
EVAL "return print" 0
EVAL "return os" 0
EVAL "return io" 0
EVAL "return loadfile('x')" 0
EVAL "return require('x')" 0
EVAL "return tostring(debug)" 0
EVAL "return ('%s %d %5.2f %q'):format('a', 3, 1.239, 'x')" 0
EVAL "return ('abc'):upper():rep(2)" 0
EVAL "local t = {} for k in pairs({a=1,b=2}) do t[#t+1] = k end table.sort(t) return t" 0
EVAL "local n = 0 for k in pairs(string) do n = n + 1 end return n > 5" 0
EVAL "return {math.floor(2.7), math.max(1,5,3), math.huge > 1 and 1 or 0, math.abs(-3)}" 0
EVAL "math.randomseed(42) return {math.random(1000000), math.random(5,10), tostring(math.random())}" 0
EVAL "return math.random(0)" 0
EVAL "return {tonumber('0x10'), tonumber('12', 8), tostring(0.1), tostring(1e15), tostring(1e100)}" 0
EVAL "return loadstring('return 7')()" 0
EVAL "return {pcall(function() error('x') end)}" 0
EVAL "local c = coroutine.wrap(function(a) local b = coroutine.yield(a+1) return b*2 end) return {c(1), c(10)}" 0
EVAL "return select('#', unpack({1,2,3}))" 0
EVAL "return #KEYS" -1
EVAL "return #KEYS" 5
EVAL "return #KEYS" x
EVAL "return #KEYS" 1.5
EVAL
EVAL "return 1"
EVAL "#!lua\nreturn 1" 0
EVAL "#!lua flags=no-writes\nreturn redis.call('SET','k','x')" 0
EVAL "#!lua flags=no-writes\nreturn redis.call('GET','k')" 0
EVAL "#!lua flags=no-writes,allow-oom\n\nreturn x" 0
EVAL "#!lua flags=nosuch\nreturn 1" 0
EVAL "#!lua name=x\nreturn 1" 0
EVAL "#!python\nreturn 1" 0
EVAL "#!lua" 0
EVAL_RO "return redis.call('GET',KEYS[1])" 1 k
EVAL_RO "return redis.call('SET',KEYS[1],'x')" 1 k
EVAL_RO "return redis.pcall('SET',KEYS[1],'x')" 1 k
EVAL_RO "return redis.call('PUBLISH','c','m')" 0
EVAL_RO "return redis.pcall('SPUBLISH','c','m')" 0
EVAL_RO "return redis.pcall('PFCOUNT',KEYS[1])" 1 none
EVAL "#!lua flags=no-writes\nreturn redis.pcall('PFCOUNT',KEYS[1])" 1 none
EVAL "return redis.pcall('PFCOUNT',KEYS[1])" 1 none
EVAL_RO "#!lua\nreturn 1" 0
EVAL_RO "#!lua flags=no-writes\nreturn 1" 0
SCRIPT LOAD "return 'loaded'"
EVALSHA 2b1a4d1a6f9b4ed0b5c3e1f4e1e0f1f6a2f8c0aa 0
EVALSHA x 0
EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0
SCRIPT LOAD "return 1"
EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0
EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0
EVALSHA_RO e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0
SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db x
SCRIPT LOAD "return ("
SCRIPT LOAD
SCRIPT KILL
SCRIPT FLUSH x
SCRIPT FLUSH SYNC
SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db
EVAL "return redis.log(redis.LOG_DEBUG, 'x')" 0
EVAL "return redis.log('x')" 0
EVAL "return redis.log('x','y')" 0
EVAL "return redis.log(9,'y')" 0
EVAL "return redis.set_repl(redis.REPL_ALL)" 0
EVAL "return redis.set_repl(9)" 0
EVAL "return redis.replicate_commands()" 0
EVAL "return redis.breakpoint()" 0
EVAL "return redis.acl_check_cmd('SET','k','v')" 0
EVAL "return cjson.encode({1,2,3})" 0
EVAL "return cjson.encode({a=1})" 0
EVAL "return cjson.encode({})" 0
EVAL "return cjson.encode({{}, {1}, 'x', 1.5, 0.1, 1e20, -0, true, cjson.null})" 0
EVAL "return cjson.encode({[1]=1,[5]=5})" 0
EVAL "return cjson.encode({[1]=1,[100]=5})" 0
EVAL "return cjson.encode({[1.5]=1})" 0
EVAL "return cjson.encode({[true]=1})" 0
EVAL "return cjson.encode('a\"b\\\\c/d\x01\x7f\xff\\n\\t')" 0
EVAL "return cjson.encode(1/0)" 0
EVAL "return cjson.encode(print)" 0
EVAL "return cjson.encode(string.rep)" 0
EVAL "return cjson.encode()" 0
EVAL "local t = {} t[1] = t return cjson.encode(t)" 0
EVAL "return cjson.decode('[1,2.5,\"x\",true,false,null,{\"a\":[]}]')[3]" 0
EVAL "return cjson.decode('{\"a\":{\"b\":[10,20]}}').a.b" 0
EVAL "return cjson.decode('null') == cjson.null" 0
EVAL "return cjson.decode('\"\\\\u00e9\\\\ud83d\\\\ude00\\\\n\\\\/\"')" 0
EVAL "return cjson.decode('\"\\\\ud83d\"')" 0
EVAL "return cjson.decode('\"\\\\x\"')" 0
EVAL "return cjson.decode('\"abc')" 0
EVAL "return cjson.decode('[1,2')" 0
EVAL "return cjson.decode('[1 2]')" 0
EVAL "return cjson.decode('[1,]')" 0
EVAL "return cjson.decode('{\"a\" 1}')" 0
EVAL "return cjson.decode('{1:1}')" 0
EVAL "return cjson.decode('{\"a\":1,}')" 0
EVAL "return cjson.decode('x')" 0
EVAL "return cjson.decode('nul')" 0
EVAL "return cjson.decode('')" 0
EVAL "return cjson.decode('1 2')" 0
EVAL "return tostring(cjson.decode('0x10'))" 0
EVAL "return tostring(cjson.decode('-1.5e3'))" 0
EVAL "return tostring(cjson.decode('-'))" 0
EVAL "return tostring(cjson.decode('012'))" 0
EVAL "return tostring(cjson.decode('Infinity'))" 0
EVAL "return cjson.encode_number_precision()" 0
EVAL "return cjson.encode_number_precision(3) == 3 and cjson.encode(1.23456)" 0
EVAL "return cjson.encode_number_precision(14)" 0
EVAL "return cjson.encode_number_precision(20)" 0
EVAL "return {cjson.encode_max_depth(), cjson.decode_max_depth(), cjson.encode_keep_buffer()}" 0
EVAL "return {cjson.encode_sparse_array()}" 0
EVAL "return {cjson.encode_invalid_numbers(), cjson.decode_invalid_numbers()}" 0
EVAL "return cjson.encode_invalid_numbers('x')" 0
EVAL "return cjson._VERSION" 0
EVAL "return cmsgpack.pack({1,2,3})" 0
EVAL "return cmsgpack.pack({a=1})" 0
EVAL "return cmsgpack.pack(0,127,128,255,256,65535,65536,4294967295,4294967296,-1,-32,-33,-128,-129,-32768,-32769,-2147483648,-2147483649)" 0
EVAL "return cmsgpack.pack(1.5,0.1,1e300,true,false,nil,'x')" 0
EVAL "return cmsgpack.pack(string.rep('x',31),string.rep('x',32),string.rep('x',256))" 0
EVAL "return cmsgpack.pack({[1]=1,[3]=3})" 0
EVAL "return cmsgpack.pack({})" 0
EVAL "return cmsgpack.pack()" 0
EVAL "return {cmsgpack.unpack(cmsgpack.pack({1,{2,'x'}},true,-5,300,70000,-70000,0.5))}" 0
EVAL "return cmsgpack.unpack(cmsgpack.pack({a={b=7}})).a.b" 0
EVAL "return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3))}" 0
EVAL "return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),1)}" 0
EVAL "return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),2)}" 0
EVAL "return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),5)}" 0
EVAL "return cmsgpack.unpack('\\x93')" 0
EVAL "return cmsgpack.unpack('\\xc1')" 0
EVAL "return cmsgpack.unpack_one('a',5)" 0
EVAL "local t = {} for i=1,20 do t = {t} end return #cmsgpack.pack(t)" 0
EVAL "return struct.pack('>I2<I2bBhHlLiId',1,2,-3,4,-5,6,-7,8,-9,10,1.5)" 0
EVAL "return struct.pack('f',0.1)" 0
EVAL "return struct.pack('sc3c0x','abc','defgh','i')" 0
EVAL "return struct.pack('!8bd',1,2)" 0
EVAL "return struct.pack('c5','abc')" 0
EVAL "return struct.pack('y',1)" 0
EVAL "return struct.pack('i33',1)" 0
EVAL "return struct.pack('!3i',1)" 0
EVAL "return {struct.unpack('>I2<I2bB',struct.pack('>I2<I2bB',1,2,-3,250))}" 0
EVAL "return {struct.unpack('sBc0',struct.pack('sBc0','abc',2,'de'))}" 0
EVAL "return {struct.unpack('i','ab')}" 0
EVAL "return {struct.unpack('s','ab')}" 0
EVAL "return {struct.unpack('c0','ab')}" 0
EVAL "return {struct.unpack('b','abc',3)}" 0
EVAL "return {struct.unpack('b','abc',0)}" 0
EVAL "return {struct.size('bhi'), struct.size('!4bi'), struct.size('d')}" 0
EVAL "return struct.size('s')" 0
EVAL "return {bit.band(0xff,0x0f,7), bit.bor(1,2,4), bit.bxor(5,1), bit.bnot(0), bit.tobit(0xffffffff)}" 0
EVAL "return {bit.lshift(1,31), bit.rshift(-1,28), bit.arshift(-256,4), bit.rol(0x12345678,8), bit.ror(0x12345678,8), bit.bswap(0x12345678)}" 0
EVAL "return {bit.tohex(255), bit.tohex(255,4), bit.tohex(255,-4), bit.tohex(-1)}" 0
EVAL "return bit.band('x',1)" 0
EVAL "return bit.band()" 0
`;

/** FUNCTION and FCALL. */
export const functions = String.raw`
FUNCTION LIST
FUNCTION LOAD "#!lua name=mylib\nredis.register_function('f1', function(keys, args) return {keys[1], args[1]} end)"
FUNCTION LOAD "#!lua name=mylib\nredis.register_function('f1', function(keys, args) return 2 end)"
FUNCTION LOAD REPLACE "#!lua name=mylib\nredis.register_function('f1', function(keys, args) return {keys[1], args[1], #keys} end)"
FCALL f1 1 k a
FCALL F1 1 k a
FCALL nosuch 0
FCALL f1 2 k
FCALL f1 -1 k
FCALL f1 x
FCALL_RO f1 0
FUNCTION LIST
FUNCTION LIST WITHCODE
FUNCTION LIST LIBRARYNAME my*
FUNCTION LIST LIBRARYNAME x*
FUNCTION LIST LIBRARYNAME
FUNCTION LIST WHAT
FUNCTION LOAD "#!lua name=other\nredis.register_function('f1', function() return 1 end)"
FUNCTION LOAD "#!lua name=other\nredis.register_function{function_name='f2', callback=function(keys) return redis.call('GET', keys[1]) end, flags={'no-writes'}, description='reads'}"
SET k v
FCALL f2 1 k
FCALL_RO f2 1 k
FUNCTION LIST LIBRARYNAME other
FUNCTION LOAD REPLACE "#!lua name=other\nlocal function f(keys) redis.call('SET', keys[1], 'x') return 1 end redis.register_function{function_name='f2', callback=f, flags={'no-writes'}}"
FCALL f2 1 k
GET k
FUNCTION LOAD REPLACE "#!lua name=other\nredis.register_function('f2', function(keys) return x end)"
FCALL f2 0
FUNCTION LOAD REPLACE "#!lua name=other\nredis.register_function('f2', function(keys) return KEYS end)"
FCALL f2 0
FUNCTION LOAD "return 1"
FUNCTION LOAD "#!lua"
FUNCTION LOAD "#!lua\nreturn 1"
FUNCTION LOAD "#!lua name=a name=b\nreturn 1"
FUNCTION LOAD "#!lua foo=a\nreturn 1"
FUNCTION LOAD "#!lua name=a-b\nreturn 1"
FUNCTION LOAD "#!python name=a\nreturn 1"
FUNCTION LOAD "#!lua name=a\nreturn 1"
FUNCTION LOAD "#!lua name=a\nreturn ("
FUNCTION LOAD "#!lua name=a\nerror('x')"
FUNCTION LOAD "#!lua name=a\nredis.call('GET','k')"
FUNCTION LOAD "#!lua name=a\nlocal x = string"
FUNCTION LOAD "#!lua name=a\nredis.register_function('a b', function() end)"
FUNCTION LOAD "#!lua name=a\nredis.register_function('a')"
FUNCTION LOAD "#!lua name=a\nredis.register_function('a', 1)"
FUNCTION LOAD "#!lua name=a\nredis.register_function({}, function() end)"
FUNCTION LOAD "#!lua name=a\nredis.register_function{function_name='a'}"
FUNCTION LOAD "#!lua name=a\nredis.register_function{callback=function() end}"
FUNCTION LOAD "#!lua name=a\nredis.register_function{function_name='a', callback=function() end, flags={'x'}}"
FUNCTION LOAD "#!lua name=a\nredis.register_function{function_name='a', callback=function() end, foo=1}"
FUNCTION LOAD "#!lua name=a\nredis.register_function('a', function() end) redis.register_function('a', function() end)"
FUNCTION LOAD "#!lua name=a\nredis.register_function('bad\x00name', function() end)"
FUNCTION LOAD REPLACE "#!lua name=\"quoted\"\nlocal lib = redis redis.register_function('q', function() lib.register_function('r', function() end) end)"
FCALL q 0
FUNCTION DELETE quoted
FUNCTION LOAD WHAT "x"
FUNCTION LOAD
FUNCTION DELETE nosuch
FUNCTION DELETE other
FUNCTION DELETE
FUNCTION LIST
FUNCTION RESTORE x
FUNCTION RESTORE x y
FUNCTION RESTORE x y z
EVAL "return {big_number='123\\r\\n123'}" 0
FUNCTION KILL
FUNCTION STATS
FUNCTION DUMP
FUNCTION FLUSH x
FUNCTION FLUSH
FUNCTION LIST
`;
