/** The values of keys as effects: commands that give another replica the same keys. */
import type { Effect } from "../../../../core/effects/effect.ts";
import { decodeLatin1 } from "../../../../core/lib/bytes.ts";
import type { Dataset } from "../../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import { deletionOf, overwrite } from "../../effects/key_commands.ts";
import { dumpFound } from "../../rdb/payload.ts";

/** The effect that sets the key to its current value, or deletes it if it doesn't exist. */
export function copyOf(dataset: Dataset, key: Uint8Array): Effect {
  const { keyspace, strings, number: database } = dataset;
  const name = { database, key: decodeLatin1(key) };
  if (keyspace.peek(key) === 0) return deletionOf(name);
  const { id, type, expiresAt } = keyspace;
  if (type !== KeyType.String) {
    return overwrite(name, "RESTORE", String(expiresAt), dumpFound(dataset), "REPLACE", "ABSTTL");
  }
  const { records, count } = keyspace;
  const value = records.isCold(id)
    ? strings.copy(id)
    : strings.bytesOf(id).subarray(strings.startOf(id), strings.startOf(id) + count);
  return overwrite(name, "SET", value, ...expiresAt === 0 ? [] : ["PXAT", String(expiresAt)]);
}
