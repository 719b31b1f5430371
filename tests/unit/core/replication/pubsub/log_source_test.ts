import { assertEquals, assertStrictEquals } from "@std/assert";
import { type Effect, EffectKind, type EntryId } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import type { Entry } from "../../../../../core/effects/log_entry.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import type { DeliveryRecord, RecordOf } from "../../../../../core/replication/messages/packets.ts";
import { LogSource } from "../../../../../core/replication/pubsub/log_source.ts";
import { FakeNode, id, logDependency, NEW, NEWER, OLD, progress, REMOTE } from "./fake_node.ts";
import { FakeReplica, LOG, published, write } from "./fake_replica.ts";

const PEER = 1;
const SESSION = 5;
const ENDED = Number.MAX_SAFE_INTEGER;

class Scene {
  readonly node = new FakeNode();
  readonly replica = new FakeReplica(this.node.clock);
  readonly memory = { bytes: 0, bytesMax: 100_000 };
  readonly source: LogSource;

  /** `load` fills the log before the source exists. */
  constructor(load: (replica: FakeReplica, now: number) => void = () => {}) {
    load(this.replica, this.node.now);
    this.source = this.replica.source = new LogSource(this.node, this.replica, this.memory);
  }
  follow(changes: Partial<RecordOf<"follow">> = {}): this {
    const { epoch } = this.replica.log.epoch;
    this.source.onFollow(PEER, {
      type: "follow",
      log: LOG,
      session: SESSION,
      epoch,
      cursor: undefined,
      since: 0,
      known: undefined,
      ...changes,
    });
    return this;
  }
  /** Begins a tail, and skips its first records. */
  tail(): this {
    this.follow().records();
    return this;
  }
  records(): DeliveryRecord[] {
    this.node.cluster.flush();
    return this.node.pushed.splice(0).map(([, record]) => record);
  }
  /** The records since the last call: an entry as its position and messages, a progress as its state. */
  sent(): string[] {
    return this.records().map((record) => {
      if (record.type === "entry") {
        return [record.id.position, ...record.frames.map((frame) => decode(frame))].join(" ");
      }
      if (record.type !== "progress") return record.type;
      return record.isFinal ? "final" : record.isCaughtUp ? "caught up" : "catching up";
    });
  }
  loseMajority(): void {
    Object.assign(this.replica.followers, { committed: 0, lacksMajority: true });
  }
  /** The position of the log's last dependency. */
  get dependency(): number | undefined {
    return this.node.dependencies.since(0)[0]?.position;
  }
  /** Logs a message as the primary does. */
  publish(text: string): void {
    this.replica.append(this.source.withDependencies(EffectList.of([published(text)])).decode());
  }
}

Deno.test("LogSource offers a tail as the primary, or with all entries of an ended log", () => {
  const cases = [
    { name: "the primary", offer: { epoch: NEW, isDegraded: false } },
    { name: "without a majority", isDegraded: true, offer: { epoch: NEW, isDegraded: true } },
    { name: "a follower", isPrimary: false },
    { name: "ended", isPrimary: false, isDegraded: true, isComplete: true, offer: { epoch: ENDED, isDegraded: false } },
    { name: "ended without all entries", isComplete: false },
  ];
  for (const { name, isPrimary = true, isDegraded, isComplete, offer } of cases) {
    const { node, replica, source } = new Scene();
    replica.isPrimary = isPrimary;
    replica.elect(NEW, isDegraded);
    if (isComplete !== undefined) source.ended(isComplete);
    source.onPoll(PEER);
    assertEquals(node.pushed, offer ? [[PEER, { type: "offer", at: node.now, log: LOG, ...offer }]] : [], name);
  }
});

