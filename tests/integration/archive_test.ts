/** The recorder, the uploader and the restoration of a continuous backup, with scripted frames and a store in memory. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { Progress } from "../../conf/cli/shared/progress.ts";
import { checkArchive } from "../../conf/transfer/archive/check.ts";
import { findMoment, restoreTo } from "../../conf/transfer/archive/restoration.ts";
import { RdbFile } from "../../conf/transfer/files/rdb_reader.ts";
import { Selection } from "../../conf/transfer/keys.ts";
import { Catalog } from "../../core/backup/archive/catalog.ts";
import { findBursts, findFlushes } from "../../core/backup/archive/events.ts";
import { OtherSource, readRecords } from "../../core/backup/archive/format.ts";
import { Outbox } from "../../core/backup/archive/outbox.ts";
import { Recorder } from "../../core/backup/archive/recorder.ts";
import { formatTime } from "../../core/backup/archive/times.ts";
import { Uploader } from "../../core/backup/archive/uploader.ts";
import { ByteWriter, decode, encode, NO_BYTES } from "../../core/lib/bytes.ts";
import { PayloadReader } from "../../protocols/redis/rdb/encoding.ts";
import { headerOf, writeEntry } from "../../protocols/redis/rdb/rdb_file.ts";
import { encodeCommands } from "../../protocols/redis/wire/build_request.ts";
import { Folder } from "../support/transfers.ts";
import { until } from "../support/until.ts";

/** The times of these tests count from here. */
const START = Date.parse("2020-01-01T00:00Z");
const DAY_MS = 86_400_000;
const lastGood = (time: number) => `the last good moment before it is ${formatTime(START + time)}`;

class Archive extends AsyncDisposableStack {
  readonly name = "archive";
  readonly objects = new Map<string, Uint8Array>();
  readonly notices: string[] = [];
  readonly folder = this.use(new Folder()).path;
  readonly progress = Object.assign(this.use(new Progress()), {
    notice: (text: string) => void this.notices.push(text),
  });
  requests = 0;
  /** The uploaders' clock. */
  now = 0;

  put = (name: string, bytes: Uint8Array) => this.#answer(void this.objects.set(name, bytes));
  get = (name: string) => this.#answer(this.objects.get(name));
  list = () => this.#answer([...this.objects.keys()]);
  remove = (name: string) => this.#answer(void this.objects.delete(name));
  #answer<T>(result: T): Promise<T> {
    this.requests++;
    return Promise.resolve(result);
  }

  get catalog(): Catalog {
    return new Catalog(this.objects.keys());
  }
  nameOf(kind: string, time: number): string {
    return this.objects.keys().find((name) => name.startsWith(`${kind}-${START + time}-`))!;
  }
  /** Changes a byte of an object. A second call repairs it. */
  damage(name: string): void {
    this.objects.get(name)![30]! ^= 1;
  }
  /** Returns `a=1 b=2`. */
  async at(time: number, isFlush = false): Promise<string> {
    const { folder, progress, catalog } = this;
    const [path, selection] = [`${folder}/out.rdb`, new Selection()];
    const moment = await findMoment(this, catalog, START + time, isFlush);
    await restoreTo(path, catalog, moment, { store: this, folder, progress, selection, isForValkey: false });
    const entries = (await Array.fromAsync((await RdbFile.check(path, selection)).entries())).flat();
    return entries.map(({ key, body }) => `${decode(key)}=${decode(new PayloadReader(body).string())}`).sort().join(
      " ",
    );
  }

  async follower({ retainMs = 1e9, bytesMax = Infinity, cluster = "one" } = {}) {
    const options = {
      retainMs,
      recheckMs: DAY_MS,
      now: () => this.now,
      bytesMax,
      intervalMs: 0,
      notice: this.progress.notice,
      signal: new AbortController().signal,
    };
    const outbox = this.use((await Outbox.open(`${this.folder}/${crypto.randomUUID()}`, options))!);
    const recorder: Recorder = new Recorder(outbox, { ...options, discard: (names) => uploader.discard(names) });
    const uploader = new Uploader(this, outbox, recorder, options);
    recorder.source = { cluster, datacenter: "dc", nodes: [] };
    recorder.setup = { settings: {} };
    const upload = async () => {
      while (await uploader.step());
    };
    const change = async (time: number, line?: string, deletions = 0) => {
      const body = encodeCommands(line === undefined ? [] : [line.split(" ")]);
      const flush = line === "FLUSHALL" ? line : undefined;
      await recorder.add({ type: "changes", time: START + time, cursor: `c${time}`, deletions, flush, body });
      await recorder.sealIfDue();
    };
    /** A snapshot in which the key `a` has this digit. */
    const snapshot = async (time: number, digit: number, completeAt = time) => {
      const out = new ByteWriter();
      out.copy(headerOf(10));
      writeEntry({ database: 0, key: encode("a"), type: 0, body: encode(`\x01${digit}`), expiresAt: 0 }, out);
      await recorder.add({ type: "snapshot", time: START + time, cursor: `c${time}`, body: NO_BYTES });
      await recorder.add({ type: "keys", body: out.take() });
      await recorder.add({ type: "complete", time: START + completeAt, body: NO_BYTES });
    };
    return { recorder, uploader, outbox, upload, change, snapshot };
  }
}

