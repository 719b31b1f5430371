/** The effects of Redis commands as text. tests/integration/effects_test.ts compares the data of real engines. */
import { assert, assertEquals } from "@std/assert";
import { EffectKind } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../../../core/pipeline/request.ts";
import { commandMetadata } from "../../../../../protocols/redis/commands/command_metadata.ts";
import { CommandTable } from "../../../../../protocols/redis/commands/command_table.ts";
import { RedisEffects } from "../../../../../protocols/redis/effects/effects.ts";
import { overwrite } from "../../../../../protocols/redis/effects/key_commands.ts";
import { LoggedEffects } from "../../../../../protocols/redis/effects/logged_effects.ts";
import { PackedReader } from "../../../../../protocols/redis/effects/message_pack.ts";
import { Needs, ScriptRun } from "../../../../../protocols/redis/effects/needs.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { RedisReplicaCodec } from "../../../../../protocols/redis/server/replica_codec.ts";
import { RedisScriptRecorder } from "../../../../../protocols/redis/server/script_recorder.ts";
import { QueuedTransaction } from "../../../../../protocols/redis/session/transaction.ts";
import { countCommands } from "../../../../../protocols/redis/wire/transaction_codec.ts";
import { parse } from "../../../../support/examples/mod.ts";
import { requestOf, table, wordsOf } from "../../../../support/redis_requests.ts";
import { argBytes } from "../../../../support/resp_client.ts";
import { fromLatin1, latin1 } from "../../../../support/resp_value.ts";

const NOW = 1_766_000_000_000;
const NONE = "none";

function request(line: string): Request {
  return requestOf(...parse(line)[0]!.map((arg) => latin1(argBytes(arg)))).copy();
}
/** `+OK`, `:1`, `$abc` for a string, `_` for null, `*[:1 $a]` for an array. */
function reply(text: string): Reply {
  const encode = (value: string): string => {
    if (value.startsWith("$")) return `$${value.length - 1}\r\n${value.slice(1)}\r\n`;
    return `${value === "_" ? "$-1" : value}\r\n`;
  };
  const raw = text.replaceAll("[", " [ ").replaceAll("]", " ] ").trim().split(/\s+/);
  const read = (): string => {
    const value = raw.shift()!;
    if (value !== "*") return encode(value);
    raw.shift();
    const items: string[] = [];
    while (raw[0] !== "]") items.push(read());
    raw.shift();
    return `*${items.length}\r\n${items.join("")}`;
  };
  const bytes = fromLatin1(read());
  return new Reply().set(bytes, 0, bytes.length, text.startsWith("-") ? ReplyKind.Error : ReplyKind.Value);
}
function show(effect: Request | undefined): string {
  if (effect === undefined) return NONE;
  if (effect.command.name !== table.transaction.name) return wordsOf(effect).join(" ");
  const words = wordsOf(effect).slice(2);
  const commands: string[] = [];
  for (let left = countCommands(effect); left > 0; left--) {
    commands.push(words.splice(0, Number(words[0]) + 1).slice(1).join(" "));
  }
  return commands.join("; ");
}

function shown(effects: EffectList): (readonly [kind: EffectKind, database: number, command: string])[] {
  return effects.decode().map(({ kind, database, bytes }) => {
    const words = latin1(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0);
    return [kind, database, words.join(" ")];
  });
}

