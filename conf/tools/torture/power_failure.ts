/**
 * Simulates a power failure: the process is killed, and its data file loses everything after the last fsync. Each batch
 * records how much of the file had been fsynced when it was written (segment.ts); the file is truncated there.
 */
import { FIXED_BYTES, readFixed } from "../../../core/lib/binary_codec.ts";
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
 * The engine also fsyncs when it starts or deletes a segment, but only the next batch records that. Truncating in
 * between would remove durable data, so nothing is lost unless a batch was written since the header last changed.
 */
export async function failPower(paths: readonly string[], kill: () => Promise<void>): Promise<number> {
  const before = paths.map(inspect);
  const deadline = performance.now() + WRITE_MS_MAX;
  while (paths.some((path, i) => inspect(path)?.fileBytes === before[i]?.fileBytes) && performance.now() < deadline) {
    await sleep(POLL_MS);
  }
  await kill();
  return paths.reduce((sum, path, i) => sum + dropUnsynced(path, before[i]), 0);
}

function dropUnsynced(path: string, before: ReturnType<typeof inspect>): number {
  // A real power failure changes the boot id.
  const seal = new Seal(denoFileSystem, path);
  seal.distrustCache();
  seal.close();
  const after = inspect(path);
  if (before === undefined || after?.number !== before.number || after.first !== before.first) return 0;
  const { flushedBytes, size } = readBatches(path);
  if (size <= before.fileBytes) return 0;
  Deno.truncateSync(path, flushedBytes);
  return after.fileBytes - flushedBytes;
}

/** Reads the header and size of the current segment. Returns undefined while segments are being switched. */
function inspect(path: string): Record<"number" | "first" | "fileBytes", number> | undefined {
  if (hasSuccessor(denoFileSystem, path)) return undefined;
  try {
    const segment = Segment.open(denoFileSystem, path);
    const { header: { number, first }, fileBytes } = segment;
    segment.close();
    return { number, first, fileBytes };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** `size` is the end of the last whole batch. */
function readBatches(path: string): { readonly flushedBytes: number; readonly size: number } {
  const segment = Segment.open(denoFileSystem, path);
  try {
    let flushedBytes = Math.max(segment.size, segment.header.extension?.flushed ?? 0);
    // `synced` is the last field before the changes of a batch.
    segment.read((bytes, start) => flushedBytes = Math.max(flushedBytes, readFixed(bytes, start - FIXED_BYTES)), true);
    return { flushedBytes, size: segment.size };
  } finally {
    segment.close();
  }
}
