/** The pipelines of the command oracle on shared keys, mixed with what it leaves out: short lives, and databases. */
import { Commands } from "../../../protocols/redis/oracle/commands.ts";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { expiringFields } from "../../../protocols/redis/oracle/generators/later.ts";
import { Requests } from "../../../protocols/redis/oracle/requests.ts";
import { argBytes, type Args, joined } from "../../../protocols/redis/oracle/resp_client.ts";
import { fromLatin1 } from "../../../protocols/redis/oracle/resp_value.ts";
import { DATABASES } from "./state.ts";

/** Each family has its own keys. There are so many that a key often rests until long after it has expired. */
const FAMILIES = 16;
export const SHORT_LIFE_MS_MAX = 1500;

export class Writes {
  readonly #choose: Choose;
  readonly #commands: Commands;
  readonly #hasFieldExpiry: boolean;

  /** `has` returns whether the datastore supports a command. */
  constructor(choose: Choose, has: (name: string) => boolean) {
    this.#choose = choose;
    this.#commands = new Commands(has);
    this.#hasFieldExpiry = has("hpexpire");
  }

  pipeline(): Args[] {
    const [choose, commands] = [this.#choose, this.#commands];
    const family = choose.below(FAMILIES);
    const isTagged = family % 2 === 0;
    const prefix = isTagged ? `{f${family}}` : `f${family}:`;
    const key = (name: Args[number]) => joined([argBytes(prefix), argBytes(name)]);
    const mix = { commands, hasScripts: true, isAtomic: true, bytesMax: 20_000 };
    const requests = new Requests(`f${family}`, choose, mix, isTagged);
    const units = [...requests.pipeline(), ...requests.pipeline()].map((unit) => [...unit]);
    const used = [...requests.keys].map(fromLatin1);
    const extras = [
      [["PEXPIRE", choose.of(used), this.#life()]],
      [["PEXPIRE", choose.of(used), this.#life()]],
      [["SET", key(choose.key("string")), choose.below(99), "PX", this.#life()]],
      [["MOVE", choose.of(used), choose.below(DATABASES)]],
      [["COPY", choose.of(used), key(choose.anyKey()), "DB", choose.below(DATABASES)]],
      [["RENAMENX", choose.of(used), key(choose.anyKey())]],
      [["XADD", key("x1"), "*", "f", choose.below(99)]],
      // The log doesn't carry the values of large keys that are about to expire.
      [["RPUSH", key("l"), ...choose.some(70, 70, () => choose.below(9))], ["LTRIM", key("l"), 0, 99]],
      ...this.#hasFieldExpiry ? choose.some(3, 3, () => this.#ofFields(key)) : [],
    ];
    for (const unit of extras) if (choose.onceIn(2)) units.splice(choose.below(units.length + 1), 0, unit);
    return [["SELECT", choose.below(DATABASES)], ...units.flat()];
  }

  #ofFields(key: (name: Args[number]) => Uint8Array): Args[] {
    const choose = this.#choose;
    if (choose.onceIn(3)) {
      // This hash ends with its only field, long before its own time.
      const hash = key(choose.key("hash"));
      const field = ["HPEXPIRE", hash, this.#life(), "FIELDS", 1, "only"];
      return [["DEL", hash], ["HSET", hash, "only", 1], ["EXPIRE", hash, choose.secondsFromNow()], field];
    }
    const generator = expiringFields(() => ["PX", choose.onceIn(4) ? choose.millisecondsFromNow() : this.#life()]);
    const { args, keyIndexes } = this.#commands.draw(generator, choose);
    return [args.map((arg, i) => keyIndexes.includes(i) ? key(arg) : arg)];
  }
  /** The shortest lives end before the command reaches a server. */
  #life(): number {
    return 1 + this.#choose.below(this.#choose.of([2, 20, 300, SHORT_LIFE_MS_MAX]));
  }
}
