/**
 * Faults of the packets between the machines of a `MemoryNetwork`: rules that drop or delay them, and limited bandwidth.
 * Once a network has such a fault, one end of a connection learns about the other only from packets, so a fault can hide
 * a close or a refusal. A stream stalls for good at its first dropped packet: retransmissions would be dropped, too.
 */
import type { Clock } from "../../core/system/clock.ts";

/** What a stream sends without getting an acknowledgement. */
const WINDOW_BYTES = 14_000;
export const PACKET_BYTES = 1_400;

/** One direction of a connection between two machines. */
export interface Path {
  readonly from: string;
  readonly to: string;
  /** The host that has opened the connection. */
  readonly opener: string;
  /** Connections are numbered in the order of their opening. */
  readonly connection: number;
}
/** Returns the ms by which a write is delayed; Infinity drops it. `bytes` is 0 for SYN, ACK, FIN and RST. */
export type Rule = (path: Path, bytes: number) => number;

export function reverse(path: Path): Path {
  return { ...path, from: path.to, to: path.from };
}

interface Bottleneck {
  readonly bytesPerMs: number;
  freeAt: number;
  bytes: number;
}

export class PacketFaults {
  /** They don't apply within a machine. */
  readonly rules: Rule[] = [];
  readonly #inbound = new Map<string, Bottleneck>();
  readonly #outbound = new Map<string, Bottleneck>();
  /** By the hosts at both ends. */
  readonly #between = new Map<string, Bottleneck>();

  get isEmpty(): boolean {
    return this.rules.length + this.#inbound.size + this.#between.size === 0;
  }
  /** The connections between two groups of hosts share this rate in each direction. Returns the bytes sent so far. */
  limitBetween(one: readonly string[], other: readonly string[], bytesPerSecond: number): () => number {
    const directions = [[one, other], [other, one]].map(([senders, receivers]) => {
      const bottleneck = { bytesPerMs: bytesPerSecond / 1000, freeAt: 0, bytes: 0 };
      for (const from of senders!) for (const to of receivers!) this.#between.set(`${from} ${to}`, bottleneck);
      return bottleneck;
    });
    return () => directions[0]!.bytes + directions[1]!.bytes;
  }
  /** The connections of `host` share this rate in each direction. */
  limit(host: string, bytesPerSecond: number): void {
    for (const side of [this.#inbound, this.#outbound]) {
      side.set(host, { bytesPerMs: bytesPerSecond / 1000, freeAt: 0, bytes: 0 });
    }
  }
  bottleneckOf({ from, to }: Path): Bottleneck | undefined {
    return this.#outbound.get(from) ?? this.#inbound.get(to) ?? this.#between.get(`${from} ${to}`);
  }
  delayOf(path: Path, bytes: number): number {
    let ms = 0;
    if (path.from !== path.to) { for (const rule of this.rules) ms += rule(path, bytes); }
    return ms;
  }
}

interface Segment {
  /** 0 at the end of the stream. */
  bytes: number;
  readonly writtenAt: number;
  /** The delay of the network itself. */
  readonly delayMs: number;
}

/** Decides when the bytes on one path arrive. The bytes themselves stay with the caller. */
export class PacketStream {
  readonly #faults: PacketFaults;
  readonly #path: Path;
  readonly #back: Path;
  readonly #clock: Clock;
  readonly #onArrival: (bytes: number) => void;
  #unsent: Segment[] = [];
  /** "waiting": for its turn at a bottleneck. */
  #state: "ready" | "waiting" | "stalled" = "ready";
  #unacknowledgedBytes = 0;
  #lastArrivesAt = 0;

  /** `onArrival` gets 0 for the end of the stream. */
  constructor(faults: PacketFaults, path: Path, clock: Clock, onArrival: (bytes: number) => void) {
    this.#faults = faults;
    this.#path = path;
    this.#back = reverse(path);
    this.#clock = clock;
    this.#onArrival = onArrival;
  }

  send(segment: Segment): void {
    this.#unsent.push(segment);
    this.#transmit();
  }
  /** The receiver answers with a reset. `onReset` is called if that reaches the sender. */
  refuse(onReset: () => void): void {
    const delayMs = this.#faults.delayOf(this.#back, 0);
    if (delayMs === Infinity) return;
    this.#clock.after(delayMs, () => {
      this.#unsent = [];
      onReset();
    });
  }

  #transmit(): void {
    const [faults, path, clock] = [this.#faults, this.#path, this.#clock];
    const now = clock.now();
    while (this.#state === "ready" && this.#unsent.length > 0) {
      const [bottleneck, segment] = [faults.bottleneckOf(path), this.#unsent[0]!];
      const bytes = Math.min(segment.bytes, bottleneck === undefined ? Infinity : PACKET_BYTES);
      if ((segment.bytes -= bytes) === 0) this.#unsent.shift();
      const delayMs = segment.delayMs + faults.delayOf(path, bytes);
      if (faults.delayOf(this.#back, 0) === Infinity) this.#unacknowledgedBytes += bytes;
      if (delayMs === Infinity || this.#unacknowledgedBytes > WINDOW_BYTES) {
        this.#state = "stalled";
        return;
      }
      let leavesAt = Math.max(now, segment.writtenAt);
      if (bottleneck !== undefined) {
        leavesAt = bottleneck.freeAt = Math.max(leavesAt, bottleneck.freeAt) + bytes / bottleneck.bytesPerMs;
        bottleneck.bytes += bytes;
        this.#state = "waiting";
        clock.after(leavesAt - now, () => {
          this.#state = "ready";
          this.#transmit();
        });
      }
      this.#lastArrivesAt = Math.max(this.#lastArrivesAt, leavesAt + delayMs);
      clock.after(this.#lastArrivesAt - now, () => this.#onArrival(bytes));
    }
  }
}
