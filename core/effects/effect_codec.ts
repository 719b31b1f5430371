/**
 * The effect of a write: a request that does to every equal copy what the write did to the primary's.
 *
 *     write                   reply    effect                        in other datacenters
 *     INCR n                  6        INCR n
 *     SET k v NX EX 10        OK       SET k v PXAT 1766000010000
 *     SET k v NX EX 10        nil      none
 *     LPOP jobs               "a"      LPOP jobs                     LREM jobs 1 a
 *     INCRBYFLOAT n 0.1       0.3      SET n 0.3 KEEPTTL             INCRBYFLOAT n 0.1
 *
 * An effect is an ordinary request, or a transaction if it has several commands (`TransactionCodec`). So it is sent,
 * stored and executed like any other, and an effect in RESP can be parsed again as a request of another node. The
 * primary of a key gets it in these steps:
 *
 *     write = codec.withAbsoluteTimes(request, now)     keep a copy if the reply comes later
 *     needs = codec.needsOf(write)
 *     run `write` on the datastore -> reply
 *     if needs is State: run codec.queryFor(write) directly after it, before any other write -> state
 *     effect = codec.effectOf(write, now, reply, state)
 *
 * With `Needs.Nothing` the last call can be left out: the effect is the write itself, unless the reply is an error.
 *
 * The same effects, applied in the same order, lead to equal data. Applying one twice may not: INCR counts twice.
 */
import type { ByteWriter } from "../lib/bytes.ts";
import type { EffectList } from "./effect_list.ts";
import type { Reply } from "../reply.ts";
import type { Request } from "../request.ts";

/** What the effect of a write depends on, besides the request. */
export const Needs = {
  /** Nothing: the write changes data and is its own effect. */
  Nothing: 0,
  /** The datastore's reply. */
  Reply: 1,
  /** The reply, and that to `queryFor`. */
  State: 2,
} as const;
export type Needs = typeof Needs[keyof typeof Needs];

/**
 * Converts expiry times. Returned requests, also those of `EffectCodec`, are either the argument itself, or belong to
 * the codec: their bytes are valid until the next call of the same method.
 */
export interface ExpiryCodec {
  /**
   * Returns the write with relative expiry times replaced by absolute ones (`EX 10` by `PXAT 1766000010000`), so that
   * it has the same result whenever it runs. The reply is the same. `nowMs` is Unix time, an integer. Invalid times
   * stay, and the datastore replies with its error.
   */
  withAbsoluteTimes(write: Request, nowMs: number): Request;
  /** The inverse, as far as older datastores need it. A time that is past becomes the shortest one. */
  withRelativeTimes(write: Request, nowMs: number): Request;
  /** A read that tells if a datastore knows absolute times. Undefined if all of them do. */
  readonly supportQuery: Request | undefined;
  isSupported(reply: Reply): boolean;
}

export interface EffectCodec extends Pick<ExpiryCodec, "withAbsoluteTimes"> {
  /** Call it for each write once: it remembers scripts, which later requests name by their hash. */
  needsOf(write: Request): Needs;
  /** The reads that tell the state, for `Needs.State`: one transaction. */
  queryFor(write: Request): Request;
  /**
   * Returns the effect for the replicas of the same log, or undefined if the write changed nothing. `nowMs` is the time
   * at which it ran. `state` is the reply to `queryFor`.
   */
  effectOf(write: Request, nowMs: number, reply: Reply, state?: Reply): Request | undefined;
  /**
   * Like `effectOf`, for datacenters whose copies may have changed meanwhile: a pop removes the elements that the reply
   * names, and a float is added instead of set. Most effects are the same.
   */
  remoteEffectOf(write: Request, nowMs: number, reply: Reply, state?: Reply): Request | undefined;
}

/** Turns the writes of a replica set's primary into the effects that its log has. See EffectCodec. */
export interface ReplicaEffects extends Pick<EffectCodec, "withAbsoluteTimes" | "needsOf" | "queryFor"> {
  /**
   * True for a script that may write, and for a transaction with such a script. Its text doesn't tell what it changes:
   * a datastore that sees the commands inside it adds the effects of each.
   */
  runsScript(write: Request): boolean;
  /** False if the scripts in it were quick so far. */
  mayTakeLong(write: Request): boolean;
  /** To be called when a write with a script has run. */
  ran(write: Request, wasQuick: boolean): void;
  /**
   * True for most writes: the write is its own effect, unless its reply is an error, and needs no absolute times. Then
   * `writeOwnEffect` is a faster `addEffects`.
   */
  isOwnEffect(write: Request): boolean;
  /** Writes it in its binary form. */
  writeOwnEffect(write: Request, out: ByteWriter): void;
  /** Adds the effects of the write to `out`. */
  addEffects(write: Request, nowMs: number, reply: Reply, state: Reply | undefined, out: EffectList): void;
  /**
   * Set if there are other datacenters. Then the removal of something that doesn't exist has an effect, too: it may not
   * have arrived here yet.
   */
  logsAbsent: boolean;
  /**
   * Takes note of the datastore's reply to the query for its size: some effects depend on whether fields of hashes
   * can expire.
   */
  learnKeyspace(reply: Reply): void;
}

/** How a server runs a script, so that its effects can be found. */
export const ScriptRun = {
  /** Like any other write: there is no script, or it is its own effect. */
  Plain: 0,
  /** The server tells the changes one by one. */
  Recorded: 1,
  /** The server tells which keys have changed. */
  Watched: 2,
} as const;
export type ScriptRun = typeof ScriptRun[keyof typeof ScriptRun];
