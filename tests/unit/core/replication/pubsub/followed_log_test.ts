import { assertEquals } from "@std/assert";
import type { EntryId } from "../../../../../core/effects/effect.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import type { Dependency, RecordOf } from "../../../../../core/replication/messages/packets.ts";
import { FollowedLog } from "../../../../../core/replication/pubsub/followed_log.ts";
import { TICK_MS } from "../../../../../core/replication/pubsub/delivery_node.ts";
import { FakeNode, id, logDependency, NEW, NEWER, OLD, progress, REMOTE, TIMEOUT_MS } from "./fake_node.ts";

const LOG = 7;
const MISSING = logDependency(9, OLD, 1);

/** A log with the replicas 1, 2 and 3. Records belong to the last tail that the node has asked for. */
class Scene {
  readonly node = new FakeNode();
  readonly log: FollowedLog;
  readonly losses = this.node.subscribers.losses;

  constructor(isNew = false) {
    this.log = new FollowedLog(LOG, this.node, isNew);
    this.node.lanes.start([]);
    this.know(undefined, 0);
    this.polls(TICK_MS);
  }
  know(primary: number | undefined, epoch: number): void {
    this.node.cluster.known.set(LOG, { replicas: [1, 2, 3], primary, epoch });
  }
  /** Returns the peers that are polled in this time. */
  polls(ms: number): number[] {
    for (let i = 0; i < ms; i += TICK_MS) this.log.tick();
    return this.node.pushed.splice(0).flatMap(([peer, { type }]) => type === "poll" ? peer : []);
  }
  /** Returns true if the offer is accepted. */
  offer(peer: number, epoch: number, isDegraded = false): boolean {
    const { session } = this.node;
    this.log.onOffer(peer, { type: "offer", at: 5000, log: LOG, epoch, isDegraded });
    return this.node.session > session;
  }
  entry(id: EntryId, texts: string[], dependencies: Dependency[] = []): void {
    this.log.receive({
      type: "entry",
      log: LOG,
      session: this.node.session,
      id,
      dependencies,
      frames: texts.map(encode),
    });
  }
  progress(changes: Partial<RecordOf<"progress">> = {}): boolean {
    return this.log.receive(progress(LOG, this.node.session, changes));
  }
  lack(...version: EntryId[]): void {
    this.log.receive({ type: "lacking", log: LOG, session: this.node.session, version });
  }
}

Deno.test("FollowedLog polls the replicas that have room every 100 ms, even after the log has ended", () => {
  const scene = new Scene();
  assertEquals([scene.polls(50), scene.polls(50), scene.log.endedMs], [[], [1, 2, 3], 0]);
  scene.node.full.add(2);
  scene.node.cluster.known.clear();
  assertEquals([scene.polls(200), scene.log.endedMs], [[1, 3, 1, 3], 200]);
});

Deno.test("FollowedLog stops polling only while the known primary tails it, or after the last message", () => {
  const cases = [
    { name: "the primary tails", report: {}, polls: false },
    { name: "it is catching up", report: { isCaughtUp: false }, polls: false },
    { name: "it hasn't answered", polls: true },
    { name: "another replica is the primary", report: {}, primary: 2, polls: true },
    { name: "it has a later epoch", report: {}, epoch: NEW, polls: true },
    { name: "it has no majority", report: {}, isDegraded: true, polls: true },
    { name: "the tail is complete", report: { isFinal: true }, primary: 2, polls: false },
  ];
  for (const { name, report, primary = 1, epoch = OLD, isDegraded, polls } of cases) {
    const scene = new Scene();
    scene.know(primary, epoch);
    scene.offer(1, OLD, isDegraded);
    if (report !== undefined) scene.progress(report);
    assertEquals(scene.polls(100).length > 0, polls, name);
  }
});

Deno.test("FollowedLog leaves a tail only for a better one, or after a timeout of doubt", () => {
  const cases: {
    name: string;
    isDegraded?: boolean;
    ms?: number;
    offer: [number, number, boolean?];
    accepts: boolean;
  }[] = [
    { name: "a later epoch", offer: [2, NEWER], accepts: true },
    { name: "an earlier epoch", offer: [2, OLD], accepts: false },
    { name: "a later epoch without a majority", offer: [2, NEWER, true], accepts: false },
    { name: "the same peer, which has lost its majority", offer: [1, NEWER, true], accepts: true },
    { name: "an earlier epoch that has a majority", isDegraded: true, offer: [2, OLD], accepts: true },
    { name: "a later epoch, both without a majority", isDegraded: true, offer: [2, NEWER, true], accepts: true },
    { name: "a worse one before the timeout", ms: TIMEOUT_MS - TICK_MS, offer: [2, OLD], accepts: false },
    { name: "a worse one after the timeout", ms: TIMEOUT_MS, offer: [2, OLD], accepts: true },
    { name: "the current tail after the timeout", ms: TIMEOUT_MS, offer: [1, NEW], accepts: false },
  ];
  for (const { name, isDegraded, ms = 0, offer, accepts } of cases) {
    const scene = new Scene();
    scene.offer(1, NEW, isDegraded);
    scene.progress();
    scene.polls(ms);
    assertEquals(scene.offer(...offer), accepts, name);
  }
});

