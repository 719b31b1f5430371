/**
 * What the node did in the last hour, for troubleshooting after the fact: a sample every five seconds. Rates cover the
 * time since the previous sample, and latencies the last ten seconds.
 */
import type { Clock } from "../system/clock.ts";
import type { Histogram, Recorded } from "./histogram.ts";

const PERIOD_MS = 5_000;
const SAMPLES_MAX = 3600_000 / PERIOD_MS;

/** What is read for a sample. */
export interface Activity {
  /** Counters rise until they are reset. */
  readonly counters: Readonly<Record<CounterName, number>>;
  readonly gauges: Readonly<Record<GaugeName, number>>;
}

/**
 * `errors`: error replies that come from this node, not from a datastore. `missed_writes`: writes that replicas missed.
 */
const counterNames = [
  ...["requests", "reads", "writes", "errors", "missed_writes", "received_bytes", "sent_bytes"] as const,
];
/** The queue gauges count this node's unsent and unanswered requests, and the pending requests from peers. */
const gaugeNames = [
  ...["clients", "resident_bytes"] as const,
  ...["datastore_queue", "local_peer_queue", "remote_peer_queue", "inbound_peer_queue"] as const,
  // The sums of the rates that the peers have reported last, and their highest latency. A sample adds this node's.
  ...["cluster_requests", "cluster_errors", "cluster_p99"] as const,
];
/** Microseconds; null without a request. */
const latencyNames = ["mean", "p50", "p95", "p99", "p999", "max"] as const;

type CounterName = typeof counterNames[number];
type GaugeName = typeof gaugeNames[number];

/** `time` is wall-clock ms. Counters are per second. */
export const sampleNames = ["time", ...counterNames, ...gaugeNames, ...latencyNames] as const;
export type SampleName = typeof sampleNames[number];
export type Sample = Readonly<Record<SampleName, number | null> & Record<"time" | CounterName | GaugeName, number>>;

export class History {
  readonly #latencyUs: Histogram;
  readonly #samples: Sample[] = [];
  /** The time and the counters of the last sample. */
  #last: { readonly at: number; readonly counters: Activity["counters"] } | undefined;
  /** What the histogram had recorded at the last two samples. */
  #marks: readonly Recorded[];

  constructor(latencyUs: Histogram) {
    this.#latencyUs = latencyUs;
    this.#marks = [latencyUs.mark()];
  }

  /** Adds a sample every five seconds. Returns a function that stops it. */
  start(clock: Clock, read: () => Activity): () => void {
    this.#last = { at: clock.now(), counters: read().counters };
    return clock.every(PERIOD_MS, () => this.add(clock, read()));
  }

  add(clock: Pick<Clock, "now" | "wall">, { counters, gauges }: Activity): void {
    const at = clock.now();
    const last = this.#last ?? { at, counters };
    const seconds = Math.max(0.001, (at - last.at) / 1000);
    const rates = counterNames.map((name) => {
      // A counter can decrease after CONFIG RESETSTAT.
      const count = counters[name] - (counters[name] < last.counters[name] ? 0 : last.counters[name]);
      return [name, count / seconds];
    });
    this.#last = { at, counters };
    if (this.#samples.length === SAMPLES_MAX) this.#samples.shift();
    const own = { time: clock.wall(), ...gauges, ...Object.fromEntries(rates), ...this.#latencies() } as Sample;
    this.#samples.push({
      ...own,
      cluster_requests: own.cluster_requests + own.requests,
      cluster_errors: own.cluster_errors + own.errors,
      cluster_p99: Math.max(own.cluster_p99, own.p99 ?? 0),
    });
  }

  #latencies(): Readonly<Record<typeof latencyNames[number], number | null>> {
    const histogram = this.#latencyUs;
    const since = this.#marks[0]!;
    const now = histogram.mark();
    this.#marks = [this.#marks.at(-1)!, now];
    const count = now.count - since.count;
    if (count === 0) return { mean: null, p50: null, p95: null, p99: null, p999: null, max: null };
    const percentile = (share: number) => histogram.percentileSince(since, share);
    return {
      mean: (now.sum - since.sum) / count,
      p50: percentile(0.5),
      p95: percentile(0.95),
      p99: percentile(0.99),
      p999: percentile(0.999),
      max: percentile(1),
    };
  }

  /** The histogram has been cleared. */
  onReset(): void {
    this.#marks = [this.#latencyUs.mark()];
  }

  /** The latest sample; undefined in the first seconds. */
  get latest(): Sample | undefined {
    return this.#samples.at(-1);
  }
  /** The samples after a time (wall-clock ms), oldest first. */
  after(time: number): readonly Sample[] {
    return this.#samples.filter((sample) => sample.time! > time);
  }
}
