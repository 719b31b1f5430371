import { assert, assertEquals } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { InvariantError } from "../../../../../core/lib/assert.ts";
import { decode, decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { QUEUED_BYTES_MAX } from "../../../../../protocols/redis/feed/change_queue.ts";
import { Feed, type ReaderState } from "../../../../../protocols/redis/feed/feed.ts";
import { LATEST_VERSION, Type } from "../../../../../protocols/redis/rdb/payload.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import {
  bytesOf,
  contentsOf,
  CUT,
  FakeChanges,
  fakeClient,
  fakeLibraries,
  FakeRack,
  FakeSpool,
  librariesReply,
  listOf,
  MB,
  partOf,
  payloadOf,
  stringEntry,
  textOf,
} from "./fakes.ts";

const OFFSET = 100;
const MARK = "m".repeat(40);

function readerOf(changes: Partial<ReaderState> = {}): ReaderState {
  const file = { valkeyVersion: undefined, wantsOnlyKeys: false, acceptsMark: true };
  return { ...file, port: 0, hasAcknowledged: true, offset: 0, heardAt: 0, ...changes };
}

/** `rack` sets up the rack that the feed opens first. */
function setUp(
  { hasLogs = true, reader = readerOf(), rack: settings = {} as Partial<FakeRack>, freeBytes = Infinity } = {},
) {
  const [clock, client, logger] = [new SimClock(0), fakeClient(), new RecordingLogger()];
  const [changes, rack, nextRack] = [new FakeChanges(clock), Object.assign(new FakeRack(), settings), new FakeRack()];
  const { store, libraries } = fakeLibraries(clock);
  const [racks, spool, ends] = [[rack, nextRack], new FakeSpool(freeBytes), { count: 0 }];
  const feed = new Feed(client, reader, {
    clock,
    logger,
    libraries,
    offset: OFFSET,
    mark: MARK,
    openChanges: hasLogs ? () => changes : undefined,
    openRack: () => racks.shift()!,
    openSpool: () => spool,
    onEnd: () => ends.count++,
  });
  const reason = () => logger.lines.map((line) => line.replace(/^warn: .* has ended: /, "")).join();
  return { clock, client, changes, rack, nextRack, store, spool, ends, feed, reader, reason };
}
/** A feed whose reader has received the keys. */
async function streaming(options?: Parameters<typeof setUp>[0]) {
  const parts = setUp(options);
  await parts.clock.until(() => parts.feed.state === "streaming", 100);
  const file = parts.client.take();
  const receive = async (ms = 100) => (await parts.clock.run(ms), textOf(parts.client.take()));
  return { ...parts, keys: contentsOf(file.subarray(file.indexOf(10) + 1)), receive };
}
const largePart = () => partOf([stringEntry("a", MB)]);

// ---- The snapshot
Deno.test("Feed sends an exact snapshot, and then the changes of the logs from its cut", async () => {
  const { keys, rack, changes, receive, feed, spool } = await streaming();
  assertEquals([keys, rack.isFixed, rack.isClosed, spool.isClosed, changes.aim], [["a"], true, true, true, CUT]);
  changes.add("INCR a");
  assertEquals([await receive(), feed.offset], ["SELECT 0; INCR a", OFFSET + bytesOf("SELECT 0; INCR a").length]);
});

Deno.test("Feed sends the changes of the rack within 10 ms if there are no logs", async () => {
  const { keys, rack, receive } = await streaming({ hasLogs: false });
  assertEquals([keys, rack.isFixed, rack.isClosed], [["a"], false, false]);
  rack.changes.push(bytesOf("INCR a"), bytesOf("INCR b"));
  assertEquals(await receive(10), "INCR a; INCR b");
});

Deno.test("Feed starts over without the logs if a server denies an exact snapshot", async () => {
  const { rack, nextRack, changes, receive } = await streaming({ rack: { readiness: "denied" } });
  nextRack.changes.push(bytesOf("INCR a"));
  assertEquals([await receive(), rack.isClosed, changes.reads], ["INCR a", true, 0]);
});

Deno.test("Feed sends an empty line every second while the rack is busy", async () => {
  const { clock, client, rack, feed } = setUp({ rack: { readiness: "busy" } });
  await clock.run(2_500);
  assertEquals([decode(client.take()), feed.state, rack.isFixed], ["\n\n", "collecting", false]);
  rack.readiness = "ready";
  await clock.until(() => feed.state === "streaming", 100);
});

Deno.test("Feed pauses between parts only if no keys were ready", async () => {
  const { clock } = await streaming({ rack: { parts: ["a", "b", "c"].map((key) => partOf([stringEntry(key)])) } });
  assertEquals(clock.now(), 10);
});

