/** Decides whether the keys of a rule are served, and what to do if not. Every view of the rules shows this verdict. */
import { advisedSuccessor, soleHomeRemedy, staleOf, takeOverCommand } from "../contracts/advised_successor.ts";
import { HOLD_MS, homeCommand, type HomeRule, isDatacenter, successorsOf } from "../contracts/homes.ts";
import { includes, onlyOf } from "../contracts/residency.ts";
import { duration } from "../lib/amounts.ts";
import { Consistency, type Levels } from "../pipeline/consistency.ts";

/** "no-quorum": a shard has lost most of its replicas. "no-replica": a shard has lost all, and another hasn't. */
export type Condition = "up" | "no-quorum" | "no-replica" | "unreachable";

/** The datacenters, as one node sees them. */
export interface RegionView {
  readonly own: string;
  /** The datacenters that have replicas. */
  readonly conditions: ReadonlyMap<string, Condition>;
  readonly levels: Levels;
  /** In Unix ms. */
  readonly now: number;
  /** When the last round began, in Unix ms. */
  readonly frozenAt?: number | undefined;
  /** True if this node has started, and no other datacenter has answered it yet. */
  readonly isUnasked?: boolean;
  /** True if the nodes of `from` report that they can't reach `to`. */
  isCut(from: string, to: string): boolean;
  awaitedBy(rule: HomeRule): readonly string[];
}

export interface RuleVerdict {
  /** "isolated": the home reaches none of the datacenters that it needs. "at-risk": the keys may not survive the next loss. */
  readonly state: Condition | "merged" | "moving" | "stuck" | "absent" | "isolated" | "at-risk";
  /** The kinds of request that fail for the clients of this node. */
  readonly fails: readonly ("reads" | "writes")[];
  /** Continues a sentence whose subject is the home, or the move. Undefined if all is well. */
  readonly predicate?: string;
  readonly remedy?: string;
}

const predicates: Readonly<Record<Exclude<Condition, "up">, string>> = {
  "no-quorum": "has no quorum",
  "no-replica": "has no replica up for some keys",
  unreachable: "is unreachable",
};

export function judgeRule(rule: HomeRule, view: RegionView): RuleVerdict {
  const { home } = rule;
  if (rule.isMoving) return judgeMove(rule, view);
  if (!isDatacenter(home)) return { state: "merged", fails: [] };

  const condition = view.conditions.get(home);
  if (condition === undefined) {
    const remedy = soleHomeRemedy(rule, [...view.conditions.keys()]) ??
      `To give them another: ${homeCommand(rule.keys, successorOf(home, rule, view))}`;
    return { state: "absent", fails: needingHome(rule, view), predicate: "isn't in the cluster", remedy };
  }
  if (home === view.own && view.isUnasked && successorsOf(rule).length === 0) {
    const predicate = "has started, and no other datacenter has confirmed that it is still the home";
    const remedy = `If the others are lost: ${takeOverCommand(home, home)}`;
    return { state: "isolated", fails: needingHome(rule, view), predicate, remedy };
  }
  if (condition === "up") return judgeSuccessors(home, rule, view);
  const canWrite = condition === "no-quorum" && view.levels.write === Consistency.One &&
    successorsOf(rule).length === 0;
  const fails = needingHome(rule, view).filter((kind) => kind === "reads" || !canWrite);
  return { state: condition, fails, predicate: predicates[condition], remedy: remedyForHome(home, rule, view) };
}

/** Reads at `dc_one` use the local copy, if there is one. */
function needingHome(rule: HomeRule, { levels, own }: RegionView): RuleVerdict["fails"] {
  return levels.read === Consistency.One && includes(onlyOf(rule), own) ? ["writes"] : ["reads", "writes"];
}
function successorOf(lost: string, rule: HomeRule, { conditions, own }: RegionView): string {
  return advisedSuccessor(lost, [...conditions.keys()], rule) ?? own;
}
function isUp(datacenter: string, { conditions }: RegionView): boolean {
  return conditions.get(datacenter) === "up";
}

