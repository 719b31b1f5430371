/**
 * One row for each Redis command: all that this node decides about it. row.ts explains the fields, and ../README.md how
 * to add a command. Arity, flags and the positions of keys are Redis' own (commands.json).
 *
 * Names are in lower case, `container|subcommand` for a subcommand. A command without a row has the default of every
 * field.
 */
import { EffectKind } from "../../../core/effects/effect.ts";
import { ChannelKind, Merge, Span } from "../../../core/pipeline/request.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import * as arraySearches from "../handlers/array_searches.ts";
import * as arrays from "../handlers/arrays.ts";
import * as bitfield from "../handlers/bitfield.ts";
import * as bits from "../handlers/bits.ts";
import * as config from "../handlers/config.ts";
import * as connection from "../handlers/connection.ts";
import * as groups from "../handlers/consumer_groups.ts";
import * as databases from "../handlers/databases.ts";
import * as debug from "../handlers/debug.ts";
import * as dump from "../handlers/dump.ts";
import * as expiry from "../handlers/expiry.ts";
import * as geo from "../handlers/geo.ts";
import * as hashExpiry from "../handlers/hash_expiry.ts";
import * as hashes from "../handlers/hashes.ts";
import * as hyperLogLog from "../handlers/hyperloglog.ts";
import * as increx from "../handlers/increx.ts";
import * as info from "../handlers/info.ts";
import * as keys from "../handlers/keys.ts";
import * as lcs from "../handlers/lcs.ts";
import * as lists from "../handlers/lists.ts";
import * as pubsub from "../handlers/pubsub.ts";
import * as scan from "../handlers/scan.ts";
import * as setAlgebra from "../handlers/set_algebra.ts";
import * as sets from "../handlers/sets.ts";
import * as sort from "../handlers/sort.ts";
import * as zsetAlgebra from "../handlers/sorted_set_algebra.ts";
import * as zsetPops from "../handlers/sorted_set_pops.ts";
import * as zsetRanges from "../handlers/sorted_set_ranges.ts";
import * as zsets from "../handlers/sorted_sets.ts";
import * as streamDeletions from "../handlers/stream_deletions.ts";
import * as streamInfo from "../handlers/stream_info.ts";
import * as streamProducers from "../handlers/stream_producers.ts";
import * as streamReads from "../handlers/stream_reads.ts";
import * as streams from "../handlers/streams.ts";
import * as strings from "../handlers/strings.ts";
import { type CommandMetadata, noKeys, oneKey } from "./command_metadata.ts";
import * as costs from "./costs.ts";
import { changesNoField, hasOnlyFields } from "./log_rules/fields.ts";
import { options, REST } from "./log_rules/options.ts";
import { isZero } from "./log_rules/outcome.ts";
import type { Row } from "./row.ts";

/** C Dynomite's own command: sets the consistency level of the connection. */
export const CONNECTION_CONSISTENCY = "dyno_config:conn_consistency";
/** The command that reads a point-in-time snapshot of each node's keys (engine/snapshots.ts). */
export const SNAPSHOT = "dyno_snapshot";

const REPLICATED = "Dynomite replicates the data, not the datastore";
const ONE_DATASTORE = "this command acts on one datastore; send it to the datastore directly";

const { Add, Commutative, Expiry, Overwrite, Remove } = EffectKind;

const TIMES = "ex:1 px:1 exat:1 pxat:1";
/** KEEPREF (Redis 8.2) is the default behaviour. DELREF removes messages from groups that aren't named. */
const TRIM = "maxlen:1 minid:1 limit:1 keepref";
const expireOptions = options(3, "nx xx gt lt");
const ALGEBRA = "weights aggregate sum min max";
const algebraOptions: Row = {
  options: options(3, ALGEBRA, { keyCountArg: 2 }),
  laterOptions: options(3, `${ALGEBRA} count`, { keyCountArg: 2 }),
};
const bitOperations = (names: string) => options(1, names.replace(/\w+/g, `$&:${REST}`));

const ofConnection = (arity: number): CommandMetadata => ({ ...noKeys, arity, categories: ["slow", "connection"] });
const ofOperator = (arity: number, ...flags: string[]): CommandMetadata => ({
  ...noKeys,
  arity,
  flags: ["admin", "noscript", ...flags],
  categories: ["admin", "slow", "dangerous"],
});
const snapshot = ofOperator(-3, "no_multi");
/** The metadata of SENTINEL, as in Redis Sentinel (answers/sentinel.ts). */
const sentinel: CommandMetadata = {
  ...ofConnection(-2),
  subcommands: Object.fromEntries([
    ...["masters", "myid"].map((name) => [name, ofConnection(2)]),
    ...["get-master-addr-by-name", "master", "replicas", "slaves", "sentinels", "ckquorum"]
      .map((name) => [name, ofConnection(3)]),
    ["failover", ofOperator(3)],
  ]),
};

