/**
 * A connection to the local datastore that receives its pushes: messages published there by scripts, by other programs
 * and as keyspace notifications, or the names of changed keys. Clients are connected to nodes, not to datastores, so
 * they would otherwise miss these pushes.
 */
import { SUBSCRIBING_MAX } from "./shard_subscriptions.ts";
import { Throttled } from "../net/backpressure.ts";
import { UpstreamConnection } from "../net/upstream_connection.ts";
import {
  type Link,
  linkFailures,
  type LinkFraming,
  type SessionEnd,
  type UpstreamObserver,
  type UpstreamOptions,
  type UpstreamParts,
} from "../net/upstream_options.ts";
import type { Credentials, Handshake, Protocol, ReplyParser } from "../frontend/protocol.ts";
import type { Reply, ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { HopStats } from "../stats/hop_stats.ts";
import { UpstreamStats } from "../stats/upstream_stats.ts";
import { formatAddress } from "../system/transport.ts";

const SWEEP_MS = 1_000;
/** A failure is logged after this many sweeps. */
const LOGGED_SWEEPS = 3;
/** Maximum pending requests: one batch of subscriptions, plus probes. */
const PENDING_MAX = SUBSCRIBING_MAX + 16;
/** Size of the read buffer while the connection is idle. */
const READ_BYTES = 4 * 1024;

/** Subscribes to and decodes one kind of push from the datastore, such as `DatastoreMessages`. */
export interface DatastoreEvents<Event> {
  readonly replyFormat: number;
  /** Logs in, and subscribes. */
  handshake(credentials: Credentials): Handshake;
  createParser?(bytesMax: number): ReplyParser;
  /** Decodes a push; undefined if it isn't an event of this kind. */
  read(push: Reply): Event | undefined;
}

export interface SubscriptionOptions<Event = Request> {
  readonly protocol: Protocol;
  readonly messages: DatastoreEvents<Event>;
  readonly credentials: Credentials;
  readonly replyBytesMax: number;
}

interface Options<Event> extends SubscriptionOptions<Event>, Pick<UpstreamOptions, "address" | "retryMsMax"> {
  readonly timeoutMs: number;
  /** True if the request links to the datastore are up. */
  datastoreIsUp(): boolean;
  /** The log line for a failure of only this connection. It has the placeholders `datastore` and `reason`. */
  readonly warning: string;
  /** Called with each message, borrowed. */
  onMessage(message: Event): void;
  /** Called when messages begin to arrive, and when some may be lost. */
  onInterruption?(isUp: boolean): void;
  onSweep?(): void;
}

export class DatastoreSubscription<Event = Request> implements UpstreamObserver {
  readonly #options: Options<Event>;
  readonly #parts: UpstreamParts;
  readonly #link: UpstreamConnection;
  #stopSweep: (() => void) | undefined;
  #lastError = "";
  /** Consecutive sweeps at which only this link was down. */
  #failedSweeps = 0;

  constructor(options: Options<Event>, parts: UpstreamParts) {
    const { address, protocol, messages, credentials, replyBytesMax, timeoutMs, retryMsMax } = options;
    this.#options = options;
    this.#parts = parts;
    const framing: LinkFraming = {
      parser: messages.createParser?.(replyBytesMax) ?? protocol.createReplyParser(replyBytesMax),
      numbered: false,
      replyId: 0,
      readOutage: () => undefined,
      handshake: messages.handshake(credentials),
      writeProbe(_id, out) {
        out.copy(protocol.peers.probe);
        return 1;
      },
    };
    this.#link = new UpstreamConnection(
      {
        address,
        replyFormat: messages.replyFormat,
        database: 0,
        framing,
        settings: { timeoutMs, failures: linkFailures("Storage", formatAddress(address), timeoutMs) },
        throttles: Throttled.All,
        queuesUntilConnected: false,
        coalesces: false,
        readBytes: READ_BYTES,
        retryMsMax,
        pendingMax: PENDING_MAX,
        ratePerSecond: 0,
        onPush: (push) => {
          const message = messages.read(push);
          if (message !== undefined) options.onMessage(message);
        },
        stats: new UpstreamStats(),
        hop: new HopStats(),
      },
      parts,
      this,
    );
  }

  /** Settles after the first attempt to connect, even if it failed. Later calls do nothing. */
  start(): Promise<void> {
    this.#stopSweep ??= this.#parts.clock.every(SWEEP_MS, () => this.#sweep());
    return this.#link.start();
  }
  /** Connects immediately, without waiting for the next retry. Called when the datastore is known to be reachable. */
  connectNow(): void {
    void this.start();
    this.#link.reconnectNow();
  }
  send(request: Request, sink: ReplySink): void {
    this.#link.send(request, sink, 0);
  }
  get up(): boolean {
    return this.#link.up;
  }
  async close(): Promise<void> {
    this.#stopSweep?.();
    await this.#link.close();
  }

  /** Checks the link, and logs if only this link is down. The request links log an outage of the whole datastore. */
  #sweep(): void {
    const { datastoreIsUp, onSweep } = this.#options;
    if (this.up) onSweep?.();
    this.#link.sweep(this.#parts.clock.now());
    if (this.#link.up || !datastoreIsUp()) this.#failedSweeps = 0;
    else if (++this.#failedSweeps === LOGGED_SWEEPS) {
      const { address, warning } = this.#options;
      this.#parts.logger.warn(warning, {
        datastore: formatAddress(address),
        reason: this.#lastError,
      });
    }
  }

  onDown(_link: Link, { reason }: SessionEnd): void {
    this.#lastError = reason;
    this.#options.onInterruption?.(false);
  }
  onUp(): void {
    this.#options.onInterruption?.(true);
  }
  onAlive(): void {}
  onOutage(): void {}
  onProbeReply(): void {}
  onSilence(): void {}
  onTimeouts(): void {}
  onDropped(): void {}
}
