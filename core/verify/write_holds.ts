/**
 * Lets a repair compare and copy keys at an exact point, although no log orders their writes. For each batch of keys:
 *
 *     repairing node                       every node
 *     hold these tokens          ------>   new writes of its clients to them wait
 *                                <------   its earlier writes have ended on all replicas
 *     compares and copies the keys
 *     hold nothing               ------>   the writes continue
 *
 * A hold is a lease, so that clients don't wait for a node that has died. Each answer has counters, which show the
 * repairing node whether a lease has lapsed, or a replica has missed a write. The pass is then repeated.
 */
import type { KeyName } from "../effects/effect.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { RequestGate } from "../frontend/request_gate.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { Access, KeyList, type Request, Routing } from "../pipeline/request.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Clock } from "../system/clock.ts";

const LEASE_MS = 5_000;
const RENEW_MS = 1_000;
/** An answer can take as long as a write to a replica that hangs. */
const ATTEMPTS = 4;

export interface HoldQuestion {
  readonly type: "hold";
  /** The location of the repairing node. */
  readonly from: string;
  /** The tokens of the keys to hold, in place of the earlier ones. */
  readonly tokens?: readonly number[] | undefined;
  /** Ends the repair. If it has made all replicas equal, this has each node's mark from its beginning. */
  readonly marks?: readonly string[] | undefined;
}

/** What has happened at a node since its start. */
export interface WriteCounts {
  /** Changes with its process, its ring, its connection to its server, and each lease that lapses. */
  readonly session: string;
  /** The writes of its clients that any replica has missed, and that the repairing node has. */
  readonly missed: number;
  readonly missedByCaller: number;
  /** The writes during repairs that can carry one key's value into another. */
  readonly mixed: number;
}

export interface HeldWritesParts {
  readonly protocol: Pick<Protocol, "findKeys">;
  readonly partitioner: Partitioner;
  readonly clock: Pick<Clock, "after">;
  readonly gate: Pick<RequestGate, "holdRepaired">;
  /** See `WritesInFlight.drain`. */
  drain(): Promise<void>;
  session(): string;
  /** The writes that the node at this location has missed; without one, that any replica has. */
  missedBy(location?: string): number;
}

/** The part of every node. */
export class HeldWrites {
  readonly #parts: HeldWritesParts;
  /** By repairing node. */
  readonly #leases = new Map<string, { readonly tokens: ReadonlySet<number> | undefined; cancel(): void }>();
  readonly #keys = new KeyList();
  #lapses = 0;
  #mixed = 0;
  #repairedMarks: readonly string[] = [];

  constructor(parts: HeldWritesParts) {
    this.#parts = parts;
  }

  /** A repair has made all replicas equal, and they have all writes of this node's clients since its beginning. */
  get areRepaired(): boolean {
    return this.#repairedMarks.length > 0 && this.#repairedMarks.includes(markOf(this.#countsFor()));
  }
  async answer({ from, tokens, marks }: HoldQuestion): Promise<WriteCounts> {
    this.#leases.get(from)?.cancel();
    this.#leases.delete(from);
    if (marks === undefined) {
      const cancel = this.#parts.clock.after(LEASE_MS, () => this.#lapse(from));
      this.#leases.set(from, { tokens: tokens && new Set(tokens), cancel });
    } else if (marks.length > 0) this.#repairedMarks = marks;
    this.#updateGate();
    await this.#parts.drain();
    return this.#countsFor(from);
  }
  close(): void {
    for (const { cancel } of this.#leases.values()) cancel();
  }

  #countsFor(caller?: string): WriteCounts {
    const { session, missedBy } = this.#parts;
    const [missed, missedByCaller] = [missedBy(), missedBy(caller)];
    return { session: `${session()} ${this.#lapses}`, missed, missedByCaller, mixed: this.#mixed };
  }
  #lapse(from: string): void {
    this.#lapses++;
    this.#leases.delete(from);
    this.#updateGate();
  }
  #updateGate(): void {
    this.#parts.gate.holdRepaired(this.#leases.size > 0 ? this.#holds : undefined);
  }
  readonly #holds = (request: Request): boolean => {
    const { access, routing, scripts, namesDatabases } = request.command;
    if (access !== Access.Write || routing === Routing.Subscribers) return false;
    const keys = this.#keys;
    keys.clear();
    if (routing === Routing.Owner) keys.add(request.keyArg);
    else if (routing !== Routing.AllNodes) this.#parts.protocol.findKeys(request, keys);
    const usesAnyKey = scripts !== undefined || keys.count === 0 || !keys.complete;
    const usesOthers = namesDatabases || (keys.count > 1 && routing !== Routing.Split);
    if (usesAnyKey || usesOthers) this.#mixed++;
    for (const { tokens } of this.#leases.values()) {
      if (tokens !== undefined && (usesAnyKey || this.#hasKeyIn(tokens, request))) return true;
    }
    return false;
  };
  #hasKeyIn(tokens: ReadonlySet<number>, request: Request): boolean {
    const { args, count } = this.#keys;
    for (let i = 0; i < count; i++) {
      const token = this.#parts.partitioner.tokenOf(
        request.bytes,
        request.argStart(args[i]!),
        request.argEnd(args[i]!),
        0,
      );
      if (tokens.has(token)) return true;
    }
    return false;
  }
}

