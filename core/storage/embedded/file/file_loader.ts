/** Reads a data file at startup, completes what a crash has interrupted, and finds out whether writes were lost. */
import { dirname } from "node:path";
import { nextPath } from "../../../system/data_file_names.ts";
import type { FileStatus, FileSystem } from "../../../system/file_system.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import { FileDamage } from "./damage.ts";
import { ADDRESS_FACTOR } from "./file_addresses.ts";
import type { FileCondition } from "./file_condition.ts";
import type { FileParts } from "./file_parts.ts";
import type { OrderedSteps } from "./ordered_steps.ts";
import type { Rotation } from "./rotation.ts";
import { joined, type Provenance, type Seal } from "./seal.ts";
import { type BatchVisitor, Segment } from "./segment.ts";
import { type SegmentChain, slotOfSegment } from "./segment_chain.ts";
import { FORMAT_VERSION } from "./segment_format.ts";
import { freeNextPath, hasSuccessor } from "./segment_names.ts";

export class FileLoader {
  /** The status of the last segment at startup. */
  found: FileStatus;
  /** The status of `node.db.next` at startup. */
  readonly #foundNext: FileStatus | undefined;
  readonly #files: FileSystem;
  readonly #path: string;
  readonly #buffer: ChangeBuffer;
  readonly #segments: SegmentChain;
  readonly #seal: Seal;
  readonly #steps: OrderedSteps;
  readonly #condition: FileCondition;
  readonly #rotation: Rotation;

  constructor(parts: FileParts, rotation: Rotation, foundNext: FileStatus | undefined) {
    this.found = parts.segments.last.status;
    this.#foundNext = foundNext;
    this.#files = parts.files;
    this.#path = parts.path;
    this.#buffer = parts.buffer;
    this.#segments = parts.segments;
    this.#seal = parts.seal;
    this.#steps = parts.steps;
    this.#condition = parts.condition;
    this.#rotation = rotation;
  }

  /** Number of keys that `load` will find, approximately. */
  get expectedKeys(): number {
    return this.#segments.last.header.keys;
  }
  /** Number of bytes that `load` reads. */
  get fileBytes(): number {
    return this.#segments.all.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }
  /**
   * Reads all changes. `visit` receives addresses instead of offsets. Returns the size of the incomplete batches it cut
   * off.
   */
  load(visit: BatchVisitor): number {
    let cut = 0;
    for (const [i, segment] of this.#segments.all.entries()) {
      cut = this.#read(segment, visit, segment === this.#segments.last);
      if (this.#segments.all[i + 1]?.follows(segment) === false) throw FileDamage.at(segment.path, segment.size);
    }
    if (this.#steps.isEmpty && hasSuccessor(this.#files, this.#path)) cut += this.#loadSuccessor(visit);
    // A segment of 0.2 has format 1. Its header must name the current format before it gets later kinds of changes.
    if (this.#segments.last.header.version < FORMAT_VERSION) this.#segments.last.writeHeader();
    this.#segments.useLast();
    this.#condition.maintainSpace();
    return cut;
  }
  #read(segment: Segment, visit: BatchVisitor, mayEndEarly: boolean): number {
    const slot = this.#buffer.segment = slotOfSegment(segment.number);
    return segment.read(
      (bytes, start, end, offset) => visit(bytes, start, end, slot * ADDRESS_FACTOR + offset),
      mayEndEarly,
    );
  }
  /** Loads `node.db.next` after an interrupted rotation, or discards it if earlier writes are missing. */
  #loadSuccessor(visit: BatchVisitor): number {
    const [former, next] = [this.#segments.last, Segment.open(this.#files, nextPath(this.#path), true)];
    this.#segments.all.push(next);
    this.#segments.useLast();
    const cut = next.follows(former) ? this.#read(next, visit, true) : next.fileBytes - next.size;
    // Without its first batch, it would lack what each segment begins with.
    if (next.isEmpty) {
      this.#segments.all.pop()!.close();
      freeNextPath(this.#files, this.#path);
      this.#files.flushFolder(dirname(this.#path));
    } else {
      next.sync();
      this.found = this.#foundNext!;
      this.#rotation.planRotation();
    }
    return cut;
  }
  /** To be called once, after `load`. */
  checkSeal(): Provenance {
    const [{ number, size, synced }, former] = [this.#segments.last, this.#segments.all.at(-2)];
    const wasNext = this.#foundNext?.id === this.found.id;
    const last = { number, size, synced, status: wasNext ? this.#foundNext! : this.found };
    const isJoined = wasNext && former !== undefined && former.number === this.#seal.number;
    return this.#seal.check(this.#segments.sealed, isJoined ? joined(former, last) : last);
  }
}
