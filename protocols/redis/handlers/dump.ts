/** DUMP and RESTORE. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { type DumpedValue, writeValue } from "../../../core/storage/embedded/values.ts";
import { BadPayload } from "../rdb/encoding.ts";
import { dumpFound, hasValidFooter, readPayload } from "../rdb/payload.ts";
import { findKey } from "./arguments.ts";
import type { Call } from "./call.ts";

export function dump(call: Call): void {
  if (findKey(call, 1) === 0) call.out.nil();
  else call.out.bulk(dumpFound(call.dataset));
}

/** Reads the options of RESTORE. `idleTime` (seconds) and `frequency` are -1 if they aren't given. */
function readOptions(call: Call) {
  let replace = false;
  let isAbsolute = false;
  let idleTime = -1;
  let frequency = -1;
  for (let i = 4; i < call.argCount; i++) {
    const word = call.word(i);
    const hasValue = i + 1 < call.argCount && idleTime < 0 && frequency < 0;
    if (word === "replace") replace = true;
    else if (word === "absttl") isAbsolute = true;
    else if (word === "idletime" && hasValue) {
      idleTime = call.count(++i);
      if (idleTime < 0) throw new CommandError("ERR Invalid IDLETIME value, must be >= 0");
    } else if (word === "freq" && hasValue) {
      frequency = call.count(++i);
      if (frequency < 0 || frequency > 255) {
        throw new CommandError("ERR Invalid FREQ value, must be >= 0 and <= 255");
      }
    } else throw new CommandError(syntaxError);
  }
  return { replace, isAbsolute, idleTime, frequency };
}

export function restore(call: Call): void {
  const { dataset } = call;
  const { keyspace } = dataset;
  const key = call.arg(1);
  const { replace, isAbsolute, idleTime, frequency } = readOptions(call);
  if (!replace && keyspace.find(key) !== 0) throw new CommandError("BUSYKEY Target key name already exists.");
  const expiry = call.count(2);
  if (expiry < 0) throw new CommandError("ERR Invalid TTL value, must be >= 0");
  const payload = call.arg(3);
  if (!hasValidFooter(payload)) throw new CommandError("ERR DUMP payload version or checksum are wrong");
  const value = readOrRefuse(payload);
  const now = Math.floor(dataset.expiry.wall());
  const expiresAt = expiry === 0 || isAbsolute ? expiry : now + expiry;
  if (replace) keyspace.delete(key);
  if (expiresAt === 0 || expiresAt > now) {
    writeValue(dataset, key, value, expiresAt);
    const { usage } = call.engine;
    if (usage.countsUses ? frequency >= 0 : idleTime >= 0) {
      keyspace.records.setUsage(
        keyspace.id,
        usage.countsUses ? usage.ofFrequency(frequency) : usage.ofIdleSeconds(idleTime),
      );
    }
  }
  call.out.status("OK");
}

function readOrRefuse(payload: Uint8Array): DumpedValue {
  try {
    return readPayload(payload);
  } catch (error) {
    if (error instanceof BadPayload) throw new CommandError("ERR Bad data format");
    throw error;
  }
}
