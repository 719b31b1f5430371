import { assert, assertEquals } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { lineRequest } from "../../../support/line_protocol.ts";
import { settled } from "../../../support/settled.ts";
import { setUp } from "../../../support/upstream_link.ts";

Deno.test("UpstreamConnection matches replies to requests in order, split at every byte", async () => {
  const replies = "first\n>push\n!error\n\nlast one\n";
  for (let cut = 1; cut < replies.length; cut++) {
    const { link, engine, sink, send, close } = setUp();
    engine.answer = () => undefined;
    await link.start();
    for (const key of ["a", "b", "c", "d"]) send(`get ${key}`);
    await settled();
    assertEquals(engine.lines, ["get a", "get b", "get c", "get d"]);
    await engine.link.send(replies.slice(0, cut));
    await settled();
    await engine.link.send(replies.slice(cut));
    await settled();
    assertEquals(sink.calls, ["0: first", "1: !error", "2: ", "3: last one"]);
    await close();
  }
});

Deno.test("UpstreamConnection.send() coalesces small requests while the engine has a reply to send", async () => {
  const { clock, link, engine, sink, send, close } = setUp({ coalesces: true });
  engine.answer = () => undefined;
  await link.start();
  for (const key of ["a", "b", "c", "d"]) {
    send(`get ${key}`);
    await settled();
  }
  assertEquals(engine.lines, ["get a"]);
  await engine.link.send("re a\n");
  await settled();
  assertEquals(engine.lines.slice(1), ["get b", "get c", "get d"]);
  // A reply of the batch is still missing.
  send("get e");
  await engine.link.send("re b\nre c\n");
  await settled();
  assertEquals(engine.lines.length, 4);
  // A large request leaves at once, with those that wait.
  send(`get ${"f".repeat(1024)}`);
  await settled();
  assertEquals(engine.lines.slice(4).map((line) => line.length), [5, 1028]);
  await engine.link.send("re d\nre e\nre f\n");
  await settled();
  // So does a request while the engine is slow.
  send("get g");
  await settled();
  await clock.run(200);
  send("get h");
  await settled();
  assertEquals(engine.lines.slice(6), ["get g", "get h"]);
  await engine.link.send("re g\nre h\n");
  await settled();
  assertEquals(sink.calls, ["a", "b", "c", "d", "e", "f", "g", "h"].map((key, i) => `${i}: re ${key}`));
  await close();
});

Deno.test("UpstreamConnection fails coalesced requests when the connection breaks", async () => {
  const { clock, link, engine, sink, send, close } = setUp({ coalesces: true });
  engine.answer = () => undefined;
  await link.start();
  for (const key of ["a", "b", "c"]) {
    send(`get ${key}`);
    await settled();
  }
  engine.link.connection.close();
  await settled();
  assertEquals(sink.calls, [0, 1, 2].map((i) => `${i}! Storage: Datastore closed the connection (engine)`));
  await clock.run(2000);
  engine.answer = (line) => `re ${line}`;
  send("get d");
  await settled();
  assertEquals([engine.lines, sink.calls.at(-1)], [["get a", "get d"], "3: re get d"]);
  await close();
});

Deno.test("UpstreamConnection matches replies to requests under random partial reads and writes", async () => {
  for (let seed = 0; seed < 20; seed++) {
    const { link, sink, send, close, stats, hop } = setUp({
      coalesces: seed % 2 === 1,
      network: { random: new SeededRandom(seed), capacityBytes: 200 },
      pendingMax: 1000,
    });
    await link.start();
    for (let i = 0; i < 300; i++) {
      send(`get key${i}`);
      if (i % 50 === 0) await settled();
    }
    await settled();
    assertEquals(sink.calls, Array.from({ length: 300 }, (_, i) => `${i}: re get key${i}`), `seed ${seed}`);
    assertEquals([stats.read_responses, stats.used_responses, link.pendingRequests], [300, 300, 0]);
    assertEquals([hop.latencyUs.count, hop.queueWaitUs.count], [300, 300]);
    assertEquals(stats.read_response_bytes, sink.calls.reduce((sum, call) => sum + call.length - call.indexOf(" "), 0));
    await close();
  }
});

