/** `dynomite remove NODE` and `dynomite replace NODE`. */
import {
  type RingBody,
  ringBody,
  type RingNode,
  type TopologyBody,
  topologyBody,
} from "../../../core/reports/admin_bodies.ts";
import { machineOf } from "../../../core/ring/worker_tokens.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { parseAddress } from "../../../gossip/node_description.ts";
import { findSuccessor } from "../../../gossip/join/places.ts";
import { type AdminClient, AdminError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { findActivity, isCandidate, nodesOf, remove, replacePath, say, showWhile, waitFor } from "./apply.ts";
import { prepareStop, thisPod } from "./kubernetes.ts";
import { checkHomes } from "./last_of_home.ts";
import { losesKeys, planChange, type Rack, racksOf, tokensOf } from "./plan.ts";
import { describeMoves, findShortages } from "./plan_text.ts";

interface NodeFlags {
  readonly operands: readonly string[];
  readonly dryRun: true;
}
type RemoveFlags = NodeFlags & { fewerCopies: true; loseKeys: true; ifScaledDown: true };
const dryRun = { long: "dry-run", doc: "print what would happen, and change nothing" };
const loseKeys = { long: "lose-keys", doc: "continue even if the node is down and its keys or writes would be lost" };

export const removeCommand: Command<RemoveFlags> = {
  operands: ["NODE"],
  insteadOfOperands: ["ifScaledDown"],
  flags: [
    dryRun,
    { long: "fewer-copies", doc: "allow removing the last node of a rack, which lowers the replication factor" },
    loseKeys,
    {
      long: "if-scaled-down",
      doc: "for the preStop hook of Kubernetes: remove the queried node if its StatefulSet no longer includes its pod",
    },
  ],
  details: "NODE is a host or host:port. Without gossip, use dynomite ring plan remove. If the command is " +
    "interrupted, the move continues.",
  async run(given, client) {
    const leave = () => removeNode(given, client);
    await (given.ifScaledDown ? prepareStop(thisPod(client, leave), client.clock) : leave());
    return 0;
  },
};

async function removeNode(given: Partial<RemoveFlags>, client: AdminClient): Promise<void> {
  const { ring, topology } = await readCluster(client);
  const name = given.operands?.[0] ?? ring.self;
  const joining = findWithoutKeys(topology, name);
  if (joining !== undefined) {
    say([`${joining} owns no keys`]);
    if (!given.dryRun) await remove(client, [joining], false);
    return;
  }
  const { node, rack } = findNode(topology, name);
  const warnings = checkHomes(topology, [node]);
  // Several pods can leave at once.
  const plan = given.ifScaledDown ? undefined : planChange(topology, { type: "remove", leaving: node });
  if (plan !== undefined) say([...describeMoves(plan, plan.steps[0]!, ring), ...warnings]);
  if (rack.nodes.length === 1 && !given.fewerCopies) {
    const text = `${node} is the last node of ${rack.datacenter}/${rack.name}, which has a replica of every key`;
    throw new AdminError(`${text}; remove a node of a larger rack, use dynomite replace, or add --fewer-copies`);
  }
  const mayLose = plan !== undefined && losesKeys(plan);
  if (mayLose && !given.loseKeys) {
    throw new AdminError("no other node may have this data: start the node again, or add --lose-keys");
  }
  const [shortage] = plan === undefined ? [] : findShortages(plan, ring);
  if (shortage !== undefined) throw new AdminError(`${shortage}; raise it, or add a node first`);
  if (given.dryRun) return;
  await remove(client, [node], given.loseKeys === true);
  if (given.ifScaledDown) await waitFor(client, findOwnKeys);
  say([`${node} has left the ring${plan?.isDown ? "" : ", and can be stopped"}`]);
}

/** Reports keys still stored on the queried node. Its volume will be reused when the StatefulSet grows again. */
function findOwnKeys(topology: TopologyBody): string | undefined {
  return nodesOf(topology).some(({ self, keys }) => self && keys) ? "deleting the keys that have moved" : undefined;
}

export const replaceCommand: Command<NodeFlags & { loseKeys: true }> = {
  operands: ["NODE"],
  flags: [dryRun, loseKeys],
  details: "NODE is a host or host:port, and can be up or down. If it has restarted without its data, it is " +
    "readmitted to its own place. Otherwise the command waits for a new node; in a static cluster, use " +
    "dynomite ring plan replace.",
  async run({ operands, dryRun, loseKeys = false }, client) {
    const topology = await client.getObject("/topology", topologyBody);
    const { node, rack } = findNode(topology, operands![0]!);
    const isEmpty = isCandidate(topology, node);
    if (!isEmpty && topology.copies === undefined) {
      throw new AdminError("expected nodes with --host; use dynomite ring plan replace");
    }
    const { state, loss } = rack.nodes.find((other) => addressOf(other) === node)!;
    if (loss !== undefined && !loseKeys) {
      throw new AdminError(`${node} ${loss}; start it with its data, or add --lose-keys`);
    }
    const who = isEmpty ? "The empty node" : `A spare, or the next node that joins ${rack.datacenter},`;
    const how = isEmpty || state === "DOWN"
      ? "and gets its keys from the other racks"
      : "which leaves when its keys have moved";
    say([`${who} takes the place of ${node} in ${rack.name}, ${how}.`]);
    if (dryRun) return 0;
    const { successor, isInRing } = isEmpty
      ? { successor: node, isInRing: false }
      : await awaitSuccessor(client, node, rack, loseKeys);
    if (isInRing) await remove(client, [node], loseKeys);
    let missing: string[] = [];
    await waitFor(client, (topology) => {
      // The other workers of the successor start after its first one.
      if (
        successor !== node &&
        nodesOf(topology).some((one) => one.worker && one.tokens.length > 0 && machineOf(one) === node)
      ) {
        return `waiting for the workers of ${successor}`;
      }
      const needsConsent = topology.notices.some(({ name, state, remedy }) =>
        name === successor && state === "candidate" && remedy
      );
      if (needsConsent && loseKeys) {
        client.getText(replacePath(successor, true)).catch(() => {}); // The next poll repeats it.
        return `admitting ${successor}`;
      }
      const lost = nodesOf(topology).filter(({ loss }) => loss !== undefined).map(machineOf);
      missing = [...new Set(lost)].filter((one) => one !== successor);
      return missing.length > 0 ? undefined : findActivity(topology);
    });
    say([
      missing.length > 0
        ? `${successor} replaces ${node} once you have also started or replaced ${missing.join(", ")}`
        : `${successor} has replaced ${isEmpty ? "its lost data" : node}${isInRing ? ", which can be stopped" : ""}`,
    ]);
    return 0;
  },
};

/** Waits for a replacement of `node`. `isInRing` is true if `node` is still a member and must hand over its keys. */
async function awaitSuccessor(client: AdminClient, node: string, rack: Rack, losesKeys: boolean) {
  const [token] = rack.nodes.find((other) => addressOf(other) === node)!.tokens;
  let [successor, isInRing]: [string | undefined, boolean] = [undefined, true];
  await showWhile(client, async () => {
    const topology = await client.getObject("/topology", topologyBody);
    const nodes = racksOf(topology)
      .find(({ datacenter, name }) => datacenter === rack.datacenter && name === rack.name)?.nodes ?? [];
    const holder = nodes.find(({ tokens }) => tokens.includes(token!));
    if (holder === undefined) throw new AdminError(`${node} was removed meanwhile`);
    isInRing = addressOf(holder) === node && !isCandidate(topology, node);
    successor = isInRing ? findSuccessor(tokensOf(nodes), node) : addressOf(holder);
    // If the node failed while its successor was joining, the successor is blocked until the node is removed.
    if (holder.state === "DOWN") {
      successor ??= topology.notices.find((one) => one.name === node && one.successor)?.successor;
    }
    if (successor !== undefined) return undefined;
    await client.getText(replacePath(node, losesKeys));
    const { length } = rack.workers.filter((one) => machineOf(one) === node);
    return `waiting for a new node: start one with --join${length > 1 ? ` and --workers ${length}` : ""}`;
  });
  return { successor: successor!, isInRing };
}

async function readCluster(client: AdminClient): Promise<{ ring: RingBody; topology: TopologyBody }> {
  const ring = await client.getObject("/ring", ringBody);
  if (ring.problem !== null) throw new AdminError(`keys can't move in this cluster: ${ring.problem}`);
  if (!ring.gossip) throw new AdminError("without gossip the seeds have to change, too; use dynomite ring plan");
  return { ring, topology: await client.getObject("/topology", topologyBody) };
}

/** The address of the node `name` if it owns no keys. A node that stopped before its move began is only in notices. */
function findWithoutKeys(topology: TopologyBody, name: string): string | undefined {
  const [node, ...others] = nodesOf(topology).filter((node) => isNamed(node, name));
  if (node !== undefined) {
    const workers = nodesOf(topology).filter((other) => machineOf(other) === machineOf(node));
    const isOneMachine = others.every((other) => workers.includes(other));
    return isOneMachine && workers.every(({ tokens }) => tokens.length === 0) ? addressOf(node) : undefined;
  }
  return topology.notices.filter(({ state }) => state === "abandoned").map((notice) => notice.name!)
    .find((address) => isNamed(parseAddress(address)!, name));
}

function isNamed(node: Pick<RingNode, "host" | "port">, name: string): boolean {
  return [addressOf(node), node.host].some((text) => text.toLowerCase() === name.toLowerCase());
}

function findNode(topology: TopologyBody, name: string): { node: string; rack: Rack } {
  const all = racksOf(topology).flatMap((rack) => rack.nodes.map((one) => ({ ...one, node: addressOf(one), rack })));
  const found = all.filter((node) => isNamed(node, name));
  if (found.length === 1) return found[0]!;
  throw new AdminError(
    `expected one of ${(found.length > 0 ? found : all).map(({ node }) => node).join(", ")}, got "${name}"`,
  );
}
