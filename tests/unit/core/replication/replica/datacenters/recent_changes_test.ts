import { assertEquals, assertStrictEquals } from "@std/assert";
import { CommandKind, type Effect, EffectKind, type EntryId } from "../../../../../../core/effects/effect.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { RecentChanges } from "../../../../../../core/replication/replica/datacenters/recent_changes.ts";
import { VersionVector } from "../../../../../../core/replication/log/version_vector.ts";
import { effect, entryAt, increment, overwrite, push, remove } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";
import { TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { Rank } from "../../../../../../core/replication/log/ranks.ts";
import type { Snapshot } from "../../../../../../core/replication/replica/datacenters/snapshot_replay.ts";
import { datacenterOf } from "../../../../../../core/replication/cluster/epochs.ts";
import { A, B, idsOf, START, TestReplica, textOf, textsOf, vectorOf } from "./test_replica.ts";
import { noConditions } from "../../../../../support/no_conditions.ts";

const replicaSet = { id: 1, replicas: [0], datacenter: 0, remote: [{ peer: 1, datacenter: 1 }] };

/** A snapshot of datacenter B. */
function headOf(version: VersionVector, takesChanges = true): Snapshot {
  const head = { id: idsOf("B1:99")[0]!, datacenter: B, rank: Rank.Trusted, version, isRanked: true, takesChanges };
  return { ...head, value: overwrite("k") };
}

/** What the other datacenter has of this log. */
let known: readonly EntryId[] = [];
/** The keys of the last call of `merge` that two datacenters changed at the same time. */
let conflicts: string[] = [];

/** What entries of another datacenter do, each with its timestamp, in a log with these effects. */
function merge(
  logged: readonly [timestamp: number, effect: Effect][],
  ...received: readonly [timestamp: number, effect: Effect][]
): readonly (readonly Effect[])[] {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  conflicts = [];
  const changes = new RecentChanges(log, replicaSet, {
    onAllDiffer() {},
    receivedFrom: () => new VersionVector(known),
    onConflict: (name) => void (conflicts.includes(name) || conflicts.push(name)),
    onConcurrent: (name) => void (conflicts.includes(name) || conflicts.push(name)),
    onSnapshot() {},
    onMayBeEmptied() {},
    hasDropped: () => false,
    wall: () => 0,
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    conditions: noConditions,
    keysOf: () => [],
    onUnnoticed() {},
    onUnordered() {},
    onExpiredEarly() {},
    now: () => 0,
  });
  for (const [i, [timestamp, effect]] of logged.entries()) log.append(entryAt(i + 1, [effect], { timestamp }));
  const entries = received.map(([timestamp, effect], i) =>
    entryAt(i + 1, [effect], { id: { epoch: 64, position: i + 1 }, timestamp })
  );
  return changes.merge(entries).map(({ operations }) => operations);
}

Deno.test("RecentChanges.merge() applies entries as they are if their keys haven't changed since", () => {
  const [set, add] = [overwrite("a"), increment("b")];
  assertEquals(merge([[10, overwrite("a")], [60, overwrite("c")]], [50, set], [51, add]), [[set], [add]]);
});

Deno.test("RecentChanges.merge() keeps newer overwrites, and repeats newer changes behind an older one", () => {
  assertEquals(merge([[60, overwrite("a")]], [50, overwrite("a")], [55, increment("a")]), [[], []]);
  const [set, add] = [overwrite("a"), increment("a")];
  assertEquals(merge([[60, add]], [50, set]), [[set, add]]);
});

Deno.test("RecentChanges.merge() knows the entries that it merges together", () => {
  const set = overwrite("a");
  assertEquals(merge([], [50, set], [40, overwrite("a")]), [[set], []]);
});

Deno.test("RecentChanges.merge() applies only the last of several overwrites, with the newer changes", () => {
  const [last, add] = [overwrite("a"), increment("a")];
  const logged: [number, Effect][] = [[45, increment("a")], [60, add]];
  assertEquals(merge(logged, [50, overwrite("a")], [51, overwrite("a")], [52, last]), [[], [], [last, add]]);
  // What the first one wrote may have been copied.
  const reading = { ...overwrite("b"), readsOtherKeys: true };
  const [first] = merge([[60, add]], [50, last], [51, reading], [52, overwrite("a")]);
  assertEquals(first, [last, add]);
});

Deno.test("RecentChanges.merge() adds an element although an equal one was popped since", () => {
  const added = push("q", "x");
  assertEquals(merge([[60, push("q", "x")], [61, remove("q", "x")]], [50, added]), [[added]]);
});

Deno.test("RecentChanges.merge() tells which keys changed at the same time, if the order matters", () => {
  merge([[50, push("q", "x")], [51, increment("n")], [52, overwrite("k")]], [60, push("q", "y")], [61, increment("n")]);
  assertEquals(conflicts, ["0:q"]);
  merge([[50, push("q", "x")]], [40, increment("q")], [62, push("p", "y")]);
  assertEquals(conflicts, ["0:q"]);
  // The other datacenter had the element when it added its own.
  known = [{ epoch: 1, position: 1 }];
  merge([[50, push("q", "x")]], [60, push("q", "y")]);
  assertEquals(conflicts, []);
  known = [];
});

Deno.test("RecentChanges.merge() finds no conflict only between changes of the same sum", () => {
  const add = (sum: string) => effect(EffectKind.Commutative, "k", sum);
  merge([[50, add("s")]], [40, add("s")]);
  assertEquals(conflicts, []);
  merge([[50, add("s")]], [40, increment("k")]);
  assertEquals(conflicts, ["0:k"]);
});

Deno.test("KeyIndex.advance() reports a key that has expired when another datacenter's change created it", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  const deletionOf = (key: string) => effect(EffectKind.Exact, key);
  const expiredEarly: string[] = [];
  const changes = new RecentChanges(log, replicaSet, {
    onAllDiffer() {},
    receivedFrom: () => new VersionVector([]),
    onConflict: () => {},
    onSnapshot() {},
    onMayBeEmptied() {},
    hasDropped: () => false,
    wall: () => 0,
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    conditions: noConditions,
    keysOf: () => [],
    onUnnoticed() {},
    onUnordered() {},
    onConcurrent() {},
    onExpiredEarly: (name) => void expiredEarly.push(name),
    now: () => 0,
    deleteCommand({ key }) {
      const { bytes } = deletionOf(key);
      const rest = { database: 0, replyFormat: 0, awaited: [], watched: undefined };
      return { kind: CommandKind.Write, bytes, start: 0, end: bytes.length, ...rest };
    },
  });
  const valueOf = (key: string) => ({ ...overwrite(key), kind: EffectKind.Exact });
  log.append(entryAt(1, [increment("created"), increment("gone")], { id: { epoch: 64, position: 1 } }));
  log.append(entryAt(2, [increment("own")]));
  log.append(entryAt(3, [valueOf("created"), deletionOf("gone"), valueOf("own")]));
  changes.index.advance();
  assertEquals(expiredEarly, ["0:created"]);
});

