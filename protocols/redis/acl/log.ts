/** What users were refused (ACL LOG). */
export interface LogEntry {
  readonly reason: "auth" | "command" | "key" | "channel";
  readonly context: "toplevel" | "multi" | "lua";
  /** What was refused, in latin-1 like the name. */
  readonly object: string;
  readonly username: string;
  /** A line of CLIENT LIST. */
  readonly client: string;
  readonly count: number;
  /** Monotonic ms. */
  readonly at: number;
}

/** An event is merged with an equal entry that is at most this old and among the newest ones. */
const SAME_MS = 60_000;
const SAME_ENTRIES = 10;

export class AclLog {
  /** The newest first. */
  entries: readonly LogEntry[] = [];
  /** `acllog-max-len`. */
  lengthMax = 128;

  note(entry: Omit<LogEntry, "count">): void {
    const same = this.entries.slice(0, SAME_ENTRIES).find(({ reason, context, object, username, at }) =>
      reason === entry.reason && context === entry.context && object === entry.object && username === entry.username &&
      entry.at - at <= SAME_MS
    );
    const others = this.entries.filter((other) => other !== same);
    const entries = [{ ...entry, count: (same?.count ?? 0) + 1 }, ...others];
    this.entries = same === undefined ? entries.slice(0, this.lengthMax) : entries;
  }
  clear(): void {
    this.entries = [];
  }
}
