/**
 * A SCAN that visits all nodes of a rack, one after the other. Each datastore has cursors of its own, so the cursor
 * that the client gets also names the rack and the node:
 *
 *     datastore's cursor << 18  |  rack << 12  |  node       rack: index in order of nearness; node: index by lowest token
 *
 * A scan stays in the rack that it began in, the nearest whose nodes are all up: the nodes of one rack hold each key
 * once. The cursor has room for 64 racks and 4,096 nodes per rack. 0 begins a scan, and ends it: no other position is
 * 0.
 */
import { ByteWriter } from "../lib/bytes.ts";
import { Kinds } from "../node_state.ts";
import type { Protocol } from "../protocol.ts";
import type { Replica } from "../replica.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../reply.ts";
import { firstUp } from "./quorum/replica_plan.ts";

const NODE_BITS = 12n;
const RACK_BITS = 6n;
const NODE_MASK = (1n << NODE_BITS) - 1n;
const RACK_MASK = (1n << RACK_BITS) - 1n;
const RACKS_MAX = 1 << Number(RACK_BITS);

/** One request of a scan. */
export interface ScanStep {
  /** Index of the node in its topology. */
  readonly node: number;
  /** The cursor for that node's datastore. */
  readonly cursor: bigint;
  readonly rack: number;
  /** Index of the node in its rack, which has `nodeCount` nodes. */
  readonly nodeInRack: number;
  readonly nodeCount: number;
}

/**
 * Returns the step that `cursor` stands for, or undefined if it names no node. `rackNodes` are the nodes of each rack.
 */
export function scanStep(
  cursor: bigint,
  racks: readonly Replica[],
  rackNodes: readonly (readonly number[])[],
): ScanStep | undefined {
  const rack = cursor === 0n
    ? firstUp([...racks.keys()].slice(0, RACKS_MAX), racks, Kinds.Reads)
    : Number((cursor >> NODE_BITS) & RACK_MASK);
  const nodes = rackNodes[rack];
  const nodeInRack = Number(cursor & NODE_MASK);
  if (nodes === undefined || nodeInRack >= nodes.length) return undefined;
  const datastoreCursor = cursor >> (NODE_BITS + RACK_BITS);
  return { node: nodes[nodeInRack]!, cursor: datastoreCursor, rack, nodeInRack, nodeCount: nodes.length };
}

/** Returns the client's next cursor, after the node of `step` has replied with `cursor`. */
export function nextCursor(step: ScanStep, cursor: bigint): bigint {
  let node = step.nodeInRack;
  if (cursor === 0n && ++node === step.nodeCount) return 0n;
  return (cursor << (NODE_BITS + RACK_BITS)) | (BigInt(step.rack) << NODE_BITS) | BigInt(node);
}

/** Puts the client's next cursor into the reply of a node. */
export class ScanReplySink implements ReplySink {
  readonly #protocol: Protocol;
  readonly #step: ScanStep;
  readonly #sink: ReplySink;

  constructor(protocol: Protocol, step: ScanStep, sink: ReplySink) {
    this.#protocol = protocol;
    this.#step = step;
    this.#sink = sink;
  }
  onReply(target: number, reply: Reply): boolean {
    if (reply.kind === ReplyKind.Error) return this.#sink.onReply(target, reply);
    const out = new ByteWriter();
    this.#protocol.scan!.writeReply(reply, (cursor) => nextCursor(this.#step, cursor), out);
    return this.#sink.onReply(target, new Reply().set(out.bytes, 0, out.length, reply.kind));
  }
  onFailure(target: number, failure: Failure): void {
    this.#sink.onFailure(target, failure);
  }
}
