/**
 * Random histories of a single node. Its clients send pipelines, read slowly, transfer large values and disconnect. Its
 * engine is slow, loses links and restarts. Each client must get one reply per request, in order, until its connection
 * ends. No request may wait forever, and in the end all buffer memory must be released.
 *
 * `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. The name of a test contains its seed.
 */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { DescriptorReserve } from "../../core/system/descriptor_reserve.ts";
import { Node } from "../../core/node/node.ts";
import { Backpressure } from "../../core/net/backpressure.ts";
import { ClusterClock, Tick } from "../../core/system/clock.ts";
import { defaultOutputLimits } from "../../core/pipeline/output_limits.ts";
import { datastoreLinks, TcpDataStore } from "../../core/storage/tcp_datastore.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { buildTopology } from "../../core/ring/topology.ts";
import type { Address } from "../../core/system/transport.ts";
import { LineClient } from "../support/line_client.ts";
import { LineEngine } from "../support/line_engine.ts";
import { LineProtocol } from "../support/line_protocol.ts";
import { DnodeCodec } from "../../protocols/dnode/mod.ts";
import { MemoryNetwork } from "../support/memory_transport.ts";
import { RecordingTracer } from "../support/recording_tracer.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { settled } from "../support/settled.ts";
import { SimClock } from "../support/sim_clock.ts";
import { simRuns } from "../support/sim_seeds.ts";

const listen: Address = { kind: "tcp", host: "127.0.0.1", port: 8102 };
const TIMEOUT_MS = 5_000;

interface SetUp {
  readonly seed: number;
  readonly memoryBytes: number;
  readonly pendingMax: number;
  readonly replication?: "ordered" | "leaderless";
  /** Size of a connection's pipes. Default: a random size of some KB. */
  readonly capacityBytes?: number;
}

async function start({ seed, memoryBytes, pendingMax, ...setUp }: SetUp) {
  const random = new SeededRandom(seed);
  const clock = new SimClock();
  const capacityBytes = setUp.capacityBytes ?? 2_000 + random.below(60_000);
  const network = new MemoryNetwork({ random: new SeededRandom(seed + 1), clock, capacityBytes });
  const engine = new LineEngine(network);
  const backpressure = new Backpressure(memoryBytes);
  const logger = new RecordingLogger();
  const tick = new Tick(clock);
  const protocol = new LineProtocol();
  const descriptors = new DescriptorReserve(network, clock, logger);
  const parts = {
    transport: network,
    clock: new ClusterClock(clock),
    random: new SeededRandom(seed + 2),
    tick,
    backpressure,
    descriptors,
    logger,
  };
  const dataStore = new TcpDataStore(
    "engine",
    {
      address: engine.address,
      kind: datastoreLinks(protocol, {}, 64 << 20),
      ratePerSecond: 0,
      timeoutMs: TIMEOUT_MS,
      retryMsMax: 200,
      pendingMax: 10_000,
      preconnect: true,
      size: 1 + random.below(3),
      autoEject: false,
      failureMax: 3,
      retryAfterMs: 1000,
    },
    parts,
    protocol,
  );
  const self = { name: "n", host: "127.0.0.1", port: 8101, rack: "r", datacenter: "d", tokens: [0] };
  const node = new Node(
    {
      version: "0.0.0",
      poolName: "p",
      listen,
      dynListen: undefined,
      peers: {
        localConnections: 1,
        remoteConnections: 1,
        localTimeoutMs: 5_200,
        remoteTimeoutMs: 6_000,
        retryMsMax: 1_000,
        pendingMax: 10_000,
        remoteRatePerSecond: 0,
        autoEject: false,
        failureMax: 3,
        replyBytesMax: 64 << 20,
      },
      backlog: 100,
      clientsMax: 0,
      clientIdleMsMax: 0,
      outputLimits: defaultOutputLimits,
      clientPendingMax: pendingMax,
      maxRequestBytes: 64 << 20,
      databases: 1,
      patienceMs: 60_000,
      password: undefined,
      levels: { read: Consistency.One, write: Consistency.One },
      hotKeys: { sampleEvery: 1 },
      traceSampleEvery: 7,
      slowLog: { slowerThanUs: 10_000, lengthMax: 128 },
      hash: "murmur",
      hashTag: undefined,
      hashTagPrefixes: [],
      topology: buildTopology(1, self, []),
      deferredWrites: { count: 1000, bytes: 1 << 20 },
      datacenter: "d",
      rack: "r",
      logs: { areOffered: setUp.replication !== "leaderless", primaryTimeoutMs: 1000 },
    },
    {
      ...parts,
      protocol,
      peerCodec: new DnodeCodec(),
      tracer: new RecordingTracer(),
      dataStore,
      processInfo: {
        pid: 1,
        runId: "0123456789abcdef0123456789abcdef01234567",
        platform: "none",
        hostname: "sim",
        runtime: "sim",
        heapLimitBytes: 1024 ** 3,
        memory: () => ({ rssBytes: 0, peakRssBytes: 0, heapBytes: 0, externalBytes: 0 }),
        cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
      },
    },
  );
  await node.start();
  const connect = async () => new LineClient(await network.connect(listen, 1000));
  const stop = async () => {
    let stopped = false;
    const stopping = node.stop().then(() => stopped = true);
    await clock.until(() => stopped, 120_000);
    await stopping;
    engine.stop();
    await settled();
    assertEquals(backpressure.usedBytes, 0, "buffer memory was not released");
    assertEquals(backpressure.isCongested("client"), false);
    assertEquals(clock.timerCount, 0, "a timer is left");
    assertEquals(node.metrics.stats.client_connections, 0);
  };
  return { random, clock, network, engine, backpressure, logger, node, connect, stop };
}
type Running = Awaited<ReturnType<typeof start>>;

