/** The values of keys as effects: commands that give another replica the same keys. */
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { type Effect, EffectKind } from "../../../../core/effects/effect.ts";
import type { ReusableValueWriter } from "../../../../core/reply_writer.ts";
import type { Dataset } from "../../../../core/storage/embedded/dataset.ts";
import { asciiText } from "../../../../core/storage/embedded/numbers.ts";
import { readValue } from "../../../../core/storage/embedded/values.ts";
import { writePayload } from "../dump/payload.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";

const [SET, PXAT, DEL, RESTORE, REPLACE, ABSTTL] = ["SET", "PXAT", "DEL", "RESTORE", "REPLACE", "ABSTTL"].map((word) =>
  encode(word)
) as [Uint8Array, Uint8Array, Uint8Array, Uint8Array, Uint8Array, Uint8Array];

const HDEL = encode("HDEL");

export class KeyCopies {
  readonly #writer: ReusableValueWriter;

  /** In its first reply format, an array of strings is a request. */
  constructor(writer: ReusableValueWriter) {
    this.#writer = writer;
  }

  /** Creates the key with the value that it has now, unless it exists. The key must exist here. */
  creationOf(dataset: Dataset, key: Uint8Array): Uint8Array {
    const payload = new ByteWriter();
    writePayload(readValue(dataset), payload);
    const expiry = encode(String(dataset.keyspace.expiresAt));
    return this.command(RESTORE, key, expiry, payload.bytes.subarray(0, payload.length), ABSTTL);
  }
  /** Gives the key the value that it has now, or deletes it. */
  copyOf(dataset: Dataset, key: Uint8Array): Effect {
    const { keyspace, number } = dataset;
    if (keyspace.peek(key) === 0) return this.deletionOf(number, key);
    const expiry = encode(String(keyspace.expiresAt));
    const value = readValue(dataset);
    if (value.type === KeyType.String) {
      const options = keyspace.expiresAt === 0 ? [] : [PXAT, expiry];
      return this.#overwrite(number, key, SET, key, value.elements[0]!, ...options);
    }
    const payload = new ByteWriter();
    writePayload(value, payload);
    const bytes = payload.bytes.subarray(0, payload.length);
    return this.#overwrite(number, key, RESTORE, key, expiry, bytes, REPLACE, ABSTTL);
  }
  deletionOf(database: number, key: Uint8Array): Effect {
    return this.#overwrite(database, key, DEL, key);
  }
  deletionOfFields(database: number, key: Uint8Array, fields: readonly Uint8Array[]): Effect {
    return { ...this.#overwrite(database, key, HDEL, key, ...fields), kind: EffectKind.Other };
  }

  #overwrite(database: number, key: Uint8Array, ...args: readonly Uint8Array[]): Effect {
    const bytes = this.command(...args);
    return { kind: EffectKind.Overwrite, bytes, database, keys: [asciiText(key)], elements: [], readsOtherKeys: false };
  }
  /** A request with these arguments. */
  command(...args: readonly Uint8Array[]): Uint8Array {
    const writer = this.#writer;
    const out = writer.out = new ByteWriter(args.reduce((sum, { length }) => sum + length + 16, 16));
    writer.replyFormat = 0;
    writer.array(args.length);
    for (const arg of args) writer.bulk(arg);
    return out.take();
  }
}
