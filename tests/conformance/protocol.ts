/**
 * The contract of `Protocol` and its parsers. Each wire protocol runs this suite with its own samples:
 *
 *     testProtocol({ protocol: new RedisProtocol(), requests: [...], replies: [...], ... });
 *
 * Every sample is parsed in one piece, byte by byte, and split in two at every offset. The buffer moves between two
 * calls, as in a connection. Random input is derived from the samples, because it gets deeper into a parser than noise.
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../support/properties.ts";
import { ByteWriter } from "../../core/lib/bytes.ts";
import { INCOMPLETE, INVALID, type Parser, type Protocol } from "../../core/frontend/protocol.ts";
import { Failure, FailureKind, type Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { Kinds } from "../../core/contracts/node_state.ts";

/** `bytes` is Latin-1: one character for each byte. */
export interface RequestSample {
  readonly bytes: string;
  /** The result of `describeRequest` for each request. */
  readonly requests: readonly string[];
}

export interface ReplySample {
  readonly bytes: string;
  /** The bytes of each reply, prefixed with `!` for an error and `>` for a push. */
  readonly replies: readonly string[];
}

export interface BadSample {
  readonly bytes: string;
  readonly problem: string;
}

/** An error reply, and the kinds of request that the engine can't serve; undefined for an ordinary error. */
export type ErrorSample = readonly [text: string, kinds: Kinds | undefined];

export interface ProtocolSamples {
  readonly protocol: Protocol;
  readonly requests: readonly RequestSample[];
  readonly replies: readonly ReplySample[];
  readonly badRequests: readonly BadSample[];
  readonly badReplies: readonly BadSample[];
  readonly errors: readonly ErrorSample[];
  /** The largest incomplete frame that the parsers may accept with limits of `limitBytes`. */
  readonly heldBytesMax: number;
}

/** Limits of the parsers in this suite. */
export const limitBytes = 4096;

const SEED = 20_240_607;

/** Latin-1 bytes of a text. */
export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0));
}

/** Latin-1 text of bytes. */
export function textOf(bytes: Uint8Array, start = 0, end: number = bytes.length): string {
  let text = "";
  for (let offset = start; offset < end; offset++) text += String.fromCharCode(bytes[offset]!);
  return text;
}

/** `set(set, k, 0, 0, 1, x) key 1 quiet 1 sends "set k 0 0 1\r\nx\r\n"`; `sends` only if a part isn't forwarded. */
export function describeRequest(request: Request): string {
  const args = Array.from({ length: request.argCount }, (_, arg) => textOf(request.arg(arg)));
  let text = `${request.command.name}(${args.join(", ")})`;
  if (request.keyArg > 0) text += ` key ${request.keyArg}`;
  if (request.quiet > 0) text += ` quiet ${request.quiet}`;
  const { bytes, start, end, cutStart, cutEnd } = request;
  if (cutEnd > cutStart) {
    const sent = textOf(bytes, start, start + cutStart) + textOf(bytes, start + cutEnd, end);
    text += ` sends ${JSON.stringify(sent)}`;
  }
  return text;
}

const kindMarks = { [ReplyKind.Value]: "", [ReplyKind.Error]: "!", [ReplyKind.Push]: ">" } as const;

function describeReply(reply: Reply): string {
  return kindMarks[reply.kind] + textOf(reply.bytes, reply.start, reply.end);
}

export interface Outcome {
  readonly frames: readonly string[];
  readonly problem: string | undefined;
  /** Bytes after the last frame. */
  readonly rest: number;
}

/** Passes the pieces to a parser as a connection does. */
export function feed(
  parser: Parser,
  pieces: readonly Uint8Array[],
  describe: () => string | undefined,
  heldBytesMax = Infinity,
): Outcome {
  const frames: string[] = [];
  let held = new Uint8Array(0);
  let frame = 0;
  for (const [index, piece] of pieces.entries()) {
    // The incomplete frame moves to another offset in another buffer.
    const offset = index % 3;
    const moved = new Uint8Array(offset + held.length - frame + piece.length + 5).fill(index % 2 === 0 ? 10 : 48);
    moved.set(held.subarray(frame), offset);
    moved.set(piece, offset + held.length - frame);
    const end = offset + held.length - frame + piece.length;
    frame = offset;
    while (frame < end) {
      const next = parser.parse(moved, frame, end);
      if (next === INVALID) return { frames, problem: parser.problem, rest: end - frame };
      if (next === INCOMPLETE) {
        assert(parser.needed === 0 || frame + parser.needed > end, "needed is more than the parser got");
        break;
      }
      assert(next > frame && next <= end, `a frame ends at ${next}, expected ${frame + 1} to ${end}`);
      const description = describe();
      if (description !== undefined) frames.push(description);
      frame = next;
    }
    held = moved.slice(0, end);
    assert(end - frame <= heldBytesMax, `an unfinished frame holds ${end - frame} bytes`);
  }
  return { frames, problem: undefined, rest: held.length - frame };
}

