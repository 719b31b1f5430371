/**
 * The coordinator's side of the two-phase commit: one attempt of a cross-shard request
 * (docs/internals/transactions.md).
 *
 *     lock       locks the shards in a fixed order, and reads what the commands depend on
 *     try-lock   locks additional keys that a script discovers, in as many rounds as it takes
 *     prepare    prepares all shards that write, except one; read-only shards run their commands and are done
 *     commit     commits that shard, which decides. This is the commit point
 *     finish     executes the commands in the prepared shards
 *
 * Before the commit, the attempt can be aborted without a trace. After it, the primaries complete the transaction even
 * if this node fails.
 *
 * An attempt doesn't wait for a shard that seems unavailable, because its locks would spread that outage to other
 * shards. It ends, and the request waits without locks (`Outage`).
 */
import { assert } from "../../lib/assert.ts";
import { Consistency } from "../../pipeline/consistency.ts";
import {
  type ClientCommand,
  CommandKind,
  emptyCommand,
  type EntryId,
  type KeyName,
  StepKind,
} from "../../effects/effect.ts";
import { extraMsOf, LARGE_STEP_BYTES } from "../../effects/locks.ts";
import { ANY_KEY } from "../../effects/replica_datastore.ts";
import {
  Answer,
  answerOf,
  renewalOf,
  SMALL_KEYS_MAX,
  stepCommand,
} from "../../replication/replica/transactions/steps.ts";
import { Failure, FailureKind, Reply, ReplyKind } from "../../pipeline/reply.ts";
import { replyTooLarge } from "../../pipeline/reply_buffer.ts";
import { type ByRange, type Decision, type Program, SPANNED_KEYS_MAX as KEYS_MAX } from "../../contracts/spanning.ts";
import { noLog } from "../../replication/requests/request_failures.ts";
import type { Ranges, SpanParts, StepReply } from "./ranges.ts";

/** The limit on the rounds in which a request discovers keys. */
const ROUNDS_MAX = 500;
/** How often a long transaction tells its shards that it is still running, in ms. */
const RENEWAL_MS = 150;

/** What a client watches in one shard. */
export type RangeWatch = Pick<ClientCommand, "awaited" | "deadline"> & {
  readonly watched: NonNullable<ClientCommand["watched"]>;
};

/** The attempt has changed nothing, and another one may succeed. `failure` is for the client if time is up. */
export class Restart {
  /** `keys` are the undeclared keys that the attempt has discovered. */
  constructor(readonly failure: Failure, readonly keys: readonly KeyName[]) {}
}
/** The attempt has changed nothing, because a shard seems unable to serve this level. */
export class Outage {
  constructor(readonly range: number, readonly level: Consistency, readonly keys: readonly KeyName[]) {}

  /** Waits like any request for the shard. Returns the transaction's failure, or undefined if the shard serves. */
  async wait(ranges: Ranges): Promise<Failure | undefined> {
    const outcome = await ranges.run(this.range, PROBE, this.level);
    // After a ring change, the next attempt has other shards.
    return outcome instanceof Failure && outcome.kind !== FailureKind.NotConnected ? notDone(outcome) : undefined;
  }
}
type Outcome = Reply | Failure | Restart | Outage;

/** Reads only the end of a log. */
const PROBE = emptyCommand(CommandKind.Watch);

interface StepParts {
  readonly commands?: ClientCommand | undefined;
  /** The keys to lock before the commands run. */
  readonly keys?: readonly KeyName[];
  /** For `Prepare`, the deciding shard. For `Commit`, the prepared shards. */
  readonly others?: readonly number[];
}

/** Thrown to end an attempt before its commit. That is common, so it doesn't pay for the stack of an `Error`. */
class Ended {
  constructor(readonly outcome: Outcome) {}
}

export class Attempt {
  readonly #parts: SpanParts;
  readonly #ranges: Ranges;
  readonly #level: Consistency;
  readonly #watches: ByRange<RangeWatch>;
  #transaction: string;
  /** The keys still to be locked, by shard. All nodes lock shards in the same order, which prevents deadlocks. */
  #unlocked: [range: number, keys: KeyName[]][] = [];
  /** The shards that may hold this attempt's locks or record, each with the ticket that proves its locks. */
  readonly #tickets = new Map<number, EntryId | undefined>();
  /** Those of them that may have a record. */
  readonly #recorded = new Set<number>();
  /** The shards that have just served this request, however they seem from this node. */
  #probed: readonly Outage[] = [];
  readonly #readBytes = new Map<number, number>();
  #discovered: readonly KeyName[] = [];
  /** `committing`: the deciding shard has been sent `Commit`, and hasn't confirmed it. */
  #phase: "undecided" | "committing" | "committed" = "undecided";
  #stopRenewals: (() => void) | undefined;
  /** True if an expiring key doesn't restart the attempt. All shards then see their keys as at `#at`, a Unix time in ms. */
  #needsOneTime = false;
  #at: number | undefined;
  /** The latest timestamp in a reply: that of a `Prepare`, and then the transaction's. */
  #timestamp: number | undefined;

