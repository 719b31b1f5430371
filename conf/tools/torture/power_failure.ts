/**
 * Simulates what a machine can do to the files of a node. In a power failure, the process is killed, and its data file
 * loses everything after the last fsync. The file records how much of it has been fsynced (segment.ts), and is truncated
 * there.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Seal } from "../../../core/storage/embedded/file/seal.ts";
import { Segment } from "../../../core/storage/embedded/file/segment.ts";
import { hasSuccessor } from "../../../core/storage/embedded/file/segment_names.ts";
import { denoFileSystem } from "../../../core/system/deno_file_system.ts";
import { sleep } from "../../../core/system/clock.ts";

const POLL_MS = 5;
const WRITE_MS_MAX = 1_000;

/**
 * Calls `kill` to end the processes that write `paths`, and truncates the files. Returns the number of bytes lost.
 *
 * Without `data_store_sync: full`, only the next batch records an fsync. Truncating in between would remove durable data,
 * so nothing is lost unless a batch was written since the header last changed.
 */
export async function failPower(paths: readonly string[], kill: () => Promise<void>): Promise<number> {
  const before = paths.map(inspect);
  const deadline = performance.now() + WRITE_MS_MAX;
  while (paths.some((path, i) => inspect(path)?.changedAt === before[i]?.changedAt) && performance.now() < deadline) {
    await sleep(POLL_MS);
  }
  await kill();
  return paths.reduce((sum, path, i) => sum + dropUnsynced(path, before[i]), 0);
}

function dropUnsynced(path: string, before: ReturnType<typeof inspect>): number {
  reboot(path);
  const after = inspect(path);
  if (before === undefined || after?.number !== before.number || after.first !== before.first) return 0;
  const { flushedBytes, size, hasHole } = readBatches(path);
  if (!hasHole && size <= before.fileBytes) return 0;
  Deno.truncateSync(path, flushedBytes);
  return size - flushedBytes;
}
/** A real machine gets another boot id. */
function reboot(path: string): void {
  const seal = new Seal(denoFileSystem, path);
  seal.distrustCache();
  seal.close();
}

/**
 * Takes a snapshot of the volume of a node that is frozen. The result restores it when the node is down, into the same
 * files, so that nothing in them shows it. `paths` are its data files.
 */
export function snapshotVolume(folder: string, paths: readonly string[]): () => void {
  const list = () =>
    readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name));
  const copies = new Map(list().map((path) => [path, Deno.readFileSync(path)]));
  return () => {
    for (const path of list()) if (!copies.has(path)) Deno.removeSync(path);
    for (const [path, bytes] of copies) Deno.writeFileSync(path, bytes, { mode: 0o600 });
    paths.forEach(reboot);
  };
}

/** Reads the header and size of the current segment. Returns undefined while segments are being switched. */
function inspect(path: string): Record<"number" | "first" | "fileBytes" | "changedAt", number> | undefined {
  if (hasSuccessor(denoFileSystem, path)) return undefined;
  try {
    const segment = Segment.open(denoFileSystem, path);
    const { header: { number, first }, status: { size: fileBytes, changedAt } } = segment;
    segment.close();
    return { number, first, fileBytes, changedAt };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** `size` is the end of the last whole batch. With `full`, a hole follows it, whose head records each fsync at once. */
function readBatches(
  path: string,
): { readonly flushedBytes: number; readonly size: number; readonly hasHole: boolean } {
  const segment = Segment.open(denoFileSystem, path);
  try {
    const { fileBytes } = segment;
    const cut = segment.read(() => {}, true);
    return { flushedBytes: segment.recordedSynced, size: segment.size, hasHole: cut === 0 && fileBytes > segment.size };
  } finally {
    segment.close();
  }
}
