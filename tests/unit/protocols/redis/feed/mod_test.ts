import { assertEquals, assertMatch } from "@std/assert";
import { ByteWriter, decode, decodeLatin1, encode } from "../../../../../core/lib/bytes.ts";
import { Stats } from "../../../../../core/stats/stats.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import type { ReaderState } from "../../../../../protocols/redis/feed/feed.ts";
import { FrameFeed } from "../../../../../protocols/redis/feed/frame_feed.ts";
import { Feeds } from "../../../../../protocols/redis/feed/mod.ts";
import { FEEDS_MAX, Part } from "../../../../../protocols/redis/feed/sources.ts";
import { LATEST_VERSION, Type } from "../../../../../protocols/redis/rdb/payload.ts";
import { ReplyFormat, RespWriter } from "../../../../../protocols/redis/wire/encode.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { table } from "../../../../support/redis_requests.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { bytesOf, CUT, FakeChanges, fakeClient, FakeDatastore, FakeRackData, payloadOf, textOf } from "./fakes.ts";

const CHANGE = "SELECT 0; INCR a";
const SIZE = bytesOf(CHANGE).length;
const BACKUP = { frames: "wanted" } as const;
const QUERY = { action: "read", id: "x", part: 0, layout: "layout", isFirst: true, isForValkey: false };

/** By default the node is alone, so the changes come from its datastore. */
function setUp(isAlone = true) {
  const [clock, datastore, rackData] = [new SimClock(0), new FakeDatastore(), new FakeRackData()];
  const [feeds, logger] = [new Feeds(datastore, { clock, random: new SeededRandom(1) }), new RecordingLogger()];
  const metrics = { stats: new Stats() };
  rackData.logs.isAlone = isAlone;
  const begin = (command = "PSYNC ? -1", changes: Partial<ReaderState> = {}) => {
    const file = { valkeyVersion: undefined, wantsOnlyKeys: false, acceptsMark: true };
    const reader = { ...file, port: 0, hasAcknowledged: false, offset: 0, heardAt: 0, ...changes };
    const [client, bytes] = [fakeClient(), new ByteWriter()];
    const out = new RespWriter(bytes, ReplyFormat.Resp2);
    const error = feeds.begin(
      { args: command.split(" "), client, node: { rackData, logger, metrics }, table, out },
      reader,
    );
    const reply = error ?? decode(bytes.take()).trim();
    return { client, reader, reply, id: reply.split(" ")[1] };
  };
  /** Changes a key for the feed with this index. */
  const write = (index = 0, request = redisRequest("INCR", "a")) => {
    const queue = datastore.taps[index]!.queue!;
    queue.add(0, request);
    queue.commit();
    return clock.run(20);
  };
  return { clock, datastore, rackData, feeds, logger, begin, write };
}

Deno.test("Feeds announces an id and an offset after PSYNC, and nothing after SYNC", () => {
  const { begin, logger } = setUp();
  assertMatch(begin().reply, /^\+FULLRESYNC [0-9a-f]{40} 0$/);
  assertEquals(logger.lines, ["notice: replica 10.0.0.1:5001 gets all keys from rack1"]);
  assertEquals(begin("SYNC").reply, "");
});

for (
  const [name, logs, wantsOnlyKeys, opened] of [
    ["reads the logs for a replica", {}, false, [CUT]],
    ["reads no logs for a reader of keys", {}, true, []],
    ["reads no logs on a lone node", { isAlone: true }, false, []],
    ["reads no logs if the cluster has none", { refusal: "leaderless" }, false, []],
  ] as const
) {
  Deno.test(`Feeds ${name}`, async () => {
    const { clock, rackData, begin } = setUp(false);
    Object.assign(rackData.logs, logs);
    const { client } = begin("SYNC", { wantsOnlyKeys });
    await clock.run(20);
    assertMatch(decodeLatin1(client.take()), /^\$\d+\r\nREDIS/);
    assertEquals(rackData.logs.opened, [...opened]);
  });
}

Deno.test("Feeds serves only keys from a rack that is cut off", () => {
  const { rackData, begin } = setUp();
  rackData.isCutOff = true;
  assertMatch(begin().reply, /^NOMASTERLINK no rack/);
  assertMatch(begin("PSYNC ? -1", { wantsOnlyKeys: true }).reply, /^\+FULLRESYNC/);
});

Deno.test("Feeds tells the sources if a reader is Valkey", async () => {
  const { clock, begin, write } = setUp();
  const readers = [begin(), begin("SYNC", { valkeyVersion: 9 })];
  await clock.run(20);
  for (const i of [0, 1]) await write(i, redisRequest("RESTORE", "a", "0", payloadOf(LATEST_VERSION, Type.Array)));
  assertEquals(readers.map(({ client }) => client.isClosed), [false, true]);
});

