import { assertEquals, assertNotEquals } from "@std/assert";
import type { MessageRoute } from "../../../../../core/contracts/message_delivery.ts";
import { Phase } from "../../../../../core/replication/cluster/cluster_config.ts";
import { processOf, ReplicatedCluster } from "../../../../../core/replication/control/delivery_cluster.ts";
import type { FaultKind } from "../../../../../core/reports/health.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { message } from "../pubsub/fake_node.ts";

const [REMOTE, GUEST] = [3, 4];
const LOG = 7;
const nodes = ["dc1", "dc1", "dc1", "dc2"].map((datacenter, index) => ({
  index,
  datacenter,
  rack: `rack${index}`,
  tokens: [0],
}));
type Node = typeof nodes[number];

/** Peer 0 is this node. The table of health has 1 and 2. `REMOTE` is in another datacenter, and `GUEST` in no ring. */
class Facts {
  hasLogs = true;
  peers = [1, 2];
  racks = 3;
  needsQuorum = true;
  config = { number: 5, phase: Phase.Running, ring: nodes, next: [] as Node[] };
  unsentBytes = 0;
  /** Lists of peers. */
  unreachable: number[] = [];
  unlinked: number[] = [];
  /** The other nodes reach these. */
  relayed: number[] = [];
  stopped: number[] = [];
  refusing: number[] = [];
  paused: number[] = [];
  onProbation: number[] = [];
  subscribed: number[] = [];
  faults: [peer: number, { kind: FaultKind }][] = [];
}

function create(changes: Partial<Facts> = {}) {
  const facts = Object.assign(new Facts(), changes);
  const clock = new SimClock();
  const calls: string[] = [];
  const routed: number[] = [];
  const topology = { nodes, local: nodes[0], localRacks: { length: facts.racks } };
  const log = {
    replicaSet: { replicas: [0, 1], datacenter: 0 },
    known: { live: 1, epoch: 9 },
    readAfter: () => calls.push("readAfter"),
  };
  const running = {
    wake: () => calls.push("wake"),
    table: { coordinatorOf: (id: number) => id === LOG ? log : undefined, remoteOf: () => [] },
    node: {
      peers: facts.peers,
      pace: { neighbors: new Set() },
      isPaused: (peer: number) => facts.paused.includes(peer),
      health: {
        isReachable: (peer: number) => !facts.unreachable.includes(peer),
        areConnected: (_relay: number, peer: number) => facts.relayed.includes(peer),
        isOnProbation: (peer: number) => facts.onProbation.includes(peer),
        findFaults: () => new Map(facts.faults),
        contacts: { hasStopped: (peer: number) => facts.stopped.includes(peer) },
      },
    },
  };
  const dependencies = {
    options: { sizes: { inFlight: 100 } },
    logs: { running: facts.hasLogs ? running : undefined },
    routing: { topology, localPeers: [1, 2] },
    reconfigurator: {
      topology,
      config: facts.config,
    },
    peers: {
      numbers: [1, 2, REMOTE],
      hasAnnounced: () => true,
      numberOf: ({ index }: Node) => index,
      nodeOf: (peer: number) => peer === 0 ? undefined : nodes[peer],
    },
    links: {
      numberOf: () => 0,
      idOf: (peer: number) => 10 + peer,
      hasLink: (peer: number) => !facts.unlinked.includes(peer),
      handshakeOf: (peer: number) =>
        facts.unreachable.includes(peer) ? undefined : { location: `${peer}`, startedAt: 1 },
      unsentBytes: () => facts.unsentBytes,
      sendPacket: (peer: number) => calls.push(`send ${peer}`),
      reset: (peer: number) => calls.push(`reset ${peer}`),
      shareDependencies: () => calls.push("shareDependencies"),
      schedule: () => calls.push("schedule"),
    },
    parts: {
      clock,
      isUp: ({ index }: Node) => !facts.unreachable.includes(index),
      refusesConnections: ({ index }: Node) => facts.refusing.includes(index),
      messages: {
        needsQuorum: () => facts.needsQuorum,
        wants: ({ index }: Node) => facts.subscribed.includes(index),
        onEvent: () => calls.push("onEvent"),
        useRoute: ({ index }: Node, route: MessageRoute | undefined) => route && routed.push(index),
      },
    },
  };
  // The real dependencies are most of a node, of which the fakes have only what is read.
  const cluster = new ReplicatedCluster(
    dependencies as unknown as ConstructorParameters<typeof ReplicatedCluster>[0],
    "0",
  );
  return { cluster, facts, clock, calls, routed };
}

