/** Rules and views of the datacenters, for the tests of what operators are told about homes. */
import type { Condition, RegionView } from "../../core/admin/rule_state.ts";
import { type HomeRule, keysOfRule } from "../../core/contracts/homes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";

const NOW = 1_000_000;

interface RuleOptions {
  readonly successors?: readonly string[];
  readonly stale?: readonly string[];
  /** Default: `stale`. */
  readonly skipped?: readonly string[];
  readonly movingMs?: number;
}

/** `name` is as for `keysOfRule`. */
export function homeRule(name: string, home: string | null, options: RuleOptions = {}): HomeRule {
  const { successors, stale = [], skipped = stale, movingMs } = options;
  const failover = successors && { by: "a", successors, writer: null, stale };
  return {
    keys: keysOfRule(name),
    home,
    isMoving: movingMs !== undefined,
    skipped,
    at: NOW - (movingMs ?? 0),
    failover,
  };
}

/** The datacenters eu, us and ap are up, unless `conditions` says otherwise. */
export function regionView(
  own: string,
  conditions: Readonly<Record<string, Condition>> = {},
  changes: Partial<RegionView> = {},
): RegionView {
  return {
    own,
    conditions: new Map(Object.entries<Condition>({ eu: "up", us: "up", ap: "up", ...conditions })),
    levels: { read: Consistency.Quorum, write: Consistency.Quorum },
    now: NOW,
    isCut: () => false,
    awaitedBy: () => [],
    ...changes,
  };
}
