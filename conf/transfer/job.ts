/** What the parts of one import share. */
import type { Retries } from "../../protocols/redis/wire/client/client.ts";
import type { Comparison } from "./comparison.ts";
import type { KeyWriter } from "./key_writer.ts";
import type { Selection } from "./keys.ts";
import type { Progress } from "./progress.ts";
import type { ImportState } from "./state.ts";

export interface Job {
  readonly writer: KeyWriter;
  readonly selection: Selection;
  readonly progress: Progress;
  readonly retries: Retries;
  /** The saved progress; undefined in a dry run. */
  readonly state: ImportState | undefined;
  /** The result of `--verify`; undefined without that flag. */
  readonly comparison: Comparison | undefined;
}
