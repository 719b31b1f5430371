import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../../../core/effects/effect.ts";
import { EffectList } from "../../../../core/effects/effect_list.ts";
import { isPlainOverwrite, writeEntry } from "../../../../core/effects/entry_codec.ts";
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { Reply } from "../../../../core/pipeline/reply.ts";

function isPlain(...changes: Partial<Effect>[]): boolean {
  const plain = { kind: EffectKind.Overwrite, bytes: encode("SET k v"), database: 0, keys: ["k"], elements: [] };
  const effects = EffectList.of(changes.map((change) => ({ ...plain, readsOtherKeys: false, ...change })));
  const out = new ByteWriter();
  out.ascii("before");
  writeEntry(out, 0, 1, 2, 3, undefined, effects, Reply.of(encode("+OK\r\n")));
  return isPlainOverwrite(out.bytes, "before".length);
}

Deno.test("isPlainOverwrite() finds a single overwrite of one key, and nothing else", () => {
  for (const length of [0, 127, 128, 16_383]) assertEquals(isPlain({ bytes: new Uint8Array(length) }), true);
  assertEquals(
    [isPlain(), isPlain({}, {}), isPlain({ kind: EffectKind.Other }), isPlain({ keys: ["a", "b"] })],
    [false, false, false, false],
  );
  for (const length of [0, 200, 16_384]) assertEquals(isPlain({ bytes: new Uint8Array(length).fill(1) }, {}), false);
});
