/**
 * A batched request is the first attempt of a non-blocking read or write. Nearly all requests are batched, so they
 * allocate no objects. The requests of a tick travel in one `requests` message, and the reader reuses one object for
 * all of them:
 *
 *     request      flags | database, reply format (if not 0) | condition (if any) | length | frame
 *     flags        level (2 bits) | is a write | has database and reply format | its node can repeat it | is recorded
 *                  | has a condition | is a read that may overtake
 *
 * With the last flag, "is a write" means that the read follows others. To 0.7, it is a write that changes nothing.
 */
import {
  type ClientCommand,
  clientOf,
  CommandKind,
  copyCommand,
  type KeyName,
  type ReadCondition,
} from "../../effects/effect.ts";
import { type BinaryReader, integer, list } from "../../lib/binary_codec.ts";
import { type ByteWriter, NO_BYTES } from "../../lib/bytes.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { Access, Precedence, type Request } from "../../pipeline/request.ts";
import type { LogRequest } from "./messages.ts";

const LEVEL = 3;
const WRITE = 4;
const SETTINGS = 8;
const REPEATABLE = 16;
/** The reply is logged even if the command changes nothing. */
const RECORDED = 32;
const CONDITION = 64;
const OVERTAKES = 128;
/** By `Precedence`. */
const PRECEDENCE_FLAGS = [0, OVERTAKES | WRITE, OVERTAKES];
const hashes = list(integer);
const NO_KEYS: readonly KeyName[] = [];

/** Encodes a request. `isRepeatable` marks a read that the sender's own replica could serve, too. */
export function writeBatchedRequest(
  { kind, bytes, start, end, database, replyFormat, isRecorded, condition, precedence = 0 }: ClientCommand,
  level: Consistency,
  isRepeatable: boolean,
  out: ByteWriter,
): void {
  const hasSettings = database !== 0 || replyFormat !== 0;
  const use = kind === CommandKind.Write ? WRITE : PRECEDENCE_FLAGS[precedence]! | (isRepeatable ? REPEATABLE : 0);
  out.byte(level | use | (hasSettings ? SETTINGS : 0) | (isRecorded ? RECORDED : 0) | (condition ? CONDITION : 0));
  if (hasSettings) {
    integer.write(database, out);
    integer.write(replyFormat, out);
  }
  if (condition !== undefined) writeCondition(condition, out);
  integer.write(end - start, out);
  out.copy(bytes, start, end);
}
function writeCondition(condition: ReadCondition, out: ByteWriter): void {
  integer.write(condition.since.epoch, out);
  integer.write(condition.since.position, out);
  hashes.write(condition.hashes, out);
}
function readCondition(input: BinaryReader): ReadCondition {
  return { since: { epoch: integer.read(input), position: integer.read(input) }, hashes: hashes.read(input) };
}

export class BorrowedCommand implements ClientCommand {
  kind: CommandKind = CommandKind.Read;
  request: Request | undefined = undefined;
  isRepeatable = false;
  precedence: Precedence = Precedence.AfterOthers;
  isRecorded = false;
  client: number | undefined = undefined;
  sender: string | undefined = undefined;
  bytes: Uint8Array = NO_BYTES;
  start = 0;
  end = 0;
  database = 0;
  replyFormat = 0;
  condition: ReadCondition | undefined = undefined;
  readonly awaited = NO_KEYS;
  readonly watched = undefined;
  readonly step = undefined;
  readonly deadline = undefined;
  readonly exceedsLimit = undefined;
  readonly at = undefined;

  borrow(request: Request, condition?: ReadCondition): this {
    this.condition = condition;
    this.kind = request.command.access === Access.Write ? CommandKind.Write : CommandKind.Read;
    this.request = request;
    const { scripts, byPrimary, cursorArg } = request.command;
    this.isRepeatable = this.kind === CommandKind.Read && scripts === undefined && byPrimary === undefined &&
      cursorArg === undefined && !request.isRecorded && !request.mayBeSlow && condition === undefined;
    const mayOvertake = this.kind === CommandKind.Read && condition === undefined;
    this.precedence = mayOvertake ? request.precedence : Precedence.AfterOthers;
    this.isRecorded = request.isRecorded;
    this.client = clientOf(request);
    this.sender = request.sender;
    this.bytes = request.bytes;
    this.start = request.start;
    this.end = request.end;
    this.database = request.database;
    this.replyFormat = request.replyFormat;
    return this;
  }
}

