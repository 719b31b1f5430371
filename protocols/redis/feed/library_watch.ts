/** Function libraries are sent to each datastore, and bypass the logs. So a feed polls those of its own node. */
import { createHash } from "node:crypto";
import type { Replica } from "../../../core/contracts/replica.ts";
import { compareBytes } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { readLibraries } from "../rdb/libraries.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import type { ChangeWriter } from "./change_writer.ts";

interface WatchParts {
  readonly store: Pick<Replica, "send">;
  readonly table: CommandTable;
  readonly clock: Clock;
  /** False while the datastore may lack libraries. */
  isComplete(): boolean;
}

const POLL_MS = 500;

export class LibraryWatch implements ReplySink {
  /** Identifies the libraries that the reader has; empty for none. */
  digest = "";
  readonly #parts: WatchParts;
  #pollAt = -Infinity;
  #found: readonly Uint8Array[] | undefined;

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** Writes all libraries if they have changed. To be called whenever the feed has caught up. */
  update(writer: ChangeWriter): void {
    const { store, table, clock, isComplete } = this.#parts;
    if (clock.now() >= this.#pollAt && isComplete()) {
      this.#pollAt = Infinity;
      store.send(resolvedRequest(table, ["FUNCTION", "DUMP"]), this, 0);
    }
    const codes = this.#found?.toSorted((a, b) => compareBytes(a, b));
    if (codes === undefined) return;
    this.#found = undefined;
    const hash = codes.reduce((hash, code) => hash.update(code), createHash("sha1"));
    const digest = codes.length === 0 ? "" : hash.digest("hex");
    if (digest === this.digest) return;
    this.digest = digest;
    writer.write([["FUNCTION", "FLUSH"], ...codes.map((code) => ["FUNCTION", "LOAD", code])]);
    writer.commit();
  }
  onReply(_target: number, reply: Reply): boolean {
    if (reply.kind !== ReplyKind.Error) this.#found = readLibraries(new ReplyCursor().begin(reply).value.slice());
    this.onFailure();
    return true;
  }
  onFailure(): void {
    this.#pollAt = this.#parts.clock.now() + POLL_MS;
  }
}