function judgeMove(rule: HomeRule, view: RegionView): RuleVerdict {
  const { keys, home, closure } = rule;
  const at = closure === "frozen" ? view.frozenAt ?? rule.at : rule.at;
  const [ms, awaited] = [view.now - at, view.awaitedBy(rule)];
  const wait = awaited.length > 0 ? `waits for ${awaited.join(" and ")}` : undefined;
  if (ms < HOLD_MS) return { state: "moving", fails: [], ...wait && { predicate: wait } };

  const predicate = `began ${duration(ms)} ago${wait ? `, and ${wait}` : ""}`;
  const stuck = { state: "stuck", fails: needingHome(rule, view), predicate } as const;
  const hasMajority = successorsOf(rule).length > 0 &&
    [home!, ...successorsOf(rule)].filter((name) => isUp(name, view)).length >= 2;
  if (hasMajority) return { ...stuck, remedy: "It ends by itself while two of the rule's three datacenters are up." };
  // A move to a datacenter that is lost can't finish.
  const target = isDatacenter(home) && !isUp(home, view) ? successorOf(home, rule, view) : home;
  const command = `${homeCommand(keys, target)}${successorsOf(rule).length > 0 ? " --then none" : ""} --force`;
  return { ...stuck, remedy: `The move ends when all datacenters answer. To leave out those that don't: ${command}` };
}

/** The home is up. If it has successors, each write needs one of them. */
function judgeSuccessors(home: string, rule: HomeRule, view: RegionView): RuleVerdict {
  const successors = successorsOf(rule);
  const lost = successors.filter((name) => {
    const condition = view.conditions.get(name);
    // The home may reach a datacenter that this node doesn't.
    const isHidden = condition === "unreachable" && home !== view.own;
    return view.isCut(home, name) || (condition !== "up" && !isHidden);
  });
  const left = successors.filter((name) => !lost.includes(name));
  if (lost.length > 0 && left.length === 0) {
    return {
      state: "isolated",
      fails: needingHome(rule, view),
      predicate: `can't use either of its successors, ${lost.join(" and ")}`,
      remedy: `If they reach each other, they take over by themselves. If both are lost: ${
        takeOverCommand(home, home, rule)
      }`,
    };
  }
  if (lost.length > 0) {
    return {
      state: "at-risk",
      fails: [],
      predicate: `has lost its successor ${lost[0]}, so only two of the three datacenters are left`,
      remedy: `Bring ${lost[0]} back; it catches up by itself. Until then, requests fail if ${home} or ${
        left[0]
      } is lost.`,
    };
  }
  const stale = successors.filter((name) => staleOf(rule).includes(name));
  if (stale.length === 0) return { state: "up", fails: [] };
  const predicate = `can't fail over to ${stale.join(" or ")} yet`;
  return { state: "at-risk", fails: [], predicate, remedy: "A successor that has returned catches up by itself." };
}

function remedyForHome(home: string, rule: HomeRule, view: RegionView): string {
  const [successors, successor] = [successorsOf(rule), successorOf(home, rule, view)];
  const start = view.conditions.get(home) === "unreachable" ? "" : "Start its nodes that are down. ";
  const soleRemedy = soleHomeRemedy(rule, [...view.conditions.keys()]);
  if (soleRemedy !== undefined) return start + soleRemedy;
  const failsOver = successors.length > 0 && successors.every((name) => isUp(name, view)) &&
    !staleOf(rule).includes(successor);
  if (failsOver) return `${start}If ${home} is lost, ${successor} takes over by itself within five seconds.`;

  const command = takeOverCommand(home, successor, rule);
  const missing = [...new Set([...successors, successor])].filter((name) => !isUp(name, view));
  if (missing.length === 0) return `${start}If ${home} is lost: ${command}`;
  const others = missing.join(" and ");
  const hint = ", because the keys fail over by themselves where two of their three datacenters are up";
  const doubt = `${start}${others} can't serve either. Check whether ${view.own} is cut off` +
    `${successors.length > 0 ? hint : ""}.`;
  if (isUp(successor, view)) return `${doubt} If ${home} and ${others} are lost: ${command}`;
  const loss = successors.length > 0 ? "two are" : `${home} is`;
  return `${doubt} If ${loss} lost, force the keys to ${successor}, unless that is lost too: ${command}`;
}
