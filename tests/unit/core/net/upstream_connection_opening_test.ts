/** How a link connects, sends its handshake, and reconnects. */
import { assert, assertEquals } from "@std/assert";
import { BackOff } from "../../../../core/net/upstream_connection.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { settled } from "../../../support/settled.ts";
import { setUp, TIMEOUT_MS } from "../../../support/upstream_link.ts";

Deno.test("UpstreamConnection.send() connects with the first request, and queues others until it is up", async () => {
  const { link, engine, sink, send, close, observer, backpressure } = setUp();
  assertEquals(link.usable, true);
  send("get a");
  send("get b");
  assertEquals([link.up, link.usable, link.pendingRequests], [false, true, 2]);
  assert(backpressure.usedBytes > 0, "queued requests are charged");
  await settled();
  assertEquals(sink.calls, ["0: re get a", "1: re get b"]);
  assertEquals([link.up, engine.links.length, backpressure.usedBytes], [true, 1, 0]);
  assertEquals(observer.events, ["up"]);
  await close();
});

Deno.test("UpstreamConnection fails queued requests when the first connection attempt fails", async () => {
  const { link, engine, network, sink, send, close, observer } = setUp();
  network.refuse(engine.address, "no route");
  send("get a");
  await settled();
  assertEquals(sink.calls, ["0! Storage: Datastore is not connected (engine)"]);
  assertEquals(observer.events, [`error: connect 127.0.0.1:49152: no route`]);
  send("get b");
  assertEquals(sink.calls.length, 2, "fails at once while it reconnects");
  assertEquals([link.usable, link.pendingRequests], [false, 0]);
  await close();
});

Deno.test("UpstreamConnection fails queued requests that time out during the first connection attempt", async () => {
  const { clock, link, engine, network, sink, send, close } = setUp();
  network.unreachable(engine.address);
  send("get a");
  await clock.run(TIMEOUT_MS + 200);
  assertEquals(sink.calls, ["0! Storage: Datastore did not answer within 1000 ms (engine)"]);
  send("get b");
  network.restore(engine.address);
  await clock.run(4_000);
  assertEquals(sink.calls.length, 2);
  await clock.until(() => link.up);
  send("get c");
  await settled();
  assertEquals(sink.calls.at(-1), "2: re get c");
  await close();
});

Deno.test("UpstreamConnection.send() fails requests above its limit, before and after it is up", async () => {
  const { link, engine, sink, send, close } = setUp({ pendingMax: 3 });
  engine.answer = () => undefined;
  for (const key of ["a", "b", "c", "d"]) send(`get ${key}`);
  assertEquals(sink.calls, ["3! Storage: Datastore has too many requests waiting (engine)"]);
  await settled();
  send("get e");
  assertEquals(sink.calls.length, 2);
  await engine.link.send("1\n");
  await settled();
  send("get f");
  assertEquals(sink.calls.slice(2), ["0: 1"]);
  assertEquals(link.pendingRequests, 3);
  await close();
});

Deno.test("UpstreamConnection fails requests in flight when the engine closes the connection, and reconnects", async () => {
  const { clock, link, engine, sink, send, close, observer } = setUp();
  engine.answer = () => undefined;
  await link.start();
  send("get a");
  send("get b");
  await settled();
  engine.link.connection.close();
  await settled();
  assertEquals(sink.calls, [
    "0! Storage: Datastore closed the connection (engine)",
    "1! Storage: Datastore closed the connection (engine)",
  ]);
  assertEquals(observer.events, ["up", "eof: closed by the other side", "2 dropped"]);
  assertEquals([link.up, link.usable], [false, false]);
  send("get c");
  assertEquals(sink.calls[2], "2! Storage: Datastore is not connected (engine)");
  await clock.until(() => link.up);
  engine.answer = (line) => line;
  send("get d");
  await settled();
  assertEquals(sink.calls[3], "3: get d");
  assertEquals(engine.links.length, 2);
  await close();
});

Deno.test("UpstreamConnection reconnects with exponential backoff and jitter", async () => {
  const { clock, link, engine, network, close, observer } = setUp();
  network.refuse(engine.address);
  const tries: number[] = [];
  let seen = 0;
  await link.start();
  while (tries.length < 9) {
    if (network.connects > seen) tries.push(clock.now());
    seen = network.connects;
    await clock.run(1);
  }
  const waits = tries.slice(1).map((at, i) => at - tries[i]!);
  waits.forEach((wait, i) => {
    const most = Math.min(1000, 50 * 2 ** i);
    assert(wait >= most / 2 && wait <= most + 2, `wait ${i} of ${waits}`);
  });
  assert(waits.some((wait, i) => Math.abs(wait - Math.min(1000, 50 * 2 ** i)) > 5), `no jitter in ${waits}`);
  network.restore(engine.address);
  await clock.until(() => link.up);
  engine.link.connection.close();
  await settled();
  const lost = clock.now();
  await clock.until(() => link.up);
  assert(clock.now() - lost <= 50, "the first pause after a connection is the shortest");
  assertEquals(observer.events.filter((event) => event === "up").length, 2);
  await close();
});

