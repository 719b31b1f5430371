/** Explains to operators how a read or write of one key would be routed right now. */
import { Consistency, type Levels } from "../pipeline/consistency.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { LogReport } from "../frontend/node_view.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Failure } from "../pipeline/reply.ts";
import { failureAt } from "./quorum/availability.ts";
import { NO_VOTE } from "./quorum/replica_plan.ts";
import { Access, Request, Routing } from "../pipeline/request.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Topology } from "../ring/topology.ts";
import type { ClusterView } from "./cluster_view.ts";
import { Action, Plan, Planner } from "./planner.ts";

export interface KeyPlan {
  /** The topology indexes of the nodes whose replies count, in request order. Nodes that are down come last. */
  readonly nodes: readonly number[];
  /** The number of nodes that must reply. */
  readonly needed: number;
  /** Why the request fails; undefined if it doesn't. */
  readonly failure: Failure | undefined;
}

export interface PlanningNode {
  readonly levels: Levels;
  readonly partitioner: Partitioner;
  readonly parts: { readonly protocol: Protocol };
  readonly coordinator: { readonly cluster: ClusterView };
  readonly logs: { report(): LogReport | undefined };
}

export function planKey(key: Uint8Array, access: Access, node: PlanningNode, database = 0): KeyPlan {
  const { levels, partitioner, parts: { protocol }, coordinator: { cluster } } = node;
  const { replicas, topology } = cluster;
  const command = protocol.commands.find((command) =>
    command.access === access && command.routing === Routing.Owner && command.nondeterministic !== true
  )!;
  const request = new Request(command);
  request.bytes = key;
  request.end = key.length;
  request.argCount = 1;
  request.database = database;
  request.setArg(0, 0, key.length);
  const plan = new Plan();
  new Planner(protocol, partitioner, levels).plan(request, protocol.createSession(true), cluster, plan);

  const replicaSet = topology.replicaSetOf(partitioner.tokenOf(key, 0, key.length, database));
  const [kind, level] = access === Access.Write ? [Kinds.Writes, levels.write] : [Kinds.Reads, levels.read];
  const isLogged = plan.action === Action.Log;
  const failure = plan.action === Action.Refuse
    ? plan.failure
    : failureAt(isLogged ? { ...replicaSet, nearest: replicaSet.local } : replicaSet, replicas, kind, level);
  const answer = (nodes: readonly number[], needed: number): KeyPlan => {
    const isUp = (index: number) => replicas[index]!.up && ((replicas[index]!.avoid ?? Kinds.None) & kind) === 0;
    return { nodes: [...nodes.filter(isUp), ...nodes.filter((index) => !isUp(index))], needed, failure };
  };
  if (isLogged) {
    const { primary, replicas: members = [] } = node.logs.report()?.replicaSets.find((report) =>
      report.replicaSet === replicaSet.id && replicaSet.local.includes(report.replicas[0]!.node)
    ) ?? {};
    const primaries = primary === undefined ? [] : [primary];
    if (access === Access.Write || level !== Consistency.One) {
      return answer(primaries, 1);
    }
    // A node without a replica asks the replicas in the order of their log.
    const first = replicaSet.local.includes(0) ? [0, ...primaries] : [];
    return answer(
      [
        ...new Set([
          ...first,
          ...members.map(({ node }) =>
            node
          ),
        ]),
      ].filter((node) => replicaSet.local.includes(node)),
      1,
    );
  }
  if (plan.action !== Action.Several) return answer(plan.action === Action.One ? plan.candidates : [], 1);
  const { count, nodes, votes, voteCount, required } = plan.several;
  const voters = Array.from(nodes.subarray(0, count)).filter((_, target) => votes[target] !== NO_VOTE);
  if (level === Consistency.One) return answer(voters, 1);
  return answer(voters, Array.from(required.subarray(0, voteCount)).reduce((sum, count) => sum + count, 0));
}

/** True if this node has a replica of the key. */
export function ownsKey(
  key: Uint8Array,
  node: { readonly topology: Topology; readonly partitioner: Partitioner },
  database = 0,
): boolean {
  const { replicaSets } = node.topology;
  return (replicaSets.sole ?? replicaSets.at(node.partitioner.tokenOf(key, 0, key.length, database))).local.includes(0);
}
