/**
 * The links to one datastore or peer. A datastore has `size` links for each reply format and database that clients use,
 * because it keeps both per link: requests of a RESP3 client go over RESP3 links, and their replies need no conversion.
 * A peer has one kind of link: the envelope names format and database.
 *
 * Each client uses one link, so that its writes stay in order (`LinkGroup`, other_database.ts).
 *
 * After `failureMax` consecutive failures (refused, lost, timed out) the pool is ejected: requests fail at once instead
 * of each waiting for its timeout. The first byte from the other side ends the ejection. Links send a probe when they
 * open, and every `retryAfterMs`.
 *
 * The other side can also reply, but only to say that it can't serve (outage_tracker.ts). Requests are still sent then;
 * `avoid` tells callers to prefer another replica.
 */
import { assert } from "../lib/assert.ts";
import { type BlockedRequest, neverBlocked, type PutBackSink } from "../pipeline/blocked_request.ts";
import type { ByteWriter } from "../lib/bytes.ts";
import { Kinds } from "../contracts/node_state.ts";
import { describeOutage, type Outage } from "../contracts/outage.ts";
import { type DedicatedLink, SendFlags } from "../contracts/replica.ts";
import { Failure, FailureKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { HopStats } from "../stats/hop_stats.ts";
import { type QueueGauges, sumQueues, type UpstreamStats } from "../stats/upstream_stats.ts";
import { everyTogether } from "../system/clock.ts";
import { formatAddress, isLocal } from "../system/transport.ts";
import { DedicatedLinks } from "./dedicated_links.ts";
import { OutageTracker } from "./outage_tracker.ts";
import { WaitingRequests } from "./other_database.ts";
import { UpstreamConnection } from "./upstream_connection.ts";
import {
  type Link,
  linkFailures,
  type LinkSettings,
  type SessionEnd,
  unreachable,
  type UpstreamObserver,
  type UpstreamOptions,
  type UpstreamParts,
  type UpstreamPoolOptions,
} from "./upstream_options.ts";

/** How long requests for a missing database fail before the next one tries to select it again. */
const MISSING_MS = 1_000;
const DEDICATED_LINKS_MAX = 1_000;
/** Read buffer of a dedicated link. There can be many, and they mostly wait. */
const DEDICATED_READ_BYTES = 4 * 1024;
const SWEEP_MS_MIN = 5;
const SWEEP_MS_MAX = 100;
/** A sweep that is this late shows that the process was blocked. */
const OWN_PAUSE_MS = 500;

export class UpstreamPool implements UpstreamObserver {
  /** True while the other side is in a pause that it has announced. Its requests don't time out meanwhile. */
  isPaused = false;
  #sweptAt = Infinity;
  /** `127.0.0.1:6379`, for log lines and failures. */
  readonly address: string;
  readonly stats: UpstreamStats;
  readonly hop: HopStats;
  readonly #options: UpstreamPoolOptions;
  readonly #parts: UpstreamParts;
  readonly #settings: LinkSettings;
  /**
   * Index: database * number of reply formats + reply format. The groups of database 0 exist from the start. An
   * unsupported format shares the group of its fallback format.
   */
  readonly #groups: LinkGroup[] = [];
  /** The links of clients that watch keys. */
  readonly #dedicated: DedicatedLinks | undefined;
  /** Every link once, including those of unsupported formats. */
  #all: UpstreamConnection[] = [];
  readonly #waiting: WaitingRequests;
  /** When a database was found to be missing; undefined if none is. */
  #missingSince: number | undefined;
  /** How log lines name the other side, and the field that has its address. */
  readonly #noun: "datastore" | "peer";
  readonly #subject: string;
  /** The outages for when no link is up, and for when the pool is ejected. */
  readonly #noLink: Outage;
  readonly #ejected: Outage;
  readonly #outages: OutageTracker;
  /** Kinds of request that another replica should get if there is one. */
  avoid: Kinds = Kinds.None;
  /** Why the last connection ended or request timed out; undefined if none did. */
  lastError: string | undefined;
  /** The last attempt to connect was refused: the machine answers, and the server isn't running. */
  isRefused = false;
  /** Monotonic ms at which the last byte arrived; -Infinity for never. */
  lastByteAt = -Infinity;
  /** Consecutive failures. */
  #failures = 0;
  #isEjected = false;
  #isClosed = false;
  /** When an ejected pool sends the next probe. */
  #probeAt = 0;
  /** True if the upstream has been logged as unreachable. */
  #failureIsLogged = false;
  #stopSweep: (() => void) | undefined;

  /** `stats` and `hop` count and measure all links. */
  constructor(options: UpstreamPoolOptions, parts: UpstreamParts, stats: UpstreamStats, hop: HopStats) {
    const { kind: { source, replyFormats, unwatch }, address, timeoutMs, failureMax, retryAfterMs } = options;
    this.address = formatAddress(address);
    this.stats = stats;
    this.hop = hop;
    this.#options = options;
    this.#parts = parts;
    this.#settings = { timeoutMs, failures: linkFailures(source, this.address, timeoutMs) };
    this.#waiting = new WaitingRequests(options.pendingMax, this.#settings.failures.overloaded);
    this.#dedicated = unwatch && new DedicatedLinks({
      linksMax: DEDICATED_LINKS_MAX,
      tooMany: new Failure(
        FailureKind.Overloaded,
        source,
        `More than ${DEDICATED_LINKS_MAX} clients watch keys (${this.address})`,
      ),
      unwatch,
      time: parts.tick,
      connect: (replyFormat, database, observer) => {
        const dedicated = { queuesUntilConnected: true, coalesces: false, readBytes: DEDICATED_READ_BYTES };
        return new UpstreamConnection({ ...this.#linkOptions(replyFormat, database), ...dedicated }, parts, observer);
      },
    });
    replyFormats.forEach((_, replyFormat) => this.#groupOf(replyFormat, 0));
    this.#noun = source === "Storage" ? "datastore" : "peer";
    this.#subject = this.#noun === "datastore" ? "datastore {datastore}" : "peer {peer} ({datacenter}/{rack})";
    this.#noLink = unreachable(source, this.address, "refused connection");
    const ejected = `ejected after ${failureMax} consecutive failures, next probe within ${retryAfterMs} ms`;
    this.#ejected = unreachable(source, this.address, ejected);
    this.#outages = new OutageTracker(options.kind.probeMs, (outage) => this.#onOutageChange(outage));
  }

  #linkOptions(replyFormat: number, database: number): UpstreamOptions {
    const { kind, address } = this.#options;
    return {
      ...this.#options,
      replyFormat,
      database,
      framing: kind.createFraming(replyFormat, database),
      settings: this.#settings,
      throttles: kind.throttles,
      queuesUntilConnected: kind.queuesUntilConnected,
      coalesces: kind.coalesces && isLocal(address),
      probeAfterMs: kind.probeAfterMs,
      stats: this.stats,
      hop: this.hop,
    };
  }

  /** Creates the links if there are none yet. Except for database 0, each is opened by its first request. */
  #groupOf(replyFormat: number, database: number): LinkGroup {
    const { kind: { replyFormats }, size } = this.#options;
    const index = database * replyFormats.length + replyFormat;
    const existing = this.#groups[index];
    if (existing !== undefined) return existing;
    const links = Array.from(
      { length: size },
      () => new UpstreamConnection(this.#linkOptions(replyFormat, database), this.#parts, this),
    );
    this.#all.push(...links);
    return this.#groups[index] = new LinkGroup(links);
  }

  get up(): boolean {
    return !this.#isEjected && this.#groups[0]!.links.some((link) => link.usable);
  }
  /** What the other side can't serve; undefined while it serves everything. */
  get outage(): Outage | undefined {
    return this.#isEjected ? this.#ejected : this.up ? this.#outages.current : this.#noLink;
  }
  /** Clears the outage, because the other side has announced a new state. */
  forgetOutage(): void {
    this.#outages.current = undefined;
    this.avoid = Kinds.None;
  }
  /** The links of database 0, for each reply format. */
  get links(): readonly (readonly UpstreamConnection[])[] {
    return this.#options.kind.replyFormats.map((_, replyFormat) => this.#groups[replyFormat]!.links);
  }
  queues(): QueueGauges {
    return sumQueues(this.#all.map((link) => link.queues()));
  }
  /** The links with requests in flight. */
  get busyLinks(): readonly UpstreamConnection[] {
    return this.#all.filter((link) => link.pendingRequests > 0);
  }
  /** When the last byte arrived over a link that is still up; -Infinity if none is. */
  get upLinkByteAt(): number {
    return this.#all.reduce((latest, link) => Math.max(latest, link.lastByteAt), -Infinity);
  }

  /** Multiplies the configured timeout, including for requests in flight. */
  scaleTimeout(factor: number): void {
    const { kind, timeoutMs } = this.#options;
    this.#settings.timeoutMs = timeoutMs * factor;
    this.#settings.failures = linkFailures(kind.source, this.address, timeoutMs * factor);
  }

  /** Settles when each link has made one attempt to connect. */
  async start(): Promise<void> {
    const { timeoutMs, preconnect, kind: { usualFormats } } = this.#options;
    const periodMs = timeoutMs > 0 ? Math.max(SWEEP_MS_MIN, Math.min(SWEEP_MS_MAX, timeoutMs / 4)) : SWEEP_MS_MAX;
    this.#stopSweep = everyTogether(this.#parts.clock, periodMs, () => this.#sweep());
    await Promise.all(this.#all.map((link) => preconnect && link.replyFormat < usualFormats && link.start()));
  }
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopSweep?.();
    await Promise.all([...this.#all.map((link) => link.close()), this.#dedicated?.close()]);
  }
  /** Links that are down connect now, without waiting for their next attempt. */
  reconnectNow(): void {
    for (const link of this.#all) link.reconnectNow();
  }
  /** Sends a liveness probe over the least busy link. */
  probe(): void {
    leastBusy(this.#all)?.probe(this.#parts.clock.now());
  }
  /** Closes all links, which fails their requests, and opens new ones. Ends an ejection. */
  reset(): void {
    for (const link of this.#all) link.reset();
    this.forgetOutage();
    this.onAlive();
  }

  /** `flags` are `SendFlags`. */
  send(request: Request, sink: ReplySink, target: number, flags: number = SendFlags.None): void {
    if (request.command.isIntercepted === true && this.intercept(request, sink, target, flags)) return;
    if (this.#isEjected) return sink.onFailure(target, this.#ejected.failure);
    const { replyFormats, databaseCount } = this.#options.kind;
    const usesFirstFormat = replyFormats.length === 1 || (flags & SendFlags.FirstReplyFormat) !== 0;
    const format = usesFirstFormat ? 0 : request.replyFormat;
    if (databaseCount > 1 && (request.linkDatabase !== 0 || request.database !== 0)) {
      return this.#sendToDatabase(request, format, sink, target, flags);
    }
    const group = this.#groups[format]!;
    const index = request.affinity % group.links.length;
    const own = group.links[index]!;
    const { session } = own;
    if (group.inUse[index] === own && session !== undefined && session.up) session.send(request, sink, target, flags);
    else this.#sendOver(group.choose(index), request, sink, target, flags);
  }
  /** Called for some commands (`Command.isIntercepted`). Returns true if the request was sent. */
  protected intercept(_request: Request, _sink: ReplySink, _target: number, _flags: number): boolean {
    return false;
  }
  #sendOver(link: UpstreamConnection, request: Request, sink: ReplySink, target: number, flags: number): void {
    if (link.usable) link.send(request, sink, target, flags);
    else sink.onFailure(target, link.isMissing ? this.#settings.failures.noDatabase : this.#noLink.failure);
  }

  /** Sends the request of a client whose current or first database isn't 0. */
  #sendToDatabase(request: Request, format: number, sink: ReplySink, target: number, flags: number): void {
    const { command, database, linkDatabase, affinity } = request;
    const { databaseCount: count, unwatch } = this.#options.kind;
    if (this.#isClosed) return sink.onFailure(target, this.#noLink.failure);
    if (database >= count || linkDatabase >= count) {
      return sink.onFailure(target, this.#settings.failures.noDatabase);
    }
    const group = this.#groupOf(format, linkDatabase);
    const link = group.choose(affinity % group.links.length);
    const isElsewhere = database !== linkDatabase && command.ignoresDatabase !== true;
    const last = isElsewhere ? this.#groupOf(0, count - 1).links[0]! : link;
    if (last === link || (last.up && this.#waiting.count === 0)) {
      return this.#sendOver(link, request, sink, target, flags);
    }
    const isFirst = this.#waiting.count === 0;
    const copy = request.copy();
    this.#waiting.add(() => this.#sendOver(link, copy, sink, target, flags), sink, target);
    // UNWATCH changes nothing on a link that many clients share.
    if (isFirst) this.#sendOver(last, unwatch!, this.#waiting, 0, SendFlags.None);
  }

  /** Sends a request that may block indefinitely (`Replica.block`). Only for peers. */
  block(request: Request, sink: PutBackSink, target: number): BlockedRequest {
    const group = this.#groups[0]!;
    const { session } = group.choose(request.affinity % group.links.length);
    if (!this.#isEjected && session?.up) return session.blocked.send(request, sink, target);
    sink.onFailure(target, (this.#isEjected ? this.#ejected : this.#noLink).failure);
    return neverBlocked;
  }

  /** Returns a dedicated link for a client that watches keys, or the reason why there is none (`Replica.openLink`). */
  openLink(replyFormat: number, database: number, evenIfEjected = false): DedicatedLink | Failure {
    if (this.#isEjected && !evenIfEjected) return this.#ejected.failure;
    assert(this.#dedicated !== undefined, "only a protocol with transactions watches keys");
    const { replyFormats, databaseCount } = this.#options.kind;
    const format = replyFormats.length === 1 ? 0 : this.#groups[replyFormat]!.links[0]!.replyFormat;
    return this.#dedicated.open(format, databaseCount > 1 ? database : 0);
  }

  /** Writes a notice. Returns false if no link can send it soon. */
  sendNotice(write: (out: ByteWriter) => void): boolean {
    return this.#groups[0]!.links.some((link) => link.sendNotice(write));
  }

  onAlive(): void {
    this.lastByteAt = this.#parts.tick.now;
    if (this.#failures === 0) return;
    this.#failures = 0;
    this.#isEjected = false;
  }
  onUp(link: Link): void {
    const { logger, clock } = this.#parts;
    this.isRefused = false;
    // The operating system accepts connections for a frozen process too. After failures only a reply counts.
    if (this.#failures === 0) this.onAlive();
    else link.probe(clock.now());
    const fields = { [this.#noun]: this.address, format: this.#nameOf(link) };
    if (this.#failureIsLogged) logger.notice(`${this.#subject} is reachable again ({format})`, fields);
    else logger.info(`${this.#subject} connected ({format})`, fields);
    this.#failureIsLogged = false;
    this.#options.kind.onUp?.(link);
  }
  onDown(link: Link, { kind, reason, isRefused = false }: SessionEnd): void {
    this.isRefused = isRefused;
    this.#options.kind.onDown?.(link);
    if (kind === "reset") return;
    if (kind === "unsupported") return this.#useOtherFormat(link, reason);
    if (kind === "missing") return this.#onMissingDatabase(link, reason);
    if (kind === "eof") this.stats.server_eof++;
    else if (kind === "timeout") this.stats.server_timedout++;
    else this.stats.server_err++;
    this.stats.server_ejected_at = this.#parts.clock.wall();
    this.lastError = reason;
    if (this.#failures === 0) {
      this.#failureIsLogged = true;
      const fields = { [this.#noun]: this.address, reason };
      this.#parts.logger.warn(`${this.#subject} is unreachable: {reason}; reconnecting`, fields);
    }
    this.#addFailures(1);
  }
  onOutage(outage: Outage): void {
    this.#outages.onOutage(outage);
  }
  onProbeReply(outage: Outage | undefined): void {
    this.#outages.onProbeReply(outage);
  }
  onSilence(): void {
    this.#outages.onSilence(this.#settings.failures.timeout);
  }
  #onOutageChange(outage: Outage | undefined): void {
    this.avoid = outage === undefined ? Kinds.None : outage.kinds;
    const fields = { [this.#noun]: this.address };
    const { logger } = this.#parts;
    if (outage === undefined) logger.notice(`${this.#subject} serves all requests again`, fields);
    else logger.warn(`${this.#subject} {problem}`, { ...fields, problem: describeOutage(outage) });
  }
  onTimeouts(count: number, silent: boolean): void {
    this.stats.server_timedout_requests += count;
    this.lastError = `no reply within ${this.#settings.timeoutMs} ms`;
    // A datastore that still sends replies is busy, not down.
    if (silent) this.#addFailures(count);
  }
  onDropped(count: number): void {
    this.stats.server_dropped_requests += count;
  }

  #nameOf({ replyFormat, database }: Link): string {
    const name = this.#options.kind.replyFormats[replyFormat]!;
    return database === 0 ? name : `${name}, database ${database}`;
  }

  #onMissingDatabase({ database }: Link, reason: string): void {
    this.#missingSince ??= this.#parts.clock.now();
    const fields = { [this.#noun]: this.address, database, reason };
    this.#parts.logger.error(`${this.#subject} has no database {database}: {reason}`, fields);
  }
  /** Discards the links to missing databases, so that they are retried: the datastore may have them by now. */
  #dropMissing(): void {
    this.#missingSince = undefined;
    this.#groups.forEach(({ links }, index) => {
      if (links.some((link) => link.isMissing)) delete this.#groups[index];
    });
    this.#all = this.#all.filter((link) => !link.isMissing);
  }

  #useOtherFormat({ replyFormat, database }: Link, reason: string): void {
    const { replyFormats, usualFormats } = this.#options.kind;
    const fallback = Math.max(0, replyFormat - usualFormats);
    this.#groups[database * replyFormats.length + replyFormat] = this.#groupOf(fallback, database);
    this.#parts.logger.notice(
      `${this.#subject} does not support {format}: {reason}; clients get {fallback} replies`,
      { [this.#noun]: this.address, format: replyFormats[replyFormat], reason, fallback: replyFormats[fallback] },
    );
  }

  #addFailures(count: number): void {
    this.#failures += count;
    const { autoEject, failureMax, retryAfterMs } = this.#options;
    if (!autoEject || this.#failures < failureMax || this.#isEjected) return;
    this.#isEjected = true;
    this.#probeAt = this.#parts.clock.now() + retryAfterMs;
    this.stats.server_ejects++;
    this.#parts.logger.warn(
      `${this.#subject} ejected after {failures} consecutive failures; its requests fail at once, ` +
        "probing it every {ms} ms",
      { [this.#noun]: this.address, failures: this.#failures, ms: retryAfterMs },
    );
  }

  /** How long the requests in flight may keep the other side silent before reads are hedged. */
  protected get patienceMs(): number {
    return 0;
  }
  #sweep(): void {
    const now = this.#parts.clock.now();
    this.#parts.tick.begin();
    // After a pause of this process, replies may be waiting unread.
    const isExcused = this.isPaused || now - this.#sweptAt > SWEEP_MS_MAX + OWN_PAUSE_MS;
    this.#sweptAt = now;
    for (const link of this.#all) link.sweep(now, isExcused, this.patienceMs);
    if (this.#missingSince !== undefined && now - this.#missingSince > MISSING_MS) this.#dropMissing();
    this.#dedicated?.sweep(now);
    if (this.#isEjected) {
      if (now < this.#probeAt) return;
      this.#probeAt = now + this.#options.retryAfterMs;
      for (const link of this.#all) link.probe(now);
    } else if (this.#outages.takeProbe(now)) leastBusy(this.#all)?.probe(now);
  }
}

/**
 * The links of a pool for one reply format and database. Each client uses one of them, which keeps its requests in
 * order. If that link is down another one takes over, and is used until no request is in flight on it: a request must
 * not overtake those before it.
 */
class LinkGroup {
  readonly links: readonly UpstreamConnection[];
  /** The link that each client used last; indexes as in `links`. */
  readonly inUse: UpstreamConnection[];

  constructor(links: readonly UpstreamConnection[]) {
    this.links = links;
    this.inUse = [...links];
  }

  /** Chooses the link for the next request of these clients. It may be down, if all are. */
  choose(index: number): UpstreamConnection {
    const { links } = this;
    const own = links[index]!;
    const inUse = this.inUse[index]!;
    const mayStay = inUse.usable && (inUse === own || !own.usable || inUse.pendingRequests > 0);
    if (mayStay) return inUse;
    return this.inUse[index] = own.usable ? own : links.find((link) => link.usable) ?? own;
  }
}

/**
 * The open link with the fewest requests; undefined if none is open. A script blocks the link that it was sent on, and
 * on the others the server replies that it is busy.
 */
function leastBusy(links: readonly UpstreamConnection[]): UpstreamConnection | undefined {
  return links.filter(({ up }) => up).sort((a, b) => a.pendingRequests - b.pendingRequests)[0];
}
