/**
 * The JSON payloads of `PeerMessage.Insight`. A node sends questions and news over its link to a peer, and the peer
 * responds on that connection. Messages that a node doesn't understand are ignored.
 */
import {
  array,
  boolean,
  type GenericSchema,
  literal,
  maxValue,
  minValue,
  number,
  object,
  optional,
  parse,
  pipe,
  string,
  variant,
} from "valibot";
import { decode, encode } from "../../lib/bytes.ts";
import type { ClusterEvent } from "../../reports/admin_bodies.ts";
import type { HotKeysJson } from "../../stats/hot_keys.ts";
import type { SlowEntry } from "../../stats/slow_log.ts";
import type { HoldQuestion, WriteCounts } from "../../verify/write_holds.ts";
import type { TimeAnswer, TimeQuestion } from "../time/timekeeper.ts";

/** A request whose reply was slow, as its client's node describes it. */
export interface SlowReply {
  /** Digests of `SlowLogCodec.signaturesOf`. */
  readonly signatures: readonly string[];
  readonly durationUs: number;
  /** The time since the reply. */
  readonly ageMs: number;
  readonly client: string;
  readonly clientName: string;
}

export type SharedEvent = ClusterEvent & { readonly id: string };

/** Asks for a page of a cache's keys (verify/item_copies.ts). */
export interface KeysQuestion {
  readonly type: "keys";
  readonly cursor?: string | undefined;
  readonly count: number;
}

export type Question =
  | HoldQuestion
  | KeysQuestion
  | { readonly type: "slow log"; readonly count: number; readonly resets: boolean }
  | { readonly type: "hot keys" }
  /** Asks for `lines` during the next seconds. `from` identifies the sender. */
  | { readonly type: "monitor"; readonly from: string };

export interface Answer {
  /** The arguments are in Latin-1. */
  readonly slowLog?: {
    readonly length: number;
    readonly entries: readonly (Omit<SlowEntry, "args"> & { readonly args: readonly string[] })[];
  } | undefined;
  readonly hotKeys?: HotKeysJson | undefined;
  readonly hasDroppedLines?: boolean | undefined;
  readonly writes?: WriteCounts | undefined;
  /** The names are in Latin-1. */
  readonly keys?: {
    readonly names: readonly string[];
    readonly cursor?: string | undefined;
    readonly total?: number | undefined;
  } | undefined;
}

export type Message =
  | TimeQuestion
  | TimeAnswer
  | { readonly type: "question"; readonly id: number; readonly question: Question }
  | { readonly type: "answer"; readonly id: number; readonly answer: Answer }
  | { readonly type: "slow replies"; readonly replies: readonly SlowReply[] }
  | { readonly type: "events"; readonly events: readonly SharedEvent[] }
  /** Lines for monitors, in Latin-1. */
  | { readonly type: "lines"; readonly lines: string };

/** Sends a message back to a peer. Returns false if the peer hasn't read the earlier ones. */
export type Respond = (message: Message) => boolean;

const timed = { durationUs: number(), client: string(), clientName: string() };
const slowEntry = object({ ...timed, id: number(), time: number(), args: array(string()) });
const hotKey = object({
  key: string(),
  encoding: optional(literal("base64")),
  share_percent: number(),
  per_second: number(),
  read_percent: number(),
});
const question = variant("type", [
  object({ type: literal("slow log"), count: number(), resets: boolean() }),
  object({ type: literal("hot keys") }),
  object({
    type: literal("hold"),
    from: string(),
    tokens: optional(array(number())),
    marks: optional(array(string())),
  }),
  object({ type: literal("keys"), cursor: optional(string()), count: pipe(number(), minValue(1), maxValue(1024)) }),
  object({ type: literal("monitor"), from: string() }),
]);
const answer = object({
  slowLog: optional(object({ length: number(), entries: array(slowEntry) })),
  hotKeys: optional(object({ sampled_requests: number(), window_seconds: number(), keys: array(hotKey) })),
  hasDroppedLines: optional(boolean()),
  writes: optional(object({ session: string(), missed: number(), missedByCaller: number(), mixed: number() })),
  keys: optional(object({ names: array(string()), cursor: optional(string()), total: optional(number()) })),
});
const slowReply = object({ ...timed, signatures: array(string()), ageMs: number() });
const event = object({ id: string(), time: number(), type: string(), node: string(), text: string() });
/** The range of `Date`. */
const time = pipe(number(), minValue(-8.64e15), maxValue(8.64e15));
const message: GenericSchema<Message> = variant("type", [
  object({ type: literal("time?"), askedAt: number(), time: optional(time) }),
  object({ type: literal("time"), askedAt: number(), time: optional(time), clock: time }),
  object({ type: literal("question"), id: number(), question }),
  object({ type: literal("answer"), id: number(), answer }),
  object({ type: literal("slow replies"), replies: array(slowReply) }),
  object({ type: literal("events"), events: array(event) }),
  object({ type: literal("lines"), lines: string() }),
]);

export function writeMessage(value: Message): Uint8Array {
  // A peer that has just been downgraded searches the payload for the next envelope, which begins with a dollar sign.
  return encode(JSON.stringify(value).replaceAll("$", "\\u0024"));
}

/** Returns undefined if `bytes[start, end)` isn't a valid message. */
export function readMessage(bytes: Uint8Array, start: number, end: number): Message | undefined {
  try {
    return parse(message, JSON.parse(decode(bytes, start, end)));
  } catch {
    return undefined;
  }
}
