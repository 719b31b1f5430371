import { assert, assertEquals } from "@std/assert";
import { LogShipping } from "../../../../../../core/replication/replica/datacenters/log_shipping.ts";
import { A, B, C, effectOf, epochOf, idsOf, TestReplica, textsOf } from "./test_replica.ts";

const LARGE = `A1 SET k ${"x".repeat(2 ** 14)}`;

function setUp(logged: readonly string[] = [], datacenterCount = 2) {
  const replica = new TestReplica(A, datacenterCount);
  const settled: string[] = [];
  const parts = { ...replica.resyncParts(), settle: (names: readonly string[]) => void settled.push(...names) };
  const shipping = new LogShipping(replica.with(() => parts));
  replica.add(...logged);
  replica.store.keys = ["x"];
  const pull = (version = "", { peer = 10, epoch = "B1", number = 1, isCommitted = true } = {}) =>
    shipping.onPull(peer, { type: "pull", epoch: epochOf(epoch), number, version: idsOf(version), isCommitted });
  /** Takes the sent messages. Each is a list of entries, or of values. */
  const sent = () =>
    replica.sent.splice(0).map(({ peer, message }) => {
      if (message.type === "copied") return `${message.isLast ? "last " : ""}copy: ${textsOf(message.copies)}`;
      if (message.type === "receipt") return `receipt of ${"ABC"[message.datacenter]} for ${peer}`;
      assert(message.type === "pulled");
      return message.entries.map(({ effects }) => textsOf(effects)).join(", ");
    });
  function flush(afterMs = 0): string[] {
    replica.advance(afterMs);
    shipping.flush();
    return sent();
  }
  function forward(afterMs = 0): string[] {
    replica.advance(afterMs);
    shipping.tick();
    return sent();
  }
  return { replica, shipping, settled, pull, flush, forward };
}

// ---- Sending entries
Deno.test("LogShipping.flush() sends each committed entry of this datacenter that the other lacks, once", () => {
  const { replica, pull, flush } = setUp(["A1 SET a", "A1 SET b", "C1 SET c", "A1 SET d"], 3);
  replica.committed = 3;
  assertEquals([flush(), replica.primary.replies.acknowledged], [[], 0]);
  pull("A1:1");
  assertEquals([flush(), replica.primary.replies.acknowledged], [["SET b"], 3]);
  pull("A1:1");
  assertEquals(flush(), []);
  replica.committed = 4;
  assertEquals([flush(), flush(1), replica.flushes], [["SET d"], [], 0]);
});

Deno.test("LogShipping.flush() sends what a write did, without exact values or the result of merging", () => {
  const { replica, shipping, pull } = setUp();
  const entry = { ...replica.entry("A1 INCR k; EXACT k"), operations: [] };
  replica.append(entry);
  pull("", { number: 4 });
  shipping.flush();
  const entries = [{ ...entry, effects: [effectOf("INCR k")], operations: [effectOf("INCR k")] }];
  assertEquals(replica.sent, [{ peer: 10, message: { type: "pulled", epoch: epochOf("B1"), number: 4, entries } }]);
});

Deno.test("LogShipping.flush() sends a merged entry with its effects as its operations", () => {
  const { replica, shipping, pull } = setUp();
  replica.append({ ...replica.entry("A1 INCR k"), operations: [] });
  pull();
  shipping.flush();
  const { message } = replica.sent[0]!;
  assertEquals(message.type === "pulled" && textsOf(message.entries[0]!.operations), "INCR k");
});

Deno.test("LogShipping.onPull() starts over for another number or epoch", () => {
  const { pull, flush } = setUp(["A1 SET a"]);
  for (const shipment of [{}, { number: 2 }, { number: 2, epoch: "B2" }]) {
    pull("", shipment);
    assertEquals(flush(), ["SET a"]);
  }
});

Deno.test("LogShipping.remove() and clear() end shipments", () => {
  const { shipping, pull, flush } = setUp(["A1 SET a"]);
  pull();
  shipping.remove(10);
  assertEquals(flush(), []);
  pull();
  shipping.clear();
  assertEquals(flush(), []);
});

