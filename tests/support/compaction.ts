import type { Engine } from "../../core/storage/embedded/mod.ts";
import { sleep } from "../../core/system/clock.ts";

/** Replaces all segments of an engine that has no timer for its maintenance. */
export function compact(engine: Engine): Promise<void> {
  engine.file!.compact();
  return finishCompaction(engine);
}

export async function finishCompaction(engine: Engine): Promise<void> {
  for (; engine.file!.compactionPauseMs !== undefined; await sleep(0)) engine.maintain();
}
