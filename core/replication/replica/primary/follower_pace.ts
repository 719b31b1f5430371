/**
 * Judges whether a follower keeps up with its primary, from one sample per heartbeat interval. It notes the end of the
 * log as a *target*, and counts the samples until the follower has acknowledged that:
 *
 *     a quarter of a period   if a majority is ahead, its window shrinks, so that little queues up on its link
 *     a period                unless it is fast, it is *slow*: nothing waits for it, and the log may drop its entries
 *
 * A period is two `primaryTimeout`s. It is counted in samples, so a pause of the primary doesn't count.
 */
import type { LogSizes } from "../../cluster/log_sizes.ts";

const PERIOD_TIMEOUTS = 2;
/** A follower is slow below `LogSizes.inFlight` per period; below this share of that if it is needed or catching up. */
const LENIENT_SHARE = 1 / 4;
/** An entry counts as this many more bytes, because small entries are limited by the follower's CPU. */
const ENTRY_COST = 400;
/** A follower is catching up if the log grows at less than this share of its speed. */
const GAINING_SHARE = 3 / 4;
/** A shrunk window holds what was acknowledged in this many samples, and at least this share of a portion. */
const WINDOW_SAMPLES = 3;
const WINDOW_SHARE_MIN = 1 / 16;
/** Only a resync shows whether a link has recovered, so one is tried after this many periods, doubling each time. */
const POSTPONED_PERIODS_MIN = 15;
const POSTPONED_PERIODS_MAX = 120;

export interface PaceSample {
  /** The last position that the follower has acknowledged. */
  readonly end: number;
  readonly logEnd: number;
  /** Since the last sample: the bytes that were logged, that it has acknowledged, and that its link has taken. */
  readonly loggedBytes: number;
  readonly acknowledgedBytes: number;
  readonly linkBytes: number;
  /** True if a majority has acknowledged `FollowerPace.target`. */
  readonly isMajorityAhead: boolean;
  /** True if its window is full. */
  readonly hasUnsent: boolean;
  readonly isResyncing: boolean;
  readonly isDown: boolean;
}

export class FollowerPace {
  target = 0;
  /** The most bytes of entries that may be unacknowledged. */
  window: number;
  isSlow = false;
  /** True from when it is slow although it is up, until it has all keys and has kept up for a period. */
  isLeftBehind = false;
  readonly #sizes: LogSizes;
  /** In samples. */
  readonly #period: number;
  /** What has happened since the target was set; undefined if the follower has it. */
  #lag: { samples: number; logged: number; received: number; wasDown: boolean; readonly end: number } | undefined;
  #steadySamples = 0;
  /** Moving averages, in bytes per sample: the first over `WINDOW_SAMPLES`, the others over a period. */
  #recentRate = 0;
  #rate = 0;
  #logRate = 0;
  /** The samples for which its resync is still postponed. */
  #postponedSamples = 0;
  #postponedPeriods = POSTPONED_PERIODS_MIN;

  constructor(sizes: LogSizes, timings: { readonly primaryTimeout: number; readonly heartbeatInterval: number }) {
    this.#sizes = sizes;
    this.window = sizes.inFlight;
    this.#period = Math.ceil(PERIOD_TIMEOUTS * timings.primaryTimeout / timings.heartbeatInterval);
  }

  /** True if a sample changes nothing that matters, provided that the follower has the whole log. */
  get isAtRest(): boolean {
    return this.#lag === undefined && !this.isSlow && !this.isLeftBehind && this.window === this.#sizes.inFlight;
  }
  note(sample: PaceSample): void {
    const { end, logEnd, loggedBytes, acknowledgedBytes } = sample;
    this.#logRate += (loggedBytes - this.#logRate) / this.#period;
    if (this.#postponedSamples > 0) return void this.#postponedSamples--;
    this.#rate += (acknowledgedBytes - this.#rate) / this.#period;
    this.#recentRate += (acknowledgedBytes - this.#recentRate) / WINDOW_SAMPLES;
    if (end >= this.target) this.#lag = undefined;
    const isLate = this.#noteLag(sample);
    this.#steadySamples = isLate ? 0 : this.#steadySamples + 1;
    if (this.#steadySamples >= this.#period || (end === logEnd && !this.isLeftBehind)) this.#recover(sample);
    this.#resizeWindow(sample, isLate);
    if (this.#lag !== undefined || end === logEnd) return;
    this.target = logEnd;
    this.#lag = { samples: 0, logged: 0, received: 0, wasDown: false, end };
  }
  /** Returns true if the target is overdue. */
  #noteLag(sample: PaceSample): boolean {
    const lag = this.#lag;
    if (lag === undefined) return false;
    lag.logged += sample.loggedBytes;
    // A large value or a resync is progress that no acknowledgement shows yet.
    lag.received += sample.linkBytes || sample.acknowledgedBytes;
    lag.wasDown ||= sample.isDown;
    if (++lag.samples < this.#period) return lag.samples > Math.max(WINDOW_SAMPLES, this.#period / 4);
    this.#lag = undefined;
    const { inFlight } = this.#sizes;
    this.isSlow = sample.isMajorityAhead && lag.logged >= GAINING_SHARE * lag.received
      ? lag.received + ENTRY_COST * (sample.end - lag.end) < inFlight
      : sample.hasUnsent && lag.received < LENIENT_SHARE * inFlight;
    this.isLeftBehind ||= this.isSlow && !lag.wasDown;
    return true;
  }
  #recover({ isResyncing }: PaceSample): void {
    this.isSlow = false;
    if (isResyncing) return;
    this.isLeftBehind = false;
    this.#postponedPeriods = POSTPONED_PERIODS_MIN;
  }
  /** A shrunk window grows by itself while a round trip takes less than `WINDOW_SAMPLES`. */
  #resizeWindow({ isMajorityAhead, isResyncing }: PaceSample, isLate: boolean): void {
    const { inFlight, portion } = this.#sizes;
    // The values of a resync can be sent only after all entries.
    const isNeeded = (isLate && !isMajorityAhead) || (isResyncing && !this.isSlow);
    if (isNeeded || this.#steadySamples >= this.#period) this.window = inFlight;
    else if (isLate || this.window < inFlight) {
      this.window = Math.min(inFlight, Math.max(WINDOW_SHARE_MIN * portion, WINDOW_SAMPLES * this.#recentRate));
    }
  }

  /** Gives up on a follower that falls ever further behind, however fast it is. */
  leaveBehind(): void {
    this.isSlow = this.isLeftBehind = true;
    this.#steadySamples = 0;
    this.#lag = undefined;
  }

  /** Called when the log has dropped entries that the follower is missing. */
  postponeResync(): void {
    this.#postponedSamples = this.#postponedPeriods * this.#period;
    this.#postponedPeriods = Math.min(POSTPONED_PERIODS_MAX, 2 * this.#postponedPeriods);
  }
  /** False while a resync would fall behind the writes too, and only cost the follower its vote. */
  get isResyncDue(): boolean {
    return this.#postponedSamples === 0 || this.#logRate < GAINING_SHARE * this.#rate;
  }
  /** Called when the follower has joined again. */
  rejoined(): void {
    this.#postponedSamples = this.#steadySamples = 0;
    this.#lag = undefined;
  }
}
