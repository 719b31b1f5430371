/** What the planner decides for each kind of request, consistency level and state of the replicas. */
import { assertEquals, assertMatch } from "@std/assert";
import { Kinds } from "../../../../core/contracts/node_state.ts";
import { type Replica, SendFlags } from "../../../../core/contracts/replica.ts";
import { createClusterView } from "../../../../core/coordinator/cluster_view.ts";
import { Action, Plan, Planner } from "../../../../core/coordinator/planner.ts";
import { NO_VOTE } from "../../../../core/coordinator/quorum/replica_plan.ts";
import { nextCursor, scanSteps } from "../../../../core/coordinator/scan.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { type Request, Scope } from "../../../../core/pipeline/request.ts";
import { hashByName } from "../../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { buildTopology } from "../../../../core/ring/topology.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

const { One, Quorum, SafeQuorum, EachSafeQuorum } = Consistency;
const protocol = new RedisProtocol();
const partitioner = new Partitioner(hashByName.murmur);
const half = 2 ** 31;

/** A node in each of these places. The first is the local one. */
function topologyOf(...places: readonly (readonly [datacenter: string, rack: string, token: number])[]) {
  const nodes = places.map(([datacenter, rack, token], i) => {
    const name = `${datacenter}${rack}${i}`;
    return { name, host: name, port: 8101, rack, datacenter, tokens: [token] };
  });
  return buildTopology(1, nodes[0]!, nodes.slice(1));
}
const oneNode = topologyOf(["dc1", "a", 0]);
/** Three racks in dc1, with nodes 0 to 2, and two in dc2 with nodes 3 and 4. */
const fiveRacks = topologyOf(["dc1", "a", 0], ["dc1", "b", 0], ["dc1", "c", 0], ["dc2", "a", 0], ["dc2", "b", 0]);
/** Two racks whose two nodes each have half of the keys: 0 and 1, 2 and 3. */
const partitioned = topologyOf(["dc1", "a", 0], ["dc1", "a", half], ["dc1", "b", 0], ["dc1", "b", half]);

interface Options {
  readonly topology?: typeof oneNode;
  readonly read?: Consistency;
  readonly write?: Consistency;
  readonly down?: readonly number[];
  readonly legacy?: readonly number[];
  /** Nodes whose clients may be subscribed. */
  readonly concerned?: readonly number[];
  readonly change?: (request: Request) => void;
  readonly authenticated?: boolean;
}

/**
 * Plans a request, and describes the plan: `one 0 of 0 1 2` (replica 0, with 1 and 2 to fall back on), `several 0 1 2
 * 3>` (`>` if a replica forwards the request, `-` if its reply isn't awaited), `split 0 1 0` (the part of each key).
 */
function planned(words: string, options: Options = {}): string {
  const { topology = fiveRacks, read = One, write = One, down = [], legacy = [], change, authenticated = true } =
    options;
  const { concerned = [] } = options;
  const replicas: Replica[] = topology.nodes.map(({ name }, i) => {
    return {
      name,
      up: !down.includes(i),
      legacy: legacy.includes(i),
      wants: () => concerned.includes(i),
      send() {},
    };
  });
  const cluster = createClusterView(topology, replicas, protocol, replyMemory());
  const planner = new Planner(protocol, partitioner, { read, write });
  const plan = new Plan();
  const request = redisRequest(...words.split(" "));
  change?.(request);
  planner.plan(request, protocol.createSession(authenticated), cluster, plan);
  const flags = plan.flags === SendFlags.None ? "" : `, flags ${plan.flags}`;
  switch (plan.action) {
    case Action.Answer:
      return "answer";
    case Action.One:
      return `one ${plan.candidates[plan.first]} of ${plan.candidates.join(" ")}${flags}`;
    case Action.Several: {
      const { count, nodes, votes, flags: sendFlags } = plan.several;
      const targets = Array.from(
        { length: count },
        (_, i) => `${nodes[i]}${sendFlags[i] === SendFlags.Forward ? ">" : votes[i] === NO_VOTE ? "-" : ""}`,
      );
      return `several ${targets.join(" ")}${flags}`;
    }
    case Action.Notify:
      return `notify ${plan.several.nodes.subarray(0, plan.several.count).join(" ")}`;
    case Action.Split:
      return `split ${plan.partOf.subarray(0, plan.keys.count).join(" ")}`;
    case Action.EachRack:
      return `each rack ${plan.several.nodes.subarray(0, plan.several.count).join(" ")}`;
    case Action.Scan:
      return `scan node ${plan.scan[0]!.node} from ${plan.scan[0]!.cursor}`;
    default:
      return `refuse: ${plan.failure.text}`;
  }
}

