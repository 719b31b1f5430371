import { assertEquals } from "@std/assert";
import type { EntryId } from "../../../../../../core/effects/effect.ts";
import type { Entry } from "../../../../../../core/effects/log_entry.ts";
import { ProtocolLevel } from "../../../../../../core/replication/cluster/protocol_level.ts";
import { SNAPSHOT_REQUEST, versionOf } from "../../../../../../core/replication/log/merge.ts";
import { ConflictedKeys } from "../../../../../../core/replication/replica/datacenters/conflicted_keys.ts";
import { A, B, C, effectOf, idsOf, LOCK, TestReplica, textsOf, vectorOf } from "./test_replica.ts";

const KEY = { database: 0, key: "k" };
const EVERYWHERE = { followers: true, datacenters: true };

function describe({ effects: [effect], operations: [operation] }: Entry): string {
  if (effect === undefined) return `value ${operation?.keys}`;
  const [first, asked] = effect.elements;
  if (first !== SNAPSHOT_REQUEST) return `snapshot ${effect.keys}`;
  return asked === undefined ? `request ${effect.keys}` : `request ${effect.keys} from ${"ABC"[Number(asked)]}`;
}

function setUp(datacenter = A, datacenterCount = 2) {
  const replica = new TestReplica(datacenter, datacenterCount);
  // A snapshot is recognized by its version, so the log must not be empty.
  replica.add(`${"ABC"[datacenter]}1 SET other`);
  const state = { hasOthers: false, included: [] as EntryId[], acknowledged: ["", "", ""], takeSnapshots: true };
  const conflicts = new ConflictedKeys(replica.with(() => ({
    changes: { hasOthers: () => state.hasOthers, hasOtherWrites: () => state.hasOthers },
    copied: { includedIn: () => state.included },
    streams: {
      receivedFrom: (other: number) => vectorOf(state.acknowledged[other]!),
      takeSnapshots: state.takeSnapshots,
    },
  })));
  function loggedBy(action: () => void): string[] {
    const { end } = replica.log;
    action();
    return replica.log.slice(end).map(describe);
  }
  /** Returns what a heartbeat after `ms` logs. */
  const tick = (ms = 0) =>
    loggedBy(() => {
      replica.advance(ms);
      conflicts.tick();
    });
  const merge = (text: string, from: number) => textsOf(conflicts.merge(effectOf(text), from));
  return { replica, conflicts, state, loggedBy, tick, merge };
}

// ---- Settling
const delays: [name: string, datacenter: number, count: number, ms: number, logged: string][] = [
  ["the first datacenter log a snapshot after a pause", A, 2, 500, "snapshot k"],
  ["the second of two datacenters wait longer before it asks", B, 2, 3000, "request k"],
  ["the second of three datacenters ask after a pause", B, 3, 500, "request k"],
];
for (const [name, datacenter, count, ms, logged] of delays) {
  Deno.test(`ConflictedKeys.add() makes ${name}`, () => {
    const { conflicts, tick } = setUp(datacenter, count);
    conflicts.add("0:k");
    conflicts.add(LOCK);
    assertEquals(tick(ms - 1), []);
    conflicts.add("0:k");
    assertEquals(tick(1), [logged]);
    assertEquals(tick(10_000), []);
  });
}

Deno.test("ConflictedKeys lists in a snapshot the entries of the log and those of a copied value", () => {
  const { replica, conflicts, state, tick } = setUp();
  state.included = idsOf("B1:9");
  conflicts.settle("0:k", 0);
  tick();
  const { effects, operations } = replica.log.at(2);
  assertEquals([textsOf(effects), versionOf(effects[0]!).ids, operations], ["VALUE k", idsOf("A1:1 B1:9"), []]);
});

Deno.test("ConflictedKeys.tick() settles 16 keys at a time", () => {
  const { conflicts, tick } = setUp();
  for (let i = 0; i < 20; i++) conflicts.settle(`0:k${i}`, 0);
  assertEquals([tick().length, tick().length, tick().length], [16, 4, 0]);
});

