/**
 * The changes that clients have made to the users of a cluster. Nodes exchange and store them. For each user the same
 * change wins, in whatever order they arrive (precedence.ts). The text format is:
 *
 *     dropped 1798145800000                           the text is complete: it has all changes up to then that count
 *     loaded 1798145810000                            ACL LOAD: earlier changes don't count any more
 *     file user ann on #1f3... ~* +@read              the ACL file that was loaded then
 *     changed 1798145813377 user ben on #77b... ~b:*  ben has these rights
 *     since 1798145810000                             that change's `Stamp.since`, if it has one
 *     deleted 1798145813999 eve
 *
 * Deletions are dropped once all nodes have them (deletions.ts). The time `dropped` then stands in for them: a change
 * up to that time counts only if the text with that line has its user too. So an old copy can't bring a user back.
 *
 * Times are Unix times in ms, and never equal at one node. All texts have a character for each byte (latin-1).
 */
import { createHash } from "node:crypto";
import { compareChanges, nextStamp, type Stamp } from "../../contracts/precedence.ts";

interface Change extends Stamp {
  /** The user's line in an ACL file: `user NAME RULES`. Null if the user is deleted. */
  readonly value: string | null;
}

/** The new changes that `merge` has found. */
export interface Merged {
  /** An ACL file was loaded: all users are to be replaced. */
  readonly isLoaded: boolean;
  /** Users that have changed. */
  readonly names: readonly string[];
  /** The number of the first malformed line, from 1. */
  readonly wrongLine: number | undefined;
}

export class UserChanges {
  #loadedAt = 0;
  #droppedAt = 0;
  /** The times of the deletions that were dropped last without `#droppedAt`. A stored copy may still have them. */
  #forgotten: ReadonlyMap<string, number> = new Map();
  #file: readonly string[] = [];
  readonly #changes = new Map<string, Change>();
  #latest = 0;
  #digest: string | undefined;

