/**
 * Finds the collections whose expiry time may differ between datacenters although their parts were merged. A collection
 * is deleted with its last part, and one that is created again has no expiry time. With an addition and a removal in
 * different orders, only one datacenter may have seen it empty.
 *
 * A collection was never empty if it has more parts than were added meanwhile. Otherwise it is settled, which costs no
 * more than these additions did.
 */
import { decodeLatin1 } from "../../../lib/bytes.ts";
import { toKeyName } from "../../log/entry_log.ts";
import { isNewer, type Time } from "../../log/key_changes.ts";
import { Reading } from "../base/local_reads.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { ConflictedKeys } from "./conflicted_keys.ts";
import type { RecentChanges } from "./recent_changes.ts";

interface CountingReplica extends SharedReplica {
  readonly datacenters: {
    readonly changes: Pick<RecentChanges, "countAddedSince">;
    readonly conflicts: Pick<ConflictedKeys, "add">;
  };
}

/** Any more keys are settled without counting their parts. */
const KEYS_MAX = 100_000;
const KEYS_AT_ONCE = 2000;

export class EmptiedKeys {
  readonly #replica: CountingReplica;
  /** The type of each key, and the time of its oldest late change. */
  readonly #suspects = new Map<string, { readonly type: string; readonly time: Time }>();
  #readCount = 0;

  constructor(replica: CountingReplica) {
    this.#replica = replica;
  }

  /** The number of keys that haven't been checked yet. */
  get size(): number {
    return this.#suspects.size + this.#readCount;
  }
  /** True if one of these keys hasn't been checked yet. */
  has(isWanted: (name: string) => boolean): boolean {
    return this.#suspects.keys().some(isWanted);
  }
  add(name: string, type: string, time: Time): void {
    const known = this.#suspects.get(name);
    if (known === undefined && this.size >= KEYS_MAX) this.#replica.datacenters.conflicts.add(name, time.timestamp);
    else if (known === undefined || isNewer(known.time, time)) this.#suspects.set(name, { type, time });
  }

  /** Called every heartbeat interval on the primary. */
  tick(): void {
    if (this.#suspects.size > 0) this.#replica.datastore.inOrder(() => this.#count());
  }
  #count(): void {
    const { datastore, node, datacenters: { changes, conflicts } } = this.#replica;
    for (const [name, { type, time }] of this.#suspects.entries().take(KEYS_AT_ONCE)) {
      this.#suspects.delete(name);
      const command = node.protocol.parts?.countCommand(type, toKeyName(name));
      if (command === undefined) continue;
      // After an error, the count is NaN.
      const counted = (count: number) => {
        this.#readCount--;
        const isIntact = count === 0 || (this.#replica.isPrimary && count > changes.countAddedSince(name, time));
        if (!isIntact) conflicts.add(name, time.timestamp);
      };
      const replied = (reply: Uint8Array) => counted(parseInt(decodeLatin1(reply, 1, reply.length)));
      this.#readCount++;
      datastore.read(command, new Reading({ replied, failed: () => counted(NaN) }));
    }
  }
}
