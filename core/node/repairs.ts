/** A node's part in repairs without a log: it holds its clients' writes, and lists its keys (core/verify). */
import { Feature } from "../contracts/cluster_version.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { Coordinator } from "../coordinator/coordinator.ts";
import type { MissedWrites } from "../coordinator/quorum/missed_writes.ts";
import type { RequestGate } from "../frontend/request_gate.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import type { Peer } from "../net/peer.ts";
import type { Peers } from "../net/peers.ts";
import { ringId } from "../replication/cluster/cluster_config.ts";
import { locationOf } from "../replication/cluster/locations.ts";
import type { Replication } from "../replication/replication.ts";
import { releaseOf } from "../reports/node_report.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Topology } from "../ring/topology.ts";
import { type Clock, within } from "../system/clock.ts";
import { addressOf } from "../system/transport.ts";
import type { LeaderlessParts } from "../verify/verifier.ts";
import { HeldWrites, type HoldQuestion, type WriteCounts, WriteHolds } from "../verify/write_holds.ts";
import type { Answer, KeysQuestion, Question } from "./insight/messages.ts";
import { ANSWER_MS, type Survey } from "./insight/surveys.ts";
import type { NodeParts } from "./options.ts";

export interface RepairsNode {
  readonly parts: Pick<NodeParts, "protocol">;
  readonly clock: Clock;
  readonly startedAt: number;
  readonly topology: Topology;
  readonly partitioner: Partitioner;
  readonly gate: RequestGate;
  readonly peers: Peers;
  readonly dataStore: DataStore;
  readonly missedWrites: MissedWrites;
  readonly coordinator: Pick<Coordinator, "cluster" | "writes">;
  readonly logs: Pick<Replication, "listKeys" | "update">;
  readonly datacenterView: { ask(addresses: readonly string[], question: Question): Promise<Survey> };
}

export class Repairs implements LeaderlessParts {
  readonly held: HeldWrites;
  readonly #node: RepairsNode;

  constructor(node: RepairsNode) {
    this.#node = node;
    this.held = new HeldWrites({
      protocol: node.parts.protocol,
      partitioner: node.partitioner,
      clock: node.clock,
      gate: node.gate,
      drain: () => node.coordinator.writes.drain(),
      session: () =>
        [locationOf(node.topology.local), node.startedAt, ringId(node.topology.nodes), node.dataStore.sessions].join(),
      missedBy(location) {
        const { topology, replicas } = node.coordinator.cluster;
        const replica = replicas[topology.nodes.findIndex((other) => locationOf(other) === location)];
        return replica === undefined ? node.missedWrites.count : node.missedWrites.totalOf(replica.name);
      },
    });
  }

  async answer(question: HoldQuestion | KeysQuestion): Promise<Answer> {
    const { logs, dataStore } = this.#node;
    if (question.type === "hold") {
      const writes = await this.held.answer(question);
      if (question.marks !== undefined) logs.update();
      return { writes };
    }
    const page = await logs.listKeys(question.cursor, question.count);
    return {
      keys: page && { names: page.keys.map(({ key }) => key), cursor: page.cursor, total: dataStore.keyCount?.() },
    };
  }

  get datastore(): DataStore {
    return this.#node.dataStore;
  }
  get unableToHold(): string | undefined {
    return this.#peers.find((peer) => !canHold(peer))?.name;
  }
  holdWrites(): WriteHolds {
    const { partitioner, clock, topology } = this.#node;
    return new WriteHolds({
      partitioner,
      clock,
      location: locationOf(topology.local),
      hasForwarders: topology.remoteRacks.length > 0,
      ask: async (question): Promise<ReadonlyMap<string, WriteCounts | undefined>> => {
        const addresses = [addressOf(topology.local), ...this.#peers.filter(canHold).map(({ name }) => name)];
        const answers = await Promise.all(addresses.map((address) => this.#ask(address, question)));
        return new Map(addresses.map((address, i) => [address, answers[i]?.writes]));
      },
    });
  }
  readonly listItems: LeaderlessParts["listItems"] = async (node, cursor, count) => {
    const { keys } = await this.#ask(addressOf(this.#node.topology.nodes[node]!), { type: "keys", cursor, count }) ??
      {};
    return keys && { keys: keys.names.map((name) => encodeLatin1(name)), cursor: keys.cursor, total: keys.total };
  };

  /** The other nodes of the ring that are up. */
  get #peers(): readonly Peer[] {
    const { topology, peers } = this.#node;
    return topology.nodes.slice(1).flatMap((node) => peers.find(addressOf(node)) ?? []).filter(({ up }) => up);
  }
  async #ask(address: string, question: HoldQuestion | KeysQuestion): Promise<Answer | undefined> {
    const { topology, datacenterView, clock } = this.#node;
    if (address !== addressOf(topology.local)) {
      return (await datacenterView.ask([address], question)).answers.get(address);
    }
    let own: Answer | undefined;
    await within(this.answer(question).then((answer) => own = answer), ANSWER_MS, clock);
    return own;
  }
}

function canHold({ legacy, report }: Peer): boolean {
  return !legacy && (report === undefined || releaseOf(report) >= Feature.HeldWrites);
}
