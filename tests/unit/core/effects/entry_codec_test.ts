import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../../../core/effects/effect.ts";
import { EffectList } from "../../../../core/effects/effect_list.ts";
import { checkEntries, isPlainOverwrite, timestampOf, writeEntry } from "../../../../core/effects/entry_codec.ts";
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

Deno.test("checkEntries() accepts the timestamps that 0.7 wrote after 2059, which count as the oldest", () => {
  for (const [written, read] of [[2 ** 53 - 1, 2 ** 53 - 1], [2 ** 53, 1], [2 ** 55, 1]] as const) {
    const out = new ByteWriter();
    writeEntry(out, 0, 1, 2, written, undefined, new EffectList(), undefined);
    const { count } = checkEntries({ bytes: out.bytes, start: 0, end: out.length });
    assertEquals([count, timestampOf(out.bytes, 0)], [1, read]);
  }
});