Deno.test("ConflictedKeys.tick() spaces the snapshots of one key, until a new epoch begins", () => {
  const { conflicts, tick } = setUp();
  conflicts.settle("0:k", 0);
  tick();
  tick(100);
  conflicts.settle("0:k", 0);
  assertEquals([tick(400), tick(1)], [[], ["snapshot k"]]);
  conflicts.begin();
  conflicts.settle("0:k", 0);
  assertEquals(tick(), ["snapshot k"]);
});

Deno.test("ConflictedKeys.tick() keeps keys due without a majority, and until the others are upgraded", () => {
  const { replica, conflicts, state, tick } = setUp();
  conflicts.settle("0:k", 0);
  replica.elect("A2", { isDegraded: true });
  assertEquals(tick(), []);
  replica.elect("A3");
  state.takeSnapshots = false;
  assertEquals(tick(), []);
  state.takeSnapshots = true;
  assertEquals(tick(), ["snapshot k"]);
});

Deno.test("ConflictedKeys.tick() reads one batch of values at a time", () => {
  const { replica, conflicts, loggedBy, tick } = setUp();
  replica.store.isSlow = true;
  conflicts.settle("0:a", 0);
  tick();
  assertEquals(conflicts.settleNow(), false);
  conflicts.settle("0:b", 0);
  tick();
  assertEquals(loggedBy(() => replica.store.answer()), ["snapshot a"]);
  assertEquals(tick(), ["snapshot b"]);
});

Deno.test("ConflictedKeys.tick() discards values that were read for an earlier epoch", () => {
  const { replica, conflicts, loggedBy, tick } = setUp();
  replica.store.isSlow = true;
  conflicts.settle("0:a", 0);
  tick();
  replica.elect("A2");
  conflicts.begin();
  assertEquals(loggedBy(() => replica.store.answer()), []);
  conflicts.settle("0:b", 0);
  assertEquals(tick(), ["snapshot b"]);
});

Deno.test("ConflictedKeys.settleNow() skips the pause, and is true once nothing is left", () => {
  const { conflicts, loggedBy } = setUp();
  conflicts.begin();
  conflicts.add("0:k");
  assertEquals(loggedBy(() => assertEquals(conflicts.settleNow(), false)), ["snapshot k"]);
  assertEquals(conflicts.settleNow(), true);
});

Deno.test("ConflictedKeys.settleAll() settles every key, and requests a repair", async () => {
  const { replica, conflicts, tick } = setUp();
  replica.store.keys = ["a", "b"];
  await conflicts.settleAll();
  assertEquals([tick(500), replica.node.repairs.length], [["snapshot a", "snapshot b"], 1]);
});

Deno.test("ConflictedKeys.settle() leaves more than 100,000 keys to a repair", () => {
  const { replica, conflicts } = setUp();
  for (let i = 0; i < 100_000; i++) conflicts.settle(`0:${i}`);
  assertEquals(replica.node.repairs, []);
  conflicts.settle("0:k");
  assertEquals(replica.node.repairs, ["over 100000 keys have conflicts between datacenters"]);
});

Deno.test("ConflictedKeys.copyEnded() requests a repair only if keys are left to settle", () => {
  const { replica, conflicts } = setUp();
  conflicts.copyEnded();
  assertEquals(replica.node.repairs.length, 0);
  conflicts.add("0:k");
  conflicts.copyEnded();
  assertEquals(replica.node.repairs.length, 1);
});

// ---- Requests
Deno.test("ConflictedKeys repeats a request that the first datacenter has received but not answered", () => {
  const { replica, conflicts, state, tick } = setUp(B);
  conflicts.settle("0:k", 0);
  assertEquals([tick(), tick(3000)], [["request k"], []]);
  state.acknowledged[A] = "B1:99";
  assertEquals([tick(), tick(2999), tick(1)], [["request k"], [], ["request k"]]);
  assertEquals(replica.node.repairs, []);
});

