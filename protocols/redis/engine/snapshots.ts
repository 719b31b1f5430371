/**
 * `DYNO_SNAPSHOT cursor count [name]`: a point-in-time snapshot of a node's keys, for `dynomite backup`. Like SCAN, it
 * visits the nodes of a rack one after the other (core/coordinator/scan.ts).
 *
 *     cursor 0     the node begins a snapshot, and ends its previous one
 *     the reply    the next cursor, and up to `count` keys as an RDB file without its end
 *
 * With a name, the snapshots of all nodes share one point in time (core/coordinator/spanning/whole_keyspace.ts):
 *
 *     count 0      each node begins that snapshot, unless it has it
 *     the reply    the first cursor of each node. A node's own reply is empty until its moment is fixed
 *
 * No request waits: while a server prepares its snapshot, the replies have no keys. The last request can be repeated.
 */
import type { SnapshotService } from "../../../core/contracts/datastore.ts";
import { ByteWriter, decode, encode } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import type { Command, Request } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Random } from "../../../core/system/random.ts";
import { headerOf } from "../rdb/rdb_file.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { Problem } from "../wire/problem.ts";
import { type Snapshot, writePart } from "./snapshot.ts";

/** A snapshot that isn't read for this time is ended. */
const IDLE_MS = 60_000;
/** Leaves room for the rack and the node in a client's cursor. */
const FIRST_CURSOR_MAX = 2 ** 30;

interface Part {
  readonly cursor: number;
  /** The next cursor; 0 after the last part. */
  readonly next: number;
  readonly bytes: Uint8Array;
}

type Arguments = Pick<Request, "arg" | "argCount">;

export function onlyBegins(request: Arguments): boolean {
  return request.argCount === 4 && decode(request.arg(2)) === "0";
}

export class Snapshots implements SnapshotService {
  owns: (key: Uint8Array, database: number) => boolean = () => true;
  readonly command: Command;
  readonly #open: (atOnce: boolean) => Snapshot;
  readonly #parts: { readonly clock: Clock; readonly random: Random };
  #snapshot: Snapshot | undefined;
  #name: string | undefined;
  #last: Part | undefined;
  #cancelEnd: (() => void) | undefined;

  constructor(
    command: Command,
    open: (atOnce: boolean) => Snapshot,
    parts: { readonly clock: Clock; readonly random: Random },
  ) {
    this.command = command;
    this.#open = open;
    this.#parts = parts;
  }

  get isOpen(): boolean {
    return this.#last !== undefined && this.#last.next !== 0;
  }
  answer(request: Request): Reply {
    const out = new ByteWriter();
    const isError = !this.write(request, new RespWriter(out, ReplyFormat.Resp2));
    return new Reply().set(out.bytes, 0, out.length, isError ? ReplyKind.Error : ReplyKind.Value);
  }
  /** Writes the reply. Returns false if it is an error. */
  write(request: Arguments, out: ValueWriter): boolean {
    const [cursor, count] = [1, 2].map((index) => decode(request.arg(index))) as [string, string];
    const name = request.argCount > 3 ? decode(request.arg(3)) : undefined;
    const isValid = /^\d{1,15}$/.test(cursor) && /^[1-9]\d{0,8}$/.test(count) && request.argCount <= 4;
    if (onlyBegins(request)) {
      const { problem, isFixed = true } = this.#begin(name);
      if (problem !== undefined) return writeReply(new Problem(problem), out);
      return writeReply(isFixed ? [encode("0")] : [], out);
    }
    const part = isValid
      ? this.#partAt(Number(cursor), Number(count), name)
      : new Problem("expected a cursor and a positive count");
    return writeReply(part instanceof Problem ? part : [encode(String(part.next)), part.bytes], out);
  }
  close(): void {
    this.#cancelEnd?.();
    this.#snapshot?.close();
    this.#snapshot = this.#last = this.#name = undefined;
  }

  #begin(name: string | undefined): Snapshot {
    if (name === undefined || name !== this.#name) {
      this.close();
      const { version } = this.#snapshot = this.#open(name !== undefined);
      this.#name = name;
      this.#last = { cursor: 0, next: 1 + this.#parts.random.below(FIRST_CURSOR_MAX), bytes: headerOf(version) };
      this.#endWhenIdle();
    }
    return this.#snapshot!;
  }
  /** Returns the part at a cursor, or an error if the snapshot can't continue. */
  #partAt(cursor: number, count: number, name: string | undefined): Part | Problem {
    if (cursor === 0 && name === undefined) this.#begin(name);
    else if (name !== this.#name || (cursor !== this.#last?.cursor && cursor !== (this.#last?.next || NaN))) {
      return new Problem("the snapshot has ended: another one began, or it wasn't read");
    } else if (cursor !== this.#last!.cursor) {
      const { problem } = this.#snapshot!;
      if (problem !== undefined) {
        this.close();
        return new Problem(problem);
      }
      this.#last = this.#read(this.#snapshot!, cursor, count);
    }
    this.#endWhenIdle();
    return this.#last!;
  }
  #endWhenIdle(): void {
    this.#cancelEnd?.();
    this.#cancelEnd = this.#parts.clock.after(IDLE_MS, () => this.close());
  }
  #read(snapshot: Snapshot, cursor: number, count: number): Part {
    const out = new ByteWriter();
    writePart(snapshot, count, this.owns, out);
    if (snapshot.isDone) snapshot.close();
    return { cursor, next: snapshot.isDone ? 0 : cursor + 1, bytes: out.bytes.subarray(0, out.length) };
  }
}

/** Writes an array or an error. Returns false for an error. */
function writeReply(reply: readonly Uint8Array[] | Problem, out: ValueWriter): boolean {
  if (reply instanceof Problem) out.error(`ERR ${reply.text}`);
  else {
    out.array(reply.length);
    for (const element of reply) out.bulk(element);
  }
  return !(reply instanceof Problem);
}
