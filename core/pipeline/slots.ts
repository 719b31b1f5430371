/**
 * The cluster as clients of Redis Cluster see it
 * (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/): each key has one of 16,384 slots, and
 * each slot a master and replicas. Any node serves any key, so the map decides only how many hops a request takes.
 * ring/slot_map.ts builds the map.
 */
import type { Reply } from "./reply.ts";
import type { ByteWriter } from "../lib/bytes.ts";
import { crc16Table } from "../lib/crc16_table.ts";
import type { Command } from "./request.ts";

export const SLOT_COUNT = 16_384;
/** The value of `Request.quiet` for a command that cluster clients repeat at every master (`SlotCodec.isRepeated`). */
export const REPEATED = -1;

const OPEN_BRACE = 123;
const CLOSE_BRACE = 125;

/** Returns the slot of `bytes[start, end)`, without regard to a hash tag. */
export function hashSlot(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let i = start; i < end; i++) crc = ((crc << 8) & 0xffff) ^ crc16Table[(crc >>> 8) ^ bytes[i]!]!;
  return crc & (SLOT_COUNT - 1);
}

/**
 * Returns the slot of the key `bytes[start, end)`. If the key has a hash tag in braces, only the tag is hashed.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const key = new TextEncoder().encode("{foo}.bar");
 * assertEquals(slotOfKey(key, 0, key.length), 12182);
 * ```
 */
export function slotOfKey(bytes: Uint8Array, start: number, end: number): number {
  let open = start;
  while (open < end && bytes[open] !== OPEN_BRACE) open++;
  let close = open + 1;
  while (close < end && bytes[close] !== CLOSE_BRACE) close++;
  return close < end && close > open + 1 ? hashSlot(bytes, open + 1, close) : hashSlot(bytes, start, end);
}

/** Where clients can connect to a node. */
export interface ClientAddress {
  readonly host: string;
  readonly port: number;
}

/** A node that is ready for cluster clients. */
export interface SlotNode {
  /** 40 hexadecimal digits, the same after a restart. */
  readonly id: string;
  readonly address: ClientAddress;
  /** The peer port; 0 if the node has none. */
  readonly peerPort: number;
  readonly isSelf: boolean;
}

/** The slots `first` to `last`. A node that is the master of a range is never a replica of another range. */
export interface SlotRange<Node> {
  readonly first: number;
  readonly last: number;
  readonly master: Node;
  /** The replicas, nearest first. */
  readonly replicas: readonly Node[];
}

/** The slot map as it is shown to one client. */
export interface SlotView {
  /** The id of this node, even if it isn't ready. */
  readonly id: string;
  /** The client uses TLS, so the addresses are those with TLS. */
  readonly usesTls: boolean;
  /** Always includes this node, which may have no slots. */
  readonly nodes: readonly SlotNode[];
  /** Ascending, and without a gap. Empty if no node can serve clients. */
  readonly ranges: readonly SlotRange<SlotNode>[];
}

/** What a node shows to cluster clients. */
export interface ClusterClientsView {
  /** Returns the slot map for a client that is connected to this node's address `local`. */
  describe(local: string): SlotView;
  /** True if `local` is a port that only cluster clients connect to. */
  isOwnPort(local: string): boolean;
  /** The other nodes that this one is connected to, by their ids, and the bytes that wait to be sent to each. */
  links(): readonly { readonly id: string; readonly unsentBytes: number }[];
}

/** The protocol-specific support for cluster clients. */
export interface SlotCodec {
  /** Writes the error that redirects a client to another node. */
  writeMoved(slot: number, address: ClientAddress, out: ByteWriter): void;
  /**
   * For a command that lists or counts all keys, which cluster clients send to every master: the reply of a node
   * without keys. Undefined for other commands.
   */
  emptyReplyOf(command: Command): Uint8Array | undefined;
  /** The command counts subscriptions. */
  isAddedUp(command: Command): boolean;
  /**
   * True if clients send the command to every master, and it fails once one of them has run it for the whole cluster.
   */
  isRepeated(command: Command): boolean;
  /** Turns the error of a repeated command (`isRepeated`) into success. */
  replyToRepeated(reply: Reply): Reply;
}