Deno.test("ConflictedKeys doesn't let a renewed request delay the reminder of an older one", () => {
  const { conflicts, state, tick } = setUp(B);
  state.acknowledged[A] = "B1:99";
  for (const name of ["0:a", "0:b"]) conflicts.settle(name, 0);
  tick();
  conflicts.settle("0:a", 1000);
  assertEquals([tick(1000), tick(2000)], [["request a"], ["request b"]]);
});

Deno.test("ConflictedKeys requests one repair per new request while only the first datacenter is down", () => {
  const { replica: { node }, conflicts, tick } = setUp(B, 3);
  const repairsWhileDown = (...peers: number[]) => {
    node.down.clear();
    for (const peer of peers) node.down.add(peer);
    tick();
    return node.repairs.splice(0).length;
  };
  assertEquals(repairsWhileDown(0, 1), 0);
  conflicts.settle("0:k", 0);
  assertEquals([repairsWhileDown(0), repairsWhileDown(0, 1, 20, 21)], [0, 0]);
  assertEquals([repairsWhileDown(0, 1), repairsWhileDown(0, 1)], [1, 0]);
});

const messages: [name: string, datacenter: number, text: string, from: number, logged: string[]][] = [
  ["answers a request in the first datacenter", A, "ASK k", B, ["snapshot k"]],
  ["ignores a request for the first datacenter elsewhere", B, "ASK k", C, []],
  ["answers a request that names this datacenter", B, "ASK k 1", A, ["snapshot k"]],
  ["ignores a request that names another datacenter", A, "ASK k 2", B, []],
  ["answers a stand-in's snapshot with its own", A, "SNAPSHOT k A1:1", B, ["snapshot k"]],
  ["adopts the first datacenter's snapshot", B, "SNAPSHOT k B1:1", A, ["value k"]],
  ["ignores a snapshot of its own datacenter", B, "SNAPSHOT k B1:1", B, []],
];
for (const [name, datacenter, text, from, logged] of messages) {
  Deno.test(`ConflictedKeys.merge() ${name}`, () => {
    const { conflicts, tick, merge } = setUp(datacenter, 3);
    assertEquals([merge(text, from), tick(500), tick(10_000), conflicts.settleNow()], ["", logged, [], true]);
  });
}

// ---- Adopting snapshots
Deno.test("ConflictedKeys adopts a snapshot once the log has its entries, and then asks for no other", () => {
  const { replica, conflicts, tick, merge } = setUp(B);
  conflicts.settle("0:k", 0);
  tick();
  conflicts.add("0:k");
  merge("SNAPSHOT k A1:1", A);
  assertEquals([tick(3000), replica.store.applied], [[], []]);
  replica.add("A1 RPUSH k a");
  assertEquals([tick(), replica.store.applied], [["value k"], ["SNAPSHOT k A1:1"]]);
  assertEquals(conflicts.settleNow(), true);
});

const obstacles: Record<string, [(test: ReturnType<typeof setUp>) => void, logged: string[]]> = {
  "the key has other changes": [({ state }) => state.hasOthers = true, ["request k"]],
  "a copied value included more": [({ state }) => state.included = idsOf("C1:1"), ["request k"]],
  "the datastore is full": [({ replica }) => replica.store.isFull = true, ["request k"]],
  "the primary has stepped down": [({ replica }) => replica.isPrimary = false, []],
  "a new epoch has begun": [({ conflicts }) => conflicts.begin(), []],
  "a resync has brought the first datacenter's value": [({ conflicts }) => conflicts.copied("0:k", A), []],
};
for (const [name, [prepare, logged]] of Object.entries(obstacles)) {
  Deno.test(`ConflictedKeys doesn't adopt a snapshot if ${name}`, () => {
    const test = setUp(B);
    test.merge("SNAPSHOT k B1:1", A);
    prepare(test);
    assertEquals([[...test.tick(), ...test.tick(500)], test.replica.store.applied], [logged, []]);
  });
}

