/** Keys whose parts and expiry time must end as in one datastore that ran the clients' commands in timestamp order. */
import type { SeededRandom } from "../../../core/system/random.ts";
import { show } from "../../support/sim_cluster.ts";
import type { RespValue } from "../../support/resp_value.ts";
import type { Key, Report } from "./key.ts";
import { inOrder, replay, type TimedCommand, Value, type Words } from "./reference.ts";
import type { Datacenters } from "./world.ts";

/** What registers need of a simulation. That of homes has them, too. */
export interface RegisterWorld extends Pick<Datacenters, "call" | "callAll" | "callMemcached" | "timeOfLastWrite"> {
  readonly plan: { readonly store: string };
  /** True if the keys are always merged. Only then is it certain that their conditions are tested again. */
  readonly testsAgain?: boolean;
}

/** Random arguments. `time` is in whole seconds, and far in the future. */
interface Choice {
  readonly key: string;
  readonly part: string;
  readonly number: number;
  readonly time: number;
  readonly testsAgain: boolean;
  /** The value that the key's string was last given in any datacenter. */
  readonly recent: string;
}
/**
 * A write, and the commands that the reference runs for it: by default, the write itself. With a read, both run in a
 * transaction, and the function gets the read's reply.
 */
type Write = (choice: Choice) => readonly [Words, ran?: (reply: RespValue) => readonly Words[], read?: Words];

interface Family {
  readonly writes: readonly Write[];
  /** Adds a part that is never removed. */
  readonly anchor?: Write;
  read(key: string): Words;
  partsOf(reply: RespValue): [string, string][];
}

const pairsOf = ({ items }: RespValue) =>
  items!.flatMap(({ text }, i): [string, string][] => i % 2 === 0 ? [[text, items![i + 1]!.text]] : []);
const isNull = ({ type }: RespValue) => type === "_" || type.endsWith("-1");

/** A write whose reply is null, or not positive, if its condition has failed. Otherwise it counts as `instead`. */
function ifDone(words: Words, instead: Words = words): ReturnType<Write> {
  const isDone = (reply: RespValue): boolean =>
    reply.items ? isDone(reply.items[0]!) : !isNull(reply) && !(reply.type === ":" && Number(reply.text) <= 0);
  return [words, (reply) => isDone(reply) ? [instead] : []];
}

const DELETE: Write = ({ key }) => [["DEL", key]];
const EXPIRY: readonly Write[] = [({ key, time }) => ifDone(["PEXPIREAT", key, time]), ({ key }) => [["PERSIST", key]]];
const OPTIONS = ["NX", "XX", "GT", "LT"];
const CONDITIONAL_EXPIRY = OPTIONS.map((option): Write => ({ key, time }) => ifDone(["PEXPIREAT", key, time, option]));
const set: Write = ({ key, number }) => [["SET", key, number]];
const setWithTime: Write = ({ key, number, time }) => [["SET", key, number, "PXAT", time]];
const incr: Write = ({ key, number }) => [["INCRBY", key, number]];
const hset: Write = ({ key, part, number }) => [["HSET", key, part, number]];
const hashWrites: readonly Write[] = [
  hset,
  hset,
  ({ key, part }) => [["HDEL", key, part]],
  ({ key, part, number }) => [["HINCRBY", key, part, number]],
  (choice) => choice.testsAgain ? ifDone(["HSETNX", choice.key, choice.part, choice.number]) : hset(choice),
];
const sadd: Write = ({ key, part }) => [["SADD", key, part]];
const zadd: Write = ({ key, part, number }) => [["ZADD", key, number, part]];
const zrem: Write = ({ key, part }) => [["ZREM", key, part]];
const zincrby: Write = ({ key, part, number }) => [["ZINCRBY", key, number, part]];
const zaddNx: Write = ({ key, part, number }) => ifDone(["ZADD", key, "NX", number, part]);
/** The reply to ZADD XX doesn't say whether it has found the member. */
const zaddXx = (...options: Words): Write => ({ key, part, number }) => {
  const words = ["ZADD", key, "XX", ...options, number, part];
  return [words, (score) => isNull(score) ? [] : [words], ["ZSCORE", key, part]];
};

/** A removal by range affects only the members that it has found. */
const removeRange = (key: string, by: string, ...range: Words): ReturnType<Write> => [
  [`ZREMRANGE${by}`, key, ...range],
  ({ items }) => items!.map(({ text }) => ["ZREM", key, text]),
  ["ZRANGE", key, ...range, ...by === "BYRANK" ? [] : [by]],
];
const addWord: Write = ({ key, part }) => [["ZADD", key, 0, part]];

