import { assertEquals } from "@std/assert";
import { availabilityOf, countChanges } from "../../../../../conf/tools/torture/availability.ts";

/** One request per second, with these latencies. */
const client = (...latencies: number[]) => latencies.map((ms, i) => ({ startMs: i * 1000, successMs: i * 1000 + ms }));

Deno.test("availabilityOf() ends a gap at the next success of the same client", () => {
  const clients = [client(5, Infinity, 4000, 20), client(1, 1000, 1001, 1)];
  assertEquals(availabilityOf(clients, 0, 4000), { requests: 8, served: 5, gapMs: 2020 });
  assertEquals(availabilityOf(clients, 2000, 3000), { requests: 2, served: 0, gapMs: 1020 });
});

Deno.test("availabilityOf() counts an outage without recovery until the end", () => {
  assertEquals(availabilityOf([client(5, Infinity, Infinity)], 0, 2500), { requests: 3, served: 1, gapMs: 1500 });
});

Deno.test("countChanges() ignores views without a primary", () => {
  assertEquals(countChanges([null, "a", undefined, "a", null, "b", "b", "a"]), 2);
});
