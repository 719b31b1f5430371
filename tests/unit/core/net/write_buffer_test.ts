import { assert, assertEquals, assertLess } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import {
  allocateLarge,
  LARGE_BYTES,
  loansOf,
  recycleLarge,
  shareLarge,
  takeLarge,
} from "../../../../core/lib/large_buffers.ts";
import { Budget } from "../../../../core/net/budget.ts";
import { Tick } from "../../../../core/system/clock.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";
import { WriteBuffer } from "../../../../core/net/write_buffer.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { readExactly } from "../../../conformance/transport.ts";
import { MemoryNetwork, type MemoryNetworkOptions } from "../../../support/memory_transport.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const FREE_BYTES = 1024;
const LARGE = 64 * 1024;

async function setUp(options: MemoryNetworkOptions = {}) {
  const network = new MemoryNetwork(options);
  const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 0 });
  const connection = await network.connect(listener.address, 1000);
  const { far } = network.links[0]!;
  const budget = new Budget(1 << 20, new BufferPool(1 << 20, () => 0));
  const errors: unknown[] = [];
  const seen = { drained: 0, sent: 0, errors };
  const owner = {
    onSent: (count: number) => void (seen.sent += count),
    onDrained: () => void seen.drained++,
    onWriteError: (error: unknown) => void errors.push(error),
  };
  const out = new WriteBuffer(connection, new Tick(new SimClock()), budget, owner, FREE_BYTES);
  return { connection, far, budget, seen, out };
}

const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

Deno.test("WriteBuffer sends the bytes of one tick in one write", async () => {
  const { out, far, connection, seen } = await setUp();
  for (let i = 0; i < 100; i++) {
    out.copy(encode(`${i};`));
    out.scheduleFlush();
  }
  await settled();
  assertEquals(connection.writes, 1);
  assertEquals(textOf(await readExactly(far, out.sentBytes)), Array.from({ length: 100 }, (_, i) => `${i};`).join(""));
  assertEquals([out.pendingBytes, seen.drained], [0, 1]);
});

Deno.test("WriteBuffer sends nothing before scheduleFlush()", async () => {
  const { out, connection } = await setUp();
  out.copy(encode("text"));
  await settled();
  assertEquals([connection.writes, out.pendingBytes], [0, 4]);
  out.scheduleFlush();
  await settled();
  assertEquals([connection.writes, out.pendingBytes], [1, 0]);
});

Deno.test("WriteBuffer.delayFlush() keeps what is written until the next scheduleFlush()", async () => {
  const { out, connection, far } = await setUp();
  for (const text of ["a", "b"]) {
    out.copy(encode(text));
    out.scheduleFlush();
    out.delayFlush();
    await settled();
  }
  assertEquals([connection.writes, out.pendingBytes], [0, 2]);
  out.copy(encode("c"));
  out.scheduleFlush();
  await settled();
  assertEquals([connection.writes, textOf(await readExactly(far, 3))], [1, "abc"]);
});

Deno.test("WriteBuffer collects bytes during a write, and sends them with the next one", async () => {
  const { out, connection, far } = await setUp({ capacityBytes: 4 });
  out.copy(encode("abcdefgh"));
  out.scheduleFlush();
  await settled();
  assert(connection.writing);
  for (const text of ["1", "2", "3"]) {
    out.copy(encode(text));
    out.scheduleFlush();
    await settled();
  }
  assertEquals(connection.writes, 2);
  assertEquals(out.pendingBytes, 7);
  assertEquals(textOf(await readExactly(far, 11)), "abcdefgh123");
  await settled();
  assertEquals([connection.writes, out.pendingBytes, out.sentBytes], [3, 0, 11]);
});

Deno.test("WriteBuffer keeps the order and releases all memory under random sizes and partial writes", async () => {
  const size = fc.oneof(fc.nat(20), fc.nat(3000), fc.integer({ min: LARGE - 2, max: LARGE + 5000 }));
  const step = fc.record({ size, flush: fc.boolean(), wait: fc.boolean(), byByte: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25 }), fc.integer(), async (steps, seed) => {
      const { out, far, budget, seen } = await setUp({ random: new SeededRandom(seed), capacityBytes: 9000 });
      const expected: number[] = [];
      const got: number[] = [];
      const reading = (async () => {
        const into = new Uint8Array(5000);
        for (let count = await far.read(into); count !== null; count = await far.read(into)) {
          for (let i = 0; i < count; i++) got.push(into[i]!);
        }
      })();
      let next = 0;
      for (const { size, flush, wait, byByte } of steps) {
        const bytes = Uint8Array.from({ length: size }, () => next++ * 7 & 255);
        if (byByte && size <= 3000) { for (const byte of bytes) out.byte(byte); }
        else out.copy(bytes);
        bytes.fill(0); // Borrowed: it must have been copied.
        for (let i = next - size; i < next; i++) expected.push(i * 7 & 255);
        if (flush) out.scheduleFlush();
        if (wait) await settled();
      }
      out.scheduleFlush();
      await settled();
      for (let i = 0; i < 10_000 && out.pendingBytes > 0; i++) await settled();
      assertEquals(out.pendingBytes, 0);
      assertEquals([budget.usedBytes, out.chargedBytes], [0, 0]);
      assertEquals([out.sentBytes, seen.sent], [expected.length, expected.length]);
      assert(seen.drained > 0);
      out.close();
      far.close();
      await reading.catch(() => {});
      assertEquals(got.length, expected.length);
      assert(got.every((byte, i) => byte === expected[i]), "bytes in another order");
    }),
    { numRuns: 40 },
  );
});

