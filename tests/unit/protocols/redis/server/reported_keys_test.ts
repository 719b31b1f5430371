/** The server and the order in which its answers arrive are simulated: commands, queries and reports in any order. */
import { assertEquals } from "@std/assert";
import { type Effect, EffectKind, type KeyName } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { RecentOverwrites } from "../../../../../protocols/redis/server/recent_overwrites.ts";
import { ReportedKeys } from "../../../../../protocols/redis/server/reported_keys.ts";
import { effect, increment, overwrite } from "../../../../support/log_entries.ts";

const keyOf = (key: string, database = 0): KeyName => ({ database, key });
const reportOf = (key: string) => ({ ...keyOf(key), isEvicted: false });
const noReply = new Reply();

class Test {
  now = 5000;
  readonly existing = new Set<string>();
  /** Queries that the server hasn't answered. */
  readonly waiting: (() => void)[] = [];
  readonly asked: string[] = [];
  unextended: readonly KeyName[] = [];
  /** Of the keys that are replaced. */
  expiresAt = Infinity;
  readonly keys: ReportedKeys = new ReportedKeys({
    countKeys: (keys, counted) => {
      this.asked.push(keys.map(({ key }) => key).join(" "));
      this.waiting.push(() => counted(keys.filter(({ key }) => this.existing.has(key)).length));
    },
    copyValues: (keys, copied) =>
      void this.waiting.push(() =>
        copied(keys.map(({ key }) => this.existing.has(key) ? overwrite(key) : this.#deletion(key)))
      ),
    deletionOf: ({ key }) => this.#deletion(key),
    expiryOf: () => this.expiresAt,
    keysOf: ({ keys }) => [...keys, "source"].map((key) => keyOf(key)),
    findMissed: () => this.unextended,
    onChanges: () => {},
    onWrong: () => {},
    now: () => this.now,
    wall: () => this.now,
    overwrites: new RecentOverwrites(() => this.now),
  });

  #deletion(key: string): Effect {
    return { ...overwrite(key), bytes: new Uint8Array([0]) };
  }
  answer(): void {
    while (this.waiting.length > 0) this.waiting.shift()!();
  }
  /** What gets into the log with the next command: `a`, or `-a` for a deletion. */
  logged(): string[] {
    const effects = new EffectList();
    this.keys.takeUnlogged(effects);
    return effects.decode().map(({ keys, bytes }) => `${bytes.length === 1 ? "-" : ""}${keys[0]}`);
  }
  wrong(ageMs = 1): string[] {
    return this.keys.takeWrong(ageMs).map(({ key }) => key);
  }
  apply(...effects: readonly Effect[]): void {
    this.keys.sent(EffectList.of(effects));
    this.keys.applied(noReply);
  }
}

Deno.test("ReportedKeys logs on the primary what a reported key is now", () => {
  const test = new Test();
  const { keys, existing } = test;
  keys.lead();
  existing.add("written again");
  for (const key of ["gone", "written again", "other"]) keys.add(reportOf(key));
  assertEquals(test.logged(), []);
  test.answer();
  assertEquals(test.logged(), ["-gone"]);
  test.answer();
  assertEquals(test.logged(), ["written again", "-other"]);
});

Deno.test("ReportedKeys asks for many keys at once, and copies few values", () => {
  const test = new Test();
  const { keys, existing, asked } = test;
  keys.lead();
  for (let i = 0; i < 20_000; i++) keys.add(reportOf(`${i}`));
  existing.add("3000");
  const logged = new Set<string>();
  while (logged.size < 20_000) {
    test.answer();
    for (const key of test.logged()) logged.add(key);
  }
  assertEquals(logged.has("3000") && logged.has("-3001"), true);
  assertEquals(asked.length < 300, true, `${asked.length} queries`);
  assertEquals(Math.max(...asked.map((keys) => keys.split(" ").length)), 4000);
});

Deno.test("ReportedKeys drops reports above its limit, and counts them", () => {
  const { keys } = new Test();
  for (let i = 0; i < 250_011; i++) keys.add(reportOf(`${i}`));
  // The first one was asked for.
  assertEquals(keys.droppedCount, 10);
});

Deno.test("ReportedKeys asks the primary's server again for a key that other datacenters have changed since", () => {
  const test = new Test();
  const { keys, existing } = test;
  keys.lead();
  keys.add(reportOf("a"));
  // The answer to the first query belongs in front of this, which gets into the log before it.
  keys.sent(EffectList.of([overwrite("a")]));
  test.waiting.shift()!();
  assertEquals(test.logged(), []);
  existing.add("a");
  test.answer();
  keys.sent(EffectList.of([increment("a")]));
  assertEquals(test.logged(), []);
  test.answer();
  assertEquals(test.logged(), ["a"]);
});

Deno.test("ReportedKeys logs keys again that were derived from an expired one", () => {
  const test = new Test();
  const { keys, existing } = test;
  keys.lead();
  existing.add("copy");
  keys.noteDerived([{ ...overwrite("copy"), readsOtherKeys: true }]);
  keys.add(reportOf("source"));
  test.answer();
  assertEquals(test.logged(), ["-source"]);
  test.answer();
  assertEquals(test.logged(), ["copy"]);
});

Deno.test("ReportedKeys logs a key that was derived while its source was being queried", () => {
  const test = new Test();
  const { keys, existing } = test;
  keys.lead();
  existing.add("source").add("copy");
  keys.add(reportOf("source"));
  test.waiting.shift()!();
  keys.noteDerived([{ ...overwrite("copy"), readsOtherKeys: true }]);
  test.answer();
  assertEquals(test.logged(), ["source"]);
  test.answer();
  assertEquals(test.logged(), ["copy"]);
});

Deno.test("ReportedKeys trusts a follower's key that the log has replaced, before or after the report", () => {
  const test = new Test();
  const { keys, existing } = test;
  existing.add("a").add("b");
  test.apply(overwrite("a"));
  keys.add(reportOf("a"));
  keys.add(reportOf("b"));
  test.answer();
  test.apply(overwrite("b"));
  assertEquals(test.wrong(), []);
});

Deno.test("ReportedKeys doesn't trust a replaced key that may have expired since", () => {
  const test = new Test();
  const { keys, existing } = test;
  existing.add("a").add("b");
  test.expiresAt = test.now + 100;
  test.apply(overwrite("a"), overwrite("b"), overwrite("c"));
  test.now += 79;
  keys.add(reportOf("a"));
  test.answer();
  assertEquals(test.wrong(), []);
  test.now++;
  keys.add(reportOf("b"));
  test.answer();
  test.expiresAt = Infinity;
  test.apply(overwrite("c"), effect(EffectKind.Expiry, "c"));
  existing.add("c");
  keys.add(reportOf("c"));
  test.answer();
  test.now += 10;
  assertEquals(test.wrong(), ["b", "c"]);
});

Deno.test("ReportedKeys finds a follower's keys that were written too late", () => {
  const test = new Test();
  const { keys, existing } = test;
  // The write created a new value, before the report came.
  test.apply(increment("a"));
  existing.add("a");
  keys.add(reportOf("a"));
  test.answer();
  // It comes after the report, or between the query and its answer.
  keys.add(reportOf("b"));
  test.answer();
  keys.add(reportOf("c"));
  test.apply(increment("b"), increment("c"));
  test.answer();
  // The server says that there was no such key.
  test.unextended = [keyOf("d")];
  test.apply(effect(EffectKind.Expiry, "d"));
  test.now += 10;
  assertEquals(test.wrong(11), []);
  assertEquals(test.wrong(10).sort(), ["a", "b", "c", "d"]);
  assertEquals(test.wrong(), []);
});

Deno.test("ReportedKeys returns evicted keys once, unless the log has changed them since", () => {
  const test = new Test();
  const { keys } = test;
  test.apply(overwrite("a"));
  for (const key of ["a", "b", "c"]) keys.add({ ...keyOf(key), isEvicted: true });
  keys.add(reportOf("expired"));
  test.answer();
  test.apply(overwrite("c"));
  assertEquals(keys.takeEvicted().map(({ key }) => key), ["a", "b"]);
  assertEquals(keys.takeEvicted(), []);
});

Deno.test("ReportedKeys.lead() has the new primary log what its server lacks", () => {
  const test = new Test();
  const { keys } = test;
  keys.add(reportOf("a"));
  test.answer();
  keys.lead();
  test.answer();
  assertEquals(test.logged(), ["-a"]);
});

Deno.test("ReportedKeys finds a key wrong that was changed after it had got a value whose time had passed", () => {
  const test = new Test();
  for (const [key, lifeMs] of [["late", -1], ["in time", 100]] as const) {
    test.expiresAt = test.now + lifeMs;
    test.existing.add(key);
    test.apply(overwrite(key), increment(key));
    test.answer();
  }
  assertEquals(test.wrong(0), ["late"]);
});
