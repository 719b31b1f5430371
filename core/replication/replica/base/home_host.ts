/** What the logs of a node know of the homes of keys (docs/internals/homes.md). */
import type { ClientCommand, KeyName } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { AwayKeys } from "../../../effects/replica_datastore.ts";

export interface HomeHost {
  /** What a datacenter may not use; by default, this node's. */
  awayFrom(datacenter?: string, withMerged?: boolean): AwayKeys | undefined;
  /** True if no key is merged. */
  readonly coversAllKeys?: boolean;
  /** The key's home; undefined if it has none, or is moving. */
  homeOf(key: KeyName): string | undefined;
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
  /** False if the key has another home, or is moving. */
  servesKey(key: KeyName): boolean;
  /** True if the key's home is changing. For `ANY_KEY`: if any is. */
  isMoving(key: KeyName): boolean;
  /** Called with the entries of another datacenter that a primary has merged. */
  onMerged(entries: readonly Entry[], datacenterOf: (entry: Entry) => string): void;
}

/** Notices the keys that need a home (node/homes/contention.ts). */
export interface UseWatcher {
  /** A primary decrements this for each command that isn't a read, and calls `begin` unless the result is negative. */
  samplesLeft: number;
  /** The command is borrowed, and about to be executed. The result takes its effects, which are borrowed, too. */
  begin(command: ClientCommand): ((effects: EffectList) => void) | undefined;
  /** Called with the entries of another datacenter that a primary has merged. */
  onMerged(entries: readonly Entry[]): void;
}
