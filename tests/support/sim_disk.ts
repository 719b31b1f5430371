/**
 * The disk of one machine, in memory. It keeps what a file system has to keep, and perhaps more:
 *
 * - `kill` ends the process. Its handles fail, and the next process finds everything, flushed or not.
 * - `losePower` also drops changes that weren't flushed. Each sector of a write, each new size of a file, and each
 *   change of a folder survives by chance, whatever happens to the earlier ones. A rename is done whole or not at all.
 *   The machine then has another boot id.
 * - `copyFiles` and `restoreFiles` are an operator's `cp`, also from one machine to another.
 * - `flipByte` and `cutFile` damage a file without a trace in its times. `putFile` is another program's file.
 * - `capacity` limits the size of all files. `fill` is another program that takes all free space.
 *
 *     const disk = new SimDisk(new SeededRandom(seed));
 *     const engine = new Engine({ files: disk.files, path: "/node.db", clock, random });
 *     disk.onStep = () => { if (++steps === 17) disk.losePower() };
 */
import { basename, dirname } from "node:path";
import type { FileStatus, FileSystem, OpenFile, OpenMode, VolumeSpace } from "../../core/system/file_system.ts";
import type { Random } from "../../core/system/random.ts";

/** Smaller than on a real disk, so that short writes are torn, too. */
const SECTOR_BYTES = 128;
const UNIT_BYTES = 256;
/** Each power failure keeps the changes that weren't flushed with one of these probabilities. */
const SURVIVAL_RATES = [0, 0.3, 0.6, 0.9, 1];

/** The time of a disk passes only while an operator restores files. */
const RESTORE_MS = 60_000;

/** The bytes of files, by their paths. */
export type FileCopies = ReadonlyMap<string, Uint8Array>;

/** No two files or boots have the same id, on any disk. */
function newId(): string {
  return crypto.randomUUID();
}

/** What the operations of a process throw after its end. */
export class ProcessEnded extends Error {
  constructor() {
    super("the process has ended");
  }
}

/** The bytes of a file. Those behind `size` are 0. */
class Content {
  bytes = new Uint8Array(0);
  size = 0;

  get used(): Uint8Array {
    return this.bytes.subarray(0, this.size);
  }
  write(bytes: Uint8Array, offset: number): void {
    this.resize(Math.max(this.size, offset + bytes.length));
    this.bytes.set(bytes, offset);
  }
  resize(size: number): void {
    if (size > this.bytes.length) {
      const larger = new Uint8Array(Math.max(size, 2 * this.size));
      larger.set(this.bytes);
      this.bytes = larger;
    } else this.bytes.fill(0, size, this.size);
    this.size = size;
  }
}

/** A write, or without `bytes` the new size `offset`. */
interface FileChange {
  readonly offset: number;
  readonly bytes?: Uint8Array;
}

class File {
  readonly current = new Content();
  readonly #flushed = new Content();
  #pending: FileChange[] = [];
  lockedBy: Process | undefined;

  constructor(public changedAt: number, readonly id = newId()) {}

