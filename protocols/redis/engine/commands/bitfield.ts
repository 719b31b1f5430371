/**
 * BITFIELD: a string as an array of integers of up to 64 bits. All operations are parsed before the first one runs.
 * Each operation sees the changes of the earlier ones.
 */
import { CommandError, syntaxError } from "../../../../core/storage/embedded/command_error.ts";
import { STRING_BYTES_MAX, StringForm } from "../../../../core/storage/embedded/data_types/strings.ts";
import { parseInteger } from "../../../../core/storage/embedded/numbers.ts";
import type { Call, Handler } from "../call.ts";
import { badOffset, padded, parseBitOffset } from "./bits.ts";
import { decodeLatin1 } from "../../../../core/lib/bytes.ts";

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
  const { strings } = call.dataset;
  const operations = readOperations(call, readOnly);
  strings.load(call.arg(1));
  let value = strings.value;
  let bytesNeeded = 0;
  for (const { kind, offset, width } of operations) {
    if (kind !== "get") bytesNeeded = Math.max(bytesNeeded, Math.ceil((offset + width) / 8));
  }
  value = padded(value, bytesNeeded);
  const { out } = call;
  out.array(operations.length);
  for (const operation of operations) {
    const old = readField(value, operation);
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
    writeField(value, operation, stored);
    out.integer(operation.kind === "set" ? old : stored);
  }
  if (bytesNeeded > 0) strings.store(call.arg(1), value, StringForm.Changed);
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

function readField(bytes: Uint8Array, { offset, width, signed }: Operation): bigint {
  let value = 0n;
  const last = Math.floor((offset + width - 1) / 8);
  for (let i = Math.floor(offset / 8); i <= last; i++) value = (value << 8n) | BigInt(bytes[i] ?? 0);
  value >>= BigInt((last + 1) * 8 - offset - width);
  return signed ? BigInt.asIntN(width, value) : BigInt.asUintN(width, value);
}

function writeField(bytes: Uint8Array, { offset, width }: Operation, value: bigint): void {
  const last = Math.floor((offset + width - 1) / 8);
  const shift = BigInt((last + 1) * 8 - offset - width);
  let bits = BigInt.asUintN(width, value) << shift;
  let mask = ((1n << BigInt(width)) - 1n) << shift;
  for (let i = last; i >= Math.floor(offset / 8); i--) {
    bytes[i] = (bytes[i]! & ~Number(mask & 255n)) | Number(bits & 255n);
    bits >>= 8n;
    mask >>= 8n;
  }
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
