/**
 * Converts DUMP payloads for servers of other versions. A server refuses payloads of a later version than its own, and
 * Valkey refuses those of Redis 7.4 and later, even if it knows the type of the value. So a payload gets
 *
 *     another version in its footer     if the server knows the type
 *     an older type                     small sets and streams for Redis 7.0; hashes whose fields expire for Valkey
 */
import { ByteWriter, equalBytes } from "../../../core/lib/bytes.ts";
import type { DumpedValue } from "../../../core/storage/embedded/values.ts";
import { replaceEnd } from "./crc64.ts";
import { BadPayload } from "./encoding.ts";
import {
  FIELD_EXPIRY_VERSION,
  FOOTER_BYTES,
  LATEST_VERSION,
  readPayload,
  Type,
  VALKEY_VERSION,
  versionOf,
  writePayload,
} from "./payload.ts";
import { inOlderForm, needsLatestForm } from "./stream.ts";

/** The RDB version of Redis 7.0. */
const OLDEST_VERSION = 10;
/** The last version that Redis and Valkey have in common: that of Redis 7.2. */
const COMMON_VERSION = 11;
/** The RDB version that introduced each type, newest first. */
const firstVersions: readonly (readonly [type: number, version: number])[] = [
  [Type.Array + 1, Infinity],
  [Type.StreamOfReleased, LATEST_VERSION],
  [Type.StreamOfProducers, 13],
  [Type.ExpiringHash, FIELD_EXPIRY_VERSION],
  [Type.SetListpack, COMMON_VERSION],
  [0, OLDEST_VERSION],
];

/**
 * The payload prefix of a vector set. This module type was added in Redis 8.0, which writes RDB version 12 like 7.4.
 */
const VECTOR_SET = Uint8Array.of(7, 0x81, 0xbd, 0xe7, 0x2d, 0xa2, 0xbb, 0x1e);
const VECTOR_SET_VERSION = 12;

/** The oldest version that has the type of the payload; at least that of Redis 7.0. */
export function firstVersionOf(payload: Uint8Array): number {
  const type = payload[0]!;
  if (type === Type.ValkeyHash) return VALKEY_VERSION;
  if (equalBytes(payload, 0, VECTOR_SET.length, VECTOR_SET)) return VECTOR_SET_VERSION;
  return firstVersions.find(([from]) => type >= from)![1];
}

/** True if a server of version `server` reads payloads of `version`. */
export function reads(server: number, version: number): boolean {
  return version <= server && (version <= COMMON_VERSION || (version >= VALKEY_VERSION) === (server >= VALKEY_VERSION));
}

/**
 * Returns the payload for a server of version `server`, or undefined if the server doesn't support the type. Redis 7.0
 * and 7.2 get hashes without the expiry times of their fields.
 */
export function convertPayload(payload: Uint8Array, server: number): Uint8Array | undefined {
  const version = versionOf(payload);
  if (version === 0 || reads(server, version)) return payload;
  const first = firstVersionOf(payload);
  if (reads(server, first)) {
    const copy = payload.slice();
    replaceEnd(copy, copy.length - FOOTER_BYTES + 2, [first, 0]);
    return copy;
  }
  if (payload[0] === Type.Array) return undefined;
  try {
    const out = new ByteWriter(payload.length + 64);
    writeFor(server, readPayload(payload), out);
    return out.take();
  } catch (error) {
    if (error instanceof BadPayload) return undefined;
    throw error;
  }
}

/** Returns the payload in the form of Redis 7.0, which every server reads, unless its fields can expire. */
export function portablePayload(payload: Uint8Array): Uint8Array {
  return hasExpiringFields(payload[0]!) ? payload : convertPayload(payload, OLDEST_VERSION) ?? payload;
}

/** Like `portablePayload`, but a stream also keeps its released entries and its idempotent producers. */
export function losslessPayload(payload: Uint8Array): Uint8Array {
  const isLater = payload[0] === Type.StreamOfProducers || payload[0] === Type.StreamOfReleased;
  return isLater && needsLatestForm(readPayload(payload).stream!) ? payload : portablePayload(payload);
}

/** Valkey can dump a hash whose last field has expired, without any field. No datastore restores that. */
export function isEmptyHash(type: number | undefined, count: number | undefined): boolean {
  return (type === Type.Hash || type === Type.ValkeyHash) && count === 0;
}

export function hasExpiringFields(type: number): boolean {
  return type >= Type.ValkeyHash && type <= Type.ExpiringHashListpack;
}

function writeFor(server: number, value: DumpedValue, out: ByteWriter): void {
  const isForValkey = server >= VALKEY_VERSION;
  const hasFieldExpiry = isForValkey || server >= FIELD_EXPIRY_VERSION;
  if (value.stream !== undefined) return writePayload({ ...value, stream: inOlderForm(value.stream) }, out);
  writePayload(hasFieldExpiry ? value : { ...value, fieldExpiries: undefined }, out, isForValkey);
}
