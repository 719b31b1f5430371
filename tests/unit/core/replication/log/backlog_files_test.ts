import { assert, assertEquals, assertThrows } from "@std/assert";
import type { LogPosition, StoredReplica } from "../../../../../core/effects/replica_datastore.ts";
import { BacklogFiles } from "../../../../../core/replication/log/backlog_files.ts";
import { BacklogFolder } from "../../../../../core/replication/log/backlog_folder.ts";
import { refuseFormerResync } from "../../../../../core/replication/log/former_times.ts";
import { LogMemory } from "../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../core/replication/log/stored_log.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import storedFiles from "../../../../fixtures/backlog_files.json" with { type: "json" };
import compactedFiles from "../../../../fixtures/compacted_backlog.json" with { type: "json" };
import { entryAt, overwrite } from "../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../support/memory_datastore.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { settled } from "../../../../support/settled.ts";
import { SimDisk } from "../../../../support/sim_disk.ts";

/** Like a Redis server, it stores only the position of the log. */
class ServerDatastore extends MemoryDatastore {
  #log: LogPosition | undefined;
  #stored: StoredReplica | undefined;

  override load(log?: LogPosition): StoredReplica | undefined {
    this.#log = log;
    return this.#stored;
  }
  keepEntries(): void {}
  writeRecord(): void {
    const log = this.#log!;
    log.saveBacklog!();
    this.#stored = { state: { ...log.state, base: log.baseAtEnd }, after: log.end, entries: [] };
  }
}

/** A node with one log, of which another datacenter has nothing. The entry at position i overwrites `k<i>`. */
class Node {
  disk: SimDisk;
  readonly logger = new RecordingLogger();
  log!: StoredLog;
  folder!: BacklogFolder;
  shared = 0;
  isKept = false;
  /** The key of each entry. */
  readonly keys: string[] = [];

  constructor(readonly datastore = new MemoryDatastore(), readonly maxBytes = Infinity, seed = 1) {
    this.disk = new SimDisk(new SeededRandom(seed), 512);
    this.restart();
    this.log.update({ epochs: [{ epoch: 1, start: 0, isDegraded: false }] });
    this.log.keepEntries(0);
  }
  restart(): void {
    this.disk.kill();
    const { disk: { files }, maxBytes, logger } = this;
    this.folder = new BacklogFolder({ files, path: "/backlog", maxBytes, logger });
    this.folder.isKept = () => this.isKept;
    this.log = new StoredLog(this.datastore, new LogMemory(1e9, 1e9), new BacklogFiles(this.folder, 7));
    Object.assign(this.log, { isOwn: () => true, sharedWithOthers: () => this.shared });
  }
  restore(files: Readonly<Record<string, string>>): void {
    this.disk.restoreFiles(new Map(Object.entries(files).map(([path, text]) => [path, Uint8Array.fromBase64(text)])));
    this.restart();
  }
  /** Appends entries, and keeps the last `inMemory` of all. */
  write(count: number, inMemory = 5, epoch = 1, keyCount = Infinity): void {
    const { log, datastore } = this;
    for (; count > 0; count--) {
      const position = log.end + 1;
      const key = this.keys[position - 1] = `k${position % keyCount}${epoch === 1 ? "" : `e${epoch}`}`;
      log.append(entryAt(position, [overwrite(key)], { id: { epoch, position } }));
    }
    if (datastore instanceof ServerDatastore) datastore.writeRecord();
    if (log.end - inMemory > log.after) log.drop(log.end - inMemory - log.after);
  }
  /** Asserts that each entry of the log is the right one. */
  check(): void {
    const { log, log: { oldest, end } } = this;
    assertEquals(log.slice(oldest).map(({ effects }) => effects[0]!.keys[0]), this.keys.slice(oldest, end));
    assertEquals(Math.max(0, ...log.archiveBase.version.map(({ position }) => position)), oldest);
  }
  /** Runs a compaction, or its first steps. */
  compact(steps = Infinity, thins = false): void {
    for (let beat = 0; beat < 2; beat++) this.log.releaseShared();
    const pass = this.log.compaction({ thins, keysOf: () => [], isAtHome: ({ key }) => key === "k0" });
    while (steps-- > 0 && pass.step());
  }
  /** Asserts that the log has the last entry of each key, and no wrong one. Returns the number of entries. */
  checkCompacted(): number {
    const entries = this.log.slice(0).filter(({ isGap }) => !isGap);
    for (const { id, effects } of entries) assertEquals(effects[0]!.keys[0], this.keys[id.position - 1]);
    const lastOf = (keys: (readonly [string, number])[]) => Object.fromEntries(keys);
    assertEquals(
      lastOf(entries.map(({ id, effects }) => [effects[0]!.keys[0]!, id.position])),
      lastOf(this.keys.slice(0, this.log.end).map((key, i) => [key, i + 1])),
    );
    return entries.length;
  }
  async paths(): Promise<string[]> {
    await settled();
    return [...this.disk.copyFiles().keys()];
  }
}

