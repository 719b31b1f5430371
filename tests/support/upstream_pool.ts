import { assert, assertEquals } from "@std/assert";
import { Tick } from "../../core/system/clock.ts";
import { Backpressure } from "../../core/net/backpressure.ts";
import type { UpstreamPoolOptions } from "../../core/net/upstream_options.ts";
import { UpstreamPool } from "../../core/net/upstream_pool.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { HopStats } from "../../core/stats/hop_stats.ts";
import { UpstreamStats } from "../../core/stats/upstream_stats.ts";
import { datastoreLinks } from "../../core/storage/tcp_datastore.ts";
import { LineEngine } from "./line_engine.ts";
import { LineProtocol, lineRequest } from "./line_protocol.ts";
import { MemoryNetwork } from "./memory_transport.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { RecordingSink } from "./recording_sink.ts";
import { SimClock } from "./sim_clock.ts";

export const TIMEOUT_MS = 1000;
export const RETRY_MS = 5000;

/** A pool of links to a simulated engine, with a virtual clock. */
export function setUpPool(
  { replyFormats = 1, ...options }: Partial<UpstreamPoolOptions> & { replyFormats?: 1 | 2 } = {},
) {
  const clock = new SimClock();
  const network = new MemoryNetwork({ clock });
  const engine = new LineEngine(network);
  const logger = new RecordingLogger();
  const tick = new Tick(clock);
  const pool = new UpstreamPool(
    {
      address: engine.address,
      kind: datastoreLinks(new LineProtocol({ replyFormats }), {}, 1 << 20),
      ratePerSecond: 0,
      timeoutMs: TIMEOUT_MS,
      retryMsMax: 1000,
      pendingMax: 100,
      preconnect: true,
      size: 2,
      autoEject: true,
      failureMax: 3,
      retryAfterMs: RETRY_MS,
      ...options,
    },
    { transport: network, clock, random: new SeededRandom(1), tick, backpressure: new Backpressure(64 << 20), logger },
    new UpstreamStats(),
    new HopStats(),
  );
  const sink = new RecordingSink();
  let target = 0;
  const send = (line: string, affinity = 0, replyFormat = 0) => {
    tick.begin();
    pool.send(lineRequest(line, affinity, replyFormat), sink, target++);
  };
  const close = async () => {
    await pool.close();
    assertEquals(clock.timerCount, 0, "a timer is left");
    for (const { near } of network.links) assert(near.closed, "a link is left open");
  };
  return { clock, network, engine, logger, pool, sink, send, close };
}
