/**
 * The binary form of commands and effects, in messages between nodes. `entry_codec.ts` has that of log entries. These
 * codecs are written by hand, because a generic `struct` codec takes five times as long.
 */
import {
  added,
  type BinaryReader,
  byteString,
  choice,
  type Codec,
  flag,
  integer,
  latin1,
  list,
  optional,
  struct,
} from "../lib/binary_codec.ts";
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  EffectKind,
  type EntryId,
  type KeyName,
  type LogWatch,
  type Step,
  StepKind,
  type WatchedKeys,
} from "./effect.ts";
import type { EpochStart, LogBase, RequestId } from "./log_entry.ts";

export const entryId: Codec<EntryId> = {
  write({ epoch, position }, out) {
    integer.write(epoch, out);
    integer.write(position, out);
  },
  read: (input) => ({ epoch: integer.read(input), position: integer.read(input) }),
};
export const requestId: Codec<RequestId> = {
  write({ origin, number }, out) {
    integer.write(origin, out);
    integer.write(number, out);
  },
  read: (input) => ({ origin: integer.read(input), number: integer.read(input) }),
};

export const epochStart: Codec<EpochStart> = {
  write({ epoch, start, isDegraded }, out) {
    integer.write(epoch, out);
    integer.write(start, out);
    flag.write(isDegraded, out);
  },
  read: (input) => ({ epoch: integer.read(input), start: integer.read(input), isDegraded: flag.read(input) }),
};
const entryIds = list(entryId);
export const logBase: Codec<LogBase> = {
  write({ version, timestamp }, out) {
    entryIds.write(version, out);
    integer.write(timestamp, out);
  },
  read: (input) => ({ version: entryIds.read(input), timestamp: integer.read(input) }),
};

const commandKind = choice<CommandKind>(CommandKind.Purge);
export const keyName: Codec<KeyName> = struct<KeyName>({ database: integer, key: latin1 });
const keyNames = list(keyName);
const plainWatch = struct<Omit<WatchedKeys, "byLog">>({ keys: keyNames, since: entryId, changedReply: byteString });
const logWatches = list(struct<LogWatch>({ log: integer, keys: keyNames, since: entryId }));
const WatchForm = { None: 0, Plain: 1, ByLog: 2 } as const;
const watchForm = choice<number>(WatchForm.ByLog);
const watchedKeys: Codec<WatchedKeys | undefined> = {
  write(watched, out) {
    if (watched === undefined) return watchForm.write(WatchForm.None, out);
    watchForm.write(watched.byLog === undefined ? WatchForm.Plain : WatchForm.ByLog, out);
    plainWatch.write(watched, out);
    if (watched.byLog !== undefined) logWatches.write(watched.byLog, out);
  },
  read(input) {
    const form = watchForm.read(input);
    if (form === WatchForm.None) return undefined;
    const watched = plainWatch.read(input);
    return form === WatchForm.Plain ? watched : { ...watched, byLog: logWatches.read(input) };
  },
};

const transactionStep = struct<Step>({
  kind: choice<StepKind>(StepKind.TryLock),
  transaction: latin1,
  keys: keyNames,
  ticket: optional(entryId),
  ranges: list(integer),
  at: added(integer),
  timestamp: added(integer),
});

/** A command must be the last field of its message, because any bytes after `watched` are read as its step. */
export const clientCommand: Codec<ClientCommand> = {
  write({ kind, bytes, start, end, database, replyFormat, awaited, watched, step }, out) {
    commandKind.write(kind, out);
    integer.write(end - start, out);
    out.copy(bytes, start, end);
    integer.write(database, out);
    integer.write(replyFormat, out);
    keyNames.write(awaited, out);
    watchedKeys.write(watched, out);
    if (step !== undefined) transactionStep.write(step, out);
  },
  read(input) {
    const kind = commandKind.read(input);
    const bytes = byteString.read(input);
    return {
      kind,
      bytes,
      start: 0,
      end: bytes.length,
      database: integer.read(input),
      replyFormat: integer.read(input),
      awaited: keyNames.read(input),
      watched: watchedKeys.read(input),
      ...input.offset < input.end && { step: transactionStep.read(input) },
    };
  },
};

const effectKind = choice<EffectKind>(EffectKind.Expiry);
const texts = list(latin1);

export const effect: Codec<Effect> = {
  write({ kind, bytes, database, keys, elements, readsOtherKeys }, out) {
    effectKind.write(kind, out);
    byteString.write(bytes, out);
    integer.write(database, out);
    texts.write(keys, out);
    texts.write(elements, out);
    flag.write(readsOtherKeys, out);
  },
  read: (input) => ({
    kind: effectKind.read(input),
    bytes: byteString.read(input),
    database: integer.read(input),
    keys: texts.read(input),
    elements: texts.read(input),
    readsOtherKeys: flag.read(input),
  }),
};
/** Checks the next effect, and skips it. */
export function skipEffect(input: BinaryReader): void {
  effectKind.read(input);
  input.take(integer.read(input));
  integer.read(input);
  skipTexts(input);
  skipTexts(input);
  flag.read(input);
}
export function skipTexts(input: BinaryReader): void {
  for (let count = integer.read(input); count > 0; count--) input.take(integer.read(input));
}