Deno.test("withAbsoluteTimes() replaces relative expiry times", () => {
  const effects = new RedisEffects(table);
  const cases: readonly (readonly [write: string, expected?: string])[] = [
    ["SET k v"],
    ["SET k v EX 10", "SET k v PXAT 1766000010000"],
    ["set k v nx px 1500 get", "set k v nx PXAT 1766000001500 get"],
    ["SET k v EXAT 1800000000"],
    ["SET k v PXAT 1800000000000"],
    ["SET k v KEEPTTL"],
    ["SET k v EX 0"],
    ["SET k v EX -1"],
    ["SET k v EX 010"],
    ["SET k v EX"],
    ["SET k v EX x"],
    ["SET k v EX 10 PX 10"],
    ["SET k v EX 10 NX EX 20", "set k v NX PXAT 1766000020000"],
    ["SET k v EX 9223372036854775807"],
    ["SET k v WHAT 10"],
    ["SET k v WHAT 10 EX 10"],
    ["SET k v IFEQ ex EX 10", "SET k v IFEQ ex PXAT 1766000010000"],
    ["SETEX k 10 v", "SET k v PXAT 1766000010000"],
    ["SETEX k 0 v"],
    ["PSETEX k 10 v", "SET k v PXAT 1766000000010"],
    ["GETEX k"],
    ["GETEX k EX 10", "GETEX k PXAT 1766000010000"],
    ["GETEX k PERSIST"],
    ["EXPIRE k 10", "PEXPIREAT k 1766000010000"],
    ["EXPIRE k -10 GT", "PEXPIREAT k 1765999990000 GT"],
    ["EXPIRE k -9999999999", "PEXPIREAT k 0"],
    ["PEXPIRE k 10 NX", "PEXPIREAT k 1766000000010 NX"],
    ["EXPIREAT k 10"],
    ["RESTORE k 0 data"],
    ["RESTORE k 10 data REPLACE", "RESTORE k 1766000000010 data REPLACE ABSTTL"],
    ["RESTORE k 10 data ABSTTL"],
    ["INCR k"],
  ];
  for (const [line, expected] of cases) {
    const write = request(line);
    const fixed = effects.withAbsoluteTimes(write, NOW);
    assertEquals(show(fixed), expected ?? line);
    assertEquals(fixed === write, expected === undefined, `${line}: a write without relative times isn't copied`);
    if (fixed === write) continue;
    assertEquals(fixed.keyArg, 1);
    assertEquals(show(requestOf(...wordsOf(fixed))), expected, "the frame agrees with the offsets");
  }
});

Deno.test("withAbsoluteTimes() keeps a transaction with one command", () => {
  const queued = new QueuedTransaction(table).begin(Infinity, 1);
  queued.add(request("SETEX k 10 v"));
  const fixed = new RedisEffects(table).withAbsoluteTimes(queued.request, NOW);
  assertEquals([fixed.command === table.transaction, show(fixed)], [true, "SET k v PXAT 1766000010000"]);
});

Deno.test("withAbsoluteTimes() keeps the client's link, database and reply format", () => {
  const effects = new RedisEffects(table);
  for (const line of ["SET k v EX 10", "SETEX k 10 v"]) {
    const write = Object.assign(request(line), { database: 3, linkDatabase: 2, affinity: 7, replyFormat: 1 });
    const { database, linkDatabase, affinity, replyFormat } = effects.withAbsoluteTimes(write, NOW);
    assertEquals({ database, linkDatabase, affinity, replyFormat }, {
      database: 3,
      linkDatabase: 2,
      affinity: 7,
      replyFormat: 1,
    });
  }
});

