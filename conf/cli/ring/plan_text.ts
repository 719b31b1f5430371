/** Renders a plan as text: which keys move, and what the operator must do. */
import type { RingBody } from "../../../core/reports/admin_bodies.ts";
import { amount, bytes, percent } from "../shared/format.ts";
import { hasWorkers, losesKeys, type Plan, type RingStep, workerTokensOf } from "./plan.ts";
import { type Move, movesOf, RING_SIZE, sizeOf } from "../../../core/ring/rack_tokens.ts";

/** One action of a step. `--apply` performs those that it can, and prints the others for the operator. */
export type Action =
  | { readonly type: "stop" | "start" | "restart" | "leave"; readonly node: string }
  | { readonly type: "retire"; readonly workers: readonly string[] }
  | { readonly type: "seeds"; readonly removed: readonly string[]; readonly added: readonly string[] };

/** The actions of a step, in order. A running node hands over its keys before it is removed from the seeds. */
export function actionsOf(plan: Plan, step: RingStep, { gossip }: RingBody): Action[] {
  const { leaving, joining, retired } = step;
  if (retired !== undefined) return [{ type: "retire", workers: retired }];
  const recordOf = (node: string | undefined, rack: RingStep["before"]) =>
    node === undefined ? [] : [`${node}:${plan.rack}:${plan.datacenter}:${rack.get(node)}`];
  const seeds: Action[] = gossip
    ? []
    : [{ type: "seeds", removed: recordOf(leaving, step.before), added: recordOf(joining, step.after) }];
  if (joining === undefined) {
    const stop: Action[] = plan.isDown ? [] : [{ type: "stop", node: leaving! }];
    return [{ type: "leave", node: leaving! }, ...seeds, ...stop];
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
  const machines = [...plan.machines].filter(([machine]) => after.has(machine));
  const shares = machines.map(([machine, nodes]) =>
    `${shareOf(nodes.reduce((sum, node) => sum + sizeOf(after, node), 0))} at ${machine}`
  );
  // Without `worker_tokens`, a machine derives the tokens of its workers from `dyn_seeds`.
  const others = machines.filter(([machine, nodes]) =>
    nodes.length > 1 && !steps.some((one) => one.joining === machine)
  );
  return [
    ...steps.flatMap((step, i) => [
      ...steps.length > 1 ? [`Step ${i + 1} of ${steps.length}`] : [],
      ...describeMoves(plan, step, ring),
      ...actionsOf(plan, step, ring).flatMap((action) => describeAction(action, plan, step, ring)),
      "",
    ]),
    ...others.flatMap(([machine]) => [
      `Before you change the dyn_seeds of ${machine}, make sure that it has:`,
      describeTokens(plan, after, machine).at(-1)!,
    ]),
    ...findShortages(plan, ring).map((shortage) => `Warning: ${shortage}.`),
    after.size === 0 ? `Then ${place} is gone.` : `Then ${place} has ${shares.join(", ")}.`,
  ];
}

export function describeMoves(plan: Plan, { before, after, leaving, joining }: RingStep, ring: RingBody): string[] {
  const sizeOfShare = (size: number) => describeSize(size / RING_SIZE, ring);
  if (before.size === 0) return [`all tokens${sizeOfShare(RING_SIZE)}: an additional replica at ${joining}`];
  if (after.size === 0) return ["all tokens: one replica fewer"];
  const isCopied = plan.isDown || (leaving !== undefined && joining !== undefined && leaving !== joining);
  const describe = ({ first, last, size, from, to }: Move) => {
    const tokens = size === RING_SIZE ? "all tokens" : size === 1 ? `token ${last}` : `tokens ${first} to ${last}`;
    if (losesKeys(plan)) {
      const lost = plan.hasOtherDatacenters ? "the writes that no other datacenter has received" : "their keys";
      return `${tokens} (${shareOf(size)}): to ${to}, WITHOUT ${lost}: ${from} is down`;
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

export function removePath(node: string, losesKeys: boolean): string {
  return `/ring/remove/${node}${losesKeys ? "?lose_keys=true" : ""}`;
}

export function retirePath(worker: string): string {
  return `/ring/remove/${worker}?only_worker=true`;
}

/** The options that give a machine its place in the rack. */
function describeTokens(plan: Plan, rack: RingStep["after"], machine: string): string[] {
  const tokens = workerTokensOf(plan, rack, machine);
  const own = `  tokens: ${tokens[0]}`;
  if (!hasWorkers(plan)) return [own];
  return [own, `  workers: ${tokens.length}`, `  worker_tokens: [${tokens.map((list) => `"${list}"`).join(", ")}]`];
}

export function describeAction(action: Action, plan: Plan, { after }: RingStep, ring: RingBody): string[] {
  switch (action.type) {
    case "retire":
      return [
        "Request these paths on a stats port, and wait until the workers are out of the ring:",
        ...action.workers.map((worker) => `  ${retirePath(worker)}`),
      ];
    case "leave":
      return [
        `Request ${
          removePath(action.node, losesKeys(plan))
        } on a stats port, and wait until the node is out of the ring.`,
      ];
    case "stop":
      return [`Stop ${action.node}.`];
    case "restart":
      return [
        ...plan.isOnlyRack ? ["No other rack has the keys of the node, so they must be in files or servers."] : [],
        `Restart ${action.node} with:`,
        ...describeTokens(plan, after, action.node),
      ];
    case "start":
      return [
        `Start ${action.node} without data, with the options and seeds of another node, and with:`,
        `  dyn_listen: ${action.node}`,
        `  datacenter: ${plan.datacenter}`,
        `  rack: ${plan.rack}`,
        ...describeTokens(plan, after, action.node),
      ];
    case "seeds":
      return describeSeeds(action, ring);
  }
}
export function describeSeeds({ removed, added }: Action & { type: "seeds" }, ring: RingBody): string[] {
  return [
    ring.seed_file !== null
      ? `In ${ring.seed_file} of each node:`
      : ring.seed_provider === "simple_provider"
      ? "In dyn_seeds of each node's configuration file, and then reload it (restart one that began without seeds):"
      : `In the list of the ${ring.seed_provider}:`,
    ...removed.map((record) => `  remove ${record}`),
    ...added.map((record) => `  add ${record}`),
  ];
}

/** Describes the nodes that have too little free memory for the keys that the plan moves to them. */
export function findShortages({ steps }: Plan, { size, room = {} }: RingBody): string[] {
  const [first, last] = [steps[0], steps.at(-1)];
  if (size === null || first === undefined || last === undefined) return [];
  return [...last.after.keys()].flatMap((node) => {
    const needed = size.bytes * (sizeOf(last.after, node) - sizeOf(first.before, node)) / RING_SIZE;
    const free = room[node] ?? Infinity;
    return needed > free ? `${node} gets at least ${bytes(needed)}, and has ${bytes(free)} left below maxmemory` : [];
  });
}