Deno.test("LogSource begins a tail after the cursor, or else after the subscription", () => {
  const cases: [string, Partial<RecordOf<"follow">>, string[]][] = [
    ["from the start", {}, ["caught up", "1 a", "2 b", "3 c"]],
    ["a cursor", { cursor: [id(NEW, 2)] }, ["caught up", "3 c"]],
    ["a cursor takes precedence", { cursor: [], since: 1e9, known: id(NEW, 2) }, ["caught up", "1 a", "2 b", "3 c"]],
    ["a time", { since: 99_800 }, ["caught up", "2 b", "3 c"]],
    ["a known entry", { known: id(NEW, 2) }, ["caught up", "3 c"]],
    ["nothing new", { since: 100_000 }, ["caught up"]],
    ["the offer of another epoch", { epoch: OLD }, []],
  ];
  for (const [name, follow, sent] of cases) {
    const scene = new Scene((replica) => {
      for (const [i, text] of [..."abc"].entries()) replica.append(text, { timestamp: 99_700 + 100 * i });
    });
    assertEquals(scene.follow(follow).sent(), sent, name);
  }
});

Deno.test("LogSource counts a new entry as published on arrival, unless it is more than a second old", () => {
  const scene = new Scene();
  const { now } = scene.node;
  scene.replica.append("a", { timestamp: now - 1001 });
  scene.replica.append("b", { timestamp: now - 1000 });
  assertEquals(scene.follow({ since: now }).sent(), ["caught up", "2 b"]);
});

Deno.test("LogSource skips the entries that the cursor has from another order of merging", () => {
  const scene = new Scene();
  scene.replica.append("a");
  scene.replica.append("b", { id: id(REMOTE, 9) });
  assertEquals(scene.follow({ cursor: [id(REMOTE, 9)] }).sent(), ["caught up", "1 a"]);
});

Deno.test("LogSource reports that a tail has caught up once it has sent the earlier epochs", () => {
  const scene = new Scene((replica) => {
    replica.append("a");
    replica.append("b");
    replica.elect(NEWER);
  });
  assertEquals(scene.follow({ cursor: [id(NEW, 1)] }).records(), [
    progress(LOG, SESSION, { version: [id(NEW, 1)], isCaughtUp: false }),
    { type: "entry", log: LOG, session: SESSION, id: id(NEW, 2), dependencies: [], frames: [encode("b")] },
    progress(LOG, SESSION, { version: [id(NEW, 2)] }),
  ]);
});

Deno.test("LogSource takes the messages from an entry, but not the keyspace events of a merged one", () => {
  const [event, empty] = [published("event", true), published("")];
  const cases: [string, Effect[], Partial<Entry>, string[]][] = [
    ["messages and events", [write, published("a"), event], {}, ["1 a event"]],
    ["a merged entry", [published("a"), event], { operations: [] }, ["1 a"]],
    ["only writes", [write, published("SET"), { ...event, kind: EffectKind.Overwrite }, empty], {}, []],
  ];
  for (const [name, effects, changes, sent] of cases) {
    const scene = new Scene().tail();
    scene.replica.append(effects, changes);
    assertEquals(scene.sent(), sent, name);
  }
});

Deno.test("LogSource sends an entry when it is committed, and asks the followers for that at once", () => {
  const scene = new Scene();
  const { replica, source, node } = scene;
  replica.followers.committed = 0;
  replica.append("a");
  assertEquals([replica.rounds, node.cluster.scheduled.length], [0, 0]);
  scene.tail();
  replica.append("b");
  replica.append("c");
  assertEquals([replica.rounds, node.cluster.scheduled.length, scene.sent()], [2, 1, []]);
  replica.followers.committed = 2;
  source.wake();
  assertEquals(scene.sent(), ["1 a", "2 b"]);
});

Deno.test("LogSource sends without a majority only up to a write that needs none", () => {
  const cases: [string, Partial<Entry>, string[]][] = [
    ["a write at a quorum", {}, []],
    ["a write at dc_one", { isRepliedEarly: true }, ["1 a", "2 b"]],
    ["an expiration", { request: undefined }, ["1 a", "2 b"]],
  ];
  for (const [name, changes, sent] of cases) {
    const scene = new Scene().tail();
    scene.loseMajority();
    scene.replica.append("a");
    scene.replica.append("b", changes);
    scene.replica.append("c");
    assertEquals(scene.sent(), sent, name);
  }
});

