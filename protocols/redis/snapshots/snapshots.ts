/**
 * `DYNO_SNAPSHOT cursor count`: the keys of a node as they were at one moment, for `dynomite backup`. Like SCAN, it
 * visits the nodes of a rack one after the other (core/coordinator/scan.ts).
 *
 *     cursor 0     the node begins a snapshot, and ends its previous one
 *     the reply    the next cursor, and up to `count` keys as an RDB file without its end
 *
 * No request waits: while a server prepares its snapshot, the replies have no keys. The last request can be repeated.
 */
import { ByteWriter, decode, encode } from "../../../core/lib/bytes.ts";
import type { SnapshotService } from "../../../core/datastore.ts";
import { Reply, ReplyKind } from "../../../core/reply.ts";
import type { ValueWriter } from "../../../core/reply_writer.ts";
import type { Command, Request } from "../../../core/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Random } from "../../../core/system/random.ts";
import { headerOf } from "../engine/dump/rdb_file.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { type Snapshot, writePart } from "./snapshot.ts";

/** A snapshot that isn't read for this time is ended. */
const IDLE_MS = 60_000;
/** Leaves room for the rack and the node in a client's cursor. */
const FIRST_CURSOR_MAX = 2 ** 30;

interface Part {
  readonly cursor: number;
  /** 0 after the last part. */
  readonly next: number;
  readonly bytes: Uint8Array;
}

export class Snapshots implements SnapshotService {
  owns: (key: Uint8Array, database: number) => boolean = () => true;
  readonly command: Command;
  readonly #open: () => Snapshot;
  readonly #parts: { readonly clock: Clock; readonly random: Random };
  #snapshot: Snapshot | undefined;
  #last: Part | undefined;
  #cancelEnd: (() => void) | undefined;

  constructor(command: Command, open: () => Snapshot, parts: { readonly clock: Clock; readonly random: Random }) {
    this.command = command;
    this.#open = open;
    this.#parts = parts;
  }

  answer(request: Request): Reply {
    const out = new ByteWriter();
    const isError = !this.write(request, new RespWriter(out, ReplyFormat.Resp2));
    return new Reply().set(out.bytes, 0, out.length, isError ? ReplyKind.Error : ReplyKind.Value);
  }
  /** Writes the reply. Returns false if it is an error. */
  write(request: Pick<Request, "arg">, out: ValueWriter): boolean {
    const [cursor, count] = [1, 2].map((index) => decode(request.arg(index))) as [string, string];
    const isValid = /^\d{1,15}$/.test(cursor) && /^[1-9]\d{0,8}$/.test(count);
    const part = isValid ? this.#partAt(Number(cursor), Number(count)) : "expected a cursor and a positive count";
    if (typeof part === "string") {
      out.error(`ERR ${part}`);
      return false;
    }
    out.array(2);
    out.bulk(encode(String(part.next)));
    out.bulk(part.bytes);
    return true;
  }
  close(): void {
    this.#cancelEnd?.();
    this.#snapshot?.close();
    this.#snapshot = this.#last = undefined;
  }

  /** Returns the reason if the snapshot can't continue. */
  #partAt(cursor: number, count: number): Part | string {
    const { clock, random } = this.#parts;
    if (cursor === 0) {
      this.close();
      const snapshot = this.#snapshot = this.#open();
      this.#last = { cursor, next: 1 + random.below(FIRST_CURSOR_MAX), bytes: headerOf(snapshot.version) };
    } else if (cursor === this.#last?.next) {
      const { problem } = this.#snapshot!;
      if (problem !== undefined) {
        this.close();
        return problem;
      }
      this.#last = this.#read(this.#snapshot!, cursor, count);
    } else if (cursor !== this.#last?.cursor) return "the snapshot has ended: another one began, or it wasn't read";
    this.#cancelEnd?.();
    this.#cancelEnd = clock.after(IDLE_MS, () => this.close());
    return this.#last!;
  }
  #read(snapshot: Snapshot, cursor: number, count: number): Part {
    const out = new ByteWriter();
    writePart(snapshot, count, this.owns, out);
    if (snapshot.isDone) snapshot.close();
    return { cursor, next: snapshot.isDone ? 0 : cursor + 1, bytes: out.bytes.subarray(0, out.length) };
  }
}
