/** Transfers between accounts, and the check of a restored moment. An account is a string of `number:amount,`. */
import type { Random } from "../../../core/system/random.ts";
import type { Outcome } from "./ledger.ts";

/** The names have no common prefix, so that they stay in different shards. */
export const ACCOUNTS: readonly string[] = [..."abcdefghijklmnop"].map((letter) => `${letter.repeat(3)}account`);
const SCRIPT = "redis.call('APPEND', KEYS[1], ARGV[1]) return redis.call('APPEND', KEYS[2], ARGV[2])";
/** A restored moment may differ from the requested one by this much. */
const TOLERANCE_MS = 1_000;

export class Transfers {
  /** Unix times in ms; Infinity if there was no acknowledgement. */
  readonly #times: { readonly sentAt: number; acknowledgedAt: number }[] = [];

  constructor(readonly wall: () => number = Date.now) {}

  get count(): number {
    return this.#times.length;
  }
  async run(random: Random, send: (command: readonly string[]) => Promise<Outcome>): Promise<Outcome> {
    const times = { sentAt: this.wall(), acknowledgedAt: Infinity };
    const [number, amount, from] = [this.#times.push(times) - 1, 1 + random.below(99), random.below(ACCOUNTS.length)];
    const keys = [ACCOUNTS[from]!, ACCOUNTS.at(from - 1 - random.below(ACCOUNTS.length - 1))!];
    const outcome = await send(["EVAL", SCRIPT, "2", ...keys, `${number}:${-amount},`, `${number}:${amount},`]);
    if (outcome === "acknowledged") times.acknowledgedAt = this.wall();
    return outcome;
  }
  /** What is wrong with the accounts as they were restored for `time`. */
  findProblem(accounts: readonly string[], time: number): string | undefined {
    const bookings = accounts.flatMap((text) => text.split(",").slice(0, -1)).map((text) =>
      text.split(":").map(Number)
    );
    const sum = bookings.reduce((sum, [, amount]) => sum + amount!, 0);
    if (sum !== 0) return `the accounts add up to ${sum}, not 0`;
    const byNumber = Map.groupBy(bookings, ([number]) => number);
    for (const [number, { sentAt, acknowledgedAt }] of this.#times.entries()) {
      const count = byNumber.get(number)?.length ?? 0;
      if (count !== 0 && count !== 2) return `transfer ${number} has ${count} bookings`;
      if (count === 0 && time - acknowledgedAt > TOLERANCE_MS) {
        return `transfer ${number} is missing, but was acknowledged ${time - acknowledgedAt} ms earlier`;
      }
      if (count > 0 && sentAt - time > TOLERANCE_MS) return `it has transfer ${number}, sent ${sentAt - time} ms later`;
    }
  }
}