Deno.test("effectOf() and remoteEffectOf() depend on the reply", () => {
  const effects = new RedisEffects(table);
  const cases: readonly (readonly [write: string, reply: string, effect: string, remoteEffect?: string])[] = [
    ["SET k v", "+OK", "SET k v"],
    ["SET k v", "-OOM", NONE],
    ["SET k v NX EX 10", "+OK", "SET k v PXAT 1766000010000"],
    ["SET k v NX EX 10", "_", NONE],
    ["SET k v NX GET", "_", "SET k v"],
    ["SET k v NX GET", "$old", NONE],
    ["SET k v XX GET", "_", NONE],
    ["SET k v GET", "_", "SET k v"],
    ["SET k v IFEQ old EX 10", "+OK", "SET k v PXAT 1766000010000"],
    ["SET k v IFDNE 0123456789abcdef", "_", NONE],
    ["RESTORE k 10 data REPLACE ABSTTL", "+OK", "DEL k"],
    ["DEL a b", ":0", NONE],
    ["DEL a b", ":1", "DEL a b"],
    ["HSETNX h f v", ":0", NONE],
    ["HSETNX h f v", ":1", "HSET h f v"],
    ["LINSERT l BEFORE a b", ":-1", NONE],
    ["EXPIRE k 10 NX", ":1", "PEXPIREAT k 1766000010000"],
    ["EXPIREAT k 10", ":1", "DEL k"],
    ["GETEX k EX 10", "$v", "PEXPIREAT k 1766000010000"],
    ["GETEX k", "$v", NONE],
    ["INCRBYFLOAT n 0.1", "$0.3", "SET n 0.3 KEEPTTL", "INCRBYFLOAT n 0.1"],
    ["HINCRBYFLOAT h n 0.1", "$0.3", "HSET h n 0.3", "HINCRBYFLOAT h n 0.1"],
    ["SPOP s", "$a", "SREM s a"],
    ["SPOP s 2", "*[$a $b]", "SREM s a b"],
    ["SPOP s 2", "*[]", NONE],
    ["LPOP l", "_", NONE],
    ["LPOP l", "$a", "LPOP l", "LREM l 1 a"],
    ["RPOP l 2", "*[$a $b]", "RPOP l 2", "LREM l -1 a; LREM l -1 b"],
    ["LMPOP 2 a b RIGHT", "*[$b *[$x]]", "LMPOP 2 a b RIGHT", "LREM b -1 x"],
    ["BLPOP a b 0", "*[$b $x]", "LPOP b", "LREM b 1 x"],
    ["BLPOP a b 0", "_", NONE],
    ["ZPOPMIN z 2", "*[$a $1 $b $2]", "ZPOPMIN z 2", "ZREM z a b"],
    ["ZPOPMAX z 2", "*[*[$a ,1] *[$b ,2]]", "ZPOPMAX z 2", "ZREM z a b"],
    ["ZMPOP 1 z MIN", "*[$z *[*[$a $1]]]", "ZMPOP 1 z MIN", "ZREM z a"],
    ["BZPOPMIN z 0", "*[$z $a $1]", "ZPOPMIN z", "ZREM z a"],
    ["BLMOVE a b LEFT RIGHT 5", "$x", "LMOVE a b LEFT RIGHT"],
    ["XADD s * f v", "$5-1", "XADD s 5-1 f v"],
    ["XADD s 5-1 f v", "$5-1", "XADD s 5-1 f v"],
    ["XADD s KEEPREF MAXLEN = 10 * f v", "$5-1", "XADD s MAXLEN = 10 5-1 f v"],
    ["XTRIM s MAXLEN 10 KEEPREF", ":1", "XTRIM s MAXLEN 10"],
    [
      "XREADGROUP GROUP g c COUNT 5 CLAIM 9 STREAMS s t > 0",
      "*[*[$s *[*[$1-0 *[$f $v] :10 :1] *[$2-0 *[$f $v] :99 :0] *[$3-0 *[$f $v] :0 :0]]] *[$t *[*[$4-0 *[$f $v]] *[$5-0 _]]]]",
      `XCLAIM s g c 0 1-0 2-0 TIME ${NOW}; XREADGROUP GROUP g c COUNT 1 STREAMS s >; XCLAIM s g c 0 3-0 TIME ${NOW} JUSTID; ` +
      `XREADGROUP GROUP g c COUNT 2 STREAMS t 0; XCLAIM t g c 0 4-0 TIME ${NOW} JUSTID`,
    ],
    [
      "XREADGROUP GROUP g c CLAIM 9 NOACK STREAMS s >",
      "*[*[$s *[*[$1-0 *[$f $v] :10 :1] *[$2-0 *[$f $v] :0 :0]]]]",
      `XCLAIM s g c 0 1-0 TIME ${NOW}; XREADGROUP GROUP g c COUNT 1 NOACK STREAMS s >`,
    ],
    ["XREADGROUP GROUP g c CLAIM 9 STREAMS s >", "_", NONE],
    ["SORT l", "*[$a]", NONE],
    ["SORT l STORE m", ":1", "SORT l STORE m"],
    ["BITFIELD b GET u8 0", "*[:0]", NONE],
    ["GET k", "$v", NONE],
  ];
  for (const [line, text, effect, remoteEffect = effect] of cases) {
    assertEquals(show(effects.effectOf(request(line), NOW, reply(text))), effect, `${line} ${text}`);
    assertEquals(show(effects.remoteEffectOf(request(line), NOW, reply(text))), remoteEffect, `${line}, remote`);
  }
});

