/** Decides what a round makes of the rules with successors (failovers.ts). */
import { after, type Ballot, groupOf, writerOf } from "../../contracts/failover.ts";
import { type HomeKeys, type HomeRule, ruleNameOf } from "../../contracts/homes.ts";

/** An operator's change of one of these rules. Without successors, it ends their protection. */
export interface Wish {
  readonly keys: HomeKeys;
  readonly home: string | null;
  readonly successors: readonly string[];
  readonly storage?: HomeRule["storage"];
}

export interface RoundFacts {
  /** All rules that fail over, in the order of their names. */
  readonly rules: readonly HomeRule[];
  /** The datacenters that have promised the ballot, and the others. */
  readonly participants: readonly string[];
  readonly skipped: readonly string[];
  /** The participants that have lost their data. */
  readonly emptied: readonly string[];
  readonly ballot: Ballot;
  readonly wish?: Wish | undefined;
  /** True if the round waits until the stale participants are right again. */
  readonly heals: boolean;
}

/** Returns the moving rules, or why there can be no round. */
export function planRound(facts: RoundFacts): readonly HomeRule[] | { readonly failure: string } {
  const { rules, participants, skipped, ballot: { at, by }, wish, heals } = facts;
  const group = groupOf(rules[0]!);
  const missing = group.filter((name) => !participants.includes(name));
  if (missing.length > 1) return { failure: `${missing.join(" and ")} can't be reached, or have no majority` };
  const stale = [...new Set([...rules.flatMap(({ failover }) => failover!.stale), ...skipped, ...facts.emptied])]
    .sort();
  const planned: HomeRule[] = [];
  for (const rule of rules) {
    const writer = writerOf(rule)!;
    const isLost = !participants.includes(writer);
    if (isLost && heals) return { failure: `${writer} can't be reached, or has no majority` };
    const isWished = wish !== undefined && ruleNameOf(wish.keys) === ruleNameOf(rule.keys);
    // The rules of one home stay together, because a transaction may use several.
    const first = rules.find((other) => writerOf(other) === writer)!;
    const home = isWished ? wish.home : isLost ? successorFor(first, stale) : writer;
    if (home === undefined) return { failure: `no datacenter that can be reached has caught up with ${writer}` };
    const successors = isWished ? wish.successors : after(home!, groupOf(rule));
    const isBehind = successors.length > 0 && home !== writer && stale.includes(home!);
    if (isBehind && !heals) return { failure: `${home} hasn't caught up with ${writer}` };
    const failover = { by, successors, writer, stale: stale.filter((name) => name !== writer) };
    const { storage } = isWished ? wish : rule;
    planned.push({ keys: rule.keys, home, isMoving: true, skipped, at, failover, ...storage && { storage } });
  }
  return planned;
}

/** The first that isn't stale. One that an earlier round has tried comes last, because it may be unable to catch up. */
function successorFor(rule: HomeRule, stale: readonly string[]): string | undefined {
  const candidates = after(writerOf(rule)!, groupOf(rule)).filter((name) => !stale.includes(name));
  return candidates.find((name) => name !== rule.home) ?? candidates[0];
}

/** The rule at the end of its round. `behind` are the participants that haven't got all entries. */
export function opened(rule: HomeRule, behind: readonly string[], heals: boolean): HomeRule {
  const stale = new Set([...heals ? [] : rule.failover!.stale, ...rule.skipped, ...behind]);
  stale.delete(rule.home!);
  return { ...rule, isMoving: false, failover: { ...rule.failover!, writer: null, stale: [...stale].sort() } };
}
