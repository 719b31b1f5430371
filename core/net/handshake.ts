import { decode } from "../lib/bytes.ts";
import { INCOMPLETE, INVALID } from "../protocol.ts";
import { ReplyKind } from "../reply.ts";
import type { ReadBuffer } from "./read_buffer.ts";
import type { LinkFraming, SessionEnd, UpstreamObserver } from "./upstream_options.ts";

/**
 * Reads the replies to the handshake of a link that have arrived, and returns how many. An error ends the session, if
 * the handshake must succeed; else it shows that the other side can't serve.
 */
export function readHandshake(
  framing: LinkFraming,
  input: ReadBuffer,
  observer: Pick<UpstreamObserver, "onProbeReply">,
  session: { end(kind: SessionEnd["kind"], reason: string): void },
): number {
  const { parser, handshake } = framing;
  const { mustSucceed, isUnsupported, isMissing } = handshake!;
  let count = 0;
  while (input.start < input.end) {
    const next = parser.parse(input.bytes, input.start, input.end);
    if (next === INCOMPLETE) break;
    if (next === INVALID) throw new Error(`malformed reply to the handshake: ${parser.problem}`);
    const { reply } = parser;
    input.start = next;
    if (reply.kind === ReplyKind.Push) continue;
    count++;
    const isError = reply.kind === ReplyKind.Error;
    if (!mustSucceed) observer.onProbeReply(isError ? framing.readOutage(reply) : undefined);
    else if (isError) {
      const text = decode(reply.bytes, reply.start, reply.end).trim();
      const lacksDatabase = framing.database !== undefined && framing.database > 0 && isMissing?.(reply);
      const kind = isUnsupported?.(reply) ? "unsupported" : lacksDatabase ? "missing" : "error";
      session.end(kind, `handshake refused: ${text}`);
    }
  }
  return count;
}
