/** Keys whose parts and expiry time must end as in one datastore that ran all writes in timestamp order. */
import type { SeededRandom } from "../../../core/system/random.ts";
import { show } from "../../support/sim_cluster.ts";
import type { RespValue } from "../../support/resp_value.ts";
import type { Key, Report } from "./key.ts";
import { type Change, formatParts, inOrder, replay, type TimedChange, type Value } from "./reference.ts";
import type { Datacenters, Words } from "./world.ts";

/** What registers need of a simulation. That of homes has them, too. */
export interface RegisterWorld extends Pick<Datacenters, "call" | "callAll" | "callMemcached" | "timeOfLastWrite"> {
  readonly plan: { readonly store: string };
}

/** Random arguments. `time` is in whole seconds, and far in the future. */
interface Choice {
  readonly key: string;
  readonly part: string;
  readonly number: number;
  readonly time: number;
}
/** A write and what it did. With a read, both run in a transaction, and the function gets the read's reply. */
type Write = (choice: Choice) => readonly [Words, Change | ((reply: RespValue) => Changes), read?: Words];
type Changes = Change | readonly Change[] | undefined;

interface Family {
  readonly writes: readonly Write[];
  /** Adds a part that is never removed. */
  readonly anchor?: Write;
  read(key: string): Words;
  partsOf(reply: RespValue): [string, string][];
}

const assign = (part: string, value: string | number): Change => ({ does: "assign", part, value: `${value}` });
const remove = (part: string): Change => ({ does: "remove", part });
const add = (part: string, amount: number): Change => ({ does: "add", part, amount });
const ifDone = (change: Change) => ({ text }: RespValue) => text === "1" ? change : undefined;
const pairsOf = ({ items }: RespValue) =>
  items!.flatMap(({ text }, i): [string, string][] => i % 2 === 0 ? [[text, items![i + 1]!.text]] : []);
const isNull = ({ type }: RespValue) => type === "_" || type.endsWith("-1");

const DELETE: Write = ({ key }) => [["DEL", key], { does: "delete" }];
const EXPIRY: readonly Write[] = [
  ({ key, time }) => [["PEXPIREAT", key, time], ifDone({ does: "expire", expiresAt: time })],
  ({ key }) => [["PERSIST", key], { does: "expire" }],
];
const hset: Write = ({ key, part, number }) => [["HSET", key, part, number], assign(part, number)];
const sadd: Write = ({ key, part }) => [["SADD", key, part], assign(part, "")];
const zadd: Write = ({ key, part, number }) => [["ZADD", key, number, part], assign(part, number)];
const incr: Write = (
  { key, number },
) => [
  ["INCRBY", key, number],
  ({ text }) => ({ does: "add", part: "", amount: number, hasFound: text !== `${number}` }),
];

const removeAll = ({ items }: RespValue) => items!.map(({ text }) => remove(text));
const removeRange = (key: string, by: string, ...range: Words): ReturnType<Write> => [
  [`ZREMRANGE${by}`, key, ...range],
  removeAll,
  ["ZRANGE", key, ...range, ...by === "BYRANK" ? [] : [by]],
];
const addWord: Write = ({ key, part }) => [["ZADD", key, 0, part], assign(part, 0)];

const families = {
  string: {
    writes: [
      ({ key, number }) => [["SET", key, number], { does: "overwrite", value: `${number}` }],
      ({ key, number, time }) => [
        ["SET", key, number, "PXAT", time],
        { does: "overwrite", value: `${number}`, expiresAt: time },
      ],
      DELETE,
      ...Array<Write>(5).fill(incr),
    ],
    read: (key) => ["GET", key],
    partsOf: (reply) => isNull(reply) ? [] : [["", reply.text]],
  },
  hash: {
    writes: [
      hset,
      hset,
      ({ key, part }) => [["HDEL", key, part], remove(part)],
      ({ key, part, number }) => [["HINCRBY", key, part, number], add(part, number)],
      ({ key, part, number }) => [["HSETNX", key, part, number], ifDone(assign(part, number))],
    ],
    anchor: hset,
    read: (key) => ["HGETALL", key],
    partsOf: pairsOf,
  },
  set: {
    writes: [
      sadd,
      sadd,
      ({ key, part }) => [["SREM", key, part], remove(part)],
      ({ key, part }) => [["SMOVE", key, "moved", part], ifDone(remove(part))],
      ({ key, part }) => [["SMOVE", "moved", key, part], ifDone(assign(part, ""))],
    ],
    anchor: sadd,
    read: (key) => ["SMEMBERS", key],
    partsOf: ({ items }) => items!.map(({ text }) => [text, ""]),
  },
  zset: {
    writes: [
      zadd,
      zadd,
      ({ key, part }) => [["ZREM", key, part], remove(part)],
      ({ key, part, number }) => [["ZINCRBY", key, number, part], add(part, number)],
      ({ key, number }) => removeRange(key, "BYSCORE", number, number + 300),
      ({ key }) => removeRange(key, "BYRANK", 0, -4),
    ],
    anchor: (choice) => zadd({ ...choice, number: 1e9 }),
    read: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
    partsOf: pairsOf,
  },
  words: {
    writes: [addWord, addWord, addWord, ({ key, part }) => removeRange(key, "BYLEX", "(a", `[${part}`)],
    anchor: addWord,
    read: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
    partsOf: pairsOf,
  },
} satisfies Record<string, Family>;
export const familyNames = Object.keys(families) as (keyof typeof families)[];

