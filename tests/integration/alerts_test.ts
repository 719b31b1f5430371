/** Prometheus fires each alert for the metrics that it describes, and not for healthy ones. */
import { assert, assertEquals } from "@std/assert";
import { stringify } from "@std/yaml";
import { fileURLToPath } from "node:url";
import capacityTests from "../fixtures/capacity_alerts.yml" with { type: "text" };
import { decode } from "../../core/lib/bytes.ts";
import { testWith } from "../support/real_servers.ts";
import { Folder } from "../support/transfers.ts";

/** A series with its healthy and its bad values, one a minute: `5` is constant, `0+5` grows. */
type Series = readonly [name: string, healthy: string, bad: string];

const slowTail = (name: string, labels = ""): Series[] => [
  [`${name}_bucket{${labels}le="0.05"}`, "0+100", "0+90"],
  [`${name}_bucket{${labels}le="1"}`, "0+100", "0+100"],
  [`${name}_bucket{${labels}le="+Inf"}`, "0+100", "0+100"],
];
const share = (used: string, limit: string, healthy: string, bad: string): Series[] => [
  [used, healthy, bad],
  [limit, "100", "100"],
];
const peerDown: Series[] = [['dynomite_peer_up{peer="b"}', "1", "0"]];

const states: Readonly<Record<string, readonly Series[]>> = {
  NodeDown: [["up", "1", "0"]],
  NodeRestarts: [["process_start_time_seconds", "7", "7+60"]],
  NodeNotNormal: [['dynomite_node_state{state="STANDBY"}', "0", "1"]],
  DatastoreDown: [["dynomite_datastore_up", "1", "0"]],
  DiskFull: [["dynomite_server_disk_full", "0", "1"]],
  ErrorRate: [['dynomite_request_failures_total{to="client"}', "0+1", "0+20"], [
    "dynomite_requests_total",
    "0+1000",
    "0+1000",
  ]],
  ErrorReplies: [['dynomite_requests_total{outcome="failed"}', "0+5", "0+20"], [
    'dynomite_requests_total{outcome="ok"}',
    "0+100",
    "0+100",
  ]],
  HighLatency: slowTail("dynomite_latency_seconds", 'hop="client",'),
  MissedWrites: [["dynomite_missed_writes_total", "3", "3+1"]],
  ReplicaLag: [["dynomite_replica_lag_seconds", "2", "40"]],
  ClockOffset: [["dynomite_clock_offset_seconds", "0.1", "1"]],
  Unavailable: [['dynomite_requests_failing{class="write"}', "0", "1"]],
  NoMajority: [["dynomite_placements_degraded", "0", "2"]],
  QuorumNotMet: [["dynomite_client_non_quorum_r_responses_total", "0", "0"], [
    "dynomite_client_non_quorum_w_responses_total",
    "4",
    "4+1",
  ]],
  DatacenterCutOff: [['dynomite_datacenter_up{datacenter="us"}', "1", "0"]],
  BacklogFilling: share("dynomite_datacenter_backlog_bytes", "dynomite_datacenter_backlog_limit_bytes", "10", "15"),
  PeerDown: peerDown,
  PeerDownForAll: peerDown,
  NodeSick: [['dynomite_node_fault{kind="slow-disk"}', "0", "1"], ['dynomite_node_fault{kind="down"}', "1", "1"]],
  PeerNotServing: [['dynomite_peer_state{state="READ_ONLY"}', "0", "1"]],
  PeerTimeouts: [["dynomite_peer_timedout_requests_total", "0+1", "0+1"], [
    "dynomite_remote_peer_timedout_requests_total",
    "0",
    "0+10",
  ]],
  RingMismatch: [['dynomite_ring_nodes{instance="a"}', "2", "2"], ['dynomite_ring_nodes{instance="b"}', "2", "1"]],
  BackupStale: [["dynomite_backup_age_seconds", "2", "400"]],
  BackupFault: [['dynomite_backup_fault_age_seconds{kind="gap"}', "4000", "60"]],
  EventLoopLag: slowTail("dynomite_event_loop_lag_seconds"),
  BuffersFull: share("dynomite_buffer_bytes", "dynomite_buffer_limit_bytes", "80", "95"),
  Evictions: [["dynomite_evictions_total", "1", "1+1"]],
  HeapFull: share("dynomite_heap_bytes", "dynomite_heap_limit_bytes", "80", "90"),
};

function testOf(alert: string, series: readonly Series[], isBad: boolean) {
  return {
    name: `${alert}, ${isBad ? "bad" : "healthy"}`,
    interval: "1m",
    input_series: series.map(([name, healthy, bad]) => ({
      series: `${name.includes("{") ? `${name.slice(0, -1)},` : `${name}{`}job="dynomite"}`,
      values: `${isBad ? bad : healthy}x40`,
    })),
    promql_expr_test: [{
      expr: `count(ALERTS{alertname="Dynomite${alert}", alertstate="firing"})`,
      eval_time: "35m",
      exp_samples: isBad ? [{ labels: "{}", value: 1 }] : [],
    }],
  };
}

testWith(["promtool"], "each alert fires in the state that it describes, and only then", async () => {
  const rules = fileURLToPath(new URL("../../conf/deploy/prometheus/alerts.yml", import.meta.url));
  const names = (await Deno.readTextFile(rules)).match(/(?<=alert: Dynomite)\w+/g)!;
  assertEquals(names.filter((name) => !(name in states || capacityTests.includes(`"Dynomite${name}"`))), []);
  await using folder = new Folder();
  const tests = Object.entries(states).flatMap(([alert, series]) =>
    [false, true].map((is) => testOf(alert, series, is))
  );
  await Deno.writeTextFile(`${folder.path}/tests.yml`, stringify({ rule_files: [rules], tests }));
  const args = ["test", "rules", `${folder.path}/tests.yml`];
  const { success, stdout, stderr } = await new Deno.Command("promtool", { args }).output();
  assert(success, decode(stdout) + decode(stderr));
});
