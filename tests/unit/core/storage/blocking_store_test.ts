import { assertEquals } from "@std/assert";
import type { Replica } from "../../../../core/contracts/replica.ts";
import { Unblock } from "../../../../core/pipeline/blocked_request.ts";
import { Reply, ReplyKind, type ReplySink } from "../../../../core/pipeline/reply.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { BlockingStore } from "../../../../core/storage/blocking_store.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { requestOf, wordsOf } from "../../../support/redis_requests.ts";
import { fromLatin1 } from "../../../support/resp_value.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const NIL = "*1\r\n*-1\r\n";
const ELEMENT = "*1\r\n*2\r\n$1\r\nk\r\n$1\r\nx\r\n";

/** An engine whose replies the test sends. */
class ManualEngine implements Replica {
  readonly name = "engine";
  readonly up = true;
  /** Requests without a reply, oldest first. */
  readonly pending: { readonly text: string; readonly sink: ReplySink; readonly target: number }[] = [];

  send(request: Request, sink: ReplySink, target: number): void {
    this.pending.push({ text: wordsOf(request).join(" "), sink, target });
  }
  get requests(): string[] {
    return this.pending.map(({ text }) => text);
  }
  /** Replies to the oldest request. */
  reply(text: string): void {
    const { sink, target } = this.pending.shift()!;
    const bytes = fromLatin1(text);
    sink.onReply(target, new Reply().set(bytes, 0, bytes.length, ReplyKind.Value));
  }
}

function setUp() {
  const clock = new SimClock();
  const engine = new ManualEngine();
  const store = new BlockingStore(engine, { protocol: new RedisProtocol(), clock, logger: new RecordingLogger() });
  const replies: string[] = [];
  const block = (name: string, ...words: string[]) =>
    store.block(requestOf(...words), {
      onReply(_, { bytes, start, end }) {
        replies.push(`${name}: ${new TextDecoder().decode(bytes.subarray(start, end))}`);
        return true;
      },
      onFailure: (_, failure) => replies.push(`${name}: ${failure}`),
    }, 0);
  const push = () => store.send(requestOf("RPUSH", "k", "x"), { onReply: () => true, onFailure() {} }, 0);
  return { clock, engine, store, replies, block, push };
}

Deno.test("BlockingStore tries the oldest request after a write, and the next one after that got an element", () => {
  const { engine, replies, block, push } = setUp();
  const first = block("first", "BLPOP", "k", "0");
  engine.reply(NIL);
  const second = block("second", "BRPOP", "k", "0");
  assertEquals(engine.requests, []);
  push();
  engine.reply(":1\r\n");
  assertEquals(engine.requests, ["MULTI 1 3 BLPOP k 0"]);
  engine.reply(ELEMENT);
  assertEquals(replies, ["first: *2\r\n$1\r\nk\r\n$1\r\nx\r\n"]);
  assertEquals(engine.requests, ["MULTI 1 3 BRPOP k 0"]);
  engine.reply(NIL);
  assertEquals([first.isWaiting, second.isWaiting], [false, true]);
  second.unblock(Unblock.Error);
  assertEquals(replies[1], "second: -UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
});

Deno.test("BlockingStore tries a new request again, because a write may have been on its way", async () => {
  const { clock, engine, block, push } = setUp();
  push();
  const blocked = block("client", "BLPOP", "k", "0");
  // The engine ran the request first: it came over another connection.
  engine.pending.reverse();
  engine.reply(NIL);
  engine.reply(":1\r\n");
  assertEquals(engine.requests, []);
  await clock.run(20);
  assertEquals(engine.requests, ["MULTI 1 3 BLPOP k 0"]);
  engine.reply(ELEMENT);
  assertEquals(blocked.isWaiting, false);
});

Deno.test("BlockingStore checks every key once a second, because another program may have written to the engine", async () => {
  const { clock, engine, block } = setUp();
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
  for (const key of keys) block(key, "BLPOP", key, "0");
  while (engine.pending.length > 0) engine.reply(NIL);
  await clock.run(20);
  while (engine.pending.length > 0) engine.reply(NIL);
  for (let second = 0; second < 3; second++) {
    await clock.run(1_000);
    assertEquals(new Set(engine.requests), new Set(keys.map((key) => `MULTI 1 3 BLPOP ${key} 0`)));
    while (engine.pending.length > 0) engine.reply(NIL);
  }
});

Deno.test("BlockingStore keeps a reader of a stream waiting that is replaced before its first attempt", () => {
  const { engine, replies, block } = setUp();
  const blocked = block("reader", "XREAD", "BLOCK", "0", "STREAMS", "s", "$");
  engine.reply("*1\r\n*0\r\n");
  engine.reply("*1\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
  assertEquals([replies, blocked.isWaiting], [[], true]);
  block("late", "XREAD", "BLOCK", "0", "STREAMS", "t", "$");
  engine.reply("*1\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
  assertEquals(replies, ["late: -WRONGTYPE Operation against a key holding the wrong kind of value\r\n"]);
});

Deno.test("BlockingStore puts back an element that was popped for a client which has disconnected", () => {
  for (
    const [words, reply, request] of [
      ["BLPOP k 0", "*2\r\n$1\r\nk\r\n$1\r\nx\r\n", "LPUSH k x"],
      ["BRPOP k 0", "*2\r\n$1\r\nk\r\n$1\r\nx\r\n", "RPUSH k x"],
      ["BLMPOP 0 1 k right COUNT 2", "*2\r\n$1\r\nk\r\n*2\r\n$1\r\nb\r\n$1\r\na\r\n", "RPUSH k a b"],
      ["BZPOPMIN k 0", "*3\r\n$1\r\nk\r\n$1\r\nm\r\n$3\r\n1.5\r\n", "ZADD k 1.5 m"],
      ["BZMPOP 0 1 k MAX", "*2\r\n$1\r\nk\r\n*1\r\n*2\r\n$1\r\nm\r\n,2\r\n", "ZADD k 2 m"],
      ["BLMOVE k l LEFT LEFT 0", "$1\r\nx\r\n", undefined],
    ] as const
  ) {
    const { engine, replies, block } = setUp();
    block("client", ...words.split(" ")).unblock(Unblock.Disconnected);
    engine.reply(`*1\r\n${reply}`);
    assertEquals(engine.requests, request === undefined ? [] : [request], words);
    assertEquals(replies, []);
  }
});
