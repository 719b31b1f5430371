/**
 * One UpstreamConnection to an engine or peer played by the test, with a network and a clock that the test controls.
 */
import { assertEquals } from "@std/assert";
import { Tick } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { Backpressure, Throttled } from "../../core/net/backpressure.ts";
import { UpstreamConnection } from "../../core/net/upstream_connection.ts";
import {
  type Link,
  linkFailures,
  type SessionEnd,
  type UpstreamObserver,
  type UpstreamOptions,
} from "../../core/net/upstream_options.ts";
import { describeOutage, type Outage } from "../../core/contracts/outage.ts";
import type { Credentials } from "../../core/frontend/protocol.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { HopStats } from "../../core/stats/hop_stats.ts";
import { UpstreamStats } from "../../core/stats/upstream_stats.ts";
import { datastoreLinks } from "../../core/storage/tcp_datastore.ts";
import { LineEngine } from "./line_engine.ts";
import { LineProtocol, lineRequest } from "./line_protocol.ts";
import { MemoryNetwork, type MemoryNetworkOptions } from "./memory_transport.ts";
import { NumberedFraming } from "./numbered_framing.ts";
import { RecordingSink } from "./recording_sink.ts";
import { SimClock } from "./sim_clock.ts";

export const TIMEOUT_MS = 1000;

class RecordingObserver implements UpstreamObserver {
  readonly events: string[] = [];
  onAlive(): void {}
  onUp(): void {
    this.events.push("up");
  }
  onDown(_link: Link, { kind, reason }: SessionEnd): void {
    this.events.push(`${kind}: ${reason}`);
  }
  onTimeouts(count: number): void {
    this.events.push(`${count} timed out`);
  }
  onOutage(outage: Outage): void {
    this.events.push(describeOutage(outage));
  }
  onProbeReply(outage: Outage | undefined): void {
    if (outage !== undefined) this.events.push(`probe: ${describeOutage(outage)}`);
  }
  onSilence(): void {}
  onDropped(count: number): void {
    this.events.push(`${count} dropped`);
  }
}

interface SetUp extends Partial<Omit<UpstreamOptions, "framing" | "settings">> {
  readonly timeoutMs?: number;
  readonly credentials?: Credentials;
  readonly replyBytesMax?: number;
  readonly network?: MemoryNetworkOptions;
  readonly memoryBytes?: number;
}

/** A link to an engine. */
export function setUp({ credentials = {}, replyBytesMax = 1 << 20, ...options }: SetUp = {}) {
  const kind = datastoreLinks(new LineProtocol({ replyFormats: 2 }), credentials, replyBytesMax);
  return connect(options, {
    framing: kind.createFraming(options.replyFormat ?? 0, 0),
    settings: settings("Storage", "engine", options.timeoutMs),
    throttles: Throttled.All,
  });
}

/** A link to a peer: replies carry the number of their request. The test sends them. */
export function setUpPeer(options: SetUp = {}) {
  const { engine: peer, ...rest } = connect(options, {
    framing: new NumberedFraming(),
    settings: settings("Peer", "peer", options.timeoutMs),
    throttles: Throttled.Clients,
  });
  peer.answer = () => undefined;
  return { peer, ...rest };
}

function settings(source: "Storage" | "Peer", name: string, timeoutMs = TIMEOUT_MS) {
  return { timeoutMs, failures: linkFailures(source, name, timeoutMs) };
}

function connect(
  { timeoutMs: _, network: networkOptions, memoryBytes = 64 << 20, ...options }: SetUp,
  kind: Pick<UpstreamOptions, "framing" | "settings" | "throttles">,
) {
  const clock = new SimClock();
  const network = new MemoryNetwork({ clock, ...networkOptions });
  const engine = new LineEngine(network);
  const backpressure = new Backpressure(memoryBytes);
  const observer = new RecordingObserver();
  const tick = new Tick(clock);
  const stats = new UpstreamStats();
  const hop = new HopStats();
  const link = new UpstreamConnection(
    {
      address: engine.address,
      replyFormat: 0,
      database: 0,
      queuesUntilConnected: true,
      coalesces: false,
      ratePerSecond: 0,
      retryMsMax: 1000,
      pendingMax: 1000,
      stats,
      hop,
      ...kind,
      ...options,
    },
    { transport: network, clock, random: new SeededRandom(1), tick, backpressure, logger: silentLogger },
    observer,
  );
  const sink = new RecordingSink();
  let target = 0;
  const send = (line: string) => link.send(lineRequest(line), sink, target++);
  const stopSweep = clock.every(100, () => {
    tick.begin();
    link.sweep(clock.now());
  });
  const close = async () => {
    stopSweep();
    await link.close();
    assertEquals(backpressure.usedBytes, 0, "memory still charged after close()");
    assertEquals(backpressure.isCongested("client"), false, "still congested after close()");
    assertEquals(clock.timerCount, 0, "a timer is left");
  };
  return { clock, network, engine, backpressure, observer, stats, hop, link, sink, send, close };
}
