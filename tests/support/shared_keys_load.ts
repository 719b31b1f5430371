/** A client in each of two datacenters writes to the same keys, of every type, and remembers what was acknowledged. */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../core/system/clock.ts";
import type { Machine } from "./cluster/machine.ts";
import type { Args, RespClient } from "./resp_client.ts";
import type { RespValue } from "./resp_value.ts";
import { until } from "./until.ts";

/** What each side adds to a counter. Their sums have separate digits, so a loss can't hide a duplicate. */
const AMOUNTS = [1, 1_000_000];
const PAUSE_MS = 10;
/** Each rate limiter is used for this long. */
const WINDOW_MS = 2_000;
const LIMIT = `local count = redis.call('INCRBY', KEYS[1], ARGV[1])
if count == tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end`;

/** By key: the write that adds an amount, and the read of the sum. */
const counters: Readonly<Record<string, (amount: number) => [write: Args, read: Args]>> = {
  counter: (amount) => [["INCRBY", "counter", amount], ["GET", "counter"]],
  totals: (amount) => [["HINCRBY", "totals", "field", amount], ["HGET", "totals", "field"]],
  board: (amount) => [["ZINCRBY", "board", amount, "player"], ["ZSCORE", "board", "player"]],
};
/** By key: the write that adds an element, and a read whose reply has each element once. */
const collections: Readonly<Record<string, (element: string) => [write: Args, read: Args]>> = {
  hash: (element) => [["HSET", "hash", element, 1, "last", `of ${element}`], ["HGETALL", "hash"]],
  set: (element) => [["SADD", "set", element], ["SORT_RO", "set", "ALPHA"]],
  ranking: (element) => [["ZADD", "ranking", element.length, element], ["ZRANGE", "ranking", 0, -1, "WITHSCORES"]],
  list: (element) => [["RPUSH", "list", element], ["LRANGE", "list", 0, -1]],
  stream: (element) => [["XADD", "stream", "*", "field", element], ["XRANGE", "stream", "-", "+"]],
};
/** Their results depend on the order, so they only have to end equal. */
const otherWrites = (side: number, n: number): Args[] => [
  ["XREADGROUP", "GROUP", "group", `consumer${side}`, "COUNT", 1, "STREAMS", "stream", ">"],
  ["SADD", "idle", n % 5],
  ["SMOVE", "idle", "busy", (n + 2) % 5],
  ["SREM", "busy", (n + 1) % 5],
  ["ZADD", "recent", n, `${side}.${n}`],
  ["ZREMRANGEBYSCORE", "recent", "-inf", n - 20],
];
const OTHER_READS: readonly Args[] = [
  ["XPENDING", "stream", "group"],
  ["SORT_RO", "idle"],
  ["SORT_RO", "busy"],
  ["ZRANGE", "recent", 0, -1, "WITHSCORES"],
];

const flatten = (reply: RespValue): string[] => reply.items?.flatMap(flatten) ?? [reply.text];
const elementOf = (side: number, n: number) => `element ${side}.${n}`;

/** The numbers of the rounds in which one side has sent a write to one key, and in which it was acknowledged. */
interface Writes {
  readonly sent: number[];
  readonly acknowledged: number[];
}

export class SharedKeysLoad implements AsyncDisposable {
  readonly #writes = new Map<string, readonly [Writes, Writes]>();
  /** For each side, the number of rounds in which all writes were acknowledged. */
  readonly #rounds = [0, 0];
  readonly #done: Promise<unknown>;
  #lastError = "none";
  #isOn = true;

  /** The stream must have the consumer group `group`. A client moves to the next node if its connection ends. */
  constructor(sides: readonly [readonly Machine[], readonly Machine[]]) {
    this.#done = Promise.all(sides.map((nodes, side) => this.#run(nodes, side)));
  }

