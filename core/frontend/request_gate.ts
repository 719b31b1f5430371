/**
 * The gate that client requests pass before they are submitted, while one of these features is in use:
 *
 *     CLIENT PAUSE      they wait
 *     a ring change     those for the shards that change wait
 *     a move of a home  those for its keys wait
 *     a repair          writes to the keys that it compares wait (verify/write_holds.ts)
 *     MONITOR           other clients get a copy of them
 *     CLIENT TRACKING   the keys that they read are remembered (pubsub/tracking.ts)
 *
 * Requests also pass it if client_rate_limit or log_admin_commands is set. Otherwise `isActive` is false, and requests
 * bypass the gate.
 */
import type { ClientView } from "../contracts/client_view.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import type { Tracking } from "../pubsub/tracking.ts";
import { BlockedCount } from "../pipeline/blocked_count.ts";
import type { Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import type { Extent } from "../reports/insight.ts";

/** The protocol-specific part of the request gate. */
export interface GateCodec {
  /** True if a pause holds this request. With `writesOnly`, it holds only requests that can change data or publish. */
  waitsForPause(request: Request, session: Session, writesOnly: boolean): boolean;
  /** Writes the MONITOR line for a request, unless the request must be hidden. `wallMs` is Unix time. */
  writeMonitored(request: Request, client: ClientView | undefined, wallMs: number, out: ByteWriter): void;
  /** Returns a valid line of about `bytesMax` bytes in place of a longer one. */
  shortenMonitored(line: Uint8Array, bytesMax: number): Uint8Array;
}

/** The limit of a line for the monitors of other nodes. */
const FORWARDED_BYTES_MAX = 64 * 1024;

type Holds = (request: Request, client: ClientView) => boolean;

interface Pause {
  readonly writesOnly: boolean;
  /** Monotonic ms. */
  readonly until: number;
  readonly cancel: () => void;
}

export class RequestGate {
  isActive = false;
  /** The clients that have passed the gate with a blocking request. */
  readonly blocked: BlockedCount = new BlockedCount();
  /** Receives each line for the monitors of other nodes, borrowed. Call `update` after a change. */
  onMonitored: ((line: Uint8Array) => void) | undefined;
  /** Returns how many ms a client's next request has to wait. Call `update` after a change. */
  limiter: { waitMs(client: ClientView): number } | undefined;
  /** Receives each request that passes, borrowed. Call `update` after a change. */
  onAdmitted: ((request: Request, client: ClientView) => void) | undefined;
  /** Called when a pause begins or ends. */
  onPause: ((isPaused: boolean) => void) | undefined;
  readonly #codec: GateCodec | undefined;
  readonly #tracking: Tracking;
  readonly #clock: Clock;
  /** For each monitor: the nodes whose requests it gets. */
  readonly #monitors = new Map<ClientView, Extent>();
  /** Clients that are delayed after a failed login or above their rate limit, and what cancels the timer of each. */
  readonly #delayed = new Map<ClientView, () => void>();
  #pause: Pause | undefined;
  #holds: Holds | undefined;
  #holdsMoving: Holds | undefined;
  #holdsRepaired: Holds | undefined;
  /** Clients whose next request waits, and what wakes them. */
  readonly #waiting = new Map<ClientView, () => void>();
  readonly #line = new ByteWriter();

  constructor(codec: GateCodec | undefined, tracking: Tracking, clock: Clock) {
    this.#codec = codec;
    this.#tracking = tracking;
    this.#clock = clock;
  }

  /** Returns false if the request has to wait: `wake` is called when it can be tried again. */
  admits(request: Request, client: ClientView, wake: () => void): boolean {
    const codec = this.#codec;
    if (this.isHolding(request, client)) {
      this.#waiting.set(client, wake);
      return false;
    }
    const waitMs = this.limiter === undefined || this.#delayed.has(client) ? 0 : this.limiter.waitMs(client);
    if (waitMs > 0) this.delay(client, waitMs);
    if (this.#delayed.size > 0 && this.#delayed.has(client)) {
      this.#waiting.set(client, wake);
      return false;
    }
    this.onAdmitted?.(request, client);
    if (codec === undefined) return true;
    this.monitor(request, client);
    if (this.#tracking.isActive) this.#tracking.see(request, client);
    return true;
  }
  /** True if the request has to wait for the end of a pause, a ring change, a move or a repair. */
  isHolding(request: Request, client: ClientView): boolean {
    const pause = this.#pause;
    if (pause !== undefined && this.#codec?.waitsForPause(request, client.session, pause.writesOnly)) return true;
    return this.#holds?.(request, client) === true || this.#holdsMoving?.(request, client) === true ||
      this.#holdsRepaired?.(request, client) === true;
  }

  /** Shows a request to the monitors. Without `client`, it is a command of a script. */
  monitor(request: Request, client?: ClientView): void {
    if (!this.isMonitored) return;
    const line = this.#line;
    line.clear();
    this.#codec!.writeMonitored(request, client, this.#clock.wall(), line);
    if (line.length === 0) return;
    const bytes = line.bytes.subarray(0, line.length);
    this.show(bytes, false);
    this.onMonitored?.(this.#codec!.shortenMonitored(bytes, FORWARDED_BYTES_MAX));
  }
  /** Sends lines to the monitors. */
  show(lines: Uint8Array, isOfOtherMachine: boolean): void {
    for (const [monitor, extent] of this.#monitors) {
      if (extent === "datacenter" || !isOfOtherMachine) monitor.push(lines, lines.length);
    }
  }
  /** True if a client of this node, or of another node, has sent MONITOR. */
  get isMonitored(): boolean {
    return this.hasMonitors || this.onMonitored !== undefined;
  }
  get hasMonitors(): boolean {
    return this.#monitors.size > 0;
  }

  /** Pauses requests for `ms`. A running pause is never shortened, nor narrowed from all requests to writes. */
  pause(ms: number, writesOnly: boolean): void {
    const before = this.#pause;
    const until = Math.max(this.#clock.now() + ms, before?.until ?? 0);
    before?.cancel();
    this.#pause = {
      writesOnly: writesOnly && (before?.writesOnly ?? true),
      until,
      cancel: this.#clock.after(until - this.#clock.now(), () => this.endPause()),
    };
    this.onPause?.(true);
    this.update();
  }
  endPause(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
    this.onPause?.(false);
    this.#wakeAll();
  }
  /** Holds the requests for which `holds` returns true, until the next call. */
  hold(holds: Holds | undefined): void {
    this.#holds = holds;
    this.#wakeAll();
  }
  /** Like `hold`, and independent of it, for keys whose home is changing. */
  holdMoving(holds: Holds | undefined): void {
    this.#holdsMoving = holds;
    this.#wakeAll();
  }
  /** Like `hold`, and independent of it, for keys that are being repaired. */
  holdRepaired(holds: Holds | undefined): void {
    this.#holdsRepaired = holds;
    this.#wakeAll();
  }
  #wakeAll(): void {
    this.update();
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const wake of waiting) wake();
  }
  /** Delays the next request of a client by `ms`. */
  delay(client: ClientView, ms: number): void {
    this.#delayed.get(client)?.();
    const end = () => {
      this.#delayed.delete(client);
      this.update();
      const wake = this.#waiting.get(client);
      this.#waiting.delete(client);
      wake?.();
    };
    this.#delayed.set(client, this.#clock.after(ms, end));
    this.update();
  }
  /** The number of clients that wait at the gate, or for an element. */
  get waitingCount(): number {
    return this.#waiting.size + this.blocked.count;
  }
  isWaiting(client: ClientView): boolean {
    return this.#waiting.has(client);
  }

  /** The client gets a copy of all requests from now on. */
  addMonitor(client: ClientView, extent: Extent = "datacenter"): void {
    this.#monitors.set(client, extent);
    this.update();
  }
  get monitoredExtent(): Extent {
    return this.#monitors.values().some((extent) => extent === "datacenter") ? "datacenter" : "machine";
  }
  closeMonitors(): void {
    for (const monitor of [...this.#monitors.keys()]) monitor.close();
  }
  isMonitor(client: ClientView): boolean {
    return this.#monitors.has(client);
  }
  /** The client has disconnected, or has sent `RESET`. */
  forget(client: ClientView): void {
    this.#waiting.delete(client);
    this.#monitors.delete(client);
    this.#tracking.end(client);
    this.#delayed.get(client)?.();
    this.#delayed.delete(client);
    this.update();
  }

  /** Recomputes `isActive`. Call it when a client starts or stops using one of the gate's features. */
  update(): void {
    this.isActive = this.#pause !== undefined || this.#monitors.size > 0 || this.#delayed.size > 0 ||
      this.#tracking.isActive || this.#holdsRepaired !== undefined ||
      (this.#holds ?? this.#holdsMoving ?? this.onMonitored ?? this.limiter ?? this.onAdmitted) !== undefined;
  }
}
