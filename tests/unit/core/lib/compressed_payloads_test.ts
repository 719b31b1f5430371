import { assert, assertEquals, assertLess, assertThrows } from "@std/assert";
import { createHash } from "node:crypto";
import { deflateRawSync } from "node:zlib";
import { BinaryError } from "../../../../core/lib/binary_codec.ts";
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import {
  COMPRESSED_BYTES_MAX,
  isCompressed,
  PayloadCompressor,
  PayloadDecompressor,
} from "../../../../core/lib/compressed_payloads.ts";

const PREFIX = 3;

/** Returns a function that sends a payload over one connection, checks what arrives, and returns the bytes sent. */
function connect(): (payload: Uint8Array) => Uint8Array {
  const [compressor, decompressor] = [new PayloadCompressor(), new PayloadDecompressor()];
  return (payload) => {
    const out = new ByteWriter();
    out.ascii("x".repeat(PREFIX));
    out.copy(payload, 0, payload.length);
    compressor.compress(out, PREFIX);
    const { bytes, start, end } = isCompressed(out.bytes, PREFIX, out.length)
      ? decompressor.decompress(out.bytes, PREFIX, out.length)
      : { bytes: out.bytes, start: PREFIX, end: out.length };
    assert(end - start === payload.length && payload.every((byte, i) => bytes[start + i] === byte), "it has changed");
    return out.bytes.slice(PREFIX, out.length);
  };
}
/** Bytes that can't be compressed. Like every plain payload, they begin with a small one. */
function noise(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i + 64 <= length; i += 64) bytes.set(createHash("sha512").update(`${seed} ${i}`).digest(), i);
  return bytes.fill(0, 0, 1);
}
const order = (id: number) => encode(JSON.stringify({ id, email: `user${id}@example.com`, status: "shipped" }));

Deno.test("a short payload refers to the ones before it, also beside another connection", () => {
  const [send, other] = [connect(), connect()];
  send(order(1));
  other(noise(1024, 0));
  assertLess(send(order(2)).length, order(2).length / 4);
});

Deno.test("payloads of every size arrive whole, and only the longest are sent as they are", () => {
  const send = connect();
  for (const length of [1, 2, 65_535, 65_536, COMPRESSED_BYTES_MAX, COMPRESSED_BYTES_MAX + 1, 100]) {
    const sent = send(new Uint8Array(length).fill(7));
    assertEquals(isCompressed(sent, 0, sent.length), length <= COMPRESSED_BYTES_MAX, `${length} bytes`);
  }
  connect()(noise(COMPRESSED_BYTES_MAX, 1));
});

Deno.test("after values that don't shrink, compression pauses and then resumes", () => {
  const send = connect();
  const sent = Array.from({ length: 34 }, (_, seed) => send(noise(2 ** 16, seed)));
  assertEquals(sent.flatMap((bytes, i) => isCompressed(bytes, 0, bytes.length) ? [i] : []), [0, 33]);
});

Deno.test("a payload that is damaged, or expands beyond the limit, is an error", () => {
  const cases = [
    ["invalid block type", Uint8Array.of(0x06, 1, 2, 3)],
    ["it is too long", deflateRawSync(new Uint8Array(8 * COMPRESSED_BYTES_MAX))],
    ["it continues after its end", deflateRawSync(encode("a final block"))],
  ] as const;
  for (const [problem, deflated] of cases) {
    const payload = Uint8Array.of(0xff, ...deflated);
    assertThrows(() => new PayloadDecompressor().decompress(payload, 0, payload.length), BinaryError, problem);
  }
});