Deno.test("RecentChanges.changesAfter() refuses a value that lacks a dropped entry", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  log.update({ epochs: [{ epoch: 1, start: 0, isDegraded: false }, { epoch: 4097, start: 3, isDegraded: false }] });
  const received: readonly EntryId[] = [{ epoch: 1, position: 2 }, { epoch: 4097, position: 4 }];
  const changes = new RecentChanges(log, replicaSet, {
    onAllDiffer() {},
    receivedFrom: () => new VersionVector(received),
    onConflict: () => {},
    onSnapshot() {},
    onMayBeEmptied() {},
    hasDropped: () => false,
    wall: () => 0,
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    conditions: noConditions,
    keysOf: () => [],
    onUnnoticed() {},
    onUnordered() {},
    onConcurrent() {},
    onExpiredEarly() {},
    now: () => 0,
  });
  log.append(entryAt(1, [overwrite("a")]));
  log.append(entryAt(2, [push("q", "x")]));
  // The epoch ends with an entry of the other datacenter.
  log.append(entryAt(3, [push("q", "y")], { id: { epoch: 64, position: 1 } }));
  log.append(entryAt(4, [overwrite("b")], { id: { epoch: 4097, position: 4 } }));
  log.drop(3);
  const version = new VersionVector([...received, { epoch: 64, position: 1 }]);
  assertEquals(changes.changesAfter("0:q", headOf(version)), []);
  // The value lacks an entry that has left the log, though its datacenter has got that since.
  assertEquals(changes.changesAfter("0:q", headOf(new VersionVector([{ epoch: 1, position: 1 }]))), undefined);
  // It lacks such an entry of another datacenter.
  assertEquals(changes.changesAfter("0:q", headOf(new VersionVector(received))), undefined);
});