Deno.test("ConflictedKeys still answers a request after it has received a snapshot of the key", () => {
  const { tick, merge } = setUp(B, 3);
  merge("ASK k 1", C);
  merge("SNAPSHOT k B1:1", A);
  assertEquals(tick(), ["value k", "snapshot k"]);
});

Deno.test("ConflictedKeys.copied() settles a key again if a copy may have undone its snapshot", () => {
  const first = setUp(A);
  first.conflicts.settle("0:k", 0);
  first.tick();
  for (const name of ["0:k", "0:other"]) first.conflicts.copied(name, B);
  assertEquals(first.tick(1000), ["snapshot k"]);

  const second = setUp(B, 3);
  second.conflicts.copied("0:k", A);
  second.conflicts.copied("0:k", C);
  assertEquals(second.tick(500), ["request k"]);
});

// ---- Keys that expired early
const askable: [name: string, asked: number, level: number, logged: string][] = [
  ["asks the datacenter that may have the key", B, ProtocolLevel.Detailed, "request k from B"],
  ["asks a datacenter whose version isn't known yet", B, 0, "request k from B"],
  ["doesn't ask a datacenter that is too old", B, ProtocolLevel.Recorded, "snapshot k"],
  ["doesn't ask its own datacenter", A, ProtocolLevel.Detailed, "snapshot k"],
];
for (const [name, asked, level, logged] of askable) {
  Deno.test(`ConflictedKeys.expiredEarly() ${name}`, () => {
    const { replica, conflicts, tick } = setUp();
    conflicts.expiredEarly("0:k", asked);
    replica.node.levels.set(11, level);
    assertEquals(tick(500), [logged]);
  });
}

/** A datacenter that has asked C for a key that expired early. */
function waiting(datacenter = A) {
  const test = setUp(datacenter, 3);
  test.conflicts.expiredEarly("0:k", C);
  assertEquals(test.tick(500), ["request k from C"]);
  return test;
}

Deno.test("ConflictedKeys restores a key that expired early, and then settles it as usual", () => {
  const { conflicts, tick, merge } = waiting();
  assertEquals(merge("SNAPSHOT k A1:1 C1:5", C), "SNAPSHOT k A1:1 C1:5");
  conflicts.applied(false);
  assertEquals([tick(500), conflicts.settleNow()], [["snapshot k"], true]);
});

const interruptions: Record<string, (conflicts: ConflictedKeys) => void> = {
  "the datastore refuses the value": (conflicts) => conflicts.applied(true),
  "it expires again": (conflicts) => conflicts.expiredEarly("0:k", C),
  "a new epoch begins": (conflicts) => conflicts.begin(),
};
for (const [name, interrupt] of Object.entries(interruptions)) {
  Deno.test(`ConflictedKeys asks again for a key that is being restored if ${name}`, () => {
    const { replica, conflicts, state, tick, merge } = waiting();
    replica.log.drop(2);
    state.acknowledged[C] = "A1:2";
    assertEquals(merge("SNAPSHOT k A1:2", C), "SNAPSHOT k A1:2");
    interrupt(conflicts);
    conflicts.applied(false);
    assertEquals(tick(3000), ["request k from C"]);
  });
}

Deno.test("ConflictedKeys doesn't restore a key that has writes which the snapshot lacks", () => {
  const { state, tick, merge } = waiting();
  merge("SNAPSHOT k B1:1", C);
  state.hasOthers = true;
  assertEquals(merge("SNAPSHOT k A1:1", C), "");
  assertEquals(tick(500), ["snapshot k"]);
});

Deno.test("ConflictedKeys drops a waiting snapshot when a later one restores the key", () => {
  const { replica, conflicts, tick, merge } = waiting();
  merge("SNAPSHOT k B1:1", C);
  merge("SNAPSHOT k A1:1", C);
  conflicts.applied(false);
  replica.add("B1 SET other");
  assertEquals(tick(), []);
});

