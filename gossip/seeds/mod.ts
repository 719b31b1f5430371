/** Seeds providers by their names in the configuration. */
import { isIP } from "node:net";
import type { NodeDescription } from "../../core/ring/topology.ts";
import type { Transport } from "../../core/system/transport.ts";
import { denoResolver, DnsProvider, readDnsSettings } from "./dns_provider.ts";
import { readEnvironment } from "./environment.ts";
import { FileProvider } from "./file_provider.ts";
import { FloridaProvider } from "./florida_provider.ts";
import { interfaceAddresses, type IsOwnAddress, namesFromEnvironment, ownAddresses } from "./own_address.ts";
import type { SeedsProvider } from "./provider.ts";
import type { ParseRecord } from "./seed_list.ts";
import { SeedsPoller, type SeedsPollerParts } from "./seeds_poller.ts";

export { readEnvironment, seedVariables } from "./environment.ts";
export { namesFromEnvironment } from "./own_address.ts";
export type { SeedsProvider } from "./provider.ts";

export interface SeedsSettings {
  /** The option `dyn_seed_provider`. */
  readonly provider: "simple_provider" | "florida_provider" | "dns_provider" | "file_provider";
  /** The option `dyn_seed_file`. */
  readonly file: string | undefined;
  /** The option `env`: selects the variables that name this host. */
  readonly environment: string;
  readonly self: NodeDescription;
  readonly dynSeeds: readonly NodeDescription[];
  readonly intervalMs: number;
  readonly parse: ParseRecord;
  readonly hasGossip: boolean;
  /** The node's name cache. */
  readonly names: Pick<Transport, "lookUp">;
}

/** Time limit of one poll. The start of a node waits for the first one. */
const TIMEOUT_MS = 5_000;

/**
 * Makes the poller; undefined for `simple_provider`, whose seeds never change. `customProvider` replaces the configured
 * one. Throws if an environment variable is invalid or may not be read.
 */
export function openSeeds(
  settings: SeedsSettings,
  parts: SeedsPollerParts,
  customProvider?: SeedsProvider,
): SeedsPoller | undefined {
  const { self, dynSeeds, intervalMs, environment } = settings;
  const names = customProvider === undefined && settings.provider !== "simple_provider"
    ? namesFromEnvironment(environment, readEnvironment)
    : [];
  const isOwn = ownAddresses(self, names, interfaceAddresses);
  const provider = customProvider ?? openProvider(settings, isOwn);
  if (provider === undefined) return undefined;
  const local = { self, isOwn, dynSeeds };
  return new SeedsPoller({ provider, local, intervalMs, timeoutMs: TIMEOUT_MS }, parts);
}

/**
 * True if the provider names each peer's rack after its address, while this node's rack has another name. No two nodes
 * then have the same ring, so they can't share replication logs.
 */
export function misnamesRacks(
  { provider, hasGossip, self }: Pick<SeedsSettings, "provider" | "hasGossip" | "self">,
): boolean {
  return provider === "dns_provider" && !hasGossip && readDnsSettings(readEnvironment).type !== "TXT" &&
    isIP(self.rack.replaceAll("-", ":")) === 0;
}

function openProvider(settings: SeedsSettings, isOwn: IsOwnAddress): SeedsProvider | undefined {
  const { provider, file, self, parse, hasGossip } = settings;
  switch (provider) {
    case "simple_provider":
      return undefined;
    case "florida_provider":
      return new FloridaProvider(readEnvironment, parse, settings.names);
    case "dns_provider": {
      const dns = readDnsSettings(readEnvironment);
      return new DnsProvider(dns, denoResolver(dns.nameServer), parse, { self, isOwn, hasGossip });
    }
    case "file_provider":
      return new FileProvider(file ?? "", parse);
  }
}
