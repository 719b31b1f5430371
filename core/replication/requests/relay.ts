/**
 * Relays requests for nodes that can't reach the primary:
 *
 *     coordinator --request, isRelayed--> this replica --request--> primary
 *                 <--------reply---------              <--reply---
 *
 * Each attempt is forwarded once, in the order of arrival, and each outcome is passed back. Only the coordinator
 * retries, so it keeps the order of its requests as it does on a direct link.
 */
import { NO_BYTES } from "../../lib/bytes.ts";
import { CommandKind, isBlocking } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { textOf } from "../log/entry_log.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogTimings } from "../cluster/log_types.ts";
import type { LogRequest, Message, Outcome } from "../messages/messages.ts";
import type { OwnVote } from "./own_vote.ts";

interface RelayOwner {
  readonly vote: Pick<OwnVote, "wait">;
  send(to: number, message: Message): void;
  sendRequest(to: number, request: LogRequest): void;
  answer(to: number, id: RequestId, attempt: number, outcome: Outcome): void;
}

interface RelayedRequest {
  readonly coordinator: number;
  readonly primary: number;
  /** The forwarded request. The command's bytes are kept only if it can block. */
  readonly request: LogRequest;
  readonly sentAt: number;
}

const RETRY: Outcome = { type: "retry" };

/** A relay forgets a request after this time, ms. By then its coordinator has sent it again, or counts as down. */
export function relayTimeout({ requestTimeout, primaryTimeout }: LogTimings): number {
  return requestTimeout + 2 * primaryTimeout;
}

export class Relay {
  readonly #node: LogNode;
  readonly #owner: RelayOwner;
  /** The latest attempts, by request id. */
  readonly #requests = new Map<string, RelayedRequest>();
  /** When the primary last reported that it is delaying requests. */
  #busyAt = -Infinity;

  constructor(node: LogNode, owner: RelayOwner) {
    this.#node = node;
    this.#owner = owner;
  }

  forward(coordinator: number, primary: number, request: LogRequest): void {
    const direct = { ...request, isRelayed: false };
    const { id, command } = request;
    const kept = isBlocking(command.kind) ? direct : { ...direct, command: { ...command, bytes: NO_BYTES } };
    this.#requests.set(textOf(id), { coordinator, primary, request: kept, sentAt: this.#node.now });
    this.#owner.sendRequest(primary, direct);
  }

  onReply(from: number, { id, attempt, outcome }: Message & { type: "reply" }): void {
    const name = textOf(id);
    const relayed = this.#requests.get(name);
    if (relayed?.primary !== from || relayed.request.attempt !== attempt) return;
    if (outcome.type !== "waiting" && outcome.type !== "queued") this.#requests.delete(name);
    const answer = (outcome: Outcome) => this.#owner.answer(relayed.coordinator, id, attempt, outcome);
    if (outcome.type !== "done") return answer(outcome);
    // The primary may have replied one vote short of a quorum, expecting this replica to confirm that it has the entry
    // (own_vote.ts). Do that before passing the reply on.
    this.#owner.vote.wait(
      outcome.missingVote,
      () => answer({ ...outcome, missingVote: undefined }),
      () => answer(RETRY),
    );
  }
  onBusy(): void {
    if (this.#requests.size === 0 || this.#node.now - this.#busyAt < this.#node.timings.heartbeatInterval / 2) return;
    this.#busyAt = this.#node.now;
    const coordinators = new Set(this.#requests.values().map(({ coordinator }) => coordinator));
    for (const coordinator of coordinators) this.#owner.send(coordinator, { type: "busy" });
  }

  /**
   * Drops the requests that are too old, or whose coordinator or primary is lost, and tells their coordinators to
   * retry.
   */
  dropLost(isLost: (peer: number) => boolean): void {
    const { now, timings } = this.#node;
    for (const [name, { coordinator, primary, request, sentAt }] of this.#requests) {
      const isOld = now - Math.max(sentAt, this.#busyAt) > relayTimeout(timings);
      if (!isOld && !isLost(primary) && !isLost(coordinator)) continue;
      this.#requests.delete(name);
      // Cancel a blocked request, or it would pop an element that no client receives.
      if (isBlocking(request.command.kind) && isLost(coordinator)) {
        const command = { ...request.command, kind: CommandKind.Cancel, awaited: [] };
        this.#owner.send(primary, { ...request, isRetry: false, command });
      }
      this.#owner.answer(coordinator, request.id, request.attempt, RETRY);
    }
  }
}
