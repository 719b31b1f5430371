import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { Arena } from "../../../../../../core/storage/embedded/memory/arena.ts";
import { OrderIndex } from "../../../../../../core/storage/embedded/memory/order_index.ts";

/** The records are numbers, which are their own order. */
const at = (value: number) => ({ compare: (record: number) => record - value });

function setUp(records: Iterable<number> = []) {
  const arena = new Arena();
  const order = new OrderIndex(arena);
  const index = order.create();
  for (const record of records) {
    order.seek(index, at(record));
    order.insert(record);
  }
  const content = () => {
    order.seekRank(index, 0);
    return Array.from({ length: order.length(index) }, () => order.next());
  };
  return { arena, order, index, content };
}
const numbers = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

Deno.test("OrderIndex stays sorted while records are inserted and removed", () => {
  const random = new SeededRandom(1);
  const { arena, order, index, content } = setUp();
  const sorted: number[] = [];
  const add = (record: number) => {
    const rank = sorted.findIndex((other) => other >= record);
    if (sorted[rank] === record) return;
    order.seek(index, at(record));
    order.insert(record);
    sorted.splice(rank < 0 ? sorted.length : rank, 0, record);
  };
  for (let step = 0; step < 3000; step++) {
    // Grows to some thousand records, and then shrinks.
    const isGrowing = step < 2000;
    for (let i = 0; i < (isGrowing ? 6 : 2); i++) add(1 + random.below(1e6));
    const rank = random.below(sorted.length);
    const count = Math.min(random.below(isGrowing ? 4 : 40), sorted.length - rank);
    order.seekRank(index, rank);
    order.remove(count);
    sorted.splice(rank, count);
    assertEquals(order.length(index), sorted.length);
    assertEquals(order.rank, rank, "the position stays where records were removed");
    assertEquals(order.next(), sorted[rank] ?? 0);
    if (step % 100 === 0) assertEquals(content(), sorted);
  }
  assertEquals(content(), sorted);
  order.seekRank(index, 0);
  order.remove(sorted.length);
  assertEquals([order.length(index), order.next(), order.previous()], [0, 0, 0]);
  order.insert(5);
  assertEquals(content(), [5]);
  order.free(index);
  assertEquals(arena.usedBytes, 0);
});

Deno.test("OrderIndex.seek() finds the first record that isn't before the target", () => {
  const { order, index } = setUp(numbers(5000).map((i) => 2 * i));
  for (const value of [1, 2, 3, 4999, 5000, 9999, 10_000, 10_001]) {
    order.seek(index, at(value));
    const rank = Math.ceil(value / 2) - 1;
    assertEquals(order.rank, rank);
    assertEquals(order.next(), value > 10_000 ? 0 : 2 * (rank + 1));
  }
});

Deno.test("OrderIndex.next() and previous() go through all records", () => {
  const records = numbers(3000);
  const { order, index } = setUp(records);
  for (const rank of [1, 511, 512, 513, 1500, 2999, 3000]) {
    order.seekRank(index, rank);
    assertEquals(order.rank, rank);
    assertEquals([order.previous(), order.next()], [rank, rank]);
    assertEquals(order.next(), rank === 3000 ? 0 : rank + 1);
  }
  order.seekRank(index, 3000);
  assertEquals(records.map(() => order.previous()).reverse(), records);
  assertEquals(order.previous(), 0);
});

Deno.test("OrderIndex uses little memory, also for records that are added in order", () => {
  const random = new SeededRandom(2);
  const bytesFor = (records: readonly number[]) => setUp(records).arena.usedBytes;
  assert(bytesFor([1]) <= 64);
  assert(bytesFor(numbers(10_000)) < 5 * 10_000);
  const shuffled = numbers(10_000).map((record) => ({ record, key: random.next() })).sort((a, b) => a.key - b.key);
  assert(bytesFor(shuffled.map(({ record }) => record)) < 8 * 10_000);
});
