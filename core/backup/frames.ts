/**
 * The feed in the form that `dynomite backup --follow` reads. Unlike a Redis replica's feed, it has times, can resume
 * at any node, and carries snapshots between the changes:
 *
 *     REPLCONF frames 1, PSYNC cursor 0  -->
 *                                        <--  +CONTINUE, then frames: arrays of a header in JSON and a body
 *                                        <--  +PING, every second
 *     REPLCONF snapshot 1                -->
 *
 * With the cursor `?`, the feed begins with a snapshot. Times are Unix ms by the nodes' clocks, and never decrease.
 */
import { type InferOutput, literal, number, object, optional, string, variant } from "valibot";

/**
 * In front of servers, the changes have marks, which a replay needs to do as the server did. They are the only messages
 * there.
 *
 *     PUBLISH server "redis 7.0.15"     precedes the first change of a frame
 *     PUBLISH time 1766000000000        when the next changes were logged
 */
export const Mark = { Server: "server", Time: "time" } as const;

export const frameHeader = variant("type", [
  /**
   * The body has commands in RESP, beginning with SELECT; it is empty while nothing changes. After them, the data is
   * what the datacenter had at `time`, and a feed can resume at `cursor`. `flush` names a command for whole databases,
   * such as `FLUSHALL` or `FLUSHDB 3`, with which the changes begin. `deletions` counts the keys that clients deleted.
   */
  object({
    type: literal("changes"),
    time: number(),
    cursor: string(),
    deletions: number(),
    flush: optional(string()),
  }),
  /** Begins a snapshot that includes exactly the changes so far. Later changes arrive between its keys. */
  object({ type: literal("snapshot"), time: number(), cursor: string() }),
  /** The body has keys and functions of the snapshot, as an RDB file without its end. */
  object({ type: literal("keys") }),
  /** Ends the snapshot. It can lack keys that expired or were evicted before `time`, so it serves no earlier moment. */
  object({ type: literal("complete"), time: number() }),
  /** The requested snapshot failed, before or after it began. The changes continue. */
  object({ type: literal("abandoned"), reason: string() }),
  /** The last frame: the logs don't have the next changes, so a reader must start over without a cursor. */
  object({ type: literal("gap"), reason: string() }),
  /** The last frame: this node can't continue now, but the cursor may still be valid. */
  object({ type: literal("unavailable"), reason: string() }),
  /** The last frame: an operator has to act. */
  object({ type: literal("refused"), reason: string() }),
]);
export type FrameHeader = InferOutput<typeof frameHeader>;
/** A frame as its reader returns it. The reader throws for the other two types. */
export type Frame = Exclude<FrameHeader, { type: "unavailable" | "refused" }> & { readonly body: Uint8Array };
