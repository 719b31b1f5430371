/** How a connection ends. */
import { assert, assertEquals } from "@std/assert";
import { InvariantError } from "../../../../core/lib/assert.ts";
import { setUp } from "../../../support/client_set_up.ts";
import { settled } from "../../../support/settled.ts";

Deno.test("ClientConnection sends pending replies after the client has closed its side", async () => {
  const { client, sink, state, stats, leave } = await setUp();
  await client.send("get a\nget b\nhalf a requ");
  await client.connection.closeWrite();
  await settled();
  assertEquals([client.ended, state.finished], [false, false]);
  for (const text of ["1", "2"]) sink.waiting[0]!.reply(text);
  await settled();
  assertEquals([client.lines, client.ended, state.finished], [["1", "2"], true, true]);
  assertEquals([stats.client_eof, stats.client_err], [1, 0]);
  await leave();
});

Deno.test("ClientConnection sends large replies to a slow client that has closed its side", async () => {
  const { client, sink, state, leave } = await setUp({ network: { capacityBytes: 100 } });
  client.hold();
  sink.answer = () => "v".repeat(50_000);
  await client.send("get a\nget b\n");
  await client.connection.closeWrite();
  await settled();
  assertEquals(state.finished, false);
  client.release();
  await settled();
  assertEquals([client.received.length, client.ended, state.finished], [100_002, true, true]);
  await leave();
});

Deno.test("ClientConnection answers QUIT after the pending replies, and ignores later requests", async () => {
  const { client, sink, state, leave } = await setUp();
  await client.send("get a\nquit\nget never\n");
  await settled();
  assertEquals([client.received, sink.lines], ["", ["get a", "quit"]]);
  sink.waiting[0]!.reply("re a");
  await settled();
  assertEquals([client.lines, client.ended, state.finished], [["re a", "bye"], true, true]);
  await leave();
});

Deno.test("ClientConnection.end(After.Drop) closes at once", async () => {
  const { client, sink, state, stats, leave } = await setUp();
  await client.send("get a\nvanish\nget never\n");
  await settled();
  assertEquals([client.received, client.ended, state.finished], ["", true, true]);
  assertEquals(sink.lines, ["get a", "vanish"]);
  assert(stats.client_dropped_requests > 0);
  sink.waiting[0]!.reply("too late");
  await leave();
});

Deno.test("ClientConnection abandons its requests when the connection breaks", async () => {
  const { client, sink, state, stats, served, leave } = await setUp();
  await client.send("get a\nget b\n");
  await settled();
  served.break("connection reset");
  await settled();
  assertEquals([state.finished, stats.client_err, stats.client_eof], [true, 1, 0]);
  assertEquals(stats.client_dropped_requests, 2);
  const { replies } = sink.waiting[0]!.client;
  assertEquals([replies.closed, replies.count], [true, 0]);
  sink.waiting[0]!.reply("dropped");
  await leave();
});

Deno.test("ClientConnection counts one error when the connection breaks during a write", async () => {
  const { client, sink, state, stats, served, leave } = await setUp({ network: { capacityBytes: 10 } });
  client.hold();
  await client.send("get a\n");
  await settled();
  sink.waiting[0]!.reply("v".repeat(1000));
  await settled();
  served.break("connection reset");
  await settled();
  assertEquals([state.finished, stats.client_err, stats.client_eof], [true, 1, 0]);
  await leave();
});

