/** The lines that a started node prints to stdout: its addresses, and how to connect. */
import type { Address } from "../../../core/system/transport.ts";
import type { Conf } from "../../schema.ts";

/** The addresses that the node listens on. */
export interface BoundAddresses {
  readonly listen: string;
  readonly listenTls: string | undefined;
  readonly cluster?: string | undefined;
  readonly clusterTls?: string | undefined;
  readonly dynListen: string | undefined;
  readonly stats: string;
}

/**
 * `source` is the name of the configuration, `keys` the number of keys if it is known. Each line ends with a line
 * break.
 */
export function startBanner(
  version: string,
  source: string,
  conf: Conf,
  bound: BoundAddresses,
  keys: number | undefined,
): string {
  return [
    `dynomite ${version} is ready, configured by ${source}`,
    ...(conf.listen === undefined ? [] : [`  clients  ${bound.listen}    try: ${connectCommand(conf, conf.listen)}`]),
    ...(bound.listenTls === undefined ? [] : [`  clients  ${bound.listenTls}, with TLS`]),
    ...(bound.cluster === undefined ? [] : [`  cluster  ${bound.cluster}, where clients of Redis Cluster are sent`]),
    ...(bound.clusterTls === undefined ? [] : [`  cluster  ${bound.clusterTls}, with TLS`]),
    ...(bound.dynListen === undefined ? [] : [`  peers    ${bound.dynListen}`]),
    ...(bound.stats === "" ? [] : [`  stats    ${conf.statsTls ? "https" : "http"}://${statsAddress(bound.stats)}/ui`]),
    ...(conf.workers > 1 ? [`  workers  ${conf.workers}`] : []),
    `  data     ${describeStore(conf)}${keys === undefined ? "" : keys === 0 ? ", empty" : `, ${keys} keys`}`,
    "",
  ].join("\n");
}

/** Where a browser on this machine finds the dashboard. */
function statsAddress(bound: string): string {
  return bound.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]:/, "[::1]:");
}

function describeStore({ server, workerServers = [server], dataStore }: Conf): string {
  if (server.kind !== "embedded") return `${dataStore} at ${workerServers.map(({ name }) => name).join(", ")}`;
  return server.path === undefined ? "embedded engine, in memory" : `embedded engine, in ${server.path}`;
}

/** A command that connects to the client port from this machine. */
function connectCommand({ dataStore }: Conf, listen: Address): string {
  if (dataStore === "memcached") {
    return listen.kind === "unix" ? `nc -U ${listen.path}` : `nc ${hostOf(listen)} ${listen.port}`;
  }
  if (listen.kind === "unix") return `redis-cli -s ${listen.path}`;
  const host = hostOf(listen);
  return host === "127.0.0.1" ? `redis-cli -p ${listen.port}` : `redis-cli -h ${host} -p ${listen.port}`;
}

function hostOf(address: Extract<Address, { kind: "tcp" }>): string {
  if (address.host === "0.0.0.0") return "127.0.0.1";
  return address.host === "::" ? "::1" : address.host;
}