Deno.test("needsOf() says what the effect depends on", () => {
  const effects = new RedisEffects(table);
  const cases: readonly (readonly [write: string, needs: Needs, query?: string])[] = [
    ["SET k v", Needs.Nothing],
    ["SET k v PXAT 1800000000000", Needs.Nothing],
    ["INCR n", Needs.Nothing],
    ["SET k v NX", Needs.Reply],
    ["DEL k", Needs.Reply],
    ["XADD s MAXLEN = 10 * f v", Needs.Reply],
    ["XADD s MAXLEN ~ 10 * f v", Needs.State, "XLEN s"],
    ["XADD s KEEPREF MAXLEN ~ 10 * ACKED v", Needs.State, "XLEN s"],
    ["XREADGROUP GROUP claim claim COUNT 1 NOACK STREAMS s >", Needs.Reply],
    ["XCLAIM s g c 0 1-0 2-0 IDLE 5 JUSTID", Needs.Reply],
    ["EXPIRE k 10 NX", Needs.Reply],
    ["BITOP XOR new new2", Needs.Nothing],
    ["ZINTERSTORE k 2 new new2 WEIGHTS 1 2 AGGREGATE MAX", Needs.Nothing],
    ["ZINTERSTORE k -2 new", Needs.Nothing],
    ["ZUNIONSTORE k -999999999999999 new", Needs.Nothing],
    [`EVAL "return redis.call('GET', KEYS[1])" 1 k`, Needs.Reply],
    [`EVAL "return redis.call('INCR', KEYS[1])" 1 k`, Needs.Reply],
  ];
  for (const [line, needs, query] of cases) {
    assertEquals(effects.needsOf(request(line)), needs, line);
    if (query !== undefined) assertEquals(show(effects.queryFor(request(line))), query, line);
  }
});

Deno.test("queryFor() asks for the values of keys if it doesn't know an option", () => {
  const effects = new RedisEffects(table);
  const cases: readonly (readonly [write: string, key: string])[] = [
    ["SET k v NEW", "k"],
    ["SET k v NX NEW 5 EX 10", "k"],
    ["GETEX k NEW", "k"],
    ["EXPIRE k 10 NEW", "k"],
    ["RESTORE k 0 data REPLACE NEW", "k"],
    ["BITOP DIFF k a b", "k"],
    ["ZUNIONSTORE k 2 weights new WEIGHTS 1 2 AGGREGATE COUNT", "k"],
    ["XADD s DELREF MAXLEN = 1 * f v", "s"],
    ["XADD s MAXLEN ~ 1 ACKED * f v", "s"],
    ["XADD s IDMP producer 1 * f v", "s"],
    ["XTRIM s MAXLEN ~ 0 DELREF", "s"],
    ["XREADGROUP GROUP g c CLAIM 0 NEW STREAMS s >", "s"],
    ["XAUTOCLAIM s g c 0 0 COUNT 5 NEW", "s"],
  ];
  for (const [line, key] of cases) {
    const write = request(line);
    assertEquals(effects.needsOf(write), Needs.State, line);
    assertEquals(show(effects.queryFor(write)), `DUMP ${key}; PEXPIRETIME ${key}`, line);
    const effect = effects.effectOf(write, NOW, reply("+OK"), reply("*[$data :5]"));
    assertEquals(show(effect), `RESTORE ${key} 5 data REPLACE ABSTTL`, line);
    // It has expired between the two.
    assertEquals(show(effects.effectOf(write, NOW, reply("+OK"), reply("*[$data :-2]"))), `DEL ${key}`, line);
  }
});

