/**
 * Commands that pass the check of their arity, and fail when they run. Those with keys are derived from the command
 * table and the grammar in command_docs.txt:
 *
 *     grammar ---> calls with some wrong arguments ---> run on `FIXTURE` ---> grouped by error ---> one call
 *
 * The grouping makes an error that needs many correct arguments as likely as a wrong type. An argument that begins with
 * `@` stands for a key.
 */
import { type Argument, docsOf } from "../../../protocols/redis/commands/command_docs.ts";
import { commandMetadata, groupOf } from "../../../protocols/redis/commands/command_metadata.ts";
import type { RedisCommand } from "../../../protocols/redis/commands/command_table.ts";
import { Commands, namesKeys } from "../../../protocols/redis/oracle/commands.ts";
import { type Choose, FUTURE_SECONDS, withMistake } from "../../../protocols/redis/oracle/generators/choose.ts";
import { EngineReference } from "../../../protocols/redis/oracle/reference.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { Access } from "../../../core/pipeline/request.ts";
import type { Args } from "../resp_client.ts";
import { CANNOT_FAIL, LISTED } from "./listed_mistakes.ts";

/** Clients of a cluster can't use the 16th database of a Redis server. */
export const DATABASES = 15;
export const MISSING_DATABASES = [DATABASES, 99, LOCKS_DATABASE];
const INT64_MAX = "9223372036854775807";
const UINT64_MAX = "18446744073709551615";
const CANDIDATES = 40;
const ROUNDS_MAX = 50;

/** The commands that create each key. Several have a value at the limit of its range. `@none` doesn't exist. */
export const FIXTURE: Readonly<Record<string, readonly string[]>> = {
  "@text": ["SET @text abc"],
  "@max": [`SET @max ${INT64_MAX}`],
  "@hash": [`HSET @hash a ${INT64_MAX} b text`],
  "@list": ["RPUSH @list a b c"],
  "@set": ["SADD @set a b"],
  "@zset": ["ZADD @zset inf a 1 b"],
  "@geo": ["GEOADD @geo 1 1 a 2 2 b"],
  "@hll": ["PFADD @hll a"],
  "@corrupt": ["SET @corrupt HYLL\x01\0\0\0\0\0\0\0\0\0\0\0abc"],
  "@stream": [
    "XADD @stream 5-1 a 1",
    "XADD @stream 5-2 a 2",
    "XGROUP CREATE @stream g 0",
    "XREADGROUP GROUP g a COUNT 1 STREAMS @stream >",
  ],
  "@full": [`XADD @full ${UINT64_MAX}-${UINT64_MAX} a 1`],
};
const ALL_KEYS = [...Object.keys(FIXTURE), "@none"];

/** The keys that the commands of a group expect. */
const KEYS_OF_GROUP: Readonly<Record<string, readonly string[]>> = {
  "string": ["@text", "@max"],
  "bitmap": ["@text"],
  "hash": ["@hash"],
  "list": ["@list"],
  "set": ["@set"],
  "sorted-set": ["@zset"],
  "geo": ["@geo"],
  "hyperloglog": ["@hll", "@corrupt"],
  "stream": ["@stream", "@stream", "@full"],
  "array": ["@none"],
};

/** No number between 1,000 and 2^32: as an offset or a count, it would be valid and expensive. */
const WRONG_NUMBERS = [
  "x",
  "",
  "1.5",
  "01",
  "-1",
  "0",
  "99",
  "4294967296",
  INT64_MAX,
  "-9223372036854775808",
  UINT64_MAX,
];
const WRONG_FLOATS = ["x", "", "nan", "-inf", "inf", "-1", "200", "1e5000"];
const WRONG_IDS = ["x", "0-0", "1-x", "(", "$", ">", "+", `${UINT64_MAX}0`, `(${UINT64_MAX}-${UINT64_MAX}`];

/** Valid and wrong values, by a pattern for `group name:type` of an argument. The first match applies. */
const VALUES: readonly (readonly [RegExp, valid: readonly (string | number)[], wrong: readonly string[]])[] = [
  [/ (destination-)?db:/, [0, 1, 2], ["-1", "x", "", "4294967296", "01", "099", ...MISSING_DATABASES.map(String)]],
  [/:unix-time$/, [1000 * FUTURE_SECONDS.first], WRONG_NUMBERS],
  [/ (seconds|milliseconds|ttl):/, [100_000_000], WRONG_NUMBERS],
  [/ cursor:/, [0], ["x", "", `${UINT64_MAX}0`]],
  [/:integer$|idle-time:/, [0, 1, 1, 2], WRONG_NUMBERS],
  [/:double$/, [1, 2.5], WRONG_FLOATS],
  [/^stream group(name)?:/, ["g"], ["none"]],
  [/^stream (.*id|start|end|threshold):/, ["5-1", "0", "7"], WRONG_IDS],
  [/^(sorted-set|array) (min|max|start|stop|end):/, [0, 1, "-", "+", "[a"], ["x", "(", "nan", ""]],
  [/ encoding:/, ["u8", "i64"], ["u64", "i0", "x"]],
  [/ operation:/, ["AND", "NOT"], ["x"]],
  [/:pattern$/, ["nosort"], ["["]],
  [/./, ["a", "b"], ["none", ""]],
];

