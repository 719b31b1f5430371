import { assertEquals } from "@std/assert";
import { describeAdvice, GroupAdvice } from "../../../../core/stats/group_advice.ts";

/** For `count` requests in ten seconds. */
function adviceFor(count: number, keysOf: (request: number) => string[], database = 0) {
  const advice = new GroupAdvice(0);
  for (let i = 0; i < count; i++) advice.add(keysOf(i).map((key) => ({ database, key })));
  advice.update(10_000);
  return advice.latest;
}

Deno.test("GroupAdvice names the smallest group that has the keys of most requests", () => {
  assertEquals(adviceFor(1000, (i) => ["bull:mail:wait", `bull:mail:${i}`], 1), [{ name: "bull:mail:", rate: 100 }]);
  assertEquals(adviceFor(1000, (i) => [`user:${i}:a`, `user:${i}:b`]), [{ name: "user:", rate: 100 }]);
  assertEquals(adviceFor(1000, () => ["queues", "queue:default"], 2), [{ name: 2, rate: 100 }]);
});

Deno.test("GroupAdvice names no group for rare requests, for database 0, or that a shell would interpret", () => {
  assertEquals(adviceFor(50, () => ["a:1", "a:2"]), []);
  assertEquals(adviceFor(1000, () => ["queues", "queue:default"]), []);
  for (const prefix of ["$(x):", "a b:", "--undo:"]) {
    assertEquals(adviceFor(1000, () => [`${prefix}1`, `${prefix}2`]), []);
  }
});

Deno.test("describeAdvice() ends with the command", () => {
  assertEquals(
    describeAdvice({ name: 2, rate: 1200 }),
    "1,200 requests per second use keys of several nodes in database 2. To make them faster: dynomite keep-together --db 2",
  );
});
