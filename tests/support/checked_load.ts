/** Appends numbers to lists through changing nodes. In the end each acknowledged one must be there once, and in order. */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../core/system/clock.ts";
import type { Machine } from "./cluster/machine.ts";
import { until } from "./until.ts";

const KEYS = 64;

export class CheckedLoad implements AsyncDisposable {
  /** Error replies. A connection that ends isn't one. */
  readonly errors: string[] = [];
  readonly #acknowledged = new Set<number>();
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(public machines: readonly Machine[], readonly password?: string) {
    this.#ended = this.#run();
  }

  async #run(): Promise<void> {
    for (let number = 0, turn = 0; !this.#isStopped; await sleep(50)) {
      try {
        using client = await this.machines[turn++ % this.machines.length]!.connect(this.password);
        for (let i = 0; i < 8; i++) {
          const { type, text } = await client.call("RPUSH", `list ${++number % KEYS}`, number);
          if (type === ":") this.#acknowledged.add(number);
          else this.errors.push(text);
        }
      } catch {
        // The node isn't running.
      }
    }
  }

  /** Waits for further writes to all keys, and then looks for all acknowledged ones. */
  async check(machine: Machine): Promise<void> {
    const before = this.#acknowledged.size;
    await until("writes succeed", () => this.#acknowledged.size > before + KEYS);
    const expected = new Set(this.#acknowledged);
    using client = await machine.connect(this.password);
    for (let key = 0; key < KEYS; key++) {
      const { items, text } = await client.call("LRANGE", `list ${key}`, 0, -1);
      assert(items !== undefined, text);
      const found = items.map(({ text }) => Number(text)).filter((number) => expected.has(number));
      assertEquals(found, [...expected].filter((number) => number % KEYS === key));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }
}
