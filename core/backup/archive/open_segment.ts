/** The segment that the backup agent is filling. Its records are also in the journal, from which a restart resumes. */
import { randomBytes } from "node:crypto";
import { ByteWriter } from "../../lib/bytes.ts";
import { type ArchiveRecord, segmentName, type Tip, writeRecord } from "./format.ts";
import type { Outbox } from "./outbox.ts";

export class OpenSegment {
  /** The tip after the last record. Its id is that of the last sealed segment. */
  readonly tip: Tip;
  /** True if it has more than the passing of time. */
  hasNews = false;
  flushes = 0;
  #deletions = 0;
  #from = 0;
  #keys: number | undefined;
  /** The offset of the last record, if that is a frame without changes. The next such frame replaces it. */
  #idleOffset: number | undefined;
  readonly #out = new ByteWriter();
  readonly #outbox: Outbox;

  constructor(parent: Tip, outbox: Outbox) {
    const { type, id, time, cursor, source, base } = parent;
    this.tip = { type, id, time, cursor, source, base };
    this.#outbox = outbox;
    this.#begin();
  }

  get bytes(): number {
    return this.#out.length;
  }
  get isEmpty(): boolean {
    return !this.hasNews && this.#idleOffset === undefined;
  }

  add(record: ArchiveRecord): void {
    const [out, tip] = [this.#out, this.tip];
    // A new number of keys has to be stored too: the last changes before a quiet time precede their count.
    const isIdle = record.type === "changes" && record.body.length === 0 && record.keys === this.#keys;
    if (isIdle) out.length = this.#idleOffset ?? out.length;
    const offset = out.length;
    this.#idleOffset = isIdle ? offset : undefined;
    this.hasNews ||= !isIdle;
    if (record.type === "changes") {
      record = { ...record, time: tip.time = Math.max(tip.time, Math.floor(record.time)) };
      tip.cursor = record.cursor;
      this.#keys = record.keys;
      if (tip.base !== undefined) tip.base.changedBytes += record.body.length;
      if (record.flush !== undefined) this.flushes++;
      this.#deletions += record.deletions;
    }
    writeRecord(record, out, record.body);
    const hasData = record.body.length > 0 || record.type === "setup";
    this.#outbox.writeJournal(offset, out.bytes.subarray(offset, out.length), hasData);
  }

  /** Moves the segment to the outbox, and begins the next one. */
  async seal(): Promise<void> {
    const { tip, flushes } = this;
    const [out, id] = [this.#out, randomBytes(8).toString("hex")];
    const name = segmentName({
      from: this.#from,
      to: tip.time,
      id,
      parent: tip.id,
      flushes,
      deletions: this.#deletions,
    });
    writeRecord({ ...tip, id }, out);
    await this.#outbox.add(name, out.bytes.subarray(0, out.length));
    tip.id = id;
    this.#begin();
  }
  #begin(): void {
    this.hasNews = false;
    this.flushes = this.#deletions = 0;
    this.#from = this.tip.time;
    this.#idleOffset = undefined;
    this.#out.reset();
    writeRecord(this.tip, this.#out);
    this.#outbox.writeJournal(0, this.#out.take());
  }
}
