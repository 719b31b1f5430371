/** Writes the items of a single backup to a Memcached cluster. */
import { describeKey, TransferError } from "../../../../core/backup/errors.ts";
import { equalBytes } from "../../../../core/lib/bytes.ts";
import type { TopologyBody } from "../../../../core/reports/admin_bodies.ts";
import type { Entry } from "../../../../protocols/redis/rdb/rdb_file.ts";
import { textOf } from "../../../../protocols/redis/wire/client/resp.ts";
import { checkTime } from "../../../transfer/clocks.ts";
import type { RdbFile } from "../../../transfer/files/rdb_reader.ts";
import { sum } from "../../../transfer/keys.ts";
import { amount, count } from "../../shared/format.ts";
import type { ImportFlags } from "../import_command.ts";
import type { TransferSession } from "../session.ts";
import { BATCH_KEYS, findUnlisted, readItems, scanKeys, statsOf, storeCommand } from "./items.ts";

const EXAMPLES_MAX = 10;

/** Counts the keys that have a problem, and keeps the first few. */
class Problems {
  count = 0;
  readonly lines: string[] = [];

  add({ key }: Entry, text: string): void {
    if (this.count++ < EXAMPLES_MAX) this.lines.push(`  ${describeKey(0, key)}: ${text}`);
  }
  print(title: string, { progress }: TransferSession): void {
    for (const line of [title, ...this.lines]) progress.print(line);
  }
}

/** Returns the exit code. `beforeWriting` isn't called in a dry run. */
export async function restoreItems(
  file: RdbFile,
  { onConflict, dryRun, verify }: Partial<ImportFlags>,
  session: TransferSession,
  topology: TopologyBody,
  beforeWriting: () => Promise<void>,
): Promise<number> {
  const { client, progress } = session;
  await checkTime(client.name, async () => 1000 * Number((await statsOf(client)).get("time")), 1_000);
  const unlisted = await findUnlisted(client, topology);
  if (unlisted !== undefined && verify) throw new TransferError(`--verify isn't possible: ${unlisted}`);
  if (onConflict === undefined) await requireEmpty(session, unlisted);
  if (!dryRun) await beforeWriting();
  const [counts, failures] = [{ written: 0, kept: 0 }, new Problems()];
  progress.begin("restoring", sum(file.keys.values()));
  for await (const entries of batchesOf(file, session)) {
    const commands = entries.map((entry) => storeCommand(entry, onConflict === "keep"));
    if (dryRun) counts.written += entries.length;
    for (const [i, reply] of (dryRun ? [] : await client.run(0, commands)).entries()) {
      if (reply === "HD") counts.written++;
      else if (reply === "NS" && onConflict === "keep") counts.kept++;
      else failures.add(entries[i]!, textOf(reply));
    }
  }
  const expired = sum(file.keys.values()) - counts.written - counts.kept - failures.count;
  progress.print(`${dryRun ? "would have restored" : "restored"} ${amount(counts.written, "key")}`);
  if (counts.kept > 0) progress.print(`kept ${amount(counts.kept, "key")} of the cluster`);
  if (expired > 0) progress.print(`skipped ${amount(expired, "expired key")}`);
  if (failures.count > 0) failures.print(`not restored: ${count(failures.count)}`, session);
  return failures.count + (verify ? await compare(file, session) : 0) > 0 ? 1 : 0;
}

async function requireEmpty({ client }: TransferSession, unlisted: string | undefined): Promise<void> {
  const advice = "add --on-conflict replace or --on-conflict keep";
  if (unlisted !== undefined) throw new TransferError(`the cluster may have keys; ${advice}`);
  for await (const keys of scanKeys(client)) {
    if (keys.length > 0) throw new TransferError(`the cluster has keys; ${advice}`);
  }
}

/** Yields the items that haven't expired, at the rate of `--max-rate`. */
async function* batchesOf(file: RdbFile, { progress }: TransferSession): AsyncGenerator<readonly Entry[]> {
  const batchKeys = Math.min(BATCH_KEYS, progress.batchLimit.keys);
  for await (const entries of file.entries()) {
    for (let i = 0; i < entries.length; i += batchKeys) {
      const batch = entries.slice(i, i + batchKeys);
      const live = batch.filter(isLive);
      if (live.length > 0) yield live;
      await progress.pace(batch.length, sum(batch.map(({ body }) => body.length)));
    }
  }
}

function isLive({ expiresAt }: Entry): boolean {
  return expiresAt === 0 || expiresAt > Date.now();
}

/** Returns the number of items that differ from the cluster's. */
async function compare(file: RdbFile, session: TransferSession): Promise<number> {
  const { client, progress } = session;
  const differences = new Problems();
  let compared = 0;
  progress.begin("comparing", sum(file.keys.values()));
  for await (const entries of batchesOf(file, session)) {
    for (const [i, found] of (await readItems(client, entries.map(({ key }) => key))).entries()) {
      const difference = differenceOf(entries[i]!, found);
      if (difference !== undefined) differences.add(entries[i]!, difference);
    }
    compared += entries.length;
  }
  const result = differences.count === 0 ? "no difference" : amount(differences.count, "difference");
  differences.print(`compared ${amount(compared, "key")}: ${result}`, session);
  return differences.count;
}

function differenceOf(entry: Entry, found: Entry | undefined): string | undefined {
  if (found === undefined) return isLive(entry) ? "missing in the cluster" : undefined;
  const [a, b] = [entry.body, found.body];
  if (!equalBytes(a, 0, a.length, b, 0, b.length)) return "has another value or other flags";
  return Math.ceil(entry.expiresAt / 1000) === Math.ceil(found.expiresAt / 1000)
    ? undefined
    : "has another expiry time";
}