Deno.test("ConflictedKeys restores a key only when the log has the third datacenter's entries in the snapshot", () => {
  const { replica, tick, merge } = waiting();
  assertEquals([merge("SNAPSHOT k B1:1", C), tick()], ["", []]);
  replica.add("B1 SET other");
  assertEquals([tick(), tick(500)], [["value k"], ["snapshot k"]]);
});

Deno.test("ConflictedKeys stops waiting for a key when the first datacenter's value arrives", () => {
  const { conflicts, tick } = waiting(B);
  conflicts.copied("0:k", A);
  conflicts.add("0:k");
  assertEquals(tick(500), ["request k"]);
});

Deno.test("ConflictedKeys both asks and answers if a key has expired early on both sides", () => {
  const { tick, merge } = waiting();
  merge("ASK k 0", C);
  assertEquals(tick(), ["request k from C", "snapshot k"]);
});

// ---- Repair
const deciders: [name: string, datacenter: number, mayStandIn: boolean, down: number[], decides: boolean][] = [
  ["the first datacenter", A, false, [], true],
  ["the second while the first is down", B, true, [0, 1], true],
  ["the second while a replica of the first is up", B, true, [0], false],
  ["the second if it may not stand in", B, false, [0, 1], false],
  ["the third while the second is up", C, true, [0, 1], false],
];
for (const [name, datacenter, mayStandIn, down, decides] of deciders) {
  Deno.test(`ConflictedKeys.decides() is ${decides} for ${name}`, () => {
    const { replica, conflicts } = setUp(datacenter, 3);
    for (const peer of down) replica.node.down.add(peer);
    assertEquals(conflicts.decides(mayStandIn), decides);
  });
}