Deno.test("Feeds resumes a feed, or replaces it if the offset isn't in its backlog", async () => {
  const { clock, feeds, begin, write } = setUp();
  const { id } = begin();
  await clock.run(20);
  await write();
  const resumed = begin(`PSYNC ${id} 1`);
  await clock.run(20);
  assertEquals([resumed.reply, textOf(resumed.client.take())], ["+CONTINUE", CHANGE]);
  assertMatch(begin(`PSYNC ${id} 9999`).reply, new RegExp(`^\\+FULLRESYNC \\w+ ${SIZE}$`));
  assertEquals([resumed.client.isClosed, feeds.list().length], [true, 1]);
});

Deno.test("Feeds lets a replica retry while the logs are unavailable", async () => {
  const { clock, rackData, begin } = setUp(false);
  rackData.logs.open = () => Object.assign(new FakeChanges(clock), { error: new Error("no quorum") });
  const { id } = begin();
  await clock.run(20);
  assertEquals(begin(`PSYNC ${id} 1`).reply, "NOMASTERLINK no quorum");
});

Deno.test("Feeds has the highest offset of its connected feeds, and lists each reader's lag against it", async () => {
  const { clock, feeds, begin, write } = setUp();
  const [long, short] = [begin(), begin()];
  short.client.remote = "[::1]:5002";
  const list = () => feeds.list().map(({ host, offset, isOnline }) => [host, offset, isOnline]);
  assertEquals(list(), [["10.0.0.1", 0, false], ["::1", 0, false]]);
  await clock.run(20);
  for (const index of [0, 0, 1]) await write(index);
  short.reader.offset = SIZE - 5;
  assertEquals([feeds.offset, list()], [2 * SIZE, [["10.0.0.1", 0, true], ["::1", 2 * SIZE - 5, true]]]);
  long.client.close();
  assertEquals(feeds.offset, SIZE);
  short.client.close();
  assertEquals([feeds.offset, list()], [2 * SIZE, []]);
});

Deno.test("Feeds limits its replicas, and drops a disconnected one to make room", () => {
  const { begin } = setUp();
  const readers = Array.from({ length: FEEDS_MAX - 1 }, () => begin());
  readers[0]!.client.close();
  begin();
  assertEquals(readers[0]!.client.isDrained, false);
  assertMatch(begin().reply, /^\+FULLRESYNC/);
  assertEquals(begin().reply, "NOMASTERLINK this node serves 4 replicas already");
});

Deno.test("Feeds begins a backup at its cursor, or with a snapshot", async () => {
  const { clock, rackData, begin } = setUp();
  const { reply, reader } = begin("PSYNC position 0", BACKUP);
  assertEquals([reply, reader.frames instanceof FrameFeed], ["+CONTINUE", true]);
  begin("PSYNC ? 0", BACKUP);
  await clock.run(20);
  assertEquals(rackData.logs.opened, ["position", CUT]);
  rackData.isUp = false;
  const { client } = begin("PSYNC ? 0", BACKUP);
  await clock.run(0);
  assertMatch(textOf(client.take()), /"unavailable".*no rack/);
});

for (
  const [cursor, isComplete, code] of [["?", true, "ERR"], ["?", false, "NOMASTERLINK"], [
    "position",
    true,
    "NOMASTERLINK",
  ]] as const
) {
  Deno.test(`Feeds refuses a backup without logs with ${code}: cursor ${cursor}, complete ${isComplete}`, () => {
    const { rackData, begin } = setUp();
    [rackData.logs.refusal, rackData.isComplete] = ["of this", isComplete];
    assertEquals(
      begin(`PSYNC ${cursor} 0`, BACKUP).reply,
      `${code} this cluster has no continuous backup, because of this`,
    );
  });
}

Deno.test("Feeds limits the backups that are connected", () => {
  const { begin } = setUp();
  const backUp = () => begin("PSYNC position 0", BACKUP);
  const [first] = Array.from({ length: FEEDS_MAX }, backUp);
  assertEquals(backUp().reply, "NOMASTERLINK this node serves 4 backups already");
  first!.client.close();
  assertEquals(backUp().reply, "+CONTINUE");
});

Deno.test("Feeds answers only valid queries", () => {
  const { feeds, rackData } = setUp();
  const answers = [JSON.stringify(QUERY), "{}", "text"].map((text) => feeds.answer(encode(text), rackData)?.[0]);
  assertEquals(answers, [Part.LastKeys, undefined, undefined]);
});

Deno.test("Feeds.close() ends all feeds, snapshots and timers", async () => {
  const { clock, datastore, feeds, rackData, begin } = setUp();
  const [replica, backup] = [begin(), begin("PSYNC position 0", BACKUP)];
  feeds.answer(encode(JSON.stringify(QUERY)), rackData);
  await clock.run(20);
  feeds.close();
  await clock.run(0);
  assertEquals([replica.client.isDrained, backup.client.isDrained, clock.timerCount], [true, true, 0]);
  assertEquals(datastore.taps.map(({ snapshot }) => snapshot.isClosed), [true, true]);
});