/** The requests of a client and their expected replies. */
class Script {
  readonly expected: string[] = [];
  input = "";

  /** Appends a random request: see `answer` for its reply. */
  add(random: SeededRandom, sizeMax: number): void {
    const id = this.expected.length;
    const size = random.below(10) === 0 ? random.below(sizeMax) : random.below(200);
    switch (random.below(5)) {
      case 0:
        this.input += "ping\n";
        this.expected.push("pong");
        break;
      case 1:
      case 2:
        this.input += `get k${id} ${size}\n`;
        this.expected.push(`k${id} ${"g".repeat(size)}`);
        break;
      default: {
        const line = `put k${id} ${"p".repeat(size)}`;
        this.input += `${line}\n`;
        this.expected.push(`k${id} ${line.length}`);
      }
    }
  }
}

/** The engine's reply: SIZE letters to `get k SIZE`, the length of the request to `put`. */
function answer(line: string): string {
  const [word, key, value] = line.split(" ");
  if (word === "ping") return "pong";
  return word === "get" ? `${key} ${"g".repeat(Number(value))}` : `${key} ${line.length}`;
}

/** Advances time until `condition` holds. Throws `problem` after 10 s. */
async function runUntil({ clock }: Running, condition: () => boolean, problem: () => string): Promise<void> {
  for (let i = 0; i < 400; i++) {
    for (let j = 0; j < 20 && !condition(); j++) await settled();
    if (condition()) return;
    await clock.run(25);
  }
  throw new Error(problem());
}

/** Nine seeds cover every combination of the memory limit and the limit of pending requests. */
const setUps = simRuns(9).map(({ seed, replication }): SetUp => ({
  replication,
  seed,
  memoryBytes: [300_000, 1_000_000, 64_000_000][seed % 3]!,
  pendingMax: [3, 50, 1000][Math.floor(seed / 3) % 3]!,
}));

for (const setUp of setUps) {
  Deno.test(`a node replies in order with slow clients, a slow engine and little memory: ${JSON.stringify(setUp)}`, async () => {
    const running = await start(setUp);
    const { random, engine } = running;
    engine.answer = answer;
    const clients = await Promise.all(Array.from({ length: 2 + random.below(5) }, () => running.connect()));
    const scripts = clients.map(() => new Script());
    for (const script of scripts) for (let i = 10 + random.below(50); i > 0; i--) script.add(random, 400_000);
    clients.forEach((client, i) => client.send(scripts[i]!.input));
    for (let step = 0; step < 40; step++) {
      const client = clients[random.below(clients.length)]!;
      const link = engine.links[random.below(engine.links.length)]!;
      if (random.below(2) === 0) client.hold();
      else client.release();
      if (random.below(3) === 0) link.hold();
      else link.release();
      for (let i = random.below(10); i > 0; i--) await settled();
    }
    for (const client of clients) client.release();
    for (const link of engine.links) link.release();
    const done = () => clients.every((client, i) => client.lines.length === scripts[i]!.expected.length);
    await runUntil(running, done, () => {
      const state = clients.map((client, i) => `${client.lines.length} of ${scripts[i]!.expected.length}`);
      return `stuck at ${state.join(", ")}; used ${running.backpressure.usedBytes}; ${running.logger.lines.join("\n")}`;
    });
    clients.forEach((client, i) => assertEquals(client.lines, scripts[i]!.expected));
    assertEquals(running.backpressure.evictions, 0);
    for (const client of clients) client.connection.close();
    await running.stop();
  });
}