Deno.test("LogSource waits while the outbox has no room", () => {
  const scene = new Scene().tail();
  scene.node.full.add(PEER);
  scene.replica.append("a");
  scene.source.update(scene.node.now);
  assertEquals(scene.sent(), []);
  scene.node.full.clear();
  scene.source.update(scene.node.now);
  assertEquals(scene.sent(), ["1 a", "caught up"]);
});

Deno.test("LogSource omits an unwanted entry only if the next one stands for it at once", () => {
  const cases: [string, (scene: Scene) => void, string[]][] = [
    ["the next one follows", ({ replica }) => replica.append("b"), ["2 b"]],
    ["there is none", () => {}, ["1"]],
    ["it isn't committed", ({ replica }) => (replica.followers.committed = 1, replica.append("b")), ["1"]],
    ["it has another epoch", ({ replica }) => replica.append("b", { id: id(REMOTE, 9) }), ["1", "9 b"]],
    ["it has dependencies", (scene) => (scene.node.dependencies.add(logDependency(8, OLD, 1)), scene.publish("b")), [
      "1",
      "2 b",
    ]],
  ];
  for (const [name, addNext, sent] of cases) {
    const scene = new Scene().tail();
    scene.replica.append("unwanted");
    addNext(scene);
    assertEquals(scene.sent(), sent, name);
  }
});

Deno.test("LogSource logs the dependencies of other sources with the next message, and again in each epoch", () => {
  const scene = new Scene().tail();
  const { node, replica, source } = scene;
  const dependency = logDependency(8, OLD, 1);
  const isUnchanged = (effects: EffectList) => assertStrictEquals(source.withDependencies(effects), effects);
  const dependencies = () => scene.records().flatMap((record) => record.type === "entry" ? [record.dependencies] : []);
  node.dependencies.add(dependency);
  isUnchanged(EffectList.of([write]));
  scene.publish("a");
  assertEquals(scene.records(), [{
    type: "entry",
    log: LOG,
    session: SESSION,
    id: id(NEW, 1),
    dependencies: [dependency],
    frames: [encode("a")],
  }]);
  isUnchanged(EffectList.of([published("b")]));
  replica.elect(NEWER);
  scene.publish("c");
  scene.follow({ cursor: [id(NEW, 1)] });
  assertEquals(dependencies(), [[dependency]]);
});

Deno.test("LogSource makes only the entries of its own datacenter dependencies", () => {
  const { node, replica, source } = new Scene();
  replica.append("a");
  replica.append("b", { id: id(NEWER + 64, 9) });
  source.acknowledge(2);
  assertEquals(node.dependencies.since(0), [logDependency(LOG, NEW, 1)]);
});

Deno.test("LogSource makes an entry a dependency only when a subscriber or a client can learn of it", () => {
  const cases: [string, (scene: Scene) => void, number | undefined][] = [
    ["it waits for a majority", () => {}, undefined],
    ["it is committed", ({ replica }) => replica.followers.committed = 1, 1],
    ["it is acknowledged", ({ source }) => source.acknowledge(1), 1],
    ["a write at dc_one follows", ({ replica }) => replica.append("c", { isRepliedEarly: true }), 3],
    ["the log ends", ({ source }) => source.ended(false), 2],
    ["it was dropped", ({ source, node }) => (source.update(node.now + 30_000), source.acknowledge(2)), 2],
    ["it was discarded", ({ source }) => (source.truncated(1), source.acknowledge(2)), 1],
    ["it was dropped and discarded", ({ source, node }) => {
      source.unfollow(PEER);
      source.update(node.now + 30_000);
      source.truncated(0);
      source.acknowledge(2);
    }, undefined],
  ];
  for (const [name, change, dependency] of cases) {
    const scene = new Scene().tail();
    scene.replica.followers.committed = 0;
    for (const text of "ab") scene.replica.append(text);
    change(scene);
    scene.records();
    assertEquals(scene.dependency, dependency, name);
  }
});

