/**
 * Tells other replicas which keys were read, and counts their reads here. The format is a sequence of:
 *
 *     database (integer) | hash of the name (4 bytes, little-endian) | uses (1 byte)
 *
 * `uses` is the key's LFU counter, or under LRU the fetches of a Memcached item. The receiver keeps the higher number,
 * so reports may be lost or repeated. Of two keys with the same hash, the wrong one may count as used, which only
 * delays its eviction.
 */
import type { KeyRange } from "../../../effects/replica_datastore.ts";
import { BinaryReader, integer } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { fetchesOf, MARKS_MASK, setItemForm } from "../data_types/item_record.ts";
import type { Engine } from "../engine.ts";
import { KeyType } from "../schema.ts";

/** Returns the recent reads of the shard's keys. */
export function encodeReads(engine: Engine, range: KeyRange): Uint8Array {
  const { usage, parts: { records } } = engine;
  const out = new ByteWriter(64);
  usage.reads.forEach((database, hash) => {
    const id = findKey(engine, database, hash);
    if (id === 0 || !(range.isWhole || range.owns(records.nameOf(id), database))) return;
    integer.write(database, out);
    for (let shift = 0; shift < 32; shift += 8) out.byte(hash >>> shift & 0xff);
    if (usage.countsUses) out.byte(usage.frequencyOf(records.usageOf(id)));
    else out.byte(records.typeOf(id) === KeyType.Item ? fetchesOf(id, records) : 0);
  });
  return out.bytes.subarray(0, out.length);
}

/** Throws `BinaryError` if `reads` is truncated. */
export function countReads(engine: Engine, reads: Uint8Array): void {
  const { usage, parts: { records } } = engine;
  for (const input = new BinaryReader(reads, 0, reads.length); input.offset < reads.length;) {
    const database = integer.read(input);
    const hash = input.byte() | input.byte() << 8 | input.byte() << 16 | input.byte() << 24;
    const uses = input.byte();
    const id = findKey(engine, database, hash);
    if (id === 0) continue;
    records.setUsage(id, usage.merge(records.usageOf(id), uses));
    if (usage.countsUses || records.typeOf(id) !== KeyType.Item || uses <= fetchesOf(id, records)) continue;
    setItemForm(id, records.formOf(id) & MARKS_MASK, uses, records);
  }
}

function findKey(engine: Engine, database: number, hash: number): number {
  if (database < 0 || database >= engine.databases) return 0;
  const { index } = engine.dataset(database);
  const id = index.tables.findByHash(index.table, hash);
  return index.isDead(id) ? 0 : id;
}
