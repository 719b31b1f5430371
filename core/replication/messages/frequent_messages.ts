/**
 * The codecs of the messages that nodes send in every tick. They are written by hand, because a generic `struct` codec
 * takes five times as long.
 */
import { byteRange, type Codec, flag, integer, list, optional } from "../../lib/binary_codec.ts";
import { entryRange } from "../../effects/entry_codec.ts";
import { entryId } from "../../effects/log_codec.ts";
import type { Message } from "./messages.ts";

type CodecOf<Type> = Codec<Extract<Message, { type: Type }>>;

const optionalId = optional(entryId);
const integers = list(integer);

export const append: CodecOf<"append"> = {
  write({ epoch, after, entries, round, isAwaited }, out) {
    integer.write(epoch, out);
    integer.write(after, out);
    entryRange.write(entries, out);
    integer.write(round, out);
    flag.write(isAwaited, out);
  },
  read: (input) => ({
    type: "append",
    epoch: integer.read(input),
    after: integer.read(input),
    entries: entryRange.read(input),
    round: integer.read(input),
    isAwaited: flag.read(input),
  }),
};

export const ack: CodecOf<"ack"> = {
  write({ epoch, end, round, canVote, remembersRequests }, out) {
    integer.write(epoch, out);
    integer.write(end, out);
    integer.write(round, out);
    flag.write(canVote, out);
    flag.write(remembersRequests, out);
  },
  read: (input) => ({
    type: "ack",
    epoch: integer.read(input),
    end: integer.read(input),
    round: integer.read(input),
    canVote: flag.read(input),
    remembersRequests: flag.read(input),
  }),
};

export const requests: CodecOf<"requests"> = {
  write({ origin, first, requests, oldest, clients }, out) {
    integer.write(origin, out);
    integer.write(first, out);
    byteRange.write(requests, out);
    integer.write(oldest, out);
    if (clients !== undefined) integers.write(clients, out);
  },
  read: (input) => ({
    type: "requests",
    origin: integer.read(input),
    first: integer.read(input),
    requests: byteRange.read(input),
    oldest: integer.read(input),
    clients: input.offset < input.end ? integers.read(input) : undefined,
  }),
};

export const replies: CodecOf<"replies"> = {
  write({ origin, entry, missingVote, replies, ownEntry }, out) {
    integer.write(origin, out);
    optionalId.write(entry, out);
    optionalId.write(missingVote, out);
    byteRange.write(replies, out);
    if (ownEntry !== undefined) entryId.write(ownEntry, out);
  },
  read: (input) => ({
    type: "replies",
    origin: integer.read(input),
    entry: optionalId.read(input),
    missingVote: optionalId.read(input),
    replies: byteRange.read(input),
    ownEntry: input.offset < input.end ? entryId.read(input) : undefined,
  }),
};
