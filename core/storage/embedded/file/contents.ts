import type { Items } from "../data_types/items.ts";
import type { Dataset, DatasetParts } from "../dataset.ts";
import type { Defragmentation } from "../defragmentation.ts";
import type { Eviction } from "../eviction.ts";
import type { Libraries } from "../libraries.ts";
import type { Usage } from "../memory/usage.ts";
import type { ChangeBuffer } from "./change_buffer.ts";

/** The part of `Engine` that its file fills and copies. */
export interface Contents extends DatasetParts {
  readonly changes: ChangeBuffer;
  readonly usage: Usage;
  readonly eviction: Eviction;
  readonly defragmentation: Defragmentation;
  readonly items: Items;
  readonly libraries: Libraries;
  readonly storedDatasets: readonly Dataset[];
  readonly staging: Dataset | undefined;
  readonly keyCount: number;
  readonly dataBytes: number;
  dataset(number: number): Dataset;
  clear(): void;
}