Deno.test("LogShipping.flush() sends a backlog in portions, with a pause for clients between them", () => {
  const { replica, shipping, pull, flush } = setUp(Array(11).fill(LARGE));
  pull();
  pull("", { peer: 11 });
  for (const [count, flushes] of [[8, 1], [8, 2], [6, 2]]) {
    assertEquals(flush().length, count);
    replica.advance(1);
    assertEquals(replica.flushes, flushes);
  }
  pull("", { number: 2 });
  shipping.flush();
  replica.isPrimary = false;
  replica.advance(1);
  assertEquals(replica.flushes, 2);
});

Deno.test("LogShipping.flush() skips a limited number of entries at a time, and none that were acknowledged", () => {
  const { pull, flush } = setUp([...Array(4400).fill("A1"), ...Array(4400).fill("B1"), "A1 SET a"]);
  pull("A1:4400");
  assertEquals([flush(), flush()], [[], ["SET a"]]);
});

Deno.test("LogShipping.flush() sends only its share on a full link, and more for each acknowledgement", () => {
  const { replica, pull, flush } = setUp(Array(20).fill(LARGE));
  pull();
  replica.node.unsentBytes = 2 ** 20 + 1;
  assertEquals([flush().length, flush().length, flush().length], [4, 4, 0]);
  pull("A1:2");
  assertEquals([flush().length, flush().length], [2, 0]);
  replica.node.unsentBytes--;
  assertEquals(flush().length, 4);
});

Deno.test("LogShipping.flush() without a majority sends only degraded epochs, until they are declared final", () => {
  const { replica, shipping, pull, flush } = setUp(["A1 SET full"]);
  pull();
  shipping.declareFinal();
  replica.elect("A2", { isDegraded: true });
  replica.add("A2 SET a", "A2 SET b");
  [replica.committed, replica.replicated] = [0, 2];
  assertEquals([flush(), replica.primary.replies.acknowledged], [["SET a"], 0]);
  shipping.declareFinal();
  assertEquals([flush(1), replica.flushes], [["SET full"], 1]);
  shipping.clear();
  pull();
  assertEquals(flush(), ["SET a"]);
});

// ---- Resyncs
Deno.test("LogShipping.flush() sends values in place of dropped entries, once committed, and then entries again", () => {
  const { replica, shipping, pull, flush } = setUp(["A1 SET a", "A1 SET b"]);
  replica.log.drop(1);
  replica.committed = 1;
  pull();
  assertEquals(flush(), []);
  const { bytes: _, ...backlog } = shipping.backlogOf(B, 0);
  assertEquals(backlog, {
    writes: 2,
    ms: 0,
    streams: 1,
    exceedsLog: true,
    keysCopied: 2,
    keysLeft: 0,
  });
  replica.add("A1 SET c");
  replica.committed = 3;
  assertEquals([flush(), flush(5)], [["last copy: VALUE a; VALUE b", "SET c"], []]);
});

Deno.test("LogShipping sends no entries during a resync", () => {
  const { replica, pull, flush, forward } = setUp(["A1 SET a", "A1 SET b", "C1 SET c"], 3);
  replica.log.drop(1);
  replica.store.isSlow = true;
  pull();
  assertEquals([flush(), forward(), forward(1000)], [[], [], []]);
});

Deno.test("LogShipping.flush() sends no values without a majority", () => {
  const { replica, pull, flush } = setUp(["A1 SET a"]);
  replica.log.drop(1);
  replica.elect("A2", { isDegraded: true });
  pull();
  assertEquals(flush(), []);
});

Deno.test("LogShipping.flush() sends values when it reaches a placeholder", () => {
  const { replica, pull, flush } = setUp(["A1 SET a", "A1 0 LOST k"]);
  replica.elect("A2");
  replica.add("A2 SET b");
  pull();
  assertEquals([flush(), flush(5)], [["SET a", "last copy: VALUE k; VALUE b"], []]);
});

Deno.test("LogShipping.flush() begins another resync if later entries were dropped while the last batch waited", () => {
  const { replica, pull, flush } = setUp(["A1 SET a"]);
  replica.log.drop(1);
  replica.committed = 0;
  pull();
  flush();
  replica.add("A1 SET b", "A1 SET c");
  replica.log.drop(1);
  replica.committed = 3;
  assertEquals(flush(), ["last copy: VALUE a", "last copy: VALUE b; VALUE c"]);
});