/** The index of datacenter A. `events` lists what it reports. */
function setUp(logged: readonly string[], { seen = "", datacenters = 2, isServer = false } = {}) {
  const replica = new TestReplica(A, datacenters);
  const { log, replicaSet, node, store } = replica;
  const events = new Set<string>();
  store.deletesExpired = isServer;
  const changes = new RecentChanges(log, replicaSet, {
    ...node.protocol,
    conditions: noConditions,
    deleteCommand: node.keys.deleteCommand,
    now: () => node.now,
    receivedFrom: () => vectorOf(seen),
    expiredPart: (removal) => store.expiredPart?.(removal),
    wall: () => START,
    hasDropped: () => false,
    onMayBeEmptied() {},
    onConflict(name, rank) {
      const doubt = { [Rank.Unknown]: "unknown" }[rank] ??
        `at ${rank / TIMESTAMPS_PER_MS}`;
      // A datacenter that doubts its value also finds the conflict.
      if (!events.values().some((event) => event.startsWith(`doubt ${name}`))) {
        events.add(rank === Rank.Trusted ? `conflict ${name}` : `doubt ${name} ${doubt}`);
      }
    },
    onUnnoticed: (name) => void events.add(`settle ${name}`),
    onConcurrent(name) {
      this.onConflict(name, Rank.Trusted);
    },
    onUnordered: (name) => void events.add(`settle ${name}`),
    onExpiredEarly: (name, datacenter) => void events.add(`restore ${name} from ${"ABC"[datacenter]}`),
    onAllDiffer: () => void events.add("all differ"),
    onSnapshot: (value, { id: { epoch } }) => void events.add(`${textOf(value)} from ${"ABC"[datacenterOf(epoch)]}`),
  });
  replica.add(...logged);
  /** Merges and logs a batch, and returns the operations of each entry. */
  function receive(...texts: readonly string[]): string[] {
    const merged = changes.merge(texts.map(replica.entry));
    for (const entry of merged) replica.append(entry);
    return merged.map(({ operations }) => textsOf(operations));
  }
  return { replica, changes, events, receive };
}

