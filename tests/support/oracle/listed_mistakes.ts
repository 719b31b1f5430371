/** The mistakes that wrong_commands.ts can't derive: those of scripts, and of commands without keys. */
import { ANY_COMMAND_DIGEST } from "../../../protocols/redis/oracle/commands.ts";
import type { Args } from "../resp_client.ts";

const lines = (...texts: string[]): Args[] => texts.map((text) => text.split(" "));

/** Scripts that fail, most of them after a write that has to stay. */
const SCRIPTS = [
  "return (",
  "#!js\nreturn 1",
  "#!lua flags=unknown\nreturn 1",
  "#!lua flags=no-writes\nreturn redis.call('RPUSH', KEYS[1], 'a')",
  ...[
    "error('stop')",
    "error({err = 'MINE stop'})",
    "return redis.error_reply('MINE stop')",
    "return nil + 1",
    "return undefined",
    "redis.call()",
    "redis.call('GET', {})",
    "redis.call('UNKNOWN')",
    "redis.call('SELECT', 1) redis.call('RPUSH', KEYS[1], 'b') error('stop')",
    "return cjson.decode('{')",
  ].map((failure) => `redis.call('RPUSH', KEYS[1], 'a') ${failure}`),
];
/** A node must not take this for the code of a function that later sessions call. */
const IMPOSTOR = "redis.register_function('oracle_write', function() return 'impostor' end)";
const wrongKeyCounts = (...call: string[]): Args[] => ["x", "01", "-1", "2"].map((count) => [...call, count, "@list"]);
const ofScripts = (name: string): Args[] => [
  ...wrongKeyCounts(name, "return 1"),
  ...SCRIPTS.map((script) => [name, script, 1, "@list"]),
];
const ofFunctions = (name: string): Args[] => [...wrongKeyCounts(name, "oracle_read"), [name, "unknown", 1, "@list"]];

/** Calls that fail in any state, by the name in the command table. */
export const LISTED: Readonly<Record<string, readonly Args[]>> = {
  "eval": ofScripts("EVAL"),
  "eval_ro": ofScripts("EVAL_RO"),
  "evalsha": wrongKeyCounts("EVALSHA", ANY_COMMAND_DIGEST),
  "evalsha_ro": wrongKeyCounts("EVALSHA_RO", ANY_COMMAND_DIGEST),
  "fcall": ofFunctions("FCALL"),
  "fcall_ro": [...ofFunctions("FCALL_RO"), ...lines("FCALL_RO oracle_write 1 @list RPUSH @list a")],
  "function|load": [
    ["FUNCTION", "LOAD", "return 1"],
    ["FUNCTION", "LOAD", `#!lua name=oracle\n${IMPOSTOR}`],
    ["FUNCTION", "LOAD", `#!lua name=other\n${IMPOSTOR}`],
    ["FUNCTION", "LOAD", "x", `#!lua name=oracle\n${IMPOSTOR}`],
    ["FUNCTION", "LOAD", "REPLACE", `#!lua name=oracle\n${IMPOSTOR} ${IMPOSTOR}`],
    ["FUNCTION", "LOAD", "REPLACE", `#!lua name=oracle\n${IMPOSTOR} local sum = nil + 1`],
  ],
  "script|load": [["SCRIPT", "LOAD", "return ("]],
  ...Object.fromEntries(
    Object.entries({
      "acl|cat": "x",
      "acl|deluser": "default",
      "acl|dryrun": "none GET @text",
      "acl|genpass": "x; 0",
      "acl|log": "x",
      "acl|setuser": "other x",
      "auth": "a b c",
      "bgsave": "x",
      "client|caching": "x",
      "client|kill": "ID x",
      "client|list": "TYPE x",
      "client|no-evict": "x",
      "client|no-touch": "x",
      "client|reply": "x",
      "client|setinfo": "x x",
      "client|setname": "\n",
      "client|tracking": "x; ON PREFIX a",
      "client|unblock": "x",
      "command|getkeys": "PING x; x x",
      "command|getkeysandflags": "PING x",
      "command|list": "x",
      "config|set": "x x; maxmemory x; maxmemory 0 x",
      "flushall": "x; SYNC x",
      "flushdb": "x; SYNC x",
      "function|delete": "none",
      "function|flush": "x",
      "function|list": "x",
      "function|restore": "x; x FLUSH",
      "hello": "4; x",
      "latency|graph": "none",
      "ping": "a b",
      "scan": "x; 0 COUNT 0; 0 x",
      "script|flush": "x",
      "select": "x; 099; 4294967296",
      "slowlog|get": "x; -2",
      "swapdb": "99 0; x 0; 99 x",
      "wait": "x 0; 0 -1",
    }).map((
      [name, calls],
    ) => [name, lines(...calls.split("; ").map((args) => `${name.toUpperCase().replace("|", " ")} ${args}`))]),
  ),
};

const reason = (text: string, names: string) => Object.fromEntries(names.split(/\s+/).map((name) => [name, text]));

/**
 * Why a command that takes arguments has no call that fails when it runs. Like commands without arguments, it is sent
 * with the wrong arity, which only a script detects at run time.
 */
export const CANNOT_FAIL: Readonly<Record<string, string>> = {
  ...reason(
    "accepts keys of any type, and missing ones",
    `del dump exists expiretime mget object|encoding object|idletime object|refcount persist pexpiretime pttl setnx
    touch ttl type unlink watch`,
  ),
  ...reason(
    "accepts any text",
    `acl|getuser client|capa command|docs command|info config|get echo info keys latency|histogram latency|history
    latency|reset lolwut psubscribe publish pubsub|channels pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe
    quit script|exists spublish ssubscribe subscribe sunsubscribe unsubscribe`,
  ),
  ...reason(
    "the node answers it without the datastore, and Redis 7.0 has no reply to compare with",
    `cluster|* dyno_backup dyno_config:conn_consistency dyno_snapshot hotkeys|start script|show sentinel|* waitaof`,
  ),
  ...reason("a cluster refuses it in a transaction, which one engine doesn't", "client|pause"),
  ...reason("turns the connection into that of a replica", "psync replconf"),
};
