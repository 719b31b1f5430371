import { assert, assertEquals } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { joinEntry, SharedValues } from "../../../../../../core/storage/embedded/file/shared_values.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";

/** Returns the size of each entry in a batch with these values, and checks that it can be read back. */
function sizesOf(values: readonly string[], entries: readonly string[]): number[] {
  const shared = new SharedValues();
  const batch = encode(values.join(""));
  values.reduce((start, { length }) => (shared.add(start, start + length), start + length), 0);
  return entries.map(encode).map((entry) => {
    const form = shared.share(entry, batch, batch.length);
    if (form === undefined) return entry.length;
    const read = (distance: number, length: number) => batch.subarray(batch.length - distance).subarray(0, length);
    assertEquals(joinEntry(form.bytes.slice(0, form.length), read), entry);
    return form.length;
  });
}

const [a, b, c] = ["a", "b", "c"].map((letter) => letter.repeat(100)) as [string, string, string];

Deno.test("SharedValues.share() gives each entry the next values, also behind entries and values without any", () => {
  assertEquals(sizesOf([a, b], [`SET ${a}`, "DEL k", `${b} OK`]), [9, 5, 7]);
  assertEquals(sizesOf([a, b, c], [`${a}${c}`]), [8]);
  assertEquals(sizesOf([a, a], [a, a, a]), [5, 4, 4]);
  assertEquals(sizesOf([a, b], [`${a}${b}${a}${b}`]), [15]);
});

Deno.test("SharedValues.share() stops comparing values that are nearly everywhere in an entry", () => {
  const value = `${"a".repeat(500)}b`;
  assertEquals(sizesOf([value], [`${"c".repeat(1_000)}${value}`]), [1_007]);
  assertEquals(sizesOf([value], [`${"a".repeat(1_000)}${value}`]), [1_501]);
});

Deno.test("joinEntry() returns the entry, whatever the values are", () => {
  const random = new SeededRandom(1);
  const text = (max: number) => Array.from({ length: 1 + random.below(max) }, () => "ab"[random.below(2)]).join("");
  let saved = 0;
  for (let round = 0; round < 500; round++) {
    const values = Array.from({ length: 8 }, () => text(40));
    const entries = values.map((value) => random.below(3) === 0 ? text(60) : text(10) + value + text(10));
    saved += entries.join("").length - sizesOf(values, entries).reduce((sum, size) => sum + size);
  }
  assert(saved > 0);
});
