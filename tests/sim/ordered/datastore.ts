/**
 * Simulated datastores. A datastore is a process of its own, or part of its node. It answers at once, or a little
 * later, and fails in the ways that real ones do.
 */
import { type ClientCommand, copyCommand, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import {
  type ApplyTask,
  type CopyTask,
  type DatastoreStatus,
  type ExecuteTask,
  type LogPosition,
  type ReplicaDatastore,
  type ReplicaState,
  type StoredReplica,
  WITHOUT_VOTE,
} from "../../../core/effects/replica_datastore.ts";
import { ByteWriter, decode, encode } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { readRecord, ReplicaJournal, withVote } from "../../../core/storage/replica_journal.ts";
import type { Flushable, Tick } from "../../../core/system/clock.ts";
import { KeptEntries, withKeptEntries } from "../../../protocols/redis/server/kept_entries.ts";
import { RecentOverwrites } from "../../../protocols/redis/server/recent_overwrites.ts";
import { ReportedKeys } from "../../../protocols/redis/server/reported_keys.ts";
import { addsData, apply, copyOf, type Data, evaluate, expiryOf, isLease, keysOf, keysOfEffect } from "./data.ts";
import type { SyncedFile } from "./synced_file.ts";

export type DatastoreState =
  | "ready"
  /** It refuses connections. */
  | "killed"
  /** It runs nothing now, but later everything that it was sent. */
  | "frozen"
  /** As frozen, but the node knows that it works on a command that can take long. */
  | "working"
  /** It answers every command with an error, such as LOADING or READONLY. */
  | "refusing"
  /** It refuses writes that add data (OOM). */
  | "full";

/** The reply to a write for which the datastore has no room. */
export const FULL: Reply = new Reply().set(encode("OOM"), 0, 3, ReplyKind.Error);

export function isFull(reply: Uint8Array): boolean {
  return decode(reply) === "OOM";
}

interface Task {
  readonly run: () => void;
  /** Changes the data as `run` does, but the answer is lost. */
  readonly lose?: () => void;
  readonly failed: () => void;
}

/** What a node's datastore has for one replica set. */
export interface Stored {
  readonly data: Data;
  state: ReplicaState | undefined;
  after: number;
  entries: Uint8Array[];
  /** Of the journal. */
  record: Uint8Array | undefined;
  /** See StopNote. */
  promised?: number | undefined;
  /** See KeptEntries. */
  parts: readonly Uint8Array[];
  /** What the datastore has saved last. */
  snapshot: { readonly data: Data; readonly record: Uint8Array | undefined } | undefined;
}

/** What a restarted datastore has: all data, none, or that of its last snapshot. */
export type Remains = "all" | "none" | "snapshot";

/** How a node keeps the log of a replica: lost with its process, in the datastore, or by a journal. */
export type LogStorage = "none" | "log" | "journal";

/** The datastore of one node. */
export class DatastoreProcess implements DatastoreStatus {
  state: DatastoreState = "ready";
  restarts = 0;
  /** How many journals it has had. */
  journals = 0;
  /** Restarts that the node has noticed. A frozen one hasn't. */
  noticedRestarts = 0;
  readonly stored = new Map<number, Stored>();
  /** The node knows that it can run out of memory. */
  hasMemoryLimit = false;
  /** Calls `run` when the datastore answers; undefined if it answers at once. */
  later: ((run: () => void) => void) | undefined;
  /** Of a datastore that deletes expired keys by itself: the clock of its machine. */
  clock: (() => number) | undefined;
  /** The datastore reports to the node that it has deleted an expired key: some time later. */
  onExpired: ((replicaSet: number, key: string) => void) | undefined;
  /** Set if its fsyncs run in the background. */
  file: SyncedFile | undefined;
  /** What the file had when it was flushed last. */
  #flushed = new Map<number, Stored>();
  #waiting: Task[] = [];
  #isAnswering = false;

  get patience(): number {
    return this.state === "working" ? Infinity : 0;
  }
  get #isSilent(): boolean {
    return this.state === "frozen" || this.state === "working";
  }
  get isServing(): boolean {
    return this.state !== "killed" && this.state !== "refusing";
  }
  storedOf(replicaSet: number): Stored {
    let stored = this.stored.get(replicaSet);
    if (stored === undefined) {
      const none = { state: undefined, record: undefined, snapshot: undefined };
      this.stored.set(replicaSet, stored = { data: new Map(), after: 0, entries: [], parts: [], ...none });
    }
    return stored;
  }

  /** Deletes those of the keys that have expired. */
  expire(replicaSet: number, keys?: Iterable<string>, isReported = true): void {
    if (this.clock === undefined) return;
    const now = this.clock();
    const { data } = this.storedOf(replicaSet);
    for (const key of keys ?? [...data.keys()]) {
      const value = data.get(key);
      if (!isLease(value) || value.expiresAt === 0 || value.expiresAt > now) continue;
      data.delete(key);
      if (isReported) this.onExpired?.(replicaSet, key);
    }
  }

  /** Runs the task in order. */
  submit(task: Task): void {
    this.#waiting.push(task);
    if (!this.isServing || this.later === undefined) this.answer();
    else this.later(() => this.#runNext());
  }
  #runNext(): void {
    if (!this.#isSilent) this.#waiting.shift()?.run();
  }
  /** Answers everything that waits, unless the datastore is silent. To be called within an event of the node. */
  answer(): void {
    this.noticedRestarts = this.restarts;
    if (this.#isAnswering) return;
    this.#isAnswering = true;
    while (!this.#isSilent && this.#waiting.length > 0) {
      const { run, failed } = this.#waiting.shift()!;
      if (this.isServing) run();
      else failed();
    }
    this.#isAnswering = false;
  }
  /** It has run some of what it was sent, but the answers are lost. */
  kill(): void {
    this.state = "killed";
    for (const { lose } of this.#waiting.slice(0, Math.ceil(this.#waiting.length / 2))) lose?.();
  }
  save(): void {
    for (const stored of this.stored.values()) {
      stored.snapshot = { data: new Map(stored.data), record: stored.record };
    }
  }
  /** It has lost what it was sent, and perhaps its data. */
  restart(remains: Remains): void {
    this.#waiting = this.#waiting.map(({ failed }) => ({ run: failed, failed }));
    for (const stored of this.stored.values()) {
      stored.promised = undefined;
      if (remains === "all") continue;
      const snapshot = remains === "snapshot" ? stored.snapshot : undefined;
      stored.data.clear();
      for (const [key, value] of snapshot?.data ?? []) stored.data.set(key, value);
      stored.record = snapshot?.record;
      stored.parts = [];
    }
    // A server doesn't load expired keys, and reports nothing.
    for (const replicaSet of this.stored.keys()) this.expire(replicaSet, undefined, false);
    this.restarts++;
    this.state = "ready";
  }
  flushFile(): void {
    const copy = (stored: Stored) => ({ ...stored, data: new Map(stored.data), entries: [...stored.entries] });
    this.#flushed = new Map([...this.stored].map(([replicaSet, stored]) => [replicaSet, copy(stored)]));
  }
  /** The file wasn't closed. `isCut`: it has only what was flushed. */
  abandonFile(isCut: boolean): void {
    if (isCut) {
      this.stored.clear();
      for (const [replicaSet, stored] of this.#flushed) this.stored.set(replicaSet, stored);
    }
    for (const stored of this.stored.values()) stored.state &&= { ...stored.state, ...WITHOUT_VOTE };
    this.flushFile();
  }
  /** The node has died: its connections to the datastore are closed. */
  disconnect(): void {
    this.#waiting = [];
  }
}

/** The part of a node that a datastore with expiring keys needs. */
export interface ExpiryParts {
  now(): number;
  /** See ReportedKeysParts. */
  onChanges(): void;
}

/** The keys and the log of one replica set. */
export class SimDatastore implements ReplicaDatastore, Flushable {
  /** Of a datastore that deletes expired keys by itself, as a Redis server does. */
  readonly reported: ReportedKeys | undefined;
  readonly readAt?: ReplicaDatastore["readAt"];
  readonly #replicaSet: number;
  readonly #process: DatastoreProcess;
  readonly #stored: Stored;
  readonly #storage: LogStorage;
  readonly #tick: Pick<Tick, "schedule">;
  #journal: ReplicaJournal | undefined;
  #isRecordDue = false;
  /** The restarts of the datastore when the journal began. */
  #loadedAt = 0;
  #kept: KeptEntries | undefined;

  constructor(
    process: DatastoreProcess,
    replicaSet: number,
    storage: LogStorage,
    tick: Pick<Tick, "schedule">,
    expiry?: ExpiryParts,
  ) {
    this.#replicaSet = replicaSet;
    this.reported = expiry && this.#reportedKeys(expiry);
    this.#process = process;
    this.#stored = process.storedOf(replicaSet);
    this.#storage = storage;
    this.#tick = tick;
    if (expiry !== undefined || process.later !== undefined) return;
    this.readAt = (command) => Reply.of(evaluate(this.#stored.data, copyCommand(command)).reply!);
  }
  get syncs(): SyncedFile | undefined {
    return this.#process.file;
  }
  syncOf(read: ClientCommand): number {
    return this.syncs!.syncOf(keysOf(copyCommand(read)));
  }
  get canRefuse(): boolean {
    return this.#process.hasMemoryLimit;
  }

  get deletesExpired(): boolean {
    return this.reported !== undefined;
  }
  follow(): void {
    this.reported?.follow();
  }
  takeWrongKeys(ageMs: number): readonly KeyName[] {
    return this.reported?.takeWrong(ageMs) ?? [];
  }
  #reportedKeys({ now, onChanges }: ExpiryParts): ReportedKeys {
    const answer = <Answer>(keys: readonly KeyName[], find: () => Answer, found: (answer?: Answer) => void) =>
      this.#submit({ failed: () => found(undefined) }, () => {
        this.#expire(keys.map(({ key }) => key));
        found(find());
      });
    return new ReportedKeys({
      countKeys: (keys, counted) =>
        answer(keys, () => keys.filter(({ key }) => this.#stored.data.has(key)).length, counted),
      copyValues: (keys, copied) => answer(keys, () => keys.map(({ key }) => copyOf(this.#stored.data, key)), copied),
      deletionOf: ({ key }) => copyOf(new Map(), key),
      expiryOf: ({ bytes, start, end }) => expiryOf(bytes.slice(start, end)),
      keysOf: (effect) => keysOfEffect(effect).map((key) => ({ database: 0, key })),
      findMissed: (_, { bytes }) => JSON.parse(decode(bytes)) as KeyName[],
      onChanges,
      onWrong: () => this.#onLogChanged(),
      now,
      wall: () => this.#process.clock!(),
      overwrites: new RecentOverwrites(() => this.#process.clock!()),
    });
  }
  #expire(keys: Iterable<string>): void {
    this.#process.expire(this.#replicaSet, keys);
  }

  #submit(task: { failed(): void }, run: () => void, lose?: () => void): void {
    this.#process.submit({ run, lose, failed: () => task.failed() });
  }
  /** The journal gets to know what `run` may change, before it runs. `addKeys` adds the keys. */
  #write(
    task: { failed(): void },
    addKeys: (journal: ReplicaJournal) => void,
    run: () => void,
    lose?: () => void,
  ): void {
    const journal = this.#journal;
    if (journal === undefined) return this.#submit(task, run, lose);
    addKeys(journal);
    journal.sent();
    this.#record(journal);
    const failed = () => {
      task.failed();
      journal.failed();
    };
    this.#submit(
      { failed },
      () => {
        run();
        journal.answered();
      },
      lose,
    );
  }
  #record(journal: ReplicaJournal): void {
    this.#isRecordDue = false;
    const out = new ByteWriter();
    journal.write(out);
    const store = () => void (this.#stored.record = out.take());
    this.#submit({ failed() {} }, store, store);
  }
  flush(): void {
    if (this.#isRecordDue) this.#record(this.#journal!);
  }

  execute(command: ClientCommand, task: ExecuteTask): void {
    const owned = copyCommand(command);
    const addKeys = (journal: ReplicaJournal) => {
      for (const key of keysOf(owned).map(encode)) journal.addKey(0, key, 0, key.length);
    };
    this.reported?.lead();
    const run = () => {
      this.#expire(keysOf(owned));
      const { reply, effects } = evaluate(this.#stored.data, owned);
      for (const effect of effects) apply(this.#stored.data, effect);
      if (effects.length > 0) this.syncs?.changed(effects.flatMap(keysOfEffect));
      return { reply, effects };
    };
    const answer = () => {
      if (this.#process.state === "full" && evaluate(this.#stored.data, owned).effects.some(addsData)) {
        return task.executed(FULL, new EffectList());
      }
      const { reply, effects } = run();
      const logged = new EffectList();
      if (reply !== undefined) this.reported?.takeUnlogged(logged);
      const [only, ...others] = effects;
      logged.isCommand = logged.isEmpty && only !== undefined && others.length === 0 &&
        decode(only.bytes) === decode(owned.bytes);
      for (const effect of effects) logged.add(effect);
      this.reported?.noteDerived(effects);
      task.executed(reply && Reply.of(reply), logged);
    };
    this.#write(task, addKeys, answer, run);
  }
  read(command: ClientCommand, task: ExecuteTask): void {
    const owned = copyCommand(command);
    this.#submit(task, () => {
      this.#expire(keysOf(owned));
      task.executed(Reply.of(evaluate(this.#stored.data, owned).reply!), new EffectList());
    });
  }
  apply(list: EffectList, task: ApplyTask): void {
    const effects = list.decode();
    this.reported?.sent(list);
    /** Returns the keys that couldn't be extended. */
    const run = () => {
      const missing: KeyName[] = [];
      for (const effect of effects) {
        const keys = keysOfEffect(effect);
        this.#expire(keys);
        const [key] = keys as [string];
        if (effect.kind === EffectKind.Expiry && !this.#stored.data.has(key)) missing.push({ database: 0, key });
        apply(this.#stored.data, effect);
        this.syncs?.changed(keys);
      }
      return missing;
    };
    const answer = () => {
      const isRefused = this.#process.state === "full" && effects.some(addsData);
      const missing = isRefused ? [] : run();
      if (isRefused) this.reported?.refused();
      else this.reported?.applied(Reply.of(encode(JSON.stringify(missing))));
      task.applied(isRefused);
    };
    this.#write(task, (journal) => journal.addEffects(list), answer, run);
  }
  copyKeys(keys: readonly KeyName[], task: CopyTask): void {
    this.#submit(task, () => {
      this.#expire(keys.map(({ key }) => key));
      task.copied(keys.map(({ key }) => copyOf(this.#stored.data, key)), undefined);
    });
  }
  /** The cursor is the last key. A few at a time, so that clients write in between. */
  copyNext(cursor: string | undefined, _count: number, task: CopyTask): void {
    this.#submit(task, () => {
      const { data } = this.#stored;
      const keys = [...data.keys()].sort().filter((key) => cursor === undefined || key > cursor).slice(0, 8);
      task.copied(keys.map((key) => copyOf(data, key)), keys.length < 8 ? undefined : keys.at(-1));
    });
  }
  clear(task: ApplyTask): void {
    this.#write(task, (journal) => journal.addAllKeys(), () => {
      this.#stored.data.clear();
      this.syncs?.changed(undefined);
      this.reported?.clear();
      task.applied(false);
    });
  }

  load(log: LogPosition): StoredReplica | undefined {
    const { state, after, entries, record } = this.#stored;
    if (this.#storage === "journal") {
      const previous = this.#journal;
      this.#journal = new ReplicaJournal(log, ++this.#process.journals, () => this.reported?.wrongKeys ?? []);
      this.#kept = undefined;
      const found = record && withVote(readRecord(record, previous), this.#stored.promised);
      this.#stored.promised = undefined;
      this.#loadedAt = this.#process.restarts;
      return found && previous === undefined ? withKeptEntries(found, this.#stored.parts) : found;
    }
    return state === undefined || this.#storage === "none" ? undefined : { state, after, entries: [...entries] };
  }
  /** The node stops in order. */
  finish(): void {
    const { state, restarts } = this.#process;
    const record = state === "ready" && restarts === this.#loadedAt ? this.#journal?.finish() : undefined;
    if (record === undefined) return;
    this.#stored.record = record.take();
    this.#stored.promised = this.#journal!.log.state.promised;
  }
  #onLogChanged(): void {
    const journal = this.#journal;
    if (journal === undefined) return;
    if (!this.#isRecordDue) this.#tick.schedule(this);
    this.#isRecordDue = true;
    journal.onLogChanged();
  }
  saveState(state: ReplicaState, isUrgent = false): void {
    this.#onLogChanged();
    if (this.#storage !== "log") return;
    this.#stored.state = state;
    if (isUrgent) this.syncs?.syncNow();
    else this.syncs?.changed([]);
  }
  keepEntries(after: number | undefined): void {
    if (this.#journal === undefined || (this.#kept === undefined) === (after === undefined)) return;
    this.#kept = after === undefined ? undefined : new KeptEntries(this.#journal.log, after);
    this.#storePart();
  }
  #storePart(): void {
    const isFirst = this.#kept?.isFirst !== false;
    const out = new ByteWriter();
    this.#kept?.write(out);
    const store = () => {
      const parts = isFirst ? [] : this.#stored.parts;
      this.#stored.parts = out.length === 0 ? parts : [...parts, out.take()];
    };
    this.#submit({ failed() {} }, store, store);
  }
  saveEntry(position: number, bytes: Uint8Array, start: number, end: number): void {
    this.#kept?.add(bytes, start, end);
    if (this.#kept !== undefined) this.#storePart();
    if (this.#storage !== "log") return;
    const stored = this.#stored;
    if (position !== stored.after + stored.entries.length + 1) throw new Error("an entry is stored behind the others");
    stored.entries.push(bytes.slice(start, end));
    this.syncs?.changed([]);
  }
  trimEntries(after: number, end: number): void {
    if (this.#kept?.end !== end) this.#kept = undefined;
    this.#onLogChanged();
    if (this.#storage !== "log") return;
    const stored = this.#stored;
    const skipped = after - stored.after;
    stored.entries = skipped < 0 ? [] : stored.entries.slice(skipped, end - stored.after);
    stored.after = after;
    this.syncs?.changed([]);
  }
}
