import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Kinds } from "../../../../../core/contracts/node_state.ts";
import { type Replica, SendFlags } from "../../../../../core/contracts/replica.ts";
import {
  firstUp,
  planQuorumRead,
  planWrite,
  Reach,
  ReplicaPlan,
} from "../../../../../core/coordinator/quorum/replica_plan.ts";
import type { ReplicaSet } from "../../../../../core/ring/replica_set.ts";

const { One, Quorum, SafeQuorum, EachSafeQuorum } = Consistency;

/** Three local racks with the owners 0 to 2, two in another datacenter with 3 and 4, one in a third with 5. */
const replicaSet: ReplicaSet = { id: 0, local: [0, 1, 2], remote: [[3, 4], [5]], nearest: [0, 1, 2, 3, 4, 5] };

/**
 * Nodes with their votes (`-` for none, `>` for a replica that forwards), the replies that each vote needs, and the
 * preferred target.
 */
function show(plan: ReplicaPlan): string {
  const targets = Array.from({ length: plan.count }, (_, i) => {
    const vote = plan.votes[i]! < 0 ? "-" : `:${plan.votes[i]}`;
    return `${plan.nodes[i]}${plan.flags[i] === SendFlags.Forward ? ">" : vote}`;
  });
  return `${targets.join(" ")} need ${plan.required.subarray(0, plan.voteCount).join()}, prefer ${plan.preferred}`;
}
function write(
  level: Consistency,
  { down = [], reach = Reach.Cluster }: { down?: number[]; reach?: Reach } = {},
): string {
  const replicas: Replica[] = replicaSet.nearest.map((i) => ({ name: `${i}`, up: !down.includes(i), send() {} }));
  const plan = new ReplicaPlan();
  planWrite(replicaSet, replicas, level, reach, plan);
  return show(plan);
}
function read(level: Consistency): string {
  const plan = new ReplicaPlan();
  planQuorumRead(replicaSet, level, plan);
  return show(plan);
}

Deno.test("planQuorumRead() sends a read to the replicas that vote", () => {
  assertEquals(read(Quorum), "0:0 1:0 2:0 need 2, prefer 0");
  assertEquals(read(SafeQuorum), "0:0 1:0 2:0 need 2, prefer 0");
  assertEquals(read(EachSafeQuorum), "0:0 1:0 2:0 3:1 4:1 5:2 need 2,2,1, prefer 0");
});

Deno.test("planWrite() sends a write to every local rack, and to one rack of each other datacenter, which forwards it", () => {
  for (const level of [One, Quorum, SafeQuorum]) assertEquals(write(level), "0:0 1:0 2:0 3> 5> need 2, prefer 0");
});

Deno.test("planWrite() sends a write directly to every rack if each datacenter votes", () => {
  assertEquals(write(EachSafeQuorum), "0:0 1:0 2:0 3:1 4:1 5:2 need 2,2,1, prefer 0");
});

Deno.test("planWrite() prefers a replica that is up, and has another rack forward if the preferred one is down", () => {
  assertEquals(write(One, { down: [0, 3] }), "0:0 1:0 2:0 4> 5> need 2, prefer 1");
});

Deno.test("planWrite() counts failovers and unreachable datacenters", () => {
  const plan = new ReplicaPlan();
  const replicas: Replica[] = replicaSet.nearest.map((i) => ({ name: `${i}`, up: i < 3 || i === 4, send() {} }));
  planWrite(replicaSet, replicas, One, Reach.Cluster, plan);
  assertEquals([plan.failovers, plan.unreachable], [1, 1]);
});

Deno.test("planWrite() keeps to the reach of a write", () => {
  assertEquals(write(One, { reach: Reach.Datacenter }), "0:0 1:0 2:0 need 2, prefer 0");
  assertEquals(write(One, { reach: Reach.EachRack }), "0:0 1:0 2:0 3- 4- 5- need 2, prefer 0");
});

Deno.test("ReplicaPlan grows with the number of racks, and can be used again", () => {
  const plan = new ReplicaPlan();
  const local = Array.from({ length: 40 }, (_, i) => i);
  const remote = Array.from({ length: 9 }, (_, i) => [40 + i]);
  const replicas = Array.from({ length: 49 }, (_, i) => ({ name: `${i}`, up: true, send() {} }));
  const wide = { id: 0, local, remote, nearest: [...local, ...remote.flat()] };
  planWrite(wide, replicas, EachSafeQuorum, Reach.Cluster, plan);
  assertEquals([plan.count, plan.voteCount, plan.required[0], plan.votes[48]], [49, 10, 21, 9]);
  planQuorumRead(replicaSet, Quorum, plan);
  assertEquals(show(plan), read(Quorum));
});

Deno.test("firstUp() prefers a replica that doesn't avoid the request, then one that is up, then the first", () => {
  const replica = (up: boolean, avoid?: Kinds): Replica => ({
    name: "",
    up,
    ...(avoid === undefined ? {} : { avoid }),
    send() {},
  });
  const first = (kind: Kinds, ...replicas: Replica[]) => firstUp([...replicas.keys()], replicas, kind);
  const { Reads, Writes, All, None } = Kinds;
  assertEquals(first(Reads, replica(true, Reads), replica(true, Writes), replica(true)), 1);
  assertEquals(first(Writes, replica(true, Reads), replica(true, Writes)), 0);
  assertEquals(first(Writes, replica(true, All), replica(false, None), replica(true, None)), 2);
  assertEquals(first(Reads, replica(false), replica(true, All), replica(true, Reads)), 1);
  assertEquals(first(Reads, replica(true, All), replica(true, All)), 0);
  assertEquals(first(Reads, replica(false), replica(false, All)), 0);
  // From an index on; the last one has none behind it.
  const three = [replica(true), replica(true, Reads), replica(false)];
  assertEquals([firstUp([0, 1, 2], three, Reads, 1), firstUp([0, 1, 2], three, Reads, 2)], [1, 0]);
});
