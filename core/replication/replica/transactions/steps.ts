/**
 * A cross-shard transaction runs as a two-phase commit, in which the coordinator sends *steps* such as `Lock`,
 * `Prepare` and `Commit` (`StepKind`) to the primary of each shard. This file encodes the steps and their answers as
 * commands and replies, so that they are routed and retried like any other request.
 */
import {
  type ClientCommand,
  CommandKind,
  emptyCommand,
  NO_CLIENT,
  type Step,
  StepKind,
} from "../../../effects/effect.ts";
import { FIXED_BYTES, readFixed, writeFixed } from "../../../lib/binary_codec.ts";

/** A reply from the primary itself. It is encoded with a leading zero byte, which no datastore reply has. */
export const Answer = {
  Done: 0,
  /** The transaction has no locks or record in this shard, and can't regain them. */
  Absent: 1,
  /** A watched key has changed. */
  Changed: 2,
  Prepared: 3,
  Committed: 4,
  /** The values that the step has read exceed `LogSizes.step`. */
  TooLarge: 5,
  /** A timestamp follows (stamps.ts), and then the actual reply. */
  Stamped: 6,
} as const;
export type Answer = typeof Answer[keyof typeof Answer];

export function replyOf(answer: Answer): Uint8Array {
  return Uint8Array.of(0, answer);
}
/** Decodes an `Answer`. Returns undefined for a datastore's reply. */
export function answerOf(reply: Uint8Array): Answer | undefined {
  return reply[0] === 0 ? reply[1] as Answer : undefined;
}

const STAMP_END = 2 + FIXED_BYTES;

export function withStamp(reply: Uint8Array, timestamp: number | undefined): Uint8Array {
  if (timestamp === undefined) return reply;
  const bytes = new Uint8Array(STAMP_END + reply.length);
  bytes.set(replyOf(Answer.Stamped));
  writeFixed(timestamp, bytes, STAMP_END - FIXED_BYTES);
  bytes.set(reply, STAMP_END);
  return bytes;
}
export function readStamp(reply: Uint8Array): { readonly reply: Uint8Array; readonly timestamp?: number } {
  if (answerOf(reply) !== Answer.Stamped) return { reply };
  return { reply: reply.subarray(STAMP_END), timestamp: readFixed(reply, STAMP_END - FIXED_BYTES) };
}

/**
 * A step that only restarts the timeout of a transaction's part: a `TryLock` without keys. Its ticket is invalid, so
 * every version answers `Absent`.
 */
export function renewalOf(transaction: string): ClientCommand {
  return stepCommand({ kind: StepKind.TryLock, transaction, ticket: { epoch: 0, position: 0 } });
}

/**
 * Begins the id of a *blind* transaction, in which each key's outcome depends on no other key, as in MSET and DEL. Its
 * keys may expire while they are locked.
 */
export const BLIND = "=";

/**
 * A transaction with at most this many keys in each shard is retried if one expires before all shards are locked. A
 * larger one might never get through, so it takes all its locks first, and then gives its steps one time.
 */
export const SMALL_KEYS_MAX = 100;

/** Builds the command for a step. `commands` is what the datastore executes for it, if anything. */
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
  const { transaction, keys = [], ticket, ranges = [], at, timestamp } = step;
  const whole = { kind: step.kind, transaction, keys, ticket, ranges, at, timestamp };
  // Steps need no ordering, because the client's connection has no other request in flight.
  return { kind, bytes, start, end, database, replyFormat, awaited, watched, deadline, client: NO_CLIENT, step: whole };
}