function markOf({ session, missed }: WriteCounts): string {
  return `${session} ${missed}`;
}

/** A node that is up hasn't confirmed a hold. */
export class HoldError extends Error {}

/** What has happened between the beginning and the end of a pass. */
export interface PassEvents {
  /** A node has started, stopped or lost its server, or a lease has lapsed. */
  readonly isInterrupted: boolean;
  readonly hasMissedWrites: boolean;
  /** The repairing node itself has missed some. */
  readonly hasOwnMissedWrites: boolean;
  readonly hasMixedWrites: boolean;
}

export interface WriteHoldsParts {
  readonly partitioner: Partitioner;
  readonly clock: Pick<Clock, "every">;
  readonly location: string;
  /** A write to another datacenter is in flight twice: at its client's node, and then at the one that forwards it. */
  readonly hasForwarders: boolean;
  /** Asks all nodes that are up and can hold writes, including this one. Undefined stands for no answer. */
  ask(question: HoldQuestion): Promise<ReadonlyMap<string, WriteCounts | undefined>>;
}

/** The part of the repairing node, for one repair. Its methods throw a `HoldError`. */
export class WriteHolds {
  readonly #parts: WriteHoldsParts;
  #tokens: readonly number[] | undefined;
  #atBeginning: ReadonlyMap<string, WriteCounts> = new Map();
  #stopRenewing: (() => void) | undefined;

  constructor(parts: WriteHoldsParts) {
    this.#parts = parts;
  }

  async beginPass(): Promise<void> {
    this.#stopRenewing ??= this.#parts.clock.every(RENEW_MS, () => void this.#ask());
    this.#atBeginning = await this.#drain();
  }
  /** Runs `work` while no write to these keys is in flight. */
  async during<T>(names: readonly KeyName[], work: () => Promise<T>): Promise<T> {
    const { partitioner } = this.#parts;
    this.#tokens = names.map(({ key }) => partitioner.tokenOf(encodeLatin1(key), 0, key.length, 0));
    try {
      await this.#drain();
      return await work();
    } finally {
      this.#tokens = undefined;
      void this.#ask();
    }
  }
  async endPass(): Promise<PassEvents> {
    const [before, after] = [this.#atBeginning, await this.#drain()];
    const hasChanged = (field: keyof WriteCounts) =>
      after.entries().some(([node, counts]) => counts[field] !== before.get(node)?.[field]);
    return {
      isInterrupted: after.size !== before.size || hasChanged("session"),
      hasMissedWrites: hasChanged("missed"),
      hasOwnMissedWrites: hasChanged("missedByCaller"),
      hasMixedWrites: hasChanged("mixed"),
    };
  }
  /** `areRepaired` is true if the last pass has made all replicas equal. */
  async close(areRepaired: boolean): Promise<void> {
    this.#stopRenewing?.();
    const marks = areRepaired ? [...this.#atBeginning.values()].map(markOf) : [];
    await this.#parts.ask({ type: "hold", from: this.#parts.location, marks });
  }

  #ask(): ReturnType<WriteHoldsParts["ask"]> {
    return this.#parts.ask({ type: "hold", from: this.#parts.location, tokens: this.#tokens });
  }
  async #drain(): Promise<ReadonlyMap<string, WriteCounts>> {
    if (this.#parts.hasForwarders) await this.#askAll();
    return await this.#askAll();
  }
  async #askAll(): Promise<ReadonlyMap<string, WriteCounts>> {
    for (let attempt = 1;; attempt++) {
      const answers = await this.#ask();
      const silent = answers.keys().find((node) => answers.get(node) === undefined);
      if (silent === undefined) return answers as ReadonlyMap<string, WriteCounts>;
      if (attempt === ATTEMPTS) throw new HoldError(`${silent} hasn't confirmed that it holds writes`);
    }
  }
}
