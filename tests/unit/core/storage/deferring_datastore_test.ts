/** Each node state with an engine that replies when the test tells it to. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import type { DataStore } from "../../../../core/contracts/datastore.ts";
import { Kinds, type NodeState } from "../../../../core/contracts/node_state.ts";
import type { Outage } from "../../../../core/contracts/outage.ts";
import { SendFlags } from "../../../../core/contracts/replica.ts";
import { Failure, FailureKind, Reply, ReplyKind, type ReplySink } from "../../../../core/pipeline/reply.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { HopStats } from "../../../../core/stats/hop_stats.ts";
import { DatastoreStats, noQueues, type QueueGauges } from "../../../../core/stats/upstream_stats.ts";
import type { DeferredWriteLimits } from "../../../../core/storage/deferred_writes.ts";
import { DeferringDataStore } from "../../../../core/storage/deferring_datastore.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { RecordingSink } from "../../../support/recording_sink.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { SimClock } from "../../../support/sim_clock.ts";

/** Records each request, and replies when `reply` or `fail` is called. */
class ManualEngine implements DataStore {
  readonly name = "engine";
  readonly stats = new DatastoreStats(0);
  readonly hop = new HopStats();
  up = true;
  outage: Outage | undefined;
  /** The arguments of each accepted request. */
  readonly received: string[] = [];
  readonly #inFlight: { readonly sink: ReplySink; readonly target: number }[] = [];

  get inFlight(): number {
    return this.#inFlight.length;
  }
  send(request: Request, sink: ReplySink, target: number): void {
    if (!this.up) return sink.onFailure(target, new Failure(FailureKind.NotConnected, "Storage", "down"));
    const args = Array.from({ length: request.argCount }, (_, i) => new TextDecoder().decode(request.arg(i)));
    this.received.push(args.join(" "));
    this.#inFlight.push({ sink, target });
  }
  reply(text: string, count = 1): void {
    const bytes = encode(text);
    const kind = text.startsWith("-") ? ReplyKind.Error : ReplyKind.Value;
    for (const { sink, target } of this.#inFlight.splice(0, count)) {
      sink.onReply(target, new Reply().set(bytes, 0, bytes.length, kind));
    }
  }
  fail(kind: FailureKind): void {
    const { sink, target } = this.#inFlight.shift()!;
    sink.onFailure(target, new Failure(kind, "Storage", "gone"));
  }
  start(): Promise<void> {
    return Promise.resolve();
  }
  close(): Promise<void> {
    return Promise.resolve();
  }
  queues(): QueueGauges {
    return { ...noQueues(), out_queue: this.inFlight };
  }
}

function setUp(limits: DeferredWriteLimits = { count: 1000, bytes: 1 << 20 }) {
  const engine = new ManualEngine();
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const missed: string[] = [];
  const states: NodeState[] = [];
  const store: DeferringDataStore = new DeferringDataStore(engine, limits, {
    clock,
    logger,
    onMissedWrite: (failure) => missed.push(String(failure)),
    hasUnloggedReplicas: () => false,
    onStateChange: () => states.at(-1) === store.state || states.push(store.state),
  });
  const sink = new RecordingSink();
  let sent = 0;
  /** `waits`: the client waits for the reply of a deferred write. */
  const send = (args: string, waits = true) => {
    const request = redisRequest(...args.split(" "));
    store.send(request, sink, ++sent, waits ? SendFlags.None : SendFlags.FailIfDeferred);
    request.bytes.fill(0);
  };
  return { engine, clock, logger, missed, states, store, sink, send };
}

const REFUSED = "Dynomite: Dynomite's current state does not allow this request";

Deno.test("DeferringDataStore sends everything to the engine in NORMAL", () => {
  const { engine, store, sink, send } = setUp();
  assertEquals([store.passesThrough, store.avoid, store.name, store.up], [true, Kinds.None, "engine", true]);
  send("SET k v");
  send("GET k");
  engine.reply("+OK");
  engine.reply("$v");
  assertEquals([engine.received, sink.calls], [["SET k v", "GET k"], ["1: +OK", "2: $v"]]);
});

