import { assertEquals } from "@std/assert";
import { describeOwners, describeRing } from "../../../../../conf/cli/status/describe.ts";
import { cutTopology, orderedTopology, owner, topology } from "../../../../support/admin_bodies.ts";

Deno.test("describeRing() shows each node below its rack and datacenter", () => {
  assertEquals(describeRing(topology), [
    "2 datacenters, 3 racks, 4 nodes: 2 NORMAL, 1 DOWN, 1 STANDBY",
    "hash: murmur, hash tag: {}, topology version: 7",
    "replication: leaderless",
    "",
    "dc1",
    "  rack1",
    "    10.0.1.1:8101  NORMAL   owns  50.00%  token 0                       <- queried node",
    "    10.0.1.2:8101  DOWN     owns  50.00%  token 2147483648              missed 1,234 writes; connection refused",
    "  rack2",
    "    10.0.2.1:8101  NORMAL   owns 100.00%  tokens 1, 2, 3, 4 and 2 more",
    "",
    "dc2",
    "  rack1",
    "    10.1.1.1:8101  STANDBY  owns   0.00%  no tokens",
  ]);
});

Deno.test("describeRing() shows primaries, and replicas that are behind, with ordered replication", () => {
  assertEquals(describeRing(orderedTopology).slice(2), [
    "replication: ordered, 2 shards: 1 without a primary, 1 without a majority",
    "",
    "dc1",
    "  rack1",
    "    10.0.1.1:8101  NORMAL   owns  50.00%  token 0                       <- queried node  primary of 2 shards",
    "    10.0.1.2:8101  DOWN     owns  50.00%  token 2147483648              1,234 entries behind (12 s); connection refused",
    "  rack2",
    "    10.0.2.1:8101  NORMAL   owns 100.00%  tokens 1, 2, 3, 4 and 2 more  copying keys: 5,000 of 17,000",
    "",
    "dc2",
    "  rack1",
    "    10.1.1.1:8101  STANDBY  owns   0.00%  no tokens",
  ]);
});

Deno.test("describeRing() says what operators should know", () => {
  const lines = describeRing(cutTopology);
  assertEquals(lines.slice(2, 7), [
    "replication: ordered, 2 shards: 1 can't be reached",
    "",
    "dc2 can't be reached; 1,200 writes wait (1 m 10 s)",
    "",
    "dc1",
  ]);
  assertEquals(
    lines.at(-1),
    "    10.1.1.1:8101  DOWN    owns   0.00%  no tokens                     dc2 can't be reached",
  );
});

Deno.test("describeRing() shows the name of a node if it isn't the host, without control characters", () => {
  const node = {
    name: "a\x1b[2J",
    host: "::1",
    port: 1,
    tokens: ["9"],
    ownership_percent: 100,
    state: "READ_ONLY",
    problem: "can't serve writes: \x1b[2J",
    missed_writes: 1,
    replicas: null,
    self: true,
  };
  const datacenters = [{ name: "d", racks: [{ name: "r", nodes: [node] }] }];
  assertEquals(describeRing({ version: 1, hash: "md5", hash_tag: null, datacenters, placements: null, notices: [] }), [
    "1 datacenter, 1 rack, 1 node: 1 READ_ONLY",
    "hash: md5, hash tag: none, topology version: 1",
    "",
    "d",
    "  r",
    "    a?[2J [::1]:1  READ_ONLY  owns 100.00%  token 9  <- queried node  missed 1 write; can't serve writes: ?[2J",
  ]);
});

Deno.test("describeOwners() shows the replicas of a key in the order in which reads use them", () => {
  assertEquals(describeOwners(owner), [
    'key "city{\\"x\\"}" has the token 1893212 (from the hash tag "\\"x\\"")',
    "",
    "DATACENTER  RACK   NODE           TOKEN  STATE",
    "dc1         rack1  10.0.1.1:8101      0  NORMAL   <- queried node",
    "dc1         rack2  10.0.2.1:8101      1  NORMAL",
    "dc2         rack1  10.1.1.1:8101      0  STANDBY",
    "",
    "Reads use, in this order: 10.0.1.1:8101, 10.0.2.1:8101.",
    "murmur of the key's hash tag is 1893212.",
  ]);
  const failing = { ...owner, read_problem: "Dynomite: read needs 2 of 2 racks", write_problem: "Storage: OOM" };
  assertEquals(describeOwners(failing).slice(7, 9), [
    "Reads fail: Dynomite: read needs 2 of 2 racks.",
    "Writes fail: Storage: OOM.",
  ]);
  const homed = describeOwners({ ...failing, where: "Requests run in eu.", remedy: "Start eu." });
  assertEquals([homed[1], homed[10]], ["Requests run in eu.", "Start eu."]);
  const ordered = { ...owner, owners: owner.owners.map((node, i) => ({ ...node, primary: i < 2 })) };
  assertEquals(describeOwners(ordered).slice(3, 6), [
    "dc1         rack1  10.0.1.1:8101      0  NORMAL   primary  <- queried node",
    "dc1         rack2  10.0.2.1:8101      1  NORMAL   primary",
    "dc2         rack1  10.1.1.1:8101      0  STANDBY",
  ]);
  const here = owner.owners.map((node, i) => ({
    ...node,
    name: "h",
    host: "h",
    port: i,
    state: i === 1 ? "DOWN" : "NORMAL",
  }));
  const reads = describeOwners({
    ...owner,
    owners: here.map((node) => ({ ...node, port: node.port + 1 })),
    reads: ["h", "h", "h"],
  });
  assertEquals(reads.at(-2), "Reads use, in this order: h:1, h:3, h:2.");
});