const datastores = { "its entries": () => new MemoryDatastore(), "only its position": () => new ServerDatastore() };

for (const [stores, create] of Object.entries(datastores)) {
  const test = (name: string, run: () => void | Promise<void>) =>
    Deno.test(`BacklogFiles ${name}, if the datastore stores ${stores}`, run);

  test("keeps the whole backlog across crashes, truncations and further writes", async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const [node, random] = [new Node(create(), Infinity, seed), new SeededRandom(seed)];
      for (let epoch = 1; epoch < 20; epoch++) {
        node.write(1 + random.below(20), random.below(12), epoch);
        if (random.below(2) === 0) await settled();
        if (random.below(2) === 0) node.restart();
        if (random.below(3) === 0) node.log.truncate(node.log.after + random.below(node.log.end - node.log.after + 1));
        assertEquals(node.log.oldest, 0, `seed ${seed}`);
        node.check();
      }
      assertEquals(node.logger.lines, []);
    }
  });

  test("keeps a compacted backlog across crashes, power failures and truncations", async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const [node, random] = [new Node(create(), Infinity, seed), new SeededRandom(seed)];
      node.isKept = true;
      for (let round = 0; round < 25; round++) {
        node.write(1 + random.below(40), random.below(12), 1, 1 + random.below(12));
        for (let beat = 0; beat < 2; beat++, await settled()) node.log.releaseShared();
        node.compact(random.below(2) === 0 ? random.below(8) : Infinity);
        if (random.below(3) === 0) await settled();
        if (random.below(3) === 0) node.disk.losePower(), node.restart();
        else if (random.below(2) === 0) node.restart();
        // Positions that were dropped before a restart are committed.
        if (random.below(3) === 0) node.log.truncate(Math.max(node.log.after, node.log.end - random.below(3)));
        node.checkCompacted();
      }
      node.compact();
      assert(node.checkCompacted() < 50, `seed ${seed}`);
      assertEquals(node.logger.lines, []);
      for (let beat = 0; beat < 2; beat++, await settled()) node.log.releaseShared();
      assert((await node.paths()).length < 12);
    }
  });

  test("holds the entries of a kept backlog in memory while the disk is full", () => {
    const node = new Node(create());
    node.isKept = true;
    node.write(30);
    node.disk.fill();
    node.write(30);
    assertEquals([node.log.oldest, node.log.isUnsaved], [0, true]);
    node.disk.capacity = Infinity;
    node.log.releaseShared();
    assertEquals(node.log.isUnsaved, false);
    node.restart();
    assertEquals(node.log.oldest, 0);
    node.check();
  });

  test("loses the entries that exceed its size", async () => {
    for (const maxBytes of [0, 2000]) {
      const node = new Node(create(), maxBytes);
      for (let round = 0; round < 30; round++) {
        node.write(9);
        node.log.releaseShared();
        await settled();
        if (round % 4 === 0) node.restart();
        node.check();
      }
      assert(node.log.oldest > 200);
      assert(node.folder.bytes < maxBytes + 2000);
    }
  });

  test("has no wrong entry after a file is damaged, cut or deleted", async () => {
    const random = new SeededRandom(1);
    let shortened = 0;
    for (let round = 0; round < 90; round++) {
      const node = new Node(create(), 3000);
      for (let count = 0; count < 8; count++) node.write(9);
      const paths = await node.paths();
      const [copies, path] = [new Map(node.disk.copyFiles()), paths[random.below(paths.length)]!];
      const [bytes, { oldest }] = [copies.get(path)!, node.log];
      const offset = random.below(bytes.length);
      if (round % 3 === 0) bytes[offset]! ^= 1 << random.below(8);
      else if (round % 3 === 1) copies.set(path, bytes.subarray(0, offset));
      else copies.delete(path);
      node.disk.restoreFiles(copies);
      node.restart();
      node.check();
      if (node.log.oldest > oldest) shortened++;
      node.write(20);
      node.restart();
      node.check();
    }
    assert(shortened > 30);
  });

  test("has no wrong entry after a power failure, and all that was fsynced", async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const node = new Node(create(), Infinity, seed);
      for (let count = 0; count < 5; count++) node.write(9);
      for (let count = seed % 2 === 0 ? 2 : 0; count > 0; count--, await settled()) node.log.releaseShared();
      node.disk.losePower();
      node.restart();
      node.check();
      if (seed % 2 === 0) assertEquals(node.log.oldest, 0);
    }
  });

  test("ignores the files of another history of the log", async () => {
    const [node, other] = [new Node(create()), new Node(create())];
    node.write(40, 5, 2);
    other.write(40, 5, 3);
    await settled();
    node.disk.restoreFiles(other.disk.copyFiles());
    node.restart();
    assertEquals(node.log.oldest, node.log.after);
    node.check();
    assertEquals(node.logger.lines.length, 1);
  });

  test("deletes its files when the other datacenters have the entries, and when the log ends", async () => {
    for (const isEnded of [false, true]) {
      const node = new Node(create(), 2000);
      for (let count = 0; count < 8; count++) node.write(9);
      node.shared = isEnded ? 0 : node.log.end;
      node.log.keepEntries(undefined);
      if (isEnded) node.log.release();
      else node.log.releaseShared();
      assertEquals([await node.paths(), node.folder.bytes, node.log.hasBacklog], [[], 0, false]);
    }
  });

  test("warns once of a full disk", () => {
    const node = new Node(create());
    node.write(30);
    node.disk.fill();
    for (let count = 0; count < 3; count++) node.write(30);
    assertEquals([node.log.oldest > 0, node.logger.lines.length], [true, 1]);
    node.check();
    node.disk.capacity = Infinity;
    node.write(30);
    const { oldest } = node.log;
    node.restart();
    assert(node.log.oldest <= oldest);
    node.check();
  });
}

