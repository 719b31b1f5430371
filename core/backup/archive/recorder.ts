/** Turns the frames of the feed into the objects of an archive, and decides when a snapshot is due. */
import { bytes as formatSize } from "../../lib/amounts.ts";
import { ByteWriter, NO_BYTES } from "../../lib/bytes.ts";
import type { BackupSource } from "../backup_source.ts";
import { TransferError } from "../errors.ts";
import type { Frame } from "../frames.ts";
import {
  type ArchiveRecord,
  NO_PARENT,
  partName,
  partsOf,
  type Setup,
  snapshotName,
  type Tip,
  writeRecord,
} from "./format.ts";
import { OpenSegment } from "./open_segment.ts";
import type { Outbox } from "./outbox.ts";
import { formatTime } from "./times.ts";

/** The uncompressed size at which an object is closed. */
const OBJECT_BYTES = 8 * 2 ** 20;
/** A flush is stored early, because an operator may want to undo it at once. */
const FLUSH_INTERVAL_MS = 1000;
/** A snapshot is due when the changes are this many times as large as the last one, and have the minimum size. */
const CHANGES_RATIO = 4;
const CHANGED_BYTES_MIN = 256 * 2 ** 20;
const SNAPSHOT_AGE_MS_MAX = 86_400_000;
/** The pause after a failed snapshot doubles, within these limits. */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 300_000;
/** The limit while there is no earlier snapshot, so that the pause lengthens a gap. */
const GAP_PAUSE_MS_MAX = 15_000;

interface Receiving {
  readonly state: "receiving";
  readonly start: number;
  readonly id: string;
  parts: number;
  bytes: number;
  /** The time of the frame `complete`. The snapshot is usable once the changes have reached that time. */
  completeAt: number;
}
type SnapshotState =
  | { readonly state: "none"; readonly notBefore: number }
  | { readonly state: "requested" }
  | Receiving;

export interface RecorderOptions {
  readonly intervalMs: number;
  readonly retainMs: number;
  readonly notice: (text: string) => void;
  /** Called with the parts of a snapshot that has failed. */
  discard(names: readonly string[]): void;
}

export class Recorder {
  /** What the nodes have last reported. Both are set before the first frame. */
  source: BackupSource | undefined;
  setup: Setup | undefined;
  /** The number of snapshots that have failed in a row. */
  failures = 0;
  /** Set to get a snapshot that begins later than now. */
  wantsSnapshot = false;
  readonly #outbox: Outbox;
  readonly #options: RecorderOptions;
  /** Undefined until the first frame, and after a gap. */
  #segment: OpenSegment | undefined;
  #sealedAt = -Infinity;
  #snapshot: SnapshotState = { state: "none", notBefore: 0 };
  readonly #keys = new ByteWriter();
  #recordedSetup: Setup | undefined;
  #gapReason: string | undefined;
  /** The number of keys for the next frames, and a count that the frames haven't reached yet. */
  #keyCount: number | undefined;
  #nextCount: { readonly keys: number; readonly time: number } | undefined;

  constructor(outbox: Outbox, options: RecorderOptions) {
    this.#outbox = outbox;
    this.#options = options;
  }

  /** Continues after a segment. `records` have followed it in the journal. */
  resume(tip: Tip, records: readonly ArchiveRecord[] = []): void {
    this.source = tip.source;
    this.#segment = new OpenSegment(tip, this.#outbox);
    for (const record of records) this.#segment.add(record);
  }

