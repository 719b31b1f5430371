/**
 * Compares all replicas of all keys while clients use them.
 *
 *     for all nodes at once, for each of their keys that no earlier replica has:
 *       read the digests of all replicas -> equal: done
 *                                      -> different: compare again a second later
 *
 * A write reaches the replicas one after the other, so a difference is reported only if no replica has changed in that
 * second.
 *
 * A repair without a log can't wait for keys to rest, and must not overwrite a write. It holds the writes to each batch
 * of keys instead (write_holds.ts), so that every difference is real, and repairs it at once.
 */
import { usesAutomatic } from "../contracts/key_groups.ts";
import { ringId } from "../replication/cluster/cluster_config.ts";
import { decodeLatin1 } from "../lib/bytes.ts";
import type { KeyName } from "../effects/effect.ts";
import { messageOf } from "../system/logger.ts";
import type { Topology } from "../ring/topology.ts";
import {
  type DifferentKey,
  type OrphanedKeys,
  REGROUPED,
  type VerifyOptions,
  type VerifyReport,
} from "../reports/verify_report.ts";
import { areEqual, type ComparedCopies, type Copy, CopyError } from "./cluster_copies.ts";
import type { Repair } from "./repair.ts";
import { HoldError, type PassEvents, type WriteHolds } from "./write_holds.ts";
import { Pacer } from "../lib/pacer.ts";

const PAGE_KEYS = 1024;
const REQUEST_KEYS = 64;
/** Large values are read in fewer keys per request: a node is blocked while it calculates their digests. */
const REQUEST_BYTES = 256 * 1024;
/** Maximum number of concurrent requests per scanned node, to hide the latency to other datacenters. */
const REQUESTS_MAX = 8;
/** A value of this size counts as two keys. */
const KEY_BYTES = 4096;
/** For the rate limit, this many keys count as one if they are only listed, because an earlier node has them too. */
const LISTED_KEYS = 16;
const RECHECK_MS = 1000;
/** A key that changes all the time is skipped after this many comparisons. */
const COMPARISONS_MAX = 10;
const REPAIRS_MAX = 3;
/** With more suspect keys than this, the scan pauses until some have been compared again. */
const SUSPECTS_MAX = 10_000;
const EXAMPLES_MAX = 20;
const STRAY_EXAMPLES_MAX = 3;
/** A node that doesn't answer is asked this many times. */
const ATTEMPTS = 3;
/** A repair that holds writes compares all keys at most this often. */
const PASSES_MAX = 3;
/** A key that expires within this time may be gone from some replicas already. */
const EXPIRING_MS = 3_000;

/** A key whose replicas differed. */
interface Suspect {
  readonly name: KeyName;
  copies: readonly Copy[];
  dueAt: number;
  comparisons: number;
  repairs: number;
}

export interface VerificationParts {
  readonly copies: ComparedCopies;
  readonly databases: number;
  /** The nodes whose keys are listed. Default: all that have tokens. */
  readonly nodes?: readonly number[];
  topology(): Topology;
  /** The nodes that have a key, always in the same order; none for a key that isn't compared. */
  ownersOf(name: KeyName): readonly number[];
  /** The nodes to which a key is moving. */
  learnersOf(name: KeyName): readonly number[];
  /** Leaves out the copies of the datacenters that may have evicted the key. */
  withoutEvicted?(name: KeyName, copies: readonly Copy[]): readonly Copy[];
  /** True if a rule bars the key from the node's datacenter. */
  isBarred?(node: number, name: KeyName): boolean;
  /** Describes the nodes whose logs or files may have such keys. */
  findExposed?(): Promise<readonly string[]>;
  readonly repair: Pick<Repair, "isSafe" | "run">;
  /** For a repair without a log. */
  readonly holds?: WriteHolds | undefined;
  /** The repair changes only this node, so it doesn't matter what others miss. */
  readonly isFill?: boolean;
  /** Compares the state that isn't a key. */
  readonly state?: { findDifferences(): Promise<readonly string[]> } | undefined;
}

class Stopped extends Error {}

