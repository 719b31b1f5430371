/**
 * Finds the followers that have more work than CPU time. A follower reads the values of its own clients twice, and the
 * primary once. If a join relieves the other follower, the majority no longer waits for this one. It then falls ever
 * further behind, and `status` is right to say so.
 */
import type { Machine } from "../operator/machine.ts";
import { LEFT_BEHIND } from "./faults.ts";
import { lagMsOf } from "./observer.ts";

const CPU_SHARE_MIN = 0.9;
const LAG_MS_MIN = 1_000;
/** A follower counts as left behind until it has kept up for two seconds, and both polls may be a second apart. */
const LASTING_MS = 4_000;

export class Overload {
  readonly #samples = new Map<Machine, { readonly at: number; readonly cpuMs: number }>();
  readonly #seenAt = new Map<Machine, number>();

  async sample(machines: readonly Machine[], now: number): Promise<void> {
    for (const machine of machines) {
      const [last, cpuMs] = [this.#samples.get(machine), machine.process!.cpuMs()];
      this.#samples.set(machine, { at: now, cpuMs });
      if (last === undefined || cpuMs - last.cpuMs < CPU_SHARE_MIN * (now - last.at)) continue;
      if (await lagMsOf(machine, machines) >= LAG_MS_MIN) this.#seenAt.set(machine, now);
    }
  }
  /** True if a line of `status` says that a node can't keep up, and that node was just seen busy and far behind. */
  explains(text: string, now: number): boolean {
    return text.includes(LEFT_BEHIND) &&
      this.#seenAt.entries().some(([{ address }, at]) => text.startsWith(`${address} `) && now - at < LASTING_MS);
  }
}