Deno.test("ConflictedKeys.repair() logs the value for followers, for datacenters, or for both", () => {
  const { replica, conflicts, state, loggedBy } = setUp();
  const repair = (to: Partial<typeof EVERYWHERE>) => {
    assertEquals(conflicts.repair(KEY, { ...EVERYWHERE, ...to }), true);
    return loggedBy(() => replica.advance(0));
  };
  assertEquals(repair({}), ["value k", "snapshot k"]);
  assertEquals([repair({ followers: false }), repair({ datacenters: false })], [["snapshot k"], ["value k"]]);
  state.takeSnapshots = false;
  assertEquals(repair({}), ["value k"]);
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

Deno.test("ConflictedKeys.repair() refuses a key that is waiting to be restored", () => {
  assertEquals(waiting().conflicts.repair(KEY, EVERYWHERE), false);
});

// ---- A new primary
const searches: [name: string, datacenter: number, entries: string[], logged?: string][] = [
  ["pushes of two datacenters", A, ["A1 RPUSH k a", "B1 RPUSH k b"], "snapshot k"],
  ["pushes of two datacenters, in the second", B, ["A1 RPUSH k a", "B1 RPUSH k b"], "request k"],
  ["pushes of one datacenter", A, ["B1 RPUSH k a", "B1 RPUSH k b", "B2 RPUSH k c"]],
  ["a push that has overtaken an earlier epoch", A, ["B2 RPUSH k a", "B1 RPUSH k b"], "snapshot k"],
  ["increments", A, ["A1 INCR k", "B1 INCR k"]],
  ["a push before increments of two datacenters", A, ["A1 RPUSH k a", "A1 INCR k", "B1 INCR k"], "snapshot k"],
  ["changes of different sums", A, ["A1 INCR k", "B1 SADD k"], "snapshot k"],
  ["overwrites", A, ["A1 SET k", "B1 SET k"]],
  ["an increment with its exact result", A, ["A1 INCR k; EXACT k", "B1 INCR k"]],
  ["a conflict before a snapshot", A, ["A1 RPUSH k a", "B1 RPUSH k b", "A1 SNAPSHOT k A1:2"]],
  ["a remote push after a snapshot", A, ["A1 SNAPSHOT k A1:1", "B1 RPUSH k b"], "snapshot k"],
  ["a local push after a snapshot", A, ["A1 SNAPSHOT k A1:1", "A1 RPUSH k b"]],
  ["a remote increment after a snapshot", A, ["A1 SNAPSHOT k A1:1", "B1 INCR k"]],
  ["a snapshot that wasn't adopted", B, ["A1 SNAPSHOT k B1:1"], "value k"],
  ["a divergent entry of this datacenter", A, ["A0 SET k"], "snapshot k"],
  ["a key that another datacenter has derived", A, ["B1 SUNIONSTORE k s"], "snapshot k"],
  ["a key that this datacenter has derived", A, ["A1 SUNIONSTORE k s"]],
  ["an unanswered request", A, ["B1 ASK k"], "snapshot k"],
  ["its own unanswered request", B, ["B1 ASK k"], "request k"],
  ["a request that isn't for this datacenter", B, ["A1 ASK k 2", "C1 ASK k"]],
  [
    "a conflict before a request that names another datacenter",
    A,
    ["A1 RPUSH k a", "B1 RPUSH k b", "B1 ASK k 2"],
    "snapshot k",
  ],
  ["a conflict before a third datacenter's request", B, ["A1 RPUSH k a", "B1 RPUSH k b", "C1 ASK k"], "request k"],
  ["a request that names this datacenter", B, ["A1 ASK k 1"], "snapshot k"],
  ["its own request for an expired key", A, ["A1 ASK k 1"], "request k from B"],
  ["a remote change after a server's expiration", A, ["A1 GONE k", "B1 INCR k"], "request k from B"],
  ["a local change after a server's expiration", A, ["A1 GONE k", "A1 INCR k"]],
  ["a server's expiration after a remote renewal", A, ["B1 PEXPIREAT k 90", "A1 GONE k"], "request k from B"],
  ["a server's expiration after a remote increment", A, ["B1 INCR k", "A1 GONE k"], "snapshot k"],
  ["a remote change that is older than an expiration", A, ["A1 50 EXPIRED k", "B1 40 INCR k"], "request k from B"],
  ["a remote change that is newer than an expiration", A, ["A1 50 EXPIRED k", "B1 60 INCR k"]],
  ["a remote change after a lost write", A, ["A1 LOST k", "B1 INCR k"], "snapshot k"],
];
for (const [name, datacenter, entries, logged] of searches) {
  Deno.test(`ConflictedKeys.begin() ${logged === undefined ? "ignores" : "settles"} ${name}`, () => {
    const { replica, conflicts, tick } = setUp(datacenter);
    replica.add(...entries);
    conflicts.begin();
    assertEquals(tick(3000), logged === undefined ? [] : [logged]);
  });
}

Deno.test("ConflictedKeys.begin() ignores a conflict whose snapshot was adopted", () => {
  const { replica, conflicts, tick, merge } = setUp(B);
  replica.add("A1 RPUSH k a", "B1 RPUSH k b");
  merge("SNAPSHOT k A1:1 B1:3", A);
  assertEquals(tick(), ["value k"]);
  conflicts.begin();
  assertEquals(tick(3000), []);
});

Deno.test("ConflictedKeys.begin() repeats the requests of an earlier epoch that have left the log", () => {
  const { replica, conflicts, tick } = setUp(B);
  conflicts.settle("0:k", 0);
  tick();
  replica.log.drop(2);
  conflicts.begin();
  assertEquals([tick(2999), tick(1)], [[], ["request k"]]);
});

Deno.test("ConflictedKeys.begin() searches a long log in steps, and starts over in a new epoch", () => {
  const { replica, conflicts, tick } = setUp();
  replica.add("A1 RPUSH k a", ...Array(5000).fill("A1"), "B1 RPUSH k b", "A1 SNAPSHOT j A1:1");
  conflicts.begin();
  replica.add("B1 RPUSH j b");
  conflicts.begin();
  assertEquals([tick(500), tick(500), conflicts.settleNow()], [["snapshot j"], ["snapshot k"], true]);
});