export class Verification {
  readonly #options: VerifyOptions;
  readonly #parts: VerificationParts;
  readonly #topology: Topology;
  #state: VerifyReport["state"] = "running";
  #problem: string | undefined;
  #counts = { totalKeys: 0, scannedKeys: 0, comparedKeys: 0, differentKeys: 0, repairedKeys: 0, changingKeys: 0 };
  readonly #missingNodes = new Map<number, string>();
  readonly #orphans = new Map<number, OrphanedKeys>();
  readonly #examples: DifferentKey[] = [];
  #differentState: readonly string[] = [];
  /** By node. */
  readonly #barredKeys = new Map<number, number>();
  #exposed: readonly string[] = [];
  readonly #suspects: Suspect[] = [];
  readonly #pacer = new Pacer(0);
  /** Keys in the next request. It follows the sizes of the values that were read last. */
  #requestKeys = 1;
  readonly #pauses = new Set<() => void>();
  readonly finished: Promise<void>;

  constructor(options: VerifyOptions, parts: VerificationParts) {
    this.#options = options;
    this.#parts = parts;
    this.#topology = parts.topology();
    this.finished = this.#run();
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }
  stop(): void {
    if (this.isRunning) this.#state = "stopped";
    for (const end of this.#pauses) end();
  }
  get report(): VerifyReport {
    return {
      state: this.#state,
      problem: this.#problem,
      repairs: this.#options.repairs,
      ...this.#counts,
      missingNodes: this.#missingNodes,
      orphans: this.#orphans,
      examples: this.#examples,
      differentState: this.#differentState,
      barredKeys: this.#barredKeys,
      exposed: this.#exposed,
    };
  }

  async #run(): Promise<void> {
    try {
      const nodes = this.#parts.nodes ??
        this.#topology.nodes.filter(({ tokens }) => tokens.length > 0).map(({ index }) => index);
      await Promise.all(nodes.map((node) => this.#count(node)));
      if (this.#parts.holds !== undefined) await this.#repairHeld(nodes, this.#parts.holds);
      else await Promise.all(nodes.map((node) => this.#scan(node)));
      while (this.#suspects.length > 0) await this.#compareAgain();
      await this.#compareState();
      this.#exposed = await this.#parts.findExposed?.() ?? [];
      // Keys may have moved during the last step.
      this.#check();
      this.#state = "finished";
    } catch (error) {
      if (error instanceof Stopped) return;
      // A bug here must not crash the node.
      this.#state = "stopped";
      this.#problem = error instanceof HoldError ? error.message : `internal error: ${messageOf(error)}`;
    }
  }
  async #compareState(): Promise<void> {
    const { state } = this.#parts;
    const first = await state?.findDifferences() ?? [];
    if (first.length === 0) return;
    await this.#pause(RECHECK_MS);
    this.#differentState = (await state!.findDifferences()).filter((line) => first.includes(line));
  }
  /** To be called before each step. */
  #check(): void {
    if (this.isRunning && this.#parts.topology() !== this.#topology) {
      this.#state = "stopped";
      const isRegrouped = [this.#topology, this.#parts.topology()].some(({ groups }) => usesAutomatic(groups)) &&
        ringId(this.#topology.nodes) === ringId(this.#parts.topology().nodes);
      this.#problem = isRegrouped ? REGROUPED : "the ring has changed";
    }
    if (!this.isRunning) throw new Stopped();
  }
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        cancel();
        this.#pauses.delete(end);
        resolve();
      };
      const cancel = this.#parts.copies.clock.after(ms, end);
      this.#pauses.add(end);
    });
  }
  readonly #pause = async (ms: number): Promise<void> => {
    this.#check();
    await this.#sleep(ms);
    this.#check();
  };
  /** Charges `keys` to the rate limit, and sleeps if necessary. */
  async #pay(keys: number): Promise<void> {
    const ms = this.#pacer.charge(keys, this.#options.keysPerSecond, this.#parts.copies.clock.now());
    if (ms >= 1) await this.#sleep(ms);
  }