  constructor(parts: SpanParts, ranges: Ranges, level: Consistency, watches: ByRange<RangeWatch>, name?: string) {
    this.#parts = parts;
    this.#ranges = ranges;
    this.#level = level;
    this.#watches = watches;
    this.#transaction = name ?? nameTransaction(parts);
  }

  /**
   * Runs the attempt. `discovered` lists the undeclared keys that the previous attempt discovered, and `probed` the
   * outages that the request has waited for.
   */
  async run(program: Program, discovered: readonly KeyName[], probed: readonly Outage[]): Promise<Outcome> {
    const { keys, reads, decide, mayTakeLong, isBlind } = program;
    const watched = [...this.#watches.values()].flatMap(({ watched }) => watched.keys);
    if (keys.length > KEYS_MAX && distinct(keys).length > KEYS_MAX) return tooMany;
    this.#discovered = discovered;
    this.#transaction = this.#withTag([...keys, ...watched, ...discovered]);
    this.#probed = probed;
    this.#unlocked = [...this.#byRange([...keys, ...watched, ...discovered])].sort(([a], [b]) => a - b);
    if (mayTakeLong) this.#startRenewals();
    try {
      for (const [range] of this.#unlocked) this.#checkOutage(range, this.#level);
      const isLarge = this.#unlocked.some(([, keys]) => keys.length > SMALL_KEYS_MAX || keys[0] === ANY_KEY);
      this.#needsOneTime = isLarge || isBlind === true;
      let replies: ByRange<Uint8Array> = new Map();
      if (isLarge && !isBlind) replies = await this.#lockThenRead(reads);
      else if (reads.size > 0) replies = await this.#lock(reads);
      let next = decide(replies);
      for (let round = 0; "decide" in next; round++) {
        if (round === ROUNDS_MAX) throw new Ended(tooMany);
        next = next.decide(await this.#lockDiscovered(next));
      }
      if (next instanceof Failure) throw new Ended(next);
      const used = isBlind ? [] : [...keys, ...watched, ...this.#discovered];
      // No group helps a request for all keys.
      if (used.length > 0 && !used.includes(ANY_KEY)) this.#parts.advice.add(used);
      return await this.#decide(next);
    } catch (error) {
      // A lock without a record is only in its primary's memory, so releasing it needs no majority.
      for (const range of this.#tickets.keys()) {
        void this.#run(range, StepKind.Abort, this.#recorded.has(range) ? this.#safeLevel : Consistency.One);
      }
      if (error instanceof Ended) return error.outcome;
      throw error;
    } finally {
      this.#stopRenewals?.();
    }
  }

  #withTag(keys: readonly KeyName[]): string {
    return this.#parts.router.withTag?.(this.#transaction, keys) ?? this.#transaction;
  }
  #checkOutage(range: number, level: Consistency): void {
    if (!this.#parts.router.seemsUnavailable(range, level)) return;
    if (this.#probed.some((outage) => outage.range === range && outage.level === level)) return;
    throw new Ended(new Outage(range, level, this.#discovered));
  }
  #checkSize(byteCount: number): void {
    if (byteCount > this.#parts.stepBytesMax) throw new Ended(tooLarge);
    if (byteCount >= LARGE_STEP_BYTES) this.#startRenewals();
  }
  /** While one shard works on a long step, the others mustn't conclude that the transaction is abandoned. */
  #startRenewals(): void {
    const renewing = new Set<number>();
    this.#stopRenewals ??= this.#parts.clock.every(RENEWAL_MS, () => {
      for (const range of this.#tickets.keys()) {
        if (renewing.has(range)) continue;
        renewing.add(range);
        this.#ranges.run(range, renewalOf(this.#transaction), Consistency.One).then(() => renewing.delete(range));
      }
    });
  }

  /** Records need a majority: otherwise two shards could act on different decisions. */
  get #safeLevel(): Consistency {
    return this.#level === Consistency.One ? Consistency.Quorum : this.#level;
  }

  #byRange(keys: readonly KeyName[]): ReadonlyMap<number, KeyName[]> {
    const { ranges, rangeOf } = this.#ranges;
    return keys.includes(ANY_KEY) ? new Map(ranges.map((range) => [range, [ANY_KEY]])) : Map.groupBy(keys, rangeOf);
  }
  /** Locks all remaining shards in order, and returns the replies to the reads. */
  async #lock(reads?: ByRange<ClientCommand>): Promise<ByRange<Uint8Array>> {
    assert(this.#unlocked.length === 0 || this.#tickets.size === 0, "the ordered locks are taken before any others");
    const replies = new Map<number, Uint8Array>();
    for (const [range, keys] of this.#unlocked.splice(0)) {
      replies.set(range, await this.#lockRange(range, StepKind.Lock, { commands: reads?.get(range), keys }));
    }
    return replies;
  }
  /** To be called once all shards are locked. */
  #stopTime(): void {
    if (this.#needsOneTime) this.#at ??= Math.floor(this.#parts.clock.wall());
  }
  async #lockThenRead(reads: ByRange<ClientCommand>): Promise<ByRange<Uint8Array>> {
    await this.#lock();
    this.#stopTime();
    const replies = new Map<number, Uint8Array>();
    await all(
      [...reads].map(async ([range, commands]) => {
        replies.set(range, await this.#lockRange(range, StepKind.TryLock, { commands }));
      }),
    );
    return replies;
  }
  /**
   * Locks newly discovered keys. They are out of lock order, so it doesn't wait: if one is locked, the next attempt
   * locks them together with the declared keys.
   */
  async #lockDiscovered({ keys, reads, asked }: Program): Promise<ByRange<Uint8Array>> {
    await asked;
    await this.#lock();
    this.#discovered = distinct(this.#discovered.concat(keys));
    if (this.#discovered.length > KEYS_MAX) throw new Ended(tooMany);
    if (this.#withTag(keys) !== this.#transaction) throw new Ended(new Restart(contended, this.#discovered));
    const replies = new Map<number, Uint8Array>();
    await all([...this.#byRange(keys)].map(async ([range, keys]) => {
      replies.set(range, await this.#lockRange(range, StepKind.TryLock, { commands: reads.get(range), keys }));
    }));
    return replies;
  }
  async #lockRange(range: number, kind: StepKind, parts: StepParts): Promise<Uint8Array> {
    this.#checkOutage(range, this.#level);
    // `dc_one` is enough, because the next step in this shard detects a stale primary.
    const { reply, entry } = this.#check(await this.#run(range, kind, Consistency.One, parts));
    this.#tickets.set(range, entry);
    this.#readBytes.set(range, (this.#readBytes.get(range) ?? 0) + reply.length);
    this.#checkSize(this.#readBytes.get(range)!);
    return reply;
  }

  // ---- The decision
  async #decide({ commands, reply, messages, withMessages, needsNoReplies }: Decision): Promise<Outcome> {
    const sizeOf = (range: number) => commands.get(range)!.end - commands.get(range)!.start;
    for (const range of commands.keys()) this.#checkSize(sizeOf(range));
    const writers = [...commands].filter(([, { kind }]) => kind === CommandKind.Write).map(([range]) => range);
    // The commands of the deciding shard aren't stored in a record, which halves the cost of large ones.
    const weightOf = (range: number) => Math.max(LARGE_STEP_BYTES, sizeOf(range));
    const [decider, ...prepared] = writers.sort((a, b) => weightOf(b) - weightOf(a) || a - b);
    // The commit precedes each later write to any of the keys, so their messages keep the order of the writes.
    const areLogged = messages.length > 0 && decider !== undefined && this.#parts.logsMessages();
    if (areLogged) commands = withMessages!(decider);
    const replies = new Map<number, Uint8Array>();
    let readBytes = 0;
    // Called before each phase, because the last one may have waited for a lock.
    const checkWriters = () => {
      for (const range of writers) this.#checkOutage(range, prepared.length > 0 ? this.#safeLevel : this.#level);
    };
    const prepare = async (range: number, keys: readonly KeyName[] = []) => {
      const own = { commands: commands.get(range), keys };
      if (prepared.includes(range)) {
        const { timestamp } = this.#check(await this.#record(range, StepKind.Prepare, { ...own, others: [decider!] }));
        if (timestamp !== undefined) this.#timestamp = Math.max(timestamp, this.#timestamp ?? 0);
        return;
      }
      this.#checkOutage(range, this.#level);
      const { reply } = this.#check(await this.#run(range, StepKind.Commit, this.#level, own));
      this.#tickets.delete(range);
      const { replyBytesMax } = this.#parts;
      if ((readBytes += reply.length) > replyBytesMax) throw new Ended(replyTooLarge(replyBytesMax));
      replies.set(range, reply);
    };
    // The last shard can get its locks with its next step, because it waits for no later one.
    const lastRange = this.#unlocked.at(-1)?.[0];
    const isLockedFirst = lastRange === decider || (this.#needsOneTime && !prepared.includes(lastRange!));
    const last = isLockedFirst ? undefined : this.#unlocked.pop();
    checkWriters();
    await this.#lock();
    checkWriters();
    const others = [...this.#tickets.keys()].filter((range) => range !== decider);
    if (last !== undefined) await prepare(...last);
    this.#stopTime();
    await all(others.map((range) => prepare(range)));
    checkWriters();
    // Other datacenters get no locks, so they would have the messages before the prepared shards' writes. At a distant
    // home, the locks suffice, because the reads go there too.
    const isHeld = areLogged && prepared.length > 0 && this.#parts.router.home === undefined;
    const release = isHeld ? this.#parts.holdAbroad?.(messages) : undefined;
    let failure;
    try {
      if (decider !== undefined) failure = await this.#commit(decider, prepared, commands, replies);
    } finally {
      release?.();
    }
    if (failure !== undefined) return failure;
    if (!needsNoReplies && !prepared.every((range) => replies.has(range))) return unanswered;
    if (messages.length > 0 && !areLogged) await Promise.all(messages.map(this.#parts.publish));
    return reply(replies);
  }
  /**
   * Commits in the deciding shard, and finishes the prepared shards. Adds their replies to `replies`, or returns why
   * one is missing.
   */
  async #commit(
    decider: number,
    prepared: readonly number[],
    commands: ByRange<ClientCommand>,
    replies: Map<number, Uint8Array>,
  ): Promise<Failure | undefined> {
    assert(this.#phase === "undecided", "a transaction is decided once");
    assert(this.#unlocked.length === 0, "all shards are locked before the commit");
    assert(this.#tickets.size <= prepared.length + 1, "only shards that write hold locks at the commit");
    this.#phase = "committing";
    const parts = { commands: commands.get(decider), others: prepared };
    const outcome =
      await (prepared.length > 0
        ? this.#record(decider, StepKind.Commit, parts)
        : this.#run(decider, StepKind.Commit, this.#level, parts));
    // The outcome is unknown, so nothing is aborted. The prepared shards will ask the deciding shard.
    if (outcome instanceof Failure && !outcome.canRetry) return outcome;
    const { reply, timestamp } = this.#check(outcome);
    replies.set(decider, reply);
    this.#timestamp = timestamp;
    this.#phase = "committed";
    this.#tickets.clear();
    const areDone = await Promise.all(prepared.map((range) => this.#finish(range, commands.get(range)!, replies)));
    if (areDone.includes(false)) return unanswered;
    const haveReplied = prepared.every((range) => replies.has(range));
    if (prepared.length > 0 && haveReplied) void this.#run(decider, StepKind.Abort, Consistency.Quorum);
    return undefined;
  }
  async #finish(range: number, { start, end }: ClientCommand, replies: Map<number, Uint8Array>): Promise<boolean> {
    const { clock } = this.#parts;
    // The step is small, so its timeout doesn't allow for the commands in the record.
    const deadline = clock.now() + extraMsOf(end - start);
    let outcome;
    do outcome = await this.#run(range, StepKind.Finish, this.#safeLevel); while (
      outcome instanceof Failure && outcome.kind === FailureKind.Timeout && clock.now() < deadline
    );
    if (outcome instanceof Failure) return false;
    // The shard has finished the transaction through recovery, and no longer has the reply.
    if (answerOf(outcome.reply) !== undefined) return true;
    const { protocol } = this.#parts;
    const { reply } = outcome;
    replies.set(range, reply);
    if (!protocol.isError(reply, 0, reply.length)) return true;
    // After a permanent error, only the record is deleted. As in a Redis transaction, the other commands aren't rolled
    // back.
    return !protocol.spanning!.locks.isTemporary(reply) &&
      !(await this.#run(range, StepKind.Abort, this.#safeLevel) instanceof Failure);
  }

  // ---- Steps
  /** Runs a step that writes a record. */
  async #record(range: number, kind: StepKind, parts: StepParts): Promise<StepReply | Failure> {
    const outcome = await this.#run(range, kind, this.#safeLevel, parts);
    const wasRefused = outcome instanceof Failure && outcome.canRetry;
    if (!wasRefused) this.#recorded.add(range);
    return outcome;
  }
  #run(range: number, kind: StepKind, level: Consistency, parts: StepParts = {}): Promise<StepReply | Failure> {
    const { commands = emptyCommand(CommandKind.Read), keys = [], others = [] } = parts;
    assert(kind !== StepKind.Finish || this.#phase === "committed", "only a committed transaction is finished");
    const locksOrPrepares = keys.length > 0 || kind === StepKind.Prepare;
    assert(!locksOrPrepares || this.#phase === "undecided", "no shard is locked or prepared after the commit is sent");
    // Only a lock keeps a paused log from ending, so a first step could be lost with it.
    if (!this.#tickets.has(range) && keys.length > 0 && this.#parts.router.isPausedAlone(range)) {
      return Promise.resolve(noLog);
    }
    const ticket = this.#tickets.get(range);
    const watch = keys.length > 0 && ticket === undefined ? this.#watches.get(range) : undefined;
    const ranges = others.map((other) => this.#ranges.tokenOf(other));
    const step = {
      kind,
      transaction: this.#transaction,
      keys,
      ticket,
      ranges,
      at: this.#at,
      timestamp: this.#timestamp,
    };
    if (keys.length > 0) this.#tickets.set(range, ticket);
    return this.#ranges.run(
      range,
      stepCommand(step, watch === undefined ? commands : { ...commands, ...watch }),
      level,
    );
  }
  /** Checks the outcome of a step that changes no keys if it fails. Ends the attempt unless the step has succeeded. */
  #check(outcome: StepReply | Failure): StepReply {
    if (outcome instanceof Failure) {
      throw new Ended(
        outcome.kind === FailureKind.NotConnected ? new Restart(notDone(outcome), this.#discovered) : notDone(outcome),
      );
    }
    const { reply } = outcome;
    const answer = answerOf(reply);
    if (answer === Answer.Absent) throw new Ended(new Restart(contended, this.#discovered));
    if (answer === Answer.TooLarge) throw new Ended(tooLarge);
    if (answer === Answer.Changed) throw new Ended(Reply.of([...this.#watches.values()][0]!.watched.changedReply));
    if (this.#parts.protocol.isError(reply, 0, reply.length)) throw new Ended(Reply.of(reply, ReplyKind.Error));
    return outcome;
  }
}

/** True if a request has changed nothing, because it needs more than cross-shard requests offer. */
export function exceedsLimits(outcome: Reply | Failure): boolean {
  return outcome === tooLarge || outcome === tooMany ||
    (outcome instanceof Failure && outcome.kind === FailureKind.Keys);
}

export function nameTransaction({ random }: SpanParts): string {
  return [0, 1, 2].map(() => random.below(2 ** 30).toString(36)).join(".");
}

function distinct(keys: readonly KeyName[]): KeyName[] {
  return [...new Map(keys.map((name) => [`${name.database} ${name.key}`, name])).values()];
}

/** Like `Promise.all`, but waits for every step even if one fails, so that none is in flight when the attempt ends. */
async function all(steps: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(steps)).find(({ status }) => status === "rejected");
  if (failed !== undefined) throw (failed as PromiseRejectedResult).reason;
}

/** Converts a step's failure into the transaction's: the step may have been executed, but the transaction wasn't. */
function notDone({ kind, source, text, action }: Failure): Failure {
  const reason = text.replace(/; (it|a write) may have been done(?=$|\. )/, "");
  return new Failure(kind, source, `Transaction discarded: ${reason}`, action, true);
}

const contended = new Failure(
  FailureKind.State,
  "Dynomite",
  "Transaction discarded: it lost the locks on its keys before it could commit",
);
const tooLarge = new Failure(
  FailureKind.Overloaded,
  "Dynomite",
  "The request needs more than max_request_bytes from one node or on one node, which exceeds the " +
    "cross-shard limit; a common hash tag keeps its keys together (option hash_tag)",
  undefined,
  false,
);
const tooMany = new Failure(
  FailureKind.Overloaded,
  "Dynomite",
  `The request uses more than ${KEYS_MAX} keys of several nodes, or more than ${ROUNDS_MAX} rounds of dependent ` +
    "key lookups; a common hash tag keeps them together (option hash_tag)",
  undefined,
  false,
);
const unanswered = new Failure(
  FailureKind.Disconnected,
  "Dynomite",
  "The transaction is committed, but one of its nodes didn't reply; its keys there are locked until it is done",
);
