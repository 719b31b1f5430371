import { assertEquals, assertStrictEquals } from "@std/assert";
import { noSink } from "../../../../../core/pipeline/reply.ts";
import { Dependencies, DEPENDENCY_MS } from "../../../../../core/replication/messages/dependencies.ts";
import {
  type Batch,
  type DeliveryRecord,
  Loss,
  type Packet,
} from "../../../../../core/replication/messages/packets.ts";
import { MessageDelivery } from "../../../../../core/replication/pubsub/message_delivery.ts";
import { TICK_MS } from "../../../../../core/replication/pubsub/delivery_node.ts";
import { RecordingSink } from "../../../../support/recording_sink.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import {
  BYTES_MAX,
  codec,
  FakeCluster,
  FakeSubscribers,
  id,
  logDependency,
  message,
  messageRecord,
  NEW,
  outboxDependency,
  PROCESS,
  progress,
  TIMEOUT_MS,
} from "./fake_node.ts";
import { FakeReplica, LOG } from "./fake_replica.ts";

/** The delivery of peer 0. The test plays the other nodes. */
class Scene {
  readonly clock = new SimClock(100_000);
  readonly cluster = new FakeCluster();
  readonly subscribers = new FakeSubscribers();
  readonly tick = { now: this.clock.now(), begin: () => this.tick.now = this.clock.now() };
  readonly delivery: MessageDelivery;
  readonly busy: { throttles(): boolean }[] = [];
  readonly #counts = new Map<number, number>();

  constructor() {
    const { clock, cluster, subscribers, tick } = this;
    this.delivery = new MessageDelivery({
      process: PROCESS,
      timeoutMs: TIMEOUT_MS,
      bytesMax: BYTES_MAX,
      dependencies: new Dependencies(),
      onBusy: (outbox) => this.busy.push(outbox),
      clock,
      cluster,
      subscribers,
      tick,
      codec,
    });
  }
  /** Receives the next records of a peer's outbox. */
  receive(peer: number, ...records: DeliveryRecord[]): void {
    const after = this.#counts.get(peer) ?? 0;
    this.#counts.set(peer, after + records.length);
    this.delivery.receive(peer, packet(peer, { batch: batch({ after, records }) }));
  }
  ack(peer: number, received: number, process = PROCESS): void {
    this.delivery.receive(
      peer,
      packet(peer, { ack: { process, received, delivered: received, counts: [], probe: 0 } }),
    );
  }
  records(): [peer: number, DeliveryRecord][] {
    this.cluster.flush();
    return this.cluster.sent.splice(0).flatMap(([peer, { batch }]) =>
      batch?.records.map((record): [number, DeliveryRecord] => [peer, record]) ?? []
    );
  }
  /** The records since the last call, as `peer: type`. */
  sent(): string[] {
    return this.records().map(([peer, { type }]) => `${peer}: ${type}`);
  }
  /** Calls `update` after a time without ticks. */
  update(afterMs: number, members: number[] = []): void {
    this.clock.spend(afterMs);
    this.tick.begin();
    this.delivery.update(members);
  }
  addReplica(): FakeReplica {
    const replica = new FakeReplica(this.clock);
    replica.source = this.delivery.sourceOf(replica);
    return replica;
  }
  useLog(primary: number): void {
    this.cluster.logs = [LOG];
    this.cluster.known.set(LOG, { replicas: [primary], primary, epoch: NEW });
  }
}
function packet(peer: number, changes: Partial<Packet>): Packet {
  return { from: 10 + peer, to: 10, process: PROCESS + peer, batch: undefined, ack: undefined, ...changes };
}
function batch(changes: Partial<Batch>): Batch {
  return { base: 0, lost: undefined, after: 0, records: [], probe: 0, ...changes };
}
const poll = { type: "poll", log: LOG } as const;
const offer = { type: "offer", at: 0, log: LOG, epoch: NEW, isDegraded: false } as const;
const follow = { type: "follow", log: LOG, session: 1, epoch: NEW, cursor: [], since: 0, known: undefined } as const;

