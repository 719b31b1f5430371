import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Kinds } from "../../../../../core/contracts/node_state.ts";
import { decode } from "../../../../../core/lib/bytes.ts";
import { Backpressure } from "../../../../../core/net/backpressure.ts";
import { FailureKind, Reply } from "../../../../../core/pipeline/reply.ts";
import { EmbeddedDataStore, Engine } from "../../../../../core/storage/embedded/mod.ts";
import { Tick } from "../../../../../core/system/clock.ts";
import { type Logger, silentLogger } from "../../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RedisExecutor } from "../../../../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { testDataStore } from "../../../../conformance/datastore.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { RecordingSink } from "../../../../support/recording_sink.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const protocol = new RedisProtocol();

interface Subject extends AsyncDisposable {
  readonly engine: Engine;
  readonly backpressure: Backpressure;
  readonly store: EmbeddedDataStore;
  readonly clock: SimClock;
  readonly sink: RecordingSink;
  send(...args: string[]): void;
  readonly logger: RecordingLogger;
}

function makeStore(clock: SimClock, logger: Logger, replyBytesMax: number) {
  const engine = new Engine({ path: ":memory:", clock, random: new SeededRandom(1) });
  const executor = new RedisExecutor(engine, protocol);
  const tick = new Tick(clock);
  const backpressure = new Backpressure(16 << 20);
  const parts = { engine, executor, protocol, clock, tick, logger, backpressure, replyBytesMax };
  return { engine, backpressure, store: new EmbeddedDataStore(parts) };
}

function open(): Subject {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const { engine, backpressure, store } = makeStore(clock, logger, 1 << 20);
  const sink = new RecordingSink();
  let target = 0;
  return {
    engine,
    backpressure,
    store,
    clock,
    sink,
    logger,
    send: (...args) => store.send(redisRequest(...args), sink, target++),
    [Symbol.asyncDispose]: () => store.close(),
  };
}

testDataStore("EmbeddedDataStore", () => makeStore(new SimClock(), silentLogger, 1 << 24));

/** In place of the file of an engine. */
class StubFile {
  readonly path = "node.db";
  readonly condition = this;
  readonly writer = this;
  readonly syncs = { isRequired: false, latest: 0 };
  readonly space = { usableBytes: Infinity };
  isFull = false;
  problem: string | undefined;
  commits = 0;
  /** What `commit` throws. */
  error: Error | undefined;
  /** Called by `commit`. */
  onCommit = () => {};
  readonly #engine: Engine;
  #written = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
    Object.defineProperty(engine, "file", { value: this });
  }
  get hasChanges(): boolean {
    return this.#engine.changes.count > this.#written;
  }
  commit(): void {
    if (!this.hasChanges) return;
    this.#written = this.#engine.changes.count;
    this.onCommit();
    if (this.error !== undefined) throw this.error;
    this.commits++;
  }
  maintain(): void {}
  close(): void {}
}

Deno.test("EmbeddedDataStore.send() writes all changes of a tick at once, before it replies", async () => {
  await using subject = open();
  const { engine, store, sink, send } = subject;
  const file = new StubFile(engine);
  file.onCommit = () => assertEquals(sink.calls, [], "a reply was delivered before the changes were written");
  for (let i = 0; i < 100; i++) send("SET", `k${i}`, "v");
  send("GET", "k5");
  await settled();
  assertEquals(file.commits, 1);
  assertEquals(sink.calls.length, 101);
  assertEquals(store.stats.read_responses + store.stats.write_responses, 101);
});

/** The text of the reply, the failure, or undefined. */
function executed(store: EmbeddedDataStore, ...args: string[]): string | undefined {
  const outcome = store.execute(redisRequest(...args));
  return outcome instanceof Reply ? decode(outcome.copyBytes()) : outcome?.text;
}

Deno.test("EmbeddedDataStore.execute() returns the reply, and leaves those of send() as they are", async () => {
  await using subject = open();
  const { store, sink, send } = subject;
  send("SET", "k", "1");
  assertEquals(executed(store, "INCR", "k"), ":2\r\n");
  assertEquals(executed(store, "LPUSH", "k", "1")?.startsWith("-WRONGTYPE"), true);
  send("GET", "k");
  await settled();
  assertEquals(sink.calls.map((call) => call.split(" ").at(-1)), ["+OK", "$1\r\n2"]);
  assertEquals([store.stats.write_responses, store.stats.read_responses], [3, 1]);
});

Deno.test("EmbeddedDataStore.execute() leaves requests to send() that depend on a commit", async () => {
  await using subject = open();
  const { engine, store, send } = subject;
  new StubFile(engine);
  assertEquals(executed(store, "SET", "k", "1"), undefined);
  assertEquals(executed(store, "GET", "k"), "$-1\r\n");
  send("SET", "k", "1");
  assertEquals(executed(store, "GET", "k"), undefined, "a change that isn't in the file yet is visible");
  await settled();
  assertEquals(executed(store, "GET", "k"), "$1\r\n1\r\n");
});

Deno.test("EmbeddedDataStore.execute() commits the removal of an expired key", async () => {
  await using subject = open();
  const { engine, store, send, clock } = subject;
  const file = new StubFile(engine);
  send("SET", "k", "1", "PX", "5");
  await settled();
  clock.jumpWall(10);
  assertEquals(executed(store, "GET", "k"), "$-1\r\n");
  await settled();
  assertEquals(file.commits, 2);
});

