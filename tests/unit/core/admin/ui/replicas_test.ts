import { assertEquals } from "@std/assert";
import { copiedShare, isBehind, lagText, logProblem } from "../../../../../core/admin/ui/replicas.js";
import { fixture, racksOf } from "../../../../support/ui_fixtures.ts";

const equal = {
  placements: 3,
  primaries: 1,
  lag_entries: 0,
  lag_ms: 0,
  keys_copied: null,
  keys_left: null,
  lag_known: true,
};

Deno.test("lagText() has entries with their age, or keys while they are copied", () => {
  assertEquals(lagText({ ...equal, lag_entries: 7, lag_ms: 4 }), "nothing");
  assertEquals(lagText({ ...equal, lag_entries: 1234, lag_ms: 500 }), "1,234 entries (500 ms)");
  assertEquals(lagText({ ...equal, lag_entries: 1234, lag_ms: 95_000 }), "1,234 entries (1 min 35 s)");
  assertEquals(lagText({ ...equal, lag_entries: 1, lag_ms: 500 }), "1 entry (500 ms)");
  const copying = { ...equal, keys_copied: 100, keys_left: 300 };
  assertEquals([lagText(copying), copiedShare(copying)], ["300 keys", 0.25]);
  const unknown = { ...copying, keys_left: null };
  assertEquals([lagText(unknown), copiedShare(unknown)], ["keys; received 100", undefined]);
});

Deno.test("isBehind() and logProblem() ignore what is on its way, and leaderless replication", () => {
  const problemOf = (replicas?: Parameters<typeof fixture>[1]) =>
    logProblem(fixture(racksOf("dc1:3x1"), replicas).topology);
  assertEquals(problemOf(), "");
  assertEquals(problemOf({ replicas: {} }), "");
  assertEquals(problemOf({ replicas: { "10.0.2.1": { lag_ms: 3000 } } }), "");
  assertEquals(problemOf({ replicas: { "10.0.2.1": { lag_ms: 6000 } } }), "1 node is missing writes");
  const { topology } = fixture(racksOf("dc1:1x1"), { replicas: {} });
  assertEquals(
    logProblem({ ...topology, placements: [{ primary: null, degraded: false, cut_off: false }] }),
    "1 shard without a primary",
  );
  assertEquals(topology.datacenters[0]!.racks[0]!.nodes.map(isBehind), [false]);
});