/** The grammar of XNACK isn't in command_docs.txt. */
const UNDOCUMENTED: Readonly<Record<string, string>> = { xnack: "xackdel" };

/** Calls that the engine refuses, but Redis runs. */
const REDIS_ACCEPTS: Readonly<Record<string, (args: Args) => boolean>> = {
  // Redis truncates the index to 32 bits.
  lset: (args) => Math.abs(Number(args[2])) >= 2 ** 31,
  // Redis reads only the registers that it changes.
  pfadd: (args) => args[1] === "@corrupt",
};

export class WrongCommands {
  /** The names of the commands that `draw` accepts. */
  readonly names: readonly string[];
  /** All commands, including those that can only have the wrong arity. */
  readonly rows: readonly RedisCommand[];
  readonly commands = new Commands();
  readonly #engine = new EngineReference(this.commands, DATABASES);

  /** `has` returns whether the datastore supports a command that Redis 7.0 lacks. */
  constructor(readonly has: (name: string) => boolean = () => true) {
    const rows = [...this.commands.protocol.table.byName.values()];
    this.rows = rows.filter(({ name, isOfModule }) => !isOfModule && (isOfRedis7(name) || has(name)));
    this.names = this.rows.filter((row) =>
      Object.hasOwn(LISTED, row.name) || (namesKeys(row) && !Object.hasOwn(CANNOT_FAIL, row.name))
    ).map(({ name }) => name);
    this.#reset();
  }

  /** Returns a call that fails if its keys are those of `FIXTURE`. Throws if it finds none. */
  draw(name: string, choose: Choose): Args {
    if (Object.hasOwn(LISTED, name)) return choose.of(LISTED[name]!);
    const row = this.commands.protocol.table.find(name)!;
    const byError = new Map<string, Args>();
    for (let i = 0; i < CANDIDATES || byError.size === 0; i++) {
      if (i === ROUNDS_MAX * CANDIDATES) throw new Error(`found no call of ${name} that fails`);
      const args = this.#candidate(row, choose);
      if (this.commands.parse(args).command.name !== name) continue;
      // Redis 7.2 has added an option to ZRANK and ZREVRANK.
      const { arity } = commandMetadata[name] ?? row;
      if (arity > 0 && args.length !== arity && !this.has("waitaof")) continue;
      if (REDIS_ACCEPTS[name]?.(args)) continue;
      const { type, text } = this.#engine.execute(args);
      if (type === "-") byError.set(text.replaceAll(/'.*'/g, ""), args);
      else if (row.access === Access.Write) this.#reset();
    }
    return choose.of([...byError.values()]);
  }

  #candidate(row: RedisCommand, choose: Choose): Args {
    const group = groupOf(row.metadata);
    const expand = (grammar: readonly Argument[]): Args => {
      const parts = grammar.map(({ flags }, i) => {
        if (flags.includes("optional") && !choose.onceIn(3)) return [];
        return choose.some(1, flags.includes("multiple") ? 3 : 1, () => valueOf(grammar[i]!));
      });
      return grammar.flatMap(({ name, token, flags }, i) => {
        const isCount = /^num(keys|fields|ids)$/.test(name) && !choose.onceIn(8);
        const values = isCount ? [[parts[i + 1]?.length ?? 1]] : parts[i]!;
        const hasToken = (index: number) => token !== undefined && (index === 0 || flags.includes("multiple_token"));
        return values.flatMap((value, index) => hasToken(index) ? [token!, ...value] : value);
      });
    };
    const valueOf = ({ name, type, arguments: parts }: Argument): Args => {
      if (type === "pure-token") return [];
      if (type === "block") return expand(parts);
      if (type === "oneof") return expand([choose.of(parts)]);
      if (type === "key") return [choose.of(choose.onceIn(4) ? ALL_KEYS : KEYS_OF_GROUP[group] ?? ALL_KEYS)];
      const [, valid, wrong] = VALUES.find(([pattern]) => pattern.test(`${group} ${name}:${type}`))!;
      return [choose.of(choose.onceIn(4) ? wrong : valid)];
    };
    const args = expand(docsOf(UNDOCUMENTED[row.name] ?? row.name)!.arguments);
    return withMistake(choose, [...wordsOf(row), ...args], 4);
  }

  #reset(): void {
    this.#engine.execute(["FLUSHALL"]);
    for (const line of Object.values(FIXTURE).flat()) this.#engine.execute(line.split(" "));
  }
}

/** The command with too few or too many arguments. Undefined if it accepts any number. */
export function withWrongArity(row: RedisCommand): Args | undefined {
  const words = wordsOf(row);
  const count = row.arity > 0 ? row.arity + 1 : -row.arity - 1;
  // Later versions have added arguments to some commands with keys.
  const length = namesKeys(row) ? Math.abs(row.arity) - 1 : count;
  return length < words.length ? undefined : [...words, ...Array(length - words.length).fill("@text")];
}

function isOfRedis7(name: string): boolean {
  const [container, subcommand] = name.split("|");
  const metadata = commandMetadata[container!];
  return (subcommand === undefined ? metadata : metadata?.subcommands?.[subcommand]) !== undefined;
}

function wordsOf({ name }: RedisCommand): string[] {
  return name.toUpperCase().split("|");
}