Deno.test("UpstreamConnection.send() leaves out the cut part of a request", async () => {
  const { link, engine, send, close } = setUp();
  await link.start();
  send("put k v quiet");
  send("put k w");
  await settled();
  assertEquals(engine.lines, ["put k v", "put k w"]);
  await close();
});

Deno.test("UpstreamConnection fails only the request that timed out, and drops its late reply", async () => {
  const { clock, link, engine, sink, send, close, observer } = setUp();
  engine.answer = () => undefined;
  await link.start();
  send("get slow");
  await clock.run(600);
  send("get next");
  await clock.run(500);
  assertEquals(sink.calls, ["0! Storage: Datastore did not answer within 1000 ms (engine)"]);
  await engine.link.send("slow one\nnext one\n");
  await settled();
  send("get last");
  await engine.link.send("last one\n");
  await settled();
  assertEquals(sink.calls.slice(1), ["1: next one", "2: last one"]);
  assertEquals([observer.events, link.pendingRequests], [["up", "1 timed out"], 0]);
  await close();
});

Deno.test("UpstreamConnection with a timeout of 0 never times out", async () => {
  const { clock, link, engine, sink, send, close } = setUp({ timeoutMs: 0 });
  engine.answer = () => undefined;
  await link.start();
  send("get slow");
  await clock.run(3_600_000);
  assertEquals([sink.calls, link.up], [[], true]);
  await engine.link.send("at last\n");
  await settled();
  assertEquals(sink.calls, ["0: at last"]);
  await close();
});

Deno.test("UpstreamConnection drops an incomplete reply when the connection breaks", async () => {
  const { clock, link, engine, sink, send, close } = setUp();
  engine.answer = () => undefined;
  await link.start();
  send("get a");
  await engine.link.send("half a re");
  await settled();
  engine.link.connection.break("reset");
  await clock.until(() => link.up);
  engine.answer = (line) => line;
  send("get b");
  await settled();
  assertEquals(sink.calls, ["0! Storage: Datastore closed the connection (engine)", "1: get b"]);
  await close();
});

Deno.test("UpstreamConnection reconnects after a malformed or unexpected reply", async () => {
  for (
    const [reply, reason] of [["\0", "malformed reply: zero byte"], [
      "a\nb\n",
      "unexpected reply: no request is in flight",
    ]] as const
  ) {
    const { clock, link, engine, send, sink, close, observer } = setUp();
    engine.answer = () => undefined;
    await link.start();
    send("get a");
    await engine.link.send(reply);
    await settled();
    assertEquals(observer.events[1], `error: ${reason}`);
    assertEquals(sink.calls.length, 1);
    await clock.until(() => link.up);
    await close();
  }
});

Deno.test("UpstreamConnection disconnects over a reply above its size limit", async () => {
  const { link, engine, send, close, observer } = setUp({ replyBytesMax: 100 });
  engine.answer = () => "x".repeat(101);
  await link.start();
  send("get a");
  await settled();
  assertEquals(observer.events.slice(1), ["error: malformed reply: line is longer than 100 bytes", "1 dropped"]);
  await close();
});

Deno.test("UpstreamConnection.send() copies the borrowed request", async () => {
  for (const first of [true, false]) {
    const { link, engine, sink, close } = setUp();
    if (!first) await link.start();
    const request = lineRequest("get kept");
    link.send(request, sink, 0);
    request.bytes.set(encode("xxxxxxxxx"));
    await settled();
    assertEquals(engine.lines, ["get kept"]);
    await close();
  }
});

Deno.test("UpstreamConnection tells that a request is slow after half of the timeout, or after slowMsMax", async () => {
  for (const [slowMsMax, expected] of [[undefined, 500], [200, 200], [900, 500]] as const) {
    const { clock, link, engine, close } = setUp(slowMsMax === undefined ? {} : { slowMsMax });
    engine.answer = () => undefined;
    await link.start();
    let slowAt: number | undefined;
    const sentAt = clock.now();
    const onSlow = () => void (slowAt ??= clock.now() - sentAt);
    link.send(lineRequest("get a"), { onReply: () => false, onFailure() {}, onSlow }, 0, 0);
    while (slowAt === undefined && clock.now() < sentAt + 1000) await clock.run(10);
    assert(slowAt! >= expected && slowAt! <= expected + 300, `slow after ${slowAt} ms, expected ${expected}`);
    await close();
  }
});
