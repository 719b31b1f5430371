/** The `CopyCodec` for Redis: the requests that compare and repair a key across replicas. */
import type { CopyCodec, CopyDigest, RefetchState } from "../../../core/contracts/copy_codec.ts";
import type { Query, QueryPart } from "../../../core/contracts/query.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { decode, decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { addDigests, digestPart, FIRST, readsOf } from "../rdb/digests.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { errorName, isError } from "../wire/reply_parser.ts";

/** Overwrites a key with its own value, so that the replication log records that value, or the key's absence. */
const REPLACE = `
local key=KEYS[1]
local value,time=redis.call('DUMP',key),redis.call('PEXPIRETIME',key)
if value then return redis.call('RESTORE',key,math.max(time,0),value,'REPLACE','ABSTTL') end
redis.call('SET',key,'')
return redis.call('DEL',key)`;
/** The reply to PTTL if there is no such key. */
const MISSING = -2;
/** The version and the checksum of a payload. */
const FOOTER_BYTES = 10;

export function copyCodec(table: CommandTable, toPortable: (payload: Uint8Array) => Uint8Array): CopyCodec {
  /** `%` stands for the first key. Without it, all keys are at the end. */
  const build = (text: string, ...keys: readonly Uint8Array[]): Request => {
    const words = text.split(" ");
    return resolvedRequest(
      table,
      words.includes("%") ? words.map((word) => word === "%" ? keys[0]! : word) : [...words, ...keys],
    );
  };
  /** A key that was deleted or has changed its type since TYPE was read counts as missing. */
  const askValues = (keys: readonly Uint8Array[], types: readonly string[], from: string, nowMs: number): Query => {
    const reads = types.map((type) => type === "none" ? [] : [...readsOf(type, from), "PTTL %"]);
    return {
      parts: reads.flatMap((commands, i) => commands.map((command) => toPart(build(command, keys[i]!)))),
      answer(replies, out) {
        const errors = replies.filter(hasFailed).map(({ bytes, start, end }) => ({
          bytes,
          start,
          end,
          name: errorName(bytes, start, end),
        }));
        const failed = errors.find(({ name }) => name !== "WRONGTYPE");
        if (failed !== undefined) return out.copy(failed.bytes, failed.start, failed.end);
        out.ascii(`*${keys.length}\r\n`);
        let next = 0;
        reads.forEach(({ length }, i) => {
          const own = replies.slice(next, next += length);
          const values = own.slice(0, -1);
          const ttl = length === 0 ? MISSING : integerOf(own.at(-1)!);
          if (ttl === MISSING || values.some(hasFailed)) return out.ascii("$-1\r\n");
          const { value, next: cursor } = digestPart(types[i]!, from, values);
          const expiresAt = ttl < 0 ? 0 : Math.floor(nowMs) + ttl;
          const bytes = values.reduce((sum, reply) => sum + reply.length, 0);
          const text = `${value} ${expiresAt} ${bytes}${cursor === undefined ? "" : ` ${cursor}`}`;
          out.ascii(`$${text.length}\r\n${text}\r\n`);
        });
      },
    };
  };
  return {
    countKeys: () => build("DBSIZE"),
    readCount: integerOf,
    listKeys: (cursor, count) => build(`SCAN ${cursor ?? 0} COUNT ${count}`),
    readKeys(reply) {
      const cursor = new ReplyCursor().begin(reply).next();
      const next = cursor.text;
      const keys = Array.from({ length: cursor.next().count }, () => {
        cursor.next();
        return cursor.bytes.slice(cursor.start, cursor.end);
      });
      return { keys, cursor: next === "0" ? undefined : next };
    },
    countExisting: (keys) => build("EXISTS", ...keys),

    digest: (keys, cursor = FIRST) =>
      Object.assign(build(`${table.digest.name} ${cursor}`, ...keys), { command: table.digest }),
    queryFor(digest, nowMs): Query {
      const from = decode(digest.arg(1));
      const keys = Array.from({ length: digest.argCount - 2 }, (_, i) => digest.arg(i + 2).slice());
      return {
        parts: keys.map((key) => toPart(build("TYPE", key))),
        answer: (types) => askValues(keys, types.map((type) => new ReplyCursor().begin(type).text), from, nowMs),
      };
    },
    readDigests(reply) {
      const cursor = new ReplyCursor().begin(reply);
      return Array.from({ length: cursor.count }, (): CopyDigest | undefined => {
        if (cursor.next().isNull) return undefined;
        const [value, expiresAt, bytes, next] = cursor.text.split(" ") as [string, string, string, string?];
        return { value: BigInt(value), expiresAt: Number(expiresAt), bytes: Number(bytes), cursor: next };
      });
    },
    addDigests,

    type: (key) => build("TYPE", key),
    isCommonType: (reply) => /^(none|string|list|set|zset|hash|stream)$/.test(new ReplyCursor().begin(reply).text),

    dump: (key) => build("DUMP %", key),
    timeToLive: (key) => build("PTTL %", key),
    restore(key, dump, timeToLive, nowMs) {
      const value = new ReplyCursor().begin(dump);
      const ttl = integerOf(timeToLive);
      if (value.isNull || ttl === MISSING) return build("DEL %", key);
      const expiresAt = String(ttl < 0 ? 0 : Math.floor(nowMs) + ttl);
      // The replicas can have servers of different versions.
      const payload = toPortable(value.bytes.subarray(value.start, value.end));
      return resolvedRequest(table, ["RESTORE", key, expiresAt, payload, "REPLACE", "ABSTTL"]);
    },
    create(key, dump, timeToLive, nowMs) {
      const restore = this.restore(key, dump, timeToLive, nowMs);
      if (restore.command.name !== "restore") return undefined;
      return resolvedRequest(table, ["EVAL", CREATE, "1", key, restore.arg(2), restore.arg(3)]);
    },
    logAgain: (key) => resolvedRequest(table, ["EVAL", REPLACE, "1", key]),
    refetch: (key, starts) =>
      Object.assign(build(`${table.refetch.name} ${starts ? "start" : "ask"}`, key), { command: table.refetch }),
    readRefetchState: (reply) => new ReplyCursor().begin(reply).text as RefetchState,

    askSize: (key) => build("MEMORY USAGE", key),
    readSize: (reply) => new ReplyCursor().begin(reply).isNull ? 0 : integerOf(reply),
    askMemory: () => build("INFO memory"),
    readMemory({ bytes, start, end }) {
      const text = decode(bytes.subarray(start, end));
      const field = (name: string) => new RegExp(`^${name}:(.*?)\r?$`, "m").exec(text)?.[1];
      const [usedBytes, limitBytes] = [Number(field("used_memory")), Number(field("maxmemory"))];
      const makesRoom = field("maxmemory_policy") !== "noeviction";
      const counted = usedBytes - Number(field("mem_not_counted_for_evict") ?? 0);
      const isFull = limitBytes > 0 && counted > limitBytes && !makesRoom;
      return usedBytes >= 0 && limitBytes >= 0 ? { usedBytes, limitBytes, makesRoom, isFull } : undefined;
    },

    dumpLibraries: () => build("FUNCTION DUMP"),
    restoreLibraries(dump) {
      const { bytes, start, end } = new ReplyCursor().begin(dump);
      if (end - start <= FOOTER_BYTES) return undefined;
      return resolvedRequest(table, ["FUNCTION", "RESTORE", bytes.slice(start, end), "REPLACE"]);
    },
  };
}

/** Answers `CopyCodec.refetch`. */
export function answerRefetch(request: Request, { refetch }: Pick<NodeView, "refetch">): Query {
  const name = { database: request.database, key: decodeLatin1(request.arg(2)) };
  const state = refetch?.answer(name, request.isWord(1, "start")) ?? "unable";
  return { parts: [], answer: (_, out) => out.ascii(`+${state}\r\n`) };
}

const CREATE = "if redis.call('EXISTS',KEYS[1])==1 then return 0 end " +
  "redis.call('RESTORE',KEYS[1],ARGV[1],ARGV[2],'ABSTTL') return 1";

const hasFailed = ({ bytes, start }: Reply) => isError(bytes, start);

function toPart(request: Request): QueryPart {
  return { request, isLocal: true };
}