Deno.test("an archive restores each moment, the state before a flush, and no time that it lacks", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload, recorder } = await archive.follower();
  await snapshot(0, 1, 150);
  await change(100, "INCR a");
  await change(200, `SET b 1 PXAT ${START + 500}`);
  await change(900);
  for (const line of ["INCR a", "FLUSHALL", "INCR a"]) await change(1000, line);
  await recorder.add({ type: "gap", reason: "the logs are too short", body: NO_BYTES });
  await snapshot(2000, 7);
  await upload();
  for (
    const [time, state] of [[200, "a=2 b=1"], [499, "a=2 b=1"], [500, "a=2"], [1000, "a=1"], [Infinity, "a=7"]] as const
  ) {
    assertEquals(await archive.at(time), state, String(time));
  }
  assertEquals([await archive.at(1000, true), await archive.at(Infinity, true)], ["a=3", "a=3"]);
  await assertRejects(() => archive.at(999, true), Error, "has no flush at");
  await assertRejects(() => archive.at(100), Error, "the archive begins at");
  await assertRejects(() => archive.at(1001), Error, "the logs are too short");
  await assertRejects(() => archive.at(2001), Error, "the archive ends at");
});

Deno.test("keys expire in a quiet time that has no frames, as when a follower catches up", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload } = await archive.follower();
  await snapshot(0, 1);
  await change(100, `PEXPIREAT a ${START + 3000}`);
  await change(9000, "INCR b");
  await upload();
  assertEquals([await archive.at(2999), await archive.at(3000)], ["a=1", ""]);
});

Deno.test("an idle follower sends no request, and counts as current only while all changes are stored", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload, uploader, recorder } = await archive.follower({ retainMs: 1 });
  await snapshot(0, 1);
  await change(100, "INCR a");
  await upload();
  const { requests } = archive;
  for (const time of [200, 1e9]) await change(time);
  await upload();
  assertEquals([archive.requests, uploader.storedUntil, recorder.beginsSnapshot()], [requests, START + 1e9, false]);
  await change(2e9, "INCR a");
  assertEquals(uploader.storedUntil, START + 100);
});

Deno.test("a damaged or missing object is an error, unless an earlier snapshot can replace it", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload } = await archive.follower();
  await snapshot(0, 1);
  for (const time of [100, 200, 300]) await change(time, "INCR a");
  await snapshot(400, 4);
  await upload();
  const check = async () => (await checkArchive(archive, archive.catalog, archive.progress)).problems;
  assertEquals(await check(), []);
  archive.objects.get(archive.nameOf("keys", 400))![30]! ^= 1;
  assertEquals(await archive.at(400), "a=4");
  archive.objects.get(archive.nameOf("changes", 200))![30]! ^= 1;
  await assertRejects(() => archive.at(400), Error, lastGood(200));
  archive.objects.delete(archive.nameOf("changes", 100));
  await assertRejects(() => archive.at(250), Error, "is missing");
  assertEquals((await check()).map((text) => /is (\w+)/.exec(text)![1]), ["damaged", "damaged", "missing"]);
});

