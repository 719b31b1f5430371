/**
 * The connection on which a server treats this program as its replica (`replication.c` of Redis):
 *
 *     REPLCONF capa eof, capa psync2  -->
 *     PSYNC id offset                 -->
 *                                     <--  +CONTINUE [new id]        or   +FULLRESYNC id offset
 *                                     <--                                 $length, or $EOF:mark, and the snapshot
 *                                     <--  commands, without end
 *     REPLCONF ACK 0                  -->  a few times per second
 *
 * While it prepares a snapshot, the server sends empty lines. With its real offset, the import would count for WAIT, and
 * FAILOVER could make it the master.
 */
import { TransferError, Unavailable } from "../../../core/backup/errors.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { encode, equalBytes } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";
import { NEWEST_VALKEY } from "../../../protocols/redis/rdb/rdb_file.ts";
import { Connection, isTemporary } from "../../../protocols/redis/wire/client/connection.ts";
import type { Endpoint } from "../../../protocols/redis/wire/client/endpoint.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Spool } from "./spool.ts";

/** After a snapshot with a mark, the server sends nothing until it gets an acknowledgement. */
const ACK_INTERVAL_MS = 200;

/** The server doesn't let this program be its replica. The message says why. */
export class Refused extends TransferError {}

/** A position in a server's replication stream. */
export interface StreamPosition {
  readonly id: string;
  readonly offset: number;
}

export class ReplicaLink {
  /** `start`: where its changes begin. `hasSnapshot`: all keys come first. */
  private constructor(
    readonly endpoint: Endpoint,
    readonly connection: Connection,
    readonly start: StreamPosition,
    readonly hasSnapshot: boolean,
  ) {}

  /** Connects, and asks for the changes after `known`. */
  static async open(endpoint: Endpoint, known: StreamPosition | undefined): Promise<ReplicaLink> {
    const connection = await Connection.open(endpoint);
    try {
      // Changed keys are read together with the offset that ROLE reports. Older servers lack the capabilities.
      const [role] = await connection.call([["ROLE"], ["REPLCONF", "capa", "eof", "capa", "psync2"], NEWEST_VALKEY]);
      if (role instanceof ErrorReply) throw failure(connection, "ROLE", role);
      connection.send([known === undefined ? ["PSYNC", "?", "-1"] : ["PSYNC", known.id, String(known.offset + 1)]]);
      const line = await connection.receiveLine();
      const [word, id, offset] = line.split(" ");
      if (word === "+FULLRESYNC") {
        return new ReplicaLink(endpoint, connection, { id: id!, offset: Number(offset) }, true);
      }
      if (word !== "+CONTINUE" || known === undefined) {
        throw failure(connection, "PSYNC", new ErrorReply(line.slice(1)));
      }
      return new ReplicaLink(endpoint, connection, { id: id ?? known.id, offset: known.offset }, false);
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** Writes the snapshot to a file. `onBytes` gets the size of each part. */
  async receiveSnapshot(path: string, onBytes: (count: number) => void): Promise<void> {
    const { input, name } = this.connection;
    const line = await this.connection.receiveLine();
    const [, markText, digits] = /^\$(?:EOF:(.{40})|(\d+))$/.exec(line) ?? [];
    if (markText === undefined && digits === undefined) throw new Unavailable(`${name} sent no snapshot: ${line}`);
    using file = await Deno.open(path, { create: true, write: true, truncate: true, mode: 0o600 });
    const store = (count: number) => {
      const bytes = input.take(count);
      writeAll(file, bytes);
      onBytes(bytes.length);
      return bytes.length;
    };
    if (markText === undefined) {
      for (let left = Number(digits); (left -= store(left)) > 0;) await input.fill();
    } else {
      const mark = encode(markText);
      for (;; await input.fill()) {
        store(Math.max(0, input.unread.length - mark.length));
        if (equalBytes(input.bytes, input.start, input.end, mark)) break;
      }
      input.take(mark.length);
    }
    await file.sync();
  }

  /** Stores the changes until the connection is lost. */
  async receiveChanges(spool: Spool): Promise<never> {
    const { connection } = this;
    const acknowledge = () => connection.send([["REPLCONF", "ACK", "0"]]);
    const timer = setInterval(acknowledge, ACK_INTERVAL_MS);
    try {
      for (acknowledge();; await connection.input.fill()) {
        spool.append(connection.input.take(Infinity));
        while (spool.isFull) await sleep(ACK_INTERVAL_MS);
      }
    } finally {
      clearInterval(timer);
    }
  }
}

function failure({ name }: Connection, command: string, reply: ErrorReply): TransferError {
  const text = `${name} refused ${command}: ${reply.text}`;
  return isTemporary(reply) ? new Unavailable(text) : new Refused(text);
}
