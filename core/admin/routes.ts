/** The table of paths of the stats port. `/help`, the 404 response and the table in docs/reference/http.md are generated from it. */
import type { RingNode } from "./admin_node.ts";
import { describeCluster, dynoTokenMap, ringOf, showSeeds } from "./cluster.ts";
import { advanceDrain, DRAIN_STEP_MS, showReadiness } from "./drain.ts";
import { showHotKeys, showSlowLog, showStatus, topologyOf } from "./insight.ts";
import { metricsResponse } from "./metrics.ts";
import { changeGroup, showGroups } from "./key_groups.ts";
import { CHANGE_MS, changeHome, showHomes } from "./homes.ts";
import { keyRulesOf, showOwners } from "./owner.ts";
import { controlPeer, describePeers } from "./peers.ts";
import { badValue, json, OK, okUnless, text } from "./responses.ts";
import { showCapacity, showRing } from "./ring.ts";
import type { Route } from "./router.ts";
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
import { setState, showState } from "./state.ts";
import { statsInfo } from "./stats_table.ts";
import { serveFile, servePage } from "./ui/mod.ts";
import { finishUpgrade } from "./upgrade.ts";
import { controlVerification, showVerification } from "./verify.ts";
import { changeConfig, showConfig } from "./config.ts";
import { rotate } from "./credentials.ts";

