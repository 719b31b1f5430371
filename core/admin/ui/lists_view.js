// @ts-check
/// <reference lib="dom" />
/** The tables of capacity, events, the slow log, the clients, and the hot and big keys. */
import { byId, element, setText, syncRows } from "./dom.js";
import { bytes, count, duration, keyName, NONE, percent, plural, rate, timeOfDay } from "./format.js";

/** @import { CapacityBody, ClusterEvent } from "../../reports/admin_bodies.ts" */
/** @import { BigKeysBody } from "../../reports/insight.ts" */
/** @import { ClientUsageJson } from "../../stats/client_usage.ts" */
/** @import { HotKeysJson } from "../../stats/hot_keys.ts" */
/** @import { SlowEntryJson } from "../../stats/slow_log.ts" */

const ROWS_MAX = 50;
/** With fewer samples, the rank of a key is mostly noise, unless it has several, and most of all. */
const SAMPLES_MIN = 10;

/**
 * @param {number} cells
 * @returns {HTMLElement}
 */
function row(cells) {
  return element("tr", {}, ...Array.from({ length: cells }, () => element("td")));
}

/**
 * @param {HTMLElement} at
 * @param {readonly string[]} texts
 */
function fill(at, texts) {
  texts.forEach((text, i) => {
    const cell = at.children[i];
    if (cell) setText(cell, text);
  });
}

/** @param {number} share in percent */
function bar(share) {
  const created = element("span", { class: "bar", "aria-hidden": "true" });
  created.style.setProperty("--share", `${Math.min(100, share)}%`);
  return created;
}

/**
 * @param {number | null} used
 * @param {number | null} limit
 */
function usage(used, limit) {
  return used === null || !limit ? [bytes(used)] : [bar(100 * used / limit), `${bytes(used)} of ${bytes(limit)}`];
}

/** @param {CapacityBody} nodes */
export function showCapacity(nodes) {
  const sorted = nodes.toSorted((a, b) => b.problems.length - a.problems.length);
  syncRows(byId("capacity-body"), sorted, (item) => item.node, () => row(6), (at, item) => {
    const { hits = 0, misses = 0, evicted } = item.cache ?? {};
    const days = item.certificate_days === null ? NONE : plural(item.certificate_days, "day");
    fill(at, [item.node, "", "", days, percent(100 * hits / (hits + misses)), count(evicted)]);
    at.children[1]?.replaceChildren(...usage(item.memory_bytes, item.memory_limit_bytes));
    at.children[2]?.replaceChildren(...usage(item.disk_bytes, item.disk_limit_bytes));
    ["memory", "disk", "certificate"].forEach((name, i) =>
      at.children[i + 1]?.classList.toggle("behind", item.problems.some(({ about }) => about === name))
    );
  });
  byId("capacity-table").hidden = false;
  setText(byId("capacity-note"), "of the nodes that are up");
}

/** @param {readonly ClusterEvent[]} events */
export function showEvents(events) {
  const today = new Date().toDateString();
  syncRows(byId("events-body"), events, (item) => JSON.stringify(item), () => row(2), (at, { time, node, text }) => {
    const date = new Date(time);
    fill(at, [
      `${date.toDateString() === today ? "" : `${date.toLocaleDateString()} `}${timeOfDay(time)}`,
      `${node} ${text}`,
    ]);
  });
  byId("events-table").hidden = events.length === 0;
  setText(byId("events-note"), events.length === 0 ? "None yet." : "whole cluster");
}

/** @param {readonly SlowEntryJson[]} commands */
export function showSlowLog(commands) {
  const body = byId("slow-body");
  const shown = commands.slice(0, ROWS_MAX);
  syncRows(body, shown, (item) => `${item.node} ${item.id} ${item.timestamp}`, () => row(5), (at, item) => {
    fill(at, [
      timeOfDay(item.timestamp * 1000),
      duration(item.duration_us),
      item.command.join(" "),
      item.client_name === "" ? item.client || NONE : `${item.client_name} (${item.client})`,
      item.node ?? NONE,
    ]);
  });
  byId("slow-table").hidden = shown.length === 0;
  setText(byId("slow-note"), shown.length === 0 ? "No slow commands." : "whole datacenter");
}

/** @param {readonly ClientUsageJson[]} clients */
export function showClients(clients) {
  syncRows(byId("usage-body"), clients.slice(0, ROWS_MAX), (item) => item.client, () => row(7), (at, item) => {
    fill(at, [
      item.client,
      count(item.connections),
      count(item.requests),
      bytes(item.received_bytes),
      bytes(item.sent_bytes),
      count(item.errors),
      count(item.slow_requests),
    ]);
  });
  byId("usage-table").hidden = clients.length === 0;
  setText(byId("usage-note"), clients.length === 0 ? "No clients." : "of this node, since its start");
}

/** @param {HotKeysJson & { missing_nodes?: readonly string[] }} hot */
export function showHotKeys({ sampled_requests, window_seconds, keys, missing_nodes: missing = [] }) {
  // The same nodes answer for the slow log.
  const names = missing.length > 3 ? plural(missing.length, "node") : missing.join(", ");
  for (const id of ["hot-missing", "slow-missing"]) setText(byId(id), names && `No answer from ${names}`);
  const body = byId("hot-body");
  const shown = keys.filter(({ share_percent: share }) =>
    share / 100 * sampled_requests >= (share > 50 ? 2 : SAMPLES_MIN)
  )
    .slice(0, ROWS_MAX);
  syncRows(body, shown, keyName, () => row(4), (at, item) => {
    fill(at, [keyName(item), "", rate(item.per_second), percent(item.read_percent)]);
    at.children[1]?.replaceChildren(bar(item.share_percent), percent(item.share_percent));
  });
  byId("hot-table").hidden = shown.length === 0;
  const window = window_seconds > 0 ? ` in the last ${count(window_seconds)} s` : "";
  const source = `${plural(sampled_requests, "sampled request")}${window}`;
  const none = sampled_requests === 0 ? "No requests sampled." : `No key stands out in ${source}.`;
  setText(byId("hot-note"), shown.length === 0 ? none : `whole datacenter, estimated from ${source}`);
}

/** @param {BigKeysBody} search */
export function showBigKeys({ state, time, scanned_keys, problem, keys }) {
  syncRows(byId("big-body"), keys, (item) => `${item.database} ${keyName(item)}`, () => row(3), (at, item) => {
    fill(at, [keyName(item), String(item.database), bytes(item.bytes)]);
  });
  byId("big-table").hidden = keys.length === 0;
  const progress = time === null ? "whole datacenter" : `${timeOfDay(time)}, ${plural(scanned_keys, "key")}, ${state}`;
  setText(byId("big-note"), problem === null ? progress : `${progress}; ${problem}`);
  setText(byId("big-search"), state === "running" ? "Stop" : "Scan all keys");
  byId("big-search").setAttribute("value", state === "running" ? "stop" : "start");
}