for (const setUp of setUps) {
  Deno.test(`a node tolerates broken connections and restarts of its engine: ${JSON.stringify(setUp)}`, async () => {
    const running = await start(setUp);
    const { random, engine, network, clock } = running;
    engine.answer = answer;
    const clients = await Promise.all(Array.from({ length: 4 + random.below(5) }, () => running.connect()));
    const scripts = clients.map(() => new Script());
    for (const script of scripts) for (let i = 10 + random.below(50); i > 0; i--) script.add(random, 300_000);
    clients.forEach((client, i) => client.send(scripts[i]!.input));
    // Only the other clients are disturbed. The first two must get all their replies.
    let datastoreDown = false;
    for (let step = 0; step < 40; step++) {
      const client = clients[2 + random.below(clients.length - 2)]!;
      const link = engine.links[random.below(engine.links.length)]!;
      switch (random.below(8)) {
        case 0:
          client.connection.break();
          break;
        case 1:
          client.connection.close();
          break;
        case 2:
          client.hold();
          break;
        case 3:
          link.connection.break();
          break;
        case 4:
          link.connection.close();
          break;
        case 5:
          if (datastoreDown) engine.restart();
          else engine.stop();
          datastoreDown = !datastoreDown;
          break;
        case 6:
          client.connection.closeWrite();
          break;
        default:
          await clock.run(random.below(300));
      }
      for (let i = random.below(20); i > 0; i--) await settled();
    }
    if (datastoreDown) engine.restart();
    for (const client of clients) client.release();
    const done = () => clients.slice(0, 2).every((client, i) => client.lines.length === scripts[i]!.expected.length);
    await runUntil(running, done, () => {
      const state = clients.map((client, i) => `${client.lines.length} of ${scripts[i]!.expected.length}`);
      return `stuck at ${state.join(", ")}; used ${running.backpressure.usedBytes}; ${running.logger.lines.join("\n")}`;
    });
    clients.forEach((client, i) => {
      const { expected } = scripts[i]!;
      assert(client.lines.length <= expected.length, "more replies than requests");
      client.lines.forEach((line, j) => {
        if (line !== expected[j] && !line.startsWith("!Storage: ")) {
          throw new Error(`client ${i}, reply ${j}: expected ${expected[j]!.slice(0, 80)}, got ${line.slice(0, 80)}`);
        }
      });
    });
    for (const client of clients) client.connection.close();
    await settled();
    assert(network.links.length > 0);
    await running.stop();
  });
}

/** Larger than the buffers that the budget doesn't count. */
const LARGE = 300_000;

Deno.test("a node leaves large requests in the sockets when its buffer budget is used up", async () => {
  const running = await start({ seed: 1, memoryBytes: 8 * LARGE, pendingMax: 1000, capacityBytes: 100_000 });
  const { engine, backpressure } = running;
  engine.answer = answer;
  for (const link of engine.links) link.hold();
  const clients = await Promise.all(Array.from({ length: 16 }, () => running.connect()));
  const line = `put k ${"p".repeat(LARGE)}`;
  for (const client of clients) client.send(`${line}\n`.repeat(2));
  let peakBytes = 0;
  const runWhile = async (condition: () => boolean) => {
    for (let i = 0; i < 300 && condition(); i++) {
      await settled();
      peakBytes = Math.max(peakBytes, backpressure.usedBytes);
    }
  };
  for (let before = -1; before !== peakBytes;) {
    before = peakBytes;
    await runWhile(() => peakBytes === before);
  }
  assert(peakBytes > 4 * LARGE, `only ${peakBytes} bytes were used, so the budget was not tested`);
  for (const link of engine.links) link.release();
  await runWhile(() => clients.some(({ lines }) => lines.length < 2));
  for (const { lines } of clients) assertEquals(lines, Array(2).fill(`k ${line.length}`));
  // Half of the budget, the request being read, and one on each of up to three links. Buffers may be twice as large as
  // requests.
  assert(peakBytes < (4 + 2 * 4) * LARGE, `${peakBytes} bytes were used`);
  assertEquals(backpressure.evictions, 0);
  for (const client of clients) client.connection.close();
  await running.stop();
});

Deno.test("a node leaves replies in the engine's sockets when its buffer budget is used up, and evicts stuck clients", async () => {
  const running = await start({ seed: 4, memoryBytes: 8 * LARGE, pendingMax: 1000, capacityBytes: 100_000 });
  const { engine, backpressure, clock, logger } = running;
  engine.answer = answer;
  const [client, ...stuckClients] = await Promise.all(Array.from({ length: 5 }, () => running.connect()));
  for (const stuck of stuckClients) {
    stuck.hold();
    stuck.send(`get k ${LARGE}\n`.repeat(10));
  }
  let peakBytes = 0;
  for (let i = 0; i < 100; i++) {
    await settled();
    peakBytes = Math.max(peakBytes, backpressure.usedBytes);
  }
  client!.send(`get mine ${LARGE}\n`.repeat(3));
  for (let i = 0; i < 200 && client!.lines.length < 3; i++) {
    await clock.run(2_500);
    peakBytes = Math.max(peakBytes, backpressure.usedBytes);
  }
  assertEquals(client!.lines, Array(3).fill(`mine ${"g".repeat(LARGE)}`));
  // Half of the budget, and one reply on each of up to three links.
  assert(peakBytes > 4 * LARGE && peakBytes < (4 + 2 * 3) * LARGE, `${peakBytes} bytes were used`);
  assert(backpressure.evictions > 0);
  assertEquals(running.node.metrics.stats.client_evicted, backpressure.evictions);
  assert(logger.lines.some((text) => text.includes("while memory was short")));
  for (const { connection } of [client!, ...stuckClients]) connection.close();
  await running.stop();
});
