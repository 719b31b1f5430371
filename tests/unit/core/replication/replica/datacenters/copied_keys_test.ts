import { assertEquals } from "@std/assert";
import { PLACEHOLDER_TIMESTAMP, TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import type { Message } from "../../../../../../core/replication/messages/messages.ts";
import { Change } from "../../../../../../core/replication/replica/datacenters/copy_rules.ts";
import { Rank } from "../../../../../../core/replication/log/ranks.ts";
import { settled } from "../../../../../support/settled.ts";
import { CopiedKeys } from "../../../../../../core/replication/replica/datacenters/copied_keys.ts";
import { A, B, C, effectOf, idsOf, TestReplica, textsOf } from "./test_replica.ts";

type Copied = Message & { type: "copied" };

/** Datacenter A or B, which receives the key `k` from the other one. */
function setUp(datacenter = A, isFilled = true) {
  const replica = new TestReplica(datacenter, 3);
  const { log } = replica;
  const calls: string[] = [];
  log.isOwn = replica.isOwn;
  log.sharedWithOthers = () => 0;
  const conflicts = {
    large: { receive: () => [], keep() {}, take: () => true },
    logging: <T>(merge: () => T) => merge(),
    copyEnded: () => void calls.push("ended"),
    add: (name: string, rank: number) => void calls.push(`count ${name} ${rank}`),
    settle: (name: string, rank?: number) => void calls.push(`settle ${name} ${rank}`),
    copied: (name: string) => void calls.push(`copied ${name}`),
  };
  const copied = new CopiedKeys(replica.with(() => ({ conflicts, isFilled })));
  /** Returns what was applied, what was logged as effects and as operations, and the calls that were made. */
  function take(changes: Partial<Copied> = {}, from = datacenter === A ? B : A) {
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
      claims: [Change.None],
      needsSweep: false,
      ...changes,
    };
    assertEquals(copied.isReadyFor(message, from), true);
    copied.take(message, from, (isRefused) => calls.push(isRefused ? "refused" : "done"));
    return {
      applied: replica.store.applied.splice(0).join(),
      logged: log.slice(end).map(({ effects, operations }) => [textsOf(effects), textsOf(operations)]),
      calls: calls.splice(0),
    };
  }
  /** Logs and drops a write of this datacenter. */
  function dropWrite(command: string): void {
    replica.add(`${"AB"[datacenter]}1 ${command}`);
    log.drop(log.end - log.after);
  }
  return { replica, copied, calls, take, dropWrite };
}

Deno.test("CopiedKeys.take() keeps the value of a key's home, unless that has lost data", () => {
  const cases = [[true, "", ""], [false, "", "VALUE k"], [true, "A1:5", "VALUE k"]] as const;
  for (const [isFilled, version, applied] of cases) {
    const { replica, take } = setUp(A, isFilled);
    Object.assign(replica.node, { homes: { masterOf: () => "here" } });
    assertEquals(take({ version: version === "" ? [] : idsOf(version) }).applied, applied);
  }
});

Deno.test("CopiedKeys.take() settles a key that both sides have changed with lost entries, as incomplete", () => {
  for (const [datacenter, applied] of [[A, ""], [B, "VALUE k"]] as const) {
    const { take, dropWrite } = setUp(datacenter);
    dropWrite("SET k");
    const taken = take({ claims: [Change.Lost] });
    assertEquals([taken.applied, taken.calls], [applied, [`count 0:k ${Rank.Incomplete}`, "done"]]);
  }
});

Deno.test("CopiedKeys.take() in a cache deletes a key in doubt, in all datacenters", () => {
  const { replica, take } = setUp();
  Object.assign(replica.store, { isCache: true });
  replica.add("A1 SET k");
  assertEquals(take({ claims: [Change.Lost] }).logged, [["DEL k", "DEL k"]]);
});

Deno.test("CopiedKeys sweeps the keys that haven't arrived, apart from those that changed here during the scan", async () => {
  const { replica, copied, calls, take } = setUp();
  replica.store.keys = ["k", "deleted", "created"];
  take();
  replica.add("A1 SET created");
  take({ copies: [], version: idsOf("A1:2 B1:5"), isLast: true, needsSweep: true });
  assertEquals([copied.isPaused(B), replica.log.has(idsOf("B1:5")[0]!)], [true, false]);
  for (let step = 0; step < 10; step++, await settled()) replica.advance(1);
  assertEquals([replica.store.applied, calls], [["DEL deleted"], [`settle 0:created ${Rank.Replayed}`, "ended"]]);
  assertEquals([copied.isPaused(B), replica.log.has(idsOf("B1:5")[0]!), replica.node.repairs], [false, true, []]);
});

