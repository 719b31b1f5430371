import { assertEquals, assertThrows } from "@std/assert";
import { type Effect, EffectKind } from "../../../../core/effects/effect.ts";
import { EffectList, writeEffect } from "../../../../core/effects/effect_list.ts";
import { KeyList } from "../../../../core/pipeline/request.ts";
import { redisRequest } from "../../../support/redis_request.ts";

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

Deno.test("add() and writeEffect() write nothing of an effect that can't be encoded", () => {
  const [first, last] = [effectOf("a", EffectKind.Other, 1), effectOf("b", EffectKind.Other, 1)];
  const list = EffectList.of([first]);
  assertThrows(() => list.add({ ...first, database: -1 }));
  assertThrows(() => writeEffect(EffectKind.Other, redisRequest("DEL", "a"), -1, new KeyList(), "", false, list.out));
  list.add(last);
  assertEquals(list.decode(), [first, last]);
});
