import { assertEquals } from "@std/assert";
import { CommandKind, type Effect, EffectKind, type EntryId } from "../../../../../../core/effects/effect.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { RecentChanges } from "../../../../../../core/replication/replica/datacenters/recent_changes.ts";
import { VersionVector } from "../../../../../../core/replication/log/version_vector.ts";
import { effect, entryAt, increment, overwrite, push, remove } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

const replicaSet = { id: 1, replicas: [0], datacenter: 0, remote: [{ peer: 1, datacenter: 1 }] };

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
    onConflict: (name) => void conflicts.push(name),
    onSnapshot: () => [],
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    keysOf: () => [],
    onUnnoticed() {},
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

Deno.test("RecentChanges.merge() adds no element that was removed since", () => {
  const [added, removed] = [push("q", "y"), remove("q", "x")];
  assertEquals(merge([[60, push("q", "z")], [61, removed]], [50, push("q", "x")], [51, added]), [[], [added]]);
});

Deno.test("RecentChanges.merge() tells which keys changed at the same time, if the order matters", () => {
  merge([[50, push("q", "x")], [51, increment("n")], [52, overwrite("k")]], [60, push("q", "y")], [61, increment("n")]);
  assertEquals(conflicts, ["0:q"]);
  merge([[50, push("q", "x")]], [60, increment("q")], [61, overwrite("q")], [62, push("p", "y")]);
  assertEquals(conflicts, ["0:q"]);
  // The other datacenter had the element when it added its own.
  known = [{ epoch: 1, position: 1 }];
  merge([[50, push("q", "x")]], [60, push("q", "y")]);
  assertEquals(conflicts, []);
  known = [];
});

Deno.test("RecentChanges.merge() finds no conflict only between changes of the same sum", () => {
  const add = (sum: string) => effect(EffectKind.Commutative, "k", sum);
  merge([[50, add("s")]], [60, add("s")]);
  assertEquals(conflicts, []);
  merge([[50, add("s")]], [60, increment("k")]);
  assertEquals(conflicts, ["0:k"]);
  // The other datacenter doesn't know the value that both increments meet here.
  merge([[40, overwrite("k")], [50, increment("k")]], [60, increment("k")]);
  assertEquals(conflicts, ["0:k"]);
});

Deno.test("RecentChanges.advance() reports a key that has expired when another datacenter's change created it", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  const deletionOf = (key: string) => effect(EffectKind.Exact, key);
  const expiredEarly: string[] = [];
  const changes = new RecentChanges(log, replicaSet, {
    onAllDiffer() {},
    receivedFrom: () => new VersionVector([]),
    onConflict: () => {},
    onSnapshot: () => [],
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    keysOf: () => [],
    onUnnoticed() {},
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
  changes.advance();
  assertEquals(expiredEarly, ["0:created"]);
});

Deno.test("RecentChanges.hasOthers() is false for a key whose changes the other datacenter has", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  log.update({ epochs: [{ epoch: 1, start: 0, isDegraded: false }, { epoch: 4097, start: 3, isDegraded: false }] });
  const received: readonly EntryId[] = [{ epoch: 1, position: 2 }, { epoch: 4097, position: 4 }];
  const changes = new RecentChanges(log, replicaSet, {
    onAllDiffer() {},
    receivedFrom: () => new VersionVector(received),
    onConflict: () => {},
    onSnapshot: () => [],
    expiredPart: () => undefined,
    lateForm: (effect) => effect,
    keysOf: () => [],
    onUnnoticed() {},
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
  assertEquals(changes.hasOthers("0:q", version), false);
  // The value lacks an entry that has left the log, though its datacenter has got that since.
  assertEquals(changes.hasOthers("0:q", new VersionVector([{ epoch: 1, position: 1 }])), true);
  // It lacks such an entry of another datacenter.
  assertEquals(changes.hasOthers("0:q", new VersionVector(received)), true);
});
