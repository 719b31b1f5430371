/**
 * What happens to a simulated cluster while the oracle's sessions run. Idle nodes cost CPU time, too, so
 * each fault is aimed at requests in flight, and lasts little longer than the cluster needs to react. An episode begins
 * and ends with all members ready.
 */
import { assert, assertEquals } from "@std/assert";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { outcomeOf } from "../../../protocols/redis/oracle/session.ts";
import { Faults } from "../cluster_faults.ts";
import { restartAll, untilUnlocked } from "../faulty_run.ts";
import type { SimCluster } from "../sim_cluster.ts";
import { findMove, regroupAtRandom } from "../spanning_keys.ts";
import type { Clients, Kind } from "./clients.ts";

const PEER_PORT = 8101;
/** Longer than `primary_timeout`, and than `timeout`. */
const FAILOVER_MS = 1_300;
const TIMEOUT_MS = 5_500;
/** About how long an undisturbed regrouping takes. */
const REGROUPING_MS = 100;
const RECOVERY_MS_MAX = 120_000;
/** The most sessions that begin during one change of the ring. */
const CHANGE_SESSIONS_MAX = 60;

export class Episodes {
  /** The nodes that haven't left. */
  members: readonly number[];
  /** The nodes that were cut off from a process when it was killed. */
  readonly stranded = new Set<number>();
  #faults: Faults;

  constructor(readonly cluster: SimCluster, readonly clients: Clients, readonly choose: Choose) {
    this.members = [...cluster.nodes.keys()];
    this.#faults = new Faults(cluster, [], choose.random);
  }

  /** The nodes of one rack are killed, stopped, frozen or cut off, or lose power. The links of any node break. */
  async failRack(): Promise<void> {
    const { cluster, choose } = this;
    const rack = this.#rackOf(choose.of(this.members));
    const faults = this.#faults = new Faults(cluster, rack, choose.random, this.stranded);
    for (let step = 0; step < 3; step++) {
      await this.#send(4, choose.onceIn(4) ? "appends" : "mixed");
      const kind = choose.below(4);
      if (kind === 0) faults.resetLinks(choose.of(this.members));
      else if (kind === 1) await faults.end(choose.of(rack), choose.of(["kill", "stop", "stop", "power"]));
      else await faults.inject();
      await cluster.clock.run(choose.below(25));
    }
    if (choose.onceIn(2)) await this.#untilAnswered(choose.onceIn(8) ? TIMEOUT_MS : FAILOVER_MS);
    await this.#send(3);
    await this.#recover();
  }

  /**
   * All processes stand still, as on an overloaded host. Primaries then refuse requests until their followers have
   * confirmed them. One node sends plain writes, and then transactions, which arrive while it retries the writes.
   */
  async pause(): Promise<void> {
    const { cluster: { clock }, choose } = this;
    const node = choose.of(this.members);
    await this.#untilAnswered(FAILOVER_MS);
    clock.spend(FAILOVER_MS);
    for (const [kind, count] of [["write", 1 + choose.below(8)], ["appends", 12]] as const) {
      for (let i = 0; i < count; i++) {
        await this.clients.begin(kind === "write" ? 2 : 1, [node], kind);
        await clock.run(kind === "write" ? 1 : 0.25);
      }
    }
    await this.#untilAnswered(FAILOVER_MS);
    await this.#recover();
  }

  /** Failing commands run, and a primary is killed. Its successor must have the right keys. */
  async mistakes(): Promise<void> {
    const first = this.clients.sessions.length;
    await this.#send(6, "wrong");
    await this.#readAfterFailover(first);
  }
  /** Like `mistakes`, with each command in each form. */
  async allMistakes(): Promise<void> {
    const { clients, cluster: { clock } } = this;
    const first = clients.sessions.length;
    await this.#send(1, "wrong");
    for (const session of clients.wrong.all(clock)) {
      await clients.run(session, this.members);
      if (clients.sessions.length % 20 === 0) await this.#untilAnswered(TIMEOUT_MS);
    }
    await this.#readAfterFailover(first);
  }

