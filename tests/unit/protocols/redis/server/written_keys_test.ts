import { assert, assertEquals } from "@std/assert";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { writeEntry } from "../../../../../core/effects/entry_codec.ts";
import { ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import { deletionOf } from "../../../../../protocols/redis/effects/key_commands.ts";
import { WrittenKeys } from "../../../../../protocols/redis/server/written_keys.ts";

Deno.test("WrittenKeys keeps the last names in order over restarts, in about a megabyte", () => {
  const server = new Map<string, Uint8Array>([["7", encode("a record")]]);
  const restart = () => {
    const [keys, fields] = [new WrittenKeys(), new Map(server)];
    keys.load(fields);
    assertEquals([...fields.keys()], ["7"]);
    return keys;
  };
  const nameOf = (position: number) => ({ database: 1, key: `${position}`.padEnd(200, "\xff") });
  let end = 0;
  for (const count of [3, 4000, 4000]) {
    const keys = restart();
    for (let i = 0; i < count; i++) {
      const out = new ByteWriter();
      writeEntry(out, 0, 5, ++end, 1, undefined, EffectList.of([deletionOf(nameOf(end))]), undefined);
      keys.add(7, out.bytes, 0);
    }
    for (const [field, page] of keys.changed) server.set(String(field), page.take());
    const stored = restart().stored.get(7)!;
    assertEquals(stored.length, Math.min(end, 5 * 1024));
    assert(stored.every(({ id }, i) => id.position === end - stored.length + 1 + i));
    assertEquals(stored.at(-1), { id: { epoch: 5, position: end }, ...nameOf(end) });
  }
});
