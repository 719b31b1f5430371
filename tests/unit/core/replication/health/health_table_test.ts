import { assert, assertEquals } from "@std/assert";
import { type HealthNode, HealthTable } from "../../../../../core/replication/health/health_table.ts";
import type { Sample } from "../../../../../core/replication/health/self_check.ts";
import type { HealthReport, Heartbeat } from "../../../../../core/replication/messages/messages.ts";
import { HEARTBEAT } from "../../../../support/heartbeat.ts";
import { TIMINGS } from "./timings.ts";

const MINUTE = 60_000;
const HEALTHY: HealthReport = {
  speed: { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 },
  rate: 0,
  fault: undefined,
  unreachable: [],
  slowLinks: [],
  unstableLinks: [],
  leftBehind: [],
  isPrimary: false,
  isBusy: false,
};
const SLOW_DISK = { kind: "slow-disk", text: "has a slow disk" } as const;
const idOf = (peer: number) => 100 + peer;
const ids = (...peers: number[]) => peers.map(idOf);

/** How a peer differs from a healthy one. */
interface Peer extends Partial<HealthReport> {
  readonly isSilent?: boolean;
  readonly isStopped?: boolean;
  readonly isDatastoreDown?: boolean;
  readonly roundTripMs?: number;
  /** For how long it has heard nothing from this node. */
  readonly silentMs?: number;
}
type Peers = Readonly<Record<number, Peer>>;
const SILENT: Peer = { isSilent: true };
const STOPPED: Peer = { isStopped: true };
const DELAYED: Peer = { roundTripMs: 50 };

/** Node 0, after a period in contact with all peers. */
class TestNode implements HealthNode {
  readonly self = 0;
  now = 0;
  readonly timings = TIMINGS;
  readonly pace: { restsUntil(): number; neighbors: Set<number>; remote: Set<number> };
  readonly idOf = idOf;
  readonly rackOf = (peer: number) => `rack${peer}`;
  /** The bytes that it sends per ms. */
  rate = 0;
  readonly logs = { isPrimary: false, leavesBehind: (_peer: number) => false };
  sample: Omit<Sample, "now" | "sentBytes"> = {
    cpuMs: 0,
    stalledMs: 0,
    lateMs: 0,
    disk: undefined,
    isDatastoreDown: false,
    datastoreMs: 0,
    serverCpu: 0,
  };
  lateMs = 0;
  readonly table: HealthTable;
  readonly #peers: readonly number[];

