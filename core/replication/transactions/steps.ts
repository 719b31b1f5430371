/** The commands and replies of the steps of a transaction over several key ranges (`StepKind`). */
import { type ClientCommand, CommandKind, emptyCommand, NO_CLIENT, type Step, StepKind } from "../../effects/effect.ts";

/** A reply of the primary itself. No reply of a datastore begins with its first byte. */
export const Answer = {
  Done: 0,
  /** The transaction has no locks or record in this range, and won't get them back. */
  Absent: 1,
  /** A watched key has changed. */
  Changed: 2,
  Prepared: 3,
  Committed: 4,
  /** The values that it has read exceed `STEP_BYTES_MAX`. */
  TooLarge: 5,
} as const;
export type Answer = typeof Answer[keyof typeof Answer];

export function replyOf(answer: Answer): Uint8Array {
  return Uint8Array.of(0, answer);
}
/** Undefined for the reply of a datastore. */
export function answerOf(reply: Uint8Array): Answer | undefined {
  return reply[0] === 0 ? reply[1] as Answer : undefined;
}

/** `commands`: the transaction for the datastore, if the step has one. */
export function stepCommand(
  step: Pick<Step, "kind" | "transaction"> & Partial<Step>,
  commands: ClientCommand = emptyCommand(CommandKind.Read),
): ClientCommand {
  const kind = step.kind === StepKind.Wake
    ? CommandKind.Block
    : step.kind === StepKind.Lock || step.kind === StepKind.TryLock
    ? CommandKind.Lock
    : CommandKind.Step;
  const { bytes, start, end, database, replyFormat, awaited, watched, deadline } = commands;
  const { transaction, keys = [], ticket, ranges = [] } = step;
  const whole = { kind: step.kind, transaction, keys, ticket, ranges };
  // Its connection has no other request in flight.
  return { kind, bytes, start, end, database, replyFormat, awaited, watched, deadline, client: NO_CLIENT, step: whole };
}
