/** Which requests wait for earlier ones of the same client, and which don't. */
import { assertEquals } from "@std/assert";
import { createClusterView } from "../../../../core/coordinator/cluster_view.ts";
import { Action, Plan, Planner } from "../../../../core/coordinator/planner.ts";
import { RequestOrder } from "../../../../core/coordinator/request_order.ts";
import { ReplyQueue } from "../../../../core/frontend/reply_queue.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { Reply } from "../../../../core/pipeline/reply.ts";
import { Span } from "../../../../core/pipeline/request.ts";
import { hashByName } from "../../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { buildTopology } from "../../../../core/ring/topology.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

const protocol = new RedisProtocol();

interface Options {
  readonly level?: Consistency;
  /** Nodes in each of two racks. */
  readonly nodes?: number;
  readonly hasLogs?: boolean;
  /** False if each request arrives alone. */
  readonly isPipeline?: boolean;
}

/** Sends all requests but the last one, which get no replies. Returns whether the last one has to wait. */
function waits(
  text: string,
  { level = Consistency.One, nodes = 1, hasLogs = true, isPipeline = true }: Options = {},
): boolean {
  const locations = Array.from({ length: 2 * nodes }, (_, i) => {
    const [rack, token] = [`rack${i % 2}`, Math.floor(i / 2) * 2 ** 30];
    return { name: `node${i}`, host: `node${i}`, port: 8101, rack, datacenter: "dc1", tokens: [token] };
  });
  const topology = buildTopology(1, locations[0]!, locations.slice(1));
  const replicas = topology.nodes.map(({ name }) => ({ name, up: true, send() {} }));
  const logs = hasLogs ? topology.replicaSets.replicaSets.map(({ id }) => id) : [];
  const cluster = createClusterView(topology, replicas, protocol, replyMemory(), { ids: logs });
  const planner = new Planner(protocol, new Partitioner(hashByName.murmur), { read: level, write: level });
  const order = new RequestOrder(protocol, planner);
  const replies = new ReplyQueue(new CollectedOutput(), { onSpace() {} }, queueParts(protocol));
  const session = protocol.createSession(true);
  const client = { replies, session, watchedKeys: undefined };
  const requests = text.split(" | ").map((line) => redisRequest(...line.split(" ")));
  const last = requests.pop()!;
  const pending: number[] = [];
  for (const request of requests) {
    replies.order.isFollowed = isPipeline;
    // The replies have come before a request that has to wait is sent.
    if (replies.count > 0 && order.mustWait(request, client, cluster)) {
      for (const number of pending.splice(0)) replies.onReply(number, new Reply());
    }
    replies.order.isExclusive = request.command.spans === Span.Nodes;
    order.begin(request, { replies, session }, cluster);
    const plan = new Plan();
    planner.plan(request, session, cluster, plan);
    if (plan.action === Action.Split) planner.planPart(request, plan.replicaSets[0]!, session, cluster, plan);
    pending.push(replies.push());
    order.sent(request, plan, replies, pending.at(-1)!);
  }
  return order.mustWait(last, client, cluster);
}

