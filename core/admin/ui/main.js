// @ts-check
/// <reference lib="dom" />
/** Starts the dashboard: polls the stats port and passes the responses to the views. */
import { Api } from "./api.js";
import { Chart } from "./chart.js";
import { ConnectionView } from "./connection_view.js";
import { byId, setText } from "./dom.js";
import { count, duration, rate } from "./format.js";
import { CacheHistory } from "./cache_history.js";
import { History } from "./history.js";
import { showBigKeys, showCapacity, showClients, showEvents, showHotKeys, showSlowLog } from "./lists_view.js";
import { NodesView } from "./nodes_view.js";
import { OwnerView } from "./owner_view.js";
import { Poller } from "./poller.js";
import { showRegions } from "./regions_view.js";
import { RingView } from "./ring_view.js";
import { changesOf, showCache, showHealth, showIdentity, showMeasures, showStatus } from "./summary_view.js";
import { startTheme } from "./theme.js";

/** @import { ApiError } from "./api.js" */
/** @import { ClientUsageJson } from "../../stats/client_usage.ts" */
/** @import { HotKeysJson } from "../../stats/hot_keys.ts" */
/** @import { CapacityBody, ClusterEvent, InfoBody, Peer, TopologyBody } from "../../reports/admin_bodies.ts" */
/** @import { BigKeysBody } from "../../reports/insight.ts" */
/** @import { StatusBody } from "../../reports/status.ts" */
/** @import { Sample } from "../../stats/history.ts" */
/** @import { SlowEntryJson } from "../../stats/slow_log.ts" */

const FAST_MS = 2000;
const SLOW_MS = 5000;
const HOUR_S = 3600;

const api = new Api();
const cacheHistory = new CacheHistory();
const history = new History(HOUR_S * 1000);
/** @type {TopologyBody | undefined} */
let topology;
/** The ring as it is drawn, to skip rendering if nothing changed. */
let ringText = "";

/** @type {readonly { chart: Chart, names: readonly (keyof Sample)[] }[]} */
const charts = [
  {
    names: ["reads", "writes", "errors"],
    chart: new Chart(
      byId("throughput"),
      [
        { label: "Reads", color: "--series-1", filled: true },
        { label: "Writes", color: "--series-2", dash: [6, 3] },
        { label: "Errors", color: "--series-4", dash: [2, 3] },
      ],
      rate,
      HOUR_S,
    ),
  },
  {
    names: ["mean", "p95", "p99", "p999"],
    chart: new Chart(
      byId("latencies"),
      [
        { label: "Mean", color: "--series-1", filled: true },
        { label: "p95", color: "--series-2", dash: [8, 3] },
        { label: "p99", color: "--series-3" },
        { label: "p99.9", color: "--series-4", dash: [2, 3] },
      ],
      duration,
      HOUR_S,
    ),
  },
  {
    names: ["datastore_queue", "local_peer_queue", "remote_peer_queue", "inbound_peer_queue"],
    chart: new Chart(
      byId("queues"),
      [
        { label: "Datastore", color: "--series-1", filled: true },
        { label: "Local peers", color: "--series-2", dash: [8, 3] },
        { label: "Remote peers", color: "--series-3" },
        { label: "From peers", color: "--series-4", dash: [2, 3] },
      ],
      count,
      HOUR_S,
    ),
  },
  {
    names: ["cluster_requests", "cluster_errors"],
    chart: new Chart(
      byId("cluster-throughput"),
      [{ label: "Requests", color: "--series-1", filled: true }, {
        label: "Errors",
        color: "--series-4",
        dash: [2, 3],
      }],
      rate,
      HOUR_S,
    ),
  },
  {
    names: ["cluster_p99"],
    chart: new Chart(byId("cluster-latency"), [{ label: "Highest p99", color: "--series-3" }], duration, HOUR_S),
  },
];

const ring = new RingView(byId("rings"), select);
const nodes = new NodesView(select);
const owner = new OwnerView(api, (ownership) => ring.showOwners(ownership));
const connection = new ConnectionView(api, () => pollers.forEach((poller) => poller.start()));

/** @type {string | undefined} */
let selected;

/** @param {string} id of a node in the ring or the table; selecting it again clears the selection */
function select(id) {
  selected = selected === id ? undefined : id;
  ring.mark(selected);
  nodes.mark(selected);
}

/** @param {unknown} body */
function showInfo(body) {
  const info = /** @type {InfoBody} */ (body);
  showIdentity(info, topology);
  connection.responded();
}

/** @param {unknown} body */
function showHistory(body) {
  history.push(/** @type {Sample[]} */ (body));
  showMeasures(history);
  showCharts();
}
function showCharts() {
  for (const { chart, names } of charts) chart.show(history.columns(names, chart.spanS * 1000));
}
byId("span").addEventListener("change", (event) => {
  const spanS = Number(/** @type {HTMLSelectElement} */ (event.target).value);
  for (const { chart } of charts) chart.spanS = spanS;
  showCharts();
});

