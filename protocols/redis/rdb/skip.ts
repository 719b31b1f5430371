/**
 * Finds the end of a value without decoding it: an RDB file doesn't say how long its values are. This also works for
 * the types that the embedded engine doesn't store.
 */
import { BadPayload, type PayloadReader } from "./encoding.ts";
import { scoresWithoutText, streamForms, Type } from "./payload.ts";
import { skipStream } from "./stream.ts";

type Skip = (reader: PayloadReader) => void;

const string: Skip = (reader) => reader.skipString();
const length: Skip = (reader) => void reader.length();
const fourBytes: Skip = (reader) => reader.skip(4);
const eightBytes: Skip = (reader) => reader.skip(8);
const textScore: Skip = (reader) => {
  const bytes = reader.byte();
  if (!(bytes in scoresWithoutText)) reader.skip(bytes);
};
const sequence = (...parts: readonly Skip[]): Skip => (reader) => {
  for (const part of parts) part(reader);
};
/** Skips a count, followed by that many repetitions of `parts`. */
const repeated = (...parts: readonly Skip[]): Skip => (reader) => {
  for (let left = reader.length(); left > 0; left--) for (const part of parts) part(reader);
};

function skipTagged(reader: PayloadReader, skip: Skip | undefined): void {
  if (skip === undefined) throw new BadPayload("an element of an unknown kind");
  skip(reader);
}

/** How to skip a module field, by its tag: signed, unsigned, float, double, string. */
const moduleFields = [undefined, length, length, fourBytes, eightBytes, string];
/** Skips what a module has written after its id. */
export function skipModuleFields(reader: PayloadReader): void {
  for (let tag = reader.length(); tag !== 0; tag = reader.length()) skipTagged(reader, moduleFields[tag]);
}

/** How to skip an array element, by its tag: string, integer, double, short string. */
const arrayElements = [string, eightBytes, eightBytes, string];
/** A count, the optional position of the next insertion, then each element with its index. */
function skipArray(reader: PayloadReader): void {
  let left = reader.length();
  if (reader.length() !== 0) reader.length();
  for (; left > 0; left--) {
    reader.length();
    skipTagged(reader, arrayElements[reader.length()]);
  }
}

const layouts: Readonly<Record<number, Skip>> = {
  [Type.String]: string,
  [Type.List]: repeated(string),
  [Type.Set]: repeated(string),
  [Type.SortedSetOfTexts]: repeated(string, textScore),
  [Type.Hash]: repeated(string, string),
  [Type.SortedSet]: repeated(string, eightBytes),
  [Type.Module]: sequence(length, skipModuleFields),
  [Type.HashZipmap]: string,
  [Type.ListZiplist]: string,
  [Type.IntegerSet]: string,
  [Type.SortedSetZiplist]: string,
  [Type.HashZiplist]: string,
  [Type.QuicklistOfZiplists]: repeated(string),
  [Type.HashListpack]: string,
  [Type.SortedSetListpack]: string,
  [Type.Quicklist]: repeated(length, string),
  [Type.SetListpack]: string,
  [Type.ValkeyHash]: repeated(string, string, eightBytes),
  [Type.ExpiringHash]: sequence(eightBytes, repeated(length, string, string)),
  [Type.ExpiringHashListpack]: sequence(eightBytes, string),
  [Type.Array]: skipArray,
  ...Object.fromEntries(
    Object.entries(streamForms).map(([type, form]) => [type, (reader: PayloadReader) => skipStream(reader, form)]),
  ),
};

/** The release candidates of Redis 7.4 wrote these types without the time on which the others are based. */
export const earlyHashes: Readonly<Record<number, { readonly type: number; readonly skip: Skip }>> = {
  22: { type: Type.ExpiringHash, skip: repeated(length, string, string) },
  23: { type: Type.ExpiringHashListpack, skip: string },
};

/** Redis and Valkey have different types from `Type.ValkeyHash` on. */
export function isKnownType(type: number, isOfValkey: boolean): boolean {
  return type in layouts && (type < Type.ValkeyHash || (type === Type.ValkeyHash) === isOfValkey);
}

/** Skips a value, whose `type` must be known. Throws `BadPayload`. */
export function skipValue(reader: PayloadReader, type: number): void {
  layouts[type]!(reader);
}