Deno.test("Feed drains the connection of a reader that wants only keys", async () => {
  const reader = readerOf({ wantsOnlyKeys: true });
  const { clock, client, feed, rack, ends, reason } = setUp({
    hasLogs: false,
    reader,
    freeBytes: 0,
    rack: { parts: [largePart()] },
  });
  await clock.run(100);
  feed.end("again");
  assertEquals([feed.state, client.isDrained, client.isClosed, rack.isClosed], ["ended", true, false, true]);
  assertEquals([ends.count, reason(), decode(client.take().subarray(-40))], [1, "", MARK]);
});

Deno.test("Feed collects changes, and sends nothing after an EOF mark until the reader acknowledges", async () => {
  const { clock, client, changes, feed, reader } = setUp({ freeBytes: 0, rack: { parts: [largePart()] } });
  changes.add("INCR a");
  await clock.run(1_100);
  assertEquals([feed.state, changes.waiting, decode(client.take().subarray(-40))], ["sending", [], MARK]);
  reader.hasAcknowledged = true;
  await clock.run(10);
  assertEquals([feed.state, textOf(client.take())], ["streaming", "SELECT 0; INCR a"]);
});

Deno.test("Feed sends no keys while the connection is full", async () => {
  const { clock, client, feed } = setUp();
  client.outputBytes = MB;
  await clock.until(() => feed.state === "sending", 100);
  await clock.run(2);
  assertEquals(client.take().length, 0);
  client.outputBytes = MB - 1;
  await clock.run(1);
  assertEquals(feed.state, "streaming");
});

// ---- Ends
Deno.test("Feed replies with an error if it fails before it has sent keys", async () => {
  const { clock, client, changes, ends } = setUp({ rack: { expectsKeys: true, error: new Error("two\r\nlines") } });
  await clock.run(100);
  assertEquals([decodeLatin1(client.take()), client.isDrained, client.isClosed], ["-ERR two  lines\r\n", true, false]);
  assertEquals([changes.isClosed, ends.count, clock.timerCount], [true, 1, 0]);
});

for (
  const [name, rack, outputBytes] of [
    ["the rack is busy", { readiness: "busy" }, 0],
    ["it collects keys", { expectsKeys: true }, 0],
    ["it sends keys", {}, MB],
  ] as const
) {
  Deno.test(`Feed ends if the reader disconnects while ${name}`, async () => {
    const { clock, client, reason } = setUp({ rack });
    client.outputBytes = outputBytes;
    await clock.run(30);
    client.close();
    await clock.run(50);
    assertEquals(reason(), "it has disconnected");
  });
}

Deno.test("Feed stops at once when it is ended", async () => {
  const { clock, client, feed, rack, spool } = setUp({ hasLogs: false });
  await clock.run(5);
  feed.end();
  await clock.run(0);
  assertEquals([clock.timerCount, spool.isClosed, rack.parts.length], [0, true, 1]);
  assertEquals([feed.state, client.take().length], ["ended", 0]);
});

Deno.test("Feed closes the connection at a gap", async () => {
  const { client, changes, feed, receive, reason } = await streaming();
  changes.error = new FeedGap("entries are gone");
  assertEquals([await receive(), feed.state, client.isClosed, reason()], ["", "ended", true, "entries are gone"]);
});

for (const [valkeyVersion, state] of [[undefined, "streaming"], [9, "ended"]] as const) {
  Deno.test(`Feed is ${state} after a type that Valkey lacks, if the Valkey version is ${valkeyVersion}`, async () => {
    const { changes, feed, receive } = await streaming({ reader: readerOf({ valkeyVersion }) });
    changes.waiting.push(listOf(["RESTORE", "a", "0", payloadOf(LATEST_VERSION, Type.Array)]));
    await receive();
    assertEquals(feed.state, state);
  });
}

for (
  const [name, block, limitMs, text] of [
    ["is disconnected for a minute", { isClosed: true }, 60_000, "it has disconnected"],
    ["reads nothing for ten minutes", { outputBytes: MB }, 600_000, "it has read nothing for 600 s"],
  ] as const
) {
  Deno.test(`Feed ends if its reader ${name}`, async () => {
    const { clock, client, reason } = await streaming({ hasLogs: false });
    Object.assign(client, block);
    await clock.run(20);
    clock.spend(limitMs - 100);
    await clock.run(20);
    assertEquals(reason(), "");
    await clock.run(100);
    assertEquals(reason(), text);
  });
}

// ---- The changes
Deno.test("Feed sends PING after a second without changes", async () => {
  const { changes, receive } = await streaming();
  await receive(500);
  changes.add("INCR a");
  assertEquals([await receive(900), await receive(300), await receive(300)], ["SELECT 0; INCR a", "PING", ""]);
});

