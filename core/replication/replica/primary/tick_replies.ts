/**
 * A primary's `dc_one` replies to one coordinator. They are sent at the end of the tick, after the log entries. The
 * replies to batched requests are sent as one range of bytes (messages/batched_reply.ts).
 */
import { ByteWriter } from "../../../lib/bytes.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import type { ReplicaCoordinator } from "../base/shared.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { requestsOf, writeBatchedReply } from "../../messages/batched_reply.ts";
import { isBatchedReply, type UnbatchedReply, unbatchedReply, type UnbatchedRequest } from "./waiting_replies.ts";

interface OtherReply extends UnbatchedReply {
  readonly entry: number | undefined;
}

export class TickReplies {
  /** The origin of the batched requests. */
  #origin = 0;
  #out = new ByteWriter();
  /** A buffer for the replies that are added while others are sent. */
  #spare: ByteWriter | undefined = new ByteWriter();
  /** The position of the last entry that the batched requests logged. */
  #entry: number | undefined;
  #others: OtherReply[] = [];
  #otherBytes = 0;

  /** Queues a reply, which is borrowed. `entry` is the position at which the command was logged. */
  add(request: LogRequest, reply: Reply, entry: number | undefined): void {
    const { id } = request;
    const out = this.#out;
    if (out.length === 0) this.#origin = id.origin;
    if (isBatchedReply(request, this.#origin, reply)) {
      writeBatchedReply(id.number, reply, out);
      if (entry !== undefined) this.#entry = entry;
    } else {
      this.#others.push({ ...unbatchedReply(request, reply), entry });
      this.#otherBytes += reply.length;
    }
  }

  get byteCount(): number {
    return this.#out.length + this.#otherBytes;
  }

  /** Sends the replies to the coordinator `to`. If that is this node, new replies may be added during the call. */
  send(to: number, coordinator: ReplicaCoordinator, epoch: number): void {
    const idOf = (position: number | undefined) => position === undefined ? undefined : { epoch, position };
    const out = this.#out;
    if (out.length > 0) {
      const entry = idOf(this.#entry);
      this.#entry = undefined;
      this.#out = this.#spare ?? new ByteWriter();
      this.#spare = undefined;
      const replies = { bytes: out.bytes, start: 0, end: out.length };
      coordinator.answerBatched(to, { type: "replies", origin: this.#origin, entry, missingVote: undefined, replies });
      out.reset();
      this.#spare = out;
    }
    if (this.#others.length === 0) return;
    const others = this.#others;
    this.#others = [];
    this.#otherBytes = 0;
    for (const { id, attempt, reply, entry } of others) {
      coordinator.answer(to, id, attempt, { type: "done", reply, entry: idOf(entry), missingVote: undefined });
    }
  }
  /** Removes all replies, and returns their requests. */
  takeAll(): UnbatchedRequest[] {
    const { bytes, length } = this.#out;
    const batched = requestsOf(this.#origin, { bytes, start: 0, end: length });
    const requests = [...batched.map((id) => ({ id, attempt: 1 })), ...this.#others];
    this.#out.clear();
    this.#others = [];
    this.#otherBytes = 0;
    this.#entry = undefined;
    return requests;
  }
}
