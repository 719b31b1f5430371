/**
 * The Grafana dashboard and the alert rules: every expression is valid PromQL, and a running node has all metrics,
 * labels and label values in it.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { parse } from "@std/yaml";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { DC_ONE } from "../support/levels.ts";
import { freePort, until } from "../support/program.ts";
import { type Family, parseMetrics } from "../support/prometheus_text.ts";
import { type Expression, parsePromql } from "../support/promql.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, untilReady } from "../support/test_node.ts";
import { faultRemedies } from "../../core/reports/health.ts";
import { nodeStates } from "../../core/contracts/node_state.ts";
import runbooks from "../../docs/operate/alerts.md" with { type: "text" };
import dashboardJson from "../../conf/deploy/grafana/dynomite.json" with { type: "json" };

interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title: string;
  readonly description?: string;
  readonly gridPos: { readonly h: number; readonly w: number; readonly x: number; readonly y: number };
  /** Those of a collapsed row. */
  readonly panels?: readonly Panel[];
  readonly targets?: readonly { readonly refId: string; readonly expr: string; readonly legendFormat: string }[];
}
interface Variable {
  readonly name: string;
  readonly query: string | { readonly query: string };
}
interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

const dashboard = dashboardJson as unknown as {
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: readonly Variable[] };
};
const allPanels = dashboard.panels.flatMap((panel) => [panel, ...panel.panels ?? []]);
const panels = allPanels.filter(({ type }) => type !== "row");
const folder = new URL("../../conf/deploy/prometheus/", import.meta.url);
const { groups } = parse(await Deno.readTextFile(new URL("alerts.yml", folder))) as {
  readonly groups: readonly { readonly name: string; readonly rules: readonly Rule[] }[];
};
const rules = groups.flatMap((group) => group.rules);

/** Added by Prometheus. */
const SCRAPE_METRIC = "up";
const SCRAPE_LABELS = ["job", "instance"];
/** Label values that a node can have, but the one in the test doesn't. */
const possible: Readonly<Record<string, readonly string[]>> = {
  kind: Object.keys(faultRemedies),
  state: [...Object.keys(nodeStates), "READ_ONLY", "UNAVAILABLE"],
};

/** The metrics of a node after a few requests. */
async function liveFamilies(): Promise<Map<string, Family>> {
  const places = [["rack1", "localdc"], ["rack2", "localdc"], ["rack1", "otherdc"]] as const;
  const dynSeeds = places.map(([rack, datacenter]) => ({
    ...{ host: "127.0.0.1", port: freePort(), rack, datacenter, tokens: [0] },
    name: rack,
  }));
  const [own, ...others] = dynSeeds.map(({ host, port, rack, datacenter, tokens }) => ({
    ...{ ...DC_ONE, rack, datacenter, tokens, dynSeeds },
    dynListen: { kind: "tcp", host, port } as const,
  }));
  await using peers = new AsyncDisposableStack();
  for (const settings of others) peers.use(await startEmbeddedNode(settings));
  await using folder = new CertificateFolder();
  const { tlsCertFile, tlsKeyFile } = folder.write("node", await (await TestAuthority.create()).issue());
  await using node = await startEmbeddedNode({
    server: { kind: "embedded", path: `${folder.path}/node.db`, name: "embedded" },
    listenTls: { kind: "tcp", host: "127.0.0.1", port: 0 },
    tlsCertFile,
    tlsKeyFile,
    ...own,
  });
  await untilReady([node]);
  await until("the backlog is known", () => node.running.node.datacenters.figures[0]?.unsent !== undefined);
  using client = await RespClient.connect(node.port);
  for (const command of [["SET", "k", "v"], ["GET", "k"], ["LPUSH", "k", "v"]]) await client.call(...command);
  await client.call("DYNO_BACKUP", "STORED", Date.now());
  await client.call("DYNO_BACKUP", "GAP", Date.now(), "a reason");
  const response = await fetch(`${node.statsUrl}/metrics`);
  assertEquals(response.status, 200);
  return parseMetrics(await response.text());
}

/** The samples of a metric, or the buckets, sums or counts of a histogram. */
function samplesOf(families: Map<string, Family>, name: string) {
  const family = families.get(name) ?? families.get(name.replace(/_(bucket|sum|count)$/, ""));
  return family?.samples.filter((sample) => sample.name === name) ?? [];
}

