import type { FileSystem } from "../../../system/file_system.ts";
import type { BackgroundWork } from "./background_work.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { FileCondition } from "./file_condition.ts";
import type { OrderedSteps } from "./ordered_steps.ts";
import type { Seal } from "./seal.ts";
import type { SegmentChain } from "./segment_chain.ts";

/** What the parts that change a data file share (data_file.ts). */
export interface FileParts {
  readonly files: FileSystem;
  readonly path: string;
  readonly buffer: ChangeBuffer;
  readonly segments: SegmentChain;
  readonly space: DiskSpace;
  readonly seal: Seal;
  readonly steps: OrderedSteps;
  readonly background: BackgroundWork;
  readonly condition: FileCondition;
}
