/**
 * The digests of DEBUG DIGEST and DEBUG DIGEST-VALUE, as Redis calculates them: equal data has an equal digest,
 * whichever engine it is in. Defined by `debug.c` of Redis. Those of arrays differ from Redis' own.
 */
import { createHash } from "node:crypto";
import { formatShortest } from "../../../core/lib/format_double.ts";
import { millisecondsOf, sequenceOf } from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { readValue } from "../../../core/storage/embedded/values.ts";

const DIGEST_BYTES = 20;
/** Redis' numbers of the types. */
const typeNumbers: Readonly<Partial<Record<KeyType, number>>> = {
  [KeyType.String]: 0,
  [KeyType.List]: 1,
  [KeyType.Set]: 2,
  [KeyType.SortedSet]: 3,
  [KeyType.Hash]: 4,
  [KeyType.Stream]: 6,
  [KeyType.Array]: 7,
};

export class Digest {
  readonly #bytes = new Uint8Array(DIGEST_BYTES);

  /** Adds data whose order doesn't matter. */
  add(data: Uint8Array | string | Digest): this {
    const hash = createHash("sha1").update(data instanceof Digest ? data.#bytes : data).digest();
    for (let i = 0; i < DIGEST_BYTES; i++) this.#bytes[i]! ^= hash[i]!;
    return this;
  }
  /** Adds data that follows what was added before. */
  append(data: Uint8Array | string): this {
    this.add(data);
    this.#bytes.set(createHash("sha1").update(this.#bytes).digest());
    return this;
  }
  toString(): string {
    return this.#bytes.toHex();
  }
}

function bigEndian(number: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, number);
  return bytes;
}

/** Adds the type, the value, and whether it expires. Does nothing if the key doesn't exist. */
export function digestValue(dataset: Dataset, key: Uint8Array, digest: Digest): void {
  const { keyspace } = dataset;
  if (keyspace.find(key) === 0) return;
  const { expiresAt } = keyspace;
  const { type, elements, scores, fieldExpiries, stream, array } = readValue(dataset);
  digest.append(bigEndian(typeNumbers[type] ?? type));
  for (const [i, element] of elements.entries()) {
    if (array !== undefined) digest.append(String(array.positions[i])).append(element);
    else if (type === KeyType.Set) digest.add(element);
    else if (type === KeyType.SortedSet) {
      digest.add(new Digest().append(element).append(formatShortest(scores[i]!)));
    } else if (type !== KeyType.Hash) digest.append(element);
    else if (i % 2 === 0) {
      const field = new Digest().append(element).append(elements[i + 1]!);
      digest.add(fieldExpiries?.[i / 2] ? field.add("!!hexpire!!") : field);
    }
  }
  for (const { id, fields } of stream?.entries ?? []) {
    digest.append(`${millisecondsOf(id)}.${sequenceOf(id)}`);
    for (const field of fields) digest.append(field);
  }
  if (expiresAt !== 0) digest.add("!!expire!!");
}

/** Returns the digest of all keys of all databases. */
export function digestAll(datasets: readonly Dataset[]): Digest {
  const digest = new Digest();
  for (const dataset of datasets) {
    if (dataset.index.size() === 0) continue;
    digest.append(bigEndian(dataset.number));
    for (const key of [...dataset.listing.keys()]) {
      const one = new Digest().append(key);
      digestValue(dataset, key, one);
      digest.add(one);
    }
  }
  return digest;
}
