/** Says why a node has become a primary. */
import type { Fault } from "../../reports/health.ts";
import type { Victory } from "../../replication/replica/follower/election.ts";

/** The previous primary of a shard, as its successor sees it. */
export interface FormerPrimary {
  readonly address: string;
  readonly state: string;
  readonly fault: Fault | undefined;
  readonly isFull: boolean;
}

/** `former` is undefined if the winner knows of no other node that was the primary. */
export function causeOfElection(kind: Victory["kind"], former: FormerPrimary | undefined): string {
  if (kind === "first") return "a start or a ring change began a new log";
  // With another former primary, the renewal has followed right after a failover.
  if (kind === "renewal" && former === undefined) return "it was re-elected after its followers changed";
  if (former === undefined) {
    return kind === "handover" ? "its predecessor handed the role over" : "no primary was known";
  }
  const { address, state, fault, isFull } = former;
  if (state !== "NORMAL") return `${address} is ${state === "DOWN" ? "down" : state}`;
  if (fault !== undefined) return `${address} ${fault.text}`;
  if (kind !== "handover") return `${address} stopped responding`;
  return isFull ? `${address} is full` : `${address} handed the role over to the preferred replica`;
}