  constructor(members = [1, 2], remote: number[] = []) {
    this.#peers = [...members, ...remote];
    this.pace = { restsUntil: () => -Infinity, neighbors: new Set([0, ...this.#peers]), remote: new Set(remote) };
    this.table = new HealthTable(this, this.logs);
    this.table.useMembers([0, ...members, ...members]);
    this.run(1100);
  }

  /** Exchanges heartbeats for `ms`. */
  run(ms: number, peers: Peers = {}): this {
    for (const end = this.now + ms; this.now < end;) {
      this.now += TIMINGS.heartbeatInterval;
      for (const peer of this.#peers) this.hear(peer, peers[peer]);
      this.table.tick({ ...this.sample, now: this.now, sentBytes: this.rate * this.now, lateMs: this.lateMs });
      for (const peer of this.#peers) this.table.contacts.echoFor(peer, this.now);
    }
    return this;
  }
  hear(peer: number, behavior: Peer = {}, fields: Partial<Heartbeat> = {}): void {
    const { isSilent, isStopped, isDatastoreDown = false, roundTripMs = 1, silentMs = 0, ...changes } = behavior;
    const { now, table } = this;
    if (isStopped) table.contacts.refused(peer, now);
    if (isStopped || isSilent) return;
    const echo = { sentAt: now, receiverTime: now - roundTripMs, silentMs };
    const report = { ...HEALTHY, ...changes };
    table.contacts.heard(peer, now);
    table.onHeartbeat(peer, { ...HEARTBEAT, isDatastoreDown, echo, report, ...fields });
  }
  /** These peers time out for a second, and are then heard for a second. */
  stall(...peers: number[]): this {
    return this.run(2000, Object.fromEntries(peers.map((peer) => [peer, SILENT]))).run(1000);
  }
  get onProbation(): number[] {
    return this.#peers.filter((peer) => this.table.isOnProbation(peer));
  }
  get faults(): string[] {
    return [...this.table.findFaults((peer) => `n${peer}`)].map(([peer, { kind }]) => `${peer} ${kind}`);
  }
}

Deno.test("HealthTable finds nothing wrong in a healthy cluster", () => {
  const node = new TestNode([1, 2], [3]).run(5000);
  const { table } = node;
  assertEquals([table.report, table.isUnhealthy, node.faults, node.onProbation], [HEALTHY, false, [], []]);
  assertEquals([0, 1, 9].map((peer) => table.isReachable(peer)), [true, true, false]);
  assertEquals([table.isOnProbation(9), table.isMisdirected(9)], [false, false]);
  assertEquals(new HealthTable(node, node.logs).report, HEALTHY);
});

Deno.test("HealthTable reports losses, faults and load with the next heartbeat", () => {
  const node = new TestNode();
  const { table } = node;
  assertEquals(node.run(100, { 1: STOPPED }).table.report.unreachable, ids(1));
  assertEquals(node.run(100).table.report, HEALTHY);
  node.lateMs = 30;
  assertEquals(node.run(100).table.report.isBusy, true);
  node.sample = { ...node.sample, isDatastoreDown: true };
  node.run(100);
  assertEquals([table.report.fault?.kind, table.isUnhealthy, table.hasBadNetwork], ["datastore-down", true, false]);
  assertEquals(node.faults, ["0 datastore-down"]);
});

Deno.test("HealthTable reports its rate and its logs", () => {
  const node = new TestNode();
  node.logs.isPrimary = true;
  node.logs.leavesBehind = (peer) => peer === 2;
  node.rate = 5;
  assertEquals(node.run(2000).table.report, { ...HEALTHY, rate: 5, isPrimary: true, leftBehind: ids(2) });
  assertEquals(node.faults, ["2 lagging"]);
});

Deno.test("HealthTable restarts a peer's timeout when the peer connects", () => {
  const node = new TestNode().run(900, { 1: SILENT, 2: SILENT });
  node.table.contacts.opened(1, node.now, true);
  node.table.contacts.opened(2, node.now, false);
  assertEquals(node.run(500, { 1: SILENT, 2: SILENT }).table.report.unreachable, ids(2));
});

Deno.test("HealthTable keeps a peer's report until it changes", () => {
  const node = new TestNode().run(100, { 1: { fault: SLOW_DISK } });
  node.hear(1, {}, { report: undefined });
  assertEquals(node.faults, ["1 slow-disk"]);
});

Deno.test("HealthTable believes either end that reports a loss of contact", () => {
  const cases: [name: string, peers: Peers, a: number, b: number, areConnected: boolean][] = [
    ["this node and a peer", {}, 0, 1, true],
    ["two peers", {}, 1, 2, true],
    ["this node has lost the peer", { 1: SILENT }, 0, 1, false],
    ["the peer has lost this node", { 1: { unreachable: ids(0) } }, 0, 1, false],
    ["the first peer has lost the second", { 1: { unreachable: ids(2) } }, 1, 2, false],
    ["the second peer has lost the first", { 2: { unreachable: ids(1) } }, 1, 2, false],
    ["the report of a silent peer is outdated", { 1: { isSilent: true } }, 1, 2, true],
  ];
  for (const [name, peers, a, b, areConnected] of cases) {
    const { table } = new TestNode().run(100, { 1: { unreachable: ids(2) } }).run(1500, peers);
    assertEquals(table.areConnected(a, b), areConnected, name);
  }
});

Deno.test("HealthTable takes a peer for a bridge only if a loss has lasted", () => {
  const node = new TestNode();
  assertEquals(node.run(4000, { 2: SILENT }).table.bridges(1, 2), false);
  assertEquals(node.run(100, { 2: SILENT }).table.bridges(1, 2), true);
  assertEquals(node.table.bridges(9, 2), false);
  assertEquals(node.run(100, { 1: { unreachable: ids(2) }, 2: SILENT }).table.bridges(1, 2), false);
  assertEquals(node.run(100).table.bridges(1, 2), false);
});

Deno.test("HealthTable puts a peer on probation for failures that are its own", () => {
  const restart = (node: TestNode) => node.run(300, { 1: STOPPED }).run(300);
  const cases: [name: string, events: (node: TestNode) => void, onProbation: number[]][] = [
    ["a stall that has just begun", (node) => node.run(1100, { 1: SILENT }), [1]],
    ["a stall that is over", (node) => node.stall(1), [1]],
    ["one restart", restart, []],
    ["two restarts", (node) => restart(restart(node)), [1]],
    ["a fault that it has reported", (node) => node.run(100, { 1: { fault: SLOW_DISK } }).run(1000), [1]],
    [
      "a datastore that is down while it starts",
      (node) => node.run(300, { 1: STOPPED }).run(300, { 1: { isDatastoreDown: true, fault: SLOW_DISK } }),
      [],
    ],
    ["one slow link", (node) => node.run(100, { 1: { slowLinks: ids(0) } }), []],
    ["two bad links", (node) => node.run(100, { 1: { slowLinks: ids(0), unstableLinks: ids(2) } }), [1]],
    ["this node has lost most members", (node) => node.stall(1, 2), []],
    ["it loses them one after the other", (node) => node.run(300, { 1: SILENT }).stall(1, 2), []],
    ["a stall long after that", (node) => node.stall(1, 2).stall(2), [2]],
    ["a stall in another datacenter", (node) => node.stall(3), [3]],
    ["half of another datacenter is lost", (node) => node.stall(3, 4), []],
  ];
  for (const [name, events, onProbation] of cases) {
    const node = new TestNode([1, 2], [3, 4, 5, 6]);
    events(node);
    assertEquals(node.onProbation, onProbation, name);
  }
  assertEquals(new TestNode([1]).stall(1).onProbation, [1], "the only peer");
});

Deno.test("HealthTable ends a probation a minute after the peer has recovered", () => {
  const node = new TestNode().run(10_000, { 1: SILENT });
  assertEquals([node.run(MINUTE).onProbation, node.run(1000).onProbation], [[1], []]);
});

Deno.test("HealthTable calls a peer unstable that has stalled twice in twelve timeouts", () => {
  const node = new TestNode([1, 2], [3, 4, 5]);
  assertEquals(node.stall(1, 3).faults, []);
  assertEquals(node.stall(1, 3).faults, ["1 unstable", "3 unstable"]);
  assertEquals(node.table.report.unstableLinks, ids(1));
  assertEquals([node.run(8000).faults.length, node.run(2000).faults.length], [2, 0]);
});

Deno.test("HealthTable counts one outage if the two directions recover at different times", () => {
  const node = new TestNode().run(2000, { 1: SILENT }).run(200).run(1000, { 1: { silentMs: 2000 } }).run(2000);
  assertEquals([node.onProbation, node.faults], [[1], []]);
});

Deno.test("HealthTable judges a silent peer by the reports from its own datacenter", () => {
  const cases: [name: string, peers: Peers, faults: string[]][] = [
    ["no member hears it", { 1: SILENT, 2: { unreachable: ids(1) } }, ["1 down"]],
    ["another member hears it", { 1: SILENT }, ["1 broken-link"]],
    ["no node of its datacenter hears it", { 3: SILENT, 4: { unreachable: ids(3) } }, ["3 down"]],
    ["a node of its datacenter hears it", { 3: SILENT }, []],
  ];
  for (const [name, peers, faults] of cases) {
    assertEquals(new TestNode([1, 2], [3, 4]).run(1500, peers).faults, faults, name);
  }
});

Deno.test("HealthTable replaces a link early only if no election is due anyway", () => {
  const deaf = { silentMs: 600 };
  const cases: [name: string, peer: number, peers: Peers, isReset: boolean][] = [
    ["a working link", 1, {}, false],
    ["only this link is dead", 1, { 1: deaf }, true],
    ["the peer has lost another node", 1, { 1: { ...deaf, unreachable: ids(2) } }, false],
    ["another node has lost the peer", 1, { 1: deaf, 2: { unreachable: ids(1) } }, false],
    ["this node has lost another node", 1, { 1: deaf, 2: STOPPED }, false],
    ["both have lost the same node", 1, { 1: { ...deaf, unreachable: ids(2) }, 2: STOPPED }, true],
    ["a link to another datacenter", 3, { 3: deaf }, false],
  ];
  for (const [name, peer, peers, isReset] of cases) {
    assertEquals(new TestNode([1, 2], [3]).run(100, peers).table.takeReset(peer) !== undefined, isReset, name);
  }
});

Deno.test("HealthTable finds its own link bad before the peer reports that it is lost", () => {
  const isBad = (silentMs: number) => new TestNode().run(100, { 1: { silentMs } }).table.reportsBadLink(0, 1);
  assertEquals([isBad(500), isBad(600)], [false, true]);
});

Deno.test("HealthTable calls a replaced link shaky for a while, if the peer is on probation", () => {
  const node = new TestNode().run(100, { 1: { fault: SLOW_DISK } });
  const shaky = () => [1, 2].filter((peer) => node.table.isShaky(peer));
  assertEquals(shaky(), []);
  node.run(100, { 1: { silentMs: 600 }, 2: { silentMs: 600 } });
  for (const peer of [1, 2]) assert(node.table.takeReset(peer));
  node.run(2900);
  assertEquals(shaky(), [1]);
  node.run(100);
  assertEquals(shaky(), []);
});

Deno.test("HealthTable remembers a wrong address for five seconds, or until the peer hears this node", () => {
  const node = new TestNode();
  const { table } = node;
  table.onMisdirected(1);
  assertEquals(node.run(4900, { 1: SILENT }).faults, ["1 wrong-address"]);
  assertEquals(node.run(100, { 1: SILENT }).table.isMisdirected(1), false);
  table.onMisdirected(2);
  assertEquals(node.run(100, { 2: { silentMs: 200 } }).table.isMisdirected(2), true);
  assertEquals(node.run(100).table.isMisdirected(2), false);
});

Deno.test("HealthTable reports a slow link unless work explains the delay", () => {
  const congested = { roundTripMs: 200 };
  const cases: [name: string, ms: number, peer: Peer, isSlow: boolean, own?: { lateMs?: number; rate?: number }][] = [
    ["a lasting delay", 3000, DELAYED, true],
    ["a brief delay", 1000, DELAYED, false],
    ["the peer sends much", 4000, { ...DELAYED, rate: 20_000 }, false],
    ["this node sends much", 4000, DELAYED, false, { rate: 10_000 }],
    ["a queue for half a period", 500, congested, true],
    ["a briefer queue", 400, congested, false],
    ["a queue at a busy peer", 900, { ...congested, isBusy: true }, false],
    ["a queue at this busy node", 900, congested, false, { lateMs: 30 }],
  ];
  for (const [name, ms, peer, isSlow, own] of cases) {
    const { table } = Object.assign(new TestNode(), own).run(own?.rate ? 1000 : 0).run(ms, { 1: peer });
    assertEquals([table.report.slowLinks, table.isUnhealthy], [isSlow ? ids(1) : [], false], name);
  }
});

Deno.test("HealthTable blames this node's network if most of its links are worse than its peers'", () => {
  const alsoSlow = { ...DELAYED, slowLinks: ids(0, 3) };
  const cases: [name: string, members: number[], peers: Peers, isBad: boolean][] = [
    ["both links are slow", [1, 2], { 1: DELAYED, 2: DELAYED }, true],
    ["the peers have as many slow links", [1, 2], { 1: alsoSlow, 2: alsoSlow }, false],
    ["two of five links are slow", [1, 2, 3, 4, 5], { 1: DELAYED, 2: DELAYED }, false],
    ["three of five links are slow", [1, 2, 3, 4, 5], { 1: DELAYED, 2: DELAYED, 3: DELAYED }, true],
  ];
  for (const [name, members, peers, isBad] of cases) {
    const { table } = new TestNode(members).run(4000, peers);
    assertEquals([table.hasBadNetwork, table.isUnhealthy], [isBad, isBad], name);
  }
});

Deno.test("HealthTable holds no outage against a peer while this node's network is bad", () => {
  const node = new TestNode([1, 2, 3]).stall(3);
  assertEquals(node.run(4000, { 1: DELAYED, 2: { ...DELAYED, fault: SLOW_DISK } }).onProbation, [2]);
});

Deno.test("HealthTable blames this node for losing most members if another member still reaches them", () => {
  const lost = { 1: STOPPED, 2: STOPPED };
  const node = new TestNode([1, 2, 3]);
  const isUnhealthyAfter = (ms: number, peers: Peers) => node.run(ms, peers).table.isUnhealthy;
  assertEquals([isUnhealthyAfter(3000, lost), isUnhealthyAfter(100, lost), isUnhealthyAfter(100, {})], [
    false,
    true,
    false,
  ]);
  assertEquals(isUnhealthyAfter(4000, { 1: STOPPED }), false);
  assertEquals(isUnhealthyAfter(4000, { ...lost, 3: { unreachable: ids(1) } }), false);
  assertEquals(isUnhealthyAfter(4000, { ...lost, 3: STOPPED }), false);
});

Deno.test("HealthTable compares this node's speed with that of the peers that could take over", () => {
  const slow = { speed: { ...HEALTHY.speed, datastoreMs: 100 } };
  const cases: [name: string, peers: Peers, isUnhealthy: boolean][] = [
    ["one neighbor is fast", { 1: slow }, true],
    ["only a node without a common log is fast", { 1: slow, 2: slow }, false],
    ["the fast neighbor is down", { 1: slow, 2: STOPPED }, false],
    ["a neighbor replicates much", { 1: { rate: 50_000 } }, true],
  ];
  for (const [name, peers, isUnhealthy] of cases) {
    const node = new TestNode([1, 2, 3]);
    node.pace.neighbors.delete(3);
    node.sample = { ...node.sample, datastoreMs: 100 };
    assertEquals(node.run(4000, peers).table.isUnhealthy, isUnhealthy, name);
  }
});
