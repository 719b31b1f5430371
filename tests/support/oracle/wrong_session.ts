/** Sessions that send failing commands alone, in transactions and in scripts, between writes that succeed. */
import { Routing } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { LOOP, loopArguments, type Unit } from "../../../protocols/redis/oracle/requests.ts";
import { Session } from "../../../protocols/redis/oracle/session.ts";
import { type Arg, argBytes, type Args } from "../resp_client.ts";
import { DATABASES, FIXTURE, MISSING_DATABASES, withWrongArity, type WrongCommands } from "./wrong_commands.ts";

const USED_DATABASES = [0, 1, 2];
const MISTAKES = 6;
/** Ends at the first error. */
const CALL_LOOP = LOOP.replace("pcall", "call");
/** A full datastore refuses the first command, and so the whole script. It would refuse the others one by one. */
const PCALL_LOOP = `redis.call(unpack(ARGV, 2, 3)) ${LOOP}`;
/** It adds data, so a full datastore refuses the whole transaction that has it. */
const COUNT = ["INCR", "@count"];

export const FORMS = ["alone", "transaction", "call", "pcall", "function", "script in transaction"] as const;
export type Form = typeof FORMS[number];

/** Writes that keep the type of a key of `FIXTURE`. */
const WRITES: Readonly<Record<string, string>> = {
  "@text": "APPEND @text d",
  "@hash": "HINCRBY @hash count 1",
  "@list": "RPUSH @list d",
  "@set": "SADD @set c",
  "@zset": "ZINCRBY @zset 1 b",
  "@stream": "XADD @stream 5-* a 3",
};

/** Every way to name a database that doesn't exist. */
const OF_DATABASES: readonly Args[] = [...MISSING_DATABASES, "-1", "01"].flatMap((index) => [
  ["SELECT", index],
  ["MOVE", "@list", index],
  ["COPY", "@list", "@copy", "DB", index],
  ["SWAPDB", 0, index],
]);

const transaction = (...commands: Args[]): Unit => [["MULTI"], ...commands, ["EXEC"]];
const keysOf = (args: Args) => [...new Set(args.filter((arg) => typeof arg === "string" && arg.startsWith("@")))];

export class WrongSessions {
  readonly forms: readonly Form[];

  constructor(readonly wrong: WrongCommands, readonly choose: Choose, readonly hasScripts: boolean) {
    this.forms = hasScripts ? FORMS : FORMS.slice(0, 2);
  }

  /** The commands that can fail when they run. */
  get names(): readonly string[] {
    const { names, commands: { protocol: { table } } } = this.wrong;
    // The simulated server, which has no scripts, also accepts any setting.
    return names.filter((name) =>
      this.hasScripts || (table.find(name)!.scripts === undefined && name !== "config|set")
    );
  }

  /** A session with random mistakes. `name` must be unique. */
  random(name: string, clock: Pick<Clock, "wall">): Session {
    const { choose, wrong, names } = this;
    const mistakes = choose.some(2, MISTAKES, (): Mistake => {
      const form = choose.of(this.forms);
      const misshapen = choose.onceIn(10) ? withWrongArity(choose.of(wrong.rows)) : undefined;
      if (misshapen !== undefined) return { args: misshapen, form };
      // Nodes track the database of each command, so these have the most code of their own.
      return { args: choose.onceIn(5) ? choose.of(OF_DATABASES) : wrong.draw(choose.of(names), choose), form };
    });
    return this.#session(name, mistakes, clock);
  }

  /** Sessions that together send each command in each form, and once with the wrong arity. */
  *all(clock: Pick<Clock, "wall">): Generator<Session> {
    const { choose, wrong } = this;
    const mistakes = [
      ...this.forms.flatMap((form) => this.names.map((name) => ({ args: wrong.draw(name, choose), form }))),
      ...this.forms.flatMap((form) => OF_DATABASES.map((args) => ({ args, form }))),
      ...wrong.rows.map(withWrongArity).flatMap((args) => args ? { args, form: choose.of(this.forms) } : []),
    ];
    for (let i = 0; i < mistakes.length; i += MISTAKES) {
      yield this.#session(`all${i}`, mistakes.slice(i, i + MISTAKES), clock);
    }
  }

