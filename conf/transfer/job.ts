/** What the parts of one import share. */
import { TransferError } from "../../core/backup/errors.ts";
import type { Retries } from "../../protocols/redis/wire/client/client.ts";
import type { Comparison } from "./comparison.ts";
import type { KeyWriter } from "./key_writer.ts";
import type { Selection } from "./keys.ts";
import type { Progress } from "./progress.ts";
import type { ImportState } from "./state.ts";

export interface Job {
  readonly writer: KeyWriter;
  readonly selection: Selection;
  /** The operator expects no search indexes in the cluster. */
  readonly omitsIndexes: boolean;
  readonly progress: Progress;
  readonly retries: Retries;
  /** The saved progress; undefined in a dry run. */
  readonly state: ImportState | undefined;
  /** The result of `--verify`; undefined without that flag. */
  readonly comparison: Comparison | undefined;
}

/** Throws if the source has search indexes, which can't be copied. `found` says what it has. */
export function refuseIndexes({ omitsIndexes }: Job, found: string): void {
  if (omitsIndexes) return;
  throw new TransferError(`${found}, which can't be copied; add --without-indexes, and create them in the cluster`);
}
