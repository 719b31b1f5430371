/**
 * Merges the keys on which a conditional write has raced with another change. Most races leave all conditions holding,
 * and are merged like any others (recent_changes.ts). Otherwise the key's timeline (log/timeline.ts) decides what is
 * applied (log/corrections.ts).
 *
 * Timelines are only a cache of the log. One is built when its key has a race, and dropped when it is no longer used.
 */
import { isAtNote, isNote, withSeen } from "../../../effects/conditions.ts";
import { continuesKey, type Effect, type EntryId } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { LATE_MS } from "../../../effects/replica_datastore.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { type Correction, correctionOf, isOrderedStep } from "../../log/corrections.ts";
import { type Time, timeOf } from "../../log/key_changes.ts";
import { changesAllKeys, namesOf } from "../../log/merge.ts";
import { type Codecs, hasPart, isAnchor, isKeyExpiry, Seen, type Step } from "../../log/steps.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { STEPS_MAX, Timeline } from "../../log/timeline.ts";
import { VersionVector } from "../../log/version_vector.ts";
import type { KeyIndex } from "./key_index.ts";
import { lowRankOf, Rank } from "../../log/ranks.ts";

const UNUSED_MS = 5000;
/** A step takes about 500 bytes besides its effect. Each timeline counts as `TIMELINE_STEPS` more. */
const CACHED_STEPS_MAX = 100_000;
const TIMELINE_STEPS = 4;
/** The limit on the effects in the cache, in bytes. */
const CACHED_BYTES_MAX = 64 * 2 ** 20;

export interface ConditionalParts extends Codecs {
  now(): number;
  wall(): number;
  lateForm(effect: Effect): Effect;
  onConflict(name: string, rank: number): void;
  onMayBeEmptied(name: string, type: string, time: Time): void;
}

interface Cached {
  readonly timeline: Timeline;
  /** It has the key's entries in `(start, end]`. */
  readonly start: number;
  end: number;
  /** The entries that it got before they were logged. */
  readonly unlogged: Map<string, EntryId>;
  /** How many entries of the running batch it has been offered. */
  batchCount: number;
  /** Its share of the cache: 1 would fill that. */
  share: number;
  usedAt: number;
}

/** Adds what this datacenter has seen to the notes among a write's effects. */
export function withSeenEntries(effects: EffectList, log: StoredLog, datacenter: number): EffectList {
  let hasNote = false;
  for (effects.rewind(); !hasNote && effects.next();) hasNote = isAtNote(effects);
  if (!hasNote) return effects;
  const last: EntryId[] = [];
  for (const id of log.version.ids) {
    const other = datacenterOf(id.epoch);
    if (other !== datacenter && id.epoch > (last[other]?.epoch ?? -1)) last[other] = id;
  }
  const seen = Object.values(last);
  return EffectList.of(effects.decode().map((effect) => isNote(effect) ? withSeen(effect, seen) : effect));
}

export class ConditionalWrites {
  readonly #log: StoredLog;
  readonly #index: KeyIndex;
  readonly #parts: ConditionalParts;
  /** In the order of their last use. */
  readonly #cached = new Map<string, Cached>();
  #share = 0;
  /** The entries of the running batch that have been merged, of which `#batchNames` has the first `#batchCount`. */
  #batch: readonly Entry[] = [];
  #batchCount = 0;
  /** Their indexes by key. The empty name stands for all keys. */
  readonly #batchNames = new Map<string, number[]>();
  /** The timelines that the running batch has used. */
  readonly #current = new Set<string>();

  constructor(log: StoredLog, index: KeyIndex, parts: ConditionalParts) {
    this.#log = log;
    this.#index = index;
    this.#parts = parts;
  }

