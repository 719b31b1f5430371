/** Keys whose result depends on the order of their writes, or on time: queues, streams and rate limiters. */
import type { SeededRandom } from "../../../core/system/random.ts";
import { show } from "../../support/sim_cluster.ts";
import type { Key, Report } from "./key.ts";
import type { Datacenters, Words } from "./world.ts";

/** Jobs are pushed and popped everywhere. Many of them are equal. */
export class Queue implements Key {
  readonly #pushed: string[] = [];
  readonly #popped: string[] = [];

  constructor(readonly name: string, readonly world: Datacenters) {}

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    if (random.below(5) < 2) {
      this.#popped.push(show(await this.world.call(datacenter, ["LPOP", this.name])));
      return;
    }
    this.#pushed.push(random.below(2) === 0 ? "same" : `job${this.#pushed.length}`);
    await this.world.call(datacenter, ["RPUSH", this.name, this.#pushed.at(-1)!]);
  }
  async read(datacenter: number): Promise<string> {
    return show(await this.world.call(datacenter, ["LRANGE", this.name, 0, -1]));
  }
  async check(report: Report): Promise<void> {
    const left = (await this.read(0)).slice(1, -1).split(" ");
    for (const job of new Set(this.#pushed)) {
      const count = (jobs: readonly string[]) => jobs.filter((other) => other === job).length;
      const [pushed, popped, kept] = [count(this.#pushed), count(this.#popped), count(left)];
      const text = `${this.name}: ${job} was pushed ${pushed} and popped ${popped} times, and ${kept} are left`;
      if (popped + kept < pushed) report("lost-element", text);
      else if (kept > pushed) report("extra-element", text);
    }
  }
}

/** A long list that grows at both ends, and whose first elements are removed. Its conflicts are mostly sorted. */
export class Feed implements Key {
  readonly #elements = new Set(["old0", "old1", "old2", "old3", "old4", "stays"]);
  #count = 0;

  /** One that `isLarge` also gets changes that need snapshots, which a data file makes travel in parts. */
  constructor(readonly name: string, readonly world: Datacenters, readonly isLarge: boolean) {
    for (let i = 0; isLarge && i < 300; i++) this.#elements.add(`p${i}`);
  }

  async begin(): Promise<void> {
    await this.world.call(0, ["RPUSH", this.name, ...this.#elements]);
  }
  async write(datacenter: number, random: SeededRandom): Promise<void> {
    if (this.isLarge && random.below(4) === 0) {
      return void await this.world.call(datacenter, ["LTRIM", this.name, 0, -1]);
    }
    if (random.below(6) === 0) {
      const old = `old${random.below(5)}`;
      this.#elements.delete(old);
      return void await this.world.call(datacenter, ["LREM", this.name, 1, old]);
    }
    const added = Array.from({ length: 1 + random.below(2) }, () => `new${this.#count++}`);
    for (const element of added) this.#elements.add(element);
    await this.world.call(datacenter, [random.below(3) === 0 ? "LPUSH" : "RPUSH", this.name, ...added]);
  }
  async read(datacenter: number): Promise<string> {
    return show(await this.world.call(datacenter, ["LRANGE", this.name, 0, -1]));
  }
  async check(report: Report): Promise<void> {
    const found = (await this.read(0)).slice(1, -1).split(" ");
    const lost = this.#elements.difference(new Set(found));
    if (lost.size > 0) report("lost-element", `${this.name} lacks ${[...lost]}`);
    else if (found.length > this.#elements.size) report("extra-element", `${this.name} is ${found}`);
  }
}

/** A stream with one consumer group, whose consumers are in all datacenters. */
export class Stream implements Key {
  #added = 0;
  readonly #delivered = new Set<string>();

  /** Entries are added only in the datacenter `producer`, or else in all. */
  constructor(readonly name: string, readonly world: Datacenters, readonly producer?: number) {}

  async begin(): Promise<void> {
    await this.world.call(0, ["XGROUP", "CREATE", this.name, "g", 0, "MKSTREAM"]);
  }
  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name, world } = this;
    if (random.below(3) > 0) {
      const { text } = await world.call(this.producer ?? datacenter, ["XADD", name, "*", "n", this.#added]);
      if (this.producer !== undefined || !text.includes("Another datacenter is adding")) this.#added++;
      return;
    }
    const read = ["XREADGROUP", "GROUP", "g", `c${datacenter}`, "COUNT", 5, "STREAMS", name, ">"];
    const entries = show(await world.call(datacenter, read));
    for (const number of numbersIn(entries)) this.#delivered.add(number);
    const done = (entries.match(/\d+-\d+/g) ?? []).filter(() => random.below(3) > 0);
    if (done.length > 0) await world.call(datacenter, ["XACK", name, "g", ...done]);
  }
  async read(datacenter: number): Promise<string> {
    const call = (...words: Words) => this.world.call(datacenter, words).then(show);
    const reads = [["XINFO", "GROUPS", this.name], ["XPENDING", this.name, "g"], ["XRANGE", this.name, "-", "+"]];
    return (await Array.fromAsync(reads, (words) => call(...words))).join(", ");
  }
  async #lastDelivered(datacenter: number): Promise<string> {
    return show(await this.world.call(datacenter, ["XINFO", "GROUPS", this.name])).match(/delivered-id (\S+)/)![1]!;
  }
  async check(report: Report): Promise<void> {
    const upTo = async (id: string) => numbersIn(show(await this.world.call(0, ["XRANGE", this.name, "-", id])));
    const all = await upTo("+");
    if (all.length !== this.#added || new Set(all).size !== this.#added) {
      report("lost-entry", `${this.name} has ${all.length} entries, ${new Set(all).size} different, of ${this.#added}`);
    }
    const missed = (await upTo(await this.#lastDelivered(0))).filter((number) => !this.#delivered.has(number));
    if (missed.length > 0) report("not-delivered", `${this.name}: no consumer got ${missed.join(" ")}`);
  }
}
function numbersIn(entries: string): string[] {
  return entries.matchAll(/\[n (\d+)\]/g).map(([, number]) => number!).toArray();
}

/** The client that creates the counter gives it a short TTL. With `isReset`, clients also delete it or end it early. */
export class RateLimiter implements Key {
  constructor(
    readonly name: string,
    readonly world: Datacenters,
    readonly windowMs: number,
    readonly isReset = false,
  ) {}

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    if (this.isReset && random.below(5) === 0) {
      await this.world.call(datacenter, random.below(2) === 0 ? ["DEL", this.name] : ["PEXPIRE", this.name, 20]);
      return;
    }
    const { text } = await this.world.call(datacenter, ["INCR", this.name]);
    if (text === "1") await this.world.call(datacenter, ["PEXPIRE", this.name, this.windowMs]);
  }
  /** Each datacenter expires the counter by its own clock. */
  async read(datacenter: number): Promise<string> {
    return (await this.world.call(datacenter, ["PTTL", this.name])).text === "-1" ? "persists" : "expires";
  }
  async check(report: Report): Promise<void> {
    if (await this.read(0) === "persists") report("lost-expiry", `${this.name} has no TTL`);
  }
}

/** A key whose writes don't commute, and that is only required to be equal everywhere. */
export class OrderedKey implements Key {
  #count = 0;

  /** In `writes`, `%` stands for the key and `#` for a new number. */
  constructor(readonly name: string, readonly world: Datacenters, readonly writes: readonly string[]) {}

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const write = this.writes[random.below(this.writes.length)]!;
    const words = write.replaceAll("%", this.name).replaceAll("#", `${++this.#count}`).split(" ");
    await this.world.call(datacenter, words);
  }
  async read(datacenter: number): Promise<string> {
    const call = (...words: Words) => this.world.call(datacenter, words).then(show);
    const names = this.writes.some((write) => write.includes("%2")) ? [this.name, `${this.name}2`] : [this.name];
    const values = await Array.fromAsync(names, async (name) => {
      // Each datacenter expires a key by its own clock.
      if (Number(await call("PTTL", name)) !== -1) return "none";
      const type = await call("TYPE", name);
      if (type === "list") return await call("LRANGE", name, 0, -1);
      if (type === "set") return await call("SORT_RO", name, "ALPHA");
      return `${type} ${await call(type === "hash" ? "HVALS" : "GET", name)}`;
    });
    return values.join(", ");
  }
}

/** Like `OrderedKey`, for an item that gets appends and increments as well as `cas`. */
export class OrderedItem implements Key {
  constructor(readonly name: string, readonly world: Datacenters) {}

  async write(datacenter: number, random: SeededRandom): Promise<void> {
    const { name, world } = this;
    const [head] = await world.callMemcached(datacenter, `mg ${name} c`);
    const store = (command: string, end = "") => `${command} ${name} 0 0 1${end}\r\n${random.below(10)}`;
    const cas = store("cas", ` ${head!.split(" c")[1] ?? 1}`);
    const writes = [store("add"), store("append"), cas, cas, `incr ${name} 1`, `decr ${name} 1`, `delete ${name}`];
    await world.callMemcached(datacenter, writes[random.below(writes.length)]!);
  }
  async read(datacenter: number): Promise<string> {
    return (await this.world.callMemcached(datacenter, `mg ${this.name} v`))[1]?.trim() ?? "none";
  }
}
