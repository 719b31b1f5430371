/**
 * Decides whether this node is in contact with a peer: it hears the peer, and the peer reports that it hears this node.
 * An open connection proves neither. This is on the hot path, because a primary asks for each quorum request.
 *
 * Silence is never held against a peer while it has announced a pause or a rest (heartbeat_pace.ts), or while this
 * node's own process is stalled.
 */
import type { LogTimings } from "../cluster/log_types.ts";
import type { HeartbeatPace } from "./heartbeat_pace.ts";
import type { Echo } from "../messages/messages.ts";

/** A report on this node's heartbeats can be this many intervals old: one each to send, report and evaluate. */
const REPORT_TICKS = 3;

// In units of `primaryTimeout`:
/** A timer that is later, by about a heartbeat interval, shows that this node is too busy to hear its peers. */
const LATE_TIMEOUTS = 1 / 8;
/** A link that carries nothing is replaced after a timeout, and one more for TCP to recover. TCP waits minutes. */
const RESET_TIMEOUTS = 2;
/**
 * If only the outbound link is dead, it is replaced before that causes an election. A link that keeps dying should
 * cause one, so this needs `EARLY_RESET_PERIOD` without a reset, which no firewall's idle limit is below.
 */
const EARLY_RESET_TIMEOUTS = 1 / 2;
const EARLY_RESET_PERIOD = 30;

class Contact {
  /**
   * When the peer was last heard, plus the stalls of this node since then. In the future during its announced pause.
   */
  heardAt: number;
  /** True from a failed connection attempt until the peer is heard. */
  isRefusing = false;
  /** True from a timeout until the peer is heard. */
  hasTimedOut = false;
  /** True if the peer reports that it doesn't hear this node. */
  isDeaf = false;
  hasDatastore = true;
  /** When the peer last announced a pause. */
  pausedAt = -Infinity;
  /** Until then, the peer may be busy with work that this node has sent it. */
  busyUntil = -Infinity;
  /** The peer's clock minus this node's, as of its last heartbeat. */
  offset: number | undefined;
  /** Its last heartbeat wasn't sent before this time, and neither was any message that followed it. */
  currentAt = -Infinity;
  /** Since when this node has sent the peer heartbeats without a stall. */
  sendsSince = Infinity;
  /** When the outbound link was last opened or reset. */
  linkedAt: number;
  /** How long the peer has received nothing on the current outbound link, by its own report. */
  unheardMs = 0;
  resetAt = -Infinity;

  constructor(now: number) {
    this.heardAt = this.linkedAt = now;
  }
}

export class Contacts {
  /** Indexed by peer number. */
  readonly #peers: (Contact | undefined)[] = [];
  readonly #timeout: number;
  readonly #interval: number;
  readonly #pace: Pick<HeartbeatPace, "restsUntil">;
  /** Silence between this time and the next tick is ignored, because messages may be queued behind client requests. */
  #busyFrom = Infinity;

  constructor(
    { primaryTimeout, heartbeatInterval }: Pick<LogTimings, "primaryTimeout" | "heartbeatInterval">,
    pace: Pick<HeartbeatPace, "restsUntil">,
  ) {
    this.#timeout = primaryTimeout;
    this.#interval = heartbeatInterval;
    this.#pace = pace;
  }

  /** Registers a peer, which counts as up until it times out. Does nothing if the peer is already known. */
  add(peer: number, now: number): Contact {
    return this.#peers[peer] ??= new Contact(now);
  }