const fromDatacenter = (request: Request) => void (request.scope = Scope.Datacenter);
const fromCoordinator = (request: Request) => void (request.scope = Scope.Node);
/** Every copy of a write that others have too fails at once if its replica defers it. */
const several = `flags ${SendFlags.FailIfDeferred}`;

Deno.test("Planner.plan() leaves to the node what it answers itself", () => {
  assertEquals(planned("PING"), "answer");
  assertEquals(planned("MULTI"), "answer");
  assertEquals(planned("NOSUCH"), "answer");
  assertEquals(planned("GET k", { authenticated: false }), "answer");
  assertEquals(planned("PING", { change: fromCoordinator }), "answer");
});

Deno.test("Planner.plan() sends a read at DC_ONE to the nearest replica that is up", () => {
  assertEquals(planned("GET k"), "one 0 of 0 1 2 3 4");
  assertEquals(planned("GET k", { down: [0, 1] }), "one 2 of 0 1 2 3 4");
  assertEquals(planned("GET k", { down: [0, 1, 2, 3, 4] }), "one 0 of 0 1 2 3 4");
});

Deno.test("Planner.plan() sends a read at a quorum level to the replicas that vote", () => {
  assertEquals(planned("GET k", { read: Quorum }), `several 0 1 2, ${several}`);
  assertEquals(planned("GET k", { read: SafeQuorum, down: [1] }), `several 0 1 2, ${several}`);
  assertEquals(planned("GET k", { read: EachSafeQuorum }), `several 0 1 2 3 4, ${several}`);
});

Deno.test("Planner.plan() sends a read of random values to one replica at any level", () => {
  assertEquals(planned("SRANDMEMBER k", { read: Quorum }), "one 0 of 0 1 2 3 4");
});

Deno.test("Planner.plan() sends a write to every rack, and one copy to each other datacenter", () => {
  assertEquals(planned("SET k v"), `several 0 1 2 3>, ${several}`);
  assertEquals(planned("SET k v", { write: Quorum, down: [3] }), `several 0 1 2 4>, ${several}`);
  assertEquals(planned("SET k v", { write: EachSafeQuorum }), `several 0 1 2 3 4, ${several}`);
});

Deno.test("Planner.plan() keeps a request of another datacenter in this one", () => {
  const change = fromDatacenter;
  assertEquals(planned("SET k v", { change, write: Quorum }), `several 0 1 2, ${several}`);
  assertEquals(planned("GET k", { change, read: Quorum, down: [0] }), "one 1 of 0 1 2");
});

Deno.test("Planner.plan() sends what another node has planned to the local data store", () => {
  const options: Options = { change: fromCoordinator, topology: partitioned, write: Quorum };
  for (const words of ["SET k v", "MGET a b c d", "DBSIZE", "SUNION a b c d"]) {
    assertEquals(planned(words, options), "one 0 of 0");
  }
});

Deno.test("Planner.plan() sends a write with one copy to its replica, and waits if that one defers it", () => {
  const topology = oneNode;
  assertEquals(planned("SET k v", { topology, write: Quorum }), "one 0 of 0");
  const change = (request: Request) => void (request.failsIfDeferred = true);
  assertEquals(planned("SET k v", { topology, change }), `one 0 of 0, ${several}`);
});

Deno.test("Planner.plan() requests the first reply format if a C Dynomite node's reply is compared", () => {
  const resp3 = (request: Request) => void (request.replyFormat = 1);
  const options: Options = { change: resp3, read: Quorum };
  const firstFormat = `flags ${SendFlags.FailIfDeferred | SendFlags.FirstReplyFormat}`;
  assertEquals(planned("HGETALL k", { ...options, legacy: [2] }), `several 0 1 2, ${firstFormat}`);
  assertEquals(planned("HGETALL k", { ...options, legacy: [4] }), `several 0 1 2, ${several}`);
  assertEquals(planned("HGETALL k", { change: resp3, legacy: [0, 1, 2] }), "one 0 of 0 1 2 3 4");
});

Deno.test("Planner.plan() splits keys by their owners", () => {
  const topology = partitioned;
  assertEquals([planned("GET a", { topology }), planned("GET e", { topology })], ["one 1 of 1 3", "one 0 of 0 2"]);
  assertEquals(planned("MGET a e b a e", { topology }), "split 0 1 0 0 1");
  assertEquals(planned("MGET a b", { topology }), "one 1 of 1 3");
  assertEquals(planned("MGET a e"), "one 0 of 0 1 2 3 4");
});

