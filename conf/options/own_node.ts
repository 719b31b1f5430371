/** This node and its seeds as entries of the topology. */
import type { NodeDescription } from "../../core/ring/topology.ts";
import type { Conf } from "./schema.ts";
import { Problem, seedAddress } from "./value_types.ts";

/** This node as an entry of its topology. */
export function describeSelf(conf: Conf): NodeDescription {
  const peers = conf.host ?? (conf.dynListen?.kind === "tcp" ? conf.dynListen : undefined);
  return {
    name: peers === undefined ? "local" : peers.host,
    host: peers?.host ?? "127.0.0.1",
    port: peers?.port ?? 0,
    rack: conf.rack,
    datacenter: conf.datacenter,
    tokens: conf.tokens,
  };
}

/** The hash tag in effect: `hash: redis_slots` implies one. */
export function hashTagOf({ hash, hashTag }: Conf): string | undefined {
  return hash === "redis_slots" ? "{}" : hashTag;
}

/**
 * Parses a record of a seeds provider, which has the format of `dyn_seeds`. For a machine with workers it returns the
 * first worker; gossip discovers the others.
 */
export function parseSeed(record: string, hasGossip = false): NodeDescription | SyntaxError {
  const seed = seedAddress.parse(record);
  if (seed instanceof Problem) return new SyntaxError(seed.text);
  const { workers, ...node } = seed;
  return workers === undefined || hasGossip
    ? node
    : new SyntaxError(`expected one port, got "${record}": workers need enable_gossip`);
}
