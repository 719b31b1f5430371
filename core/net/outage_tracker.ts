/**
 * Tracks what a pool's upstream currently can't serve, based on its replies. An error such as `LOADING` starts an
 * outage. A successful probe ends it, unless a request has failed since the probe was sent.
 */
import { Kinds } from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import type { Failure } from "../pipeline/reply.ts";

/**
 * Time between two probes during an outage, or after an error that may mean one. Health checks keep failing for up to
 * this long after an outage has ended, for example after a slow script.
 */
export const OUTAGE_PROBE_MS = 250;

export class OutageTracker {
  current: Outage | undefined;
  readonly #periodMs: number;
  readonly #onChange: (outage: Outage | undefined) => void;
  /** A request failed since the last probe. */
  #hasFailed = false;
  #probedAt = -Infinity;

  /** Without an outage a probe is due every `periodMs`; Infinity for never. */
  constructor(periodMs: number, onChange: (outage: Outage | undefined) => void) {
    this.#periodMs = periodMs;
    this.#onChange = onChange;
  }

  /** A request failed. */
  onOutage(outage: Outage): void {
    this.#hasFailed = true;
    if (outage.kinds !== Kinds.None) this.#set(outage);
  }
  onProbeReply(outage: Outage | undefined): void {
    if (outage !== undefined) this.#set(outage.kinds === Kinds.None ? { ...outage, kinds: Kinds.All } : outage);
    else if (!this.#hasFailed) this.#set(undefined);
  }
  /** Called when the upstream has answered nothing for one request timeout. */
  onSilence(failure: Failure): void {
    // The upstream's own error is more precise: a busy script blocks only some links.
    if (this.current?.kinds !== Kinds.All) this.#set({ kinds: Kinds.All, failure });
  }
  #set(outage: Outage | undefined): void {
    const before = this.current;
    this.current = outage;
    if (before?.kinds !== outage?.kinds || before?.failure.text !== outage?.failure.text) this.#onChange(outage);
  }

  /** Returns whether the caller should send a probe now. */
  takeProbe(now: number): boolean {
    const periodMs = this.current !== undefined || this.#hasFailed ? OUTAGE_PROBE_MS : this.#periodMs;
    if (periodMs === Infinity || now - this.#probedAt < periodMs) return false;
    this.#probedAt = now;
    this.#hasFailed = false;
    return true;
  }
}
