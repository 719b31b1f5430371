import { assertEquals } from "@std/assert";
import { Backpressure } from "../../core/net/backpressure.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { datastoreLinks, TcpDataStore } from "../../core/storage/tcp_datastore.ts";
import { SystemClock, Tick } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { systemRandom } from "../../core/system/random.ts";
import type { Address } from "../../core/system/transport.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { testDataStore } from "../conformance/datastore.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RecordingSink } from "../support/recording_sink.ts";
import { redisRequest } from "../support/redis_request.ts";
import { RespClient } from "../support/resp_client.ts";
import { assertTimeLeft } from "../support/time_left.ts";

/** The store in front of the Redis at `address`, as a node makes it. */
function storeAt(address: Address): TcpDataStore {
  const clock = new SystemClock();
  const protocol = new RedisProtocol();
  return new TcpDataStore("redis", {
    address,
    kind: datastoreLinks(protocol, {}, 1 << 26),
    ratePerSecond: 0,
    timeoutMs: 5000,
    retryMsMax: 1000,
    pendingMax: 10_000,
    preconnect: true,
    size: 2,
    autoEject: false,
    failureMax: 3,
    retryAfterMs: 1000,
  }, {
    transport: new DenoTransport(),
    clock,
    random: systemRandom(),
    tick: new Tick(clock),
    backpressure: new Backpressure(1 << 26),
    logger: silentLogger,
  }, protocol);
}

const withRedis = (name: string, fn: () => Promise<void>) => testWith(["redis-server"], name, fn);

testDataStore("TcpDataStore in front of Redis", async () => {
  const server = await startRedis();
  return { store: storeAt({ kind: "tcp", host: server.host, port: server.port }), clean: () => server.stop() };
}, withRedis);

testDataStore("TcpDataStore in front of Redis on a unix socket", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_" });
  const server = await startRedis({ socketPath: `${folder}/redis.sock` });
  return {
    store: storeAt({ kind: "unix", path: `${folder}/redis.sock` }),
    clean: async () => {
      await server.stop();
      await Deno.remove(folder, { recursive: true });
    },
  };
}, withRedis);

withRedis("TcpDataStore.start() settles if nothing listens, and the store is down", async () => {
  const server = await startRedis();
  await server.stop();
  const store = storeAt({ kind: "tcp", host: server.host, port: server.port });
  await store.start();
  assertEquals(store.up, false);
  await store.close();
});

/** Redis 6.0 has neither GETEX nor SET with PXAT. */
const servers = [
  { version: "Redis 7", args: [], expected: "PXAT" },
  { version: "an older Redis", args: ["--rename-command", "GETEX", ""], expected: "PX" },
];
for (const { version, args, expected } of servers) {
  withRedis(`TcpDataStore sends expiry times that ${version} knows`, async () => {
    await using server = await startRedis({ args: [...args, "--slowlog-log-slower-than", "0"] });
    const store = storeAt({ kind: "tcp", host: server.host, port: server.port });
    await store.start();
    await until("the server has said what it knows", () => store.queues().out_queue === 0);
    const sink = new RecordingSink();
    const since = Date.now();
    store.send(redisRequest("SET", "k", "v", "PXAT", String(since + 100_000), "GET"), sink, 0);
    await until("a reply", () => sink.calls.length === 1);
    await store.close();
    using client = await RespClient.connect(server.port);
    const { items } = await client.call("SLOWLOG", "GET", "100");
    const sets = items!.map((entry) => entry.items![3]!.items!.map(({ text }) => text)).filter(([name]) =>
      name === "SET"
    );
    assertEquals(sets.map((words) => words[3]), [expected]);
    assertTimeLeft(Number((await client.call("PTTL", "k")).text), 100_000, since);
  });
}
