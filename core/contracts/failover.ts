/**
 * The rules with successors, and what they decide (docs/internals/failover.md). Their changes are rounds of Paxos among
 * the three datacenters: a *freeze* is the promise, and the rules are the accepted value.
 */
import type { Definition } from "./cluster_state.ts";
import { FREEZE, GAPS, HOME, type HomeRule, ruleNameOf, ruleOf, successorsOf } from "./homes.ts";
import { digestOf } from "./precedence.ts";

export interface Ballot {
  readonly at: number;
  readonly by: string;
}
export function freezeOf({ at, by }: Ballot): Definition {
  return { kind: FREEZE, name: "", value: by, at, since: 0 };
}
/** Says that a datacenter has received values or an incomplete backlog in place of entries. */
export function gapMarkOf(datacenter: string, at: number): Definition {
  return { kind: GAPS, name: datacenter, value: "", at, since: 0 };
}
export function freezeIn(definitions: readonly Definition[]): Ballot | undefined {
  const freeze = definitions.find(({ kind }) => kind === FREEZE);
  return freeze && { at: freeze.at, by: freeze.value! };
}

/** The one datacenter whose writes to the keys count. Undefined unless the rule has or had successors. */
export function writerOf({ home, isMoving, failover }: HomeRule): string | undefined {
  if (failover === undefined) return undefined;
  if (isMoving) return failover.writer ?? undefined;
  return failover.successors.length > 0 ? home! : undefined;
}
/** True if any two of the rule's datacenters can take its keys over. */
export function failsOver(rule: HomeRule): boolean {
  return successorsOf(rule).length > 0 && writerOf(rule) !== undefined;
}
/** The home and its successors. They follow each other in a circle. */
export function groupOf(rule: HomeRule): readonly string[] {
  return [rule.home!, ...successorsOf(rule)];
}
/** The two that follow `datacenter` in the group. */
export function after(datacenter: string, group: readonly string[]): readonly string[] {
  const index = group.indexOf(datacenter);
  return [...group.slice(index + 1), ...group.slice(0, index)];
}
/** Names the rule in the ids and records of its transactions. */
export function tagOf({ keys }: HomeRule): string {
  return digestOf(ruleNameOf(keys));
}

/** The rules among the definitions, with what a later freeze or mark has changed about them. */
export function rulesIn(definitions: readonly Definition[]): HomeRule[] {
  const [freeze, marks] = [freezeIn(definitions), definitions.filter(({ kind }) => kind === GAPS)];
  return definitions.filter(({ kind }) => kind === HOME).map(ruleOf).map((stored) => {
    if (!failsOver(stored)) return stored;
    const [{ at }, { by, stale }] = [stored, stored.failover!];
    const marked = marks.filter((mark) => mark.at > at && mark.name !== writerOf(stored)).map(({ name }) => name);
    const rule = { ...stored, failover: { ...stored.failover!, stale: [...new Set([...stale, ...marked])] } };
    const isFrozen = freeze !== undefined && (freeze.at > at || (freeze.at === at && freeze.by > by));
    return isFrozen ? closed(rule, "frozen") : rule;
  });
}
/** The rule as it applies while no datacenter may serve its keys. */
export function closed(rule: HomeRule, closure: NonNullable<HomeRule["closure"]>): HomeRule {
  const failover = rule.failover && { ...rule.failover, writer: writerOf(rule) ?? null };
  return { ...rule, isMoving: true, closure, failover };
}

/** The datacenters through which an entry passes. */
export interface Passage {
  readonly origin: string;
  readonly sender: string;
  readonly receiver: string;
}
/** `void`: the write never counted. `wait`: that isn't decided yet. */
export type EntryVerdict = "take" | "void" | "wait";

/** What the receiver does with an entry that it lacks, and that changes keys of this rule. */
export function judgeEntry(rule: HomeRule, { origin, sender, receiver }: Passage): EntryVerdict {
  if (writerOf(rule) === undefined) return "take";
  if (rule.closure === "frozen") return "wait";
  // The datacenters of a round must all end up with the same entries, so they take none from the others.
  const isInRound = rule.isMoving && rule.closure === undefined && failsOver(rule);
  if (isInRound && rule.skipped.includes(sender)) return "wait";
  const { stale } = rule.failover!;
  // A stale datacenter may lack entries that did count, so it can't tell. Snapshots correct it.
  return stale.includes(origin) && !stale.includes(receiver) ? "void" : "take";
}
