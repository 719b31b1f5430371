/**
 * Random Memcached requests, and the comparison of the replies of a node and of memcached.
 *
 * CAS values differ between the servers. A request therefore contains a placeholder for the last CAS value of a key,
 * and in replies CAS values are replaced by numbers in the order of their first appearance.
 */
import type { Random } from "../../core/system/random.ts";
import type { MemcachedClient } from "./memcached_client.ts";

/** One or more requests. `{cas:KEY}` is replaced by the CAS value that the server last returned for KEY. */
export type Step = string;

export interface Difference {
  readonly step: number;
  readonly requests: string;
  readonly actual: readonly string[];
  readonly expected: readonly string[];
}

const keys = ["a", "b", "c", "key:1", "key:2", "n1", "n2", "x".repeat(250)];
const values = [
  "",
  "x",
  "hello",
  "0",
  "1",
  "99",
  "18446744073709551615",
  "12 ",
  "a\r\nb",
  "END\r\n",
  "\0\xff",
  "v".repeat(3000),
];
/** Seconds since 1970: memcached reads any time above 30 days like that. */
const FUTURE_TIME = 2147483600;
/** Far enough apart that a remaining time identifies the time that was set. */
const times = ["0", "0", "0", "1000", "100000", "-1", "-100", `${FUTURE_TIME}`];
/** A CAS value that no server generates. A small number might match one. */
const UNKNOWN_CAS = "999999999999999999";
const deltas = ["0", "1", "5", "100", "18446744073709551615", "9223372036854775808"];

/** Invalid requests. Some use a key that is never set, because memcached looks it up before it finds the mistake. */
export const invalidRequests: readonly string[] = [
  "get\r\n",
  "GET a\r\n",
  "gets\r\n",
  "gat\r\n",
  "gat 10\r\n",
  "gat x a\r\n",
  "nonsense\r\n",
  "\r\n",
  "\n",
  " \r\n",
  "a\r\n",
  `get ${"k".repeat(251)}\r\n`,
  `get none ${"k".repeat(251)}\r\n`,
  "set a 0 0\r\n",
  "set a 0 0 x\r\n",
  "set a 0 0 -1\r\n",
  "set a x 0 1\r\n",
  "set a 0 x 1\r\n",
  "set a 0 0 1 2 3\r\n",
  "set a 0 0 1\r\nxyz\r\n",
  "set a 0 0 5\r\nab\r\ncd\r\n",
  `set ${"k".repeat(251)} 0 0 1\r\n`,
  "set a 0 0 noreply\r\n",
  "set a 0 0 1 noreply\r\nxyz\r\n",
  "cas a 0 0 1\r\n",
  "cas a 0 0 1 x\r\n",
  "delete\r\n",
  "delete a 5\r\n",
  "delete a 0\r\n",
  "delete a 5 noreply\r\n",
  "delete a 0 noreply x\r\n",
  "delete noreply\r\n",
  "incr a\r\n",
  "incr a x\r\n",
  "incr a -1\r\n",
  "incr a noreply\r\n",
  "decr a 1 2\r\n",
  "touch a\r\n",
  "touch a x\r\n",
  "touch a 0 1\r\n",
  "touch a noreply\r\n",
  "flush_all x\r\n",
  "flush_all 1 2 3\r\n",
  "verbosity\r\n",
  "verbosity x\r\n",
  "verbosity 1 2 3\r\n",
  "shutdown\r\n",
  "stats reset\r\n",
  "verbosity noreply\r\n",
  "mg\r\n",
  "mg a v v\r\n",
  "mg a !\r\n",
  "mg a Tx\r\n",
  "mg a T\r\n",
  "mg a Nx\r\n",
  `mg ${"k".repeat(251)} v\r\n`,
  "mg a b\r\n",
  "mg YQ= b\r\n",
  `mg a ${"w ".repeat(18)}\r\n`,
  `mg none O${"o".repeat(32)}\r\n`,
  "mx a\r\n",
  "m\r\n",
  "ms\r\n",
  "ms a\r\n",
  "ms a x\r\n",
  "ms a -1\r\n",
  "ms a 1 !\r\nx\r\n",
  "ms a 1 Fx\r\nx\r\n",
  "ms a 1 Cx\r\nx\r\n",
  "ms a 1 MZ\r\nx\r\n",
  "ms a 1 MAB\r\nx\r\n",
  "ms a 1\r\nxyz\r\n",
  "ms a 1 q\r\nxyz\r\n",
  "ms a 1 q !\r\nx\r\n",
  `ms a 1 O${"o".repeat(32)}\r\nx\r\n`,
  "md\r\n",
  "md a !\r\n",
  "md a Cx\r\n",
  "ma\r\n",
  "ma a MX\r\n",
  "ma a Dx\r\n",
  "ma a Jx\r\n",
  "ma a MXX\r\n",
  "me\r\n",
  "me YQ= b\r\n",
  `me ${"k".repeat(251)}\r\n`,
]; // deno-fmt-ignore