Deno.test("MessageDelivery acknowledges its own packets on their route, and relays others one hop", () => {
  const cases = [
    { name: "direct", route: 1, from: 11, to: 10, sent: [[1, 10, 11]] },
    { name: "through a relay", route: 2, from: 11, to: 10, sent: [[2, 10, 11]] },
    { name: "from an unknown node", route: 2, from: 99, to: 10, sent: [] },
    { name: "for another node", route: 1, from: 11, to: 13, sent: [[3, 11, 13]] },
    { name: "for another node, already relayed", route: 2, from: 11, to: 13, sent: [] },
    { name: "for an unknown node", route: 1, from: 11, to: 99, sent: [] },
  ];
  for (const { name, route, from, to, sent } of cases) {
    const { delivery, cluster } = new Scene();
    delivery.receive(route, packet(1, { from, to, batch: batch({}) }));
    cluster.flush();
    assertEquals(cluster.sent.map(([route, { from, to }]) => [route, from, to]), sent, name);
  }
});

Deno.test("MessageDelivery takes only the acknowledgements for this process, and learns the peer's from them", () => {
  const scene = new Scene();
  const outbox = scene.delivery.routeTo(1);
  assertStrictEquals(scene.delivery.routeTo(1), outbox);
  scene.delivery.push(1, poll);
  scene.ack(1, 1, PROCESS - 1);
  assertEquals([outbox.isIdle, outbox.process], [false, undefined]);
  scene.ack(1, 1);
  assertEquals([outbox.isIdle, outbox.process], [true, PROCESS + 1]);
});

Deno.test("MessageDelivery reports an outbox that throttles its publishers", () => {
  const { delivery, busy } = new Scene();
  for (const target of [1, 2]) delivery.routeTo(1).send(message("x".repeat(BYTES_MAX)), new RecordingSink(), target, 0);
  assertEquals(busy.map((outbox) => outbox.throttles()), [true]);
});

Deno.test("MessageDelivery.opened() probes a busy outbox, and learns of a restart", () => {
  const scene = new Scene();
  const { delivery, cluster } = scene;
  delivery.push(1, poll);
  cluster.processes.set(1, 555);
  for (const peer of [1, 2]) delivery.opened(peer);
  assertEquals([cluster.sent.map(([route, { batch }]) => [route, batch?.probe]), delivery.routeTo(1).process], [
    [[1, 1]],
    555,
  ]);
});

Deno.test("MessageDelivery ticks only while an outbox is busy, and counts the peers that are behind", () => {
  const scene = new Scene();
  const { delivery, cluster, clock } = scene;
  cluster.conditions.set(2, "down");
  for (const peer of [1, 2]) delivery.push(peer, poll);
  scene.sent();
  clock.advance(300);
  assertEquals([cluster.sent.map(([route]) => route), delivery.behindCount, delivery.now], [[1], 1, clock.now()]);
  for (const peer of [1, 2]) scene.ack(peer, 1);
  clock.advance(TICK_MS);
  assertEquals([clock.timerCount, delivery.behindCount], [0, 0]);
});

Deno.test("MessageDelivery delivers the messages of its own log through the loopback", () => {
  const scene = new Scene();
  const { delivery, cluster, subscribers } = scene;
  const replica = scene.addReplica();
  scene.useLog(0);
  replica.append("before the subscription");
  replica.source!.acknowledge(1);
  delivery.listen();
  let isListening = false;
  delivery.whenListening(() => isListening = true);
  assertEquals(isListening, false);
  cluster.flush();
  assertEquals(isListening, true);
  replica.append("a");
  replica.source!.acknowledge(2);
  assertEquals(delivery.holds(message("b")), true);
  cluster.flush();
  assertEquals([subscribers.delivered, cluster.sent], [["a", "b"], []]);
});

Deno.test("MessageDelivery passes the requests of followers to the source of their log", () => {
  const scene = new Scene();
  const replica = scene.addReplica();
  scene.receive(1, poll, follow, { ...poll, log: LOG + 1 });
  assertEquals(scene.sent(), ["1: offer", "1: progress"]);
  scene.receive(1, { type: "unfollow", log: LOG, session: 1 });
  replica.append("a");
  scene.receive(2, { type: "recall", log: LOG, session: 1, cursor: [], version: [id(NEW, 1)] });
  assertEquals(scene.sent(), ["2: entry", "2: progress"]);
});

