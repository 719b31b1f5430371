import type { EntryId } from "../../core/effects/effect.ts";
import type { LogPosition } from "../../core/effects/replica_datastore.ts";

/** The position of a log of epoch 7, as a test sets it. */
export class TestPosition implements LogPosition {
  readonly segmentBytes = 2 ** 20;
  readonly bytes = 0;
  readonly after = 0;
  end = 0;
  uncertainKeys: LogPosition["uncertainKeys"] = [];
  readonly state: LogPosition["state"];

  constructor(changes: Partial<LogPosition["state"]> = {}) {
    this.state = {
      promised: 9,
      candidateFor: 9,
      knowsPromises: true,
      canVote: true,
      isConsistent: true,
      isCopying: false,
      lateEntries: 0,
      epochs: [{ epoch: 7, start: 0, isDegraded: false }],
      base: { version: [], timestamp: 0 },
      ...changes,
    };
  }
  sent(writeCount: number): readonly EntryId[] {
    return [{ epoch: 7, position: this.end + writeCount }];
  }
  baseAt(): never {
    throw new Error("this log has no entries");
  }
  rangeAfter = this.baseAt;
  get baseAtEnd() {
    const last: EntryId = { epoch: 7, position: this.end };
    return { version: [last], timestamp: 1000 + this.end };
  }
}
