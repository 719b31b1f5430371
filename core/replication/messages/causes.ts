/**
 * A vector clock of messages: for each source, the last one that this node has heard of and that may still be in
 * transit. Its changes precede all other traffic on the replication links, so whatever a client does after a reply
 * happens on a node that knows the messages of that reply.
 */
import type { EntryId } from "../../effects/effect.ts";
import type { Cause } from "./packets.ts";

/** By then, each node has the message or has disconnected its subscribers. */
export const CAUSE_MS = 120_000;

export class Causes {
  /** Rises with each change. */
  version = 0;
  readonly #bySource = new Map<string, { readonly cause: Cause; readonly version: number; seenAt?: number }>();

  add(cause: Cause): void {
    const key = keyOf(cause);
    const last = this.#bySource.get(key)?.cause;
    if (last === undefined || isAfter(cause, last)) this.#bySource.set(key, { cause, version: ++this.version });
  }
  since(version: number): Cause[] {
    const changed: Cause[] = [];
    for (const known of this.#bySource.values()) if (known.version > version) changed.push(known.cause);
    return changed;
  }
  forgetOld(now: number): void {
    for (const [key, known] of this.#bySource) if (now - (known.seenAt ??= now) > CAUSE_MS) this.#bySource.delete(key);
  }
}

function keyOf({ source, receiver }: Cause): string {
  return `${source} ${receiver}`;
}

export function isAfter(a: EntryId, b: EntryId): boolean {
  return a.epoch === b.epoch ? a.position > b.position : a.epoch > b.epoch;
}