const needNoCopy: [name: string, dropped: string, has: string, shipment: { epoch?: string; isCommitted?: boolean }][] =
  [
    ["that it has", "A1", "A1:1", {}],
    ["of its current epoch", "B1", "", {}],
    ["that it may have lost, while it has no majority", "B1", "", { epoch: "B2", isCommitted: false }],
    ["of a third datacenter", "C1", "", {}],
  ];
for (const [name, dropped, has, shipment] of needNoCopy) {
  Deno.test(`LogShipping.flush() sends a datacenter no values for dropped entries ${name}`, () => {
    const { replica, pull, flush } = setUp([`${dropped} SET a`, "A1 SET b"], 3);
    replica.log.drop(1);
    pull(has, shipment);
    assertEquals(flush(), ["SET b"]);
  });
}

Deno.test("LogShipping.flush() sends all keys to a datacenter that has lost its own dropped entries", () => {
  const { replica, shipping, pull, flush } = setUp(["B1 SET a", "C1 SET b"], 3);
  replica.log.drop(1);
  pull("", { epoch: "B2" });
  assertEquals(flush(), ["copy: VALUE x"]);
  replica.advance(1);
  assertEquals(replica.flushes, 1);
  assertEquals([flush(5), flush(5)], [["last copy: "], []]);
  pull("B1:1 C1:1", { epoch: "B2" });
  assertEquals(shipping.sharedWith(B), 2);
});

// ---- Forwarding
Deno.test("LogShipping.tick() sends a third datacenter's entries once they have been missing for a second", () => {
  const { replica, pull, forward } = setUp(["C1 SET a", "C1 SET b", "A1 SET own", "B1 SET theirs"], 3);
  pull("A1:3 C1:1");
  assertEquals(forward(), []);
  replica.add("C1 SET c");
  assertEquals([forward(999), forward(1), forward(999), forward(1), forward(1000)], [[], ["SET b"], [], ["SET c"], []]);
});

Deno.test("LogShipping.tick() returns entries that a datacenter has lost", () => {
  const { pull, forward } = setUp(["B1 SET a"]);
  pull("", { epoch: "B2" });
  assertEquals([forward(), forward(1000)], [[], ["SET a"]]);
});

Deno.test("LogShipping.flush() continues to forward, without waiting for a heartbeat", () => {
  const { replica, pull, forward, flush } = setUp(Array(6).fill(LARGE.replace("A1", "C1")), 3);
  pull();
  assertEquals([forward().length, forward(1000).length, flush(1).length, replica.flushes], [0, 4, 2, 1]);
});

Deno.test("LogShipping.tick() forwards nothing while the entries arrive from their origin, however late", () => {
  const { pull, forward } = setUp(["C1 SET a", "C1 SET b", "C1 SET c"], 3);
  pull();
  forward();
  for (const position of [1, 2]) {
    pull(`C1:${position}`);
    assertEquals(forward(900), []);
  }
  assertEquals(forward(100), ["SET c"]);
});

Deno.test("LogShipping.tick() passes each acknowledgement on to the origin of what it forwards", () => {
  const { pull, forward } = setUp(["C1 SET a"], 3);
  pull();
  pull("C1:1", { peer: 20, epoch: "C1" });
  assertEquals([forward(), forward(1000), forward()], [[], ["SET a", "receipt of B for 20"], []]);
  pull("C1:1");
  assertEquals([forward(), forward()], [["receipt of B for 20"], []]);
  pull("C1:2");
  assertEquals(forward(), []);
});

Deno.test("LogShipping.onReceipt() counts like an acknowledgement, but not against the primary that is up", () => {
  const { shipping, pull, forward } = setUp(["A1 SET a", "A1 SET b"], 3);
  const relay = (epoch: string, version: string) =>
    shipping.onReceipt({ type: "receipt", datacenter: B, epoch: epochOf(epoch), version: idsOf(version) });
  const progress = () => [shipping.sharedWith(B), shipping.backlogOf(B, 5000).writes];
  forward();
  relay("B1", "A1:1");
  assertEquals(progress(), [1, 1]);
  pull();
  assertEquals([progress(), forward()], [[1, 1], ["SET a, SET b"]]);
  relay("B1", "A1:2");
  assertEquals(progress(), [2, 0]);
  // It has lost its data.
  pull("", { epoch: "B2" });
  relay("B1", "A1:2");
  assertEquals([progress(), forward()], [[0, 2], ["SET a, SET b"]]);
});

