/** math.random of scripts: the same numbers for the same seed, on every machine. As in C's lrand48. */
import type { Lua } from "../lua/interpreter.ts";

const MASK = 2n ** 48n - 1n;
const RANDOM_MAX = 2 ** 31 - 1;

export class Lrand48 {
  #state = 0x1234abcd330en;

  #next(): number {
    this.#state = (this.#state * 0x5deece66dn + 0xbn) & MASK;
    return (Number(this.#state >> 17n) % RANDOM_MAX) / RANDOM_MAX;
  }
  seed(lua: Lua): number {
    const seed = Math.trunc(lua.checkNumber(1));
    this.#state = (BigInt.asUintN(32, BigInt(Number.isFinite(seed) ? seed : 0)) << 16n) | 0x330en;
    return 0;
  }
  random(lua: Lua): number {
    const value = this.#next();
    const count = lua.top;
    if (count > 2) lua.error("wrong number of arguments");
    if (count === 0) {
      lua.pushNumber(value);
      return 1;
    }
    const low = count === 1 ? 1 : Math.trunc(lua.checkNumber(1));
    const high = Math.trunc(lua.checkNumber(count));
    if (low > high) lua.argumentError(count, "interval is empty");
    lua.pushNumber(Math.floor(value * (high - low + 1)) + low);
    return 1;
  }
}
