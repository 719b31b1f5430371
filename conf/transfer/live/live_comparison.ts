/**
 * Compares a server with the cluster while both change. A key differs only if it had the same value at the server
 * before and after the import has caught up, and a different value in the cluster in between.
 */
import { compareKeys, type Comparison } from "../comparison.ts";
import type { Job } from "../job.ts";
import { sizeOf } from "../key_writer.ts";
import { countKeys, KeyReader, type ReadKey, scanKeys } from "../keys.ts";
import { findDifference } from "../values.ts";
import type { Importer } from "./importer.ts";

const ATTEMPTS = 5;
/** Keys that seem to differ are compared again together. */
const SUSPECTS_MAX = 500;

export async function compareServer(importer: Importer, job: Job, comparison: Comparison): Promise<void> {
  const { selection, progress, writer: { limits: { reader: cluster } } } = job;
  const source = await KeyReader.of(importer.client);
  const differences = (database: number, read: readonly ReadKey[]) =>
    compareKeys(cluster, database, read, source.isExact);

  const recheck = async (database: number, keys: readonly Uint8Array[]) => {
    for (let attempt = 0; attempt < ATTEMPTS && keys.length > 0; attempt++) {
      const changing: Uint8Array[] = [];
      for await (const before of source.read(database, keys)) {
        await importer.catchUp();
        const found = await differences(database, before);
        const after = (await Array.fromAsync(source.read(database, before.map(({ key }) => key)))).flat();
        for (const [i, { key, entry }] of before.entries()) {
          if (found[i] === undefined) continue;
          const hasChanged = findDifference(entry, after[i]!.entry, Date.now(), source.isExact ? 0 : 2) !== undefined;
          // A key can also have changed, and have changed back.
          if (hasChanged || attempt === 0) changing.push(key);
          else comparison.addDifference(database, key, found[i]);
        }
      }
      keys = changing;
    }
    comparison.changing += keys.length;
  };

  const sizes = [...await countKeys(importer.client)].filter(([database]) => selection.hasDatabase(database));
  if (selection.pattern === "*") { for (const [, size] of sizes) progress.total += size; }
  for (const [database] of sizes) {
    const suspects: Uint8Array[] = [];
    for await (const keys of scanKeys(importer.client, database, selection.pattern)) {
      for await (const read of source.read(database, keys)) {
        for (const [i, found] of (await differences(database, read)).entries()) {
          if (found !== undefined) suspects.push(read[i]!.key.slice());
        }
        comparison.compared += read.length;
        await progress.pace(read.length, sizeOf(read.flatMap(({ entry }) => entry ?? [])));
      }
      if (suspects.length >= SUSPECTS_MAX) await recheck(database, suspects.splice(0));
    }
    await recheck(database, suspects);
  }
}

/** Finds the keys of the cluster that none of the servers has. */
export async function findExtraKeys(importers: readonly Importer[], job: Job, comparison: Comparison): Promise<void> {
  const { selection, progress, writer: { client: cluster } } = job;
  const missingAt = async ({ client }: Pick<Importer, "client">, database: number, keys: readonly Uint8Array[]) => {
    const replies = keys.length === 0 ? [] : await client.run(database, keys.map((key) => ["EXISTS", key]));
    return keys.filter((_, i) => replies[i] !== 1);
  };
  const missingAtSource = async (database: number, keys: readonly Uint8Array[]) => {
    for (const importer of importers) keys = await missingAt(importer, database, keys);
    return keys;
  };
  for (const database of (await countKeys(cluster)).keys()) {
    if (!selection.hasDatabase(database)) continue;
    // The source may have no such database.
    const isAtSource = database === 0 || (await Promise.all(importers.map(({ client }) => countKeys(client))))
      .some((sizes) => sizes.has(database));
    for await (const keys of scanKeys(cluster, database, selection.pattern)) {
      progress.add(keys.length, 0);
      let extra: readonly Uint8Array[] = keys;
      if (isAtSource && (extra = await missingAtSource(database, keys)).length > 0) {
        await Promise.all(importers.map((importer) => importer.catchUp()));
        const deleted = new Set(await missingAt({ client: cluster }, database, extra));
        extra = await missingAtSource(database, extra.filter((key) => !deleted.has(key)));
      }
      for (const key of extra) comparison.addExtra(database, key);
    }
  }
}
