/** Random pipelines for one client, on keys that no other client uses. */
import { Access, Routing } from "../../../core/pipeline/request.ts";
import type { Commands, DrawnCommand } from "./commands.ts";
import { comparisonOf } from "./comparisons.ts";
import type { Choose } from "./generators/choose.ts";
import type { Generator } from "./generators/mod.ts";
import { type Arg, argBytes, type Args } from "./resp_client.ts";
import { fromLatin1, latin1 } from "./resp_value.ts";

/** An atomic unit: one command, or all commands of a transaction. */
export type Unit = readonly Args[];

export interface Mix {
  readonly commands: Commands;
  /** A simulated Redis server can't run scripts. */
  readonly hasScripts: boolean;
  /** True if commands such as MSET are atomic even if their keys have several owners. */
  readonly isAtomic: boolean;
  /** Limit for the values of one unit together. */
  readonly bytesMax: number;
}

const UNITS_MAX = 7;
/** Value sizes at which a node switches to a different code path. */
const THRESHOLDS = [24, 128, 4 * 1024, 16 * 1024, 64 * 1024, 128 * 1024];
const DEBIT = `if tonumber(redis.call('GET', KEYS[1]) or 0) < 10 then return -1 end
  redis.call('INCR', KEYS[2]) return redis.call('DECRBY', KEYS[1], 10)`;

/** Takes `loopArguments`, and returns all replies. */
export const LOOP = `local replies, i = {}, 1
  while i <= #ARGV do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
    i = i + 1 + ARGV[i]
  end
  return replies`;

export function loopArguments(commands: readonly Args[]): Args {
  return commands.flatMap((command) => [command.length, ...command]);
}

const transaction = (...commands: Args[]): Unit => [["MULTI"], ...commands, ["EXEC"]];

export class Requests {
  /** The keys of all units so far, in Latin-1. */
  readonly keys = new Set<string>();
  readonly #choose: Choose;
  readonly #prefix: string;
  readonly #mix: Mix;
  /** Most commands are for one data type, so that they often depend on each other. */
  readonly #generator: Generator;

  /** `name` must be unique. With `isTagged` it becomes a hash tag, so that all keys have one owner. */
  constructor(name: string, choose: Choose, mix: Mix, isTagged: boolean) {
    this.#choose = choose;
    this.#prefix = isTagged ? `{${name}}` : `${name}:`;
    this.#mix = mix;
    this.#generator = choose.of(mix.commands.generators);
  }

  pipeline(): Unit[] {
    return this.#choose.onceIn(6) ? this.appends() : this.#choose.some(1, UNITS_MAX, () => this.#unit());
  }

  /** One plain write. */
  write(): Unit[] {
    return [[["INCR", this.#key("count")]]];
  }

  /** Units that take different paths through a node, and append to one list, which shows their order. */
  appends(): Unit[] {
    const choose = this.#choose;
    const list = this.#key("order");
    return Array.from({ length: 2 + choose.below(3) }, (_, i) => {
      const push = ["RPUSH", list, choose.below(1000)];
      const count = () => ["INCR", this.#key(`${choose.below(100)}count`)];
      if (i % 2 === 1) return transaction(push, count(), count());
      return [this.#mix.hasScripts && choose.onceIn(3) ? this.#inScript(push, [list], false) : push];
    });
  }

  /** A transaction with as many bytes as the mix allows. */
  bulk(): Unit[] {
    const size = this.#choose.of(THRESHOLDS.slice(-3));
    return [this.#setAll(Math.floor(this.#mix.bytesMax / size), this.#value(size))];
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
    if (choose.onceIn(30)) return [["WATCH", this.#key(choose.anyKey())], ...transaction(this.#command().args)];
    const { args, keyIndexes, command } = this.#command();
    if (this.#mix.hasScripts && choose.onceIn(12)) return this.#loop();
    if (this.#mix.hasScripts && comparisonOf(args) === "exact" && choose.onceIn(6)) {
      // Read-only scripts refuse PFCOUNT.
      const isRead = command.access === Access.Read && command.name !== "pfcount";
      return [this.#inScript(args, keyIndexes.map((i) => args[i]!), isRead)];
    }
    const isSplit = command.routing === Routing.Split && keyIndexes.length > 1;
    return isSplit && !this.#mix.isAtomic && !this.#prefix.startsWith("{") ? transaction(args) : [args];
  }
  #inScript(args: Args, keys: Args, isRead: boolean): Args {
    const declared = this.#choose.onceIn(3) ? [this.#key("count")] : keys;
    return [...this.#choose.of(this.#mix.commands.scriptCalls(isRead)), declared.length, ...declared, ...args];
  }
  /**
   * A script that writes its declared key, and then undeclared ones. At a key of another owner, it has to be undone.
   */
  #loop(): Unit {
    const count = ["INCR", this.#key("count")];
    const commands = this.#choose.some(1, 5, () => this.#command().args).filter((args) =>
      comparisonOf(args) === "exact"
    );
    const script = ["EVAL", `redis.call('INCR', KEYS[1]) ${LOOP}`, 1, count[1]!, ...loopArguments(commands)];
    return this.#choose.onceIn(3) ? transaction(count, script, count) : [script];
  }

  #large(): Unit {
    const [choose, { bytesMax }] = [this.#choose, this.#mix];
    const size = choose.of(THRESHOLDS.filter((size) => size < bytesMax)) + choose.of([-24, -1, 0, 1]);
    const value = this.#value(size);
    if (choose.onceIn(2)) return [[choose.of(["SET", "APPEND", "GETSET"]), this.#key("s"), value]];
    return this.#setAll(Math.min(2 + choose.below(11), Math.floor(bytesMax / size)), value);
  }
  #value(size: number): Uint8Array {
    return new Uint8Array(size).fill(97 + this.#choose.below(26));
  }
  /** GET shows if the transaction has run before, even in part. */
  #setAll(length: number, value: Uint8Array): Unit {
    return transaction(...Array.from({ length }, (_, i) => ["SET", this.#key(`large${i}`), value, "GET"]));
  }

  #command(): DrawnCommand {
    const [choose, { commands }] = [this.#choose, this.#mix];
    const drawn = commands.draw(choose.onceIn(5) ? choose.of(commands.generators) : this.#generator, choose);
    return { ...drawn, args: drawn.args.map((arg, i) => drawn.keyIndexes.includes(i) ? this.#key(arg) : arg) };
  }

  #key(name: Arg): Arg {
    const key = this.#prefix + latin1(argBytes(name));
    this.keys.add(key);
    return fromLatin1(key);
  }
}
