// @ts-check
/// <reference lib="dom" />
/** The table of machines: the content of the ring, and this node's links to each peer. */
import { byId, element, setText, syncRows } from "./dom.js";
import { count, duration, NONE, percent, plural, rate, span } from "./format.js";
import { byMachine, mergeWorkers, sum } from "./machines.js";
import { namer, nodeId } from "./node_id.js";
import { serves } from "./node_states.js";
import { copiedShare, isBehind, lagText } from "./replicas.js";
import { stateChip } from "./state_chip.js";

/** @import { Peer, RingNode, TopologyBody } from "../../reports/admin_bodies.ts" */

/**
 * @typedef {object} Row
 * @property {string} id that of its first worker
 * @property {boolean} isSelected
 * @property {string} label
 * @property {string} datacenter
 * @property {string} rack
 * @property {RingNode} node
 * @property {readonly Peer[]} peers
 */

/** The classes of the cells after the name. */
const columns = [
  ...["", "", "address", "number", "number of-logs", "of-logs"],
  ...["number of-copies", "number", "number", "number", "number", "number", "number", ""],
];
/** The filter is hidden for fewer nodes. */
const FILTER_FROM = 10;

export class NodesView {
  #body = byId("nodes-body");
  #filter = /** @type {HTMLInputElement} */ (byId("nodes-filter"));
  #onlyFailing = /** @type {HTMLInputElement} */ (byId("nodes-failing"));
  /** The labels of the columns. A narrow page shows them in each cell. */
  #labels = [...byId("nodes-table").querySelectorAll("thead th")].map((cell) => cell.textContent?.trim() ?? "");
  #select;
  /** @type {TopologyBody | undefined} */
  #topology;
  /** @type {Map<string, Peer>} */
  #peers = new Map();
  /** @type {string | undefined} */
  #selected;

  /** @param {(id: string) => void} select called when a node is selected */
  constructor(select) {
    this.#select = select;
    this.#filter.addEventListener("input", () => this.#render());
    this.#onlyFailing.addEventListener("change", () => this.#render());
  }

  /** @param {TopologyBody} topology */
  show(topology) {
    this.#topology = topology;
    setText(byId("nodes-note"), [...describeKeys(topology), "as seen from this node"].join("; "));
    this.#render();
  }

  /** @param {readonly Peer[]} peers */
  showPeers(peers) {
    this.#peers = new Map(peers.map((peer) => [nodeId(peer.datacenter, peer.rack, peer), peer]));
    this.#render();
  }

  /** @param {string | undefined} id */
  mark(id) {
    this.#selected = id;
    this.#render();
    const row = this.#body.querySelector(".selected");
    // scrollIntoView() would also scroll the page.
    const frame = this.#body.closest(".scroll");
    if (row instanceof HTMLElement && frame) frame.scrollTop = row.offsetTop - frame.clientHeight / 2;
  }

