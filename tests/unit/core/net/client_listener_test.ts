import { assert, assertEquals } from "@std/assert";
import { Tick } from "../../../../core/system/clock.ts";
import { DescriptorReserve } from "../../../../core/system/descriptor_reserve.ts";
import { Backpressure } from "../../../../core/net/backpressure.ts";
import { ClientListener } from "../../../../core/net/client_listener.ts";
import { clientRole } from "../../../../core/net/inbound_role.ts";
import { LineClient } from "../../../support/line_client.ts";
import { LimitedNetwork } from "../../../support/limited_network.ts";
import { LineProtocol } from "../../../support/line_protocol.ts";
import { ManualSink } from "../../../support/manual_sink.ts";
import { MemoryNetwork } from "../../../support/memory_transport.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";
import { TestNodeView } from "../../../support/test_node_view.ts";
import { testRequestStats } from "../../../support/test_request_stats.ts";

function setUp({ clientsMax = 0, network: given }: { clientsMax?: number; network?: MemoryNetwork } = {}) {
  const clock = new SimClock();
  const network = given ?? new MemoryNetwork({ clock });
  const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 8102 });
  const logger = new RecordingLogger();
  const node = new TestNodeView(clock, logger);
  const protocol = new LineProtocol();
  const sink = new ManualSink(protocol, node);
  const backpressure = new Backpressure(1 << 20);
  const tick = new Tick(clock);
  const descriptors = new DescriptorReserve(network, clock, logger);
  const createRole = () => clientRole(testRequestStats(protocol, node), node, { maxRequestBytes: 1000 });
  const clients = new ClientListener(
    listener,
    { kind: "client", connectionsMax: () => clientsMax, pendingMax: 100 },
    {
      protocol,
      createRole,
      sink,
      node,
      tick,
      backpressure,
      stats: node.metrics.stats,
      replies: queueParts(protocol, { time: tick }),
    },
    { clock, logger, descriptors },
  );
  const connect = async () => new LineClient(await network.connect(listener.address, 1000));
  return { clock, network, listener, logger, stats: node.metrics.stats, sink, clients, connect, descriptors };
}

Deno.test("ClientListener lists open clients by unique ids", async () => {
  const { clients, connect, sink, stats } = setUp();
  sink.answer = (line) => line;
  const open = [await connect(), await connect(), await connect()];
  await settled();
  assertEquals([clients.clients.length, stats.client_connections], [3, 3]);
  assertEquals(clients.clients.map(({ id }) => id), [1, 2, 3]);
  await Promise.all(open.map((client, i) => client.send(`get ${i}\n`)));
  await settled();
  assertEquals(open.map((client) => client.lines), [["get 0"], ["get 1"], ["get 2"]]);
  open[1]!.connection.close();
  await settled();
  assertEquals([clients.clients.map(({ id }) => id), stats.client_connections], [[1, 3], 2]);
  await connect();
  await settled();
  assertEquals(clients.clients.map(({ id }) => id), [1, 3, 4], "ids are not reused");
  await clients.close(1000);
});

Deno.test("ClientListener rejects clients above the limit", async () => {
  const { clients, connect, stats } = setUp({ clientsMax: 2 });
  const first = await connect();
  await connect();
  const third = await connect();
  await settled();
  assertEquals([third.lines, third.ended], [["!max number of clients reached"], true]);
  assertEquals([clients.clients.length, stats.client_rejected], [2, 1]);
  first.connection.close();
  await settled();
  const fourth = await connect();
  await fourth.send("ping\n");
  await settled();
  assertEquals(fourth.lines, ["pong"]);
  await clients.close(1000);
});

Deno.test("ClientListener at the limit replaces the oldest client that hasn't sent the password", async () => {
  const { clients, connect, stats } = setUp({ clientsMax: 3 });
  const open = [await connect(), await connect(), await connect()];
  await settled();
  for (const client of clients.clients.slice(1)) client.session.authenticated = false;
  const fourth = await connect();
  await settled();
  assertEquals(open.map(({ ended }) => ended), [false, true, false]);
  for (const client of clients.clients) client.session.authenticated = true;
  const fifth = await connect();
  await settled();
  assertEquals([fourth.ended, fifth.lines], [false, ["!max number of clients reached"]]);
  assertEquals([clients.clients.map(({ id }) => id), stats.client_rejected], [[1, 3, 4], 1]);
  await clients.close(1000);
});