Deno.test("DeferringDataStore refuses everything in STANDBY", () => {
  const { engine, store, sink, send } = setUp();
  store.enter("STANDBY");
  send("SET k v");
  send("GET k", false);
  assertEquals(sink.calls, [`1! ${REFUSED}`, `2! ${REFUSED}`]);
  assertEquals([engine.received, store.passesThrough, store.avoid], [[], false, Kinds.All]);
});

Deno.test("DeferringDataStore defers writes in WRITES_ONLY without a timeout, and replays them in order in RESUMING", async () => {
  const { engine, clock, states, store, sink, send } = setUp();
  store.enter("WRITES_ONLY");
  send("SET k 1");
  send("GET k");
  send("INCR k", false);
  send("SET k 3");
  await clock.run(24 * 3600 * 1000);
  assertMatch(
    sink.calls[1]!,
    /^3! Dynomite: Dynomite's current state defers this write: it is queued/,
  );
  assertEquals([sink.calls[0], sink.calls.length, engine.received], [`2! ${REFUSED}`, 2, []]);
  assertEquals([store.deferred.count, store.queues().in_queue, store.queues().out_queue], [3, 3, 0]);
  store.enter("RESUMING");
  assertEquals(engine.received, ["SET k 1", "INCR k", "SET k 3"]);
  send("GET k");
  assertEquals(sink.calls[2], `5! ${REFUSED}`);
  // The state allows this write, but older writes go first.
  send("SET k 4");
  assertEquals([engine.received.length, store.deferred.count], [3, 1]);
  engine.reply("+OK");
  engine.reply(":2");
  engine.reply("+OK");
  await clock.run(10);
  assertEquals([engine.received[3], store.deferred], ["SET k 4", { count: 0, bytes: 0 }]);
  engine.reply("+late");
  assertEquals(sink.calls.slice(3), ["1: +OK", "4: +OK", "6: +late"]);
  send("SET k 5");
  assertEquals([engine.received[4], store.state], ["SET k 5", "RESUMING"]);
  assertEquals(states, ["WRITES_ONLY", "RESUMING"]);
});

Deno.test("DeferringDataStore refuses reads and is not NORMAL until the last deferred write was replayed", async () => {
  const { engine, clock, states, store, sink, send } = setUp();
  store.enter("WRITES_ONLY");
  for (let i = 0; i < 1000; i++) send(`SET k ${i}`, false);
  store.enter("NORMAL");
  assertEquals([store.state, store.passesThrough, store.avoid], ["RESUMING", false, Kinds.All]);
  send("GET k");
  assertEquals(sink.calls.at(-1), `1001! ${REFUSED}`);
  while (engine.inFlight > 0 || store.deferred.count > 0) {
    assert(engine.inFlight <= 256, `${engine.inFlight} at once`);
    engine.reply("+OK", 100);
    await clock.run(1);
  }
  assertEquals([store.state, store.passesThrough, states], ["NORMAL", true, ["WRITES_ONLY", "RESUMING", "NORMAL"]]);
  assertEquals(engine.received, Array.from({ length: 1000 }, (_, i) => `SET k ${i}`));
});

Deno.test("DeferringDataStore keeps the order of writes while the engine is down, or can't write", async () => {
  const failure = new Failure(FailureKind.Unavailable, "Storage", "LOADING");
  for (const trouble of [{ up: false }, { outage: { kinds: Kinds.Writes, failure } }]) {
    const { engine, clock, store, sink, send } = setUp();
    store.enter("WRITES_ONLY");
    send("SET k 1");
    send("SET k 2", false);
    Object.assign(engine, trouble);
    store.enter("RESUMING");
    await clock.run(5_000);
    assertEquals([engine.received, store.deferred.count], [[], 2]);
    send("SET k 3", false);
    assertMatch(sink.calls.at(-1)!, /^3! .*defers this write/);
    Object.assign(engine, { up: true, outage: undefined });
    await clock.run(500);
    assertEquals(engine.received, ["SET k 1", "SET k 2", "SET k 3"]);
    engine.reply("+OK", 3);
    assertEquals([sink.calls.at(-1), store.deferred.count], ["1: +OK", 0]);
  }
});

