/** What the clients of a run do differently for Redis and for Memcached. */
import type { Random } from "../../../core/system/random.ts";
import type { Connection, Wire } from "../../../protocols/redis/wire/client/connection.ts";
import { type AdminClient, AdminError } from "../../cli/shared/admin_client.ts";
import { memcachedWire } from "../../cli/transfer/memcached/wire.ts";
import { call } from "./client.ts";
import { type HistoryKind, redisKinds } from "./history_requests.ts";
import type { Layout } from "./layout.ts";
import { memcachedKinds } from "./memcached/history_requests.ts";
import { MemcachedWorkload } from "./memcached/workload.ts";
import { type Operations, Workload, type WrittenKey } from "./workload.ts";

/** The keys of all clients, besides those of histories. */
export interface Keys {
  readonly keys: readonly WrittenKey[];
  /** Undefined without queues. */
  readonly jobsTaken: number | undefined;
  createClient(datacenter: string, name: string, random: Random): Operations;
}

export interface Dialect {
  /** Undefined for RESP. */
  readonly wire: Wire | undefined;
  readonly historyKinds: readonly HistoryKind[];
  /** The kinds of histories, for the report. */
  readonly historyNames: string;
  /** The prefixes of the keys that need a home if the clients of several datacenters share them. */
  readonly exactPrefixes: readonly string[];
  createKeys(sharesParts: boolean): Keys;
  get(key: string): readonly string[];
  set(key: string, value: string): readonly string[];
  /** Makes a client read at `dc_one`. Returns false if the node doesn't answer. */
  readLocally(client: Connection, admin: AdminClient, timeoutMs: number): Promise<boolean>;
}

const redis: Dialect = {
  wire: undefined,
  historyKinds: redisKinds,
  historyNames: "registers, locks and transactions",
  // The last two are those of the random pipelines.
  exactPrefixes: ["register:", "lock:", "tx:", "jobs:", "tickets:", "session", "{session"],
  createKeys: (sharesParts) => new Workload(sharesParts),
  get: (key) => ["GET", key],
  set: (key, value) => ["SET", key, value],
  readLocally: async (client, _, ms) => await call(client, ["DYNO_CONFIG:CONN_CONSISTENCY", "dc_one"], ms) === "OK",
};

export function dialectOf({ memcached }: Pick<Layout, "memcached">): Dialect {
  return memcached === undefined ? redis : {
    wire: memcachedWire,
    historyKinds: memcachedKinds(memcached.server === undefined),
    historyNames: "registers, locks and counters",
    exactPrefixes: ["register:", "lock:", "counter:", "tickets:", "visits:", "feed:"],
    createKeys: () => new MemcachedWorkload(),
    get: (key) => ["get", key],
    set: (key, value) => ["set", key, "0", "0", value],
    readLocally: (_, admin) =>
      admin.getText("/set_consistency/read/dc_one").then(() => true, (error) => {
        if (!(error instanceof AdminError)) throw error;
        return false;
      }),
  };
}
