/**
 * A SCAN that visits all nodes of a rack, one after the other: together they hold each key once. Each datastore has
 * cursors of its own, so the cursor that the client gets also names the node:
 *
 *     short    datastore's cursor + place                 if that cursor is a multiple of 8192 below 2^31
 *     wide     datastore's cursor * 8192 + place          otherwise
 *     raised   wide + 2^31                                if wide would be as small as short
 *
 * 0 begins a scan, and ends it: no place is 0. A leaderless ring with a node of 0.7 has only the wide form. The
 * others have different places, so a node that expects another form restarts the scan.
 *
 * A *place* is the number of a node in a cursor. All nodes number the places alike, so a scan can continue at any of
 * them. The numbers depend on the ring and on the keys that are kept together: after keys have moved, a cursor names no
 * place, and the scan starts again. An agreed ring has a *band* of places that the next 15 don't use; a leaderless one
 * has only a hash. If the node of a cursor fails, another rack repeats its part. A datastore's cursor
 * is below 2^40, so that of the client is exact as a double.
 */
import { CURSOR_LIMIT, CURSOR_STEP, withCursor, withReplacedCursor } from "../frontend/cursors.ts";
import { groupsText, type KeyGroups, settled } from "../contracts/key_groups.ts";
import { encode } from "../lib/bytes.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { ScanCodec } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Failure, Reply, ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { hashByName } from "../ring/hash/mod.ts";
import type { Rack } from "../ring/topology.ts";
import { firstUp } from "./quorum/replica_plan.ts";

const STEP = BigInt(CURSOR_STEP);
const LIMIT = BigInt(CURSOR_LIMIT);
const PLACES = CURSOR_STEP - 1;
/** Added to the places of short and raised cursors. */
const PLACE_OFFSET = CURSOR_STEP / 2;
const BANDS = 16;
const BAND_PLACES = PLACE_OFFSET / BANDS;

/** A rack as scans visit it. */
export interface ScannedRack {
  /** Indexes of its nodes in the topology, in the order of their lowest tokens. */
  readonly nodes: readonly number[];
  /** The place of the first node, from 0. The others follow. */
  readonly firstPlace: number;
  /** Equal for racks whose nodes have the same keys. */
  readonly layout: string;
}

/** What a scan needs of `ClusterView`. */
interface ScannedCluster {
  readonly replicas: readonly Replica[];
  readonly racks: readonly Replica[];
  /** The scan order of each rack, indexed like `racks`. */
  readonly scannedRacks: readonly ScannedRack[];
  readonly everywhere: { readonly local: readonly number[] };
}

/** One request of a scan. */
export interface ScanStep {
  readonly rack: ScannedRack;
  /** Index in `rack.nodes`. */
  readonly nodeInRack: number;
  /** Index of the node in its topology. */
  readonly node: number;
  /** The cursor for that node's datastore. */
  readonly cursor: bigint;
  /** The client's next cursor may be short or raised. */
  readonly mayShorten: boolean;
}

/** Numbers the nodes of the racks. The result doesn't depend on the order of either. */
export function scannedRacksOf(
  racks: readonly Rack[],
  groups: KeyGroups | undefined,
  ringNumber?: number,
): ScannedRack[] {
  const described = racks.map(({ datacenter, name, nodes }) => {
    const sorted = nodes.toSorted((a, b) => Math.min(...a.tokens) - Math.min(...b.tokens));
    const layout = nodes.length === 1 ? "" : sorted.map(({ tokens }) => tokens.toSorted((a, b) => a - b)).join(" ");
    return { name: JSON.stringify([datacenter, name]), nodes: sorted.map(({ index }) => index), layout, firstPlace: 0 };
  });
  const byName = described.toSorted((a, b) => a.name < b.name ? -1 : 1);
  const ring = encode(byName.map(({ name, layout }) => name + layout).join() + groupsText(settled(groups, false)));
  let place = hashByName.murmur(ring, 0, ring.length) >>> 0;
  const room = BAND_PLACES - racks.reduce((count, { nodes }) => count + nodes.length, 0);
  if (ringNumber !== undefined && room > 0) place = ringNumber % BANDS * BAND_PLACES + place % room;
  for (const rack of byName) {
    rack.firstPlace = place % PLACES;
    place += rack.nodes.length;
  }
  return described;
}

/**
 * Returns the steps that can answer a request with this cursor, in the order in which they are tried. Without
 * `mayRepeat` there is at most one, and none if the cursor names no node.
 */
