/**
 * The expected routing of all 240 commands of Redis 7.0 and their subcommands, so that no change of the tables goes
 * unnoticed.
 */
import { assert, assertEquals } from "@std/assert";
import { Access, Routing } from "../../../../../core/pipeline/request.ts";
import { handlers } from "../../../../../protocols/redis/answers/answer.ts";
import { type CommandMetadata, commandMetadata } from "../../../../../protocols/redis/commands/command_metadata.ts";
import { CommandTable, type RedisCommand } from "../../../../../protocols/redis/commands/command_table.ts";
import { requestOf, table } from "../../../../support/redis_requests.ts";

const classes: Readonly<Record<string, string>> = {
  local: `
    psync replconf sync
    acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save acl|setuser acl|users
    acl|whoami asking auth client|getname client|getredir client|help client|id
    client|info client|kill client|list client|no-evict client|no-touch client|reply client|setinfo client|setname
    client|caching client|capa client|pause client|tracking client|trackinginfo client|unblock client|unpause cluster|addslots cluster|addslotsrange cluster|bumpepoch
    cluster|count-failure-reports cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover
    cluster|flushslots cluster|forget cluster|getkeysinslot cluster|help cluster|info cluster|keyslot cluster|links
    cluster|meet cluster|myid cluster|myshardid
    cluster|nodes cluster|replicas cluster|replicate cluster|reset cluster|saveconfig
    cluster|set-config-epoch cluster|setslot cluster|shards cluster|slaves cluster|slots command command|count
    command|docs command|getkeys command|getkeysandflags command|help command|info command|list config|get config|help
    config|resetstat config|rewrite config|set discard dyno_backup
    dyno_config:conn_consistency echo exec function|help hello
    hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop info latency|doctor
    latency|graph latency|help latency|histogram latency|history latency|latest latency|reset lolwut memory|doctor
    memory|help memory|malloc-stats memory|purge memory|stats module|help module|list monitor multi object|help ping psubscribe sentinel|ckquorum
    sentinel|failover sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels
    sentinel|slaves pubsub|help punsubscribe quit readonly readwrite reset role script|help select slowlog|get slowlog|help slowlog|len
    slowlog|reset ssubscribe subscribe sunsubscribe time unsubscribe unwatch save wait waitaof xgroup|help xinfo|help`,
  subscribers: `
    publish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub spublish`,
  oneKeyRead: `
    bitcount bitfield_ro bitpos dump expiretime geodist geohash geopos georadius_ro georadiusbymember_ro geosearch get
    getbit getrange hexists hget hgetall hkeys hlen hmget hrandfield hscan hstrlen hvals json.arrlen json.get json.mget
    json.objkeys json.objlen json.type lindex llen lpos lrange memory|usage object|encoding object|freq object|idletime
    object|refcount pexpiretime pttl scard sismember smembers smismember srandmember sscan strlen substr ttl type
    xinfo|consumers xinfo|groups xinfo|stream xlen xpending xrange xrevrange zcard zcount zlexcount zmscore zrandmember
    zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore`,
  oneKeyWrite: `
    append bitfield decr decrby expire expireat geoadd getdel getex getset hdel hincrby hincrbyfloat hmset hset hsetnx
    incr incrby incrbyfloat json.arrappend json.arrinsert json.del json.set linsert lpop lpush lpushx lrem lset ltrim
    move persist pexpire pexpireat pfadd psetex restore rpop rpush rpushx sadd set setbit setex setnx setrange spop srem xack
    xadd xautoclaim xclaim xdel xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xsetid
    xtrim zadd zincrby zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore`,
  sameOwnerRead: `
    eval_ro evalsha_ro fcall_ro lcs pfcount sdiff sinter sintercard sort_ro sunion watch xread zdiff zinter zintercard zunion`,
  sameOwnerWrite: `
    bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy eval evalsha fcall georadius georadiusbymember geosearchstore lmove lmpop msetnx pfmerge rename renamenx
    rpoplpush sdiffstore sinterstore smove sort sunionstore xreadgroup zdiffstore zinterstore zmpop zrangestore
    zunionstore`,
  splitRead: "exists mget touch",
  splitWrite: "del mset unlink",
  allNodesRead: `
    bgrewriteaof bgsave dbsize dyno_snapshot function|dump function|list function|stats keys lastsave randomkey scan
    script|exists script|show`,
  allNodesWrite: `
    flushall flushdb function|delete function|flush function|kill function|load function|restore script|flush script|kill
    script|load swapdb`,
  refused: `
    debug
    failover migrate module|load module|loadex module|unload pfdebug pfselftest replicaof
    restore-asking script|debug shutdown slaveof`,
};

const rowClasses: Readonly<Record<string, readonly [Routing, Access]>> = {
  local: [Routing.Local, Access.None],
  subscribers: [Routing.Subscribers, Access.None],
  oneKeyRead: [Routing.Owner, Access.Read],
  oneKeyWrite: [Routing.Owner, Access.Write],
  sameOwnerRead: [Routing.SameOwner, Access.Read],
  sameOwnerWrite: [Routing.SameOwner, Access.Write],
  splitRead: [Routing.Split, Access.Read],
  splitWrite: [Routing.Split, Access.Write],
  allNodesRead: [Routing.AllNodes, Access.Read],
  allNodesWrite: [Routing.AllNodes, Access.Write],
  refused: [Routing.Refused, Access.None],
};

/** Rows that a client can call, each name once: no placeholders, and no containers, which need a subcommand. */
const callable = table.rows.filter((row) =>
  table.find(row.name) === row && !row.isPlaceholder && (row.subcommands === undefined || row.name === "command")
);