Deno.test("HINCRBY is logged with the result and its expiry time where fields expire", () => {
  const own = new CommandTable();
  const metadata = { ...commandMetadata["append"]!, arity: -5 };
  own.learn(new Map(["hexpire", "hpexpireat"].map((name) => [name, metadata])));
  const effects = new LoggedEffects(own);
  const parsed = (line: string) => {
    const write = request(line);
    own.resolve(write);
    return write;
  };
  const write = parsed("HINCRBY h f 1");
  assertEquals([effects.isOwnEffect(write), effects.needsOf(write)], [true, Needs.Nothing]);
  effects.needsOf(parsed("HEXPIRE h 10 FIELDS 1 f"));
  assertEquals([effects.isOwnEffect(write), effects.needsOf(write)], [false, Needs.State]);
  assertEquals(show(effects.queryFor(write)), "HMGET h f; HPEXPIRETIME h FIELDS 1 f");
  const cases: readonly (readonly [state: string, exact: readonly string[]])[] = [
    ["*[*[$6] *[:1766000010000]]", ["HSET h f 6", "HPEXPIREAT h 1766000010000 FIELDS 1 f"]],
    ["*[*[$6] *[:-1]]", ["HSET h f 6"]],
    ["*[*[_] *[:-2]]", ["HDEL h f"]],
  ];
  for (const [state, exact] of cases) {
    const list = new EffectList();
    effects.addEffects(write, NOW, reply(":6"), reply(state), list);
    const expected = exact.map((text) => [EffectKind.Exact, 0, text] as const);
    assertEquals(shown(list), [[EffectKind.Commutative, 0, "HINCRBY h f 1"], ...expected]);
  }
  const queued = new QueuedTransaction(own).begin(Infinity, 16);
  for (const line of ["SELECT 2", "HINCRBY h f 1", "SET k v", "XTRIM s MAXLEN ~ 5"]) queued.add(parsed(line));
  assertEquals(effects.needsOf(queued.request), Needs.State);
  const queried = effects.withQueries(queued.request)!;
  const sent = "SELECT 2; HINCRBY h f 1; HMGET h f; HPEXPIRETIME h FIELDS 1 f; SET k v; XTRIM s MAXLEN ~ 5; XLEN s";
  assertEquals(show(queried.sent), sent);
  const list = new EffectList();
  const answer = queried.read(
    queued.request,
    reply("*[+OK :6 *[$6] *[:1766000010000] +OK :1 :7]"),
    (command, own, state) => effects.addEffects(command, NOW, own, state, list),
  );
  assertEquals(answer.copyBytes(), reply("*[+OK :6 +OK :1]").copyBytes());
  assertEquals(shown(list), [
    [EffectKind.Commutative, 2, "HINCRBY h f 1"],
    [EffectKind.Exact, 2, "HSET h f 6"],
    [EffectKind.Exact, 2, "HPEXPIREAT h 1766000010000 FIELDS 1 f"],
    [EffectKind.Overwrite, 2, "SET k v"],
    [EffectKind.Other, 2, "XTRIM s MAXLEN 7"],
  ]);
});

