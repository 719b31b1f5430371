/**
 * Finds damage in the files of a running engine, and decides what follows from it.
 *
 *     a read or the scrub finds damage --> compaction.ts rewrites the data from memory --> repaired
 *                                                       |
 *                                      a value exists only in the damaged part
 *                                                       |
 *                with other replicas: the engine gives up its files, and the node gets a full resync
 *                without:             commands for that key fail until it is overwritten or deleted
 */
import { decode } from "../../../lib/bytes.ts";
import { damagedPath } from "../../../system/data_file_names.ts";
import type { Logger } from "../../../system/logger.ts";
import type { FileDamage } from "./damage.ts";
import type { DataFile } from "./data_file.ts";
import type { FileCondition } from "./file_condition.ts";
import type { SegmentChain } from "./segment_chain.ts";

/** The scrub reads this much (`FileSystem.unitBytes`) at a time: about 1 MB a second. */
const STEP_UNITS = 1 / 4;
const STEP_PAUSE_MS = 200;
const PASS_PAUSE_MS = 10_000;
const LOGGED_KEYS_MAX = 1000;

/** The node that the engine belongs to. */
export interface RepairHost {
  /** True if other nodes have replicas of this node's keys. */
  hasReplicas(): boolean;
  /** Called once, perhaps within a command. The engine acknowledges nothing from now on. */
  onAbandoned(damage: FileDamage): void;
}

export class Repair {
  host: RepairHost | undefined;
  readonly #path: string;
  readonly #unitBytes: number;
  readonly #segments: SegmentChain;
  readonly #condition: FileCondition;
  readonly #logger: Logger;
  #scrub: Generator<void> | undefined;
  /** When the next scrub step is due, in monotonic ms. Undefined at startup, when all files have just been read. */
  #scrubAt: number | undefined;
  #reported: FileDamage | undefined;
  readonly #unreadableKeys = new Set<string>();

  constructor(file: DataFile, logger: Logger) {
    this.#path = file.path;
    this.#unitBytes = file.unitBytes;
    this.#segments = file.segments;
    this.#condition = file.condition;
    this.#logger = logger;
    this.#condition.onLoss = (damage, isFatal) => {
      if (this.#condition.isAbandoned || !(isFatal || this.host?.hasReplicas())) return;
      this.#condition.abandon(damage);
      this.host?.onAbandoned(damage);
    };
  }

  /** What an operator should know; undefined while no damage is known. */
  get status(): string | undefined {
    const { damage } = this.#segments;
    if (damage === undefined) return undefined;
    return this.#unreadableKeys.size === 0
      ? `${damage.message}; rewriting it from memory`
      : `${damage.message}; overwrite or delete the unreadable keys, which the node has logged`;
  }

  /** To be called often. `now`: monotonic ms. */
  run(now: number): void {
    this.#scrubAt ??= now + PASS_PAUSE_MS;
    if (now >= this.#scrubAt) {
      this.#scrub ??= this.#segments.scrub(STEP_UNITS * this.#unitBytes);
      if (this.#scrub.next().done) this.#scrub = undefined;
      this.#scrubAt = now + (this.#scrub === undefined ? PASS_PAUSE_MS : STEP_PAUSE_MS);
    }
    const [{ damage }, file] = [this.#segments, this.#path];
    if (damage === this.#reported) return;
    this.#reported = damage;
    if (damage !== undefined) return this.#logger.error("{status}", { status: this.status! });
    this.#unreadableKeys.clear();
    this.#logger.notice("repaired {file}; the damaged part is kept in {folder}", { file, folder: damagedPath(file) });
  }

  /** Compaction couldn't copy the value of this key. */
  noteUnreadable(database: number, name: Uint8Array): void {
    const key = JSON.stringify(decode(name));
    const keys = this.#unreadableKeys;
    if (this.#condition.isAbandoned || keys.size === LOGGED_KEYS_MAX || keys.has(database + key)) return;
    keys.add(database + key);
    this.#logger.error("the value of {key} in database {database} is unreadable: overwrite or delete the key", {
      key,
      database,
    });
  }
}