Deno.test("WriteBuffer charges chunks and large buffers to the budget", async () => {
  const { out, budget, far } = await setUp({ capacityBytes: 512 });
  out.copy(new Uint8Array(FREE_BYTES));
  assertEquals(budget.usedBytes, 0);
  out.copy(new Uint8Array(FREE_BYTES));
  assert(budget.usedBytes >= 2 * FREE_BYTES, `${budget.usedBytes}`);
  const before = budget.usedBytes;
  out.copy(new Uint8Array(LARGE));
  assert(budget.usedBytes >= before + LARGE, `${budget.usedBytes}`);
  assertEquals(out.chargedBytes, budget.usedBytes);
  out.scheduleFlush();
  await settled();
  assert(budget.usedBytes > 0);
  await readExactly(far, 2 * FREE_BYTES + LARGE);
  await settled();
  assertEquals(budget.usedBytes, 0);
});

Deno.test("WriteBuffer releases the buffer before a chunk", async () => {
  const { out, budget, far } = await setUp();
  for (let i = 0; i < 10; i++) out.copy(new Uint8Array(FREE_BYTES));
  out.copy(new Uint8Array(LARGE));
  out.scheduleFlush();
  await readExactly(far, 10 * FREE_BYTES + LARGE);
  await settled();
  assertEquals([budget.usedBytes, out.pendingBytes], [0, 0]);
  assertLess(out.bytes.length, FREE_BYTES + 1);
});

Deno.test("WriteBuffer counts the bytes of a chunk while it is sent", async () => {
  const { out, far } = await setUp({ capacityBytes: 1000 });
  out.copy(new Uint8Array(LARGE));
  out.scheduleFlush();
  await readExactly(far, 5000);
  await settled();
  assert(out.sentBytes >= 5000 && out.sentBytes <= 6000, `${out.sentBytes}`);
  assertEquals(out.pendingBytes, LARGE - out.sentBytes);
});

Deno.test("WriteBuffer reports a write error once and stops", async () => {
  const { out, connection, budget, seen } = await setUp({ capacityBytes: 10 });
  out.copy(new Uint8Array(LARGE));
  out.copy(encode("behind it"));
  out.scheduleFlush();
  await settled();
  connection.break("reset");
  await settled();
  assertEquals(seen.errors.map(String), ["Error: reset"]);
  const { writes } = connection;
  out.copy(encode("later"));
  out.scheduleFlush();
  out.copy(new Uint8Array(LARGE));
  out.scheduleFlush();
  await settled();
  assertEquals([connection.writes, seen.errors.length, seen.drained], [writes, 1, 0]);
  out.close();
  assertEquals(budget.usedBytes, 0);
});

Deno.test("WriteBuffer.close() during a write releases all memory and calls no owner", async () => {
  for (const size of [100, 5000, 3 * LARGE]) {
    const { out, connection, far, budget, seen } = await setUp({ capacityBytes: 10 });
    out.copy(new Uint8Array(size));
    out.scheduleFlush();
    await settled();
    out.copy(new Uint8Array(5000));
    out.scheduleFlush();
    out.close();
    assertEquals([budget.usedBytes, out.chargedBytes, out.pendingBytes], [0, 0, 0]);
    await readExactly(far, 10);
    connection.close();
    await settled();
    assertEquals([budget.usedBytes, out.pendingBytes], [0, 0]);
    assertEquals([seen.errors.length, seen.drained], [0, 0]);
  }
});

Deno.test("WriteBuffer uses no memory after close()", async () => {
  const { out, connection, budget } = await setUp();
  out.close();
  for (let i = 0; i < 100; i++) out.copy(new Uint8Array(1000));
  for (let i = 0; i < 5000; i++) out.byte(1);
  out.copy(new Uint8Array(LARGE));
  out.scheduleFlush();
  await settled();
  assertEquals([budget.usedBytes, out.chargedBytes, connection.writes], [0, 0, 0]);
});

Deno.test("WriteBuffer calls onDrained() each time all bytes are sent", async () => {
  const { out, seen } = await setUp();
  for (let tick = 1; tick <= 3; tick++) {
    out.copy(encode("x"));
    out.scheduleFlush();
    await settled();
    assertEquals(seen.drained, tick);
  }
});

Deno.test("WriteBuffer sends a large part of a shared buffer without a copy, and delays its reuse", async () => {
  const { out, far } = await setUp({ capacityBytes: LARGE_BYTES });
  // No other test leaves a buffer of this size in the stock.
  const size = 1.7 * LARGE_BYTES | 0;
  const memory = allocateLarge(size).fill(7);
  shareLarge(memory);
  out.copy(memory, 1, size);
  recycleLarge(memory);
  out.scheduleFlush();
  await settled();
  assert(takeLarge(size) === undefined);
  assertEquals((await readExactly(far, size - 1)).findIndex((byte) => byte !== 7), -1);
  await settled();
  assert(takeLarge(size) === memory);
  assertEquals(loansOf(memory), undefined);
});