Deno.test("FollowedLog asks again after a timeout without an answer, and trusts a tail that sends", () => {
  const scene = new Scene();
  assertEquals([scene.offer(1, NEW), scene.offer(1, NEW)], [true, false]);
  scene.polls(TIMEOUT_MS);
  assertEquals(scene.offer(1, NEW), true);
  scene.polls(TIMEOUT_MS);
  scene.progress();
  assertEquals(scene.offer(2, OLD), false);
});

Deno.test("FollowedLog presents its cursor to the next primary, and ignores the former tail", () => {
  const scene = new Scene();
  const { node, log } = scene;
  const known = logDependency(LOG, OLD, 1);
  node.lanes.start([known]);
  node.followedMs = 1200.5;
  scene.offer(1, OLD);
  assertEquals(log.hasBegun, false);
  scene.entry(id(OLD, 2), []);
  assertEquals(log.hasBegun, true);
  scene.progress({ version: [id(REMOTE, 4)] });
  scene.offer(2, NEW);
  const follow = { type: "follow", log: LOG, since: 3799, known } as const;
  assertEquals(node.pushed, [
    [1, { ...follow, session: 1, epoch: OLD, cursor: undefined }],
    [2, { ...follow, session: 2, epoch: NEW, cursor: [id(OLD, 2), id(REMOTE, 4)] }],
  ]);
  assertEquals([log.receive(progress(LOG, 1)), log.receive(progress(LOG, 2))], [false, true]);
});

Deno.test("FollowedLog abandons a tail with a gap, unless it is complete", () => {
  const scene = new Scene();
  const { node, log } = scene;
  node.cluster.paused.add(1);
  scene.offer(1, OLD);
  log.onGap(2);
  assertEquals([scene.progress(), log.isPaused, log.isFinished], [true, true, false]);
  log.onGap(1);
  assertEquals([scene.progress(), log.isPaused], [false, false]);
  scene.offer(1, OLD);
  scene.progress({ isFinal: true });
  log.onGap(1);
  assertEquals([scene.offer(2, NEW), log.isFinished], [false, true]);
});

Deno.test("FollowedLog delivers an entry after its dependencies, and makes reads wait for its write", () => {
  const scene = new Scene();
  const { node, log } = scene;
  scene.offer(1, OLD);
  scene.entry(id(OLD, 1), ["a", "SET", "b"], [MISSING]);
  scene.entry(id(OLD, 2), []);
  scene.progress({ version: [id(OLD, 5)] });
  assertEquals([node.subscribers.delivered, log.hasDelivered(id(OLD, 1))], [[], false]);
  node.isDelivered = () => true;
  node.lanes.advance();
  assertEquals([node.subscribers.delivered, node.cluster.reads], [["a", "b"], [[LOG, id(OLD, 1)]]]);
  assertEquals([log.hasDelivered(id(OLD, 5)), log.hasDelivered(id(OLD, 6))], [true, false]);
  scene.entry(id(OLD, 6), ["c"]);
  assertEquals([log.hasDelivered(id(OLD, 6)), scene.losses], [true, []]);
});

Deno.test("FollowedLog gives up the entries of earlier epochs once a primary that must have them has caught up", () => {
  const cases = [
    { name: "caught up", settles: true },
    { name: "catching up", isCaughtUp: false, settles: false },
    { name: "without a majority", isDegraded: true, settles: false },
    { name: "without a majority, which writes don't need", isDegraded: true, needsQuorum: false, settles: true },
  ];
  for (const { name, isCaughtUp = true, isDegraded, needsQuorum = true, settles } of cases) {
    const scene = new Scene();
    scene.node.cluster.needsQuorum = needsQuorum;
    scene.offer(1, NEW, isDegraded);
    scene.progress({ isCaughtUp });
    assertEquals([id(OLD, 9), id(NEW, 9)].map((each) => scene.log.hasDelivered(each)), [settles, false], name);
  }
});

Deno.test("FollowedLog passes a discarded entry once all entries before it are delivered", () => {
  const cases = [
    { name: "a later entry waits", next: id(NEW, 2), isDelivered: true },
    { name: "the primary may still send it", next: id(NEW, 2), isCaughtUp: false, isDelivered: false },
    { name: "an earlier entry waits", next: id(OLD, 1), isDelivered: false },
    { name: "only an entry of another datacenter waits", next: id(REMOTE, 9), isDelivered: true },
    { name: "it wasn't discarded", next: id(NEW, 3), version: [id(OLD, 2)], isDelivered: false },
  ];
  for (const { name, next, isCaughtUp = true, version = [], isDelivered } of cases) {
    const scene = new Scene();
    scene.offer(1, NEW);
    scene.entry(next, ["a"], [MISSING]);
    scene.progress({ isCaughtUp, version });
    assertEquals(scene.log.hasDelivered(id(OLD, 2)), isDelivered, name);
  }
});

