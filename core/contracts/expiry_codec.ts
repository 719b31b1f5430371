import type { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

/** Measures a server's clock, and adapts writes to it. */
export interface ServerTimes {
  query(): Request;
  /** The server's Unix ms in the reply to `query`, which may be `lagMs` behind; NaN if it has none. */
  read(reply: Reply): number;
  readonly lagMs: number;
  /** Cheaper than reading a clock. */
  hasAbsoluteTime(write: Request): boolean;
  /** Makes a write's times relative, and shifts those that can't be by how far the server is ahead. */
  convert(write: Request, nowMs: number, offsetMs: number): Request;
}

/**
 * Converts expiry times. Returned requests are either the argument itself, or belong to
 * the codec: their bytes are valid until the next call of the same method.
 */
export interface ExpiryCodec {
  /**
   * Returns the write with relative expiry times replaced by absolute ones (`EX 10` by `PXAT 1766000010000`), so that
   * it has the same result whenever it runs. The reply is the same. `nowMs` is Unix time, an integer. Invalid times
   * stay, and the datastore replies with its error.
   */
  withAbsoluteTimes(write: Request, nowMs: number): Request;
  /**
   * Converts absolute times back to relative ones where older datastores need that. A past time becomes the shortest
   * possible TTL.
   */
  withRelativeTimes(write: Request, nowMs: number): Request;
  /** Undefined unless a server with a wrong clock can be used. */
  readonly serverTimes?: ServerTimes;
  /** A read that tests whether a datastore supports absolute times. Undefined if all datastores do. */
  readonly supportQuery: Request | undefined;
  isSupported(reply: Reply): boolean;
}
