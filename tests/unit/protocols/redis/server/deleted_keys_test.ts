import { assertEquals } from "@std/assert";
import { type Effect, EffectKind, type KeyName } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { DeletedKeys } from "../../../../../protocols/redis/server/deleted_keys.ts";
import { effect, increment, overwrite } from "../../../../support/log_entries.ts";

const keep = (key: string) => effect(EffectKind.Expiry, key);
/** Copies the key `source`. */
const copyTo = (key: string): Effect => ({ ...overwrite(key), readsOtherKeys: true });
const nameOf = (key: string): KeyName => ({ database: 0, key });

function test(...missing: readonly string[]) {
  const clock = { now: 0 };
  const keys = new DeletedKeys({
    keysReadBy: ({ keys }) => [...keys, "source"].map(nameOf),
    expiryOf: () => Infinity,
    onWrong: () => {},
    now: () => clock.now,
  });
  for (const key of missing) keys.addMissing({ ...nameOf(key), isEvicted: false });
  return {
    keys,
    clock,
    wrong: (ageMs = 0) => keys.takeWrong(ageMs).map(({ key }) => key),
    missing: () => [...keys.missing].map(({ key }) => key),
  };
}

Deno.test("DeletedKeys.takeWrong() returns keys that the log has changed since", () => {
  const { keys, wrong, missing } = test("a", "b", "c");
  keys.sent(EffectList.of([keep("a"), increment("b"), keep("other")]));
  assertEquals(wrong(), ["a", "b"]);
  assertEquals(wrong(), []);
  assertEquals(missing(), ["c"]);
});

Deno.test("DeletedKeys forgets keys that the log deletes or replaces", () => {
  const { keys, wrong, missing } = test("a", "b");
  keys.addWrong(nameOf("c"));
  keys.sent(EffectList.of([keep("a")]));
  keys.sent(EffectList.of([overwrite("a"), overwrite("b"), keep("b"), overwrite("c")]));
  assertEquals([wrong(), missing()], [[], []]);
});

Deno.test("DeletedKeys still knows the keys that refused effects would have replaced", () => {
  const { keys, wrong } = test("a", "b");
  keys.addWrong(nameOf("c"));
  keys.sent(EffectList.of([overwrite("a")]));
  keys.sent(EffectList.of([overwrite("b"), overwrite("c"), overwrite("other")]));
  keys.refused();
  assertEquals(wrong(), ["b", "c"]);
});

Deno.test("DeletedKeys finds copies of a deleted key", () => {
  const { keys, wrong, missing } = test("source");
  keys.sent(EffectList.of([copyTo("a")]));
  keys.sent(EffectList.of([copyTo("b"), overwrite("a")]));
  assertEquals([wrong(), missing()], [["b"], ["source"]]);
});

Deno.test("DeletedKeys.takeWrong() waits for the deletion in the log", () => {
  const { keys, clock, wrong } = test("a", "b");
  keys.sent(EffectList.of([increment("a")]));
  clock.now = 999;
  assertEquals(wrong(1000), []);
  keys.sent(EffectList.of([increment("b"), overwrite("a")]));
  clock.now = 1000;
  assertEquals(wrong(1000), ["b"]);
});
