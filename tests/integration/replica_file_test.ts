/** The file of a replica has its data and its log: each value once, and also in the first version of the format. */
import { assertEquals, assertLess } from "@std/assert";
import { continuesKey, type Effect } from "../../core/effects/effect.ts";
import { entry } from "../../core/effects/entry_codec.ts";
import { BinaryReader } from "../../core/lib/binary_codec.ts";
import { decode } from "../../core/lib/bytes.ts";
import { isRequest, Rank, readRequest, readSnapshot } from "../../core/replication/log/ranks.ts";
import { FORMAT_VERSION } from "../../core/storage/embedded/file/segment_format.ts";
import { TestPosition } from "../support/log_position.ts";
import { TestReplica } from "../support/replica.ts";
import { logWrites } from "../support/replica_writer.ts";
import { compact } from "../support/compaction.ts";
import { until } from "../support/until.ts";
import { SimClock } from "../support/sim_clock.ts";
import { dirname } from "node:path";

async function inFolder(test: (path: string) => void | Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_replica_" });
  try {
    await test(`${folder}/node.db`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

const entriesOf = ({ replica }: TestReplica) => replica.load(new TestPosition())!.entries;
const lengthsOf = (test: TestReplica) => [test.read("DBSIZE"), test.read("HLEN", "h"), test.read("STRLEN", "a")];
const valueOf = (i: number, length: number) => `value ${i} `.padEnd(length, String(i));

/** Writes of every type that has values, each with `length` bytes. */
function writesOf(count: number, length: number): string[][] {
  const commands = ["SET s%", "HSET h f%", "RPUSH l", "SADD set", "ZADD z %", "APPEND a"];
  return Array.from(
    { length: count },
    (_, i) => [...commands[i % commands.length]!.replace("%", String(i)).split(" "), valueOf(i, length)],
  );
}

for (const [count, length, batch] of [[2_000, 1_000, 1], [2_000, 1_000, 100], [12, 200_000, 3]] as const) {
  Deno.test(`the file of a replica has each value once (${length} bytes, ${batch} in a batch)`, () =>
    inFolder(async (path) => {
      const entries: Uint8Array[] = [];
      let lengths: string[];
      {
        await using test = new TestReplica(new SimClock(), path);
        const writes = writesOf(count, length);
        while (writes.length > 0) {
          entries.push(...logWrites(test, entries.length, writes.splice(0, batch)));
          if (writes.length === 0) assertEquals(entriesOf(test), entries, "before the last batch is written");
          test.engine.commit();
        }
        assertLess(Deno.statSync(path).size, 1.2 * count * length);
        lengths = lengthsOf(test);
      }
      for (const step of ["after a start", "after the segments were replaced"]) {
        await using test = new TestReplica(new SimClock(), path);
        assertEquals(entriesOf(test), entries, step);
        assertEquals(lengthsOf(test), lengths, step);
        await compact(test.engine);
        await until(
          "the old segments are deleted",
          () => !Deno.readDirSync(dirname(path)).some(({ name }) => /\.\d+$/.test(name)),
        );
      }
    }));
}

Deno.test("the file of a replica has the values of a stream's entries once", () =>
  inFolder(async (path) => {
    let entries: Uint8Array[];
    {
      await using test = new TestReplica(new SimClock(), path);
      const values = Array.from({ length: 100 }, (_, i) => `${i}:`.padEnd(2000, "x"));
      entries = logWrites(test, 0, values.map((value) => ["XADD", "x", "*", "a", value, "b", "1", "c", `c${value}`]));
      test.engine.commit();
      assertLess(Deno.statSync(path).size, 1.2 * 100 * 4000);
    }
    await using test = new TestReplica(new SimClock(), path);
    assertEquals(entriesOf(test), entries);
  }));

Deno.test("a replica continues in a file of version 1, which commit c16e47e7 wrote", () =>
  inFolder(async (path) => {
    const fixture = await Deno.open(new URL("../fixtures/version1_node.db.gz", import.meta.url));
    await Deno.writeFile(path, fixture.readable.pipeThrough(new DecompressionStream("gzip")));
    const versionOf = () => Deno.readFileSync(path)[8];
    assertEquals(versionOf(), 1);
    // The file has the first 60 of these writes.
    const writes = writesOf(120, 100);
    using expected = new TestReplica();
    const entries = logWrites(expected, 0, writes.slice(0, 60));
    {
      await using test = new TestReplica(new SimClock(), path);
      assertEquals([entriesOf(test), test.contents(), versionOf()], [entries, expected.contents(), FORMAT_VERSION]);
      logWrites(test, 60, writes.slice(60));
      test.engine.commit();
    }
    entries.push(...logWrites(expected, 60, writes.slice(60)));
    await using test = new TestReplica(new SimClock(), path);
    assertEquals([entriesOf(test), test.contents()], [entries, expected.contents()]);
  }));

Deno.test("a file that commit 56150d35 closed votes on its peers' word, unless it replaces a later one", () =>
  inFolder(async (path) => {
    const restore = async () => {
      const fixture = await Deno.open(new URL("../fixtures/unsealed_node.db.gz", import.meta.url));
      await Deno.writeFile(path, fixture.readable.pipeThrough(new DecompressionStream("gzip")));
    };
    const start = async () => {
      await using test = new TestReplica(new SimClock(), path);
      const { state, entries } = test.replica.load(new TestPosition())!;
      const vote = state.canVote ? "kept" : state.isSuspended ? "suspended" : "lost";
      const found = [test.read("GET", "a").split("\r\n")[1], vote, test.engine.file!.logs.isMapDurable];
      logWrites(test, entries.length, [["SET", "a", "2"]]);
      test.engine.commit();
      return found;
    };
    await restore();
    assertEquals([await start(), await start()], [["1", "suspended", true], ["2", "suspended", true]]);
    await restore();
    assertEquals(await start(), ["1", "lost", false]);
  }));

Deno.test("a file that commit e9b09821 wrote opens whole, but doesn't prove that its replica has forgotten nothing", () =>
  inFolder(async (path) => {
    const fixture = await Deno.open(new URL("../fixtures/voting_replica_node.db.gz", import.meta.url));
    await Deno.writeFile(path, fixture.readable.pipeThrough(new DecompressionStream("gzip")));
    using expected = new TestReplica();
    const entries = logWrites(expected, 0, [["SET", "a", "1"], ["RPUSH", "l", "x", "y"]]);
    await using test = new TestReplica(new SimClock(), path);
    assertEquals([entriesOf(test), test.contents()], [entries, expected.contents()]);
    const { canVote, knowsPromises, isConsistent } = test.replica.load(new TestPosition())!.state;
    assertEquals([canVote, knowsPromises, isConsistent], [false, false, true]);
  }));

Deno.test("the entries for other datacenters in a file that commit 23d5caeb wrote keep their meaning", () =>
  inFolder(async (path) => {
    const fixture = await Deno.open(new URL("../fixtures/datacenter_entries_node.db.gz", import.meta.url));
    await Deno.writeFile(path, fixture.readable.pipeThrough(new DecompressionStream("gzip")));
    await using test = new TestReplica(new SimClock(), path);
    const entries = entriesOf(test).map((bytes) => entry.read(new BinaryReader(bytes)));
    const show = (effect: Effect) =>
      decode(effect.bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ") +
      (continuesKey(effect) ? " (found)" : "");
    assertEquals(entries.slice(0, -4).flatMap(({ operations }) => operations.map(show)), [
      "INCR n",
      "PEXPIREAT n 4000000000000",
      "INCRBY n 2 (found)",
      "SADD a m o",
      "SADD a m",
      "PERSIST a",
      "SREM a m",
      "SADD b m",
      "ZADD z 1 a 2 b",
      "ZREM z a",
      "XADD x 1-1 f v",
      "XGROUP CREATE x g 1-1",
      "XADD x 2-1 f w",
      "XREADGROUP GROUP g c STREAMS x 18446744073709551615-18446744073709551614",
      "XCLAIM x g c 0 2-1 RETRYCOUNT 1 FORCE TIME 1700000000000 JUSTID",
      "XGROUP SETID x g 2-1 ENTRIESREAD 2",
      "RPUSH l a b",
      // The entry's effect is a deletion that is older than the last increment.
      "SET n 2 XX KEEPTTL",
    ]);
    const settling = entries.slice(-4).map(({ id, effects: [effect] }) => {
      if (isRequest(effect!)) return readRequest(effect!);
      const { rank, takesChanges, version } = readSnapshot(effect!, id);
      return { rank, takesChanges, ids: version.ids };
    });
    const ids = [{ epoch: 5, position: 14 }, { epoch: 9, position: 3 }];
    assertEquals(settling, [
      { rank: Rank.Expired, asked: undefined },
      { rank: 1234, asked: undefined },
      { rank: Rank.Trusted, takesChanges: true, ids },
      { rank: 1234, takesChanges: false, ids },
    ]);
    using follower = new TestReplica();
    for (const { operations } of entries) follower.apply(operations);
    follower.apply(entries.at(-1)!.effects);
    assertEquals(follower.contents(), test.contents());
    assertEquals([test.read("GET", "n"), test.read("PEXPIRETIME", "n")], ["$1\r\n2\r\n", ":4000000000000\r\n"]);
  }));
