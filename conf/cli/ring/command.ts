/** `dynomite ring plan`: prints which keys a change of one rack moves, and its steps. `--apply` carries them out. */
import { ringBody, topologyBody } from "../../../core/admin_bodies.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { AdminError, type TcpAddress } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { printable } from "../shared/text_table.ts";
import { FlagError, textArgument } from "../shared/getopt.ts";
import { tcpAddress } from "../../value_types.ts";
import { applyPlan } from "./apply.ts";
import { type Change, planChange } from "./plan.ts";
import { describePlan } from "./plan_text.ts";

export interface RingFlags {
  /** `plan` and the change. */
  readonly operands: readonly string[];
  readonly rack: string;
  readonly node: TcpAddress;
  readonly new: TcpAddress;
  readonly apply: true;
  readonly seedsFile: string;
  readonly loseKeys: true;
}

/** The flags of each change. */
const changes: Readonly<Record<Change["type"], readonly string[]>> = {
  add: ["new", "rack"],
  replace: ["node", "new"],
  remove: ["node"],
  rebalance: ["rack"],
};
const address = { shown: "ADDRESS", type: tcpAddress };

export const ring: Command<RingFlags> = {
  operands: ["plan", "add, replace, remove or rebalance"],
  flags: [
    { long: "rack", argument: textArgument("a rack"), doc: "add, rebalance: NAME or DATACENTER/NAME" },
    { long: "new", argument: address, doc: "add, replace: the dyn_listen of the new node" },
    { long: "node", argument: address, doc: "replace, remove: the dyn_listen of the node that leaves" },
    { long: "apply", doc: "make the change, and wait until the keys have moved" },
    {
      long: "seeds-file",
      argument: textArgument("a file name"),
      doc: "with --apply: change this file, which all nodes read as their dyn_seed_file",
    },
    { long: "lose-keys", doc: "with --apply: remove a node that is down even if it has the only copy of its keys" },
  ],
  details: "The command doesn't start or stop nodes: it prints when to do that, and waits. If it is interrupted, the " +
    "nodes continue to move the keys.",
  async run(given, client) {
    const change = changeOf(given);
    const ring = await client.getObject("/ring", ringBody);
    if (ring.problem !== null) throw new AdminError(`keys can't move in this cluster: ${ring.problem}`);
    const topology = await client.getObject("/topology", topologyBody);
    const plan = planChange(topology, change);
    console.log(describePlan(plan, ring).map(printable).join("\n"));
    if (!given.apply || plan.steps.length === 0) return 0;
    if (plan.isDown && plan.isOnlyRack && !given.loseKeys) {
      throw new AdminError("no other node has these keys: start the node again, or add --lose-keys");
    }
    if (given.seedsFile !== undefined && (ring.seed_file === null || ring.gossip)) {
      throw new AdminError("--seeds-file: expected nodes with dyn_seed_file, and without gossip");
    }
    if (plan.steps.some(({ leaving }) => leaving === ring.self) && change.type !== "rebalance") {
      throw new AdminError(`${client.name} is the node that leaves; expected the stats port of one that stays`);
    }
    console.log("\nApplying.");
    await applyPlan(plan, ring, client, given.seedsFile);
    return 0;
  },
};

/** Throws a FlagError if the flags don't fit the change. */
export function changeOf(given: Partial<RingFlags>): Change {
  const [verb, name = ""] = given.operands ?? [];
  if (verb !== "plan" || !Object.hasOwn(changes, name)) {
    throw new FlagError(`expected plan with add, replace, remove or rebalance, got "${verb} ${name}"`);
  }
  const type = name as Change["type"];
  const needed = changes[type];
  if (["rack", "new", "node"].some((flag) => flag in given !== needed.includes(flag))) {
    throw new FlagError(`plan ${type}: expected ${needed.map((flag) => `--${flag}`).join(" and ")}, and no other`);
  }
  if (!given.apply && (given.seedsFile !== undefined || given.loseKeys)) {
    throw new FlagError("--seeds-file and --lose-keys need --apply");
  }
  return {
    type,
    ...given.rack !== undefined && { rack: given.rack },
    ...given.node && { leaving: formatAddress(given.node) },
    ...given.new && { joining: formatAddress(given.new) },
  } as Change;
}