Deno.test("LogSource makes an entry a dependency that has replaced a discarded one", () => {
  const scene = new Scene();
  const { replica, source } = scene;
  replica.append("discarded", { isRepliedEarly: true });
  source.truncated(replica.log.end = 0);
  replica.elect(NEWER);
  replica.append("a");
  source.acknowledge(1);
  assertEquals(scene.node.dependencies.since(0), [logDependency(LOG, NEWER, 1)]);
});

Deno.test("LogSource withholds replies from the first message that it can't send yet, if it has a tail", () => {
  const scene = new Scene();
  const { replica, source } = scene;
  replica.followers.committed = 0;
  for (const content of ["a", [write], "b"]) replica.append(content);
  assertEquals(source.withheldFrom, Infinity);
  scene.tail();
  const from = [0, 1, 2, 3].map((committed) => (replica.followers.committed = committed, source.withheldFrom));
  assertEquals(from, [1, 3, 3, Infinity]);
});

Deno.test("LogSource still sends what was committed when the majority is lost", () => {
  const scene = new Scene();
  scene.replica.append("a");
  scene.source.update(scene.node.now);
  scene.loseMajority();
  scene.replica.append("b");
  assertEquals(scene.follow().sent(), ["caught up", "1 a"]);
});

Deno.test("LogSource keeps its messages until after an outage or a pause", () => {
  for (const wasPaused of [false, true]) {
    const scene = new Scene().tail();
    const { replica, source, node: { now } } = scene;
    Object.assign(replica.followers, { committed: 0, lacksMajority: !wasPaused });
    replica.append("a");
    source.update(now + 60_000, wasPaused);
    Object.assign(replica.followers, { committed: 1, lacksMajority: false });
    source.update(now + 89_000);
    assertEquals(scene.sent().filter((record) => record !== "caught up"), ["1 a"]);
    source.update(now + 90_000);
    assertEquals(scene.memory.bytes, 0);
  }
});

Deno.test("LogSource ends a tail with its epoch, its entries or its session", () => {
  const cases: [string, (scene: Scene) => void, boolean][] = [
    ["a new epoch", ({ replica }) => replica.elect(NEWER), true],
    ["no longer the primary", ({ replica }) => replica.isPrimary = false, true],
    ["truncated", ({ source }) => source.truncated(0), true],
    ["ended without all entries", ({ source }) => source.ended(false), true],
    ["unfollowed", ({ source }) => source.unfollow(PEER, SESSION), true],
    ["the peer has left", ({ source }) => source.unfollow(PEER), true],
    ["an earlier session is unfollowed", ({ source }) => source.unfollow(PEER, SESSION - 1), false],
  ];
  for (const [name, change, ends] of cases) {
    const scene = new Scene().tail();
    change(scene);
    scene.replica.append("a");
    assertEquals(scene.sent(), ends ? [] : ["1 a"], name);
  }
});

Deno.test("LogSource forgets truncated entries, and that they needed no majority", () => {
  const scene = new Scene();
  const { replica, source } = scene;
  scene.loseMajority();
  replica.append("a", { isRepliedEarly: true });
  replica.append("discarded", { isRepliedEarly: true });
  source.truncated(replica.log.end = 1);
  replica.append("b");
  assertEquals(scene.follow().sent(), ["caught up", "1 a"]);
  Object.assign(replica.followers, { committed: 2, lacksMajority: false });
  source.wake();
  assertEquals(scene.sent(), ["2 b"]);
});

Deno.test("LogSource sends the rest of an ended log, and then ends the tail", () => {
  const scene = new Scene();
  scene.replica.followers.committed = 0;
  scene.replica.append("a");
  scene.tail().source.ended(true);
  assertEquals([scene.sent(), scene.source.endedAt], [["1 a", "final"], scene.node.now]);
  scene.source.wake();
  assertEquals(scene.sent(), []);
  assertEquals(scene.follow({ epoch: ENDED }).sent(), ["catching up", "1 a", "final"]);
});

