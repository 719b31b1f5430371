// @ts-check
/// <reference lib="dom" />
/** The key metrics at the top of the page, and the health of the cluster. */
import { byId, element, setText, syncRows } from "./dom.js";
import { bytes, count, duration, percent, plural, rate, span, timeOfDay } from "./format.js";
import { machineStates } from "./machines.js";
import { namer, nodeId } from "./node_id.js";
import { serves } from "./node_states.js";
import { isCopy, logProblem } from "./replicas.js";
import { coverage } from "./ring_geometry.js";
import { stateChip } from "./state_chip.js";

/** @import { CapacityBody, InfoBody, TopologyBody } from "../../reports/admin_bodies.ts" */
/** @import { CacheHistory } from "./cache_history.js" */
/** @import { History } from "./history.js" */
/** @import { StatusBody } from "../../reports/status.ts" */

const FINDINGS_MAX = 6;
const looks = {
  healthy: { tone: "good", banner: "plain" },
  degraded: { tone: "busy", banner: "progress" },
  failing: { tone: "bad", banner: "outage" },
  unknown: { tone: "", banner: "plain" },
};

/**
 * @param {string} id
 * @param {string} value
 * @param {string} note
 */
function tile(id, value, note) {
  setText(byId(`${id}-value`), value);
  setText(byId(`${id}-note`), note);
}

/**
 * @param {InfoBody} info
 * @param {TopologyBody | undefined} topology
 */
export function showIdentity(info, topology) {
  const self = topology?.datacenters.flatMap(({ racks }) => racks).flatMap(({ nodes }) => nodes).find((node) =>
    node.self
  );
  const name = topology && self ? namer(topology)(self) : String(info.source ?? "");
  setText(byId("node-name"), name);
  setText(byId("node-place"), `${info.dc ?? ""} / ${info.rack ?? ""}`);
  const uptime = typeof info.uptime === "number" ? `, up ${span(info.uptime)}` : "";
  setText(byId("node-version"), `version ${info.version ?? "unknown"}${uptime}`);
  document.title = `${name} · Dynomite`;
}

/** @param {History} history */
export function showMeasures(history) {
  const now = history.latest;
  if (now === undefined) return;
  tile("requests", rate(now.cluster_requests), `${rate(now.requests)} at this node`);
  tile("latency", duration(now.cluster_p99 || null), now.cluster_p99 ? "of all nodes, last 10 s" : "no requests");
  const last = history.lastWith("cluster_errors");
  const isOver = last !== undefined && last !== now;
  const when = isOver ? `last at ${timeOfDay(last.time)}` : last ? "now" : "none in the last hour";
  tile("errors", rate(now.cluster_errors), when);
  byId("errors-tile").dataset.tone = now.cluster_errors > 0 ? "bad" : "";
  tile(
    "queued",
    count(now.datastore_queue + now.local_peer_queue + now.remote_peer_queue),
    "to the datastore and to peers",
  );
  tile("clients", count(now.clients), `${bytes(now.resident_bytes)} of memory`);
}

/**
 * @param {CacheHistory} history
 * @param {CapacityBody} nodes
 */
export function showCache(history, nodes) {
  const { hitPercent, evictionsPerSecond } = history.add(nodes, performance.now());
  const known = nodes.filter(({ cache }) => cache).length;
  const scope = known < nodes.length ? `, on ${known} of ${nodes.length} nodes` : "";
  tile("hits", percent(hitPercent), `${rate(evictionsPerSecond)} evictions per second${scope}`);
}

/**
 * Shows the verdict and the findings of `dynomite status`.
 *
 * @param {StatusBody | undefined} verdict undefined if the node doesn't answer
 */
