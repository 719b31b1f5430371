/** ClientConnections to clients and a sink that the test plays, over a network and a clock that the test owns. */
import { assert, assertEquals } from "@std/assert";
import { Tick } from "../../core/system/clock.ts";
import { Backpressure } from "../../core/net/backpressure.ts";
import { ClientConnection } from "../../core/net/client_connection.ts";
import { clientRole } from "../../core/net/inbound_role.ts";
import { Reply } from "../../core/pipeline/reply.ts";
import { InboundMeasures } from "../../core/stats/measures.ts";
import { LineClient } from "./line_client.ts";
import { LineProtocol } from "./line_protocol.ts";
import { ManualSink } from "./manual_sink.ts";
import { type MemoryConnection, MemoryNetwork, type MemoryNetworkOptions } from "./memory_transport.ts";
import { queueParts } from "./queue_parts.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { settled } from "./settled.ts";
import { SimClock } from "./sim_clock.ts";
import { TestNodeView } from "./test_node_view.ts";
import { testRequestStats } from "./test_request_stats.ts";

interface SetUp {
  readonly network?: MemoryNetworkOptions;
  readonly pendingMax?: number;
  readonly maxRequestBytes?: number;
  readonly memoryBytes?: number;
  /** The clients have had no reply yet. */
  readonly areNew?: boolean;
  /** See InboundRole. */
  readonly pause?: () => Promise<void> | undefined;
}

export async function setUp(
  {
    network: networkOptions,
    pendingMax = 1000,
    maxRequestBytes = 64 << 20,
    memoryBytes = 64 << 20,
    areNew = false,
    pause = () => undefined,
  }: SetUp = {},
) {
  const clock = new SimClock();
  const network = new MemoryNetwork(networkOptions);
  const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 8102 });
  const logger = new RecordingLogger();
  const node = new TestNodeView(clock, logger);
  const protocol = new LineProtocol({ replyFormats: 2 });
  const sink = new ManualSink(protocol, node);
  const backpressure = new Backpressure(memoryBytes);
  const measures = new InboundMeasures();
  const tick = new Tick(clock);
  const replies = queueParts(protocol, { measures, time: tick });
  const requestStats = testRequestStats(protocol, node);
  const connect = async (id: number) => {
    const client = new LineClient(await network.connect(listener.address, 1000));
    const served = await listener.accept() as MemoryConnection;
    const createRole = () => Object.assign(clientRole(requestStats, node, { maxRequestBytes }), { pause });
    const parts = { protocol, createRole, sink, node, tick, backpressure, stats: node.metrics.stats, replies };
    const connection = new ClientConnection(id, served, pendingMax, parts);
    backpressure.eviction.ports.push([connection]);
    // A new client may have few requests in flight.
    if (!areNew) connection.replies.onReply(connection.replies.pushBarrier(), new Reply());
    const state = { finished: false };
    const run = connection.run().then(() => void (state.finished = true));
    /** The client leaves: nothing may be left behind. */
    const leave = async () => {
      client.release();
      client.connection.close();
      while (sink.waiting.length > 0) sink.waiting[0]!.reply("unread");
      await settled();
      assert(state.finished, "run() goes on although the client is gone");
      await run;
    };
    return { client, served, connection, state, leave };
  };
  const first = await connect(1);
  const leave = async () => {
    await first.leave();
    assertEquals(backpressure.usedBytes, 0, "memory is still charged");
  };
  return {
    ...first,
    leave,
    connect,
    clock,
    network,
    node,
    stats: node.metrics.stats,
    sink,
    backpressure,
    measures,
    logger,
    requestStats,
  };
}
