/** A plan as text: which keys move, and what has to be done for that. */
import type { RingBody } from "../../../core/admin_bodies.ts";
import { amount, bytes, percent } from "../shared/format.ts";
import type { Plan, Step } from "./plan.ts";
import { type Move, movesOf, RING_SIZE, sizeOf } from "./tokens.ts";

/** Something that has to be done for a step. `--apply` does those that have no text for the operator. */
export type Action =
  | { readonly type: "stop" | "start" | "restart" | "leave"; readonly node: string }
  | { readonly type: "seeds"; readonly removed: readonly string[]; readonly added: readonly string[] };

/** In this order. A node hands over its keys before it is taken from the seeds, unless it is down. */
export function actionsOf(plan: Plan, step: Step, { gossip }: RingBody): Action[] {
  const { leaving, joining } = step;
  const recordOf = (node: string | undefined, rack: Step["before"]) =>
    node === undefined ? [] : [`${node}:${plan.rack}:${plan.datacenter}:${rack.get(node)}`];
  const seeds: Action[] = gossip
    ? []
    : [{ type: "seeds", removed: recordOf(leaving, step.before), added: recordOf(joining, step.after) }];
  if (joining === undefined) {
    const leave: Action[] = plan.isDown && !gossip ? [] : [{ type: "leave", node: leaving! }];
    return [...leave, ...seeds, ...plan.isDown ? [] : [{ type: "stop", node: leaving! } as const]];
  }
  if (leaving === undefined) return [{ type: "start", node: joining }, ...seeds];
  if (leaving === joining) return [...seeds, { type: "restart", node: joining }];
  return [...plan.isDown ? [] : [{ type: "stop", node: leaving } as const], { type: "start", node: joining }, ...seeds];
}

export function describePlan(plan: Plan, ring: RingBody): string[] {
  const place = `${plan.datacenter}/${plan.rack}`;
  const { steps } = plan;
  if (steps.length === 0) return [`${place} is balanced`];
  const { after } = steps.at(-1)!;
  const shares = [...after.keys()].map((node) => `${shareOf(sizeOf(after, node))} at ${node}`);
  return [
    ...steps.flatMap((step, i) => [
      ...steps.length > 1 ? [`Step ${i + 1} of ${steps.length}`] : [],
      ...describeMoves(plan, step, ring),
      ...actionsOf(plan, step, ring).flatMap((action) => describeAction(action, plan, step, ring)),
      "",
    ]),
    after.size === 0 ? `Then ${place} is gone.` : `Then ${place} has ${shares.join(", ")}.`,
  ];
}

function describeMoves(plan: Plan, { before, after, leaving, joining }: Step, ring: RingBody): string[] {
  const sizeOfShare = (size: number) => describeSize(size / RING_SIZE, ring);
  if (before.size === 0) return [`all tokens${sizeOfShare(RING_SIZE)}: an additional copy at ${joining}`];
  if (after.size === 0) return ["all tokens: one copy less"];
  const isCopied = plan.isDown || (leaving !== undefined && joining !== undefined && leaving !== joining);
  const describe = ({ first, last, size, from, to }: Move) => {
    const tokens = size === RING_SIZE ? "all tokens" : size === 1 ? `token ${last}` : `tokens ${first} to ${last}`;
    if (plan.isDown && plan.isOnlyRack) {
      return `${tokens} (${shareOf(size)}): to ${to}, WITHOUT their keys: ${from} is down`;
    }
    return `${tokens} (${shareOf(size)}${sizeOfShare(size)}): from ${isCopied ? "the other racks" : from} to ${to}`;
  };
  return movesOf(before, after).map(describe);
}

function shareOf(size: number): string {
  return percent(100 * size / RING_SIZE);
}
function describeSize(share: number, { size }: RingBody): string {
  return size === null ? "" : `, about ${amount(Math.round(size.keys * share), "key")}, ${bytes(size.bytes * share)}`;
}

export function describeAction(action: Action, plan: Plan, { after }: Step, ring: RingBody): string[] {
  switch (action.type) {
    case "leave":
      return [`Request /ring/remove/${action.node} on a stats port, and wait until the node is out of the ring.`];
    case "stop":
      return [`Stop ${action.node}.`];
    case "restart":
      return [`Restart ${action.node} with:`, `  tokens: ${after.get(action.node)}`];
    case "start":
      return [
        `Start ${action.node} without data, with the options and seeds of another node, and with:`,
        `  dyn_listen: ${action.node}`,
        `  datacenter: ${plan.datacenter}`,
        `  rack: ${plan.rack}`,
        `  tokens: ${after.get(action.node)}`,
      ];
    case "seeds":
      return [
        ring.seed_file !== null
          ? `In ${ring.seed_file} of each node:`
          : ring.seed_provider === "simple_provider"
          ? "In dyn_seeds of each node's configuration file, and then reload it (restart one that began without seeds):"
          : `In the list of the ${ring.seed_provider}:`,
        ...action.removed.map((record) => `  remove ${record}`),
        ...action.added.map((record) => `  add ${record}`),
      ];
  }
}