const strings = {
  read: (key: string) => ["GET", key],
  partsOf: (reply: RespValue): [string, string][] => isNull(reply) ? [] : [["", reply.text]],
};
const hashes = { anchor: hset, read: (key: string) => ["HGETALL", key], partsOf: pairsOf };
const sortedSets = {
  anchor: (choice: Choice) => zadd({ ...choice, number: 1e9 }),
  read: (key: string) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  partsOf: pairsOf,
};

const plainFamilies = {
  string: { ...strings, writes: [set, setWithTime, DELETE, ...Array<Write>(5).fill(incr)] },
  hash: { ...hashes, writes: hashWrites },
  set: {
    writes: [
      sadd,
      sadd,
      ({ key, part }) => [["SREM", key, part]],
      ({ key, part }) => ifDone(["SMOVE", key, "moved", part], ["SREM", key, part]),
      sadd,
    ],
    anchor: sadd,
    read: (key) => ["SMEMBERS", key],
    partsOf: ({ items }) => items!.map(({ text }) => [text, ""]),
  },
  zset: {
    ...sortedSets,
    writes: [
      zadd,
      zadd,
      zrem,
      zincrby,
      ({ key, number }) => removeRange(key, "BYSCORE", number, number + 300),
      ({ key }) => removeRange(key, "BYRANK", 0, -4),
    ],
  },
  words: {
    ...sortedSets,
    writes: [addWord, addWord, addWord, ({ key, part }) => removeRange(key, "BYLEX", "(a", `[${part}`)],
    anchor: addWord,
  },
} satisfies Record<string, Family>;

const cacheWrites: readonly Write[] = [
  set,
  setWithTime,
  DELETE,
  DELETE,
  ({ key }) => ifDone(["GETDEL", key]),
  ({ key, number, time }) => ifDone(["SET", key, number, "NX", "PXAT", time]),
  ({ key, number }) => ifDone(["SETNX", key, number]),
  ({ key, number }) => ifDone(["SET", key, number, "XX"]),
  ({ key, number, time }) => ifDone(["SET", key, number, "XX", "PXAT", time]),
  ({ key, number }) => ifDone(["SET", key, number, "XX", "KEEPTTL"]),
  ({ key, number }) => [["SET", key, number, "KEEPTTL"]],
  ({ key, time }) => ifDone(["GETEX", key, "PXAT", time]),
  ...CONDITIONAL_EXPIRY,
];
const ofField = (name: string, ...options: Words): Write => ({ key, part, time }) =>
  ifDone([name, key, ...options.map((option) => option === "" ? time : option), "FIELDS", 1, part]);
const hsetex = (...options: Words): Write => ({ key, part, number, time }) =>
  ifDone(["HSETEX", key, ...options.map((option) => option === "" ? time : option), "FIELDS", 1, part, number]);

const conditionalFamilies = {
  session: {
    ...strings,
    writes: [
      ...cacheWrites,
      ({ key, number, recent }) => ifDone(["SET", key, number, "IFEQ", recent]),
      ({ key, number, recent }) => ifDone(["SET", key, number, "IFNE", recent]),
      ({ key, recent }) => ifDone(["DELEX", key, "IFEQ", recent]),
    ],
  },
  counter: { ...strings, writes: [...cacheWrites, ...Array<Write>(6).fill(incr)] },
  fields: {
    ...hashes,
    writes: [
      ...hashWrites,
      ...hashWrites,
      ofField("HPEXPIREAT", ""),
      ...OPTIONS.map((option) => ofField("HPEXPIREAT", "", option)),
      ofField("HPERSIST"),
      ofField("HGETEX", "PXAT", ""),
      hsetex("FNX", "PXAT", ""),
      hsetex("FXX"),
    ],
  },
  scores: {
    ...sortedSets,
    writes: [
      zadd,
      zrem,
      zrem,
      zincrby,
      zaddNx,
      zaddNx,
      zaddXx(),
      ({ key, part, number }) => ifDone(["ZADD", key, "XX", "INCR", number, part]),
      ...CONDITIONAL_EXPIRY.slice(0, 3),
    ],
  },
  records: {
    ...sortedSets,
    writes: [zadd, zrem, zaddNx, zaddXx("GT"), ({ key, part, number }) => [["ZADD", key, "GT", number, part]]],
  },
} satisfies Record<string, Family>;

const families = { ...plainFamilies, ...conditionalFamilies };
export const familyNames = Object.keys(plainFamilies) as (keyof typeof plainFamilies)[];
export const conditionalFamilyNames = Object.keys(conditionalFamilies) as (keyof typeof conditionalFamilies)[];