Deno.test("an object counts as stored only once it has been read back", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload, uploader, outbox } = await archive.follower();
  await snapshot(0, 1);
  await upload();
  await change(100, "INCR a");
  const { put } = archive;
  for (
    const faulty of [
      () => Promise.resolve(undefined),
      (name: string, bytes: Uint8Array) => put(name, bytes.slice(0, -1)),
    ]
  ) {
    archive.put = faulty;
    await assertRejects(upload, Error, "just after its upload");
    assertEquals([uploader.storedUntil, outbox.count], [START, 1]);
  }
  archive.put = put;
  await upload();
  assertEquals([await archive.at(Infinity), uploader.storedUntil, uploader.faults.size], ["a=2", START + 100, 0]);

  await change(200, "INCR a");
  await Deno.truncate(`${outbox.folder}/${outbox.find()}`, 30);
  await upload();
  assertEquals([uploader.storedUntil, [...uploader.faults.keys()]], [undefined, ["damage"]]);
});

Deno.test("an idle agent finds damage within a day, replaces the chain, and notices a repair", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload, uploader, recorder } = await archive.follower();
  const passDay = async () => {
    for (let hour = 0; hour < 24; hour++) await upload().then(() => archive.now += DAY_MS / 24);
    await upload();
  };
  await snapshot(0, 1);
  for (const time of [100, 200, 300]) await change(time, time === 200 ? "FLUSHALL" : "INCR a");
  await passDay();
  const victim = archive.nameOf("changes", 100);
  archive.damage(victim);
  await passDay();
  assertEquals(uploader.faults.get("damage")?.text, `${victim} is damaged; ${lastGood(100)}`);
  assertEquals([uploader.storedUntil, recorder.beginsSnapshot()], [undefined, true]);
  for (const isFlush of [false, true]) await assertRejects(() => archive.at(Infinity, isFlush), Error, lastGood(100));
  await snapshot(400, 7);
  await passDay();
  assertEquals([await archive.at(Infinity), uploader.storedUntil, recorder.beginsSnapshot()], [
    "a=7",
    START + 400,
    false,
  ]);

  // Another process reports the same fault, so the nodes raise no second alarm.
  const next = await archive.follower();
  next.recorder.resume(structuredClone(recorder.tip!));
  await next.upload();
  assertEquals([next.uploader.faults, next.recorder.beginsSnapshot()], [uploader.faults, false]);

  archive.damage(victim);
  assertEquals(await archive.at(300), "a=1");
  await passDay();
  assertEquals(archive.catalog.damage, []);
});

Deno.test("an agent checks its chain when it starts, older objects within a week, and keeps what replaces damage", async () => {
  await using archive = new Archive();
  const first = await archive.follower();
  await first.snapshot(0, 1);
  for (let time = 1; time <= 30; time++) await first.change(time, "INCR a");
  await first.snapshot(100, 5);
  await first.change(200, "SET a 6");
  await first.upload();
  archive.damage(archive.nameOf("keys", 100));
  const { upload, recorder, uploader, change } = await archive.follower({ retainMs: 50 });
  recorder.resume(structuredClone(first.recorder.tip!));
  await change(300, "INCR a");
  await upload();
  assertMatch(uploader.faults.get("damage")!.text, /^keys-.* other objects replace it/);
  assertEquals([await archive.at(300), recorder.beginsSnapshot()], ["a=7", true]);

  const older = Array.from({ length: 20 }, (_, time) => archive.nameOf("changes", time + 1));
  await first.snapshot(400, 7);
  await first.upload();
  for (const name of older) archive.damage(name);
  for (; archive.now < 9 * DAY_MS; archive.now += DAY_MS / 24) await first.upload();
  assertEquals(new Set(older).difference(new Set(archive.catalog.damage.map(({ object }) => object))), new Set());
});

