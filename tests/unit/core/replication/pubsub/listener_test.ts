import { assertEquals } from "@std/assert";
import { DEPENDENCY_MS } from "../../../../../core/replication/messages/dependencies.ts";
import { Lane } from "../../../../../core/replication/pubsub/lanes.ts";
import { Listener } from "../../../../../core/replication/pubsub/listener.ts";
import { TICK_MS } from "../../../../../core/replication/pubsub/delivery_node.ts";
import { FakeNode, logDependency, OLD, progress, TIMEOUT_MS } from "./fake_node.ts";

const PATIENCE_MS = 10 * TIMEOUT_MS;

/** The id of a log is the number of the configuration in which it began. Peer 1 is its only replica. */
function create(logs: number[], configNumber = 1) {
  const node = new FakeNode();
  const { cluster } = node;
  const setRing = (logs: number[], configNumber: number) => {
    Object.assign(cluster, { logs, configNumber });
    cluster.known.clear();
    for (const id of logs) cluster.known.set(id, { replicas: [1], primary: 1, epoch: OLD });
  };
  setRing(logs, configNumber);
  node.lanes.start([]);
  const listener = new Listener(node);
  listener.useLogs();
  node.clock.every(TICK_MS, () => listener.tick());
  const tail = (log: number, isFinal = false) => {
    listener.logs.get(log)!.onOffer(1, { type: "offer", at: 0, log, epoch: OLD, isDegraded: false });
    listener.logs.get(log)!.receive(progress(log, node.session, { isFinal, version: [{ epoch: OLD, position: 1 }] }));
  };
  const changeRing = (logs: number[], configNumber: number) => {
    setRing(logs, configNumber);
    listener.useLogs();
  };
  return { node, listener, tail, changeRing, clock: node.clock, losses: node.subscribers.losses };
}

Deno.test("Listener polls a new log at once, and follows an ended one up to its last message", () => {
  const { node, listener, tail, changeRing, clock } = create([1, 2]);
  tail(1, true);
  node.pushed.length = 0;
  changeRing([1, 2, 3], 3);
  assertEquals(node.pushed, [[1, { type: "poll", log: 3 }]]);
  clock.advance(TICK_MS);
  changeRing([3], 4);
  assertEquals([...listener.logs.keys()], [1, 2, 3]);
  clock.advance(DEPENDENCY_MS);
  assertEquals([...listener.logs.keys()], [2, 3]);
  clock.advance(TICK_MS);
  assertEquals([...listener.logs.keys()], [3]);
});

Deno.test("Listener.hasDelivered() waits for a log that is still to come, or has passed unnoticed", () => {
  const cases = [
    { name: "an ended log", rings: [5], log: 4, isDelivered: true },
    { name: "a log of the next ring", rings: [5], log: 6, isDelivered: false },
    { name: "a log of the ring before", rings: [5, 6], log: 5, isDelivered: true },
    { name: "a log of a missed ring", rings: [5, 8, 8], log: 6, isDelivered: false },
    { name: "a log from before the missed rings", rings: [5, 8], log: 5, isDelivered: true },
    { name: "a missed ring that is no longer recent", rings: [5, 8, 9], log: 6, isDelivered: true },
    { name: "a log from before the node's first ring", rings: [0, 8], log: 6, isDelivered: true },
  ];
  for (const { name, rings: [first, ...later], log, isDelivered } of cases) {
    const { listener, changeRing } = create([], first);
    for (const number of later) changeRing([], number);
    assertEquals(listener.hasDelivered(logDependency(log, OLD, 1)), isDelivered, name);
  }
  const { listener, tail } = create([1]);
  tail(1);
  assertEquals([1, 2].map((position) => listener.hasDelivered(logDependency(1, OLD, position))), [true, false]);
});

Deno.test("Listener confirms subscriptions when all tails have begun, or after a second", () => {
  for (const [fed, waitMs] of [[[1, 2], TICK_MS], [[1], 1000]] as const) {
    const { listener, tail, clock } = create([1, 2]);
    const waits: number[] = [];
    const subscribe = () => listener.whenReady(() => waits.push(clock.now() - listener.startedAt));
    subscribe();
    for (const log of fed) tail(log);
    clock.advance(2000);
    subscribe();
    assertEquals([waits, listener.readyAt - listener.startedAt], [[waitMs, 2000], waitMs]);
  }
});

Deno.test("Listener is unused 30 s after the last subscriber", () => {
  const { node, listener, clock } = create([]);
  clock.advance(1000);
  node.subscribers.areAny = false;
  clock.advance(30_000);
  assertEquals(listener.isUnused, false);
  clock.advance(TICK_MS);
  assertEquals(listener.isUnused, true);
});

Deno.test("Listener disconnects the subscribers after a long pause, if it follows logs", () => {
  const cases: [number[], number, string[]][] = [
    [[1], DEPENDENCY_MS / 2, []],
    [[1], DEPENDENCY_MS / 2 + 1, ["this node was paused for too long"]],
    [[], DEPENDENCY_MS, []],
  ];
  for (const [logs, pausedMs, expected] of cases) {
    const { listener, clock, losses } = create(logs);
    clock.spend(pausedMs);
    listener.tick();
    listener.tick();
    assertEquals(losses, expected);
  }
});

Deno.test("Listener disconnects the subscribers of a node that stays cut off, unless it was when they came", () => {
  const { node, clock, losses } = create([]);
  for (const [isCutOff, ms] of [[true, 2 * PATIENCE_MS], [false, TICK_MS], [true, PATIENCE_MS]] as const) {
    node.cluster.isCutOff = isCutOff;
    clock.advance(ms);
  }
  assertEquals(losses, []);
  clock.advance(TICK_MS);
  assertEquals(losses, ["this node is cut off from most of its datacenter"]);
});

Deno.test("Listener gives up on a missing message, but doesn't count the time while a primary is paused", () => {
  const { node, tail, clock, losses } = create([1]);
  tail(1);
  node.dependencies.add(logDependency(1, OLD, 2));
  node.cluster.paused.add(1);
  clock.advance(PATIENCE_MS);
  node.cluster.paused.clear();
  clock.advance(PATIENCE_MS);
  assertEquals(losses, []);
  clock.advance(TICK_MS);
  assertEquals(losses, ["a message hasn't reached this node"]);
});

Deno.test("Listener.tick() runs the steps that no longer have to wait", () => {
  const { node, listener } = create([]);
  node.lanes.add(new Lane(), { dependencies: [logDependency(1, OLD, 1)], bytes: 1, run() {} });
  node.isDelivered = () => true;
  listener.tick();
  assertEquals(node.lanes.bytes, 0);
});
