/** The join protocol: the calls with which a node that has the option `host` finds its cluster and obtains a place. */
import {
  array,
  boolean,
  type InferOutput,
  integer,
  literal,
  maxLength,
  maxValue,
  minLength,
  minValue,
  number,
  object,
  optional,
  picklist,
  pipe,
  record,
  string,
  variant,
} from "valibot";
import { SLOT } from "../../core/contracts/request_guard.ts";
import { rejectionSchema } from "../../core/reports/node_report.ts";
import { memberSchema, placeSchema } from "../../core/ring/place_schema.ts";
import { WORKERS_MAX } from "../../core/ring/worker_tokens.ts";
import type { Clock } from "../../core/system/clock.ts";
import type { Logger } from "../../core/system/logger.ts";
import { addressOf } from "../../core/system/transport.ts";
import { parseAddress } from "../node_description.ts";

const joinRequestSchema = object({
  datacenter: string(),
  rack: optional(string()),
  copies: number(),
  /** The number of workers, if there are several. */
  workers: optional(pipe(number(), integer(), minValue(2), maxValue(WORKERS_MAX))),
  /** Only for a spare: how long a member must be down before the spare replaces it. 0 waits for an operator. */
  replaceAfterMs: optional(number()),
  /** For a node that was removed: the places to which its data belongs, one for each worker. */
  former: optional(array(placeSchema)),
  /** False if database 15 is reserved in the node's server. */
  acceptsDatabase15: optional(boolean()),
  /** The node's release, as a cluster version. A node that sends none is refused. */
  version: optional(number()),
});
/** The place of a node. With several workers, it is that of the first, and `workerTokens` has the tokens of each. */
const grantSchema = object({ ...placeSchema.entries, workerTokens: optional(array(array(number()))) });
/** `id` is random, and lasts as long as the process. */
const sender = { id: string(), address: string() };

export const callSchema = variant("type", [
  object({
    type: literal("hello"),
    ...sender,
    /** Sent by a restarting node: the place and member id that it has stored. */
    claim: optional(object({ place: placeSchema, memberId: string() })),
    /** Sent by a node without a place: why it is still waiting. */
    waiting: optional(object({ reason: string(), isSpare: boolean() })),
  }),
  /** A member probes the address of a member that is down. */
  object({ type: literal("search"), ...sender, clusterId: optional(string()) }),
  object({ type: literal("place"), ...sender, wish: joinRequestSchema }),
  /** A member asks for additional tokens. */
  object({ type: literal("grow"), ...sender }),
  /** An operator wants the next new node to replace `node`. */
  object({ type: literal("replace"), ...sender, node: string(), losesKeys: optional(boolean()) }),
  /** A `StallReport` from a member's watchdog. */
  object({
    type: literal("stall"),
    ...sender,
    stall: string(),
    state: picklist(["running", "crashed", "ended"]),
    // Release 0.7 repeats its reports too rarely to prove a stall.
    isFatal: optional(boolean(), true),
    subject: pipe(array(pipe(string(), maxLength(SLOT.wordBytesMax))), minLength(1), maxLength(SLOT.wordsMax)),
    ms: number(),
    client: string(),
  }),
]);
export const answerSchema = object({
  ...sender,
  /**
   * Sent by a node without a place, once all nodes in its `join` list have answered that they have no place either:
   * their addresses and its own.
   */
  founders: optional(array(string())),
  /**
   * Sent by a node without a place that appears in its own `join` list. Such nodes are placed first, so that they end
   * up in different racks.
   */
  isListed: optional(literal(true)),
  /** Sent by a spare without a place. A founder doesn't wait for it to join. */
  isSpare: optional(literal(true)),
  /** Sent by a node without a place. A cluster is founded with database 15 only if all founders accept it. */
  acceptsDatabase15: optional(boolean()),
  /** Only for 0.7, which admits workers only if all members send it. */
  knowsWorkers: optional(literal(true)),
  /** Sent by a node that has a place, even if it is still starting. */
  datacenter: optional(string()),
  clusterId: optional(string()),
  /** The state of the cluster. Only a running member sends it. */
  cluster: optional(object({
    members: array(memberSchema),
    /** The address of the join coordinator. */
    usher: string(),
    options: record(string(), string()),
    /** The nodes that found the cluster together, while it is forming. */
    founders: optional(array(string())),
  })),
  /** The answer to a `claim` whose place is in the roster. If it has a `rejection`, the caller must not start. */
  verdict: optional(object({ rejection: optional(rejectionSchema) })),
  place: optional(grantSchema),
  /** Why the caller's request can't be granted yet. To `hello`: the failed calls of a node without a place. */
  obstacle: optional(string()),
  /** The answer to `stall`: the address of the request's client, if this node knows it. */
  client: optional(string()),
});

export type Place = InferOutput<typeof placeSchema>;
export type Grant = InferOutput<typeof grantSchema>;
export type Member = InferOutput<typeof memberSchema>;
export type JoinRequest = InferOutput<typeof joinRequestSchema>;
export type Call = InferOutput<typeof callSchema>;
export type Answer = InferOutput<typeof answerSchema>;

/** A call that received no answer. The message names the address and the cause. */
export class CallError extends Error {
  constructor(message: string, readonly hasOtherSecret = false) {
    super(message);
  }
}

/** Why a join or a replacement can't proceed yet. The caller may retry. */
export class JoinBlocked {
  constructor(readonly reason: string, readonly remedy?: string) {}
}

/** The transport of the join protocol. Neither method rejects. */
export interface CallNetwork {
  call(address: string, call: Call): Promise<Answer | CallError>;
  /** The IP addresses of a name; none if it is unknown. */
  resolve(host: string): Promise<readonly string[]>;
}

export interface JoinParts extends CallNetwork {
  readonly self: Pick<Answer, "id" | "address">;
  /** The addresses of the option `join`. */
  readonly listed: readonly string[];
  readonly clock: Pick<Clock, "now" | "after" | "every">;
  readonly logger: Logger;
}

/**
 * Calls every IP address of a name, which may resolve to several nodes. Nodes may listen on only IPv4 or only IPv6, so
 * errors of one address family are dropped if all addresses of the other family have answered.
 */
export async function callAll(network: CallNetwork, name: string, call: Call): Promise<(Answer | CallError)[]> {
  const parsed = parseAddress(name);
  const hosts = new Set(parsed && await network.resolve(parsed.host));
  if (hosts.size < 2) return [await network.call(name, call)];
  const families = await Promise.all(
    Map.groupBy(hosts, (host) => host.includes(":")).values().map((family) =>
      Promise.all(family.map((host) => network.call(addressOf({ host, port: parsed!.port }), call)))
    ),
  );
  return families.some((family) => family.every(isAnswer)) ? families.flat().filter(isAnswer) : families.flat();
}
export function isAnswer(result: Answer | CallError): result is Answer {
  return !(result instanceof CallError);
}

/**
 * False for a placeholder address. A node discards the real addresses of the members if its data files may have been
 * copied from another node.
 */
export function isCallable(address: string): boolean {
  return !address.includes(".invalid:");
}
/** True if both ids are known, and differ. */
export function areOtherClusters(a: string | undefined, b: string | undefined): boolean {
  return !!a && !!b && a !== b;
}
