/** The table of paths of the stats port. `/help`, the 404 response and the table in docs/reference/http.md are generated from it. */
import type { Access } from "./access.ts";
import type { RingNode } from "./admin_node.ts";
import { describeCluster, describeTopology, dynoTokenMap, ringOf, showSeeds } from "./cluster.ts";
import { metricsResponse } from "./metrics.ts";
import { showOwners } from "./owner.ts";
import { describePeers, orderPeer } from "./peers.ts";
import { json, OK, text } from "./responses.ts";
import { removeNode, showRing } from "./ring.ts";
import { methodsOf, type Route } from "./router.ts";
import {
  describeReadRepairs,
  moveLogLevel,
  reloadConf,
  setLevel,
  setLogLevel,
  setTimeoutFactor,
  showLevels,
  showTimeoutFactor,
  switchReadRepairs,
} from "./settings.ts";
import { setState, showCheck, showState } from "./state.ts";
import { statsInfo } from "./stats_table.ts";
import { serveFile, servePage } from "./ui/mod.ts";
import { orderVerification, showVerification } from "./verify.ts";

export const routes: readonly Route[] = [
  {
    path: "/",
    access: "anyone",
    doc: "Same as `/info`. A browser gets the dashboard.",
    // Relative, so that it works behind a proxy that adds a prefix.
    handle: ({ node, headers }) =>
      headers.get("accept")?.includes("text/html")
        ? new Response(null, { status: 302, headers: { location: "ui", vary: "accept" } })
        : json(statsInfo(node)),
  },
  {
    path: "/info",
    access: "anyone",
    doc: "Statistics as JSON with C Dynomite's field names. `dynomite -D` describes the fields.",
    handle: ({ node }) => json(statsInfo(node)),
  },
  {
    path: "/metrics",
    access: "anyone",
    doc: "Statistics for Prometheus. Only operators get those of each client.",
    handle: ({ node, isOperator }) => metricsResponse(node, isOperator),
  },
  {
    path: "/help",
    access: "operator",
    doc: "List of these paths.",
    handle: () => text(routes.map(({ path }) => `${path}\n`).join("") + "\n"),
  },
  {
    path: "/ping",
    access: "anyone",
    doc: "`OK`.",
    handle: () => text(OK),
  },
  {
    path: "/healthz",
    access: "anyone",
    doc: "Liveness: `OK` while the process runs, even if its datastore or peers are down.",
    handle: () => text(OK),
  },
  {
    path: "/readyz",
    access: "anyone",
    doc: "Readiness: `OK` if the replicas of the node are complete and it serves all keys; else 503 and the reason.",
    handle: ({ node }) => showCheck(node.insight.whyNotReady()),
  },
  {
    path: "/safe_to_stop",
    access: "anyone",
    doc: "`OK` if the other nodes can serve all keys without this one; else 503 and the reason.",
    handle: ({ node }) => showCheck(node.insight.whyNotSafeToStop()),
  },
  {
    path: "/cluster_describe",
    access: "anyone",
    doc: "The cluster in C Dynomite's format, with the state of each node.",
    handle: ({ node }) => json(describeCluster(ringOf(node))),
  },
  {
    path: "/REST/v1/admin/cluster_describe",
    access: "anyone",
    doc: "The cluster in the format of Netflix's Dyno clients.",
    handle: ({ node }) => {
      const { topology, clientAddresses, options } = node;
      const addressOf = (one: RingNode, usesTls: boolean) =>
        clientAddresses.addressOf(one, { host: undefined, usesTls });
      return json(dynoTokenMap(topology, addressOf, options.hashTag));
    },
  },
  {
    path: "/REST/v1/admin/get_seeds",
    access: "anyone",
    doc: "The nodes in the format of `florida_provider`, so that other nodes can get their seeds here.",
    handle: ({ node }) => showSeeds(node.latestTopology),
  },
  {
    path: "/topology",
    access: "operator",
    doc:
      "The ring: racks, tokens, states, the percentage of its rack's keys that each node owns, and `notices` of datacenters " +
      "that are cut off, datastores that can't serve, and changes of the ring.",
    handle: ({ node }) => json(describeTopology(ringOf(node), node.options.hash, node.options.hashTag)),
  },
  {
    path: "/ring",
    access: "operator",
    doc: "For `dynomite ring plan`: how nodes find each other, and an estimate of the number and size of all keys.",
    handle: ({ node }) => showRing(node),
  },
  {
    path: "/ring/remove/<host:port>",
    access: "operator",
    changes: true,
    doc:
      "Lets the node with this `dyn_listen` leave the ring, as its `/state/leaving` does. With gossip, it may be down.",
    handle: ({ node, args: [address] }) => removeNode(node, address!),
  },
  {
    path: "/owner",
    access: "operator",
    doc:
      "`/owner?key=K`: the nodes that hold a key, the order in which reads use them, and why reads or writes fail now. " +
      "`&encoding=base64` for binary keys.",
    handle: ({ node, query }) => showOwners(query, node),
  },
  {
    path: "/peers",
    access: "operator",
    doc: "The other nodes as this one sees them: state, links, queues, phi, missed writes, last error.",
    handle: ({ node }) => json(describePeers(node)),
  },
  {
    path: "/history",
    access: "operator",
    doc:
      "What this node did in the last hour, a sample every 5 seconds. `?after=T`: those after a time in milliseconds.",
    handle: ({ node, query }) => json(node.measures.history.after(Number(query.get("after") ?? 0))),
  },
  {
    path: "/slowlog",
    access: "operator",
    doc: "The slow log, newest first, as in `SLOWLOG GET`.",
    handle: ({ node }) => json(node.slowLog.list()),
  },
  {
    path: "/hotkeys",
    access: "operator",
    doc: "The most requested keys, estimated from a sample of the last minute.",
    handle: ({ node }) => json(node.hotKeys.list()),
  },
  {
    path: "/clients",
    access: "operator",
    doc: "Requests, bytes, errors and slow requests of each client (`client_identity`), the busiest first.",
    handle: ({ node }) => json(node.listClients()),
  },
  {
    path: "/reload",
    access: "operator",
    changes: true,
    doc: "Reads the configuration again, as SIGHUP does, and says what has changed.",
    handle: ({ reload }) => reloadConf(reload),
  },
  {
    path: "/verify",
    access: "operator",
    doc: "The present or last comparison of all copies; see `dynomite verify`.",
    handle: ({ node }) => showVerification(node),
  },
  {
    path: "/verify/<start|repair|stop>",
    access: "operator",
    changes: true,
    doc: "Compares the copies of all keys, and makes them equal with `repair`. `?rate=N`: at most N keys per second.",
    handle: ({ node, args: [order], query }) => orderVerification(node, order!, query),
  },
  {
    path: "/ui",
    access: "page",
    doc: "The dashboard.",
    handle: ({ headers }) => servePage(headers.get("if-none-match")),
  },
  {
    path: "/ui/<file>",
    access: "page",
    doc: "Files of the dashboard.",
    handle: ({ args: [file], headers }) => serveFile(file!, headers.get("if-none-match")),
  },
  {
    path: "/get_consistency",
    access: "operator",
    doc: "The consistency levels of reads and writes.",
    handle: ({ node }) => showLevels(node.levels),
  },
  {
    path: "/set_consistency/<read|write>/<dc_one|dc_quorum|dc_safe_quorum|dc_each_safe_quorum>",
    access: "operator",
    changes: true,
    doc: "Sets a consistency level, also for open connections, except those that set their own with `DYNO_CONFIG`.",
    handle: ({ node, args: [side, level] }) => setLevel(node.levels, side!, level!),
  },
  {
    path: "/get_timeout_factor",
    access: "operator",
    doc: "The factor by which `timeout` is multiplied.",
    handle: ({ node }) => showTimeoutFactor(node),
  },
  {
    path: "/set_timeout_factor/<1-10>",
    access: "operator",
    changes: true,
    doc: "Multiplies `timeout` for replies of the datastore and of peers, also for requests in flight.",
    handle: ({ node, args: [factor] }) => setTimeoutFactor(node, factor!),
  },
  {
    path: "/historeset",
    access: "operator",
    changes: true,
    doc: "Resets the latencies and percentiles in `/info`, which happens by itself every 5 minutes.",
    handle: ({ node }) => {
      node.measures.resetWindows();
      return text(OK);
    },
  },
  {
    path: "/state/get_state",
    access: "operator",
    doc: "The state of this node, such as `State: NORMAL`.",
    handle: ({ node }) => showState(node.state),
  },
  {
    path: "/state/<standby|writes_only|resuming|normal|leaving>",
    access: "operator",
    changes: true,
    doc:
      "Sets the state of this node and announces it by gossip. `leaving` takes the node out of the ring, when others have its keys.",
    handle: ({ node, args: [name] }) => setState(node, name!),
  },
  {
    path: "/peer/<up|down|reset>/<name|all>",
    access: "operator",
    changes: true,
    doc:
      "`down`: this node sends the peer no requests any more, but their replicas still share logs. `up`: it does again. " +
      "`reset`: up, with new connections. The peer is given by name, host or `host:port`.",
    handle: ({ node, args: [order, name] }) => orderPeer(node, order!, name!),
  },
  {
    path: "/setloglevel/<0-11>",
    access: "operator",
    changes: true,
    doc: "Sets the log level, as `-v` does.",
    handle: ({ logLevel, args: [level] }) => setLogLevel(logLevel, level!),
  },
  {
    path: "/loglevelup",
    access: "operator",
    changes: true,
    doc: "Raises the log level by one, as SIGTTIN does.",
    handle: ({ logLevel }) => moveLogLevel(logLevel, 1),
  },
  {
    path: "/logleveldown",
    access: "operator",
    changes: true,
    doc: "Lowers the log level by one, as SIGTTOU does.",
    handle: ({ logLevel }) => moveLogLevel(logLevel, -1),
  },
  {
    path: "/read_repairs",
    access: "operator",
    doc:
      "What this program has in place of C Dynomite's read repair: `replication: ordered` and `dynomite verify --repair`.",
    handle: () => describeReadRepairs(),
  },
  {
    path: "/read_repairs/<enable|disable>",
    access: "operator",
    changes: true,
    doc: "For scripts written for C Dynomite: answers as it does, and changes nothing.",
    handle: ({ args: [action] }) => switchReadRepairs(action!),
  },
];

const callers: Readonly<Record<Access, string>> = { anyone: "anyone", operator: "operator", page: "browser" };

/** The table as Markdown. `deno fmt` must not touch it: it would pad the cells. */
export function describeRoutes(table: readonly Route[]): string {
  const cell = (content: string) => content.replaceAll("|", "\\|");
  const rows = table.map((route) => {
    const { path, access, doc } = route;
    return `| \`${cell(path)}\` | ${methodsOf(route).join(", ")} | ${callers[access]} | ${cell(doc)} |`;
  });
  return `<!-- deno-fmt-ignore-start -->\n\n| path | methods | access | description |\n| --- | --- | --- | --- |\n${
    rows.join("\n")
  }\n\n<!-- deno-fmt-ignore-end -->\n`;
}