  #session(name: string, mistakes: readonly Mistake[], clock: Pick<Clock, "wall">): Session {
    const { choose } = this;
    const prefix = choose.onceIn(3) ? `{${name}}` : `${name}:`;
    const home = choose.onceIn(2) ? 0 : choose.of(USED_DATABASES);
    const units = mistakes.flatMap((mistake) => this.#units(mistake, home));
    const keys = keysOf(["@count", ...units.flatMap(({ unit }) => unit.flat())]);
    const withKey = (arg: Arg) => keys.includes(arg) ? prefix + String(arg).slice(1) : arg;
    const withKeys = (unit: Unit) => unit.map((args) => args.map(withKey));
    const fixture = keys.flatMap((key) => FIXTURE[String(key)] ?? []).map((line) => line.split(" "));
    const pipeline = units.map(({ unit }) => withKeys(unit));
    return new Session({
      // Without its fixture, a mistake could succeed, with a result that depends on time or chance.
      setUp: [[["SELECT", home]], withKeys(transaction(COUNT, ...fixture))],
      pipelines: [pipeline],
      refused: new Set(pipeline.filter((_, i) => units[i]!.isRefused)),
      keys: keys.map((key) => argBytes(withKey(key))),
      databases: USED_DATABASES,
    }, clock);
  }

  #units({ args, form }: Mistake, home: number): { unit: Unit; isRefused?: boolean }[] {
    const { choose, wrong: { commands } } = this;
    const { command } = commands.parse(args);
    // The node refuses what follows the SELECT of a missing database (docs/reference/redis.md).
    const selectsMissing = args[0] === "SELECT" && typeof args[1] === "number";
    const isRefused = command.isPlaceholder || command.routing === Routing.Refused || selectsMissing;
    if (form === "alone") return [{ unit: [args], isRefused }, ...selectsMissing ? [{ unit: [["SELECT", home]] }] : []];
    const writes = () => choose.some(0, 2, () => this.#writes(args, home)).flat();
    const elsewhere = keysOf(args).length === 0 && choose.onceIn(4);
    const body = elsewhere
      ? [["SELECT", choose.of(USED_DATABASES)], COUNT, args, COUNT, ["SELECT", home]]
      : [...writes(), args, ...writes()];
    if (form === "transaction") {
      // An EXEC with arguments ends the transaction.
      return [{
        unit: args[0] === "EXEC" ? [args] : transaction(...command.scripts === "run" ? [COUNT] : [], ...body),
        isRefused,
      }];
    }
    const inScript = (call: Args, named: Args, rest: Args): Args => {
      const declared = choose.onceIn(3) || keysOf(named).length === 0 ? ["@count"] : keysOf(named);
      return [...call, declared.length, ...declared, ...rest];
    };
    // Only a script that the node wraps is kept out of a server's reserved database (docs/clients/features.md).
    const isReserved = args.some((arg) => String(arg) === String(DATABASES));
    if (form === "function") {
      // In read-only scripts, versions differ in their error for a blocking write.
      const calls = commands.scriptCalls(command.byPrimary !== "block");
      return [{ unit: [inScript(isReserved ? calls[0]! : choose.of(calls), args, args)] }];
    }
    const isCall = form === "call" || (form !== "pcall" && choose.onceIn(2));
    const script = inScript(
      ["EVAL", isCall ? CALL_LOOP : PCALL_LOOP],
      body.flat(),
      loopArguments(isCall ? body : [COUNT, ...body]),
    );
    return [{
      unit: form === "script in transaction" && !isReserved
        ? transaction(COUNT, ...writes(), script, ...writes())
        : [script],
    }];
  }

  /** Commands that succeed, often on a key of the failing command. They end in the database in which they begin. */
  #writes(failing: Args, home: number): Args[] {
    const { choose } = this;
    const key = String(choose.of([...keysOf(failing), choose.of(Object.keys(WRITES))]));
    const other = choose.of(USED_DATABASES.filter((database) => database !== home));
    return choose.of<Args[]>([
      [COUNT],
      [["RPUSH", "@order", choose.below(1000)]],
      [(WRITES[key] ?? "INCR @count").split(" ")],
      [["PEXPIREAT", key, choose.futureMilliseconds()]],
      choose.of<Args[]>([
        [["SELECT", other], COUNT, ["SELECT", home]],
        [["COPY", key, "@copy", "DB", other, "REPLACE"]],
        [["MOVE", "@order", other]],
      ]),
    ]);
  }
}

interface Mistake {
  readonly args: Args;
  readonly form: Form;
}
