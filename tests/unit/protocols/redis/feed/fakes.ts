/** The surroundings of a feed, as a test sets them. Commands are text: `SELECT 0; SET a 1`. */
import type {
  ChangeSink,
  CommittedChanges,
  FeedLogs,
  LogPrefix,
  SnapshotCut,
} from "../../../../../core/contracts/change_feed.ts";
import { type RackData, type Spool, SpoolError } from "../../../../../core/contracts/rack_data.ts";
import { type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { ByteWriter, concatBytes, decodeLatin1, encode, NO_BYTES } from "../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import type { Clock } from "../../../../../core/system/clock.ts";
import type { Snapshot } from "../../../../../protocols/redis/engine/snapshot.ts";
import { ChangeQueue, type QueueOptions } from "../../../../../protocols/redis/feed/change_queue.ts";
import type { FeedDatastore, Tap } from "../../../../../protocols/redis/feed/exact_snapshot.ts";
import { LibraryWatch } from "../../../../../protocols/redis/feed/library_watch.ts";
import type { RackSource } from "../../../../../protocols/redis/feed/rack_reader.ts";
import type { Readiness } from "../../../../../protocols/redis/feed/snapshots/server_snapshot.ts";
import { PayloadReader, writeString } from "../../../../../protocols/redis/rdb/encoding.ts";
import { writeLibraries } from "../../../../../protocols/redis/rdb/libraries.ts";
import { Type, VERSION, writeFooter } from "../../../../../protocols/redis/rdb/payload.ts";
import {
  type Entry,
  HEADER_BYTES,
  headerOf,
  RdbParser,
  versionOfFile,
  writeEntry,
} from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";
import { clientView } from "../../../../support/client_view.ts";
import { ManualReplica } from "../../../../support/manual_replica.ts";
import { MemoryArchive } from "../../../../support/memory_archive.ts";
import { newSession, table } from "../../../../support/redis_requests.ts";

export const MB = 2 ** 20;
export const CUT: SnapshotCut = { prefixes: [{ log: 1, epoch: 2, position: 3 }], from: 10, to: 20 };

// ---- Commands
/** The words of each RESP array in Latin-1. Any other line is a single word. */
export function arraysOf(bytes: Uint8Array): string[][] {
  const text = decodeLatin1(bytes);
  let offset = 0;
  const take = (length = text.indexOf("\r\n", offset) - offset) => {
    if (length < 0 || !text.startsWith("\r\n", offset + length)) throw new Error(`expected CRLF after ${offset}`);
    return text.slice(offset, (offset += length + 2) - 2);
  };
  const arrays: string[][] = [];
  while (offset < text.length) {
    const line = take();
    const length = Number(line.slice(1));
    arrays.push(line[0] === "*" ? Array.from({ length }, () => take(Number(take().slice(1)))) : [line]);
  }
  return arrays;
}
export function textOf(bytes: Uint8Array = NO_BYTES): string {
  return arraysOf(bytes).map((words) => words.join(" ")).join("; ");
}
export function bytesOf(commands: string): Uint8Array {
  return concatBytes(...commands.split("; ").map((command) => commandOf(...command.split(" "))));
}

/** An effect whose key is its first argument, unless it is a command for whole databases. */
export function effectOf(command: string | readonly (string | Uint8Array)[], database = 0): Effect {
  const words = typeof command === "string" ? command.split(" ") : command;
  const keys = words.length < 2 || /^(flush|swapdb)/i.test(String(words[0])) ? [] : [String(words[1])];
  const bytes = command === "" ? NO_BYTES : commandOf(...words);
  return { kind: EffectKind.Other, bytes, database, keys, elements: [], readsOtherKeys: false };
}
/** A list whose current effect is this one. */
export function listOf(...args: Parameters<typeof effectOf>): EffectList {
  const list = EffectList.of([effectOf(...args)]);
  list.next();
  return list;
}

export function queueOf(options: Partial<QueueOptions> = {}): ChangeQueue {
  return new ChangeQueue({ owns: () => true, isFirst: true, isForValkey: false, ...options });
}

// ---- Values
/** The payload of DUMP. By default, it has the string `v`. */
export function payloadOf(version: number, type: number = Type.String, body = Uint8Array.of(1, 118)): Uint8Array {
  const out = new ByteWriter();
  out.byte(type);
  out.copy(body);
  writeFooter(0, out, version);
  return out.take();
}
export function stringEntry(key: string, size = 1): Entry {
  const body = new ByteWriter();
  writeString(new Uint8Array(size).fill(118), body);
  return { database: 0, key: encode(key), type: Type.String, body: body.take(), expiresAt: 0 };
}
/** A hash of Valkey 9 with one field. */
export const valkeyHash: Entry = {
  ...stringEntry("hash"),
  type: Type.ValkeyHash,
  body: Uint8Array.of(1, 1, 102, 1, 118, 0, 0, 0, 0, 0, 2, 0, 0),
};
/** An RDB file without its end. */
export function partOf(entries: readonly Entry[], version: number = VERSION): Uint8Array {
  const out = new ByteWriter();
  out.copy(headerOf(version));
  for (const entry of entries) writeEntry(entry, out);
  return out.take();
}
/** The keys of an RDB file, and then its libraries. */
export function contentsOf(file: Uint8Array): string[] {
  const parser = new RdbParser(versionOfFile(file)!);
  const keys = [...parser.readWhole(new PayloadReader(file.subarray(HEADER_BYTES)))].map(({ key }) => key);
  return [...keys, ...parser.libraries].map((bytes) => decodeLatin1(bytes));
}
/** The reply to FUNCTION DUMP. */
export function librariesReply(...codes: string[]): Reply {
  const out = new ByteWriter();
  writeLibraries(codes.map(encode), out);
  return bulkReply(out.take());
}
export function bulkReply(bytes: Uint8Array): Reply {
  return Reply.of(concatBytes(encode(`$${bytes.length}\r\n`), bytes, encode("\r\n")));
}

// ---- Parts of a node
export function fakeClient() {
  const chunks: Uint8Array[] = [];
  const client = Object.assign(clientView(newSession(true)), {
    remote: "10.0.0.1:5001",
    isClosed: false,
    isDrained: false,
    outputBytes: 0,
    push: (bytes: Uint8Array, length: number) => void chunks.push(bytes.slice(0, length)),
    drain: (): void => void (client.isDrained = true),
    close: (): void => void (client.isClosed = true),
    /** What was pushed since the last call. */
    take: (): Uint8Array => concatBytes(...chunks.splice(0)),
  });
  return client;
}

export function fakeLibraries(clock: Clock) {
  const store = new ManualReplica("store");
  return { store, libraries: new LibraryWatch({ store, table, clock, isComplete: () => true }) };
}

export class FakeSpool implements Spool {
  readonly file: MemoryArchive;
  isClosed = false;

  /** Writes fail after `workingBytes`. */
  constructor(readonly freeBytes = Infinity, workingBytes = Infinity) {
    this.file = new MemoryArchive(workingBytes);
  }
  store(bytes: Uint8Array): ReturnType<Spool["store"]> {
    return this.file.store(bytes) ?? new SpoolError("write failed");
  }
  [Symbol.dispose](): void {
    this.isClosed = true;
  }
}

export class FakeSnapshot implements Snapshot {
  readonly version = VERSION;
  isFixed = true;
  isClosed = false;
  problem: string | undefined;

  constructor(readonly entries: Entry[]) {}

  get isDone(): boolean {
    return this.entries.length === 0;
  }
  next(): Entry | undefined {
    return this.entries.shift();
  }
  close(): void {
    this.isClosed = true;
  }
}

export class FakeDatastore implements FeedDatastore {
  entries = [stringEntry("a")];
  forksAtOnce = true;
  check?: () => Promise<Readiness>;
  readonly taps: (Tap & { readonly snapshot: FakeSnapshot; readonly queue: ChangeQueue | undefined })[] = [];

  tap(queue?: ChangeQueue): Tap {
    const snapshot = new FakeSnapshot([...this.entries]);
    snapshot.isFixed = this.forksAtOnce;
    this.taps.push({ snapshot, queue, libraries: [encode("library")], close: () => snapshot.close() });
    return this.taps.at(-1)!;
  }
}

export class FakeChanges implements CommittedChanges {
  time = 0;
  cursor = "start";
  isCurrent = true;
  isClosed = false;
  reachesCut = true;
  /** One effect for each of the next points. */
  readonly waiting: EffectList[] = [];
  /** What `next` throws. */
  error: Error | undefined;
  /** How far the time of each point is behind the clock. */
  lagMs = 0;
  reads = 0;
  aim: SnapshotCut | undefined;

  constructor(readonly clock: Clock) {}

  add(...commands: string[]): void {
    this.waiting.push(...commands.map((command) => listOf(command)));
  }
  next(sink: ChangeSink): Promise<void> {
    if (this.error !== undefined) return Promise.reject(this.error);
    const effects = this.waiting.shift();
    if (effects !== undefined) sink.add(effects, true, this.time);
    sink.commit();
    this.isCurrent = this.waiting.length === 0;
    this.time = this.clock.wall() - this.lagMs;
    this.cursor = `point${++this.reads}`;
    return Promise.resolve();
  }
  aimAt(cut: SnapshotCut): Promise<void> {
    [this.aim, this.isCurrent] = [cut, false];
    return Promise.resolve();
  }
  isAt(cut: SnapshotCut): boolean {
    return this.reachesCut && cut === this.aim;
  }
  close(): void {
    this.isClosed = true;
  }
}

export class FakeLogs implements FeedLogs {
  refusal: string | undefined;
  isAlone = false;
  isSuspended = false;
  prefixes: Promise<readonly LogPrefix[]> = Promise.resolve(CUT.prefixes);
  cutNodes: readonly string[] = [];
  readonly opened: (string | SnapshotCut)[] = [];

  open(start: string | SnapshotCut, _codec: unknown, clock: Clock): CommittedChanges {
    this.opened.push(start);
    return new FakeChanges(clock);
  }
  async cut(nodes: readonly string[], _clock: Clock, fix: () => Promise<readonly LogPrefix[]>): Promise<SnapshotCut> {
    this.cutNodes = nodes;
    return { ...CUT, prefixes: await fix() };
  }
  suspend(): ReturnType<FeedLogs["suspend"]> {
    this.isSuspended = true;
    return { prefixes: this.prefixes, resume: () => void (this.isSuspended = false) };
  }
  answer(): undefined {}
}

/** A rack of one node, which owns all keys but `foreign`. */
export class FakeRackData implements RackData {
  layout = "layout";
  isUp = true;
  isComplete = true;
  isCutOff = false;
  readonly isCurrent = true;
  readonly logs = new FakeLogs();
  readonly store = new ManualReplica("store");
  readonly owns = (key: Uint8Array) => decodeLatin1(key) !== "foreign";
  readonly openSpool = () => new FakeSpool();
  readonly choose = (needsChanges: boolean) =>
    this.isUp && !(needsChanges && this.isCutOff)
      ? { name: "rack1", layout: this.layout, nodes: [{ name: "local", ask: undefined }] }
      : undefined;
}

export class FakeRack implements RackSource {
  readiness: Readiness = "ready";
  isFixed = false;
  isClosed = false;
  /** True while keys are to come that aren't in `parts` yet. */
  expectsKeys = false;
  parts = [partOf([stringEntry("a")])];
  readonly changes: Uint8Array[] = [];
  /** What `keepAlive` throws. */
  error: Error | undefined;

  prepare(): Promise<Readiness> {
    return Promise.resolve(this.readiness);
  }
  fix(): Promise<SnapshotCut> {
    this.isFixed = true;
    return Promise.resolve(CUT);
  }
  get hasKeys(): boolean {
    return this.expectsKeys || this.parts.length > 0;
  }
  readKeys(): Promise<Uint8Array[]> {
    return Promise.resolve(this.parts.splice(0, 1));
  }
  readChanges(): Promise<Uint8Array[]> {
    return Promise.resolve(this.changes.splice(0));
  }
  keepAlive(): Promise<void> {
    return this.error === undefined ? Promise.resolve() : Promise.reject(this.error);
  }
  [Symbol.dispose](): void {
    this.isClosed = true;
  }
}
