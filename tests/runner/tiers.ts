/**
 * Which run has which tests. Each tier adds to the one before it:
 *
 * - `quick`, the README's command, needs only Node.js.
 * - `core` completes the gate, `.ci/run`: most simulations, and the real processes that guard the core.
 * - `all` has the rest, which `.ci/run --all` runs nightly and before a release.
 *
 * A path stands for all files that begin with it.
 */
import { filesIn, matches } from "./suites.ts";

export const TIERS = ["quick", "core", "all"] as const;
export type Tier = typeof TIERS[number];

/** The quick run has all tests of these files. */
export const QUICK: readonly string[] = [
  "tests/unit/",
  ...filesIn(
    "sim",
    `cluster consistency expiry failover gossip memcached_cluster ordered/scenarios ordered/scripts ordered_nodes
    ordered_transactions pubsub verify whole_requests`,
  ),
  ...filesIn("integration", "readme_cluster data_file differential embedded_crash imports process runner tls"),
  ...filesIn("frameworks", "bullmq"),
];

/** The quick run has `QUICK_SEEDS` seeds of these files, and `core` the others. */
export const QUICK_RANDOM: readonly string[] = filesIn(
  "sim",
  `ordered/simulate membership/random operator/random liveness/random homes/random oracle spanning_history power_failure
  engine_file`,
);
export const QUICK_SEEDS = 2;

export const CORE: readonly string[] = [
  "tests/sim/",
  ...filesIn(
    "integration",
    `readme replica_crash replica_file stored_archive sqlite_file peer_tls ordered_replication databases memcached
    memcached_log stalls torture releases workflows chart cut_over`,
  ),
  ...filesIn("upgrade", "host_upgrade data_files"),
];

/** Scenarios that each take more than 25 s of CPU time. Without them, the gate has room to grow. */
export const LONG_SIMULATIONS: readonly string[] = filesIn(
  "sim",
  `auto_repair backlogs/random bystanders datacenter_expiry datacenter_pairs gossip_convergence history keep_together
  eviction/regions homes/bugs homes/datastores homes/drain homes/scenarios links/random liveness/long_scenarios
  locked_keys oracle_mistakes ordered/bugs readiness relay resting_cluster ring_changes server_syncs spanning_requests`,
);

export function tierOf(file: string): Tier {
  if (matches(QUICK, file)) return "quick";
  return matches(CORE, file) && !matches(LONG_SIMULATIONS, file) ? "core" : "all";
}