Deno.test("LogShipping.tick() waits a second again in a new epoch, however long ago the last one was", () => {
  const { shipping, pull, forward } = setUp(["C1 SET a"], 3);
  pull();
  forward();
  shipping.clear();
  forward();
  pull();
  assertEquals([forward(1000), forward(1000)], [[], ["SET a"]]);
});

for (const [name, first, dropped] of [["dropped entries", "C1 SET a", 1], ["a placeholder", "C1 0", 0]] as const) {
  Deno.test(`LogShipping.tick() sends nothing of a datacenter after ${name}, until the gap is filled`, () => {
    const { replica, pull, forward } = setUp([first, "C1 SET b", "C2 SET c"], 3);
    if (dropped > 0) replica.log.drop(dropped);
    pull();
    assertEquals([forward(), forward(1000)], [[], []]);
    pull("C1:2");
    replica.add("C2 SET d");
    assertEquals([forward(1000), forward(1000)], [[], []]);
    pull("C1:2 C2:2");
    replica.add("C2 SET e");
    assertEquals([forward(1000), forward(1000)], [[], ["SET e"]]);
  });
}

// ---- Progress
Deno.test("LogShipping.sharedWith() advances when the entries that were concurrent with an acknowledgement arrive", () => {
  const { replica, shipping, pull } = setUp(["A1 SET a", "A1 SET b", "A1 SET c", "A1 SET d"]);
  assertEquals(shipping.sharedWith(B), 0);
  pull("A1:1 B1:1");
  assertEquals(shipping.sharedWith(B), 0);
  pull("A1:2 B1:1 C1:9");
  replica.add("B1 SET theirs");
  assertEquals(shipping.sharedWith(B), 2);
});

Deno.test("LogShipping.sharedWith() keeps advancing while the other datacenter is always ahead", () => {
  const { replica, shipping, pull } = setUp(["A1 SET a", "A1 SET b", "A1 SET c"]);
  pull("A1:1 B1:1");
  for (const round of [1, 2]) {
    pull(`A1:${round + 1} B1:${round + 1}`);
    replica.add("B1 SET theirs");
    assertEquals(shipping.sharedWith(B), round);
  }
});

Deno.test("LogShipping.sharedWith() waits until a third datacenter's entry is acknowledged, not only forwarded", () => {
  const { shipping, pull, forward } = setUp(["C1 SET a", "A1 SET b"], 3);
  pull("A1:2");
  assertEquals([forward(), forward(1000), shipping.sharedWith(B)], [[], ["SET a"], 0]);
  pull("A1:2 C1:1");
  assertEquals(shipping.sharedWith(B), 2);
});

Deno.test("LogShipping.receivedFrom() and hasAll() report the last acknowledgement of the newest shipment", () => {
  const { shipping, pull } = setUp([], 3);
  pull("A1:9");
  pull("A1:1", { peer: 11 });
  pull("A1:2", { peer: 11 });
  assertEquals([shipping.receivedFrom(B).ids, shipping.receivedFrom(C).ids], [idsOf("A1:2"), []]);
  assertEquals(shipping.hasAll(B, idsOf("A1:2 B1:5")), true);
  assertEquals([shipping.hasAll(B, idsOf("A1:3")), shipping.hasAll(C, [])], [false, false]);
});

Deno.test("LogShipping.haveAll() needs a majority in every other datacenter, behind a primary that is up", () => {
  const { replica, shipping, pull } = setUp([], 3);
  const progress = (version: string) => [shipping.haveMajorities, shipping.haveAll(idsOf(version))];
  pull("A1:2");
  pull("A1:1 B1:5", { peer: 20, epoch: "C1", isCommitted: false });
  assertEquals(progress("A1:1"), [false, false]);
  pull("A1:1 B1:5", { peer: 20, epoch: "C1" });
  assertEquals([progress("A1:1 B1:5"), progress("A1:2")], [[true, true], [true, false]]);
  replica.node.down.add(20);
  assertEquals(progress("A1:1"), [false, false]);
});

Deno.test("LogShipping.haveMajorities is true once the only other datacenter has a majority", () => {
  const { shipping, pull } = setUp();
  assertEquals(shipping.haveMajorities, false);
  pull();
  assertEquals(shipping.haveMajorities, true);
});

