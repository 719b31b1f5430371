/**
 * The items in which a node stores its own state in its Memcached server. Scans leave them out, and replicas neither
 * execute nor apply their writes. The requests are classic ones, because a leaderless node also looks for a map, and its
 * server may lack the meta commands.
 */
import { type ByteRange, decodeLatin1, encode, equalBytes, LF, NO_BYTES } from "../../../core/lib/bytes.ts";
import { requestOf } from "./item_effects.ts";

export const JOURNAL_KEY = "dynomite:journal";
export const MAP_KEY = "dynomite:map";
export const OWN_KEYS: readonly string[] = [JOURNAL_KEY, MAP_KEY];
const [JOURNAL_BYTES, MAP_BYTES] = [encode(JOURNAL_KEY), encode(MAP_KEY)];

export function isOwnKey(bytes: Uint8Array, start: number, end: number): boolean {
  return equalBytes(bytes, start, end, JOURNAL_BYTES) || equalBytes(bytes, start, end, MAP_BYTES);
}

export function readRequest(key: string): Uint8Array {
  return requestOf(["get", key]);
}
/** Copies the value from a reply to `readRequest`. Returns no bytes for any other reply. */
export function valueOf({ bytes, start }: ByteRange): Uint8Array {
  const next = bytes.indexOf(LF, start) + 1;
  const [code, , , length] = decodeLatin1(bytes, start, next).split(" ");
  return code === "VALUE" ? bytes.slice(next, next + Number(length)) : NO_BYTES;
}
/** Stores the value, or deletes the item if the value has no bytes. A `set` that finds no room deletes it, too. */
export function writeRequest(key: string, value: Uint8Array, command: "set" | "add" = "set"): Uint8Array {
  return value.length === 0
    ? requestOf(["delete", key])
    : requestOf([command, key, "0", "0", `${value.length}`], value);
}