  get tip(): Tip | undefined {
    return this.#segment?.tip;
  }
  /** Nothing has changed since the last sealed segment. */
  get isIdle(): boolean {
    return this.#segment?.hasNews === false;
  }
  get isInSnapshot(): boolean {
    return this.#snapshot.state !== "none";
  }
  /** The time until another snapshot may be tried. */
  get pauseMs(): number {
    return this.#snapshot.state === "none" ? Math.max(0, this.#snapshot.notBefore - performance.now()) : 0;
  }
  /** Returns true if the caller has to request a snapshot now. */
  beginsSnapshot(): boolean {
    if (this.isInSnapshot || this.pauseMs > 0) return false;
    if (this.wantsSnapshot && this.tip !== undefined) this.tip.base = undefined;
    this.wantsSnapshot = false;
    const { base, time = 0 } = this.tip ?? {};
    // Retention can only delete what precedes a snapshot.
    const ageMax = Math.min(SNAPSHOT_AGE_MS_MAX, this.#options.retainMs / 2);
    const isDue = base === undefined || (base.changedBytes > 0 && !this.isIdle && time - base.time > ageMax) ||
      base.changedBytes > Math.max(CHANGED_BYTES_MIN, CHANGES_RATIO * base.bytes);
    if (isDue) this.#snapshot = { state: "requested" };
    return isDue;
  }

  /** The datacenter had this many keys just before `time`, by the nodes' clocks. */
  noteCount(keys: number, time: number): void {
    this.#nextCount ??= { keys, time };
  }
  /** A flush gets the number of keys before it, and the frames after it have none until the next count. */
  #countAt({ time, flush }: { readonly time: number; readonly flush?: string | undefined }): number | undefined {
    const [keys, next] = [this.#keyCount, this.#nextCount];
    if (flush !== undefined) {
      this.#keyCount = this.#nextCount = undefined;
      return keys;
    }
    if (next !== undefined && next.time <= time) [this.#keyCount, this.#nextCount] = [next.keys, undefined];
    return this.#keyCount;
  }

  /** Records a frame. `sealIfDue` has to follow. */
  async add(frame: Frame): Promise<void> {
    switch (frame.type) {
      case "changes":
        this.#segmentAt(frame).add({ ...frame, keys: this.#countAt(frame) });
        this.#recordSetup();
        return await this.#finishSnapshot();
      case "snapshot":
        return await this.#beginSnapshot(frame);
      case "keys":
        this.#receiving.bytes += frame.body.length;
        writeRecord(frame, this.#keys, frame.body);
        if (this.#keys.length >= OBJECT_BYTES) await this.#sealPart();
        return;
      case "complete":
        this.#receiving.completeAt = Math.floor(frame.time);
        return await this.#finishSnapshot();
      case "abandoned":
        this.#options.notice(`the snapshot failed: ${frame.reason}`);
        return this.#failSnapshot();
      case "gap":
        this.#options.notice(`gap${this.tip ? ` after ${formatTime(this.tip.time)}` : ""}: ${frame.reason}`);
        if (this.isInSnapshot) this.#failSnapshot();
        else this.#dropSnapshot(0);
        await this.sealAll();
        this.#gapReason = frame.reason;
        this.#segment = this.#keyCount = undefined;
    }
  }
  async sealIfDue(): Promise<void> {
    if (!this.#segment?.hasNews) return;
    const { bytes, flushes } = this.#segment;
    const intervalMs = Math.min(this.#options.intervalMs, flushes > 0 ? FLUSH_INTERVAL_MS : Infinity);
    if (bytes >= OBJECT_BYTES || performance.now() - this.#sealedAt >= intervalMs) await this.#seal();
  }
  /** Also records how long the data has stayed unchanged. */
  async sealAll(): Promise<void> {
    if (this.#segment?.isEmpty === false) await this.#seal();
  }
  /** A snapshot ends with its connection, unless all its keys have arrived. */
  async onDisconnect(): Promise<void> {
    const snapshot = this.#snapshot;
    if (snapshot.state === "requested" || (snapshot.state === "receiving" && snapshot.completeAt === Infinity)) {
      this.#failSnapshot();
    }
    if (this.#segment?.hasNews) await this.#seal();
  }

  #segmentAt({ time, cursor }: Pick<Tip, "time" | "cursor">): OpenSegment {
    if (this.#segment === undefined) {
      const reason = this.#gapReason;
      const tip: Tip = { type: "tip", id: NO_PARENT, time: Math.floor(time), cursor, source: this.source! };
      this.resume(tip, reason === undefined ? [] : [{ type: "gap", reason, body: NO_BYTES }]);
    }
    return this.#segment!;
  }
  #recordSetup(): void {
    if (this.setup === this.#recordedSetup) return;
    this.#segment!.add({ type: "setup", time: this.tip!.time, ...this.setup!, body: NO_BYTES });
    this.#recordedSetup = this.setup;
  }
  async #seal(): Promise<void> {
    this.tip!.source = this.source!;
    await this.#segment!.seal();
    this.#sealedAt = performance.now();
  }

  get #receiving(): Receiving {
    if (this.#snapshot.state === "receiving") return this.#snapshot;
    throw new TransferError("the node has sent a part of a snapshot without its beginning");
  }
  async #beginSnapshot({ time, cursor }: Pick<Tip, "time" | "cursor">): Promise<void> {
    this.#dropSnapshot(0);
    const keys = this.#keyCount;
    this.#segmentAt({ time, cursor }).add({ type: "changes", time, cursor, deletions: 0, keys, body: NO_BYTES });
    await this.#seal();
    const { time: start, id } = this.tip!;
    this.#snapshot = { state: "receiving", start, id, parts: 0, bytes: 0, completeAt: Infinity };
    // A restore reads no segment from before its snapshot.
    this.#recordedSetup = undefined;
    this.#recordSetup();
  }
  async #sealPart(): Promise<void> {
    const [snapshot, keys] = [this.#receiving, this.#keys];
    await this.#outbox.add(partName(snapshot, snapshot.parts++), keys.bytes.subarray(0, keys.length));
    keys.reset();
  }
  async #finishSnapshot(): Promise<void> {
    const [snapshot, tip] = [this.#snapshot, this.tip!];
    if (snapshot.state !== "receiving" || tip.time < snapshot.completeAt) return;
    if (this.#keys.length > 0) await this.#sealPart();
    tip.base = { time: tip.time, bytes: snapshot.bytes, changedBytes: 0 };
    await this.#seal();
    await this.#outbox.add(snapshotName({ ...snapshot, from: tip.time }), NO_BYTES);
    this.#snapshot = { state: "none", notBefore: 0 };
    this.failures = 0;
    this.#options.notice(`took a snapshot of ${formatSize(snapshot.bytes)} at ${formatTime(tip.time)}`);
  }
  #failSnapshot(): void {
    const limit = this.tip?.base === undefined ? GAP_PAUSE_MS_MAX : PAUSE_MS_MAX;
    this.#dropSnapshot(Math.min(limit, PAUSE_MS_MIN * 2 ** this.failures++));
  }
  #dropSnapshot(pauseMs: number): void {
    if (this.#snapshot.state === "receiving") this.#options.discard(partsOf(this.#snapshot));
    this.#keys.reset();
    this.#snapshot = { state: "none", notBefore: performance.now() + pauseMs };
  }
}
