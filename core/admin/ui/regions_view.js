// @ts-check
/// <reference lib="dom" />
/** The top of the page in a cluster of several datacenters: each one with its links, and the table of rules. */
import { byId, element, setText, syncRows } from "./dom.js";
import { bytes, count, NONE, plural } from "./format.js";

/** @import { Region, RegionLink, RuleRow, TopologyBody } from "../../reports/admin_bodies.ts" */

/**
 * The states of datacenters, links and rules. Any other is shown as a warning.
 *
 * @type {ReadonlyMap<string, string>}
 */
const tones = new Map([
  ["up", "good"],
  ["connected", "good"],
  ["merged", "good"],
  ["unreachable", "bad"],
  ["no-quorum", "bad"],
  ["no-replica", "bad"],
]);

/** @param {TopologyBody} topology */
export function showRegions({ regions = [], rules = [] }) {
  byId("regions-card").hidden = byId("rules-card").hidden = regions.length === 0;
  syncRows(byId("regions"), regions, ({ name }) => name, createRegion, showRegion);
  const failingFirst = rules.toSorted((a, b) => b.failing.length - a.failing.length);
  syncRows(byId("rules-body"), failingFirst, ({ keys }) => keys, createRule, showRule);
}

/**
 * @param {Element} parent
 * @param {string} name of the class
 */
function part(parent, name) {
  return /** @type {HTMLElement} */ (parent.querySelector(`.${name}`));
}

/**
 * @param {Element} parent
 * @param {string} state
 * @param {string} [tone]
 */
function showState(parent, state, tone = tones.get(state) ?? "busy") {
  const chip = part(parent, "chip");
  chip.className = `chip ${tone}`;
  setText(chip, state);
}

/**
 * Shows figures so that a line breaks only between them.
 *
 * @param {Element} parent
 * @param {readonly (string | false)[]} figures
 */
function showFigures(parent, figures) {
  const known = figures.filter((text) => text !== false).map((text, index) => ({ text, index }));
  const show = (/** @type {Element} */ at, /** @type {{ text: string }} */ { text }) => setText(at, text);
  syncRows(part(parent, "figures"), known, ({ index }) => String(index), () => element("span"), show);
}

/** @param {Region} region */
function createRegion({ name }) {
  const head = element(
    "div",
    { class: "region-head" },
    element("h3", {}, name),
    element("span", { class: "chip" }),
    element("span", { class: "figures muted" }),
  );
  return element("li", { class: "region" }, head, element("ul", { class: "links", "aria-label": `Links of ${name}` }));
}

/**
 * @param {HTMLElement} at
 * @param {Region} region
 */
function showRegion(at, { self, state, nodes, nodes_up, round_trip_ms, links }) {
  showState(at, state);
  showFigures(at, [
    `${nodes_up} of ${plural(nodes, "node")} up`,
    self ? "this node’s datacenter" : round_trip_ms !== null && `round trip ${count(round_trip_ms)} ms`,
  ]);
  syncRows(part(at, "links"), links, ({ name }) => name, createLink, showLink);
}

/** @param {RegionLink} link */
function createLink({ name }) {
  return element(
    "li",
    {},
    element("span", { class: "target" }, `to ${name}`),
    element("span", { class: "chip" }),
    element("span", { class: "figures" }),
    element("span", { class: "summary muted small" }),
  );
}

/**
 * @param {HTMLElement} at
 * @param {RegionLink} link
 */
function showLink(at, link) {
  const { lag_ms, writes, backlog_bytes, backlog_limit_bytes, unsettled_keys, conflicts } = link;
  const limit = backlog_limit_bytes ? ` of ${bytes(backlog_limit_bytes)}` : "";
  const size = typeof backlog_bytes === "number" ? `, ${bytes(backlog_bytes)}${limit}` : "";
  showState(at, link.behind ? "behind" : link.state);
  showFigures(at, [
    lag_ms !== null && `lag ${(lag_ms / 1000).toFixed(1)} s`,
    writes !== null && `backlog ${plural(writes, "write")}${size}`,
    typeof unsettled_keys === "number" && plural(unsettled_keys, "unsettled key"),
    typeof conflicts === "number" && plural(conflicts, "conflict"),
  ]);
  setText(part(at, "summary"), link.summary ?? "");
}

/** @param {RuleRow} rule */
function createRule({ keys }) {
  return element(
    "tr",
    {},
    element("th", { scope: "row" }, keys),
    element("td", { class: "home" }),
    element("td", { class: "successors" }),
    element("td", {}, element("span", { class: "chip" }), element("span", { class: "summary muted small" })),
  );
}

/**
 * @param {HTMLElement} at
 * @param {RuleRow} rule
 */
function showRule(at, { home, successors, only, state, failing, text }) {
  setText(part(at, "home"), (home ?? NONE) + (only ? ` (only in ${only.join(", ")})` : ""));
  setText(part(at, "successors"), successors.join(", ") || NONE);
  showState(at, state, failing.length > 0 ? "bad" : undefined);
  setText(part(at, "summary"), failing.length > 0 ? `${failing.join(" and ")} fail: ${text}` : text ?? "");
}