function check({ selectors, groupings, addedLabels }: Expression, families: Map<string, Family>, about: string): void {
  const known = new Set([...SCRAPE_LABELS, ...addedLabels]);
  for (const { name, matchers } of selectors) {
    const samples = samplesOf(families, name);
    assert(name === SCRAPE_METRIC || samples.length > 0, `${about}: unknown metric ${name}`);
    for (const sample of samples) for (const label of Object.keys(sample.labels)) known.add(label);
    for (const { label, operator, value } of matchers) {
      if (SCRAPE_LABELS.includes(label)) continue;
      const there = [...samples.flatMap(({ labels }) => labels[label] ?? []), ...possible[label] ?? []];
      assert(there.length > 0, `${about}: ${name} has no label ${label}`);
      for (const one of operator.includes("~") ? value.split("|") : [value]) {
        assert(there.includes(one), `${about}: ${name} has no ${label}="${one}"`);
      }
    }
  }
  for (const label of groupings) assert(known.has(label), `${about}: none of its metrics has the label ${label}`);
}

Deno.test("the dashboard and the alerts use only metrics, labels and values that a node has", async () => {
  const families = await liveFamilies();
  for (const { title, targets } of panels) {
    for (const { expr } of targets!) check(parsePromql(expr), families, `panel ${title}`);
  }
  for (const { alert, expr } of rules) check(parsePromql(expr), families, alert);
  for (const { query } of dashboard.templating.list) {
    if (typeof query === "string") continue;
    const [, selector] = /^label_values\((.+), \w+\)$/.exec(query.query)!;
    check(parsePromql(selector!), families, query.query);
  }
});

Deno.test("check() finds unknown names", async () => {
  const families = await liveFamilies();
  for (
    const expr of [
      "dynomite_nothing_total",
      'rate(dynomite_requests_total{outcome="nothing"}[5m])',
      'rate(dynomite_requests_total{nothing="read"}[5m])',
      "sum by (nothing) (dynomite_requests_total)",
      "dynomite_latency_seconds",
    ]
  ) {
    let failed = false;
    try {
      check(parsePromql(expr), families, expr);
    } catch {
      failed = true;
    }
    assert(failed, expr);
  }
});

Deno.test("the panels of the dashboard have unique ids and a description, and do not overlap", () => {
  const ids = allPanels.map(({ id }) => id);
  assertEquals(new Set(ids).size, ids.length);
  for (const { title, description = "" } of panels) assertMatch(description, /\.$|\?$/, title);
  for (const group of [dashboard.panels, ...dashboard.panels.map(({ panels = [] }) => panels)]) {
    const taken = new Set<string>();
    for (const { title, gridPos: { x, y, w, h } } of group) {
      assert(x + w <= 24, title);
      for (let row = y; row < y + h; row++) {
        for (let column = x; column < x + w; column++) {
          assert(!taken.has(`${row} ${column}`), `${title} overlaps`);
          taken.add(`${row} ${column}`);
        }
      }
    }
  }
});

Deno.test("the expressions of the dashboard use its variables", () => {
  for (const { title, targets } of panels) {
    for (const { expr, legendFormat } of targets!) {
      const { selectors } = parsePromql(expr);
      for (const { matchers } of selectors) {
        assertEquals(matchers.slice(0, 2).map(({ label, value }) => [label, value]), [
          ["job", "$job"],
          ["instance", "$instance"],
        ], `${title}: ${expr}`);
      }
      assert(typeof legendFormat === "string", title);
    }
  }
});

Deno.test("the alerts cover the common failures, each with a severity and a description", () => {
  const names = rules.map(({ alert }) => alert);
  assertEquals(new Set(names).size, names.length);
  assertEquals(runbooks.match(/(?<=^## ).*/gm), names);
  const needed = ["NodeDown", "ErrorRate", "HighLatency", "MissedWrites", "EventLoopLag", "BuffersFull", "PeerDown"];
  for (const name of needed) assert(names.includes(`Dynomite${name}`), name);
  for (const { alert, labels, annotations, for: time } of rules) {
    assert(["warning", "critical"].includes(labels.severity!), alert);
    assert(annotations.summary!.length > 10 && annotations.description!.endsWith("."), alert);
    assertEquals(annotations.runbook, `docs/operate/alerts.md#${alert.toLowerCase()}`);
    if (time !== undefined) assertMatch(time, /^\d+[smh]$/, alert);
  }
});

Deno.test("prometheus.yml loads alerts.yml, and has the job that the rules expect", async () => {
  const conf = parse(await Deno.readTextFile(new URL("prometheus.yml", folder))) as {
    readonly rule_files: readonly string[];
    readonly scrape_configs: readonly { readonly job_name: string }[];
  };
  for (const name of conf.rule_files) assert((await Deno.stat(new URL(name, folder))).isFile, name);
  const jobs = conf.scrape_configs.map(({ job_name }) => job_name);
  for (const { expr, alert } of rules) {
    for (const { matchers } of parsePromql(expr).selectors) {
      for (const { label, value } of matchers) if (label === "job") assert(jobs.includes(value), alert);
    }
  }
});
