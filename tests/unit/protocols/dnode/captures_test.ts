/** Recorded traffic between C Dynomite nodes: parsed in any pieces, and written byte for byte. */
import { assertEquals } from "@std/assert";
import { ByteWriter, decode } from "../../../../core/lib/bytes.ts";
import { newEnvelope, PeerFraming, PeerRequestParser } from "../../../../core/net/peer_messages.ts";
import { PeerMessage } from "../../../../core/contracts/peer_codec.ts";
import { INCOMPLETE } from "../../../../core/frontend/protocol.ts";
import { ReplyKind } from "../../../../core/pipeline/reply.ts";
import { Scope } from "../../../../core/pipeline/request.ts";
import { DnodeCodec } from "../../../../protocols/dnode/mod.ts";
import { protocols } from "../../../../protocols/mod.ts";
import { type CapturedStream, capturedStreams } from "../../../support/dnode_captures.ts";

const codec = new DnodeCodec();
/** Larger streams are not fed byte by byte. */
const SLOW_BYTES = 20_000;

/** A parsed message. */
interface Read {
  readonly id: number;
  readonly type: number;
  readonly sameDatacenter: boolean;
  readonly payload: string;
}

/** Feeds `step` bytes at a time, and collects the message that `take` returns for each frame. */
function feed(
  parser: { parse(bytes: Uint8Array, frame: number, end: number): number; readonly problem: string },
  bytes: Uint8Array,
  step: number,
  take: (start: number) => Read | undefined,
): Read[] {
  const found: Read[] = [];
  let frame = 0;
  for (let end = Math.min(step, bytes.length);; end = Math.min(end + step, bytes.length)) {
    for (;;) {
      if (frame === end) break;
      const next = parser.parse(bytes, frame, end);
      if (next === INCOMPLETE) break;
      if (next < 0) throw new Error(parser.problem);
      const read = take(frame);
      if (read !== undefined) found.push(read);
      frame = next;
    }
    if (end === bytes.length) return found;
  }
}

function readRequests({ bytes, protocol }: CapturedStream, step: number): Read[] {
  const parser = new PeerRequestParser(
    codec,
    protocols[protocol]!().protocol.createRequestParser({ maxRequestBytes: 1 << 24 }),
  );
  return feed(parser, bytes, step, () => {
    const { request, id, sameDatacenter } = parser;
    if (request.argCount === 0) return undefined;
    const payload = decode(request.bytes, request.start, request.end);
    return { id: Number(id), type: request.scope === Scope.Datacenter ? 4 : 3, sameDatacenter, payload };
  });
}

function readReplies({ bytes, protocol }: CapturedStream, step: number): Read[] {
  const framing = new PeerFraming(codec, protocols[protocol]!().protocol, 1 << 24, true, {
    name: "c",
    legacy: false,
  });
  return feed(framing, bytes, step, () => {
    const { reply, replyId } = framing;
    if (reply.kind === ReplyKind.Push) return undefined;
    return { id: replyId, type: 5, sameDatacenter: true, payload: decode(reply.bytes, reply.start, reply.end) };
  });
}

const read = (stream: CapturedStream, step: number) =>
  stream.from === "initiator" ? readRequests(stream, step) : readReplies(stream, step);

for (const stream of capturedStreams) {
  // C Dynomite also sends gossip, and other types by mistake.
  const expected = stream.messages.filter(({ type }) => type >= 3 && type <= 5);
  Deno.test(`PeerRequestParser and PeerFraming parse the messages of C Dynomite: ${stream.name}`, () => {
    const whole = read(stream, stream.bytes.length);
    assertEquals(whole.map(({ id, type }) => ({ id, type })), expected.map(({ id, type }) => ({ id, type })));
    if (stream.from === "initiator") {
      assertEquals(whole.map((one) => one.sameDatacenter), expected.map((one) => one.sameDatacenter));
    }
    const steps = stream.bytes.length > SLOW_BYTES ? [1460, 4096] : [1, 7];
    for (const step of steps) assertEquals(read(stream, step), whole, `${step} bytes at a time`);
  });
}

Deno.test("DnodeCodec.write() writes the bytes of C Dynomite, except for the version", () => {
  let compared = 0;
  for (const stream of capturedStreams.filter(({ name }) => !name.startsWith("gossip"))) {
    const text = decode(stream.bytes);
    for (const { id, type, sameDatacenter, payloadBytes } of stream.messages) {
      const kind = type === 3 ? PeerMessage.Request : type === 4 ? PeerMessage.Forward : PeerMessage.Reply;
      const out = new ByteWriter();
      codec.write({ ...newEnvelope(kind, sameDatacenter), id, payloadBytes }, out);
      const line = decode(out.take());
      const theirs = line.replace(/^( {3}\$2014\$ \d+ \d 0) 2 /, "$1 1 ");
      assertEquals(text.includes(theirs), true, theirs);
      compared++;
    }
  }
  assertEquals(compared > 300, true, `${compared} compared`);
});

Deno.test("the envelope names the databases of a request, except database 0", () => {
  for (
    const [replyFormat, database, linkDatabase, data] of [[0, 0, 0, "d"], [1, 0, 0, "1"], [1, 12, 0, "1.12.0"], [
      0,
      0,
      3,
      "0.0.3",
    ]] as const
  ) {
    const out = new ByteWriter();
    codec.write({
      ...newEnvelope(PeerMessage.Request, true),
      id: 7,
      replyFormat,
      database,
      linkDatabase,
      payloadBytes: 5,
    }, out);
    const bytes = out.take();
    assertEquals(decode(bytes).includes(` *${data.length} ${data} *5\r\n`), true, decode(bytes));
    const parser = codec.createParser();
    assertEquals(parser.parse(bytes, 0, bytes.length), bytes.length);
    const { envelope } = parser;
    assertEquals([envelope.kind, envelope.payloadBytes], [PeerMessage.Request, 5]);
    assertEquals([envelope.replyFormat, envelope.database, envelope.linkDatabase], [
      replyFormat,
      database,
      linkDatabase,
    ]);
  }
});

Deno.test("the messages that only this program knows have types that C Dynomite skips", () => {
  const typeOf = (kind: PeerMessage) => {
    const out = new ByteWriter();
    codec.write(newEnvelope(kind, true), out);
    return Number(decode(out.take()).split(/ +/)[3]);
  };
  assertEquals(
    [PeerMessage.Gossip, PeerMessage.Log, PeerMessage.Interest, PeerMessage.Publish].map(typeOf),
    [14, 15, 16, 17],
  );
});