  change(change: FileChange, now: number): void {
    this.changedAt = now;
    applyChange(change, this.current);
    this.#pending.push(change);
  }
  /** Returns a function that flushes the changes that were made until now. */
  beginFlush(): () => void {
    const last = this.#pending.at(-1);
    return () => {
      const count = last === undefined ? 0 : this.#pending.indexOf(last) + 1;
      for (const change of this.#pending.splice(0, count)) applyChange(change, this.#flushed);
    };
  }
  /** Changes the bytes on the disk and in the cache. */
  damage(change: FileChange): void {
    this.beginFlush()();
    for (const content of [this.current, this.#flushed]) applyChange(change, content);
  }
  dropWrites(isEvicted: boolean): void {
    for (const { offset, bytes } of this.#pending) {
      if (isEvicted && bytes !== undefined) this.current.write(new Uint8Array(bytes.length), offset);
    }
    this.#pending = this.#pending.filter(({ bytes }) => bytes === undefined);
  }
  /** Returns the file that a power failure leaves. */
  remains(survives: () => boolean): File {
    const file = new File(this.changedAt, this.id);
    const content = file.current;
    content.write(this.#flushed.used, 0);
    for (const { offset, bytes } of this.#pending) {
      if (bytes === undefined) {
        if (survives()) content.resize(offset);
        continue;
      }
      const end = offset + bytes.length;
      for (let start = offset; start < end;) {
        const next = Math.min(end, start - start % SECTOR_BYTES + SECTOR_BYTES);
        if (survives()) content.write(bytes.subarray(start - offset, next - offset), start);
        start = next;
      }
      if (end > content.size && survives()) content.resize(end);
    }
    file.#flushed.write(content.used, 0);
    return file;
  }
}
function applyChange({ offset, bytes }: FileChange, content: Content): void {
  if (bytes === undefined) content.resize(offset);
  else content.write(bytes, offset);
}

type Entry = File | Folder;
type Name = readonly [folder: Folder, name: string];

class Folder {
  readonly current = new Map<string, Entry>();
  readonly flushed = new Map<string, Entry>();

  get bytes(): number {
    return this.current.values().reduce(
      (sum, entry) => sum + (entry instanceof File ? entry.current.size : entry.bytes),
      0,
    );
  }
}

/** Creates a name, removes one, or both. */
interface NameChange {
  readonly entry: Entry;
  readonly from?: Name;
  readonly to?: Name;
}
function applyNameChange({ entry, from, to }: NameChange, namesOf: (folder: Folder) => Map<string, Entry>): void {
  if (from !== undefined && namesOf(from[0]).get(from[1]) === entry) namesOf(from[0]).delete(from[1]);
  if (to !== undefined) namesOf(to[0]).set(to[1], entry);
}

/** All that outlives a process, until the power fails. */
class Volume {
  readonly root = new Folder();
  readonly bootId = newId();
  now = 1;
  capacity = Infinity;
  pending: NameChange[] = [];

  get freeBytes(): number {
    return this.capacity === Infinity ? Infinity : Math.max(0, this.capacity - this.root.bytes);
  }
  /** Returns the volume that a power failure leaves. */
  remains(survives: () => boolean): Volume {
    const names = new Map<Folder, Map<string, Entry>>();
    const namesOf = (folder: Folder) => names.get(folder) ?? names.set(folder, new Map(folder.flushed)).get(folder)!;
    for (const change of this.pending) if (survives()) applyNameChange(change, namesOf);
    const volume = new Volume();
    volume.now = this.now;
    volume.capacity = this.capacity;
    const copy = (from: Folder, to: Folder) => {
      for (const [name, entry] of namesOf(from)) {
        const left = entry instanceof File ? entry.remains(survives) : copy(entry, new Folder());
        to.current.set(name, left);
        to.flushed.set(name, left);
      }
      return to;
    };
    copy(this.root, volume.root);
    return volume;
  }
}

export class SimDisk {
  /**
   * Called before each operation that changes or flushes something, with its name and path. It can end the process, or
   * throw an error of the disk; then the operation isn't done.
   */
  onStep: ((step: string) => void) | undefined;
  /** A flush in the background ends when this has resolved. */
  delay = (_isFolder?: boolean): Promise<void> => Promise.resolve();
  readonly #random: Random;
  readonly #unitBytes: number;
  #volume = new Volume();
  #process: Process;

  /** `unitBytes`: see `FileSystem`. By default it is so small that a few writes cause a compaction. */
  constructor(random: Random, unitBytes = UNIT_BYTES) {
    this.#random = random;
    this.#unitBytes = unitBytes;
    this.#process = this.#startProcess();
  }

  /** The files as the current process sees them. */
  get files(): FileSystem {
    return this.#process;
  }
  /** A write fails with ENOSPC if the files would have more bytes than this. Default: Infinity. */
  get capacity(): number {
    return this.#volume.capacity;
  }
  set capacity(bytes: number) {
    this.#volume.capacity = bytes;
  }
  get usedBytes(): number {
    return this.#volume.root.bytes;
  }
  /** Leaves no free space, until files shrink or `capacity` is raised. */
  fill(): void {
    this.capacity = this.usedBytes;
  }
  kill(): void {
    this.#process.hasEnded = true;
    this.#process = this.#startProcess();
  }
  /** `survivalRate`: the probability that a change is kept although it wasn't flushed. Default: a random one. */
  losePower(survivalRate?: number): void {
    this.#volume = this.#remains(survivalRate);
    this.kill();
  }
  /** Returns another disk, with what a power failure could leave of this one now. This one stays as it is. */
  afterPowerFailure(survivalRate?: number): SimDisk {
    const disk = new SimDisk(this.#random, this.#unitBytes);
    disk.#volume = this.#remains(survivalRate);
    disk.kill();
    return disk;
  }
  /**
   * The next flush of this file fails as on Linux: no later one stores the same writes. `isEvicted`: they also leave the
   * cache, so that reads find zeros. The file must be in the root folder.
   */
  failNextFlush(path: string, isEvicted = false): void {
    this.onStep = (step) => {
      if (step !== `flush ${path}`) return;
      this.onStep = undefined;
      this.#fileAt(path).dropWrites(isEvicted);
      throw new Error("Input/output error");
    };
  }
  flipByte(path: string, offset: number): void {
    const file = this.#fileAt(path);
    file.damage({ offset, bytes: Uint8Array.of(file.current.bytes[offset]! ^ (1 + this.#random.below(255))) });
  }
  cutFile(path: string, size: number): void {
    this.#fileAt(path).damage({ offset: size });
  }
  /** Creates or replaces a file in the root folder, even if the disk is full. Without `bytes`, deletes it. */
  putFile(path: string, bytes: Uint8Array | undefined): void {
    const { root, now } = this.#volume;
    new Process(this.#volume, this.#unitBytes, () => {}).flushFolder("/");
    const file = new File(now);
    if (bytes !== undefined) file.damage({ offset: 0, bytes });
    for (const names of [root.current, root.flushed]) {
      if (bytes === undefined) names.delete(basename(path));
      else names.set(basename(path), file);
    }
  }
  #fileAt(path: string): File {
    return this.#volume.root.current.get(basename(path)) as File;
  }
  /** Copies all files as they are now, flushed or not. Filter the result for a partial copy. */
  copyFiles(): FileCopies {
    const copy = (folder: Folder, path: string): [string, Uint8Array][] =>
      [...folder.current].flatMap(([name, entry]) =>
        entry instanceof File ? [[`${path}/${name}`, entry.current.used.slice()]] : copy(entry, `${path}/${name}`)
      );
    return new Map(copy(this.#volume.root, ""));
  }
  /**
   * Ends the process, and puts copies on the disk. `replace` deletes all files first, so the copies have new ids.
   * `overwrite` writes into the files that exist, and leaves the others.
   */
  restoreFiles(copies: FileCopies, how: "replace" | "overwrite" = "replace"): void {
    this.kill();
    this.#volume.now += RESTORE_MS;
    const files = new Process(this.#volume, this.#unitBytes, () => {});
    if (how === "replace") files.emptyFolder("");
    files.flushFolder("/");
    const createFolder = (path: string) => {
      if (files.stat(path) !== undefined) return;
      createFolder(dirname(path));
      files.createFolder(path);
      files.flushFolder(dirname(path));
    };
    for (const [path, bytes] of copies) {
      createFolder(dirname(path));
      using file = files.open(path, "replace");
      file.write(bytes, 0);
      file.flush();
      files.flushFolder(dirname(path));
    }
  }
  #remains(survivalRate = SURVIVAL_RATES[this.#random.below(SURVIVAL_RATES.length)]!): Volume {
    return this.#volume.remains(() => this.#random.next() < survivalRate);
  }
  #startProcess(): Process {
    return new Process(
      this.#volume,
      this.#unitBytes,
      (step) => this.onStep?.(step),
      (isFolder) => this.delay(isFolder),
    );
  }
}

class Process implements FileSystem {
  /** It can still read, so that its objects can be closed in the usual way. */
  hasEnded = false;

  constructor(
    readonly volume: Volume,
    readonly unitBytes: number,
    readonly onStep: (step: string) => void,
    readonly delay = (_isFolder?: boolean) => Promise.resolve(),
  ) {}

  step(step: string): void {
    if (!this.hasEnded) this.onStep(step);
    if (this.hasEnded) throw new ProcessEnded();
  }

  open(path: string, mode: OpenMode): OpenFile {
    if ((mode === "create" || mode === "replace") && this.#find(path) === undefined) {
      this.#change(`create ${path}`, { entry: new File(this.now()), to: this.#nameOf(path) });
    }
    const file = this.#get(path);
    if (!(file instanceof File)) throw new Error(`${path} is a folder`);
    const handle = new Handle(this, file, path);
    if (mode === "read") {
      handle.flush = handle.flushInBackground = () => {
        throw new Error(`${path}: Windows can't flush through a handle that only reads`);
      };
    }
    if (mode === "replace" && file.current.size > 0) handle.truncate(0);
    return handle;
  }
  stat(path: string): FileStatus | undefined {
    const entry = this.#find(path);
    return entry instanceof File ? statusOf(entry) : entry && { size: 0, id: path, changedAt: 0 };
  }
  list(folder: string): string[] {
    return [...this.#folder(folder).current.keys()];
  }
  rename(from: string, to: string): void {
    this.#change(`rename ${from}`, { entry: this.#get(from), from: this.#nameOf(from), to: this.#nameOf(to) });
  }
  remove(path: string): void {
    this.#change(`remove ${path}`, { entry: this.#get(path), from: this.#nameOf(path) });
  }
  removeInBackground(path: string): Promise<void> {
    if (!this.hasEnded && this.#find(path) !== undefined) this.remove(path);
    return this.delay();
  }
  createFolder(path: string): void {
    if (this.#find(path) !== undefined) throw new Error(`${path} exists`);
    this.#change(`create ${path}`, { entry: new Folder(), to: this.#nameOf(path) });
  }
  removeFolder(path: string): void {
    this.emptyFolder(path);
    this.remove(path);
  }
  emptyFolder(path: string): void {
    for (const name of this.list(path)) {
      if (this.#get(`${path}/${name}`) instanceof Folder) this.removeFolder(`${path}/${name}`);
      else this.remove(`${path}/${name}`);
    }
  }
  flushFolder(path: string): void {
    this.step(`flush ${path}`);
    const folder = this.#folder(path);
    const isHere = ({ from, to }: NameChange) => from?.[0] === folder || to?.[0] === folder;
    for (const change of this.volume.pending.filter(isHere)) applyNameChange(change, ({ flushed }) => flushed);
    this.volume.pending = this.volume.pending.filter((change) => !isHere(change));
  }
  async flushFolderInBackground(path: string): Promise<void> {
    await this.delay(true);
    this.flushFolder(path);
  }
  cacheId(): string {
    return this.volume.bootId;
  }
  space(): VolumeSpace | undefined {
    const { capacity, freeBytes } = this.volume;
    return capacity === Infinity ? undefined : { totalBytes: capacity, freeBytes };
  }
  now(): number {
    return this.volume.now;
  }

  #change(step: string, change: NameChange): void {
    this.step(step);
    applyNameChange(change, ({ current }) => current);
    this.volume.pending.push(change);
  }
  #find(path: string): Entry | undefined {
    let entry: Entry | undefined = this.volume.root;
    for (const name of path.split("/")) {
      if (name !== "") entry = entry instanceof Folder ? entry.current.get(name) : undefined;
    }
    return entry;
  }
  #get(path: string): Entry {
    const entry = this.#find(path);
    if (entry === undefined) throw new Error(`${path} doesn't exist`);
    return entry;
  }
  #folder(path: string): Folder {
    const folder = this.#get(path);
    if (!(folder instanceof Folder)) throw new Error(`${path} is not a folder`);
    return folder;
  }
  #nameOf(path: string): Name {
    return [this.#folder(dirname(path)), basename(path)];
  }
}

function statusOf({ current, id, changedAt }: File): FileStatus {
  return { size: current.size, id, changedAt };
}

class Handle implements OpenFile {
  #hasLock = false;

  /** `path`: the name of the file when it was opened. */
  constructor(readonly process: Process, readonly file: File, readonly path: string) {}

  read(bytes: Uint8Array, offset: number): number {
    const { current } = this.file;
    const found = current.bytes.subarray(offset, Math.min(current.size, offset + bytes.length));
    bytes.set(found);
    return found.length;
  }
  /** The process can end between the halves of a write, but not within a sector. */
  write(bytes: Uint8Array, offset: number): void {
    const middle = offset + (bytes.length >> 1);
    const half = Math.max(0, middle - middle % SECTOR_BYTES - offset);
    for (const [start, end] of [[0, half], [half, bytes.length]] as const) {
      if (start === end) continue;
      this.process.step(`write ${this.path}`);
      if (offset + end - this.file.current.size > this.process.volume.freeBytes) {
        throw Object.assign(new Error("No space left on device"), { code: "ENOSPC" });
      }
      this.file.change({ offset: offset + start, bytes: bytes.slice(start, end) }, this.process.now());
    }
  }
  truncate(size: number): void {
    this.process.step(`truncate ${this.path}`);
    this.file.change({ offset: size }, this.process.now());
  }
  async truncateInBackground(size: number): Promise<void> {
    await this.process.delay();
    this.truncate(size);
  }
  flush(): void {
    this.process.step(`flush ${this.path}`);
    this.file.beginFlush()();
  }
  async flushInBackground(): Promise<void> {
    const finish = this.file.beginFlush();
    await this.process.delay();
    this.process.step(`flush ${this.path}`);
    finish();
  }
  stat(): FileStatus {
    return statusOf(this.file);
  }
  tryLock(): boolean {
    if (this.file.lockedBy?.hasEnded === false) return this.#hasLock;
    this.file.lockedBy = this.process;
    return this.#hasLock = true;
  }
  close(): void {
    if (this.#hasLock && this.file.lockedBy === this.process) this.file.lockedBy = undefined;
  }
  [Symbol.dispose](): void {
    this.close();
  }
}
