/** What one Memcached can answer about one item, whose requests don't overlap. It shares no code with the product. */
import type { Random } from "../../core/system/random.ts";

/** Servers count whole seconds, each by its own timer. */
const CLOCK_MS = 2000;
const LIVES = [0, 0, 1, 2, 4, 3600];
const COMMANDS = [
  "set",
  "set",
  "add",
  "replace",
  "append",
  "prepend",
  "incr",
  "touch",
  "delete",
  "get",
  "get",
] as const;
const MISSES = { get: "END", incr: "NOT_FOUND", touch: "NOT_FOUND", delete: "NOT_FOUND" } as Record<string, string>;

interface Item {
  readonly value: string;
  readonly flags: number;
  /** It may be missing from the first time on, and must be after the second. */
  readonly ends: readonly [earliest: number, latest: number];
  readonly isEvictable?: boolean;
}

export class ItemModel {
  #item: Item | undefined;
  readonly #history: string[] = [];

  constructor(readonly key: string) {}

  /** A replica may lack the item until it is stored again. */
  mayBeEvicted(): void {
    this.#item &&= { ...this.#item, isEvictable: true };
  }
  flushed(): void {
    this.#item = undefined;
  }

  /** Returns a random request. `check` takes its reply, and describes what is wrong with it. */
  next(random: Random): { readonly request: string; check(reply: string): string[] } {
    const [name, life] = [COMMANDS[random.below(COMMANDS.length)]!, LIVES[random.below(LIVES.length)]!];
    const [digit, flags, since] = [String(1 + random.below(9)), random.below(100), Date.now()];
    const rest = { get: "", delete: "", incr: ` ${digit}`, touch: ` ${life}` }[name as string] ??
      ` ${flags} ${life} 1\r\n${digit}`;
    const request = `${name} ${this.key}${rest}\r\n`;
    const check = (reply: string) => {
      const ends = life === 0
        ? [Infinity, Infinity] as const
        : [since + 1000 * life - CLOCK_MS, Date.now() + 1000 * life + CLOCK_MS] as const;
      const outcomes = this.#states(since).map((item) => this.#run(name, item, { value: digit, flags, ends }));
      const outcome = outcomes.find(([expected]) => `${expected}\r\n` === reply);
      this.#history.push(`${since}: ${JSON.stringify(request)} -> ${JSON.stringify(reply)}`);
      if (outcome === undefined) return [this.#describe(reply, outcomes.map(([expected]) => expected))];
      // A read isn't replicated, so another replica may still have the item that it has missed.
      if (name !== "get") this.#item = outcome[1];
      return [];
    };
    return { request, check };
  }
  /** Checks the reply to a `get` that was sent at `since`. */
  checkRead(reply: string, since: number): string[] {
    const expected = this.#states(since).map((item) => this.#read(item));
    return expected.includes(reply.slice(0, -2)) ? [] : [this.#describe(reply, expected)];
  }

  /** The possible states between `since` and now. */
  #states(since: number): (Item | undefined)[] {
    const item = this.#item;
    if (item === undefined || since > item.ends[1]) return [undefined];
    return item.isEvictable || Date.now() >= item.ends[0] ? [item, undefined] : [item];
  }
  #read(item: Item | undefined): string {
    return item === undefined ? "END" : `VALUE ${this.key} ${item.flags} ${item.value.length}\r\n${item.value}\r\nEND`;
  }
  /** Returns the reply, and the next state. */
  #run(name: typeof COMMANDS[number], item: Item | undefined, given: Item): [string, Item | undefined] {
    if (name === "set" || (name === "add" && item === undefined)) return ["STORED", given];
    if (item === undefined) return [MISSES[name] ?? "NOT_STORED", undefined];
    switch (name) {
      case "get":
        return [this.#read(item), item];
      case "add":
        return ["NOT_STORED", item];
      case "replace":
        return ["STORED", given];
      case "delete":
        return ["DELETED", undefined];
      case "touch":
        return ["TOUCHED", { ...item, ends: given.ends }];
      case "incr": {
        const value = String(BigInt(item.value) + BigInt(given.value));
        return [value, { ...item, value }];
      }
      default:
        return ["STORED", { ...item, value: name === "append" ? item.value + given.value : given.value + item.value }];
    }
  }
  #describe(reply: string, expected: readonly string[]): string {
    return [`got ${JSON.stringify(reply)}, expected ${JSON.stringify(expected)} at ${Date.now()}, after`]
      .concat(this.#history.slice(-5)).join("\n  ");
  }
}