Deno.test("commands for the expiry times of fields are logged as what they have left of these", () => {
  const own = new CommandTable();
  const names = ["hexpire", "hsetex", "hgetdel", "hpexpireat", "hpexpiretime"];
  own.learn(new Map(names.map((name) => [name, { ...commandMetadata["append"]!, arity: -4 }])));
  const effects = new RedisEffects(own);
  const cases: readonly (readonly [write: string, query: string, state: string, effect: string])[] = [
    [
      "HEXPIRE h 10 NX FIELDS 3 a b c",
      "HMGET h a b c; HPEXPIRETIME h FIELDS 3 a b c",
      "*[*[$1 $2 _] *[:5 :-1 :-2]]",
      "HSET h a 1 b 2; HPEXPIREAT h 5 FIELDS 1 a; HDEL h c",
    ],
    [
      "HSETEX h EX 10 FIELDS 2 a 1 fields 2",
      "HMGET h a fields; HPEXPIRETIME h FIELDS 2 a fields",
      "*[*[$1 $2] *[:5 :5]]",
      "HSET h a 1 fields 2; HPEXPIREAT h 5 FIELDS 2 a fields",
    ],
    [
      "HGETDEL h FIELDS 2 a b",
      "HMGET h a b; HPEXPIRETIME h FIELDS 2 a b",
      "*[*[_ _] *[:-2 :-2]]",
      "HDEL h a b",
    ],
    // The server refuses them.
    ["HEXPIRE h 10 FIELDS 5 a", "HMGET h a; HPEXPIRETIME h FIELDS 1 a", "*[*[_] *[:-2]]", "HDEL h a"],
    ["HEXPIRE h 10 FIELDS", "HMGET h; HPEXPIRETIME h FIELDS 0", "*[-ERR -ERR]", NONE],
    ["HEXPIRE h 10 f", "HMGET h; HPEXPIRETIME h FIELDS 0", "*[-ERR -ERR]", NONE],
  ];
  for (const [line, query, state, effect] of cases) {
    const write = request(line);
    own.resolve(write);
    assertEquals(effects.needsOf(write), Needs.State, line);
    assertEquals(show(effects.queryFor(write)), query, line);
    assertEquals(show(effects.effectOf(write, NOW, reply("*[:1]"), reply(state))), effect, line);
  }
  const write = request("HEXPIRE h 1 FIELDS 1 a");
  own.resolve(write);
  const ifExpiredBetweenQueries = () => show(effects.effectOf(write, NOW, reply("*[:1]"), reply("*[*[$1] *[:-2]]")));
  assertEquals(ifExpiredBetweenQueries(), "HDEL h a");
  effects.isOfServer = true;
  assertEquals(ifExpiredBetweenQueries(), `HSET h a 1; HPEXPIREAT h ${NOW} FIELDS 1 a`);
});

Deno.test("deletions of later versions are logged in the form of older ones", () => {
  const own = new CommandTable();
  const metadata = { ...commandMetadata["append"]!, arity: -2 };
  own.learn(new Map(["delex", "delifeq", "xackdel", "xdelex"].map((name) => [name, metadata])));
  const effects = new RedisEffects(own);
  const cases: readonly (readonly [write: string, reply: string, effect: string])[] = [
    ["DELEX k IFEQ v", ":1", "DEL k"],
    ["DELIFEQ k v", ":0", NONE],
    ["XACKDEL s g ACKED IDS 3 1-0 2-0 3-0", "*[:1 :2 :-1]", "XACK s g 1-0 2-0; XDEL s 1-0"],
    ["XACKDEL s g IDS 1 1-0", "*[:-1]", NONE],
    ["XDELEX s IDS 2 1-0 2-0", "*[:2 :1]", "XDEL s 2-0"],
    ["XDELEX s IDS 2 1-0 2-0 ACKED", "*[:2 :1]", "XDEL s 2-0"],
  ];
  for (const [line, text, effect] of cases) {
    const write = request(line);
    own.resolve(write);
    assertEquals(effects.needsOf(write), Needs.Reply, line);
    assertEquals(show(effects.effectOf(write, NOW, reply(text))), effect, line);
  }
  // This also removes messages from other groups.
  const write = request("XACKDEL s g IDS 1 1-0 DELREF");
  own.resolve(write);
  assertEquals(effects.needsOf(write), Needs.State);
});

Deno.test("learnKeyspace() notices hashes whose fields expire", () => {
  const own = new CommandTable();
  own.learn(new Map([["hpexpireat", { ...commandMetadata["append"]!, arity: -5 }]]));
  const cases: readonly (readonly [size: string, expires: boolean])[] = [
    ["db0:keys=1,expires=0,avg_ttl=0", false],
    ["db0:keys=1,expires=0,avg_ttl=0,subexpiry=0", false],
    ["db0:keys=1,expires=0,avg_ttl=0,subexpiry=2", true],
    ["db0:keys=1,expires=0,avg_ttl=0,keys_with_volatile_items=10", true],
  ];
  for (const [size, expires] of cases) {
    const effects = new RedisEffects(own);
    effects.learnKeyspace(reply(`$${size}`));
    assertEquals(effects.expiresFields, expires, size);
  }
});

