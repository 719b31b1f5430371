/** A request at `dc_one` runs on both sides of a partition within a datacenter, and another datacenter gets both. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;

for (const datacenter of [0, 1]) {
  Deno.test(`an increment that two primaries of datacenter ${datacenter} have run counts once`, () => {
    const topology = { datacenters: 2, racks: 2, level: Consistency.One, storage: "file" } as const;
    const cluster = new Cluster(1, { ...settingsOf(1), ...topology, hasShortLogs: false });
    const { network, nodes } = cluster;
    const run = (ms: number) => network.clock.advance(ms);
    const replicas = cluster.replicaSets.map((logs) => logs[REPLICA_SET]!.replicas);
    const values = (ids: readonly number[]) =>
      ids.map((id) => cluster.datastoreOf(id).storedOf(REPLICA_SET).data.get("counter"));
    for (const id of cluster.ids) cluster.start(id);
    run(1000);

    // The primary gets the request, but neither its reply nor its entry arrives.
    const [primary, follower] = replicas[datacenter] as [number, number];
    const others = cluster.ids.filter((id) => id !== primary);
    for (const id of others) network.cut(primary, id);
    const command = { name: "incr", key: "counter" } as const;
    cluster.event(follower, () => nodes.get(follower)!.submit(REPLICA_SET, command, Consistency.One, () => {}));
    run(10);
    for (const id of others) network.cut(id, primary);
    run(1000);
    // With the longer log, it will be the primary again.
    for (let i = 0; i < 10; i++) {
      cluster.event(
        primary,
        () => nodes.get(primary)!.submit(REPLICA_SET, { ...command, key: "other" }, Consistency.One, () => {}),
      );
    }
    run(500);
    assertEquals(values(replicas.flat()), [1, 1, 1, 1]);

    for (const id of others) {
      network.heal(primary, id);
      network.heal(id, primary);
    }
    for (let ms = 0; ms < 5000; ms += 10) {
      run(10);
      assertEquals(values(replicas.flat()), [1, 1, 1, 1], `${ms} ms after the partition`);
    }
  });
}
