/**
 * Brings back the rules of `dynomite home` and `dynomite merge` before a restore writes its keys.
 *
 * Unless the operator chooses, it only adds rules: it replaces none of the cluster's, and merges no keys that the
 * cluster already has. A home that the cluster lacks is replaced by the same datacenter in all its rules, because a
 * request can use only one home.
 */
import { TransferError } from "../../../core/backup/errors.ts";
import { type SavedRule, savedRulesIn } from "../../../core/backup/saved_rules.ts";
import { describeKeys, homeCommand, keysOfRule, MERGED, textOfPrefix } from "../../../core/contracts/homes.ts";
import { amount } from "../../../core/lib/amounts.ts";
import { homeChangeBody, homesBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import type { Progress } from "../../transfer/progress.ts";
import { type AdminClient, StatusError } from "../shared/admin_client.ts";
import { printable } from "../shared/text_table.ts";
import { localNodesOf } from "./cluster.ts";

export const ruleSources = ["backup", "cluster"] as const;

export interface RulesChoice {
  /** Whose rule wins where they differ; undefined if the operator hasn't said. */
  readonly winner: typeof ruleSources[number] | undefined;
  /** True if the cluster may have keys. */
  readonly isInUse: boolean;
}

export interface RulesTarget {
  readonly rules: readonly SavedRule[];
  /** The first is that of the queried node. */
  readonly datacenters: readonly string[];
}

export interface RulesPlan {
  /** The rules to set. Homes come first, so that an interruption merges no keys that the backup doesn't. */
  readonly changes: readonly SavedRule[];
  /** The differences that need the operator's choice. */
  readonly conflicts: readonly string[];
  /** All other differences, with what the restore does about them. */
  readonly notes: readonly string[];
}

const keysOf = ({ name }: SavedRule) => describeKeys(keysOfRule(name));
function stateOf(rule: SavedRule | undefined): string {
  if (rule === undefined) return "no rule";
  return rule.home === MERGED
    ? "merged"
    : `home ${rule.home}${rule.successors ? ` then ${rule.successors.join(",")}` : ""}${
      rule.only ? ` only in ${rule.only.join(",")}` : ""
    }`;
}

export function planRules(saved: readonly SavedRule[], cluster: RulesTarget, choice: RulesChoice): RulesPlan {
  const own = new Map(cluster.rules.map((rule) => [rule.name, rule]));
  const isDatacenter = (home: string | undefined) => home !== undefined && cluster.datacenters.includes(home);
  // An operator chooses the replacement by giving it one of the missing home's rules.
  const replacementOf = (missing: string) =>
    saved.filter(({ home }) => home === missing).map(({ name }) => own.get(name)?.home).find(isDatacenter) ??
      cluster.datacenters[0]!;
  const [changes, conflicts, notes]: [SavedRule[], string[], string[]] = [[], [], []];
  for (const rule of saved) {
    const home = rule.home === MERGED || isDatacenter(rule.home) ? rule.home : replacementOf(rule.home);
    const missing = [...new Set([rule.home, ...rule.successors ?? [], ...rule.only ?? []])]
      .filter((name) => name !== MERGED && !isDatacenter(name));
    const only = rule.only && [...new Set([home, ...rule.only.filter(isDatacenter)])].sort();
    const [current, restored] = [
      own.get(rule.name),
      missing.length === 0 ? rule : { name: rule.name, home, ...only && { only } },
    ];
    if (stateOf(current) === stateOf(rule)) continue;
    const difference = `  ${keysOf(rule)}: ${stateOf(rule)} in the backup, ${stateOf(current)} in the cluster`;
    const leavesList = rule.only?.includes(home) === false;
    const needsChoice = current !== undefined || (home === MERGED && choice.isInUse) || leavesList;
    // A restore takes no successors away, and lifts no --only.
    const isKept = stateOf(current) === stateOf(restored) ||
      (current?.home === home && !restored.successors && !restored.only) || (!!current?.only && !restored.only);
    if (isKept || choice.winner === "cluster") notes.push(`${difference}; not restored`);
    else if (needsChoice && choice.winner === undefined) conflicts.push(difference);
    else {
      changes.push(restored);
      const how = `${home === rule.home ? "" : ` with ${home}`}${rule.successors ? " without successors" : ""}`;
      notes.push(
        `${difference}; restored${missing.length === 0 ? "" : `${how}, as there is no ${missing.join(" or ")}`}`,
      );
    }
  }
  const names = new Set(saved.map(({ name }) => name));
  for (const rule of cluster.rules.filter(({ name }) => !names.has(name))) {
    notes.push(`  ${keysOf(rule)}: no rule in the backup, ${stateOf(rule)} in the cluster; it stays`);
  }
  return {
    changes: changes.toSorted((a, b) => Number(a.home === MERGED) - Number(b.home === MERGED)),
    conflicts,
    notes,
  };
}

type Admin = Pick<AdminClient, "getObject">;

/**
 * Prints how the cluster's rules differ, and returns the function that changes them.
 *
 * @throws {TransferError} if the operator has to choose.
 */
export async function prepareRules(
  saved: readonly SavedRule[],
  choice: RulesChoice,
  admin: Admin,
  progress: Pick<Progress, "print">,
): Promise<() => Promise<void>> {
  if (saved.length === 0) return () => Promise.resolve();
  const topology = await admin.getObject("/topology", topologyBody);
  const datacenters = [
    ...new Set([localNodesOf(topology)[0]!.datacenter, ...topology.datacenters.map(({ name }) => name)]),
  ];
  const rules = savedRulesIn(await admin.getObject("/homes", homesBody));
  const { changes, conflicts, notes } = planRules(saved, { rules, datacenters }, choice);
  const title = "the cluster's rules of home and merge differ:";
  if (conflicts.length > 0) {
    throw new TransferError([title, ...conflicts.map(printable), "add --rules backup or --rules cluster"].join("\n"));
  }
  for (const line of notes.length > 0 ? [title, ...notes] : []) progress.print(printable(line));
  // Rules without --only would otherwise take it from those that the restore has just set.
  const isException = saved.some(({ only }) => only) && !rules.some(({ only }) => only);
  return async () => {
    for (const [i, rule] of changes.entries()) {
      const refusal = await setRule(rule, isException, admin);
      if (refusal === undefined) continue;
      const problem = printable(`can't restore the rule for ${keysOf(rule)}: ${refusal}`);
      if (datacenters.length > 1) throw new TransferError(`${problem}\n--rules cluster restores only the keys`);
      // One datacenter serves all keys exactly, whatever its rules. Some such clusters can't store a home.
      progress.print(`${problem}\nBefore you add a datacenter, run:`);
      for (const { name, home, only } of changes.slice(i)) {
        progress.print(printable(`  ${homeCommand(keysOfRule(name), home)}${only ? " --only" : ""}`));
      }
      return;
    }
    if (changes.length > 0) progress.print(`restored ${amount(changes.length, "rule")}`);
  };
}

/** Returns the reason if the node refuses. */
async function setRule(
  { name, home, successors, only }: SavedRule,
  isException: boolean,
  admin: Admin,
): Promise<string | undefined> {
  const keys = keysOfRule(name);
  const query = new URLSearchParams({
    ...keys.type === "prefix" && { prefix: textOfPrefix(keys.prefix) },
    ...keys.type === "database" && { db: String(keys.database) },
    ...keys.type === "all" && { all: "" },
    ...home !== MERGED && { datacenter: home },
    ...successors && { then: successors.join(",") },
    ...only ? { only: only.join(",") } : isException && { everywhere: "" },
  });
  try {
    await admin.getObject(`/homes/${home === MERGED ? "merge" : "set"}?${query}`, homeChangeBody);
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return error.reason;
  }
}
