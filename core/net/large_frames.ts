/**
 * What a connection does about large frames, so that others don't wait for them. It reads them in steps. Meanwhile it
 * maps the memory for a peer's frame. A client's write waits until its replicas are ready instead.
 */
import { LARGE_BYTES, Reservation, STORED_COPIES } from "../lib/large_buffers.ts";
import { Access, type Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import { type Clock, sleep } from "../system/clock.ts";
import { SLICE_MS } from "../system/slices.ts";

/** Borrows the request until it resolves. The result is to be called when the request has its reply. */
export type PrepareLarge = (request: Request, session: Session) => Promise<() => void>;

export function isLargeWrite({ start, end, command }: Request): boolean {
  return end - start >= LARGE_BYTES && (command.access === Access.Write || command.scripts === "run");
}

export class LargeFrames {
  readonly #clock: Pick<Clock, "now" | "after">;
  #reservation: Reservation | undefined;
  /** When this connection began to read after the turn of the others. */
  #turnAt: number | undefined;
  /** Those of the prepared requests that may not have their replies yet. */
  #releases: (() => void)[] = [];
  #isClosed = false;

  constructor(clock: Pick<Clock, "now" | "after">) {
    this.#clock = clock;
  }

  /** To be called before a peer's frame is parsed, of which `arrivedBytes` have arrived. */
  map(frameBytes: number, arrivedBytes: number): void {
    if (this.#reservation?.size !== frameBytes) this.#reservation = new Reservation(frameBytes, STORED_COPIES);
    const reservation = this.#reservation;
    reservation.touch(arrivedBytes);
    if (arrivedBytes < reservation.size) return;
    reservation.release();
    this.#reservation = undefined;
  }
  /**
   * To be called after a read of a large frame has been parsed. If it returns a promise, the next read waits for it: the
   * runtime would otherwise keep reading while bytes are available.
   */
  endRead(): Promise<void> | undefined {
    const now = this.#clock.now();
    if (now - (this.#turnAt ??= now) < SLICE_MS) return undefined;
    this.#turnAt = undefined;
    return sleep(0, this.#clock);
  }

  /** Takes the result of `PrepareLarge`. */
  add(release: () => void): void {
    if (this.#isClosed) release();
    else this.#releases.push(release);
  }
  /** To be called when all submitted requests have their replies. */
  release(): void {
    if (this.#releases.length === 0) return;
    for (const release of this.#releases.splice(0)) release();
  }
  close(): void {
    this.#isClosed = true;
    this.release();
  }
}
