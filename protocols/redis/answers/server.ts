/** Commands about the server: TIME, ROLE, MEMORY, ACL and others that tools expect an answer to. */
import { role } from "./role.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { clusterHandlers } from "./cluster.ts";
import { replconf, sync } from "./sync.ts";
import { waitHandlers } from "./waits.ts";
import type { Handler } from "./call.ts";
import { info, memory } from "./info.ts";
import { latencyHandlers } from "./latency.ts";
import { backup } from "./backup.ts";

/** The fields of Redis' MEMORY STATS that the embedded engine has. */
function dataMemory({ dataStore, processInfo }: NodeView): (readonly [name: string, value: number])[] {
  const [dataBytes, keys] = [dataStore.cacheFigures?.().usedBytes, dataStore.keyCount?.()];
  if (dataBytes === undefined || keys === undefined) return [];
  const { rssBytes, peakRssBytes } = processInfo.memory();
  return [
    ["peak.allocated", peakRssBytes],
    ["total.allocated", rssBytes],
    ["overhead.total", Math.max(0, rssBytes - dataBytes)],
    ["keys.count", keys],
    ["keys.bytes-per-key", keys === 0 ? 0 : Math.round(dataBytes / keys)],
    ["dataset.bytes", dataBytes],
  ];
}

const empty: Handler = ({ out }) => out.array(0);
const ok: Handler = ({ out }) => out.status("OK");

export const serverHandlers: Readonly<Record<string, Handler>> = {
  info: (call) => info(call),
  ...waitHandlers,
  sync,
  psync: sync,
  replconf,
  dyno_backup: backup,
  time: ({ node, out }) => {
    const micros = Math.floor(node.clock.wall() * 1000);
    out.array(2);
    out.bulkText(String(Math.floor(micros / 1_000_000)));
    out.bulkText(String(micros % 1_000_000));
  },
  role,
  lolwut: ({ node, out }) => out.verbatim(`Dynomite ver. ${node.version}\n`),
  ...latencyHandlers,
  "memory|doctor": ({ node: { metrics: { buffers } }, out }) =>
    out.verbatim(`Buffers use ${buffers.usedBytes} of ${buffers.limitBytes} bytes.\n`),
  "memory|purge": ok,
  "memory|stats": ({ node, out }) => {
    const numbers = [...memory(node).filter(([, value]) => typeof value === "number"), ...dataMemory(node)];
    out.map(numbers.length);
    for (const [name, value] of numbers) {
      out.bulkText(name);
      out.integer(value as number);
    }
  },
  "memory|malloc-stats": ({ out }) => out.verbatim("Stats not supported for the current allocator"),
  "module|list": empty,
  ...clusterHandlers,
};
