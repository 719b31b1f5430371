/** What the logs of a node know of the homes of keys (docs/internals/homes.md). */
import type { ClientCommand, KeyName } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";

export interface HomeHost {
  /** False if the command, which is borrowed, names a key that this datacenter may not use now. */
  serves(command: ClientCommand): boolean;
  /** False if the key has another home, or is moving. */
  servesKey(key: KeyName): boolean;
  /** True if the key's home is changing. For `ANY_KEY`: if any is. */
  isMoving(key: KeyName): boolean;
  /** Called with the entries of another datacenter that a primary has merged. */
  onMerged(entries: readonly Entry[], datacenterOf: (entry: Entry) => string): void;
}
