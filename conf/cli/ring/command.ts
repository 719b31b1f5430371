/** `dynomite ring plan`: prints which keys a change of the ring moves, and its steps. `--apply` carries them out. */
import { ringBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { AdminError, type TcpAddress } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { FlagError, textArgument } from "../shared/getopt.ts";
import { WORKERS_MAX } from "../../../core/ring/worker_tokens.ts";
import { integer, tcpAddress } from "../../options/value_types.ts";
import { applyPlan, applyRemoval, say } from "./apply.ts";
import { checkHomes } from "./last_of_home.ts";
import { type Change, hasWorkers, losesKeys, planChange } from "./plan.ts";
import { describePlan, findShortages } from "./plan_text.ts";
import { describeRemoval, planRemoval } from "./removal.ts";

export interface RingFlags {
  /** `plan` and the change. */
  readonly operands: readonly string[];
  readonly rack: string;
  readonly node: TcpAddress;
  readonly new: TcpAddress;
  readonly datacenter: string;
  readonly down: true;
  readonly workers: number;
  readonly apply: true;
  readonly seedsFile: string;
  readonly loseKeys: true;
}

/** The requested change. `removeAll` without a `datacenter` removes all nodes that are down. */
type Request = Change | { readonly type: "removeAll"; readonly datacenter: string | undefined };

/** The flags of each change, in each of its forms. */
const changes: Readonly<Record<Change["type"], readonly (readonly string[])[]>> = {
  add: [["new", "rack"], ["new", "rack", "datacenter"]],
  replace: [["node", "new"]],
  remove: [["node"], ["datacenter"], ["down"]],
  rebalance: [["rack"]],
  workers: [["node", "workers"]],
};
const address = { shown: "ADDRESS", type: tcpAddress };

export const ring: Command<RingFlags> = {
  operands: ["plan", "add, replace, remove, rebalance or workers"],
  flags: [
    { long: "rack", argument: textArgument("a rack"), doc: "add, rebalance: NAME or DATACENTER/NAME" },
    { long: "new", argument: address, doc: "add, replace: the dyn_listen of the new node" },
    { long: "node", argument: address, doc: "replace, remove, workers: the dyn_listen of the node" },
    {
      long: "workers",
      argument: { shown: "N", type: integer(1, WORKERS_MAX) },
      doc: "workers, add: the number of workers (default for add: the same as the rack's first machine)",
    },
    { long: "datacenter", argument: textArgument("a datacenter"), doc: "add: a new datacenter; remove: all its nodes" },
    { long: "down", doc: "remove: all nodes that are down" },
    { long: "apply", doc: "make the change, and wait until the keys have moved" },
    {
      long: "seeds-file",
      argument: textArgument("a file name"),
      doc: "with --apply: change this file, which all nodes read as their dyn_seed_file",
    },
    { long: "lose-keys", doc: "with --apply: remove nodes that are down even if that loses keys or writes" },
  ],
  details: "The command doesn't start or stop nodes: it prints when to do that, and waits. If it is " +
    "interrupted, the move continues.",
  async run(given, client) {
    const change = changeOf(given);
    const ring = await client.getObject("/ring", ringBody);
    if (ring.problem !== null) throw new AdminError(`keys can't move in this cluster: ${ring.problem}`);
    const topology = await client.getObject("/topology", topologyBody);
    const checkFlags = (leaving: readonly (string | undefined)[], mayLose: boolean) => {
      if (mayLose && !given.loseKeys) {
        throw new AdminError("no other node may have this data: start the node again, or add --lose-keys");
      }
      if (given.seedsFile !== undefined && (ring.seed_file === null || ring.gossip)) {
        throw new AdminError("--seeds-file: expected nodes with dyn_seed_file, and without gossip");
      }
      if (leaving.includes(ring.self)) {
        throw new AdminError(`${client.name} is the node that leaves; expected the stats port of one that stays`);
      }
    };
    if (change.type === "removeAll") {
      const removal = planRemoval(topology, change.datacenter);
      say([...describeRemoval(removal, ring), ...checkHomes(topology, removal.nodes)]);
      if (!given.apply) return 0;
      checkFlags(removal.nodes, removal.losses.length > 0);
      console.log("\nApplying.");
      await applyRemoval(removal, ring, client, given.seedsFile);
      return 0;
    }
    const plan = planChange(topology, change);
    if (hasWorkers(plan) && !ring.gossip) throw new AdminError("keys move to workers only with enable_gossip");
    if (change.type === "workers" && plan.steps.length === 0) {
      throw new AdminError(`--workers: expected a different number than ${change.node} has, got ${change.workers}`);
    }
    say([...describePlan(plan, ring), ...checkHomes(topology, change.type === "remove" ? [change.leaving] : [])]);
    if (!given.apply || plan.steps.length === 0) return 0;
    checkFlags("leaving" in change ? [change.leaving] : [], losesKeys(plan));
    const [shortage] = findShortages(plan, ring);
    if (shortage !== undefined) throw new AdminError(`${shortage}; raise it, or add a node first`);
    console.log("\nApplying.");
    await applyPlan(plan, ring, client, given.seedsFile);
    return 0;
  },
};

/** Throws a FlagError if the flags don't fit the change. */
export function changeOf(given: Partial<RingFlags>): Request {
  const [verb, name = ""] = given.operands ?? [];
  if (verb !== "plan" || !Object.hasOwn(changes, name)) {
    throw new FlagError(`expected plan with add, replace, remove, rebalance or workers, got "${verb} ${name}"`);
  }
  const type = name as Change["type"];
  const forms = changes[type];
  const fits = (form: readonly string[]) =>
    ["rack", "new", "node", "datacenter", "down", ...type === "add" ? [] : ["workers"]]
      .every((flag) => flag in given === form.includes(flag));
  if (!forms.some(fits)) {
    const expected = forms.map((form) => form.map((flag) => `--${flag}`).join(" and ")).join(", or ");
    throw new FlagError(`plan ${type}: expected ${expected}, and no other`);
  }
  if (!given.apply && (given.seedsFile !== undefined || given.loseKeys)) {
    throw new FlagError("--seeds-file and --lose-keys need --apply");
  }
  if (type === "remove" && given.node === undefined) return { type: "removeAll", datacenter: given.datacenter };
  return {
    type,
    ...given.datacenter !== undefined && { datacenter: given.datacenter },
    ...given.rack !== undefined && { rack: given.rack },
    ...given.workers !== undefined && { workers: given.workers },
    ...given.node && { [type === "workers" ? "node" : "leaving"]: formatAddress(given.node) },
    ...given.new && { joining: formatAddress(given.new) },
  } as Change;
}
