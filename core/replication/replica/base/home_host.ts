/** What the logs of a node know of the homes of keys (docs/internals/homes.md). */
import type { EntryVerdict } from "../../../contracts/failover.ts";
import type { HomeRule } from "../../../contracts/homes.ts";
import type { Residency } from "../../../contracts/residency.ts";
import type { ClientCommand, KeyName } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { AwayKeys } from "../../../effects/replica_datastore.ts";

export interface HomeHost {
  /** Undefined if no rule has successors. */
  readonly failover?: FailoverHost | undefined;
  /** Undefined if all datacenters store all keys. */
  readonly residency?: Residency | undefined;
  /** True if this datacenter has yet to ask the others whether it still is the home of any keys. */
  readonly isUnasked?: boolean;
  /** What a datacenter may not use; by default, this node's. */
  awayFrom(datacenter?: string, withMerged?: boolean): AwayKeys | undefined;
  /** False if all keys have a home, or are moving to one. */
  readonly hasMerged?: boolean;
  /** True if no key is merged. */
  readonly coversAllKeys?: boolean;
  /** True if every key has its home elsewhere, so that the datacenter has no write that counts and that others lack. */
  hasOnlyCopies(datacenter: string): boolean;
  /** The key's home; undefined if it has none, or is moving. */
  homeOf(key: KeyName): string | undefined;
  /** Like `homeOf`, but also while `isUnasked`. */
  presumedHomeOf(key: KeyName): string | undefined;
  /**
   * Where the value is that wins every conflict. Undefined if the usual rules apply: the key has no home, is moving, or
   * may have late writes from a forced move.
   */
  masterOf(key: KeyName): "here" | "away" | undefined;
  /** True if this datacenter is the key's home, or will be after the running moves. */
  willBeHomeOf(key: KeyName): boolean;
  /** False if `masterOf` names a place for every key. */
  readonly mergesKeys: boolean;
  /** False if the command, which is borrowed, uses only the keys that it names. */
  mayUseOthers(command: ClientCommand): boolean;
  /** False if the command, which is borrowed, names a key that this datacenter may not use now. */
  serves(command: ClientCommand): boolean;
  /** The rule of the command's keys, which is borrowed. Undefined if they are merged. */
  ruleOf(command: ClientCommand): HomeRule | undefined;
  /** False if the key has another home, or is moving. */
  servesKey(key: KeyName): boolean;
  /** True if the key's home is changing. For `ANY_KEY`: if any is. */
  isMoving(key: KeyName): boolean;
  /** Called with the entries of another datacenter that a primary has merged. */
  onMerged(entries: readonly Entry[], datacenterOf: (entry: Entry) => string): void;
}

/** The part of that which concerns rules with successors (docs/internals/failover.md). */
export interface FailoverHost {
  /** Changes whenever such a rule opens or closes. No acknowledgement counts for a reply from before that. */
  readonly version: string;
  /** The datacenters of which one must confirm this one's replies. */
  readonly witnesses: readonly string[];
  /** True between a round's freeze and its end. */
  readonly isInRound: boolean;
  /** What the primary does with the command, which is borrowed. Undefined if it has no keys of such a rule. */
  guardOf(command: ClientCommand): Guard | undefined;
  /** True for a script, which is borrowed, whose earlier attempt may have used keys that have been taken away since. */
  mayHaveUsedLost(command: ClientCommand): boolean;
  /** True if the command, which is borrowed, has only keys of such rules, and so is sent again wherever they open. */
  follows(command: ClientCommand): boolean;
  /** The tag for a transaction at `home` with these keys. */
  tagFor(home: string, keys: readonly KeyName[]): string | undefined;
  /** What this datacenter does with the records of each tag. It has them only for a failover if it `keeps` them. */
  readonly records: ReadonlyMap<string, "runs" | "keeps" | "drops">;
  /** True if the rule with this tag is moving. */
  isClosed(tag: string): boolean;
  judge(entry: Entry, origin: string, sender: string): EntryVerdict;
  isStale(datacenter: string): boolean;
  /** True if any datacenter is stale for this key. */
  hasStale(key: KeyName): boolean;
  /** True if the running round takes keys from this datacenter, which doesn't take part. */
  isDeposed(datacenter: string): boolean;
  /** To be called before this datacenter takes values, or an incomplete backlog, in place of entries. */
  markGaps(): void;
}
/** `witnessed`: its reply waits for another datacenter. `closed`: it isn't run, and its coordinator sends it again. */
export type Guard = "witnessed" | "closed";

/** Notices the keys that need a home (node/homes/contention.ts). */
export interface UseWatcher {
  /** A primary decrements this for each command that isn't a read, and calls `begin` unless the result is negative. */
  samplesLeft: number;
  /** The command is borrowed, and about to be executed. The result takes its effects, which are borrowed, too. */
  begin(command: ClientCommand): ((effects: EffectList) => void) | undefined;
  /** Called with the entries of another datacenter that a primary has merged. */
  onMerged(entries: readonly Entry[]): void;
}
