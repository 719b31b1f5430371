/** The payload of FUNCTION DUMP and RESTORE: the code of each library, in the format of Redis' RDB files. */
import type { ByteWriter } from "../../../core/lib/bytes.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import { BadPayload, PayloadReader, writeString } from "./encoding.ts";
import { FOOTER_BYTES, hasValidFooter, writeFooter } from "./payload.ts";

/** RDB_OPCODE_FUNCTION2 of `rdb.h`. */
export const FUNCTION = 245;

export function writeLibraries(codes: readonly Uint8Array[], out: ByteWriter): void {
  const start = out.length;
  for (const code of codes) {
    out.byte(FUNCTION);
    writeString(code, out);
  }
  writeFooter(start, out);
}

/** Returns a copy of each library's code. Throws a CommandError if the payload is invalid. */
export function readLibraries(payload: Uint8Array): Uint8Array[] {
  if (!hasValidFooter(payload)) throw new CommandError("ERR DUMP payload version or checksum are wrong");
  const reader = new PayloadReader(payload.subarray(0, payload.length - FOOTER_BYTES));
  const codes: Uint8Array[] = [];
  try {
    while (reader.offset < reader.bytes.length) {
      if (reader.byte() !== FUNCTION) throw new CommandError("ERR given type is not a function");
      codes.push(reader.string().slice());
    }
  } catch (error) {
    if (error instanceof BadPayload) throw new CommandError("ERR failed loading the given functions payload");
    throw error;
  }
  return codes;
}
