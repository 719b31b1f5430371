/** The compact forms of small collections before Redis 7.0: `ziplist.c` and `zipmap.c` in its sources. */
import { encode } from "../../../core/lib/bytes.ts";
import { BadPayload, PayloadReader } from "./encoding.ts";

/** Total bytes, offset of the last element, and number of elements. */
const ZIPLIST_HEADER_BYTES = 10;
const END = 0xff;
/** A length of 4 bytes follows. */
const LONG = 0xfe;
/** The size of an integer in bytes, by its encoding. */
const integerBytes: Readonly<Record<number, number>> = { 0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4, 0xe0: 8 };

/** Returns the elements of a ziplist; integers as text. */
export function readZiplist(bytes: Uint8Array): Uint8Array[] {
  const reader = new PayloadReader(bytes);
  const elements: Uint8Array[] = [];
  reader.skip(ZIPLIST_HEADER_BYTES);
  // Each element begins with the length of the one before.
  for (let previous = reader.byte(); previous !== END; previous = reader.byte()) {
    if (previous === LONG) reader.skip(4);
    const encoding = bytes[reader.offset]!;
    // The lengths of strings are written as everywhere in a payload.
    if (encoding <= 0x80) elements.push(reader.take(reader.length()));
    else elements.push(readInteger(reader));
  }
  return elements;
}

function readInteger(reader: PayloadReader): Uint8Array {
  const encoding = reader.byte();
  if (encoding >= 0xf1 && encoding <= 0xfd) return encode(String(encoding - 0xf1));
  if (integerBytes[encoding] === undefined) throw new BadPayload("an unknown ziplist element");
  return reader.digits(integerBytes[encoding]);
}

/** Returns the fields and values of a zipmap in turn. */
export function readZipmap(bytes: Uint8Array): Uint8Array[] {
  const reader = new PayloadReader(bytes);
  const lengthFrom = (first: number) => first === LONG ? reader.view(4).getUint32(0, true) : first;
  const elements: Uint8Array[] = [];
  reader.skip(1);
  for (let first = reader.byte(); first !== END; first = reader.byte()) {
    elements.push(reader.take(lengthFrom(first)));
    const length = lengthFrom(reader.byte());
    const unused = reader.byte();
    elements.push(reader.take(length));
    reader.skip(unused);
  }
  return elements;
}
