import type { ClientView } from "../../core/contracts/client_view.ts";
import type { Outage } from "../../core/contracts/outage.ts";
import type { NodeView, Setting } from "../../core/frontend/node_view.ts";
import type { Protocol } from "../../core/frontend/protocol.ts";
import { RequestGate } from "../../core/frontend/request_gate.ts";
import { ClusterSettings } from "../../core/node/settings/cluster_settings.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { defaultOutputLimits } from "../../core/pipeline/output_limits.ts";
import { Reply, type ReplySink } from "../../core/pipeline/reply.ts";
import { PubSub } from "../../core/pubsub/pubsub.ts";
import { Tracking } from "../../core/pubsub/tracking.ts";
import { CommandStats } from "../../core/stats/command_stats.ts";
import { HopStats } from "../../core/stats/hop_stats.ts";
import { HotKeys } from "../../core/stats/hot_keys.ts";
import { Measures } from "../../core/stats/measures.ts";
import { SlowLog } from "../../core/stats/slow_log.ts";
import { Stats } from "../../core/stats/stats.ts";
import { type Clock, Tick } from "../../core/system/clock.ts";
import type { Logger } from "../../core/system/logger.ts";
import type { ProcessInfo } from "../../core/system/process_info.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";

const processInfo: ProcessInfo = {
  pid: 42,
  runId: "0123456789abcdef0123456789abcdef01234567",
  platform: "linux x86_64",
  hostname: "host",
  runtime: "deno 2.9.6",
  heapLimitBytes: 1000,
  memory: () => ({ rssBytes: 400, peakRssBytes: 500, heapBytes: 200, externalBytes: 100 }),
  cpu: () => ({ userSeconds: 2, systemSeconds: 1 }),
};

/** A node as protocols see it, without a cluster or an engine. */
export class TestNodeView implements NodeView {
  readonly version = "0.0.0";
  readonly ports = { listenAddress: { kind: "tcp", host: "127.0.0.1", port: 8102 } } as const;
  readonly startedAt: number;
  readonly configuration: Setting[] = [];
  readonly options = {
    rack: "rack1",
    datacenter: "dc1",
    listen: this.ports.listenAddress,
    backlog: 512,
    maxRequestBytes: 1024,
    databases: 15 as number,
    allowsDebug: false,
    configuration: this.configuration,
  };
  readonly processInfo = processInfo;
  readonly dataStore = { name: "engine", up: true };
  readonly localStore: { outage: Outage | undefined } = { outage: undefined };
  readonly eventLog = { record() {} };
  readonly pubsub: PubSub;
  readonly gate: RequestGate;
  readonly tracking: Tracking;
  readonly keyChanges = {
    isPossible: true,
    receive() {},
    whenReady(sink: ReplySink, target: number) {
      sink.onReply(target, new Reply());
    },
  };
  readonly clientAddresses = { find: () => [this.ports.listenAddress, { host: "10.0.0.2", port: 8102 }] };
  readonly tracing = { sampleEvery: 0 };
  readonly levels = { read: Consistency.One, write: Consistency.One };
  readonly settings: ClusterSettings;
  readonly auth: NodeView["auth"];
  readonly metrics: NodeView["metrics"];
  readonly ring = { hasPrimaries: true, hasLegacyPeers: false, clientOutage: undefined as Outage | undefined };
  readonly open: ClientView[] = [];
  readonly clients: NodeView["clients"] = {
    max: 0,
    get capacity() {
      return this.max;
    },
    idleMsMax: 0,
    outputLimits: defaultOutputLimits,
    census: { inputBytesMax: 0, outputBytesMax: 0, normalBytes: 0, replicaBytes: 0, watching: 0 },
    list: () => this.open,
    find: (id) => this.open.find((client) => client.id === id),
    get count() {
      return [...this.list()].length;
    },
  };

  constructor(readonly clock: Clock, readonly logger: Logger, protocol: Protocol = new RedisProtocol()) {
    this.startedAt = clock.wall();
    const tick = new Tick(clock);
    this.tracking = new Tracking(
      protocol.pubsub?.tracking,
      clock,
      (id) => this.open.find((client) => client.id === id),
    );
    const auth = this.auth = { users: protocol.users?.createDirectory(undefined), password: undefined };
    const peers = { list: () => [] };
    const shared = {
      auth,
      options: {},
      parts: { protocol },
      peers,
      clock,
      logger,
      eventLog: { record() {} },
    };
    this.settings = new ClusterSettings(shared, {
      setParameter: () => Promise.resolve(undefined),
      store() {},
      tellPeers() {},
    });
    this.gate = new RequestGate(protocol.gate, this.tracking, clock);
    this.pubsub = new PubSub(protocol, tick, 1 << 20);
    this.metrics = {
      stats: new Stats(),
      measures: new Measures(new HopStats()),
      commandStats: new CommandStats(protocol.commands),
      slowLog: new SlowLog(protocol, clock, tick, { slowerThanUs: 10_000, lengthMax: 128 }),
      hotKeys: new HotKeys(protocol, clock, new SeededRandom(1), { sampleEvery: 256 }),
      logBytes: 64,
      buffers: {
        usedBytes: 7,
        limitBytes: 100,
        deferredReplyBytes: 1,
        deferredReplyBytesMax: 25,
        allocated: 3,
        free: 2,
        freeBytes: 12,
        evictions: 0,
      },
      reset: () => this.metrics.stats.clear(),
    };
  }
}