Deno.test("ReplicatedCluster.update() gives routes to all peers, but in a leaderless ring only to linked ones", () => {
  const leaderless = { number: 0, phase: Phase.None, ring: [], next: [] };
  for (
    const [facts, members] of [[{}, [1, 2, REMOTE]], [{ config: leaderless }, [2, REMOTE]]] as [object, number[]][]
  ) {
    const { cluster, routed } = create({ ...facts, unlinked: [1] });
    const updates: (readonly number[])[] = [];
    cluster.update({
      routeTo: () => ({ wantsAll: false, isAwaited: true, send() {} }),
      update: (members) => updates.push(members),
    });
    assertEquals([updates, routed], [[members], members]);
  }
});

Deno.test("ReplicatedCluster.logsEvent() holds if a datacenter that gets the event has a subscriber", () => {
  for (
    const [subscriber, isShared, logs] of [[1, false, true], [REMOTE, false, false], [REMOTE, true, true]] as const
  ) {
    const { cluster, calls } = create({ subscribed: [subscriber] });
    assertEquals([cluster.logsEvent(message("a"), isShared), calls], [logs, ["onEvent"]]);
  }
});

Deno.test("ReplicatedCluster places a peer in the ring, and assumes that a guest wants all messages", () => {
  const { cluster } = create({ subscribed: [1] });
  const peers = [1, 2, REMOTE, GUEST];
  assertEquals(peers.filter((peer) => cluster.isMember(peer)), [1, 2, REMOTE]);
  assertEquals(peers.filter((peer) => cluster.isRemote(peer)), [REMOTE]);
  assertEquals([0, ...peers].filter((peer) => cluster.wants(peer, message("a"))), [1, GUEST]);
  assertEquals([cluster.peerWith(12), cluster.peerWith(99)], [2, undefined]);
});

Deno.test("ReplicatedCluster.processOf() names one run of a connected node", () => {
  const { cluster } = create({ unreachable: [2] });
  assertEquals([cluster.processOf(1), cluster.processOf(2)], [processOf({ location: "1", startedAt: 1 }), undefined]);
  assertNotEquals(cluster.processOf(1), processOf({ location: "1", startedAt: 2 }));
});

Deno.test("ReplicatedCluster.isInRing is false only if an agreed ring and the next one lack this node", () => {
  const { config } = new Facts();
  const ring = nodes.slice(1);
  const configs = [config, { ...config, ring }, { ...config, ring, next: nodes }, { ...config, ring, number: 0 }];
  assertEquals(configs.map((config) => create({ config }).cluster.isInRing), [true, false, true, true]);
});

Deno.test("ReplicatedCluster.conditionOf() calls a peer down only if no node reaches it", () => {
  const cases: [string, number, Partial<Facts>, string][] = [
    ["reachable", 1, {}, "healthy"],
    ["unreachable", 1, { unreachable: [1] }, "down"],
    ["reachable through another node", 1, { unreachable: [1], relayed: [1] }, "healthy"],
    ["that node is unreachable too", 1, { unreachable: [1, 2], relayed: [1] }, "down"],
    ["slow", 1, { faults: [[1, { kind: "slow-disk" }]] }, "unhealthy"],
    ["without its datastore", 1, { faults: [[1, { kind: "datastore-down" }]] }, "unhealthy"],
    ["a fault that doesn't delay messages", 1, { faults: [[1, { kind: "broken-link" }]] }, "healthy"],
    ["paused", 1, { paused: [1] }, "unhealthy"],
    ["remote", REMOTE, {}, "healthy"],
    ["remote and unreachable", REMOTE, { unreachable: [REMOTE], relayed: [REMOTE] }, "down"],
    ["a connected guest", GUEST, {}, "healthy"],
    ["a disconnected guest", GUEST, { unreachable: [GUEST] }, "down"],
    ["without logs", 1, { hasLogs: false }, "healthy"],
    ["unreachable without logs", 1, { hasLogs: false, unreachable: [1] }, "down"],
  ];
  for (const [name, peer, facts, condition] of cases) {
    assertEquals(create(facts).cluster.conditionOf(peer), condition, name);
  }
});

