import { assert, assertEquals } from "@std/assert";
import stringWidth from "string-width";
import { type ClusterSample, ClusterSampler } from "../../../../../../conf/cli/status/top/sampler.ts";
import { renderPage } from "../../../../../../conf/cli/status/top/page.ts";
import {
  cutTopology,
  FakeStatsPort,
  info,
  orderedTopology,
  peers,
  topology,
} from "../../../../../support/admin_bodies.ts";

/** The second sample of the cluster in admin_bodies.ts. */
async function takeSample(ring = topology): Promise<ClusterSample> {
  let now = 0;
  const bodies = new Map<string, () => unknown>([
    ["10.0.1.1:22222/topology", () => ring],
    ["10.0.1.1:22222/peers", () => peers.map((peer) => ({ ...peer, requests: 100 + now / 2 }))],
    ["10.0.1.1:22222/info", () => info("rack1", "dc1", 1000 + now * 12.345)],
    ["10.0.2.1:22222/info", () => info("rack2", "dc1", 1000 + now, now / 500)],
  ]);
  const sampler = new ClusterSampler(
    new FakeStatsPort({ kind: "tcp", host: "10.0.1.1", port: 22222 }, bodies),
    { statsPort: undefined, now: () => now },
  );
  await sampler.sample();
  now = 2000;
  return await sampler.sample();
}

const frame = { time: "14:03:22", hint: "every 2 s; q quits", problem: "" };

Deno.test("renderPage() shows the nodes of the cluster and the peers of the queried node", async () => {
  const page = renderPage(await takeSample(), frame, { columns: 160, rows: 40 });
  assertEquals(page.map(({ text }) => text), [
    "dynomite 0.1.0  10.0.1.1:22222, up 1 d 2 h  14:03:22",
    "4 nodes: 2 NORMAL, 1 DOWN, 1 STANDBY  13,345 requests/s  0.01% errors  highest p99 1.83 ms  statistics of 2 nodes",
    "",
    "NODE            DC   RACK   STATE    REASON                REQ/S   READ/S  WRITE/S   ERRORS      P50      P99  CLIENTS  STORE QUEUE  PEER QUEUE   MEMORY",
    "*10.0.1.1:8101  dc1  rack1  NORMAL                        12,345    9,259    3,086    0.00%   210 us  1.83 ms       50           24           7  96.0 MB",
    " 10.0.1.2:8101  dc1  rack1  DOWN     connection refused        -        -        -        -        -        -        -            -           -        -",
    " 10.0.2.1:8101  dc1  rack2  NORMAL                         1,000      750      250    0.20%   210 us  1.83 ms       50           24           7  96.0 MB",
    " 10.1.1.1:8101  dc2  rack1  STANDBY                            -        -        -        -        -        -        -            -           -        -",
    "",
    "PEER            DC   RACK   STATE        PHI  LAST SEEN    LINKS    REQ/S  TIMEOUT/S    QUEUE   UNSENT   MISSED  LAST ERROR",
    " 10.0.1.2:8101  dc1  rack1  DOWN        12.3          -      0/1      500          0        3  2.00 KB    1,234  connection refused",
    " 10.0.2.1:8101  dc1  rack2  NORMAL       0.5  0.1 s ago      1/1      500          0        3  2.00 KB        0",
    " 10.1.1.1:8101  dc2  rack1  STANDBY        -  0.1 s ago      1/1      500          0        3  2.00 KB        0",
    "every 2 s; q quits",
  ]);
  assertEquals(page.map(({ style }) => style[0]).join(""), "tpptpapaptapad");
});

Deno.test("renderPage() shows replicas that are behind in place of missed writes, with ordered replication", async () => {
  const page = renderPage(await takeSample(orderedTopology), frame, { columns: 100, rows: 40 });
  const lines = page.map(({ text }) => text);
  assertEquals(lines.slice(3, 8), [
    "NODE            STATE      REQ/S   ERRORS      P99  REPLICAS",
    "*10.0.1.1:8101  NORMAL    12,345    0.00%  1.83 ms  up to date",
    " 10.0.1.2:8101  DOWN           -        -        -  1,234 entries behind (12 s)",
    " 10.0.2.1:8101  NORMAL     1,000    0.20%  1.83 ms  copying keys: 5,000 of 17,000",
    " 10.1.1.1:8101  STANDBY        -        -        -  up to date",
  ]);
  assertEquals(page.slice(4, 8).map(({ style }) => style), ["plain", "alert", "alert", "alert"]);
  assertEquals(lines.some((line) => line.includes("MISSED")), false);
});

