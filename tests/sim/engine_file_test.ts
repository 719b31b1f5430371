/**
 * The engine's file on a disk that loses, tears and reorders what wasn't flushed.
 *
 * A run changes keys, libraries and a replica's log, compacts the file, changes `data_store_sync`, stops, is killed,
 * loses power, and gets errors from the disk. Before each operation on a file, another engine opens what a power failure
 * could leave at that moment, and must find:
 *
 * - everything as it was at the end of some tick, and no earlier tick than the last one that had to be flushed;
 * - a replica with a vote only if nothing is missing that was acknowledged;
 * - the vote of the replica with `full`, and after an orderly stop, unless its last write is torn. The vote may wait
 *   for the peers' word.
 *
 * In most runs, `full` fsyncs in the background, as in a node. A tick is then acknowledged when its fsync is done.
 *
 * `DYNOMITE_SIM_SEEDS=2000` runs 2,000 seeds.
 */
import { assert, assertEquals, assertGreater, assertStringIncludes } from "@std/assert";
import type { ReplicaState } from "../../core/effects/replica_datastore.ts";
import { ByteWriter, decode, encode } from "../../core/lib/bytes.ts";
import { type Synchronous, synchronousLevels } from "../../core/storage/embedded/file/batch_writer.ts";
import { makeCold } from "../../core/storage/embedded/file/key_state.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { KeyType } from "../../core/storage/embedded/schema.ts";
import { readValue, writeValue } from "../../core/storage/embedded/values.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { ReplyFormat } from "../../protocols/redis/wire/encode.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { TestPosition } from "../support/log_position.ts";
import { redisRequest } from "../support/redis_request.ts";
import { settled } from "../support/settled.ts";
import { SimClock } from "../support/sim_clock.ts";
import { ProcessEnded, SimDisk } from "../support/sim_disk.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const SEEDS = simSeeds(24);
const ACTIONS = 36;
const PATH = "/node.db";
const REPLICA_SET = 7;
const protocol = new RedisProtocol();

/** What an engine has. Its replica always asks for a vote, so that is no part of it. */
interface Model {
  /** Strings, and lists as arrays. */
  readonly keys: Record<string, string | string[]>;
  readonly libraries: Record<string, string>;
  log: { promised: number; after: number; entries: string[] } | undefined;
}

function textOf({ keys, libraries, log }: Model): string {
  const sorted = (record: object) => Object.entries(record).sort(([a], [b]) => a < b ? -1 : 1);
  return JSON.stringify([sorted(keys), sorted(libraries), log]);
}

function modelOf(engine: Engine): Model {
  const dataset = engine.dataset(0);
  const names: Uint8Array[] = [];
  dataset.listing.scan(0, Infinity, (name) => void names.push(name.slice()));
  const keys = names.map((name) => {
    dataset.keyspace.find(name);
    const elements = readValue(dataset).elements.map((bytes) => decode(bytes));
    return [decode(name), decode(name).startsWith("list") ? elements : elements[0]];
  });
  const libraries = [...engine.libraries.entries()].map(([name, code]) => [name, decode(code)]);
  const stored = engine.file!.logs.load(REPLICA_SET);
  const log = stored &&
    { promised: stored.state.promised, after: stored.after, entries: stored.entries.map((bytes) => decode(bytes)) };
  return { keys: Object.fromEntries(keys), libraries: Object.fromEntries(libraries), log };
}

function stateOf(promised: number): ReplicaState {
  const vote = { promised, candidateFor: promised, knowsPromises: true, canVote: true };
  const epochs = [{ epoch: 0, start: 0, isDegraded: false }];
  return { ...vote, isConsistent: true, isCopying: false, lateEntries: 0, epochs, base: { version: [], timestamp: 0 } };
}

function hasVote(state: ReplicaState | undefined): boolean {
  return state?.canVote === true || state?.isSuspended === true;
}

class DiskError extends Error {}

