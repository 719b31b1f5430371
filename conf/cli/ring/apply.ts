/** Carries out a plan: performs the actions that it can, prints the others for the operator, and waits for each step. */
import { type RingBody, type TopologyBody, topologyBody } from "../../../core/admin_bodies.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { type AdminClient, AdminError, type TcpAddress } from "../shared/admin_client.ts";
import { LOG_INTERVAL_MS, showStatus } from "../shared/progress.ts";
import { describeLag } from "../shared/replicas.ts";
import { printable } from "../shared/text_table.ts";
import { tcpAddress } from "../../value_types.ts";
import { type Plan, racksOf, type Step, tokensOf } from "./plan.ts";
import { type Action, actionsOf, describeAction } from "./plan_text.ts";
import { changeSeedsFile } from "./seeds_file.ts";
import { sleep } from "../../../core/system/clock.ts";

const POLL_MS = 250;
/** Primaries report once a second which replicas lack keys. */
const REPORTED_MS = 2_500;
/** Maximum time that the queried node may be unreachable, as during a restart. */
const UNREACHABLE_MS_MAX = 300_000;

export async function applyPlan(plan: Plan, ring: RingBody, client: AdminClient, seedsFile?: string): Promise<void> {
  const say = (lines: readonly string[]) => console.log(lines.map(printable).join("\n"));
  for (const step of plan.steps) {
    const actions = actionsOf(plan, step, ring);
    const wait = () => waitFor(client, (topology) => findPending(topology, plan, step));
    let isDone = false;
    for (const action of actions) {
      if (action.type === "leave") {
        await client.getText(`/ring/remove/${encodeURIComponent(action.node)}`);
        await wait();
        isDone = true;
        say([`${action.node} has left the ring`]);
      } else if (action.type === "seeds" && seedsFile !== undefined) {
        await awaitStart(actions, step);
        await changeSeedsFile(seedsFile, action.removed, action.added);
        say([`changed ${seedsFile}`]);
      } else say(describeAction(action, plan, step, ring));
    }
    if (isDone) continue;
    await wait();
    say([step.joining === undefined ? `${step.leaving} has left the ring` : `${step.joining} has its keys`]);
  }
}

/** A node that is listed before it runs would count as a replica that is down. */
async function awaitStart(actions: readonly Action[], { joining }: Step): Promise<void> {
  if (!actions.some(({ type }) => type === "start")) return;
  const address = tcpAddress.parse(joining!) as TcpAddress;
  await showWhile(async () => {
    const connection = await Deno.connect({ hostname: address.host, port: address.port }).catch(() => undefined);
    connection?.close();
    return connection === undefined ? `waiting for ${joining} to start` : undefined;
  });
}

/** What the step waits for; undefined if it is done. */
export function findPending(topology: TopologyBody, plan: Plan, { after, joining }: Step): string | undefined {
  const all = topology.datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
  const copying = all.filter(({ replicas }) => typeof replicas?.keys_copied === "number");
  if (copying.length > 0) return copying.map((node) => `${addressOf(node)}: ${describeLag(node.replicas!)}`).join("; ");
  const changing = topology.notices.find(({ about }) => about === "ring");
  if (changing !== undefined) return changing.text;
  const rack = racksOf(topology).find(({ datacenter, name }) => datacenter === plan.datacenter && name === plan.rack);
  const now = tokensOf(rack?.nodes ?? []);
  if (now.size !== after.size || [...after].some(([node, tokens]) => `${now.get(node)}` !== `${tokens}`)) {
    return joining === undefined ? "waiting for the ring to change" : `waiting for ${joining} to join with its tokens`;
  }
  if (all.some((node) => addressOf(node) === joining && node.state !== "NORMAL")) return `waiting for ${joining}`;
  return topology.placements?.some(({ primary }) => primary === null) ? "waiting for primaries" : undefined;
}

async function waitFor(client: AdminClient, find: (topology: TopologyBody) => string | undefined): Promise<void> {
  let [reachedAt, pendingAt] = [performance.now(), performance.now()];
  await showWhile(async () => {
    let topology: TopologyBody;
    try {
      topology = await client.getObject("/topology", topologyBody);
    } catch (error) {
      pendingAt = performance.now();
      if (error instanceof AdminError && pendingAt - reachedAt < UNREACHABLE_MS_MAX) return error.message;
      throw error;
    }
    reachedAt = performance.now();
    const pending = find(topology);
    if (pending !== undefined) pendingAt = reachedAt;
    return pending ?? (topology.placements === null || reachedAt - pendingAt > REPORTED_MS ? undefined : "");
  });
}

/** Shows what `poll` returns on stderr, until that is undefined. */
async function showWhile(poll: () => Promise<string | undefined>): Promise<void> {
  let shownAt = performance.now();
  try {
    for (let text; (text = await poll()) !== undefined;) {
      if (Deno.stderr.isTerminal()) showStatus(text);
      else if (text !== "" && performance.now() - shownAt > LOG_INTERVAL_MS) {
        console.error(printable(text));
        shownAt = performance.now();
      }
      await sleep(POLL_MS);
    }
  } finally {
    showStatus("");
  }
}
