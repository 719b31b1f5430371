import { assertEquals, assertRejects } from "@std/assert";
import type { EntryId } from "../../../../../core/effects/effect.ts";
import { NO_BYTES } from "../../../../../core/lib/bytes.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import { Phase } from "../../../../../core/replication/cluster/cluster_config.ts";
import { FeedSource } from "../../../../../core/replication/control/feed_source.ts";
import type { LogManager } from "../../../../../core/replication/control/log_manager.ts";
import type { LogQuery } from "../../../../../core/replication/feed/log_queries.ts";
import { EndedLogs } from "../../../../../core/replication/log/ended_logs.ts";
import { buildTopology } from "../../../../../core/ring/topology.ts";
import { describedNode } from "../../../../support/ring_view.ts";

/** The replica of log `id`, whose end is `10 * id`. Its datastore is suspended at once. */
function replicaOf(id: number, events: string[]) {
  const epoch = { epoch: 3, start: 0 };
  const datastore = {
    fails: false,
    suspend(done: () => void, failed: () => void) {
      (datastore.fails ? failed : done)();
      return () => events.push(`resume ${id}`);
    },
  };
  return {
    datastore,
    isLearner: false,
    node: { isDatastoreDown: false },
    log: { epoch, epochs: [epoch], oldest: 0, end: 10 * id, isConsistent: true, uncertainKeys: [] as string[] },
    role: { joinedEpoch: 0 },
    replicaSet: { id },
    scheduleFlush: () => events.push(`flush ${id}`),
  };
}

/** Node a with the logs 1 and 2, whose primary is c. Node d is down, and node e is in another datacenter. */
function setUp({ isRunning = true, phase = Phase.Running as Phase, allowsLogs = true, hasPausedClients = false } = {}) {
  const events: string[] = [];
  const replicas = [replicaOf(1, events), replicaOf(2, events)];
  const ends = new Map<number, EntryId | "failed">([[1, { epoch: 3, position: 10 }], [2, { epoch: 4, position: 20 }]]);
  const running = {
    table: { replicas, primaryOf: () => 2, coordinatorOf: (id: number) => ({ replica: replicas[id - 1] }) },
    node: { isDown: (peer: number) => peer === 3 },
    wake: () => events.push("wake"),
  };
  const ended = new EndedLogs(() => 0);
  const seeds = ["b:1:r2:dc:0", "c:1:r3:dc:0", "d:1:r4:dc:0", "e:1:r1:far:0"].map(describedNode);
  const topology = buildTopology(1, describedNode("a:1:r1:dc:0"), seeds);
  const source = new FeedSource({
    peers: { numberOf: (node) => topology.nodes.findIndex(({ rack }) => rack === node.rack) },
    reconfigurator: { config: { phase } },
    routing: { ids: [1, 2, 1], topology },
    ring: { allowsLogs },
    // The running logs are classes with private fields, which need a whole node.
    logs: { running: isRunning ? running as unknown as LogManager["running"] : undefined, ended },
    router: {
      hasPausedClients,
      noteSpanning: () => void events.push("start logs"),
      submit(log, _command, level, sink) {
        assertEquals(level, Consistency.Quorum);
        const end = ends.get(log);
        if (end === "failed") sink.failed(new Failure(FailureKind.NoQuorum, "Dynomite", "no quorum"));
        else sink.replied(NO_BYTES, end);
        return undefined;
      },
    },
  });
  return { source, events, replicas, ends, ended };
}
const prefix = { log: 1, epoch: 3, position: 10 };
const entries: LogQuery = { type: "entries", after: prefix, end: prefix };

Deno.test("FeedSource.readEnds() has the end of each log once", async () => {
  const { source, events } = setUp();
  assertEquals([await source.readEnds(), events], [[prefix, { log: 2, epoch: 4, position: 20 }], []]);
});

Deno.test("FeedSource.readEnds() has no result unless all logs have replied with an end", async () => {
  const { source, ends } = setUp();
  ends.set(2, "failed");
  assertEquals(await source.readEnds(), undefined);
  ends.delete(2);
  assertEquals(await source.readEnds(), undefined);
});

Deno.test("FeedSource.readEnds() has no result while clients are paused", async () => {
  assertEquals(await setUp({ hasPausedClients: true }).source.readEnds(), undefined);
});

Deno.test("FeedSource.readEnds() starts the logs of a single rack", async () => {
  const { source, events } = setUp({ allowsLogs: false, phase: Phase.None });
  assertEquals([await source.readEnds(), events], [undefined, ["start logs"]]);
});

Deno.test("FeedSource.answer() reads a running log, and notes that ended logs have readers", () => {
  const { source, ended } = setUp();
  const answer = source.answer(entries, undefined!);
  assertEquals([answer, ended.hasReaders], [{ type: "entries", end: prefix, bytes: NO_BYTES }, true]);
});

Deno.test("FeedSource.peersFor() lists the other nodes of the datacenter that are up, the primary first", () => {
  const names = (query: LogQuery, isRunning = true) =>
    setUp({ isRunning }).source.peersFor(query).map(({ name }) => name);
  assertEquals(names(entries), ["c", "b"]);
  assertEquals(names({ type: "successors", logs: [1] }), ["b", "c"]);
  assertEquals(names(entries, false), []);
});

Deno.test("FeedSource.suspend() has the ends of the voting replicas, and resumes each once", async () => {
  const { source, events, replicas } = setUp();
  replicas[1]!.isLearner = true;
  const suspension = source.suspend();
  assertEquals([await suspension.prefixes, events.splice(0)], [[prefix], ["wake"]]);
  suspension.resume();
  assertEquals(events.splice(0), ["wake", "resume 1", "flush 1"]);
  suspension.resume();
  assertEquals(events.includes("resume 1"), false);
});

const flaws: Readonly<Record<string, (replica: ReturnType<typeof replicaOf>) => void>> = {
  "lacks keys": ({ log }) => log.isConsistent = false,
  "hasn't joined a primary": ({ role }) => role.joinedEpoch = -1,
  "has uncertain keys": ({ log }) => log.uncertainKeys.push("key"),
  "can't suspend its datastore": ({ datastore }) => datastore.fails = true,
};
for (const [name, damage] of Object.entries(flaws)) {
  Deno.test(`FeedSource.suspend() fails if a replica ${name}`, async () => {
    const { source, replicas } = setUp();
    damage(replicas[1]!);
    await assertRejects(() => source.suspend().prefixes, Error, "its data is incomplete");
  });
}