  async #run(nodes: readonly Machine[], side: number): Promise<void> {
    for (let n = 0, turn = 0; this.#isOn; turn++) {
      try {
        using client = await nodes[turn % nodes.length]!.connect();
        await client.call("PING");
        for (; this.#isOn; await sleep(PAUSE_MS)) await this.#writeRound(client, side, n++);
      } catch (error) {
        this.#lastError = String(error);
        await sleep(PAUSE_MS);
      }
    }
  }
  async #writeRound(client: RespClient, side: number, n: number): Promise<void> {
    const amount = AMOUNTS[side]!;
    const limiter = `limiter ${Math.floor(Date.now() / WINDOW_MS)}`;
    const writes: (readonly [key: string, write: Args])[] = [
      ...Object.entries(counters).map(([key, of]) => [key, of(amount)[0]] as const),
      // A stream takes entries from one datacenter at a time.
      ...Object.entries(collections).filter(([key]) => key !== "stream" || side === 0).map(([key, of]) =>
        [key, of(elementOf(side, n))[0]] as const
      ),
      [limiter, ["EVAL", LIMIT, 1, limiter, amount, 3_600_000]],
    ];
    const records = writes.map(([key]) => this.#writesTo(key)[side]!);
    for (const { sent } of records) sent.push(n);
    const replies = await client.pipeline([...writes.map(([, write]) => write), ...otherWrites(side, n)]);
    for (const [i, { acknowledged }] of records.entries()) if (replies[i]!.type !== "-") acknowledged.push(n);
    const error = replies.find(({ type }) => type === "-");
    if (error === undefined) this.#rounds[side]!++;
    else this.#lastError = error.text;
  }
  #writesTo(key: string): readonly Writes[] {
    if (!this.#writes.has(key)) this.#writes.set(key, [{ sent: [], acknowledged: [] }, { sent: [], acknowledged: [] }]);
    return this.#writes.get(key)!;
  }

  /** Waits until both sides have written to all keys `rounds` more times. */
  async progress(rounds = 50): Promise<void> {
    const before = [...this.#rounds];
    await until("both sides write", () => this.#rounds.every((count, side) => count >= before[side]! + rounds))
      .catch((cause) => Promise.reject(new Error(`last error: ${this.#lastError}`, { cause })));
  }
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOn = false;
    await this.#done;
  }

  /** The values and expiry times of all keys in the node's own replica, by key. */
  async contentsAt(node: Machine): Promise<Record<string, string[]>> {
    using client = await node.connect();
    await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_one");
    const contents: Record<string, string[]> = {};
    for (const key of this.#writes.keys()) {
      const read = (counters[key]?.(0) ?? collections[key]?.(""))?.[1] ?? ["GET", key];
      const [expiry, value] = (await client.pipeline([["PEXPIRETIME", key], read])).map(flatten);
      // The fields of a hash have no order.
      contents[key] = [...expiry!, ...key === "hash" ? value!.sort() : value!];
    }
    for (const read of OTHER_READS) contents[read.join(" ")] = flatten(await client.call(...read));
    return contents;
  }

  /** Asserts that the contents have each acknowledged write once, and any other write at most once. */
  check(contents: Readonly<Record<string, readonly string[]>>): void {
    for (const [key, sides] of this.#writes) {
      const [expiry, ...values] = contents[key]!;
      if (key in collections) {
        const elements = values.filter((value) => value.startsWith("element "));
        const present = new Set(elements);
        const expected = sides.flatMap(({ acknowledged }, side) => acknowledged.map((n) => elementOf(side, n)));
        assertEquals(expected.filter((element) => !present.has(element)), [], `missing in ${key}`);
        assertEquals(elements.length, present.size, `${key} has an element twice`);
        continue;
      }
      const sum = Number(values[0]) || 0;
      for (const [side, { sent, acknowledged }] of sides.entries()) {
        const count = Math.floor(sum / AMOUNTS[side]!) % AMOUNTS[1]!;
        const expected = `${acknowledged.length} to ${sent.length}`;
        assert(count >= acknowledged.length && count <= sent.length, `${key}: expected ${expected}, got ${count}`);
      }
      if (!(key in counters)) assert(expiry !== "-1", `${key} has lost its expiry time`);
    }
  }
}
