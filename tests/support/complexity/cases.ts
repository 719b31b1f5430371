/**
 * Every command with keys, and each of its options, by its complexity in Redis. `n` is the size of the key; the
 * arguments stay the same. keys.ts explains the placeholders.
 *
 *     DEL t; SADD t a    the last command is measured, and those before it prepare each run
 *     ZADD <NX|XX> ...   one case for each alternative
 *     ... ?              a write that may change nothing; any other must have an effect
 */

export type Complexity = "O(1)" | "O(log n)" | "O(n)" | "O(n log n)";

export interface Case {
  readonly text: string;
  /** The words of the measured command. */
  readonly words: readonly string[];
  readonly inRedis: Complexity;
  readonly mayChangeNothing: boolean;
  /** True for a command that Redis lacks. */
  readonly isOfValkey: boolean;
  /**
   * What a write does to O(n) elements:
   * - `drops` or `moves` them. That is a small change, but undoing it writes them to the data file.
   * - `changes` them. The data file has the result, and replicas get the command.
   * - `names` them in its request or reply. Replicas get them too.
   */
  readonly bulk: "drops" | "moves" | "changes" | "names" | undefined;
}

export const isLinear = ({ inRedis }: Case): boolean => inRedis.startsWith("O(n");

function alternativesOf(line: string): string[] {
  const found = /<([^<>]*\|[^<>]*)>/.exec(line);
  if (found === null) return [line.trim().replace(/ +/g, " ")];
  return found[1]!.split("|").flatMap((choice) => alternativesOf(line.replace(found[0], () => choice)));
}
function group(inRedis: Complexity, lines: string, bulk?: Case["bulk"]): Case[] {
  return lines.trim().split(/\n+/).flatMap(alternativesOf).map((line) => {
    const text = line.replace(/ \?$/, "");
    const words = text.split("; ").at(-1)!.split(" ");
    return { text, words, inRedis, mayChangeNothing: text !== line, isOfValkey: words[0] === "DELIFEQ", bulk };
  });
}

/** In the year 2100. */
const [AT, AT_MS] = [4_102_444_800, 4_102_444_800_000];
const TIMES = `EX 90000|PX 90000000|EXAT ${AT}|PXAT ${AT_MS}`;
const TYPES = "@string|@hash|@expiring|@list|@set|@zset|@stream|@array";
const DIGEST = "0123456789abcdef";
const REFERENCES = "KEEPREF|DELREF|ACKED";
const PLACES = "900 M ASC|1 KM DESC|3000 FT COUNT 2|5000 MI COUNT 2 ANY";
const DETAILS = "1 KM WITHCOORD WITHDIST WITHHASH";
const AGGREGATES = "WEIGHTS 1 2 AGGREGATE SUM|AGGREGATE MIN|AGGREGATE MAX|AGGREGATE COUNT";

const expiries = (prefix: string, key: string) =>
  `<${prefix}EXPIRE ${key} 90000|${prefix}PEXPIRE ${key} 90000000|` +
  `${prefix}EXPIREAT ${key} ${AT}|${prefix}PEXPIREAT ${key} ${AT_MS}>`;

