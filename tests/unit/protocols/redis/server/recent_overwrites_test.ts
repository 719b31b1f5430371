import { assertEquals } from "@std/assert";
import { encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { RecentOverwrites } from "../../../../../protocols/redis/server/recent_overwrites.ts";

Deno.test("RecentOverwrites.has() finds a key for a second, unless it expires", () => {
  const clock = { now: 0 };
  const overwrites = new RecentOverwrites(() => clock.now);
  const expiries = { "a": Infinity, "\xff\x00": 5000, ["x".repeat(1000)]: 520 };
  overwrites.begin();
  for (const [key, expiresAt] of Object.entries(expiries)) {
    overwrites.add(2, encodeLatin1(`..${key}.`), 2, 2 + key.length, expiresAt);
  }
  const found = (database: number) => Object.keys(expiries).map((key) => overwrites.has({ database, key }));
  assertEquals(found(2), [true, true, true]);
  assertEquals(found(1), [false, false, false]);
  assertEquals(overwrites.has({ database: 2, key: "b" }), false);
  clock.now = 500;
  assertEquals(found(2), [true, true, false]);
  clock.now = 1000;
  assertEquals(found(2), [false, false, false]);
});

Deno.test("RecentOverwrites.has() tells apart long keys that differ in any one byte", () => {
  const overwrites = new RecentOverwrites(() => 0);
  const key = "x".repeat(200);
  overwrites.begin();
  overwrites.add(0, encodeLatin1(key), 0, key.length, Infinity);
  const others = Array.from(key, (_, i) => `${key.slice(0, i)}y${key.slice(i + 1)}`);
  assertEquals([key, ...others].filter((key) => overwrites.has({ database: 0, key })), [key]);
});
