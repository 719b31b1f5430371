import { assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { decode } from "../../../../core/lib/bytes.ts";
import { ChannelKind } from "../../../../core/pipeline/request.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { sweepClient } from "../../../../core/net/connection_sweep.ts";
import { setUp } from "../../../support/client_set_up.ts";
import { settled } from "../../../support/settled.ts";

Deno.test("ClientConnection reads pipelined requests split at every byte", async () => {
  const input = "get a\n\nput key value quiet\nget bcd\n";
  for (let cut = 1; cut < input.length; cut++) {
    const { client, sink, leave } = await setUp();
    sink.answer = (line) => line.endsWith("quiet") ? "" : `re ${line}`;
    await client.send(input.slice(0, cut));
    await settled();
    await client.send(input.slice(cut));
    await settled();
    assertEquals(sink.lines, ["get a", "put key value quiet", "get bcd"], `cut at ${cut}`);
    assertEquals(client.lines, ["re get a", "re get bcd"]);
    await leave();
  }
});

Deno.test("ClientConnection reads requests in every split into three pieces", async () => {
  const input = "get a\nget bc\nping\n";
  for (let one = 1; one < input.length - 1; one++) {
    for (let two = one + 1; two < input.length; two++) {
      const { client, sink, leave } = await setUp();
      sink.answer = (line) => `re ${line}`;
      for (const piece of [input.slice(0, one), input.slice(one, two), input.slice(two)]) {
        await client.send(piece);
        await settled();
      }
      assertEquals(client.lines, ["re get a", "re get bc", "pong"]);
      await leave();
    }
  }
});

Deno.test("ClientConnection reads no more until its role's pause is over", async () => {
  const pauses: (() => void)[] = [];
  const pause = () => new Promise<void>((resolve) => void pauses.push(resolve));
  const { client, served, sink, leave } = await setUp({ pause });
  client.send("get a\n");
  await settled();
  client.send("get b\n");
  await settled();
  assertEquals([sink.lines, served.reading, pauses.length], [["get a"], false, 1]);
  pauses[0]!();
  await settled();
  assertEquals([sink.lines, pauses.length], [["get a", "get b"], 2]);
  pauses[1]!();
  await leave();
});

Deno.test("ClientConnection sends replies in the order of the requests", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(), { minLength: 1, maxLength: 60 }), fc.integer(), async (choices, seed) => {
      const { client, sink, leave, measures } = await setUp({
        network: { random: new SeededRandom(seed), capacityBytes: 100 },
        pendingMax: 20,
      });
      client.send(choices.map((_, i) => `get ${i}\n`).join(""));
      for (const choice of choices) {
        while (sink.waiting.length === 0) await settled();
        const request = sink.waiting[choice % sink.waiting.length]!;
        request.reply(`re ${request.line}`);
        if (choice % 3 === 0) await settled();
      }
      await settled();
      assertEquals(client.lines, choices.map((_, i) => `re get ${i}`));
      assertEquals(measures.latencyUs.count, choices.length);
      await leave();
    }),
    { numRuns: 60 },
  );
});

Deno.test("ClientConnection submits a request that must wait when all earlier ones have their replies", async () => {
  const { client, sink, leave } = await setUp();
  sink.mustWait = (request) => decode(request.arg(0)) === "put";
  client.send("get a\nget b\nput c d\nget e\n");
  await settled();
  assertEquals(sink.lines, ["get a", "get b"]);
  sink.waiting[0]!.reply("1");
  await settled();
  assertEquals(sink.lines, ["get a", "get b"]);
  sink.waiting[0]!.reply("2");
  await settled();
  assertEquals(sink.lines, ["get a", "get b", "put c d", "get e"]);
  for (const text of ["3", "4"]) sink.waiting[0]!.reply(text);
  await settled();
  assertEquals(client.lines, ["1", "2", "3", "4"]);
  await leave();
});

Deno.test("ClientConnection sends the replies of one tick in one write", async () => {
  const { client, served, sink, leave } = await setUp();
  sink.answer = (line) => line;
  await client.send(Array.from({ length: 50 }, (_, i) => `get ${i}\n`).join(""));
  await settled();
  assertEquals([served.writes, client.lines.length], [1, 50]);
  await leave();
});

Deno.test("ClientConnection sends pending replies, then the protocol error, then closes", async () => {
  const { client, sink, stats, state, leave } = await setUp();
  await client.send("get a\nget b\nget \0\nget never\n");
  await settled();
  assertEquals([sink.lines, client.received, client.ended], [["get a", "get b"], "", false]);
  sink.waiting[1]!.reply("re b");
  await settled();
  sink.waiting[0]!.reply("re a");
  await settled();
  assertEquals(client.lines, ["re a", "re b", "!zero byte"]);
  assertEquals([client.ended, state.finished, stats.client_protocol_errors], [true, false, 1]);
  client.connection.close();
  await settled();
  assertEquals(state.finished, true);
  await leave();
});

