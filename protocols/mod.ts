/** The wire protocols by the name `data_store` gives them. Each call creates the protocol of one node. */
import type { NodeProtocol } from "../core/storage/node_protocol.ts";
import { createMemcached } from "./memcached/datastore.ts";
import { createRedis } from "./redis/datastore.ts";

export const protocols: Readonly<Record<string, () => NodeProtocol>> = {
  redis: createRedis,
  memcached: createMemcached,
};
