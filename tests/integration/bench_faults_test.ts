/** `bench faults` measures a cluster's capacity and then sends at a fixed share of it, so this file runs alone. */
import { assert } from "@std/assert";
import { bench } from "../support/bench.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";

testWith([NAMESPACES], "bench faults sees the failover from a dead primary", async () => {
  const { rows } = await bench("faults", "--faults=dead-primary", "--systems=dynomite");
  const cell = rows.find((row) => row[1] === "The primary is powered off")![3]!;
  assert(/^[\d.]+ s \/ [1-9]\d*% \/ .+ \/ [1-9]$/.test(cell), cell);
});
