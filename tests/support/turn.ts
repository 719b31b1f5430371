/** Spreads variants, such as versions of Redis, over the tests. With `TURN=2`, each test gets the next variant. */
import { crc32 } from "node:zlib";

const text = Deno.env.get("TURN") ?? "1";
if (!/^\d{1,15}$/.test(text)) throw new TypeError(`TURN: expected an integer from 0, got "${text}"`);

/** Every second variant, or all with `LAYOUTS=all`. The next turn has the others. */
export function halfInTurn<T>(name: string, variants: readonly T[]): readonly T[] {
  return Deno.env.get("LAYOUTS") === "all" ? variants : variants.filter((_, i) => i % 2 === inTurn(name, [0, 1]));
}

/** The variant for the test with this name. It doesn't depend on which other tests exist or run. */
export function inTurn<T>(name: string, variants: readonly T[]): T | undefined {
  return variants[(crc32(name) + Number(text)) % variants.length];
}
