import { assert, assertEquals, assertMatch } from "@std/assert";
import type { FrameHeader } from "../../../../../core/backup/frames.ts";
import { FeedGap, type SnapshotCut } from "../../../../../core/contracts/change_feed.ts";
import { InvariantError } from "../../../../../core/lib/assert.ts";
import { encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { FrameFeed } from "../../../../../protocols/redis/feed/frame_feed.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import {
  arraysOf,
  contentsOf,
  CUT,
  FakeChanges,
  fakeClient,
  fakeLibraries,
  FakeRack,
  librariesReply,
  listOf,
  MB,
  textOf,
} from "./fakes.ts";

function describe(header: FrameHeader, body: Uint8Array): string {
  if (header.type === "changes") return textOf(body);
  if (header.type === "keys") return `keys ${contentsOf(body)}`;
  return "reason" in header ? `${header.type}: ${header.reason}` : header.type;
}

/** The wall clock begins at 10000. */
function setUp(cursor?: string, settings: Partial<FakeRack> = {}) {
  const [clock, client] = [new SimClock(0, 10_000), fakeClient()];
  const [changes, rack] = [new FakeChanges(clock), Object.assign(new FakeRack(), settings)];
  const { store, libraries } = fakeLibraries(clock);
  const opened: (string | SnapshotCut)[] = [];
  const openChanges = (start: string | SnapshotCut) => (opened.push(start), changes);
  const logger = new RecordingLogger();
  const feed = new FrameFeed(client, cursor, { clock, logger, libraries, openChanges, openRack: () => rack });
  const headers: FrameHeader[] = [];
  /** The frames of the next `ms`, without those that have no changes. */
  const receive = async (ms = 200) => {
    await clock.run(ms);
    return arraysOf(client.take()).map(([text, body]) => {
      if (body === undefined) return text!;
      headers.push(JSON.parse(text!));
      return describe(headers.at(-1)!, encodeLatin1(body));
    }).filter((frame) => frame !== "");
  };
  return { clock, client, changes, rack, store, opened, feed, headers, logger, receive };
}

Deno.test("FrameFeed resumes at a cursor, and sends a frame for each point", async () => {
  const { changes, opened, headers, receive } = setUp("position digest");
  changes.add("FLUSHALL", "DEL a");
  assertEquals([await receive(0), opened], [["SELECT 0; FLUSHALL", "SELECT 0; DEL a"], ["position"]]);
  await receive(100);
  assertEquals(headers, [
    { type: "changes", time: 10_000, cursor: "point1 digest", deletions: 0, flush: "FLUSHALL" },
    { type: "changes", time: 10_000, cursor: "point2 digest", deletions: 1 },
    { type: "changes", time: 10_100, cursor: "point3 digest", deletions: 0 },
  ]);
  assertEquals([await receive(899), await receive(1)], [[], ["+PING"]]);
});

Deno.test("FrameFeed sends changed libraries, and has their digest in the cursor", async () => {
  const { store, headers, receive } = setUp("position");
  await receive(0);
  store.reply(librariesReply("code"));
  assertEquals(await receive(100), ["FUNCTION FLUSH; FUNCTION LOAD code"]);
  assertMatch(headers.map((header) => "cursor" in header && header.cursor).join(), /^point1,point2 \w{40}$/);
});

Deno.test("FrameFeed begins with a snapshot if it has no cursor", async () => {
  const { changes, rack, opened, receive } = setUp(undefined, { readiness: "busy" });
  assertEquals(await receive(), []);
  rack.readiness = "ready";
  changes.time = 10_200;
  changes.add("INCR a");
  assertEquals(await receive(), ["snapshot", "keys a", "SELECT 0; INCR a", "complete"]);
  assertEquals([opened, changes.aim, rack.isClosed], [[CUT], CUT, true]);
});

Deno.test("FrameFeed sends the changes up to the cut before a requested snapshot, one snapshot at a time", async () => {
  const { changes, feed, receive } = setUp("position");
  await receive(50);
  changes.add("INCR a", "INCR b");
  feed.requestSnapshot();
  feed.requestSnapshot();
  assertEquals(await receive(), ["SELECT 0; INCR a", "SELECT 0; INCR b", "snapshot", "keys a", "complete"]);
  feed.requestSnapshot();
  assertEquals(await receive(), ["snapshot", "complete"]);
});

Deno.test("FrameFeed completes a snapshot only when the changes have reached its end", async () => {
  const { changes, feed, headers, receive } = setUp("position");
  changes.lagMs = 500;
  await receive(0);
  feed.requestSnapshot();
  assertEquals([await receive(499), await receive(10)], [["snapshot", "keys a"], ["complete"]]);
  assertEquals(headers.at(-1), { type: "complete", time: 10_000 });
});

