/** The connection to the Memcached server. All replicas of this node share it, so their requests run in order. */
import { halt } from "../../../core/lib/assert.ts";
import { CR, decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Throttled } from "../../../core/net/backpressure.ts";
import { UpstreamConnection } from "../../../core/net/upstream_connection.ts";
import {
  DATASTORE_IDLE_MS,
  linkFailures,
  type UpstreamObserver,
  type UpstreamParts,
} from "../../../core/net/upstream_options.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import { ServerClock } from "../../../core/storage/server_clock.ts";
import type { ServerHost } from "../../../core/storage/tcp_datastore.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { fixedReplies } from "../commands.ts";
import { MemcachedExpiry, toServerTime } from "../expiry.ts";
import { RequestReader } from "./commands.ts";
import { type Item, itemIn, itemRequest, metaRequest, needsBase64, requestOf } from "./item_effects.ts";

const SWEEP_MS = 1_000;
/** The server runs on a monotonic clock, so only a pause or a drift changes its offset. */
const MEASURE_MS = 10_000;
const NO_OPERATION = requestOf(["mn"]);

/** Receives a borrowed reply; undefined if the connection has ended. */
export type OnReply = (reply: Reply | undefined) => void;

export class ServerLink {
  /** Sends what must precede the requests that `hold` has deferred. */
  beforeHeld = (): void => {};
  readonly #connection: UpstreamConnection;
  readonly #parts: UpstreamParts;
  readonly #requests = new RequestReader();
  readonly #times = new MemcachedExpiry().serverTimes;
  readonly #clock: ServerClock;
  #measuredAt = 0;
  #stopSweep: (() => void) | undefined;
  /** Undefined unless requests are deferred. */
  #held: { readonly request: Request; readonly onReply: OnReply }[] | undefined;
  readonly #tickEnd = { flush: () => this.release() };