const examples: readonly (readonly [requests: string, isWaiting: boolean, options?: Options])[] = [
  ["SET k 1 | GET k", false],
  ["SET k 1 | SET k 2", false],
  ["GET k | GET k", false],
  // It is held instead, unless it is too large.
  ["SET k 1 | PUBLISH c m", false],
  [`SET k 1 | SPUBLISH c ${"m".repeat(2 ** 22)}`, true, { hasLogs: false }],
  ["GET k | PUBLISH c m", false],
  ["SET k 1 | EVAL redis.call('publish','c','m') 1 j", true, { nodes: 2 }],
  ["SET k 1 | EVAL redis.call(unpack(ARGV)) 1 j PUBLISH c m", true, { nodes: 2 }],
  ["SET k 1 | EVALSHA unknown 1 j", true, { nodes: 2 }],
  ["SET k 1 | EVAL redis.call('incr','j') 1 j", false, { nodes: 2 }],
  // A single log keeps the order.
  ["SET k 1 | EVAL redis.call('publish','c','m') 1 j", false],
  // A replica answers a read at dc_one, and may have the next write by then.
  ["GET k | SET k 1", true],
  ["GET k | SET k 1", false, { hasLogs: false }],
  ["GET k | SET other 1", false],
  ["GET k | MSET j 1 k 1", true],
  ["GET k | MSET j 1 l 1", false],
  ["MGET j k | DEL k", true, { nodes: 2 }],
  ["MGET j k | DEL l", false, { nodes: 2 }],
  ["SINTER j k | SADD j m", true],
  ["GET k | EVAL x 1 k", true],
  ["GET k | EVAL x 0", true],
  ["GET k | FLUSHALL", true],
  // After a failover, a request runs again unless it is recorded.
  ["GET k | SET k 1", true, { level: Consistency.Quorum }],
  ["SET j 1 | GET k | SET k 1", true],
  ["GET k | EVAL x 1 j", true, { level: Consistency.Quorum }],
  ["GET user:1:preferences:mail | DEL user:2:preferences:mail", false, { level: Consistency.Quorum }],
  ["GET a | DEL a | GET b | DEL b", true, { level: Consistency.Quorum }],
  ["GET a | DEL a | GET b | DEL b | GET c | DEL c", false, { level: Consistency.Quorum }],
  ["DEL k | RPUSH k v", false],
  ["DEL k | RPUSH k v", true, { isPipeline: false }],
  ["DEL k | RPUSH j v", false, { isPipeline: false }],
  ["DEL k | DEL k | RPUSH k v", false, { isPipeline: false }],
  ["RPUSH k v | BLPOP k 0", true],
  // With one log, it has these reads too.
  ["SET k 1 | DBSIZE", false],
  ["DBSIZE | SET k 1", true],
  ["SET k 1 | DBSIZE", true, { nodes: 2 }],
  ["DBSIZE | SET k 1", true, { nodes: 2 }],
  ["GET k | DBSIZE", false, { nodes: 2 }],
  ["DBSIZE | GET k", false, { nodes: 2 }],
  ["DBSIZE | KEYS *", false, { nodes: 2 }],
  ["SET k 1 | DBSIZE", false, { nodes: 2, hasLogs: false }],
  ["SET k 1 | SCAN 0", true],
  ["SCAN 0 | SET k 1", true],
  ["SCAN 0 | SET k 1", false, { hasLogs: false }],
  ["SET k 1 | SCAN 0", true, { level: Consistency.Quorum }],
  ["SET k 1 | INFO", true],
  ["GET k | INFO", false],
  ["SCRIPT LOAD x | GET k", true],
  ["GET k | SCRIPT LOAD x", true],
  ["CONFIG SET a b | SET k 1", true],
  ["CONFIG SET a b | SET k 1", true, { hasLogs: false }],
  ["SET k 1 | PING", false],
];

Deno.test("RequestOrder.mustWait() is true for a request that depends on a pending one", () => {
  for (const [requests, isWaiting, options] of examples) {
    assertEquals(waits(requests, options), isWaiting, `${requests.slice(0, 100)} ${JSON.stringify(options ?? {})}`);
  }
});

Deno.test("RequestOrder.mustWait() lets a write wait for many reads, whatever their keys are", () => {
  const reads = (count: number) => Array.from({ length: count }, (_, i) => `GET key${i}`).join(" | ");
  assertEquals(waits(`${reads(1024)} | SET other 1`), false);
  for (const key of [0, 3, 4, 1023]) assertEquals(waits(`SET a 1 | ${reads(1024)} | SET key${key} 1`), true);
  assertEquals(waits(`${reads(1025)} | SET other 1`), true);
});
