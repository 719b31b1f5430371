/** XINFO. */
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import { wrongSubcommand } from "../../../core/storage/embedded/command_error.ts";
import {
  type Consumer,
  type ConsumerGroup,
  deliveriesOf,
  formatId,
  LAST_ID,
  NEVER_ACTIVE,
} from "../../../core/storage/embedded/data_types/stream_id.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { lagOf, type StreamState } from "../rdb/stream_lag.ts";
import { findExistingKey } from "./arguments.ts";
import type { Call } from "./call.ts";
import { writeData } from "./reply_data.ts";
import { failWithoutGroup, writeEntries } from "./stream_arguments.ts";
import { stateOf } from "./stream_reads.ts";

const COUNT = 10;

function progressOf({ dialect }: Call, group: ConsumerGroup, state: StreamState) {
  return {
    "last-delivered-id": formatId(group.lastId),
    "entries-read": group.readCount,
    lag: lagOf(group, state, dialect),
  };
}

export function groups(call: Call): void {
  listGroups(call);
}
/** With `only`, it lists just the group of that name. */
function listGroups(call: Call, only?: Uint8Array): void {
  const { dataset, dataset: { groups } } = call;
  const id = findExistingKey(call, 2, KeyType.Stream);
  const state = stateOf(dataset, id);
  const describe = (group: ConsumerGroup) => ({
    name: group.name,
    consumers: groups.countConsumers(id, group.name),
    pending: groups.countPending(id, group.name),
    ...progressOf(call, group, state),
  });
  const listed = only === undefined ? groups.groups(id) : [groups.group(id, only)];
  writeData(call.out, listed.filter((group) => group !== undefined).map(describe));
}

export function consumers(call: Call): void {
  const { groups, clock } = call.dataset;
  const id = findExistingKey(call, 2, KeyType.Stream);
  const { name: group } = groups.group(id, call.arg(3)) ?? failWithoutGroup(call);
  const now = Math.floor(clock.wall());
  const describe = ({ name, seenAt, activeAt }: Consumer) => ({
    name,
    pending: groups.countPending(id, group, name),
    idle: Math.max(0, now - seenAt),
    ...call.dialect.tracksPolls && { inactive: activeAt === NEVER_ACTIVE ? -1 : Math.max(0, now - activeAt) },
  });
  writeData(call.out, groups.consumers(id, group).map(describe));
}

export function stream(call: Call): void {
  // XINFO STREAM key GROUP name, for effects/shared.ts.
  if (call.isQuery && call.argCount === 5 && call.word(3) === "group") return listGroups(call, call.arg(4));
  const { dataset, dataset: { streams, groups }, out } = call;
  const options = call.argCount - 3;
  const isValid = options === 0 || (call.word(3) === "full" && (options === 1 || call.word(4) === "count"));
  const id = findExistingKey(call, 2, KeyType.Stream);
  const state = stateOf(dataset, id);
  if (!isValid || options === 2 || options > 3) throw wrongSubcommand(call);
  const asked = options === 3 ? call.count(5) : COUNT;
  const count = asked < 0 ? COUNT : asked === 0 ? -1 : asked;
  const nodes = Math.ceil(state.length / (call.engine.settings.values["stream-node-max-entries"] || Infinity));
  const entry = (index: number) =>
    state.length === 0 ? undefined : () => streams.write(streams.slice(id, index, 1), out);
  const content = options === 0
    ? { groups: groups.countGroups(id), "first-entry": entry(0), "last-entry": entry(state.length - 1) }
    : {
      entries: () => writeEntries(call, streams.range(id, 0n, LAST_ID, count)),
      groups: groups.groups(id).map((group) => describeGroup(call, id, group, state, count)),
    };
  writeData(out, {
    length: state.length,
    "radix-tree-keys": nodes,
    "radix-tree-nodes": nodes + 1,
    "last-generated-id": formatId(state.lastId),
    "max-deleted-entry-id": formatId(state.deletedId),
    "entries-added": state.added,
    "recorded-first-entry-id": formatId(state.firstId),
    ...call.dialect.describesProducers && describeProducers(call, id),
    ...content,
  });
}

/** The XINFO fields about idempotent producers. */
function describeProducers({ dataset: { streams, clock } }: Call, id: number): Readonly<Record<string, number>> {
  const found = streams.producers.metadata(id);
  const counts = streams.producers.countTags(id, Math.floor(clock.wall()));
  return {
    "idmp-duration": found.seconds,
    "idmp-maxsize": found.tagsMax,
    "pids-tracked": counts.length,
    "iids-tracked": counts.reduce((sum, count) => sum + count, 0),
    "iids-added": found.added,
    "iids-duplicates": found.duplicates,
  };
}

/** A group with its pending entries, for XINFO STREAM FULL. */
function describeGroup(call: Call, id: number, group: ConsumerGroup, state: StreamState, count: number) {
  const { dataset: { groups }, dialect } = call;
  const members = groups.consumers(id, group.name);
  const owned = members.reduce((sum, { name }) => sum + groups.countPending(id, group.name, name), 0);
  const released = dialect.describesProducers && { "nacked-count": groups.countPending(id, group.name) - owned };
  const pendingOf = (consumer: Uint8Array | undefined) => ({
    "pel-count": groups.countPending(id, group.name, consumer),
    ...consumer === undefined && released,
    pending: groups.pendingRange(id, group.name, consumer, 0n, LAST_ID, count).map((entry) => [
      formatId(entry.id),
      ...consumer === undefined ? [entry.consumer ?? NO_BYTES] : [],
      entry.consumer === undefined ? 0 : entry.deliveredAt,
      deliveriesOf(entry),
    ]),
  });
  const consumers = members.map(({ name, seenAt, activeAt }) => ({
    name,
    "seen-time": seenAt,
    ...dialect.tracksPolls && { "active-time": activeAt },
    ...pendingOf(name),
  }));
  return { name: group.name, ...progressOf(call, group, state), ...pendingOf(undefined), consumers };
}
