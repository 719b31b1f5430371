/** Waits for a Redis server's fsyncs with WAITAOF. That blocks a connection, so it has its own. */
import type { UpstreamParts } from "../../../core/net/upstream_options.ts";
import { noSink, ReplyKind } from "../../../core/pipeline/reply.ts";
import { HopStats } from "../../../core/stats/hop_stats.ts";
import { DatastoreStats } from "../../../core/stats/upstream_stats.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { WriteLink, type WriteLinkOptions } from "./write_link.ts";

const WAITAOF = commandOf("WAITAOF", "1", "0", "0");

export class AofWaiter {
  readonly #link: WriteLink;
  readonly #write: Uint8Array;

  /** `write` adds something to the server's file: WAITAOF covers only what precedes its own client's last write. */
  constructor(options: WriteLinkOptions, parts: UpstreamParts, write: Uint8Array) {
    this.#write = write;
    // These waits aren't the latency of the server.
    const stats = { stats: new DatastoreStats(options.protocol.commands.length), hop: new HopStats() };
    this.#link = new WriteLink({ ...options, ...stats }, parts, {
      onOpening: () => Promise.resolve(),
      onOpen() {},
      onDown() {},
      onReplies() {},
      onMessage() {},
      writeRecord: () => 0,
      recordSink: noSink,
    });
  }

  /** Resolves to true when the server has fsynced all that it did before this call; to false after any failure. */
  async wait(): Promise<boolean> {
    const link = this.#link;
    if (!link.isStarted) await link.start();
    const replies = await Promise.all([link.ask(this.#write), link.ask(WAITAOF)]).catch(() => undefined);
    if (replies === undefined || replies.some(({ kind }) => kind === ReplyKind.Error)) return false;
    return new ReplyCursor().begin(replies[1]).next().text === "1";
  }
  /** Makes a running `wait` fail. */
  abort(): void {
    this.#link.reset();
  }
  close(): Promise<void> {
    return this.#link.close();
  }
}
