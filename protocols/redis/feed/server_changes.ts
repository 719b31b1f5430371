/** Gives a feed the keys and the changes of a Redis server, which treats the node as one of its replicas. */
import type { Credentials } from "../../../core/frontend/protocol.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Connection as Stream } from "../../../core/system/transport.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { type Word, wordsOf } from "../commands/parsed_commands.ts";
import { hasExpiringFields } from "../rdb/conversion.ts";
import { findWord, resolvedRequest } from "../wire/build_request.ts";
import type { Connection } from "../wire/client/connection.ts";
import { RespParser } from "../wire/client/resp.ts";
import { numberAt } from "../wire/transaction_codec.ts";
import type { ChangeQueue } from "./change_queue.ts";
import type { FeedDatastore, Tap } from "./exact_snapshot.ts";
import { checkReadiness, ServerSnapshot } from "./snapshots/server_snapshot.ts";

/** The ACK interval. The server sends no changes before an ACK. Offset 0 keeps the node out of WAIT and FAILOVER. */
const ACK_MS = 200;
/** Sets a field and keeps its expiry time. Before Redis 8, no command does that. */
const SET_FIELD = `local time = redis.pcall('HPEXPIRETIME', KEYS[1], 'FIELDS', 1, ARGV[1])[1]
redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])
if time and time > 0 then redis.call('HPEXPIREAT', KEYS[1], time, 'FIELDS', 1, ARGV[1]) end`;

interface Server {
  connect(): Promise<Stream>;
  readonly credentials: Credentials;
  readonly databases: number;
}

export function feedOfServer(server: Server, table: CommandTable, clock: Clock): FeedDatastore {
  const { connect, credentials, databases } = server;
  return {
    check: () => checkReadiness(connect, credentials),
    tap(queue): Tap {
      const snapshot = queue === undefined
        ? new ServerSnapshot(connect, credentials, databases, { atOnce: true })
        : followServer(server, table, clock, queue);
      return { snapshot, libraries: snapshot.libraries, close: () => snapshot.close() };
    },
  };
}

function followServer(server: Server, table: CommandTable, clock: Clock, queue: ChangeQueue): ServerSnapshot {
  const { connect, credentials, databases } = server;
  const follow = async (connection: Connection): Promise<void> => {
    const parser = new RespParser(connection.input);
    using stack = new DisposableStack();
    stack.defer(clock.every(ACK_MS, () => connection.send([["REPLCONF", "ACK", "0"]])));
    let canFieldsExpire = snapshot.hasExpiringFields;
    for (let database = 0, isInTransaction = false; queue.problem === undefined; await connection.input.fill()) {
      for (let words; (words = parser.next()) !== undefined;) {
        const command = resolvedRequest(table, words as Uint8Array[]);
        const { name, ignoresDatabase } = command.command;
        canFieldsExpire ||= letsFieldsExpire(command);
        if (name === "select") database = numberAt(command, 1) - (credentials.database ?? 0);
        else if (name === "multi" || name === "exec") isInTransaction = name === "multi";
        else if (name === "ping" || name === "replconf") continue;
        else if (ignoresDatabase || name === "flushall" || name === "swapdb") queue.add(0, command);
        else if (database >= 0 && database < databases) {
          if (name === "hsetex") {
            for (const part of withoutHsetex(command, canFieldsExpire)) {
              queue.add(database, resolvedRequest(table, part));
            }
          } else queue.add(database, command);
        }
        if (!isInTransaction) queue.commit();
      }
    }
  };
  const snapshot = new ServerSnapshot(connect, credentials, databases, { follow });
  return snapshot;
}

function letsFieldsExpire(change: Request): boolean {
  const { name } = change.command;
  if (name === "restore") return hasExpiringFields(change.arg(3)[0]!);
  return name === "hpexpireat" || (name === "hsetex" && optionOf(change, "pxat") > 0);
}

/**
 * Redis 8 and Valkey 9 replicate HINCRBYFLOAT as HSETEX. An older replica would discard the whole transaction with it.
 * Servers replicate HSETEX only if its condition held, and with an absolute time.
 */
function withoutHsetex(change: Request, canFieldsExpire: boolean): Word[][] {
  const key = change.arg(1);
  const list = findWord(change, "fields", 2);
  const pairs = wordsOf(change, list + 2, list + 2 + 2 * numberAt(change, list + 1));
  const fields = pairs.filter((_, i) => i % 2 === 0);
  if (canFieldsExpire && optionOf(change, "keepttl") > 0) {
    return fields.map((field, i) => ["EVAL", SET_FIELD, "1", key, field, pairs[2 * i + 1]!]);
  }
  const [set, time] = [["HSET", key, ...pairs], optionOf(change, "pxat")];
  return time > 0
    ? [set, ["HPEXPIREAT", key, change.arg(time + 1), "FIELDS", String(fields.length), ...fields]]
    : [set];
}

/** The index of an option of HSETEX, which can also follow the fields; 0 if it is missing. */
function optionOf(change: Request, option: string): number {
  for (let arg = 2; arg < change.argCount; arg++) {
    if (change.isWord(arg, option)) return arg;
    if (change.isWord(arg, "fields")) arg += 1 + 2 * numberAt(change, arg + 1);
  }
  return 0;
}
