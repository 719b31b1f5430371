/** XINFO. */
import { decodeToZero, NO_BYTES } from "../../../../core/lib/bytes.ts";
import type { ValueWriter } from "../../../../core/reply_writer.ts";
import { CommandError, wrongSubcommand } from "../../../../core/storage/embedded/command_error.ts";
import {
  type ConsumerGroup,
  deliveriesOf,
  LAST_ID,
  type PendingEntry,
  type StreamProducers,
} from "../../../../core/storage/embedded/data_types/stream_id.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import { findKey } from "../arguments.ts";
import type { Call } from "../call.ts";
import { readInteger, writeEntries, writeId } from "../stream_arguments.ts";
import { lagOf, type StreamState } from "../stream_lag.ts";
import { stateOf } from "./stream_reads.ts";

const COUNT = 10;

function findStream(call: Call): { readonly id: number; readonly state: StreamState } {
  const id = findKey(call, 2, KeyType.Stream);
  if (id === 0) throw new CommandError("ERR no such key");
  return { id, state: stateOf(call.dataset, id) };
}

function integerOrNil(out: ValueWriter, value: number | undefined): void {
  if (value === undefined) out.nil();
  else out.integer(value);
}

function writeGroupMetadata(out: ValueWriter, group: ConsumerGroup, state: StreamState): void {
  out.bulkText("last-delivered-id");
  writeId(out, group.lastId);
  out.bulkText("entries-read");
  integerOrNil(out, group.readCount);
  out.bulkText("lag");
  integerOrNil(out, lagOf(group, state));
}

export function groups(call: Call): void {
  const { id, state } = findStream(call);
  const { dataset, out } = call;
  const found = dataset.groups.groups(id);
  out.array(found.length);
  for (const group of found) {
    out.map(6);
    out.bulkText("name");
    out.bulk(group.name);
    out.bulkText("consumers");
    out.integer(dataset.groups.consumers(id, group.name).length);
    out.bulkText("pending");
    out.integer(dataset.groups.countPending(id, group.name));
    writeGroupMetadata(out, group, state);
  }
}

export function consumers(call: Call): void {
  const { id } = findStream(call);
  const { dataset, out } = call;
  const group = call.arg(3);
  if (dataset.groups.group(id, group) === undefined) {
    throw new CommandError(
      `NOGROUP No such consumer group '${decodeToZero(group)}' for key name '${decodeToZero(call.arg(2))}'`,
    );
  }
  const now = Math.floor(dataset.clock.wall());
  const found = dataset.groups.consumers(id, group);
  out.array(found.length);
  for (const { name, seenAt } of found) {
    out.map(3);
    out.bulkText("name");
    out.bulk(name);
    out.bulkText("pending");
    out.integer(dataset.groups.countPending(id, group, name));
    out.bulkText("idle");
    out.integer(Math.max(0, now - seenAt));
  }
}

export function stream(call: Call): void {
  const options = call.argCount - 3;
  const isFull = options > 0;
  const isValid = options === 0 || (call.word(3) === "full" && (options === 1 || call.word(4) === "count"));
  const { id, state } = findStream(call);
  if (!isValid || options === 2 || options > 3) {
    throw wrongSubcommand(call);
  }
  const asked = options === 3 ? readInteger(call, 5) : COUNT;
  const count = asked < 0 ? COUNT : asked === 0 ? -1 : asked;
  const { dataset: { streams, groups }, out } = call;
  const nodes = Math.ceil(state.length / (call.engine.settings.values["stream-node-max-entries"] || Infinity));
  const idempotence = Object.entries(figuresOf(streams.producers.read(id)));
  out.map((isFull ? 9 : 10) + idempotence.length);
  out.bulkText("length");
  out.integer(state.length);
  out.bulkText("radix-tree-keys");
  out.integer(nodes);
  out.bulkText("radix-tree-nodes");
  out.integer(nodes + 1);
  out.bulkText("last-generated-id");
  writeId(out, state.lastId);
  out.bulkText("max-deleted-entry-id");
  writeId(out, state.deletedId);
  out.bulkText("entries-added");
  out.integer(state.added);
  out.bulkText("recorded-first-entry-id");
  writeId(out, state.firstId);
  for (const [name, value] of idempotence) {
    out.bulkText(name);
    out.integer(value);
  }
  if (!isFull) {
    out.bulkText("groups");
    out.integer(groups.groups(id).length);
    for (const [name, isLast] of [["first-entry", false], ["last-entry", true]] as const) {
      out.bulkText(name);
      const [entry] = streams.range(id, 0n, LAST_ID, 1, isLast);
      if (entry === undefined) out.nil();
      else streams.write(entry, out);
    }
    return;
  }
  out.bulkText("entries");
  writeEntries(call, streams.range(id, 0n, LAST_ID, count));
  out.bulkText("groups");
  const found = groups.groups(id);
  out.array(found.length);
  for (const group of found) writeGroup(call, id, group, state, count);
}

/** Only for a stream with idempotent producers: some clients refuse fields that they don't know. */
function figuresOf(found: StreamProducers | undefined): Readonly<Record<string, number>> {
  return found === undefined ? {} : {
    "idmp-duration": found.seconds,
    "idmp-maxsize": found.tagsMax,
    "pids-tracked": found.producers.length,
    "iids-tracked": found.producers.reduce((sum, { tags }) => sum + tags.length, 0),
    "iids-added": found.added,
    "iids-duplicates": found.duplicates,
  };
}

/** A group with its pending entries, for XINFO STREAM FULL. */
function writeGroup(call: Call, stream: number, group: ConsumerGroup, state: StreamState, count: number): void {
  const { dataset: { groups }, out } = call;
  const writePending = (consumer: Uint8Array | undefined) => {
    out.bulkText("pel-count");
    out.integer(groups.countPending(stream, group.name, consumer));
    out.bulkText("pending");
    const entries = groups.pendingRange(stream, group.name, consumer, 0n, LAST_ID, count);
    out.array(entries.length);
    for (const entry of entries) writeDelivery(out, entry, consumer === undefined);
  };
  out.map(7);
  out.bulkText("name");
  out.bulk(group.name);
  writeGroupMetadata(out, group, state);
  writePending(undefined);
  out.bulkText("consumers");
  const consumers = groups.consumers(stream, group.name);
  out.array(consumers.length);
  for (const { name, seenAt } of consumers) {
    out.map(4);
    out.bulkText("name");
    out.bulk(name);
    out.bulkText("seen-time");
    out.integer(seenAt);
    writePending(name);
  }
}

function writeDelivery(out: ValueWriter, entry: PendingEntry, hasConsumer: boolean): void {
  out.array(hasConsumer ? 4 : 3);
  writeId(out, entry.id);
  if (hasConsumer) out.bulk(entry.consumer ?? NO_BYTES);
  out.integer(entry.consumer === undefined ? 0 : entry.deliveredAt);
  out.integer(deliveriesOf(entry));
}