class Run {
  /** How often each kind of operation was checked. */
  readonly steps: Map<string, number>;
  readonly #random: SeededRandom;
  readonly #clock = new SimClock();
  readonly #disk: SimDisk;
  /** With a limit, values are only in the file. */
  readonly #maxMemoryBytes: number;
  readonly #syncsInBackground: boolean;
  /** The ticks that wait for their fsyncs. */
  #unsynced: { readonly index: number; readonly sync: number }[] = [];
  /** The engine that was opened last has cut off an invalid batch. */
  #isTorn = false;
  #level: Synchronous;
  #engine!: Engine;
  #executor!: RedisExecutor;
  #model: Model = { keys: {}, libraries: {}, log: undefined };
  /** The model at the end of each tick since the last start. */
  #history = [textOf(this.#model)];
  /** The indexes of the last tick that was acknowledged, and of the last one that must be on the disk. */
  #acknowledged = 0;
  #flushed = 0;
  /** The replica has a vote, and a crash must not take it. */
  #keepsVote = false;
  #hasVote = false;
  /** Happens instead of the operation with this number from now. */
  #fault: { readonly kind: "kill" | "power" | "error"; stepsLeft: number } | undefined;
  #hasEnded = false;
  /** The engine catches errors of its disk, so a failed check is kept here. */
  #problem: Error | undefined;

  constructor(seed: number, steps: Map<string, number>) {
    this.steps = steps;
    this.#random = new SeededRandom(seed);
    this.#disk = new SimDisk(new SeededRandom(seed + 1));
    this.#disk.onStep = (step) => this.#onStep(step);
    this.#level = synchronousLevels[seed % 3]!;
    this.#syncsInBackground = seed % 5 !== 0;
    this.#maxMemoryBytes = seed % 4 === 0 ? 1 : 0;
  }