const PARTS = ["a", "b", "c", "d"];
const FUTURE_MS = Date.UTC(2027, 0, 1);

abstract class Register implements Key {
  protected readonly commands: TimedCommand[] = [];

  constructor(readonly name: string, protected readonly world: RegisterWorld) {}
  abstract write(datacenter: number, random: SeededRandom): Promise<void>;
  protected abstract valueAt(datacenter: number): Promise<Value>;
  /** False if the key's expiry time is only required to be equal everywhere. */
  protected checksExpiry = true;

  protected record(datacenter: number, commands: readonly Words[], hasFound = false): void {
    const time = this.world.timeOfLastWrite(datacenter, this.name);
    for (const words of commands) this.commands.push({ ...time, words, hasFound });
  }
  async read(datacenter: number): Promise<string> {
    const value = await this.valueAt(datacenter);
    return `${value}, expires at ${value.expiresAt}`;
  }
  async check(report: Report): Promise<void> {
    const [found, right] = [await this.valueAt(0), replay(this.commands)];
    const isEarlier = found.expiresAt === undefined ||
      this.commands.some(({ words }) => words.includes(found.expiresAt!));
    if (`${found}` !== `${right}`) report("wrong-value", `${this.name} is "${found}" instead of "${right}"`);
    else if (this.checksExpiry && found.expiresAt !== right.expiresAt && !(right.mayKeepExpiry && isEarlier)) {
      report("wrong-expiry", `${this.name} expires at ${found.expiresAt} instead of ${right.expiresAt}`);
    }
  }
  get history(): readonly string[] {
    return inOrder(this.commands).map(({ timestamp, epoch, words }) => `${timestamp} in ${epoch}: ${words.join(" ")}`);
  }
}

function stringOf(text: string | undefined, expiresAt?: number): Value {
  const value = new Value();
  if (text !== undefined) value.store(text, expiresAt);
  return value;
}