const PARTS = ["a", "b", "c", "d"];
const FUTURE_MS = Date.UTC(2027, 0, 1);

function choose(key: string, random: SeededRandom): Choice {
  const part = PARTS[random.below(PARTS.length)]!;
  return { key, part, number: 1 + random.below(999), time: FUTURE_MS + 1000 * random.below(100_000) };
}

abstract class Register implements Key {
  protected readonly changes: TimedChange[] = [];

  constructor(readonly name: string, protected readonly world: RegisterWorld) {}
  abstract write(datacenter: number, random: SeededRandom): Promise<void>;
  protected abstract valueAt(datacenter: number): Promise<Value>;
  /** False if the key's expiry time is only required to be equal everywhere. */
  protected checksExpiry = true;

  protected record(datacenter: number, changes: Changes): void {
    const time = this.world.timeOfLastWrite(datacenter, this.name);
    for (const change of [changes ?? []].flat()) this.changes.push({ ...time, change });
  }
  async read(datacenter: number): Promise<string> {
    const { parts, expiresAt } = await this.valueAt(datacenter);
    return `${formatParts(parts)}, expires at ${expiresAt}`;
  }
  async check(report: Report): Promise<void> {
    const [found, right] = [await this.valueAt(0), replay(this.changes)];
    const [parts, rightParts] = [formatParts(found.parts), formatParts(right.parts)];
    if (parts !== rightParts) report("wrong-value", `${this.name} is "${parts}" instead of "${rightParts}"`);
    else if (this.checksExpiry && found.expiresAt !== right.expiresAt && !this.#mayKeep(found.expiresAt)) {
      report("wrong-expiry", `${this.name} expires at ${found.expiresAt} instead of ${right.expiresAt}`);
    }
  }
  /** A counter keeps an earlier expiry time if another primary has incremented it without knowing of its deletion. */
  #mayKeep(expiresAt: number | undefined): boolean {
    const changes = inOrder(this.changes);
    let index = changes.findLastIndex(({ change }) => change.does !== "add");
    // In timestamp order, the expiry times that directly follow a deletion find no key.
    while (changes[index]?.change.does === "expire") index--;
    const last = changes[index];
    const isReset = last?.change.does === "delete" &&
      changes.slice(index).some(({ epoch, change }) =>
        epoch !== last.epoch && change.does === "add" && change.hasFound
      );
    return isReset && changes.some(({ change }) => "expiresAt" in change && change.expiresAt === expiresAt);
  }
}

/** A key that is only set and deleted, and rarely enough for its last write to leave the log. */
export class OverwrittenKey extends Register {
  readonly isOnlyOverwritten = true;

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name, world } = this;
    const value = random.below(3) === 0 ? undefined : `${100 + random.below(900)}`;
    const reply = world.plan.store === "memcached"
      ? (await world.callMemcached(datacenter, value ? `set ${name} 0 0 3\r\n${value}` : `delete ${name}`))[0]!
      : show(await world.call(datacenter, value ? ["SET", name, value] : ["DEL", name]));
    if (/^-|ERROR/.test(reply)) throw new Error(`a write to ${name} has failed: ${reply}`);
    this.record(datacenter, value ? { does: "overwrite", value } : { does: "delete" });
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    const { name, world } = this;
    const value = world.plan.store === "memcached"
      ? (await world.callMemcached(datacenter, `mg ${name} v`))[1] ?? "nil"
      : show(await world.call(datacenter, ["GET", name]));
    return { parts: new Map(value === "nil" ? [] : [["", value]]) };
  }
  override check(report: Report): Promise<void> {
    return super.check((_, text) => report("older-wins", text));
  }
}

