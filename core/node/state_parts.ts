/** Connects the cluster's state (settings/cluster_state.ts) to the parts of a node. */
import { Feature } from "../contracts/cluster_version.ts";
import type { Activity } from "../contracts/resting.ts";
import type { NodeView } from "../frontend/node_view.ts";
import { decodeLatin1, encodeLatin1 } from "../lib/bytes.ts";
import type { Peers } from "../net/peers.ts";
import type { ClusterMapManager } from "../replication/membership/cluster_map_manager.ts";
import type { Replication } from "../replication/replication.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Topology } from "../ring/topology.ts";
import { withFields } from "../system/logger.ts";
import { randomId } from "../system/random.ts";
import { addressOf } from "../system/transport.ts";
import type { NodeOptions, NodeParts } from "./options.ts";
import type { StateParts } from "./settings/cluster_state.ts";
import type { SettingsParts } from "./settings/cluster_settings.ts";

interface StateOwner extends NodeView {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly peers: Peers;
  readonly topology: Topology;
  readonly logs: Replication;
  readonly map: ClusterMapManager;
  readonly partitioner: Partitioner;
  readonly homes: NodeView["homes"] & { use: StateParts["useHomes"] };
  readonly homeMoves: { readonly isChanging: boolean; answer: StateParts["answerHome"] };
  readonly resting: { readonly activity: Activity };
  readonly ring: NodeView["ring"] & { readonly latest: Topology };
}

export function statePartsOf(node: StateOwner): SettingsParts["state"] {
  const { clock, logger, random, protocol, dataStore, settingsFile } = node.parts;
  const feature = node.options.data?.joined === undefined ? Feature.StaticState : Feature.AgreedState;
  const hasFile = settingsFile !== undefined;
  const nodes = () => {
    const { logs, ring: { latest } } = node;
    const ring = logs.routing.isAgreed ? node.topology : latest;
    const known = new Map([...latest.nodes, ...ring.nodes].map((other) => [addressOf(other), other]));
    return [...known].map(([name, other]) => ({
      name,
      datacenter: other.datacenter,
      isVoter: other.datacenter === ring.local.datacenter && ring.owners.includes(other),
      ...other.index === 0 ? { peer: undefined, isUp: true } : logs.linkTo(other),
    }));
  };
  return {
    clock,
    logger: withFields(logger, { category: "clients" }),
    id: randomId(random),
    links: { nodes, send: (peer, text) => node.logs.sendState(peer, text) },
    // A single node without a file has nothing to keep, and may share its server with other such nodes.
    isAllowed: () => node.logs.version.allows(feature) && (hasFile || node.logs.routing.isAgreed),
    mayDropDeletions: () => node.logs.version.allows(Feature.DroppedDeletions),
    hasMemberWithout() {
      const { version } = node.logs;
      if (version.hasLeaderlessMember) return true;
      if (version.allows(feature)) return false;
      return version.hasMemberWithout(feature) || node.peers.list().some(({ up, legacy }) => up && legacy);
    },
    flush: () => hasFile || node.map.flush(),
    datastore: dataStore,
    mayUseDatastore: () => hasFile ? !node.map.isLocked : node.map.isOpen,
    userLines: () => node.auth.users?.lines ?? [],
    onUsersChanged: () => protocol.users?.closeFormerUsers(node),
    tagOf(key) {
      const tag = node.partitioner.tagOf(encodeLatin1(key), 0);
      return tag && decodeLatin1(tag);
    },
    useHomes: (definitions, text) => node.homes.use(definitions, text),
    setPreamble: (text) => node.logs.setPreamble(text),
    answerHome: (call) => node.homeMoves.answer(call),
    isChangingHome: () => node.homeMoves.isChanging,
    activity: () => node.resting.activity,
    createKeeper: (host) => protocol.keepDefinitions?.(host),
  };
}
