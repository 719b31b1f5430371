/** Messages between nodes: malformed ones, errors that stand for failures, and gossip between requests and replies. */
import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { ByteWriter, decode, encode } from "../../../../core/lib/bytes.ts";
import {
  countRequests,
  newEnvelope,
  PeerFraming,
  PeerRequestParser,
  writeNotice,
} from "../../../../core/net/peer_messages.ts";
import { linkFailures } from "../../../../core/net/upstream_options.ts";
import { Kinds, ownRefusals, refusalOf, stateRefusal, writeDeferred } from "../../../../core/contracts/node_state.ts";
import { NOTICE_BYTES_MAX, PeerMessage } from "../../../../core/contracts/peer_codec.ts";
import { INCOMPLETE, INVALID, type Parser } from "../../../../core/frontend/protocol.ts";
import { FailureKind, ReplyKind } from "../../../../core/pipeline/reply.ts";
import { DnodeCodec } from "../../../../protocols/dnode/mod.ts";
import { protocols } from "../../../../protocols/mod.ts";
import {
  bytesOf,
  cut,
  describeRequest,
  feed as feedPieces,
  limitBytes,
  shorten,
  splits,
  spoil,
  textOf,
} from "../../../conformance/protocol.ts";
import { malformedRequests } from "../../../support/malformed_peer_requests.ts";
import { message } from "../../../support/sim_peer_link.ts";

const SEED = 20_261_124;
/** One line, and a frame of each parser with limits of `limitBytes`. */
const HELD_BYTES_MAX = 2048 + 16 * limitBytes;

const codec = new DnodeCodec();
const redis = protocols.redis!().protocol;

const sides = {
  PeerRequestParser() {
    const parser = new PeerRequestParser(codec, redis.createRequestParser({ maxRequestBytes: limitBytes }));
    const { request } = parser;
    const describe = () =>
      request.argCount === 0
        ? undefined
        : `${parser.id} ${request.scope} ${parser.sameDatacenter} ${describeRequest(request)}`;
    return { parser, describe };
  },
  PeerFraming() {
    const parser = new PeerFraming(codec, redis, limitBytes, true, { name: "peer", legacy: true });
    const describe = () => {
      const { reply: { bytes, start, end, kind }, replyId } = parser;
      return kind === ReplyKind.Push ? undefined : `${replyId} ${kind} ${textOf(bytes, start, end)}`;
    };
    return { parser, describe };
  },
} satisfies Record<string, () => { parser: Parser; describe: () => string | undefined }>;

const line = (id: string | number, type: number, payload: string) =>
  `   $2014$ ${id} ${type} 0 1 1 *1 d *${payload.length}\r\n${payload}`;

/** Valid messages of every kind, and malformed ones that were recorded. */
const corpus = [
  ...malformedRequests.map(({ pieces }) => pieces.join("")).filter((text) => text.length > 0 && text.length < 1000),
  ...[
    "+OK\r\n",
    ":1\r\n",
    "$-1\r\n",
    "$2\r\nok\r\n",
    "*2\r\n$1\r\na\r\n*1\r\n:2\r\n",
    "%1\r\n+a\r\n_\r\n",
    ">1\r\n+x\r\n",
  ]
    .flatMap((reply, id) => [line(id, 5, reply), line(id, 0, reply), line("18446744073709551615", 5, reply)]),
  line(1, 5, "-ERR Storage: Datastore refused connection\r\n"),
  line(2, 5, `-ERR Peer: ${"x".repeat(3000)}\r\n`),
  line(3, 5, "-ERR Peer: Peer Node did not answer within 5200 ms (a:1)\r\n"),
];

const hostile = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...corpus) },
    { weight: 3, arbitrary: fc.tuple(fc.constantFrom(...corpus), fc.nat(), fc.nat(255)).map(spoil) },
    { weight: 2, arbitrary: fc.tuple(fc.constantFrom(...corpus), fc.nat()).map(shorten) },
    { weight: 1, arbitrary: fc.tuple(fc.constantFrom(...corpus), fc.nat(80)).map(([text, at]) => text.slice(0, at)) },
    { weight: 1, arbitrary: fc.uint8Array({ maxLength: 40 }).map((bytes) => textOf(bytes)) },
    {
      weight: 1,
      arbitrary: fc.constantFrom("$2014$ ", "$", " ", "\r\n", "*", "9".repeat(400), "d ".repeat(1100), "\0", "$20"),
    },
  ),
  { maxLength: 10 },
).map((parts) => bytesOf(parts.join("")));

