import { assertEquals } from "@std/assert";
import { ReadSharing } from "../../../../../../core/replication/replica/eviction/read_sharing.ts";
import { FakeRange, FakeReplica } from "./fakes.ts";

const keys = Uint8Array.of(1);

/** Node 3 is a learner, 4 and 5 are in one other datacenter, and 6 in another. */
function setUp() {
  const [replica, range] = [new FakeReplica(), new FakeRange()];
  replica.replicaSet.learners.push(3);
  replica.replicaSet.remote.push({ peer: 4, datacenter: 1 }, { peer: 5, datacenter: 1 }, { peer: 6, datacenter: 2 });
  range.reads = keys;
  const receivers = () => replica.sent.splice(0).map(([peer]) => peer);
  return { replica, range, sharing: new ReadSharing(replica, range), receivers };
}

Deno.test("ReadSharing tells its own datacenter, and one usable replica of each other one", () => {
  const { replica, range, sharing, receivers } = setUp();
  sharing.send();
  assertEquals(receivers(), [1, 2, 3, 4, 6]);
  replica.down.add(4);
  replica.unsentBytes.set(2, 5 << 20);
  sharing.send();
  assertEquals(receivers(), [1, 3, 5, 6]);
  range.reads = new Uint8Array(0);
  sharing.send();
  assertEquals(receivers(), []);
});

Deno.test("ReadSharing passes on only the reads of other datacenters", () => {
  const { range, sharing, receivers } = setUp();
  sharing.receive(1, { type: "reads", keys });
  assertEquals(receivers(), []);
  sharing.receive(5, { type: "reads", keys });
  assertEquals(receivers(), [1, 2, 3]);
  assertEquals(range.counted, [keys, keys]);
});
