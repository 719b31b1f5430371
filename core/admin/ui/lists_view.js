// @ts-check
/// <reference lib="dom" />
/** The tables of the slow log, the clients and the hot keys. */
import { byId, element, setText, syncRows } from "./dom.js";
import { bytes, count, duration, percent, plural, rate, timeOfDay } from "./format.js";

/** @import { ClientUsageJson } from "../../stats/client_usage.ts" */
/** @import { HotKeysJson } from "../../stats/hot_keys.ts" */
/** @import { SlowEntryJson } from "../../stats/slow_log.ts" */

const ROWS_MAX = 50;
/** With fewer samples, the rank of a key is chance. */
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

/** @param {readonly SlowEntryJson[]} commands */
export function showSlowLog(commands) {
  const body = byId("slow-body");
  const shown = commands.slice(0, ROWS_MAX);
  syncRows(body, shown, (item) => `${item.id} ${item.timestamp}`, () => row(4), (at, item) => {
    fill(at, [
      timeOfDay(item.timestamp * 1000),
      duration(item.duration_us),
      item.command.join(" "),
      item.client_name === "" ? item.client : `${item.client_name} (${item.client})`,
    ]);
  });
  byId("slow-table").hidden = shown.length === 0;
  setText(byId("slow-note"), shown.length === 0 ? "No slow commands." : "");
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

/** @param {HotKeysJson} hot */
export function showHotKeys({ sampled_requests, window_seconds, keys }) {
  const body = byId("hot-body");
  const shown = keys.filter((key) => key.share_percent / 100 * sampled_requests >= SAMPLES_MIN).slice(0, ROWS_MAX);
  syncRows(body, shown, (item) => item.key, () => row(4), (at, item) => {
    fill(at, [item.key, "", rate(item.per_second), percent(item.read_percent)]);
    const share = at.children[1];
    if (share) {
      const bar = element("span", { class: "bar", "aria-hidden": "true" });
      bar.style.setProperty("--share", `${item.share_percent}%`);
      share.replaceChildren(bar, percent(item.share_percent));
    }
  });
  byId("hot-table").hidden = shown.length === 0;
  const window = window_seconds > 0 ? ` in the last ${count(window_seconds)} s` : "";
  const source = `${plural(sampled_requests, "sampled request")}${window}`;
  const none = sampled_requests === 0 ? "No requests sampled." : `No key stands out in ${source}.`;
  setText(byId("hot-note"), shown.length === 0 ? none : `Estimated from ${source}`);
}