/** The metadata of HOTKEYS, as in Redis 8.6. */
const hotKeys: CommandMetadata = {
  ...noKeys,
  arity: -2,
  categories: ["slow"],
  subcommands: {
    start: ofOperator(-2),
    stop: ofOperator(2),
    get: ofOperator(2),
    reset: ofOperator(2),
    help: { ...noKeys, arity: 2, categories: ["slow"] },
  },
};

/** Only the server knows the categories and key specifications of a module's command. */
function json(flag: "readonly" | "write", arity: number): Row {
  return { metadata: { ...oneKey(arity, [flag], []), key_specs: undefined }, isOfModule: true };
}

// deno-fmt-ignore
export const rows: Readonly<Record<string, Row>> = {
  // ---- Strings
  append: { run: strings.append, log: "as is", event: "$ append" },
  decr: { run: strings.decr, log: "as is", kind: Commutative, event: "$ incrby", groups: ["incr_decr"] },
  decrby: { run: strings.decrby, log: "as is", kind: Commutative, event: "$ incrby", groups: ["incr_decr"] },
  get: { run: strings.get, groups: ["get"] },
  getdel: { run: strings.getdel, log: "getdel", event: "g del" },
  getex: { run: strings.getex, log: "getex", options: options(2, `persist ${TIMES}`), expiresFrom: 4,
    event: "g expire" },
  getrange: { run: strings.getrange },
  getset: { run: strings.getset, log: "getset", event: "$ set" },
  incr: { run: strings.incr, log: "as is", kind: Commutative, event: "$ incrby", groups: ["incr_decr"] },
  incrby: { run: strings.incrby, log: "as is", kind: Commutative, event: "$ incrby", groups: ["incr_decr"] },
  incrbyfloat: { run: strings.incrbyfloat, log: "incrbyfloat", remote: "as is", kind: Commutative,
    event: "$ incrbyfloat", groups: ["incr_decr"] },
  lcs: { run: lcs.lcs, cost: costs.lcs, mayTakeLong: true },
  mget: { run: strings.mget, split: Merge.KeyOrder, groups: ["mget"] },
  mset: { run: strings.mset, split: Merge.AllSucceeded, isBrief: true, log: "as is", event: "$ set" },
  msetnx: { run: strings.msetnx, log: "msetnx", event: "$ set" },
  psetex: { run: strings.psetex, log: "set", expiresFrom: 4, event: "$ set", groups: ["set"] },
  set: { run: strings.set, isBrief: true, log: "set", kind: Overwrite,
    options: options(3, `nx xx get keepttl ifeq:1 ifne:1 ifdeq:1 ifdne:1 ${TIMES}`), expiresFrom: 5, event: "$ set", groups: ["set"] },
  setex: { run: strings.setex, log: "set", expiresFrom: 4, event: "$ set", groups: ["set"] },
  setnx: { run: strings.setnx, log: "setnx", event: "$ set", groups: ["set"] },
  setrange: { run: strings.setrange, log: "as is", event: "$ setrange", groups: ["set"], cost: costs.padding(1) },
  strlen: { run: keys.size(KeyType.String) },
  substr: { run: strings.getrange },

  // ---- Bitmaps and HyperLogLog
  bitcount: { run: bits.bitcount, cost: costs.bitRange(1) },
  bitfield: { run: bitfield.bitfield, log: "bitfield", event: "$ setbit" },
  bitfield_ro: { run: bitfield.bitfieldReadOnly },
  bitop: { run: bits.bitop, log: "as is", options: bitOperations("and or xor not"),
    laterOptions: bitOperations("and or xor not diff diff1 andor one"), event: "$ set", cost: costs.whole },
  bitpos: { run: bits.bitpos, cost: costs.bitRange(2) },
  getbit: { run: bits.getbit },
  pfadd: { run: hyperLogLog.pfadd, log: "as is, unless 0", kind: Commutative, event: "$ pfadd" },
  pfcount: { run: hyperLogLog.pfcount, mayReplicate: true },
  pfmerge: { run: hyperLogLog.pfmerge, log: "as is", event: "$ pfadd", cost: costs.whole },
  setbit: { run: bits.setbit, log: "as is", event: "$ setbit", groups: ["set"], cost: costs.padding(8) },

  // ---- Keys and databases
  copy: { run: keys.copy, namesDatabases: true, log: "as is, unless 0", event: "g copy_to", cost: costs.whole },
  dbsize: { run: databases.dbsize, allNodes: Merge.Sum, spans: Span.Keys },
  del: { run: keys.del, split: Merge.Sum, log: "as is, unless 0", kind: Overwrite, removes: true, event: "g del",
    groups: ["del"], cost: costs.freeing },
  dump: { run: dump.dump, cost: costs.whole, mayTakeLong: true },
  exists: { run: keys.exists, split: Merge.Sum },
  expire: { run: expiry.expire, log: "expire", options: expireOptions, expiresFrom: 3, event: "g expire" },
  expireat: { run: expiry.expireat, log: "expire", options: expireOptions, event: "g expire" },
  expiretime: { run: expiry.expiretime },
  flushall: { run: databases.flushall, allNodes: Merge.AllSucceeded, mayTakeLong: true, log: "as is", kind: Overwrite, changesState: true },
  flushdb: { run: databases.flushdb, allNodes: Merge.AllSucceeded, mayTakeLong: true, log: "as is", kind: Overwrite, changesState: true },
  keys: { run: scan.keys, allNodes: Merge.Concat, spans: Span.Keys, unordered: true, mayTakeLong: true,
    groups: ["keys"], cost: costs.allKeys },
  migrate: { refusal: ONE_DATASTORE },
  move: { run: databases.move, namesDatabases: true, log: "as is, unless 0", event: "g move" },
  "object|encoding": { run: keys.objectEncoding },
  "object|freq": { run: keys.objectFreq },
  "object|help": { local: true },
  "object|idletime": { run: keys.objectIdletime },
  "object|refcount": { run: keys.objectRefcount },
  persist: { run: expiry.persist, log: "as is, unless 0", kind: Expiry, assigns: true, event: "g persist" },
  pexpire: { run: expiry.pexpire, log: "expire", options: expireOptions, expiresFrom: 3, event: "g expire" },
  pexpireat: { run: expiry.pexpireat, log: "expire", kind: Expiry, options: expireOptions, event: "g expire" },
  pexpiretime: { run: expiry.pexpiretime },
  pttl: { run: expiry.pttl },
  randomkey: { run: keys.randomkey, allNodes: Merge.AnyValue, spans: Span.Keys },
  rename: { run: keys.rename, log: "as is", event: "g rename_from rename_to" },
  renamenx: { run: keys.renamenx, log: "as is, unless 0", event: "g rename_from rename_to" },
  restore: { run: dump.restore, log: "restore", kind: Overwrite,
    options: options(4, "replace absttl idletime:1 freq:1"), expiresFrom: 4, event: "g restore", cost: costs.restore },
  "restore-asking": { refusal: ONE_DATASTORE },
  scan: { run: scan.scan, cursorArg: 1, allNodes: Merge.Cursor, spans: Span.Keys, groups: ["scan"], cost: costs.scan },
  [SNAPSHOT]: { metadata: snapshot, allNodes: Merge.Cursor, spans: Span.Keys },
  select: { run: databases.select, local: true, namesDatabases: true },
  sort: { run: sort.sort, mayTakeLong: true, log: "store", event: "l sortstore", groups: ["sort"], cost: costs.sort },
  sort_ro: { run: sort.sortRo, mayTakeLong: true, groups: ["sort"], cost: costs.sort },
  swapdb: { run: databases.swapdb, allNodes: Merge.AllSucceeded, namesDatabases: true, log: "as is" },
  touch: { run: keys.touch, split: Merge.Sum },
  ttl: { run: expiry.ttl },
  type: { run: keys.type },
  unlink: { run: keys.del, split: Merge.Sum, log: "as is, unless 0", removes: true, event: "g del", groups: ["del"] },

  // ---- Hashes
  hdel: { run: hashes.hdel, log: "as is, unless 0", removes: true, event: "h hdel" },
  hexists: { run: hashes.hexists },
  hget: { run: hashes.hget },
  hgetall: { run: hashes.hgetall, unordered: true, cost: costs.whole },
  hincrby: { run: hashes.hincrby, log: "as is", kind: Commutative, event: "h hincrby" },
  hincrbyfloat: { run: hashes.hincrbyfloat, log: "hincrbyfloat", remote: "as is", kind: Commutative,
    event: "h hincrbyfloat" },
  hkeys: { run: hashes.hkeys, unordered: true, cost: costs.whole },
  hlen: { run: keys.size(KeyType.Hash) },
  hmget: { run: hashes.hmget },
  hmset: { run: hashes.hmset, log: "as is", event: "h hset" },
  hrandfield: { run: hashes.hrandfield, resp2: "pairs", cost: costs.counted },
  hscan: { run: hashes.hscan, cursorArg: 2, cost: costs.countOption },
  hset: { run: hashes.hset, log: "as is", event: "h hset" },
  hsetnx: { run: hashes.hsetnx, log: "hsetnx", event: "h hset" },
  hstrlen: { run: hashes.hstrlen },
  hvals: { run: hashes.hvals, unordered: true, cost: costs.whole },

  // ---- Lists
  blmove: { run: lists.blmove, log: "blocking move", event: "l lpop|rpop lpush|rpush" },
  blmpop: { run: lists.blmpop, log: "blocking multi-pop", remote: "pop of several", event: "l lpop|rpop",
    resp2: "null array", cost: costs.countOption },
  blpop: { run: lists.blpop, log: "blocking pop", remote: "pop of several", event: "l lpop", resp2: "null array" },
  brpop: { run: lists.brpop, log: "blocking pop", remote: "pop of several", event: "l rpop", resp2: "null array" },
  brpoplpush: { run: lists.brpoplpush, log: "blocking move", event: "l rpop lpush" },
  lindex: { run: lists.lindex },
  linsert: { run: lists.linsert, log: "as is, unless 0", event: "l linsert", cost: costs.search },
  llen: { run: keys.size(KeyType.List) },
  lmove: { run: lists.lmove, log: "as is, unless empty", event: "l lpop|rpop lpush|rpush" },
  lmpop: { run: lists.lmpop, log: "as is, unless empty", remote: "pop of several", event: "l lpop|rpop",
    resp2: "null array", cost: costs.countOption },
  lpop: { run: lists.lpop, log: "as is, unless empty", remote: "pop", event: "l lpop", resp2: "counted pop",
    cost: costs.counted },
  lpos: { run: lists.lpos, cost: costs.search },
  lpush: { run: lists.lpush, log: "as is", kind: Add, event: "l lpush" },
  lpushx: { run: lists.lpushx, log: "as is, unless 0", kind: Add, event: "l lpush" },
  lrange: { run: lists.lrange, cost: costs.range("index") },
  lrem: { run: lists.lrem, log: "as is, unless 0", kind: Remove, event: "l lrem", groups: ["lreqm", "lists"],
    cost: costs.search },
  lset: { run: lists.lset, log: "as is", event: "l lset" },
  ltrim: { run: lists.ltrim, log: "as is", event: "l ltrim", cost: costs.trim },
  rpop: { run: lists.rpop, log: "as is, unless empty", remote: "pop", event: "l rpop", resp2: "counted pop",
    cost: costs.counted },
  rpoplpush: { run: lists.rpoplpush, log: "as is, unless empty", event: "l rpop lpush" },
  rpush: { run: lists.rpush, log: "as is", kind: Add, event: "l rpush" },
  rpushx: { run: lists.rpushx, log: "as is, unless 0", kind: Add, event: "l rpush" },

  // ---- Sets
  sadd: { run: sets.sadd, log: "as is, unless 0", kind: Commutative, assigns: true, event: "s sadd" },
  scard: { run: keys.size(KeyType.Set) },
  sdiff: { run: setAlgebra.sdiff, unordered: true, cost: costs.difference(0), mayTakeLong: true },
  sdiffstore: { run: setAlgebra.sdiffstore, mayTakeLong: true, log: "as is", event: "s sdiffstore",
    cost: costs.difference(1) },
  sinter: { run: setAlgebra.sinter, unordered: true, cost: costs.intersection(0), mayTakeLong: true },
  sintercard: { run: setAlgebra.sintercard, cost: costs.intersection(0) },
  sinterstore: { run: setAlgebra.sinterstore, mayTakeLong: true, log: "as is", event: "s sinterstore",
    cost: costs.intersection(1) },
  sismember: { run: sets.sismember },
  smembers: { run: sets.smembers, unordered: true, cost: costs.whole },
  smismember: { run: sets.smismember },
  smove: { run: sets.smove, log: "as is, unless 0", event: "s srem sadd" },
  spop: { run: sets.spop, log: "spop", event: "s spop", cost: costs.counted },
  srandmember: { run: sets.srandmember, cost: costs.counted },
  srem: { run: sets.srem, log: "as is, unless 0", kind: Remove, removes: true, event: "s srem" },
  sscan: { run: sets.sscan, cursorArg: 2, cost: costs.countOption },
  sunion: { run: setAlgebra.sunion, unordered: true, groups: ["sunion", "sets"],
    cost: costs.building, mayTakeLong: true },
  sunionstore: { run: setAlgebra.sunionstore, mayTakeLong: true, log: "as is", event: "s sunionstore",
    cost: costs.building },

  // ---- Sorted sets
  bzmpop: { run: zsetPops.bzmpop, log: "blocking multi-pop", remote: "pop of several", event: "z zpopmin|zpopmax",
    resp2: "null array", cost: costs.countOption },
  bzpopmax: { run: zsetPops.bzpopmax, log: "blocking pop", remote: "pop of several", event: "z zpopmax",
    resp2: "null array" },
  bzpopmin: { run: zsetPops.bzpopmin, log: "blocking pop", remote: "pop of several", event: "z zpopmin",
    resp2: "null array" },
  zadd: { run: zsets.zadd, log: "as is, unless empty", kind: Add, event: "z zadd" },
  zcard: { run: keys.size(KeyType.SortedSet) },
  zcount: { run: zsetRanges.zcount },
  zdiff: { run: zsetAlgebra.zdiff, resp2: "pairs", cost: costs.sortedDifference(0), mayTakeLong: true },
  zdiffstore: { run: zsetAlgebra.zdiffstore, mayTakeLong: true, log: "as is", event: "z zdiffstore",
    cost: costs.sortedDifference(1) },
  zincrby: { run: zsets.zincrby, log: "as is", kind: Commutative, event: "z zincr" },
  zinter: { run: zsetAlgebra.zinter, resp2: "pairs", cost: costs.intersection(0), mayTakeLong: true },
  zintercard: { run: zsetAlgebra.zintercard, cost: costs.intersection(0) },
  zinterstore: { run: zsetAlgebra.zinterstore, mayTakeLong: true, log: "as is", ...algebraOptions,
    event: "z zinterstore", cost: costs.intersection(1) },
  zlexcount: { run: zsetRanges.zlexcount },
  zmpop: { run: zsetPops.zmpop, log: "as is, unless empty", remote: "pop of several", event: "z zpopmin|zpopmax",
    resp2: "null array", cost: costs.countOption },
  zmscore: { run: zsets.zmscore },
  zpopmax: { run: zsetPops.zpopmax, log: "as is, unless empty", remote: "pop", event: "z zpopmax", resp2: "pairs",
    cost: costs.counted },
  zpopmin: { run: zsetPops.zpopmin, log: "as is, unless empty", remote: "pop", event: "z zpopmin", resp2: "pairs",
    cost: costs.counted },
  zrandmember: { run: zsets.zrandmember, resp2: "pairs", cost: costs.counted },
  zrange: { run: zsetRanges.zrange, resp2: "pairs", cost: costs.range() },
  zrangebylex: { run: zsetRanges.zrangebylex, cost: costs.range("lex") },
  zrangebyscore: { run: zsetRanges.zrangebyscore, resp2: "pairs", cost: costs.range("score") },
  zrangestore: { run: zsetRanges.zrangestore, log: "as is", event: "z zrangestore", cost: costs.range(undefined, 2) },
  zrank: { run: zsets.zrank, resp2: "rank" },
  zrem: { run: zsets.zrem, log: "as is, unless 0", kind: Remove, removes: true, event: "z zrem" },
  zremrangebylex: { run: zsetRanges.zremrangebylex, log: "as is, unless 0", event: "z zremrangebylex",
    cost: costs.range("lex") },
  zremrangebyrank: { run: zsetRanges.zremrangebyrank, log: "as is, unless 0", event: "z zremrangebyrank",
    cost: costs.range("index") },
  zremrangebyscore: { run: zsetRanges.zremrangebyscore, log: "as is, unless 0", event: "z zremrangebyscore",
    cost: costs.range("score") },
  zrevrange: { run: zsetRanges.zrevrange, resp2: "pairs", cost: costs.range("index") },
  zrevrangebylex: { run: zsetRanges.zrevrangebylex, cost: costs.range("lex") },
  zrevrangebyscore: { run: zsetRanges.zrevrangebyscore, resp2: "pairs", cost: costs.range("score") },
  zrevrank: { run: zsets.zrevrank, resp2: "rank" },
  zscan: { run: zsets.zscan, cursorArg: 2, cost: costs.countOption },
  zscore: { run: zsets.zscore },
  zunion: { run: zsetAlgebra.zunion, resp2: "pairs", cost: costs.sorting, mayTakeLong: true },
  zunionstore: { run: zsetAlgebra.zunionstore, mayTakeLong: true, log: "as is", ...algebraOptions,
    event: "z zunionstore", cost: costs.sorting },

  // ---- Geo
  geoadd: { run: geo.geoadd, log: "as is", event: "z zadd" },
  geodist: { run: geo.geodist },
  geohash: { run: geo.geohash },
  geopos: { run: geo.geopos, resp2: "null elements" },
  georadius: { run: geo.georadius, log: "store", event: "z georadiusstore", cost: costs.area("coordinates") },
  georadius_ro: { run: geo.georadiusRo, cost: costs.area("coordinates") },
  georadiusbymember: { run: geo.georadiusbymember, log: "store", event: "z georadiusstore",
    cost: costs.area("member") },
  georadiusbymember_ro: { run: geo.georadiusbymemberRo, cost: costs.area("member") },
  geosearch: { run: geo.geosearch, cost: costs.area("option") },
  geosearchstore: { run: geo.geosearchstore, log: "as is",
    options: options(3, "frommember:1 fromlonlat:2 byradius:2 bybox:3 asc desc count:1 any storedist"),
    event: "z geosearchstore", cost: costs.area("option", 2) },

  // ---- Streams
  xack: { run: groups.xack, log: "as is, unless 0" },
  xadd: { run: streams.xadd, log: "xadd", options: options(2, `nomkstream ${TRIM}`, { endAtValue: true }),
    event: "t xadd", cost: costs.streamTrim },
  xautoclaim: { run: groups.xautoclaim, log: "xautoclaim", options: options(6, "count:1 justid"),
    cost: costs.countOption },
  xclaim: { run: groups.xclaim, log: "xclaim",
    options: options(5, "idle:1 time:1 retrycount:1 force justid lastid:1") },
  xdel: { run: streamDeletions.xdel, log: "as is, unless 0", event: "t xdel" },
  "xgroup|create": { run: groups.create, log: "as is", event: "t xgroup-create" },
  "xgroup|createconsumer": { run: groups.createconsumer, log: "as is, unless 0", event: "t xgroup-createconsumer" },
  "xgroup|delconsumer": { run: groups.delconsumer, log: "as is", event: "t xgroup-delconsumer",
    cost: costs.groupRemoval },
  "xgroup|destroy": { run: groups.destroy, log: "as is, unless 0", event: "t xgroup-destroy",
    cost: costs.groupRemoval },
  "xgroup|help": { local: true },
  "xgroup|setid": { run: groups.setid, log: "as is", event: "t xgroup-setid" },
  "xinfo|consumers": { run: streamInfo.consumers },
  "xinfo|groups": { run: streamInfo.groups },
  "xinfo|help": { local: true },
  "xinfo|stream": { run: streamInfo.stream, cost: costs.countOption },
  xlen: { run: keys.size(KeyType.Stream) },
  xpending: { run: groups.xpending, resp2: "summary", cost: costs.pending },
  xrange: { run: streams.xrange, resp2: "null array", cost: costs.streamRange(2, 3) },
  xread: { run: streamReads.xread, resp2: "streams", cost: costs.streamRead },
  xreadgroup: { run: streamReads.xreadgroup, log: "xreadgroup",
    options: options(1, `group:2 count:1 block:1 claim:1 noack streams:${REST}`), resp2: "group streams",
    cost: costs.streamRead },
  xrevrange: { run: streams.xrevrange, resp2: "null array", cost: costs.streamRange(3, 2) },
  xsetid: { run: streams.xsetid, log: "as is", event: "t xsetid" },
  xtrim: { run: streams.xtrim, log: "xtrim", options: options(2, TRIM), event: "t xtrim", cost: costs.streamTrim },

  // ---- Scripts and functions: their handlers have state, and are in engine/scripts/
  eval: { writes: true, scripts: "run", log: "script" },
  eval_ro: { scripts: "run", mayTakeLong: true },
  evalsha: { writes: true, scripts: "run", log: "script" },
  evalsha_ro: { scripts: "run", mayTakeLong: true },
  fcall: { writes: true, scripts: "run", log: "script" },
  fcall_ro: { scripts: "run", mayTakeLong: true },
  function: { ignoresDatabase: true },
  "function|delete": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, scripts: "change", log: "as is", changesState: true },
  "function|dump": { allNodes: Merge.AnyValue },
  "function|flush": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, scripts: "change", log: "as is", changesState: true },
  "function|help": { local: true },
  "function|kill": { allNodes: Merge.AnySucceeded, writes: true, log: "as is" },
  "function|list": { allNodes: Merge.AnyValue },
  "function|load": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, scripts: "change", log: "as is", changesState: true },
  "function|restore": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, scripts: "change", log: "as is", changesState: true },
  "function|stats": { allNodes: Merge.AnySucceeded },
  script: { ignoresDatabase: true },
  "script|debug": { refusal: ONE_DATASTORE },
  "script|exists": { allNodes: Merge.And, scripts: "ask" },
  "script|flush": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, writes: true, scripts: "change", log: "as is" },
  "script|help": { local: true },
  "script|kill": { allNodes: Merge.AnySucceeded, writes: true, log: "as is" },
  "script|load": { allNodes: Merge.AllSucceeded, spans: Span.Nodes, writes: true, scripts: "change", log: "as is" },
  "script|show": { metadata: { ...noKeys, arity: 3, flags: ["noscript"], categories: ["slow", "scripting"] },
    allNodes: Merge.AnySucceeded },

  // ---- Publish/subscribe
  psubscribe: { local: true, subscribes: true },
  publish: { subscribers: Merge.Sum, publishesTo: ChannelKind.Channel, mayReplicate: true },
  pubsub: { local: true },
  "pubsub|channels": { run: pubsub.channels(ChannelKind.Channel), subscribers: Merge.Union },
  "pubsub|numpat": { run: pubsub.numpat, subscribers: Merge.UnionSize },
  "pubsub|numsub": { run: pubsub.numsub(ChannelKind.Channel), subscribers: Merge.SumByName },
  "pubsub|shardchannels": { run: pubsub.channels(ChannelKind.Shard), subscribers: Merge.Union },
  "pubsub|shardnumsub": { run: pubsub.numsub(ChannelKind.Shard), subscribers: Merge.SumByName },
  punsubscribe: { local: true },
  spublish: { subscribers: Merge.Sum, publishesTo: ChannelKind.Shard, mayReplicate: true },
  ssubscribe: { local: true, subscribes: true },
  subscribe: { local: true, subscribes: true },
  sunsubscribe: { local: true },
  unsubscribe: { local: true },

  // ---- Commands of modules that C Dynomite supports
  // Its reply is also null if it has set only some of the paths.
  "json.set": { ...json("write", -4), log: "as is" },
  "json.get": json("readonly", -2),
  "json.del": { ...json("write", -2), log: "as is, unless 0" },
  "json.type": json("readonly", -2),
  "json.mget": json("readonly", -3),
  "json.arrappend": { ...json("write", -4), log: "as is" },
  "json.arrinsert": { ...json("write", -5), log: "as is" },
  "json.arrlen": json("readonly", -2),
  "json.objkeys": json("readonly", -2),
  "json.objlen": json("readonly", -2),

  // ---- Connections and transactions
  asking: { local: true },
  auth: { local: true },
  client: { local: true },
  "client|capa": { metadata: ofConnection(-3) },
  "client|kill": { asksDatastores: true },
  "client|list": { asksDatastores: true },
  "client|pause": { asksDatastores: true },
  "client|unblock": { asksDatastores: true },
  "client|unpause": { asksDatastores: true },
  "client|setinfo": { metadata: ofConnection(4) },
  "client|no-touch": { metadata: ofConnection(3), asksDatastores: true },
  "client|tracking": { subscribes: true, asksDatastores: true },
  discard: { local: true },
  [CONNECTION_CONSISTENCY]: { metadata: ofConnection(2) },
  echo: { run: connection.echo, local: true },
  exec: { local: true, changesState: true },
  hello: { local: true },
  multi: { local: true, untimed: true },
  ping: { run: connection.ping, local: true, untimed: true, groups: ["ping"] },
  quit: { local: true },
  readonly: { local: true },
  readwrite: { local: true },
  reset: { local: true },
  sentinel: { metadata: sentinel, local: true },
  "sentinel|failover": { asksDatastores: true },
  unwatch: { local: true, ignoresDatabase: true },
  wait: { run: connection.wait, local: true, awaitsCopies: true, asksDatastores: true },
  waitaof: { metadata: ofConnection(4), run: connection.waitaof, local: true, awaitsCopies: true, asksDatastores: true,
    spans: Span.Nodes },

  // ---- The server
  acl: { local: true },
  "acl|deluser": { changesUsers: true, changesState: true },
  "acl|load": { changesUsers: true, changesState: true },
  "acl|log": { asksDatastores: true },
  "acl|save": { changesUsers: true },
  "acl|setuser": { changesUsers: true, changesState: true },
  bgrewriteaof: { run: config.bgrewriteaof, allNodes: Merge.AllSucceeded, ignoresDatabase: true },
  bgsave: { run: config.bgsave, allNodes: Merge.AllSucceeded, ignoresDatabase: true },
  cluster: { local: true },
  "cluster|countkeysinslot": { spans: Span.Keys, asksDatastores: true },
  "cluster|getkeysinslot": { spans: Span.Keys, asksDatastores: true },
  "cluster|myshardid": { metadata: { ...ofConnection(2), categories: ["slow"] } },
  command: { local: true },
  config: { local: true },
  "config|get": { run: config.get, asksDatastores: true },
  "config|resetstat": { asksDatastores: true },
  "config|set": { run: config.set, spans: Span.Nodes, asksDatastores: true, changesState: true },
  debug: { run: debug.debug, isTest: true, mayTakeLong: true, cost: costs.debug },
  failover: { refusal: REPLICATED },
  hotkeys: { metadata: hotKeys, local: true },
  "hotkeys|get": { isReport: true },
  "hotkeys|reset": { isReport: true },
  "hotkeys|start": { isReport: true },
  "hotkeys|stop": { isReport: true },
  info: { run: info.info, local: true, spans: Span.Keys, asksDatastores: true },
  lastsave: { run: config.lastsave, allNodes: Merge.Min, ignoresDatabase: true },
  latency: { local: true },
  "latency|doctor": { isReport: true },
  "latency|graph": { isReport: true },
  "latency|history": { isReport: true },
  "latency|latest": { isReport: true },
  "latency|reset": { isReport: true },
  lolwut: { local: true },
  "memory|doctor": { local: true, isReport: true },
  "memory|help": { local: true },
  "memory|malloc-stats": { local: true, isReport: true },
  "memory|purge": { local: true, isReport: true },
  "memory|stats": { local: true, isReport: true },
  "memory|usage": { run: keys.memoryUsage, cost: costs.memoryUsage },
  "module|help": { local: true },
  "module|list": { local: true, isReport: true },
  "module|load": { refusal: ONE_DATASTORE },
  "module|loadex": { refusal: ONE_DATASTORE },
  "module|unload": { refusal: ONE_DATASTORE },
  monitor: { local: true, asksDatastores: true },
  pfdebug: { isTest: true },
  pfselftest: { isTest: true },
  psync: { local: true },
  dyno_backup: { metadata: ofOperator(-2, "no_multi"), local: true },
  replconf: { local: true },
  replicaof: { refusal: REPLICATED },
  role: { local: true },
  save: { local: true, awaitsCopies: true, asksDatastores: true, spans: Span.Nodes },
  shutdown: { refusal: "stop the node with a signal, such as SIGTERM" },
  slaveof: { refusal: REPLICATED },
  slowlog: { local: true },
  "slowlog|get": { asksDatastores: true },
  "slowlog|len": { asksDatastores: true },
  "slowlog|reset": { asksDatastores: true },
  sync: { local: true },
  time: { run: connection.time, local: true },

  // ---- Later versions of Redis and Valkey: these rows apply if the datastore has the command
  arcount: { run: keys.size(KeyType.Array) },
  ardel: { run: arrays.ardel, log: "as is, unless 0", event: "a ardel" },
  ardelrange: { run: arrays.ardelrange, log: "as is, unless 0", event: "a ardelrange", cost: costs.whole },
  arget: { run: arrays.arget },
  argetrange: { run: arrays.argetrange, cost: costs.arrayRange },
  argrep: { run: arraySearches.argrep, cost: costs.whole },
  arinfo: { run: arrays.arinfo },
  arinsert: { run: arrays.arinsert, log: "as is", event: "a arinsert" },
  arlastitems: { run: arrays.arlastitems, cost: costs.counted },
  arlen: { run: arrays.arlen },
  armget: { run: arrays.armget },
  armset: { run: arrays.armset, log: "as is", event: "a armset" },
  arnext: { run: arrays.arnext },
  arop: { run: arraySearches.arop, cost: costs.sparseRange },
  arring: { run: arrays.arring, log: "as is", event: "a arring" },
  arscan: { run: arraySearches.arscan, cost: costs.sparseRange },
  arseek: { run: arrays.arseek, log: "as is, unless 0", event: "a arseek" },
  arset: { run: arrays.arset, log: "as is", event: "a arset" },
  delex: { run: strings.delex, log: "conditional deletion", event: "g del" },
  delifeq: { run: strings.delifeq, log: "conditional deletion", event: "g del" },
  digest: { run: strings.digest, cost: costs.whole },
  hexpire: { run: hashExpiry.hexpire, log: "fields", isUnchanged: changesNoField, event: "h hexpire" },
  hexpireat: { run: hashExpiry.hexpireat, log: "fields", isUnchanged: changesNoField, event: "h hexpire" },
  hexpiretime: { run: hashExpiry.hexpiretime },
  hgetdel: { run: hashExpiry.hgetdel, log: "fields", event: "h hdel" },
  hgetex: { run: hashExpiry.hgetex, log: "fields", isUnchanged: hasOnlyFields, event: "h hexpire" },
  hpersist: { run: hashExpiry.hpersist, log: "fields", isUnchanged: changesNoField, event: "h hpersist" },
  hpexpire: { run: hashExpiry.hpexpire, log: "fields", isUnchanged: changesNoField, event: "h hexpire" },
  hpexpireat: { run: hashExpiry.hpexpireat, log: "fields", isUnchanged: changesNoField, event: "h hexpire" },
  hpexpiretime: { run: hashExpiry.hpexpiretime },
  hpttl: { run: hashExpiry.hpttl },
  hsetex: { run: hashExpiry.hsetex, log: "fields", isUnchanged: isZero, event: "h hset" },
  httl: { run: hashExpiry.httl },
  increx: { run: increx.increx, log: "values", remote: "increment", event: "$ incrby" },
  msetex: { run: strings.msetex, log: "values", isUnchanged: isZero, event: "$ set" },
  vsim: { resp2: "similar" },
  xackdel: { run: streamDeletions.xackdel, log: "deletion of messages", options: options(3, "keepref acked ids:1"),
    event: "t xdel" },
  xcfgset: { run: streamProducers.xcfgset, log: "values" },
  xdelex: { run: streamDeletions.xdelex, log: "deletion of messages", options: options(2, "keepref acked ids:1"),
    event: "t xdel" },
  xidmprecord: { run: streamProducers.xidmprecord, log: "values" },
  xnack: { run: groups.xnack, log: "values", isUnchanged: isZero },
};

const noRow: Row = {};

export function rowOf(name: string): Row {
  return Object.hasOwn(rows, name) ? rows[name]! : noRow;
}
