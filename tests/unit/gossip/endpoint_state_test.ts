import { assertEquals, assertStrictEquals } from "@std/assert";
import fc from "../../support/properties.ts";
import { changesSince, maxVersion, merge } from "../../../gossip/endpoint_state.ts";
import { arbitraryState } from "../../support/endpoint_states.ts";

/** With sorted values, because the insertion order of a map doesn't matter. */
function normalized(state: ReturnType<typeof merge>) {
  return { ...state, values: [...state.values].sort(([a], [b]) => a - b) };
}

Deno.test("merge() is commutative, associative and idempotent", async () => {
  await fc.assert(fc.property(arbitraryState, arbitraryState, arbitraryState, (a, b, c) => {
    assertEquals(normalized(merge(a, b)), normalized(merge(b, a)));
    assertEquals(normalized(merge(merge(a, b), c)), normalized(merge(a, merge(b, c))));
    assertStrictEquals(merge(a, a), a);
    const merged = merge(a, b);
    assertStrictEquals(merge(merged, b), merged, "merging older parts returns the same object");
  }));
});

Deno.test("merge() returns the newest generation, and never an older version", async () => {
  await fc.assert(fc.property(arbitraryState, arbitraryState, (a, b) => {
    const merged = merge(a, b);
    assertEquals(merged.generation, Math.max(a.generation, b.generation));
    if (a.generation > b.generation) assertStrictEquals(merged, a);
    for (const one of [a, b]) {
      if (one.generation < merged.generation) continue;
      assertEquals(merged.heartbeat >= one.heartbeat && maxVersion(merged) >= maxVersion(one), true);
    }
  }));
});

Deno.test("changesSince() merged with the older state is the whole state", async () => {
  await fc.assert(fc.property(arbitraryState, fc.integer({ min: 0, max: 7 }), (state, since) => {
    const known = { ...state, values: new Map([...state.values].filter(([, { version }]) => version <= since)) };
    assertEquals(normalized(merge(known, changesSince(state, since))), normalized(state));
  }));
});
