/**
 * Serves the dashboard: the page at `/ui` and its files below it. They are part of the program; there is no build step,
 * and nothing is loaded from other hosts. Browsers revalidate the files with each request, so that an upgraded node has
 * its new page at once.
 */
import { createHash } from "node:crypto";
import { text } from "../responses.ts";
import api from "./api.js" with { type: "text" };
import cacheHistory from "./cache_history.js" with { type: "text" };
import chart from "./chart.js" with { type: "text" };
import colors from "./colors.css" with { type: "text" };
import connectionView from "./connection_view.js" with { type: "text" };
import dom from "./dom.js" with { type: "text" };
import format from "./format.js" with { type: "text" };
import headerStyle from "./header.css" with { type: "text" };
import history from "./history.js" with { type: "text" };
import icon from "./icon.svg" with { type: "text" };
import index from "./index.html" with { type: "text" };
import listsView from "./lists_view.js" with { type: "text" };
import machines from "./machines.js" with { type: "text" };
import main from "./main.js" with { type: "text" };
import nodeId from "./node_id.js" with { type: "text" };
import nodeStates from "./node_states.js" with { type: "text" };
import nodesView from "./nodes_view.js" with { type: "text" };
import ownerView from "./owner_view.js" with { type: "text" };
import pageStyle from "./page.css" with { type: "text" };
import partsStyle from "./parts.css" with { type: "text" };
import poller from "./poller.js" with { type: "text" };
import regionsStyle from "./regions.css" with { type: "text" };
import regionsView from "./regions_view.js" with { type: "text" };
import replicas from "./replicas.js" with { type: "text" };
import ringStyle from "./ring.css" with { type: "text" };
import ringGeometry from "./ring_geometry.js" with { type: "text" };
import ringView from "./ring_view.js" with { type: "text" };
import stateChip from "./state_chip.js" with { type: "text" };
import summaryView from "./summary_view.js" with { type: "text" };
import theme from "./theme.js" with { type: "text" };
import uplotStyle from "uplot/dist/uPlot.min.css" with { type: "text" };
import uplot from "uplot/dist/uPlot.iife.min.js" with { type: "text" };
import uplotLicense from "uplot/LICENSE" with { type: "text" };

const HTML = "text/html; charset=utf-8";
const CSS = "text/css; charset=utf-8";
const JS = "text/javascript; charset=utf-8";
const SVG = "image/svg+xml; charset=utf-8";

/** The files, by their names below `/ui/`. */
const files: Readonly<Record<string, readonly [type: string, text: string]>> = {
  "icon.svg": [SVG, icon],
  "colors.css": [CSS, colors],
  "page.css": [CSS, pageStyle],
  "header.css": [CSS, headerStyle],
  "parts.css": [CSS, partsStyle],
  "regions.css": [CSS, regionsStyle],
  "ring.css": [CSS, ringStyle],
  "uplot.css": [CSS, uplotStyle],
  "uplot.js": [JS, `/*!\n${uplotLicense.trim()}\n*/\n${uplot}`],
  "main.js": [JS, main],
  "api.js": [JS, api],
  "cache_history.js": [JS, cacheHistory],
  "chart.js": [JS, chart],
  "connection_view.js": [JS, connectionView],
  "dom.js": [JS, dom],
  "format.js": [JS, format],
  "history.js": [JS, history],
  "lists_view.js": [JS, listsView],
  "machines.js": [JS, machines],
  "node_id.js": [JS, nodeId],
  "node_states.js": [JS, nodeStates],
  "nodes_view.js": [JS, nodesView],
  "owner_view.js": [JS, ownerView],
  "poller.js": [JS, poller],
  "regions_view.js": [JS, regionsView],
  "replicas.js": [JS, replicas],
  "ring_geometry.js": [JS, ringGeometry],
  "ring_view.js": [JS, ringView],
  "state_chip.js": [JS, stateChip],
  "summary_view.js": [JS, summaryView],
  "theme.js": [JS, theme],
};

/**
 * The page can only load from and send to this node. So even if a bug inserted a client's key as markup, that could not
 * run scripts or send data elsewhere.
 */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

const HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy": POLICY,
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  // Cached, but revalidated with each request.
  "cache-control": "no-cache",
};

interface Asset {
  readonly type: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly etag: string;
}

function assetOf([type, text]: readonly [string, string]): Asset {
  const bytes = new TextEncoder().encode(text);
  return { type, bytes, etag: `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 16)}"` };
}

const page: Asset = assetOf([HTML, index]);
const assets: ReadonlyMap<string, Asset> = new Map(Object.entries(files).map(([name, file]) => [name, assetOf(file)]));

/** Names of the files below `/ui/`. */
export const uiFiles: readonly string[] = Object.keys(files);

/**
 * `/ui`
 *
 * @param ifNoneMatch the request header; if it has the current ETag, the response is 304
 */
export function servePage(ifNoneMatch: string | null): Response {
  return serve(page, ifNoneMatch);
}

/** `/ui/<name>` */
export function serveFile(name: string, ifNoneMatch: string | null): Response {
  // Relative, so that it works behind a proxy that adds a prefix.
  if (name === "") return new Response(null, { status: 308, headers: { location: "../ui" } });
  const asset = assets.get(name);
  return asset === undefined ? text(`unknown file ${name}\n`, 404) : serve(asset, ifNoneMatch);
}

function serve({ type, bytes, etag }: Asset, ifNoneMatch: string | null): Response {
  const headers = { ...HEADERS, etag };
  if (ifNoneMatch?.split(",").some((tag) => tag.trim().replace(/^W\//, "") === etag)) {
    return new Response(null, { status: 304, headers });
  }
  return new Response(bytes, { headers: { ...headers, "content-type": type } });
}
