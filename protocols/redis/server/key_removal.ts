/** Deletes all keys of a replica set one by one from a Redis server that has others too, or refuses FLUSHDB. */
import type { KeyName } from "../../../core/effects/effect.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Request } from "../../../core/request.ts";
import { type ReplicaCodec, SCAN_START } from "./codec.ts";

export interface KeyRemovalParts {
  readonly codec: ReplicaCodec;
  /** Rejects if the server refuses the request. */
  run(request: Request): Promise<Reply>;
  owns(key: KeyName): boolean;
}

/** Keys that are deleted at once. */
const KEYS_MAX = 1000;

export async function removeKeys(parts: KeyRemovalParts, databases: readonly number[]): Promise<void> {
  const { codec } = parts;
  for (const database of databases) {
    let cursor = SCAN_START;
    do {
      const scan = { database, cursor };
      const page = codec.readCopies([], scan, await parts.run(codec.copyRequest([], scan, KEYS_MAX)));
      const owned = page.names.filter((name) => parts.owns(name));
      if (owned.length > 0) await parts.run(codec.deleteRequest(owned));
      cursor = page.cursor;
    } while (cursor !== SCAN_START);
  }
}