Deno.test("ClientConnection.evict() releases all memory in every situation", async () => {
  const situations: [string, (s: Awaited<ReturnType<typeof setUp>>) => Promise<void> | void][] = [
    ["idle", () => {}],
    ["waiting for replies", ({ client }) => client.send("get a\n".repeat(5))],
    ["at its limit", ({ client }) => client.send("get a\n".repeat(50))],
    ["reading a large request", ({ client }) => client.send("put k " + "v".repeat(300_000))],
    ["with unread output", async ({ client, sink }) => {
      sink.answer = () => "v".repeat(3_000_000);
      client.hold();
      await client.send("get a\nget b\n");
    }],
    ["waiting for an engine", async ({ client, backpressure }) => {
      backpressure.congest();
      await client.send("get a\n");
    }],
    ["waiting for memory", async ({ client, backpressure }) => {
      backpressure.requests.charge(4 << 20);
      backpressure.requests.acquire({}, 4 << 20);
      client.send("put k " + "v".repeat(300_000));
      await settled();
    }],
  ];
  for (const [what, enter] of situations) {
    const all = await setUp({ pendingMax: 10, memoryBytes: 8 << 20, network: { capacityBytes: 1 << 20 } });
    await enter(all);
    await settled();
    const before = what === "waiting for memory" ? 8 << 20 : 0;
    all.connection.evict("a reason");
    await settled();
    assertEquals(all.state.finished, true, what);
    assertEquals([all.backpressure.usedBytes, all.connection.chargedBytes], [before, 0], what);
    assertEquals([all.stats.client_err, all.stats.client_eof], [1, 0], what);
    assertEquals(all.logger.lines, [`warn: client ${all.connection.remote} closed: a reason`], what);
    all.backpressure.requests.release(before);
    await all.leave();
  }
});

Deno.test("ClientConnection.drain() closes an idle client at once", async () => {
  const { client, connection, state, leave } = await setUp();
  await settled();
  connection.drain();
  await settled();
  assertEquals([client.ended, state.finished], [true, true]);
  await leave();
});

Deno.test("ClientConnection.drain() waits for pending replies", async () => {
  const { client, connection, sink, state, leave } = await setUp();
  await client.send("get a\nget b\n");
  await settled();
  connection.drain();
  await client.send("get never\n");
  await settled();
  assertEquals([client.ended, state.finished], [false, false]);
  sink.waiting[1]!.reply("re b");
  await settled();
  assertEquals(client.ended, false);
  sink.waiting[0]!.reply("re a");
  await settled();
  assertEquals([client.lines, client.ended, state.finished], [["re a", "re b"], true, true]);
  assertEquals(sink.lines, ["get a", "get b"]);
  await leave();
});

Deno.test("ClientConnection.drain() waits for a client that reads slowly", async () => {
  const { client, connection, sink, state, leave } = await setUp({ network: { capacityBytes: 100 } });
  sink.answer = () => "v".repeat(50_000);
  client.hold();
  await client.send("get a\n");
  await settled();
  connection.drain();
  await settled();
  assertEquals(state.finished, false);
  client.release();
  await settled();
  assertEquals([client.received.length, client.ended, state.finished], [50_001, true, true]);
  await leave();
});

Deno.test("ClientConnection.drain() closes after an empty reply", async () => {
  const { client, connection, sink, state, leave } = await setUp();
  await client.send("put k v quiet\n");
  await settled();
  connection.drain();
  sink.waiting[0]!.reply("");
  await settled();
  assertEquals([client.received, client.ended, state.finished], ["", true, true]);
  await leave();
});

Deno.test("ClientConnection.drain() drops requests that were read but not accepted", async () => {
  const { client, connection, sink, state, leave } = await setUp({ pendingMax: 2 });
  await client.send("get a\nget b\nget c\nget d\n");
  await settled();
  connection.drain();
  await settled();
  for (const text of ["1", "2"]) sink.waiting[0]!.reply(text);
  await settled();
  assertEquals([client.lines, sink.lines.length, client.ended, state.finished], [["1", "2"], 2, true, true]);
  await leave();
});

Deno.test("ClientConnection logs a failed assert, and closes", async () => {
  const { client, sink, state, logger } = await setUp();
  sink.answer = () => {
    throw new InvariantError("an example");
  };
  await client.send("get a\n");
  await settled();
  assertEquals([client.ended, state.finished], [true, true]);
  assert(logger.lines.some((line) => /^error: .*invariant violated: an example/.test(line)));
});
