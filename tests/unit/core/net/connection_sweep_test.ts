import { assertEquals } from "@std/assert";
import { sweepClient } from "../../../../core/net/connection_sweep.ts";
import { ChannelKind } from "../../../../core/pipeline/request.ts";
import { setUp } from "../../../support/client_set_up.ts";
import { settled } from "../../../support/settled.ts";

Deno.test("sweepClient() closes a client that waits for no reply, half-sent requests included", async () => {
  const { client, clock, connection, node, sink, state, leave } = await setUp();
  const idleFor = async (ms: number, idleMsMax: number) => {
    clock.advance(ms);
    node.clients.idleMsMax = idleMsMax;
    sweepClient(connection, node, clock.now());
    await settled();
  };
  await idleFor(1_000_000, 0);
  await client.send("get a\n");
  await settled();
  await idleFor(2_000, 1_000);
  assertEquals(state.finished, false);
  sink.waiting[0]!.reply("re a");
  await client.send("get");
  await settled();
  await idleFor(1_000, 1_000);
  assertEquals([client.lines, state.finished], [["re a"], false]);
  await idleFor(1, 1_000);
  assertEquals([client.ended, state.finished], [true, true]);
  await leave();
});

Deno.test("sweepClient() spares idle subscribers, and a closed client has no subscriptions", async () => {
  const { client, clock, connection, node, state, leave } = await setUp();
  node.pubsub.subscribe(connection, ChannelKind.Channel, new Uint8Array(3));
  clock.advance(10_000);
  node.clients.idleMsMax = 1_000;
  sweepClient(connection, node, clock.now());
  await settled();
  assertEquals([client.ended, node.pubsub.channels.all.size], [false, 1]);
  client.connection.close();
  await settled();
  assertEquals([state.finished, node.pubsub.channels.all.size], [true, 0]);
  await leave();
});

Deno.test("sweepClient() closes a client with more unread replies than client_output_buffer_limit", async () => {
  const { client, clock, connection, node, sink, stats, logger, leave } = await setUp();
  const limit = { hardBytes: 1_000_000, softBytes: 300_000, softSeconds: 2 };
  node.clients.outputLimits = { ...node.clients.outputLimits, normal: limit };
  const sweepAfter = (ms: number) => {
    clock.advance(ms);
    sweepClient(connection, node, clock.now());
    return connection.isClosed;
  };
  client.hold();
  const ask = async (count: number, bytes: number) => {
    await client.send("get k\n".repeat(count));
    await settled();
    while (sink.waiting.length > 0) sink.waiting[0]!.reply("x".repeat(bytes));
    await settled();
  };
  await ask(1, 2_000_000);
  assertEquals(sweepAfter(10_000), false, "a single reply may be larger");
  await ask(8, 50_000);
  assertEquals([sweepAfter(0), sweepAfter(2_000), sweepAfter(1)], [false, false, true]);
  assertEquals([stats.client_output_limit_closed, stats.client_err], [1, 1]);
  assertEquals(logger.lines.filter((line) => line.includes("(client_output_buffer_limit)")).length, 1);
  await leave();
});
