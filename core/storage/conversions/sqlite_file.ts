/**
 * Converts the SQLite data file of 0.1 to a segment, and keeps it as `FILE.backup`:
 *
 *     write node.db.next -> fsync it -> rename node.db to node.db.backup -> rename node.db.next to node.db
 *
 * After a crash, the next start begins again, or takes the last step.
 */
import { dirname } from "node:path";
import { encode, equalBytes } from "../../lib/bytes.ts";
import { backupPath, nextPath, reservePath } from "../../system/data_file_names.ts";
import type { FileSystem } from "../../system/file_system.ts";
import type { Logger } from "../../system/logger.ts";
import { Engine, type EngineOptions, IN_MEMORY } from "../embedded/engine.ts";
import { peekHeader, Segment } from "../embedded/file/segment.ts";
import { freeNextPath, takeName } from "../embedded/file/segment_names.ts";
import { SqliteReader } from "./sqlite_reader.ts";

const MAGIC = encode("SQLite format 3\0");
/** The keys are written, and their memory is freed, when their changes have this many bytes. */
const BATCH_BYTES = 1 << 20;

interface Options extends Pick<EngineOptions, "path" | "clock" | "random"> {
  readonly files: FileSystem;
  readonly logger: Logger;
}

/** Does nothing with other files. Throws, with the SQLite file still in place, if it can't be converted. */
export function convertSqliteFile(options: Options): void {
  const { files, path, logger } = options;
  if (!isSqlite(files, path) && !lacksLastStep(files, path)) return;
  using reserve = files.open(reservePath(path), "create");
  if (!reserve.tryLock()) throw new Error("it is in use by another process");
  if (lacksLastStep(files, path)) {
    files.flushFolder(dirname(path));
    return files.rename(nextPath(path), path);
  }
  const backup = backupPath(path);
  if (files.stat(backup) !== undefined) {
    throw new Error(`it must be converted, but the backup file ${backup} already exists: move the backup elsewhere`);
  }
  logger.notice("converting {file} to the format of this version", { file: path });
  const segment = Segment.create(files, freeNextPath(files, path));
  try {
    copy(segment, options);
    segment.sync();
    takeName(files, segment, path, () => files.rename(path, backup));
  } finally {
    segment.close();
  }
  logger.notice("converted {file}; the old file is {backup}", { file: path, backup });
}

function isSqlite(files: FileSystem, path: string): boolean {
  if (!files.stat(path)?.size) return false;
  using file = files.open(path, "read");
  const start = new Uint8Array(MAGIC.length);
  return file.read(start, 0) === start.length && equalBytes(start, 0, start.length, MAGIC);
}

function lacksLastStep(files: FileSystem, path: string): boolean {
  if (files.stat(path) !== undefined || files.stat(backupPath(path)) === undefined) return false;
  return peekHeader(files, nextPath(path))?.number === 1;
}

/** An engine without a file encodes the keys as changes, a batch at a time. */
function copy(segment: Segment, { path, clock, random }: Options): void {
  const engine = new Engine({ path: IN_MEMORY, clock, random });
  const { changes } = engine;
  changes.hasFile = changes.isRecording = true;
  const writeBatch = () => {
    if (!changes.isEmpty) segment.append(changes.out.bytes.subarray(0, changes.out.length), false);
    engine.clear();
    // That drops the record of the removal too.
    changes.clear();
  };
  // SQLite removes its other files when it is closed, unless the database was renamed.
  using reader = new SqliteReader(path);
  engine.expiry.ignoreDuring(() => reader.copyTo(engine, () => changes.out.length > BATCH_BYTES && writeBatch()));
  writeBatch();
}