Deno.test("LogSource doesn't finish the tail of an earlier epoch when the log ends", () => {
  const scene = new Scene().tail();
  scene.replica.elect(NEWER);
  scene.source.ended(true);
  assertEquals(scene.sent(), []);
});

Deno.test("LogSource refuses a tail that needs messages from before a restart or a resync", () => {
  const base = { version: [id(OLD, 4)], timestamp: 99_000 };
  const restarted = new Scene(({ log }) => log.base = base);
  const resynced = new Scene();
  resynced.replica.append("replaced");
  resynced.source.replaced(base);
  for (const scene of [restarted, resynced]) {
    scene.replica.log.version.addAll(base.version);
    assertEquals(scene.follow({ since: 99_001 }).sent(), ["caught up"]);
    assertEquals(scene.follow({ cursor: [id(OLD, 4)] }).sent(), ["caught up"]);
    assertEquals(scene.follow({ since: 99_000 }).sent(), ["lacking"]);
    scene.follow({ cursor: [id(OLD, 3)] }).replica.append("a");
    assertEquals(scene.records(), [{ type: "lacking", log: LOG, session: SESSION, version: base.version }]);
  }
});

Deno.test("LogSource refuses to continue a tail that has fallen behind the backlog", () => {
  const scene = new Scene().tail();
  scene.node.full.add(PEER);
  scene.replica.append("a");
  scene.source.update(scene.node.now + 30_000);
  scene.node.full.clear();
  assertEquals([scene.sent(), scene.memory.bytes], [["lacking"], 0]);
});

Deno.test("LogSource.update() advances a cursor over writes without messages, once", () => {
  const scene = new Scene().tail();
  scene.replica.append([write]);
  scene.source.update(scene.node.now);
  scene.source.update(scene.node.now);
  assertEquals(scene.records(), [progress(LOG, SESSION, { version: [id(NEW, 1)] })]);
});

Deno.test("LogSource answers a recall with exactly the missing messages, if it has them all", () => {
  const scene = new Scene((replica) => {
    replica.isPrimary = false;
    replica.log.base = { version: [id(NEW, 1)], timestamp: 0 };
    replica.log.after = replica.log.end = 1;
    for (const text of "bcde") replica.append(text);
  });
  const cases = [
    { name: "it has them", from: 2, to: 4, sent: ["3 c", "4 d", "catching up"] },
    { name: "it has dropped one", from: 0, to: 4, sent: ["lacking"] },
    { name: "it is behind", from: 2, to: 6, sent: ["lacking"] },
  ];
  for (const { name, from, to, sent } of cases) {
    scene.source.onRecall(PEER, {
      type: "recall",
      log: LOG,
      session: SESSION,
      cursor: [id(NEW, from)],
      version: [id(NEW, to)],
    });
    assertEquals(scene.sent(), sent, name);
  }
});

Deno.test("LogSource warns if a former primary's server may not have sent its last keyspace events", () => {
  const cases: [string, EntryId[] | undefined, boolean, boolean][] = [
    ["the cursor lacks its last write", [id(OLD, 1)], true, true],
    ["the cursor has it", [id(OLD, 2)], true, false],
    ["a new subscriber", undefined, true, false],
    ["the events are in the log", [id(OLD, 1)], false, false],
  ];
  for (const [name, cursor, deletesExpired, lacksEvents] of cases) {
    const scene = new Scene();
    const version = [id(OLD, 2), id(REMOTE, 1), id(NEW, 3)];
    scene.replica.datastore.deletesExpired = deletesExpired;
    scene.replica.log.version.addAll(version);
    assertEquals(scene.follow({ cursor }).records(), [progress(LOG, SESSION, { version, lacksEvents })], name);
  }
});