  async restartAll(): Promise<void> {
    await this.#send(6);
    await restartAll(this.cluster);
    await this.#recover();
  }

  /** Kills a node while it sends a large transaction to its peers. */
  async killSender(): Promise<void> {
    const { cluster: { nodes, clock }, choose } = this;
    await this.#send(1, "bulk");
    // One link holds less than this, so the node is sending to several.
    const findSender = () => this.members.find((node) => nodes[node]!.host.bytesInFlight(PEER_PORT) > 80_000);
    while (findSender() === undefined && !this.clients.isAnswered) await clock.run(1);
    const sender = findSender() ?? choose.of(this.members);
    await clock.run(choose.below(40));
    await this.#faults.end(sender, "kill");
    await this.#untilAnswered(FAILOVER_MS);
    await clock.run(100);
    await this.#recover();
  }

  async join(): Promise<void> {
    const { cluster, choose, members } = this;
    const { datacenter, rack } = cluster.nodes[choose.of(members)]!.conf;
    await cluster.add({ datacenter, rack, tokens: [choose.below(2 ** 32)] }, members);
    await this.#changeRing([...members, cluster.nodes.length - 1]);
  }

  /** Removes a node from a rack that has several, and stops it. */
  async remove(): Promise<void> {
    const leaving = this.choose.of(this.members.filter((node) => this.#rackOf(node).length > 1));
    assertEquals(this.#node(leaving).states.set("LEAVING"), undefined);
    await this.#changeRing(this.members.filter((node) => node !== leaving));
    await this.cluster.stop(leaving);
  }

  /** Keeps the keys of some sessions together, or undoes that. */
  async regroup(): Promise<void> {
    const { groupedKeys } = this.#node(this.choose.of(this.members));
    const [group] = groupedKeys.statuses;
    groupedKeys.change(group?.name ?? String(this.clients.sessions.length + 10)[0]!, group === undefined);
    await this.#send(4);
    await this.#changeRing(this.members);
  }

  /** Automatic groups form, move and dissolve while a node fails. A single range learns them for the next join. */
  async regroupAutomatically(): Promise<void> {
    const { cluster, choose, members } = this;
    const planning = choose.of(members);
    regroupAtRandom(this.#node(planning), [..."123456789", "12"], choose.random);
    await cluster.clock.run(choose.below(REGROUPING_MS));
    await this.#send(4);
    // The request would end with its node.
    await this.#interrupt(choose.of(members.filter((node) => node !== planning)));
    await this.#changeRing(this.members);
  }

  /** The datastores reach `maxmemory`. No key may stay locked while they are full. */
  async fill(): Promise<void> {
    const { cluster, choose } = this;
    const node = choose.of(this.members);
    const used = Number(/used_memory:(\d+)/.exec(await cluster.engine(node, "INFO", "memory"))![1]);
    assertEquals(await cluster.call(node, "CONFIG", "SET", "maxmemory", used + choose.below(4_000)), "OK");
    for (let step = 0; step < 6; step++) {
      await this.#send(4);
      if (choose.onceIn(4)) cluster.resetLinks(choose.of(this.members));
    }
    await this.settle();
    assertEquals(await cluster.call(node, "CONFIG", "SET", "maxmemory", 0), "OK");
    await this.#recover();
  }

  /** Returns when no client waits, and no key is locked. */
  async settle(): Promise<void> {
    await this.#untilAnswered(TIMEOUT_MS);
    assert(this.clients.isAnswered, "a client still waits");
    await this.cluster.clock.run(200);
    await untilUnlocked(this.cluster);
  }

  /** Sessions begin all the time, and most of them around the moments at which logs end and begin. */
  async #changeRing(members: readonly number[]): Promise<void> {
    const { cluster: { clock }, choose, clients: { sessions } } = this;
    const findChange = () =>
      members.map((node) => this.#node(node)).map((node) =>
        findMove(node) ?? (node.topology.owners.length === members.length ? undefined : "the ring hasn't changed")
      ).find(Boolean);
    const [end, sessionsMax] = [clock.now() + RECOVERY_MS_MAX, sessions.length + CHANGE_SESSIONS_MAX];
    // Requests can only overtake those of the same node.
    const loaded = choose.of(this.members);
    const hasFaults = choose.onceIn(3);
    for (let pausedAt = -Infinity; findChange() !== undefined || clock.now() < pausedAt + 40; await clock.run(4)) {
      assert(clock.now() < end, findChange());
      if (members.some((node) => this.#node(node).logs.router.hasPausedClients)) pausedAt = clock.now();
      if (pausedAt === clock.now() && choose.onceIn(5)) this.#stall(choose.of(members));
      const odds = pausedAt === clock.now() ? 8 : clock.now() < pausedAt + 40 ? 1 : 40;
      if (sessions.length >= sessionsMax || !choose.onceIn(odds)) continue;
      await this.clients.begin(1, [loaded], choose.of(["mixed", "appends", "appends"]));
      if (hasFaults && choose.onceIn(15)) await this.#interrupt(choose.of(members));
    }
    this.members = members;
    await this.#recover();
  }

  /** Reads the keys of the sessions from index `first` on, while the rack of a former primary is down. */
  async #readAfterFailover(first: number): Promise<void> {
    const { clients, choose } = this;
    await this.#untilAnswered(TIMEOUT_MS);
    assert(clients.isAnswered, "a client still waits");
    // A request with an unknown outcome could still run after the reads.
    const sessions = clients.sessions.slice(first)
      .filter(({ exchanges }) => exchanges.every((exchange) => outcomeOf(exchange) !== "unknown"));
    const primaries = this.members.filter((node) => this.#node(node).logs.report()!.replicaSetsLed > 0);
    const rack = this.#rackOf(choose.of(primaries));
    for (const node of rack) await this.#faults.end(node, "kill");
    const others = this.members.filter((node) => !rack.includes(node));
    await clients.readKeys(others, sessions);
    await this.#recover();
  }

  /** Breaks the links of a node, or restarts it. */
  async #interrupt(node: number): Promise<void> {
    const { cluster, choose } = this;
    if (cluster.disks.length === 0 || choose.onceIn(2)) cluster.resetLinks(node);
    else await this.#faults.end(node, choose.of(["kill", "stop"]));
    await this.#faults.repairAll();
  }
  /** A busy machine: the node takes the next step of a change later than the others. */
  #stall(node: number): void {
    const { host } = this.cluster.nodes[node]!;
    host.freeze();
    this.cluster.clock.after(5 + this.choose.below(50), () => host.thaw());
  }
  /** Returns while the requests are on their way. */
  async #send(count: number, kind?: Kind): Promise<void> {
    await this.clients.begin(count, this.members.filter((node) => !this.#faults.state.has(node)), kind);
    await this.cluster.clock.run(this.choose.random.next() * 12);
  }
  async #untilAnswered(limitMs: number): Promise<void> {
    const { clock } = this.cluster;
    for (const end = clock.now() + limitMs; !this.clients.isAnswered && clock.now() < end;) await clock.run(20);
  }
  async #recover(): Promise<void> {
    const { clock } = this.cluster;
    await this.#faults.repairAll();
    const findProblem = () => this.members.map((node) => this.#node(node).insight.whyNotReady()).find(Boolean);
    for (const end = clock.now() + RECOVERY_MS_MAX; findProblem() !== undefined; await clock.run(20)) {
      assert(clock.now() < end, `not ready: ${findProblem()}`);
    }
  }
  #node(index: number) {
    return this.cluster.nodes[index]!.running.node;
  }
  #rackOf(node: number): number[] {
    const { nodes } = this.cluster;
    return this.members.filter((other) => nodes[other]!.conf.rack === nodes[node]!.conf.rack);
  }
}