/** Returns a command that owns its bytes. */
export function commandOf(request: Request): ClientCommand {
  return copyCommand(new BorrowedCommand().borrow(request));
}

/**
 * A reused view of one request. It is valid until the next request is read, or until the function that received it
 * returns. `keepRequest` makes a lasting copy.
 */
export class BatchedRequest implements LogRequest {
  readonly type = "request";
  readonly id: { origin: number; number: number } = { origin: 0, number: 0 };
  readonly attempt = 1;
  level: Consistency = 0;
  readonly isRetry = false;
  readonly isRelayed = false;
  readonly command: BorrowedCommand = new BorrowedCommand();
  #isKept = false;

  /** Borrows the command. */
  set(origin: number, number: number, source: ClientCommand, level: Consistency): this {
    const { command, id } = this;
    id.origin = origin;
    id.number = number;
    this.level = level;
    command.kind = source.kind;
    command.request = source.request;
    command.isRepeatable = false;
    command.precedence = source.precedence ?? Precedence.AfterOthers;
    command.isRecorded = source.isRecorded === true;
    command.client = source.client;
    command.sender = source.sender;
    command.condition = source.condition;
    command.bytes = source.bytes;
    command.start = source.start;
    command.end = source.end;
    command.database = source.database;
    command.replyFormat = source.replyFormat;
    return this;
  }
  /** Reads what `writeBatchedRequest` wrote. */
  read(origin: number, number: number, input: BinaryReader, client?: number): this {
    const { command } = this;
    this.id.origin = origin;
    this.id.number = number;
    const flags = input.byte();
    this.level = (flags & LEVEL) as Consistency;
    const use = flags & (OVERTAKES | WRITE);
    command.kind = use === WRITE ? CommandKind.Write : CommandKind.Read;
    command.precedence = use < OVERTAKES
      ? Precedence.AfterOthers
      : use === OVERTAKES
      ? Precedence.First
      : Precedence.AfterReads;
    command.request = undefined;
    command.isRepeatable = (flags & REPEATABLE) !== 0;
    command.isRecorded = (flags & RECORDED) !== 0;
    command.client = client;
    command.sender = undefined;
    const hasSettings = (flags & SETTINGS) !== 0;
    command.database = hasSettings ? integer.read(input) : 0;
    command.replyFormat = hasSettings ? integer.read(input) : 0;
    command.condition = (flags & CONDITION) === 0 ? undefined : readCondition(input);
    command.bytes = input.bytes;
    command.start = input.take(input.count());
    command.end = input.offset;
    return this;
  }
  /** Copies only what is needed to reply, without the command's bytes. */
  describe({ id, level, command }: BatchedRequest): this {
    this.id.origin = id.origin;
    this.id.number = id.number;
    this.level = level;
    this.command.kind = command.kind;
    this.command.isRepeatable = false;
    this.command.precedence = command.precedence;
    this.command.isRecorded = command.isRecorded;
    this.command.client = command.client;
    this.command.condition = command.condition;
    return this;
  }
  /** Returns a copy that stays valid. */
  keep(): BatchedRequest {
    if (this.#isKept) return this;
    const kept = new BatchedRequest();
    kept.#isKept = true;
    kept.level = this.level;
    Object.assign(kept.id, this.id);
    Object.assign(kept.command, copyCommand(this.command));
    kept.command.precedence = this.command.precedence;
    kept.command.isRecorded = this.command.isRecorded;
    kept.command.condition = this.command.condition;
    return kept;
  }
}

/** Returns a request that stays valid. */
export function keepRequest(request: LogRequest): LogRequest {
  return request instanceof BatchedRequest ? request.keep() : request;
}
