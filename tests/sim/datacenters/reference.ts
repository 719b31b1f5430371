/** One datastore that runs the clients' commands in timestamp order. It shares no code with the product. */

export type Words = readonly (string | number)[];

/** A command that has passed its condition where it ran. Redis' are in upper case, and Memcached's in lower case. */
export interface TimedCommand {
  readonly timestamp: number;
  /** Orders the commands with equal timestamps. */
  readonly epoch: number;
  readonly words: Words;
  /** True if the reply shows that a counter existed. */
  readonly hasFound?: boolean;
}

/** A string is a value with the single part "". */
export class Value {
  readonly parts = new Map<string, string>();
  readonly partTimes = new Map<string, number>();
  expiresAt: number | undefined;
  /**
   * True if the key may also have an earlier expiry time. A counter keeps that if another primary has incremented it
   * without knowing of its deletion.
   */
  mayKeepExpiry = false;
  /** The epoch of the deletion that the value follows. */
  deletedIn: number | undefined;

  get exists(): boolean {
    return this.parts.size > 0;
  }
  store(value: string, expiresAt: number | undefined): void {
    this.delete(undefined);
    this.parts.set("", value);
    this.expiresAt = expiresAt;
  }
  delete(epoch: number | undefined): void {
    this.parts.clear();
    this.partTimes.clear();
    this.expiresAt = undefined;
    this.mayKeepExpiry = false;
    this.deletedIn = epoch;
  }
  assign(part: string, value: string): void {
    this.parts.set(part, value);
    this.partTimes.delete(part);
  }
  add(part: string, amount: string): void {
    this.parts.set(part, String(Number(this.parts.get(part) ?? 0) + Number(amount)));
  }
  remove(part: string): void {
    this.parts.delete(part);
    this.partTimes.delete(part);
    if (!this.exists) this.expiresAt = undefined;
  }
  expire(time: number | undefined): void {
    if (!this.exists) return;
    this.expiresAt = time;
    this.mayKeepExpiry = false;
  }
  toString(): string {
    const until = (part: string) => this.partTimes.has(part) ? `@${this.partTimes.get(part)}` : "";
    return [...this.parts].map(([part, value]) => `${part}=${value}${until(part)}`).sort().join(" ");
  }
}

/** `args` are those after the key. */
type Run = (value: Value, args: readonly string[], command: TimedCommand) => void;

function after(args: readonly string[], option: string): string | undefined {
  return args.includes(option) ? args[args.indexOf(option) + 1] : undefined;
}
function timeIn(args: readonly string[]): number | undefined {
  return Number(after(args, "PXAT")) || undefined;
}
function compares(args: readonly string[], current: string | undefined): boolean {
  const [equal, unequal] = [after(args, "IFEQ"), after(args, "IFNE")];
  return (equal === undefined || current === equal) && (unequal === undefined || current !== unequal);
}
function isAllowed(args: readonly string[], exists: boolean, prefix = ""): boolean {
  return !args.includes(`${prefix}${exists ? "NX" : "XX"}`);
}
function allowsTime(args: readonly string[], current: number | undefined): boolean {
  const [time, before] = [Number(args[0]), current ?? Infinity];
  return isAllowed(args, current !== undefined) && (!args.includes("GT") || time > before) &&
    (!args.includes("LT") || time < before);
}
function expireField(value: Value, field: string, time: number | undefined): void {
  if (time === undefined) value.partTimes.delete(field);
  else if (value.parts.has(field)) value.partTimes.set(field, time);
}
/** An item's time is in days from now, and 0 for never. */
function storeItem(value: Value, [days, data]: readonly string[]): void {
  value.store(data!, Number(days) || undefined);
}

const remove: Run = (value, [part]) => value.remove(part!);
const deletion: Run = (value, _, { epoch }) => value.delete(epoch);

const commands: Readonly<Record<string, Run>> = {
  SET(value, [data, ...options]) {
    if (!isAllowed(options, value.exists) || !compares(options, value.parts.get(""))) return;
    if (options.includes("KEEPTTL")) value.assign("", data!);
    else value.store(data!, timeIn(options));
  },
  SETNX: (value, [data]) => void (value.exists || value.store(data!, undefined)),
  DEL: deletion,
  GETDEL: deletion,
  DELEX: (value, options, { epoch }) => void (compares(options, value.parts.get("")) && value.delete(epoch)),
  INCRBY(value, [amount], { epoch, hasFound }) {
    value.add("", amount!);
    value.mayKeepExpiry ||= hasFound === true && (value.deletedIn ?? epoch) !== epoch;
  },
  PEXPIREAT(value, args) {
    if (args.length === 1) value.expire(Number(args[0]));
    else if (value.exists && allowsTime(args, value.expiresAt)) value.expiresAt = Number(args[0]);
  },
  GETEX: (value, options) => value.expire(timeIn(options)),
  PERSIST: (value) => value.expire(undefined),
  HSET: (value, [field, data]) => value.assign(field!, data!),
  HSETNX: (value, [field, data]) => void (value.parts.has(field!) || value.assign(field!, data!)),
  HSETEX(value, args) {
    const [field, data] = args.slice(-2) as [string, string];
    if (!isAllowed(args, value.parts.has(field), "F")) return;
    value.assign(field, data);
    expireField(value, field, timeIn(args));
  },
  HINCRBY: (value, [field, amount]) => value.add(field!, amount!),
  HDEL: remove,
  HPEXPIREAT(value, args) {
    if (allowsTime(args, value.partTimes.get(args.at(-1)!))) expireField(value, args.at(-1)!, Number(args[0]));
  },
  HGETEX: (value, args) => expireField(value, args.at(-1)!, timeIn(args)),
  HPERSIST: (value, args) => expireField(value, args.at(-1)!, undefined),
  SADD: (value, [member]) => value.assign(member!, ""),
  SREM: remove,
  ZADD(value, args) {
    const [score, member] = args.slice(-2) as [string, string];
    const current = value.parts.get(member);
    if (!isAllowed(args, current !== undefined)) return;
    if (args.includes("INCR")) value.add(member, score);
    else if (!args.includes("GT") || !(Number(score) <= Number(current))) value.assign(member, score);
  },
  ZINCRBY: (value, [amount, member]) => value.add(member!, amount!),
  ZREM: remove,

  set: storeItem,
  add: (value, args) => void (value.exists || storeItem(value, args)),
  replace: (value, args) => void (value.exists && storeItem(value, args)),
  /** Each write stores another value, so the value that `gets` has returned stands for its CAS value. */
  cas: (value, args) => void (value.parts.get("") === args[2] && storeItem(value, args)),
  delete: (value, [read], { epoch }) =>
    void ((read === undefined || value.parts.get("") === read) && value.delete(epoch)),
  touch: (value, [days]) => value.expire(Number(days) || undefined),
  incr: (value, [amount]) => void (value.exists && value.add("", amount!)),
  ma: (value, [amount, initial]) => value.exists ? value.add("", amount!) : value.store(initial!, undefined),
};

/** Returns the value that the commands leave. Their expiry times must be in the future. */
export function replay(all: readonly TimedCommand[]): Value {
  const value = new Value();
  for (const command of inOrder(all)) {
    const [name, , ...args] = command.words.map(String);
    commands[name!]!(value, args, command);
  }
  return value;
}

export function inOrder(all: readonly TimedCommand[]): TimedCommand[] {
  return all.toSorted((a, b) => a.timestamp - b.timestamp || a.epoch - b.epoch);
}
