/**
 * Recovery for the two-phase commit: ends cross-shard transactions that their coordinator has abandoned. A prepared
 * shard asks the deciding shard for the outcome. The deciding shard deletes its record once no other shard is prepared.
 * Any number of nodes may do this concurrently.
 *
 * The *deciding* shard is the one whose commit makes the whole transaction count as committed. A *record* is the state
 * that a shard stores for the transaction in its datastore (part.ts).
 */
import { Consistency } from "../../../pipeline/consistency.ts";
import { type ClientCommand, StepKind } from "../../../effects/effect.ts";
import type { LockCodec } from "../../../effects/locks.ts";
import type { PartRecord } from "./part.ts";
import { Answer, answerOf, readStamp, stepCommand } from "./steps.ts";

/** Runs a step at the primary of a shard. Returns undefined if there is no reply. */
export type RunStep = (command: ClientCommand, level: Consistency) => Promise<Uint8Array | undefined>;

export interface RecoveryParts {
  readonly codec: Pick<LockCodec, "isTemporary">;
  /** The shard that has the record. */
  readonly own: RunStep;
  rangeOf(token: number): RunStep;
  isError(reply: Uint8Array): boolean;
  /** True if a forced removal ends the log, so that the record can't wait to be asked about, or for room. */
  readonly isForced?: boolean;
}

/** Makes one attempt to end a transaction. The record stays if another shard doesn't answer. */
export async function recover(transaction: string, record: PartRecord, parts: RecoveryParts): Promise<void> {
  const run = (range: RunStep, kind: StepKind, timestamp?: number) =>
    range(stepCommand({ kind, transaction, timestamp }), Consistency.Quorum);
  const ask = async (token: number) => {
    const stamped = await run(parts.rangeOf(token), StepKind.Ask);
    const { reply, timestamp } = stamped === undefined ? {} : readStamp(stamped);
    return { answer: reply && answerOf(reply), timestamp };
  };
  if (record.type === "committed" && parts.isForced) {
    const finish = (token: number) => run(parts.rangeOf(token), StepKind.Finish, record.timestamp);
    if (!(await Promise.all(record.others.map(finish))).includes(undefined)) await run(parts.own, StepKind.Abort);
    return;
  }
  if (record.type === "committed") {
    const answers = await Promise.all(record.others.map(ask));
    if (answers.every(({ answer }) => answer === Answer.Absent)) await run(parts.own, StepKind.Abort);
    return;
  }
  const { answer: decision, timestamp } = await ask(record.decider);
  if (decision === Answer.Committed) {
    const reply = await run(parts.own, StepKind.Finish, timestamp);
    // After a permanent error, only the record is deleted. As in a Redis transaction, the other commands aren't rolled
    // back.
    if (reply === undefined || !parts.isError(reply) || (parts.codec.isTemporary(reply) && !parts.isForced)) return;
  } else if (decision !== Answer.Absent) return;
  await run(parts.own, StepKind.Abort);
}
