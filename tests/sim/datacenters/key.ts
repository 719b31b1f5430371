/** What the oracle requires, and the keys that it requires it of. */
import type { SeededRandom } from "../../../core/system/random.ts";

export const requirements = {
  "differ": "all datacenters end with equal values",
  "wrong-value":
    "each string, field, member and score is that of one datastore that ran the commands in timestamp order",
  "older-wins": "after an overflow, a cache has a key's last value or none, and others some datacenter's last one",
  "wrong-expiry": "so is the expiry time, unless the key is a collection that was emptied",
  "lost-expiry": "a key that every writer gave a TTL expires",
  "lost-element": "each pushed element was popped, or is still there",
  "extra-element": "a list has no element more often than it was pushed",
  "not-delivered": "each entry that a consumer group has marked as delivered was delivered",
  "lost-entry": "a stream has each entry that was added, once",
  "false-sync": "the datacenters are equal when no node says that they aren't in sync",
  "depends-on-names": "the result is the same if the datacenters swap their names",
} as const;
export type Requirement = keyof typeof requirements;
export type Report = (kind: Requirement, text: string) => void;

/** A key that the clients of all datacenters write to. It remembers their writes. */
export interface Key {
  readonly name: string;
  /** True if it is only set and deleted. Other keys need only be equal after a backlog has overflowed. */
  readonly isOnlyOverwritten?: boolean;
  /** Its commands in timestamp order. */
  readonly history?: readonly string[];
  /** Creates the key in the first datacenter. */
  begin?(random: SeededRandom): Promise<void>;
  write(datacenter: number, random: SeededRandom): Promise<void>;
  /** Returns all that must be equal in the datacenters. */
  read(datacenter: number): Promise<string>;
  /** Checks the value once the datacenters are equal. */
  check?(report: Report): Promise<void>;
}
