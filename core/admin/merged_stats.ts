/**
 * The statistics of a machine, from those of its workers. Counts and sizes are added. For times, means and percentiles,
 * the highest value is reported; the histograms of `/metrics` are exact.
 */
import { type ClientUsageJson, usageFields } from "../stats/client_usage.ts";
import type { Sample } from "../stats/history.ts";
import { CLIENT_USAGE, tableMetrics } from "./metrics.ts";
import { MetricsText } from "./metrics_text.ts";
import type { StatField } from "./stat_field.ts";
import { nodeFields, poolFields, serverFields } from "./stats_table.ts";

type Combine = (a: number, b: number) => number;
const add: Combine = (a, b) => a + b;

function takesHighest({ name, kind, unit }: StatField): boolean {
  if (kind !== "gauge") return kind !== "counter";
  return unit === "seconds" || unit === "msec" || name === "disk_full" || name === "replica_lag_entries";
}
const highestFields = new Set(
  [...nodeFields, ...poolFields, ...serverFields].filter(takesHighest).map(({ name }) => name),
);

interface Info {
  [name: string]: string | number | Info;
}

/** `/info`. Redis servers keep their own objects, because their names differ. */
export function mergeInfos(infos: readonly Info[]): Info {
  const merged: Info = {};
  for (const info of infos) {
    for (const [name, value] of Object.entries(info)) {
      const before = merged[name];
      if (before === undefined) merged[name] = value;
      else if (typeof value === "object") merged[name] = mergeInfos([before as Info, value]);
      else if (typeof value === "number") merged[name] = (highestFields.has(name) ? Math.max : add)(+before, value);
    }
  }
  return merged;
}

/** Two workers take their samples less than this apart. */
const SAMPLE_MS = 5_000;
const latencies = new Set(["mean", "p50", "p95", "p99", "p999", "max"]);

/** `/history`: each sample of the first worker, with the latest one that each other worker had at that time. */
export function mergeHistories([first = [], ...others]: readonly (readonly Sample[])[]): Sample[] {
  return first.map((sample) => {
    const merged: Record<string, number | null> = { ...sample };
    for (const samples of others) {
      const other = samples.findLast(({ time }) => time <= sample.time);
      if (other === undefined || sample.time - other.time > 2 * SAMPLE_MS) continue;
      for (const [name, value] of Object.entries(other)) {
        if (name !== "time" && !name.startsWith("cluster_") && value !== null) {
          merged[name] = (latencies.has(name) ? Math.max : add)(merged[name] ?? 0, value);
        }
      }
    }
    return merged as Sample;
  });
}

/** Merges the bodies of `/clients`, adding up the usage of each client. */
export function mergeClients(lists: readonly (readonly ClientUsageJson[])[]): ClientUsageJson[] {
  return [...Map.groupBy(lists.flat(), ({ client }) => client).values()].map(([first, ...others]) => {
    const sum = { ...first! };
    for (const other of others) {
      for (const field of ["connections", ...usageFields] as const) sum[field] += other[field];
    }
    return sum;
  }).sort((a, b) => b.requests - a.requests);
}

/** The metrics whose values aren't added. */
const combines = new Map<string, Combine>([
  ...[
    ...tableMetrics.filter(({ field }) => takesHighest(field)).map(({ name }) => name),
    ...["node_info", "node_state", "topology_version", "peer_state", "datacenter_waiting_writes"]
      .concat("cluster_version_info", "upgrade_outdated_nodes", "upgrade_holding_nodes", "backup_age_seconds")
      .concat("backup_fault_age_seconds", "home_rules", "home_rules_moving", "rules")
      .concat("datacenter_resting", "node_resting")
      .concat("datacenter_behind", "datacenter_unsettled_keys", "datacenter_backlog_age_seconds")
      .concat("datacenter_backlog_writes", "datacenter_backlog_bytes", "datacenter_backlog_limit_bytes")
      .concat("ring_nodes", "ring_ownership_ratio", "requests_failing").map((name) => `dynomite_${name}`),
    "process_start_time_seconds",
  ].map((name) => [name, Math.max] as const),
  ...["datastore_up", "peer_up", "datacenter_up", "disk_size_bytes", "disk_free_bytes"]
    .concat("certificate_expiry_timestamp_seconds").map((name) => [`dynomite_${name}`, Math.min] as const),
]);

/** The value of each series, by its name with the labels. */
type Series = Map<string, number>;

/**
 * Merges `/metrics`. Counters don't decrease while a worker is missing or after its restart, which would look like a
 * counter reset.
 */
export class MergedMetrics {
  /** For each worker: its counters at its last answer, and how often it has restarted. */
  readonly #workers: { counters: Series; restarts: number }[];
  /** The counters of processes that have ended. */
  readonly #ended: Series = new Map();

  constructor(count: number) {
    this.#workers = Array.from({ length: count }, () => ({ counters: new Map(), restarts: 0 }));
  }

  onRestart(number: number): void {
    const worker = this.#workers[number - 1]!;
    for (const [series, value] of worker.counters) this.#ended.set(series, (this.#ended.get(series) ?? 0) + value);
    worker.counters = new Map();
    worker.restarts++;
  }

  /** `answers`: the texts of the workers that have answered. */
  merge(answers: readonly { readonly number: number; readonly body: string }[]): string {
    const families = new Map<string, { readonly head: string; readonly series: Series }>();
    const counted = new Set<string>();
    for (const { number, body } of answers) {
      const { counters } = this.#workers[number - 1]!;
      for (const text of body.split(/^(?=# HELP )/m)) {
        const [help, typeLine, ...lines] = text.trimEnd().split("\n");
        const [, , name, type] = typeLine!.split(" ") as [string, string, string, string];
        if (!families.has(name)) families.set(name, { head: `${help}\n${typeLine}\n`, series: new Map() });
        const { series } = families.get(name)!;
        for (const line of lines) {
          const space = line.lastIndexOf(" ");
          const [key, value] = [line.slice(0, space), Number(line.slice(space + 1))];
          series.set(key, series.has(key) ? (combines.get(name) ?? add)(series.get(key)!, value) : value);
          // Clients come and go, so their series can't be kept.
          if (type === "gauge" || name.startsWith(CLIENT_USAGE)) continue;
          counters.set(key, value);
          counted.add(key);
        }
      }
    }
    const total = (key: string) =>
      this.#workers.reduce((sum, { counters }) => sum + (counters.get(key) ?? 0), this.#ended.get(key) ?? 0);
    const texts = [...families.values()].map(({ head, series }) =>
      head + [...series].map(([key, value]) => `${key} ${counted.has(key) ? total(key) : value}\n`).join("")
    );
    return texts.join("") + this.#describeWorkers(new Set(answers.map(({ number }) => number)));
  }

  #describeWorkers(up: ReadonlySet<number>): string {
    const out = new MetricsText();
    const addEach = (valueOf: (number: number, worker: { counters: Series; restarts: number }) => number) =>
      this.#workers.forEach((worker, index) => out.add(valueOf(index + 1, worker), { worker: String(index + 1) }));
    out.family("dynomite_worker_up", "gauge", "1 if the worker runs and responds, else 0.");
    addEach((number) => up.has(number) ? 1 : 0);
    out.family("dynomite_worker_restarts_total", "counter", "Times that the worker has been restarted.");
    addEach((_, { restarts }) => restarts);
    out.family("dynomite_worker_cpu_seconds_total", "counter", "CPU time of the worker's process, user and system.");
    addEach((_, { counters }) => counters.get("process_cpu_seconds_total") ?? 0);
    return out.toString();
  }
}
