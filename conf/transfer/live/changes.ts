/** Translates the commands of a replication stream into changes for the cluster. */
import { SLOTS_MOVED, Unfollowable } from "../../../core/backup/errors.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { KeyList } from "../../../core/pipeline/request.ts";
import { CommandTable } from "../../../protocols/redis/commands/command_table.ts";
import { findWrittenKeys } from "../../../protocols/redis/commands/multi_key.ts";
import { resolvedRequest } from "../../../protocols/redis/wire/build_request.ts";
import type { Command } from "../../../protocols/redis/wire/client/resp.ts";
import { otherDatabaseOf } from "../../../protocols/redis/wire/databases.ts";

/** A key has changed. */
export interface Change {
  readonly database: number;
  readonly key: Uint8Array;
  /** The command to replay if the cluster's value is up to date. Without it, the key has to be copied. */
  readonly command?: Command;
  /** If true, a reply of 0 means that the key expired in the cluster while the change was in transit. */
  readonly mustChange?: boolean;
  readonly isDeletion?: boolean;
}

const names = (text: string) => new Set(text.split(" "));
/** Commands that change the key in their first argument, and depend only on its value. */
const repeatable = names(
  "append decr decrby getset incr incrby setbit setnx setrange hdel hincrby hmset hset hsetnx " +
    "ardel ardelrange arinsert armset arring arseek arset " +
    "linsert lpop lpush lpushx lrem lset ltrim rpop rpush rpushx sadd srem " +
    "zadd zincrby zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore xack xadd xclaim xdel xsetid xtrim",
);
const withoutKeys = names("ping replconf multi exec publish spublish script");
const table = new CommandTable();

/**
 * `name` is in lower case. Returns undefined if only the source knows the keys of the command. Throws for a command that
 * the import can't follow.
 */
export function changesOf(name: string, args: readonly Uint8Array[], database: number): Change[] | undefined {
  const key = args[1]!;
  if (repeatable.has(name)) return [{ database, key, command: args }];
  if (withoutKeys.has(name)) return [];
  switch (name) {
    case "set":
      // Redis before 7.0 passes on relative expiry times.
      return [
        args.slice(3).some((arg) => /^[ep]x$/i.test(decode(arg)))
          ? { database, key }
          : { database, key, command: args },
      ];
    case "del":
    case "unlink":
      return args.slice(1).map((key) => ({ database, key, command: [name, key], isDeletion: true }));
    case "pexpireat":
      return [{ database, key, command: [name, key, args[2]!, "XX"], mustChange: true }];
    case "persist":
      return [{ database, key, command: args, mustChange: true }];
    case "xgroup":
      return [{ database, key: args[2]!, command: args }];
    case "restore-asking":
      throw new Unfollowable(SLOTS_MOVED);
    case "flushall":
    case "flushdb":
    case "swapdb":
      throw refusalOfFlush(name);
  }
  const request = resolvedRequest(table, args);
  const keys = new KeyList();
  findWrittenKeys(request, keys);
  if (keys.count === 0) return undefined;
  const databases = [database, otherDatabaseOf(request) ?? []].flat();
  return databases.flatMap((database) =>
    [...keys.args.subarray(0, keys.count)].map((arg) => ({ database, key: args[arg]! }))
  );
}

export function refusalOfFlush(command: string): Unfollowable {
  return new Unfollowable(
    `the source ran ${command.toUpperCase()}, which isn't passed on: the cluster may have other data. ` +
      "Delete the imported keys, and start the import again",
  );
}