// deno-fmt-ignore
export const cases: readonly Case[] = [
  // ---- Strings, bitmaps and HyperLogLog
  ...group("O(1)", `
    <GET|GETDEL|INCR|DECR|DELEX|DEL> @keys:#
    <INCRBY|DECRBY|INCRBYFLOAT|GETSET|SET|MSET> @keys:# 5
    <SETEX|PSETEX> @keys:# 90000000 v
    <SETNX|MSETNX> @keys:new# v
    <SETNX|MSETNX|DELIFEQ> @string v ?
    MGET @keys:1 @keys:2
    SET @keys:# v <XX|GET|KEEPTTL|${TIMES}|IFEQ #|IFNE v|IFDNE ${DIGEST}|IFEQ # GET>
    SET @keys:# v IFDEQ ${DIGEST} ?
    SET @string v <NX|IFEQ v> ?
    MSETEX 1 @keys:# v <XX|KEEPTTL|${TIMES}>
    MSETEX 1 @string v NX ?
    DELEX @keys:# <IFEQ #|IFNE v|IFDNE ${DIGEST}>
    DELEX <@keys:# IFDEQ ${DIGEST}|@string IFEQ v> ?
    INCREX @keys:# <BYFLOAT 0.5|BYINT 2 LBOUND 0 UBOUND 9 SATURATE|${TIMES}|PERSIST|EX 90000 ENX>
    SETRANGE @string # text
    <GETRANGE|SUBSTR> @string {n} {n}
    STRLEN @string
    GETBIT @string #
    SETBIT @string # 1
    BITCOUNT @string 8 80 <BYTE|BIT>
    BITPOS <@string 1|@zeros 0|@string 1 {n}|@zeros 1 8 80 BYTE|@zeros 1 8 80 BIT>
    <BITFIELD|BITFIELD_RO> @string GET u8 # ?
    BITFIELD @string <SET u8 # 7|OVERFLOW WRAP INCRBY u8 # 1|OVERFLOW SAT INCRBY i64 # 1|OVERFLOW FAIL SET u8 # 1>
    PFADD @hll new# ?
    PFCOUNT @hll <|t>
    PFMERGE t @hll`),
  ...group("O(1)", "APPEND @string text", "moves"),
  ...group("O(n)", `
    <GET|MGET|DIGEST|BITCOUNT> @string
    EXPIRE @string 500; GETEX @string <${TIMES}|PERSIST>
    SET @string v IFEQ v GET ?
    BITPOS @zeros 1
    SET t abba; LCS @text t <|LEN|IDX MINMATCHLEN 2 WITHMATCHLEN>
    DEL t; <SETRANGE t {n}0 x|SETBIT t {n}00 1|BITFIELD t SET u8 {n}00 1>`),
  ...group("O(n)", `
    BITOP <AND|OR|XOR|DIFF|DIFF1|ANDOR|ONE> t @string @zeros
    BITOP NOT t @string`, "changes"),

  // ---- Keys
  ...group("O(1)", `
    <EXISTS|TOUCH|TYPE|TTL|PTTL|EXPIRETIME|PEXPIRETIME|OBJECT IDLETIME|OBJECT REFCOUNT> @hash
    <OBJECT ENCODING|MEMORY USAGE> <${TYPES}|@ids>
    PERSIST @hash; ${expiries("", "@hash")} <NX|LT>
    EXPIRE @hash 500; ${expiries("", "@hash")} <XX|GT>
    PERSIST @string; EXPIRE @string 90000
    EXPIRE @string 90000; PERSIST @string
    EXPIRE <@expiring|@keys:#> 90000
    SET t v; <COPY|RENAMENX> t @hash ?
    EXISTS @keys; <SCAN 0|SCAN 0 MATCH x* COUNT 5|SCAN 0 TYPE list|RANDOMKEY|DBSIZE>`),
  ...TYPES.split("|").flatMap((key) => group("O(1)", `
    RENAME ${key} t; <RENAME|RENAMENX> t ${key}
    MOVE ${key} 2; SELECT 2; MOVE ${key} {db}`, "moves")),
  ...group("O(1)", `
    COPY <${TYPES}> t; UNLINK t
    COPY @string t REPLACE; SET t v`, "drops"),
  ...group("O(n)", `
    DUMP <${TYPES}|@consumers|@groups>
    MEMORY USAGE <${TYPES}> SAMPLES 0
    KEYS @keys:*5`),
  ...group("O(n)", `
    COPY @hash t REPLACE; <DEL t|SET t v|EXPIRE t 0>
    COPY @string t REPLACE; <GETDEL t|GETSET t v|SET t v GET>`, "drops"),
  ...group("O(n)", `
    COPY <${TYPES}|@consumers> t REPLACE
    COPY @set copy DB 2 REPLACE`, "changes"),
  ...group("O(n log n)", `
    DUMP <${TYPES}|@consumers|@groups>; RESTORE t 0 {reply} REPLACE
    DUMP @list; RESTORE t ${AT_MS} {reply} REPLACE ABSTTL <IDLETIME 5|FREQ 5>`, "names"),
  ...group("O(log n)", "<SORT|SORT_RO> <@list|@zset> BY nosort LIMIT 0 3 <|DESC> ?"),
  ...group("O(n log n)", "<SORT|SORT_RO> <@queue ASC|@set ALPHA DESC LIMIT 0 3|@ids BY @keys:* GET @keys:* ALPHA> ?"),
  ...group("O(n log n)", "SORT @queue STORE t", "changes"),

  // ---- Hashes
  ...group("O(1)", `
    <HGET|HMGET|HEXISTS|HSTRLEN|HDEL> <@hash|@expiring> m#
    <HSET|HMSET|HINCRBY|HINCRBYFLOAT> <@hash|@expiring> m# 5
    <HSET|HSETNX> @hash new# v
    HLEN <@hash|@expiring>
    HRANDFIELD <@hash|@expiring> <|3|-3 WITHVALUES>
    HSCAN <@hash|@expiring> 0 <|MATCH x* COUNT 5|NOVALUES>
    <HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME|HPERSIST|HGETDEL> @expiring FIELDS 1 m#
    ${expiries("H", "@hash")} <NX|LT> FIELDS 1 m#
    ${expiries("H", "@expiring")} <XX|GT> FIELDS 1 m#
    HEXPIRE @expiring 0 FIELDS 1 m#
    HGETEX @expiring <${TIMES}|PERSIST> FIELDS 1 m#
    HSETEX @expiring <FXX|KEEPTTL|${TIMES}> FIELDS 1 m# v
    HSETEX @expiring FNX FIELDS 1 new# v`),
  ...group("O(n)", `
    <HGETALL|HKEYS|HVALS> <@hash|@expiring>
    HRANDFIELD @hash <{n/2}|-{n}>`),

  // ---- Lists
  ...group("O(1)", `
    <LPUSH|RPUSH|LPUSHX|RPUSHX> @queue 5
    <LPOP|RPOP> @queue <|2>
    <BLPOP|BRPOP> @queue 1
    <LMPOP|BLMPOP 1> 1 @queue <LEFT|RIGHT COUNT 2>
    LMOVE @queue <@queue LEFT RIGHT|t RIGHT LEFT>
    BLMOVE @queue <@queue LEFT RIGHT|t RIGHT LEFT> 1
    <RPOPLPUSH @queue t|BRPOPLPUSH @queue t 1>
    LLEN @list
    LINDEX @list <0|-1>
    LSET @queue <0|-1> 5
    LRANGE @list <0 3|-3 -1>
    LTRIM @queue <1 -1|0 -2>
    LPOS @list <m1|m1 COUNT 1|absent MAXLEN 5|absent RANK -1 MAXLEN 5>
    LPUSH @queue v; <LREM @queue 1 v|LINSERT @queue BEFORE v 5|LINSERT @queue AFTER v 5>
    RPUSH @queue v; LREM @queue -1 v`),
  ...group("O(n)", `
    LINDEX @list {n/2}
    LSET @queue {n/2} 5
    LRANGE @list <0 -1|{n/2} {n/2}>
    LPOS @list absent`),
  ...group("O(n)", `
    LINSERT @list BEFORE m{n/2} v
    LINSERT @list AFTER m{n/2} v; LREM @list 0 v`, "moves"),
  ...group("O(n)", "COPY @list t REPLACE; LTRIM t 0 1", "drops"),
  ...group("O(n)", "COPY @list t REPLACE; <LPOP|RPOP> t {n/2}", "names"),

  // ---- Sets
  ...group("O(1)", `
    SADD <@set new#|@ids -#>
    <SISMEMBER|SMISMEMBER|SREM> <@set m#|@ids #>
    SCARD @set
    SMOVE @set t m#
    SADD t new#; SMOVE t @set new#
    SPOP @pool <|2>
    SRANDMEMBER @set <|3|-3>
    SSCAN @set 0 <|MATCH x* COUNT 5>
    <SINTER|SINTERSTORE t|SINTERCARD 2> <@few @set|@set @few|@set absent>
    SINTERCARD 2 @set @set LIMIT 3
    <SDIFF|SDIFFSTORE t> <@few|absent> @set`),
  ...group("O(n)", `
    SMEMBERS <@set|@ids>
    SRANDMEMBER @set <{n/2}|-{n}>
    <SUNION|SINTER|SDIFF|SINTERCARD 2> @set @pool`),
  ...group("O(n)", "<SUNIONSTORE t @set @few|SINTERSTORE t @set @pool|SDIFFSTORE t @set @few>", "changes"),
  ...group("O(n)", "COPY @set t REPLACE; SPOP t {n/2}", "names"),

  // ---- Sorted sets
  ...group("O(1)", `
    ZCARD @zset
    <ZSCORE|ZMSCORE> @zset m#
    ZRANDMEMBER @zset <|3|-3 WITHSCORES>
    ZSCAN @zset 0 <|MATCH x* COUNT 5>
    <ZINTER|ZINTERSTORE t> 2 @zset @few <${AGGREGATES}>
    <ZUNION|ZUNIONSTORE t> 2 @few @few <${AGGREGATES}>
    <ZINTER|ZDIFF> 2 @few <@zset|@set> WITHSCORES
    ZDIFFSTORE t 2 @few @zset
    ZINTERCARD 2 <@zset @few|@zset @zset LIMIT 3|@set @set LIMIT 3>`),
  ...group("O(log n)", `
    ZADD @zset <# new#|NX # new#|XX CH #.5 m#|GT #.5 m#|LT 9 m#|INCR 0.5 m#>
    ZADD @words 0 m#new
    ZINCRBY @zset {n} m#
    ZREM <@zset|@words> m#
    <ZRANK|ZREVRANK> @zset m# <|WITHSCORE>
    ZCOUNT @zset 5 #
    ZLEXCOUNT @words [m1 [m8
    <ZPOPMIN|ZPOPMAX> @heap <|2>
    <BZPOPMIN|BZPOPMAX> @heap 1
    <ZMPOP|BZMPOP 1> 1 @heap <MIN|MAX COUNT 2>
    <ZRANGE|ZREVRANGE> @zset # # WITHSCORES
    <ZRANGE|ZRANGESTORE t> <@zset # # REV|@zset # +inf BYSCORE LIMIT 0 3|@words [m5 - BYLEX REV LIMIT 0 3>
    <ZRANGEBYSCORE @zset 0 +inf|ZREVRANGEBYSCORE @zset +inf 0> WITHSCORES LIMIT {n/2} 3
    <ZRANGEBYLEX @words - +|ZREVRANGEBYLEX @words + -> LIMIT {n/2} 3
    ZREMRANGEBYRANK @heap {n/2} {n/2}
    ZREMRANGEBYSCORE @zset # #
    ZREMRANGEBYLEX @words [m# [m#`),
  ...group("O(n)", `
    ZRANGE @zset 0 -1 WITHSCORES
    ZRANDMEMBER @zset <{n/2}|-{n}>
    ZINTERCARD 2 @zset @heap`),
  ...group("O(n)", "COPY @zset t REPLACE; <ZREMRANGEBYRANK|ZREMRANGEBYSCORE> t 0 {n/2}", "changes"),
  ...group("O(n log n)", "<ZUNION 2 @zset @few|ZINTER 2 @zset @heap|ZDIFF 2 @zset @few> WITHSCORES"),
  ...group("O(n log n)", `
    <ZUNIONSTORE t 2 @zset @few|ZINTERSTORE t 2 @zset @heap> <|AGGREGATE COUNT>
    ZDIFFSTORE t 2 @zset @few
    ZRANGESTORE t @zset 0 -1`, "changes"),
  ...group("O(n log n)", "COPY @zset t REPLACE; ZPOPMIN t {n/2}", "names"),

  // ---- Geo
  ...group("O(1)", `
    <GEOHASH|GEOPOS> @geo m#
    GEODIST @geo m1 m# <M|KM|FT|MI>`),
  ...group("O(log n)", `
    GEOADD @geo <NX 11 11 new#|XX CH 11 11 m#>
    <GEORADIUS|GEORADIUS_RO> @geo 0 0 <${PLACES}|${DETAILS}> ?
    <GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO> @geo m1 <${PLACES}|${DETAILS}> ?
    <GEORADIUS @geo 0 0|GEORADIUSBYMEMBER @geo m1> 1 KM <STORE|STOREDIST> t
    GEOSEARCH @geo FROMMEMBER m1 BYRADIUS <${PLACES}|${DETAILS}>
    GEOSEARCHSTORE t @geo FROMMEMBER m1 BYRADIUS <${PLACES}|1 KM STOREDIST>
    <GEOSEARCH|GEOSEARCHSTORE t> @geo FROMLONLAT 0 0 BYBOX 1 1 KM`),
  ...group("O(n log n)", "GEOSEARCH @geo FROMLONLAT 11 11 BYRADIUS 5000 KM ASC"),

  // ---- Streams: a search in Redis' radix trees is bounded by the length of an id
  ...group("O(1)", `
    XLEN @stream
    <XRANGE @stream # +|XREVRANGE @stream # -> COUNT 3
    XREAD COUNT 3 <|BLOCK 1> STREAMS @stream #
    XREAD STREAMS @stream <+|$>
    XINFO <STREAM @stream|STREAM @stream FULL|STREAM @stream FULL COUNT 3|GROUPS @stream|CONSUMERS @stream g>
    XPENDING @stream g <|# + 3|IDLE 0 - + 3|- + 3 c|- + 3 idle>
    XREADGROUP GROUP unread c COUNT 1 <|NOACK|BLOCK 1> STREAMS @stream >
    XREADGROUP GROUP g <c|idle> COUNT 1 STREAMS @stream # ?
    XREADGROUP GROUP g c COUNT 1 CLAIM <0|90000000> STREAMS @stream > ?
    XACK @stream g #
    XCLAIM @stream g d 0 # <|IDLE 5|TIME 5|RETRYCOUNT 5|FORCE JUSTID|LASTID 5>
    XAUTOCLAIM @stream g d 0 # COUNT 1 <|JUSTID>
    XAUTOCLAIM @stream g d 90000000 0 COUNT 1 ?
    XNACK @stream g <SILENT|FAIL|FATAL> IDS 1 #
    XNACK @stream g FAIL IDS 1 # <RETRYCOUNT 5|FORCE>
    XDEL @stream #
    XDELEX @stream <KEEPREF|DELREF> IDS 1 #
    XDELEX @stream ACKED IDS 1 # ?
    XACKDEL @stream g <${REFERENCES}> IDS 1 #
    XGROUP DESTROY @stream new; XGROUP CREATE @stream new <$|# MKSTREAM ENTRIESREAD 5>
    XGROUP SETID @stream unread <$|# ENTRIESREAD 5>
    XGROUP CREATE @stream new# 0; XGROUP DESTROY @stream new#
    XCLAIM @stream g new 0 #; XGROUP DELCONSUMER @stream g new
    XSETID @stream {n}-# <|ENTRIESADDED {n}0 MAXDELETEDID 5>
    XADD @stream <|NOMKSTREAM|IDMP producer new#|IDMPAUTO producer> * field #
    XADD @stream IDMP producer same * field 1 ?
    XIDMPRECORD @stream other new# #
    XCFGSET @stream <IDMP-DURATION|IDMP-MAXSIZE> 50
    XADD @capped <|${REFERENCES}> MAXLEN <= {n}|~ {n} LIMIT 100> * field 1
    XADD @capped * field 1; XTRIM @capped MAXLEN <= {n}|~ {n} LIMIT 100> <|${REFERENCES}> ?
    <XADD @aged MINID # * field 1|XTRIM @aged MINID #>
    XADD @stream * field 1; XTRIM @stream MAXLEN {n} DELREF ?
    XGROUP CREATECONSUMER @consumers g new#
    XINFO GROUPS @consumers
    XPENDING @consumers g - + 3 c5
    XCLAIM @consumers g c5 0 #
    XADD @consumers * field 1; XREADGROUP GROUP g c0 STREAMS @consumers >
    XGROUP CREATE @groups new# 0
    XGROUP SETID @groups g0 $
    XINFO STREAM @groups
    XADD @groups * field 1
    XADD @groups * field 1; XREADGROUP GROUP g0 c COUNT 1 STREAMS @groups >`),
  ...group("O(n)", `
    XRANGE @stream - +
    XINFO <STREAM @stream FULL COUNT 0|CONSUMERS @consumers g|GROUPS @groups|STREAM @consumers FULL COUNT 0>
    XPENDING @consumers g
    XPENDING @stream g <- + {n}|IDLE 90000000 - + 3>`),
  ...group("O(n)", "COPY @stream t REPLACE; <XTRIM t MAXLEN 1|XGROUP DESTROY t g|XGROUP DELCONSUMER t g c>", "drops"),
  ...group("O(n)", "COPY @stream t REPLACE; XREADGROUP GROUP unread c STREAMS t >", "names"),

  // ---- Arrays
  ...group("O(1)", `
    <ARCOUNT|ARLEN|ARNEXT|ARINFO> @array
    <ARGET|ARMGET|ARDEL> @array #
    <ARGETRANGE|ARDELRANGE> @array # #
    <ARSET|ARMSET> @array # 5
    ARSEEK @array {n}
    ARINSERT @array 5
    ARRING @ring {n} 5
    ARLASTITEMS @array 3 <|REV>
    ARSCAN @array # {n} LIMIT 3
    ARGREP @array - + <EXACT 1|MATCH 1 OR GLOB 2*|RE ^1 AND MATCH 1 NOCASE WITHVALUES> LIMIT 1
    AROP @array 1 5 <SUM|MIN|MAX|AND|OR|XOR|MATCH 1|USED>`),
  ...group("O(n)", `
    ARINFO @array FULL
    <ARGETRANGE|ARSCAN> @array 0 {n}
    ARGREP @array - + EXACT absent
    AROP @array 0 {n} SUM`),
  ...group("O(n)", "COPY @array t REPLACE; ARDELRANGE t 0 {n/2}", "drops"),
  ...group("O(n)", "COPY @array t REPLACE; ARRING t {n/2} 5", "changes"),

  // ---- Scripts. The check also runs each of the other cases in a script.
  ...group("O(1)", `
    <EVAL|EVAL_RO> return(1) 1 @hash ?
    SCRIPT LOAD return(1); <EVALSHA|EVALSHA_RO> {reply} 1 @hash ?
    FUNCTION LOAD REPLACE {library}; <FCALL|FCALL_RO> one 1 @hash ?`),
];
