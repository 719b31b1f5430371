/** The conditions of Memcached's writes, and what their effects show about an item (core/effects/conditions.ts). */
import { createHash } from "node:crypto";
import type { ConditionCodec, Meaning } from "../../../core/effects/conditions.ts";
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import { concatBytes, CR, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { RELATIVE_SECONDS_MAX } from "../expiry.ts";
import { deletionOf, readEffect } from "./item_effects.ts";

/** Each server has its own CAS values, so a condition names the item's value instead. */
export function digestOf(value: Uint8Array): string {
  return createHash("sha1").update(value).digest("base64");
}

/** The first request of an effect. */
function requestIn({ bytes }: Effect) {
  const { start } = readEffect({ bytes, start: 0, end: bytes.length });
  const end = bytes.indexOf(CR, start);
  const words = decodeLatin1(bytes, start, end).split(" ");
  const name = words[0]!;
  const flags = name.length === 2 ? words.slice(name === "ms" ? 3 : 2) : [];
  const flag = (letter: string) => flags.findLast((word) => word[0] === letter)?.slice(1);
  const length = Number(words[name === "ms" ? 2 : 4] ?? 0);
  return { name, words, flag, data: bytes.subarray(end + 2, end + 2 + length) };
}

/** The effects have absolute times, in seconds. A negative one has passed. */
function timeOf(text: string): number {
  const seconds = Number(text);
  return seconds === 0 ? Infinity : seconds > RELATIVE_SECONDS_MAX ? 1000 * seconds : 0;
}

export const itemConditions: ConditionCodec = {
  meaningOf(effect): Meaning {
    const { name, words, flag } = requestIn(effect);
    const time = name === "set" ? words[3] : name === "touch" ? words[2] : flag("T");
    const expiresAt = time === undefined ? undefined : timeOf(time);
    if (effect.kind === EffectKind.Expiry) return { does: "expire", expiresAt };
    if (name === "add" || flag("M") === "E") return { does: "add" };
    if (effect.kind !== EffectKind.Overwrite && effect.kind !== EffectKind.Exact) return { does: "modify", expiresAt };
    return name === "md"
      ? { does: "delete", expiresAt: Infinity }
      : { does: "store", expiresAt: expiresAt ?? Infinity };
  },

  digestOf(effects) {
    let value: Uint8Array | undefined;
    for (const effect of effects) {
      const { name, words, flag, data } = requestIn(effect);
      const mode = flag("M")?.toUpperCase();
      if (effect.kind === EffectKind.Overwrite) value = name === "md" ? undefined : data;
      else if (value === undefined) continue;
      else if (name === "append" || mode === "A") value = concatBytes(value, data);
      else if (name === "prepend" || mode === "P") value = concatBytes(data, value);
      else if (effect.kind === EffectKind.Commutative && /^(0|[1-9]\d{0,17})$/.test(decodeLatin1(value))) {
        const amount = name === "incr" ? words[2]! : flag("D") ?? "1";
        value = encode(String(BigInt.asUintN(64, BigInt(decodeLatin1(value)) + BigInt(amount))));
      } // A decrement pads the number.
      else return undefined;
    }
    return value && digestOf(value);
  },

  removalOf: ({ key }) => deletionOf(key),
};
