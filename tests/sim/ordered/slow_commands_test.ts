/** The datastore of a primary works on a command for longer than the timeouts of the logs. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import type { Reply } from "./data.ts";
import { TIMINGS } from "./node.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;

for (const state of ["working", "frozen"] as const) {
  Deno.test(`a primary is ${state === "frozen" ? "" : "not "}replaced while its datastore is ${state}`, () => {
    const topology = { datacenters: 1, racks: 3, level: Consistency.Quorum, storage: "datastore" } as const;
    const settings = { ...settingsOf(2), ...topology, hasJournal: true, hasShortLogs: false, hasSlowDatastores: true };
    const cluster = new Cluster(1, settings);
    const { network, nodes } = cluster;
    const run = (ms: number) => network.clock.advance(ms);
    for (const id of cluster.ids) cluster.start(id);
    run(1000);
    const { replicas } = cluster.replicaSets[0]![REPLICA_SET]!;
    const primaries = () => replicas.filter((id) => nodes.get(id)!.replicaOf(REPLICA_SET).isPrimary);
    const [before] = primaries();
    const increment = (node: number, replies: (Reply | undefined)[]) =>
      nodes.get(node)!.submit(REPLICA_SET, { name: "incr", key: "counter" }, Consistency.Quorum, (reply) => {
        replies.push(reply);
      });
    const replies: (Reply | undefined)[] = [];
    const datastore = cluster.datastoreOf(before!);
    datastore.state = state;
    for (const id of replicas) increment(id, replies);
    run(4 * TIMINGS.primaryTimeout);
    assertEquals(replies.length > 0, state === "frozen");
    assertEquals(primaries().includes(before!), state === "working");
    if (state === "working") {
      // To log what a long script has changed takes long, too.
      network.freeze(before!);
      run(1.5 * TIMINGS.primaryTimeout);
      assertEquals(primaries(), [before]);
      network.thaw(before!);
    }
    datastore.state = "ready";
    cluster.event(before!, () => datastore.answer());
    run(1000);
    assertEquals(replies.toSorted(), [1, 2, 3]);
    increment(before!, replies);
    run(1000);
    assert(replies.includes(4), "each request was run once");
  });
}

Deno.test("a long pipeline is sent once more after a takeover, and its requests don't wait for each other", () => {
  const topology = { datacenters: 1, racks: 3, level: Consistency.Quorum, storage: "datastore" } as const;
  const plain = { hasShortLogs: false, hasLargeValues: false, hasExpiry: false };
  const settings = { ...settingsOf(2), ...topology, ...plain, hasJournal: true, hasSlowDatastores: true };
  const cluster = new Cluster(1, settings);
  const { network, nodes } = cluster;
  for (const id of cluster.ids) cluster.start(id);
  network.clock.advanceTo(1000);
  const { replicas } = cluster.replicaSets[0]![REPLICA_SET]!;
  const primary = replicas.find((id) => nodes.get(id)!.replicaOf(REPLICA_SET).isPrimary)!;
  const node = nodes.get(replicas.at(-1)!)!;
  cluster.datastoreOf(primary).state = "frozen";
  const replies: (Reply | undefined)[] = [];
  const count = 3000;
  for (let i = 0; i < count; i++) {
    node.submit(REPLICA_SET, { name: "incr", key: "counter" }, Consistency.Quorum, (reply) => replies[i] = reply);
  }
  network.clock.advance(2 * TIMINGS.primaryTimeout);
  assertEquals(replies, Array.from({ length: count }, (_, i) => i + 1));
});
