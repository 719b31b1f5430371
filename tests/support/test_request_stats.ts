import type { RequestStats } from "../../core/net/client_reply_queue.ts";
import type { NodeView } from "../../core/frontend/node_view.ts";
import type { Protocol } from "../../core/frontend/protocol.ts";

/** The statistics of a node that a test built from parts. */
export function testRequestStats(
  protocol: Protocol,
  { metrics: { commandStats, slowLog, hotKeys } }: NodeView,
): RequestStats {
  return { protocol, commandStats, slowLog, hotKeys };
}
