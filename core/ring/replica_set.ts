/**
 * Where a key lives: its token, and the owner of that token in every rack of every datacenter, nearest first.
 *
 * The tokens of all racks together cut the ring into ranges. Within a range every rack has one owner. A table that is
 * made once for each topology holds the owners of each range, so finding all replicas of a key is one binary search
 * however many racks there are, and two keys have the same owners exactly if their replica sets are the same object.
 *
 *     rack 1    ---- 100 A --------------- 900 B ----
 *     rack 2    ------------- 500 C ------ 900 D ----
 *     ranges    [  AC  |   BC  |    BD    ] [ AC ...       (..100] (100..500] (500..900] (900.. and on from 0
 */
import { encode, equalBytes } from "../lib/bytes.ts";
import type { KeyHash } from "./hash/mod.ts";
import type { Ring } from "./ring.ts";

/** Turns keys into tokens. */
export class Partitioner {
  readonly #hash: KeyHash;
  readonly #tagOpen: number;
  readonly #tagClose: number;
  readonly #prefixes: readonly Prefix[];

  /**
   * `hashTag` is two characters: of a key that contains both, only what is between them is hashed. Of a key that begins
   * with one of `prefixes`, only that is hashed.
   */
  constructor(hash: KeyHash, readonly hashTag?: string, readonly prefixes: readonly string[] = []) {
    this.#hash = hash;
    this.#tagOpen = hashTag?.charCodeAt(0) ?? -1;
    this.#tagClose = hashTag?.charCodeAt(1) ?? -1;
    this.#prefixes = prefixes.map(encode).map((bytes) => ({ bytes, token: hash(bytes, 0, bytes.length) }));
  }

  /** Returns the token of the key `bytes[start, end)`. A key whose hash tag is empty is hashed whole. */
  tokenOf(bytes: Uint8Array, start: number, end: number): number {
    if (this.#prefixes.length > 0) {
      const prefix = this.#prefixOf(bytes, start, end);
      if (prefix !== undefined) return prefix.token;
    }
    if (this.#tagOpen >= 0) {
      let open = start;
      while (open < end && bytes[open] !== this.#tagOpen) open++;
      let close = open + 1;
      while (close < end && bytes[close] !== this.#tagClose) close++;
      if (close < end && close > open + 1) return this.#hash(bytes, open + 1, close);
    }
    return this.#hash(bytes, start, end);
  }

  /** The part of a key that is hashed; undefined if that is the whole key. */
  tagOf(key: Uint8Array): Uint8Array | undefined {
    const prefix = this.#prefixOf(key, 0, key.length);
    if (prefix !== undefined) return prefix.bytes;
    const open = this.#tagOpen < 0 ? -1 : key.indexOf(this.#tagOpen);
    if (open < 0) return undefined;
    const close = key.indexOf(this.#tagClose, open + 1);
    return close > open + 1 ? key.subarray(open + 1, close) : undefined;
  }

  #prefixOf(bytes: Uint8Array, start: number, end: number): Prefix | undefined {
    for (const prefix of this.#prefixes) {
      const { length } = prefix.bytes;
      if (end - start >= length && equalBytes(bytes, start, start + length, prefix.bytes)) return prefix;
    }
    return undefined;
  }
}

interface Prefix {
  readonly bytes: Uint8Array;
  readonly token: number;
}

export interface ReplicaSet {
  /** A small number. */
  readonly id: number;
  /** Node indexes: the owner in each rack of the local datacenter, nearest rack first. */
  readonly local: readonly number[];
  /** For each other datacenter the owner in each of its racks, preferred rack first. */
  readonly remote: readonly (readonly number[])[];
  /** All of them, nearest first. */
  readonly nearest: readonly number[];
  /** Only while keys move: the nodes that get a copy of them, and will own them in the next ring. */
  readonly learners?: readonly number[];
}

/** True if this node has a copy of its keys, or is getting one. */
export function hasCopy({ nearest, learners }: ReplicaSet): boolean {
  return nearest.includes(0) || learners?.includes(0) === true;
}

/** What the table needs of a rack of the topology. */
interface Rack {
  readonly datacenter: string;
  readonly ring: Ring;
}

/** Keys are moving to another ring. */
export interface Move {
  /** Its racks. They cut the ranges further. */
  readonly racks: readonly Rack[];
  /** Owners whose copies no longer count. A range that had no others begins empty at its next owners. */
  readonly excluded: readonly number[];
}

export class ReplicaSetTable {
  /** By id. */
  readonly replicaSets: readonly ReplicaSet[];
  /** That of all keys, if they have the same owners: each rack has one node. */
  readonly sole: ReplicaSet | undefined;
  /** Upper ends of the ranges, ascending, and the replica set of each range. */
  readonly #ends: Uint32Array;
  readonly #replicaSetOf: Int32Array;

  /** Racks are in order of nearness. Those without a token own nothing, and are left out. */
  constructor(localRacks: readonly Rack[], remoteRacks: readonly (readonly Rack[])[], move?: Move) {
    const { racks: nextRacks = [], excluded = [] } = move ?? {};
    const racks = [...localRacks, ...remoteRacks.flat(), ...nextRacks];
    const ends = [...new Set(racks.flatMap((rack) => [...rack.ring.tokens]))].sort((a, b) => a - b);
    const ids = new Map<string, number>();
    const replicaSets: ReplicaSet[] = [];
    const ownersAt = (some: readonly Rack[], token: number) =>
      some.filter((rack) => rack.ring.size > 0).map((rack) => rack.ring.owner(token));
    const votersAt = (some: readonly Rack[], token: number) => {
      const owners = ownersAt(some, token);
      const isLost = owners.length > 0 && owners.every((node) => excluded.includes(node));
      const heirs = nextRacks.filter(({ datacenter }) => isLost && datacenter === some[0]!.datacenter);
      return [...owners, ...ownersAt(heirs, token)].filter((node) => !excluded.includes(node));
    };
    this.#ends = Uint32Array.from(ends);
    // Without any token there is one range without an owner.
    this.#replicaSetOf = Int32Array.from(ends.length > 0 ? ends : [0], (end) => {
      const local = votersAt(localRacks, end);
      const remote = remoteRacks.map((some) => votersAt(some, end)).filter((owners) => owners.length > 0);
      const nearest = [...local, ...remote.flat()];
      const learners = ownersAt(nextRacks, end).filter((node) => !nearest.includes(node));
      const name = [local, ...remote, learners].join("/");
      const known = ids.get(name);
      if (known !== undefined) return known;
      const id = replicaSets.length;
      replicaSets.push({ id, local, remote, nearest, ...learners.length > 0 ? { learners } : {} });
      ids.set(name, id);
      return id;
    });
    this.replicaSets = replicaSets;
    this.sole = replicaSets.length === 1 ? replicaSets[0] : undefined;
  }

  /** The last token of each range. Within a range all keys have the same owners. */
  get ends(): Iterable<number> {
    return this.#ends;
  }
  /** Returns the replica set of keys with this token. */
  at(token: number): ReplicaSet {
    const ends = this.#ends;
    let low = 0;
    let high = ends.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (ends[middle]! < token) low = middle + 1;
      else high = middle;
    }
    return this.replicaSets[this.#replicaSetOf[low === ends.length ? 0 : low]!]!;
  }
}
