import { assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { concatBytes } from "../../../../core/lib/bytes.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";
import { LogPayloads } from "../../../../core/net/log_payloads.ts";
import { Budget } from "../../../../core/net/budget.ts";
import { WriteBuffer } from "../../../../core/net/write_buffer.ts";
import { Tick } from "../../../../core/system/clock.ts";
import type { Connection } from "../../../../core/system/transport.ts";
import { DnodeCodec } from "../../../../protocols/dnode/mod.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const codec = new DnodeCodec();

function setUp() {
  const pool = new BufferPool(1 << 26, () => 0);
  const written: Uint8Array[] = [];
  const connection = { write: (bytes: Uint8Array) => Promise.resolve(written.push(bytes.slice()) && bytes.length) };
  const owner = { onSent() {}, onDrained() {}, onWriteError() {} };
  const out = new WriteBuffer(connection as Connection, new Tick(new SimClock()), new Budget(1 << 26, pool), owner, 0);
  const loans = { count: 0 };
  const payloads = new LogPayloads(codec, pool);
  /** Sends the messages of one tick. */
  const send = async (messages: readonly Uint8Array[]) => {
    for (const message of messages) {
      // Fields stand in front of the entries, and behind them.
      const start = Math.min(20, message.length >> 1);
      payloads.copy(message, 0, start);
      payloads.range({ bytes: message, start, end: message.length - start, loans });
      payloads.copy(message, message.length - start);
      payloads.endMessage();
    }
    payloads.moveTo(out);
    out.flush();
    await settled();
  };
  return { pool, written, send, loans, out };
}

Deno.test("LogPayloads sends messages of any size in their order, each in one payload", async () => {
  const size = fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.integer({ min: 60_000, max: 140_000 }));
  await fc.assert(
    fc.property(fc.array(fc.array(size, { maxLength: 5 }), { maxLength: 4 }), async (ticks) => {
      const { written, send } = setUp();
      let count = 0;
      for (const sizes of ticks) await send(sizes.map((size) => new Uint8Array(size).fill(++count)));
      const [bytes, parser, found] = [concatBytes(...written), codec.createParser(), [] as number[]];
      for (let offset = 0; offset < bytes.length;) {
        offset = parser.parse(bytes, offset, bytes.length);
        for (const end = offset + parser.envelope.payloadBytes; offset < end;) {
          const start = offset;
          while (offset < end && bytes[offset] === found.length + 1) offset++;
          found.push(offset - start);
          if (offset === start) return false;
        }
      }
      assertEquals(found, ticks.flat());
    }),
    { numRuns: 30 },
  );
});

Deno.test("LogPayloads sends a large message in one write, and needs no new memory for the next ones", async () => {
  const { pool, written, send } = setUp();
  await send([new Uint8Array(100_000)]);
  await send([new Uint8Array(100_000)]);
  const { created } = pool;
  for (let i = 0; i < 8; i++) await send([new Uint8Array(100_000)]);
  assertEquals([written.length, pool.created], [10, created]);
});

Deno.test("LogPayloads sends the first large message at once, and borrows the others until they are sent", async () => {
  const { pool, written, send, loans, out } = setUp();
  const messages = [1, 2, 3].map((byte) => new Uint8Array(100_000).fill(byte));
  const sending = send(messages);
  assertEquals([written.length, written[0]!.subarray(-100_000), loans.count], [1, messages[0], 2]);
  await sending;
  assertEquals([loans.count, out.pendingBytes, out.chargedBytes], [0, 0, 0]);
  await send(messages);
  const { created } = pool;
  await send(messages);
  assertEquals(pool.created, created);
});
