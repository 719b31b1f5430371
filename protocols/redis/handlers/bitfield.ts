/**
 * BITFIELD: a string as an array of integers of up to 64 bits. All operations are parsed before the first one runs.
 * Each operation sees the changes of the earlier ones.
 */
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { STRING_BYTES_MAX } from "../../../core/storage/embedded/data_types/strings.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { badOffset, parseBitOffset } from "./bits.ts";
import type { Call, Handler } from "./call.ts";

const badType = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";

const HASH_SIGN = 35;

type Overflow = "wrap" | "sat" | "fail";

interface Operation {
  readonly kind: "get" | "set" | "incrby";
  readonly signed: boolean;
  readonly width: number;
  /** The offset in bits. */
  readonly offset: number;
  readonly operand: bigint;
  readonly overflow: Overflow;
}

export const bitfield: Handler = (call) => run(call, false);
export const bitfieldReadOnly: Handler = (call) => run(call, true);

function run(call: Call, readOnly: boolean): void {
  const { strings, keyspace } = call.dataset;
  const operations = readOperations(call, readOnly);
  const key = call.arg(1);
  let id = keyspace.find(key, KeyType.String);
  let bytesNeeded = 0;
  for (const { kind, offset, width } of operations) {
    if (kind !== "get") bytesNeeded = Math.max(bytesNeeded, Math.ceil((offset + width) / 8));
  }
  call.isTouched = bytesNeeded > keyspace.count;
  // As in Redis, the string grows even if every write overflows.
  if (bytesNeeded > 0) id = strings.reserve(key, id, bytesNeeded);
  const { out } = call;
  out.array(operations.length);
  for (const operation of operations) {
    const start = Math.floor(operation.offset / 8);
    const bytes = strings.range(id, start, Math.ceil((operation.offset + operation.width) / 8));
    const old = readField(bytes, operation);
    if (operation.kind === "get") {
      out.integer(old);
      continue;
    }
    const result = operation.kind === "set" ? valueToSet(operation) : old + operation.operand;
    const stored = limit(result, operation);
    if (stored === undefined) {
      out.nil();
      continue;
    }
    if (stored !== old) {
      call.isTouched = true;
      strings.patch(key, id, start, withField(bytes, operation, stored));
    }
    out.integer(operation.kind === "set" ? old : stored);
  }
}

function readOperations(call: Call, readOnly: boolean): Operation[] {
  const operations: Operation[] = [];
  let overflow: Overflow = "wrap";
  for (let i = 2; i < call.argCount; i++) {
    const left = call.argCount - i - 1;
    const word = call.word(i);
    if (word === "overflow" && left >= 1) {
      const mode = call.word(++i);
      if (mode !== "wrap" && mode !== "sat" && mode !== "fail") {
        throw new CommandError("ERR Invalid OVERFLOW type specified");
      }
      overflow = mode;
      continue;
    }
    const valid = word === "get" && left >= 2 || (word === "set" || word === "incrby") && left >= 3;
    if (!valid) throw new CommandError(syntaxError);
    const { signed, width } = readType(call.arg(i + 1));
    const offset = readFieldOffset(call.arg(i + 2), width);
    i += 2;
    const operand = word === "get" ? 0n : call.integer(++i);
    operations.push({ kind: word as Operation["kind"], signed, width, offset, operand, overflow });
  }
  if (readOnly && operations.some(({ kind }) => kind !== "get")) {
    throw new CommandError("ERR BITFIELD_RO only supports the GET subcommand");
  }
  return operations;
}

/** Parses `i5` or `u63`. */
function readType(bytes: Uint8Array): { signed: boolean; width: number } {
  const text = decodeLatin1(bytes);
  const signed = text.startsWith("i");
  const width = parseInteger(bytes.subarray(1));
  const valid = (signed || text.startsWith("u")) && typeof width === "number" && width >= 1 &&
    width <= (signed ? 64 : 63);
  if (!valid) throw new CommandError(badType);
  return { signed, width };
}

/** Parses a bit offset; `#3` is the offset of the fourth field of this width. */
function readFieldOffset(bytes: Uint8Array, width: number): number {
  if (bytes[0] !== HASH_SIGN) return parseBitOffset(bytes);
  const index = parseInteger(bytes.subarray(1));
  if (typeof index !== "number" || index < 0 || index * width >= STRING_BYTES_MAX * 8) {
    throw new CommandError(badOffset);
  }
  return index * width;
}

/** For an unsigned field, Redis reads a negative operand as the unsigned integer with the same 64 bits. */
function valueToSet({ signed, operand }: Operation): bigint {
  return signed ? operand : BigInt.asUintN(64, operand);
}

/** `bytes` begin with the field's first byte. Missing ones count as 0. */
function readField(bytes: Uint8Array, { offset, width, signed }: Operation): bigint {
  let value = 0n;
  const end = offset % 8 + width;
  for (let i = 0; 8 * i < end; i++) value = (value << 8n) | BigInt(bytes[i] ?? 0);
  value >>= BigInt(-end & 7);
  return signed ? BigInt.asIntN(width, value) : BigInt.asUintN(width, value);
}

/** Returns a copy of the field's bytes, with another value. */
function withField(bytes: Uint8Array, { offset, width }: Operation, value: bigint): Uint8Array {
  const shift = BigInt(8 * bytes.length - offset % 8 - width);
  let bits = BigInt.asUintN(width, value) << shift;
  let mask = ((1n << BigInt(width)) - 1n) << shift;
  const changed = new Uint8Array(bytes.length);
  for (let i = bytes.length - 1; i >= 0; i--) {
    changed[i] = (bytes[i]! & ~Number(mask & 255n)) | Number(bits & 255n);
    bits >>= 8n;
    mask >>= 8n;
  }
  return changed;
}

/** Applies the overflow mode. Returns undefined if the mode is `fail` and the value doesn't fit. */
function limit(value: bigint, { kind, signed, width, overflow }: Operation): bigint | undefined {
  const wrapped = signed ? BigInt.asIntN(width, value) : BigInt.asUintN(width, value);
  if (wrapped === value || overflow === "wrap") return wrapped;
  if (overflow === "fail") return undefined;
  const bits = BigInt(width);
  const signedMax = (1n << (bits - 1n)) - 1n;
  // Redis computes the distance to the maximum in 64 bits. For very small numbers it wraps around, and they count as
  // too large.
  if (signed && kind === "set" && BigInt.asIntN(64, signedMax - value) < 0n) return signedMax;
  if (value < 0n) return signed ? -(1n << (bits - 1n)) : 0n;
  return signed ? signedMax : (1n << bits) - 1n;
}
