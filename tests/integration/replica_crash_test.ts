/** Replicas in a file: after a crash they continue exactly where their log ends. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { positionOf } from "../../core/effects/entry_codec.ts";
import { TestPosition } from "../support/log_position.ts";
import { RecordingSink } from "../support/recording_sink.ts";
import { redisRequest } from "../support/redis_request.ts";
import { openStore, TestReplica } from "../support/replica.ts";
import { elementAt, endOf } from "../support/replica_writer.ts";
import { latin1 } from "../support/resp_value.ts";
import { settled } from "../support/settled.ts";
import { SimClock } from "../support/sim_clock.ts";

const KILLS = 12;

Deno.test("the data of a replica is exactly that of its log after SIGKILL", async () => {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/node.db`;
  const script = new URL("../support/replica_writer.ts", import.meta.url).pathname;
  const config = new URL("../deno.json", import.meta.url).pathname;
  try {
    let acknowledged = 0;
    for (let kill = 0; kill < KILLS; kill++) {
      const writer = new Deno.Command(Deno.execPath(), {
        args: ["run", "--no-check", "-A", "--config", config, script, path],
        stdout: "piped",
        stderr: "inherit",
      }).spawn();
      const lines = writer.stdout.pipeThrough(new TextDecoderStream());
      let output = "";
      let commits = 0;
      let isKilled = false;
      for await (const text of lines) {
        output += text;
        commits += text.split("\n").length - 1;
        // It is killed in the middle of its work, each time at another point.
        if (commits > 5 + kill * 3 && !isKilled) {
          writer.kill("SIGKILL");
          isKilled = true;
        }
      }
      await writer.status;
      const printed = output.split("\n").slice(0, -1).map(Number);
      acknowledged = printed.at(-1)!;

      await using test = new TestReplica(new SimClock(), path);
      const end = endOf(test);
      assert(end >= acknowledged, `the log ends at ${end}, after ${acknowledged} was committed`);
      assertEquals(test.read("GET", "count"), `$${String(end).length}\r\n${end}\r\n`);
      assertEquals(test.read("LLEN", "list"), `:${end}\r\n`);
      const { state, entries } = test.replica.load(new TestPosition())!;
      assert(state.promised <= end);
      assertEquals(entries.map((bytes) => positionOf(bytes, 0)), entries.map((_, i) => end - entries.length + 1 + i));
      for (const bytes of entries) assertStringIncludes(latin1(bytes), `$40\r\n${elementAt(positionOf(bytes, 0))}\r\n`);
    }
    assert(acknowledged > 100);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("storedLogs is empty after a write without a log", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const range = { replicaSet: 77, isWhole: true, owns: () => true };
    const path = `${folder}/node.db`;
    const state = {
      promised: 5,
      candidateFor: -1,
      knowsPromises: true,
      canVote: true,
      isConsistent: true,
      isCopying: false,
      lateEntries: 0,
      epochs: [{ epoch: 0, start: 0, isDegraded: false }],
      base: { version: [], timestamp: 0 },
    };
    {
      await using subject = openStore(path);
      assertEquals(subject.logDatastore.storedLogs, []);
      subject.logDatastore.openReplica(range).saveState(state);
      subject.logDatastore.commit();
    }
    {
      await using subject = openStore(path);
      assertEquals(subject.logDatastore.storedLogs, [77]);
      assertEquals(subject.logDatastore.openReplica(range).load(new TestPosition()), { state, after: 0, entries: [] });
    }
    await using subject = openStore(path);
    subject.store.send(redisRequest("SET", "a", "1"), new RecordingSink(), 0);
    await settled();
    assertEquals(subject.logDatastore.storedLogs, []);
    assertEquals(subject.logDatastore.openReplica(range).load(new TestPosition()), undefined);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
