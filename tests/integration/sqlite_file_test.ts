/** The data file of 0.1, an SQLite database, is converted at the start, and kept as a backup. */
import { assertEquals, assertThrows } from "@std/assert";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { encode } from "../../core/lib/bytes.ts";
import { convertAndOpen } from "../../core/storage/conversions/mod.ts";
import { KeyType } from "../../core/storage/embedded/schema.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { SimClock } from "../support/sim_clock.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { contentsOf } from "../support/stored_contents.ts";

async function inFolder(test: (path: string) => void | Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_old_" });
  const fixture = await Deno.open(new URL("../fixtures/sqlite_node.db.gz", import.meta.url));
  const bytes = fixture.readable.pipeThrough(new DecompressionStream("gzip"));
  try {
    await Deno.writeFile(`${folder}/node.db`, bytes);
    await test(`${folder}/node.db`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function change(path: string, sql: string): void {
  const db = new DatabaseSync(path);
  db.exec(sql);
  db.close();
}

const steps = [
  ["DBSIZE", "9"],
  ["GET string", "value"],
  ["INCR number", "43"],
  ["OBJECT ENCODING changed", "raw"],
  ["PEXPIRETIME expiring", "4102444800000"],
  ["LRANGE list 0 -1", "[a b x c d]"],
  ["HGETALL hash", "[f1 v1 f2 v2 f0 v0]"],
  ["SMISMEMBER set a b c 3 4", "[1 1 1 1 0]"],
  ["ZRANGE zset 0 -1 WITHSCORES", "[b -inf a 1.5 c 3]"],
  ["EXPIRETIME zset", "4102444800"],
  ["XRANGE stream - +", "[[1-1 [a 1 b 2]] [2-1 [a 3]]]"],
  ["XPENDING stream group", "[1 1-1 1-1 [[alice 1]]]"],
  ["FCALL answer 0", "42"],
] as const;

Deno.test("an engine converts an SQLite file, and keeps it as a backup", async () => {
  await inFolder(async (path) => {
    const old = Deno.readFileSync(path);
    {
      await using redis = new EmbeddedRedis(path);
      redis.check(steps);
      redis.database = 3;
      redis.check([["GET string", "other"], ["SMEMBERS set", "[x]"]]);
      const { after, entries } = redis.engine.file!.logs.load(77)!;
      assertEquals([after, entries], [1, [new Uint8Array([4]), new Uint8Array([5, 6])]]);
    }
    assertEquals(Deno.readFileSync(`${path}.backup`), old);
    await using redis = new EmbeddedRedis(path);
    redis.check([["GET number", "43"], ["DBSIZE", "9"]]);
  });
});

Deno.test("an engine can reload the file that it has just converted", async () => {
  await inFolder(async (path) => {
    await using redis = new EmbeddedRedis(path);
    redis.engine.file!.reload();
    redis.check(steps);
  });
});

Deno.test("a conversion keeps the keys of all its batches", async () => {
  await inFolder(async (path) => {
    change(
      path,
      `WITH RECURSIVE numbers(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM numbers WHERE i < 30)
       INSERT INTO keys (id, key, type, count, value)
       SELECT -i, CAST('large' || i AS BLOB), type, count, zeroblob(100000 + i)
       FROM numbers, keys WHERE key = CAST('changed' AS BLOB)`,
    );
    await using redis = new EmbeddedRedis(path);
    for (let i = 1; i <= 30; i++) redis.check([[`STRLEN large${i}`, `${100_000 + i}`], [`DEL large${i}`, "1"]]);
    redis.check(steps);
  });
});

Deno.test("a conversion keeps Memcached's items, and the limit of their CAS values", async () => {
  await inFolder(async (path) => {
    change(
      path,
      `INSERT INTO keys (id, key, type, count, value) VALUES (-1, CAST('item' AS BLOB), ${KeyType.Item}, 0, x'0102');
       INSERT INTO items (key_id, flags, marks, cas) VALUES (-1, 123, 0, 77);
       INSERT OR REPLACE INTO item_facts (name, value) VALUES ('cas_limit', 1000)`,
    );
    await using redis = new EmbeddedRedis(path);
    const { items } = redis.engine;
    items.load(encode("item"));
    assertEquals([[...items.value], items.flags, items.cas, items.metadata.casLimit], [[1, 2], 123, 77, 1000]);
  });
});

Deno.test("a conversion that lacks only its last step is completed, even in a copy of the folder", async () => {
  await inFolder(async (path) => {
    await new EmbeddedRedis(path)[Symbol.asyncDispose]();
    Deno.copyFileSync(path, `${path}.next`);
    Deno.removeSync(path);
    await using redis = new EmbeddedRedis(path);
    redis.check(steps);
  });
});

Deno.test("the backup of an SQLite file has what a killed process had only in its write-ahead log", async () => {
  await inFolder(async (path) => {
    const killed = `${path}-killed`;
    const db = new DatabaseSync(path);
    db.exec(
      "PRAGMA journal_mode = WAL; UPDATE keys SET key = CAST('renamed' AS BLOB) WHERE key = CAST('string' AS BLOB)",
    );
    for (const suffix of ["", "-wal"]) Deno.copyFileSync(path + suffix, killed + suffix);
    db.close();
    await new EmbeddedRedis(killed)[Symbol.asyncDispose]();
    Deno.renameSync(`${killed}.backup`, path);
    for (const file of [killed, path]) {
      await using redis = new EmbeddedRedis(file);
      redis.check([["GET renamed", "value"], ["EXISTS string", "0"]]);
    }
  });
});

Deno.test("an engine doesn't replace an earlier backup", async () => {
  await inFolder((path) => {
    Deno.writeTextFileSync(`${path}.backup`, "x");
    const message =
      `it must be converted, but the backup file ${path}.backup already exists: move the backup elsewhere`;
    assertThrows(() => new EmbeddedRedis(path), Error, message);
    assertEquals(Deno.readTextFileSync(`${path}.backup`), "x");
  });
});

Deno.test("a conversion that was interrupted begins again", async () => {
  await inFolder(async (path) => {
    Deno.writeTextFileSync(`${path}.next`, "DynoData");
    await using redis = new EmbeddedRedis(path);
    redis.check(steps);
    assertThrows(() => Deno.statSync(`${path}.next`), Deno.errors.NotFound);
  });
});

Deno.test("an engine converts a file from before there were several databases, libraries and logs", async () => {
  await inFolder(async (path) => {
    const tables = ["functions", "replicas", "log_entries", ...Array.from({ length: 15 }, (_, i) => `keys_${i + 1}`)];
    change(path, `${tables.map((name) => `DROP TABLE ${name};`).join("")} PRAGMA user_version = 1`);
    await using redis = new EmbeddedRedis(path);
    redis.check([["GET string", "value"], ["LLEN list", "5"]]);
  });
});

Deno.test("an engine refuses SQLite files of a later version and of other programs", async () => {
  await inFolder((path) => {
    change(path, "PRAGMA user_version = 3");
    assertThrows(() => new EmbeddedRedis(path), Error, "expected schema version 2 or lower, got 3");
    change(path, "PRAGMA application_id = 5");
    assertThrows(() => new EmbeddedRedis(path), Error, "it is not a data file of this program");
  });
});

Deno.test("a conversion that loses power at any step leaves the old file, or the complete new one and the backup", async () => {
  await inFolder((path) => {
    // SQLite reads the real file. The engine sees a simulated one with the same path, and creates the others there.
    const old = Deno.readFileSync(path);
    const disk = new SimDisk(new SeededRandom(1));
    let folder = "";
    for (const name of dirname(path).split("/").slice(1)) disk.files.createFolder(folder += `/${name}`);
    disk.files.open(path, "create").write(old, 0);
    disk.losePower(1);
    const open = ({ files }: SimDisk) =>
      convertAndOpen({ files, path, clock: new SimClock(), random: new SeededRandom(1) });
    const remains: SimDisk[] = [];
    disk.onStep = () => void remains.push(...Array.from({ length: 6 }, () => disk.afterPowerFailure(0.5)));
    const expected = contentsOf(open(disk));
    assertEquals(disk.afterPowerFailure(0).files.stat(`${path}.backup`)?.size, old.length);
    for (const left of remains) {
      assertEquals(contentsOf(open(left)), expected);
      assertEquals(left.files.stat(`${path}.backup`)?.size, old.length);
    }
  });
});
