/**
 * The reply of one replica, to compare others with. Usually a copy. While memory is low it is a digest: replies that
 * agree are equal, so the last one can be sent to the client.
 */
import { createHash } from "node:crypto";
import { equalBytes } from "../../lib/bytes.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Reply } from "../../pipeline/reply.ts";
import { OWN_BYTES_MAX, ReplyBuffer } from "../../pipeline/reply_buffer.ts";
import type { Command } from "../../pipeline/request.ts";

export class RememberedReply extends ReplyBuffer {
  /** Empty if there is a copy. */
  #digest = "";
  /** Length of the reply that the digest is of. */
  #digestedBytes = 0;

  /**
   * Returns false if there is no memory for a copy, and a digest won't do: the elements of the reply have no order, so
   * equal replies may have different digests.
   */
  remember(reply: Reply, command: Command): boolean {
    const { bytes, start, end, kind } = reply;
    this.#digest = "";
    if (command.unordered || end - start <= OWN_BYTES_MAX || !this.memory.scarce) {
      if (this.store(bytes, start, end, kind)) return true;
      if (command.unordered) return false;
    }
    this.kind = kind;
    this.#digestedBytes = end - start;
    this.#digest = digestOf(reply);
    return true;
  }

  /** Returns this reply with its bytes: the copy, or `last` if it is equal. Undefined if neither has them. */
  restore(last: Reply | undefined, command: Command, protocol: Protocol): Reply | undefined {
    if (this.#digest === "") return this;
    return last !== undefined && this.equals(last, command, protocol) ? last : undefined;
  }

  equals(reply: Reply, command: Command, protocol: Protocol): boolean {
    if (this.kind !== reply.kind) return false;
    if (this.#digest !== "") return this.#digestedBytes === reply.length && this.#digest === digestOf(reply);
    if (equalBytes(this.bytes, this.start, this.end, reply.bytes, reply.start, reply.end)) return true;
    return command.unordered && protocol.equalUnordered(command, this, reply);
  }
}

function digestOf({ bytes, start, end }: Reply): string {
  return createHash("sha256").update(bytes.subarray(start, end)).digest("hex");
}
