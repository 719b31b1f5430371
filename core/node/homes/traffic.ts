/**
 * Samples the requests for keys with a home, so that `status` can say which keys look safe to merge
 * (admin/merge_advice.ts). Plain requests and the others have budgets of their own, so that a busy cache doesn't hide a
 * lock.
 */
import type { HomeTrafficReport } from "../../contracts/home_traffic.ts";
import { ruleNameOf } from "../../contracts/homes.ts";
import type { TwoHomes } from "../../frontend/home_finder.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";
import { KeyList, type Request, Routing } from "../../pipeline/request.ts";
import { KEY_BYTES_MAX } from "../groups/sampler.ts";
import { FORGET_MS, prefixOf } from "./contention.ts";

/** The samples of each kind between two calls of `update`, and the keys that are looked at in each. */
const SAMPLES = 20;
const KEYS_MAX = 8;

/** Counts by name, of which the least recent are forgotten. */
class RecentCounts {
  readonly #entries = new Map<string, { readonly count: number; readonly at: number }>();

  constructor(readonly sizeMax: number) {}

  get all(): [name: string, count: number][] {
    return [...this.#entries].map(([name, { count }]) => [name, Math.round(count)]);
  }
  add(name: string, count: number, at: number): void {
    count += this.#entries.get(name)?.count ?? 0;
    this.#entries.delete(name);
    this.#entries.set(name, { count, at });
    if (this.#entries.size > this.sizeMax) this.#entries.delete(this.#entries.keys().next().value!);
  }
  forgetBefore(time: number): void {
    for (const [name, { at }] of this.#entries) if (at < time) this.#entries.delete(name);
  }
}

export class HomeTraffic {
  readonly #protocol: Pick<Protocol, "exclusiveUses" | "findKeys">;
  readonly #keys = new KeyList();
  readonly #distant = new RecentCounts(16);
  readonly #exact = new RecentCounts(64);
  readonly #refused = new RecentCounts(4);
  #plainLeft = SAMPLES;
  #othersLeft = SAMPLES;
  /** The number of plain requests that a sample stands for. */
  #weight = 1;
  #now = 0;

  constructor(protocol: Pick<Protocol, "exclusiveUses" | "findKeys">) {
    this.#protocol = protocol;
  }

  /** To be called a few times per second. */
  update(now: number): void {
    this.#now = now;
    this.#weight = Math.max(1, 1 - this.#plainLeft / SAMPLES);
    this.#plainLeft = this.#othersLeft = SAMPLES;
    for (const counts of [this.#distant, this.#exact, this.#refused]) counts.forgetBefore(now - FORGET_MS);
  }
  /** Undefined if there is nothing to report. */
  get report(): HomeTrafficReport | undefined {
    const [distant, exact] = [this.#distant.all, this.#exact.all.map(([prefix]) => prefix)];
    const refused = this.#refused.all.map(([names, count]) =>
      [...names.split("\n") as [string, string], count] as const
    );
    return distant.length + exact.length + refused.length === 0 ? undefined : { distant, exact, refused };
  }

  /** The request is borrowed. */
  add(request: Request, isDistant: boolean): void {
    const isPlain = this.#protocol.exclusiveUses?.isPlain(request) === true;
    if (isPlain ? !isDistant || this.#plainLeft-- <= 0 : this.#othersLeft-- <= 0) return;
    const prefixes = this.#prefixesOf(request);
    // Merging only one of the prefixes that share a request would make that request slower.
    if (isPlain && prefixes.size === 1) this.#distant.add([...prefixes][0]!, this.#weight, this.#now);
    else for (const prefix of prefixes) this.#exact.add(prefix, 1, this.#now);
  }
  addRefused({ first, second }: TwoHomes): void {
    this.#refused.add([first, second].map(({ keys }) => ruleNameOf(keys)).sort().join("\n"), 1, this.#now);
  }
  /** The empty prefix stands for the keys of a script that names none. */
  #prefixesOf(request: Request): ReadonlySet<string> {
    const [keys, { routing }] = [this.#keys, request.command];
    keys.clear();
    if (routing === Routing.Owner) keys.add(request.keyArg);
    else if (routing !== Routing.AllNodes) this.#protocol.findKeys(request, keys);
    if (keys.count === 0 && keys.hasScript) return new Set([""]);
    const args = keys.args.subarray(0, Math.min(keys.count, KEYS_MAX));
    return new Set(Array.from(args, (arg) => prefixOf(decodeLatin1(request.arg(arg).subarray(0, KEY_BYTES_MAX)))));
  }
}
