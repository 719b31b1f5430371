/** Checks that a cluster with failing nodes loses no acknowledged write and never returns an older value. */
import { assert } from "@std/assert";
import type { Random } from "../../core/system/random.ts";
import type { Expected } from "./cluster_commands.ts";
import type { SimCluster } from "./sim_cluster.ts";

/** An error of the node, not of its engine. */
export const NODE_ERROR = /^-(ERR|LOADING) (Dynomite|Peer|Storage): \S.*/;

/** Creates commands on a client's registers and counters, and records which writes were acknowledged. */
export class Ledger {
  readonly #name: string;
  /** The last value sent to each register, and the last one acknowledged. */
  readonly sent = new Map<string, number>();
  readonly acknowledged = new Map<string, number>();
  /** Values whose writes have an unknown outcome. Such a write may be done after later ones. */
  readonly #uncertain = new Set<string>();
  readonly increments = new Map<string, number>();
  #value = 0;

  /** `errors`: accepted errors, if replicas may miss writes. Without it, every reply must be exact. */
  constructor(name: string, readonly errors?: RegExp) {
    this.#name = name;
  }

  next(random: Random): Expected {
    const register = `r${random.below(5)}:${this.#name}`;
    const counter = `n${random.below(3)}:${this.#name}`;
    switch (random.below(6)) {
      case 0:
      case 1: {
        const value = ++this.#value;
        this.sent.set(register, value);
        return this.#expect(["SET", register, `${register}=${value}`], "OK", (reply) => {
          if (reply !== "OK") return false;
          this.acknowledged.set(register, value);
          return true;
        });
      }
      case 2: {
        const count = (this.increments.get(counter) ?? 0) + 1;
        this.increments.set(counter, count);
        return this.#expect(["INCR", counter], String(count), (reply) => Number(reply) === count);
      }
      case 3: {
        const names = [`r0:${this.#name}`, `r1:${this.#name}`, `r2:${this.#name}`];
        const oldest = names.map((name) => this.acknowledged.get(name) ?? 0);
        return this.#expect(["MGET", ...names], `${oldest} or newer`, (reply) => {
          const values = reply.slice(1, -1).split(" ");
          return values.length === 3 && values.every((value, i) => this.isCurrent(names[i]!, value, oldest[i]!));
        });
      }
      case 4: {
        const tag = `${this.#name}:${++this.#value}`;
        return this.#expect(["ECHO", tag], tag, (reply) => reply === tag);
      }
      default: {
        const oldest = this.acknowledged.get(register) ?? 0;
        return this.#expect(
          ["GET", register],
          `${register}=${oldest} or newer`,
          (reply) => this.isCurrent(register, reply, oldest),
        );
      }
    }
  }

  /** True if `reply` is a value of this register that is not older than `oldest`, or whose write had no outcome. */
  isCurrent(register: string, reply: string, oldest: number): boolean {
    if (reply === "nil") return oldest === 0;
    const [name, value] = reply.split("=");
    if (name === register && this.#uncertain.has(reply)) return true;
    return name === register && Number(value) >= oldest && Number(value) <= (this.sent.get(register) ?? 0);
  }

  #expect(args: string[], description: string, matches: (reply: string) => boolean): Expected {
    return {
      args,
      description,
      matches: (reply) => {
        if (this.errors === undefined) return matches(reply);
        if (this.errors.test(reply)) {
          // A request that got LOADING didn't run.
          if (args[0] === "SET" && reply.startsWith("-ERR")) this.#uncertain.add(args[2]!);
          return true;
        }
        // Records the acknowledgement. The result is ignored: if replicas miss writes, we can only check that the reply
        // belongs to this request.
        matches(reply);
        const [command, key] = args as [string, string];
        if (command === "SET") return reply === "OK";
        if (command === "INCR") return /^\d+$/.test(reply);
        if (command === "ECHO") return reply === description;
        return reply.split(/[[\] ]/).every((value) =>
          value === "" || value === "nil" || value.split("=")[0]!.endsWith(key.slice(2))
        );
      },
    };
  }
}

/**
 * Checks that the writes of a client reach each replica in order: the value in an engine never gets older. Only for
 * nodes that don't fail: after a failure, writes that are still in flight on the old link may arrive after newer ones
 * on the next link.
 */
export class WriteOrderCheck {
  readonly #cluster: SimCluster;
  readonly #newest = new Map<string, number>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  async check(node: number, registers: readonly string[]): Promise<void> {
    if (registers.length === 0) return;
    const values = (await this.#cluster.engine(node, "MGET", ...registers)).slice(1, -1).split(" ");
    for (const [i, register] of registers.entries()) {
      const value = Number(values[i]!.split("=")[1] ?? 0);
      const name = `${register} at node ${node}`;
      const newest = this.#newest.get(name) ?? 0;
      assert(value >= newest, `${name}: ${value} arrived after ${newest}`);
      this.#newest.set(name, value);
    }
  }
}
