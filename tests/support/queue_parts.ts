import { ReadRetries } from "../../core/coordinator/read_retries.ts";
import { Pool } from "../../core/lib/pool.ts";
import type { Protocol } from "../../core/frontend/protocol.ts";
import { ReplyBuffer } from "../../core/pipeline/reply_buffer.ts";
import type { ReplyQueueParts } from "../../core/frontend/reply_queue.ts";
import { InboundMeasures } from "../../core/stats/measures.ts";
import { Stats } from "../../core/stats/stats.ts";
import { replyMemory } from "./reply_memory.ts";

/** What the reply queues of a node share, for a test that makes its parts itself. */
export function queueParts(protocol: Protocol, parts: Partial<ReplyQueueParts> = {}): ReplyQueueParts {
  const memory = replyMemory();
  const early = new Pool(() => new ReplyBuffer(memory), 8);
  const retries = new ReadRetries(protocol, new Stats());
  return { protocol, measures: new InboundMeasures(), time: { now: 0, begunAt: 0 }, early, retries, ...parts };
}
