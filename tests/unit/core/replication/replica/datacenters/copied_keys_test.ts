import { assertEquals } from "@std/assert";
import { PLACEHOLDER_TIMESTAMP, TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import type { Message, ValueTime } from "../../../../../../core/replication/messages/messages.ts";
import { Claim } from "../../../../../../core/replication/replica/datacenters/claims.ts";
import { CopiedKeys } from "../../../../../../core/replication/replica/datacenters/copied_keys.ts";
import { A, B, effectOf, idsOf, TestReplica, textsOf } from "./test_replica.ts";

type Copied = Message & { type: "copied" };

/** Datacenter A or B, which receives the key `k` from the other one. */
function setUp(datacenter = A, isFilled = true) {
  const replica = new TestReplica(datacenter, 3);
  const { log } = replica;
  const calls: string[] = [];
  log.isOwn = replica.isOwn;
  log.sharedWithOthers = () => 0;
  const conflicts = {
    copyEnded: () => void calls.push("ended"),
    settle: (name: string) => void calls.push(`settle ${name}`),
    copied: (name: string) => void calls.push(`copied ${name}`),
  };
  const copied = new CopiedKeys(replica.with(() => ({ conflicts, isFilled })));
  /** Returns what was applied, what was logged as effects and as operations, and the calls that were made. */
  function take(changes: Partial<Copied> = {}, from = datacenter === A ? 10 : 0) {
    const { end } = log;
    const message: Copied = {
      type: "copied",
      epoch: log.epoch.epoch,
      number: 1,
      copies: [effectOf("VALUE k")],
      overwrittenAt: [0],
      isChanged: [true],
      version: [],
      isLast: false,
      hasAllKeys: false,
      timestamp: 100 * TIMESTAMPS_PER_MS,
      claims: [Claim.None],
      ...changes,
    };
    copied.take(message, from, (isRefused) => calls.push(isRefused ? "refused" : "done"));
    return {
      applied: replica.store.applied.splice(0).join(),
      logged: log.slice(end).map(({ effects, operations }) => [textsOf(effects), textsOf(operations)]),
      calls: calls.splice(0),
    };
  }
  /** Logs and drops a write of this datacenter. After a flush, it isn't known which keys have changed. */
  function dropWrite(command: string): void {
    replica.add(`${"AB"[datacenter]}1 ${command}`);
    log.drop(log.end - log.after);
  }
  return { replica, copied, calls, take, dropWrite };
}

const WRITES = { no: "SET other", yes: "SET k", unknown: "SWAPDB 0 1" };
const FLAGS = { no: false, yes: true, unknown: undefined };
type Changed = keyof typeof WRITES;
const LOGGED = { received: [["", "VALUE k"]], local: [], "local, logged again": [["VALUE k", ""]] };

const winners: [datacenter: number, here: Changed, there: Changed, winner: keyof typeof LOGGED][] = [
  [A, "no", "yes", "received"],
  [A, "no", "no", "received"],
  [B, "yes", "no", "local"],
  [A, "yes", "yes", "local, logged again"],
  [B, "yes", "yes", "local, logged again"],
  [B, "yes", "unknown", "local, logged again"],
  [A, "unknown", "yes", "received"],
  [B, "unknown", "no", "local"],
  [A, "unknown", "unknown", "local"],
  [B, "unknown", "unknown", "received"],
];
for (const [datacenter, here, there, winner] of winners) {
  Deno.test(`CopiedKeys.take() in ${"AB"[datacenter]}, changed here: ${here}, there: ${there}; value: ${winner}`, () => {
    const { take, dropWrite } = setUp(datacenter);
    dropWrite(WRITES[here]);
    const { applied, logged } = take({ isChanged: [FLAGS[there]] });
    assertEquals([applied, logged], [winner === "received" ? "VALUE k" : "", LOGGED[winner]]);
  });
}

Deno.test("CopiedKeys.take() keeps the value of a key's home, unless that has lost data", () => {
  const cases = [[true, "", ""], [false, "", "VALUE k"], [true, "A1:5", "VALUE k"]] as const;
  for (const [isFilled, version, applied] of cases) {
    const { replica, take } = setUp(A, isFilled);
    Object.assign(replica.node, { homes: { masterOf: () => "here" } });
    assertEquals(take({ version: version === "" ? [] : idsOf(version) }).applied, applied);
  }
});

Deno.test("CopiedKeys.take() outside a key's home asks for its value, and never logs its own", () => {
  const { replica, take, dropWrite } = setUp(B);
  Object.assign(replica.node, { homes: { masterOf: () => "away" } });
  dropWrite("SET k");
  assertEquals(take(), { applied: "", logged: [], calls: ["settle 0:k", "done"] });
});

/** The time of a value that is based on the sender's first entry. All arguments are in ms. */
function timeOf(ms: number, { bound = 0, changed = ms } = {}) {
  const [timestamp, changedAt] = [ms * TIMESTAMPS_PER_MS, changed * TIMESTAMPS_PER_MS];
  return { ...idsOf("B1:1")[0]!, timestamp, bound: bound * TIMESTAMPS_PER_MS, changedAt };
}
const timed: Record<string, { lost: string[]; time: ValueTime; has?: string; applied: string; isSettled?: boolean }> = {
  "adopts a later overwrite": { lost: ["10 SET k"], time: timeOf(20), applied: "VALUE k" },
  "keeps a later overwrite": { lost: ["30 SET k"], time: timeOf(20), applied: "" },
  "keeps a later overwrite of a key that was never overwritten there": {
    lost: ["30 SET k"],
    time: timeOf(0),
    applied: "",
  },
  "keeps an overwrite that is later than all that the sender has forgotten": {
    lost: ["30 SET k"],
    time: timeOf(0, { bound: 20 }),
    applied: "",
  },
  "adopts an overwrite that is later than all that this log has forgotten": {
    lost: ["10 SWAPDB 0 1"],
    time: timeOf(20),
    applied: "VALUE k",
  },
  "adopts a value whose sender has forgotten an overwrite that both have": {
    lost: ["30 SET k", "31 SET other"],
    has: "1",
    time: timeOf(0, { changed: 40 }),
    applied: "VALUE k",
  },
  "keeps the absence of a key that was flushed later": { lost: ["30 FLUSHALL"], time: timeOf(20), applied: "" },
  "adopts a value that has changed since a flush": {
    lost: ["10 FLUSHALL"],
    time: timeOf(0, { changed: 20 }),
    applied: "VALUE k",
  },
  "settles a kept value that lacks later changes": {
    lost: ["30 SET k"],
    time: timeOf(20, { changed: 40 }),
    applied: "",
    isSettled: true,
  },
  "settles an adopted value that lacks later changes": {
    lost: ["30 INCR k"],
    time: timeOf(20),
    applied: "VALUE k",
    isSettled: true,
  },
  "keeps the value that changed last": {
    lost: ["30 INCR k"],
    time: timeOf(0, { changed: 20 }),
    applied: "",
    isSettled: true,
  },
  "adopts the value that changed last": {
    lost: ["10 INCR k"],
    time: timeOf(0, { changed: 20 }),
    applied: "VALUE k",
    isSettled: true,
  },
};
for (const [name, { lost, time, has, applied, isSettled = false }] of Object.entries(timed)) {
  Deno.test(`CopiedKeys.take() ${name}, whatever the datacenters' names`, () => {
    for (const [own, other] of [[A, B], [B, A]] as const) {
      const { take, dropWrite } = setUp(own);
      lost.forEach(dropWrite);
      const times = [{ ...time, ...idsOf(`${"AB"[other]}1:1`)[0]! }];
      const taken = take({ times, version: idsOf(has ? `${"AB"[own]}1:${has}` : "") });
      assertEquals([taken.applied, taken.calls.includes("settle 0:k")], [applied, isSettled]);
      assertEquals(taken.logged, applied === "" ? [] : LOGGED.received);
    }
  });
}

Deno.test("CopiedKeys.without() skips changes before a lost overwrite, or before that of an adopted value", () => {
  for (const where of ["lost", "adopted", "adopted by a predecessor", "adopted and lost"]) {
    const { replica, replica: { log }, copied, take, dropWrite } = setUp();
    const receive = (text: string) => textsOf(copied.without(replica.entry(text)).operations);
    receive("C1 1 SET k");
    if (where === "lost") dropWrite("20 SET k");
    else take({ times: [timeOf(20)] });
    if (where === "adopted and lost") log.drop(1);
    if (where !== "adopted") copied.clear();
    assertEquals([receive("C1 10 SET k; SET other"), receive("C1 30 SET k")], ["SET other", "SET k"], where);
  }
});

Deno.test("CopiedKeys.clear() settles the keys whose requests the log has lost", () => {
  const { copied, calls, dropWrite } = setUp();
  ["ASK k", "ASK settled", "SNAPSHOT settled A1:2", "SET other"].forEach(dropWrite);
  copied.clear();
  assertEquals(calls, ["settle 0:k"]);
});

Deno.test("CopiedKeys.take() gives way to the earlier datacenter if a value that was logged again is dropped too", () => {
  for (const [datacenter, isCleared, applied] of [[A, false, ""], [B, false, "VALUE k"], [B, true, ""]] as const) {
    const { copied, take, dropWrite } = setUp(datacenter);
    dropWrite("SET k");
    take();
    dropWrite("SET other");
    if (isCleared) copied.clear();
    const second = take();
    assertEquals([second.applied, second.calls], [applied, applied === "" ? ["done"] : ["settle 0:k", "done"]]);
  }
});

Deno.test("CopiedKeys.take() follows the higher claim if it isn't known what has changed here", () => {
  const unknown = setUp();
  unknown.dropWrite("SWAPDB 0 1");
  assertEquals(unknown.take({ isChanged: [undefined], claims: [Claim.None] }).applied, "");
  assertEquals(unknown.take({ isChanged: [undefined], claims: [Claim.Perhaps] }).applied, "VALUE k");
  unknown.replica.add("A1 INCR k");
  assertEquals(unknown.take({ claims: [Claim.Likely] }).applied, "");

  const restarted = setUp();
  restarted.replica.add("A1 0 LOST k");
  restarted.replica.elect("A2");
  assertEquals(restarted.take({ claims: [Claim.None] }).applied, "");
  assertEquals(restarted.take({ claims: [Claim.Logged] }).applied, "VALUE k");
});

const replays: Record<
  string,
  { logged: string[]; has?: string; dropped?: number; applied: string; isSettled: boolean }
> = {
  "replays missing changes, oldest first and in their late form": {
    logged: ["A1 30 XADD k", "C1 20 INCR k; EXACT k", "A1 40 INCR other"],
    applied: "VALUE k; INCR k; late XADD k",
    isSettled: true,
  },
  "doesn't replay what the value includes": {
    logged: ["A1 20 INCR k"],
    has: "A1:1",
    applied: "VALUE k",
    isSettled: false,
  },
  "doesn't replay what the value has overwritten": { logged: ["A1 5 INCR k"], applied: "VALUE k", isSettled: false },
  "doesn't replay an expiration": { logged: ["A1 20 EXPIRED k"], applied: "VALUE k", isSettled: false },
  "settles a value that lacks dropped entries of a third datacenter": {
    logged: ["C1 20 INCR k"],
    dropped: 1,
    applied: "VALUE k",
    isSettled: true,
  },
  "settles a value that lacks a third datacenter's resync": { logged: ["C1 0"], applied: "VALUE k", isSettled: true },
  "trusts a value that has a third datacenter's resync": {
    logged: ["C1 0"],
    has: "C1:1",
    applied: "VALUE k",
    isSettled: false,
  },
  "trusts a value that lacks a third datacenter's other keys": {
    logged: ["C1 20 SET other"],
    applied: "VALUE k",
    isSettled: false,
  },
};
for (const [name, { logged, has = "", dropped = 0, applied, isSettled }] of Object.entries(replays)) {
  Deno.test(`CopiedKeys.take() ${name}`, () => {
    const { replica, take } = setUp();
    replica.add(...logged);
    if (dropped > 0) replica.log.drop(dropped);
    assertEquals(take({ version: idsOf(has), overwrittenAt: [10 * TIMESTAMPS_PER_MS], claims: [Claim.None] }), {
      applied,
      logged: [["", applied]],
      calls: [isSettled ? "settle 0:k" : "copied 0:k", "done"],
    });
  });
}

Deno.test("CopiedKeys.take() replays on each batch what that batch lacks", () => {
  const { replica, take } = setUp();
  replica.add("A1 INCR k");
  take();
  replica.add("A1 SADD k");
  assertEquals(take({ version: idsOf("A1:1") }).applied, "VALUE k; SADD k");
});

Deno.test("CopiedKeys.take() judges each resync by its own version", () => {
  for (const ending of ["last batch", "new primary"]) {
    const { replica, copied, take } = setUp();
    replica.add("A1 INCR k");
    take({ version: idsOf("A1:1"), isLast: ending === "last batch" });
    if (ending === "new primary") copied.clear();
    assertEquals(take().applied, "VALUE k; INCR k", ending);
  }
});

Deno.test("CopiedKeys.take() settles a value that lacks what an earlier copy included", () => {
  const { copied, take } = setUp();
  take({ version: idsOf("C1:3") }, 20);
  assertEquals(copied.includedIn("0:k"), idsOf("C1:3"));
  assertEquals(take().calls, ["settle 0:k", "done"]);
  take({ version: idsOf("C1:3") }, 20);
  copied.clear();
  assertEquals(copied.includedIn("0:k"), []);
});

Deno.test("CopiedKeys.take() ends with placeholders for the sender's entries, or for all after a full copy", () => {
  for (const [hasAllKeys, included] of [[false, "B1:5"], [true, "B1:5 C1:3"]] as const) {
    const { replica, take } = setUp();
    replica.add("A1 SET k");
    const { calls } = take({ copies: [], version: idsOf("A1:1 B1:5 C1:3"), isLast: true, hasAllKeys });
    assertEquals(calls, ["ended", "done"]);
    assertEquals(
      replica.log.slice(1).map(({ id, timestamp }) => [id, timestamp]),
      idsOf(included).map((id) => [id, PLACEHOLDER_TIMESTAMP]),
    );
  }
});

Deno.test("CopiedKeys.take() logs nothing if the datastore refuses the values", () => {
  const { replica, take } = setUp();
  replica.store.isFull = true;
  const { logged, calls } = take({ version: idsOf("B1:5"), isLast: true });
  assertEquals([logged, calls.at(-1)], [[], "refused"]);
});

Deno.test("CopiedKeys.take() logs values with a later timestamp than theirs, and as late after stepping down", () => {
  const { replica, take } = setUp();
  take({ timestamp: 900 });
  assertEquals([replica.log.newestTimestamp, replica.log.lateEntries], [901, 0]);
  replica.isPrimary = false;
  take();
  assertEquals(replica.log.lateEntries, 1);
});

Deno.test("CopiedKeys.without() skips changes that a value includes, and settles older ones that it lacks", () => {
  const { replica, copied, calls, take } = setUp();
  take({ version: idsOf("C1:1") });
  const receive = (text: string) => [textsOf(copied.without(replica.entry(text)).operations), calls.splice(0)];
  assertEquals(receive("C1 50 INCR k; INCR other"), ["INCR other", []]);
  assertEquals(receive("C1 100 INCR k"), ["INCR k", ["settle 0:k"]]);
  assertEquals(receive("C1 101 INCR k"), ["INCR k", []]);
});