Deno.test("MessageDelivery resumes a tail when its outbox has room again, and reports its progress", () => {
  const scene = new Scene();
  const replica = scene.addReplica();
  replica.append("x".repeat(BYTES_MAX / 16));
  replica.append("b");
  scene.receive(1, follow);
  assertEquals(scene.sent(), ["1: progress", "1: entry"]);
  scene.ack(1, 2);
  assertEquals(scene.sent(), ["1: entry"]);
  replica.log.end++;
  scene.update(199);
  assertEquals(scene.sent(), []);
  scene.update(1);
  assertEquals(scene.sent(), ["1: progress"]);
});

Deno.test("MessageDelivery ends the tails of a replaced source, and forgets an ended one", () => {
  const scene = new Scene();
  const former = scene.addReplica();
  scene.receive(1, follow);
  const { source } = scene.addReplica();
  former.append("a");
  assertEquals(scene.sent(), ["1: progress"]);
  source!.ended(true);
  for (const [ms, sent] of [[DEPENDENCY_MS, ["2: offer"]], [200, []]] as const) {
    scene.update(ms);
    scene.receive(2, poll);
    assertEquals(scene.sent(), [...sent]);
  }
});

Deno.test("MessageDelivery follows the logs of a new ring, and cancels a tail that has a gap", () => {
  const scene = new Scene();
  const { delivery, subscribers } = scene;
  delivery.listen();
  scene.useLog(1);
  scene.update(0);
  scene.receive(1, offer, progress(LOG, PROCESS + 1));
  assertEquals(scene.sent(), ["1: poll", "1: follow"]);
  delivery.receive(1, packet(1, { batch: batch({ base: 5, after: 5, records: [progress(LOG, PROCESS + 1)] }) }));
  assertEquals([scene.records(), subscribers.losses], [
    [[1, { type: "unfollow", log: LOG, session: PROCESS + 1 }]],
    [],
  ]);
});

Deno.test("MessageDelivery delivers a message after its dependency from another node", () => {
  const scene = new Scene();
  const { delivery, subscribers } = scene;
  const dependency = outboxDependency(PROCESS + 2, PROCESS, 2);
  delivery.listen();
  assertEquals(delivery.holds(message("nothing is missing")), false);
  delivery.dependencies.add(dependency);
  delivery.listen();
  assertEquals(delivery.holds(message("own")), true);
  const own = outboxDependency(PROCESS, PROCESS, 2);
  assertEquals(delivery.dependencies.since(0), [dependency, own]);
  scene.receive(1, { type: "barrier", dependencies: [own] }, messageRecord("last"));
  scene.receive(2, messageRecord("first"));
  assertEquals(subscribers.delivered, ["first"]);
  scene.receive(2, messageRecord("dependency"));
  assertEquals(subscribers.delivered, ["first", "dependency", "own", "last"]);
  assertEquals(delivery.holds(message("next")), false);
});

Deno.test("MessageDelivery.holds() makes the messages of its clients wait for each dependency once", () => {
  const { delivery } = new Scene();
  delivery.listen();
  delivery.dependencies.add(outboxDependency(PROCESS + 2, PROCESS, 1));
  for (const text of "ab") delivery.holds(message(text));
  assertEquals(delivery.lanes.bytes, 3 * 256 + 2, "one barrier and two messages");
});

Deno.test("MessageDelivery disconnects its subscribers and stops listening when a message can't be had", () => {
  const missing = outboxDependency(PROCESS + 2, PROCESS, 1);
  const large = Array.from({ length: 8 }, () => messageRecord("x".repeat(BYTES_MAX)));
  const cases: Record<string, (scene: Scene) => void> = {
    "another node no longer has the messages that this node missed": ({ delivery }) =>
      delivery.receive(1, packet(1, { batch: batch({ base: 1, lost: { number: 1, ageMs: 0 } }) })),
    "too many messages wait for an earlier one": (scene) =>
      scene.receive(1, { type: "barrier", dependencies: [missing] }, ...large),
    "a message hasn't reached this node": ({ delivery, clock }) => {
      delivery.dependencies.add(missing);
      clock.advance(11 * TIMEOUT_MS);
    },
  };
  for (const [reason, dependency] of Object.entries(cases)) {
    const scene = new Scene();
    const { delivery, subscribers } = scene;
    let isReleased = false;
    scene.useLog(3);
    delivery.listen();
    delivery.whenListening(() => isReleased = true);
    dependency(scene);
    assertEquals([subscribers.losses, delivery.listenedMs, delivery.lanes.bytes, isReleased], [
      [reason],
      -Infinity,
      0,
      true,
    ]);
  }
});

