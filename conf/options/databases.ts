/**
 * What `databases: auto` stands for. Replicas must agree on the number, so a node has database 15 only if it has no
 * peers, or if its cluster was founded with that database (gossip/join/).
 */
import type { Conf } from "./schema.ts";
import { AUTO } from "./value_types.ts";

/** The default of Redis. */
export const ALL_DATABASES = 16;
/** What any peer has by default: a Redis server has the journal in database 15. */
export const COMMON_DATABASES = 15;

/** The value of the option, as a number. */
export function configuredDatabases({ databases, server, dynSeeds, dynSeedProvider, enableGossip }: Conf): number {
  if (databases !== AUTO) return databases;
  const isAlone = dynSeeds.length === 0 && dynSeedProvider === "simple_provider" && !enableGossip;
  return isAlone && server.kind === "embedded" ? ALL_DATABASES : COMMON_DATABASES;
}

/** Number of databases that clients can select. */
export function databasesOf(conf: Conf): number {
  return conf.dataStore === "memcached" || conf.datastoreDatabase > 0 ? 1 : configuredDatabases(conf);
}