Deno.test("an agent reports a gap, and objects that have been deleted", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload, recorder, uploader } = await archive.follower();
  await snapshot(0, 1);
  await change(100, "INCR a");
  await recorder.add({ type: "gap", reason: "the logs are too short", body: NO_BYTES });
  await snapshot(2000, 7);
  for (const time of [2100, 2200, 2300]) await change(time, "INCR a");
  await upload();
  assertEquals([...uploader.faults.keys(), uploader.faults.get("gap")!.time], ["gap", START + 2000]);
  assertMatch(uploader.faults.get("gap")!.text, /the logs are too short/);
  archive.objects.delete(archive.nameOf("changes", 2100));
  archive.now += DAY_MS;
  await upload();
  assertStringIncludes(uploader.faults.get("damage")!.text, `is missing; ${lastGood(2100)}`);
  assert(recorder.beginsSnapshot());
});

Deno.test("two followers fork the chain, and one takes a snapshot when the other has deleted its objects", async () => {
  await using archive = new Archive();
  const [first, second] = [await archive.follower({ retainMs: 1000 }), await archive.follower({ retainMs: 0 })];
  await first.snapshot(0, 1);
  await first.upload();
  second.recorder.resume(structuredClone(first.recorder.tip!));
  for (const [skew, { change, upload }] of [first, second].entries()) {
    await change(100 + skew, "INCR a");
    await change(200, "FLUSHALL");
    await change(300 + skew, "INCR a");
    await upload();
  }
  assertEquals([await archive.at(150), await archive.at(301)], ["a=2", "a=1"]);
  assertEquals((await Array.fromAsync(findFlushes(archive, archive.catalog))).length, 1);
  for (const time of [2000, 4000]) await first.snapshot(time, 1);
  await first.upload();
  assertEquals(archive.catalog.periods, [{ from: START + 2000, to: START + 4000 }]);
  archive.now++;
  await second.change(5000, "INCR a");
  await second.upload();
  assertEquals([second.uploader.storedUntil, second.recorder.beginsSnapshot()], [undefined, true]);
  await assertRejects(() => archive.follower({ cluster: "two" }).then(({ upload }) => upload()), OtherSource);
});

Deno.test("a full outbox pauses the recorder until an upload makes room", async () => {
  await using archive = new Archive();
  const { change, upload, outbox } = await archive.follower({ bytesMax: 1 });
  await change(0, "INCR a");
  const paused = change(100, "INCR a");
  await until("it pauses", () => archive.notices.some((text) => text.includes("until there is room")));
  assertEquals(outbox.count, 1);
  await upload();
  await paused;
  assert(outbox.count + archive.objects.size === 2);
});

Deno.test("a crash while a segment is sealed leaves a journal that resumes before or after it", async () => {
  await using archive = new Archive();
  const { change, snapshot, outbox, recorder } = await archive.follower();
  await snapshot(100, 1);
  await change(200, "INCR a");
  await recorder.add({ type: "changes", time: START + 300, cursor: "c300", deletions: 0, body: encode("a change") });
  const journals = new Set<string>();
  const look = () => {
    const { records } = readRecords(Deno.readFileSync(`${outbox.folder}/journal`));
    journals.add(records.map((record) => `${record.type} ${"cursor" in record && record.cursor}`).join(", "));
  };
  using stubs = new DisposableStack();
  for (const method of ["truncateSync", "writeSync"] as const) {
    const original = Deno.FsFile.prototype[method];
    stubs.defer(() => Object.assign(Deno.FsFile.prototype, { [method]: original }));
    Object.assign(Deno.FsFile.prototype, {
      [method](...args: unknown[]) {
        look();
        return Reflect.apply(original, this, args);
      },
    });
  }
  await recorder.sealAll();
  look();
  assertEquals([...journals], ["tip c200, changes c300", "tip c300"]);
});

Deno.test("findBursts() finds the moment before a burst, and ignores steady deletions", async () => {
  await using archive = new Archive();
  const { change, snapshot, upload } = await archive.follower();
  await snapshot(0, 1);
  for (let i = 1; i <= 20; i++) await change(1000 * i, "DEL b", i === 8 || i === 9 ? 5000 : 200);
  await upload();
  assertEquals(await findBursts(archive, archive.catalog), [{ from: START + 7999, to: START + 9000, keys: 10_000 }]);
});
