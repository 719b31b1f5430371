/** The log of denied requests and failed logins (ACL LOG). */
import { decode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Clock } from "../../../core/system/clock.ts";

export interface LogEntry {
  readonly reason: "auth" | "command" | "key" | "channel";
  readonly context: "toplevel" | "multi" | "lua";
  /** The denied command, key or channel. Like `username`, it is in latin-1. */
  readonly object: string;
  readonly username: string;
  /** The client's line in CLIENT LIST. */
  readonly client: string;
  readonly count: number;
  /** When the event last occurred, in monotonic ms. */
  readonly at: number;
  readonly firstAt: number;
  readonly id: number;
}

/** An event is merged with an equal entry that is at most this old and among the newest ones. */
const SAME_MS = 60_000;
const SAME_ENTRIES = 10;
/** Two readings of the clocks can differ by this much without an adjustment. */
const JITTER_MS = 50;

/** The line of a client of which only the user is known. Client libraries expect all fields of Redis 7.0. */
export function unknownClient(username: string): string {
  return "id=0 addr=?:0 laddr=?:0 fd=-1 name= age=0 idle=0 flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 qbuf=0 qbuf-free=0 " +
    "argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events= cmd=NULL " +
    `user=${decode(encodeLatin1(username))} redir=-1 resp=2`;
}

export class AclLog {
  /** The entries, newest first. */
  entries: readonly LogEntry[] = [];
  /** `acllog-max-len`. */
  lengthMax = 128;
  /** The number of events for each reason since CONFIG RESETSTAT. */
  readonly counts = new Map<LogEntry["reason"], number>();
  #nextId = 0;
  /** Wall time minus monotonic time, in ms. */
  #offset = -Infinity;

  note(entry: Omit<LogEntry, "count" | "firstAt" | "id">): void {
    this.counts.set(entry.reason, (this.counts.get(entry.reason) ?? 0) + 1);
    const same = this.entries.slice(0, SAME_ENTRIES).find(({ reason, context, object, username, at }) =>
      reason === entry.reason && context === entry.context && object === entry.object && username === entry.username &&
      entry.at - at <= SAME_MS
    );
    const others = this.entries.filter((other) => other !== same);
    const { id, firstAt } = same ?? { id: this.#nextId++, firstAt: entry.at };
    const entries = [{ ...entry, id, firstAt, count: (same?.count ?? 0) + 1 }, ...others];
    this.entries = same === undefined ? entries.slice(0, this.lengthMax) : entries;
  }
  /** Converts a monotonic time. The result stays the same until the wall clock is adjusted. */
  wallOf(at: number, clock: Pick<Clock, "now" | "wall">): number {
    const offset = clock.wall() - clock.now();
    if (Math.abs(offset - this.#offset) > JITTER_MS) this.#offset = offset;
    return Math.round(at + this.#offset);
  }
  clear(): void {
    this.entries = [];
  }
}