  constructor(
    { address, retryMsMax, stats, hop, kind }: ServerHost,
    parts: UpstreamParts,
    owner: Pick<UpstreamObserver, "onAlive" | "onUp" | "onDown">,
  ) {
    this.#parts = parts;
    this.#clock = new ServerClock(parts.clock);
    const ignored = { onTimeouts() {}, onOutage() {}, onProbeReply() {}, onSilence() {}, onDropped() {} };
    this.#connection = new UpstreamConnection(
      {
        ...{ address, retryMsMax, stats, hop, replyFormat: 0, database: 0, pendingMax: Infinity, ratePerSecond: 0 },
        // Pass errors on as replies: the replicas must know which command failed.
        framing: { ...kind.createFraming(0, 0), readOutage: () => undefined },
        // No timeout: the replication layer detects an unresponsive server itself.
        settings: { timeoutMs: 0, failures: linkFailures("Storage", formatAddress(address), 0) },
        throttles: Throttled.All,
        queuesUntilConnected: false,
        coalesces: true,
        probeAfterMs: DATASTORE_IDLE_MS,
        onSinkError: halt,
      },
      parts,
      { ...ignored, ...owner },
    );
  }

  get up(): boolean {
    return this.#connection.up;
  }
  get isStarted(): boolean {
    return this.#stopSweep !== undefined;
  }
  /** Settles after the first attempt to connect. Later calls do nothing. */
  start(): Promise<void> {
    const { clock } = this.#parts;
    this.#stopSweep ??= clock.every(SWEEP_MS, () => {
      this.#connection.sweep(clock.now());
      if (this.up && clock.now() - this.#measuredAt >= MEASURE_MS) this.measureClock();
    });
    return this.#connection.start();
  }
  /** Requests that are sent after the reply have their expiry times converted to the server's clock. */
  measureClock(): void {
    const askedAt = this.#measuredAt = this.#parts.clock.now();
    const { query, read, lagMs } = this.#times;
    this.send(query(), (reply) => reply && this.#clock.measured(askedAt, read(reply), lagMs));
  }
  /** Makes the server drop all its items at `time`, in Unix seconds. Rejects if the connection ends. */
  flushAt(time: number): Promise<string> {
    const { offsetMs } = this.#clock;
    const sent = offsetMs === 0 ? time : toServerTime(time, this.#parts.clock.wall(), offsetMs);
    return this.ask(requestOf(["flush_all", `${sent}`]));
  }
  reset(): void {
    this.#connection.reset();
  }
  close(): Promise<void> {
    this.#stopSweep?.();
    this.release();
    return this.#connection.close();
  }

  /** Defers all requests until `release`, or the end of the tick. */
  hold(): void {
    if (this.#held !== undefined) return;
    this.#held = [];
    this.#parts.tick.scheduleFirst(this.#tickEnd);
  }
  release(): void {
    const held = this.#held;
    if (held === undefined) return;
    this.#held = undefined;
    this.beforeHeld();
    for (const { request, onReply } of held) this.#sendNow(request, onReply);
  }

  /** Sends a request. Its bytes are copied, so the caller can reuse them. */
  send(request: Request | Uint8Array, onReply: OnReply = () => {}): void {
    const sent = request instanceof Request ? request : this.#parse(request);
    if (this.#held === undefined) this.#sendNow(sent, onReply);
    else this.#held.push({ request: sent.copy(), onReply });
  }
  #sendNow(request: Request, onReply: OnReply): void {
    const hasTimes = request.command.expiresFrom !== undefined && this.#times.hasAbsoluteTime(request);
    const offsetMs = hasTimes ? this.#clock.offsetMs : 0;
    this.#connection.send(offsetMs === 0 ? request : this.#times.convert(request, this.#parts.clock.wall(), offsetMs), {
      onReply(_, reply) {
        onReply(reply);
        return true;
      },
      onFailure: () => onReply(undefined),
    }, 0);
  }
  #parse(bytes: Uint8Array): Request {
    const request = this.#requests.first({ bytes, start: 0, end: bytes.length });
    // The server might reply more than once to an invalid request.
    if (request.command.isPlaceholder && request.command !== fixedReplies.unprintableKey) {
      throw new Error(`invariant violated: the node's own request is valid: ${decodeLatin1(bytes.subarray(0, 300))}`);
    }
    return request;
  }
  /** `done` is called when all earlier requests have their replies, or with false when the connection has ended. */
  whenAnswered(done: (isAnswered: boolean) => void): void {
    this.send(NO_OPERATION, (reply) => done(reply !== undefined));
  }
  /** Sends a request and returns the first line of its reply. Rejects if the connection ends. */
  ask(request: Uint8Array): Promise<string> {
    return new Promise((resolve, reject) =>
      this.send(request, (reply) => reply ? resolve(lineOf(reply)) : reject(new Error("the connection has ended")))
    );
  }

  /** Checks whether a key exists. `done` receives undefined if the connection has ended. */
  exists(key: string, done: (exists: boolean | undefined) => void): void {
    this.#describe(key, (line) => done(line === undefined ? undefined : /^(ME|HD)/.test(line)));
  }
  /** `found` is called with the server's CAS value if the item exists. */
  readCas(key: string, found: (cas: bigint) => void): void {
    this.#describe(key, (line = "") => {
      const cas = /^(?:HD c|ME .* cas=)(\d+)/s.exec(line)?.[1];
      if (cas !== undefined) found(BigInt(cas));
    });
  }
  /** `found` is called with the seconds that the item has left if it exists, or 1 if it is permanent. */
  readLife(key: string, found: (seconds: number) => void): void {
    this.#describe(key, (line = "") => {
      // The sign of `exp` depends on the server's version.
      const seconds = /^(?:HD c\d+ t|ME .* exp=)-?(\d+)/s.exec(line)?.[1];
      if (seconds !== undefined) found(Number(seconds));
    });
  }
  #describe(key: string, done: (line: string | undefined) => void): void {
    // Prefer `me`, because `mg` would win the right to recache a stale item. But `me` can echo a line break in a key
    // unescaped. Since 1.6.40, it ignores its flag b unless another word follows, so it gets the flag twice.
    const request = /[\r\n]/.test(key)
      ? metaRequest("mg", key, ["c", "t", "u"])
      : metaRequest("me", key, needsBase64(key) ? ["b"] : []);
    this.send(request, (reply) => done(reply && lineOf(reply)));
  }
  /** `found` is called if the item exists. Its value is borrowed. */
  readItem(key: string, found: (item: Item) => void): void {
    this.send(itemRequest(key, "c"), (reply) => {
      const item = reply && itemIn(reply, this.#parts.clock.wall());
      if (item === undefined) return;
      const [, cas] = / c(\d+) .*W/.exec(lineOf(reply!)) ?? [];
      found(item);
      // Reading a stale item wins the right to recache it, which a client must get.
      if (cas !== undefined) this.send(metaRequest("md", key, ["I", `C${cas}`]));
    });
  }
}

function lineOf({ bytes, start }: Reply): string {
  return decodeLatin1(bytes, start, bytes.indexOf(CR, start));
}
