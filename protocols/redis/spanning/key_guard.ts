/**
 * A try in a datastore that has no rollback. The *guard* is a script that contains the client's scripts. It checks the
 * keys of each of their commands, saves what a write replaces, and puts that back if a key may be elsewhere.
 *
 *     EVAL guard KEYS... flags database braces [each list of `Neighbors`] [homes] (script [keys] [arguments])...
 *
 * A list begins with its length. Scripts are numbered from 1; 0 stands for the command in the arguments. The guard
 * hashes no key: it accepts those in KEYS, and those that a prefix or a tag gives the same owner. The first of
 * `homes` that a key begins with, after its sign, refuses the key if that sign is a minus.
 */
import type { Neighbors, ScriptContext } from "../../../core/contracts/spanning.ts";
import { concatBytes, decodeLatin1, encodeLatin1, NO_BYTES } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { whenAmong, writeSpecs } from "../acl/key_specs.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { keyArgsOf, type Word, wordsOf } from "../commands/parsed_commands.ts";
import type { Script } from "../effects/scripts.ts";
import { numberAt } from "../wire/transaction_codec.ts";
import { GUARD_START } from "../wire/try_codec.ts";
import { GuardFlag, RUNTIME } from "./key_guard_runtime.ts";

const FIRST_KEY = 3;
const ALL_KEYS: Neighbors = { excluded: [], prefixes: [NO_BYTES], tags: [], excludedStems: [], stems: [] };

/** The writes that have a rule for large keys: the command that measures the key, and the size up to which it is small. */
const COUNTERS = [
  ["HLEN", 128, "hset hmset hsetnx hdel hincrby hincrbyfloat hsetex hgetex hgetdel hpersist"],
  ["HLEN", 128, "hexpire hpexpire hexpireat hpexpireat"],
  ["LLEN", 16, "lpush rpush lpushx rpushx lpop rpop lmove rpoplpush lset ltrim lrem linsert"],
  ["ZCARD", 16, "zadd zincrby zrem zpopmin zpopmax zremrangebyrank zremrangebyscore zremrangebylex geoadd"],
  ["SCARD", 128, "sadd srem smove spop"],
  ["STRLEN", 1024, "append setrange setbit"],
] as const;

/** The commands whose replies stay the same on their way through Lua, in RESP2 and RESP3. */
const SURVIVING: ReadonlySet<string> = new Set(
  `get set setex psetex setnx getdel mget mset incr decr incrby decrby append strlen del unlink exists type expire pexpire
  expireat pexpireat persist ttl pttl hget hmget hset hmset hsetnx hdel hincrby hexists hlen lpush rpush lrem ltrim llen
  lindex lrange lmove rpoplpush sadd srem scard sismember zadd zrem zcard zcount zremrangebyrank zremrangebyscore xadd
  xtrim xlen pfadd`.split(/\s+/),
);

/** True if a guard can run this command beside scripts. */
export function fitsGuard(command: Request): boolean {
  const { command: { name }, argCount } = command;
  // Lua passes only some thousand arguments, and ZADD INCR replies with a double.
  return SURVIVING.has(name) && argCount < 1000 &&
    !(name === "zadd" && wordsOf(command).some((_, arg) => command.isWord(arg, "incr")));
}

/** The code of a guard for these scripts. Only a single script may begin with a line such as `#!lua`. */
export function guardOf(scripts: readonly Script[], table: CommandTable): Uint8Array {
  const [shebang = ""] = /^#!.*\n/.exec(decodeLatin1(scripts[0]!.text)) ?? [];
  let linesBefore = 0;
  const functions = scripts.map((script) => {
    const code = decodeLatin1(script.text).slice(shebang.length);
    const facts = `'${script.hash}',${linesBefore},${script.facts.lineOfCall}`;
    linesBefore += code.split("\n").length;
    return `{function(redis,server,KEYS,ARGV,pcall,xpcall,coroutine,...) ${code}\nend,${facts}}`;
  });
  const parts: Readonly<Record<string, string>> = {
    SPECS: writeSpecs(table),
    COUNTERS: COUNTERS.map(([counter, small, names]) => whenAmong(names, `'${counter}',${small}`)).join(" "),
    LIBRARY: scripts.some(({ facts }) => facts.listsLibrary) ? "for k,v in pairs(redis) do library[k]=v end" : "",
  };
  const runtime = RUNTIME.replace(
    /\b(?:SPECS|COUNTERS|LIBRARY|SELECT|MOVE|COPY|PUBLISH)\b/g,
    (name) => parts[name] ?? `'${name.toLowerCase()}'`,
  );
  return encodeLatin1(`${shebang}${GUARD_START}{${functions.join()}}${runtime}`);
}

/** The arguments that follow the guard. `numberOf` gives a command's script; `others` are more keys of the owner. */
export function guardArguments(
  commands: readonly Request[],
  numberOf: (command: Request) => number,
  others: readonly Uint8Array[],
  flags: string,
  context: Pick<ScriptContext, "tags" | "away" | "hasOneRange">,
): Word[] {
  const { database } = commands[0]!;
  const [placement, away] = [context.tags, context.away?.()];
  const homes = (away?.prefixesIn(database) ?? [])
    .map(({ prefix, isAway }) => concatBytes(encodeLatin1(isAway ? "-" : "+"), prefix));
  const list = (words: readonly Word[]) => [String(words.length), ...words];
  const keys = commands.flatMap((command) => keyArgsOf(command).args.map((arg) => command.arg(arg)));
  const { excluded, prefixes, tags, excludedStems, stems } = context.hasOneRange?.()
    ? ALL_KEYS
    : placement.neighborsOf(keys.concat(others), database);
  return [
    ...list(keys.length > 0 ? keys : others.slice(0, 1)),
    flags + (placement.hasDatabaseRule || away?.hasDatabaseRule ? GuardFlag.OneDatabase : ""),
    String(database),
    placement.hashTag ?? "",
    ...[excluded, prefixes, tags, excludedStems, stems, homes].flatMap(list),
    ...commands.flatMap((command) => {
      const number = numberOf(command);
      const end = number === 0 ? 0 : FIRST_KEY + numberAt(command, FIRST_KEY - 1);
      return [String(number), ...list(wordsOf(command, FIRST_KEY, end)), ...list(wordsOf(command, end))];
    }),
  ];
}
