import { assertEquals } from "@std/assert";
import { sizeOf } from "../../../../../../core/replication/log/log_memory.ts";
import { type Pulled, PulledBatches } from "../../../../../../core/replication/replica/datacenters/pulled_batches.ts";
import { entriesOf } from "./test_replica.ts";

const entry = entriesOf("B1 SET k")[0]!;
function pulled(count: number, changes: Partial<Pulled> = {}): Pulled {
  return { type: "pulled", epoch: 1, number: 1, entries: Array(count).fill(entry), ...changes };
}

/** A batch has room for the bytes of `room` entries. `merged` lists the peer and size of each merged batch. */
function setUp(room = 1000) {
  const waiting: { run(): void; failed(): void }[] = [];
  const merged: string[] = [];
  const batches = new PulledBatches(
    { whenAnswered: (run, failed = () => {}) => void waiting.push({ run, failed }) },
    room * sizeOf(entry),
    (from, { entries }) => void merged.push(`${from}: ${entries.length}`),
  );
  const answer = () => waiting.splice(0).forEach(({ run }) => run());
  return { batches, waiting, merged, answer };
}

const cases: Record<string, { messages: Pulled[]; room?: number; sizes: number[] }> = {
  "joins the messages of one stream": { messages: [pulled(1), pulled(2), pulled(3)], sizes: [6] },
  "separates epochs": { messages: [pulled(1), pulled(2, { epoch: 2 })], sizes: [1, 2] },
  "separates shipments": { messages: [pulled(1), pulled(2, { number: 2 })], sizes: [1, 2] },
  "limits the entries of a batch": { messages: [pulled(511), pulled(1), pulled(1)], sizes: [512, 1] },
  "limits the bytes of a batch": { messages: [pulled(1), pulled(2), pulled(1)], room: 3, sizes: [3, 1] },
};
for (const [name, { messages, room, sizes }] of Object.entries(cases)) {
  Deno.test(`PulledBatches.add() ${name}`, () => {
    const { batches, merged, answer } = setUp(room);
    for (const message of messages) batches.add(10, message);
    assertEquals(merged, []);
    answer();
    assertEquals(merged, sizes.map((size) => `10: ${size}`));
  });
}

Deno.test("PulledBatches.close() ends the batch of one peer", () => {
  const { batches, merged, answer } = setUp();
  for (const peer of [10, 20]) batches.add(peer, pulled(1));
  batches.close(10);
  for (const peer of [10, 20]) batches.add(peer, pulled(2));
  answer();
  assertEquals(merged, ["10: 1", "20: 3", "10: 2"]);
});

Deno.test("PulledBatches.add() adds nothing to a batch that was merged or has failed", () => {
  const { batches, waiting, merged, answer } = setUp();
  batches.add(10, pulled(1));
  answer();
  batches.add(10, pulled(2));
  waiting.shift()!.failed();
  batches.add(10, pulled(3));
  answer();
  assertEquals(merged, ["10: 1", "10: 3"]);
});

Deno.test("PulledBatches.add() keeps a later batch open when an earlier one is merged", () => {
  const { batches, waiting, merged, answer } = setUp();
  batches.add(10, pulled(512));
  batches.add(10, pulled(1));
  waiting.shift()!.run();
  batches.add(10, pulled(1));
  answer();
  assertEquals(merged, ["10: 512", "10: 2"]);
});