Deno.test("LogShipping.hasTheirEntries needs what each reachable datacenter had when its shipment began", () => {
  const { replica, shipping, pull } = setUp([], 3);
  for (const peer of [10, 11, 20, 21]) replica.node.down.add(peer);
  assertEquals(shipping.hasTheirEntries, false);
  pull("B1:1");
  pull("B1:2");
  assertEquals(shipping.hasTheirEntries, false);
  replica.add("B1 SET a");
  assertEquals(shipping.hasTheirEntries, true);
  replica.node.down.delete(21);
  assertEquals(shipping.hasTheirEntries, false);
});

/** At 1000 ms, with writes of this datacenter at 100, 200 and 400 ms. */
function withBacklog(datacenterCount = 2) {
  const test = setUp(["A1 100 SET a", "A1 200 SET b", "B1 300 SET c", "A1 400 SET d"], datacenterCount);
  test.replica.advance(1000);
  return test;
}

Deno.test("LogShipping.lagMs is the age of the oldest entry that the slowest datacenter lacks", () => {
  const { shipping, pull } = withBacklog(3);
  pull("A1:4");
  assertEquals(shipping.lagMs, 900);
  pull("A1:1", { peer: 20 });
  assertEquals(shipping.lagMs, 800);
  pull("A1:4", { peer: 21 });
  assertEquals(shipping.lagMs, 700);
  pull("A1:4 B1:1", { peer: 21 });
  assertEquals(shipping.lagMs, 0);
});

const backlogs: Record<string, { has?: string; cutMs?: number; dropped?: number; backlog: [number, number, boolean] }> =
  {
    "nothing for a datacenter that has everything": { has: "A1:4", backlog: [0, 0, false] },
    "the writes of this datacenter that are unacknowledged": { has: "A1:1", backlog: [2, 800, false] },
    "the age of its own write, and not that of an entry before it": { has: "A1:2", backlog: [1, 600, false] },
    "no loss if only the other's entries have left the log": { has: "A1:2", dropped: 3, backlog: [1, 600, false] },
    "writes that have left the log": { has: "", dropped: 1, backlog: [3, 800, true] },
    "the writes since the cut, without a shipment": { cutMs: 850, backlog: [2, 800, false] },
    "all writes after a long cut": { cutMs: 5000, backlog: [3, 900, false] },
    "no writes after a short cut": { cutMs: 10, backlog: [0, 0, false] },
    "that writes since the cut have left the log": { cutMs: 950, dropped: 1, backlog: [2, 800, true] },
    "no loss if only writes before the cut have left the log": { cutMs: 850, dropped: 1, backlog: [2, 800, false] },
  };
for (const [name, { has, cutMs = 0, dropped = 0, backlog }] of Object.entries(backlogs)) {
  Deno.test(`LogShipping.backlogOf() reports ${name}`, () => {
    const { replica, shipping, pull } = withBacklog();
    if (dropped > 0) replica.log.drop(dropped);
    if (has !== undefined) pull(has);
    const { writes, ms, exceedsLog } = shipping.backlogOf(B, cutMs);
    assertEquals([writes, ms, exceedsLog], backlog);
  });
}

Deno.test("LogShipping.backlogOf() counts again in a new epoch, whose log may have other entries", () => {
  const { replica, shipping } = withBacklog();
  assertEquals(shipping.backlogOf(B, 5000).writes, 3);
  replica.log.truncate(3);
  replica.add("B1 500 SET e");
  shipping.clear();
  assertEquals(shipping.backlogOf(B, 5000).writes, 2);
});

Deno.test("LogShipping.backlogOf() follows the acknowledgements, with the bytes of each origin's missing writes", () => {
  const { replica, shipping, pull } = setUp([], 3);
  const texts = Array.from({ length: 30 }, (_, i) => `${"ABC"[i % 3]}1 SET k${i} ${"x".repeat(1000)}`);
  const figures = () => {
    const { writes, bytes } = shipping.backlogOf(B, 0);
    return [writes, Math.round(bytes! / 1100)];
  };
  pull();
  replica.add(...texts.slice(0, 15));
  assertEquals(figures(), [10, 10]);
  replica.add(...texts.slice(15));
  pull("A1:4 C1:8");
  assertEquals(figures(), [10, 10]);
  pull("A1:28 C1:9");
  assertEquals(figures(), [1, 1]);
});
