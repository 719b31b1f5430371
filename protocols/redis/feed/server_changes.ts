/** Gives a feed the keys and the changes of a Redis server, which takes the node for one of its replicas. */
import type { Credentials } from "../../../core/protocol.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Connection as Stream } from "../../../core/system/transport.ts";
import type { Connection } from "../client/connection.ts";
import { RespParser } from "../client/resp.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { ServerSnapshot } from "../snapshots/server_snapshot.ts";
import { numberAt } from "../transaction_codec.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import type { ChangeQueue } from "./change_queue.ts";
import type { Tap } from "./sources.ts";

/** The server sends no changes before an acknowledgement. With the offset 0, it doesn't count for WAIT or FAILOVER. */
const ACK_MS = 200;

interface Server {
  connect(): Promise<Stream>;
  readonly credentials: Credentials;
  readonly databases: number;
}

export function tapServer(server: Server, table: CommandTable, clock: Clock, queue: ChangeQueue): Tap {
  const { connect, credentials, databases } = server;
  const follow = async (connection: Connection) => {
    const parser = new RespParser(connection.input);
    using stack = new DisposableStack();
    stack.defer(clock.every(ACK_MS, () => connection.send([["REPLCONF", "ACK", "0"]])));
    for (let database = 0, isInTransaction = false; queue.problem === undefined; await connection.input.fill()) {
      for (let words; (words = parser.next()) !== undefined;) {
        const command = resolvedRequest(table, words as Uint8Array[]);
        const { name, ignoresDatabase } = command.command;
        if (name === "select") database = numberAt(command, 1) - (credentials.database ?? 0);
        else if (name === "multi" || name === "exec") isInTransaction = name === "multi";
        else if (name === "ping" || name === "replconf") continue;
        else if (ignoresDatabase || name === "flushall" || name === "swapdb") queue.add(0, command);
        else if (database >= 0 && database < databases) queue.add(database, command);
        if (!isInTransaction) queue.commit();
      }
    }
  };
  const snapshot = new ServerSnapshot(connect, credentials, databases, follow);
  return { snapshot, libraries: snapshot.libraries, close: () => snapshot.close() };
}
