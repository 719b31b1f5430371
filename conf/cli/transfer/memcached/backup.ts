/** Reads all items of a Memcached cluster for a backup: first their keys, then each item once. */
import { TransferError } from "../../../../core/backup/errors.ts";
import type { TopologyBody } from "../../../../core/reports/admin_bodies.ts";
import type { WriteKeys } from "../../../transfer/backup.ts";
import { NameList, type SourceParts } from "../../../transfer/backup_sources.ts";
import { RdbWriter } from "../../../transfer/files/rdb_writer.ts";
import { localNodesOf } from "../cluster.ts";
import { BATCH_KEYS, findUnlisted, readItems, scanKeys, statsOf } from "./items.ts";

/** @throws {TransferError} if the cluster can't list its items. */
export async function itemWriterOf(topology: TopologyBody, parts: SourceParts): Promise<WriteKeys> {
  const { client, progress, whileComplete } = parts;
  const problem = await findUnlisted(client, topology);
  if (problem !== undefined) throw new TransferError(problem);
  return async (file, folder) => {
    const writer = new RdbWriter(file, false, Date.now());
    writer.markAsMemcached();
    const keysMax = (1 + Number((await statsOf(client)).get("curr_items"))) * localNodesOf(topology).length;
    const names = await whileComplete(async () => {
      await Deno.remove(folder, { recursive: true }).catch(() => {});
      await Deno.mkdir(folder, { mode: 0o700 });
      const names = new NameList(`${folder}/keys`, keysMax);
      progress.begin("listing");
      for await (const keys of scanKeys(client)) await progress.pace(keys.length, names.add(keys));
      names.flush();
      return names;
    });
    progress.begin("saving");
    const batchKeys = Math.min(BATCH_KEYS, progress.batchLimit.keys);
    for (const keys of names.groups()) {
      for (let i = 0; i < keys.length; i += batchKeys) {
        const entries = (await readItems(client, keys.slice(i, i + batchKeys))).filter((entry) => entry !== undefined);
        await progress.pace(entries.length, writer.write(entries));
      }
    }
    return writer;
  };
}