Deno.test("EmbeddedDataStore.send() fails all requests since the first change if that can't be written", async () => {
  await using subject = open();
  const { engine, sink, send, store } = subject;
  const file = new StubFile(engine);
  send("SET", "k", "1");
  await settled();
  Object.assign(file, { error: new Error("disk I/O error"), isFull: true, problem: "disk I/O error" });
  send("GET", "k");
  send("DEL", "k");
  send("GET", "k");
  await settled();
  const problem = "MISCONF Errors writing to the data file: disk I/O error";
  assertEquals(sink.calls.slice(1), ["1: $1\r\n1", `2! Storage: ${problem}`, `3! Storage: ${problem}`]);
  assert(sink.failures.every(({ kind }) => kind === FailureKind.Unavailable));
  assertEquals(store.stats.server_err, 1);
  send("EXISTS", "k");
  await settled();
  assertEquals(sink.calls.at(-1), "4: :0", "reads go on");
});

Deno.test("EmbeddedDataStore logs failures at most once a second", async () => {
  await using subject = open();
  const { engine, send, logger, clock } = subject;
  new StubFile(engine).error = new Error("disk I/O error");
  for (let i = 0; i < 10; i++) {
    send("SET", "k", "v");
    await settled();
  }
  assertEquals(logger.lines.length, 1);
  assertStringIncludes(logger.lines[0]!, "disk I/O error");
  clock.advance(1000);
  send("SET", "k", "v");
  await settled();
  assertEquals(logger.lines.length, 2);
  assertStringIncludes(logger.lines[1]!, "10 requests");
});

Deno.test("EmbeddedDataStore removes expired keys that aren't accessed", async () => {
  await using subject = open();
  const { store, sink, send, clock } = subject;
  await store.start();
  for (let i = 0; i < 250; i++) send("SET", `k${i}`, "v", "PX", "50");
  send("SET", "lasting", "v");
  await settled();
  assertEquals(store.keyCount(), 251);
  clock.advance(1000);
  assertEquals(store.keyCount(), 1);
  assertEquals(store.expiredKeys, 250);
  send("EXISTS", "k0", "lasting");
  await settled();
  assertEquals(sink.calls.at(-1), "251: :1");
});

Deno.test("EmbeddedDataStore.send() fails only the request whose reply is too large", async () => {
  await using subject = open();
  const { sink, send, store } = subject;
  const value = "x".repeat(400_000);
  send("SET", "k", value);
  send("MGET", "k", "k");
  send("MGET", "k", "k", "k");
  send("GET", "k");
  await settled();
  const problem = "The reply is larger than 1048576 bytes, the limit set by buffer_budget";
  const bulk = `$400000\r\n${value}`;
  assertEquals(sink.calls, ["0: +OK", `1: *2\r\n${bulk}\r\n${bulk}`, `2: -ERR Storage: ${problem}`, `3: ${bulk}`]);
  assertEquals(store.stats.server_err, 0);
});

Deno.test("EmbeddedDataStore refuses commands that add data while its file can't be written", async () => {
  await using subject = open();
  const { engine, store, sink, send, logger, clock } = subject;
  await store.start();
  send("SET", "k", "1");
  await settled();
  const file = new StubFile(engine);
  Object.assign(file, { isFull: true, problem: "disk I/O error" });
  send("SET", "k", "2");
  send("GET", "k");
  send("DEL", "k");
  await settled();
  const problem = "MISCONF Errors writing to the data file: disk I/O error";
  assertEquals(sink.calls.slice(1), [`1! Storage: ${problem}`, "2: $1\r\n1", "3: :1"]);
  assertEquals(sink.failures[0]!.kind, FailureKind.Unavailable);
  assertEquals(store.outage, { kinds: Kinds.Writes, failure: sink.failures[0]! });
  assertEquals(store.diskIsFull, false);
  file.problem = undefined;
  assertEquals(store.diskIsFull, true);
  assertStringIncludes(store.outage!.failure.text, "OOM command not allowed");
  file.isFull = false;
  clock.advance(100);
  send("SET", "k", "2");
  await settled();
  assertEquals([sink.calls.at(-1), store.outage], ["4: +OK", undefined]);
  assertEquals(logger.lines, [
    "error: failed to write to node.db: disk I/O error; commands that add data are refused meanwhile",
    "notice: node.db can be written again: all commands are accepted",
  ]);
});

Deno.test("EmbeddedDataStore keeps large replies back while the clients have many unread ones", async () => {
  await using subject = open();
  const { backpressure, sink, send } = subject;
  const { replies } = backpressure;
  send("SET", "large", "x".repeat(300_000));
  send("SET", "small", "x");
  await settled();
  replies.charge(replies.limitBytes + 1);
  send("GET", "large");
  assertEquals(backpressure.busyLink?.throttles("client", 1), true, "its client would get later replies first");
  send("GET", "small");
  await settled();
  assertEquals(sink.calls, ["0: +OK", "1: +OK", "3: $1\r\nx"]);
  replies.release(replies.limitBytes + 1);
  await settled();
  assertEquals([sink.calls.length, sink.calls[3]!.length], [4, "2: $300000\r\n".length + 300_000]);
  assertEquals(backpressure.busyLink?.throttles("client", 1), false);
});
