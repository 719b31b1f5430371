import { assertEquals } from "@std/assert";
import { describeAdvice } from "../../../../../core/contracts/key_groups.ts";
import { adviceFor } from "../../../../../core/node/groups/advice.ts";

function adviceAt(rate: number, namesOf: (request: number) => string[], database = 0) {
  return adviceFor(
    Array.from({ length: 100 }, (_, i) => ({ database, names: namesOf(i), rate: rate / 100, period: i % 5 })),
  );
}

Deno.test("adviceFor() names the smallest group that has the keys of most requests", () => {
  assertEquals(adviceAt(100, (i) => ["bull:mail:wait", `bull:mail:${i}`], 1), [{ name: "bull:mail:", rate: 100 }]);
  assertEquals(adviceAt(100, (i) => [`user:${i}:a`, `user:${i}:b`]), [{ name: "user:", rate: 100 }]);
  assertEquals(adviceAt(100, () => ["queues", "queue:default"], 2), [{ name: 2, rate: 100 }]);
});

Deno.test("adviceFor() names no group for rare requests, for database 0, or that a shell would interpret", () => {
  assertEquals(adviceAt(2, () => ["a:1", "a:2"]), []);
  assertEquals(adviceAt(100, () => ["queues", "queue:default"]), []);
  for (const prefix of ["$(x):", "a b:", "--undo:"]) {
    assertEquals(adviceAt(100, () => [`${prefix}1`, `${prefix}2`]), []);
  }
});

Deno.test("describeAdvice() ends with the command", () => {
  assertEquals(
    describeAdvice({ name: 2, rate: 1200 }),
    "1,200 requests per second use keys of several nodes in database 2. To make them faster: dynomite keep-together --db 2",
  );
});
