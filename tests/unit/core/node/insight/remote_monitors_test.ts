import { assertEquals } from "@std/assert";
import { type MonitoredNode, RemoteMonitors } from "../../../../../core/node/insight/remote_monitors.ts";
import type { Surveys } from "../../../../../core/node/insight/surveys.ts";
import type { ClientView } from "../../../../../core/contracts/client_view.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { TestNodeView } from "../../../../support/test_node_view.ts";

Deno.test("RemoteMonitors closes a monitor whose lines a peer had to drop", async () => {
  const topology = { local: { host: "a", port: 1, rack: "r", tokens: [0] } };
  const [own, peer] = [0, 1].map(() => ({
    ...new TestNodeView(new SimClock(), new RecordingLogger()),
    topology,
  })) as unknown as [MonitoredNode, MonitoredNode];
  let [hasRoom, isClosed] = [true, false];
  const atPeer = new RemoteMonitors(peer, {} as Surveys);
  const ask = () => ({ answers: new Map([["peer", atPeer.grantLease("a", () => hasRoom)]]) });
  const monitors = new RemoteMonitors(own, { ask } as unknown as Surveys);
  own.gate.addMonitor({ close: () => void (isClosed = true) } as ClientView);
  await monitors.renew();
  for (hasRoom of [true, false]) {
    peer.gate.monitor(redisRequest("GET", "k"));
    await Promise.resolve();
    await monitors.renew();
    assertEquals(isClosed, !hasRoom);
  }
});
