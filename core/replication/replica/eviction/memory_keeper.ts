/**
 * Keeps a node within its memory limit, although only primaries may evict keys or refuse writes
 * (docs/internals/eviction.md).
 *
 *     MemoryKeeper   one per node: divides the excess among the shards (apportion.ts)
 *      '- ShardMemory  --evict-->  Evictor, at the shard's primary: logs deletions
 *          |           <-sample--
 *          '- ReadSharing: tells the other replicas which keys were read
 */
import type { DatastoreMemory } from "../../../effects/replica_memory.ts";
import { ColdestKeys } from "./apportion.ts";
import type { ShardMemory } from "./shard_memory.ts";

/**
 * An excess below this fraction of the limit waits for the next heartbeat, and stops no writes. Followers exceed an equal
 * limit by their primary's last write all the time.
 */
const SLACK_PART = 1 / 64;
const SLACK_BYTES_MAX = 256 * 1024;

export class MemoryKeeper {
  /** The replicas of this node. */
  shards: readonly Pick<ShardMemory, "peerLimit" | "sharesReads" | "tick" | "report" | "findSample" | "ask">[] = [];
  readonly #memory: DatastoreMemory;
  #isReportedFull = false;
  #coldest = new ColdestKeys([]);
  #askedBytes = 0;

  constructor(memory: DatastoreMemory) {
    this.#memory = memory;
  }

  /** To be called every heartbeat interval. */
  tick(): void {
    for (const shard of this.shards) shard.tick();
    this.#memory.noteReads(this.shards.some(({ sharesReads }) => sharesReads));
    this.usePeerLimits();
    this.#report(this.#measureOverflow());
    const excessBytes = this.#memory.measureExcess();
    this.#askedBytes = 0;
    if (excessBytes > 0) this.#ask(excessBytes);
  }
  /** To be called at the end of each tick, before the replicas are flushed. */
  flush(): void {
    const overflowBytes = this.#measureOverflow();
    if (overflowBytes > 0 !== this.#isReportedFull) this.#report(overflowBytes);
    const excessBytes = this.#memory.measureExcess();
    if (excessBytes > this.#slackBytes) this.#ask(excessBytes);
    else this.#askedBytes = 0;
  }
  /** To be called when the status of a replica has arrived. */
  usePeerLimits(): void {
    let limit = Infinity;
    for (const { peerLimit } of this.shards) limit = Math.min(limit, peerLimit);
    this.#memory.setPeerLimit(limit);
  }

  get #slackBytes(): number {
    return Math.min(SLACK_BYTES_MAX, Math.floor((this.#memory.limitBytes || Infinity) * SLACK_PART));
  }
  #measureOverflow(): number {
    const bytes = this.#memory.measureOverflow();
    return bytes && Math.max(0, bytes - this.#slackBytes);
  }
  #report(overflowBytes: number): void {
    this.#isReportedFull = overflowBytes > 0;
    for (const shard of this.shards) shard.report(this.#memory.evictsAt, overflowBytes);
  }
  #ask(excessBytes: number): void {
    const samples = this.shards.map((shard) => shard.findSample());
    if (!samples.every((sample) => sample !== undefined)) return this.shards.forEach((shard) => shard.ask(0, 0));
    const known = this.#coldest.samples;
    if (samples.length !== known.length || samples.some((sample, i) => sample !== known[i])) {
      this.#coldest = new ColdestKeys(samples);
    } else if (excessBytes === this.#askedBytes) return;
    this.#askedBytes = excessBytes;
    const { bytes, rankMax } = this.#coldest.apportion(excessBytes);
    this.shards.forEach((shard, i) => shard.ask(bytes[i]!, rankMax));
  }
}
