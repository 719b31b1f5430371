import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Kinds } from "../../../../../core/contracts/node_state.ts";
import type { Replica } from "../../../../../core/contracts/replica.ts";
import { findClientOutage } from "../../../../../core/coordinator/quorum/availability.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import type { ReplicaSet } from "../../../../../core/ring/replica_set.ts";

const [none, reads, writes, all] = [Kinds.None, Kinds.Reads, Kinds.Writes, Kinds.All];

/** Replica i can't serve requests of the kinds `outages[i]`. */
function replicasWith(...outages: readonly Kinds[]): Replica[] {
  return outages.map((kinds, i) => ({
    name: `node${i}`,
    up: true,
    send() {},
    outage: kinds === none
      ? undefined
      : { kinds, failure: new Failure(FailureKind.NotConnected, "Peer", `node${i} is down`) },
  }));
}

const replicaSet = (local: readonly number[], ...remote: readonly (readonly number[])[]): ReplicaSet => ({
  id: 0,
  local,
  remote,
  nearest: [...local, ...remote.flat()],
});

const { One, Quorum, EachSafeQuorum } = Consistency;

function outageOf(
  replicaSets: readonly ReplicaSet[],
  replicas: readonly Replica[],
  level: Consistency,
  hasLogs = false,
) {
  const outage = findClientOutage(replicaSets, replicas, { read: level, write: level }, hasLogs);
  return outage && [outage.kinds, String(outage.failure)];
}

Deno.test("findClientOutage() needs one replica at DC_ONE, and a majority at the other levels", () => {
  const three = [replicaSet([0, 1, 2])];
  assertEquals(outageOf(three, replicasWith(all, all, none), One), undefined);
  assertEquals(outageOf(three, replicasWith(all, none, none), Quorum), undefined);
  assertEquals(outageOf(three, replicasWith(all, all, none), Quorum), [
    all,
    "Dynomite: read needs 2 of 3 racks, 1 can serve: node0 is down, node1 is down",
  ]);
  assertEquals(outageOf(three, replicasWith(writes, writes, none), Quorum)![0], writes);
  assertEquals(outageOf(three, replicasWith(reads, all, writes), Quorum)![0], all);
  assertEquals(outageOf(three, replicasWith(reads, reads, reads), One)![0], reads);
});

Deno.test("findClientOutage() counts other datacenters at DC_ONE and DC_EACH_SAFE_QUORUM", () => {
  const two = [replicaSet([0], [1])];
  assertEquals(outageOf(two, replicasWith(all, none), One), undefined);
  assertEquals(outageOf(two, replicasWith(none, all), Quorum), undefined);
  assertEquals(outageOf(two, replicasWith(none, all), EachSafeQuorum), [all, "Peer: node1 is down"]);
});

Deno.test("findClientOutage() counts no other datacenter at DC_ONE if there are logs", () => {
  const replicas = replicasWith(all, none);
  assertEquals(outageOf([replicaSet([0], [1])], replicas, One), undefined);
  assertEquals(outageOf([replicaSet([0], [1])], replicas, One, true)?.[0], all);
});

Deno.test("findClientOutage() is undefined as long as one key can be served", () => {
  assertEquals(outageOf([replicaSet([0]), replicaSet([1])], replicasWith(all, none), One), undefined);
  assertEquals(outageOf([replicaSet([0]), replicaSet([1])], replicasWith(all, all), One), [all, "Peer: node0 is down"]);
});

Deno.test("findClientOutage() also has replicas that are down without an outage, and keys without an owner", () => {
  const down = { name: "embedded", up: false, send() {} };
  assertEquals(outageOf([replicaSet([0])], [down], One), [all, "Dynomite: embedded is down"]);
  for (const level of [One, Quorum]) {
    assertEquals(outageOf([replicaSet([])], [down], level), [all, "Dynomite: No node owns any token"]);
  }
});
