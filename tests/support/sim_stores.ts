/** Where a node has its data. A store outlives the node's process, and can be given to another node. */
import type { Conf } from "../../conf/options/schema.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import type { Random } from "../../core/system/random.ts";
import type { MemoryNetwork } from "./memory_transport.ts";
import type { SimClock } from "./sim_clock.ts";
import { SimDisk } from "./sim_disk.ts";
import { SimRedis } from "./sim_redis.ts";
import { Client } from "./concurrent_client.ts";

/** The path of a node's file on its simulated disk. */
export const DATA_FILE = "/node.db";

export interface Store {
  readonly server: Conf["server"];
  readonly disk?: SimDisk;
  /** How long an fsync in the background takes. Default: no time. */
  readonly flushMs?: { readonly file: number; readonly folder: number };
  readonly redis?: SimRedis;
  /** All that it contains, as a text to compare. */
  dump(): Promise<string>;
}

export function memoryStore(): Store {
  return { server: { kind: "embedded", path: undefined, name: "embedded" }, dump: () => Promise.resolve("") };
}

/** Makes compactions rare: they are slow, and other tests cover them. */
const UNIT_BYTES = 16 * 1024;
/** Each write waits for the first. The second is long enough for faults to strike while a segment begins. */
const FLUSH_MS = { file: 0.5, folder: 50 };

export function fileStore(random: Random, unitBytes = UNIT_BYTES, flushMs = FLUSH_MS): Store {
  const disk = new SimDisk(random, unitBytes);
  return {
    server: { kind: "embedded", path: DATA_FILE, name: "embedded" },
    disk,
    flushMs,
    dump: () => Promise.resolve(dumpFolder(disk.files, "")),
  };
}

/** The reserve has no data, and each start resizes it. */
function dumpFolder(files: FileSystem, folder: string): string {
  return files.list(folder).filter((name) => !name.endsWith("-reserve")).sort().map((name) => {
    const path = `${folder}/${name}`;
    const { id, size } = files.stat(path)!;
    // A simulated folder has its path as its id.
    if (id === path) return dumpFolder(files, path);
    using file = files.open(path, "read");
    const bytes = new Uint8Array(size);
    file.read(bytes, 0);
    return `${path} ${bytes.toBase64()}`;
  }).join("\n");
}

/** The database of the clients, and the one that is reserved for the node. */
const DATABASES = ["0", "15"];

/** `number` makes its address unique. */
export function redisStore(network: MemoryNetwork, clock: SimClock, number: number): Store {
  const server = { kind: "tcp", host: "127.0.0.1", port: 6379 + number, name: "redis" } as const;
  return {
    server,
    redis: new SimRedis(network, clock, server),
    async dump() {
      using client = (await Client.open(network, clock, server))!;
      const contents = [];
      for (const database of DATABASES) {
        await client.call("SELECT", database);
        const keys = (await client.call("KEYS", "*") as string[]).sort();
        contents.push(keys, await client.pipeline(keys.map((key) => ["DUMP", key])));
      }
      return JSON.stringify(contents);
    },
  };
}
