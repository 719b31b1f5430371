import { assertEquals } from "@std/assert";
import type { EntryId } from "../../../../../../core/effects/effect.ts";
import { TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import type { Message } from "../../../../../../core/replication/messages/messages.ts";
import { Datacenters } from "../../../../../../core/replication/replica/datacenters/datacenters.ts";
import { settled } from "../../../../../support/settled.ts";
import { A, B, effectOf, epochOf, idsOf, TestReplica, textsOf } from "./test_replica.ts";

function statusOf(epoch: string | undefined, isDegraded = false): Message {
  const primary = epoch === undefined
    ? undefined
    : { epoch: epochOf(epoch), isDegraded, isConsistent: true, epochs: [] };
  return { type: "status", promised: 0, canVote: true, primary, isUnfit: false, room: undefined };
}
function pullOf(version: string, epoch = "B1"): Message {
  return { type: "pull", epoch: epochOf(epoch), number: 1, version: idsOf(version), isCommitted: true };
}

function setUp(replica = new TestReplica()) {
  const datacenters: Datacenters = new Datacenters(replica.with(() => datacenters));
  datacenters.primaryChanged();
  const { log } = replica;
  const takeSent = () => replica.sent.splice(0);
  /** Takes the sent pulls, each as its peer and its number. */
  const pulls = () =>
    takeSent().flatMap(({ peer, message }) => message.type === "pull" ? [[peer, message.number]] : []);
  /** Returns the acknowledgements that a flush sends. */
  function acks(): [readonly EntryId[], boolean][] {
    takeSent();
    datacenters.flush();
    return takeSent().flatMap(({ message }) => message.type === "pull" ? [[message.version, message.isCommitted]] : []);
  }
  const header = () => ({ epoch: log.epoch.epoch, number: 1 });
  const pulled = (...texts: string[]) => ({ type: "pulled" as const, ...header(), entries: texts.map(replica.entry) });
  const copied = (version: string) => ({
    type: "copied" as const,
    ...header(),
    copies: [effectOf("VALUE k")],
    overwrittenAt: [0],
    isChanged: [true],
    version: idsOf(version),
    isLast: true,
    hasAllKeys: false,
    timestamp: 1,
    claims: [0],
    needsSweep: false,
  });
  /** Returns the effects that a heartbeat after `ms` logs. */
  function tick(ms = 0): string[] {
    const { end } = log;
    replica.advance(ms);
    datacenters.tick();
    return log.slice(end).map(({ effects }) => textsOf(effects));
  }
  return { replica, datacenters, pulls, acks, pulled, copied, tick };
}
/** A primary that pulls from peer 10, and has sent its first acknowledgement. */
function pulling(replica = new TestReplica()) {
  const test = setUp(replica);
  test.datacenters.receive(10, statusOf("B1"));
  test.acks();
  return test;
}

// ---- Choosing a source
Deno.test("Datacenters pulls once from each new remote primary, and sends it its own status", () => {
  const { replica, datacenters, pulls } = setUp();
  replica.add("A1 SET a");
  datacenters.receive(10, statusOf("B1"));
  datacenters.receive(10, statusOf("B1"));
  const message = {
    type: "pull",
    epoch: epochOf("A1"),
    number: 1,
    version: idsOf("A1:1"),
    isCommitted: false,
  } as const;
  assertEquals([replica.sent.splice(0), replica.statusesSent, replica.flushes], [[{ peer: 10, message }], [10], 1]);
  datacenters.receive(10, statusOf("B2"));
  assertEquals([pulls(), replica.statusesSent], [[[10, 2]], [10, 10]]);
});

const sources: [name: string, first: Message, second: Message, down: number[], peer: number][] = [
  ["the newer epoch", statusOf("B1"), statusOf("B2"), [], 11],
  ["the newer epoch, whichever replica has it", statusOf("B2"), statusOf("B1"), [], 10],
  ["a majority over a newer epoch", statusOf("B1"), statusOf("B2", true), [], 10],
  ["a majority, whichever replica has it", statusOf("B2", true), statusOf("B1"), [], 11],
  ["a primary that is up", statusOf("B1"), statusOf("B2"), [11], 10],
];
for (const [name, first, second, down, peer] of sources) {
  Deno.test(`Datacenters.primaryChanged() pulls at once, and prefers ${name}`, () => {
    const { replica, datacenters, pulls } = setUp();
    replica.isPrimary = false;
    datacenters.primaryChanged();
    datacenters.receive(10, first);
    datacenters.receive(11, second);
    assertEquals([pulls(), replica.statusesSent, replica.log.isLeading], [[], [], false]);
    for (const peer of down) replica.node.down.add(peer);
    replica.isPrimary = true;
    datacenters.primaryChanged();
    assertEquals([pulls(), replica.log.isLeading], [[[peer, 1]], true]);
  });
}

Deno.test("Datacenters doesn't pull without a majority if its data may have entries that the log doesn't list", () => {
  const { replica, datacenters, pulls, tick } = setUp();
  replica.elect("A2", { isDegraded: true });
  replica.log.update({ isConsistent: false });
  datacenters.receive(10, statusOf("B1"));
  assertEquals(pulls(), []);
  replica.log.update({ isConsistent: true });
  tick();
  assertEquals(pulls(), [[10, 1]]);
});

const endings: Record<string, (datacenters: Datacenters) => void> = {
  "a new connection": (datacenters) => datacenters.opened(10),
  "the remote primary steps down": (datacenters) => datacenters.receive(10, statusOf(undefined)),
  "a new epoch here": (datacenters) => datacenters.primaryChanged(),
};
for (const [name, end] of Object.entries(endings)) {
  Deno.test(`Datacenters starts new shipments in both directions after ${name}`, () => {
    const { datacenters, pulls, tick } = pulling();
    datacenters.receive(10, pullOf(""));
    end(datacenters);
    tick();
    assertEquals(datacenters.shipping.haveMajorities, false);
    assertEquals(pulls(), name === "a new epoch here" ? [[10, 2]] : []);
    datacenters.receive(10, statusOf("B1"));
    assertEquals(pulls(), name === "a new epoch here" ? [] : [[10, 2]]);
  });
}

Deno.test("Datacenters talks only to replicas of other datacenters", () => {
  const { replica, datacenters } = setUp();
  for (const peer of [1, 11]) datacenters.opened(peer);
  datacenters.receive(1, statusOf("A2"));
  assertEquals(replica.statusesSent, [11]);
});

// ---- Sending
Deno.test("Datacenters answers a pull only as the primary, and checks the replies that waited for it", () => {
  const { replica, datacenters } = setUp();
  replica.add("A1 SET a");
  for (const isPrimary of [false, true]) {
    replica.isPrimary = isPrimary;
    datacenters.receive(10, pullOf(""));
    datacenters.flush();
    const count = Number(isPrimary);
    assertEquals([replica.sent.length, replica.flushes, replica.replyChecks], [count, count, count]);
  }
});

Deno.test("Datacenters.tick() forwards a third datacenter's entries", () => {
  const { replica, datacenters, tick } = setUp(new TestReplica(A, 3));
  replica.add("C1 SET a");
  datacenters.receive(10, pullOf(""));
  tick();
  tick(1000);
  assertEquals(replica.sent.map(({ peer, message }) => [peer, message.type]), [[10, "pulled"]]);
});

Deno.test("Datacenters does nothing if there is only one datacenter", () => {
  for (const count of [1, 2]) {
    const { replica, datacenters, tick } = setUp(new TestReplica(A, count));
    datacenters.onAck();
    datacenters.settle(["0:k"]);
    const hasOthers = count > 1;
    assertEquals([replica.flushes, tick(500).length], hasOthers ? [1, 1] : [0, 0]);
    assertEquals(
      [replica.log.isOwn?.(epochOf("A1")), replica.log.isOwn?.(epochOf("B1"))],
      hasOthers ? [true, false] : [undefined, undefined],
    );
    assertEquals([datacenters.settleNow(), datacenters.unsettledKeys], hasOthers ? [false, 1] : [true, 0]);
  }
});

// ---- Acknowledging
Deno.test("Datacenters.flush() acknowledges received entries once a majority has them", () => {
  const { replica, datacenters, acks, pulled } = pulling();
  replica.committed = 0;
  datacenters.receive(10, pulled("B1 SET a"));
  assertEquals(acks(), []);
  datacenters.receive(10, pulled("B1 SET b"));
  datacenters.receive(10, pulled("B1 SET c"));
  replica.committed = 1;
  assertEquals([acks(), acks()], [[[idsOf("B1:1"), true]], []]);
  datacenters.receive(10, pulled("B1 SET d"));
  replica.committed = 4;
  assertEquals([acks(), acks()], [[[idsOf("B1:3"), true], [idsOf("B1:4"), true]], []]);
});

Deno.test("Datacenters.flush() tells each new source that this datacenter has a majority", () => {
  const { datacenters, acks } = pulling();
  datacenters.receive(11, statusOf("B2"));
  assertEquals(acks(), [[[], true]]);
});

Deno.test("Datacenters.flush() without a majority acknowledges at once, but not as committed", () => {
  const { replica, datacenters, acks, pulled } = pulling();
  replica.committed = 0;
  datacenters.receive(10, pulled("B1 SET a"));
  acks();
  replica.log.truncate(0);
  replica.elect("A2", { isDegraded: true });
  replica.add("A2 SET b");
  datacenters.primaryChanged();
  assertEquals(acks(), [[idsOf("A2:1"), false]]);
});

// ---- Receiving
Deno.test("Datacenters applies and logs each pulled entry once, merged with newer writes", () => {
  const { replica, datacenters, pulled } = pulling();
  replica.add("A1 60 SET a");
  const message = pulled("B1 50 SET a", "B1 70 INCR b");
  datacenters.receive(10, message);
  datacenters.receive(10, message);
  assertEquals(replica.store.applied, ["INCR b"]);
  assertEquals(replica.log.slice(1).map(({ operations }) => textsOf(operations)), ["", "INCR b"]);
  assertEquals([replica.node.timestamps.next(), replica.log.lateEntries], [70 * TIMESTAMPS_PER_MS + 1, 0]);
});

const strays: Record<string, { from?: number; changes?: { epoch?: number; number?: number }; isPrimary?: boolean }> = {
  "from another replica": { from: 11 },
  "for another epoch": { changes: { epoch: epochOf("A0") } },
  "for another pull": { changes: { number: 0 } },
  "on a follower": { isPrimary: false },
};
for (const [name, { from = 10, changes, isPrimary = true }] of Object.entries(strays)) {
  Deno.test(`Datacenters ignores entries and values ${name}`, () => {
    const { replica, datacenters, pulled, copied } = pulling();
    replica.isPrimary = isPrimary;
    for (const message of [pulled("B1 SET a"), copied("B1:5")]) datacenters.receive(from, { ...message, ...changes });
    assertEquals([replica.store.applied, replica.log.end], [[], 0]);
  });
}

Deno.test("Datacenters records entries as sent before they are applied, and as late after stepping down", () => {
  const { replica, datacenters, pulled } = pulling();
  replica.store.isSlow = true;
  datacenters.receive(10, pulled("B1 SET a", "B1 SET b"));
  replica.isPrimary = false;
  datacenters.primaryChanged();
  assertEquals([replica.log.sent(0), replica.log.end], [idsOf("B1:2"), 0]);
  replica.store.answer();
  assertEquals([replica.log.end, replica.log.lateEntries], [2, 2]);
});

for (const type of ["entries", "values"]) {
  Deno.test(`Datacenters pulls again a second after the datastore has refused ${type}`, () => {
    const { replica, datacenters, pulls, pulled, copied, tick } = pulling();
    replica.store.isFull = true;
    datacenters.receive(10, type === "entries" ? pulled("B1 SET a") : copied("B1:1"));
    replica.store.isFull = false;
    datacenters.receive(10, pulled("B1 SET b"));
    assertEquals([replica.log.end, replica.log.sent(0).filter(({ epoch }) => epoch === epochOf("B1"))], [0, []]);
    tick(999);
    assertEquals(pulls(), []);
    tick(1);
    assertEquals(pulls(), [[10, 2]]);
  });
}

Deno.test("Datacenters takes back entries that this datacenter has lost only with a majority", () => {
  for (const isDegraded of [false, true]) {
    const { replica, datacenters, pulled } = pulling();
    replica.elect("A2", { isDegraded });
    datacenters.receive(10, pulled("A0 SET lost", "B1 SET b"));
    assertEquals(replica.store.applied, [isDegraded ? "SET b" : "SET lost; SET b"]);
  }
});

Deno.test("Datacenters applies values and entries in the order of their arrival, and acknowledges values", () => {
  const { replica, datacenters, acks, pulled, copied } = pulling();
  datacenters.receive(10, copied("B1:1"));
  assertEquals([replica.store.applied.splice(0), acks()], [["VALUE k"], [[idsOf("A1:1 B1:1"), true]]]);
  replica.entry("B1");
  replica.store.isSlow = true;
  for (const message of [pulled("B1 SET a"), pulled("B1 SET b"), copied("B1:3"), pulled("B1 SET c")]) {
    datacenters.receive(10, message);
  }
  replica.store.answer();
  assertEquals(replica.store.applied, ["SET a", "SET b", "VALUE k", "SET c"]);
});

const splits: [name: string, commands: string[], batches: string[]][] = [
  ["with changes of other keys", ["INCR a", "EXPIRED b"], ["INCR a; EXPIRED b"]],
  ["after earlier changes of its key", ["INCR a", "INCR b", "EXPIRED a", "EXPIRED b"], [
    "INCR a; INCR b",
    "EXPIRED a; EXPIRED b",
  ]],
  ["after a swap", ["SWAPDB 0 1", "INCR c", "EXPIRED a", "EXPIRED b"], ["SWAPDB 0 1; INCR c", "EXPIRED a; EXPIRED b"]],
];
for (const [name, commands, batches] of splits) {
  Deno.test(`Datacenters applies an expiration ${name}`, () => {
    const { replica, datacenters, pulled } = pulling();
    datacenters.receive(10, pulled(...commands.map((command) => `B1 ${command}`)));
    assertEquals(replica.store.applied, batches);
  });
}

// ---- Conflicts
const conflicts: [name: string, local: string, received: string, logged: string][] = [
  ["concurrent pushes", "A1 60 RPUSH k a", "B1 50 RPUSH k b", "EXISTS k"],
  ["a request for a snapshot", "A1 SET k", "B1 ASK k", "VALUE k"],
  ["a key with a differing source", "A1 SADD s", "B1 SUNIONSTORE k s", "EXISTS k"],
  ["a key that expired early", "A1 EXPIRED k", "B1 PEXPIREAT k 9000", "EXISTS k"],
  ["all keys after concurrent swaps", "A1 SWAPDB 0 1", "B1 SWAPDB 0 2", "VALUE scanned"],
];
for (const [name, local, received, logged] of conflicts) {
  Deno.test(`Datacenters.tick() settles ${name}`, async () => {
    const { replica, datacenters, pulled, tick } = pulling();
    replica.store.keys = ["scanned"];
    replica.add(local);
    datacenters.receive(10, pulled(received));
    const first = tick();
    await settled();
    assertEquals([...first, ...tick(500)], [logged]);
  });
}

Deno.test("Datacenters restores a key that expired early from a pulled snapshot", () => {
  const { replica, datacenters, pulled, tick } = pulling();
  datacenters.conflicts.expiredEarly("0:k", B);
  datacenters.receive(10, pulled("B1 SNAPSHOT k B1:1 #Infinity"));
  tick(1);
  assertEquals([replica.store.applied, datacenters.unsettledKeys], [["SNAPSHOT k B1:1 #Infinity"], 0]);
});

const indexings: Record<string, (test: ReturnType<typeof setUp>) => void> = {
  "at a heartbeat": ({ tick }) => tick(),
  "before its entries are dropped": ({ replica }) => replica.log.drop(2),
};
for (const [name, index] of Object.entries(indexings)) {
  Deno.test(`Datacenters notices ${name} that a server has expired a renewed key`, () => {
    const test = setUp();
    test.replica.add("B1 10 PEXPIREAT k 9000", "A1 20 GONE k");
    index(test);
    assertEquals(test.tick(500), ["EXISTS k"]);
  });
}

// ---- A new primary
Deno.test("Datacenters.primaryChanged() looks for conflicts, and forgets copied values and truncated writes", () => {
  const { replica, datacenters, copied, tick } = pulling();
  datacenters.receive(10, copied("B1:1"));
  replica.add("A1 RPUSH q a", "B2 RPUSH q b", "A1 50 SET truncated");
  tick();
  replica.log.truncate(replica.log.end - 1);
  replica.elect("A2");
  datacenters.primaryChanged();
  datacenters.changes.index.include(0, 0);
  assertEquals([datacenters.copied.includedIn("0:k"), datacenters.changes.index.get("0:truncated")], [[], undefined]);
  assertEquals(tick(3000), ["VALUE q"]);
});

Deno.test("Datacenters.primaryChanged() in front of a server remembers the renewals before its epoch", () => {
  const { replica, datacenters, tick } = setUp();
  replica.store.deletesExpired = true;
  replica.add("B1 10 PEXPIREAT k 9000");
  datacenters.primaryChanged();
  replica.add("A1 20 GONE k");
  assertEquals([tick(), tick(500)], [[], ["EXISTS k"]]);
});

Deno.test("Datacenters.primaryChanged() counts entries as applied that were sent to the datastore before a restart", () => {
  for (const hasRestarted of [false, true]) {
    const { replica: { log }, datacenters } = setUp();
    const id = idsOf("B1:3")[0]!;
    log.willApply(id.epoch, id.position);
    if (hasRestarted) log.addUncertainKeys([{ database: 0, key: "k" }]);
    datacenters.primaryChanged();
    assertEquals([log.has(id), log.sent(0).some(({ epoch }) => epoch === id.epoch)], [hasRestarted, false]);
  }
});

// ---- What the log keeps
Deno.test("Datacenters.watch() persists entries from well before a cut, until the other datacenter has them", () => {
  const { replica, datacenters } = setUp();
  const keptAfter = (ms: number) => {
    replica.add("A1 SET k");
    replica.advance(ms);
    datacenters.watch();
    return replica.store.keptAfter;
  };
  replica.node.down.add(10);
  assertEquals([keptAfter(0), keptAfter(2001), keptAfter(2000)], [undefined, undefined, undefined]);
  replica.node.down.add(11);
  assertEquals(keptAfter(1), 1);
  replica.node.down.clear();
  datacenters.receive(10, pullOf("A1:3"));
  assertEquals(keptAfter(1), 2);
  datacenters.receive(10, pullOf("A1:4"));
  assertEquals(keptAfter(1), undefined);
});

Deno.test("Datacenters makes a follower keep the entries that its primary hasn't released, however old", () => {
  const { replica, datacenters } = setUp();
  replica.add("A1 SET k", "A1 SET k", "A1 SET k");
  datacenters.receive(10, pullOf("A1:2"));
  const sharedAt = (committed: number) => (replica.committed = committed, datacenters.tick(), replica.log.lastShared);
  assertEquals([sharedAt(1), sharedAt(3)], [1, 2]);
  replica.isPrimary = false;
  replica.advance(1e7);
  datacenters.watch();
  assertEquals(replica.log.sharedWithOthers(), 2);
});

Deno.test("Datacenters.isFilled is false from a loss of data until it is recovered", () => {
  const replica = new TestReplica();
  replica.log.update({ isConsistent: false });
  const { datacenters } = setUp(replica);
  const isFilled = (isConsistent: boolean) => {
    replica.log.update({ isConsistent });
    datacenters.watch();
    return datacenters.isFilled;
  };
  assertEquals(datacenters.isFilled, false);
  datacenters.receive(10, pullOf("B1:1"));
  assertEquals(isFilled(true), false);
  replica.add("B1 SET a");
  assertEquals([isFilled(true), isFilled(false)], [true, false]);
  // A follower recovers from its own primary.
  replica.isPrimary = false;
  datacenters.primaryChanged();
  assertEquals(isFilled(true), true);
});
