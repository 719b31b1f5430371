/**
 * The first node of a new datacenter is a *guest*: it fills as a learner in the logs of another one. It stores none of
 * the keys that are barred from its own, although it is sent them.
 */
import { BinaryReader } from "../../../lib/binary_codec.ts";
import { ByteWriter, NO_BYTES } from "../../../lib/bytes.ts";
import type { Effect, KeyName } from "../../../effects/effect.ts";
import { entry as entryCodec } from "../../../effects/entry_codec.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { Message } from "../../messages/messages.ts";
import { Copying } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import { DROPPED_BYTES } from "../primary/kept_replies.ts";
import type { Primary } from "../primary/primary.ts";
import { barredFrom } from "./residents.ts";

/** On the primary: logs the values of the keys that a guest can't derive, because it lacks their sources. */
export class GuestValues {
  readonly #replica: SharedReplica & { readonly primary: Pick<Primary, "append"> };
  #searched = { epoch: -1, end: 0 };

  constructor(replica: SharedReplica & { readonly primary: Pick<Primary, "append"> }) {
    this.#replica = replica;
  }

  /** To be called at the end of each tick, before the new entries are sent. */
  flush(): void {
    const { log, datastore, replicaSet: { guests = [] } } = this.#replica;
    const all = guests.flatMap((name) => barredFrom(this.#replica, name) ?? []);
    const { epoch } = log.epoch;
    const after = Math.max(log.after, this.#searched.epoch === epoch ? this.#searched.end : 0);
    this.#searched = { epoch, end: log.end };
    if (all.length === 0) return;
    const keys = log.slice(after).flatMap(({ operations }) => all.flatMap((one) => one.allowedOf(operations).derived));
    if (keys.length > 0) datastore.inOrder(() => datastore.copyKeys(keys, new Copying(this.#log)));
  }
  readonly #log = (operations: readonly Effect[]): void => {
    const { log, primary, isPrimary, node: { timestamps } } = this.#replica;
    const entry = {
      effects: [],
      operations,
      isRepliedEarly: false,
      request: undefined,
      isRetry: false,
      reply: NO_BYTES,
    };
    if (isPrimary) primary.append({ ...entry, id: log.nextId(), timestamp: timestamps.next() });
  };
}

type FromPrimary = Message & { type: "append" | "catchup" | "copy" };

/** Returns a message of the primary as this replica may have it. */
export function forGuest<T extends FromPrimary>(replica: Pick<SharedReplica, "node" | "isLearner">, message: T): T {
  const { eviction } = replica.node;
  const barred = replica.isLearner && eviction?.isGuest && barredFrom(replica, eviction.ownDatacenter);
  if (!barred) return message;
  const allowed = (effects: readonly Effect[]) => barred.allowedOf(effects).effects;
  const entryOf = (entry: Entry): Entry => {
    const effects = allowed(entry.effects);
    const operations = entry.operations === entry.effects ? effects : allowed(entry.operations);
    return { ...entry, effects, operations, reply: entry.request === undefined ? NO_BYTES : DROPPED_BYTES };
  };
  return { ...message, ...changesTo(message, entryOf, allowed, barred.has) };
}

function changesTo(
  message: FromPrimary,
  entryOf: (entry: Entry) => Entry,
  allowed: (effects: readonly Effect[]) => readonly Effect[],
  isBarred: (key: KeyName) => boolean,
): Partial<FromPrimary> {
  if (message.type === "catchup") return { entries: message.entries.map(entryOf), copies: allowed(message.copies) };
  if (message.type === "copy") {
    return { copies: allowed(message.copies), parts: message.parts?.filter(({ name }) => !isBarred(name)) };
  }
  const { bytes, start, end, count } = message.entries;
  const [input, out] = [new BinaryReader(bytes, start, end), new ByteWriter()];
  while (input.offset < end) entryCodec.write(entryOf(entryCodec.read(input)), out);
  return { entries: { bytes: out.bytes, start: 0, end: out.length, count } };
}
