import { assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../../core/lib/bytes.ts";
import {
  isNumberTag,
  Packer,
  readNumber,
  skipPacked,
  Unpacker,
} from "../../../../../../core/storage/embedded/memory/packed.ts";
import { parseInteger } from "../../../../../../core/storage/embedded/numbers.ts";

/** The integers around each point at which the packed size or the number of digits changes. */
const integers = Array.from({ length: 66 }, (_, i) => BigInt(i))
  .flatMap((i) => [2n ** i, 10n ** (i % 21n), 2n ** (i % 35n) * 10n ** 9n, 110n, 9_007_199n * 10n ** 9n])
  .flatMap((value) => [value - 1n, value, value + 1n]).flatMap((value) => [value, -value]);
const others = ["", "-", "-0", "00", "01", "+1", " 1", "1 ", "1.0", "1e3", "--1", "1:", "/1"];
const long = [126, 127, 128, 70_000].map((length) => "7".repeat(length));
const texts = [...new Set([...integers.map(String), ...others, ...long])];

function pack(packer: Packer): Uint8Array {
  const bytes = new Uint8Array(1 + packer.size);
  assertEquals([packer.write(bytes, 1), skipPacked(bytes, 1)], [bytes.length, bytes.length]);
  return bytes;
}

Deno.test("Packer stores exactly Redis' integers as numbers, and Unpacker returns every string unchanged", () => {
  const unpacker = new Unpacker();
  for (const text of texts) {
    const bytes = pack(new Packer().set(encode(`1${text}1`), 1, 1 + text.length));
    assertEquals(isNumberTag(bytes[1]!), parseInteger(encode(text)) !== undefined, text);
    assertEquals([unpacker.read(bytes, 1), decode(unpacker.view())], [bytes.length, text]);
  }
});

Deno.test("Packer compares elements without unpacking them", () => {
  const packed = texts.map((text) => ({ text, bytes: pack(new Packer().set(encode(text))) }));
  const numbers = packed.filter(({ bytes }) => isNumberTag(bytes[1]!));
  for (const text of texts) {
    const packer = new Packer().set(encode(text));
    assertEquals(packed.filter(({ bytes }) => packer.isAt(bytes, 1)).map(({ text }) => text), [text]);
    if (!isNumberTag(packer.tag)) continue;
    assertEquals(numbers.filter((other) => packer.isAbove(other.bytes, 1) !== BigInt(text) > BigInt(other.text)), []);
  }
});

Deno.test("readNumber() returns every double unchanged", () => {
  for (const value of [...integers.map(Number), 0.1, -1.5, 5e-324, Number.MAX_VALUE, Infinity, -Infinity]) {
    assertEquals(readNumber(pack(new Packer().setNumber(value)), 1), value);
  }
});
