/** From a submitted request to the replicas, and from their replies to the client. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { ReplyQueue } from "../../../../core/frontend/reply_queue.ts";
import { type Request, Scope } from "../../../../core/pipeline/request.ts";
import type { Client } from "../../../../core/frontend/request_sink.ts";
import { buildTopology } from "../../../../core/ring/topology.ts";
import { Stats } from "../../../../core/stats/stats.ts";
import { clientView } from "../../../support/client_view.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { LineProtocol, lineReply, lineRequest } from "../../../support/line_protocol.ts";
import { ManualReplica } from "../../../support/manual_replica.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { testCoordinator } from "../../../support/test_coordinator.ts";

const protocol = new LineProtocol();

/** Two racks of two nodes, each with half of the keys: 0 and 1, 2 and 3. Key a is on 1 and 3, key e on 0 and 2. */
function setUp(level: Consistency = Consistency.One) {
  const node = (rack: string, token: number) => {
    const name = `${rack}${token}`;
    return { name, host: name, port: 8101, rack, datacenter: "dc1", tokens: [token] };
  };
  const half = 2 ** 31;
  const topology = buildTopology(1, node("a", 0), [node("a", half), node("b", 0), node("b", half)]);
  const replicas = topology.nodes.map(({ name }) => new ManualReplica(name));
  const parts = testCoordinator(protocol, topology, replicas, { read: level, write: level });
  const { coordinator } = parts;
  const out = new CollectedOutput();
  const { earlyReplies: early, retries } = coordinator;
  const replies = new ReplyQueue(out, { onSpace() {} }, queueParts(protocol, { early, retries }));
  const ended: number[] = [];
  const client: Client = {
    ...clientView(protocol.createSession()),
    replies,
    stats: new Stats(),
    watchedKeys: undefined,
    receivedBytes: 0,
    end: (after) => ended.push(after),
  };
  const submit = (line: string, change: (request: Request) => void = () => {}) => {
    const request = lineRequest(line);
    change(request);
    coordinator.submit(request, client);
    request.bytes.fill(0);
  };
  /** How many requests each replica was sent. */
  const sent = () => replicas.map((replica) => replica.sent.length);
  return { ...parts, replicas, out, client, submit, sent, ended };
}

Deno.test("Coordinator.submit() sends a read to one replica, and retries it on the next", () => {
  const { submit, replicas, out, sent, coordinator, stats } = setUp();
  submit("get a");
  assertEquals(sent(), [0, 1, 0, 0]);
  replicas[1]!.fail();
  assertEquals([sent(), out.sent], [[0, 1, 0, 1], ""]);
  replicas[3]!.reply(lineReply("value"));
  assertEquals([out.sent, stats.retried_reads, coordinator.retries.count], ["value\n", 1, 0]);
});

Deno.test("Coordinator.submit() names all replicas when a read fails everywhere", () => {
  const { submit, replicas, out, coordinator } = setUp();
  submit("get a");
  replicas[1]!.fail();
  replicas[3]!.fail();
  assertEquals(
    out.sent,
    "!Dynomite: read needs 1 of 2 racks, 0 answered: a2147483648 closed the connection, b2147483648 closed the connection\n",
  );
  assertEquals(coordinator.retries.count, 0);
});

Deno.test("Coordinator.submit() sends a write to every replica, and reports the ones that missed it", () => {
  const { submit, replicas, out, sent, missed } = setUp();
  submit("put a value");
  assertEquals(sent(), [0, 1, 0, 1]);
  replicas[1]!.reply(lineReply("ok"));
  assertEquals(out.sent, "ok\n");
  replicas[3]!.fail();
  assertEquals([out.sent, missed], ["ok\n", ["b2147483648: Peer: b2147483648 is gone"]]);
});

Deno.test("Coordinator.submit() waits for a quorum", () => {
  const { submit, replicas, out } = setUp(Consistency.Quorum);
  submit("get a");
  replicas[1]!.reply(lineReply("value"));
  assertEquals(out.sent, "");
  replicas[3]!.reply(lineReply("value"));
  assertEquals(out.sent, "value\n");
});

for (const level of [Consistency.One, Consistency.Quorum]) {
  Deno.test(`Coordinator.submit() lets one server's success decide where the command asks for it (level ${level})`, () => {
    const { submit, replicas, out, missed } = setUp(level);
    submit("stop");
    for (const replica of [replicas[0]!, replicas[1]!, replicas[2]!]) replica.reply(lineReply("!idle"));
    replicas[3]!.reply(lineReply("stopped"));
    submit("stop");
    for (const replica of replicas) replica.reply(lineReply("!idle"));
    assertEquals([out.sent, missed], ["stopped\n!idle\n", []]);
  });

  Deno.test(`Coordinator.submit() merges the replies of a split request (level ${level})`, () => {
    const { submit, replicas, out, client, coordinator } = setUp(level);
    submit("gets a e a");
    submit("get e");
    for (let i = 0; i < 2; i++) {
      for (const replica of [replicas[2]!, replicas[0]!]) if (replica.waiting) replica.reply(lineReply("E"));
    }
    for (const replica of [replicas[1]!, replicas[3]!]) if (replica.waiting) replica.reply(lineReply("A1 A2"));
    assertEquals(out.sent, "A1 E A2\nE\n");
    assertEquals([client.stats.fragments, client.stats.client_read_requests], [2, 1]);
    assertEquals([coordinator.retries.count, coordinator.pooled.created - coordinator.pooled.idle], [0, 0]);
  });
}

Deno.test("Coordinator.submit() retries each part of a split read", () => {
  const { submit, replicas, out, coordinator } = setUp();
  submit("gets a e");
  replicas[0]!.fail();
  replicas[1]!.reply(lineReply("A"));
  replicas[2]!.reply(lineReply("E"));
  assertEquals([out.sent, coordinator.retries.count], ["A E\n", 0]);
  submit("gets a e");
  replicas[0]!.fail();
  replicas[2]!.fail();
  replicas[1]!.reply(lineReply("A"));
  assertEquals(
    out.sent,
    "A E\n!Dynomite: read needs 1 of 2 racks, 0 answered: a0 closed the connection, b0 closed the connection\n",
  );
});

Deno.test("Coordinator.submit() answers local commands in their turn", () => {
  const { submit, replicas, out, ended, coordinator } = setUp();
  submit("ping");
  assertEquals(out.sent, "pong\n");
  submit("get a");
  submit("ping");
  submit("together a e");
  submit("quit");
  assertEquals([out.sent, ended.length], ["pong\n", 1]);
  replicas[1]!.reply(lineReply("value"));
  assertEquals(
    out.sent,
    "pong\nvalue\npong\n!Dynomite: Keys in the request cannot span multiple nodes; a common hash tag keeps them together " +
      "(option hash_tag)\nbye\n",
  );
  assertEquals(coordinator.commandCounts.reduce((sum, count) => sum + count), 5);
});

Deno.test("Coordinator.submit() traces a sample of the clients' requests, and none of other nodes", () => {
  const { submit, replicas, tracing, tracer, out } = setUp();
  tracing.sampleEvery = 1;
  submit("get a", (request) => void (request.scope = Scope.Node));
  replicas[0]!.reply(lineReply("own"));
  submit("get a");
  replicas[1]!.reply(lineReply("value"));
  assertEquals(tracer.take(), ["GET pending: peer dc1/a ok"]);
  tracing.sampleEvery = 0;
  submit("get a");
  replicas[1]!.reply(lineReply("value"));
  assertEquals([tracer.take(), out.sent], [[], "own\nvalue\nvalue\n"]);
});