Deno.test("ClientListener refuses clients without free descriptors, and accepts one for each that leaves", async () => {
  const network = new LimitedNetwork(40);
  const { clock, listener, clients, connect, stats, descriptors } = setUp({ network });
  const first = await connect();
  await settled();
  network.free = 0;
  listener.fail(Object.assign(new Error("Too many open files"), { code: "EMFILE" }));
  await settled();
  network.free--;
  const refused = await connect();
  await settled();
  assertEquals([refused.lines, refused.ended], [["!max number of clients reached"], true]);
  assertEquals([clients.clients.length, stats.client_rejected], [1, 1]);
  network.free++;
  first.connection.close();
  clock.advance(10);
  await settled();
  const next = await connect();
  await next.send("ping\n");
  await settled();
  assertEquals(next.lines, ["pong"]);
  await clients.close(1000);
  descriptors.close();
});

Deno.test("ClientListener pauses after a failed accept, and logs it once", async () => {
  const { clock, listener, clients, connect, logger } = setUp();
  for (let i = 0; i < 3; i++) listener.fail("too many open files");
  const client = await connect();
  await client.send("ping\n");
  await settled();
  assertEquals([client.lines, clock.timerCount], [[], 1]);
  await clock.run(99);
  assertEquals(client.lines, []);
  await clock.run(201);
  assertEquals(client.lines, ["pong"]);
  const errors = () => logger.lines.filter((line) => line.startsWith("error"));
  assertEquals(errors(), [
    "error: can't accept connections on 127.0.0.1:8102: too many open files; retrying every 100 ms",
  ]);
  listener.fail("again");
  await clock.run(100);
  assertEquals(errors().length, 2, "logged again after a success");
  await clients.close(1000);
});

Deno.test("ClientListener.close() refuses new clients, and closes idle ones at once", async () => {
  const { clock, clients, connect, stats } = setUp();
  const client = await connect();
  await settled();
  await clients.close(1000);
  await settled();
  assertEquals([client.ended, clients.clients.length, stats.client_connections, clock.timerCount], [true, 0, 0, 0]);
  const refused = await connect().then(() => "connected", () => "refused");
  assertEquals(refused, "refused");
});

Deno.test("ClientListener.close() waits for pending replies", async () => {
  const { clock, clients, connect, sink } = setUp();
  const client = await connect();
  await client.send("get a\n");
  await settled();
  let closed = false;
  const closing = clients.close(1000).then(() => closed = true);
  await clock.run(900);
  assertEquals([closed, client.ended], [false, false]);
  sink.waiting[0]!.reply("re a");
  await closing;
  await settled();
  assertEquals([client.lines, client.ended, clock.timerCount], [["re a"], true, 0]);
});

Deno.test("ClientListener.close() closes the remaining clients after the patience", async () => {
  const { clock, clients, connect, stats } = setUp();
  const client = await connect();
  await client.send("get a\n");
  await settled();
  const closing = clients.close(1000);
  await clock.run(1000);
  await closing;
  await settled();
  assertEquals([client.lines, client.ended, stats.client_dropped_requests], [[], true, 1]);
});

Deno.test("ClientListener.close() without clients settles at once", async () => {
  const { clock, clients } = setUp();
  await clients.close(1000);
  assertEquals(clock.timerCount, 0);
});

Deno.test("ClientListener.close() works during the pause after a failed accept", async () => {
  const { clock, listener, clients } = setUp();
  listener.fail("too many open files");
  await settled();
  let closed = false;
  const closing = clients.close(1000).then(() => closed = true);
  await clock.run(100);
  await closing;
  assert(closed);
  assertEquals(clock.timerCount, 0);
});

Deno.test("ClientListener lets timers pass while it accepts many connections", async () => {
  const { clock, network, listener, logger, clients } = setUp();
  logger.debug = () => clock.spend(1);
  let countAtTimer = 0;
  clock.after(10, () => countAtTimer = clients.count);
  await Promise.all(Array.from({ length: 100 }, () => network.connect(listener.address, 1000)));
  await clock.until(() => clients.count === 100 && countAtTimer > 0);
  // The time budget allows 20 ms before it watches the event loop, and then a slice of 15 ms.
  assertEquals(countAtTimer <= 35, true, `${countAtTimer} were accepted before the timer`);
  await clients.close(1000);
});