  /** The lines of the ACL file that was loaded last. */
  get file(): readonly string[] {
    return this.#file;
  }
  /** When that file was loaded; 0 for never. */
  get loadedAt(): number {
    return this.#loadedAt;
  }
  /** The time of the latest change. */
  get latest(): number {
    return this.#latest;
  }
  get names(): readonly string[] {
    return [...this.#changes.keys()].sort();
  }
  /** The deleted users that the last loaded ACL file doesn't have. */
  get deleted(): readonly string[] {
    const filed = new Set(this.#file.map(nameIn));
    return this.names.filter((name) => this.lineOf(name) === undefined && !filed.has(name));
  }
  lineOf(name: string): string | undefined {
    return this.#changes.get(name)?.value ?? undefined;
  }
  /** When the user was changed last; 0 for never. */
  timeOf(name: string): number {
    return this.#changes.get(name)?.at ?? 0;
  }

  /** A user was changed, or deleted if `line` is undefined. `now` is Unix time in ms. */
  set(name: string, line: string | undefined, now: number, hasSince = false): void {
    const resetAt = Math.max(this.#loadedAt, this.#droppedAt);
    const { at, since } = nextStamp(this.#changes.get(name), this.#next(now), line === undefined, resetAt);
    this.#put(name, { at, since: hasSince ? since : undefined, value: line ?? null });
  }
  /** An ACL file with these lines was loaded. */
  load(lines: readonly string[], now: number): void {
    this.#load(this.#next(now), lines);
  }
  /**
   * Drops the deletions of these users up to the time `at`. No node may have, or make, a change up to that time that
   * this one lacks. A node that `isAlone` leaves no trace, which would delete the users of a cluster that it joins.
   */
  drop(names: readonly string[], at: number, isAlone: boolean): void {
    const dropped = new Set(names).intersection(new Set(this.deleted)).values().filter((name) =>
      this.timeOf(name) <= at
    );
    const times = new Map(dropped.map((name) => [name, this.timeOf(name)]));
    for (const name of times.keys()) this.#changes.delete(name);
    if (isAlone) this.#forgotten = times;
    else this.#droppedAt = Math.max(this.#droppedAt, at);
    this.#changed(at);
  }
  /** Returns the time for a new change. Clocks differ, so it is forced to be after all known changes. */
  #next(now: number): number {
    return Math.max(Math.floor(now), this.#latest + 1);
  }
  #put(name: string, change: Change): void {
    this.#changes.set(name, change);
    this.#changed(change.at);
  }
  #load(at: number, lines: readonly string[]): void {
    this.#loadedAt = at;
    this.#file = lines;
    for (const [name, change] of this.#changes) if (this.#isBeforeLoad(change)) this.#changes.delete(name);
    this.#changed(at);
  }
  #isBeforeLoad({ at, since = at }: Stamp): boolean {
    return at <= this.#loadedAt || since < this.#loadedAt;
  }
  #changed(at: number): void {
    this.#latest = Math.max(this.#latest, at);
    this.#digest = undefined;
  }

  /** Merges the newer changes from the text that another node has written. */
  merge(text: string): Merged {
    let isLoaded = false;
    let wrongLine: number | undefined;
    const names = new Set<string>();
    const listed = new Set<string>();
    let droppedAt = 0;
    const lines = text.split("\n");
    for (let i = 0; i < lines.length; i++) {
      const [, kind, time, rest] = /^(dropped|loaded|changed|deleted) (\d{1,16}) ?(.*)$/s.exec(lines[i]!) ?? [];
      const at = Number(time);
      if (kind === "dropped") {
        droppedAt = at;
        continue;
      }
      if (kind === "loaded") {
        const file: string[] = [];
        while (lines[i + 1]?.startsWith("file ")) file.push(lines[++i]!.slice("file ".length));
        const isLater = at === this.#loadedAt ? file.join() > this.#file.join() : at > this.#loadedAt;
        if (isLater) this.#load(at, file);
        isLoaded ||= isLater;
        continue;
      }
      const name = kind === "changed" ? nameIn(rest!) : kind === "deleted" && rest ? rest : undefined;
      if (name === undefined) {
        if (lines[i] !== "") wrongLine ??= i + 1;
        continue;
      }
      const since = /^since \d{1,16}$/.test(lines[i + 1] ?? "")
        ? Number(lines[++i]!.slice("since ".length))
        : undefined;
      const [change, last] = [{ at, since, value: kind === "changed" ? rest! : null }, this.#changes.get(name)];
      listed.add(name);
      const isKnown = last === undefined
        ? at <= (this.#forgotten.get(name) ?? this.#droppedAt)
        : !isNewer(change, last);
      if (this.#isBeforeLoad(change) || isKnown) continue;
      this.#put(name, change);
      names.add(name);
    }
    const changed = [...names].filter((name) => this.#changes.has(name));
    return { isLoaded, names: [...changed, ...this.#dropMissing(listed, droppedAt)], wrongLine };
  }
  /** Drops the changes up to `at` that a complete text lacks. Returns the users whose deletion this node had missed. */
  #dropMissing(listed: ReadonlySet<string>, at: number): readonly string[] {
    const missing = [...this.#changes].filter(([name, change]) => change.at <= at && !listed.has(name));
    for (const [name] of missing) this.#changes.delete(name);
    if (missing.length > 0 || at > this.#droppedAt) this.#changed(at);
    this.#droppedAt = Math.max(this.#droppedAt, at);
    return missing.filter(([, { value }]) => value !== null).map(([name]) => name);
  }

  /** Serializes all changes. */
  write(): string {
    return (this.#droppedAt === 0 ? "" : `dropped ${this.#droppedAt}\n`) + this.writeChanges();
  }
  /** Serializes the changes of these users, or of all. Merging the text never drops a change. */
  writeChanges(names?: readonly string[]): string {
    const loaded = names !== undefined || this.#loadedAt === 0
      ? []
      : [`loaded ${this.#loadedAt}`, ...this.#file.map((line) => `file ${line}`)];
    const changed = (names ?? this.names).map((name) => {
      const { at, since, value } = this.#changes.get(name)!;
      if (value === null) return `deleted ${at} ${name}`;
      return `changed ${at} ${value}${since === undefined ? "" : `\nsince ${since}`}`;
    });
    return [...loaded, ...changed].map((line) => `${line}\n`).join("");
  }
  /** A digest that is the same at nodes with the same changes; empty if there are none. */
  get digest(): string {
    return this.#digest ??= digestOf(this.write());
  }
}

/** The name in a line of an ACL file. */
export function nameIn(line: string): string | undefined {
  return /^user ([^ ]+) /.exec(line)?.[1];
}
function digestOf(text: string): string {
  return text === "" ? "" : createHash("sha256").update(text, "latin1").digest("hex").slice(0, 16);
}
/** A tie is broken by the lines themselves, as at all other nodes. */
function isNewer(a: Change, b: Change): boolean {
  const order = compareChanges({ ...a, value: null }, { ...b, value: null });
  return order === 0 ? (a.value ?? "") > (b.value ?? "") : order > 0;
}
