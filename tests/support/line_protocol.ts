/**
 * A minimal protocol with every feature that the core supports, to test the core without a real one. Requests and
 * replies are lines of words. A reply that begins with `!` is an error, one with `>` a push.
 *
 *     get k            reads a key
 *     put k v          writes a key
 *     put k v quiet    suppresses the reply unless it is an error; " quiet" is removed before forwarding
 *     members k        reads a key; the words of the reply have no order
 *     together k k     keys that must have the same owner
 *     gets k k ...     is split by owner; the replies are joined in the order of the keys
 *     drops k k ...    is split by owner; the replies are added up
 *     flush            runs on every node and must succeed on all
 *     stop             runs on every node and must succeed on one
 *     keys             runs on every node; the replies are concatenated
 *     ping, format n, quit, vanish, secret     are answered by the node
 *
 * The errors `!all`, `!reads` and `!writes` say what the engine can't serve at the moment.
 *
 * A line is invalid if it is too long or contains a zero byte. `hello 1` selects reply format 1 on a link.
 */
import type { ClientView } from "../../core/contracts/client_view.ts";
import { ByteWriter, decode, encode, LF, SPACE } from "../../core/lib/bytes.ts";
import type { NodeView } from "../../core/frontend/node_view.ts";
import {
  After,
  type Credentials,
  type Handshake,
  INCOMPLETE,
  INVALID,
  type ParserLimits,
  type Protocol,
  type ReplyParser,
  type RequestParser,
} from "../../core/frontend/protocol.ts";
import { Kinds } from "../../core/contracts/node_state.ts";
import { findOutage, type Outage } from "../../core/contracts/outage.ts";
import { type Failure, FailureKind, Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import { Access, type Command, type KeyList, Merge, Request, Routing } from "../../core/pipeline/request.ts";
import type { Session } from "../../core/pipeline/session.ts";

const rows: readonly Omit<Command, "id">[] = [
  { ...row("unknown", Access.None, Routing.Local), isPlaceholder: true },
  row("ping", Access.None, Routing.Local),
  row("format", Access.None, Routing.Local),
  row("quit", Access.None, Routing.Local),
  row("vanish", Access.None, Routing.Local),
  { ...row("secret", Access.None, Routing.Refused), refusal: "secret is not supported" },
  row("get", Access.Read, Routing.Owner),
  row("put", Access.Write, Routing.Owner),
  { ...row("members", Access.Read, Routing.Owner), unordered: true },
  row("together", Access.Read, Routing.SameOwner),
  { ...row("gets", Access.Read, Routing.Split), merge: Merge.KeyOrder },
  { ...row("drops", Access.Write, Routing.Split), merge: Merge.Sum },
  { ...row("flush", Access.Write, Routing.AllNodes), merge: Merge.AllSucceeded },
  { ...row("stop", Access.Write, Routing.AllNodes), merge: Merge.AnySucceeded },
  { ...row("keys", Access.Read, Routing.AllNodes), merge: Merge.Concat },
];

function row(name: string, access: Access, routing: Routing): Omit<Command, "id"> {
  return { name, access, routing, merge: Merge.None, unordered: false };
}

export const lineCommands: readonly Command[] = rows.map((command, id) => ({ ...command, id }));

export function lineCommand(name: string): Command {
  const command = lineCommands.find((candidate) => candidate.name === name);
  if (command === undefined) throw new Error(`no such command: ${name}`);
  return command;
}

/** Parses a request from a line without its end. */
export function lineRequest(line: string, affinity = 0, replyFormat = 0): Request {
  const parser = new LineRequestParser(1 << 20);
  const bytes = encode(line + "\n");
  if (parser.parse(bytes, 0, bytes.length) !== bytes.length) {
    throw new Error(`expected a single line, got ${JSON.stringify(line)}`);
  }
  parser.request.affinity = affinity;
  parser.request.replyFormat = replyFormat;
  return parser.request;
}

/** Parses a reply from a line without its end. */
export function lineReply(line: string): Reply {
  const parser = new LineReplyParser(1 << 20);
  const bytes = encode(line + "\n");
  if (parser.parse(bytes, 0, bytes.length) !== bytes.length) {
    throw new Error(`expected a single line, got ${JSON.stringify(line)}`);
  }
  return parser.reply;
}

export interface LineProtocolOptions {
  /** With 2, some links to the engine begin with `hello 1`. */
  readonly replyFormats?: 1 | 2;
}

const PING = encode("ping\n");

export class LineProtocol implements Protocol {
  readonly name = "redis";
  readonly commands = lineCommands;
  readonly replyFormats: readonly string[];
  readonly usualFormats: number;
  /** Only the log uses it, and this protocol has no effects to log. */
  declare readonly conditions: Protocol["conditions"];
  readonly split = { writePart: this.writePart, mergesByKey: false, mergeReplies: this.mergeReplies };
  readonly server = { handshake: this.handshake, probes: [PING], queries: [] };
  readonly peers = { probe: PING, legacyProbe: PING, isLegacy: ({ command }: Request) => command.name !== "secret" };

  constructor({ replyFormats = 1 }: LineProtocolOptions = {}) {
    this.replyFormats = ["plain", "fancy"].slice(0, replyFormats);
    this.usualFormats = replyFormats;
  }

  createRequestParser(limits: ParserLimits): RequestParser {
    return new LineRequestParser(limits.maxRequestBytes);
  }
  createReplyParser(maxReplyBytes: number): ReplyParser {
    return new LineReplyParser(maxReplyBytes);
  }
  createSession(): Session {
    return {
      replyFormat: 0,
      database: 0,
      authenticated: true,
      localOnly: false,
      readConsistency: undefined,
      writeConsistency: undefined,
    };
  }

  answer(request: Request, { session }: ClientView, _node: NodeView, out: ByteWriter): After {
    switch (request.command.name) {
      case "ping":
        out.ascii("pong\n");
        return After.Continue;
      case "format":
        session.replyFormat = Number(decode(request.arg(1)));
        out.ascii(`format ${session.replyFormat}\n`);
        return After.Continue;
      case "quit":
        out.ascii("bye\n");
        return After.Close;
      case "vanish":
        return After.Drop;
      default:
        out.ascii(`!${request.command.refusal ?? "unknown command"}\n`);
        return After.Continue;
    }
  }

  findKeys(request: Request, keys: KeyList): void {
    for (let arg = 1; arg < request.argCount; arg++) keys.add(arg);
  }

  writePart(request: Request, keys: KeyList, partOf: Int32Array, part: number, target: Request, out: ByteWriter): void {
    out.ascii(request.command.name);
    let count = 1;
    for (let i = 0; i < keys.count; i++) {
      if (partOf[i] !== part) continue;
      out.byte(SPACE);
      const from = out.length;
      out.copy(request.bytes, request.argStart(keys.args[i]!), request.argEnd(keys.args[i]!));
      target.setArg(count++, from, out.length);
    }
    out.byte(LF);
    target.command = request.command;
    target.setArg(0, 0, request.command.name.length);
    target.argCount = count;
    target.keyArg = 1;
    target.start =
      target.cutStart =
      target.cutEnd =
      target.quiet =
        0;
    target.end = out.length;
  }

  mergeReplies(
    merge: Merge,
    parts: readonly Reply[],
    partOf: Int32Array,
    keyCount: number,
    out: ByteWriter,
  ): void {
    const error = parts.find((part) => part.kind === ReplyKind.Error);
    const succeeded = parts.find((part) => part.kind !== ReplyKind.Error);
    if (merge === Merge.AnySucceeded && succeeded !== undefined) {
      return out.copy(succeeded.bytes, succeeded.start, succeeded.end);
    }
    if (error !== undefined) return out.copy(error.bytes, error.start, error.end);
    const words = parts.map(wordsOf);
    if (merge === Merge.KeyOrder) {
      const next = words.map(() => 0);
      const ordered = Array.from({ length: keyCount }, (_, key) => words[partOf[key]!]![next[partOf[key]!]!++]!);
      out.text(ordered.join(" ") + "\n");
    } else if (merge === Merge.Sum) {
      out.text(`${words.reduce((sum, [word]) => sum + Number(word), 0)}\n`);
    } else if (merge === Merge.Concat) {
      out.text(words.flat().join(" ") + "\n");
    } else {
      out.copy(parts[0]!.bytes, parts[0]!.start, parts[0]!.end);
    }
  }

  equalUnordered(_command: Command, a: Reply, b: Reply): boolean {
    return wordsOf(a).sort().join(" ") === wordsOf(b).sort().join(" ");
  }

  describeAdmin(): undefined {}
  isSuppressed(quiet: number, reply: Reply): boolean {
    return quiet === 1 && reply.kind !== ReplyKind.Error;
  }
  isError(bytes: Uint8Array, start: number): boolean {
    return bytes[start] === BANG;
  }
  /** `!all`, `!reads` and `!writes` say what the engine can't serve. */
  readOutage(error: Reply): Outage | undefined {
    return findOutage(error, error.start + 1, [["all", Kinds.All], ["reads", Kinds.Reads], ["writes", Kinds.Writes]]);
  }
  errorName(bytes: Uint8Array, start: number, end: number): string {
    return decode(bytes, start + 1, end).trim().split(" ")[0]!;
  }
  commandNamedBy(): Command | undefined {
    return undefined;
  }
  writeFailure(failure: Failure, out: ByteWriter): void {
    out.text(`!${failure.kind === FailureKind.Unavailable ? failure.text : failure}\n`);
  }
  writeProblem(problem: string, out: ByteWriter): void {
    out.text(`!${problem}\n`);
  }

  handshake(replyFormat: number, credentials: Credentials): Handshake | undefined {
    const lines: string[] = [];
    if (replyFormat > 0) lines.push(`hello ${replyFormat}\n`);
    if (credentials.password !== undefined) lines.push(`auth ${credentials.password}\n`);
    if (lines.length === 0) return undefined;
    const isUnsupported = ({ bytes, start, end }: Reply) => decode(bytes, start, end).includes("unknown format");
    return { bytes: encode(lines.join("")), replies: lines.length, mustSucceed: true, isUnsupported };
  }
}

function wordsOf(reply: Reply): string[] {
  return decode(reply.bytes, reply.start, reply.end).trim().split(" ");
}

abstract class LineParser {
  problem = "";
  #scanned = 0;
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get needed(): number {
    return this.#scanned + 1;
  }
  reset(): void {
    this.#scanned = 0;
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    for (let offset = frame + this.#scanned; offset < end; offset++) {
      if (bytes[offset] === 0) return this.#invalid("zero byte");
      if (offset - frame >= this.#bytesMax) return this.#invalid(`line is longer than ${this.#bytesMax} bytes`);
      if (bytes[offset] !== LF) continue;
      this.#scanned = 0;
      this.onFrame(bytes, frame, offset + 1);
      return offset + 1;
    }
    this.#scanned = end - frame;
    return INCOMPLETE;
  }

  protected abstract onFrame(bytes: Uint8Array, start: number, end: number): void;

  #invalid(problem: string): number {
    this.problem = problem;
    return INVALID;
  }
}

class LineRequestParser extends LineParser implements RequestParser {
  readonly request = new Request(lineCommands[0]!);

  protected onFrame(bytes: Uint8Array, start: number, end: number): void {
    const { request } = this;
    request.bytes = bytes;
    request.start = start;
    request.end = end;
    request.quiet =
      request.cutStart =
      request.cutEnd =
      request.argCount =
        0;
    for (let wordStart = start; wordStart < end - 1;) {
      let wordEnd = wordStart;
      while (wordEnd < end - 1 && bytes[wordEnd] !== SPACE) wordEnd++;
      request.setArg(request.argCount++, wordStart - start, wordEnd - start);
      wordStart = wordEnd + 1;
    }
    if (request.argCount === 0) return;
    const word = decode(request.arg(0));
    request.command = lineCommands.find((command) => command.name === word) ?? lineCommands[0]!;
    request.keyArg = request.argCount > 1 ? 1 : 0;
    if (request.argCount > 1 && decode(request.arg(request.argCount - 1)) === "quiet") {
      request.cutEnd = end - 1 - start;
      request.cutStart = request.cutEnd - " quiet".length;
      request.quiet = 1;
      request.argCount--;
    }
  }
}

const GREATER_THAN = 62;
const BANG = 33;

class LineReplyParser extends LineParser implements ReplyParser {
  readonly reply = new Reply();

  protected onFrame(bytes: Uint8Array, start: number, end: number): void {
    const mark = bytes[start];
    this.reply.set(
      bytes,
      start,
      end,
      mark === BANG ? ReplyKind.Error : mark === GREATER_THAN ? ReplyKind.Push : ReplyKind.Value,
    );
  }
}
