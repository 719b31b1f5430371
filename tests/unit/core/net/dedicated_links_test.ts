/** Transactions and watched keys on the links to a Redis server, which the test plays. */
import { assertEquals } from "@std/assert";
import type { DedicatedLink } from "../../../../core/contracts/replica.ts";
import { Backpressure } from "../../../../core/net/backpressure.ts";
import { Failure } from "../../../../core/pipeline/reply.ts";
import { datastoreLinks, TcpDataStore } from "../../../../core/storage/tcp_datastore.ts";
import { Tick } from "../../../../core/system/clock.ts";
import { silentLogger } from "../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { LineEngine } from "../../../support/line_engine.ts";
import { MemoryNetwork } from "../../../support/memory_transport.ts";
import { RecordingSink } from "../../../support/recording_sink.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const protocol = new RedisProtocol();
const replies: Readonly<Record<string, string>> = {
  "MULTI\r": "+OK\r",
  "WATCH\r": "+OK\r",
  "UNWATCH\r": "+OK\r",
  "GET\r": "+QUEUED\r",
  "SET\r": "+QUEUED\r",
  "EXEC\r": "*0\r",
  "PING\r": "+PONG\r",
};

function setUp() {
  const clock = new SimClock();
  const network = new MemoryNetwork({ clock });
  const engine = new LineEngine(network);
  // The node asks once what the server knows.
  engine.answer = (line) => ["COMMAND\r", "server\r", "WITHCODE\r"].includes(line) ? "*0\r" : replies[line];
  const tick = new Tick(clock);
  const store = new TcpDataStore(
    "engine",
    {
      address: engine.address,
      kind: datastoreLinks(protocol, {}, 1 << 20),
      ratePerSecond: 0,
      timeoutMs: 1000,
      retryMsMax: 1000,
      pendingMax: 100,
      preconnect: false,
      size: 1,
      autoEject: false,
      failureMax: 3,
      retryAfterMs: 1000,
    },
    {
      transport: network,
      clock,
      random: new SeededRandom(1),
      tick,
      backpressure: new Backpressure(64 << 20),
      logger: silentLogger,
    },
    protocol,
  );
  const sink = new RecordingSink();
  /** Names of the commands that the engine got on each link. */
  const names = () =>
    engine.links.map(({ lines }) =>
      lines.filter((line) => Object.hasOwn(replies, line)).join("").replaceAll("\r", " ").trim()
    );
  return { clock, network, engine, store, sink, names };
}

const transaction = () => redisRequest("MULTI", "2", "2", "GET", "a", "3", "SET", "b", "c");

Deno.test("a transaction leaves in one write, and has one reply", async () => {
  const { engine, store, sink, names } = setUp();
  await store.start();
  store.send(transaction(), sink, 7);
  store.send(redisRequest("PING"), sink, 8);
  await settled();
  assertEquals(names(), ["MULTI GET SET EXEC PING"]);
  assertEquals(sink.calls, ["7: *0", "8: +PONG"]);
  assertEquals([store.stats.write_requests, store.stats.write_responses], [1, 4]);

  engine.answer = (line) =>
    line === "SET\r" ? "-OOM no memory\r" : line === "EXEC\r" ? "-EXECABORT errors\r" : replies[line];
  store.send(transaction(), sink, 9);
  await settled();
  assertEquals(sink.calls.at(-1), "9: -EXECABORT Transaction discarded because of: OOM no memory");

  // Without permission for MULTI a server executes the commands one by one: that isn't a discarded transaction.
  engine.answer = (line) =>
    line === "MULTI\r" ? "-NOPERM multi\r" : line === "EXEC\r" ? "-ERR EXEC without MULTI\r" : replies[line];
  store.send(transaction(), sink, 10);
  await settled();
  assertEquals(sink.calls.at(-1), "10: -NOPERM multi");
  await store.close();
});

Deno.test("a transaction fails once if the server doesn't reply, or closes the link in the middle", async () => {
  const { clock, engine, store, sink } = setUp();
  await store.start();
  engine.answer = () => undefined;
  store.send(transaction(), sink, 1);
  await clock.run(1_500);
  assertEquals(sink.calls.length, 1);
  engine.answer = (line, link) => line === "SET\r" ? void link.connection.close() : replies[line];
  store.send(transaction(), sink, 2);
  await settled();
  assertEquals(sink.calls.length, 2);
  await store.close();
});

Deno.test("a client that watches keys has a link of its own, which the next client uses after it", async () => {
  const { clock, network, store, sink, names } = setUp();
  await store.start();
  const [first, second] = [store.openLink(0, 0) as DedicatedLink, store.openLink(0, 0) as DedicatedLink];
  first.send(redisRequest("WATCH", "k"), sink, 1);
  second.send(redisRequest("WATCH", "k"), sink, 2);
  await settled();
  first.send(transaction(), sink, 3);
  first.release();
  await settled();
  const third = store.openLink(0, 0) as DedicatedLink;
  third.send(redisRequest("WATCH", "j"), sink, 4);
  await settled();
  assertEquals(names(), ["WATCH MULTI GET SET EXEC UNWATCH WATCH", "WATCH"]);
  assertEquals(sink.calls.toSorted(), ["1: +OK", "2: +OK", "3: *0", "4: +OK"]);
  second.release();
  third.release();
  await clock.run(31_000);
  assertEquals(network.links.map(({ near }) => near.closed), [true, true]);
  await store.close();
  assertEquals(clock.timerCount, 0);
});

Deno.test("a link that is lost isn't opened again, because the watched keys are lost with it", async () => {
  const { engine, store, sink } = setUp();
  await store.start();
  const link = store.openLink(0, 0) as DedicatedLink;
  link.send(redisRequest("WATCH", "k"), sink, 1);
  await settled();
  engine.link.connection.close();
  await settled();
  link.send(transaction(), sink, 2);
  assertEquals(sink.calls, [
    "1: +OK",
    "2! Storage: Datastore is not connected (127.0.0.1:1)".replace(":1)", `:${portOf(engine)})`),
  ]);
  link.release();
  await store.close();
});

Deno.test("the number of clients that watch keys is limited", async () => {
  const { store } = setUp();
  await store.start();
  for (let i = 0; i < 1000; i++) store.openLink(0, 0);
  const refused = store.openLink(0, 0);
  assertEquals(refused instanceof Failure && refused.text.startsWith("More than 1000 clients watch keys"), true);
  await store.close();
});

function portOf({ address }: LineEngine): number {
  return address.kind === "tcp" ? address.port : 0;
}