Deno.test("ReplicatedCluster wakes the table of health, and reuses its verdicts for 500 ms", () => {
  const { cluster, facts, clock, calls } = create({ onProbation: [2] });
  assertEquals([cluster.conditionOf(1), calls], ["healthy", ["wake"]]);
  facts.faults = [[1, { kind: "lagging" }]];
  clock.advance(500);
  assertEquals(cluster.conditionOf(1), "healthy");
  clock.advance(1);
  assertEquals([cluster.conditionOf(1), cluster.isOnProbation(1), cluster.isOnProbation(2)], [
    "unhealthy",
    false,
    true,
  ]);
});

Deno.test("ReplicatedCluster.isCutOff holds if most peers may be running without this node", () => {
  const cases: [string, Partial<Facts>, boolean][] = [
    ["both are silent", {}, true],
    ["one is silent", { unreachable: [1] }, false],
    ["one has stopped", { stopped: [1] }, false],
    ["one refuses connections", { refusing: [1] }, false],
    ["writes need no quorum", { needsQuorum: false }, false],
    ["a single rack", { racks: 1 }, false],
    ["no logs", { hasLogs: false }, false],
  ];
  for (const [name, facts, isCutOff] of cases) {
    assertEquals(create({ unreachable: [1, 2], ...facts }).cluster.isCutOff, isCutOff, name);
  }
});

Deno.test("ReplicatedCluster.isInMinority holds if most peers have no direct link, even with a relay", () => {
  for (const [unreachable, isInMinority] of [[[1], false], [[1, 2], true]] as [number[], boolean][]) {
    const { cluster } = create({ peers: [1, 2, 3], unreachable, relayed: unreachable });
    assertEquals([cluster.isInMinority, cluster.isCutOff], [isInMinority, false]);
  }
});

Deno.test("ReplicatedCluster.relaysTo() lists reachable nodes, and keeps local traffic local", () => {
  const cases: [number, Partial<Facts>, number[]][] = [
    [1, {}, [2]],
    [REMOTE, {}, [1, 2]],
    [REMOTE, { unreachable: [1] }, [2]],
  ];
  for (const [peer, facts, relays] of cases) assertEquals(create(facts).cluster.relaysTo(peer), relays);
});

Deno.test("ReplicatedCluster.send() drops only a relayed packet, and only on a full link", () => {
  for (const [from, unsentBytes, isSent] of [[10, 100, true], [12, 99, true], [12, 100, false]] as const) {
    const { cluster, calls } = create({ unsentBytes });
    cluster.send(1, { from, to: 11, process: 1, batch: undefined, ack: undefined });
    assertEquals(calls, isSent ? ["send 1"] : []);
  }
});

Deno.test("ReplicatedCluster.resetLink() resets a link that the table of health doesn't watch, once in 10 s", () => {
  const { cluster, clock, calls } = create();
  const resets = [0, 9999, 1].map((ms) => {
    clock.advance(ms);
    for (const peer of [1, REMOTE]) cluster.resetLink(peer);
    return calls.splice(0);
  });
  assertEquals(resets, [["reset 3"], [], ["reset 3"]]);
});

Deno.test("ReplicatedCluster reaches the logs and the links", () => {
  const { cluster, calls } = create();
  assertEquals([cluster.findLog(LOG), cluster.findLog(8)], [
    { replicas: [0, 1], primary: 1, epoch: 9, datacenter: 0 },
    undefined,
  ]);
  for (const log of [LOG, 8]) cluster.readAfter(log, { epoch: 9, position: 1 });
  cluster.shareDependencies();
  cluster.schedule({ flush() {} });
  assertEquals(calls, ["readAfter", "shareDependencies", "schedule"]);
});