Deno.test("Planner.plan() refuses a command whose keys have different owners", () => {
  const topology = partitioned;
  assertMatch(planned("SUNION a e", { topology }), /^refuse: Keys in the request cannot span multiple nodes/);
  assertEquals(planned("SUNION a b", { topology }), "one 1 of 1 3");
  assertEquals(planned("SUNION a e"), "one 0 of 0 1 2 3 4");
  assertMatch(planned("SORT a BY weight_*", { topology }), /^refuse: The request uses undeclared keys on other nodes/);
});

Deno.test("Planner.plan() sends WATCH to the primary of its keys, which keys with several copies don't have", () => {
  const topology = topologyOf(["dc1", "a", 0], ["dc1", "a", half]);
  assertEquals([planned("WATCH a b", { topology }), planned("WATCH e", { topology })], ["one 1 of 1", "one 0 of 0"]);
  assertMatch(planned("WATCH a e", { topology }), /^refuse: Keys in the request cannot span/);
  assertMatch(planned("WATCH a"), /^refuse: The request needs a primary/);
});

Deno.test("Planner.plan() sends commands without a key to whole racks", () => {
  assertEquals(planned("DBSIZE", { topology: partitioned }), "one 0 of 0 1");
  assertEquals(planned("FLUSHALL", { topology: partitioned }), `several 0 1, ${several}`);
  assertEquals(planned("FLUSHALL"), `several 0 1 2 3- 4-, ${several}`);
  assertEquals(planned("FLUSHALL", { topology: oneNode }), "one 0 of 0");
  for (const words of ["SCRIPT KILL", "FUNCTION KILL", "FUNCTION STATS"]) {
    assertEquals(planned(words, { write: Quorum }), "each rack 0 1 2 3 4");
    assertEquals(planned(words, { topology: partitioned, down: [0] }), "each rack 0 1");
    assertEquals(planned(words, { topology: oneNode }), "one 0 of 0");
  }
});

Deno.test("Planner.plan() sends a SCAN to the node that its cursor names", () => {
  const topology = partitioned;
  const up = ({ nodes }: typeof topology) => nodes.map(({ name }) => ({ name, up: true, send() {} }));
  assertEquals(planned("SCAN 0", { topology }), "scan node 0 from 0");
  assertEquals(planned("SCAN 0", { topology, down: [1] }), "scan node 2 from 0");
  const [step] = scanSteps(0n, createClusterView(topology, up(topology), protocol, replyMemory()), true);
  const cursor = nextCursor({ ...step!, nodeInRack: 1 }, 7n);
  assertEquals(planned(`SCAN ${cursor}`, { topology }), "scan node 1 from 7");
  assertEquals(planned(`SCAN ${cursor}`, { topology, down: [1] }), "scan node 3 from 0");
  assertEquals(planned("SCAN 8192", { topology }), "scan node 0 from 0");
  assertMatch(planned("DYNO_SNAPSHOT 8192 1", { topology }), /^refuse: The cursor names no node/);
  assertEquals(planned("SCAN x", { topology }), "one 0 of 0");
});

Deno.test("Planner.plan() sends PUBLISH and PUBSUB to the nodes that they concern", () => {
  assertEquals(planned("PUBLISH a x", { concerned: [0, 2, 4] }), "notify 2 4");
  assertEquals(planned("PUBLISH a x"), "answer");
  assertEquals(planned("PUBSUB CHANNELS", { concerned: [1] }), "notify 1");
  assertEquals(planned("PUBSUB NUMPAT"), "notify ");
  assertEquals(planned("PUBLISH a x", { concerned: [1], change: fromCoordinator }), "answer");
  assertEquals(planned("PUBLISH a x", { concerned: [1], authenticated: false }), "answer");
});

Deno.test("Planner.plan() avoids a replica whose state refuses reads", () => {
  const replicas = fiveRacks.nodes.map(({ name }, i) => ({
    name,
    up: true,
    avoid: i === 0 ? Kinds.Reads : Kinds.None,
    send() {},
  }));
  const cluster = createClusterView(fiveRacks, replicas, protocol, replyMemory());
  const planner = new Planner(protocol, partitioner, { read: One, write: One });
  const plan = new Plan();
  planner.plan(redisRequest("GET", "k"), protocol.createSession(true), cluster, plan);
  assertEquals([plan.action, plan.first], [Action.One, 1]);
});
