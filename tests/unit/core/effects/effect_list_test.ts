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

Deno.test("portions() divides many overwrites, and leaves other effects in one piece", () => {
  const overwrites = Array.from({ length: 500 }, (_, i) => effectOf(`${i}`, EffectKind.Overwrite, 1000));
  const list = EffectList.of(overwrites);
  assertEquals([list.isLarge, EffectList.of(overwrites.slice(0, 100)).isLarge], [true, false]);
  const portions = list.portions();
  assertEquals(portions.length, 4);
  assertEquals(portions.flatMap((portion) => portion.decode()), overwrites);
  const mixed = EffectList.of([...overwrites, effectOf("n", EffectKind.Commutative, 10)]);
  assertEquals(mixed.portions(), [mixed]);
});