for (const [name, create] of Object.entries(sides)) {
  const run = (pieces: readonly Uint8Array[]) => {
    const { parser, describe } = create();
    const longest = pieces.reduce((most, piece) => Math.max(most, piece.length), 0);
    return feedPieces(parser, pieces, describe, HELD_BYTES_MAX + longest);
  };

  Deno.test(`${name}.parse() finds the same frames however malformed bytes are split, and buffers little (seed ${SEED})`, async () => {
    await fc.assert(
      fc.property(hostile, fc.array(fc.nat(), { maxLength: 8 }), (bytes, places) => {
        const whole = run([bytes]);
        const apart = run(cut(bytes, places));
        assertEquals([apart.frames, apart.problem], [whole.frames, whole.problem]);
      }),
      { seed: SEED, numRuns: 4000 },
    );
  });

  Deno.test(`${name}.parse() finds the same frames split at every byte`, () => {
    for (const text of corpus) {
      const whole = run([bytesOf(text)]);
      for (const pieces of splits(bytesOf(text))) {
        const apart = run(pieces);
        assertEquals([apart.frames, apart.problem], [whole.frames, whole.problem], JSON.stringify(text));
      }
    }
  });

  Deno.test(`${name}.parse() buffers no endless message`, () => {
    const endless = new Uint8Array(HELD_BYTES_MAX + 200);
    for (const text of corpus.filter((text) => text.length < 100)) {
      for (let at = 1; at < text.length; at += 19) {
        for (const filler of "9 j$*\r") {
          const { parser } = create();
          endless.fill(filler.charCodeAt(0)).set(bytesOf(text.slice(0, at)));
          let frame = 0;
          let next = 0;
          while (frame < endless.length && (next = parser.parse(endless, frame, endless.length)) >= 0) frame = next;
          const kept = endless.length - frame;
          assert(
            next !== INCOMPLETE || kept <= HELD_BYTES_MAX,
            `${kept} of ${JSON.stringify(text.slice(0, at) + filler)}`,
          );
        }
      }
    }
  });
}

Deno.test("PeerFraming.readOutage() reads how a request failed, and which kinds of request the other node can't serve", () => {
  const read = (text: string) => {
    const framing = new PeerFraming(codec, redis, limitBytes, true, { name: "10.0.0.2:8101", legacy: true });
    const bytes = bytesOf(line(1, 5, `-${text}\r\n`));
    assertEquals(framing.parse(bytes, 0, bytes.length), bytes.length);
    const outage = framing.readOutage(framing.reply);
    return outage && [outage.failure.kind, outage.kinds, outage.state, outage.failure.text];
  };
  const refusal = stateRefusal.text;
  const at = "(at 10.0.0.2:8101)";
  assertEquals(read(`ERR ${stateRefusal}`), [FailureKind.State, Kinds.Reads, undefined, `${refusal} ${at}`]);
  const standby = `${refusal} (10.0.0.2:8101 is STANDBY)`;
  assertEquals(read(`ERR ${ownRefusals.STANDBY}`), [FailureKind.State, Kinds.All, "STANDBY", standby]);
  // This refusal is about a node that the other one forwarded the request to.
  const third = refusalOf("10.0.0.3:8101", "STANDBY");
  assertEquals(read(`ERR ${third}`), [FailureKind.State, Kinds.None, undefined, `${third.text} ${at}`]);
  const [deferred, ...none] = read(`ERR ${writeDeferred}`)!;
  assertEquals([deferred, none[0], none[1]], [FailureKind.Deferred, Kinds.None, undefined]);
  const { timeout, disconnected } = linkFailures("Storage", "127.0.0.1:6379", 5000);
  assertEquals(read(`ERR ${timeout}`)!.slice(0, 2), [FailureKind.Timeout, Kinds.None]);
  assertEquals(read(`ERR ${disconnected}`)!.slice(0, 2), [FailureKind.Disconnected, Kinds.None]);
  const readOnly = "READONLY You can't write against a read only replica.";
  assertEquals(read(readOnly), [FailureKind.Unavailable, Kinds.Writes, undefined, readOnly]);
  assertEquals(read("ERR wrong number of arguments for 'get' command"), undefined);
});

/** Notices that look like envelopes. */
const payloads = ["", "x", "   $2014$ 1 3 0 2 1 *1 d *0\r\n*1\r\n$4\r\nPING\r\n", "\r\n".repeat(300)];
const received = payloads.flatMap((payload) => [PeerMessage.Gossip + payload, PeerMessage.Interest + payload]);

function stream(kind: PeerMessage, payload: string): Uint8Array {
  const out = new ByteWriter();
  const message = () => {
    const bytes = encode(payload);
    const { length } = bytes;
    codec.write({ ...newEnvelope(kind, true), id: 7, payloadBytes: length }, out);
    out.copy(bytes);
  };
  for (const notice of payloads) {
    message();
    writeNotice(codec, PeerMessage.Gossip, encode(notice), out);
    writeNotice(codec, PeerMessage.Interest, encode(notice), out);
  }
  message();
  return out.take();
}

