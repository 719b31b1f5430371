/** The outcome of a request: a `Reply`, or a `Failure` that says why there is none. Both go to a `ReplySink`. */
import { type ByteWriter, decode, NO_BYTES, sliceBytes } from "../lib/bytes.ts";

export const ReplyKind = {
  Value: 0,
  /** The datastore's own error (`-WRONGTYPE ...`, `CLIENT_ERROR ...`). */
  Error: 1,
  /** A RESP3 push: it answers no request. */
  Push: 2,
} as const;
export type ReplyKind = typeof ReplyKind[keyof typeof ReplyKind];

/** One framed reply: `bytes[start, end)`. The bytes are borrowed. A parser owns one `Reply` and fills it again. */
export class Reply {
  bytes: Uint8Array = NO_BYTES;
  start = 0;
  end = 0;
  kind: ReplyKind = ReplyKind.Value;

  set(bytes: Uint8Array, start: number, end: number, kind: ReplyKind): this {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.kind = kind;
    return this;
  }
  /** Wraps an entire array, or the current contents of a `ByteWriter`. */
  static of(source: Uint8Array | ByteWriter, kind: ReplyKind = ReplyKind.Value): Reply {
    return new Reply().set(source instanceof Uint8Array ? source : source.bytes, 0, source.length, kind);
  }
  get length(): number {
    return this.end - this.start;
  }
  copyBytes(): Uint8Array {
    return sliceBytes(this.bytes, this.start, this.end);
  }
}

/** The part that failed, as the client sees it: `-ERR Storage: ...`. */
export type FailureSource = "Dynomite" | "Peer" | "Storage";

export const FailureKind = {
  /** There was no connection to send the request on. It did not run. */
  NotConnected: 0,
  /** The connection ended before the reply. The request may have run. */
  Disconnected: 1,
  /** No reply in time. The request may have run. */
  Timeout: 2,
  /** A queue or a buffer was full. The request did not run, unless the buffer was for its reply. */
  Overloaded: 3,
  /** The consistency level can't be met. */
  NoQuorum: 4,
  /** The node's state doesn't allow the request. */
  State: 5,
  /** The request's keys have different owners. */
  Keys: 6,
  /** The datastore could not store the data (disk full, I/O error). */
  Storage: 7,
  /** The write is queued at the node and runs later. */
  Deferred: 8,
  /** The datastore can't serve this kind of request now. `text` begins with its own error, which clients know. */
  Unavailable: 9,
} as const;
export type FailureKind = typeof FailureKind[keyof typeof FailureKind];

/** Failures after which the request did not run, and whose cause is usually temporary. */
const retryable: ReadonlySet<FailureKind> = new Set([
  FailureKind.NotConnected,
  FailureKind.Overloaded,
  FailureKind.State,
  FailureKind.Unavailable,
]);

/** Why there is no reply. Immutable: a failure with a constant text is created once. */
export class Failure {
  /**
   * `action` is what the replica did, for a list of replicas: `is down`. By default it is derived from `kind`.
   * `canRetry`: the request certainly did not run, and the same one can succeed later. Clients then retry
   * automatically.
   */
  constructor(
    readonly kind: FailureKind,
    readonly source: FailureSource,
    readonly text: string,
    readonly action?: string,
    readonly canRetry: boolean = retryable.has(kind),
  ) {}
  /** Returns this failure for a request that has run elsewhere, or may have. */
  withoutRetry(): Failure {
    const { kind, source, text, action, canRetry } = this;
    return canRetry ? new Failure(kind, source, text, action, false) : this;
  }
  /** `Storage: Datastore refused connection`: what follows the protocol's error prefix. */
  toString(): string {
    return `${this.source}: ${this.text}`;
  }
}

/** Logs show this much of an error reply. */
const ERROR_BYTES_MAX = 200;

/** A datastore's error reply as a failure, for log lines about missed writes. */
export function failureFrom({ bytes, start, end }: Reply): Failure {
  const text = decode(bytes, start, Math.min(end, start + ERROR_BYTES_MAX)).trimEnd();
  return new Failure(FailureKind.Storage, "Storage", text);
}

/**
 * Receives the outcome of a request: for each `Replica.send` one call of `onReply` or `onFailure`, with the `target`
 * that was passed to `send`. A failure may come before `send` returns, a reply never does. The bytes of a reply are
 * borrowed.
 */
export interface ReplySink {
  /** Returns true if the reply was used for the answer; false if it was late, or came from a surplus replica. */
  onReply(target: number, reply: Reply): boolean;
  onFailure(target: number, failure: Failure): void;
  /**
   * The replica hasn't replied to any request for half of the timeout. Returns the sink that takes the reply instead,
   * if any.
   */
  onSlow?(target: number): ReplySink | undefined;
}

/** The sink of a request whose reply nothing waits for. */
export const noSink: ReplySink = { onReply: () => false, onFailure() {} };
