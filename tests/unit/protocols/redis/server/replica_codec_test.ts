import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { ByteWriter, decode, encode, encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { RedisReplicaCodec } from "../../../../../protocols/redis/server/replica_codec.ts";
import { buildRequest } from "../../../../../protocols/redis/wire/build_request.ts";

const codec = new RedisReplicaCodec(new RedisProtocol());
const request = (...args: readonly string[]) =>
  encode(`*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`);
const effectOf = (kind: EffectKind, database: number, ...args: readonly string[]): Effect => ({
  kind,
  bytes: request(...args),
  database,
  keys: [args[1]!],
  elements: [],
  readsOtherKeys: false,
});

Deno.test("findMissed() finds keys that had expired when their expiry time was to change", () => {
  const extend = (database: number, key: string) => effectOf(EffectKind.Expiry, database, "PEXPIREAT", key, "5");
  const find = (effects: readonly Effect[], reply: string, replyCount: number) => {
    const list = EffectList.of(effects);
    assertEquals(codec.writeEffects(list, new ByteWriter()), replyCount);
    return codec.findMissed(list, Reply.of(encode(reply))).map(({ database, key }) => `${database}:${key}`);
  };
  assertEquals(find([extend(0, "a")], ":0\r\n", 1), ["0:a"]);
  assertEquals(find([extend(0, "a")], ":1\r\n", 1), []);
  const call = { ...effectOf(EffectKind.Other, 0, "FCALL", "f", "1", "k"), keys: ["k"] };
  assertEquals(find([call], "-ERR Function not found\r\n", 1), ["0:k"]);
  assertEquals(find([call], "*0\r\n", 1), []);
  assertEquals(find([call, extend(0, "a")], "*2\r\n-ERR Function not found\r\n:1\r\n", 4), ["0:k"]);
  assertEquals(find([extend(0, "a")], "-ERR no\r\n", 1), []);
  const several = [
    effectOf(EffectKind.Overwrite, 0, "SET", "x", "0"),
    extend(0, "a"),
    effectOf(EffectKind.Other, 2, "XREAD", "s"),
    extend(2, "b"),
    extend(2, "c"),
    extend(2, "d"),
    effectOf(EffectKind.Exact, 2, "DEL", "d"),
  ];
  const reply = "*9\r\n+OK\r\n:0\r\n+OK\r\n*2\r\n:0\r\n*1\r\n:0\r\n:1\r\n:0\r\n:0\r\n:0\r\n+OK\r\n";
  assertEquals(find(several, reply, 11), ["0:a", "2:c"]);
  // Many deletions are written as few commands.
  const deletions = Array.from({ length: 2500 }, (_, i) => effectOf(EffectKind.Overwrite, 0, "DEL", `key ${i}`));
  const many = [
    ...deletions,
    extend(0, "a"),
    effectOf(EffectKind.Overwrite, 0, "DEL", "x"),
    extend(0, "b"),
    extend(0, "c"),
  ];
  assertEquals(find(many, "*7\r\n:1000\r\n:1000\r\n:500\r\n:0\r\n:1\r\n:1\r\n:0\r\n", 9), ["0:a", "0:c"]);
});

Deno.test("writeEffects() leaves out the expiry times of fields if the server is older than they", () => {
  const effect = effectOf(EffectKind.Exact, 0, "HPEXPIREAT", "key", "1766000010000", "FIELDS", "1", "field");
  const write = (version: number) => {
    const payload = `\xf5${String.fromCharCode(version)}\0${"\0".repeat(8)}`;
    const own = new RedisReplicaCodec(new RedisProtocol());
    own.readPayloadVersion(Reply.of(encodeLatin1(`$${payload.length}\r\n${payload}\r\n`)));
    const out = new ByteWriter();
    assertEquals(own.writeEffects(EffectList.of([effect]), out), 1);
    return out.take();
  };
  // Redis 7.2 and 7.4, and Valkey 9.
  assertEquals([11, 12, 80].map(write), [request("PING"), effect.bytes, effect.bytes]);
});

Deno.test("countRefused() counts the values of modules that the server doesn't store", () => {
  const own = new RedisReplicaCodec(new RedisProtocol());
  const restore = (key: string, payload: string) =>
    effectOf(EffectKind.Overwrite, 0, "RESTORE", key, "0", payload, "REPLACE", "ABSTTL");
  const write = (...effects: readonly Effect[]) => {
    const list = EffectList.of(effects);
    return [list, own.writeEffects(list, new ByteWriter()), own.writesUncheckedValues] as const;
  };
  assertEquals(write(effectOf(EffectKind.Overwrite, 0, "SET", "plain", "a")).slice(1), [1, false]);
  // The version of the server is unknown.
  assertEquals(write(restore("plain", "\x00a")).slice(1), [1, true]);
  own.countRefused(Reply.of(encode("-ERR DUMP payload version or checksum are wrong\r\n")));
  assertEquals(own.takeUnstorableKeys(), 1);
  const [list, replies, hasValues] = write(
    restore("a", "\x07a"),
    restore("b", "\x07b"),
    effectOf(EffectKind.Expiry, 0, "PEXPIREAT", "c", "5"),
  );
  assertEquals([replies, hasValues], [7, true]);
  const reply = Reply.of(encode("*5\r\n:0\r\n-ERR Bad data format\r\n:1\r\n+OK\r\n:0\r\n"));
  own.countRefused(reply);
  assertEquals([own.takeUnstorableKeys(), own.takeUnstorableKeys()], [1, 0]);
  assertEquals(own.findMissed(list, reply), [{ database: 0, key: "c" }]);
});

Deno.test("readSize() counts the keys that clients can have", () => {
  const info =
    "# Keyspace\r\ndb0:keys=7,expires=1,avg_ttl=5\r\ndb3:keys=10,expires=0,avg_ttl=0\r\ndb15:keys=1,expires=0,avg_ttl=0\r\n";
  const size = (text: string) => codec.readSize(Reply.of(encode(text)), 15);
  assertEquals([size(`$${info.length}\r\n${info}\r\n`), size("$12\r\n# Keyspace\r\n\r\n"), size("-ERR no\r\n")], [
    17,
    0,
    0,
  ]);
});

Deno.test("expiryOf() tells when a key expires that an effect replaces", () => {
  const expiryOf = (...args: readonly string[]) => {
    const bytes = encode(`..${new TextDecoder().decode(request(...args))}..`);
    return codec.expiryOf({ bytes, start: 2, end: bytes.length - 2 });
  };
  assertEquals(expiryOf("DEL", "key"), Infinity);
  assertEquals(expiryOf("SET", "key", "123"), Infinity);
  assertEquals(expiryOf("SET", "key", "value", "PXAT", "1766000010000"), 1766000010000);
  assertEquals(expiryOf("SET", "key", "value", "exat", "1766000010"), 1766000010000);
  assertEquals(expiryOf("SET", "key", "EXAT", "PXAT", "1766000010000"), 1766000010000);
  assertEquals(expiryOf("SET", "key", "1.5", "KEEPTTL"), 0);
  // They replace only a field.
  assertEquals(expiryOf("HSET", "key", "field", "6"), 0);
  assertEquals(expiryOf("HDEL", "key", "field"), 0);
  assertEquals(expiryOf("HPEXPIREAT", "key", "1766000010000", "FIELDS", "1", "field"), 0);
  assertEquals(expiryOf("RESTORE", "key", "0", "payload", "REPLACE", "ABSTTL"), Infinity);
  assertEquals(expiryOf("RESTORE", "key", "1766000010000", "payload", "REPLACE", "ABSTTL"), 1766000010000);
});

Deno.test("events.read() reads which key a server has deleted", () => {
  const event = (channel: string) =>
    codec.events.read(
      Reply.of(encode(`>4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$${channel.length}\r\n${channel}\r\n$1\r\nk\r\n`)),
    );
  assertEquals(event("__keyevent@0__:expired"), { database: 0, key: "k", isEvicted: false });
  assertEquals(event("__keyevent@12__:evicted"), { database: 12, key: "k", isEvicted: true });
  assertEquals(event("__keyevent@0__:del"), undefined);
  assertEquals(event("__keyevent@0__:expired"), { database: 0, key: "k", isEvicted: false });
  assertEquals(codec.events.read(Reply.of(encode(">3\r\n+psubscribe\r\n+a\r\n:1\r\n"))), undefined);
});

Deno.test("toServerRequest() lets the server reply to commands of modules in RESP2, if the node may run scripts", () => {
  const protocol = new RedisProtocol();
  const { table } = protocol;
  const own = new RedisReplicaCodec(protocol);
  const metadata = { arity: -2, keys: { first: 1, last: 1, step: 1 }, categories: [] };
  const sent = (name: string, replyFormat: number) => {
    const words = buildRequest(table.unknown, name, "k");
    table.resolve(words);
    words.replyFormat = replyFormat;
    const { bytes, start, end } = own.toServerRequest(words);
    return decode(bytes, start, end).replace(/[*$]\d+\r\n/g, "").trimEnd().split("\r\n");
  };
  assertEquals(sent("JSON.TYPE", 0), ["JSON.TYPE", "k"], "no module is known");
  table.learn(new Map([["bf.info", { ...metadata, flags: ["readonly", "module"] }]]));
  for (const name of ["JSON.TYPE", "bf.info"]) {
    assertEquals(sent(name, 0), ["EVAL", "return redis.pcall(unpack(ARGV))", "0", name, "k"]);
    assertEquals(sent(name, 1), [name, "k"]);
  }
  assertEquals(sent("GET", 0), ["GET", "k"]);
  own.learnCalls(Reply.of(encode("-NOPERM this user has no permissions to run the 'eval' command\r\n")));
  assertEquals(sent("bf.info", 0), ["bf.info", "k"]);
  own.learnCalls(Reply.of(encode("-LOADING Redis is loading the dataset in memory\r\n")));
  assertEquals(sent("bf.info", 0)[0], "EVAL");
});
