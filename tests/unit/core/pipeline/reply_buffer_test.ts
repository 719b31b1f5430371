import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { ReplyBudget, ReplyBuffer } from "../../../../core/pipeline/reply_buffer.ts";
import { ReplyKind } from "../../../../core/pipeline/reply.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

const { Value } = ReplyKind;
const textOf = ({ bytes, start, end }: ReplyBuffer) => new TextDecoder().decode(bytes.subarray(start, end));

Deno.test("ReplyBuffer copies replies of any size, and releases the memory", async () => {
  const lengths = fc.array(fc.oneof(fc.nat(100), fc.integer({ min: 1000, max: 5000 })), { maxLength: 20 });
  await fc.assert(fc.property(lengths, (lengths) => {
    const memory = replyMemory();
    const buffer = new ReplyBuffer(memory);
    for (const [i, length] of lengths.entries()) {
      const text = String(i % 10).repeat(length);
      const source = encode(`<${text}>`);
      assert(buffer.store(source, 1, length + 1, Value));
      source.fill(0);
      assertEquals(textOf(buffer), text);
      assertEquals(memory.usedBytes, length > 1024 ? length : 0);
      buffer.clear();
      assertEquals(memory.usedBytes, 0);
    }
  }));
});

Deno.test("ReplyBudget lets one reply at a time exceed the limit", () => {
  const memory = replyMemory(10_000);
  const [first, second, third] = [new ReplyBuffer(memory), new ReplyBuffer(memory), new ReplyBuffer(memory)];
  const store = (buffer: ReplyBuffer, length: number) => buffer.store(new Uint8Array(length), 0, length, Value);
  assert(store(first, 6000));
  assert(store(second, 50_000), "one reply may exceed the limit");
  assertEquals([store(third, 2000), third.length], [false, 0]);
  assert(store(third, 1000), "a short reply has a buffer of its own");
  first.clear();
  assert(!store(third, 2000));
  second.clear();
  assert(store(third, 2000));
  assertEquals(memory.usedBytes, 2000);
});

Deno.test("ReplyBudget lets the owner that exceeds the limit store all parts of its reply", () => {
  const memory = replyMemory(10_000);
  const parts = Array.from({ length: 4 }, () => new ReplyBuffer(memory));
  const [whole, other] = [{}, {}];
  const store = (index: number, owner: object) => parts[index]!.store(new Uint8Array(8000), 0, 8000, Value, owner);
  assertEquals([store(0, whole), store(1, whole), store(2, other), store(2, whole)], [true, true, false, true]);
  for (const part of parts) part.clear();
  assertEquals([memory.usedBytes, store(0, other), store(1, other)], [0, true, true]);
});

Deno.test("ReplyBudget.scarce is true above a sixteenth of the limit", () => {
  const allocator = { acquire: (bytes: number) => new Uint8Array(bytes), release() {} };
  const memory = new ReplyBudget(160_000, allocator);
  const buffers = [8000, 4000].map((length) => {
    const reply = new ReplyBuffer(memory);
    reply.store(new Uint8Array(length), 0, length, Value);
    return { reply, scarce: memory.scarce };
  });
  assertEquals(buffers.map(({ scarce }) => scarce), [false, true]);
  buffers[0]!.reply.clear();
  assertEquals(memory.scarce, false);
});
