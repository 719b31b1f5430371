/**
 * Moves objects from the outbox to the store, and deletes obsolete ones. An audit lists the store: it finds what is
 * obsolete, and whether this follower's chain can still be restored. Only a start or an upload causes an audit, so an
 * idle follower sends no request.
 */
import { Catalog } from "./catalog.ts";
import type { Store } from "../stores/store.ts";
import { isSameSource, NO_PARENT, OtherSource, parseSegment, parseSnapshot, readTip, type Segment } from "./format.ts";
import type { Outbox } from "./outbox.ts";
import type { Recorder } from "./recorder.ts";
import { isSystemError, TransferError } from "../../client/errors.ts";
import { formatTime } from "./times.ts";

const AUDIT_INTERVAL_MS_MAX = 3_600_000;

interface UploaderOptions {
  readonly retainMs: number;
  readonly notice: (text: string) => void;
}

export class Uploader {
  /** The store has accepted an object from this process. */
  hasStored = false;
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

  constructor(store: Store, outbox: Outbox, recorder: Recorder, options: UploaderOptions) {
    this.#store = store;
    this.#outbox = outbox;
    this.#recorder = recorder;
    this.#options = options;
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
    else if (obsolete !== undefined) await this.#delete(obsolete);
    else return false;
    return true;
  }

  async #upload(name: string): Promise<void> {
    if (this.#obsolete.has(name)) return await this.#outbox.remove(name);
    const [bytes, segment] = [await this.#outbox.read(name), parseSegment(name)];
    if (bytes === undefined) this.#options.notice(`${name} was damaged in ${this.#outbox.folder}, and is lost`);
    else await this.#store.put(name, bytes);
    this.hasStored ||= bytes !== undefined;
    await this.#outbox.remove(name);
    if (segment !== undefined) {
      if (segment.parent !== this.#headId) this.#auditedAt = undefined;
      this.#restorable = bytes !== undefined && segment.parent === this.#restorable?.id ? segment : undefined;
      this.#headId = segment.id;
    }
    const intervalMs = Math.min(AUDIT_INTERVAL_MS_MAX, this.#options.retainMs / 4);
    const isLate = performance.now() - (this.#auditedAt ?? 0) > intervalMs;
    if (isLate || bytes === undefined || parseSnapshot(name)) this.#auditedAt = undefined;
  }

  /** A store that forbids deletions must not delay uploads, so the next audit tries again. */
  async #delete(name: string): Promise<void> {
    try {
      await this.#store.remove(name);
      this.#obsolete.delete(name);
    } catch (error) {
      if (!(error instanceof TransferError) && !isSystemError(error)) throw error;
      this.#options.notice(`can't delete old objects: ${error.message}`);
      this.#obsolete.clear();
    }
  }

  async #audit(): Promise<void> {
    const { retainMs, notice } = this.#options;
    this.#headId ??= this.#recorder.tip?.id;
    const catalog = await this.#list();
    const head = catalog.find(this.#headId ?? NO_PARENT);
    const { tip, isInSnapshot } = this.#recorder;
    this.#auditedAt = performance.now();
    if (head !== undefined && catalog.periodOf(head) !== undefined) {
      if (this.#restorable === undefined) notice(`${this.#store.name} is restorable up to ${formatTime(head.to)}`);
      this.#restorable = head;
      // One wrong clock, here or at the nodes, must not delete the archive.
      return this.discard(catalog.obsolete(Math.min(Date.now(), head.to) - retainMs));
    }
    this.#restorable = undefined;
    if (tip?.base === undefined || this.#outbox.find(parseSnapshot) !== undefined) return;
    if (!isInSnapshot) notice(`${this.#store.name} lacks objects that new changes need; taking a snapshot`);
    tip.base = undefined;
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
    return catalog;
  }
}