  // ---- Queries
  /** True if the peer can't serve as a replica: there is no contact, or its datastore is down. */
  isDown(peer: number, now: number): boolean {
    const contact = this.#peers[peer];
    if (contact === undefined || contact.isRefusing || contact.isDeaf || !contact.hasDatastore) return true;
    // If one direction has failed before the other, the timeout began with the first.
    const leftMs = this.#timeout - Math.max(0, contact.unheardMs - REPORT_TICKS * this.#interval);
    return now - contact.heardAt > leftMs && this.#silentMs(peer, now) > leftMs;
  }
  /** How long the peer's last message may have been on its way, or waiting here. */
  delayOf(peer: number, now: number): number {
    return now - (this.#peers[peer]?.currentAt ?? -Infinity);
  }
  /** True if nothing arrives from the peer. */
  isSilent(peer: number, now: number): boolean {
    const contact = this.#peers[peer];
    return contact === undefined || contact.hasTimedOut || (contact.isRefusing && !contact.isDeaf) ||
      this.#silentMs(peer, now) > this.#timeout;
  }
  /** True unless messages arrive in both directions. */
  isUnreachable(peer: number, now: number): boolean {
    return this.isSilent(peer, now) || this.#peers[peer]!.isDeaf;
  }
  /** True if the peer has closed its port, as opposed to timing out. */
  hasStopped(peer: number): boolean {
    const contact = this.#peers[peer];
    return contact !== undefined && contact.isRefusing && !contact.isDeaf && !contact.hasTimedOut;
  }
  /**
   * True if the peer's process is blocked. One that only waits for its server repeats the announcement at each tick.
   */
  isPaused(peer: number, now: number): boolean {
    const contact = this.#peers[peer];
    return contact !== undefined && contact.heardAt > now && now - contact.pausedAt > this.#timeout / 3 &&
      !this.isDown(peer, now);
  }
  /** True if the peer is about to report that it doesn't hear this node. */
  isUnheard(peer: number): boolean {
    const limitMs = Math.max(EARLY_RESET_TIMEOUTS * this.#timeout, REPORT_TICKS * this.#interval);
    return (this.#peers[peer]?.unheardMs ?? 0) > limitMs;
  }
  /** The end of the pause that the peer has announced; -Infinity if there is none. */
  pausedUntil(peer: number, now: number): number {
    const heardAt = this.#peers[peer]?.heardAt ?? now;
    return heardAt > now ? heardAt : -Infinity;
  }
  /** When the link to the peer was last found dead; -Infinity if never. */
  resetAt(peer: number): number {
    return this.#peers[peer]?.resetAt ?? -Infinity;
  }
  #silentMs(peer: number, now: number): number {
    const { heardAt, busyUntil } = this.#peers[peer]!;
    return Math.min(now, this.#busyFrom) - Math.max(heardAt, busyUntil, this.#pace.restsUntil(peer));
  }

  // ---- This node's stalls
  /** Called from a timer that should fire again in `ms`. Returns how long this node was stalled since the last call. */
  expectTick(now: number, ms: number): number {
    const busyMs = now - this.#busyFrom;
    this.#busyFrom = now + ms + LATE_TIMEOUTS * this.#timeout;
    if (busyMs <= 0) return 0;
    for (const [peer, contact] of this.#peers.entries()) {
      if (contact === undefined) continue;
      contact.sendsSince = Math.max(contact.sendsSince, now);
      const silentFrom = Math.max(contact.heardAt, this.#pace.restsUntil(peer));
      if (silentFrom < now) contact.heardAt = Math.min(silentFrom + busyMs, now);
    }
    return busyMs;
  }
  isOverdue(now: number): boolean {
    return now > this.#busyFrom;
  }
  /** Restarts the timeouts after a long pause of this process, during which any peer may have come back. */
  paused(now: number): void {
    for (const contact of this.#peers) if (contact !== undefined) contact.heardAt = Math.max(contact.heardAt, now);
  }

  // ---- Events
  /** Returns true if the peer had timed out, so that it should be told at once that it is heard again. */
  heard(peer: number, now: number): boolean {
    const contact = this.add(peer, now);
    const { hasTimedOut } = contact;
    contact.heardAt = Math.max(contact.heardAt, now);
    // The reports that were stuck on the way say nothing about the outbound link as it is now.
    if (hasTimedOut) contact.linkedAt = now;
    contact.isRefusing = contact.hasTimedOut = false;
    return hasTimedOut;
  }
  /** Records a new connection. An inbound one may come from another process, which has another clock and no pause. */
  opened(peer: number, now: number, isInbound: boolean): void {
    const contact = this.add(peer, now);
    if (isInbound) [contact.offset, contact.heardAt] = [undefined, now];
    else [contact.linkedAt, contact.unheardMs] = [now, 0];
  }
  refused(peer: number, now: number): void {
    const contact = this.add(peer, now);
    contact.isRefusing = true;
    contact.heardAt = Math.min(contact.heardAt, now);
  }
  /** Records that the peer may be silent for `ms`. 0 ends the pause. */
  pauses(peer: number, now: number, ms: number): void {
    const contact = this.add(peer, now);
    [contact.heardAt, contact.pausedAt] = [now + ms, now];
  }
  /** Excuses the peer's silence for `ms`. One that is already overdue gets no more time. */
  expectSilence(peer: number, now: number, ms: number): void {
    const contact = this.#peers[peer];
    if (contact === undefined || Math.min(now, this.#busyFrom) - contact.heardAt > this.#timeout) return;
    contact.busyUntil = Math.max(contact.busyUntil, now + ms);
  }

  // ---- Heartbeats
  /** The echo for a heartbeat that is sent to the peer now. */
  echoFor(peer: number, now: number): Echo {
    const contact = this.add(peer, now);
    const silentMs = this.#silentMs(peer, now);
    contact.sendsSince = Math.min(contact.sendsSince, now);
    contact.hasTimedOut ||= silentMs > this.#timeout;
    return {
      sentAt: Math.round(now),
      receiverTime: contact.offset === undefined ? undefined : Math.max(0, Math.round(now + contact.offset)),
      silentMs: Math.max(contact.hasTimedOut ? this.#timeout + 1 : 0, Math.ceil(silentMs)),
    };
  }
  /** Handles a heartbeat. Returns its round trip in ms, if it shows one. */
  receive(peer: number, hasDatastore: boolean, echo: Echo, now: number): number | undefined {
    const contact = this.add(peer, now);
    contact.hasDatastore = hasDatastore;
    const { sentAt, receiverTime = Infinity, silentMs } = echo;
    contact.offset = sentAt - now;
    if (receiverTime <= now + 1) contact.currentAt = receiverTime;
    // The heartbeat may have been queued for long, and may be about a time in which this node sent nothing.
    const reportedAt = Math.min(receiverTime, now);
    const sendsSince = this.isOverdue(now) ? now : contact.sendsSince;
    const unheardMs = Math.min(silentMs, reportedAt - sendsSince);
    contact.isDeaf = (contact.isDeaf ? silentMs : unheardMs) > this.#timeout;
    contact.unheardMs = Math.min(unheardMs, reportedAt - contact.linkedAt);
    const isRecent = receiverTime <= now + 1 && receiverTime >= sendsSince - 1 && silentMs <= this.#timeout;
    return isRecent ? now - reportedAt : undefined;
  }
  /** Returns a reason if the outbound link to the peer must be replaced now, or should be if `isWanted`. */
  takeReset(peer: number, now: number, isWanted: boolean): string | undefined {
    const contact = this.add(peer, now);
    const { unheardMs, linkedAt, resetAt } = contact;
    const silentMs = Math.min(this.#silentMs(peer, now), now - linkedAt);
    const isEarly = isWanted && now - resetAt > EARLY_RESET_PERIOD * this.#timeout;
    if (!isEarly && Math.max(silentMs, unheardMs) <= RESET_TIMEOUTS * this.#timeout) return undefined;
    contact.resetAt = now;
    this.opened(peer, now, false);
    return unheardMs > silentMs
      ? `the other node received nothing on it for ${Math.round(unheardMs)} ms`
      : `the other node was silent for ${Math.round(silentMs)} ms`;
  }
}
