/**
 * Coalesces the entries of another datacenter while they wait for the datastore. A merge has the datastore to itself
 * for one round trip. If each message took its own, a datacenter that sends messages faster than that would build an
 * endless queue, and the requests of local clients would time out behind it.
 */
import type { Entry } from "../../../effects/log_entry.ts";
import { sizeOf } from "../../log/log_memory.ts";
import type { Message } from "../../messages/messages.ts";
import type { DatastoreLink } from "../base/datastore_link.ts";

export type Pulled = Message & { type: "pulled" };

interface Batch {
  readonly message: Pulled & { readonly entries: Entry[] };
  bytes: number;
}

/** Merging this many entries takes a few milliseconds. */
const ENTRIES_MAX = 512;

export class PulledBatches {
  readonly #datastore: Pick<DatastoreLink, "whenAnswered">;
  readonly #bytesMax: number;
  readonly #merge: (from: number, message: Pulled) => void;
  /** For each peer, the waiting batch to which its next message can be added. */
  readonly #open = new Map<number, Batch>();

  /** `merge` is called when the datastore has answered all earlier commands. */
  constructor(
    datastore: Pick<DatastoreLink, "whenAnswered">,
    bytesMax: number,
    merge: (from: number, message: Pulled) => void,
  ) {
    this.#datastore = datastore;
    this.#bytesMax = bytesMax;
    this.#merge = merge;
  }

  add(from: number, message: Pulled): void {
    const bytes = message.entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
    const open = this.#open.get(from);
    if (open !== undefined && open.bytes + bytes <= this.#bytesMax && canAppend(open.message, message)) {
      open.message.entries.push(...message.entries);
      open.bytes += bytes;
      return;
    }
    const batch = { message: { ...message, entries: [...message.entries] }, bytes };
    this.#open.set(from, batch);
    const close = () => void (this.#open.get(from) === batch && this.close(from));
    this.#datastore.whenAnswered(() => {
      close();
      this.#merge(from, batch.message);
    }, close);
  }

  /** Call before deferring another message of the peer, which its later entries must not overtake. */
  close(from: number): void {
    this.#open.delete(from);
  }
}

function canAppend(first: Pulled, next: Pulled): boolean {
  return first.epoch === next.epoch && first.number === next.number &&
    first.entries.length + next.entries.length <= ENTRIES_MAX;
}
