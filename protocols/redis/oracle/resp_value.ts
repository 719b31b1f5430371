/** Parses and prints RESP2 and RESP3 replies. */

import { Buffer } from "node:buffer";

export interface RespValue {
  /** The first byte on the wire: `+ - : $ * _ , # ! = ( % ~ >`. RESP2's nulls are `$-1` and `*-1`. */
  readonly type: string;
  /** The value, one character per byte; the number of elements for an aggregate. */
  readonly text: string;
  /** The elements of an aggregate. Keys and values alternate in a map. */
  readonly items?: readonly RespValue[];
}

export interface RespReply extends RespValue {
  /** The bytes on the wire. */
  readonly raw: Uint8Array;
}

const CR = 13;

/**
 * Parses the reply at `start`. Returns undefined if it is incomplete. `raw` refers to `bytes`. Throws if it is no RESP.
 */
export function parseReply(bytes: Uint8Array, start: number, end: number): RespReply | undefined {
  const found = parseValue(bytes, start, end);
  return found === undefined ? undefined : { ...found.value, raw: bytes.subarray(start, found.next) };
}

function parseValue(
  bytes: Uint8Array,
  start: number,
  end: number,
): { readonly value: RespValue; readonly next: number } | undefined {
  const lineEnd = bytes.subarray(0, end).indexOf(CR, start);
  if (lineEnd < 0 || lineEnd + 2 > end) return undefined;
  const type = String.fromCharCode(bytes[start]!);
  const line = latin1(bytes.subarray(start + 1, lineEnd));
  const next = lineEnd + 2;
  if ("+-:_,#(".includes(type)) return { value: { type, text: line }, next };
  const count = Number(line);
  if (count === -1) return { value: { type: `${type}-1`, text: "" }, next };
  if ("$!=".includes(type)) {
    if (next + count + 2 > end) return undefined;
    return { value: { type, text: latin1(bytes.subarray(next, next + count)) }, next: next + count + 2 };
  }
  if (!"*%~>".includes(type)) throw new Error(`unknown RESP type: ${JSON.stringify(type + line)}`);
  const items: RespValue[] = [];
  let itemStart = next;
  for (let i = type === "%" ? count * 2 : count; i > 0; i--) {
    const item = itemStart < end ? parseValue(bytes, itemStart, end) : undefined;
    if (item === undefined) return undefined;
    items.push(item.value);
    itemStart = item.next;
  }
  return { value: { type, text: line, items }, next: itemStart };
}

/** Decodes Latin-1: one character per byte. */
export function latin1(bytes: Uint8Array): string {
  if (bytes.length > 32) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  // For a few bytes, a Buffer takes much longer.
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}

/** The inverse of `latin1`. */
export function fromLatin1(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

/** True for the nulls of RESP2 and RESP3. */
export function isNull({ type }: RespValue): boolean {
  return type === "_" || type === "$-1" || type === "*-1";
}

const STRING_CHARS_MAX = 200;
const VALUE_CHARS_MAX = 1000;

/** Prints a value in one line, preceded by its type: `:3`, `$"abc"`, `*[$"a" _]`. Truncates long values. */
export function showValue(value: RespValue): string {
  const text = show(value);
  return text.length <= VALUE_CHARS_MAX ? text : `${text.slice(0, VALUE_CHARS_MAX)}... (${text.length})`;
}

function show(value: RespValue): string {
  const { type, text, items } = value;
  if (items !== undefined) return `${type}[${items.map(show).join(" ")}]`;
  return `${type}${"$!=".includes(type) ? quote(text) : escaped(text)}`;
}

/** Quotes and escapes Latin-1 text as redis-cli does. Truncates long text. */
export function quote(text: string): string {
  const start = text.slice(0, STRING_CHARS_MAX);
  return `"${escaped(start)}"${start === text ? "" : `... (${text.length} bytes)`}`;
}

function escaped(text: string): string {
  return text.replace(/[^\x20-\x7e]|["\\]/g, (character) => {
    if (character === '"' || character === "\\") return `\\${character}`;
    return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
}