interface Case {
  readonly logged?: readonly string[];
  readonly dropped?: number;
  /** The sender's last acknowledgement. */
  readonly seen?: string;
  readonly datacenters?: number;
  readonly isServer?: boolean;
  readonly received: readonly string[];
  /** The operations of each received entry. By default, they are its effects. */
  readonly applied?: readonly string[];
  readonly events?: readonly string[];
}
const cases: Record<string, Case> = {
  // ---- Overwrites
  "skips an overwrite that is older than an acknowledged one": {
    logged: ["A1 60 SET k", "A1 70 SET j"],
    seen: "A1:2",
    received: ["B1 50 SET k"],
    applied: [""],
  },
  "finds a newer overwrite before older entries of other datacenters": {
    logged: ["A1 60 SET k", "C1 10 SET j", "A1 0"],
    seen: "A1:3",
    received: ["B1 50 SET k"],
    applied: [""],
  },
  "replays only the newer changes of the overwritten key": {
    logged: ["A1 40 SADD k", "A1 60 INCR k; EXACT k; INCR j"],
    received: ["B1 50 SET k"],
    applied: ["SET k; INCR k"],
  },
  "replays a newer change of the same batch": {
    received: ["C1 60 INCR k", "C1 70 SADD k", "B1 50 SET k"],
    applied: ["INCR k", "SADD k", "SET k; INCR k; SADD k"],
  },
  "restores a newer value after an overwrite of several keys": {
    logged: ["A1 60 SET k"],
    received: ["B1 50 MSET k j"],
    applied: ["MSET k j; SET k"],
  },
  // ---- Whole databases
  "skips a write that is older than a flush of its database": {
    logged: ["A1 60 FLUSHDB 1"],
    received: ["B1 50 SET 1:k", "B1 51 SET k"],
    applied: ["", "SET k"],
  },
  "skips a write that is older than a flush in the same batch": {
    received: ["C1 60 FLUSHALL", "B1 50 SET k"],
    applied: ["FLUSHALL", ""],
  },
  "skips a flush that is older than another": {
    logged: ["A1 60 FLUSHALL"],
    received: ["B1 50 FLUSHDB 0"],
    applied: [""],
  },
  "replays newer writes after a flush": {
    logged: ["A1 40 SET old", "A1 60 SET k"],
    received: ["B1 50 FLUSHALL"],
    applied: ["FLUSHALL; SET k"],
  },
  "replays newer writes of the same batch after a flush": {
    received: ["C1 60 SET k", "B1 50 FLUSHALL"],
    applied: ["SET k", "FLUSHALL; SET k"],
  },
  "settles the keys that changed during a swap": {
    logged: ["A1 40 SET seen", "A1 60 SET k"],
    seen: "A1:1",
    received: ["B1 50 SWAPDB 0 1"],
    events: ["doubt 0:k at 50", "doubt 1:k at 50"],
  },
  "applies a swap that is older than a flush, and reports that all keys may differ": {
    logged: ["A1 60 FLUSHDB 0"],
    received: ["B1 50 SWAPDB 0 1"],
    events: ["all differ"],
  },
  "reports that all keys may differ after two swaps": {
    logged: ["A1 40 SWAPDB 0 2"],
    received: ["B1 50 SWAPDB 0 1"],
    events: ["all differ"],
  },
  // ---- Conflicts
  "finds a conflict with an old change that the sender hadn't seen": {
    logged: ["A1 10 RPUSH k a", "A1 20 SET j"],
    received: ["B1 50000 RPUSH k b"],
    events: ["conflict 0:k"],
  },
  "doesn't trust an acknowledgement that is later than the entry": {
    logged: ["A1 40 RPUSH k a"],
    seen: "A1:1 B1:1",
    received: ["B1 50 RPUSH k b"],
    events: ["conflict 0:k"],
  },
  "finds no conflict with the sender's own changes": { logged: ["B1 40 RPUSH k a"], received: ["B1 50 RPUSH k b"] },
  "settles a key if the log has dropped newer entries": {
    logged: ["A1 60 SET j"],
    dropped: 1,
    received: ["B1 50 SET k", "B1 60 SET l"],
    events: ["settle 0:k"],
  },
  "hands over a snapshot without applying it": {
    logged: ["A1 60 RPUSH k a"],
    received: ["B1 50 SNAPSHOT k A1:1"],
    applied: [""],
    events: ["SNAPSHOT k A1:1 from B"],
  },
  "settles a push that a later epoch has overtaken": {
    logged: ["B2 60 RPUSH k a"],
    received: ["B1 50 RPUSH k b"],
    events: ["doubt 0:k at 50"],
  },
  "settles an increment that a push has overtaken": {
    logged: ["B2 60 RPUSH k a"],
    received: ["B1 50 INCR k"],
    events: ["doubt 0:k at 50"],
  },
  "settles a push that an increment has overtaken": {
    logged: ["B2 60 INCR k"],
    received: ["B1 50 RPUSH k a"],
    events: ["doubt 0:k at 50"],
  },
  "lets increments overtake each other": { logged: ["B2 60 INCR k"], received: ["B1 50 INCR k"] },
  "doubts its value least of all if a third datacenter may have popped a late element": {
    datacenters: 3,
    logged: ["C1 60 LREM k a"],
    received: ["B1 50 RPUSH k a"],
    events: ["doubt 0:k unknown"],
  },
  "doubts increments that follow a third datacenter's overwrite": {
    datacenters: 3,
    logged: ["C1 40 SET k", "A1 60 INCR k"],
    received: ["B1 50 INCR k"],
    events: ["doubt 0:k at 50"],
  },
  // ---- Expiry times
  "skips an expiry time that is older than another": {
    logged: ["A1 60 PEXPIREAT k 9000"],
    received: ["B1 50 PEXPIREAT k 8000"],
    applied: [""],
  },
  "applies a late expiry time to the lifetime that it falls into": {
    logged: ["A1 40 SET k", "A1 60 INCR k"],
    received: ["B1 50 PEXPIREAT k 8000"],
    applied: ["SET k; PEXPIREAT k 8000; INCR k"],
  },
  "repeats a newer expiry time after a late increment": {
    logged: ["A1 60 PEXPIREAT k 9000"],
    received: ["B1 50 INCR k"],
    applied: ["INCR k; PEXPIREAT k 9000"],
  },
  "doesn't repeat the expiry time of an earlier lifetime": {
    logged: ["A1 60 PEXPIREAT k 70", "A1 80 INCR k"],
    received: ["B1 50 INCR k"],
  },
  // ---- Late forms
  "keeps the form of a change whose key has one writer": { logged: ["B1 50000 XADD k"], received: ["B1 50001 XADD k"] },
  "uses the late form in a conflict": {
    logged: ["A1 40 XADD k"],
    received: ["B1 50 XADD k"],
    applied: ["late XADD k"],
    events: ["conflict 0:k"],
  },
  "uses the late form after a recent change that the sender had seen": {
    logged: ["A1 45000 XADD k", "A1 46000 SET j"],
    seen: "A1:2",
    received: ["B1 50000 XADD k"],
    applied: ["late XADD k"],
  },
  "keeps the form of a change to a new key in a long log": {
    logged: ["A1 10 SET j", "A1 20 SET j"],
    seen: "A1:2",
    received: ["B1 50000 XADD k"],
  },
  "makes an increment work on a float": {
    logged: ["A1 40 INCRBYFLOAT k"],
    received: ["B1 50 INCR k"],
    applied: ["late INCR k"],
    events: ["doubt 0:k at 50"],
  },
  "keeps an increment if the float was overwritten": {
    logged: ["A1 40 INCRBYFLOAT k", "A1 45 SET k"],
    received: ["B1 50 INCR k"],
    events: [],
  },
  // ---- Derived keys
  "settles a key whose source has an unseen overwrite": {
    logged: ["A1 40 SET s"],
    received: ["B1 50 SUNIONSTORE d s"],
    events: ["doubt 0:d at 50"],
  },
  "settles a key whose source has an unseen push": {
    logged: ["A1 40 RPUSH s a"],
    received: ["B1 50 SUNIONSTORE d s"],
    events: ["doubt 0:d at 50"],
  },
  "trusts a key whose source the sender had": {
    logged: ["A1 40 SADD s"],
    seen: "A1:1",
    received: ["B1 50 SUNIONSTORE d s"],
  },
  "settles a key whose source recently had two writers": {
    logged: ["B1 30 SADD s", "A1 40 SADD s"],
    seen: "A1:2",
    received: ["B1 50 SUNIONSTORE d s"],
    events: ["doubt 0:d at 50"],
  },
  "settles a key that is derived from a settled one": {
    logged: ["A1 40 SADD s"],
    received: ["B1 50 SUNIONSTORE d s", "B1 51 SUNIONSTORE e d"],
    events: ["doubt 0:d at 50", "doubt 0:e at 51"],
  },
  "settles both keys of a move between databases": {
    logged: ["A1 40 SET 1:k"],
    received: ["B1 50 SUNIONSTORE k; SET 1:k"],
    events: ["doubt 0:k at 50", "doubt 1:k at 50"],
  },
  "settles a key whose source then changes in a third datacenter": {
    datacenters: 3,
    received: ["B1 50 SUNIONSTORE d s", "C1 40 SADD s"],
    events: ["doubt 0:d at 40"],
  },
  "settles a key that has overtaken a change of its source": {
    received: ["B2 50 SUNIONSTORE d s", "B1 40 SADD s"],
    events: ["doubt 0:d at 40"],
  },
  "trusts a key whose source changes later in the same stream": { received: ["B1 50 SUNIONSTORE d s", "B1 60 SADD s"] },
  // ---- Expiry
  "skips a change that is older than the key's expiration here, and restores the key": {
    logged: ["A1 60 EXPIRED k"],
    received: ["B1 50 INCR k; INCR j"],
    applied: ["INCR j"],
    events: ["restore 0:k from B"],
  },
  "applies a newer change whose sender hadn't seen the expiration, and restores the key": {
    logged: ["A1 40 EXPIRED k"],
    received: ["B1 50 INCR k"],
    events: ["restore 0:k from B"],
  },
  "doesn't trust the time of a server's expiration": {
    logged: ["A1 60 GONE k"],
    isServer: true,
    received: ["B1 50 INCR k"],
    events: ["restore 0:k from B"],
  },
  "doesn't trust the time of a third datacenter's expiration": {
    logged: ["C1 60 EXPIRED k"],
    received: ["B1 50 INCR k"],
    events: ["restore 0:k from B"],
  },
  "restores no key whose expiration the sender had seen": {
    logged: ["A1 40 EXPIRED k"],
    seen: "A1:1",
    received: ["B1 50 INCR k"],
  },
  "restores no key that has expired in the sender's datacenter too": {
    logged: ["A1 40 EXPIRED k"],
    received: ["B1 45 EXPIRED k", "B1 50 INCR k"],
  },
  "restores no key that is overwritten": { logged: ["A1 40 EXPIRED k"], received: ["B1 50 SET k"] },
  "restores a key whose source has expired here": {
    logged: ["A1 60 EXPIRED s"],
    received: ["B1 50 SUNIONSTORE d s"],
    events: ["restore 0:d from B"],
  },
  "restores a key whose replayed changes had an expiration between them": {
    logged: ["A1 60 INCR k", "A1 70 EXPIRED k"],
    received: ["B1 50 SET k"],
    applied: ["SET k; INCR k"],
    events: ["restore 0:k from B"],
  },
  "finds a conflict with the expiration of fields": {
    logged: ["A1 60 HEXPIRED k"],
    received: ["B1 50 INCR k"],
    events: ["doubt 0:k at 50"],
  },
  "finds a conflict with a lost write": {
    logged: ["A1 60 LOST k"],
    received: ["B1 50 INCR k"],
    events: ["doubt 0:k at 50"],
  },
  "finds no conflict with a snapshot or an exact value": {
    logged: ["A1 30 SNAPSHOT k A1:1", "A1 40 INCR k; EXACT k"],
    received: ["B1 50 INCR k"],
  },
  "leaves expiring to a server": {
    logged: ["A1 40 SET k"],
    isServer: true,
    received: ["B1 50 EXPIRED k"],
    applied: [""],
  },
  "settles a key on a server that was changed about when it expired": {
    logged: ["A1 40 INCR k"],
    isServer: true,
    received: ["B1 50 EXPIRED k"],
    applied: [""],
    events: ["settle 0:k"],
  },
  "trusts a key on a server that was changed long before it expired": {
    logged: ["A1 40 INCR k"],
    isServer: true,
    received: ["B1 50000 EXPIRED k"],
    applied: [""],
  },
  "restores a key whose expiration a third datacenter's change has overtaken": {
    logged: ["C1 60 INCR k"],
    received: ["B1 50 EXPIRED k"],
    events: ["restore 0:k from C"],
  },
  "restores no key whose newer change is local": { logged: ["A1 60 INCR k"], received: ["B1 50 EXPIRED k"] },
};
for (const [name, { logged = [], dropped = 0, received, applied, events = [], ...options }] of Object.entries(cases)) {
  Deno.test(`RecentChanges.merge() ${name}`, () => {
    // A new primary has an empty index, and must reach the same result by extending it backwards.
    for (const isNewPrimary of [false, true]) {
      const test = setUp(logged, options);
      if (dropped > 0) test.replica.log.drop(dropped);
      if (isNewPrimary) test.changes.reset();
      const effects = received.map((text) => text.split(" ").slice(2).join(" "));
      assertEquals([test.receive(...received), [...test.events]], [applied ?? effects, events], `new: ${isNewPrimary}`);
    }
  });
}