Deno.test("runOf() records each script whose code is known", () => {
  const codec = new LoggedEffects(table);
  const recorder = new RedisScriptRecorder(table, codec, "channel", 15);
  const library = "#!lua name=l\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)";
  codec.learn(requestOf("FUNCTION", "LOAD", library).copy());
  codec.learn(requestOf("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])").copy());
  const cases: readonly (readonly [script: string, run: ScriptRun])[] = [
    [`"return redis.call('INCR', KEYS[1])" 1 k`, ScriptRun.Recorded],
    [`"return loadstring(ARGV[1])()" 1 k x`, ScriptRun.Watched],
    // Redis refuses the number of keys.
    [`"return redis.call('INCR', 'n')" 1`, ScriptRun.Plain],
  ];
  for (const [line, run] of cases) assertEquals(recorder.runOf(request(`EVAL ${line}`)), run, line);
  assertEquals(recorder.runOf(request("EVALSHA 61636018F4E6B5817B89791BBED242F93FA089E3 1 k")), ScriptRun.Recorded);
  assertEquals(recorder.runOf(request("EVALSHA 0123456789012345678901234567890123456789 1 k")), ScriptRun.Watched);
  assertEquals(recorder.runOf(request("FCALL f 1 k")), ScriptRun.Watched, "until the server has confirmed its code");
  assertEquals(recorder.runOf(request("FCALL g 1 k")), ScriptRun.Watched);
});

Deno.test("each write has a rule for its effect", () => {
  const writes = table.rows.filter(({ access }) => access === Access.Write);
  assert(writes.length > 100);
  assertEquals(writes.filter(({ effect }) => effect === undefined).map(({ name }) => name), []);
});

Deno.test("withQueries() copies only the key of a transaction's command that isn't repeatable", () => {
  const queued = new QueuedTransaction(table).begin(Infinity, 16);
  for (const line of ["SORT s BY none ALPHA STORE t", "MOVE t 3"]) queued.add(request(line));
  const queried = new RedisEffects(table).withQueries(queued.request)!;
  assertEquals(show(queried.sent), "SORT s BY none ALPHA STORE t; DUMP t; PEXPIRETIME t; MOVE t 3");
  for (const [sent, answer, visits] of [["_", "_", 0], ["*[-ERR _ :-2 :0]", "*[-ERR :0]", 1]] as const) {
    let count = 0;
    assertEquals(queried.read(queued.request, reply(sent), () => count++).copyBytes(), reply(answer).copyBytes());
    assertEquals(count, visits);
  }
});

Deno.test("addEffects() logs the known writes of modules as commands, with the primary's timestamps", () => {
  const cases: readonly (readonly [write: string, reply: string, effects: string])[] = [
    ["BF.MADD k a b", "*[:1 -FULL]", "BF.MADD k a b"],
    ["CF.ADD k a", "-FULL", ""],
    ["JSON.SET k $..a 1", "_", "JSON.SET k $..a 1"],
    ["TS.ADD k * 1.5 LABELS a *", ":77", "TS.ADD k 77 1.5 LABELS a *"],
    ["TS.ADD k 78 1.5", ":77", "TS.ADD k 78 1.5"],
    ["TS.MADD k * 1 other 5 2 k 99 3", "*[:77 -ERR :99]", "TS.MADD k 77 1; TS.MADD k 99 3"],
    ["TS.MADD k * 1", "*[-ERR]", ""],
    ["TS.INCRBY k 1 LABELS a b", ":77", "TS.INCRBY k 1 TIMESTAMP 77 LABELS a b"],
    ["TS.DECRBY k 1 RETENTION 5 timestamp * LABELS a b", ":77", "TS.DECRBY k 1 RETENTION 5 timestamp 77 LABELS a b"],
    ["TS.INCRBY k 1 TIMESTAMP 5", ":5", "TS.INCRBY k 1 TIMESTAMP 5"],
    ["TOPK.ADD k a", "*[_]", "RESTORE k 0 data REPLACE ABSTTL"],
    ["TDIGEST.ADD k 1", "+OK", "RESTORE k 0 data REPLACE ABSTTL"],
  ];
  const own = new CommandTable();
  const metadata = { ...commandMetadata["append"]!, arity: -2, flags: ["write", "module"] };
  own.learn(new Map(cases.map(([line]) => [line.split(" ")[0]!.toLowerCase(), metadata])));
  const effects = new LoggedEffects(own);
  for (const [line, answer, expected] of cases) {
    const write = request(line);
    own.resolve(write);
    const list = new EffectList();
    const state = effects.needsOf(write) === Needs.State ? reply("*[$data :-1]") : undefined;
    effects.addEffects(write, NOW, reply(answer), state, list);
    assertEquals(shown(list).map(([, , command]) => command).join("; "), expected);
    for (const { keys } of list.decode()) assertEquals(keys, ["k"], line);
  }
});