export function showStatus(verdict) {
  const status = verdict?.status ?? "unknown";
  setText(byId("health-title"), `Cluster: ${status}`);
  byId("health-tile").dataset.tone = looks[status].tone;
  if (verdict === undefined) return;
  const findings = verdict.findings.slice(0, FINDINGS_MAX);
  const more = verdict.findings.length - findings.length;
  if (more > 0) findings.push({ level: "healthy", text: `For ${more} more, run dynomite status` });
  byId("notices").hidden = findings.length === 0;
  syncRows(
    byId("notices-list"),
    findings,
    (finding) => `${findings.indexOf(finding)} ${finding.level}`,
    ({ level }) =>
      element(
        "li",
        { class: `banner ${looks[level].banner}` },
        element("span", level === "failing" ? { role: "alert" } : {}),
      ),
    (item, { text, remedy }) => {
      // A name at the start stays as it is.
      const sentence = text.replace(/^(the|reads|writes) /, (word) => word.charAt(0).toUpperCase() + word.slice(1));
      setText(item.firstElementChild ?? item, remedy ? `${sentence}. ${remedy}` : sentence);
    },
  );
}

/**
 * Describes how many replicas are up for the keys that have the fewest.
 *
 * @param {TopologyBody} topology
 * @param {string} datacenter
 * @param {{ min: number, total: number }} copies
 */
function coverageText({ notices = [], copies: wanted = 0 }, datacenter, { min, total }) {
  if (notices.some(({ name, about, problem }) => about === "datacenter" && name === datacenter && problem)) {
    return `${datacenter} can’t be reached`;
  }
  return min === 0
    ? `Some keys have no replica up in ${datacenter}`
    : `Each key has at least ${min} of ${Math.max(total, wanted)} replicas up in ${datacenter}`;
}

/**
 * @param {TopologyBody} topology
 * @returns {string} what is wrong; "" if nothing is
 */
export function showHealth(topology) {
  const nodes = topology.datacenters.flatMap(({ racks }) => racks).flatMap(({ nodes }) => nodes);
  const states = machineStates(nodes);
  const serving = states.filter(serves).length;
  const problem = logProblem(topology);
  const worst = topology.datacenters.map((datacenter) => ({ datacenter, ...coverage(datacenter) }))
    .reduce((a, b) => b.total - b.min > a.total - a.min ? b : a);
  const sentence = nodes.every(isCopy) && worst.total >= (topology.copies ?? 0)
    ? "All replicas of all keys are up"
    : coverageText(topology, worst.datacenter.name, worst);
  tile("health", `${serving} of ${states.length} up`, problem === "" ? sentence : `${sentence}; ${problem}`);
  showLegend(states);
  setText(byId("ring-hash"), `Hash ${topology.hash}${topology.hash_tag ? `, tag ${topology.hash_tag}` : ""}`);
  return serving === states.length ? "" : `${plural(states.length - serving, "node")} not serving. ${sentence}.`;
}

/** @param {readonly string[]} states of all machines */
function showLegend(states) {
  const counts = new Map([["NORMAL", 0]]);
  for (const state of states) counts.set(state, (counts.get(state) ?? 0) + 1);
  const items = [...counts].map(([state, number]) => element("li", {}, stateChip(state), ` ${number}`));
  const legend = byId("states");
  const text = items.map((item) => item.textContent).join();
  if (legend.dataset.text !== text) {
    legend.dataset.text = text;
    legend.replaceChildren(...items);
  }
}

/**
 * The state changes between two topologies, for screen readers: `10.0.0.2 in rack2 is DOWN`.
 *
 * @param {TopologyBody | undefined} before
 * @param {TopologyBody} now
 * @returns {string}
 */
export function changesOf(before, now) {
  if (before === undefined) return "";
  const old = statesOf(before);
  const changes = [...statesOf(now)]
    .filter(([id, { state }]) => old.get(id)?.state !== state)
    .map(([, { name, rack, state }]) => `${name} in ${rack} is ${state}`);
  return changes.length > 5 ? `${changes.slice(0, 5).join(", ")} and ${changes.length - 5} more` : changes.join(", ");
}

/** @param {TopologyBody} topology */
function statesOf(topology) {
  const nameOf = namer(topology);
  return new Map(
    topology.datacenters.flatMap((datacenter) =>
      datacenter.racks.flatMap((rack) =>
        rack.nodes.map((node) => /** @type {const} */ ([
          nodeId(datacenter.name, rack.name, node),
          { name: nameOf(node), rack: rack.name, state: node.state },
        ]))
      )
    ),
  );
}
