/** Random pipelines for one client, on keys that no other client uses. */
import { KeyList, Routing } from "../../../core/request.ts";
import { commandName, comparisonOf } from "../comparisons.ts";
import type { Choose } from "../generators/choose.ts";
import { type Generator, generators } from "../generators/mod.ts";
import { protocol, redisRequest } from "../redis_request.ts";
import { type Arg, argBytes, type Args } from "../resp_client.ts";
import { fromLatin1, latin1 } from "../resp_value.ts";

/** What takes effect as a whole or not at all: one command, or all commands of a transaction. */
export type Unit = readonly Args[];

export interface Mix {
  /** A simulated Redis server can't run scripts. */
  readonly hasScripts: boolean;
  /** With `strict_order`, commands such as MSET are atomic even if their keys have several owners. */
  readonly isStrict: boolean;
  /** Limit for the values of one unit together. */
  readonly bytesMax: number;
  /** Some keys expire while requests for them are running. */
  readonly hasExpiry: boolean;
}

const UNITS_MAX = 7;
/** Sizes of values at which a node takes another path. */
const THRESHOLDS = [24, 128, 4 * 1024, 16 * 1024, 64 * 1024, 128 * 1024];
const PREDICTABLE = new Set(["exact", "elements", "pairs", "scores"]);
const ANY_COMMAND = "return redis.pcall(unpack(ARGV))";
const DEBIT = `if tonumber(redis.call('GET', KEYS[1]) or 0) < 10 then return -1 end
  redis.call('INCR', KEYS[2]) return redis.call('DECRBY', KEYS[1], 10)`;

const { databases: _, ...inOneDatabase } = generators;
const transaction = (...commands: Args[]): Unit => [["MULTI"], ...commands, ["EXEC"]];

export class Requests {
  /** The keys of all units so far, in Latin-1. */
  readonly keys = new Set<string>();
  readonly #choose: Choose;
  readonly #prefix: string;
  readonly #mix: Mix;
  /** Most commands are for one data type, so that they often depend on each other. */
  readonly #generator: Generator;

  /** `name` must be unique. For some clients it becomes a hash tag. */
  constructor(name: string, choose: Choose, mix: Mix) {
    this.#choose = choose;
    this.#prefix = choose.onceIn(2) ? `{${name}}` : `${name}:`;
    this.#mix = mix;
    this.#generator = choose.of(Object.values(inOneDatabase));
  }

  pipeline(): Unit[] {
    return this.#choose.some(1, UNITS_MAX, () => this.#unit());
  }

  /** A balance that expires at `wallMs`, and units that read and change it. */
  expiring(wallMs: number): Unit[] {
    const [balance, other] = [this.#key("balance"), this.#key("debits")];
    const debit = transaction(["DECRBY", balance, 10], ["INCR", other]);
    const forms: Unit[] = [debit, [["WATCH", balance], ["GET", balance], ...debit], [["COPY", balance, other]]];
    if (this.#mix.hasScripts) forms.push([["EVAL", DEBIT, 2, balance, other]]);
    return [[["SET", balance, 100, "PXAT", wallMs]], ...this.#choose.some(3, 6, () => this.#choose.of(forms))];
  }

  #unit(): Unit {
    const choose = this.#choose;
    if (choose.onceIn(40)) return this.#large();
    if (choose.onceIn(5)) return transaction(...choose.some(1, 4, () => this.#command().args));
    if (choose.onceIn(30)) return [["BLPOP", this.#key("l"), "0.01"]];
    if (choose.onceIn(30)) return [["WATCH", this.#key(choose.anyKey())], ...transaction(this.#command().args)];
    const { args, keys, isSplit } = this.#command();
    // A script with tagged keys is stopped at SORT (docs/clients/scripts.md).
    const fitsScript = comparisonOf(args) === "exact" && !commandName(args).startsWith("sort");
    if (this.#mix.hasScripts && fitsScript && choose.onceIn(6)) {
      return [["EVAL", ANY_COMMAND, keys.length, ...keys, ...args]];
    }
    return isSplit && !this.#mix.isStrict && !this.#prefix.startsWith("{") ? transaction(args) : [args];
  }

  #large(): Unit {
    const choose = this.#choose;
    const size = choose.of(THRESHOLDS) + choose.of([-24, -1, 0, 1]);
    const value = new Uint8Array(size).fill(97 + choose.below(26));
    if (choose.onceIn(2)) return [[choose.of(["SET", "APPEND", "GETSET"]), this.#key("s"), value]];
    const length = Math.min(12, Math.floor(this.#mix.bytesMax / size));
    return transaction(...Array.from({ length }, (_, i) => ["SET", this.#key(`s${i}`), value]));
  }

  /** A command that uses only the keys it names, and whose reply depends on neither time nor chance. */
  #command(): { args: Args; keys: Arg[]; isSplit: boolean } {
    const choose = this.#choose;
    for (const found = new KeyList();; found.clear()) {
      const args = (choose.onceIn(5) ? choose.of(Object.values(inOneDatabase)) : this.#generator)(choose);
      const request = redisRequest(...args.map(argBytes));
      const { routing, scripts, byPrimary } = request.command;
      if (routing < Routing.Owner || routing > Routing.Split || scripts !== undefined || byPrimary === "block") {
        continue;
      }
      if (!PREDICTABLE.has(comparisonOf(args)) || args.includes("*")) continue;
      if (commandName(args).startsWith("sort") && args.some((arg) => /^(by|get)$/i.test(String(arg)))) continue;
      protocol.findKeys(request, found);
      if (found.count === 0 || !found.complete) continue;
      const indexes = [...found.args.subarray(0, found.count)];
      const own = args.map((arg, i) => indexes.includes(i) ? this.#key(arg) : arg);
      return { args: own, keys: indexes.map((i) => own[i]!), isSplit: routing === Routing.Split && found.count > 1 };
    }
  }

  #key(name: Arg): Arg {
    const key = this.#prefix + latin1(argBytes(name));
    this.keys.add(key);
    return fromLatin1(key);
  }
}
