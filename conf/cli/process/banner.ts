/** The lines that a started node prints to stdout: its addresses, and how to connect. */
import { basename } from "node:path";
import { type Address, formatAddress, isLocal, reachableHost } from "../../../core/system/transport.ts";
import { DEFAULT_DATA } from "../../options/data_path.ts";
import type { Conf } from "../../options/schema.ts";
import type { JoinFacts, RunningNode } from "../../setup/running_node.ts";

/**
 * `source` is the name of the configuration, `keys` the number of keys if it is known. Each line ends with a line
 * break.
 */
export function startBanner(
  version: string,
  source: string,
  conf: Conf,
  bound: RunningNode["addresses"],
  keys: number | undefined,
): string {
  // Where a browser on this machine finds the dashboard.
  const stats = bound.stats.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]:/, "[::1]:");
  return [
    `dynomite ${version} is ready, configured by ${source}`,
    ...(conf.listen === undefined ? [] : [`  clients  ${bound.listen}    try: ${connectCommand(conf, conf.listen)}`]),
    ...(bound.listenTls === undefined ? [] : [`  clients  ${bound.listenTls}, with TLS`]),
    ...(bound.cluster === undefined ? [] : [`  cluster  ${bound.cluster}, where clients of Redis Cluster are sent`]),
    ...(bound.clusterTls === undefined ? [] : [`  cluster  ${bound.clusterTls}, with TLS`]),
    ...(bound.dynListen === undefined ? [] : [`  peers    ${bound.dynListen}`]),
    ...(bound.stats === "" ? [] : [`  stats    ${conf.statsTls ? "https" : "http"}://${stats}/ui`]),
    ...(conf.workers > 1 ? [`  workers  ${conf.workers}`] : []),
    `  data     ${describeStore(conf)}${keys === undefined ? "" : keys === 0 ? ", empty" : `, ${keys} keys`}`,
    "",
  ].join("\n");
}

/** What a node with `host` adds to the banner. */
export function joinHints({ conf, hasFounded, gain, secretFile }: JoinFacts): string[] {
  const { host, listen, statsListen, datacenter, rack, server } = conf;
  const data = server.kind !== "embedded"
    ? ` --data node.db --servers ${conf.workers > 1 ? "'[HOST:PORT, ...]'" : "HOST:PORT"}`
    : server.path === undefined
    ? " --servers embedded"
    : server.path === DEFAULT_DATA
    ? ""
    : " --data node.db";
  const workers = conf.workers > 1 ? ` --workers ${conf.workers}` : "";
  const closed = [
    ...listen && isLocal(listen) && (conf.requirepass ?? conf.aclFile) === undefined ? ["clients need --password"] : [],
    ...isLocal(statsListen) && conf.adminToken === undefined ? ["the stats port needs --token"] : [],
  ];
  return [
    `  place    ${datacenter}/${rack}, as ${formatAddress(host!)}`,
    ...hasFounded ? ["this node has founded a new cluster"] : [],
    ...gain === undefined ? [] : [gain],
    ...closed.length > 0 && !isLocal(host!) ? [`for access from other machines, ${closed.join(" and ")}`] : [],
    ...secretFile === undefined ? [] : [`the cluster's secret is in ${secretFile}; copy that file to each new node`],
    `to add a node, run there: dynomite --host HOST${data}${workers} --join ${
      formatAddress(host!).replace(/:8101$/, "")
    } --secret-file ${secretFile === undefined ? "FILE" : basename(secretFile)}`,
  ];
}

function describeStore({ server, workerServers = [server], dataStore }: Conf): string {
  if (server.kind !== "embedded") return `${dataStore} at ${workerServers.map(({ name }) => name).join(", ")}`;
  return server.path === undefined ? "embedded engine, in memory" : `embedded engine, in ${server.path}`;
}

/** A command that connects to the client port from this machine. */
function connectCommand({ dataStore }: Conf, listen: Address): string {
  if (listen.kind === "unix") return dataStore === "memcached" ? `nc -U ${listen.path}` : `redis-cli -s ${listen.path}`;
  const host = reachableHost(listen.host);
  if (dataStore === "memcached") return `nc ${host} ${listen.port}`;
  return host === "127.0.0.1" ? `redis-cli -p ${listen.port}` : `redis-cli -h ${host} -p ${listen.port}`;
}
