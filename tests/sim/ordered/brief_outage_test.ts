/** The primary loses its datastore, and has it again before the other replicas have elected a new primary. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;
const PRIMARY = 0;

/** Returns the nodes whose writes fail afterwards. */
function interruptDatastore(seed: number, level: Consistency): readonly number[] {
  const topology = { datacenters: 1, racks: 3, level, storage: "datastore", hasMovingPrimaries: false } as const;
  const cluster = new Cluster(seed, { ...settingsOf(1), ...topology, hasSlowDatastores: false });
  const { network, nodes, ids } = cluster;
  const run = (ms: number) => network.clock.advance(ms);
  const increment = (id: number, done: (reply: unknown) => void) =>
    cluster.event(id, () => nodes.get(id)!.submit(REPLICA_SET, { name: "incr", key: "counter" }, level, done));
  for (const id of ids) cluster.start(id);
  run(2000);
  assertEquals(nodes.get(PRIMARY)!.replicaOf(REPLICA_SET).isPrimary, true);

  const datastore = cluster.datastoreOf(PRIMARY);
  datastore.kill();
  // The answer to a read that was in flight: its follower doesn't know yet that the primary has stepped down.
  const node = nodes.get(PRIMARY)!;
  const id = node.runningLogs.node.nextRequestId();
  const message = { type: "reply", id, attempt: 1, outcome: { type: "retry" }, primary: PRIMARY } as const;
  cluster.event(PRIMARY, () => node.receive(1, { replicaSet: REPLICA_SET, message }));
  datastore.state = "ready";
  cluster.event(PRIMARY, () => datastore.answer());
  run(1000);

  const failing = new Set(ids);
  for (const id of ids) increment(id, (reply) => void (reply !== undefined && failing.delete(id)));
  run(1000);
  return [...failing];
}

Deno.test("a replica that has stepped down doesn't believe a follower that still names it as the primary", () => {
  for (const level of [Consistency.One, Consistency.Quorum]) {
    for (let seed = 1; seed <= 3; seed++) assertEquals(interruptDatastore(seed, level), [], `seed ${seed}`);
  }
});
