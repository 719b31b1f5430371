/** Serializes a large collection for a snapshot in steps, with the value that it has when the dump begins. */
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import { End } from "../../../../core/storage/embedded/data_types/lists.ts";
import type { Dataset } from "../../../../core/storage/embedded/dataset.ts";
import { FrozenElements, FrozenSequence } from "../../../../core/storage/embedded/large/frozen_read.ts";
import type { SteppedReader } from "../../../../core/storage/embedded/large/stepped_reader.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import { readStreamState } from "../../../../core/storage/embedded/values.ts";
import { stringWriter, writeLength, writeScore, writeTime } from "../../rdb/encoding.ts";
import { Type, writeFieldTime } from "../../rdb/payload.ts";
import type { Entry } from "../../rdb/rdb_file.ts";
import { needsLatestForm, writeNodes, writeStreamState } from "../../rdb/stream.ts";

/** The body is collected in pieces of this size, because a buffer that grows is copied. */
const PIECE_BYTES = 1 << 20;

export class LargeDump {
  readonly reader: SteppedReader;
  readonly #head: Pick<Entry, "database" | "key" | "expiresAt">;
  #type: number = Type.List;
  /** The body consists of `#prefix`, `#count`, `#front`, `#out`, and `#back` in reverse order. */
  readonly #prefix = new ByteWriter();
  #count: number;
  readonly #front: Uint8Array[] = [];
  readonly #out = new ByteWriter();
  readonly #back: Uint8Array[] = [];

  constructor(dataset: Dataset, id: number) {
    const { index, keyspace: { records } } = dataset;
    this.#head = { database: dataset.number, key: records.nameOf(id), expiresAt: index.expiryOf(id) };
    this.#count = records.sizeOf(id);
    this.reader = this.#open(dataset, id);
  }

  /** The size of the body so far, approximately. */
  get byteCount(): number {
    return this.#front.length * PIECE_BYTES + this.#out.length;
  }
  /** Serializes some elements. Returns the entry after the last one. */
  step(): Entry | undefined {
    const hasMore = this.reader.step();
    if (this.#out.length >= PIECE_BYTES || !hasMore) {
      this.#front.push(this.#out.take());
      this.#out.clear();
    }
    if (hasMore) return undefined;
    this.reader.close();
    const body = this.#prefix;
    writeLength(this.#count, body);
    const pieces = [...this.#front, ...this.#back.reverse()];
    body.reserve(pieces.reduce((sum, { length }) => sum + length, 0));
    for (const piece of pieces) body.copy(piece);
    return { ...this.#head, type: this.#type, body: body.bytes.subarray(0, body.length) };
  }

  #open(dataset: Dataset, id: number): SteppedReader {
    const { keyspace, sets, sortedSets } = dataset;
    const strings = stringWriter(this.#out);
    switch (keyspace.records.typeOf(id)) {
      case KeyType.Set:
        this.#type = Type.Set;
        return new FrozenElements(dataset, id, sets, (member) => sets.writeName(this.reader.id, member, strings));
      case KeyType.SortedSet:
        this.#type = Type.SortedSet;
        return new FrozenElements(dataset, id, sortedSets, (member) => {
          sortedSets.writeName(this.reader.id, member, strings);
          writeScore(sortedSets.scoreOf(this.reader.id, member), this.#out);
        });
      case KeyType.Hash:
        return this.#openHash(dataset, id);
      case KeyType.Stream:
        return this.#openStream(dataset, id);
      default:
        return this.#openSequence(dataset, id, (index, count, out) => {
          this.reader.readList(index, count, End.Right, stringWriter(out));
        });
    }
  }
  #openHash(dataset: Dataset, id: number): SteppedReader {
    const { hashes } = dataset;
    const strings = stringWriter(this.#out);
    const first = hashes.nextExpiry(id);
    this.#type = first === 0 ? Type.Hash : Type.ExpiringHash;
    if (first !== 0) writeTime(first, this.#prefix);
    return new FrozenElements(dataset, id, hashes, (field) => {
      if (first !== 0) {
        const time = hashes.expiryOf(this.reader.id, hashes.nameOf(this.reader.id, field));
        writeFieldTime(time, first, this.#out);
      }
      hashes.writeName(this.reader.id, field, strings);
      hashes.writeValue(this.reader.id, field, strings);
    });
  }
  #openStream(dataset: Dataset, id: number): SteppedReader {
    const { streams } = dataset;
    const [state, end] = [readStreamState(dataset, id), new ByteWriter()];
    const isLatestForm = needsLatestForm(state);
    this.#type = isLatestForm ? Type.StreamOfReleased : Type.Stream;
    writeStreamState(state, this.#count, streams.firstId(id), end, isLatestForm);
    this.#back.push(end.take());
    this.#count = 0;
    return this.#openSequence(dataset, id, (index, count, out) => {
      this.#count += writeNodes((visit) => streams.forEach(streams.slice(this.reader.id, index, count), visit), out);
    });
  }
  #openSequence(dataset: Dataset, id: number, write: (index: number, count: number, out: ByteWriter) => void) {
    return new FrozenSequence(dataset, id, (index, count, end) => {
      const out = end === End.Left ? this.#out : new ByteWriter();
      write(index, count, out);
      if (end === End.Right) this.#back.push(out.take());
    });
  }
}
