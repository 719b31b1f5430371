/** Restarts in an order that random faults seldom have. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import type { Command, Reply } from "./data.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;

Deno.test("a key that was deleted during a cut is deleted everywhere, also after a restart of all its replicas", () => {
  const settings = {
    ...settingsOf(1),
    datacenters: 2,
    racks: 2,
    level: Consistency.Quorum,
    storage: "datastore",
    hasJournal: true,
    hasShortLogs: false,
  } as const;
  const cluster = new Cluster(1, settings);
  const { network, ids, replicaSets, nodes } = cluster;
  const run = (ms: number) => network.clock.advance(ms);
  const call = (command: Command) => {
    let reply: Reply | undefined;
    nodes.get(0)!.submit(REPLICA_SET, command, settings.level, (value) => reply = value);
    run(500);
    return reply;
  };
  const [here, there] = replicaSets.map((logs) => logs[REPLICA_SET]!.replicas);
  const values = () =>
    [...here!, ...there!].map((id) => cluster.datastoreOf(id).storedOf(REPLICA_SET).data.get("word"));
  const links = cluster.nodesIn(0).flatMap((a) => cluster.nodesIn(1).flatMap((b) => [[a, b], [b, a]] as const));

  for (const id of ids) cluster.start(id);
  run(1000);
  assertEquals(call({ name: "set", key: "word", value: "x" }), "OK");
  assertEquals(values(), ["x", "x", "x", "x"]);
  for (const [from, to] of links) network.cut(from, to);
  assertEquals(call({ name: "del", key: "word" }), 1);
  // A restarted replica gets the last entry again.
  for (const count of [1, 2]) assertEquals(call({ name: "incr", key: "counter" }), count);
  for (const id of here!) {
    cluster.crash(id, false);
    run(1000);
    cluster.start(id);
    run(1000);
  }
  for (const [from, to] of links) network.heal(from, to);
  run(2000);
  assertEquals(values(), [undefined, undefined, undefined, undefined]);
});
