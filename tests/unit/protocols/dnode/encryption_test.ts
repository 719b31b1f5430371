/**
 * The encryption of C Dynomite, against its recorded traffic. `sha256` are the payloads, as an independent decoder read
 * them.
 */
import { createHash } from "node:crypto";
import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { concatBytes, encode } from "../../../../core/lib/bytes.ts";
import { PeerMessage } from "../../../../core/contracts/peer_codec.ts";
import { INCOMPLETE } from "../../../../core/frontend/protocol.ts";
import type { Connection } from "../../../../core/system/transport.ts";
import { SharedKey } from "../../../../protocols/dnode/cipher.ts";
import { EncryptedConnection } from "../../../../protocols/dnode/encrypted_connection.ts";
import { DnodeEncryption } from "../../../../protocols/dnode/encryption.ts";
import { DnodeEnvelopeParser } from "../../../../protocols/dnode/envelope_parser.ts";
import { DnodeCodec } from "../../../../protocols/dnode/mod.ts";
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import captures from "../../../fixtures/encrypted_captures.json" with { type: "json" };
import { MemoryNetwork } from "../../../support/memory_transport.ts";
import { parseReply } from "../../../support/resp_value.ts";

const key = new SharedKey(captures.key);
const options = (mbufSize = 16384) => ({ key, mbufSize, requestBytesMax: 1024 * 1024, replyBytesMax: 1024 * 1024 });

async function connect(): Promise<[near: Connection, far: Connection]> {
  const network = new MemoryNetwork();
  const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 0 });
  const ends = await Promise.all([network.connect(listener.address, 1000), listener.accept()]);
  listener.close();
  return ends;
}

async function writeAll(connection: Connection, bytes: Uint8Array): Promise<void> {
  for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
}

async function readAll(connection: Connection): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for (;;) {
    const bytes = new Uint8Array(1000);
    const count = await connection.read(bytes);
    if (count === null) return concatBytes(...parts);
    parts.push(bytes.subarray(0, count));
  }
}

/** The payloads of plain messages. */
function payloadsOf(bytes: Uint8Array): Uint8Array[] {
  const envelopes = new DnodeEnvelopeParser();
  const payloads: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = envelopes.parse(bytes, at, bytes.length);
    if (start === INCOMPLETE) break;
    at = start + envelopes.envelope.payloadBytes;
    payloads.push(bytes.subarray(start, at));
  }
  return payloads;
}

const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

for (const { name, mbufSize, streams } of captures.links) {
  Deno.test(`EncryptedConnection reads recorded requests: ${name}`, async () => {
    const { bytes, sha256: expected } = streams.find(({ from }) => from === "initiator")!;
    const [near, far] = await connect();
    const writing = writeAll(near, Buffer.from(bytes, "base64")).then(() => near.closeWrite());
    const payloads = payloadsOf(await readAll(new EncryptedConnection(far, false, options(mbufSize))));
    await writing;
    near.close();
    far.close();
    assertEquals(payloads.length, expected.length);
    payloads.forEach((payload, i) => {
      // C Dynomite itself can't read these: their segments are too short.
      if (expected[i] === null) assertEquals(parseReply(payload, 0, payload.length)?.raw.length, payload.length);
      else assertEquals(sha256(payload), expected[i]);
    });
  });
}

function message(payload: Uint8Array, kind: PeerMessage = PeerMessage.Request): Uint8Array {
  const out = new ByteWriter();
  const { envelope } = new DnodeEnvelopeParser();
  new DnodeCodec().write({ ...envelope, kind, id: 7, payloadBytes: payload.length }, out);
  out.copy(payload);
  return out.take();
}

Deno.test("EncryptedConnection carries messages of any size in both directions", async () => {
  const [near, far] = await connect();
  const [one, other] = [new EncryptedConnection(near, true, options()), new EncryptedConnection(far, false, options())];
  const sizes = [1, 15, 16, 17, 16319, 16320, 16321, 100_000];
  const payloads = sizes.map((size) => encode(`$${size}`.padEnd(size, "x").slice(0, size)));
  const send = async (connection: Connection) => {
    // In parts, as a write buffer sends large payloads.
    for (const part of payloads.map((payload) => message(payload))) {
      await writeAll(connection, part.subarray(0, part.length >> 1));
      await writeAll(connection, part.subarray(part.length >> 1));
    }
    await connection.closeWrite();
  };
  const [, requests] = await Promise.all([send(one), readAll(other)]);
  assertEquals(payloadsOf(requests).map(sha256), payloads.map(sha256));
  const [, replies] = await Promise.all([send(other), readAll(one)]);
  assertEquals(payloadsOf(replies).map(sha256), payloads.map(sha256));
  near.close();
  far.close();
});

Deno.test("DnodeEncryption.accept() refuses plain messages only if everything has to be encrypted", async () => {
  const encryption = new DnodeEncryption(options(), encode("*1\r\n$4\r\nPING\r\n"));
  const plain = message(encode("+OK\r\n"), PeerMessage.Reply);
  const [near, far] = await connect();
  const accepted = await encryption.accept(far, plain, true);
  await near.closeWrite();
  assertEquals(await readAll(accepted), plain);
  await assertRejects(() => encryption.accept(far, plain, false), Error, "it doesn't encrypt its messages");
  near.close();
  far.close();
});

Deno.test("EncryptedConnection doesn't wait for the payload of a message without a valid key", async () => {
  for (const data of ["*1 d", `*128 ${"x".repeat(128)}`]) {
    const [near, far] = await connect();
    await writeAll(near, encode(`   $2014$ 1 3 1 1 1 ${data} *1000000\r\nx`));
    await assertRejects(() => new EncryptedConnection(far, false, options()).read(new Uint8Array(10)));
    near.close();
    far.close();
  }
});