Deno.test("FrameFeed neither begins nor continues a snapshot while the changes lag", async () => {
  const { changes, feed, rack, receive } = setUp("position", { expectsKeys: true });
  const parts = rack.parts.splice(0);
  changes.lagMs = 1_001;
  await receive(0);
  feed.requestSnapshot();
  assertEquals(await receive(100), []);
  changes.lagMs = 0;
  assertEquals(await receive(), ["snapshot"]);
  changes.lagMs = 1_001;
  await receive(100);
  rack.parts.push(...parts, ...parts);
  assertEquals(await receive(50), []);
  changes.lagMs = 0;
  assertEquals(await receive(55), ["keys a", "keys a"]);
});

const abandoned: readonly (readonly [name: string, cause: (parts: ReturnType<typeof setUp>) => void, RegExp])[] = [
  ["a server denies CONFIG", ({ rack }) => rack.readiness = "denied", /^abandoned: .* CONFIG/],
  ["the cut is within a flush", ({ changes }) => changes.reachesCut = false, /^abandoned: a flush was running/],
  ["a node fails", ({ rack }) => rack.error = new Error("down"), /^snapshot,keys a,abandoned: down$/],
];
for (const [name, cause, frames] of abandoned) {
  Deno.test(`FrameFeed abandons a requested snapshot, and continues, if ${name}`, async () => {
    const parts = setUp("position");
    await parts.receive(0);
    cause(parts);
    parts.feed.requestSnapshot();
    assertMatch((await parts.receive()).join(), frames);
    parts.changes.add("INCR a");
    assertEquals([await parts.receive(), parts.rack.isClosed], [["SELECT 0; INCR a"], true]);
  });
}

Deno.test("FrameFeed ends, and logs the error, if an assert fails during a snapshot", async () => {
  const { feed, rack, logger, receive } = setUp("position");
  await receive(0);
  rack.error = new InvariantError("an example");
  feed.requestSnapshot();
  assertEquals([(await receive()).at(-1), feed.hasEnded], ["unavailable: invariant violated: an example", true]);
  assertMatch(logger.lines.join(), /^error: internal error, ending a feed: .*an example/);
});

Deno.test("FrameFeed ends if its first snapshot is denied", async () => {
  const { feed, receive } = setUp(undefined, { readiness: "denied" });
  assertMatch((await receive()).join(), /^refused: .* CONFIG/);
  assert(feed.hasEnded);
});

for (const [type, error] of [["gap", new FeedGap("why")], ["unavailable", new Error("why")]] as const) {
  Deno.test(`FrameFeed ends with one frame of type ${type}`, async () => {
    const { clock, client, changes, feed, rack, receive } = setUp("position");
    changes.error = error;
    assertEquals(await receive(), [`${type}: why`]);
    feed.end(new Error("again"));
    feed.requestSnapshot();
    assertEquals([await receive(1_000), clock.timerCount, rack.isFixed], [[], 0, false]);
    assertEquals([feed.hasEnded, client.isDrained, client.isClosed, changes.isClosed], [true, true, false, true]);
  });
}

Deno.test("FrameFeed sends nothing after its last frame, even during a snapshot", async () => {
  const { feed, receive, rack } = setUp("position", { expectsKeys: true });
  await receive(0);
  feed.requestSnapshot();
  await receive(20);
  feed.end(new Error("stopping"));
  assertEquals([await receive(), feed.hasEnded, rack.isClosed], [["unavailable: stopping"], true, true]);
});

Deno.test("FrameFeed ends with its connection", async () => {
  const { client, changes, feed, receive } = setUp("position");
  await receive(0);
  client.close();
  assertEquals([feed.hasEnded, await receive(), changes.isClosed], [true, [], true]);
});

Deno.test("FrameFeed sends a large frame in chunks, as the connection takes them", async () => {
  const { clock, client, changes } = setUp("position");
  const sizes: number[] = [];
  client.push = (_, length) => void sizes.push(client.outputBytes = length);
  changes.waiting.push(listOf(["SET", "a", new Uint8Array(1.5 * MB)]));
  await clock.run(200);
  assertEquals([sizes.slice(1), changes.reads], [[MB], 1]);
  client.outputBytes = 0;
  await clock.run(5);
  assertEquals([Math.round(sizes[2]! / MB * 10), sizes.slice(3)], [5, [2]]);
});

Deno.test("FrameFeed closes a connection that takes nothing for a minute", async () => {
  const { clock, client } = setUp("position");
  client.outputBytes = MB;
  await clock.run(0);
  clock.spend(59_990);
  await clock.run(10);
  assertEquals(client.isClosed, false);
  await clock.run(10);
  assertEquals(client.isClosed, true);
});
