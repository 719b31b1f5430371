/** Saves and restores search indexes. A server can't return their definitions, so they come from the cluster's state. */
import { parse } from "valibot";
import { sourceReply } from "../../core/backup/backup_source.ts";
import { describeKey, TransferError } from "../../core/backup/errors.ts";
import type { SavedSearch } from "../../core/backup/saved_search.ts";
import { decodeLatin1, encodeLatin1 } from "../../core/lib/bytes.ts";
import { isCreation } from "../../protocols/redis/commands/index_commands.ts";
import type { Client } from "../../protocols/redis/wire/client/client.ts";
import { elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";
import type { Job } from "./job.ts";

export const LIST_INDEXES = ["FT._LIST"];
const UNLISTED = "(the user may not run FT._LIST)";

/** The names in a reply to `LIST_INDEXES`. A server without the module doesn't know the command, so it never denies it. */
export function indexesIn(reply: Reply | undefined): string[] {
  if (reply instanceof ErrorReply) return reply.text.startsWith("NOPERM") ? [UNLISTED] : [];
  return elementsOf(reply).map((name) => typeof name === "string" ? name : decodeLatin1(name as Uint8Array));
}

/** Undefined if there is nothing to save. `listed` is the result of `indexesIn`. */
export function savedSearchOf(commands: SavedSearch["commands"], listed: readonly string[]): SavedSearch | undefined {
  const created = new Set(commands.filter(isCreation).map(([, name]) => name));
  const unsaved = listed.filter((name) => !created.has(name)).sort();
  return commands.length + unsaved.length === 0 ? undefined : { commands, unsaved };
}

/** Throws if the cluster has an index that can't be saved, unless `acceptsUnsaved`. */
export async function readSearch(client: Client, acceptsUnsaved: boolean): Promise<SavedSearch | undefined> {
  const [list] = await client.trySend(0, [LIST_INDEXES]);
  if (list instanceof ErrorReply && indexesIn(list).length === 0) return undefined;
  const source = await client.probe(["DYNO_BACKUP", "SOURCE"]);
  const commands = source === undefined ? [] : parse(sourceReply, JSON.parse(textOf(source))).search ?? [];
  const saved = savedSearchOf(commands, indexesIn(list));
  if (acceptsUnsaved || !saved?.unsaved.length) return saved && { ...saved, unsaved: [] };
  const reason = source === undefined ? "the user may not run DYNO_BACKUP" : "the cluster hasn't recorded them";
  throw new TransferError(
    `can't save the search indexes ${saved.unsaved.join(", ")}, because ${reason}; add --without-indexes`,
  );
}

/** Creates the indexes that the cluster lacks. They index the existing keys in the background. */
export async function restoreSearch({ commands, unsaved }: SavedSearch, { writer, progress }: Job): Promise<void> {
  const labelOf = (name: string) => `the search index ${describeKey(0, encodeLatin1(name))}`;
  const existing = new Set(indexesIn(await writer.client.probe(LIST_INDEXES)));
  const missing = unsaved.filter((name) => !existing.has(name));
  for (const name of missing) writer.fail(labelOf(name), "the backup lacks its definition; see --without-indexes");
  const failed = new Set<string>();
  let count = 0;
  for (const words of commands) {
    const name = words[1]!;
    if (existing.has(name) || failed.has(name)) continue;
    const [reply] = await writer.client.run(0, [words.map(encodeLatin1)]);
    if (!(reply instanceof ErrorReply)) count += Number(isCreation(words));
    else {
      failed.add(name);
      writer.fail(labelOf(name), `${reply.text.slice(0, 200)}; see --without-indexes`);
    }
  }
  if (count > 0) progress.print(`created ${count} search ${count === 1 ? "index" : "indexes"}`);
}
