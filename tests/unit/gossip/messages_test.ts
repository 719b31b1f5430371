import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/properties.ts";
import { BinaryError } from "../../../core/lib/binary_codec.ts";
import {
  decodeMessage,
  deltaBytes,
  digestBytes,
  encodeMessage,
  type GossipMessage,
  messageBytes,
} from "../../../gossip/messages.ts";
import { arbitraryAddress, arbitraryDelta, arbitraryDigest } from "../../support/endpoint_states.ts";

const arbitraryMessage: fc.Arbitrary<GossipMessage> = fc.record({
  kind: fc.constantFrom(1, 2, 3),
  cluster: fc.constantFrom("dyn_o_mite", "größe"),
  from: arbitraryAddress,
  knownNodes: fc.maxSafeNat(),
  range: fc.option(fc.record({ after: arbitraryAddress, upTo: arbitraryAddress }), { nil: undefined }),
  digests: fc.array(arbitraryDigest, { maxLength: 5 }),
  deltas: fc.array(arbitraryDelta, { maxLength: 5 }),
  down: fc.array(arbitraryDigest, { maxLength: 5 }),
});

Deno.test("decodeMessage() reads what encodeMessage() wrote, at any offset", async () => {
  await fc.assert(fc.property(arbitraryMessage, fc.integer({ min: 0, max: 9 }), (message, offset) => {
    const bytes = encodeMessage(message);
    const around = new Uint8Array(offset + bytes.length + 3).fill(255);
    around.set(bytes, offset);
    assertEquals(decodeMessage(around, offset, offset + bytes.length), message);
  }));
});

Deno.test("decodeMessage() rejects a truncated message and trailing bytes", async () => {
  await fc.assert(
    fc.property(arbitraryMessage, (message) => {
      const bytes = encodeMessage(message);
      for (let end = 0; end < bytes.length; end++) assertThrows(() => decodeMessage(bytes, 0, end), BinaryError);
      assertThrows(() => decodeMessage(Uint8Array.of(...bytes, 0)), BinaryError, "1 unexpected bytes at the end");
    }),
    { numRuns: 30 },
  );
});

Deno.test("decodeMessage() throws nothing but a BinaryError, for any bytes", async () => {
  const decode = (bytes: Uint8Array) => {
    try {
      decodeMessage(bytes);
    } catch (error) {
      if (!(error instanceof BinaryError)) throw error;
    }
  };
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), decode));
  await fc.assert(fc.property(arbitraryMessage, fc.nat(), fc.nat({ max: 255 }), (message, at, byte) => {
    const bytes = encodeMessage(message);
    bytes[at % bytes.length] = byte;
    decode(bytes);
  }));
});

Deno.test("decodeMessage() checks each count and length against its limit before use", () => {
  const head = [1, 1, 1, 99, 1, 97, 1, 0, 0, 0];
  const rejects = (problem: string, ...rest: number[]) =>
    assertThrows(() => decodeMessage(Uint8Array.of(...head, ...rest)), BinaryError, problem);
  rejects("expected a length of at most 4096, got 2097151", 255, 255, 127);
  rejects("a number above 2 ** 53 - 1", 1, 1, 97, ...Array(200).fill(128), 0);
  rejects("a number above 2 ** 53 - 1", 1, 1, 97, ...Array(7).fill(128), 16);
  rejects("expected a length of at most 255, got 300", 1, 172, 2);
  rejects("a length of 50, 1 bytes left", 1, 50, 97);
  rejects("expected a length of at most 32, got 33", 0, 1, 1, 97, 0, 1, 1, 33);
  rejects("a string isn't valid UTF-8", 1, 1, 255, 1, 1);
  rejects("expected a length of at most 64, got 65", 0, 0, 65);
  assertThrows(() => decodeMessage(Uint8Array.of(2, 1)), BinaryError, "format: expected 1, got 2");
  assertThrows(() => decodeMessage(Uint8Array.of(1, 9)), BinaryError, "kind: expected 1 to 3, got 9");
});

Deno.test("messageBytes(), digestBytes() and deltaBytes() return encoded sizes", async () => {
  await fc.assert(fc.property(arbitraryMessage, (message) => {
    const bytes = encodeMessage(message).length;
    assertEquals(messageBytes(message), bytes);
    const without = encodeMessage({ ...message, digests: [], deltas: [] }).length;
    const parts = [...message.digests.map(digestBytes), ...message.deltas.map(deltaBytes)];
    assertEquals(parts.reduce((sum, part) => sum + part, without), bytes);
  }));
});