Deno.test("RecentChanges.merge() replays a change of an earlier batch only once", () => {
  const { receive } = setUp([]);
  receive("C1 60 INCR k");
  assertEquals(receive("B1 50 SET k"), ["SET k; INCR k"]);
});

Deno.test("RecentChanges.merge() finds a conflict with a change that follows a checked one", () => {
  const { replica, events, receive } = setUp(["A1 40 RPUSH k a"], { seen: "A1:1" });
  receive("B1 50 RPUSH k b");
  assertEquals([...events], []);
  replica.add("A1 55 RPUSH k c");
  receive("B1 60 RPUSH k d");
  assertEquals([...events], ["conflict 0:k"]);
});

Deno.test("RecentChanges.reset() forgets the changes of a truncated log", () => {
  const { replica, changes, receive } = setUp(["A1 60 SET k", "A1 70 SET j", "A1 80 FLUSHALL"], { seen: "A1:3" });
  changes.reset();
  assertEquals(receive("B1 10 SET l"), [""]);
  replica.log.truncate(1);
  changes.reset();
  assertEquals(receive("B1 50 SET k", "B1 51 SET j"), ["", "SET j"]);
});

/** The operations after a snapshot of B with this version; undefined if it can't be adopted. */
const replays: [name: string, logged: string[], version: string, operations?: string, takesChanges?: false][] = [
  ["nothing if the value has all changes", ["A1 10 RPUSH k a", "A1 20 SET j", "A1 30 SNAPSHOT k A1:1"], "A1:1", ""],
  ["newer changes", ["A1 10 RPUSH k a", "A1 20 RPUSH k b", "B1 30 RPUSH k c"], "A1:1", "RPUSH k b; RPUSH k c"],
  ["a third datacenter's change before all others", ["C1 10 INCR k", "A1 20 SET j", "A1 30 SET j"], "A1:3", "INCR k"],
  ["an older change that commutes", ["A1 10 INCR k", "B1 20 INCR k"], "B1:1", "INCR k"],
  ["an older push, after those in the value", ["A1 10 RPUSH k a", "B1 20 RPUSH k b"], "B1:1", "RPUSH k a"],
  ["an older change whose order matters", ["A1 10 INCRBYFLOAT k", "B1 20 INCRBYFLOAT k"], "B1:1"],
  ["a change before an overwrite in the value", ["A1 10 INCR k", "B1 20 SET k"], "B1:1"],
  ["an expiration", ["A1 10 EXPIRED k"], ""],
  ["a flush", ["A1 10 FLUSHALL"], ""],
  ["an own renewal", ["A1 10 PEXPIREAT k 90"], ""],
  ["the sender's renewal", ["B1 10 PEXPIREAT k 90"], "", "PEXPIREAT k 90", false],
  ["an own change to a value that has expired", ["A1 10 INCR k"], "", undefined, false],
  ["a change that needs a late form", ["B1 10 XADD k"], ""],
  ["a change that reads other keys", ["A1 10 SUNIONSTORE k s"], ""],
];
for (const [name, logged, version, operations, takesChanges] of replays) {
  Deno.test(`RecentChanges.changesAfter() ${operations === undefined ? "refuses" : "replays"} ${name}`, () => {
    const { changes } = setUp(logged, { datacenters: 3 });
    changes.reset();
    const found = changes.changesAfter("0:k", headOf(vectorOf(version), takesChanges));
    assertEquals(found && textsOf(found), operations);
  });
}