Deno.test("MessageDelivery listens on after a loss of keyspace events, until 30 s after the last subscriber", () => {
  const { delivery, subscribers, clock } = new Scene();
  delivery.listen();
  delivery.lose(Loss.KeyspaceEvents, "a failover");
  subscribers.areAny = false;
  clock.advance(30_000);
  assertEquals([delivery.listenedMs, subscribers.losses], [30_000, ["events: a failover"]]);
  clock.advance(TICK_MS);
  assertEquals([delivery.listenedMs, clock.timerCount], [-Infinity, 0]);
});

Deno.test("MessageDelivery.followedMs counts from the confirmation", () => {
  const scene = new Scene();
  const { delivery } = scene;
  delivery.listen();
  scene.update(100);
  assertEquals(delivery.followedMs, 0);
  delivery.whenListening(() => {});
  scene.update(100);
  assertEquals(delivery.followedMs, 100);
});

Deno.test("MessageDelivery asks for all messages before it confirms a subscription that a node can't know", async () => {
  const cases = [
    { name: "all members get announcements", watcherCount: 2, asks: false },
    { name: "one doesn't", watcherCount: 1, asks: true },
    { name: "one doesn't, but is down", watcherCount: 1, isDown: true, asks: false },
    { name: "this node is outside the ring", watcherCount: 2, isInRing: false, asks: true },
    { name: "there are no members", watcherCount: 0, isInRing: false, members: [], asks: false },
  ];
  for (const { name, watcherCount, isDown, isInRing = true, members = [1, 2], asks } of cases) {
    const scene = new Scene();
    let isListening = false;
    scene.subscribers.watcherCount = watcherCount;
    scene.cluster.isInRing = isInRing;
    if (isDown) scene.cluster.conditions.set(2, "down");
    scene.update(0, members);
    scene.delivery.listen();
    scene.delivery.whenListening(() => isListening = true);
    if (asks) await settled();
    assertEquals([scene.sent(), isListening], [asks ? ["1: wantsAll", "2: wantsAll"] : [], !asks], name);
    for (const peer of members) scene.ack(peer, 1);
    await settled();
    assertEquals(isListening, true, name);
  }
});

Deno.test("MessageDelivery keeps asking for all messages while its subscriptions are unconfirmed", () => {
  const scene = new Scene();
  const askedAfter = (ms: number) => {
    scene.update(ms, [1]);
    return scene.sent();
  };
  assertEquals(askedAfter(200), []);
  scene.subscribers.areUnconfirmed = true;
  assertEquals([askedAfter(200), askedAfter(100), askedAfter(100)], [["1: wantsAll"], [], ["1: wantsAll"]]);
  scene.subscribers.areAny = false;
  assertEquals(askedAfter(200), []);
});

Deno.test("MessageDelivery.hasPaused holds from a pause until 2 s after it", () => {
  const scene = new Scene();
  const { delivery, tick } = scene;
  scene.update(750);
  assertEquals(delivery.hasPaused, false);
  tick.now += 751;
  assertEquals(delivery.hasPaused, true);
  const states = [751, 500, 500, 500, 500].map((ms) => (scene.update(ms), delivery.hasPaused));
  assertEquals(states, [true, true, true, true, false]);
});

Deno.test("MessageDelivery sends all messages to the nodes outside the ring that ask or have just left", () => {
  const scene = new Scene();
  const guests = () => {
    scene.delivery.sendToGuests(message("a"));
    return scene.records().map(([peer]) => peer);
  };
  scene.update(0, [1, 2, 3]);
  scene.receive(1, { type: "wantsAll" });
  assertEquals([guests(), scene.delivery.routeTo(1).wantsAll], [[], true]);
  scene.cluster.withoutInbox.add(3);
  scene.update(0, [1]);
  assertEquals(guests(), [2]);
  scene.clock.spend(1000);
  scene.receive(4, { type: "wantsAll" });
  assertEquals(guests(), [2, 4]);
  scene.update(1000 + DEPENDENCY_MS / 2, [1]);
  assertEquals(guests(), [4]);
});

