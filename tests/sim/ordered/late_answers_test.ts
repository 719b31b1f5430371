/** What was begun long ago, or on an earlier connection, ends after the situation has changed. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { LogMemory } from "../../../core/replication/log/log_memory.ts";
import { RoleKind } from "../../../core/replication/replica/base/role.ts";
import { Cluster } from "./cluster.ts";
import { type Command, countOf } from "./data.ts";
import { type Settings, settingsOf } from "./settings.ts";

const REPLICA_SET = 0;
const PRIMARY = 0;

function start(settings: Partial<Settings> = {}) {
  const topology = { datacenters: 1, racks: 3, storage: "datastore", hasMovingPrimaries: false } as const;
  const cluster = new Cluster(1, { ...settingsOf(1), ...topology, hasSlowDatastores: false, ...settings });
  const { network, nodes } = cluster;
  const run = (ms: number) => network.clock.advance(ms);
  const replies: unknown[] = [];
  const command = { name: "incr", key: "counter" } as const;
  const increment = (id: number) =>
    cluster.event(id, () => nodes.get(id)!.submit(REPLICA_SET, command, Consistency.Quorum, (r) => replies.push(r)));
  const counters = () => [0, 1, 2].map((id) => cluster.datastoreOf(id).storedOf(REPLICA_SET).data.get("counter"));
  for (const id of cluster.ids) cluster.start(id);
  run(2000);
  assert(nodes.get(PRIMARY)!.replicaOf(REPLICA_SET).isPrimary);
  return { cluster, network, nodes, run, increment, replies, counters };
}

Deno.test("a replica joins again if its connection is replaced while its datastore applies the catch-up", () => {
  const { cluster, network, nodes, run, increment, counters } = start();
  const [datastore, replica] = [cluster.datastoreOf(2), nodes.get(2)!.replicaOf(REPLICA_SET)];
  datastore.state = "working";
  for (let i = 0; i < 2; i++) {
    network.reset(PRIMARY, 2);
    run(100);
    assertEquals([replica.role.kind, replica.datastore.isBusy], [RoleKind.Joining, true]);
  }
  datastore.state = "ready";
  cluster.event(2, () => datastore.answer());
  increment(PRIMARY);
  run(2000);
  assertEquals(counters(), [1, 1, 1]);
});

Deno.test("a replica keeps its divergent entries while it joins, although its logs lack memory", () => {
  const { cluster, network, nodes, run, increment, counters } = start();
  const { log, role } = nodes.get(PRIMARY)!.replicaOf(REPLICA_SET);
  const links = cluster.ids.slice(1).flatMap((id) => [[PRIMARY, id], [id, PRIMARY]] as const);
  for (const [from, to] of links) network.cut(from, to);
  increment(PRIMARY);
  run(5000);
  for (let i = 0; i < 3; i++) increment(1);
  run(100);
  cluster.datastoreOf(PRIMARY).state = "working";
  for (const [from, to] of links) network.heal(from, to);
  run(200);
  assertEquals([role.kind, counters()], [RoleKind.Joining, [1, 3, 3]]);
  const trim = () => Object.assign(new LogMemory(0, Infinity), { bytes: 1 }).trim([log]);
  trim();
  cluster.datastoreOf(PRIMARY).state = "ready";
  cluster.event(PRIMARY, () => cluster.datastoreOf(PRIMARY).answer());
  run(1);
  trim();
  assertEquals([log.after, counters()], [log.end, [3, 3, 3]]);
});

for (const then of ["starts again", "misses more than the log has", "loses its link during the copy"] as const) {
  Deno.test(`a replica gets an expired key again if it is killed before its server's report, and ${then}`, () => {
    const { cluster, network, nodes, run } = start({ hasExpiry: true, hasJournal: true, hasSlowDatastores: true });
    const write = (...commands: Command[]) => {
      for (const command of commands) {
        cluster.event(PRIMARY, () => nodes.get(PRIMARY)!.submit(REPLICA_SET, command, Consistency.Quorum, () => {}));
      }
      run(30);
    };
    const logOf = (id: number) => nodes.get(id)!.replicaOf(REPLICA_SET).log;
    const data = [0, 1, 2].map((id) => cluster.datastoreOf(id).storedOf(REPLICA_SET).data);
    // Too many for the first message of a catch-up.
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
    const counts = () => data.map((values) => keys.reduce((sum, key) => sum + countOf(values.get(key))!, 0));
    write(...keys.map((key) => ({ name: "lease", key, lease: { count: 1, expiresAt: network.now + 400 } } as const)));
    data[2]!.clear();
    write(...keys.map((key) => ({ name: "use", key } as const)));
    write(...keys.map((key) => ({ name: "extend", key, expiresAt: 1_000_000 } as const)));
    // Then the journal no longer names the keys.
    for (let i = 0; i < 3; i++) write({ name: "incr", key: "counter" });
    cluster.crash(2, false);
    assertEquals(counts(), [40, 40, 20]);
    if (then === "misses more than the log has") {
      for (let i = 0; i < 40; i++) write({ name: "incr", key: "counter" });
      logOf(PRIMARY).drop(logOf(PRIMARY).end - 30);
    }
    cluster.start(2);
    if (then === "loses its link during the copy") {
      const { catchUp } = nodes.get(2)!.replicaOf(REPLICA_SET);
      catchUp.onCopy = () => {};
      run(500);
      assert(logOf(2).isCopying);
      Reflect.deleteProperty(catchUp, "onCopy");
      network.reset(PRIMARY, 2);
    }
    run(2000);
    assertEquals(counts(), [40, 40, 40]);
  });
}

for (const isForgotten of [false, true]) {
  const log = isForgotten ? "has forgotten" : "has";
  Deno.test(`a write that is sent again after a long wait isn't repeated by a log that ${log} it`, () => {
    const { cluster, network, nodes, run, increment, replies, counters } = start();
    // It has no replica.
    const { runningLogs } = nodes.get(4)!;
    const coordinator = runningLogs.table.coordinatorOf(REPLICA_SET)!;
    // The reply is behind a large message, which takes three timeouts and never arrives.
    coordinator.onReplies = () => {};
    increment(4);
    for (let ms = 0; ms < 3 * runningLogs.node.timings.requestTimeout; ms += 50) {
      cluster.event(4, () => coordinator.onBusy());
      run(50);
    }
    assertEquals([replies, counters()], [[], [1, 1, 1]]);
    const { log } = nodes.get(PRIMARY)!.replicaOf(REPLICA_SET);
    if (isForgotten) log.replaceAfter(log.end, log.baseAtEnd);
    network.reset(PRIMARY, 4);
    run(500);
    assertEquals([replies, counters()], [[isForgotten ? undefined : 1], [1, 1, 1]]);
  });
}
