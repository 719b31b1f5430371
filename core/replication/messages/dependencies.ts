/**
 * The causal dependencies of messages, as a vector clock: for each source, the last one that this node has heard of and
 * that may still be in transit. Its changes precede all other traffic on the replication links, so whatever a client
 * does after a reply happens on a node that knows the messages of that reply.
 */
import type { EntryId } from "../../effects/effect.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import type { Dependency } from "./packets.ts";

/** By then, each node has the message or has disconnected its subscribers. */
export const DEPENDENCY_MS = 120_000;

export class Dependencies {
  /** Rises with each change. */
  version = 0;
  readonly #bySource = new Map<
    string,
    { readonly dependency: Dependency; readonly version: number; seenAt?: number }
  >();

  add(dependency: Dependency): void {
    const key = keyOf(dependency);
    const last = this.#bySource.get(key)?.dependency;
    if (last === undefined || isAfter(dependency, last)) {
      this.#bySource.set(key, { dependency, version: ++this.version });
    }
  }
  since(version: number): Dependency[] {
    const changed: Dependency[] = [];
    for (const known of this.#bySource.values()) if (known.version > version) changed.push(known.dependency);
    return changed;
  }
  forgetOld(now: number): void {
    for (const [key, known] of this.#bySource) {
      if (now - (known.seenAt ??= now) > DEPENDENCY_MS) this.#bySource.delete(key);
    }
  }
}

/** A log has the entries of each datacenter in their order, but not those of different ones. */
export function keyOf({ source, receiver, epoch }: Dependency): string {
  return `${source} ${receiver} ${datacenterOf(epoch)}`;
}

export function isAfter(a: EntryId, b: EntryId): boolean {
  return a.epoch === b.epoch ? a.position > b.position : a.epoch > b.epoch;
}