Deno.test("MessageDelivery gives up the outbox and the tails of a node only if it has left and isn't healthy", () => {
  for (const [hasLeft, isDown] of [[true, true], [true, false], [false, true]]) {
    const scene = new Scene();
    const replica = scene.addReplica();
    scene.receive(1, follow);
    scene.sent();
    if (hasLeft) scene.cluster.outside.add(1);
    if (isDown) scene.cluster.conditions.set(1, "down");
    scene.update(200);
    replica.append("a");
    const isGone = hasLeft && isDown;
    assertEquals([scene.sent(), scene.delivery.routeTo(1).isIdle], [isGone ? [] : ["1: entry"], isGone]);
  }
});

Deno.test("MessageDelivery remembers what it has received, until an hour after the sender was replaced", () => {
  const cases = [
    { name: "it still runs", process: PROCESS + 1, ms: 31 * DEPENDENCY_MS, remembers: true },
    { name: "it isn't connected", process: undefined, ms: 31 * DEPENDENCY_MS, remembers: true },
    { name: "replaced an hour ago", process: 555, ms: 30 * DEPENDENCY_MS, remembers: true },
    { name: "replaced earlier", process: 555, ms: 30 * DEPENDENCY_MS + 1, remembers: false },
  ];
  for (const { name, process, ms, remembers } of cases) {
    const scene = new Scene();
    scene.delivery.listen();
    scene.receive(1, messageRecord("a"));
    scene.cluster.processes.set(1, process);
    scene.update(ms);
    assertEquals(scene.delivery.lanes.isMissing(outboxDependency(PROCESS + 1, PROCESS, 1)), !remembers, name);
  }
});

Deno.test("MessageDelivery forgets old dependencies", () => {
  const scene = new Scene();
  scene.delivery.dependencies.add(logDependency(LOG, NEW, 1));
  scene.update(200);
  scene.update(DEPENDENCY_MS + 1);
  assertEquals(scene.delivery.dependencies.since(0), []);
});

Deno.test("MessageDelivery answers a drain, and takes the answers to its own", async () => {
  const scene = new Scene();
  let isDrained = false;
  scene.delivery.drains.drainAll().then(() => isDrained = true);
  scene.receive(1, { type: "drain", id: 5 });
  scene.cluster.flush();
  await settled();
  assertEquals(scene.records(), [[1, { type: "drained", id: 5 }]]);
  await settled();
  assertEquals(isDrained, true);
});

Deno.test("MessageDelivery.close() releases all that wait, and then does nothing", async () => {
  const scene = new Scene();
  const { delivery, clock } = scene;
  const [sink, released] = [new RecordingSink(), new Set<string>()];
  scene.useLog(1);
  delivery.listen();
  delivery.whenListening(() => released.add("subscriber"));
  delivery.routeTo(1).send(message("a"), sink, 1, 0);
  delivery.drains.drainAll().then(() => released.add("drain"));
  delivery.close();
  delivery.whenListening(() => released.add("late subscriber"));
  await settled();
  assertEquals([sink.calls, [...released]], [["1: 0"], ["subscriber", "late subscriber", "drain"]]);
  scene.sent();
  delivery.push(2, poll);
  delivery.receive(2, packet(2, { batch: batch({ probe: 1 }) }));
  assertEquals([scene.cluster.sent.length, scene.sent(), clock.timerCount], [0, [], 0]);
});

Deno.test("MessageDelivery sets no timer after it is closed", () => {
  const { delivery, clock } = new Scene();
  delivery.close();
  delivery.routeTo(1).send(message("a"), noSink, 0, 0);
  assertEquals(clock.timerCount, 0);
});

Deno.test("MessageDelivery remembers that a peer was shaky while its outbox was idle", () => {
  const scene = new Scene();
  const { clock, cluster, delivery } = scene;
  const outboxes = [1, 2].map((peer) => delivery.routeTo(peer));
  for (const peer of [1, 2]) {
    delivery.push(peer, { type: "wantsAll" });
    cluster.flush();
    scene.ack(peer, 1);
  }
  clock.advance(TIMEOUT_MS);
  cluster.isShaky = (peer) => peer === 1;
  clock.advance(TIMEOUT_MS);
  delivery.update([1, 2]);
  cluster.isShaky = () => false;
  clock.advance(10 * TIMEOUT_MS);
  assertEquals(outboxes.map(({ isAwaited }) => isAwaited), [false, true]);
  clock.advance(10 * TIMEOUT_MS);
  assertEquals(outboxes.map(({ isAwaited }) => isAwaited), [true, true]);
});