  /** Queries a node, with retries. Returns undefined if it doesn't answer, and leaves it out from then on. */
  async #ask<T>(node: number, question: () => Promise<T>): Promise<T | undefined> {
    for (let attempt = 1; !this.#missingNodes.has(node); attempt++) {
      this.#check();
      try {
        return await question();
      } catch (error) {
        if (!(error instanceof CopyError)) throw error;
        if (attempt === ATTEMPTS) this.#missingNodes.set(node, error.message);
        else await this.#sleep(RECHECK_MS);
      }
    }
    return undefined;
  }

  async #count(node: number): Promise<void> {
    const { copies, databases } = this.#parts;
    for (let database = 0; database < databases; database++) {
      const count = await this.#ask(node, () => copies.countKeys(node, database)) ?? 0;
      this.#counts.totalKeys += count;
    }
  }
  async #scan(node: number): Promise<void> {
    const requests = this.#keysOf(node);
    const compareNext = async () => {
      for await (const names of requests) {
        const cost = await this.#compare(node, names);
        await this.#pay(cost + names.length / LISTED_KEYS);
        while (this.#suspects.length > SUSPECTS_MAX) await this.#compareAgain();
      }
    };
    await Promise.all(Array.from({ length: this.#requestCount }, compareNext));
  }
  /** Keeps at most one second's worth of keys in flight. */
  get #requestCount(): number {
    return Math.max(1, Math.min(REQUESTS_MAX, Math.floor(this.#options.keysPerSecond / REQUEST_KEYS)));
  }
  /** Yields the names of all keys on a node, in batches for this many requests. */
  async *#keysOf(node: number, requests = 1): AsyncGenerator<readonly KeyName[]> {
    const { copies, databases } = this.#parts;
    for (let database = 0; database < databases; database++) {
      let cursor: string | undefined;
      do {
        const page = await this.#ask(node, () => copies.list(node, database, cursor, PAGE_KEYS));
        if (page === undefined) return;
        cursor = page.cursor;
        const names = page.keys.map((key) => ({ database, key: decodeLatin1(key) }));
        while (names.length > 0) yield names.splice(0, requests * this.#requestKeys);
      } while (cursor !== undefined);
    }
  }

  /** Compares keys that `node` has. Returns their cost for the rate limit, in keys. */
  async #compare(node: number, names: readonly KeyName[]): Promise<number> {
    this.#counts.scannedKeys += names.length;
    const allowed = names.filter((name) => !this.#parts.isBarred?.(node, name));
    const barredCount = names.length - allowed.length;
    if (barredCount > 0) this.#barredKeys.set(node, barredCount + (this.#barredKeys.get(node) ?? 0));
    const groups = Map.groupBy(allowed, (name) => this.#ownersOf(name).join());
    const costs = await Promise.all([...groups.values()].map((group) => this.#compareGroup(node, group)));
    return costs.reduce((sum, cost) => sum + cost, 0);
  }
  #ownersOf(name: KeyName): readonly number[] {
    return this.#parts.ownersOf(name).filter((node) => !this.#parts.isBarred?.(node, name));
  }
  /** Compares keys that have the same owners. A key that an earlier owner also has is left to that owner's scan. */
  async #compareGroup(node: number, names: readonly KeyName[]): Promise<number> {
    const owners = this.#ownersOf(names[0]!);
    if (!owners.includes(node)) {
      this.#addStrays(node, names);
      return 0;
    }
    for (const earlier of owners.slice(0, owners.indexOf(node))) {
      names = await this.#ask(earlier, () => this.#parts.copies.missing(earlier, names)) ?? names;
    }
    if (names.length === 0) return 0;
    const found = await this.#read(names);
    this.#counts.comparedKeys += names.length;
    const dueAt = this.#parts.copies.clock.now() + RECHECK_MS;
    names.forEach((name, i) => {
      if (!this.#isRight(name, found[i]!)) {
        this.#suspects.push({ name, copies: found[i]!, dueAt, comparisons: 1, repairs: 0 });
      }
    });
    const sizes = found.map(lastPartBytes);
    return names.length + sizes.reduce((sum, bytes) => sum + bytes, 0) / KEY_BYTES;
  }
  #isRight(name: KeyName, copies: readonly Copy[]): boolean {
    return isAlike(copies) || isAlike(this.#parts.withoutEvicted?.(name, copies) ?? copies);
  }
  #addStrays(node: number, found: readonly KeyName[]): void {
    const names = found.filter((name) => !this.#parts.learnersOf(name).includes(node));
    if (names.length === 0) return;
    const { count = 0, examples = [] } = this.#orphans.get(node) ?? {};
    this.#orphans.set(node, {
      count: count + names.length,
      examples: [...examples, ...names].slice(0, STRAY_EXAMPLES_MAX),
    });
  }
  /** Reads each key's digest from all its replicas. The keys must have the same owners. */
  async #read(names: readonly KeyName[], isPaced = true): Promise<readonly (readonly Copy[])[]> {
    const { copies } = this.#parts;
    let bytesMax = 0;
    const byNode = await Promise.all(
      this.#ownersOf(names[0]!).map(async (node) => {
        let bytes = 0;
        const pay = (part: number) => {
          bytes += part;
          return isPaced ? this.#pay(part / KEY_BYTES) : Promise.resolve();
        };
        const found = await this.#ask(node, () => copies.read(node, names, pay));
        for (const { digest } of found ?? []) bytes += digest?.bytes ?? 0;
        bytesMax = Math.max(bytesMax, bytes);
        return found;
      }),
    );
    const fitting = Math.floor(names.length * REQUEST_BYTES / bytesMax);
    this.#requestKeys = Math.max(1, Math.min(fitting, 2 * this.#requestKeys, REQUEST_KEYS));
    return names.map((_, i) => byNode.filter((found) => found !== undefined).map((found) => found[i]!));
  }

  /**
   * A write with several keys can carry a stale value into a key that has been compared. So if there were such writes
   * and stale values, the pass is repeated.
   */
  async #repairHeld(nodes: readonly number[], holds: WriteHolds): Promise<void> {
    const { isFill } = this.#parts;
    let areRepaired = false;
    try {
      for (let pass = 1;; pass++) {
        const { repairedKeys } = this.#counts;
        this.#counts = { ...this.#counts, scannedKeys: 0, comparedKeys: 0 };
        this.#orphans.clear();
        await holds.beginPass();
        for (const node of nodes) await this.#scanHeld(node, holds);
        const events = await holds.endPass();
        if (this.#hasProblem) return;
        const isWhole = this.#missingNodes.size === 0;
        const problem = whyInexact(events, isFill ? "own" : isWhole ? "all" : "none");
        const mayHaveSpread = events.hasMixedWrites && this.#counts.repairedKeys > repairedKeys;
        if (pass < PASSES_MAX && (problem !== undefined || mayHaveSpread)) continue;
        if (problem !== undefined) throw new HoldError(problem);
        this.#check();
        areRepaired = isWhole && !isFill;
        return;
      }
    } finally {
      await holds.close(areRepaired);
    }
  }
  /** No key is left to another node's scan, which misses those that a write creates there behind its cursor. */
  async #scanHeld(node: number, holds: WriteHolds): Promise<void> {
    const { ownersOf, copies: { clock } } = this.#parts;
    for await (const batch of this.#keysOf(node, this.#requestCount)) {
      this.#check();
      this.#counts.scannedKeys += batch.length;
      this.#addStrays(node, batch.filter((name) => !ownersOf(name).includes(node)));
      const names = batch.filter((name) => ownersOf(name).includes(node));
      const requests = [...Map.groupBy(names, (name) => ownersOf(name).join()).values()]
        .flatMap((group) => [...Map.groupBy(group, (_, i) => Math.floor(i / this.#requestKeys)).values()]);
      const since = clock.now();
      const costs = await holds.during(names, () => {
        const repairs = requests.map((some) => this.#repairNow(node, some));
        // Even after an error, the hold must outlast every copy.
        return Promise.allSettled(repairs).then(() => Promise.all(repairs));
      });
      // Scripts wait for every batch, so they get half of the time.
      await this.#sleep(clock.now() - since);
      await this.#pay(costs.reduce((sum, cost) => sum + cost, 0));
    }
  }
  /** Compares and repairs held keys that have the same owners. Returns their cost for the rate limit, in keys. */
  async #repairNow(node: number, names: readonly KeyName[]): Promise<number> {
    const found = await this.#read(names, false);
    const soon = this.#parts.copies.clock.wall() + EXPIRING_MS;
    await Promise.all(found.map(async (copies, i) => {
      const existing = copies.filter(({ digest }) => digest !== undefined);
      if (existing[0]?.node === node) this.#counts.comparedKeys++;
      if (isAlike(copies)) return;
      const problem = await this.#parts.repair.run(names[i]!, copies, this.#pause);
      const isExpiring = existing.every(({ digest }) => digest!.expiresAt > 0 && digest!.expiresAt < soon);
      if (problem !== undefined && isExpiring) return;
      // An earlier node's scan has counted a key that couldn't be repaired.
      if (problem !== undefined && this.#hasProblem && existing[0]!.node !== node) return;
      this.#counts.differentKeys++;
      if (problem === undefined) this.#counts.repairedKeys++;
      this.#addExample(names[i]!, copies, problem);
    }));
    const bytes = found.reduce((sum, copies) => sum + Math.max(0, ...copies.map(({ bytes = 0 }) => bytes)), 0);
    return names.length + bytes / KEY_BYTES;
  }
  get #hasProblem(): boolean {
    return this.#counts.differentKeys > this.#counts.repairedKeys;
  }

  /** Compares the oldest suspect keys again, once they are due. */
  async #compareAgain(): Promise<void> {
    this.#check();
    const { clock } = this.#parts.copies;
    const next = this.#suspects.splice(0, this.#requestKeys);
    const wait = Math.max(...next.map(({ dueAt }) => dueAt)) - clock.now();
    if (wait > 0) await this.#sleep(wait);
    const bytes = next.reduce((sum, { copies }) => sum + lastPartBytes(copies), 0);
    await Promise.all(next.map((suspect) => this.#decide(suspect)));
    await this.#pay(next.length + bytes / KEY_BYTES);
  }
  async #decide(suspect: Suspect): Promise<void> {
    const { name, copies: before } = suspect;
    const [copies] = await this.#read([name]) as [readonly Copy[]];
    if (this.#isRight(name, copies)) {
      if (suspect.repairs > 0) this.#counts.repairedKeys++;
      return;
    }
    const isUnchanged = copies.every((copy) => before.some((old) => old.node === copy.node && areEqual(old, copy)));
    if (!isUnchanged) {
      if (suspect.comparisons < COMPARISONS_MAX) return this.#compareLater(suspect, copies);
      this.#counts.changingKeys++;
      if (this.#options.repairs && this.#parts.repair.isSafe(name)) {
        await this.#parts.repair.run(name, copies, this.#pause);
      }
      return;
    }
    if (suspect.repairs === 0) this.#counts.differentKeys++;
    const isLast = suspect.repairs === REPAIRS_MAX;
    const problem = !this.#options.repairs
      ? undefined
      : isLast
      ? "still different after the repair"
      : await this.#parts.repair.run(name, copies, this.#pause);
    if (suspect.repairs === 0 || problem !== undefined) this.#addExample(name, copies, problem);
    if (!this.#options.repairs || problem !== undefined) return;
    suspect.repairs++;
    suspect.comparisons = 0;
    this.#compareLater(suspect, []);
  }
  #compareLater(suspect: Suspect, copies: readonly Copy[]): void {
    suspect.copies = copies;
    suspect.comparisons++;
    suspect.dueAt = this.#parts.copies.clock.now() + RECHECK_MS;
    this.#suspects.push(suspect);
  }
  #addExample({ database, key }: KeyName, copies: readonly Copy[], problem: string | undefined): void {
    const index = this.#examples.findIndex((other) => other.database === database && other.key === key);
    const groups = groupsOf(copies);
    const example = { database, key, copies: copies.map(({ node }, i) => ({ node, group: groups[i] })), problem };
    if (index >= 0) this.#examples[index] = example;
    else if (this.#examples.length < EXAMPLES_MAX) this.#examples.push(example);
    else if (problem !== undefined) this.#examples[EXAMPLES_MAX - 1] = example;
  }
}

/** Why keys may differ again after a pass; undefined if they don't. `replicas` are those that had to miss no write. */
function whyInexact(events: PassEvents, replicas: "all" | "own" | "none"): string | undefined {
  if (events.isInterrupted) return "a node or its server was interrupted during the repair";
  const hasMissed = replicas === "all" ? events.hasMissedWrites : replicas === "own" && events.hasOwnMissedWrites;
  return hasMissed ? "a replica has missed writes during the repair" : undefined;
}

/** Earlier parts of a large value count for the rate when they are read. */
function lastPartBytes(copies: readonly Copy[]): number {
  return Math.max(0, ...copies.map(({ digest }) => digest?.bytes ?? 0));
}

function isAlike(copies: readonly Copy[]): boolean {
  return copies.every((copy) => areEqual(copy, copies[0]!));
}

/**
 * Groups replicas by equal value. Returns each one's group, numbered from 0 in order of appearance; undefined if it
 * doesn't have the key.
 */
export function groupsOf(copies: readonly Copy[]): (number | undefined)[] {
  const firsts: Copy[] = [];
  return copies.map((copy) => {
    if (copy.digest === undefined) return undefined;
    const group = firsts.findIndex((first) => areEqual(first, copy));
    return group >= 0 ? group : firsts.push(copy) - 1;
  });
}
