import { assertEquals } from "@std/assert";
import { MergedMetrics, mergeHistories, mergeInfos } from "../../../../core/admin/merged_stats.ts";
import { MetricsText } from "../../../../core/admin/metrics_text.ts";
import type { Sample } from "../../../../core/stats/history.ts";
import { parseMetrics, valueOf } from "../../../support/prometheus_text.ts";

Deno.test("mergeInfos() adds counts, takes the highest times, and keeps servers apart", () => {
  const info = (n: number, server: string) => ({
    rack: "r",
    uptime: n,
    latency_99th: n,
    pool: { client_connections: n, peer_ejected_at: n, [server]: { read_requests: n } },
  });
  assertEquals(mergeInfos([info(1, "a"), info(4, "b"), info(2, "b")]), {
    rack: "r",
    uptime: 4,
    latency_99th: 4,
    pool: { client_connections: 7, peer_ejected_at: 4, a: { read_requests: 1 }, b: { read_requests: 6 } },
  });
});

Deno.test("mergeHistories() adds the samples of about the same time", () => {
  const sample = (time: number, requests: number, p99: number | null) => ({ time, requests, p99 }) as Sample;
  const merged = mergeHistories([[sample(5000, 1, null), sample(30_000, 2, 9)], [sample(4000, 10, 7)]]);
  assertEquals(merged, [sample(5000, 11, 7), sample(30_000, 2, 9)]);
});

Deno.test("MergedMetrics keeps counters from falling while a worker is silent, and after its restart", () => {
  const answer = (number: number, count: number) => {
    const out = new MetricsText();
    out.family("requests_total", "counter", "Number of client requests.").add(count);
    out.family("clients", "gauge", "Number of open connections.").add(count);
    out.family("dynomite_datastore_up", "gauge", "1 if the datastore is up.").add(number - 1);
    return { number, body: out.toString() };
  };
  const metrics = new MergedMetrics(2);
  const merge = (...answers: ReturnType<typeof answer>[]) => {
    const families = parseMetrics(metrics.merge(answers));
    const names = ["requests_total", "clients", "dynomite_datastore_up"];
    return [...names.map((name) => valueOf(families, name)), valueOf(families, "dynomite_worker_up", { worker: "2" })];
  };
  assertEquals(merge(answer(1, 10), answer(2, 20)), [30, 30, 0, 1]);
  assertEquals(merge(answer(1, 11)), [31, 11, 0, 0]);
  metrics.onRestart(2);
  assertEquals(merge(answer(1, 11), answer(2, 1)), [32, 12, 0, 1]);
});

Deno.test("MergedMetrics doesn't add the gauges that each worker has for the whole cluster", () => {
  const names = ["dynomite_home_rules", "dynomite_datacenter_behind", "dynomite_datacenter_backlog_bytes"];
  const out = new MetricsText();
  for (const name of names) out.family(name, "gauge", "The same at each worker.").add(1);
  const families = parseMetrics(new MergedMetrics(2).merge([1, 2].map((number) => ({ number, body: out.toString() }))));
  assertEquals(names.map((name) => valueOf(families, name)), [1, 1, 1]);
});
