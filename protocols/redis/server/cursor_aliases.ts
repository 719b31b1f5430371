/**
 * Short numbers that stand for a server's cursors. Only this process knows them, so it mistakes the alias of another
 * process for its own only if it has issued the same number for the same key. To keep that rare, it forgets an alias
 * soon after all scans have continued from it.
 */

/** The number of aliases that stay valid after their use, for clients that repeat a call. */
const USED_MAX = 128;

export interface ServerCursor {
  /** Identifies what is scanned. */
  readonly subject: number;
  /** Identifies the server's process. */
  readonly generation: number;
  readonly cursor: bigint;
}

interface Entry extends ServerCursor {
  readonly alias: number;
  /** The number of scans that got the alias and haven't continued from it. */
  holders: number;
}

const cursorKey = ({ subject, generation, cursor }: ServerCursor) => `${subject} ${generation} ${cursor}`;
const aliasKey = (subject: number, alias: number) => `${subject} ${alias}`;

export class CursorAliases {
  readonly #heldMax: number;
  readonly #propose: (cursor: bigint, attempt: number) => number;
  readonly #byAlias = new Map<string, Entry>();
  readonly #byCursor = new Map<string, Entry>();
  /** Entries with and without holders, oldest first. They are separate so that a fast scan can't evict a slow one. */
  readonly #held = new Set<Entry>();
  readonly #used = new Set<Entry>();

  /** `heldMax` limits the unfinished scans. `propose` is called until it returns a free alias. */
  constructor(heldMax: number, propose: (cursor: bigint, attempt: number) => number) {
    this.#heldMax = heldMax;
    this.#propose = propose;
  }

  /** Returns the alias for a reply. */
  issue(cursor: ServerCursor): number {
    const entry = this.#byCursor.get(cursorKey(cursor)) ?? this.#add(cursor);
    entry.holders++;
    this.#moveTo(this.#held, this.#heldMax, entry);
    return entry.alias;
  }

  /** Returns the server's cursor for a request, or 0 if the scan must restart. */
  resolve(subject: number, generation: number, alias: number): bigint {
    const entry = this.#byAlias.get(aliasKey(subject, alias));
    if (entry === undefined) return 0n;
    if (entry.holders === 0 || --entry.holders === 0) this.#moveTo(this.#used, USED_MAX, entry);
    return entry.generation === generation ? entry.cursor : 0n;
  }

  #add(cursor: ServerCursor): Entry {
    for (let attempt = 0;; attempt++) {
      const entry = { ...cursor, alias: this.#propose(cursor.cursor, attempt), holders: 0 };
      const key = aliasKey(entry.subject, entry.alias);
      if (this.#byAlias.has(key)) continue;
      this.#byAlias.set(key, entry);
      this.#byCursor.set(cursorKey(entry), entry);
      return entry;
    }
  }

  #moveTo(entries: Set<Entry>, max: number, entry: Entry): void {
    this.#held.delete(entry);
    this.#used.delete(entry);
    if (entries.add(entry).size <= max) return;
    const oldest = entries.values().next().value!;
    entries.delete(oldest);
    this.#byAlias.delete(aliasKey(oldest.subject, oldest.alias));
    this.#byCursor.delete(cursorKey(oldest));
  }
}