Deno.test("renderPage() says which datacenter can't be reached, and claims nothing about its replicas", async () => {
  const page = renderPage(await takeSample(cutTopology), frame, { columns: 120, rows: 40 });
  assertEquals(page[2], { text: "dc2 can't be reached; 1,200 writes wait (1 m 10 s)", style: "alert" });
  assertEquals(page.slice(4, 9).map(({ text }) => text), [
    "NODE            STATE   REASON                  REQ/S   ERRORS      P99  STORE QUEUE  REPLICAS",
    "*10.0.1.1:8101  NORMAL                         12,345    0.00%  1.83 ms           24  up to date",
    " 10.0.1.2:8101  DOWN    connection refused          -        -        -            -  1,234 entries behind (12 s)",
    " 10.0.2.1:8101  NORMAL                          1,000    0.20%  1.83 ms           24  copying keys: 5,000 of 17,000",
    " 10.1.1.1:8101  DOWN    dc2 can't be reached        -        -        -            -  unknown",
  ]);
});

Deno.test("renderPage() fits any terminal and shows nodes that are down first", async () => {
  const sample = await takeSample();
  for (const columns of [200, 120, 100, 80, 60, 40, 20, 1]) {
    for (const rows of [50, 24, 16, 12, 8, 5, 1]) {
      const page = renderPage(sample, frame, { columns, rows });
      assert(page.length <= rows, `${page.length} lines in ${rows}`);
      for (const { text } of page) assert(stringWidth(text) <= columns, `${text} in ${columns}`);
    }
  }
  const narrow = renderPage(sample, frame, { columns: 60, rows: 12 }).map(({ text }) => text);
  assertEquals(narrow, [
    "dynomite 0.1.0  10.0.1.1:22222, up 1 d 2 h  14:03:22",
    "4 nodes: 2 NORMAL, 1 DOWN, 1 STANDBY  13,345 requests/s  0.…",
    "",
    "NODE            STATE      REQ/S   ERRORS      P99",
    " 10.0.1.2:8101  DOWN           -        -        -",
    " 10.1.1.1:8101  STANDBY        -        -        -",
    " and 2 more nodes",
    "",
    "PEER            STATE    LINKS    QUEUE  LAST ERROR",
    " 10.0.1.2:8101  DOWN       0/1        3  connection refused",
    " and 2 more peers",
    "every 2 s; q quits",
  ]);
});

Deno.test("renderPage() explains a failed sample and missing nodes", async () => {
  const sample = await takeSample();
  const problem = "can't reach 10.0.1.1:22222: \x1b[2Jgone";
  const [, line] = renderPage({ ...sample, note: "forbidden" }, { ...frame, problem }, { columns: 80, rows: 24 });
  assertEquals(line, { text: "can't reach 10.0.1.1:22222: ?[2Jgone", style: "alert" });
  const page = renderPage({ ...sample, note: "forbidden", peers: [] }, frame, { columns: 80, rows: 24 });
  assertEquals(page[2], { text: "other nodes are not shown: forbidden", style: "alert" });
  assertEquals(page.some(({ text }) => text.startsWith("PEER")), false);
});

Deno.test("renderPage() shows what fails, the notices with their remedies, and the other datacenters", async () => {
  const sample = {
    ...await takeSample(),
    clientProblems: [{ what: "writes", all_keys: true, reason: "A is down", remedy: "Start A." }],
    notices: [{ about: "members", name: null, state: "left", problem: false, text: "B has left", remedy: "Stop it." }],
    otherDatacenters: [{ name: "dc2", state: "connected", writes: null, lag_ms: null, text: "dc2 is connected" }],
  };
  assertEquals(renderPage(sample, frame, { columns: 80, rows: 24 }).slice(2, 6), [
    { text: "writes fail: A is down", style: "alert" },
    { text: "Start A. For details, run dynomite status.", style: "alert" },
    { text: "B has left. Stop it.", style: "plain" },
    { text: "dc2 is connected", style: "plain" },
  ]);
});