export function scanSteps(cursor: bigint, cluster: ScannedCluster, mayRepeat: boolean, mayShorten = false): ScanStep[] {
  const { replicas, racks, scannedRacks, everywhere } = cluster;
  const named = namedStep(cursor, scannedRacks, mayShorten);
  if (racks.length === 0 || (named === undefined && cursor !== 0n && !mayRepeat)) return [];
  const order = [...new Set([...everywhere.local, ...racks.keys()])];
  const first = named ?? stepOf(scannedRacks[order[firstUp(order, racks, Kinds.Reads)]!]!, 0, 0n, mayShorten);
  if (!mayRepeat) return [first];
  const others = everywhere.local.flatMap((index) => {
    const rack = scannedRacks[index]!;
    if (rack === first.rack) return [];
    if (rack.layout !== first.rack.layout) return racks[index]!.up ? [stepOf(rack, 0, 0n, mayShorten)] : [];
    const step = stepOf(rack, first.nodeInRack, 0n, mayShorten);
    return replicas[step.node]!.up ? [step] : [];
  });
  return replicas[first.node]!.up || others.length === 0 ? [first, ...others] : others;
}

function namedStep(cursor: bigint, racks: readonly ScannedRack[], mayShorten: boolean): ScanStep | undefined {
  const lowBits = cursor % STEP;
  if (lowBits === 0n) return undefined;
  const find = (offset: number, own: bigint) => {
    for (const rack of racks) {
      const nodeInRack = (Number(lowBits) - 1 - offset - rack.firstPlace + 2 * PLACES) % PLACES;
      if (nodeInRack < rack.nodes.length) return stepOf(rack, nodeInRack, own, mayShorten);
    }
    return undefined;
  };
  // Each form that is tried is another chance to accept a cursor of an earlier ring.
  if (!mayShorten || cursor < STEP || cursor >= 2n * LIMIT) return find(0, cursor / STEP);
  if (cursor < LIMIT) return find(PLACE_OFFSET, cursor - lowBits);
  return find(0, cursor / STEP) ?? find(PLACE_OFFSET, (cursor - LIMIT) / STEP);
}

function stepOf(rack: ScannedRack, nodeInRack: number, cursor: bigint, mayShorten: boolean): ScanStep {
  return { rack, nodeInRack, node: rack.nodes[nodeInRack]!, cursor, mayShorten };
}

/** Returns the client's next cursor, after the node of `step` has replied with `cursor`. */
export function nextCursor({ rack, nodeInRack, mayShorten }: ScanStep, cursor: bigint): bigint {
  if (cursor === 0n && ++nodeInRack === rack.nodes.length) return 0n;
  const placeWith = (offset: number) => BigInt((rack.firstPlace + nodeInRack + offset) % PLACES + 1);
  if (mayShorten && cursor !== 0n) {
    if (cursor < LIMIT && cursor % STEP === 0n) return cursor + placeWith(PLACE_OFFSET);
    if (cursor * STEP < LIMIT) return LIMIT + cursor * STEP + placeWith(PLACE_OFFSET);
  }
  return cursor * STEP + placeWith(0);
}

/** The client's cursor with which a scan begins at each node of the rack. */
export function firstCursors({ firstPlace, nodes }: ScannedRack): bigint[] {
  return nodes.map((_, i) => BigInt((firstPlace + i) % PLACES + 1));
}

/** Sends a request to a node, whose index is `node`. */
export type SendStep = (request: Request, node: number, sink: ReplySink) => void;

/** Tries the steps of a request in turn, and puts the client's next cursor into the reply. */
export class ScanCall implements ReplySink {
  readonly #codec: ScanCodec;
  readonly #request: Request;
  readonly #steps: readonly ScanStep[];
  readonly #send: SendStep;
  readonly #sink: ReplySink;
  readonly #target: number;
  #current = -1;

  constructor(
    codec: ScanCodec,
    request: Request,
    steps: readonly ScanStep[],
    send: SendStep,
    sink: ReplySink,
    target: number,
  ) {
    this.#codec = codec;
    this.#request = request.copy();
    this.#steps = steps;
    this.#send = send;
    this.#sink = sink;
    this.#target = target;
  }

  send(): void {
    const { node, cursor } = this.#steps[++this.#current]!;
    this.#send(withCursor(this.#codec, this.#request, cursor), node, this);
  }
  onReply(_: number, reply: Reply): boolean {
    const step = this.#steps[this.#current]!;
    return this.#sink.onReply(this.#target, withReplacedCursor(this.#codec, reply, (next) => nextCursor(step, next)));
  }
  onFailure(_: number, failure: Failure): void {
    if (this.#current + 1 < this.#steps.length) this.send();
    else this.#sink.onFailure(this.#target, failure);
  }
}
