/** What the machine lacks for a configuration. The start logs one line for each: the effect, and the remedy. */
import { dirname } from "node:path";
import { PINNED_DENO } from "../../../core/system/pinned_deno.ts";
import { pageCacheId } from "../../../core/system/deno_page_cache.ts";
import { denoProcess } from "../../../core/system/deno_process.ts";
import { readSystemFiles } from "../../../core/system/deno_tools.ts";
import { clientsWithin } from "../../../core/system/descriptor_reserve.ts";
import { isLocal, isLoopback } from "../../../core/system/transport.ts";
import { type Conf, options } from "../../options/schema.ts";

/** Redis drops a vanished client after 10 minutes, and Linux by default after more than two hours. */
const DROP_SECONDS_MAX = 30 * 60;

export interface Platform {
  readonly denoVersion: string;
  /** True on Linux without `cat`, or without the permission to run it. */
  readonly lacksSystemFiles: boolean;
  /** After how long the kernel drops a vanished client, if that is known. */
  readonly dropSeconds: number | undefined;
  /** How many files the process may have open, if that is known. */
  readonly descriptorLimit: number | undefined;
  /** The IP addresses of the machine. */
  readonly addresses: readonly string[];
  /** True if a crash can be told from a power failure for the files in this folder. */
  detectsCrash(folder: string): boolean;
}

/** To be called before the process gives up the permission to run programs. */
export function readPlatform(): Platform {
  return {
    denoVersion: Deno.version.deno,
    lacksSystemFiles: Deno.build.os === "linux" && readSystemFiles(["/proc/self/stat"]) === "",
    dropSeconds: denoProcess().keepalive?.dropSeconds,
    descriptorLimit: denoProcess().descriptorLimit,
    addresses: readAddresses(),
    detectsCrash: (folder) => pageCacheId(folder) !== undefined,
  };
}

function readAddresses(): string[] {
  if (Deno.permissions.querySync({ name: "sys", kind: "networkInterfaces" }).state !== "granted") return [];
  try {
    return Deno.networkInterfaces().map(({ address }) => address);
  } catch {
    // A sandbox may forbid netlink sockets.
    return [];
  }
}

export function findShortcomings(conf: Conf, platform: Platform): string[] {
  const { server, listen, listenTls } = conf;
  const { dropSeconds = Infinity } = platform;
  const lines: string[] = [];
  if (platform.denoVersion !== PINNED_DENO) {
    lines.push(`Deno ${platform.denoVersion} is untested; use Deno ${PINNED_DENO} in production`);
  }
  if (platform.lacksSystemFiles) {
    lines.push(
      "can't read /proc with /usr/bin/cat, so a memory limit may go unnoticed; install cat, or allow running it",
    );
  }
  const clients = clientsWithin(platform.descriptorLimit, conf.workers);
  if (clients < conf.clientConnections) {
    lines.push(
      `the limit of ${platform.descriptorLimit} open files leaves room for about ${clients} clients, but ` +
        `client_connections is ${conf.clientConnections}; raise the limit (ulimit -n)`,
    );
  }
  const hasPeers = conf.enableGossip || conf.dynSeeds.length > 0 || conf.dynSeedProvider !== "simple_provider";
  const needsCache = hasPeers && conf.replication !== "leaderless" && conf.dataStoreSync !== "full";
  if (needsCache && server.kind === "embedded" && server.path && !platform.detectsCrash(dirname(server.path))) {
    lines.push(
      "after a crash, this node has no vote until it has caught up; to keep the vote, return to the default " +
        "data_store_sync: full, or use Linux with ext4 or XFS, /sys, cat and stat",
    );
  }
  if (dropSeconds > DROP_SECONDS_MAX && [listen, listenTls].some((address) => address && !isLocal(address))) {
    lines.push(
      dropSeconds === Infinity
        ? "a vanished client stays connected until the system's TCP keepalive drops it, by default after two hours"
        : `a vanished client stays connected for ${Math.round(dropSeconds / 60)} minutes; set the sysctls ` +
          "net.ipv4.tcp_keepalive_time=300, net.ipv4.tcp_keepalive_intvl=100 and net.ipv4.tcp_keepalive_probes=3",
    );
  }
  const routable = platform.addresses.filter((address) => !isLoopback(address) && !/^(fe80:|169\.254\.)/.test(address));
  const onIpv4 = (["listen", "listenTls", "dynListen", "statsListen"] as const)
    .filter((field) => conf[field]?.kind === "tcp" && conf[field].host === "0.0.0.0");
  if (onIpv4.length > 0 && routable.length > 0 && routable.every((address) => address.includes(":"))) {
    const keys = onIpv4.map((field) => options[field].key).join(", ");
    lines.push(`${keys}: other machines can't reach 0.0.0.0, because this one has only IPv6; use [::]`);
  }
  return lines;
}