  async run(): Promise<void> {
    this.#start();
    for (let i = 0; i < ACTIONS && this.#problem === undefined; i++) {
      if (this.#fault === undefined && this.#random.below(12) === 0) {
        this.#fault = { kind: this.#pick("kill", "kill", "power", "error"), stepsLeft: this.#random.below(16) };
      }
      try {
        await this.#act();
      } catch (error) {
        if (!(error instanceof ProcessEnded || error instanceof DiskError)) throw error;
      }
      if (this.#hasEnded) this.#start();
    }
    this.#check("the end");
    if (this.#problem !== undefined) throw this.#problem;
  }
  #pick<const T>(...values: readonly T[]): T {
    return values[this.#random.below(values.length)]!;
  }

  // ---- Faults and checks
  #onStep(step: string): void {
    const kind = step.split(" ")[0]!;
    this.steps.set(kind, (this.steps.get(kind) ?? 0) + 1);
    // The start has found a torn write.
    if (step === `truncate ${PATH}-seal`) this.#keepsVote = false;
    this.#check(step);
    const fault = this.#fault;
    if (fault === undefined || fault.stepsLeft-- > 0) return;
    this.#fault = undefined;
    // A seal that can't be written may cost the vote.
    this.#hasSealFailed ||= fault.kind === "error" && /-seal$|^flush \/[^.]*$/.test(step);
    if (fault.kind === "error") throw new DiskError("Input/output error");
    this.#hasEnded = true;
    if (fault.kind === "kill") return this.#disk.kill();
    this.#disk.losePower();
    this.#hasLostPower = true;
  }
  #hasLostPower = false;
  #hasSealFailed = false;

  #check(step: string): void {
    try {
      this.#checkEngine(this.#open(this.#disk.afterPowerFailure().files), this.#flushed);
    } catch (error) {
      this.#problem ??= new Error(`a power failure before ${step}, with ${this.#level}`, { cause: error });
    }
  }
  /** `oldest`: the first tick that the engine may have. Returns what it has. */
  #checkEngine(engine: Engine, oldest: number): Model {
    const model = modelOf(engine);
    const found = this.#history.lastIndexOf(textOf(model));
    if (found < oldest) assertEquals(textOf(model), this.#history[oldest]);
    const state = engine.file!.logs.load(REPLICA_SET)?.state;
    if (state === undefined) return model;
    const trust = [state.canVote, state.knowsPromises, state.candidateFor >= 0].map((is) => is || hasVote(state));
    if (found < this.#acknowledged) assertEquals(trust, [false, false, false], "it has forgotten a tick");
    if (this.#keepsVote && !this.#hasSealFailed && !this.#isTorn) {
      assertEquals(trust, [true, true, true], "it has no reason to lose its vote");
    }
    return model;
  }

  // ---- Starting and stopping
  #open(files: FileSystem): Engine {
    const options = { path: PATH, synchronous: this.#level, maxMemoryBytes: this.#maxMemoryBytes };
    this.#isTorn = false;
    const notice = (text: string) => void (this.#isTorn ||= text.includes("incomplete write"));
    return new Engine({
      ...options,
      files,
      logger: { ...silentLogger, notice },
      clock: this.#clock,
      random: new SeededRandom(1),
    });
  }
  #start(): void {
    if (this.#level !== "full") this.#keepsVote = false;
    do {
      this.#hasEnded = false;
      try {
        this.#engine = this.#open(this.#disk.files);
      } catch (error) {
        const { cause } = error as Error;
        if (!(cause instanceof ProcessEnded || cause instanceof DiskError)) throw error;
        this.#hasEnded = true;
      }
    } while (this.#hasEnded);
    this.#executor = new RedisExecutor(this.#engine, protocol);
    this.#model = this.#checkEngine(this.#engine, this.#hasLostPower ? this.#flushed : this.#acknowledged);
    const { syncs } = this.#engine.file!;
    this.#unsynced = [];
    if (this.#syncsInBackground) {
      syncs.onEnd = () => void (syncs === this.#engine.file!.syncs && this.#acknowledgeSynced());
    }
    // A vote that has survived a kill relies on the page cache until the file changes.
    this.#hasVote = hasVote(this.#open(this.#disk.afterPowerFailure(1).files).file!.logs.load(REPLICA_SET)?.state) &&
      hasVote(this.#engine.file!.logs.load(REPLICA_SET)?.state);
    this.#keepsVote &&= this.#hasVote;
    this.#hasLostPower = false;
    // A replica tells others what it has found.
    this.#history = [textOf(this.#model)];
    this.#acknowledged = this.#flushed = 0;
  }
  async #stop(): Promise<void> {
    this.#tick(() => {});
    const fault = this.#fault;
    const isOrderly = this.#engine.file!.condition.problem === undefined;
    await this.#engine.close();
    this.#hasEnded = true;
    if (!isOrderly || fault !== this.#fault) return;
    this.#flushed = this.#acknowledged;
    this.#keepsVote = this.#hasVote;
    this.#check("the next start");
  }

  // ---- The workload
  async #act(): Promise<void> {
    const file = this.#engine.file!;
    const choice = this.#random.below(40);
    if (choice < 28) return this.#tick(() => this.#change());
    if (choice < 30) return file.compact();
    if (choice < 31) return this.#stop();
    if (choice < 32) {
      this.#keepsVote = false;
      return this.#tick(() => file.synchronous = this.#level = this.#pick(...synchronousLevels));
    }
    const fault = this.#fault;
    this.#clock.advance(1000);
    try {
      this.#engine.maintain();
    } finally {
      // The flushes in the background end. Otherwise they advance by a step now and then, between other actions.
      await settled();
    }
    if (this.#level !== "off" && fault === this.#fault) this.#flushed = this.#acknowledged;
  }
  #tick(change: () => void): void {
    change();
    const index = this.#history.push(textOf(this.#model)) - 1;
    const { syncs, condition } = this.#engine.file!;
    const sync = syncs.latest;
    this.#engine.commit();
    if (this.#hasEnded || condition.isBehind) return;
    if (this.#level !== "full") return void (this.#acknowledged = index);
    this.#unsynced.push({ index, sync });
    this.#acknowledgeSynced();
  }
  #acknowledgeSynced(): void {
    const last = this.#unsynced.findLast(({ sync }) => sync <= this.#engine.file!.syncs.done);
    if (last === undefined || this.#hasEnded) return;
    this.#flushed = Math.max(this.#flushed, last.index);
    this.#acknowledged = Math.max(this.#acknowledged, last.index);
    this.#unsynced = this.#unsynced.filter(({ index }) => index > last.index);
    if (this.#level === "full" && last.index === this.#history.length - 1) this.#keepsVote = this.#hasVote;
  }
  #change(): void {
    for (let count = 1 + this.#random.below(3); count > 0; count--) {
      const value = `${this.#random.below(1000)}`.padEnd(this.#pick(4, 30, 100, 400), "x");
      const choice = this.#random.below(10);
      if (choice < 1) this.#changeLibrary(value);
      else if (choice < 2) this.#changeLog();
      else {
        this.#changeKey(value);
        if (choice < 6) this.#addEntry(`entry ${value}`);
      }
    }
  }
  #changeKey(value: string): void {
    const { keys } = this.#model;
    const [string, other, list] = ["string", "string", "list"].map((type) => type + this.#random.below(3)) as [
      string,
      string,
      string,
    ];
    const execute = (...args: string[]) => {
      const out = new ByteWriter();
      this.#executor.execute(redisRequest(...args), ReplyFormat.Resp2, out);
      // Without room, a command changes nothing.
      return out.bytes[0] !== "-".charCodeAt(0);
    };
    const command = this.#pick("SET", "SET", "APPEND", "RPUSH", "RPUSH", "LPOP", "DEL", "RENAME", "FLUSHALL");
    if (command === "SET" && execute(command, string, value)) keys[string] = value;
    else if (command === "APPEND" && execute(command, string, value)) keys[string] = (keys[string] ?? "") + value;
    else if (command === "RPUSH" && execute(command, list, value)) keys[list] = [...keys[list] ?? [], value];
    else if (command === "DEL" && execute(command, string)) delete keys[string];
    else if (command === "FLUSHALL" && execute(command)) { for (const key in keys) delete keys[key]; }
    else if (command === "LPOP" && execute(command, list)) {
      keys[list] = keys[list]?.slice(1) ?? [];
      if (keys[list].length === 0) delete keys[list];
    } else if (command === "RENAME" && string !== other && execute(command, string, other)) {
      keys[other] = keys[string]!;
      delete keys[string];
    }
  }
  #changeLibrary(code: string): void {
    const name = this.#pick("first", "second");
    if (this.#random.below(4) > 0) this.#engine.libraries.put(name, encode(this.#model.libraries[name] = code));
    else {
      this.#engine.libraries.delete(name);
      delete this.#model.libraries[name];
    }
  }
  /** Promises a higher epoch, and may drop the oldest entries or the last one. */
  #changeLog(): void {
    const { logs } = this.#engine.file!;
    const log = this.#model.log ??= { promised: 0, after: 0, entries: [] };
    logs.saveState(REPLICA_SET, stateOf(++log.promised));
    this.#hasVote = true;
    log.after += log.entries.splice(0, this.#pick(0, 1, 5, Infinity)).length;
    if (this.#random.below(3) === 0) log.entries.pop();
    logs.trim(REPLICA_SET, log.after, log.after + log.entries.length);
  }
  #addEntry(entry: string): void {
    if (this.#model.log === undefined) this.#changeLog();
    const { after, entries } = this.#model.log!;
    this.#engine.file!.logs.saveEntry(REPLICA_SET, after + entries.push(entry), encode(entry));
  }
}

Deno.test(`the engine's file has what it must after a power failure at any step (${SEEDS.length} seeds)`, async () => {
  const steps = new Map<string, number>();
  for (const seed of SEEDS) {
    try {
      await new Run(seed, steps).run();
    } catch (error) {
      throw new Error(`seed ${seed} failed`, { cause: error });
    }
  }
  console.log("steps:", Object.fromEntries(steps));
  for (const kind of ["create", "write", "flush", "rename", "remove"]) assertGreater(steps.get(kind) ?? 0, 0, kind);
});

Deno.test("a replica keeps its vote when it is started after an orderly stop, and loses it with a crash after a change", () => {
  const disk = new SimDisk(new SeededRandom(1));
  const open = () =>
    new Engine({
      files: disk.files,
      path: PATH,
      synchronous: "normal",
      clock: new SimClock(),
      random: new SeededRandom(1),
    });
  const canVote = ({ file }: Engine) => hasVote(file!.logs.load(REPLICA_SET)!.state);
  let engine = open();
  engine.file!.logs.saveState(REPLICA_SET, stateOf(1));
  engine.commit();
  engine.close();
  disk.losePower(0);
  assert(canVote(open()));
  disk.losePower(0);
  engine = open();
  assert(canVote(engine));
  engine.libraries.put("library", encode("code"));
  engine.commit();
  disk.losePower(0);
  engine = open();
  assert(!canVote(engine));
  // An orderly stop doesn't bring back what it may have forgotten.
  engine.close();
  assert(!canVote(open()));
});

Deno.test("a promise that is the first change after an orderly stop isn't forgotten by a replica with a vote", () => {
  const disk = new SimDisk(new SeededRandom(1));
  const open = () =>
    new Engine({
      files: disk.files,
      path: PATH,
      synchronous: "normal",
      clock: new SimClock(),
      random: new SeededRandom(1),
    });
  for (const promised of [1, 2]) {
    const engine = open();
    engine.file!.logs.saveState(REPLICA_SET, stateOf(promised));
    engine.commit();
    if (promised === 1) engine.close();
    disk.losePower(0);
  }
  assert(!open().file!.logs.load(REPLICA_SET)!.state.canVote);
});

Deno.test("batches that a start has cut off don't come back with the next power failure", () => {
  const disk = new SimDisk(new SeededRandom(1));
  const open = ({ files }: SimDisk) =>
    new Engine({ files, path: PATH, synchronous: "off", clock: new SimClock(), random: new SeededRandom(1) });
  const put = (engine: Engine, name: string) => {
    engine.libraries.put(name, encode("code"));
    engine.commit();
  };
  const first = open(disk);
  const offset = disk.files.stat(PATH)!.size;
  for (const name of ["lost", "behind"]) put(first, name);
  // The power failure has kept the second batch, but not the first.
  disk.files.open(PATH, "write").write(new Uint8Array(8), offset);
  disk.losePower(1);
  // This batch is as long as the lost one.
  put(open(disk), "next");
  for (let i = 0; i < 20; i++) {
    assertEquals(modelOf(open(disk.afterPowerFailure(0.5))).libraries.behind, undefined);
  }
});

Deno.test("writes from before a change to data_store_sync: full are flushed, also if no others follow", async () => {
  const disk = new SimDisk(new SeededRandom(1));
  const open = ({ files }: SimDisk) =>
    new Engine({ files, path: PATH, synchronous: "normal", clock: new SimClock(), random: new SeededRandom(1) });
  const engine = open(disk);
  engine.libraries.put("library", encode("code"));
  engine.commit();
  engine.file!.synchronous = "full";
  engine.maintain();
  await settled();
  assertEquals(modelOf(open(disk.afterPowerFailure(0))).libraries, { library: "code" });
});

Deno.test("a collection that stays in the file at startup can be read, whatever follows it in its batch", () => {
  const random = new SeededRandom(1);
  const { files } = new SimDisk(random);
  const options = { path: "/node.db", files, clock: new SimClock(), random, databases: 2 };
  const followers: readonly ((engine: Engine) => void)[] = [
    ({ file }) => file!.logs.create(1, 0, encode("state")),
    ({ file }) => file!.logs.saveEntry(1, 1, encode("entry")),
    ({ file }) => file!.logs.delete(1),
    ({ libraries }) => libraries.put("library", encode("code")),
  ];
  const written = new Engine(options);
  written.file!.logs.use();
  for (const [i, follow] of followers.entries()) {
    writeValue(written.dataset(0), encode(`set${i}`), { type: KeyType.Set, elements: [encode("a")], scores: [] }, 0);
    follow(written);
    written.commit();
  }
  written.close();
  const loaded = new Engine({ ...options, maxMemoryBytes: 1 });
  const { keyspace, sets } = loaded.dataset(0);
  for (const i of followers.keys()) {
    const id = keyspace.find(encode(`set${i}`));
    assertEquals([keyspace.records.isCold(id), sets.all(id)], [true, [encode("a")]]);
  }
  loaded.close();
});

Deno.test("values in the file stay readable after more requests for compaction than segments have slots", async () => {
  await using redis = new EmbeddedRedis(PATH, 1, new SimDisk(new SeededRandom(1)).files);
  const { keyspace } = redis.engine.dataset(0);
  const values = Array.from({ length: 300 }, (_, i) => String(1000 + i).repeat(50));
  for (const value of values) {
    redis.args("SET", value, value);
    makeCold(keyspace, keyspace.find(encode(value)));
    redis.run("BGREWRITEAOF");
  }
  for (const value of values) assertStringIncludes(redis.args("GET", value), value);
});

Deno.test("compaction bounds the file of a busy replica, and hardly copies its log", async () => {
  const [random, clock] = [new SeededRandom(1), new SimClock()];
  const engine = new Engine({ files: new SimDisk(random).files, path: PATH, synchronous: "normal", clock, random });
  const executor = new RedisExecutor(engine, protocol);
  const file = engine.file!;
  const [entry, kept, count] = [new Uint8Array(500), 200, 2000];
  let copied = 0;
  const rangeAfter = () => (copied++, { bytes: entry, start: 0, end: entry.length, count: 1 });
  const log = Object.assign(new TestPosition(), { bytes: kept * entry.length, rangeAfter });
  file.logs.load(REPLICA_SET, log);
  file.logs.saveState(REPLICA_SET, stateOf(1));
  for (let end = 1; end <= count; end++) {
    executor.execute(redisRequest("SET", `key${random.below(100)}`, "v"), ReplyFormat.Resp2, new ByteWriter());
    Object.assign(log, { after: Math.max(0, end - kept), end });
    file.logs.saveEntry(REPLICA_SET, end, entry);
    file.logs.trim(REPLICA_SET, log.after, end);
    engine.commit();
    if (end % 10 !== 0) continue;
    clock.advance(1000);
    engine.maintain();
    await settled();
    assertGreater(3 * (log.bytes + engine.dataBytes), file.segments.bytes);
  }
  assertGreater(count / 10, copied);
});