Deno.test("FollowedLog asks each other replica for the messages that the primary lacks, then gives up", () => {
  const scene = new Scene();
  scene.offer(1, NEW);
  scene.progress({ version: [id(OLD, 1)] });
  scene.node.pushed.length = 0;
  for (let i = 0; i < 2; i++) scene.lack(id(OLD, 3));
  const recall = { type: "recall", log: LOG, cursor: [id(OLD, 1)], version: [id(OLD, 3)] } as const;
  assertEquals([scene.node.pushed, scene.losses], [
    [[2, { ...recall, session: 2 }], [3, { ...recall, session: 3 }]],
    [],
  ]);
  scene.lack(id(OLD, 3));
  assertEquals(scene.losses, ["no replica has the messages that this node missed"]);
});

Deno.test("FollowedLog skips a replica that ignores a recall, and returns to the primary after an answer", () => {
  const scene = new Scene();
  const askPrimary = () => {
    assertEquals(scene.offer(1, NEW), true);
    scene.lack(id(OLD, 3));
    return scene.node.pushed.at(-1)![0];
  };
  scene.offer(1, OLD);
  scene.progress();
  assertEquals(askPrimary(), 2);
  scene.polls(TIMEOUT_MS);
  assertEquals(askPrimary(), 3);
  scene.progress({ isCaughtUp: false });
  assertEquals([askPrimary(), scene.losses], [2, []]);
});

Deno.test("FollowedLog recalls all messages of a log that began while the node was listening", () => {
  const scene = new Scene(true);
  scene.offer(1, NEW);
  scene.lack(id(OLD, 3));
  const recall = { type: "recall", log: LOG, session: 2, cursor: [], version: [id(OLD, 3)] } as const;
  assertEquals([scene.node.pushed.at(-1), scene.losses], [[2, recall], []]);
});

Deno.test("FollowedLog can't recall messages without a cursor, and reports lost keyspace events", () => {
  const scene = new Scene();
  scene.offer(1, NEW);
  scene.lack(id(OLD, 3));
  scene.progress({ lacksEvents: true });
  assertEquals(scene.losses, [
    "no replica has the messages that this node missed",
    "events: a former primary may not have sent its last events",
  ]);
});

Deno.test("FollowedLog disconnects the subscribers if both sides of a partition have published", () => {
  const cases = [
    { name: "both sides", isLost: true },
    { name: "the minority only passed on an earlier message", first: id(OLD, 1), isLost: false },
    { name: "the first primary had a majority", isDegraded: false, isLost: false },
    { name: "the majority's entry has no message", texts: [], isLost: false },
    { name: "the next primary continues the minority's entries", second: id(NEW, 2), isLost: false },
    { name: "the next primary has caught up", isCaughtUp: true, isLost: false },
  ];
  for (const { name, isDegraded = true, first = id(NEW, 1), second = id(NEWER, 2), texts = ["b"], ...rest } of cases) {
    const scene = new Scene();
    scene.offer(1, NEW, isDegraded);
    scene.entry(first, ["a"]);
    scene.progress();
    scene.offer(2, NEWER);
    scene.progress({ isCaughtUp: rest.isCaughtUp ?? false });
    scene.entry(second, texts);
    assertEquals(scene.losses, rest.isLost ? ["two primaries have published during a partition"] : [], name);
  }
});

Deno.test("two logs don't wait for each other because of an entry that a failover has discarded", () => {
  const node = new FakeNode();
  const { lanes, subscribers: { delivered } } = node;
  const logs = [0, 1, 2].map((id) => new FollowedLog(id, node));
  node.isDelivered = (dependency) => logs[dependency.source]!.hasDelivered(dependency);
  node.nextSession = () => 1;
  lanes.start([]);
  logs.forEach((each, log) => each.onOffer(0, { type: "offer", at: 0, log, epoch: NEW, isDegraded: false }));
  const receive = (text: string, id: Dependency, ...dependencies: Dependency[]) => {
    logs[id.source]!.receive({ type: "entry", log: id.source, session: 1, id, dependencies, frames: [encode(text)] });
    lanes.advance();
  };

  receive("committed", logDependency(0, OLD, 1), logDependency(2, NEW, 1));
  receive("after the discarded entry", logDependency(1, NEW, 1), logDependency(0, OLD, 2));
  receive("of the next primary", logDependency(0, NEW, 2), logDependency(1, NEW, 1));
  logs[0]!.receive(progress(0, 1, { version: [id(OLD, 1), id(NEW, 2)] }));
  lanes.advance();
  assertEquals(delivered, [], "the discarded entry also stands for those before it");
  receive("first", logDependency(2, NEW, 1));
  assertEquals(delivered, ["first", "committed", "after the discarded entry", "of the next primary"]);
});
