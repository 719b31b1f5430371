import { encode } from "../../../core/lib/bytes.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import { HyperLogLog, isHyperLogLog, patchesFor } from "../../../core/storage/embedded/data_types/hyperloglog.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey } from "./arguments.ts";
import type { Call } from "./call.ts";

/** Merges the HyperLogLog of a key, if that exists. Returns false if it doesn't. Throws if it isn't one. */
function merge(call: Call, arg: number, target: HyperLogLog): boolean {
  const id = findKey(call, arg, KeyType.String);
  if (id !== 0) mergeString(call, id, target);
  return id !== 0;
}
function mergeString({ dataset: { strings } }: Call, id: number, target: HyperLogLog): void {
  const value = strings.range(id, 0, Infinity);
  if (!isHyperLogLog(value)) throw new CommandError("WRONGTYPE Key is not a valid HyperLogLog string value.");
  if (!target.merge(value)) throw new CommandError("INVALIDOBJ Corrupted HLL object detected");
}
function store(call: Call, value: HyperLogLog): void {
  const { dataset: { strings }, engine } = call;
  strings.revise(call.arg(1), findKey(call, 1), value.encode(engine.settings.values["hll-sparse-max-bytes"]));
}

export function pfadd(call: Call): void {
  const { strings, keyspace, expiry } = call.dataset;
  const key = call.arg(1);
  const hasChanged = expiry.stopDuring(() => {
    const stored = strings.view(key);
    if (stored === undefined || !isHyperLogLog(stored) || call.argCount === 2) return addDecoded(call);
    let isPatched = false;
    for (let arg = 2; arg < call.argCount; arg++) {
      const patches = patchesFor(stored, call.arg(arg));
      if (patches === undefined) return addDecoded(call);
      // Patching neither moves nor resizes the string, so `stored` stays valid.
      for (const [offset, bytes] of patches) strings.patch(key, keyspace.id, offset, bytes);
      isPatched ||= patches.length > 0;
    }
    return isPatched;
  });
  call.out.integer(hasChanged ? 1 : 0);
}
function addDecoded(call: Call): boolean {
  const value = call.emptyHyperLogLog();
  let hasChanged = !merge(call, 1, value);
  for (let arg = 2; arg < call.argCount; arg++) hasChanged = value.add(call.arg(arg)) || hasChanged;
  if (hasChanged) store(call, value);
  return hasChanged;
}

export function pfcount(call: Call): void {
  if (call.argCount === 2) return call.out.integer(countOf(call, findKey(call, 1, KeyType.String)));
  const union = call.emptyHyperLogLog();
  for (let arg = 1; arg < call.argCount; arg++) merge(call, arg, union);
  call.out.integer(union.count());
}
/** Redis caches the count in the string. Here that would make the replicas differ, because a read runs on only one. */
function countOf(call: Call, id: number): number {
  const { records } = call.dataset.keyspace;
  const known = id === 0 ? 0 : records.memoOf(id);
  if (known >= 0) return known;
  const value = call.emptyHyperLogLog();
  mergeString(call, id, value);
  const count = value.count();
  records.setMemo(id, count);
  return count;
}

export function pfmerge(call: Call): void {
  const union = call.emptyHyperLogLog();
  for (let arg = 1; arg < call.argCount; arg++) merge(call, arg, union);
  store(call, union);
  call.out.status("OK");
}

/** `PFDEBUG GETREG | ENCODING | TODENSE key` */
export function debugHyperLogLog(call: Call): void {
  const { strings } = call.dataset;
  const value = call.emptyHyperLogLog();
  if (!merge(call, 2, value)) throw new CommandError("ERR The specified key does not exist");
  const word = call.word(1);
  if (word === "encoding") call.out.status(value.isDense ? "dense" : "sparse");
  else if (word === "getreg") {
    call.out.array(value.registers.length);
    for (const register of value.registers) call.out.integer(register);
  } else if (word === "todense") {
    call.out.integer(value.isDense ? 0 : 1);
    strings.revise(call.arg(2), findKey(call, 2), value.encode(0));
  } else throw new CommandError(`ERR Unknown PFDEBUG subcommand '${word}'`);
}

/** Six times the standard error of 16,384 registers. */
const ERROR_MAX = 6 * 1.04 / 128;

/** PFSELFTEST: both encodings keep the registers, and the estimates are close. */
export function testHyperLogLog({ out }: Call): void {
  const value = new HyperLogLog();
  for (let count = 0, next = 1; next <= 100_000; next *= 10) {
    while (count < next) value.add(encode(String(count++)));
    for (const sparseBytesMax of [3_000, 0]) {
      const copy = new HyperLogLog();
      if (!copy.merge(value.encode(sparseBytesMax)) || copy.registers.some((one, i) => one !== value.registers[i])) {
        throw new CommandError(`TESTFAILED an encoding changes the registers of ${count} elements`);
      }
    }
    if (Math.abs(value.count() - count) > Math.ceil(count * ERROR_MAX)) {
      throw new CommandError(`TESTFAILED ${count} elements count as ${value.count()}`);
    }
  }
  out.status("OK");
}
