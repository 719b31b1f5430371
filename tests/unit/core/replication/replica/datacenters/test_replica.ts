/**
 * A primary with a real log, whose node, followers and datastore only record what they are asked to do.
 *
 * Entries are written as text: `B1 50 SET k; INCR n` is the next entry of the first epoch of datacenter B, logged at
 * 50 ms, with two effects. The time may be left out. The datacenters A, B and C have the numbers 0, 1 and 2, and their
 * replicas are the peers 0 and 1, 10 and 11, 20 and 21.
 */
import { unreachable } from "@std/assert";
import {
  asExpired,
  CommandKind,
  type Effect,
  EffectKind,
  type EntryId,
  type KeyName,
  plainCommand,
  SNAPSHOT_REQUEST,
} from "../../../../../../core/effects/effect.ts";
import type { EffectList } from "../../../../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../../../../core/effects/locks.ts";
import type { Entry } from "../../../../../../core/effects/log_entry.ts";
import type {
  ApplyTask,
  CopyTask,
  ReplicaDatastore,
  WrittenKey,
} from "../../../../../../core/effects/replica_datastore.ts";
import { decodeLatin1, encode, NO_BYTES } from "../../../../../../core/lib/bytes.ts";
import { datacenterOf, RACKS_MAX, REPLICAS_MAX } from "../../../../../../core/replication/cluster/epochs.ts";
import type { LogReplicaSet } from "../../../../../../core/replication/cluster/log_types.ts";
import { nameOf, toKeyName } from "../../../../../../core/replication/log/entry_log.ts";
import { HybridClock, TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { VersionVector } from "../../../../../../core/replication/log/version_vector.ts";
import type { Message } from "../../../../../../core/replication/messages/messages.ts";
import { DatastoreLink } from "../../../../../../core/replication/replica/base/datastore_link.ts";
import type { SharedReplica } from "../../../../../../core/replication/replica/base/shared.ts";
import type { CopyingReplica } from "../../../../../../core/replication/replica/datacenters/datacenter_resync.ts";
import type { CatchUp } from "../../../../../../core/replication/replica/follower/catch_up.ts";
import type { Primary } from "../../../../../../core/replication/replica/primary/primary.ts";
import { SimClock } from "../../../../../support/sim_clock.ts";

export const [A, B, C] = [0, 1, 2];
/** The wall-clock time of the timestamp 0. */
export const START = Date.UTC(2025, 0, 1);
/** The record of a transaction, which stays in its datacenter. */
export const LOCK = nameOf(LOCKS_DATABASE, "lock");

export function epochOf(name: string): number {
  return Number(name.slice(1)) * REPLICAS_MAX + "ABC".indexOf(name[0]!) * RACKS_MAX;
}
/** Parses a version such as `A1:2 B1:7`. */
export function idsOf(text: string): EntryId[] {
  return text.split(" ").filter((id) => id !== "").map((id) => {
    const [epoch, position] = id.split(":");
    return { epoch: epochOf(epoch!), position: Number(position) };
  });
}
export const vectorOf = (text: string): VersionVector => new VersionVector(idsOf(text));
export const textOf = ({ bytes }: Effect): string => decodeLatin1(bytes, 0, bytes.length);
export const textsOf = (effects: readonly Effect[]): string => effects.map(textOf).join("; ");
const keyOf = (text: string): KeyName => text.includes(":") ? toKeyName(text) : { database: 0, key: text };

/** Parses a command. A key outside of database 0 is written as `1:k`. */
export function effectOf(text: string): Effect {
  const [name, first = "", ...rest] = text.split(" ");
  const { database, key } = keyOf(first);
  const of = (kind: EffectKind, elements: readonly string[] = [], keys = [key]): Effect => (
    { kind, bytes: encode(text), database, keys, elements, readsOtherKeys: false }
  );
  const effects: Record<string, () => Effect> = {
    SET: () => of(EffectKind.Overwrite),
    DEL: () => of(EffectKind.Overwrite),
    MSET: () => of(EffectKind.Overwrite, [], [key, ...rest]),
    INCR: () => of(EffectKind.Commutative),
    SADD: () => of(EffectKind.Commutative, ["set"]),
    INCRBYFLOAT: () => of(EffectKind.Other, ["float"]),
    RPUSH: () => of(EffectKind.Add, rest),
    LREM: () => of(EffectKind.Remove, rest),
    XADD: () => of(EffectKind.Other),
    PEXPIREAT: () => of(EffectKind.Expiry, [String(START + Number(rest[0]))]),
    SUNIONSTORE: () => ({ ...of(EffectKind.Overwrite), readsOtherKeys: true }),
    FLUSHALL: () => of(EffectKind.Overwrite, [], []),
    FLUSHDB: () => of(EffectKind.Overwrite, [first], []),
    SWAPDB: () => of(EffectKind.Other, [`${first} ${rest[0]}`], []),
    // A value that was read from a datastore.
    VALUE: () => of(EffectKind.Overwrite),
    // The embedded engine has expired a key, or some of its fields.
    EXPIRED: () => asExpired(of(EffectKind.Overwrite)),
    HEXPIRED: () => asExpired(of(EffectKind.Other)),
    // A server has expired a key, which is now gone or has an exact value.
    GONE: () => of(EffectKind.Exact),
    EXACT: () => of(EffectKind.Exact),
    // A write of the key was lost in a restart.
    LOST: () => ({ ...of(EffectKind.Exact), bytes: NO_BYTES }),
    // The arguments are the version that the value includes, and the other elements of ranks.ts.
    SNAPSHOT: () => of(EffectKind.Exact, rest.map((word) => word.replace(/^[A-C]\d+/, (name) => `${epochOf(name)}`))),
    // A request for a snapshot, with the elements of ranks.ts.
    ASK: () => of(EffectKind.Exact, [SNAPSHOT_REQUEST, ...rest]),
  };
  return effects[name!]!();
}

/** Parses entries, and numbers them within their epochs. */
export function entriesOf(...texts: readonly string[]): Entry[] {
  return texts.map(new TestReplica().entry);
}

class TestDatastore implements ReplicaDatastore {
  deletesExpired = false;
  writtenBefore: WrittenKey[] = [];
  isFull = false;
  /** If true, calls are answered only by `answer`. */
  isSlow = false;
  /** The keys that a scan finds. */
  keys: string[] = [];
  /** The effects of each call of `apply`. */
  readonly applied: string[] = [];
  keptAfter: number | undefined;
  readonly #answers: (() => void)[] = [];

  answer(): void {
    this.isSlow = false;
    for (const answer of this.#answers.splice(0)) answer();
  }
  #reply(answer: () => void): void {
    if (this.isSlow) this.#answers.push(answer);
    else answer();
  }
  apply(effects: EffectList, task: ApplyTask): void {
    if (!this.isFull) this.applied.push(textsOf(effects.decode()));
    this.#reply(() => task.applied(this.isFull));
  }
  copyKeys(keys: readonly KeyName[], task: CopyTask): void {
    const values = keys.map(({ database, key }) => effectOf(`VALUE ${database === 0 ? key : nameOf(database, key)}`));
    this.#reply(() => task.copied(values, undefined));
  }
  copyNext(_cursor: string | undefined, _count: number, task: CopyTask): void {
    this.copyKeys(this.keys.map(keyOf), task);
  }
  get expiredPart(): ((removal: Effect) => readonly Effect[]) | undefined {
    return this.deletesExpired ? undefined : (removal) => [removal];
  }
  keepEntries(after: number | undefined): void {
    this.keptAfter = after;
  }
  execute(): never {
    throw new Error("this datastore runs no commands of clients");
  }
  read = this.execute;
  clear = this.execute;
  load(): undefined {}
  saveState(): void {}
  saveEntry(): void {}
  trimEntries(): void {}
}

class TestNode {
  readonly clock = new SimClock(1000, START);
  readonly timestamps = new HybridClock(this.clock);
  readonly timings = { primaryTimeout: 1000 };
  readonly sizes = { portion: 2 ** 16, log: 2 ** 26, conflicts: 100_000, merging: Infinity };
  readonly counters = { keysCopied: 0 };
  readonly resyncThrottle = { delayAfter: () => 5 };
  readonly down = new Set<number>();
  unsentBytes = 0;
  readonly links = { unsentBulkBytes: () => this.unsentBytes };
  isChangingRing = false;
  /** The reasons for which a full repair was requested. */
  readonly repairs: string[] = [];
  readonly keys;
  readonly protocol = {
    lateForm(effect: Effect): Effect {
      const text = textOf(effect);
      const differs = text.startsWith("XADD") || (text.startsWith("INCR ") && effect.elements[0] === "float");
      return differs ? { ...effect, bytes: encode(`late ${text}`) } : effect;
    },
    keysOf: (effect: Effect) => textOf(effect).split(" ").slice(1).map(keyOf),
  };

  constructor(store: TestDatastore) {
    const command = (text: string) => plainCommand(CommandKind.Write, encode(text), 0, 0);
    this.keys = {
      existsCommand: ({ key }: KeyName) => command(`EXISTS ${key}`),
      deleteCommand: ({ key }: KeyName) => command(`GONE ${key}`),
      deletionOf: ({ key }: KeyName) => effectOf(`DEL ${key}`),
      scan(_replicaSet: number, cursor: string | undefined) {
        const next = Number(cursor ?? 0) + 1;
        return {
          keys: store.keys.slice(next - 1, next).map(keyOf),
          cursor: next < store.keys.length ? String(next) : undefined,
        };
      },
    };
  }
  get now(): number {
    return this.clock.now();
  }
  after(ms: number, task: () => void): void {
    this.clock.after(ms, task);
  }
  measure(task: () => void): number {
    task();
    return 1;
  }
  isDown(peer: number): boolean {
    return this.down.has(peer);
  }
  onMayDiffer(reason: string): void {
    this.repairs.push(reason);
  }
}

export class TestReplica {
  readonly store = new TestDatastore();
  readonly node = new TestNode(this.store);
  readonly log = new StoredLog(this.store, new LogMemory(1e9, 1e9));
  readonly datastore = new DatastoreLink(this.store, () => this.node.now);
  readonly replicaSet: LogReplicaSet;
  readonly room = { ofMajority: Infinity, forDatacenters: Infinity };
  readonly coordinator = { isFrozen: false };
  isPrimary = true;
  /** How far a majority has the log, and how far the live followers have it. Both stop at the end of the log. */
  committed = Infinity;
  replicated = Infinity;
  readonly primary;
  readonly catchUp = { merge: (entries: readonly Entry[]) => entries };
  readonly sent: { readonly peer: number; readonly message: Message }[] = [];
  readonly statusesSent: number[] = [];
  flushes = 0;
  replyChecks = 0;
  readonly #positions = new Map<number, number>();

  constructor(datacenter = A, datacenterCount = 2) {
    const others = [A, B, C].slice(0, datacenterCount).filter((other) => other !== datacenter);
    const remote = others.flatMap((other) => [0, 1].map((rack) => ({ peer: 10 * other + rack, datacenter: other })));
    this.replicaSet = { id: 1, replicas: [10 * datacenter, 10 * datacenter + 1], datacenter, remote };
    const epoch = epochOf(`${"ABC"[datacenter]}1`);
    this.log.update({ isConsistent: true, epochs: [{ epoch, start: 0, isDegraded: false }] });
    const reached = (limit: "committed" | "replicated") => Math.min(this[limit], this.log.end);
    this.primary = {
      append: (entry: Entry) => this.append(entry),
      followers: {
        get committed() {
          return reached("committed");
        },
        get replicated() {
          return reached("replicated");
        },
      },
      replies: { acknowledged: 0 },
      sendReadyReplies: () => void this.replyChecks++,
    };
  }
  /** Returns this replica as its parts see it. It has only the members that the code for datacenters uses. */
  with<T>(datacenters: () => T): SharedReplica & { primary: Primary; catchUp: CatchUp; datacenters: T } {
    return Object.defineProperty(this, "datacenters", { get: datacenters, configurable: true }) as never;
  }
  send(peer: number, message: Message): void {
    this.sent.push({ peer, message });
  }
  sendStatus(peer: number): void {
    this.statusesSent.push(peer);
  }
  scheduleFlush(): void {
    this.flushes++;
  }

  readonly isOwn = (epoch: number): boolean => datacenterOf(epoch) === this.replicaSet.datacenter;
  /** Parses an entry without logging it. The time 0 makes it a placeholder. */
  readonly entry = (text: string): Entry => {
    const [, name, ms, commands] = text.match(/^(\w+)(?: (\d+))? ?(.*)$/)!;
    const epoch = epochOf(name!);
    const last = Math.max(this.#positions.get(epoch) ?? 0, epoch === this.log.epoch.epoch ? this.log.end : 0);
    this.#positions.set(epoch, last + 1);
    const effects = commands === "" ? [] : commands!.split("; ").map(effectOf);
    return {
      id: { epoch, position: last + 1 },
      timestamp: ms === undefined ? this.node.timestamps.next() : Number(ms) * TIMESTAMPS_PER_MS,
      effects,
      operations: effects,
      isRepliedEarly: true,
      request: undefined,
      isRetry: false,
      reply: NO_BYTES,
    };
  };
  append(entry: Entry): void {
    this.log.append(entry);
  }
  add(...texts: readonly string[]): void {
    for (const text of texts) this.append(this.entry(text));
  }
  /** Begins an epoch at the end of the log. */
  elect(name: string, { isDegraded = false } = {}): void {
    this.log.update({ epochs: [...this.log.epochs, { epoch: epochOf(name), start: this.log.end, isDegraded }] });
  }
  advance(ms: number): void {
    this.node.clock.advance(ms);
    this.node.timestamps.refresh();
  }

  /** What a resync needs of the other parts. */
  resyncParts(): CopyingReplica["datacenters"] {
    this.log.isOwn = this.isOwn;
    this.log.sharedWithOthers = () => 0;
    return {
      isFilled: true,
      conflicts: {
        lacksValues: false,
        large: {
          isLarge: () => false,
          open: () => unreachable(),
          effectOf: () => unreachable(),
        },
      },
    };
  }
}
