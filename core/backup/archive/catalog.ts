/** What the names of an archive's objects say: which moments can be restored, from what, and what is obsolete. */
import {
  type Damage,
  NO_PARENT,
  parseDamage,
  parseSegment,
  parseSnapshot,
  partsOf,
  type Segment,
  type StoredSnapshot,
  timeOf,
} from "./format.ts";
import { formatTime } from "./times.ts";

export interface Period {
  from: number;
  to: number;
}

/** The snapshots that a segment's unbroken chain leads back to, newest first. */
interface Bases {
  readonly snapshot: StoredSnapshot;
  readonly earlier: Bases | undefined;
  /** The first moment that any of them serves. */
  readonly from: number;
}

/** A snapshot, and the segments that follow it. */
export interface Plan {
  readonly snapshot: StoredSnapshot;
  readonly segments: readonly Segment[];
}

export class Catalog {
  /** Ordered by their ends. Parents come first. */
  readonly segments: readonly Segment[];
  readonly snapshots: readonly StoredSnapshot[];
  readonly names: ReadonlySet<string>;
  /** The notes about damage, oldest first. `names` has neither them, nor necessarily their objects. */
  readonly damage: readonly Damage[];
  readonly #byId: ReadonlyMap<string, Segment>;
  readonly #bases = new Map<Segment, Bases | undefined>();

  constructor(names: Iterable<string>) {
    const all = [...names].sort();
    const own = all.filter((name) => timeOf(name) !== undefined);
    this.damage = all.flatMap((name) => parseDamage(name) ?? []);
    this.names = new Set(own);
    this.snapshots = own.flatMap((name) => parseSnapshot(name) ?? []);
    this.#byId = new Map(own.flatMap((name) => parseSegment(name) ?? []).map((segment) => [segment.id, segment]));
    const whole = new Map(this.snapshots.filter((one) => !this.#missingPart(one)).map((one) => [one.id, one]));
    const children = Map.groupBy(this.#byId.values(), (segment) => this.find(segment.parent));
    const segments = children.get(undefined) ?? [];
    for (const segment of segments) {
      const [snapshot, earlier] = [whole.get(segment.parent), this.#bases.get(this.find(segment.parent)!)];
      this.#bases.set(segment, snapshot ? { snapshot, earlier, from: (earlier ?? snapshot).from } : earlier);
      segments.push(...children.get(segment) ?? []);
    }
    this.segments = segments.sort((a, b) => a.to - b.to);
  }

  /** This catalog without the objects that are known to be damaged. */
  get intact(): Catalog {
    if (this.damage.length === 0) return this;
    return new Catalog(this.names.difference(new Set(this.damage.map(({ object }) => object))));
  }
  without(object: string): Catalog {
    return new Catalog([...this.names, ...this.damage.map(({ name }) => name)].filter((name) => name !== object));
  }
  find(id: string): Segment | undefined {
    return this.#byId.get(id);
  }
  /** The moments of a segment that can be restored, if any. */
  periodOf(segment: Segment): Period | undefined {
    const from = Math.max(segment.from, this.#bases.get(segment)?.from ?? Infinity);
    return from <= segment.to ? { from, to: segment.to } : undefined;
  }
  /** The segment with the newest moment that can be restored. */
  get newest(): Segment | undefined {
    return this.segments.findLast((segment) => this.periodOf(segment));
  }
  get periods(): Period[] {
    const periods: Period[] = [];
    for (const next of this.segments.flatMap((one) => this.periodOf(one) ?? []).sort((a, b) => a.from - b.from)) {
      const last = periods.at(-1);
      if (last === undefined || next.from > last.to) periods.push(next);
      else last.to = Math.max(last.to, next.to);
    }
    return periods;
  }

  /** The objects that restore the end of a segment, newest first. Empty if that can't be restored. */
  neededFor(segment: Segment | undefined): string[] {
    const plan = segment && this.plan(segment.to, segment.id);
    if (plan === undefined) return [];
    return [plan.snapshot.name, ...partsOf(plan.snapshot), ...plan.segments.map(({ name }) => name)].reverse();
  }

  /** How to restore a moment, optionally within a certain segment. Undefined if that isn't possible. */
  plan(time: number, segmentId?: string): Plan | undefined {
    // Frames can share a time, so a segment that ends at that time is the last choice.
    const last = this.segments.findLast((segment) =>
      segment.id === (segmentId ?? segment.id) && time <= segment.to &&
      time >= (this.periodOf(segment)?.from ?? Infinity)
    );
    if (last === undefined) return undefined;
    const [snapshot, segments] = [this.#snapshotFor(last, time), [last]];
    while (segments.at(-1)!.parent !== snapshot.id) segments.push(this.find(segments.at(-1)!.parent)!);
    return { snapshot, segments: segments.reverse() };
  }
  #snapshotFor(segment: Segment, time: number): StoredSnapshot {
    let bases = this.#bases.get(segment)!;
    while (bases.snapshot.from > time) bases = bases.earlier!;
    return bases.snapshot;
  }

  /**
   * The objects that neither the newest moment nor any since `cutoff` needs. If they are deleted in this order, an
   * interruption leaves no snapshot with missing objects.
   */
  obsolete(cutoff: number): string[] {
    const horizon = this.intact.#horizon(cutoff);
    const names = [...this.snapshots.map(({ name }) => name), ...this.names];
    const notes = this.damage.filter(({ object }) => !this.names.has(object)).map(({ name }) => name);
    return [...new Set(names)].filter((name) => timeOf(name)! < horizon).concat(notes);
  }
  #horizon(cutoff: number): number {
    let horizon = cutoff = Math.min(cutoff, this.newest?.to ?? 0);
    for (const segment of this.segments) {
      const period = this.periodOf(segment);
      if (period === undefined || period.to < cutoff) continue;
      horizon = Math.min(horizon, this.#snapshotFor(segment, Math.max(cutoff, period.from)).start);
    }
    return horizon;
  }

  /** The objects that others refer to, and that retention can't have deleted. `*` stands for unknown parts of names. */
  get missing(): { readonly name: string; readonly time: number }[] {
    const horizon = this.snapshots[0]?.start ?? Infinity;
    const orphans = this.segments.filter(({ parent, from }) =>
      parent !== NO_PARENT && from >= horizon && !this.#byId.has(parent)
    );
    return [
      ...orphans.map(({ from, parent }) => ({ name: `changes-*-${from}-${parent}-*.gz`, time: from })),
      ...this.snapshots.flatMap((snapshot) => {
        const name = this.#missingPart(snapshot);
        return name === undefined ? [] : { name, time: snapshot.start };
      }),
    ];
  }
  #missingPart(snapshot: StoredSnapshot): string | undefined {
    return partsOf(snapshot).find((name) => !this.names.has(name));
  }
}

/** The end of an error about `time`: it names the last moment up to then that needs no missing or damaged object. */
export function describeLastGood({ intact }: Catalog, time = Infinity): string {
  const period = intact.periods.findLast(({ from }) => from <= time);
  if (period === undefined) return "; no earlier moment can be restored";
  if (period.to > time) return "; other objects replace it";
  return `; the last good moment before it is ${formatTime(period.to)}`;
}
