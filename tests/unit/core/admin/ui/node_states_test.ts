import { assertEquals, assertNotEquals } from "@std/assert";
import { lookOf, serves } from "../../../../../core/admin/ui/node_states.js";
import type { NodeStatus } from "../../../../../core/admin/cluster.ts";
import { nodeStates } from "../../../../../core/contracts/node_state.ts";

const statuses: readonly NodeStatus[] = [...Object.keys(nodeStates) as NodeStatus[], "READ_ONLY", "UNAVAILABLE"];

Deno.test("lookOf() has every state of a node and a symbol for each tone, and shows others as unknown", () => {
  const unknown = lookOf("SOMETHING_NEWER");
  for (const state of statuses) assertNotEquals(lookOf(state), unknown, state);
  assertEquals(lookOf("constructor"), unknown);
  const tones = new Map<string, string>();
  for (const state of statuses) {
    const { symbol, tone } = lookOf(state);
    assertEquals(tones.get(symbol) ?? tone, tone, state);
    tones.set(symbol, tone);
  }
});

Deno.test("serves() is true of NORMAL alone", () => {
  assertEquals([...statuses, "SOMETHING_NEWER"].filter(serves), ["NORMAL"]);
});