Deno.test("DeferringDataStore answers clients that have other replicas when the engine goes down during replay", async () => {
  const { engine, clock, store, sink, send } = setUp();
  store.enter("WRITES_ONLY");
  send("SET k 1", false);
  store.enter("RESUMING");
  send("SET k 2", false);
  send("SET k 3");
  assertEquals(sink.calls.length, 1);
  engine.up = false;
  engine.reply("+OK");
  await clock.run(10);
  assertMatch(sink.calls.at(-1)!, /^2! .*defers this write/);
  assertEquals(sink.calls.length, 2);
  engine.up = true;
  await clock.run(500);
  engine.reply("+OK", 2);
  assertEquals(sink.calls.slice(2), ["3: +OK"]);
});

Deno.test("DeferringDataStore reports a failed deferred write as missed, unless a client gets the error", async () => {
  const { engine, clock, missed, store, sink, send } = setUp();
  store.enter("WRITES_ONLY");
  for (const waits of [false, true]) {
    send("SET k 1", waits);
    send("SET k 2", waits);
  }
  store.enter("NORMAL");
  engine.reply("-OOM no memory");
  engine.fail(FailureKind.Disconnected);
  engine.reply("-OOM no memory");
  engine.fail(FailureKind.Disconnected);
  await clock.run(10);
  assertEquals(missed, ["Storage: -OOM no memory", "Storage: gone"]);
  assertEquals(sink.calls.slice(2), ["3: -OOM no memory", "4! Storage: gone"]);
  assertEquals(store.state, "NORMAL");
});

Deno.test("DeferringDataStore limits deferred writes by count and bytes, and logs the first refusal", () => {
  for (const limits of [{ count: 3, bytes: 1 << 20 }, { count: 1000, bytes: 1700 }]) {
    const { logger, store, sink, send } = setUp(limits);
    store.enter("WRITES_ONLY");
    for (let i = 0; i < 6; i++) send("SET k v");
    assertEquals([store.deferred.count, sink.calls.length], [3, 3]);
    assertMatch(sink.calls[0]!, /^4! Dynomite: The queue of deferred writes is full/);
    assertEquals(sink.failures[0]!.kind, FailureKind.Overloaded);
    assertEquals(logger.lines.length, 1);
  }
});

Deno.test("DeferringDataStore keeps deferred writes through STANDBY", () => {
  const { engine, store, send } = setUp();
  store.enter("WRITES_ONLY");
  send("SET k 1");
  store.enter("STANDBY");
  assertEquals([engine.received, store.deferred.count], [[], 1]);
  store.enter("WRITES_ONLY");
  send("SET k 2");
  store.enter("RESUMING");
  assertEquals(engine.received, ["SET k 1", "SET k 2"]);
});

Deno.test("DeferringDataStore stops replay when it returns to WRITES_ONLY", async () => {
  const { engine, clock, store, send } = setUp();
  store.enter("WRITES_ONLY");
  for (let i = 0; i < 300; i++) send(`SET k ${i}`, false);
  store.enter("RESUMING");
  store.enter("WRITES_ONLY");
  engine.reply("+OK", 256);
  await clock.run(1000);
  assertEquals([engine.received.length, store.deferred.count], [256, 44]);
  store.enter("NORMAL");
  assertEquals(engine.received.length, 300);
});

Deno.test("DeferringDataStore.stop() drops and logs writes that can't be replayed, and leaves those in flight", async () => {
  const { engine, logger, missed, store, sink, send } = setUp();
  store.enter("WRITES_ONLY");
  send("SET k 1");
  send("SET k 2", false);
  store.stop();
  assertEquals(sink.calls.at(-1), "1! Dynomite: The node stopped before it ran the deferred write");
  assertEquals([missed.length, engine.received.length], [1, 0]);
  assertEquals(logger.lines, ["error: dropped 2 deferred writes: the node is stopping"]);
  send("SET k 3");
  store.enter("NORMAL");
  store.stop();
  engine.reply("+OK");
  assertEquals(sink.calls.at(-1), "3: +OK");
  await store.close();
});
