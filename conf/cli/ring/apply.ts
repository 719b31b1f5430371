/** Carries out a plan: performs the actions that it can, prints the others for the operator, and waits for each step. */
import { type RingBody, type RingNode, type TopologyBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { machineOf } from "../../../core/ring/worker_tokens.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { type AdminClient, AdminError, type TcpAddress } from "../shared/admin_client.ts";
import { LOG_INTERVAL_MS, showStatus } from "../shared/progress.ts";
import { describeLag } from "../shared/replicas.ts";
import { printable } from "../shared/text_table.ts";
import { tcpAddress } from "../../options/value_types.ts";
import { losesKeys, type Plan, racksOf, type RingStep, tokensOf } from "./plan.ts";
import { type Action, actionsOf, describeAction, describeSeeds, removePath, retirePath } from "./plan_text.ts";
import { type Removal, seedsActionOf } from "./removal.ts";
import { changeSeedsFile } from "./seeds_file.ts";
import { sleep } from "../../../core/system/clock.ts";

const POLL_MS = 250;
const REPEAT_MS = 2_000;
/** How long to wait for fresh reports: primaries report incomplete replicas once a second. */
const REPORTED_MS = 2_500;
/** Maximum time that the queried node may be unreachable, as during a restart. */
const UNREACHABLE_MS_MAX = 300_000;

export async function applyPlan(plan: Plan, ring: RingBody, client: AdminClient, seedsFile?: string): Promise<void> {
  for (const step of plan.steps) {
    const actions = actionsOf(plan, step, ring);
    const wait = () =>
      waitFor(client, (topology) => {
        if (losesKeys(plan) && isCandidate(topology, step.joining)) {
          client.getText(replacePath(step.joining!, true)).catch(() => {}); // The next poll repeats it.
        }
        return findPending(topology, plan, step);
      });
    let isDone = false;
    for (const action of actions) {
      if (action.type === "leave") {
        await remove(client, [action.node], losesKeys(plan));
        isDone = true;
        say([`${action.node} has left the ring`]);
      } else if (action.type === "retire") {
        for (const worker of action.workers) await client.getText(retirePath(encodeURIComponent(worker)));
      } else if (action.type === "seeds" && seedsFile !== undefined) {
        await awaitStart(client, actions, step);
        await changeSeedsFile(seedsFile, action.removed, action.added);
        say([`changed ${seedsFile}`]);
      } else say(describeAction(action, plan, step, ring));
    }
    if (isDone) continue;
    await wait();
    const left = step.retired ?? [step.leaving];
    say(
      step.joining === undefined ? left.map((node) => `${node} has left the ring`) : [`${step.joining} has its keys`],
    );
  }
}

export async function applyRemoval(removal: Removal, ring: RingBody, client: AdminClient, seedsFile?: string) {
  const { nodes, running, losses } = removal;
  await remove(client, nodes, losses.length > 0);
  say([`${nodes.join(", ")} ${nodes.length === 1 ? "has" : "have"} left the ring`]);
  const seeds = seedsActionOf(removal, ring);
  if (seeds !== undefined && seedsFile !== undefined) {
    await changeSeedsFile(seedsFile, seeds.removed, []);
    say([`changed ${seedsFile}`]);
  } else if (seeds !== undefined) say(describeSeeds(seeds, ring));
  for (const node of running) say([`Stop ${node}.`]);
}

export function say(lines: readonly string[]): void {
  console.log(lines.map(printable).join("\n"));
}

/** Removes machines and waits until they have left the ring. Repeats the requests, since a restart forgets them. */
export async function remove(client: AdminClient, machines: readonly string[], losesKeys: boolean): Promise<void> {
  const request = (node: string, losesKeys: boolean) => client.getText(removePath(encodeURIComponent(node), losesKeys));
  for (const node of machines) await request(node, losesKeys);
  let repeatAt = client.clock.now() + REPEAT_MS;
  await waitFor(client, (topology) => {
    const left = racksOf(topology).flatMap(({ nodes }) => nodes).filter((node) => machines.includes(machineOf(node)));
    if (client.clock.now() > repeatAt) {
      repeatAt = client.clock.now() + REPEAT_MS;
      // A node that has gone down since the first request may only be restarting, so don't force-remove it.
      for (const node of left) if (node.state !== "DOWN") request(addressOf(node), false).catch(() => {});
    }
    // Without gossip, a force-removed node stays listed until the seeds are changed.
    const isListed = left.length === 0 && machines.some((node) => findNotice(topology)?.endsWith(`: ${node} is down`));
    return findCopying(topology) ?? (isListed ? undefined : findNotice(topology)) ??
      (left.length > 0 ? "waiting for the ring to change" : findWithoutPrimary(topology));
  });
}

/** Waits until the new node listens. If it were added to the seeds earlier, it would count as a failed replica. */
async function awaitStart(client: AdminClient, actions: readonly Action[], { joining }: RingStep): Promise<void> {
  if (!actions.some(({ type }) => type === "start")) return;
  const address = tcpAddress.parse(joining!) as TcpAddress;
  await showWhile(client, async () => {
    const connection = await Deno.connect({ hostname: address.host, port: address.port }).catch(() => undefined);
    connection?.close();
    return connection === undefined ? `waiting for ${joining} to start` : undefined;
  });
}

/** What the step waits for; undefined if it is done. */
export function findPending(topology: TopologyBody, plan: Plan, { after, joining }: RingStep): string | undefined {
  const pending = findCopying(topology) ?? findNotice(topology);
  if (pending !== undefined) return pending;
  const rack = racksOf(topology).find(({ datacenter, name }) => datacenter === plan.datacenter && name === plan.rack);
  const now = tokensOf(rack?.workers ?? []);
  if (now.size !== after.size || [...after].some(([node, tokens]) => `${now.get(node)}` !== `${tokens}`)) {
    return joining === undefined ? "waiting for the ring to change" : `waiting for ${joining} to join with its tokens`;
  }
  const isStarting = nodesOf(topology).some((node) => addressOf(node) === joining && node.state !== "NORMAL");
  return isStarting ? `waiting for ${joining}` : findWithoutPrimary(topology);
}
/** Why some replica is incomplete; undefined if all are complete. */
export function findActivity(topology: TopologyBody): string | undefined {
  const incomplete = nodesOf(topology).find(({ replicas, state }) =>
    (state !== "DOWN" && replicas?.complete === false) || state === "JOINING"
  );
  return findCopying(topology) ?? findNotice(topology) ?? (incomplete && `waiting for ${addressOf(incomplete)}`);
}
export function nodesOf({ datacenters }: TopologyBody): RingNode[] {
  return datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
}
function findCopying(topology: TopologyBody): string | undefined {
  const copying = nodesOf(topology).filter(({ replicas }) => typeof replicas?.keys_copied === "number");
  return copying.map((node) => `${addressOf(node)}: ${describeLag(node.replicas!)}`).join("; ") || undefined;
}
function findNotice({ notices }: TopologyBody): string | undefined {
  return notices.find(({ about, state }) => about === "ring" || state === "candidate")?.text;
}
/** The node at this address waits to be admitted in the place of a member. */
export function isCandidate({ notices }: TopologyBody, address: string | undefined): boolean {
  return notices.some(({ name, state }) => state === "candidate" && name === address);
}
export function replacePath(address: string, losesKeys: boolean): string {
  return `/ring/replace/${encodeURIComponent(address)}${losesKeys ? "?lose_keys=true" : ""}`;
}
/** The ring can change without an absent datacenter, whose shards then have no primary. */
function findWithoutPrimary(topology: TopologyBody): string | undefined {
  const down = nodesOf(topology).filter(({ state }) => state === "DOWN").map(addressOf);
  const awaited = topology.placements?.filter(({ replicas }) => !replicas?.every(({ node }) => down.includes(node)));
  return awaited?.some(({ primary }) => primary === null) ? "waiting for primaries" : undefined;
}

export async function waitFor(
  client: AdminClient,
  find: (topology: TopologyBody) => string | undefined,
): Promise<void> {
  let [reachedAt, pendingAt] = [client.clock.now(), client.clock.now()];
  await showWhile(client, async () => {
    let topology: TopologyBody;
    try {
      topology = await client.getObject("/topology", topologyBody);
    } catch (error) {
      pendingAt = client.clock.now();
      if (error instanceof AdminError && pendingAt - reachedAt < UNREACHABLE_MS_MAX) return error.message;
      throw error;
    }
    reachedAt = client.clock.now();
    const pending = find(topology);
    if (pending !== undefined) pendingAt = reachedAt;
    return pending ?? (topology.placements === null || reachedAt - pendingAt > REPORTED_MS ? undefined : "");
  });
}

/** Shows what `poll` returns on stderr, until that is undefined. */
export async function showWhile(client: AdminClient, poll: () => Promise<string | undefined>): Promise<void> {
  let shownAt = client.clock.now();
  try {
    for (let text; (text = await poll()) !== undefined;) {
      if (Deno.stderr.isTerminal()) showStatus(text);
      else if (text !== "" && client.clock.now() - shownAt > LOG_INTERVAL_MS) {
        console.error(printable(text));
        shownAt = client.clock.now();
      }
      await sleep(POLL_MS, client.clock);
    }
  } finally {
    showStatus("");
  }
}
