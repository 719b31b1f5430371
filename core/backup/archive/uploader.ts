/**
 * Moves objects from the outbox to the store, checks what is stored, and deletes what is obsolete.
 *
 *     upload    reads the object back, and only then drops it from the outbox
 *     audit     lists the store: it finds gaps, missing and obsolete objects, and whether this chain can be restored
 *     recheck   reads an older object (recheck.ts), and notes any damage in the store
 *
 * Faults are derived from the listing, so a restart neither loses one, nor makes an old gap or damage look new.
 */
import type { BackupFault } from "../../contracts/backup.ts";
import { NO_BYTES } from "../../lib/bytes.ts";
import { isSystemError, TransferError, Unavailable } from "../errors.ts";
import type { Store } from "../stores/store.ts";
import { Catalog, describeLastGood } from "./catalog.ts";
import { explainGap, gapsOf } from "./events.ts";
import {
  BadObject,
  type Damage,
  damageName,
  isSameSource,
  NO_PARENT,
  OtherSource,
  pack,
  parseSegment,
  parseSnapshot,
  readObject,
  readTip,
  type Segment,
  timeOf,
  unpack,
} from "./format.ts";
import type { Outbox } from "./outbox.ts";
import { Recheck } from "./recheck.ts";
import type { Recorder } from "./recorder.ts";
import { formatTime } from "./times.ts";

const AUDIT_INTERVAL_MS_MAX = 3_600_000;
/** Damage that leaves the newest moment restorable causes at most one snapshot in this time. */
const DAMAGE_SNAPSHOT_MS = 3_600_000;

export interface UploaderOptions {
  readonly retainMs: number;
  /** The duration of a pass over the stored objects. */
  readonly recheckMs: number;
  readonly notice: (text: string) => void;
  /** True for an object that isn't encrypted for the current recipients. */
  readonly hasOtherKeys?: (name: string) => boolean;
  /** A monotonic clock in ms. */
  readonly now?: () => number;
}

export interface Fault {
  /** Unix ms. */
  readonly time: number;
  readonly text: string;
}

const isStoreError = (error: unknown): error is Error => error instanceof TransferError || isSystemError(error);

export class Uploader {
  /** The store has accepted an object from this process. */
  hasStored = false;
  /** The latest fault of each kind. */
  readonly faults = new Map<BackupFault, Fault>();
  readonly #store: Store;
  readonly #outbox: Outbox;
  readonly #recorder: Recorder;
  readonly #options: UploaderOptions;
  /** The id of the last segment that has left the outbox. */
  #headId: string | undefined;
  /** That segment, if its end can be restored. */
  #restorable: Segment | undefined;
  /** When the last audit ran; undefined if one is due. */
  #auditedAt: number | undefined;
  /** The segments without a parent that have been seen; undefined before the first listing. */
  #roots: ReadonlySet<string> | undefined;
  readonly #obsolete = new Set<string>();
  readonly #now: () => number;
  readonly #recheck: Recheck;
  /** What the last listing has shown. */
  #listed = new Set<string>();
  #damage: readonly Damage[] = [];
  #missing: ReadonlySet<string> = new Set();
  #damageSnapshotAt = -Infinity;

  constructor(store: Store, outbox: Outbox, recorder: Recorder, options: UploaderOptions) {
    this.#store = store;
    this.#outbox = outbox;
    this.#recorder = recorder;
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#recheck = new Recheck(options.recheckMs, this.#now);
  }

  /** The latest time at which the data was in a state that the store has. */
  get storedUntil(): number | undefined {
    const { tip, isIdle } = this.#recorder;
    return isIdle && tip!.id === this.#restorable?.id ? tip!.time : this.#restorable?.to;
  }
  discard(names: readonly string[]): void {
    for (const name of names) this.#obsolete.add(name);
  }