Deno.test("CommandTable routes every command of Redis 7.0 as expected", () => {
  assertEquals(Object.keys(commandMetadata).length, 240);
  for (const [name, [routing, access]] of Object.entries(rowClasses)) {
    const found = callable.filter((row) => row.routing === routing && row.access === access).map((row) => row.name);
    assertEquals(found.sort(), classes[name]!.trim().split(/\s+/).sort(), name);
  }
});

Deno.test("the expected routing lists every command once", () => {
  const listed = Object.values(classes).flatMap((names) => names.trim().split(/\s+/));
  assertEquals(listed.length, new Set(listed).size);
  assertEquals(listed.sort(), callable.map((row) => row.name).sort());
});

Deno.test("CommandTable has a handler for every command that nodes answer, and a reason for every refused one", () => {
  for (const row of callable) {
    const isAnswered = row.routing === Routing.Local ||
      (row.routing === Routing.Subscribers && row.publishesTo === undefined);
    assertEquals(isAnswered, Object.hasOwn(handlers, row.name), row.name);
    assertEquals(row.routing === Routing.Refused, row.refusal !== undefined, row.name);
  }
});

Deno.test("CommandTable.rows[i].id is i", () => {
  table.rows.forEach((row, index) => assertEquals(row.id, index));
});

Deno.test("CommandTable finds the first key among the arguments that the arity guarantees", () => {
  for (const row of callable) {
    if (row.routing !== Routing.Owner) continue;
    assert(row.firstKey > 0 && row.firstKey < Math.abs(row.metadata.arity), row.name);
  }
});

Deno.test("CommandTable.resolve() finds every command by name, ignoring case", () => {
  for (const row of callable) {
    const { arity } = row.metadata;
    const words = row.name.split("|");
    for (const cased of [words, words.map((word) => word.toUpperCase())]) {
      const args = Array.from({ length: Math.abs(arity) }, (_, i) => cased[i] ?? "1");
      const found = requestOf(...(arity < 0 && words.length > args.length ? cased : args));
      assertEquals(found.command.name, row.name);
      assertEquals(found.keyArg, row.firstKey);
    }
  }
});

Deno.test("CommandTable.resolve() distinguishes unknown commands, unknown subcommands and wrong arity", () => {
  const of = (...words: string[]): RedisCommand => requestOf(...words).command as RedisCommand;
  for (const name of ["", "GE", "GETT", "config|get", "object|encoding", "\xff", "(unknown)2"]) {
    assertEquals(of(name, "x"), table.unknown, name);
  }
  for (
    const words of [["GET"], ["GET", "a", "b"], ["SET", "a"], ["CONFIG"], ["OBJECT", "ENCODING"], [
      "OBJECT",
      "HELP",
      "x",
    ]]
  ) {
    assertEquals(of(...words), table.wrongArity, words.join(" "));
  }
  assertEquals(of("CONFIG", "NOPE"), table.unknownSubcommand);
  assertEquals(of("post", "/"), table.http);
  assertEquals(of("HOST:", "x"), table.http);
});

Deno.test("CommandTable.resolve() finds BLOCK as an option, but not as a key or name", () => {
  const blocks = (...words: string[]) => requestOf(...words).command.byPrimary === "block";
  assert(blocks("BLPOP", "k", "0"));
  assert(blocks("XREAD", "BLOCK", "0", "STREAMS", "a", "$"));
  assert(blocks("xread", "count", "2", "block", "0", "streams", "a", "$"));
  assert(blocks("XREADGROUP", "GROUP", "g", "c", "BLOCK", "1", "STREAMS", "a", ">"));
  assert(!blocks("XREAD", "STREAMS", "block", "0"));
  assert(!blocks("XREADGROUP", "GROUP", "block", "block", "STREAMS", "a", ">"));
  assert(!blocks("XREADGROUP", "GROUP", "g", "block", "COUNT", "1", "STREAMS", "a", ">"));
});

Deno.test("CommandTable.learn() adds commands with their keys, and keeps the known ones", () => {
  const learning = new CommandTable();
  const metadata = (flags: string[], first: number): CommandMetadata => ({
    arity: -2,
    flags,
    keys: { first, last: first, step: first },
    categories: [],
  });
  const count = learning.rows.length;
  learning.learn(
    new Map([["get", metadata(["write"], 1)], ["bf.add", metadata(["write"], 1)], [
      "ft.search",
      metadata(["readonly"], 0),
    ]]),
  );
  const rows = ["get", "bf.add", "ft.search"].map((name) => learning.find(name)!);
  assertEquals(rows.map(({ access, routing, effect }) => [access, routing, effect]), [
    [Access.Read, Routing.Owner, undefined],
    [Access.Write, Routing.Owner, "values"],
    [Access.Read, Routing.SameOwner, undefined],
  ]);
  assertEquals([learning.rows.length, learning.rows[rows[1]!.id]], [count, rows[1]]);
});

Deno.test("CommandTable.learn() lets commands have options that are new", () => {
  const learning = new CommandTable();
  const resolve = (...words: readonly string[]) => {
    const request = requestOf(...words);
    learning.resolve(request);
    return request.command.name;
  };
  assertEquals(resolve("ZRANK", "z", "m", "WITHSCORE"), "(wrong arity)");
  const rank = { ...learning.find("zrank")!.metadata, arity: -3 };
  learning.learn(new Map([["zrank", rank], ["ping", { ...rank, arity: -1 }], ["get", { ...rank, arity: 2 }]]));
  assertEquals(resolve("ZRANK", "z", "m", "WITHSCORE"), "zrank");
  assertEquals(resolve("ZRANK", "z"), "(wrong arity)");
  assertEquals(resolve("GET", "k", "x"), "(wrong arity)");
});
