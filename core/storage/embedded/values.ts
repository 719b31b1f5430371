/** Reads and writes the whole value of a key, in a form that depends neither on the memory nor on a file format. */
import { POSITION_END } from "./data_types/arrays.ts";
import { End } from "./data_types/lists.ts";
import {
  type Consumer,
  type ConsumerGroup,
  LAST_ID,
  type PendingEntry,
  type StreamMetadata,
  type StreamProducers,
} from "./data_types/stream_id.ts";
import type { StreamEntry } from "./data_types/streams.ts";
import type { Dataset } from "./dataset.ts";
import { KeyType } from "./schema.ts";

/** The value of a key. */
export interface DumpedValue {
  readonly type: KeyType;
  /**
   * A string has one element. A hash has fields and values in turn, a sorted set has members: element i has the score
   * `scores[i]`.
   */
  readonly elements: readonly Uint8Array[];
  readonly scores: readonly number[];
  /** When each field of a hash expires, in Unix ms; 0 for never. Undefined if none does. */
  readonly fieldExpiries?: readonly number[] | undefined;
  /** The content of a stream, which has no `elements`. */
  readonly stream?: DumpedStream;
  /** Where each element of an array is, and where the next one is inserted. */
  readonly array?: { readonly positions: readonly bigint[]; readonly next: bigint };
}
export interface DumpedGroup extends ConsumerGroup {
  readonly consumers: readonly Consumer[];
  readonly pending: readonly PendingEntry[];
}
export interface DumpedStream extends StreamMetadata {
  readonly entries: readonly StreamEntry[];
  readonly groups: readonly DumpedGroup[];
  /** The number of entries that a file has claimed, if that is wrong. */
  readonly storedLength?: number;
  /** The idempotent producers; undefined if the stream never had any. */
  readonly producers?: StreamProducers | undefined;
}
export type StreamState = Omit<DumpedStream, "entries">;

/** The value of the key that `keyspace.find` has found. */
export function readValue(dataset: Dataset): DumpedValue {
  const { keyspace, strings, lists, sets, hashes, sortedSets, arrays } = dataset;
  const { id, count } = keyspace;
  const type = keyspace.type as KeyType;
  switch (type) {
    case KeyType.List:
      return { type, elements: lists.all(id, count), scores: [] };
    case KeyType.Set:
      return { type, elements: sets.all(id), scores: [] };
    case KeyType.Hash:
      return { type, elements: hashes.all(id), scores: [], fieldExpiries: hashes.expiries(id) };
    case KeyType.SortedSet: {
      const members = sortedSets.elementsOf(id);
      return {
        type,
        elements: members.map((member) => sortedSets.nameOf(id, member).slice()),
        scores: members.map((member) => sortedSets.scoreOf(id, member)),
      };
    }
    case KeyType.Stream:
      return { type, elements: [], scores: [], stream: readStream(dataset, id) };
    case KeyType.Array: {
      const all = [...arrays.range(id, 0n, POSITION_END)];
      const array = { positions: all.map((element) => arrays.positionOf(element)), next: arrays.next(id) };
      return { type, elements: all.map((element) => arrays.bytesAt(element).slice()), scores: [], array };
    }
    default:
      return { type, elements: [strings.copy(id)], scores: [] };
  }
}

function readStream(dataset: Dataset, id: number): DumpedStream {
  const { streams } = dataset;
  const entries = streams.read(streams.range(id, 0n, LAST_ID, -1));
  return { ...readStreamState(dataset, id), entries };
}
export function readStreamState({ streams, groups }: Dataset, id: number): StreamState {
  return {
    ...streams.metadata(id),
    producers: streams.producers.read(id),
    groups: groups.groups(id).map((group) => ({
      ...group,
      consumers: groups.consumers(id, group.name),
      pending: groups.pendingRange(id, group.name, undefined, 0n, LAST_ID, -1),
    })),
  };
}
function writeStream(dataset: Dataset, key: Uint8Array, stream: DumpedStream, expiresAt: number): void {
  const { streams, groups, keyspace } = dataset;
  const id = keyspace.create(key, KeyType.Stream);
  for (const { id: entryId, fields } of stream.entries) {
    for (const field of fields) streams.addField(field);
    streams.insert(id, entryId);
  }
  streams.setMetadata(id, stream);
  keyspace.setLength(id, stream.entries.length);
  if (expiresAt !== 0) keyspace.setExpiry(id, expiresAt);
  for (const group of stream.groups) {
    groups.putGroup(id, group);
    for (const consumer of group.consumers) groups.putConsumer(id, group.name, consumer);
    for (const entry of group.pending) groups.putPending(id, group.name, entry);
  }
  if (stream.producers === undefined) return;
  streams.producers.setMetadata(id, stream.producers);
  for (const { name, tags } of stream.producers.producers) {
    for (const [tag, entry] of tags) streams.producers.add(id, name, tag, entry);
  }
}

/** Creates a key that doesn't exist. `expiresAt`: wall ms, 0 for never. */
export function writeValue(dataset: Dataset, key: Uint8Array, value: DumpedValue, expiresAt: number): void {
  const { type, elements, scores, stream, array } = value;
  if (stream !== undefined) return writeStream(dataset, key, stream, expiresAt);
  if (type === KeyType.String) return dataset.strings.set(key, elements[0]!, expiresAt);
  const { keyspace, lists, sets, hashes, sortedSets, arrays } = dataset;
  const id = keyspace.create(key, type, expiresAt);
  let count = 0;
  for (let i = 0; i < elements.length; i++) {
    const element = elements[i]!;
    let isNew = true;
    if (type === KeyType.List) lists.push(id, End.Right, element);
    else if (type === KeyType.Set) isNew = sets.add(id, element);
    else if (type === KeyType.Hash) isNew = hashes.set(id, element, elements[++i]!);
    else if (array !== undefined) isNew = arrays.set(id, array.positions[i]!, element);
    else if (sortedSets.member(id, element) !== 0) isNew = false;
    else sortedSets.add(id, scores[i]!, element);
    if (isNew) count++;
  }
  if (array !== undefined) arrays.setNext(id, array.next);
  value.fieldExpiries?.forEach((time, i) => hashes.setExpiry(id, elements[2 * i]!, time));
  keyspace.setCount(id, count);
}
