import { assertEquals, assertStringIncludes } from "@std/assert";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { describeResults, describeVerdict, hasPassed, type Results } from "../../../../../conf/tools/torture/report.ts";
import { Waits } from "../../../../../conf/tools/torture/waits.ts";

const lost = { key: "feed:3", kind: "lost", count: 2, text: "lacks dc1.1-7", nodes: ["dc1 rack1"] } as const;

function results(changes: Partial<Results> = {}): Results {
  return {
    level: Consistency.Quorum,
    faults: [{ kind: "freeze", nodes: [0] }, { kind: "refuse", from: [0], to: [1] }],
    acknowledged: 12_345,
    unknown: 6,
    refused: 0,
    reads: 700,
    jobsTaken: 80,
    historyNames: "registers, locks and transactions",
    linearizability: { histories: 5, operations: 1_000, violations: 0, examples: [] },
    waits: new Waits(),
    observed: [],
    keys: 90,
    copies: 6,
    nodes: 6,
    equalAfterMs: 2_100,
    verification: undefined,
    findings: [],
    failures: [],
    ...changes,
  };
}

Deno.test("hasPassed() fails for a lost write, for copies that differ, and for a node that ended", () => {
  assertEquals(hasPassed(results()), true);
  assertEquals(hasPassed(results({ findings: [lost] })), false);
  assertEquals(hasPassed(results({ equalAfterMs: undefined })), false);
  assertEquals(hasPassed(results({ failures: ["dc1 rack1 exited unexpectedly"] })), false);
});

Deno.test("describeResults() names the key, what is wrong and the nodes", () => {
  const text = describeResults(results({ findings: [lost] })).join("\n");
  assertStringIncludes(text, "12,345 acknowledged: 2 lost, 0 counted twice");
  assertStringIncludes(text, "feed:3 lacks dc1.1-7 (2 in all); on dc1 rack1");
  assertStringIncludes(text, "2: 0 kills, 1 freeze, 1 in the network, 0 power failures, 0 rolling restarts");
});

Deno.test("describeResults() gives the availability of each fault, and weights the total by requests", () => {
  const observed = [
    { startMs: 3_000, label: "deaf node1", requests: 300, served: 299, gapMs: 1_200, changes: 1, diagnoses: ["down"] },
    { startMs: 20_000, label: "slow node2", requests: 100, served: 1, gapMs: 4_000, changes: 2, diagnoses: [] },
    { startMs: 61_000, label: "kill 3 nodes", requests: 0, served: 0, gapMs: 0, changes: 0, diagnoses: [] },
  ];
  assertEquals(describeResults(results({ observed })).slice(-4).map((line) => line.trim().replaceAll(/  +/g, "|")), [
    "0:03|deaf node1|1.2 s|99%|1|down",
    "0:20|slow node2|4.0 s|1%|2|nothing",
    "1:01|kill 3 nodes|-|-|-|-",
    "total|4.0 s|75%|3",
  ]);
});

Deno.test("describeVerdict() doesn't claim at dc_one that no write was lost", () => {
  const one = results({ level: Consistency.One, findings: [lost] });
  assertEquals(describeVerdict(one), "passed: all replicas are equal");
  assertStringIncludes(describeResults(one).join("\n"), "dc_one allows lost writes");
  assertEquals(describeVerdict(results()), "passed: no acknowledged write was lost, and all replicas are equal");
});

Deno.test("a history that isn't linearizable fails every level but dc_one, and is shown at all", () => {
  const operations = [
    { startMs: 61_005.5, endMs: Infinity, node: "dc1 rack1", text: "SET r v1 -> no reply", reads: {}, writes: {} },
    { startMs: 62_000, endMs: 62_040, node: "dc1 rack2", text: "GET r -> v0", reads: {}, writes: {} },
  ];
  const linearizability = { histories: 5, operations: 1_000, violations: 2, examples: [{ keys: ["r"], operations }] };
  for (const level of Object.values(Consistency)) {
    const found = results({ level, linearizability });
    assertEquals(hasPassed(found), level === Consistency.One);
    const lines = describeResults(found);
    assertStringIncludes(lines.join("\n"), "with 1,000 operations: 2 not linearizable");
    assertEquals(lines.slice(-3), [
      "not linearizable: r; no order of these operations explains their replies:",
      "   1:01.005 to unknown    dc1 rack1  SET r v1 -> no reply",
      "   1:02.000 to 1:02.040   dc1 rack2  GET r -> v0",
    ]);
  }
  assertEquals(
    describeVerdict(results({ level: Consistency.One, linearizability })),
    "passed: all replicas are equal, but dc_one was not linearizable",
  );
});

Deno.test("Waits separates the time of healthy datacenters", () => {
  const waits = new Waits();
  const end = waits.begin("dc1", "degraded", 1_000);
  waits.add("dc1", 900, 2_500);
  waits.add("dc2", 900, 1_000);
  end(3_000);
  waits.begin("dc1", "down", 5_000)(6_000);
  waits.add("dc1", 3_100, 3_150);
  waits.add("dc1", 2_900, 5_500);
  assertEquals(["healthy", "degraded", "down"].map((it) => waits.longest(it as "healthy")), [100, 1_600, 2_600]);
});

Deno.test("a run fails, and shows the history, if a pipeline got replies that one server can't give", () => {
  const pipelines = { sessions: 9, requests: 80, violations: 1, examples: ["INCR k -> :2\n^ expected :1"] };
  assertEquals(hasPassed(results({ pipelines })), false);
  assertEquals(describeResults(results({ pipelines })).slice(-2), ["INCR k -> :2", "^ expected :1"]);
});
