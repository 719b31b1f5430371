/** The Memcached protocol of a node, with its datastores: the embedded engine, or a Memcached server. */
import { ByteWriter } from "../../core/lib/bytes.ts";
import type { NodeProtocol } from "../../core/storage/node_protocol.ts";
import { TextWriter } from "./encode.ts";
import { MemcachedExecutor } from "./engine/executor.ts";
import { ItemLogs } from "./log/engine_replica.ts";
import { ServerLogs } from "./log/server_logs.ts";
import { MemcachedProtocol } from "./mod.ts";

export function createMemcached(): NodeProtocol {
  const protocol = new MemcachedProtocol();
  return {
    protocol,
    forEngine: (engine, { itemBytesMax }) => ({
      executor: new MemcachedExecutor(engine, {
        commands: protocol.commands,
        writer: new TextWriter(new ByteWriter()),
        itemBytesMax,
      }),
      replication: (host) => new ItemLogs(host),
    }),
    forServer: (_server, parts) => ({ replication: { open: (host) => new ServerLogs(host, parts) } }),
  };
}