Deno.test("RecentChanges.merge() doesn't store a late increment twice", () => {
  const { replica, changes } = setUp(["A1 60 INCR k"]);
  const [merged] = changes.merge([replica.entry("B1 50 INCR k")]);
  assertStrictEquals(merged!.operations, merged!.effects);
});

Deno.test("RecentChanges.changesAfter() replays no change that may precede those of a resync", () => {
  const { changes } = setUp(["A1 50 INCR k"]);
  const counts = [40, 60].map((ms) => {
    return changes.changesAfter("0:k", headOf(new VersionVector()), undefined, ms * TIMESTAMPS_PER_MS)?.length;
  });
  assertEquals(counts, [1, undefined]);
});

Deno.test("RecentChanges.changesAfter() accepts a value that lacks only dropped snapshots", () => {
  const { replica, changes } = setUp(["A1 RPUSH k a", "A1 SNAPSHOT j A1:1 #Infinity", "A1 SNAPSHOT i A1:2 #Infinity"]);
  changes.index.advance();
  replica.log.drop(2);
  assertEquals(changes.changesAfter("0:k", headOf(vectorOf("A1:1"))), []);
  assertEquals(changes.changesAfter("0:k", headOf(new VersionVector())), undefined);
});

const expirations: [name: string, logged: string[], events: string[]][] = [
  ["restores a key that expired despite a remote renewal", ["B1 10 PEXPIREAT k 90", "A1 50 GONE k"], [
    "restore 0:k from B",
  ]],
  ["accepts an expiration after the renewed time", ["B1 10 PEXPIREAT k 40", "A1 50 GONE k"], []],
  ["accepts an expiration after a local renewal", ["A1 10 PEXPIREAT k 90", "A1 50 GONE k"], []],
  ["settles a key with a lost write and a remote change", ["B1 10 INCR k", "A1 50 LOST k"], ["doubt 0:k unknown"]],
];
for (const [name, logged, expected] of expirations) {
  Deno.test(`KeyIndex.advance() ${name}`, () => {
    const { replica, changes, events } = setUp(logged, { isServer: true });
    changes.index.advance();
    assertEquals([...events], expected);
    // Neither the same entries nor another expiration report the key again.
    events.clear();
    replica.add("A1 60 GONE k");
    changes.index.advance();
    assertEquals([...events], []);
  });
}

Deno.test("KeyIndex.advance() continues after entries that were dropped before they were indexed", () => {
  const { replica, changes, receive } = setUp(["A1 10 SET j", "A1 60 SET k"]);
  replica.log.drop(1);
  changes.index.advance();
  assertEquals(receive("B1 50 SET k"), [""]);
});
