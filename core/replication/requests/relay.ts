import type { EntryId } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { Outcome } from "../messages/messages.ts";
import type { LogRequestSink } from "./pending_request.ts";

/** Sends the outcome of a relayed request back to the node that asked for it. */
export class Relay implements LogRequestSink {
  constructor(
    readonly coordinator: { answer(to: number, id: RequestId, attempt: number, outcome: Outcome): void },
    readonly from: number,
    readonly id: RequestId,
    readonly attempt: number,
  ) {}
  replied(reply: Uint8Array, entry: EntryId | undefined): void {
    this.coordinator.answer(this.from, this.id, this.attempt, { type: "done", reply, entry, missingVote: undefined });
  }
  failed(): void {
    this.coordinator.answer(this.from, this.id, this.attempt, { type: "retry" });
  }
}