Deno.test("ClientConnection discards input after a protocol error for a while, so that the client can read the error", async () => {
  const { client, clock, state, backpressure, leave } = await setUp({ maxRequestBytes: 1000 });
  await client.send("get \0\n");
  await settled();
  for (let i = 0; i < 50; i++) await client.send("k".repeat(100_000));
  await settled();
  assertEquals([client.lines, client.ended, state.finished], [["!zero byte"], true, false]);
  assertEquals(backpressure.usedBytes, 0);
  clock.advance(5000);
  await settled();
  assertEquals(state.finished, true);
  await leave();
});

Deno.test("ClientConnection refuses a request above the size limit without buffering it", async () => {
  const { client, backpressure, leave } = await setUp({ maxRequestBytes: 100_000 });
  client.send("get " + "k".repeat(5_000_000) + "\n");
  await settled();
  assertEquals([client.lines, client.ended], [["!line is longer than 100000 bytes"], true]);
  assertEquals(backpressure.usedBytes, 0);
  await leave();
});

Deno.test("ClientConnection is unaffected by malformed requests of another client", async () => {
  const { client, connect, sink, leave } = await setUp({ network: { random: new SeededRandom(3) } });
  const other = await connect(2);
  sink.answer = (line) => line;
  const garbage = other.client.send("\0\xff garbage ".repeat(1000));
  client.send(Array.from({ length: 1000 }, (_, i) => `get ${i}\n`).join(""));
  for (let i = 0; i < 100 && client.lines.length < 1000; i++) await settled();
  assertEquals(client.lines, Array.from({ length: 1000 }, (_, i) => `get ${i}`));
  assertEquals([other.client.lines, other.client.ended], [["!zero byte"], true]);
  await garbage;
  await other.leave();
  await leave();
});

Deno.test("ClientConnection changes the reply format after the pending replies", async () => {
  const { client, sink, leave } = await setUp();
  await client.send("get old\nformat 1\nget new\n");
  await settled();
  assertEquals(sink.lines, ["get old", "format 1"]);
  sink.waiting[0]!.reply("re old");
  await settled();
  assertEquals(sink.lines, ["get old", "format 1", "get new"]);
  sink.waiting[0]!.reply("re new");
  await settled();
  assertEquals(client.lines, ["re old", "format 1", "re new"]);
  await leave();
});

Deno.test("ClientConnection counts requests, bytes and time", async () => {
  const { client, sink, stats, clock, measures, leave } = await setUp();
  await client.send("get a\nput b c\n\nping\n");
  await settled();
  clock.advance(3);
  sink.waiting[0]!.reply("re a");
  sink.waiting[0]!.reply("re b");
  await settled();
  assertEquals([stats.client_requests, stats.client_read_requests, stats.client_write_requests], [3, 1, 1]);
  assertEquals(stats.bytes_in, "get a\nput b c\n\nping\n".length);
  assertEquals(measures.latencyUs.count, 3);
  await leave();
  assertEquals(stats.bytes_out, client.received.length);
  assertEquals([stats.client_eof, stats.client_err, stats.client_dropped_requests], [1, 0, 0]);
});

Deno.test("ClientConnection has the facts for CLIENT LIST", async () => {
  const { client, connection, clock, leave } = await setUp();
  clock.advance(500);
  await client.send("get a\nput b c\n");
  await settled();
  assertEquals([connection.id, connection.local], [1, "127.0.0.1:8102"]);
  assertEquals(connection.remote, client.connection.local);
  assertEquals([connection.pendingRequests, connection.lastCommand], [2, "put"]);
  assertEquals(connection.lastRequestAt - connection.connectedAt, 500);
  await leave();
});

Deno.test("ClientConnection.push() closes a subscriber whose unread messages exceed the limit", async () => {
  const { client, connection, node, stats, logger, state, leave } = await setUp();
  node.pubsub.subscribe(connection, ChannelKind.Channel, new Uint8Array(3));
  node.clients.outputLimits = {
    ...node.clients.outputLimits,
    pubsub: { hardBytes: 300_000, softBytes: 0, softSeconds: 0 },
  };
  const message = new Uint8Array(100_000).fill(120);
  client.hold();
  for (let i = 0; i < 3; i++) connection.push(message, message.length);
  await settled();
  assertEquals([connection.outputBytes > 100_000, connection.isClosed], [true, false]);
  // One more is being sent.
  for (let i = 0; i < 3; i++) connection.push(message, message.length);
  await settled();
  assertEquals([state.finished, stats.client_output_limit_closed, stats.client_err], [true, 1, 1]);
  assertEquals(logger.lines.filter((line) => line.includes("(client_output_buffer_limit)")).length, 1);
  connection.push(message, message.length);
  await leave();
});

Deno.test("ClientConnection.push() closes a slow subscriber when the buffer budget is used up", async () => {
  const { client, clock, connection, node, state, backpressure, leave } = await setUp({ memoryBytes: 8 << 20 });
  const message = new Uint8Array(100_000).fill(120);
  client.hold();
  for (let i = 0; i < 100 && !connection.isClosed; i++) {
    connection.push(message, message.length);
    if (i % 10 === 0) sweepClient(connection, node, clock.now() + i);
    await settled();
  }
  assertEquals([state.finished, backpressure.evictions], [true, 1]);
  await leave();
});
