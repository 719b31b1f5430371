/**
 * An array in the payload of DUMP:
 *
 *     count | 0, or 1 and the position of the last insertion | for each element: position, tag, value
 *
 * Redis stores a number as such if it can print it as the same text. This engine writes only strings.
 */
import { type ByteWriter, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { POSITION_END } from "../../../core/storage/embedded/data_types/arrays.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { DumpedValue } from "../../../core/storage/embedded/values.ts";
import { BadPayload, type PayloadReader, writeLength, writeString } from "./encoding.ts";

const Tag = { String: 0, Integer: 1, Double: 2, ShortString: 3 } as const;
/** Maximum length of a string that Redis stores as a double. */
const DOUBLE_TEXT_MAX = 32;

export function writeArray({ elements, array }: DumpedValue, out: ByteWriter): void {
  const { positions, next } = array!;
  writeLength(elements.length, out);
  writeLength(next === 0n ? 0 : 1, out);
  if (next !== 0n) writeLength(next - 1n, out);
  for (const [i, element] of elements.entries()) {
    writeLength(positions[i]!, out);
    writeLength(Tag.String, out);
    writeString(element, out);
  }
}

export function readArray(reader: PayloadReader): DumpedValue {
  const count = reader.count();
  const next = reader.length() === 0 ? 0n : reader.integer() + 1n;
  const positions: bigint[] = [];
  const elements = Array.from({ length: count }, () => {
    positions.push(reader.integer());
    return readElement(reader);
  });
  if (next > POSITION_END || positions.includes(POSITION_END)) throw new BadPayload("an invalid index");
  return { type: KeyType.Array, elements, scores: [], array: { positions, next } };
}

function readElement(reader: PayloadReader): Uint8Array {
  const tag = reader.length();
  if (tag === Tag.String || tag === Tag.ShortString) return reader.string();
  if (tag > Tag.ShortString) throw new BadPayload("an element of an unknown kind");
  return tag === Tag.Integer ? reader.digits(8) : encode(textOf(reader.view(8).getFloat64(0, true)));
}

/** Formats a double with a decimal point and without an exponent. */
function textOf(double: number): string {
  if (!Number.isFinite(double)) throw new BadPayload("an element that isn't finite");
  const sign = double < 0 || Object.is(double, -0) ? "-" : "";
  const size = Math.abs(double);
  if (Number.isInteger(size) && size <= 2 ** 62) return `${sign}${BigInt(size)}.0`;
  const [mantissa, exponent] = size.toExponential().split("e") as [string, string];
  const digits = mantissa.replace(".", "");
  const point = Number(exponent) + 1;
  if (point <= 0) return `${sign}0.${"0".repeat(-point)}${digits}`;
  return `${sign}${digits.slice(0, point).padEnd(point, "0")}.${digits.slice(point) || "0"}`;
}

const bits = new DataView(new ArrayBuffer(8));

/**
 * The double that Redis stores for this element; undefined if it stores the text. Redis uses the lowest two bits as a
 * tag.
 */
export function storedDouble(element: Uint8Array): number | undefined {
  const text = element.length > DOUBLE_TEXT_MAX ? "" : decodeLatin1(element);
  const fraction = /^-?\d+\.(\d+)$/.exec(text)?.[1];
  if (fraction === undefined) return undefined;
  const double = Number(text);
  bits.setFloat64(0, double);
  // Redis would print these with an exponent.
  const isScientific = fraction.length >= 7 && (Math.abs(double) >= 1e4 || Math.abs(double) < 1e-3);
  return (bits.getUint8(7) & 3) === 0 && !isScientific && textOf(double) === text ? double : undefined;
}
