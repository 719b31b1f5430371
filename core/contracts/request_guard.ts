/** Keeps a request that has stalled or crashed one node away from the next (docs/internals/stalls.md). */
import type { Failure } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

/** Datastores call this around each request of a client. All requests are borrowed. */
export interface RequestGuard {
  /** Returns why the request must not run now; undefined if it may. */
  refusalOf(request: Request): Failure | undefined;
  /** The request is about to run in this process. `sender` is its client's address, if that is connected to this node. */
  enter(request: Request, sender: string): void;
  /** A command of the transaction that has entered is about to run. Does nothing outside of a request. */
  step(command: Request): void;
  /** The request has been executed and logged. Not to be called after an exception: the request has caused it. */
  leave(): void;
  /** A server gets a request that may take long. Call the result when it has answered, or the link has failed. */
  follow(request: Request): (isAnswered: boolean) => void;
}

/** What a stalled node tells the other nodes of its datacenter. */
export interface StallReport {
  /** The same in all reports of one stall. */
  readonly stall: string;
  /** The address of the stalled node's peer port. */
  readonly address: string;
  /** `ended`: the request was merely slow. */
  readonly state: "running" | "crashed" | "ended";
  /**
   * True if the request explains why its node would go down next: the watchdog is about to end the process, memory has
   * surged, or the server has been silent for too long.
   */
  readonly isFatal: boolean;
  /** The command's name, its script if it runs one, and its first keys, in latin-1. */
  readonly subject: readonly string[];
  /** How long the request has run. */
  readonly ms: number;
  /** The address of its client; empty if unknown. */
  readonly client: string;
}

export interface WatchdogSettings {
  readonly address: string;
  /** The addresses of the datacenter's other nodes. */
  readonly peers: readonly string[];
  /** A request that has run this long is reported to the peers. */
  readonly reportMs: number;
  /** The process ends when its event loop has been stuck for this long; 0 for never. */
  readonly exitMs: number;
}

/** A second thread, which can still act while the event loop is stuck. */
export interface Watchdog {
  /** Has the layout `SLOT`. */
  readonly memory: SharedArrayBuffer;
  /** Shows that the event loop runs. `settings` is the same object until it changes; undefined disarms the watchdog. */
  beat(settings: WatchdogSettings | undefined): void;
  /** Reports a request on which the node's server is stalled. */
  report(report: Omit<StallReport, "address">): void;
}

/**
 * The shared memory that names the running request: five integers of 32 bits, then the client's address and the subject.
 * Each word of these two has one byte for its length, and is cut to `wordBytesMax`.
 */
export const SLOT = {
  /** Rises with each request, and is odd while one runs. */
  sequence: 0,
  /** The offset after the subject. */
  end: 1,
  /** These three are between the two threads of the watchdog: counters of beats and of updates, and a flag. */
  beats: 2,
  updates: 3,
  isCrashing: 4,
  clientOffset: 32,
  subjectOffset: 128,
  wordBytesMax: 255,
  wordsMax: 8,
  bytes: 128 + 8 * 256,
} as const;
