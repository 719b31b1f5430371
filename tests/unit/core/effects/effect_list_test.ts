import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../../../core/effects/effect.ts";
import { EffectList } from "../../../../core/effects/effect_list.ts";

const effectOf = (key: string, kind: EffectKind, size: number): Effect => ({
  kind,
  bytes: new Uint8Array(size).fill(key.charCodeAt(0)),
  database: 0,
  keys: [key],
  elements: [],
  readsOtherKeys: false,
});

Deno.test("peekKeys() visits the keys of the next effects, which next() then finds", () => {
  const sizes = [0, 127, 128, 16_383, 16_384];
  const list = EffectList.of(sizes.map((size, i) => effectOf(String(i), EffectKind.Other, size)));
  const found: (string | number)[] = [];
  list.rewind();
  for (let count; (count = list.peekKeys(2, (_, bytes, start) => found.push(String.fromCharCode(bytes[start]!))));) {
    while (count-- > 0 && list.next()) found.push(list.end - list.start);
  }
  assertEquals(found, ["0", "1", 0, 127, "2", "3", 128, 16_383, "4", 16_384]);
});
