/** Idempotent producers of streams: the options IDMP and IDMPAUTO of XADD, XIDMPRECORD and XCFGSET. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { millisecondsOf, type StreamId } from "../../../core/storage/embedded/data_types/stream_id.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findExistingKey } from "./arguments.ts";
import type { Call } from "./call.ts";
import { readId } from "./stream_arguments.ts";

export interface Tagged {
  readonly producer: Uint8Array;
  readonly tag: Uint8Array;
}

/** Reads the option at `arg`. With IDMPAUTO the tag is undefined. */
export function readProducer(call: Call, arg: number): Partial<Tagged> & Pick<Tagged, "producer"> {
  const option = call.word(arg).toUpperCase();
  const [producer, tag] = [call.arg(arg + 1), option === "IDMP" ? call.arg(arg + 2) : undefined];
  const empty = producer.length === 0 ? "producer" : tag?.length === 0 ? "idempotent" : undefined;
  if (empty !== undefined) throw new CommandError(`ERR syntax error, ${option} requires a non-empty ${empty} ID`);
  return { producer, tag };
}

/** Returns the id of the message if the stream has received it before, and counts the duplicate. */
export function findDuplicate(call: Call, stream: number, { producer, tag }: Tagged): StreamId | undefined {
  const { streams: { producers }, clock } = call.dataset;
  producers.sweep(stream, producer, Math.floor(clock.wall()));
  const id = producers.find(stream, producer, tag);
  if (id !== undefined) countDuplicate(call, stream);
  return id;
}
function countDuplicate({ dataset: { streams: { producers } } }: Call, stream: number): void {
  const metadata = producers.metadata(stream);
  producers.setMetadata(stream, { ...metadata, duplicates: metadata.duplicates + 1 });
}
export function remember({ dataset }: Call, stream: number, { producer, tag }: Tagged, id: StreamId): void {
  const { producers } = dataset.streams;
  const metadata = producers.metadata(stream);
  producers.setMetadata(stream, { ...metadata, added: metadata.added + 1 });
  producers.add(stream, producer, tag, id);
}

/** XIDMPRECORD key producer tag id. It is also a part of the effect of XADD (effects/later_streams.ts). */
export function xidmprecord(call: Call): void {
  const { dataset: { streams, streams: { producers }, expiry, clock }, out } = call;
  const [producer, tag, id] = [call.arg(2), call.arg(3), readId(call.arg(4))];
  if (producer.length === 0) throw new CommandError("ERR producer ID must be non-empty");
  if (tag.length === 0) throw new CommandError("ERR idempotent ID must be non-empty");
  const stream = findExistingKey(call, 1, KeyType.Stream);
  const isEffect = expiry.mode === ExpiryMode.Ignore;
  if (isEffect && id === 0n) {
    countDuplicate(call, stream);
    return out.status("OK");
  }
  if (!streams.has(stream, id)) throw new CommandError("ERR No such message in stream");
  // A replica that catches up must not forget tags sooner than its primary did.
  producers.sweep(stream, producer, Math.min(Math.floor(clock.wall()), Number(millisecondsOf(id))));
  const earlier = producers.find(stream, producer, tag);
  if (earlier === id) return out.status("OK");
  if (earlier !== undefined && !isEffect) {
    throw new CommandError("ERR IID already exists for this producer with a different stream ID");
  }
  // By the primary's clock the tag had expired, and so had the older ones.
  while (producers.find(stream, producer, tag) !== undefined) producers.removeOldest(stream, producer, 1);
  remember(call, stream, { producer, tag }, id);
  out.status("OK");
}

const limits = {
  "idmp-duration": { field: "seconds", max: 86_400, unit: "seconds" },
  "idmp-maxsize": { field: "tagsMax", max: 10_000, unit: "entries" },
} as const;

export function xcfgset(call: Call): void {
  const { producers } = call.dataset.streams;
  const stream = findExistingKey(call, 1, KeyType.Stream);
  if (call.argCount === 2) throw new CommandError("ERR At least one parameter must be specified");
  const changed: { seconds?: number; tagsMax?: number } = {};
  for (let arg = 2; arg < call.argCount; arg += 2) {
    const word = call.word(arg);
    if (!Object.hasOwn(limits, word) || arg + 1 === call.argCount) throw new CommandError(syntaxError);
    const { field, max, unit } = limits[word as keyof typeof limits];
    if (field in changed) throw new CommandError(`ERR ${word.toUpperCase()} specified multiple times`);
    const value = changed[field] = call.count(arg + 1);
    if (value < 1 || value > max) {
      throw new CommandError(`ERR ${word.toUpperCase()} must be between 1 and ${max} ${unit}`);
    }
  }
  producers.setMetadata(stream, { ...producers.metadata(stream), ...changed });
  call.out.status("OK");
}
