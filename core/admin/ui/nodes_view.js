// @ts-check
/// <reference lib="dom" />
/** The table of nodes: the content of the ring, and this node's links to each peer. */
import { byId, element, setText, syncRows } from "./dom.js";
import { count, duration, NONE, percent, rate, span } from "./format.js";
import { machineOf } from "./machines.js";
import { namer, nodeId } from "./node_id.js";
import { serves } from "./node_states.js";
import { copiedShare, isBehind, lagText } from "./replicas.js";
import { stateChip } from "./state_chip.js";

/** @import { Peer, RingNode, TopologyBody } from "../../reports/admin_bodies.ts" */

/**
 * @typedef {object} Row
 * @property {string} id
 * @property {string} label
 * @property {string} datacenter
 * @property {string} rack
 * @property {RingNode} node
 * @property {Peer | undefined} peer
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
    const row = [...this.#body.children].find((row) => row instanceof HTMLElement && row.dataset.key === id);
    // scrollIntoView() would also scroll the page.
    const frame = this.#body.closest(".scroll");
    if (row instanceof HTMLElement && frame) frame.scrollTop = row.offsetTop - frame.clientHeight / 2;
  }

  #render() {
    const topology = this.#topology;
    if (topology === undefined) return;
    const nameOf = namer(topology);
    /** @type {Row[]} */
    const all = topology.datacenters.flatMap((datacenter) =>
      datacenter.racks.flatMap((rack) =>
        rack.nodes.map((node) => {
          const id = nodeId(datacenter.name, rack.name, node);
          return {
            id,
            label: nameOf(node),
            datacenter: datacenter.name,
            rack: rack.name,
            node,
            peer: this.#peers.get(id),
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
    const [shown, total] = [rows, all].map((some) => new Set(some.map(({ node }) => machineOf(node))).size);
    setText(byId("nodes-shown"), rows.length === all.length ? "" : `${shown} of ${total} nodes`);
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
  #updateRow(at, { id, label, datacenter, rack, node, peer }) {
    const button = at.querySelector("button");
    if (button !== null) {
      setText(button, label);
      button.setAttribute("aria-pressed", String(id === this.#selected));
    }
    at.classList.toggle("selected", id === this.#selected);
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
    const texts = trafficTexts(node, peer);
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
 * @param {Peer | undefined} peer
 */
function trafficTexts(node, peer) {
  const seenMsAgo = peer?.last_heard_ms_ago ?? null;
  const queued = peer?.links.reduce((total, { in_queue = 0, out_queue = 0 }) => total + in_queue + out_queue, 0);
  const isUp = node.state !== "DOWN";
  return [
    count(node.missed_writes),
    count(node.keys),
    rate(isUp ? node.requests_per_second : null),
    rate(isUp ? node.errors_per_second : null),
    duration(isUp ? node.latency_99th : null),
    count(queued),
    seenMsAgo === null ? NONE : seenMsAgo < 1000 ? "now" : `${span(seenMsAgo / 1000)} ago`,
    peer?.last_error ?? node.problem ?? "",
  ];
}
