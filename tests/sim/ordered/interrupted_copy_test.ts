/** An empty replica gets all keys, and its links are cut again and again meanwhile. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;
const KEYS = 400;

Deno.test("an interrupted copy goes on where it was, also after a takeover, and counts as complete only at its end", () => {
  const topology = { datacenters: 1, racks: 3, level: Consistency.Quorum, storage: "memory" } as const;
  const settings = { ...settingsOf(1), ...topology, hasShortLogs: false, hasLargeValues: false, isStorm: false };
  const cluster = new Cluster(1, settings);
  const { network, nodes } = cluster;
  const replicas = cluster.replicaSets[0]![REPLICA_SET]!.replicas;
  const run = (ms: number) => network.clock.advance(ms);
  const write = (key: string, value: string) =>
    nodes.get(replicas[0]!)!.submit(REPLICA_SET, { name: "set", key, value }, Consistency.Quorum, () => {});
  for (const id of cluster.ids) cluster.start(id);
  run(1000);
  for (let i = 0; i < KEYS; i++) write(`key${i}`, `value${i}`);
  run(1000);

  const empty = replicas[2]!;
  cluster.crash(empty, false);
  run(500);
  cluster.start(empty);
  const keyCount = () => cluster.datastoreOf(empty).storedOf(REPLICA_SET).data.size;
  const copied = () => replicas.reduce((sum, id) => sum + nodes.get(id)!.runningLogs.node.counters.keysCopied, 0);
  const before = copied();
  let cuts = 0;
  for (let i = 0; keyCount() < KEYS; i++) {
    assert(i < 100, `${keyCount()} of ${KEYS} keys arrived`);
    run(12);
    assert(keyCount() === KEYS || nodes.get(empty)!.replicaOf(REPLICA_SET).log.isCopying);
    // Another replica takes over from the primary, which is cut off as well.
    const cutOff = i % 5 === 4 ? replicas[0]! : empty;
    for (const other of replicas) {
      if (other === cutOff) continue;
      network.cut(cutOff, other);
      network.cut(other, cutOff);
    }
    // A key that the copy already has changes meanwhile.
    write("key0", `changed${i}`);
    run(400);
    for (const other of replicas) {
      if (other === cutOff) continue;
      network.heal(cutOff, other);
      network.heal(other, cutOff);
    }
    cuts++;
  }
  run(3000);
  const [first, ...others] = replicas.map((id) => [...cluster.datastoreOf(id).storedOf(REPLICA_SET).data].sort());
  for (const other of others) assertEquals(other, first);
  assertEquals(first!.length, KEYS);
  assert(cuts > 4, `only ${cuts} cuts`);
  // Each cut costs the keys that were on their way, and those that changed.
  assert(copied() - before < 1.5 * KEYS, `${copied() - before} keys were copied after ${cuts} cuts`);
});