/** @param {unknown} body */
function showTopology(body) {
  connection.askToken(undefined);
  showProblem("topology", undefined);
  const next = /** @type {TopologyBody} */ (body);
  const changes = changesOf(topology, next);
  const isFirst = topology === undefined;
  topology = next;
  nodes.show(next);
  showRegions(next);
  owner.refresh(next);
  const health = showHealth(next);
  // Lag and traffic change constantly, and don't affect the drawing.
  const changing = ["replicas", "keys", "requests_per_second", "errors_per_second", "latency_99th", "missed_writes"];
  const text = JSON.stringify(
    { ...next, placements: null, notices: null, other_datacenters: null, regions: null, rules: null },
    (name, value) => changing.includes(name) ? undefined : value,
  );
  if (text === ringText) return;
  ringText = text;
  ring.show(next);
  // For screen readers: changes, and problems that exist at the start.
  if (changes !== "" || isFirst) setText(byId("announcer"), `${changes}${changes === "" ? "" : ". "}${health}`);
}

/**
 * Shows why a section has no data.
 *
 * @param {string} section
 * @param {ApiError | undefined} error
 */
function showProblem(section, error) {
  const line = byId(`${section}-problem`);
  line.hidden = error === undefined;
  if (error === undefined) return;
  setText(
    line,
    error.problem === "missing"
      ? "Not supported by the version of this node."
      : error.problem === "token"
      ? "Requires a login."
      : `Failed to load: ${error.message}`,
  );
}

/**
 * @param {string} section
 * @returns {(error: ApiError) => void}
 */
function onError(section) {
  return (error) => {
    if (error.problem === "token") connection.askToken(error);
    // If the node is unreachable, the banner says so.
    if (error.problem !== "unreachable") showProblem(section, error);
  };
}

/**
 * @param {string} section
 * @param {(body: unknown) => void} show
 * @returns {(body: unknown) => void}
 */
function onBody(section, show) {
  return (body) => {
    showProblem(section, undefined);
    show(body);
  };
}

const onBigKeys = onBody("big", (body) => showBigKeys(/** @type {BigKeysBody} */ (body)));
byId("big-search").addEventListener("click", (event) => {
  api.get(`bigkeys/${/** @type {HTMLButtonElement} */ (event.target).value}`).then(onBigKeys, onError("big"));
});

const pollers = [
  new Poller(
    api,
    "status",
    FAST_MS,
    (body) => showStatus(/** @type {StatusBody} */ (body)),
    () => showStatus(undefined),
  ),
  new Poller(api, "bigkeys", FAST_MS, onBigKeys, onError("big")),
  new Poller(api, "info", FAST_MS, showInfo, (error) => {
    if (error.problem === "token") connection.askToken(error);
    else connection.lost();
  }),
  new Poller(api, "history", FAST_MS, onBody("history", showHistory), onError("history"), () => ({
    after: String(history.latest?.time ?? 0),
  })),
  new Poller(api, "topology", FAST_MS, showTopology, onError("topology")),
  new Poller(
    api,
    "peers",
    FAST_MS,
    onBody("peers", (body) => nodes.showPeers(/** @type {Peer[]} */ (body))),
    onError("peers"),
  ),
  new Poller(
    api,
    "slowlog",
    SLOW_MS,
    onBody("slow", (body) => showSlowLog(/** @type {SlowEntryJson[]} */ (body))),
    onError("slow"),
  ),
  new Poller(
    api,
    "clients",
    SLOW_MS,
    onBody("usage", (body) => showClients(/** @type {ClientUsageJson[]} */ (body))),
    onError("usage"),
  ),
  new Poller(
    api,
    "hotkeys",
    SLOW_MS,
    onBody("hot", (body) => showHotKeys(/** @type {HotKeysJson} */ (body))),
    onError("hot"),
  ),
  new Poller(
    api,
    "capacity",
    SLOW_MS,
    onBody("capacity", (body) => {
      const nodes = /** @type {CapacityBody} */ (body);
      showCapacity(nodes);
      showCache(cacheHistory, nodes);
    }),
    onError("capacity"),
  ),
  new Poller(
    api,
    "events",
    FAST_MS,
    onBody("events", (body) => {
      const events = /** @type {ClusterEvent[]} */ (body);
      showEvents(events);
      for (const { chart, names } of charts) if (names.some((name) => name.endsWith("p99"))) chart.mark(events);
    }),
    onError("events"),
  ),
];

function updateVisibility() {
  connection.pause(document.hidden);
  for (const poller of pollers) {
    if (document.hidden) poller.stop();
    else poller.start();
  }
}

startTheme(() => charts.forEach(({ chart }) => chart.restyle()));
document.addEventListener("visibilitychange", updateVisibility);
updateVisibility();
