import { assertEquals } from "@std/assert";
import type { Batch } from "../../../../../core/replication/messages/packets.ts";
import { Inbox } from "../../../../../core/replication/pubsub/inbox.ts";
import { BYTES_MAX, FakeNode, logDependency, messageRecord, OLD, PROCESS } from "./fake_node.ts";

/** The outbox from peer 1, at a node whose subscribers arrived 10 s ago. */
function create() {
  const node = new FakeNode();
  node.clock.advance(10_000);
  node.lanes.start([]);
  const inbox = new Inbox(1, PROCESS + 1, node);
  const receive = (batch: Partial<Batch>, route = 1) =>
    inbox.receive({ base: 0, lost: undefined, after: 0, records: [], probe: 0, ...batch }, route);
  /** The sender has dropped the messages between the last one and this one. */
  const receiveLate = (number: number, ageMs: number) => {
    const after = number - 1;
    receive({ base: after, lost: { number: after, ageMs }, after, records: [messageRecord(`${number}`, ageMs)] });
  };
  const acks = () => {
    node.cluster.flush();
    return node.acks.splice(0);
  };
  return { node, inbox, receive, receiveLate, acks, delivered: node.subscribers.delivered };
}
const messages = (...texts: string[]) => texts.map((text) => messageRecord(text));
const ack = (received: number, delivered = received, counts: number[] = [], probe = 0) => ({
  process: PROCESS + 1,
  received,
  delivered,
  counts,
  probe,
});

Deno.test("Inbox takes each record once and in order, and acknowledges once per tick on the last route", () => {
  const { node, receive, acks, delivered } = create();
  receive({ records: messages("a", "b") });
  receive({ after: 1, records: [...messages("b", "c"), { type: "wantsAll" }] }, 2);
  assertEquals(acks(), [[2, ack(4)]]);
  receive({ after: 5, records: messages("after a lost batch") });
  assertEquals(acks(), []);
  receive({ records: messages("a") });
  assertEquals(acks(), [[1, ack(4)]], "the sender may have missed the acknowledgement");
  assertEquals([delivered, node.dispatched, node.gaps], [["a", "b", "c"], [[1, { type: "wantsAll" }]], []]);
});

Deno.test("Inbox answers a probe at once on its route, without moving the outbox there", () => {
  const { receive, acks } = create();
  receive({ records: messages("a") });
  receive({ probe: 3 }, 2);
  assertEquals(acks(), [[2, ack(1, 1, [], 3)], [1, ack(1)]]);
});

Deno.test("Inbox reports once the receivers of the messages that don't have exactly one", () => {
  const { node, receive, acks } = create();
  receive({ records: messages("a", "SET") });
  node.subscribers.receivers = 5;
  receive({ after: 2, records: messages("b", "c") });
  assertEquals(acks(), [[1, ack(4, 4, [2, 0, 3, 5, 4, 5])]]);
  receive({ after: 4 });
  assertEquals(acks(), [[1, ack(4)]]);
});

Deno.test("Inbox holds the messages after a barrier until its dependencies are delivered", () => {
  const { node, inbox, receive, acks, delivered } = create();
  const large = "x".repeat(BYTES_MAX);
  node.subscribers.receivers = 2;
  receive({
    records: [{ type: "barrier", dependencies: [] }, { type: "barrier", dependencies: [logDependency(7, OLD, 1)] }],
  });
  receive({ after: 2, records: messages(large) });
  assertEquals([delivered, acks()], [[], [[1, ack(3, 1, [3, 2])]]]);
  assertEquals(node.lanes.bytes, 2 * 256 + BYTES_MAX / 4, "one large message doesn't exhaust the memory");
  node.isDelivered = () => true;
  node.lanes.advance();
  assertEquals([delivered, inbox.delivered], [[large], 3]);
});

Deno.test("Inbox skips dropped records, and tells whether subscribers have missed a message", () => {
  const cases: [string, Partial<Batch>, boolean[]][] = [
    ["nothing was dropped", { base: 1, lost: { number: 1, ageMs: 0 } }, []],
    ["only other records", { base: 3 }, [false]],
    ["a message that has arrived", { base: 3, lost: { number: 1, ageMs: 0 } }, [false]],
    ["a message from before the subscriptions", { base: 3, lost: { number: 2, ageMs: 10_001 } }, [false]],
    ["a later message", { base: 3, lost: { number: 2, ageMs: 10_000 } }, [true]],
  ];
  for (const [name, batch, gaps] of cases) {
    const { node, inbox, receive } = create();
    receive({ records: [{ type: "wantsAll" }] });
    receive(batch);
    assertEquals([node.gaps, inbox.received], [gaps, batch.base], name);
  }
});

Deno.test("Inbox ignores messages that are older than all subscriptions", () => {
  const { node, receiveLate, delivered } = create();
  receiveLate(1, 19_000);
  receiveLate(3, 18_000);
  receiveLate(4, 9_000);
  node.listeningSince = node.now + 1000;
  node.clock.advance(2000);
  receiveLate(5, 8_000);
  assertEquals([delivered, node.gaps], [["4"], [false]]);
});

Deno.test("Inbox hides no gap behind an old message that the network has held back", () => {
  const { node, receiveLate, delivered } = create();
  receiveLate(1, 0);
  receiveLate(2, 19_000);
  receiveLate(4, 18_000);
  assertEquals([delivered, node.gaps], [["1", "2", "4"], [true]]);
});
