import { describeKey, TransferError } from "../../../../core/backup/errors.ts";
import type { ByteWriter } from "../../../../core/lib/bytes.ts";
import { convertPayload, firstVersionOf, losslessPayload, portablePayload, reads } from "../../rdb/conversion.ts";
import { Type, VALKEY_VERSION, VERSION } from "../../rdb/payload.ts";
import { type Entry, entryOf, payloadOf, writeDatabase, writeEntry } from "../../rdb/rdb_file.ts";

/** Writes the keys of an RDB file in the oldest version that can hold their values: that of Redis 7.0, if possible. */
export class RdbEncoder {
  /** The RDB version that the keys so far require. */
  version: number = VERSION;
  #database = -1;

  /** `isLossless`: a stream gets the form of Redis 8.8 if that of 7.0 would lose something. */
  constructor(readonly isForValkey: boolean, readonly isLossless: boolean) {}

  write(entries: readonly Entry[], out: ByteWriter): void {
    for (const entry of entries) {
      if (entry.database !== this.#database) writeDatabase(this.#database = entry.database, out);
      const isOld = entry.type < Type.SetListpack && entry.type !== Type.Module;
      writeEntry(isOld ? entry : this.#fit(entry), out);
    }
  }

  /** Converts the value, or raises the version of the file. */
  #fit(entry: Entry): Entry {
    const { database, key, expiresAt } = entry;
    let payload = (this.isLossless ? losslessPayload : portablePayload)(payloadOf(entry));
    if (this.isForValkey) {
      const converted = convertPayload(payload, VALKEY_VERSION);
      if (converted === undefined) {
        throw new TransferError(`Valkey doesn't support the type of ${describeKey(database, key)}`);
      }
      payload = converted;
    }
    const version = firstVersionOf(payload);
    if (reads(version, this.version)) this.version = version;
    else if (!reads(this.version, version)) {
      // The nodes have servers of both Redis and Valkey.
      const converted = convertPayload(payload, this.version);
      const other = this.version === VALKEY_VERSION ? "Valkey" : "Redis";
      if (converted === undefined) {
        throw new TransferError(`${describeKey(database, key)} and the values of ${other} don't fit into one file`);
      }
      payload = converted;
    }
    return entryOf(database, key, payload, expiresAt);
  }
}