Deno.test("BacklogFiles gives up the archive if a file is damaged while the node runs", async () => {
  const node = new Node();
  node.write(60);
  {
    using file = node.disk.files.open((await node.paths())[0]!, "write");
    file.write(Uint8Array.of(1, 2, 3), 100);
  }
  assertThrows(() => node.log.at(1), Error, "damaged");
  node.log.releaseShared();
  assertEquals(node.log.oldest, 55);
  node.check();
});

Deno.test("a log that is sent a compacted backlog has the same gaps, and knows that it lacks their keys", () => {
  const [node, follower] = [new Node(), new Node()];
  node.write(100, 5, 1, 4);
  node.compact(Infinity, true);
  const { log } = follower;
  while (log.end < node.log.end) log.appendRange(node.log.rangeAfter(log.end, 300));
  const changes = ({ log }: Node) => log.slice(0).filter(({ isGap }) => !isGap);
  assertEquals([changes(follower), log.version.ids], [changes(node), node.log.version.ids]);
  assert(log.intactAfter > 70 && !log.knowsChangedKeys(70) && node.log.knowsChangedKeys(70));
  const compacted = changes(node).filter(({ id }) => id.position <= node.log.intactAfter);
  assertEquals(compacted.map(({ effects, isIncomplete }) => `${effects[0]!.keys} ${isIncomplete}`).sort(), [
    "k1 true",
    "k2 true",
    "k3 true",
  ]);
});

Deno.test("BacklogFiles doesn't use a compacted file if the log has lost the entries that replaced others", async () => {
  const node = new Node();
  node.write(30, 5, 1, 4);
  const earlier = { ...node.datastore };
  node.write(70, 5, 1, 4);
  node.compact();
  for (let beat = 0; beat < 2; beat++, await settled()) node.log.releaseShared();
  Object.assign(node.datastore, { after: earlier.after, entries: earlier.entries, state: earlier.state });
  node.restart();
  assertEquals([node.log.oldest, node.log.end], [25, 30]);
});

Deno.test("BacklogFiles opens the files of version 0.7, and deletes their times", async () => {
  const node = new Node(new MemoryDatastore(), 2000);
  for (let count = 0; count < 8; count++) node.write(9);
  node.restore(storedFiles);
  assertEquals(node.log.oldest, 29);
  node.check();
  for (let count = 0; count < 8; count++) node.write(9);
  node.restart();
  node.check();
  assertEquals((await node.paths()).filter((path) => path.endsWith(".times")), []);
});

Deno.test("refuseFormerResync() refuses the times of version 0.7 only if they stand in for lost entries", async () => {
  const complete = new Node();
  complete.write(72);
  await settled();
  const files = Object.entries(storedFiles).map(([path, text]) => [path, Uint8Array.fromBase64(text)] as const);
  const [times, entries] = [true, false].map((is) => files.filter(([path]) => path.endsWith(".times") === is));
  const check = (files: readonly (readonly [string, Uint8Array])[]) => {
    const { disk } = new Node();
    disk.restoreFiles(new Map(files));
    refuseFormerResync(disk.files, "/backlog");
  };
  for (const lacking of [files, times!]) assertThrows(() => check(lacking), Error, "only version 0.7 can finish");
  for (const whole of [[], entries!, [...times!, ...complete.disk.copyFiles()]]) check(whole);
});

Deno.test("BacklogFiles opens the compacted files of version 0.8", () => {
  const node = new Node();
  node.write(100, 5, 1, 4);
  node.restore(compactedFiles);
  assertEquals([node.log.oldest, node.log.intactAfter > 70, node.log.at(1).isGap], [0, true, true]);
  assert(node.checkCompacted() < 30 && node.log.at(node.log.intactAfter).isIncomplete);
});

Deno.test("BacklogFolder.keepOnly() deletes the files of other logs, and creates no folder", async () => {
  const node = new Node();
  node.folder.keepOnly([]);
  assertEquals(node.disk.files.stat("/backlog"), undefined);
  node.write(30);
  const paths = await node.paths();
  node.folder.keepOnly([7]);
  assertEquals(await node.paths(), paths);
  node.folder.keepOnly([70]);
  assertEquals(await node.paths(), []);
});