export class RequestGenerator {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /**
   * Makes `count` steps. Some contain several requests, but no arithmetic and no invalid ones: their effect in
   * memcached depends on whether the earlier replies were already sent. (Arithmetic then pads the number or not, an
   * invalid `get` drops replies.)
   */
  make(count: number): Step[] {
    return Array.from({ length: count }, () => {
      if (this.#below(4) > 0) return this.#request();
      const requests = Array.from({ length: 2 + this.#below(5) }, () => this.#request());
      return requests.filter((request) => !/^(incr|decr|ma) /.test(request) && !invalidRequests.includes(request)).join("");
    });
  }

  #below(limit: number): number {
    return this.#random.below(limit);
  }
  #of<T>(list: readonly T[]): T {
    return list[this.#below(list.length)]!;
  }
  /** Returns `text` with a probability of 1 in `n`. */
  #maybe(text: string, n = 3): string {
    return this.#below(n) === 0 ? text : "";
  }

  #request(): string {
    if (this.#below(25) === 0) return this.#of(invalidRequests);
    if (this.#below(150) === 0) return `flush_all${this.#maybe(" noreply")}\r\n`;
    return this.#below(2) === 0 ? this.#classic() : this.#meta();
  }

  #classic(): string {
    const key = this.#of(keys);
    const noreply = this.#maybe(" noreply", 6);
    const severalKeys = Array.from({ length: 1 + this.#below(5) }, () => this.#of(keys)).join(" ");
    switch (this.#below(10)) {
      case 0:
        return `${this.#of(["get", "gets"])} ${severalKeys}\r\n`;
      case 1:
        return `${this.#of(["gat", "gats"])} ${this.#of(times)} ${severalKeys}\r\n`;
      case 2:
        return `delete ${key}${noreply}\r\n`;
      case 3:
        return `touch ${key} ${this.#of(times)}${noreply}\r\n`;
      case 4:
      case 5:
        return `${this.#of(["incr", "decr"])} ${this.#of(["n1", "n2", key])} ${this.#of(deltas)}${noreply}\r\n`;
      case 6:
        return this.#storage("cas", key, ` ${this.#of([`{cas:${key}}`, `{cas:${key}}`, UNKNOWN_CAS])}${noreply}`);
      default:
        return this.#storage(this.#of(["set", "set", "add", "replace", "append", "prepend"]), key, noreply);
    }
  }

  #storage(name: string, key: string, rest: string): string {
    const value = this.#of(values);
    const flags = this.#of(["0", "1", "4294967295"]);
    return `${name} ${key} ${flags} ${this.#of(times)} ${value.length}${rest}\r\n${value}\r\n`;
  }

  #meta(): string {
    const plain = this.#of(keys);
    const isBinary = this.#below(4) === 0;
    const key = isBinary ? btoa(this.#of([plain, "with space", "\x01\xff"])).slice(0, 250) : plain;
    const flags: string[] = isBinary && key.length % 4 === 0 ? ["b"] : [];
    const add = (flag: string, n = 3) => {
      if (this.#below(n) === 0) flags.push(flag);
    };
    add("k");
    add("q", 5);
    add(`O${this.#below(100)}`);
    const line = (start: string) => [start, ...this.#shuffled(flags)].join(" ") + "\r\n";
    switch (this.#below(6)) {
      case 0: {
        add("c");
        add(`F${this.#of(["0", "7", "4294967295"])}`);
        add(`T${this.#of(times)}`);
        add(`C${this.#of([`{cas:${plain}}`, UNKNOWN_CAS])}`, 4);
        add(`M${this.#of([..."EAPRS"])}`);
        add("I", 6);
        const value = this.#of(values);
        return `${line(`ms ${key} ${value.length}`)}${value}\r\n`;
      }
      case 1:
        add(`C${this.#of([`{cas:${plain}}`, UNKNOWN_CAS])}`, 4);
        add("I");
        add(`T${this.#of(times)}`);
        return line(`md ${key}`);
      case 2:
        for (const flag of ["c", "t", "v"]) add(flag);
        // memcached 1.6.18 ignores q if N creates the item. Later versions don't, nor does the node.
        if (!flags.includes("q")) add(`N${this.#of(times)}`, 4);
        add(`J${this.#of(deltas)}`);
        // No T: if the number gets longer, memcached 1.6.18 sets the expiry of the old item.
        add(`D${this.#of(deltas)}`);
        add(`M${this.#of([..."ID+-"])}`);
        return line(`ma ${isBinary ? key : this.#of(["n1", "n2", plain])}`);
      case 3:
        return `me ${key}${flags.includes("b") ? " b" : ""}\r\n`;
      default:
        for (const flag of ["c", "f", "h", "l", "s", "t", "u", "v", "v"]) if (!flags.includes(flag)) add(flag);
        add(`N${this.#of(times)}`, 6);
        add(`R${this.#of(["30", "2000"])}`, 6);
        add(`T${this.#of(times)}`, 6);
        return line(`mg ${key}`);
    }
  }

  #shuffled(flags: readonly string[]): string[] {
    return flags.map((flag) => [this.#random.next(), flag] as const).sort(([a], [b]) => a - b).map(([, flag]) => flag);
  }
}

/** A client that replaces CAS values. */
export class CasClient {
  readonly #client: MemcachedClient;
  /** The last CAS value of each key. */
  readonly #lastCas = new Map<string, string>();
  /** The number that replaces each CAS value. */
  readonly #numbers = new Map<string, number>();

  constructor(client: MemcachedClient) {
    this.#client = client;
  }

  /** Sends a step and returns its replies in a form that can be compared. */
  async run(step: Step): Promise<string[]> {
    const request = step.replace(/\{cas:([^}]*)\}/g, (_, key) => this.#lastCas.get(key) ?? UNKNOWN_CAS);
    return (await this.#client.call(request)).map((reply) => this.#normalize(reply));
  }

  #normalize(reply: string): string {
    if (reply.startsWith("VALUE ")) return this.#values(reply);
    if (reply.startsWith("ME ")) {
      return reply.replace(/^ME .* exp=.* fetch=(\w+).*/s, "ME fetch=$1");
    }
    if (!/^(HD|VA|EN)/.test(reply)) return reply;
    const lineEnd = reply.indexOf("\r\n");
    // memcached 1.6.18 forgets that a key is binary when it copies the item, and then returns the decoded key.
    const line = reply.slice(0, lineEnd).replace(/ k(\S+) b(?= |$)/, (_, key) => ` k${atob(key)}`);
    const flags = line.split(" ").map((flag, index) => {
      if (index === 0) return flag;
      if (/^t\d+$/.test(flag)) return normalizeTimeToLive(Number(flag.slice(1)));
      if (/^l\d+$/.test(flag)) return "l";
      if (/^c\d+$/.test(flag)) return `c${this.#number(flag.slice(1))}`;
      return flag;
    });
    return flags.join(" ") + reply.slice(lineEnd);
  }

  #values(reply: string): string {
    let text = "";
    for (let offset = 0; reply.startsWith("VALUE ", offset);) {
      const lineEnd = reply.indexOf("\r\n", offset);
      const [, key, flags, length, cas] = reply.slice(offset, lineEnd).split(" ");
      const end = lineEnd + 2 + Number(length) + 2;
      if (cas !== undefined) this.#lastCas.set(key!, cas);
      const number = cas === undefined ? "" : ` #${this.#number(cas)}`;
      text += `VALUE ${key} ${flags} ${length}${number}${reply.slice(lineEnd, end)}`;
      offset = end;
      if (!reply.startsWith("VALUE ", offset)) text += reply.slice(offset);
    }
    return text;
  }

  #number(cas: string): number {
    if (cas === "0") return 0;
    if (!this.#numbers.has(cas)) this.#numbers.set(cas, this.#numbers.size + 1);
    return this.#numbers.get(cas)!;
  }
}

/** Replaces a remaining time, which differs between the servers, by the time that was set. */
function normalizeTimeToLive(seconds: number): string {
  // memcached 1.6.18 returns a negative time as an unsigned number.
  if (seconds > 3e9) return "t0";
  const future = FUTURE_TIME - Math.floor(Date.now() / 1000);
  const original = [1000, 100_000, future].find((time) => Math.abs(time - seconds) < 500) ?? seconds;
  return original === future ? "t future" : `t${original}`;
}

/** Runs the steps on both servers. Returns the first difference, or undefined. */
export async function compare(
  node: CasClient,
  memcached: CasClient,
  steps: readonly Step[],
): Promise<Difference | undefined> {
  for (const [step, requests] of steps.entries()) {
    const [actual, expected] = await Promise.all([node.run(requests), memcached.run(requests)]);
    if (JSON.stringify(actual) !== JSON.stringify(expected)) return { step, requests, actual, expected };
  }
  return undefined;
}