  clear(): void {
    this.#cached.clear();
    this.#share = 0;
  }
  dropUnused(): void {
    for (const [name, { usedAt }] of this.#cached) {
      if (this.#share <= 1 && this.#parts.now() - usedAt < UNUSED_MS) break;
      this.#drop(name);
    }
  }
  #drop(name: string): void {
    this.#share -= this.#cached.get(name)?.share ?? 0;
    this.#cached.delete(name);
  }

  // ---- Batches
  /** Begins a batch. The caller adds each entry to `merged` once it has been merged. */
  begin(entries: readonly Entry[], merged: readonly Entry[]): void {
    this.#batch = merged;
    const writers = new Set<number>();
    for (const { id, effects } of entries) {
      const note = effects.find(isNote);
      if (note === undefined || writers.has(id.epoch)) continue;
      writers.add(id.epoch);
      this.#index.includeOthers(new VersionVector(new Seen(id, note).within(this.#log.version.ids)));
    }
  }
  end(): void {
    this.#batch = [];
    if (this.#current.size === 0) return;
    this.#batchCount = 0;
    this.#batchNames.clear();
    this.#current.clear();
  }
  /** The merged entries of the running batch that concern the key, from the index `from` on. */
  #unloggedOf(name: string, from: number): readonly Entry[] {
    for (; this.#batchCount < this.#batch.length; this.#batchCount++) {
      const entry = this.#batch[this.#batchCount]!;
      for (const other of new Set(entry.effects.flatMap((effect) => changesAllKeys(effect) ? "" : namesOf(effect)))) {
        const indexes = this.#batchNames.get(other);
        if (indexes === undefined) this.#batchNames.set(other, [this.#batchCount]);
        else indexes.push(this.#batchCount);
      }
    }
    return ["", name].flatMap((other) => {
      const indexes = this.#batchNames.get(other) ?? [];
      return indexes.slice(indexes.findLastIndex((index) => index < from) + 1).map((index) => this.#batch[index]!);
    });
  }

  // ---- Timelines
  /** Returns the key's timeline, with all entries that the datastore has, or gets before the current one. */
  #timelineOf(name: string): Timeline {
    const [log, index] = [this.#log, this.#index];
    const cached = this.#validCacheOf(name) ?? {
      timeline: new Timeline(name, this.#parts, index.since, index.unindexed),
      start: index.start,
      end: 0,
      unlogged: new Map(),
      batchCount: 0,
      share: 0,
      usedAt: 0,
    };
    this.#drop(name);
    this.dropUnused();
    const { timeline } = cached;
    const after = Math.max(cached.end, log.oldest);
    const own = index.get(name)?.positionsSince(after) ?? [];
    const keyless = index.keyless.filter((position) => position > after);
    const positions = keyless.length === 0 ? own : [...new Set([...own, ...keyless])].sort((a, b) => a - b);
    for (const position of positions.splice(0, positions.length - STEPS_MAX)) timeline.lose(log.headAt(position));
    for (const position of positions) {
      if (!cached.unlogged.delete(textOf(log.headAt(position).id))) this.#add(cached, log.at(position));
    }
    cached.end = index.end;
    if (!this.#current.has(name)) {
      cached.unlogged.clear();
      cached.batchCount = 0;
    }
    for (const entry of this.#unloggedOf(name, cached.batchCount)) this.#addUnlogged(cached, entry);
    cached.batchCount = this.#batch.length;
    timeline.applied(timeline.evaluate());
    if (this.#batch.length > 0 || cached.unlogged.size > 0) this.#current.add(name);
    cached.usedAt = this.#parts.now();
    this.#cached.set(name, cached);
    this.#share += cached.share;
    return timeline;
  }
  #validCacheOf(name: string): Cached | undefined {
    const cached = this.#cached.get(name);
    if (cached === undefined || this.#current.has(name)) return cached;
    const { start } = this.#index;
    // The index reaches further back now, or no longer has what follows.
    if (start < cached.start || Math.max(start, this.#log.oldest) > cached.end) return undefined;
    // The datastore may have refused a batch.
    return cached.unlogged.values().every((id) => this.#log.has(id)) ? cached : undefined;
  }
  #add(cached: Cached, entry: Entry): readonly Step[] {
    const steps = cached.timeline.add(entry);
    const bytes = steps.reduce((sum, { effect }) => sum + effect.bytes.length, 0);
    const count = steps.length + (cached.share === 0 ? TIMELINE_STEPS : 0);
    cached.share += count / CACHED_STEPS_MAX + bytes / CACHED_BYTES_MAX;
    return steps;
  }
  #addUnlogged(cached: Cached, entry: Entry): readonly Step[] {
    if (cached.unlogged.has(textOf(entry.id))) return [];
    cached.unlogged.set(textOf(entry.id), entry.id);
    return this.#add(cached, entry);
  }

  // ---- Merging
  /**
   * Adds a received entry to the timelines of these keys. Returns the operations for those keys whose changes can't be
   * merged as if they had no conditions.
   */
  merge(entry: Entry, names: Iterable<string>): ReadonlyMap<string, readonly Effect[]> {
    const arrivals = new Map<string, Arrival>();
    const arrive = (name: string) => {
      const arrival = arrivals.get(name) ?? this.#arrive(name, entry);
      arrivals.set(name, arrival);
      return arrival;
    };
    for (const name of names) arrive(name);
    // A command fails as a whole.
    for (const { guard } of [...arrivals.values()].flatMap(({ steps }) => steps)) {
      if (guard === undefined || guard.holds || guard.isVetoed) continue;
      for (const name of guard.siblings) {
        const { timeline, steps } = arrive(name);
        const own = steps.find((step) => step.guard?.note === guard.note);
        if (own !== undefined) timeline.veto(own);
        timeline.evaluate();
        this.#parts.onConflict(name, Rank.Trusted);
      }
    }
    const operations = new Map<string, readonly Effect[]>();
    for (const [name, arrival] of arrivals) {
      const own = this.#operationsOf(arrival, entry);
      if (own !== undefined) operations.set(name, own);
      arrival.timeline.applied(arrival.from);
    }
    return operations;
  }
  #arrive(name: string, entry: Entry): Arrival {
    const timeline = this.#timelineOf(name);
    const cached = this.#cached.get(name)!;
    const { share } = cached;
    const steps = this.#addUnlogged(cached, entry);
    this.#share += cached.share - share;
    this.#current.add(name);
    return { timeline, steps, from: timeline.evaluate() };
  }
  #operationsOf({ timeline, steps: added, from }: Arrival, entry: Entry): readonly Effect[] | undefined {
    const { name, steps } = timeline;
    const parts = this.#parts;
    const since = Math.max(timeline.since, this.#index.copiedAt);
    const tail = steps.slice(from);
    const isAdded = ({ id }: Step) => id === entry.id;
    const overlaps = (step: Step) => added.some(({ change }) => !change || change.parts.some((p) => hasPart(step, p)));
    const isGuess = (step: Step) =>
      (step.guard?.guessedAt ?? 0) > 0 || (!isAdded(step) && mayHaveFailed(step) && (!step.change || overlaps(step)));
    if (entry.timestamp <= since || tail.some(isGuess)) parts.onConflict(name, entry.timestamp);
    if (tail.some(({ cause, isEffective }) => cause === "report" && isEffective)) parts.onConflict(name, Rank.Trusted);
    // A field's new expiry time also restores its value, which includes this entry if that has been overtaken.
    const mayInclude = (step: Step) =>
      step.isApplied && step.does === "expire" && step.change !== undefined && !isAdded(step) &&
      step.guard?.seen.has(entry.id) === true && overlaps(step);
    if (tail.some(mayInclude)) parts.onConflict(name, lowRankOf(entry));
    for (const step of tail) {
      if (step.isApplied === step.isEffective || isAdded(step)) continue;
      for (const sibling of step.guard?.siblings ?? []) parts.onConflict(sibling, entry.timestamp);
    }
    // A late expiry time is merged by repeating what follows the last overwrite.
    const repeated = added.some(isKeyExpiry) ? steps.slice(Math.max(0, steps.findLastIndex(isAnchor)), from) : [];
    const isSpecial = (step: Step) =>
      step.guard?.holds === false || (step.does === "expire" && step.change !== undefined) ||
      (step.guard !== undefined && step.isApplied !== step.isEffective && !isAdded(step));
    if (added.length === 0 || !(tail.some(isSpecial) || repeated.some(isSpecial))) return undefined;
    if (entry.effects.some(changesAllKeys)) {
      // A flush repeats all newer effects, whatever their conditions.
      for (const step of tail) step.isApplied = !isAdded(step);
    }
    const correction = correctionOf(timeline, from, since, parts);
    this.#check(name, correction, tail, entry);
    return correction.steps.map(({ effect }) => parts.lateForm(effect));
  }
  /** Settles a corrected key that may still differ between the datacenters. */
  #check(name: string, { steps, isExact }: Correction, tail: readonly Step[], entry: Entry): void {
    const parts = this.#parts;
    // A server deletes the key when it gets a past time, so a later renewal does nothing.
    const passed = steps.findIndex(({ expiresAt = Infinity }) => expiresAt < parts.wall() + LATE_MS);
    const mayMissRenewal = passed >= 0 && steps.slice(passed + 1).some(({ does }) => does === "expire");
    if (!isExact || mayMissRenewal || steps.some(mayHaveFailed)) parts.onConflict(name, entry.timestamp);
    // Other datacenters may have settled on another order.
    else if (steps.some(isOrderedStep)) parts.onConflict(name, Rank.Trusted);
    // The counter keeps its expiry time in the datacenter that has found it (recent_changes.ts).
    const [first] = steps;
    const isOfOther = ({ effect, epoch }: Step) =>
      continuesKey(effect) && datacenterOf(epoch) !== datacenterOf(first!.epoch);
    if (first?.does === "delete" && first.cause === "client" && first.guard?.holds !== false && steps.some(isOfOther)) {
      parts.onConflict(name, lowRankOf(entry));
    }
    const isWhole = first?.does === "delete" || first?.does === "store";
    const removal = isWhole ? undefined : [...steps, ...tail].find(({ change }) => change?.verb === "remove");
    if (removal !== undefined) parts.onMayBeEmptied(name, removal.change!.type, timeOf(entry));
  }

  // ---- Questions
  /** The expiry time that the key has last been given, by a write that takes place. */
  expiryOf(name: string): number | undefined {
    const { steps } = this.#timelineOf(name);
    const isOfKey = ({ cause, change }: Step) => cause === "client" && change === undefined;
    return steps.findLast((step) => step.isEffective && isOfKey(step) && step.expiresAt !== undefined)?.expiresAt;
  }
  /** True if all conditions from `time` on hold, both in the log and among only the entries of `version`. */
  holdsSince(name: string, time: Time, version: VersionVector): boolean {
    const whole = this.#timelineOf(name);
    const holds = (timeline: Timeline) =>
      timeline.steps.slice(timeline.indexOf(time)).every(({ guard }) => guard?.holds !== false);
    return holds(whole) && holds(whole.restrictedTo(version));
  }
}

/** A received entry in the timeline of one of its keys. */
interface Arrival {
  readonly timeline: Timeline;
  readonly steps: readonly Step[];
  /** The index of the first of them. */
  readonly from: number;
}

/** True if the step counts as taking place, although its condition may have failed on another key. */
function mayHaveFailed({ guard }: Step): boolean {
  return guard !== undefined && guard.holds && guard.hasOtherTests;
}

function textOf({ epoch, position }: EntryId): string {
  return `${epoch}:${position}`;
}