/** A key that is only set and deleted, and rarely enough for its last write to leave the log. */
export class OverwrittenKey extends Register {
  readonly isOnlyOverwritten = true;
  readonly #lastOf = new Map<number, string | undefined>();

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name, world } = this;
    const value = random.below(3) === 0 ? undefined : `${100 + random.below(900)}`;
    const words = value ? ["SET", name, value] : ["DEL", name];
    const reply = world.plan.store.startsWith("memcached")
      ? (await world.callMemcached(datacenter, value ? `set ${name} 0 0 3\r\n${value}` : `delete ${name}`))[0]!
      : show(await world.call(datacenter, words));
    if (/^-|ERROR/.test(reply)) throw new Error(`a write to ${name} has failed: ${reply}`);
    this.record(datacenter, [words]);
    this.#lastOf.set(datacenter, value);
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    return stringOf(await this.#textAt(datacenter));
  }
  async #textAt(datacenter: number): Promise<string | undefined> {
    const { name, world } = this;
    if (world.plan.store.startsWith("memcached")) return (await world.callMemcached(datacenter, `mg ${name} v`))[1];
    const reply = await world.call(datacenter, ["GET", name]);
    return isNull(reply) ? undefined : reply.text;
  }
  override async check(report: Report): Promise<void> {
    const isCache = ["file", "memcached-server"].includes(this.world.plan.store);
    const allowed = isCache ? [undefined] : [...this.#lastOf.values()];
    if (!allowed.includes(await this.#textAt(0))) await super.check((_, text) => report("older-wins", text));
  }
}

export class RedisRegister extends Register {
  readonly #family: Family;
  readonly #writes: readonly Write[];
  readonly #hasFieldTimes: boolean;

  /** A collection that `mayEmpty` is also deleted and popped from. */
  constructor(name: string, world: RegisterWorld, family: keyof typeof families, readonly mayEmpty: boolean) {
    super(name, world);
    this.#family = families[family];
    this.#hasFieldTimes = family === "fields" && world.plan.store !== "redis";
    this.#writes = [...this.#family.writes, ...this.#family.writes, ...EXPIRY];
    if (!mayEmpty || this.#family.anchor === undefined) return;
    // A pop removes only the element that it has returned.
    const pops: Partial<Record<typeof family, Write>> = {
      set: ({ key }) => [["SPOP", key], (reply) => isNull(reply) ? [] : [["SREM", key, reply.text]]],
      zset: ({ key }) => [["ZPOPMIN", key], ({ items }) => items![0] ? [["ZREM", key, items![0].text]] : []],
    };
    this.#writes = [...this.#writes, DELETE, pops[family] ?? DELETE];
    this.checksExpiry = false;
  }
  #choose(random: SeededRandom): Choice {
    const part = PARTS[random.below(PARTS.length)]!;
    const [number, time] = [1 + random.below(999), FUTURE_MS + 1000 * random.below(100_000)];
    const recent = `${this.commands.filter(({ words }) => words[0] === "SET").at(-1 - number % 2)?.words[2]}`;
    return { key: this.name, part, number, time, recent, testsAgain: this.world.testsAgain === true };
  }
  async begin(random: SeededRandom): Promise<void> {
    const { anchor } = this.#family;
    if (anchor !== undefined && !this.mayEmpty) await this.#run(0, anchor({ ...this.#choose(random), part: "z" }));
  }
  write(datacenter: number, random: SeededRandom): Promise<void> {
    return this.#run(datacenter, this.#writes[random.below(this.#writes.length)]!(this.#choose(random)));
  }
  async #run(datacenter: number, [words, ran, read]: ReturnType<Write>): Promise<void> {
    const reply = await (read ? this.#readBefore(datacenter, read, words) : this.world.call(datacenter, words));
    // A node doesn't learn the later commands of the simulated server.
    if (this.world.plan.store === "redis" && reply.text.startsWith("ERR unknown command")) return;
    if (reply.type === "-") throw new Error(`${words.join(" ")} has failed: ${reply.text}`);
    this.record(datacenter, ran?.(reply) ?? [words], words[0] === "INCRBY" && reply.text !== `${words[2]}`);
  }
  async #readBefore(datacenter: number, read: Words, write: Words): Promise<RespValue> {
    const reply = await this.world.callAll(datacenter, [["MULTI"], read, write, ["EXEC"]]);
    return reply.items?.find(({ type }) => type === "-") ?? reply.items?.[0] ?? reply;
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    const call = (...words: Words) => this.world.call(datacenter, words);
    const value = new Value();
    for (const [part, text] of this.#family.partsOf(await call(...this.#family.read(this.name)))) {
      value.assign(part, text);
    }
    const time = Number((await call("PEXPIRETIME", this.name)).text);
    if (time > 0) value.expiresAt = time;
    const times = this.#hasFieldTimes
      ? await call("HPEXPIRETIME", this.name, "FIELDS", PARTS.length, ...PARTS)
      : undefined;
    for (const [i, { text }] of (times?.items ?? []).entries()) {
      if (Number(text) > 0) value.partTimes.set(PARTS[i]!, Number(text));
    }
    return value;
  }
}

/** Memcached reports only the time that is left, so the expiry times of these items are days apart. */
export class MemcachedRegister extends Register {
  /** An item that `isCompared` gets `cas` in place of increments. */
  constructor(name: string, world: RegisterWorld, readonly isCompared: boolean) {
    super(name, world);
  }

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name, world } = this;
    const [number, days] = [1e8 + random.below(9e8), random.below(20)];
    const [head, read] = this.isCompared ? await world.callMemcached(datacenter, `mg ${name} v c`) : [];
    const token = head?.split(" c")[1] ?? 1;
    const store = (command: string, end = "") =>
      [`${command} ${name} 0 ${days * DAY_SECONDS} 9${end}\r\n${number}`, command, days, number, read ?? ""] as const;
    const writes: (readonly [request: string, ...Words])[] = [
      ...["set", "add", "add", "replace"].map((command) => store(command)),
      [`touch ${name} ${days * DAY_SECONDS}`, "touch", days],
      [`delete ${name}`, "delete"],
      ...this.isCompared
        ? [
          store("cas", ` ${token}`),
          store("cas", ` ${token}`),
          [`md ${name} C${token}`, "delete", read ?? ""] as const,
        ]
        : [
          ...Array(3).fill([`incr ${name} ${number}`, "incr", number]),
          [`ma ${name} N0 J${number + 1} D${number}`, "ma", number, number + 1],
        ],
    ];
    const [request, command, ...args] = writes[random.below(writes.length)]!;
    const [reply] = await world.callMemcached(datacenter, request);
    if (reply!.includes("ERROR")) throw new Error(`${request} has failed: ${reply}`);
    // A deletion is logged even if it finds nothing.
    const hasFailed = /^(NOT_|NF|EX)/.test(reply!) && !request.startsWith("delete");
    this.record(datacenter, hasFailed ? [] : [[command!, name, ...args]]);
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    const [head, value] = await this.world.callMemcached(datacenter, `mg ${this.name} v t`);
    const seconds = Number(head!.split(" t")[1]);
    return stringOf(value, seconds < 0 ? undefined : Math.round(seconds / DAY_SECONDS));
  }
}
const DAY_SECONDS = 86_400;
