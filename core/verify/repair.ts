/**
 * Makes the replicas of a key equal.
 *
 * With a log, the value of the primary wins, at the key's home if it has one. It logs that value again, so all replicas
 * receive it in log order, and no client's write is lost. Followers fetch a large value instead (refetch.ts).
 *
 * Without a log, a rule chooses a replica (repair_rules.ts), whose value is written to the others.
 */
import type { KeyName } from "../effects/effect.ts";
import type { RepairRule } from "../reports/verify_report.ts";
import { areEqual, type ClusterCopies, type Copy, CopyError } from "./cluster_copies.ts";
import { type LogRepairParts, repairThroughLog } from "./log_repair.ts";
import type { Pause, Refetch } from "./refetch.ts";
import { chooseSource } from "./repair_rules.ts";

export interface RepairParts {
  /** Undefined if the protocol can't read values in parts. */
  readonly values: ClusterCopies | undefined;
  readonly logs: LogRepairParts;
  readonly refetch: Refetch;
  readonly rule: RepairRule;
  /** The id of a key's replication log, if it has one. */
  logOf(name: KeyName): number | undefined;
  /** The replicas of a key, by datacenter. */
  datacentersOf(name: KeyName): readonly (readonly number[])[];
  /** See `ClusterCopies.copy`. */
  copy(name: KeyName, source: number, targets: readonly number[]): Promise<void>;
}

export class Repair {
  readonly #parts: RepairParts;

  constructor(parts: RepairParts) {
    this.#parts = parts;
  }

  /** With a log, a repair does no harm to a key that clients write to. */
  isSafe(name: KeyName): boolean {
    return this.#parts.logOf(name) !== undefined;
  }

  /** Repairs a key. Returns the reason if that isn't possible. */
  async run(name: KeyName, copies: readonly Copy[], pause: Pause): Promise<string | undefined> {
    const { logOf, logs, values, refetch } = this.#parts;
    const log = logOf(name);
    try {
      if (log === undefined) return await this.#copy(name, copies);
      if (values !== undefined && await refetch.run(name, copies, values, pause)) return undefined;
      await repairThroughLog(name, log, logs);
      if (values !== undefined) await refetch.settled(name, copies, values, pause);
    } catch (error) {
      if (!(error instanceof CopyError)) throw error;
      return error.message;
    }
    return undefined;
  }

  async #copy(name: KeyName, copies: readonly Copy[]): Promise<string | undefined> {
    const { rule, datacentersOf, copy } = this.#parts;
    const source = chooseSource(rule, copies, datacentersOf(name));
    if (typeof source === "string") return source;
    const targets = copies.filter((other) => !areEqual(other, source)).map(({ node }) => node)
      .filter((node) => rule !== "fill" || node === 0);
    if (targets.length > 0) await copy(name, source.node, targets);
    return undefined;
  }
}
