import { assert, assertEquals } from "@std/assert";
import { BinaryReader, byteString } from "../../../../../../core/lib/binary_codec.ts";
import { ByteWriter, encode } from "../../../../../../core/lib/bytes.ts";
import { joinEntry, SharedValues } from "../../../../../../core/storage/embedded/file/shared_values.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";

/** Returns the size of each entry in a batch with these values, and checks that it can be read back. */
function sizesOf(values: readonly string[], entries: readonly string[]): number[] {
  const shared = new SharedValues();
  const batch = encode(values.join(""));
  values.reduce((start, { length }) => (shared.add(start, start + length), start + length), 0);
  return entries.map((entry) => sizeOf(entry, shared, batch));
}
function sizeOf(entry: string, shared: SharedValues, batch: Uint8Array): number {
  const out = new ByteWriter();
  out.copy(batch);
  // The bytes around the entry must not be taken for a part of it.
  if (!shared.writeEntry(encode(`.a${entry}${a}`).subarray(1), 1, 1 + entry.length, out)) {
    assertEquals(out.length, batch.length);
    return entry.length;
  }
  const input = new BinaryReader(out.bytes, batch.length, out.length);
  const form = byteString.read(input);
  assertEquals(input.offset, out.length);
  const read = (distance: number, length: number) => batch.subarray(batch.length - distance).subarray(0, length);
  assertEquals(joinEntry(form, read), encode(entry));
  return form.length;
}

const [a, b, c] = ["a", "b", "c"].map((letter) => letter.repeat(100)) as [string, string, string];

Deno.test("SharedValues.writeEntry() gives each entry the next values, also behind entries and values without any", () => {
  assertEquals(sizesOf([a, b], [`SET ${a}`, "DEL k", `${b} OK`]), [9, 5, 7]);
  assertEquals(sizesOf([a, b, c], [`${a}${c}`]), [8]);
  assertEquals(sizesOf([a, a], [a, a, a]), [5, 4, 4]);
  assertEquals(sizesOf([a, b], [`${a}${b}${a}${b}`]), [15]);
});

Deno.test("SharedValues.writeEntry() stops comparing values that are nearly everywhere in an entry", () => {
  const value = `${"a".repeat(499)}ba`;
  assertEquals(sizesOf([value], [`${"c".repeat(1_000)}${value}`]), [1_007]);
  assertEquals(sizesOf([value], [`${"a".repeat(1_000)}${value}`]), [1_501]);
});

Deno.test("SharedValues.writeEntry() compares every byte of a value at the offset of the previous one", () => {
  for (const length of [24, 27, 256, 300]) {
    const value = "a".repeat(length);
    for (let i = 0; i < length; i++) {
      const changed = `SET ${value.slice(0, i)}x${value.slice(i + 1)}`;
      assertEquals(sizesOf([b, value], [`SET ${b}`, changed])[1], changed.length);
    }
    assertEquals(sizesOf([b, value], [`SET ${b}`, `SET ${value.slice(1)}`])[1], 3 + length);
  }
});

Deno.test("joinEntry() returns the entry, whatever the values are", () => {
  const random = new SeededRandom(1);
  const text = (max: number) => Array.from({ length: 1 + random.below(max) }, () => "ab"[random.below(2)]).join("");
  let saved = 0;
  for (let round = 0; round < 500; round++) {
    const values = Array.from({ length: 8 }, () => text(40));
    const entries = values.map((value) => random.below(3) === 0 ? text(60) : text(300) + value + text(40));
    saved += entries.join("").length - sizesOf(values, entries).reduce((sum, size) => sum + size);
  }
  assert(saved > 0);
});
