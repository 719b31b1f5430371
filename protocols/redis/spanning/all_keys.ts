/** The commands for all keys of a database, in a request that runs on scratch copies. */
import { decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Random } from "../../../core/system/random.ts";
import { dataOf, replyOf, wordOf } from "../commands/parsed_commands.ts";
import { allDatabases } from "../effects/replica_requests.ts";
import type { ScanFilter, ScanPage } from "./fetched_keys.ts";

export interface AllKeys {
  readonly databases: number;
  readonly random: Random;
  hasFlushed: boolean;
  /** The keys that match, after the writes of the request so far. */
  list(database: number, pattern: Uint8Array): readonly string[];
  readonly ranges: readonly number[];
  readonly ringNumber: number | undefined;
  /** A page of one shard, without the keys that the request has deleted. Undefined until it is fetched. */
  page(filter: ScanFilter, range: number, cursor: string): ScanPage | undefined;
  /** The keys that the request has written. Later pages leave them out. */
  beginScan(filter: ScanFilter): readonly string[];
  delete(database: number, key: string): void;
}

export const ANY = encode("*");
/** COUNT is only a hint. Larger pages would exceed what Lua's `unpack` can pass to a command. */
const SCANNED_MIN = 1000;
/** A lower cursor, such as that of a plain SCAN, starts the scan again. */
const CURSOR_MIN = 2n ** 31n;
const RING_TAGS = 1021;

/** The arguments are valid. Replies are in RESP2. */
export const commandsForAllKeys: Readonly<Record<string, (command: Request, keys: AllKeys) => Reply>> = {
  keys: (command, keys) => dataOf(keys.list(command.database, command.arg(1)).map(wordOf)),
  dbsize: ({ database }, keys) => dataOf(keys.list(database, ANY).length),
  randomkey({ database }, keys) {
    const all = keys.list(database, ANY);
    return all.length === 0 ? replyOf("$-1\r\n") : dataOf(wordOf(all[keys.random.below(all.length)]!));
  },
  scan,
  flushdb: ({ database }, keys) => flush([database], keys),
  flushall: (_, keys) => flush(allDatabases(keys.databases), keys),
};

/**
 * A cursor has a shard and the cursor of its owner, so it also serves a later request. It has a tag of the ring, too:
 * after a ring change the scan starts again, and so misses no key.
 */
function scan(command: Request, keys: AllKeys): Reply {
  const { database, argCount } = command;
  const options = new Map<string, Uint8Array>();
  for (let arg = 2; arg < argCount; arg += 2) {
    options.set(decodeLatin1(command.arg(arg)).toLowerCase(), command.arg(arg + 1));
  }
  const count = Math.min(2 ** 30, Math.max(SCANNED_MIN, Number(decodeLatin1(options.get("count") ?? encode("0")))));
  const words = ["match", "type"].flatMap((name) => options.has(name) ? [name, decodeLatin1(options.get(name)!)] : []);
  const filter = { database, words, count };
  const ranges = keys.ranges.toSorted((a, b) => a - b);
  const tag = (keys.ringNumber ?? ranges.reduce((hash, range) => (31 * hash + range) % RING_TAGS, 0)) % RING_TAGS;
  const places = BigInt(RING_TAGS * ranges.length);
  const given = BigInt(/\d+/.exec(decodeLatin1(command.arg(1)))?.[0] ?? 0) - CURSOR_MIN;
  const isStart = given < 0n || Number(given % places) % RING_TAGS !== tag;
  let [index, cursor] = isStart ? [0, "0"] : [Math.floor(Number(given % places) / RING_TAGS), String(given / places)];
  let found = isStart ? keys.beginScan(filter) : [];
  // As in Redis, one call covers a small database.
  do {
    const page = keys.page(filter, ranges[index]!, cursor);
    found = found.concat(page?.keys ?? []);
    cursor = page?.next ?? "0";
  } while (cursor === "0" && ++index < ranges.length && found.length < count);
  const next = index === ranges.length ? 0n : CURSOR_MIN + BigInt(cursor) * places + BigInt(index * RING_TAGS + tag);
  return dataOf([String(next), found.map(wordOf)]);
}

function flush(databases: readonly number[], keys: AllKeys): Reply {
  for (const database of databases) for (const key of keys.list(database, ANY)) keys.delete(database, key);
  keys.hasFlushed = true;
  return replyOf("+OK\r\n");
}
