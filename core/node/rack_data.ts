import { createHash } from "node:crypto";
import { automaticText } from "../contracts/automatic_groups.ts";
import type { Capacity } from "../contracts/capacity.ts";
import { ownsKey } from "../coordinator/key_plan.ts";
import { memoized } from "../lib/memoized.ts";
import type { Peers } from "../net/peers.ts";
import { type RackData, type Spool, SpoolError } from "../contracts/rack_data.ts";
import { SendFlags } from "../contracts/replica.ts";
import type { Replication } from "../replication/replication.ts";
import { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { ArchiveFile } from "../system/archive_file.ts";
import { silentLogger } from "../system/logger.ts";
import { addressOf } from "../system/transport.ts";
import type { ClientAddresses } from "./client_addresses.ts";
import type { GroupedKeys } from "./grouped_keys.ts";
import { digestOf } from "../contracts/precedence.ts";
import { feedLogsOf, type FeedNode } from "./feed_logs.ts";

interface RackNode extends FeedNode {
  readonly parts: {
    readonly dataFolder?: string | undefined;
    readonly readCapacity?: (() => Capacity | undefined) | undefined;
  };
  readonly partitioner: Partitioner;
  readonly peers: Peers;
  readonly dataStore: RackData["store"];
  readonly logs: FeedNode["logs"] & Pick<Replication, "status">;
  readonly groupedKeys: Pick<GroupedKeys, "statuses">;
  readonly clientAddresses: Pick<ClientAddresses, "isReady">;
  readonly states: { of(address: string): string };
}

export function rackDataOf(node: RackNode): RackData {
  const tokensOf = memoized((nodes: readonly TopologyNode[]) => {
    const owners = nodes.map(({ tokens }) => tokens.toSorted().join()).filter((tokens) => tokens !== "");
    return createHash("sha1").update(owners.sort().join(" ")).digest("hex");
  });
  const layoutOf = (nodes: readonly TopologyNode[]) =>
    JSON.stringify([
      tokensOf(nodes),
      ...node.groupedKeys.statuses.filter(({ state }) => state !== "gathering").map(({ name }) => name),
      ...node.topology.groups?.automatic ? [digestOf(automaticText(node.topology.groups.automatic))] : [],
    ]);
  const isUsable = (owner: TopologyNode) =>
    node.states.of(addressOf(owner)) === "NORMAL" && node.logs.status.hasAllKeysAt(owner) !== false &&
    (owner.index === 0 ? node.logs.status.hasCaughtUp : !node.peers.find(addressOf(owner))!.legacy);
  const isCutOff = (owner: TopologyNode) =>
    (node.reachability.isCutOff && (owner.index === 0 || !node.clientAddresses.isReady(owner))) ||
    node.peers.find(addressOf(owner))?.report?.isCutOff === true;
  const askAt = (address: string) => (request: Request) =>
    new Promise<Reply>((resolve, reject) => {
      const peer = node.peers.find(address);
      if (peer === undefined) throw new Error("it has left the ring");
      const onReply = (_: number, reply: Reply) => (resolve(Reply.of(reply.copyBytes(), reply.kind)), true);
      peer.send(request, { onReply, onFailure: (_, { text }) => reject(new Error(text)) }, 0, SendFlags.Subscribers);
    });
  return {
    choose(needsChanges) {
      const racks = node.topology.localRacks.map(({ nodes }) => nodes.filter(({ tokens }) => tokens.length > 0))
        .filter((owners) => owners.length > 0 && owners.every(isUsable) && !(needsChanges && owners.some(isCutOff)));
      // A full node isn't ready, but can be read.
      const owners = racks.find((owners) => owners.every((owner) => node.clientAddresses.isReady(owner))) ?? racks[0];
      const nodes = owners?.map((one) => ({
        name: addressOf(one),
        ask: one.index === 0 ? undefined : askAt(addressOf(one)),
      }));
      return owners && { name: owners[0]!.rack, layout: layoutOf(owners), nodes: nodes! };
    },
    get layout() {
      return layoutOf(node.topology.localRacks[0]!.nodes);
    },
    get isComplete() {
      return node.logs.status.hasAllKeysAt(node.topology.local) ?? node.logs.status.hasCaughtUp;
    },
    get isCutOff() {
      return node.reachability.isCutOff;
    },
    get isCurrent() {
      const { topology: { localRacks }, logs, clientAddresses } = node;
      const owners = localRacks[0]!.nodes.filter(({ tokens }) => tokens.length > 0);
      return logs.hasLogs && localRacks.every(({ nodes }) => nodes.every((one) => clientAddresses.isReady(one))) &&
        owners.length > 0 && owners.every(isUsable) && logs.status.faults.size === 0;
    },
    owns: (key, database) => ownsKey(key, node, database),
    get store() {
      return node.dataStore;
    },
    logs: feedLogsOf(node, askAt, () => openSpool(node.parts)),
    openSpool: () => openSpool(node.parts),
  };
}

function openSpool({ dataFolder: folder, readCapacity }: RackNode["parts"]): Spool {
  const disk = readCapacity?.()?.disk;
  const file = new ArchiveFile(Infinity, folder, silentLogger);
  return {
    freeBytes: disk === undefined ? Infinity : disk.limitBytes - disk.usedBytes,
    store: (bytes) =>
      file.store(bytes) ?? new SpoolError(`can't write a temporary file in ${folder ?? "TMPDIR"}: ${file.problem}`),
    [Symbol.dispose]: () => file.close(),
  };
}
