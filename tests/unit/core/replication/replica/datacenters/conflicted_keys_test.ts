import { assertEquals } from "@std/assert";
import type { Effect, EntryId } from "../../../../../../core/effects/effect.ts";
import type { Entry } from "../../../../../../core/effects/log_entry.ts";
import { TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { versionOf } from "../../../../../../core/replication/log/version_vector.ts";
import { ConflictedKeys } from "../../../../../../core/replication/replica/datacenters/conflicted_keys.ts";
import { isRequest, Rank, readRequest, readSnapshot } from "../../../../../../core/replication/log/ranks.ts";
import { A, B, C, effectOf, idsOf, LOCK, TestReplica, textsOf, vectorOf } from "./test_replica.ts";

const KEY = { database: 0, key: "k" };
const EVERYWHERE = { followers: true, datacenters: true };

function describe({ id, effects: [effect], operations }: Entry): string {
  if (effect === undefined) return `value ${operations[0]?.keys}`;
  const format = (rank: number) =>
    rank === Rank.Trusted ? "" : ` at ${rank < TIMESTAMPS_PER_MS ? rank : `${rank / TIMESTAMPS_PER_MS} ms`}`;
  if (!isRequest(effect)) return `snapshot ${effect.keys}${format(readSnapshot(effect, id).rank)}`;
  const { rank, asked } = readRequest(effect);
  return `request ${effect.keys}${asked === undefined ? format(rank) : ` from ${"ABC"[asked]}`}`;
}

function setUp(datacenter = A, datacenterCount = 2) {
  const replica = new TestReplica(datacenter, datacenterCount);
  // A snapshot is recognized by its version, so the log must not be empty.
  replica.add(`${"ABC"[datacenter]}1 SET other`);
  const state = {
    further: [] as readonly Effect[] | undefined,
    leavesOut: false,
    included: [] as EntryId[],
    acknowledged: ["", "", ""],
  };
  const conflicts = new ConflictedKeys(replica.with(() => ({
    changes: {
      changesAfter: (
        _name: string,
        _snapshot: unknown,
        onLeftOut?: () => void,
      ) => (state.leavesOut && onLeftOut!(), state.further),
      hasExpired: () => false,
      hasOrder: () => false,
      index: undefined!,
      isOutlived: () => false,
    },
    copied: { includedIn: () => state.included, timestampOf: () => -1, drop() {} },
    shipping: {
      haveMajorities: true,
      receivedFrom: (other: number) => vectorOf(state.acknowledged[other]!),
    },
  })));
  function loggedBy(action: () => void): string[] {
    const { end } = replica.log;
    action();
    return replica.log.slice(end).map(describe);
  }
  /** Returns what is logged until a heartbeat after `ms`. */
  const tick = (ms = 0) =>
    loggedBy(() => {
      replica.advance(ms);
      conflicts.tick();
    });
  /** Receives an entry, without logging it. */
  function receive(text: string): void {
    const { id, effects } = replica.entry(text);
    conflicts.receive(effects[0]!, { id, timestamp: 0 });
  }
  /** Makes the keys' snapshots due. */
  const ask = (...keys: string[]) =>
    keys.forEach((key) => conflicts.receive(effectOf(`ASK ${key} * #0`), { id: idsOf("C1:1")[0]!, timestamp: 0 }));
  return { replica, conflicts, state, loggedBy, tick, receive, ask };
}

// ---- Conflicts
const delays: [name: string, datacenter: number, rank: number, ms: number, logged: string][] = [
  ["a datacenter that doubts its value ask after a pause", A, 50, 500, "request k at 50"],
  ["a datacenter that trusts its value send it if no request comes", B, Rank.Trusted, 3000, "snapshot k"],
];
for (const [name, datacenter, rank, ms, logged] of delays) {
  Deno.test(`ConflictedKeys.add() makes ${name}`, () => {
    const { conflicts, tick } = setUp(datacenter);
    conflicts.add("0:k", rank);
    conflicts.add(LOCK, rank);
    assertEquals([tick(ms - 1), conflicts.unsettledCount], [[], 1]);
    conflicts.add("0:k", rank + 1);
    assertEquals([tick(1), tick(10_000), conflicts.count], [[logged], [], 1]);
  });
}

Deno.test("ConflictedKeys lists in a snapshot the entries of the log and those of a copied value", () => {
  const { replica, state, tick, ask } = setUp();
  state.included = idsOf("B1:9");
  ask("k");
  tick();
  const { effects, operations } = replica.log.at(2);
  assertEquals([textsOf(effects), versionOf(effects[0]!).ids, operations], ["VALUE k", idsOf("A1:1 B1:9"), []]);
});

Deno.test("ConflictedKeys settles 16 keys at a time, without waiting for the next heartbeat", () => {
  const { replica, conflicts, loggedBy, tick, ask } = setUp();
  ask(...Array.from({ length: 40 }, (_, i) => `k${i}`));
  assertEquals([tick().length, loggedBy(() => replica.advance(5)).length, conflicts.isSettled], [16, 24, true]);
});

Deno.test("ConflictedKeys sends no more snapshots while 4 MB of them aren't acknowledged", () => {
  const { state, tick, ask } = setUp();
  ask("k".repeat(4 * 2 ** 20));
  assertEquals(tick().length, 1);
  ask("j");
  assertEquals(tick(100), []);
  state.acknowledged[B] = "A1:2";
  assertEquals(tick(), ["snapshot j"]);
});

Deno.test("ConflictedKeys lets unacknowledged snapshots take an eighth of a small log", () => {
  const { replica, tick, ask } = setUp();
  replica.node.sizes.log = 8000;
  ask("k".repeat(1000));
  assertEquals(tick().length, 1);
  ask("j");
  assertEquals(tick(100), []);
});

Deno.test("ConflictedKeys spaces the snapshots of one key", () => {
  const { tick, ask } = setUp();
  ask("k");
  tick(100);
  ask("k");
  assertEquals([tick(400), tick(2)], [[], ["snapshot k"]]);
});

Deno.test("ConflictedKeys keeps keys due without a majority", () => {
  const { replica, tick, ask } = setUp();
  ask("k");
  replica.elect("A2", { isDegraded: true });
  assertEquals(tick(), []);
  replica.elect("A3");
  assertEquals(tick(), ["snapshot k"]);
});

Deno.test("ConflictedKeys reads one batch of values at a time", () => {
  const { replica, conflicts, loggedBy, tick, ask } = setUp();
  replica.store.isSlow = true;
  ask("a");
  tick();
  assertEquals(conflicts.settleNow(), false);
  ask("b");
  tick();
  assertEquals([loggedBy(() => replica.store.answer()), tick()], [["snapshot a"], ["snapshot b"]]);
});

Deno.test("ConflictedKeys doesn't send a value that has expired early while it was read", () => {
  const { replica, conflicts, loggedBy, tick, receive } = setUp();
  replica.store.isSlow = true;
  receive("B1 ASK k * #50");
  tick();
  conflicts.expiredEarly("0:k", B);
  assertEquals([loggedBy(() => replica.store.answer()), tick()], [[], ["request k at 0"]]);
});

Deno.test("ConflictedKeys reads values again in a new epoch", () => {
  const { replica, conflicts, loggedBy, tick, ask } = setUp();
  replica.store.isSlow = true;
  ask("a");
  tick();
  replica.elect("A2");
  conflicts.begin();
  assertEquals([loggedBy(() => replica.store.answer()), tick()], [[], ["snapshot a"]]);
});

Deno.test("ConflictedKeys.settleNow() skips the pause, and is true once nothing is left", () => {
  const { conflicts, loggedBy } = setUp();
  conflicts.begin();
  conflicts.add("0:k", Rank.Trusted);
  assertEquals(loggedBy(() => assertEquals(conflicts.settleNow(), false)), ["snapshot k"]);
  assertEquals(conflicts.settleNow(), true);
});

Deno.test("ConflictedKeys.settleAll() settles every key, and requests a repair", async () => {
  const { replica, conflicts, tick } = setUp();
  replica.store.keys = ["a", "b"];
  await conflicts.settleAll(Rank.Unknown);
  assertEquals([tick(500), replica.node.repairs.length], [["request a at 1", "request b at 1"], 1]);
});

Deno.test("ConflictedKeys lets keys beyond its limit wait with their ranks, and keeps the log for them", () => {
  const { replica, conflicts, tick, receive } = setUp(B);
  replica.node.sizes.conflicts = 1;
  for (const [key, rank] of [["a", 50], ["b", 70], ["b", 60], ["c", Rank.Replayed]] as const) {
    conflicts.add(`0:${key}`, rank);
  }
  assertEquals([conflicts.unsettledCount, conflicts.count, conflicts.neededAfter], [3, 3, 0]);
  assertEquals([tick(500), conflicts.repair({ database: 0, key: "c" }, EVERYWHERE)], [["request a at 50"], false]);
  receive("A1 ASK c * #0");
  assertEquals(tick(), ["snapshot c at 0.75"], "a key that another datacenter asks for doesn't wait");
  conflicts.copied("0:a");
  assertEquals([tick(), tick(500)], [[], ["request b at 60"]]);
  assertEquals([conflicts.neededAfter, replica.node.repairs], [Infinity, []]);
});

Deno.test("ConflictedKeys leaves the keys to a repair that exceed `backlog_memory` while they wait", () => {
  const { replica, conflicts } = setUp();
  Object.assign(replica.node.sizes, { conflicts: 1, merging: 1 });
  for (const key of "ab") conflicts.settle(`0:${key}`);
  assertEquals(replica.node.repairs, []);
  conflicts.settle("0:c");
  assertEquals(replica.node.repairs, ["too many keys have conflicts between datacenters"]);
});

Deno.test("ConflictedKeys.copyEnded() requests a repair only if keys are left to settle", () => {
  const { replica, conflicts } = setUp();
  conflicts.copyEnded();
  assertEquals(replica.node.repairs.length, 0);
  conflicts.settle("0:k");
  conflicts.copyEnded();
  assertEquals(replica.node.repairs.length, 1);
});

// ---- Requests
Deno.test("ConflictedKeys repeats a request that another datacenter has received but not answered", () => {
  const { replica, conflicts, state, tick } = setUp(B);
  conflicts.settle("0:k", Rank.Unknown, 0);
  const request = ["request k at 1"];
  assertEquals([tick(), tick(3000)], [request, []]);
  state.acknowledged[A] = "B1:99";
  assertEquals([tick(), tick(2999), tick(1), replica.node.repairs], [request, [], request, []]);
});

Deno.test("ConflictedKeys doesn't let a renewed request delay the reminder of an older one", () => {
  const { conflicts, state, tick } = setUp(B);
  state.acknowledged[A] = "B1:99";
  for (const name of ["0:a", "0:b"]) conflicts.settle(name, Rank.Unknown, 0);
  tick();
  conflicts.settle("0:a", Rank.Unknown, 1000);
  assertEquals([tick(1000), tick(2000)], [["request a at 1"], ["request b at 1"]]);
});

/** What B logs for a received entry, if its own value has this rank. */
const messages: [name: string, rank: number | undefined, text: string, logged: string[]][] = [
  ["answers a request with a value that it trusts", undefined, "A1 ASK k * #50", ["snapshot k"]],
  ["answers a request with a better value", 60, "A1 ASK k * #50", ["snapshot k at 60"]],
  ["asks a datacenter that has a better value", 40, "A1 ASK k * #50", ["request k at 40"]],
  ["asks an earlier datacenter with the same rank", 50, "A1 ASK k * #50", ["request k at 50"]],
  ["answers a later datacenter with the same rank", 50, "C1 ASK k * #50", ["snapshot k at 50"]],
  ["adopts a better value", 40, "A1 SNAPSHOT k B1:1 #50", ["value k"]],
  ["adopts a trusted value", undefined, "C1 SNAPSHOT k B1:1 #Infinity", ["value k"]],
  ["answers a worse value with its own", 60, "A1 SNAPSHOT k B1:1 #50", ["snapshot k at 60"]],
  // Stored entries can lack a rank.
  ["ignores a request for the first datacenter", undefined, "C1 ASK k", []],
  ["answers a request that names it", undefined, "A1 ASK k 1", ["snapshot k"]],
  ["ignores a request that names another datacenter", undefined, "A1 ASK k 2", []],
  ["adopts the first datacenter's value", 40, "A1 SNAPSHOT k B1:1", ["value k"]],
];
for (const [name, rank, text, logged] of messages) {
  Deno.test(`ConflictedKeys.receive() ${name}`, () => {
    const { conflicts, tick, receive } = setUp(B, 3);
    if (rank !== undefined) conflicts.add("0:k", rank);
    receive(text);
    assertEquals([tick(500), tick(10_000)], [logged, []]);
    assertEquals(conflicts.isSettled, logged[0]?.startsWith("request") !== true);
  });
}

Deno.test("ConflictedKeys answers requests and snapshots without a rank in the first datacenter", () => {
  for (const text of ["B1 ASK k", "B1 SNAPSHOT k A1:1"]) {
    const { tick, receive } = setUp(A, 3);
    receive(text);
    assertEquals([...tick(), ...tick(500)], ["snapshot k"]);
  }
});

Deno.test("ConflictedKeys keeps the better of two snapshots that have crossed", () => {
  for (const [from, rank, logged] of [["A", 60, ["value k"]], ["C", 60, []], ["C", 70, ["value k"]], ["A", 50, []]]) {
    const { conflicts, tick, receive, ask } = setUp(B, 3);
    conflicts.add("0:k", 60);
    ask("k");
    assertEquals(tick(), ["snapshot k at 60"]);
    receive(`${from}1 SNAPSHOT k B1:1 #${rank}`);
    assertEquals([tick(), tick(10_000)], [logged, []]);
  }
});

Deno.test("ConflictedKeys adopts the best of the snapshots that are waiting, in any order", () => {
  const snapshots = ["A1 SNAPSHOT k B1:1 #60", "C1 SNAPSHOT k B1:1 #70"];
  for (const texts of [snapshots, snapshots.toReversed()]) {
    const { replica, conflicts, tick, receive } = setUp(B, 3);
    conflicts.add("0:k", 50);
    texts.forEach(receive);
    assertEquals([tick(), replica.store.applied], [["value k"], ["SNAPSHOT k B1:1 #70"]]);
  }
});

// ---- Adopting snapshots
Deno.test("ConflictedKeys adopts a snapshot once the log has its entries, and replays the further changes", () => {
  const { replica, conflicts, state, tick, receive } = setUp(B);
  conflicts.settle("0:k", Rank.Unknown, 0);
  tick();
  receive("A2 SNAPSHOT k A1:1 #50");
  assertEquals([tick(3000), replica.store.applied], [[], []]);
  replica.add("A1 RPUSH k a");
  state.further = [effectOf("RPUSH k b")];
  assertEquals([tick(), replica.store.applied], [["value k"], ["SNAPSHOT k A1:1 #50; RPUSH k b"]]);
  assertEquals(conflicts.isSettled, true);
});

Deno.test("ConflictedKeys asks again after it has adopted a snapshot without one of its own changes", () => {
  const { state, tick, receive } = setUp(B);
  state.leavesOut = true;
  receive("A1 SNAPSHOT k B1:1 #Infinity");
  assertEquals([tick(), tick(500)], [["value k"], ["request k at 1"]]);
});

const obstacles: Record<string, [(test: ReturnType<typeof setUp>) => void, logged: string[]]> = {
  "the key's other changes can't be replayed": [({ state }) => state.further = undefined, ["request k at 1"]],
  "a copied value included more": [({ state }) => state.included = idsOf("C1:1"), ["request k at 1"]],
  "the datastore is full": [({ replica }) => replica.store.isFull = true, ["request k at 1"]],
  "the primary has stepped down": [({ replica }) => replica.isPrimary = false, []],
  "a resync has brought the value": [({ conflicts }) => conflicts.copied("0:k"), []],
};
for (const [name, [prepare, logged]] of Object.entries(obstacles)) {
  Deno.test(`ConflictedKeys doesn't adopt a snapshot if ${name}`, () => {
    const test = setUp(B);
    test.conflicts.settle("0:k", Rank.Unknown, 0);
    test.tick();
    test.receive("A1 SNAPSHOT k B1:1 #50");
    prepare(test);
    assertEquals([[...test.tick(), ...test.tick(500)], test.replica.store.applied], [logged, []]);
  });
}

Deno.test("ConflictedKeys.copied() settles a key again if a copy may have undone its snapshot", () => {
  const { conflicts, tick, ask } = setUp(A);
  ask("k");
  tick();
  for (const name of ["0:k", "0:other"]) conflicts.copied(name);
  assertEquals(tick(1000), ["request k at 1"]);
});

// ---- Keys that expired early
for (
  const [name, datacenter, logged] of [["another", B, "request k at 0"], ["its own", A, "request k at 1"]] as const
) {
  Deno.test(`ConflictedKeys.expiredEarly() asks for a key that may still exist in ${name} datacenter`, () => {
    const { conflicts, tick } = setUp();
    conflicts.expiredEarly("0:k", datacenter);
    assertEquals(tick(500), [logged]);
  });
}

Deno.test("ConflictedKeys restores a key that expired early", () => {
  const { conflicts, tick, receive } = setUp(A, 3);
  conflicts.expiredEarly("0:k", C);
  tick(500);
  receive("C1 SNAPSHOT k A1:1 #Infinity");
  assertEquals([tick(), tick(10_000), conflicts.isSettled], [["value k"], [], true]);
});

Deno.test("ConflictedKeys still answers a request that names it after it has adopted a snapshot", () => {
  const { tick, receive } = setUp(B, 3);
  receive("C1 ASK k 1");
  receive("A1 SNAPSHOT k B1:1");
  assertEquals(tick(), ["value k", "snapshot k"]);
});

// ---- Repair
const deciders: [name: string, datacenter: number, down: number[], decides: boolean][] = [
  ["the first datacenter", A, [], true],
  ["the second while the first is down", B, [0, 1], true],
  ["the second while a replica of the first is up", B, [0], false],
  ["the third while the second is up", C, [0, 1], false],
];
for (const [name, datacenter, down, decides] of deciders) {
  Deno.test(`ConflictedKeys.decides() is ${decides} for ${name}`, () => {
    const { replica, conflicts } = setUp(datacenter, 3);
    for (const peer of down) replica.node.down.add(peer);
    assertEquals(conflicts.decides({ database: 0, key: "k" }), decides);
  });
}

Deno.test("ConflictedKeys.repair() logs the value for followers, for datacenters, or for both", () => {
  const { replica, conflicts, loggedBy } = setUp();
  const repair = (to: Partial<typeof EVERYWHERE>) => {
    assertEquals(conflicts.repair(KEY, { ...EVERYWHERE, ...to }), true);
    return loggedBy(() => replica.advance(0));
  };
  assertEquals(repair({}), ["value k", "snapshot k"]);
  assertEquals([repair({ followers: false }), repair({ datacenters: false })], [["snapshot k"], ["value k"]]);
});

const refusals: Record<string, (replica: TestReplica) => void> = {
  "on a follower": (replica) => replica.isPrimary = false,
  "without a majority": (replica) => replica.elect("A2", { isDegraded: true }),
  "while the log is frozen": (replica) => replica.coordinator.isFrozen = true,
  "during a ring change": (replica) => replica.node.isChangingRing = true,
};
for (const [name, prepare] of Object.entries(refusals)) {
  Deno.test(`ConflictedKeys.repair() logs nothing ${name}`, () => {
    const { replica, conflicts, loggedBy } = setUp();
    replica.store.isSlow = true;
    conflicts.repair(KEY, EVERYWHERE);
    replica.advance(0);
    prepare(replica);
    assertEquals([loggedBy(() => replica.store.answer()), conflicts.repair(KEY, EVERYWHERE)], [[], false]);
  });
}

Deno.test("ConflictedKeys.repair() refuses a key that is waiting for a better value", () => {
  const { conflicts } = setUp();
  conflicts.add("0:k", 50);
  assertEquals(conflicts.repair(KEY, EVERYWHERE), false);
});

// ---- A new primary
const searches: [name: string, entries: string[], logged?: string][] = [
  ["a late push", ["A1 60 RPUSH k a", "B1 50 RPUSH k b"], "request k at 50 ms"],
  ["pushes of two datacenters that are in order", ["A1 RPUSH k a", "B1 RPUSH k b"], "snapshot k"],
  ["pushes of one datacenter", ["B1 RPUSH k a", "B1 RPUSH k b", "B2 RPUSH k c"]],
  ["a push that has overtaken an earlier epoch", ["B2 60 RPUSH k a", "B1 50 RPUSH k b"], "request k at 50 ms"],
  ["increments", ["A1 60 INCR k", "B1 50 INCR k"]],
  ["a push before increments of two datacenters", ["A1 RPUSH k a", "A1 INCR k", "B1 INCR k"], "snapshot k"],
  ["changes of different sums", ["A1 60 INCR k", "B1 50 SADD k"], "request k at 50 ms"],
  ["overwrites", ["A1 60 SET k", "B1 50 SET k"]],
  ["an increment with its exact result", ["A1 INCR k; EXACT k", "B1 INCR k"]],
  ["a conflict before a snapshot", ["A1 60 RPUSH k a", "B1 50 RPUSH k b", "A1 70 SNAPSHOT k A1:2"]],
  ["a late change after a snapshot", ["A1 60 SNAPSHOT k A1:1", "B1 50 INCR k"], "request k at 50 ms"],
  ["a remote push after a snapshot", ["A1 SNAPSHOT k A1:1", "B1 RPUSH k b"], "snapshot k"],
  ["a local push after a snapshot", ["A1 SNAPSHOT k A1:1", "A1 RPUSH k b"]],
  ["a snapshot that wasn't adopted", ["B1 SNAPSHOT k A1:1 #50"], "snapshot k"],
  ["a request whose answer wasn't adopted", ["A1 ASK k * #40", "B1 SNAPSHOT k A1:1 #50"], "request k at 40"],
  ["a divergent entry of this datacenter", ["A0 SET k"], "request k at 1"],
  ["a key that another datacenter has derived", ["B1 50 SUNIONSTORE k s"], "request k at 50 ms"],
  ["a key that this datacenter has derived", ["A1 SUNIONSTORE k s"]],
  ["an unanswered request", ["B1 ASK k * #50"], "snapshot k"],
  ["an answered request", ["B1 ASK k * #50", "A1 SNAPSHOT k A1:1 #Infinity"]],
  ["a request that names another datacenter", ["B1 ASK k 2"]],
  ["its own request for an expired key", ["A1 ASK k 1"], "request k at 0"],
  ["a remote change after a server's expiration", ["A1 GONE k", "B1 INCR k"], "request k at 0"],
  ["a local change after a server's expiration", ["A1 GONE k", "A1 INCR k"]],
  ["a server's expiration after a remote renewal", ["B1 PEXPIREAT k 90", "A1 GONE k"], "request k at 0"],
  ["a server's expiration after a remote increment", ["B1 INCR k", "A1 GONE k"], "request k at 1"],
  ["a remote change that is older than an expiration", ["A1 50 EXPIRED k", "B1 40 INCR k"], "request k at 0"],
  ["a remote change that is newer than an expiration", ["A1 50 EXPIRED k", "B1 60 INCR k"]],
  ["a remote change after a lost write", ["A1 LOST k", "B1 INCR k"], "request k at 1"],
];
for (const [name, entries, logged] of searches) {
  Deno.test(`ConflictedKeys.begin() ${logged === undefined ? "ignores" : "settles"} ${name}`, () => {
    const { replica, conflicts, tick } = setUp();
    replica.add(...entries);
    conflicts.begin();
    assertEquals(tick(3000), logged === undefined ? [] : [logged]);
  });
}

Deno.test("ConflictedKeys.begin() ignores a conflict whose snapshot was adopted", () => {
  const { replica, conflicts, tick, receive } = setUp(B);
  replica.add("B1 60 RPUSH k b", "A1 50 RPUSH k a");
  receive("A1 SNAPSHOT k A1:1 B1:2 #Infinity");
  assertEquals(tick(), ["value k"]);
  conflicts.begin();
  assertEquals(tick(3000), []);
});

Deno.test("ConflictedKeys.begin() settles a value from a resync on which changes were replayed", () => {
  const { replica, conflicts, tick } = setUp();
  const operations = ["VALUE j", "VALUE k", "INCR k", "EXACT l", "INCR l"].map(effectOf);
  replica.log.append({ ...replica.entry("A1"), operations });
  conflicts.begin();
  assertEquals(tick(3000), [`request k at ${Rank.Replayed}`]);
});

Deno.test("ConflictedKeys.begin() remembers its predecessor's snapshot, which a worse one may cross", () => {
  const { replica, conflicts, tick, receive } = setUp();
  replica.add("A1 SNAPSHOT k A1:1 #Infinity");
  conflicts.begin();
  receive("B1 SNAPSHOT k A1:1 #Infinity");
  assertEquals(tick(3000), []);
});

Deno.test("ConflictedKeys.begin() remembers an unadopted snapshot, so that a worse one doesn't settle the key", () => {
  for (const [version, later] of [["B1:1", ["request k at 1"]], ["A1:1 B1:1", []]] as const) {
    const { replica, conflicts, tick, receive } = setUp(B, 3);
    replica.add("A1 SNAPSHOT k B1:1 #Infinity");
    conflicts.begin();
    receive(`C1 SNAPSHOT k ${version} #Infinity`);
    assertEquals([tick(), tick(500)], [["value k"], later]);
  }
});

Deno.test("ConflictedKeys settles a key again if it adopts a snapshot that loses to one that it has rejected", () => {
  const { conflicts, tick, receive, ask } = setUp(B, 3);
  conflicts.add("0:k", 50);
  ask("k");
  assertEquals(tick(), ["snapshot k at 50"]);
  receive("A1 SNAPSHOT k B1:2 #70");
  assertEquals(tick(), []);
  receive("C1 SNAPSHOT k B1:1 #60");
  assertEquals([tick(), tick(510)], [["value k"], ["request k at 1"]]);
});

Deno.test("ConflictedKeys keeps a waiting snapshot when an earlier one that it includes arrives", () => {
  const { replica, tick, receive } = setUp(B, 3);
  receive("C1 SNAPSHOT k A1:2 B1:1 #Infinity");
  receive("A1 SNAPSHOT k B1:1 #Infinity");
  assertEquals(tick(), []);
  replica.add("A1 SET other", "A1 SET other");
  assertEquals(tick(), ["value k"]);
});

Deno.test("ConflictedKeys.begin() settles the keys of its predecessor's overtaken part of a transaction", () => {
  for (const [order, logged] of [["overtaken", ["request k at 100 ms"]], ["backdated", []]] as const) {
    const { replica, conflicts, tick } = setUp();
    replica.add("B1 200 SET k");
    replica.log.append({ ...replica.entry("A1 100 SET k"), order });
    conflicts.begin();
    assertEquals(tick(500), [...logged]);
  }
});

Deno.test("ConflictedKeys.begin() repeats the requests of an earlier epoch that have left the log", () => {
  const { replica, conflicts, tick } = setUp(B);
  conflicts.settle("0:k", Rank.Unknown, 0);
  tick();
  replica.log.drop(2);
  conflicts.begin();
  assertEquals([tick(2999), tick(1)], [[], ["request k at 1"]]);
});

Deno.test("ConflictedKeys.begin() searches a long log in steps, and answers no request until it has ended", () => {
  const { replica, conflicts, tick } = setUp();
  replica.add("A1 60 RPUSH k a", "B1 50 RPUSH k b", ...Array(10_000).fill("A1"), "B1 ASK k * #999999");
  conflicts.begin();
  assertEquals([tick(), conflicts.isSettled, tick()], [[], false, ["request k at 50 ms"]]);
});
