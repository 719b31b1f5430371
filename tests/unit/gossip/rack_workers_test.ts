import { assertEquals } from "@std/assert";
import { OWN_TOKENS } from "../../../core/ring/worker_tokens.ts";
import { findContradictions, type RackClaim } from "../../../gossip/rack_workers.ts";
import { simNode } from "../../support/sim_gossip.ts";

function claim(generation: number, rackWorkers: string | undefined, more: Partial<RackClaim> = {}, rack = "r") {
  return { node: { ...simNode(generation), rack, datacenter: "d" }, generation, rackWorkers, ...more };
}
/** The generations of the claims that are left out. They don't depend on the order. */
function leftOut(...claims: RackClaim[]): number[] {
  const [first, second] = [claims, claims.toReversed()].map((ordered) =>
    [...findContradictions(ordered).keys()].map(({ generation }) => generation).sort()
  );
  assertEquals(first, second);
  return first!;
}

Deno.test("findContradictions() leaves out a later node that expects other workers in its rack", () => {
  assertEquals(leftOut(claim(1, "a"), claim(2, "b"), claim(3, "a"), claim(4, undefined)), [2, 4]);
  assertEquals(leftOut(claim(1, undefined), claim(2, "b")), [2]);
  assertEquals(leftOut(claim(1, OWN_TOKENS), claim(2, "a"), claim(3, OWN_TOKENS), claim(4, "b")), [4]);
  assertEquals(leftOut(claim(1, "a"), claim(2, "b", {}, "other"), claim(0, undefined)), []);
  assertEquals(leftOut(claim(1, "a", { isJoining: true }), claim(2, "b")), [1]);
});

Deno.test("findContradictions() lets new workers take a rack that is down", () => {
  const down = { isDown: true };
  assertEquals(leftOut(claim(1, "a", down), claim(2, "b", { isJoining: true })), [1]);
  assertEquals(leftOut(claim(1, "a", down), claim(2, "b", down)), [1]);
  assertEquals(leftOut(claim(1, "a", down), claim(2, "b", { ...down, isJoining: true })), [2], "it was refused");
});
