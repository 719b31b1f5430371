/**
 * `--port` without a configuration file starts another node next to those on this machine, which may already use
 * its default ports for peers and statistics. No other node knows these ports, so it takes the next free ones.
 */
import type { Address } from "../../../core/system/transport.ts";
import type { Conf } from "../../options/conf.ts";

const TRIES = 100;

export interface ChosenPorts {
  /** New addresses for the listeners whose ports were in use. */
  readonly addresses: Partial<Pick<Conf, "dynListen" | "statsListen">>;
  /** Lines for the log. */
  readonly notices: readonly string[];
}

/** Replaces peer and stats ports that are in use. `keepsStats` is true if the user has chosen the stats port. */
export function choosePorts(conf: Conf, keepsStats: boolean): ChosenPorts {
  const addresses: { dynListen?: Address; statsListen?: Address } = {};
  const notices: string[] = [];
  const hasPeers = conf.dynSeeds.length > 0 || conf.enableGossip || conf.dynSeedProvider !== "simple_provider";
  const portOf = (address: Address | undefined) => address?.kind === "tcp" ? address.port : undefined;
  const own = [conf.listen, conf.listenTls, conf.dynListen, conf.statsListen].map(portOf);
  for (const [field, key] of [["dynListen", "dyn_listen"], ["statsListen", "stats_listen"]] as const) {
    const address = conf[field];
    if (address?.kind !== "tcp" || (field === "dynListen" ? hasPeers : keepsStats)) continue;
    if (!isTaken(address.host, address.port)) continue;
    const port = Array.from({ length: TRIES }, (_, i) => address.port + 1 + i)
      .find((port) => !own.includes(port) && !isTaken(address.host, port));
    if (port === undefined) continue;
    own.push(port);
    addresses[field] = { ...address, port };
    notices.push(`${key}: port ${address.port} is in use; using ${port}`);
  }
  return { addresses, notices };
}

export function isTaken(hostname: string, port: number): boolean {
  try {
    Deno.listen({ hostname, port }).close();
    return false;
  } catch (error) {
    return error instanceof Deno.errors.AddrInUse;
  }
}
