import { assert, assertEquals } from "@std/assert";
import { kindOf, Kinds, nodeStates, readState, stateByPath } from "../../../../core/contracts/node_state.ts";
import { Access } from "../../../../core/pipeline/request.ts";

Deno.test("nodeStates have the numbers of C Dynomite", () => {
  const codes = Object.fromEntries(Object.entries(nodeStates).map(([name, { code }]) => [name, code]));
  assertEquals(codes, { JOINING: 7, NORMAL: 4, STANDBY: 1, WRITES_ONLY: 2, RESUMING: 3, DOWN: 8, LEAVING: 6 });
});

Deno.test("nodeStates: other nodes avoid what a state refuses or defers", () => {
  for (const [name, { refuses, avoid, defersWrites }] of Object.entries(nodeStates)) {
    assertEquals(refuses & ~avoid, 0, name);
    if (defersWrites) assert((avoid & Kinds.Writes) !== 0 && (refuses & Kinds.Writes) === 0, name);
  }
  assertEquals([nodeStates.NORMAL.avoid, nodeStates.RESUMING.avoid], [Kinds.None, Kinds.Reads]);
});

Deno.test("kindOf() counts everything but writes as reads", () => {
  assertEquals([Access.None, Access.Read, Access.Write].map(kindOf), [Kinds.Reads, Kinds.Reads, Kinds.Writes]);
});

Deno.test("readState() returns NORMAL for an unknown state", () => {
  assertEquals(["STANDBY", "LEAVING", "HIBERNATING", "toString", "", undefined].map(readState), [
    "STANDBY",
    "LEAVING",
    "NORMAL",
    "NORMAL",
    "NORMAL",
    "NORMAL",
  ]);
});

Deno.test("stateByPath has the states that an operator can set", () => {
  assertEquals(Object.values(stateByPath).map((state) => state.toLowerCase()), Object.keys(stateByPath));
});