export const routes: readonly Route[] = [
  {
    path: "/",
    access: "anyone",
    doc: "The same as `/info`. A browser is redirected to the dashboard.",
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
    doc: "Metrics for Prometheus. Per-client metrics need operator access.",
    handle: ({ node, isOperator }) => metricsResponse(node, isOperator),
  },
  {
    path: "/help",
    doc: "List of these paths.",
    handle: () => text(routes.map(({ path }) => `${path}\n`).join("") + "\n"),
  },
  {
    path: "/ping",
    access: "anyone",
    doc: "Returns `OK`.",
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
    doc: "Readiness: `OK` if the node should get clients; otherwise 503 and the reason. With `?max_lag=5s`, it also " +
      "fails while this datacenter is further behind the others.",
    handle: showReadiness,
  },
  {
    path: "/safe_to_stop",
    access: "anyone",
    doc: "`OK` if the other nodes can serve all keys without this node; otherwise 503 and the reason.",
    handle: ({ node }) => okUnless(node.insight.whyNotSafeToStop(), 503),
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
    doc: "The cluster in the format of Netflix's Dyno clients. C Dynomite nodes are assumed to have this node's " +
      "client port.",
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
    doc: "The nodes as seeds, in the format of `florida_provider`.",
    handle: ({ node }) => showSeeds(node.ring.latest),
  },
  {
    path: "/topology",
    doc: "The ring's racks, tokens, states and shares of the keys. `notices` lists problems and advice, " +
      "`client_problems` the requests that fail, and `other_datacenters` their lag, backlog and conflicts.",
    handle: (call) => json(topologyOf(call)),
  },
  {
    path: "/status",
    doc: "The result of `dynomite status --json`.",
    handle: showStatus,
  },
  {
    path: "/capacity",
    doc: "Each node's memory, disk, hits, misses and evictions, and the days until its certificate expires.",
    handle: ({ node }) => showCapacity(node),
  },
  {
    path: "/events",
    doc: "The cluster's 200 recent events, newest first.",
    handle: ({ node }) => json(node.eventLog.events),
  },
  {
    path: "/ring",
    doc: "For `dynomite ring plan`: how nodes find each other, and the estimated number and size of all keys.",
    handle: ({ node }) => showRing(node),
  },
  {
    path: "/ring/remove/<host:port>",
    changes: true,
    doc: "Removes the node with this `dyn_listen`, up or down. If that may lose writes, it needs `?lose_keys=true`. " +
      "All workers of its machine leave, unless you add `?only_worker=true`.",
    handle({ node, joined, args: [address], query }) {
      // With `host`, a machine would give the worker new tokens at its next start.
      const isOnlyWorker = query.get("only_worker") === "true";
      if (isOnlyWorker && joined && node.topology.nodes.some(({ worker }) => worker !== undefined)) {
        return okUnless("only_worker: with --host, only a whole machine can leave", 409);
      }
      return okUnless(node.ringChanges.remove(address!, query.get("lose_keys") === "true", isOnlyWorker), 409);
    },
  },
  {
    path: "/ring/replace/<host:port>",
    changes: true,
    doc: "Gives that node's place to a spare, or to a node that joins within ten seconds. If that may lose writes, " +
      "it needs `?lose_keys=true`, which also admits a node that already waits in that place.",
    async handle({ node: { ringChanges }, joined, args: [address], query }) {
      const losesKeys = query.get("lose_keys") === "true";
      if (ringChanges.hasCandidate(address!)) return okUnless(ringChanges.admit(address!, losesKeys), 409);
      const withoutHost = "expected a node with --host; use dynomite ring plan replace";
      return okUnless(joined ? await joined.replace(address!, losesKeys) : withoutHost, 409);
    },
  },
  {
    path: "/keep_together",
    doc: "The groups of keys that are kept together, or would benefit from it.",
    handle: showGroups,
  },
  {
    path: "/keep_together/<add|remove>",
    changes: true,
    isSetting: true,
    doc: "Starts moving the keys of `?prefix=TEXT` or `?db=NUMBER` to one shard, or spreading them again.",
    handle: changeGroup,
  },
  {
    path: "/homes",
    doc: "The rules that give keys a home, or merge them; see `dynomite home`.",
    handle: showHomes,
  },
  {
    path: "/homes/merge",
    changes: true,
    answerMs: CHANGE_MS,
    doc:
      "Lets all datacenters write and merge the keys of `?prefix=TEXT`, `?db=NUMBER` or `?all`; see `dynomite merge`.",
    handle: (call) => changeHome({ ...call, args: ["merge"] }),
  },
  {
    path: "/homes/<set|remove>",

    changes: true,
    answerMs: CHANGE_MS,
    doc: "Gives the keys of `?prefix=TEXT`, `?db=NUMBER` or `?all` the home `&datacenter=NAME`, or removes their " +
      "rule, and waits for the move. `?from=NAME` chooses all rules of a datacenter, `&then=A,B` or `&then=none` " +
      "sets the successors, `&only`, `&only=A,B` or `&everywhere` says where the keys are stored, and `&force` " +
      "leaves out unreachable datacenters.",
    handle: changeHome,
  },
  {
    path: "/drain/<start|undo>",
    changes: true,
    answerMs: DRAIN_STEP_MS,
    doc: "Takes the next step of `dynomite drain` for `?datacenter=NAME`, with `&to=NAME` and `&force` as its flags. " +
      "Repeat it until `done` is true.",
    handle: advanceDrain,
  },
  {
    path: "/owner",
    doc: "The nodes that hold `?key=K`, in the order of reads, and why its requests fail. Add `&encoding=base64` for" +
      " binary keys, and `&db=N` for another database.",
    handle: ({ node, query }) => showOwners(query, ringOf(node), keyRulesOf(node)),
  },
  {
    path: "/peers",
    doc: "The other nodes as this one sees them: state, links, queues, phi, missed writes, last error.",
    handle: ({ node }) => json(describePeers(node)),
  },
  {
    path: "/history",
    doc: "This node's statistics of the last hour, sampled every 5 seconds. `?after=T` returns only the samples " +
      "after a time in milliseconds.",
    handle: ({ node, query }) => json(node.metrics.measures.history.after(Number(query.get("after") ?? 0))),
  },
  {
    path: "/slowlog",
    doc: "The slow log of the datacenter, newest first, as in `SLOWLOG GET`. `?local=true` covers only this machine.",
    handle: showSlowLog,
  },
  {
    path: "/hotkeys",
    doc: "The datacenter's most requested keys, estimated from a sample of the last minute. `?local=true` covers " +
      "only this machine.",
    handle: showHotKeys,
  },
  {
    path: "/bigkeys",
    doc: "The largest keys that this node's current or last search has found.",
    handle: ({ node }) => json(node.bigKeys.report),
  },
  {
    path: "/bigkeys/<start|stop>",
    changes: true,
    doc: "Starts or stops a search for the largest keys of the datacenter.",
    handle({ node: { bigKeys }, args: [action] }) {
      if (action !== "start" && action !== "stop") return badValue("action", action!, "start or stop");
      const problem = action === "start" ? bigKeys.start() : void bigKeys.stop();
      return problem === undefined ? json(bigKeys.report) : okUnless(problem, 409);
    },
  },
  {
    path: "/clients",
    doc: "Requests, bytes, errors and slow requests of each client (`client_identity`), the busiest first.",
    handle: ({ node }) => json(node.clients.listUsage()),
  },
  {
    path: "/reload",
    changes: true,
    doc: "Reloads the configuration, as SIGHUP does, and reports what has changed.",
    handle: ({ reload }) => reloadConf(reload),
  },
  {
    path: "/config",
    doc: "Each option of this node with its value, scope and source; see `dynomite config`.",
    handle: ({ node }) => showConfig(node),
  },
  {
    path: "/config/set/<name>",
    changes: true,
    doc: "Sets an option of the cluster to `?value=` on all nodes. It needs a quorum, unless `&force` is added.",
    handle: (call) =>
      call.query.has("value") ? changeConfig(call, call.query.get("value")) : text("expected ?value=\n", 400),
  },
  {
    path: "/config/reset/<name>",
    changes: true,
    doc: "Returns an option of the cluster to each node's configuration. `?force` needs no quorum.",
    handle: (call) => changeConfig(call, null),
  },
  {
    path: "/offer_secret",
    changes: true,
    doc: "For `dynomite rotate secret`: gives this machine the new secret.",
    handle: (call) => rotate({ ...call, args: ["secret"] }, true),
  },
  {
    path: "/rotate/secret",
    changes: true,
    doc: "For `dynomite rotate secret`: takes the next step of the change, if all nodes have taken the previous one.",
    handle: (call) => rotate({ ...call, args: ["secret"] }),
  },
  {
    path: "/rotate/<requirepass|admin_token>",
    changes: true,
    doc: "Changes the value on all nodes. For `dynomite rotate`, which signs the new value with the nodes' secret.",
    handle: (call) => rotate(call),
  },
  {
    path: "/upgrade/finish",
    changes: true,
    doc: "For `dynomite finish-upgrade`: raises the cluster version despite `hold_upgrade`.",
    handle: ({ node }) => finishUpgrade(node),
  },
  {
    path: "/verify",
    doc: "The status of the current or last `dynomite verify`.",
    handle: ({ node }) => showVerification(node),
  },
  {
    path: "/verify/<start|repair|stop>",
    changes: true,
    doc: "Starts or stops a comparison of all replicas, of at most `?rate=N` keys per second. `repair` also repairs " +
      "the keys that differ.",
    handle: ({ node, args: [action], query }) => controlVerification(node, action!, query),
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
    doc: "The consistency levels of reads and writes.",
    handle: ({ node }) => showLevels(node.levels),
  },
  {
    path: "/set_consistency/<read|write>/<dc_one|dc_quorum|dc_safe_quorum|dc_each_safe_quorum>",
    changes: true,
    isSetting: true,
    doc: "Sets a consistency level, even for open connections, except those that set their own with `DYNO_CONFIG`.",
    handle: ({ node, args: [side, level] }) => setLevel(node.levels, side!, level!),
  },
  {
    path: "/get_timeout_factor",
    doc: "The factor by which `timeout` is multiplied.",
    handle: ({ node }) => showTimeoutFactor(node),
  },
  {
    path: "/set_timeout_factor/<1-10>",
    changes: true,
    isSetting: true,
    doc: "Multiplies `timeout` for replies of the datastore and of peers, even for requests in flight.",
    handle: ({ node, args: [factor] }) => setTimeoutFactor(node, factor!),
  },
  {
    path: "/historeset",
    changes: true,
    doc: "Resets the latencies and percentiles in `/info`. They are also reset every 5 minutes.",
    handle: ({ node }) => {
      node.metrics.measures.resetWindows();
      return text(OK);
    },
  },
  {
    path: "/state/get_state",
    doc: "The state of this node, such as `State: NORMAL`.",
    handle: ({ node }) => showState(node.states.own),
  },
  {
    path: "/state/<standby|writes_only|resuming|normal|leaving>",
    changes: true,
    isSetting: true,
    doc: "Sets the state of this node and announces it by gossip. `leaving` removes the node from the ring once " +
      "other nodes have its keys.",
    handle: ({ node, args: [name] }) => setState(node, name!),
  },
  {
    path: "/peer/<up|down|reset>/<name|all>",
    changes: true,
    isSetting: true,
    doc: "`down` stops this node from sending requests to a peer; ordered replication continues. `up` reverses " +
      "that, and `reset` also reconnects. Specify the peer by name, host or `host:port`.",
    handle: ({ node, args: [action, name] }) => controlPeer(node, action!, name!),
  },
  {
    path: "/setloglevel/<0-11>",
    changes: true,
    isSetting: true,
    doc: "Sets the log level, as `-v` does.",
    handle: ({ logLevel, args: [level] }) => setLogLevel(logLevel, level!),
  },
  {
    path: "/loglevelup",
    changes: true,
    isSetting: true,
    doc: "Raises the log level by one, as SIGTTIN does.",
    handle: ({ logLevel }) => moveLogLevel(logLevel, 1),
  },
  {
    path: "/logleveldown",
    changes: true,
    isSetting: true,
    doc: "Lowers the log level by one, as SIGTTOU does.",
    handle: ({ logLevel }) => moveLogLevel(logLevel, -1),
  },
  {
    path: "/read_repairs",
    doc: "Names the replacements for C Dynomite's read repair.",
    handle: () => describeReadRepairs(),
  },
  {
    path: "/read_repairs/<enable|disable>",
    changes: true,
    doc: "Replies like C Dynomite, but changes nothing.",
    handle: ({ args: [action] }) => switchReadRepairs(action!),
  },
];
