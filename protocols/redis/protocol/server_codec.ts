/** What a node sends to its Redis server, besides the requests of clients. */
import type { DataUsage } from "../../../core/contracts/capacity.ts";
import type { Credentials, Handshake, ServerCodec } from "../../../core/frontend/protocol.ts";
import { concatBytes, decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { NO_TOUCH } from "../../../core/pipeline/session.ts";
import type { ScriptPermissions } from "../acl/script_permissions.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { readCommands } from "../commands/datastore_commands.ts";
import { buildRequest, commandOf } from "../wire/build_request.ts";
import { baseVersion, readVersion } from "../wire/datastore_version.ts";
import { isResp3, ReplyFormat } from "../wire/encode.ts";
import { readClusterMode } from "../wire/failures.ts";

export function serverCodec(table: CommandTable, scriptPermissions: ScriptPermissions): ServerCodec {
  // Not `passedOn`, which counts as a slow command, and would excuse a server that hangs.
  const query = (...words: string[]) => buildRequest(table.info, ...words);
  return {
    handshake,
    // A read and a write are probed, because Redis replies READONLY to a write even if it also refuses reads.
    probes: [commandOf("GET", "dynomite:alive?"), commandOf("SETRANGE", "dynomite:alive?", "0", "")],
    queries: [
      {
        request: query("COMMAND"),
        learn: (reply) => reply.kind === ReplyKind.Error || table.learn(readCommands(reply)),
      },
      { request: query("INFO", "server"), learn: (reply) => table.version = readVersion(reply) ?? baseVersion },
      { request: query("FUNCTION", "LIST", "WITHCODE"), learn: (reply) => scriptPermissions.learnLibraries(reply) },
    ],
    settingsCommand: table.configSet,
    usage: { query: () => query("INFO"), read: readUsage },
    cpuTime: { query: () => query("INFO", "cpu"), readMs: readCpuMs },
    clusterMode: { query: query("CLUSTER", "NODES"), read: readClusterMode },
  };
}

function readCpuMs({ bytes, start, end }: Reply): number {
  const text = decode(bytes, start, end);
  const seconds = (name: string) => Number(new RegExp(`^${name}:([\\d.]+)`, "m").exec(text)?.[1]);
  return 1000 * (seconds("used_cpu_user") + seconds("used_cpu_sys"));
}

function readUsage({ bytes, start, end }: Reply): DataUsage {
  const text = decode(bytes, start, end);
  const field = (name: string) => Number(new RegExp(`^${name}:(\\d+)`, "m").exec(text)?.[1]);
  const databases = [...text.matchAll(/^db\d+:keys=(\d+),expires=(\d+)/gm)];
  const total = (group: number) => databases.reduce((sum, match) => sum + Number(match[group]), 0);
  const [keys, expiring] = [total(1), total(2)];
  const usedBytes = field("used_memory") - (field("mem_not_counted_for_evict") || 0);
  const policy = /^maxmemory_policy:([a-z]+)/m.exec(text)?.[1];
  const evictablePart = policy === "allkeys" ? 1 : policy === "volatile" ? expiring / (keys || 1) : 0;
  return {
    keys,
    usedBytes,
    limitBytes: field("maxmemory"),
    unevictableBytes: Math.round(usedBytes * (1 - evictablePart)),
    hits: field("keyspace_hits"),
    misses: field("keyspace_misses"),
    evicted: field("evicted_keys"),
  };
}

/** AUTH and SELECT if configured, HELLO 3 for RESP3, and CLIENT NO-TOUCH for its clients. */
export function handshake(replyFormat: number, credentials: Credentials): Handshake | undefined {
  const commands: string[][] = [];
  const { username, password, database } = credentials;
  if (password !== undefined) {
    commands.push(username === undefined ? ["AUTH", password] : ["AUTH", username, password]);
  }
  if (isResp3(replyFormat)) commands.push(["HELLO", "3"]);
  if ((replyFormat & NO_TOUCH) !== 0) commands.push(["CLIENT", "NO-TOUCH", "ON"]);
  if (database !== undefined && database > 0) commands.push(["SELECT", String(database)]);
  if (commands.length === 0) return undefined;
  return {
    bytes: concatBytes(...commands.map((words) => commandOf(...words))),
    replies: commands.length,
    mustSucceed: true,
    isUnsupported: replyFormat === ReplyFormat.Resp2 ? undefined : isFormatUnsupported,
    isMissing: isSelectError,
  };
}

/**
 * `DB index is out of range`, `SELECT is not allowed in cluster mode`, `... no permissions to run the 'select' command`
 */
function isSelectError({ bytes, start, end }: Reply): boolean {
  return /DB index|select/i.test(decode(bytes, start, end));
}

/**
 * Redis before 6.0 doesn't know HELLO; a later server may not support RESP3. Redis before 7.2 doesn't know NO-TOUCH.
 */
function isFormatUnsupported({ bytes, start, end }: Reply): boolean {
  return /unknown command|NOPROTO|no-touch/i.test(decode(bytes, start, end));
}
