/** Fields of the statistics about the logs that replicas share. All are 0 with `replication: leaderless`. */
import type { LogReport } from "../node_view.ts";
import { counter, gauge, type StatField, type StatUnit } from "./stat_field.ts";

type Count = Exclude<{ [K in keyof LogReport]: LogReport[K] extends number ? K : never }[keyof LogReport], undefined>;

function row(make: typeof counter, name: string, doc: string, key: Count, unit: StatUnit = "count"): StatField {
  return make(name, doc, ({ logs }) => logs?.[key] ?? 0, unit);
}

export const logFields: readonly StatField[] = [
  row(gauge, "placements_led", "# replica sets of which this node is the primary", "replicaSetsLed"),
  row(gauge, "placements_degraded", "# replica sets that it leads without a majority", "replicaSetsDegraded"),
  row(counter, "epochs", "# times that this node became the primary of a replica set", "epochs"),
  row(counter, "degraded_epochs", "# times that it did so without a majority", "degradedEpochs"),
  row(gauge, "log_bytes", "bytes of log entries in memory", "entryBytes", "bytes"),
  row(gauge, "log_key_names", "# names of keys whose entries have left the logs", "keyNames"),
  row(gauge, "replica_lag_entries", "# entries that the replica furthest behind this primary lacks", "lagEntries"),
  row(gauge, "replica_lag", "age in msec of the oldest entry that a replica lacks", "lagMs", "msec"),
  row(
    gauge,
    "datacenter_lag",
    "age in msec of the oldest write that another datacenter lacks",
    "datacenterLagMs",
    "msec",
  ),
  row(counter, "divergent_merged", "# entries of a former primary that were merged", "divergentMerged"),
  row(
    counter,
    "divergent_discarded",
    "# entries of a former primary that were discarded, because no client was told of them",
    "divergentDiscarded",
  ),
  row(counter, "requests_retried", "# client requests that were sent to this primary again", "requestsRetried"),
  row(counter, "keys_copied", "# keys copied to replicas that lacked them", "keysCopied"),
  row(
    counter,
    "replies_differed",
    "# keys that this node's datastore had deleted before a write changed them",
    "repliesDiffered",
  ),
];