Deno.test("CopiedKeys sweeps no key that a lost entry has changed", async () => {
  const { replica, take, dropWrite } = setUp();
  replica.store.keys = ["deleted", "created"];
  dropWrite("SET created");
  take({ copies: [] });
  take({ copies: [], version: idsOf("A1:1 B1:5"), isLast: true, needsSweep: true });
  for (let step = 0; step < 10; step++, await settled()) replica.advance(1);
  assertEquals([replica.store.applied, replica.node.repairs], [["DEL deleted"], []]);
});

const unswept: Record<string, (test: ReturnType<typeof setUp>) => Partial<Copied> | void> = {
  "this log has lost entries and the names of their keys": ({ dropWrite, replica: { log } }) => {
    log.needsNames = () => false;
    dropWrite("SET other");
  },
  "this datacenter has flushed": ({ replica }) => replica.add("A1 FLUSHALL"),
  "this datacenter has lost its data": () => ({ version: idsOf("A1:9") }),
  "entries of a third datacenter are yet to come": () => ({ version: idsOf("C1:9") }),
  "the sender has version 0.7": () => ({ needsSweep: undefined }),
};
for (const [reason, prepare] of Object.entries(unswept)) {
  Deno.test(`CopiedKeys requests a repair instead of a sweep if ${reason}`, () => {
    const test = setUp();
    const { calls } = test.take({ copies: [], isLast: true, needsSweep: true, ...prepare(test) ?? {} });
    assertEquals([calls, test.replica.node.repairs.length], [["ended", "done"], 1]);
  });
}

const replays: Record<
  string,
  { logged: string[]; has?: string; dropped?: number; applied: string; rank?: number }
> = {
  "replays missing changes, oldest first and in their late form": {
    logged: ["A1 30 XADD k", "C1 20 INCR k; EXACT k", "A1 40 INCR other"],
    applied: "VALUE k; INCR k; late XADD k",
    rank: Rank.Replayed,
  },
  "replays a flush as a deletion": {
    logged: ["A1 20 FLUSHDB 0", "A1 30 FLUSHDB 1", "A1 40 INCR k"],
    applied: "VALUE k; DEL k; INCR k",
    rank: Rank.Replayed,
  },
  "settles a value that it can't replay a swap on": {
    logged: ["A1 20 SWAPDB 0 1"],
    applied: "VALUE k",
    rank: Rank.Replayed,
  },
  "doesn't replay what the value includes": {
    logged: ["A1 20 INCR k"],
    has: "A1:1",
    applied: "VALUE k",
  },
  "doesn't replay what the value has overwritten": { logged: ["A1 5 INCR k"], applied: "VALUE k" },
  "doesn't replay an expiration": { logged: ["A1 20 EXPIRED k"], applied: "VALUE k" },
  "settles a value that lacks dropped entries of a third datacenter": {
    logged: ["C1 20 INCR k"],
    dropped: 1,
    applied: "VALUE k",
    rank: Rank.Incomplete,
  },
  "settles a value that lacks a third datacenter's resync": {
    logged: ["C1 0"],
    applied: "VALUE k",
    rank: Rank.Incomplete,
  },
  "trusts a value that has a third datacenter's resync": {
    logged: ["C1 0"],
    has: "C1:1",
    applied: "VALUE k",
  },
  "trusts a value that lacks a third datacenter's other keys": {
    logged: ["C1 20 SET other"],
    applied: "VALUE k",
  },
};
for (const [name, { logged, has = "", dropped = 0, applied, rank }] of Object.entries(replays)) {
  Deno.test(`CopiedKeys.take() ${name}`, () => {
    const { replica, take } = setUp();
    replica.add(...logged);
    if (dropped > 0) replica.log.drop(dropped);
    const call = rank === Rank.Incomplete ? "count" : "settle";
    assertEquals(take({ version: idsOf(has), overwrittenAt: [10 * TIMESTAMPS_PER_MS] }), {
      applied,
      logged: [["", applied]],
      calls: [rank === undefined ? "copied 0:k" : `${call} 0:k ${rank}`, "done"],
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
  take({ version: idsOf("C1:3") }, C);
  assertEquals(copied.includedIn("0:k"), idsOf("C1:3"));
  assertEquals(take().calls, [`count 0:k ${Rank.Incomplete}`, "done"]);
  take({ version: idsOf("C1:3") }, C);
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
  assertEquals(receive("C1 100 INCR k"), ["INCR k", [`settle 0:k ${Rank.Replayed}`]]);
  assertEquals(receive("C1 101 INCR k"), ["INCR k", []]);
});
