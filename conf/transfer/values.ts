/** Compares values whatever their encoding: each version and datastore has its own. */
import { decodeLatin1, equalBytes } from "../../core/lib/bytes.ts";
import { KeyType } from "../../core/storage/embedded/schema.ts";
import type { DumpedStream, DumpedValue } from "../../core/storage/embedded/values.ts";
import { hasExpiringFields } from "../../protocols/redis/rdb/conversion.ts";
import { withoutCachedCount } from "../../protocols/redis/rdb/digests.ts";
import { BadPayload } from "../../protocols/redis/rdb/encoding.ts";
import { readPayload } from "../../protocols/redis/rdb/payload.ts";
import { type Entry, payloadOf } from "../../protocols/redis/rdb/rdb_file.ts";
import { inOlderForm } from "../../protocols/redis/rdb/stream.ts";

/**
 * Returns the value as it is written: a hash without its expired fields, a stream in the form of Redis 7.0. Throws
 * `BadPayload`.
 */
export function liveValueOf(entry: Entry, now: number): DumpedValue {
  const value = readPayload(payloadOf(entry));
  const { elements, fieldExpiries, stream } = value;
  if (stream !== undefined) return { ...value, stream: inOlderForm(stream) };
  if (fieldExpiries === undefined) return value;
  const isLive = (time: number) => time === 0 || time > now;
  return {
    ...value,
    elements: elements.filter((_, i) => isLive(fieldExpiries[i >> 1]!)),
    fieldExpiries: fieldExpiries.filter(isLive),
  };
}

/** When a key ends by its own expiry time, or with the last field of its hash. Unix ms; Infinity for never. */
export function endOf(entry: Entry): number {
  const end = entry.expiresAt || Infinity;
  if (!hasExpiringFields(entry.type)) return end;
  try {
    const times = readPayload(payloadOf(entry)).fieldExpiries ?? [0];
    return Math.min(end, times.reduce((last, time) => Math.max(last, time || Infinity), 0));
  } catch (error) {
    // Writing the key reports the damage.
    if (error instanceof BadPayload) return end;
    throw error;
  }
}

export function haveEqualBytes(a: Entry | undefined, b: Entry | undefined): boolean {
  return a === undefined || b === undefined
    ? a === b
    : a.type === b.type && equalBytes(a.body, 0, a.body.length, b.body);
}

export const MISSING = "missing in the cluster";

/** Says how the copy of a key in the cluster differs; undefined if it doesn't. Expiry times may differ by `slackMs`. */
export function findDifference(
  source: Entry | undefined,
  copy: Entry | undefined,
  now: number,
  slackMs: number,
): string | undefined {
  const isGone = (entry: Entry | undefined) =>
    entry === undefined || (entry.expiresAt !== 0 && entry.expiresAt <= now + slackMs);
  if (isGone(source) && isGone(copy)) return undefined;
  if (source === undefined) return "only in the cluster";
  if (copy === undefined) return MISSING;
  if (!haveEqualBytes(source, copy) && !haveEqualValues(source, copy, now)) return "different value";
  return Math.abs(source.expiresAt - copy.expiresAt) > slackMs ? "different expiry time" : undefined;
}

function haveEqualValues(source: Entry, copy: Entry, now: number): boolean {
  try {
    const [a, b] = [partsOf(liveValueOf(source, now)), partsOf(liveValueOf(copy, now))];
    return a.length === b.length && a.every((part, i) => part === b[i]);
  } catch (error) {
    // Only the bytes of such a type can be compared.
    if (error instanceof BadPayload) return false;
    throw error;
  }
}

const text = (bytes: Uint8Array) => `${bytes.length} ${decodeLatin1(bytes)}`;

/** Returns a canonical form of the value, as a list of strings. */
function partsOf({ type, elements, scores, fieldExpiries, stream, array }: DumpedValue): string[] {
  switch (type) {
    case KeyType.String:
      return ["string", text(withoutCachedCount(elements[0]!))];
    case KeyType.List:
      return ["list", ...elements.map(text)];
    case KeyType.Set:
      return ["set", ...elements.map(text).sort()];
    case KeyType.SortedSet:
      return ["zset", ...elements.map((member, i) => `${text(member)}${scores[i]}`).sort()];
    case KeyType.Hash: {
      const field = (i: number) => `${text(elements[2 * i]!)}${text(elements[2 * i + 1]!)}${fieldExpiries?.[i] ?? 0}`;
      return ["hash", ...Array.from({ length: elements.length / 2 }, (_, i) => field(i)).sort()];
    }
    case KeyType.Array:
      return [`array ${array!.next}`, ...elements.map((element, i) => `${array!.positions[i]} ${text(element)}`)];
    default:
      return partsOfStream(stream!);
  }
}

/** The canonical form of a stream omits delivery times, which each server takes from its own clock. */
function partsOfStream({ lastId, entries, groups }: DumpedStream): string[] {
  const ofGroups = groups.flatMap(({ name, lastId, pending }) => [
    `${text(name)} read ${lastId}`,
    ...pending.map(({ id, consumer }) => `${text(name)} ${id} ${text(consumer!)}`),
  ]);
  return [`stream ${lastId}`, ...entries.map(({ id, fields }) => `${id} ${fields.map(text)}`), ...ofGroups.sort()];
}