/** Feeds `step` bytes at a time, and counts the frames for which `isFrame` is true. */
function feed(parser: Parser, bytes: Uint8Array, step: number, isFrame: () => boolean): number {
  let frames = 0;
  let frame = 0;
  for (let end = Math.min(step, bytes.length);; end = Math.min(end + step, bytes.length)) {
    while (frame < end) {
      const next = parser.parse(bytes, frame, end);
      if (next === INCOMPLETE) {
        assertEquals(
          parser.needed === 0 || frame + parser.needed <= bytes.length,
          true,
          "more is needed than there is",
        );
        break;
      }
      assertEquals(next > frame, true, parser.problem);
      frame = next;
      if (isFrame()) frames++;
    }
    if (end === bytes.length) return frames;
  }
}

/** Adds the last frame to `notices`, if it is one. */
function isRequest(parser: PeerRequestParser, notices: string[]): boolean {
  if (parser.request.argCount > 0) return true;
  parser.takeNotice((kind, from, start, end) => notices.push(kind + decode(from, start, end)));
  return false;
}

Deno.test("PeerRequestParser.takeNotice() hands over notices between requests, split at any byte", () => {
  const bytes = stream(PeerMessage.Request, "*1\r\n$4\r\nPING\r\n");
  for (const step of [1, 2, 3, 7, 50, bytes.length]) {
    const messages: string[] = [];
    const requests = redis.createRequestParser({ maxRequestBytes: 1 << 20 });
    const parser = new PeerRequestParser(codec, requests);
    assertEquals(feed(parser, bytes, step, () => isRequest(parser, messages)), payloads.length + 1);
    assertEquals(messages, received);
  }
});

Deno.test("PeerFraming.onPush() hands over notices between replies, split at any byte", () => {
  const bytes = stream(PeerMessage.Reply, "+OK\r\n");
  for (const step of [1, 2, 3, 7, 50, bytes.length]) {
    const messages: string[] = [];
    const identity = { name: "p", legacy: false };
    const framing = new PeerFraming(codec, redis, 1 << 20, true, identity, (kind, from, start, end) => {
      messages.push(kind + decode(from, start, end));
    });
    const isReply = () => {
      if (framing.reply.kind === ReplyKind.Push) framing.onPush();
      return framing.reply.kind !== ReplyKind.Push;
    };
    assertEquals(feed(framing, bytes, step, isReply), payloads.length + 1);
    assertEquals(messages, received);
  }
});

Deno.test("PeerRequestParser.parse() skips the gossip of C Dynomite", () => {
  const messages: string[] = [];
  const parser = new PeerRequestParser(codec, redis.createRequestParser({ maxRequestBytes: 1 << 20 }));
  const theirs = "   $2014$ 1 7 0 1 1 *1 a *28\r\ndc1$rack1$0,1795348807,4,127";
  const ours = decode(stream(PeerMessage.Request, "*1\r\n$4\r\nPING\r\n"));
  assertEquals(feed(parser, encode(theirs + ours), 11, () => isRequest(parser, messages)), payloads.length + 1);
  assertEquals(messages, received);
});

Deno.test("PeerRequestParser.parse() refuses a notice above the maximum size", () => {
  const line = encode(`   $2014$ 1 14 0 2 1 *1 d *${NOTICE_BYTES_MAX + 1}\r\n`);
  const parser = new PeerRequestParser(codec, redis.createRequestParser({ maxRequestBytes: 1 << 20 }));
  assertEquals(parser.parse(line, 0, line.length), INVALID);
  assertEquals(parser.problem, `a notice of ${NOTICE_BYTES_MAX + 1} bytes; the maximum is ${NOTICE_BYTES_MAX}`);
  const framing = new PeerFraming(codec, redis, 1 << 20, true, { name: "p", legacy: false }, () => {});
  assertEquals(framing.parse(line, 0, line.length), INVALID);
});

Deno.test("countRequests() counts whole requests only", () => {
  const get = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";
  const parts = [message(1, 3, get), message(2, 4, get), message(3, 5, "+OK\r\n"), message(4, 3, get)];
  const bytes = bytesOf(parts.join(""));
  assertEquals(countRequests(codec, bytes, 0, bytes.length), 3);
  assertEquals(countRequests(codec, bytes, 0, bytes.length - 1), 2, "the last one is incomplete");
  assertEquals(countRequests(codec, bytes, parts[0]!.length, bytes.length), 2);
  assertEquals(countRequests(codec, bytes, 0, 0), 0);
  assertEquals(countRequests(codec, new Uint8Array(100), 0, 100), 0, "no envelope");
});
