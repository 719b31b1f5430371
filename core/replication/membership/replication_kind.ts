/**
 * Keeps a leaderless cluster leaderless until the operator asks for ordered replication, and prepares that switch:
 *
 *     every node is asked  ->  one node repairs all keys  ->  no write is missed since  ->  the logs start
 *
 * The repair is exact (verify/write_holds.ts), so each replica then has every acknowledged write. If it can't tell
 * which value is right, the cluster stays leaderless until the operator has repaired it.
 */
import type { RepairRule } from "../../reports/verify_report.ts";
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { isAgreed } from "../cluster/cluster_config.ts";
import { hasBeenLeaderless } from "./bootstrap.ts";
import type { MembershipView } from "./membership_view.ts";

const RETRY_MS = { first: 1_000, max: 600_000 };

export interface KindOptions {
  /** False with `replication: leaderless`. */
  readonly isOrdered: boolean;
  /** True with `replication: ordered`. */
  readonly isRequested: boolean;
  /** False with `host` or `adopt_data`, whose founders merge any keys that they bring. */
  readonly mayBeLeaderless: boolean;
}

export interface KindParts {
  readonly clock: Pick<Clock, "now">;
  readonly logger: Logger;
  /** Makes the replicas of all keys equal. Returns why that has failed, or undefined. */
  repair(rule: RepairRule): Promise<string | undefined>;
}

export class ReplicationKind {
  /** The operator has asked this node for ordered replication. */
  isRequested: boolean;
  /** The cluster has served clients with leaderless replication. That lasts, or a peer's restart would end it. */
  wasLeaderless: boolean;
  /** Why the last repair has failed, and the remedy; undefined unless the switch still waits for one. */
  problem: string | undefined;
  readonly #options: KindOptions;
  readonly #parts: KindParts;
  /** When the next repair may begin; Infinity during one. */
  #repairAt = -Infinity;
  #failures = 0;
  #isDue = false;

  constructor(options: KindOptions, parts: KindParts) {
    this.#options = options;
    this.#parts = parts;
    this.isRequested = options.isRequested;
    this.wasLeaderless = !options.isOrdered;
  }

  get staysLeaderless(): boolean {
    return this.wasLeaderless && !this.isRequested;
  }

  /** Call it once the stored configuration is known. `hasLegacyPeer` is true if a node runs C Dynomite. */
  observe(view: MembershipView, hasLegacyPeer: boolean): void {
    if (this.wasLeaderless || !this.#options.mayBeLeaderless || !hasBeenLeaderless(view, hasLegacyPeer)) return;
    this.wasLeaderless = true;
    if (this.isRequested) return;
    this.#parts.logger.notice("replication stays leaderless; to switch, set replication: ordered on all nodes", {});
  }
  onConfig(config: MembershipView["config"]): void {
    if (!isAgreed(config)) return;
    this.wasLeaderless = !this.#options.isOrdered;
    this.problem = undefined;
  }

  /** Runs the repair that precedes the first logs, for as long as it `isDue` at this node. */
  async repairIf(isDue: boolean): Promise<void> {
    const { clock, logger, repair } = this.#parts;
    this.#isDue = isDue;
    if (this.#repairAt === Infinity) return;
    if (!isDue) [this.problem, this.#failures, this.#repairAt] = [undefined, 0, -Infinity];
    if (!isDue || clock.now() < this.#repairAt) return;
    this.#repairAt = Infinity;
    // The nodes of a new cluster lack keys only because they have started later.
    const problem = await repair(this.wasLeaderless ? "quorum" : "union");
    this.#repairAt = clock.now() + Math.min(RETRY_MS.first * 2 ** this.#failures++, RETRY_MS.max);
    if (problem === undefined || !this.#isDue) return void (this.problem = undefined);
    this.problem = `replication stays leaderless, because a switch could lose writes: ${problem}. ` +
      "With all nodes up, run dynomite verify --repair, which takes what most replicas have";
    logger.error("{problem}", { problem: this.problem });
  }
}