Deno.test("findMissed() returns the key of a command that the server's older module lacks", () => {
  const protocol = new RedisProtocol();
  protocol.table.learn(new Map([["json.toggle", commandMetadata["append"]!]]));
  const codec = new RedisReplicaCodec(protocol);
  for (const [name, count] of [["JSON.MERGE", 1], ["JSON.TOGGLE", 0], ["BF.ADD", 0]] as const) {
    const effect = { ...overwrite({ database: 0, key: "k" }, name, "$"), kind: EffectKind.Other };
    assertEquals(codec.findMissed(EffectList.of([effect]), reply("+PONG")).length, count, name);
  }
});

Deno.test("copyReply() keeps an error among the replies that a script reports", () => {
  const packed = fromLatin1("\x93\x07\x81\xa3err\xa1x\x08");
  const out = new ByteWriter();
  new PackedReader().begin(packed, 0, packed.length).copyReply(out);
  assertEquals(latin1(out.take()), "*3\r\n:7\r\n-ERR\r\n:8\r\n");
});

Deno.test("effectOf() has the command of a module itself if what it names isn't a key", () => {
  const own = new CommandTable();
  const metadata = { ...commandMetadata["append"]!, arity: -2 };
  own.learn(
    new Map([["ft.add", { ...metadata, flags: ["write", "module"] }], ["new", { ...metadata, flags: ["write"] }]]),
  );
  const effects = new RedisEffects(own);
  const cases: readonly (readonly [write: string, state: string, effect: string])[] = [
    ["FT.ADD i page", "*[_ :-2]", "FT.ADD i page; DEL i"],
    ["FT.ADD i page", "*[$data :-1]", "RESTORE i 0 data REPLACE ABSTTL"],
    ["NEW k", "*[_ :-2]", "DEL k"],
  ];
  for (const [line, state, effect] of cases) {
    const write = request(line);
    own.resolve(write);
    assertEquals(effects.needsOf(write), Needs.State);
    assertEquals(show(effects.effectOf(write, NOW, reply("+OK"), reply(state))), effect, line);
  }
});

Deno.test("learn() keeps the scripts and functions if the datastore refuses the flush", () => {
  const effects = new RedisEffects(table);
  const { hash } = effects.scripts.learn(requestOf("SCRIPT", "LOAD", "return 1").copy(), 2);
  const known = () => [effects.scripts.get(hash), effects.scriptOf(request("FCALL f 0"))].map(Boolean);
  effects.learn(requestOf("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)").copy());
  for (const line of ["SCRIPT FLUSH x", "SCRIPT FLUSH SYNC x", "FUNCTION FLUSH x"]) effects.learn(request(line));
  assertEquals(known(), [true, true]);
  for (const line of ["SCRIPT FLUSH async", "FUNCTION FLUSH"]) effects.learn(request(line));
  assertEquals(known(), [false, false]);
});
