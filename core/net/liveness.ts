/**
 * Measures how long the other side of a link has been silent although a reply is due. All times are monotonic ms.
 *
 * The silence begins when the last byte of the requests has been written: what isn't sent can't be answered. Written
 * bytes prove nothing, because the operating system also accepts them for a frozen process. Time in which this side
 * didn't read doesn't count.
 */
export class Liveness {
  /** When the last byte arrived. */
  lastByteAt: number;
  /** When the last reply to a request arrived. A node with a frozen datastore still sends gossip. */
  lastReplyAt = -Infinity;
  /** When the link was opened, or last probed. */
  probedAt: number;
  /** When the first request was sent after which no byte has arrived. Later requests don't shorten the silence. */
  requestAt = -Infinity;
  /** When a sweep last found that this side wasn't reading. */
  #pausedAt = -Infinity;
  #sentBytes = 0;
  /** When a sweep last found that bytes had been sent, and when it also found more bytes waiting. */
  #sentAt: number;
  #sendingAt = -Infinity;

  /** The link was opened at `now`. */
  constructor(now: number) {
    this.lastByteAt = this.probedAt = now;
    this.#sentAt = now;
  }

  get replyDue(): boolean {
    return this.requestAt > this.lastByteAt;
  }

  /** To be called at each sweep, with the bytes written since the link was opened and those that wait. */
  onSweep(sentBytes: number, pendingBytes: number, now: number): void {
    if (sentBytes === this.#sentBytes) return;
    this.#sentBytes = sentBytes;
    this.#sentAt = now;
    if (pendingBytes > 0) this.#sendingAt = now;
  }
  /** To be called at each sweep while this side doesn't read. */
  onPaused(now: number): void {
    this.#pausedAt = now;
  }

  /** True if this side has been reading for the last `ms`: a late reply is late because of the other side. */
  hasBeenReading(ms: number, now: number): boolean {
    return now - this.#pausedAt > ms;
  }
  /** True if no request was answered in the last `ms`, while this side was reading. */
  hasNotReplied(ms: number, now: number): boolean {
    return now - Math.max(this.lastReplyAt, this.#pausedAt) > ms;
  }
  /** The time without a probe or a reply. Notices don't count: only a reply shows whether the other side can serve. */
  idleMs(now: number): number {
    return now - Math.max(this.lastReplyAt, this.probedAt);
  }
  /** The time since bytes were last sent. */
  stalledMs(now: number): number {
    return now - this.#sentAt;
  }
  /** How long no byte has arrived, if a reply is due. */
  silentMs(now: number): number {
    return now - Math.max(this.lastByteAt, this.requestAt, this.#pausedAt, this.#sendingAt);
  }
}
