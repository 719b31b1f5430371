/** Ends the transactions whose coordinator has left a record behind. Any number of nodes may do that at once. */
import { Consistency } from "../../consistency.ts";
import { type ClientCommand, StepKind } from "../../effects/effect.ts";
import type { LockCodec } from "../../effects/locks.ts";
import type { PartRecord } from "./part.ts";
import { Answer, answerOf, stepCommand } from "./steps.ts";

/** Runs a step at the primary of a range. Returns undefined if there is no reply. */
export type RunStep = (command: ClientCommand, level: Consistency) => Promise<Uint8Array | undefined>;

export interface RecoveryParts {
  readonly codec: Pick<LockCodec, "isTemporary">;
  /** The range that has the record. */
  readonly own: RunStep;
  rangeOf(token: number): RunStep;
  isError(reply: Uint8Array): boolean;
}

/** One attempt. The record stays if another range doesn't answer. */
export async function recover(transaction: string, record: PartRecord, parts: RecoveryParts): Promise<void> {
  const run = (range: RunStep, kind: StepKind) => range(stepCommand({ kind, transaction }), Consistency.Quorum);
  const ask = async (token: number) => {
    const reply = await run(parts.rangeOf(token), StepKind.Ask);
    return reply && answerOf(reply);
  };
  if (record.type === "committed") {
    const answers = await Promise.all(record.others.map(ask));
    if (answers.every((answer) => answer === Answer.Absent)) await run(parts.own, StepKind.Abort);
    return;
  }
  const decision = await ask(record.decider);
  if (decision === Answer.Committed) {
    const reply = await run(parts.own, StepKind.Finish);
    // Like any command that fails in a transaction of Redis, these don't undo the others.
    if (reply === undefined || !parts.isError(reply) || parts.codec.isTemporary(reply)) return;
  } else if (decision !== Answer.Absent) return;
  await run(parts.own, StepKind.Abort);
}
