import { assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { FailureKind, noSink } from "../../../../../core/pipeline/reply.ts";
import type { Ack } from "../../../../../core/replication/messages/packets.ts";
import { Outbox } from "../../../../../core/replication/pubsub/outbox.ts";
import { type PeerCondition, TICK_MS } from "../../../../../core/replication/pubsub/delivery_node.ts";
import { RecordingSink } from "../../../../support/recording_sink.ts";
import { settled } from "../../../../support/settled.ts";
import {
  BYTES_MAX,
  FakeNode,
  id,
  logDependency,
  message,
  messageRecord,
  OLD,
  outboxDependency,
  PROCESS,
  TIMEOUT_MS,
} from "./fake_node.ts";

const PEER = 1;
const ESTIMATE = 9;
/** Four of these fill the memory of an outbox. One fills its window. */
const LARGE = "x".repeat(BYTES_MAX / 4);

class Scene {
  readonly node = new FakeNode();
  readonly cluster = this.node.cluster;
  readonly outbox = new Outbox(PEER, this.node);
  readonly sink = new RecordingSink();
  #target = 0;

  /** Sends messages whose publishers wait. Their targets count from 1. */
  publish(...texts: string[]): void {
    for (const text of texts) this.outbox.send(message(text), this.sink, ++this.#target, ESTIMATE);
    this.cluster.flush();
  }
  /** Sends messages that no publisher waits for. */
  post(...texts: string[]): void {
    for (const text of texts) this.outbox.send(message(text), noSink, 0, 0);
    this.cluster.flush();
  }
  ack(received: number, changes: Partial<Ack> = {}, route = PEER): void {
    this.outbox.onAck({ process: PROCESS, received, delivered: received, counts: [], probe: 0, ...changes }, route);
    this.cluster.flush();
  }
  wait(ms: number): void {
    for (let i = 0; i < ms; i += TICK_MS) {
      this.node.clock.advance(TICK_MS);
      this.outbox.tick();
    }
  }
  /** The batches since the last call, each with its route. */
  sent(): string[] {
    return this.node.batches.splice(0).map(([route, { after, records, probe }]) => {
      const texts = records.map((record) => record.type === "message" ? decode(record.frame) : record.type);
      return probe > 0 ? `${route}: probe ${probe}` : `${route}: ${texts.join(" ")} after ${after}`;
    });
  }
  /** What a probe tells the peer about the dropped records. */
  dropped() {
    this.outbox.opened();
    const { base, lost } = this.node.batches.at(-1)![1];
    return { base, lost: lost && { number: lost.number, ageMs: lost.ageMs } };
  }
  /** Moves the outbox to relay 2, with one message in flight. */
  divert(): void {
    this.cluster.relays = [2];
    this.post("a");
    this.wait(300);
    this.ack(0, { probe: 1 }, 2);
  }
}

Deno.test("Outbox sends one batch per tick, and no more than its window", () => {
  const scene = new Scene();
  const { outbox, node } = scene;
  assertEquals([outbox.isIdle, outbox.needsTicks, outbox.hasRoom, outbox.wantsAll], [true, false, true, false]);
  for (const text of "abcdef") outbox.push(messageRecord(text));
  assertEquals([node.wakes, scene.cluster.scheduled.length], [1, 1]);
  scene.cluster.flush();
  assertEquals([scene.sent(), outbox.needsTicks, outbox.hasRoom], [["1: a b c d after 0"], true, false]);
  node.clock.advance(30);
  scene.ack(1);
  assertEquals(node.batches[0]![1].records, [messageRecord("e", 30)]);
  scene.ack(5);
  assertEquals([scene.sent(), outbox.hasRoom], [["1: e after 4", "1: f after 5"], true]);
  scene.ack(6);
  scene.ack(2);
  assertEquals([scene.sent(), outbox.isIdle], [[], true]);
});

Deno.test("Outbox has no room after a large entry, or after a timeout without an acknowledgement", () => {
  const scene = new Scene();
  const { outbox } = scene;
  outbox.push({ type: "entry", log: 7, session: 1, id: id(OLD, 1), dependencies: [], frames: [encode(LARGE)] });
  assertEquals(outbox.hasRoom, false);
  scene.ack(1);
  scene.post("a", "b");
  scene.wait(TIMEOUT_MS - TICK_MS);
  assertEquals(outbox.hasRoom, true);
  scene.wait(TICK_MS);
  scene.ack(1);
  assertEquals(outbox.hasRoom, false);
  scene.ack(2);
  assertEquals(outbox.hasRoom, true);
});

Deno.test("Outbox answers each publisher with its receivers, and ignores impossible acknowledgements", () => {
  const scene = new Scene();
  scene.post("a");
  scene.publish("b", "c", "d", "e");
  scene.ack(6);
  scene.ack(2, { delivered: 3 });
  assertEquals(scene.sink.calls, []);
  scene.ack(4, { counts: [1, 7, 2, 0, 4, 3] });
  assertEquals(scene.sink.calls, ["1: 0", "2: 1", "3: 3"]);
});

Deno.test("Outbox names a message as a dependency if a client can act before the peer has delivered it", () => {
  const cases: [string, (scene: Scene) => void, boolean][] = [
    ["its publisher doesn't wait", (scene) => scene.post("a"), true],
    ["it is delivered before the reply", (scene) => (scene.publish("a"), scene.ack(1)), false],
    ["the peer holds it back", (scene) => (scene.publish("a"), scene.ack(1, { delivered: 0 })), true],
    ["the peer is in another datacenter", (scene) => (scene.cluster.remote.add(PEER), scene.post("a")), false],
    ["the peer has never connected", (scene) => (scene.cluster.processes.set(PEER, undefined), scene.post("a")), false],
  ];
  for (const [name, run, isDependency] of cases) {
    const scene = new Scene();
    run(scene);
    assertEquals(
      scene.node.dependencies.since(0),
      isDependency ? [outboxDependency(PROCESS, PROCESS + PEER, 1)] : [],
      name,
    );
  }
});

Deno.test("Outbox puts the new dependencies that concern the peer in front of a message", () => {
  const wanted = [logDependency(7, OLD, 1), outboxDependency(PROCESS + 2, PROCESS + PEER, 1)];
  const others = [outboxDependency(PROCESS + 2, PROCESS + 3, 1), outboxDependency(PROCESS, PROCESS + PEER, 1)];
  for (const isRemote of [false, true]) {
    const scene = new Scene();
    if (isRemote) scene.cluster.remote.add(PEER);
    for (const dependency of [...wanted, ...others]) scene.node.dependencies.add(dependency);
    scene.post("a", "b");
    const barrier = isRemote ? [] : [{ type: "barrier", dependencies: wanted } as const];
    assertEquals(scene.node.batches[0]![1].records, [...barrier, messageRecord("a"), messageRecord("b")]);
  }
});

Deno.test("Outbox doesn't keep publishers waiting for a peer that isn't healthy", () => {
  const cases: { name: string; condition: PeerCondition; replies: string[] }[] = [
    { name: "unhealthy", condition: "unhealthy", replies: ["1: 9", "2: 9"] },
    { name: "down", condition: "down", replies: ["1: 0", "2: 0"] },
  ];
  for (const { name, condition, replies } of cases) {
    const scene = new Scene();
    scene.publish("a");
    scene.cluster.conditions.set(PEER, condition);
    scene.wait(2 * TICK_MS);
    scene.publish("b");
    assertEquals([scene.sink.calls, scene.cluster.shares], [replies, 2], name);
    assertEquals(scene.node.dependencies.since(0), [outboxDependency(PROCESS, PROCESS + PEER, 2)], name);
  }
});

Deno.test("Outbox fails publishers while this node is cut off, and keeps only the other messages", () => {
  const scene = new Scene();
  scene.publish("a");
  scene.cluster.conditions.set(PEER, "down");
  scene.cluster.isCutOff = true;
  scene.wait(TICK_MS);
  scene.publish("b");
  scene.post("c");
  assertEquals(scene.sink.failures.map(({ kind }) => kind), [FailureKind.NoQuorum, FailureKind.NoQuorum]);
  assertEquals([scene.sent(), scene.cluster.shares], [["1: a after 0", "1: c after 1"], 0]);
});

Deno.test("Outbox acknowledges no message without the peer while this node has links to only a minority", () => {
  for (const condition of ["healthy", "unhealthy"] as const) {
    const scene = new Scene();
    scene.cluster.conditions.set(PEER, condition);
    scene.cluster.isInMinority = true;
    scene.publish("a");
    scene.wait(2 * TIMEOUT_MS);
    assertEquals(scene.sink.calls, [], condition);
    scene.wait(TICK_MS);
    assertEquals(scene.sink.failures.map(({ kind }) => kind), [FailureKind.NoQuorum], condition);
    scene.ack(1);
    assertEquals(scene.outbox.isAwaited, true, condition);
  }
});

Deno.test("Outbox.isAwaited reuses its verdict for two ticks", () => {
  const { outbox, cluster, node } = new Scene();
  assertEquals(outbox.isAwaited, true);
  cluster.conditions.set(PEER, "down");
  node.clock.advance(2 * TICK_MS);
  assertEquals(outbox.isAwaited, true);
  node.clock.advance(1);
  assertEquals(outbox.isAwaited, false);
});

Deno.test("Outbox waits two timeouts for a silent peer, and waits for it again once it answers", () => {
  const scene = new Scene();
  scene.wait(5 * TIMEOUT_MS);
  scene.publish("a");
  scene.wait(2 * TIMEOUT_MS);
  assertEquals(scene.sink.calls, []);
  scene.wait(TICK_MS);
  assertEquals([scene.sink.calls, scene.outbox.isAwaited], [["1: 9"], false]);
  scene.ack(1);
  assertEquals(scene.outbox.isAwaited, true);
});

Deno.test("Outbox distrusts a stalled peer on probation for 20 timeouts, or until it restarts", () => {
  for (const restarts of [false, true]) {
    const scene = new Scene();
    scene.cluster.onProbation.add(PEER);
    scene.publish("a");
    scene.wait(TIMEOUT_MS / 2);
    assertEquals(scene.outbox.isAwaited, true);
    scene.wait(TICK_MS);
    scene.ack(1);
    if (restarts) scene.outbox.process = 555;
    scene.wait(20 * TIMEOUT_MS - TICK_MS);
    assertEquals(scene.outbox.isAwaited, restarts);
    scene.wait(TICK_MS);
    assertEquals(scene.outbox.isAwaited, true);
  }
});

Deno.test("Outbox distrusts a peer with a shaky link before any publisher has waited for it", () => {
  const scene = new Scene();
  scene.cluster.isShaky = () => true;
  scene.publish("a");
  assertEquals(scene.outbox.isAwaited, false);
  scene.cluster.isShaky = () => false;
  scene.ack(1);
  scene.wait(10 * TIMEOUT_MS);
  assertEquals(scene.outbox.isAwaited, false);
});

Deno.test("Outbox throttles waiting publishers instead of dropping their messages", () => {
  const scene = new Scene();
  scene.publish(LARGE);
  assertEquals([scene.outbox.throttles(), scene.node.busyCount], [false, 0]);
  scene.publish(LARGE, LARGE, LARGE, LARGE);
  assertEquals([scene.outbox.throttles(), scene.node.busyCount, scene.dropped().base], [true, 4, 0]);
  scene.ack(4);
  assertEquals(scene.outbox.throttles(), false);
});

Deno.test("Outbox drops the oldest records beyond its memory, which the peers that are behind share", () => {
  for (const [condition, base] of [["healthy", 1], ["down", 3]] as const) {
    const scene = new Scene();
    scene.node.behindCount = 2;
    scene.cluster.conditions.set(PEER, condition);
    scene.post(LARGE, LARGE, LARGE, LARGE, LARGE);
    assertEquals([scene.dropped(), scene.outbox.throttles()], [{ base, lost: { number: base, ageMs: 0 } }, false]);
    scene.post("a");
    assertEquals(scene.node.batches.at(-1)![1].after, base, "it continues after the dropped ones");
  }
});

Deno.test("Outbox drops records after a minute, and reports the last lost message until the peer knows", () => {
  const scene = new Scene();
  scene.post("a");
  scene.outbox.push({ type: "wantsAll" });
  scene.wait(60_000);
  assertEquals(scene.dropped(), { base: 0, lost: undefined });
  scene.wait(TICK_MS);
  scene.ack(0);
  assertEquals([scene.dropped(), scene.outbox.hasRoom], [{ base: 2, lost: { number: 1, ageMs: 60_050 } }, true]);
  scene.ack(1);
  assertEquals(scene.dropped(), { base: 2, lost: undefined });
});

Deno.test("Outbox probes the direct link and two relays in turn while acknowledgements are overdue", () => {
  const scene = new Scene();
  scene.cluster.relays = [2, 3, 4, 5];
  scene.post("a");
  scene.wait(250);
  assertEquals(scene.sent(), ["1: a after 0"]);
  scene.wait(250);
  assertEquals(scene.sent(), ["1: probe 1", "2: probe 1", "3: probe 1"]);
  scene.wait(50);
  assertEquals(scene.sent(), ["1: probe 2", "4: probe 2", "5: probe 2"]);
  scene.cluster.conditions.set(PEER, "down");
  scene.wait(950);
  assertEquals(scene.sent(), []);
  scene.wait(3500);
  assertEquals([scene.sent().length, scene.cluster.resets], [4 * 3, []]);
  scene.wait(1000);
  assertEquals(scene.cluster.resets, [PEER]);
});

Deno.test("Outbox resends on the route that answers first, and returns to the direct link", () => {
  const scene = new Scene();
  const { outbox } = scene;
  scene.divert();
  scene.ack(0, { probe: 1 }, 3);
  assertEquals(scene.sent(), ["1: a after 0", "1: probe 1", "2: probe 1", "2: a after 0"]);
  scene.ack(1, {}, 2);
  scene.wait(950);
  assertEquals([scene.sent(), outbox.wantsAll, outbox.needsTicks], [[], true, true]);
  scene.wait(TICK_MS);
  scene.ack(1, { probe: 2 });
  scene.wait(2000);
  scene.post("b");
  assertEquals([scene.sent(), outbox.wantsAll], [["1: probe 2", "1: b after 1"], false]);
});

Deno.test("Outbox ignores a late answer through a relay once the outbox moves again", () => {
  const scene = new Scene();
  scene.post("a", "b");
  scene.wait(300);
  scene.ack(1);
  scene.sent();
  scene.ack(1, { probe: 1 }, 2);
  assertEquals(scene.sent(), []);
});

Deno.test("Outbox.opened() has a full window resent, and probes nothing on an idle direct link", () => {
  const scene = new Scene();
  scene.outbox.opened();
  scene.post(..."abcd");
  scene.outbox.opened();
  scene.ack(0, { probe: 1 });
  assertEquals(scene.sent(), ["1: a b c d after 0", "1: probe 1", "1: a b c d after 0"]);
});

Deno.test("Outbox.wantsAll holds on request, and after a pause of this node", () => {
  const { outbox, node } = new Scene();
  outbox.wantsAllUntil = node.now + 1;
  assertEquals(outbox.wantsAll, true);
  node.clock.advance(1);
  assertEquals(outbox.wantsAll, false);
  node.hasPaused = true;
  assertEquals(outbox.wantsAll, true);
});

Deno.test("Outbox.whenDelivered() waits only for messages, and whenAcknowledged() for any record", async () => {
  const scene = new Scene();
  const { outbox } = scene;
  assertEquals(outbox.whenAcknowledged(), undefined);
  outbox.push({ type: "wantsAll" });
  assertEquals(outbox.whenDelivered(), undefined);
  const done: string[] = [];
  outbox.whenAcknowledged()!.then(() => done.push("record"));
  scene.post("a");
  outbox.whenDelivered()!.then(() => done.push("message"));
  for (const [received, expected] of [[], ["record"], ["record", "message"]].entries()) {
    scene.ack(received);
    await settled();
    assertEquals(done, expected);
  }
});

Deno.test("Outbox.discard() answers the publishers, and gives up the records and the relay", () => {
  const scene = new Scene();
  scene.divert();
  scene.publish("b");
  scene.outbox.discard();
  assertEquals([scene.sink.calls, scene.outbox.needsTicks], [["1: 0"], false]);
  scene.post("c");
  assertEquals(scene.dropped(), { base: 2, lost: { number: 2, ageMs: 0 } });
});