  /** Does the most urgent piece of work. Returns false if there is none. After an error, it can be called again. */
  async step(): Promise<boolean> {
    if (this.#recorder.source === undefined) return false;
    const [segment, other, [obsolete]] = [this.#outbox.find(parseSegment), this.#outbox.find(), this.#obsolete];
    if (this.#roots === undefined) await this.#list();
    // Changes overtake a snapshot, unless they are useless without it.
    else if (segment !== undefined && this.#restorable !== undefined) await this.#upload(segment);
    else if (this.#auditedAt === undefined && (segment === undefined || this.#headId !== undefined)) {
      await this.#audit();
    } else if (other !== undefined) await this.#upload(other);
    // Objects are obsolete only if those that replace them are intact.
    else if (await this.#recheckNext()) return true;
    else if (obsolete !== undefined) await this.#delete(obsolete);
    else if (this.#recheck.needsListing) await this.#audit();
    else return false;
    return true;
  }

  async #upload(name: string): Promise<void> {
    if (this.#obsolete.has(name)) return await this.#outbox.remove(name);
    const [object, segment] = [await this.#outbox.read(name), parseSegment(name)];
    const isStored = object !== undefined;
    if (isStored) await this.#put(name, object.bytes, object.summary);
    else this.#options.notice(`${name} was damaged in ${this.#outbox.folder}, and is lost`);
    this.hasStored ||= isStored;
    await this.#outbox.remove(name);
    if (segment !== undefined) {
      if (segment.parent !== this.#headId) this.#auditedAt = undefined;
      this.#restorable = isStored && segment.parent === this.#restorable?.id ? segment : undefined;
      this.#headId = segment.id;
    }
    const intervalMs = Math.min(AUDIT_INTERVAL_MS_MAX, this.#options.retainMs / 4);
    const isLate = this.#now() - (this.#auditedAt ?? 0) > intervalMs;
    if (isLate || !isStored || parseSnapshot(name)) this.#auditedAt = undefined;
  }
  /** Throws if the store has lost or changed the object. */
  async #put(name: string, bytes: Uint8Array, summary: Uint8Array): Promise<void> {
    await this.#store.put(name, bytes, summary);
    await readObject(this.#store, name).catch((error) => {
      if (!(error instanceof BadObject)) throw error;
      throw new Unavailable(`${this.#store.name}: just after its upload, ${error.message}`);
    });
  }

  /** Returns false if no object is due. */
  async #recheckNext(): Promise<boolean> {
    const name = this.#recheck.take();
    if (name === undefined) return false;
    if (!this.#listed.has(name)) return true;
    // One faulty transfer isn't damage.
    const problem = await this.#findProblem(name) && await this.#findProblem(name);
    if (problem === "missing") {
      // Retention may have deleted it. An audit shows whether it is a loss.
      this.#auditedAt = undefined;
      return true;
    }
    const notes = this.#damage.filter(({ object }) => object === name);
    if (problem === undefined && notes.length > 0) {
      for (const note of notes) await this.#delete(note.name);
      this.#options.notice(`${name} is intact again`);
      this.#auditedAt = undefined;
    } else if (problem instanceof Unavailable) this.#options.notice(`can't check ${name}: ${problem.message}`);
    else if (problem !== undefined && notes.length === 0) await this.#noteDamage(name, problem);
    return true;
  }
  async #findProblem(name: string): Promise<Error | "missing" | undefined> {
    try {
      const bytes = await this.#store.get(name);
      if (bytes === undefined) return "missing";
      unpack(name, bytes);
    } catch (error) {
      if (!isStoreError(error)) throw error;
      return error;
    }
  }
  /** If the store refuses all requests, the note fails too, so nothing is taken for damaged. */
  async #noteDamage(object: string, problem: Error): Promise<void> {
    const name = damageName({ foundAt: Date.now(), object });
    await this.#store.put(name, pack(name, NO_BYTES));
    this.#options.notice(problem instanceof BadObject ? problem.message : `can't read ${object}: ${problem.message}`);
    this.#auditedAt = this.#restorable = undefined;
    this.#obsolete.clear();
    this.#onDamage();
  }
  #onDamage(): void {
    if (this.#now() - this.#damageSnapshotAt < DAMAGE_SNAPSHOT_MS) return;
    this.#damageSnapshotAt = this.#now();
    this.#recorder.wantsSnapshot = true;
  }

  /** A store that forbids deletions must not delay uploads, so the next audit tries again. */
  async #delete(name: string): Promise<void> {
    try {
      await this.#store.remove(name);
      this.#obsolete.delete(name);
      this.#listed.delete(name);
    } catch (error) {
      if (!isStoreError(error)) throw error;
      this.#options.notice(`can't delete old objects: ${error.message}`);
      this.#obsolete.clear();
    }
  }

  async #audit(): Promise<void> {
    const { retainMs, notice, hasOtherKeys = () => false } = this.#options;
    this.#headId ??= this.#recorder.tip?.id;
    const catalog = await this.#list();
    const hasNewLoss = await this.#findFaults(catalog);
    const { intact } = catalog;
    const head = intact.find(this.#headId ?? NO_PARENT);
    const { tip, isInSnapshot } = this.#recorder;
    const awaitsSnapshot = tip?.base === undefined || this.#outbox.find(parseSnapshot) !== undefined;
    this.#auditedAt = this.#now();
    if (head !== undefined && intact.periodOf(head) !== undefined) {
      if (this.#restorable === undefined) notice(`${this.#store.name} is restorable up to ${formatTime(head.to)}`);
      this.#restorable = head;
      if (!awaitsSnapshot && intact.neededFor(head).some(hasOtherKeys)) {
        notice("the recipients have changed; taking a snapshot, so that new moments need only their keys");
        tip!.base = undefined;
      }
      // One wrong clock, here or at the nodes, must not delete the archive.
      return this.discard(catalog.obsolete(Math.min(Date.now(), head.to) - retainMs));
    }
    this.#restorable = undefined;
    if (awaitsSnapshot) return;
    if (!isInSnapshot) notice(`${this.#store.name} lacks objects that new changes need; taking a snapshot`);
    tip!.base = undefined;
    const listed = catalog.find(this.#headId ?? NO_PARENT);
    if (hasNewLoss || (listed && catalog.periodOf(listed))) return;
    // Without a snapshot or later objects, the listing can't name what is missing.
    this.#setFault("damage", Date.now(), `objects of the newest moment are missing${describeLastGood(catalog)}`);
  }

  /** Returns true if more objects are missing than before. */
  async #findFaults(catalog: Catalog): Promise<boolean> {
    const [gap, damage] = [gapsOf(catalog).at(-1), catalog.damage.findLast(({ object }) => catalog.names.has(object))];
    if (gap !== undefined && gap.to > (this.faults.get("gap")?.time ?? 0)) {
      const { from, to, reason } = await explainGap(this.#store, catalog, gap);
      this.#setFault("gap", to, `nothing from ${formatTime(from)} to ${formatTime(to)} can be restored: ${reason}`);
    }
    if (damage !== undefined) {
      const { foundAt, object } = damage;
      this.#setFault("damage", foundAt, `${object} is damaged${describeLastGood(catalog, timeOf(object))}`);
    }
    const { missing } = catalog;
    let lost = missing.filter(({ name }) => !this.#missing.has(name));
    // A listing can miss an object that another agent has stored meanwhile.
    if (lost.length > 0) {
      const again = new Set(new Catalog(await this.#store.list()).missing.map(({ name }) => name));
      lost = lost.filter(({ name }) => again.has(name));
    }
    this.#missing = new Set(
      missing.filter((one) => this.#missing.has(one.name) || lost.includes(one)).map(({ name }) => name),
    );
    const last = lost.at(-1);
    if (last === undefined) return false;
    this.#setFault("damage", Date.now(), `${last.name} is missing${describeLastGood(catalog, last.time)}`);
    this.#onDamage();
    return true;
  }
  #setFault(kind: BackupFault, time: number, text: string): void {
    if (time <= (this.faults.get(kind)?.time ?? 0)) return;
    this.faults.set(kind, { time, text });
    this.#options.notice(text);
  }

  /** Throws `OtherSource` if another cluster uses the archive. */
  async #list(): Promise<Catalog> {
    const catalog = new Catalog(await this.#store.list());
    const roots = new Set(catalog.segments.filter(({ parent }) => parent === NO_PARENT).map(({ name }) => name));
    const unseen = this.#roots ? roots.difference(this.#roots) : catalog.segments.slice(-1).map(({ name }) => name);
    for (const name of unseen) {
      const [own, { source = own } = {}] = [this.#recorder.source!, await readTip(this.#store, name)];
      if (!isSameSource(source, own) && !isSameSource(own, source)) throw new OtherSource(source, own);
    }
    this.#roots = roots;
    this.#listed = new Set(catalog.names);
    this.#damage = catalog.damage;
    this.#recheck.onListing(catalog);
    return catalog;
  }
}
