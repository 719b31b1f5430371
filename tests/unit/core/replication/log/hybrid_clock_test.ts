import { assert, assertEquals } from "@std/assert";
import { HybridClock } from "../../../../../core/replication/log/hybrid_clock.ts";

Deno.test("HybridClock follows the wall clock, and never goes back", () => {
  const wall = { time: Date.UTC(2026, 0, 1) };
  const clock = new HybridClock({ wall: () => wall.time });
  const first = clock.next();
  const second = clock.next();
  wall.time -= 5000;
  clock.refresh();
  const third = clock.next();
  assertEquals([second - first, third - second], [1, 1]);
  wall.time += 5001;
  clock.refresh();
  assertEquals(clock.next(), first + 2 ** 13);
  assert(Number.isSafeInteger(clock.next()));
});

Deno.test("HybridClock is later than what it has seen", () => {
  const clock = new HybridClock({ wall: () => Date.UTC(2026, 0, 1) });
  const ahead = clock.next() + 2 ** 20;
  clock.observe(ahead);
  clock.observe(ahead - 10);
  assertEquals(clock.next(), ahead + 1);
  assertEquals(clock.ageOf(ahead), -128);
});

Deno.test("HybridClock forgets a time that is far ahead, unless other datacenters order their writes by it", () => {
  for (const isShared of [false, true]) {
    const wall = { time: Date.UTC(2050, 0, 1) };
    const clock = new HybridClock({ wall: () => wall.time }, () => isShared);
    const wrong = clock.next();
    wall.time = Date.UTC(2026, 0, 1);
    clock.refresh();
    assertEquals(clock.next() > wrong, isShared);
    clock.observe(wrong + 100);
    assertEquals(clock.next() > wrong + 100, isShared);
  }
});

Deno.test("HybridClock counts on after 2059", () => {
  const clock = new HybridClock({ wall: () => Date.UTC(2300, 0, 1) });
  const first = clock.next();
  clock.observe(first + 2 ** 40);
  clock.refresh();
  assertEquals(clock.next(), first + 2 ** 40 + 1);
  assert(Number.isSafeInteger(clock.next()));
});