  #render() {
    const topology = this.#topology;
    if (topology === undefined) return;
    const nameOf = namer(topology, false);
    /** @type {Row[]} */
    const all = topology.datacenters.flatMap((datacenter) =>
      datacenter.racks.flatMap((rack) =>
        byMachine(rack.nodes).map((workers) => {
          const node = mergeWorkers(workers);
          const ids = workers.map((worker) => nodeId(datacenter.name, rack.name, worker));
          return {
            id: nodeId(datacenter.name, rack.name, node),
            isSelected: ids.some((id) => id === this.#selected),
            label: `${nameOf(node)}${workers.length > 1 ? ` (${workers.length} workers)` : ""}`,
            datacenter: datacenter.name,
            rack: rack.name,
            node,
            peers: ids.flatMap((id) => this.#peers.get(id) ?? []),
          };
        })
      )
    );
    byId("nodes-table").classList.toggle("has-logs", all.some(({ node }) => node.replicas));
    byId("nodes-tools").hidden = all.length < FILTER_FROM;
    const wanted = this.#filter.value.trim().toLowerCase();
    const rows = all.filter(({ datacenter, rack, node }) =>
      (!this.#onlyFailing.checked || !serves(node.state) || isBehind(node)) &&
      `${node.name} ${node.host} ${datacenter} ${rack} ${node.state}`.toLowerCase().includes(wanted)
    );
    syncRows(this.#body, rows, (row) => row.id, (row) => this.#createRow(row), (at, row) => this.#updateRow(at, row));
    setText(byId("nodes-shown"), rows.length === all.length ? "" : `${rows.length} of ${all.length} nodes`);
  }

  /** @param {Row} row */
  #createRow({ id, node }) {
    const button = element("button", { type: "button", class: "node-name", title: `${node.host}:${node.port}` });
    button.addEventListener("click", () => this.#select(id));
    const name = element("th", { scope: "row" }, button);
    if (node.self) name.append(" ", element("span", { class: "badge" }, "this node"));
    const cells = columns.map((name, i) =>
      element("td", { ...(name === "" ? {} : { class: name }), "data-label": this.#labels[i + 1] ?? "" })
    );
    return element("tr", {}, name, ...cells);
  }

  /**
   * @param {HTMLElement} at
   * @param {Row} row
   */
  #updateRow(at, { isSelected, label, datacenter, rack, node, peers }) {
    const button = at.querySelector("button");
    if (button !== null) {
      setText(button, label);
      button.setAttribute("aria-pressed", String(isSelected));
    }
    at.classList.toggle("selected", isSelected);
    const [, state, place, address, owns, primaries, replicas, ...others] = at.children;
    if (state instanceof HTMLElement && state.dataset.state !== node.state) {
      state.dataset.state = node.state;
      state.replaceChildren(stateChip(node.state));
    }
    if (place) setText(place, `${datacenter} / ${rack}`);
    if (address) setText(address, `${node.host}:${node.port}`);
    if (owns) setText(owns, percent(node.ownership_percent));
    if (primaries) setText(primaries, count(node.replicas?.primaries));
    if (replicas instanceof HTMLElement) showReplicas(replicas, node);
    const texts = trafficTexts(node, peers);
    others.forEach((cell, i) => setText(cell, texts[i] ?? NONE));
  }
}

/**
 * @param {HTMLElement} cell
 * @param {RingNode} node
 */
function showReplicas(cell, node) {
  const text = node.replicas ? lagText(node.replicas) : NONE;
  if (cell.textContent === text) return;
  cell.classList.toggle("behind", isBehind(node));
  const share = node.replicas ? copiedShare(node.replicas) : undefined;
  cell.replaceChildren(text);
  if (share === undefined) return;
  const bar = element("span", { class: "bar", "aria-hidden": "true" });
  bar.style.setProperty("--share", `${100 * share}%`);
  cell.prepend(bar);
}

/**
 * @param {RingNode} node
 * @param {readonly Peer[]} peers
 */
function trafficTexts(node, peers) {
  const silences = peers.flatMap((peer) => peer.last_heard_ms_ago ?? []);
  const seenMsAgo = silences.length === 0 ? null : Math.max(...silences);
  const queued = sum(...peers.flatMap(({ links }) => [0, ...links.flatMap((link) => [link.in_queue, link.out_queue])]));
  const isUp = node.state !== "DOWN";
  return [
    count(node.missed_writes),
    count(node.keys),
    rate(isUp ? node.requests_per_second : null),
    rate(isUp ? node.errors_per_second : null),
    duration(isUp ? node.latency_99th : null),
    count(queued),
    seenMsAgo === null ? NONE : seenMsAgo < 1000 ? "now" : `${span(seenMsAgo / 1000)} ago`,
    peers.find((peer) => peer.last_error)?.last_error ?? node.problem ?? "",
  ];
}

/**
 * The number of keys in each datacenter that has a rack whose nodes all report theirs.
 *
 * @param {TopologyBody} topology
 */
function describeKeys({ datacenters }) {
  return datacenters.flatMap(({ name, racks }) => {
    const totals = racks.map(({ nodes }) => nodes.reduce((sum, { keys }) => sum + (keys ?? NaN), 0));
    const total = Math.max(...totals.filter(Number.isFinite));
    return total < 0 ? [] : [`${plural(total, "key")} in ${name}`];
  });
}
