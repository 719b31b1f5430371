/** Replies to another node, and the role that creates them. */
import { assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { decode } from "../../../../core/lib/bytes.ts";
import { silentLogger } from "../../../../core/system/logger.ts";
import { clientRole, peerRole } from "../../../../core/net/inbound_role.ts";
import { PeerReplyQueue } from "../../../../core/net/peer_reply_queue.ts";
import { Failure, FailureKind } from "../../../../core/pipeline/reply.ts";
import { Request, Scope } from "../../../../core/pipeline/request.ts";
import { DnodeCodec } from "../../../../protocols/dnode/mod.ts";
import { protocols } from "../../../../protocols/mod.ts";
import { bytesOf } from "../../../conformance/protocol.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { QueuedRequest } from "../../../support/queued_request.ts";
import { SimClock } from "../../../support/sim_clock.ts";
import { message } from "../../../support/sim_peer_link.ts";
import { TestNodeView } from "../../../support/test_node_view.ts";
import { testRequestStats } from "../../../support/test_request_stats.ts";

const codec = new DnodeCodec();
const SEED = 20_261_125;

function setUp() {
  const request = new Request(protocols.redis!().protocol.commands[0]!);
  request.end = 10;
  const next = { id: 0 as number | bigint, sameDatacenter: true, legacy: false, request };
  const out = new CollectedOutput();
  const queue = new PeerReplyQueue(codec, next, out, { onSpace() {} }, queueParts(protocols.redis!().protocol));
  /** Adds a request with this id. */
  const push = (id: number | bigint, sameDatacenter = true) => {
    next.id = id;
    next.sameDatacenter = sameDatacenter;
    return new QueuedRequest(queue);
  };
  return { out, queue, push, next };
}

const reply = (id: number | bigint, payload: string, sameDatacenter = true) =>
  message(id, 5, payload, { version: 2, sameDatacenter });

Deno.test("PeerReplyQueue sends each reply with the id and datacenter of its request, in order", () => {
  const { out, push } = setUp();
  const [first, second, third] = [push(50), push(3, false), push(3)];
  third.reply("+3\r\n");
  second.reply("+2\r\n");
  assertEquals(out.sent, "");
  first.reply("+1\r\n");
  assertEquals(out.sent, reply(50, "+1\r\n") + reply(3, "+2\r\n", false) + reply(3, "+3\r\n"));
});

Deno.test("PeerReplyQueue copies ids of 64 bits", () => {
  const { out, push } = setUp();
  const slots = [push(2n ** 64n - 1n), push(0), push(2 ** 53 - 1), push(2n ** 53n), push(7)];
  for (const slot of slots.reverse()) slot.reply("+\r\n");
  assertEquals(out.sent, [2n ** 64n - 1n, 0, 2 ** 53 - 1, 2n ** 53n, 7].map((id) => reply(id, "+\r\n")).join(""));
});

Deno.test("PeerReplyQueue sends nothing for an empty reply", () => {
  const { out, push } = setUp();
  const [first, quiet, wide, last] = [push(1), push(2), push(2n ** 60n), push(4)];
  last.reply("+4\r\n");
  wide.reply("");
  quiet.reply("");
  first.reply("+1\r\n");
  assertEquals(out.sent, reply(1, "+1\r\n") + reply(4, "+4\r\n"));
});

Deno.test(`PeerReplyQueue matches ids and replies in any order of settling (seed ${SEED})`, async () => {
  const ids = fc.oneof(fc.nat(), fc.bigInt(0n, 2n ** 64n - 1n));
  await fc.assert(
    fc.property(fc.array(fc.tuple(ids, fc.nat(), fc.boolean()), { maxLength: 100 }), fc.nat(40), (requests, ahead) => {
      const { out, queue, push } = setUp();
      const waiting: { slot: QueuedRequest; text: string }[] = [];
      const settle = (choice: number) => {
        const [{ slot, text }] = waiting.splice(choice % waiting.length, 1) as [typeof waiting[number]];
        slot.reply(text);
      };
      for (const [number, [id, choice, quiet]] of requests.entries()) {
        // The parser, too, uses a number where it is exact.
        const exact = typeof id === "bigint" && id < 2n ** 53n ? Number(id) : id;
        waiting.push({ slot: push(exact), text: quiet ? "" : `+${number}\r\n` });
        if (waiting.length > ahead) settle(choice);
      }
      while (waiting.length > 0) settle(waiting.length * 7);
      const expected = requests.map(([id, , quiet], number) => quiet ? "" : reply(id, `+${number}\r\n`));
      assertEquals(out.sent, expected.join(""));
      assertEquals(queue.count, 0);
    }),
    { seed: SEED, numRuns: 300 },
  );
});

Deno.test("peerRole() needs no password, and takes the reply format from each request", () => {
  const redis = protocols.redis!().protocol;
  const node = new TestNodeView(new SimClock(), silentLogger);
  node.auth.users!.setPassword("secret");
  const limits = { maxRequestBytes: 4096 };
  const { session, parser, kind } = peerRole(redis, codec, limits, node.pubsub.announcer);
  assertEquals([kind, session.authenticated, session.replyFormat], ["peer", true, 0]);
  const get = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";
  const take = (text: string) => parser.parse(bytesOf(text), 0, text.length);
  take(message(1, 4, get, { version: 2, data: "1" }));
  assertEquals([session.replyFormat, parser.request.scope], [1, Scope.Datacenter]);
  // C Dynomite sends no reply format. A relayed HELLO changes nothing.
  take(message(2, 3, get, { version: 1, data: "1" }));
  assertEquals([session.replyFormat, parser.request.scope], [0, Scope.Node]);
  session.replyFormat = 1;
  assertEquals(session.replyFormat, 0);
  assertEquals(clientRole(testRequestStats(redis, node), node, limits).session.authenticated, false);
});

Deno.test("PeerReplyQueue.errorReply() has the only code that C Dynomite knows, for a node of it", () => {
  const { queue, next } = setUp();
  const failure = new Failure(FailureKind.NotConnected, "Storage", "Datastore is not connected");
  const textOf = () => decode(queue.errorReply(failure).copyBytes());
  assertEquals(textOf(), "-LOADING Storage: Datastore is not connected\r\n");
  next.legacy = true;
  assertEquals(textOf(), "-ERR Storage: Datastore is not connected\r\n");
});
