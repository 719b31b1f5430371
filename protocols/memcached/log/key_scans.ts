/** Cursor-based scans on top of a server's key dumps. */
import { crc32 } from "node:zlib";
import type { Clock } from "../../../core/system/clock.ts";
import type { KeyDump, KeyDumps } from "./key_dump.ts";

/** A scan is cancelled after being idle this long. The oldest scan is also cancelled if there are too many. */
const IDLE_MS = 120_000;
const SCANS_MAX = 64;

/** The keys whose hash has this remainder. */
interface Slice {
  readonly modulus: number;
  readonly remainder: number;
}
interface Scan {
  /** The slice of `dump`, and those that follow. */
  readonly slices: readonly Slice[];
  readonly dump: KeyDump;
  readonly usedAt: number;
}

export class KeyScans {
  readonly #dumps: Pick<KeyDumps, "begin">;
  readonly #parts: { readonly clock: Pick<Clock, "now"> };
  /** The open scans by their next cursor, oldest first. Cursors are unique to this process. */
  readonly #scans = new Map<string, Scan>();
  readonly #prefix: string;
  #count = 0;

  constructor(dumps: Pick<KeyDumps, "begin">, parts: { readonly clock: Pick<Clock, "now"> }, random: number) {
    this.#dumps = dumps;
    this.#parts = parts;
    this.#prefix = `${random}.`;
  }

  /**
   * Returns the keys received so far, possibly none. A cursor is valid only once. With an unknown cursor, the scan
   * restarts. If the names don't fit in memory, it lists them again in slices.
   */
  next(cursor: string | undefined, count: number, isWanted: (key: string) => boolean) {
    const known = this.#scans.get(cursor ?? "");
    this.#scans.delete(cursor ?? "");
    const begin = ({ modulus, remainder }: Slice) =>
      this.#dumps.begin((key) => isWanted(key) && (modulus === 1 || crc32(key) % modulus === remainder)).dump;
    let slices = known?.slices ?? [{ modulus: 1, remainder: 0 }];
    let dump = known !== undefined && known.dump.state !== "failed" ? known.dump : begin(slices[0]!);
    const keys = dump.take(count);
    if (dump.isExhausted) {
      slices = [...dump.isTruncated ? divided(slices[0]!, Math.ceil(dump.buffersNeeded) + 1) : [], ...slices.slice(1)];
      if (slices.length === 0) return { keys, cursor: undefined };
      dump = begin(slices[0]!);
    }
    const next = this.#prefix + this.#count++;
    this.#scans.set(next, { dump, slices, usedAt: this.#parts.clock.now() });
    this.dropOld();
    return { keys, cursor: next };
  }

  /** Cancels idle and excess scans. Call it periodically. */
  dropOld(): void {
    for (const [cursor, { dump, usedAt }] of this.#scans) {
      if (this.#scans.size <= SCANS_MAX && this.#parts.clock.now() - usedAt < IDLE_MS) return;
      dump.isCancelled = true;
      this.#scans.delete(cursor);
    }
  }
}

function divided({ modulus, remainder }: Slice, count: number): Slice[] {
  return Array.from({ length: count }, (_, i) => ({ modulus: modulus * count, remainder: remainder + i * modulus }));
}