Deno.test("UpstreamConnection sends its handshake first, and keeps its replies from the sinks", async () => {
  const { link, engine, sink, send, close } = setUp({ replyFormat: 1, credentials: { password: "secret" } });
  send("get early");
  await settled();
  assertEquals(engine.lines, ["hello 1", "auth secret", "get early"]);
  assertEquals(sink.calls, ["0: re get early"]);
  assertEquals(link.up, true);
  await close();
});

Deno.test("UpstreamConnection reads the replies to its handshake split at every byte", async () => {
  for (let cut = 1; cut < "ok 1\nok 2\n".length; cut++) {
    const { link, engine, close } = setUp({ replyFormat: 1, credentials: { password: "secret" } });
    engine.answer = () => undefined;
    const started = link.start();
    await settled();
    await engine.link.send("ok 1\nok 2\n".slice(0, cut));
    await settled();
    assertEquals(link.up, false);
    await engine.link.send("ok 1\nok 2\n".slice(cut));
    await started;
    assertEquals(link.up, true);
    await close();
  }
});

Deno.test("UpstreamConnection sends no request after a refused handshake, and reconnects", async () => {
  const { clock, link, engine, sink, send, close, observer } = setUp({ credentials: { password: "wrong" } });
  engine.answer = () => "!no such user";
  send("get early");
  await settled();
  assertEquals(engine.lines, ["auth wrong"]);
  assertEquals(sink.calls, ["0! Storage: Datastore is not connected (engine)"]);
  assertEquals(observer.events, ["error: handshake refused: !no such user"]);
  engine.answer = () => "ok";
  await clock.until(() => link.up);
  await close();
});

Deno.test("UpstreamConnection doesn't reconnect if the engine doesn't support its reply format", async () => {
  const { clock, link, engine, network, sink, send, close, observer } = setUp({ replyFormat: 1 });
  engine.answer = () => "!unknown format 1";
  send("get early");
  await settled();
  assertEquals(observer.events, ["unsupported: handshake refused: !unknown format 1"]);
  assertEquals(sink.calls, ["0! Storage: Datastore is not connected (engine)"]);
  await clock.run(60_000);
  assertEquals([network.connects, link.usable], [1, false]);
  send("get later");
  assertEquals(sink.calls.length, 2);
  await close();
});

Deno.test("UpstreamConnection reconnects if its handshake gets no reply", async () => {
  const { clock, link, engine, sink, send, close, observer } = setUp({ replyFormat: 1 });
  engine.answer = () => undefined;
  send("get early");
  await clock.run(5_100);
  assertEquals(sink.calls, ["0! Storage: Datastore did not answer within 1000 ms (engine)"]);
  assertEquals(observer.events, ["1 timed out", "timeout: no reply to the handshake within 5000 ms"]);
  engine.answer = () => "ok";
  await clock.until(() => link.up);
  await close();
});

Deno.test("UpstreamConnection.close() before the first request prevents any connection", async () => {
  const { network, link, send, sink, close } = setUp();
  await close();
  send("get a");
  await link.start();
  assertEquals(sink.calls, ["0! Storage: Datastore is not connected (engine)"]);
  assertEquals([network.connects, link.usable], [0, false]);
});

Deno.test("UpstreamConnection.close() ends the pause between two connection attempts", async () => {
  const { clock, network, engine, link, close } = setUp();
  network.refuse(engine.address);
  await link.start();
  await clock.run(500);
  await close();
  const { connects } = network;
  await clock.run(10_000);
  assertEquals(network.connects, connects);
});

/** Randomness that always returns the same share. */
const always = (share: number) => ({ next: () => share, below: (limit: number) => Math.floor(share * limit) });

Deno.test("BackOff.next() doubles up to the maximum", () => {
  const backOff = new BackOff(50, 1000, always(1));
  assertEquals(Array.from({ length: 7 }, () => backOff.next()), [50, 100, 200, 400, 800, 1000, 1000]);
  for (let i = 0; i < 5000; i++) backOff.next();
  assertEquals(backOff.next(), 1000);
  backOff.reset();
  assertEquals(backOff.next(), 50);
  assertEquals(new BackOff(50, 10, always(1)).next(), 50, "the minimum is larger than the maximum");
});

Deno.test("BackOff.next() is at least half of the full pause, and differs between nodes", () => {
  const halves = new BackOff(50, 1000, always(0));
  assertEquals(Array.from({ length: 6 }, () => halves.next()), [25, 50, 100, 200, 400, 500]);
  const [a, b] = [1, 2].map((seed) => new BackOff(50, 1000, new SeededRandom(seed)));
  assert(a!.next() !== b!.next());
});