export class RedisRegister extends Register {
  readonly #family: Family;
  readonly #writes: readonly Write[];

  /** A collection that `mayEmpty` is also deleted and popped from. */
  constructor(name: string, world: RegisterWorld, family: keyof typeof families, readonly mayEmpty: boolean) {
    super(name, world);
    this.#family = families[family];
    this.#writes = [...this.#family.writes, ...this.#family.writes, ...EXPIRY];
    if (!mayEmpty || family === "string") return;
    const pops: Partial<Record<typeof family, Write>> = {
      set: ({ key }) => [["SPOP", key], (reply) => isNull(reply) ? undefined : remove(reply.text)],
      zset: ({ key }) => [["ZPOPMIN", key], ({ items }) => items![0] && remove(items![0].text)],
    };
    this.#writes = [...this.#writes, DELETE, pops[family] ?? DELETE];
    this.checksExpiry = false;
  }
  async begin(random: SeededRandom): Promise<void> {
    const { anchor } = this.#family;
    if (anchor !== undefined && !this.mayEmpty) await this.#run(0, anchor({ ...choose(this.name, random), part: "z" }));
  }
  write(datacenter: number, random: SeededRandom): Promise<void> {
    return this.#run(datacenter, this.#writes[random.below(this.#writes.length)]!(choose(this.name, random)));
  }
  async #run(datacenter: number, [words, change, read]: ReturnType<Write>): Promise<void> {
    const reply = await (read ? this.#readBefore(datacenter, read, words) : this.world.call(datacenter, words));
    if (reply.type === "-") throw new Error(`${words.join(" ")} has failed: ${reply.text}`);
    this.record(datacenter, typeof change === "function" ? change(reply) : change);
  }
  async #readBefore(datacenter: number, read: Words, write: Words): Promise<RespValue> {
    const reply = await this.world.callAll(datacenter, [["MULTI"], read, write, ["EXEC"]]);
    return reply.items?.find(({ type }) => type === "-") ?? reply.items?.[0] ?? reply;
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    const parts = this.#family.partsOf(await this.world.call(datacenter, this.#family.read(this.name)));
    const time = Number((await this.world.call(datacenter, ["PEXPIRETIME", this.name])).text);
    return { parts: new Map(parts), expiresAt: time > 0 ? time : undefined };
  }
}

/** Memcached reports only the time that is left, so the expiry times of these items are days apart. */
export class MemcachedRegister extends Register {
  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name } = this;
    const [number, days] = [100 + random.below(900), random.below(20)];
    const expiry = days === 0 ? {} : { expiresAt: days };
    const writes: (readonly [request: string, Change])[] = [
      [`set ${name} 0 ${days * DAY_SECONDS} 3\r\n${number}`, { does: "overwrite", value: `${number}`, ...expiry }],
      [`add ${name} 0 0 3\r\n${number}`, { does: "overwrite", value: `${number}` }],
      [`touch ${name} ${days * DAY_SECONDS}`, { does: "expire", ...expiry }],
      [`touch ${name} ${days * DAY_SECONDS}`, { does: "expire", ...expiry }],
      [`delete ${name}`, { does: "delete" }],
      ...Array(5).fill([`incr ${name} ${number}`, { does: "add", part: "", amount: number, needsKey: true }]),
    ];
    const [request, change] = writes[random.below(writes.length)]!;
    const [reply] = await this.world.callMemcached(datacenter, request);
    if (reply!.includes("ERROR")) throw new Error(`${request} has failed: ${reply}`);
    this.record(datacenter, reply!.startsWith("NOT_") && change.does !== "delete" ? undefined : change);
  }
  protected async valueAt(datacenter: number): Promise<Value> {
    const [head, value] = await this.world.callMemcached(datacenter, `mg ${this.name} v t`);
    if (value === undefined) return { parts: new Map() };
    const seconds = Number(head!.split(" t")[1]);
    return { parts: new Map([["", value]]), expiresAt: seconds < 0 ? undefined : Math.round(seconds / DAY_SECONDS) };
  }
}
const DAY_SECONDS = 86_400;