Deno.test("Feed polls idle logs every 50 ms, busy ones every 10 ms, and catches up without a pause", async () => {
  const { clock, changes, receive } = await streaming();
  await clock.run(205);
  const { reads } = changes;
  await clock.run(200);
  assertEquals(changes.reads - reads, 4);
  changes.add("INCR a", "INCR b");
  await clock.until(() => changes.waiting.length < 2);
  assertEquals(await receive(0), "SELECT 0; INCR a; SELECT 0; INCR b");
  changes.add("INCR c");
  assertEquals([await receive(9), await receive(1)], ["", "SELECT 0; INCR c"]);
});

Deno.test("Feed sends changed libraries", async () => {
  const { store, receive } = await streaming();
  store.reply(librariesReply("code"));
  assertEquals(await receive(), "MULTI; FUNCTION FLUSH; FUNCTION LOAD code; EXEC");
});

Deno.test("Feed disconnects its reader while the logs are unavailable, and retries every 50 ms", async () => {
  const { clock, client, changes, feed } = await streaming();
  changes.error = new Error("no quorum");
  await clock.until(() => client.isClosed, 100);
  assertEquals([feed.outage, feed.state], ["no quorum", "streaming"]);
  changes.error = undefined;
  await clock.run(49);
  assertEquals(feed.outage, "no quorum");
  await clock.run(1);
  assertEquals(feed.outage, undefined);
});

Deno.test("Feed ends if an assert fails, so that its reader can't resume", async () => {
  const { clock, client, changes, feed, reason } = await streaming();
  changes.error = new InvariantError("an example");
  await clock.until(() => client.isClosed, 100);
  assertEquals([feed.state, feed.resume(fakeClient(), readerOf(), OFFSET)], ["ended", false]);
  assert(/^error: internal error, ending a feed: .*an example/.test(reason()));
});

Deno.test("Feed keeps a reader that waits for keys while the logs are unavailable", async () => {
  const { clock, client, changes, feed } = setUp({ rack: { expectsKeys: true } });
  changes.error = new Error("no quorum");
  await clock.run(100);
  assertEquals([feed.outage, client.isClosed, feed.resume(fakeClient(), readerOf(), OFFSET)], [
    "no quorum",
    false,
    false,
  ]);
});

Deno.test("Feed stops reading the logs while too many changes are unsent", async () => {
  const { clock, client, changes } = await streaming();
  client.outputBytes = MB;
  const large = listOf(["SET", "a", new Uint8Array(8 * MB)]);
  changes.waiting.push(...Array.from({ length: QUEUED_BYTES_MAX / (8 * MB) + 2 }, () => large));
  await clock.run(200);
  assertEquals(changes.waiting.length, 2);
});

// ---- Resuming
Deno.test("Feed resumes at any offset of its backlog on a new connection", async () => {
  const { clock, client, rack, feed, receive } = await streaming({ hasLogs: false });
  rack.changes.push(bytesOf("INCR a"), bytesOf("INCR b; INCR c"));
  await receive();
  const size = bytesOf("INCR a").length;
  for (const offset of [OFFSET - 1, feed.offset + 1, NaN]) assert(!feed.resume(fakeClient(), readerOf(), offset));
  assertEquals(client.isClosed, false);
  for (const [count, rest] of ["INCR a; INCR b; INCR c", "INCR b; INCR c", "INCR c", ""].entries()) {
    const [former, next, reader] = [fakeClient(), fakeClient(), readerOf()];
    feed.resume(former, readerOf(), OFFSET);
    assert(feed.resume(next, reader, OFFSET + count * size));
    await clock.run(20);
    assertEquals([textOf(next.take()), former.isClosed, feed.reader === reader], [rest, true, true]);
  }
});

Deno.test("Feed keeps 16 MB of what it has sent, and all that it hasn't", async () => {
  const { clock, client, rack, feed } = await streaming({ hasLogs: false });
  const sizes: number[] = [];
  client.push = (_, length) => void sizes.push(length);
  rack.changes.push(new Uint8Array(20 * MB));
  await clock.run(20);
  assertEquals(sizes, Array(20).fill(MB));
  assert(!feed.resume(fakeClient(), readerOf(), OFFSET + 4 * MB - 1));
  const next = Object.assign(fakeClient(), { push: client.push });
  assert(feed.resume(next, readerOf(), OFFSET + 4 * MB));
  await clock.run(20);
  assertEquals(sizes.length, 36);
  rack.changes.push(new Uint8Array(MB));
  await clock.run(20);
  assertEquals([5 * MB - 1, 5 * MB].map((size) => feed.resume(fakeClient(), readerOf(), OFFSET + size)), [false, true]);
});