export function* splits(bytes: Uint8Array): Generator<Uint8Array[]> {
  yield [bytes];
  yield Array.from(bytes, (_, offset) => bytes.subarray(offset, offset + 1));
  for (let offset = 1; offset < bytes.length; offset++) yield [bytes.subarray(0, offset), bytes.subarray(offset)];
}

export function cut(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const ends = [...new Set(places.map((place) => place % (bytes.length + 1)))].sort((a, b) => a - b);
  return [0, ...ends].map((start, index) => bytes.subarray(start, ends[index] ?? bytes.length));
}

/** Registers the tests of one protocol. */
export function testProtocol(samples: ProtocolSamples): void {
  const { protocol } = samples;
  const requestFeed = (pieces: readonly Uint8Array[], heldBytesMax?: number) => {
    const parser = protocol.createRequestParser({ maxRequestBytes: limitBytes });
    const { request } = parser;
    return feed(parser, pieces, () => request.argCount > 0 ? describeRequest(request) : undefined, heldBytesMax);
  };
  const replyFeed = (pieces: readonly Uint8Array[], heldBytesMax?: number) => {
    const parser = protocol.createReplyParser(limitBytes);
    return feed(parser, pieces, () => describeReply(parser.reply), heldBytesMax);
  };

  const sides = [
    {
      noun: "request",
      run: requestFeed,
      create: () => protocol.createRequestParser({ maxRequestBytes: limitBytes }),
      good: samples.requests.map(({ bytes, requests }) => ({ bytes, frames: requests })),
      bad: samples.badRequests,
    },
    {
      noun: "reply",
      run: replyFeed,
      create: () => protocol.createReplyParser(limitBytes),
      good: samples.replies.map(({ bytes, replies }) => ({ bytes, frames: replies })),
      bad: samples.badReplies,
    },
  ];

  for (const { noun, run, create, good, bad } of sides) {
    Deno.test(`${protocol.name}: ${noun} samples are framed alike in one piece, byte by byte and split anywhere`, () => {
      for (const { bytes, frames } of good) {
        for (const pieces of splits(bytesOf(bytes))) {
          const sizes = pieces.map((piece) => piece.length).join();
          const outcome = run(pieces);
          const where = `${JSON.stringify(bytes)} cut to ${sizes}`;
          assertEquals(outcome.problem, undefined, where);
          assertEquals(outcome.frames, frames, where);
          assertEquals(outcome.rest, 0, where);
        }
      }
    });

    Deno.test(`${protocol.name}: an invalid ${noun} is INVALID with its problem, wherever it is split`, () => {
      for (const { bytes, problem } of bad) {
        for (const pieces of splits(bytesOf(bytes))) {
          const where = `${JSON.stringify(bytes)} cut to ${pieces.map((piece) => piece.length).join()}`;
          assertEquals(run(pieces).problem, problem, where);
        }
        assert(!/[\r\n]/.test(problem), "a problem is one line");
      }
    });

    Deno.test(`${protocol.name}: ${noun} parser's reset() discards a frame in progress`, () => {
      for (const { bytes, frames } of good) {
        const whole = bytesOf(bytes);
        const parser = create();
        for (let offset = 1; offset < whole.length; offset++) {
          for (let frame = 0; frame < offset;) {
            const next = parser.parse(whole, frame, offset);
            if (next === INCOMPLETE) break;
            frame = next;
          }
          parser.reset();
        }
        let count = 0;
        for (let frame = 0; frame < whole.length; count++) frame = parser.parse(whole, frame, whole.length);
        assert(count >= frames.length);
      }
    });

    Deno.test(`${protocol.name}: random bytes neither crash nor hang a ${noun} parser, nor fill the memory (seed ${SEED})`, async () => {
      const corpus = [...good, ...bad].map(({ bytes }) => bytes);
      const hostile = fc.array(
        fc.oneof(
          { weight: 4, arbitrary: fc.constantFrom(...corpus) },
          { weight: 2, arbitrary: fc.tuple(fc.constantFrom(...corpus), fc.nat(), fc.nat(255)).map(spoil) },
          { weight: 1, arbitrary: fc.tuple(fc.constantFrom(...corpus), fc.nat()).map(shorten) },
          { weight: 1, arbitrary: fc.uint8Array({ maxLength: 40 }).map((bytes) => textOf(bytes)) },
          {
            weight: 1,
            arbitrary: fc.constantFrom("\r\n", "\n", "\0", " ", "99999999999999999999", "-1", "a".repeat(300)),
          },
        ),
        { maxLength: 12 },
      ).map((parts) => bytesOf(parts.join("")));
      await fc.assert(
        fc.property(hostile, fc.array(fc.nat(), { maxLength: 8 }), (bytes, places) => {
          const whole = run([bytes], samples.heldBytesMax + bytes.length);
          // The limit applies before the last piece, which may have any size.
          const apart = run(cut(bytes, places), samples.heldBytesMax + bytes.length);
          assertEquals(apart.frames, whole.frames);
          assertEquals(apart.problem, whole.problem);
        }),
        { seed: SEED, numRuns: 2000 },
      );
    });

    Deno.test(`${protocol.name}: an endless ${noun} is rejected before it fills the memory`, () => {
      for (const { bytes } of good) {
        const whole = bytesOf(bytes);
        for (let offset = 1; offset < whole.length; offset++) {
          for (const filler of [32, 48, 97, 13]) {
            const parser = create();
            const endless = new Uint8Array(samples.heldBytesMax + whole.length + 1).fill(filler);
            endless.set(whole.subarray(0, offset));
            let frame = 0;
            let next = 0;
            while (frame < endless.length && (next = parser.parse(endless, frame, endless.length)) >= 0) frame = next;
            assert(
              next !== INCOMPLETE || endless.length - frame <= samples.heldBytesMax,
              `${JSON.stringify(bytes.slice(0, offset))} and byte ${filler} without end`,
            );
          }
        }
      }
    });
  }

  Deno.test(`${protocol.name}: commands[i].id is i`, () => {
    protocol.commands.forEach((command, index) => assertEquals(command.id, index));
  });

  Deno.test(`${protocol.name}: all commands have the same fields in the same order`, () => {
    const [first, ...others] = protocol.commands.map((command) => Object.keys(command));
    for (const fields of others) assertEquals(fields, first);
  });

  Deno.test(`${protocol.name}: each probe is one request`, () => {
    for (const probe of [...protocol.server.probes, protocol.peers.probe, protocol.peers.legacyProbe]) {
      const { frames, rest, problem } = requestFeed([probe]);
      assertEquals([frames.length, rest, problem], [1, 0, undefined]);
    }
  });

  Deno.test(`${protocol.name}: readOutage() says what an engine can't serve, and writeFailure() repeats its error`, () => {
    const out = new ByteWriter();
    for (const [text, kinds] of samples.errors) {
      const bytes = bytesOf(text);
      const parser = protocol.createReplyParser(limitBytes);
      assertEquals([parser.parse(bytes, 0, bytes.length), parser.reply.kind], [bytes.length, ReplyKind.Error]);
      const outage = protocol.readOutage(parser.reply);
      assertEquals(outage?.kinds, kinds, text);
      if (outage === undefined) continue;
      out.clear();
      protocol.writeFailure(outage.failure, out);
      assert(text.endsWith(textOf(out.take())), text);
    }
  });

  Deno.test(`${protocol.name}: writeFailure() and writeProblem() write one error reply, for any text`, () => {
    const out = new ByteWriter();
    for (const text of ["Datastore is not connected (127.0.0.1:1)", "two\r\nlines", "naïve"]) {
      out.clear();
      protocol.writeFailure(new Failure(FailureKind.NotConnected, "Storage", text), out);
      const failure = replyFeed([out.take()]);
      assertEquals([failure.frames.length, failure.rest], [1, 0]);
      assert(failure.frames[0]!.startsWith("!"));
      out.clear();
      protocol.writeProblem(text, out);
      const problem = replyFeed([out.take()]);
      assertEquals([problem.frames.length, problem.rest], [1, 0]);
      assert(problem.frames[0]!.startsWith("!"));
    }
  });
}

export function spoil([text, place, byte]: [string, number, number]): string {
  const offset = place % text.length;
  return text.slice(0, offset) + String.fromCharCode(byte) + text.slice(offset + 1);
}

export function shorten([text, place]: [string, number]): string {
  const offset = place % text.length;
  return text.slice(0, offset) + text.slice(offset + 1);
}
