/** Lists and reads the keys of a server or a cluster. */
import { describeKey, TransferError } from "../../core/backup/errors.ts";
import { decodeLatin1, encode, encodeLatin1 } from "../../core/lib/bytes.ts";
import { Glob } from "../../core/lib/glob.ts";
import { readLibraries } from "../../protocols/redis/rdb/libraries.ts";
import { type Entry, entryOf } from "../../protocols/redis/rdb/rdb_file.ts";
import type { Client } from "../../protocols/redis/wire/client/client.ts";
import { type Command, elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";

const SCAN_COUNT = "1000";
/** The number of keys in a request follows the size of the last values. */
const READ_KEYS_MAX = 500;
const READ_BYTES = 4 * 1024 * 1024;
/** The reply to PTTL and PEXPIRETIME for a missing key. */
const MISSING = -2;
/** After a failover in a Redis Cluster, the next connection goes to the new master. */
const REDIRECTED = /^(MOVED|ASK) /;
const NO_MASTER = "it is a replica without a link to its master";

/** Identifies a key and its database by a string, for sets and maps. */
export function idOf(database: number, key: Uint8Array): string {
  return `${database} ${decodeLatin1(key)}`;
}

/** The inverse of `idOf`. */
export function keyOf(id: string): { readonly database: number; readonly key: Uint8Array } {
  return { database: parseInt(id), key: encodeLatin1(id.slice(id.indexOf(" ") + 1)) };
}

/** The keys that `--match` and `--db` select. */
export class Selection {
  readonly #glob: Glob;

  constructor(readonly pattern = "*", readonly databases?: readonly number[]) {
    this.#glob = new Glob(encode(pattern));
  }
  get isAll(): boolean {
    return this.#glob.matchesAll && this.databases === undefined;
  }
  hasDatabase(database: number): boolean {
    return this.databases?.includes(database) ?? true;
  }
  has(database: number, key: Uint8Array): boolean {
    return this.hasDatabase(database) && (this.#glob.matchesAll || this.#glob.matches(key, 0, key.length));
  }
}

/** The number of keys in each database that has some. */
export async function countKeys(client: Client): Promise<Map<number, number>> {
  return keyCountsIn(await client.expect(0, ["INFO", "keyspace"]));
}
export function keyCountsIn(info: Reply): Map<number, number> {
  const lines = textOf(info).matchAll(/^db(\d+):keys=([1-9]\d*)/gm);
  return new Map(lines.map((match) => [Number(match[1]), Number(match[2])]));
}

export function sum(numbers: Iterable<number>): number {
  return [...numbers].reduce((total, number) => total + number, 0);
}

/** Yields every key that exists throughout the scan, at least once. */
export async function* scanKeys(client: Client, database: number, pattern = "*"): AsyncGenerator<Uint8Array[]> {
  for (let cursor = "0", generation = client.generation;;) {
    const [reply] = await client.run(database, [["SCAN", cursor, "MATCH", pattern, "COUNT", SCAN_COUNT]]);
    // A cursor means nothing to another server, or after a restart.
    const isStale = cursor !== "0" && generation !== client.generation;
    generation = client.generation;
    if (isStale) {
      cursor = "0";
      continue;
    }
    if (reply instanceof ErrorReply) throw new TransferError(`${client.name} refused SCAN: ${reply.text}`);
    const [next, keys] = elementsOf(reply);
    yield elementsOf(keys) as Uint8Array[];
    if ((cursor = textOf(next)) === "0") return;
  }
}

/** The code of each library of functions; none if the server doesn't support functions. */
export async function librariesOf(client: Client): Promise<Uint8Array[]> {
  const payload = await client.probe(["FUNCTION", "DUMP"]);
  return payload instanceof Uint8Array ? readLibraries(payload) : [];
}

export interface ReadKey {
  readonly key: Uint8Array;
  /** Undefined if the key doesn't exist. */
  readonly entry: Entry | undefined;
  /** The server's replication offset when the key was read; 0 unless it was asked for. */
  readonly offset: number;
}

/** The replication offset in a reply to ROLE. */
function offsetOf(role: Reply | undefined): number {
  const fields = elementsOf(role);
  return Number(fields[textOf(fields[0]) === "master" ? 1 : 4]);
}

/** A replica that has lost its master reports the offset -1. */
function findProblem(replies: readonly Reply[]): string | undefined {
  for (const reply of replies) {
    if (isError(reply) && REDIRECTED.test(reply.text)) return reply.text;
    if (offsetOf(elementsOf(reply).at(-1)) < 0) return NO_MASTER;
  }
}

/** The server's replication offset. */
export async function currentOffset(client: Client): Promise<number> {
  const [role] = await client.run(0, [["ROLE"]], ([role]) => offsetOf(role) < 0 ? NO_MASTER : undefined);
  if (isError(role!)) throw new TransferError(`${client.name} refused ROLE: ${role.text}`);
  return offsetOf(role);
}

export class KeyReader {
  #count = 8;

  /** `isExact`: the server reports absolute expiry times, not only the time that is left. */
  private constructor(readonly client: Client, readonly isExact: boolean) {}

  static async of(client: Client): Promise<KeyReader> {
    const version = /^redis_version:(\d+)/m.exec(textOf(await client.expect(0, ["INFO", "server"])))?.[1];
    return new KeyReader(client, Number(version) >= 7);
  }

  /** Yields the keys in order, some at a time. `withOffsets` reads each key in a transaction. */
  async *read(database: number, keys: readonly Uint8Array[], withOffsets = false): AsyncGenerator<ReadKey[]> {
    for (let start = 0; start < keys.length;) {
      const part = keys.slice(start, start += this.#count);
      const commands = part.flatMap((key): Command[] => {
        const reads = [["DUMP", key], ...this.isExact ? [["PEXPIRETIME", key]] : [["PTTL", key], ["TIME"]]];
        return withOffsets ? [["MULTI"], ...reads, ["ROLE"], ["EXEC"]] : reads;
      });
      const replies = await this.client.run(database, commands, findProblem);
      const each = commands.length / part.length;
      const read = part.map((key, i) =>
        this.#parse(database, key, replies.slice(i * each, (i + 1) * each), withOffsets)
      );
      const bytes = sum(read.map(({ entry }) => entry?.body.length ?? 0));
      this.#count = Math.ceil(Math.min(READ_KEYS_MAX, 2 * this.#count, READ_BYTES * part.length / (bytes + 1)));
      yield read;
    }
  }

  #parse(database: number, key: Uint8Array, replies: readonly Reply[], withOffset: boolean): ReadKey {
    const results = withOffset ? elementsOf(replies.at(-1)) : replies;
    const error = replies.find(isError) ?? results.find(isError);
    if (error !== undefined) {
      throw new TransferError(`can't read ${describeKey(database, key)} from ${this.client.name}: ${error.text}`);
    }
    const [payload, time, now] = results as [Uint8Array | null, number, Reply];
    const offset = withOffset ? offsetOf(results.at(-1)) : 0;
    if (payload === null || time === MISSING) return { key, entry: undefined, offset };
    const [seconds = 0, microseconds = 0] = this.isExact ? [] : elementsOf(now).map((part) => Number(textOf(part)));
    const expiresAt = time < 0 ? 0 : time + 1000 * seconds + Math.floor(microseconds / 1000);
    return { key, entry: entryOf(database, key, payload, expiresAt), offset };
  }
}

const isError = (reply: Reply) => reply instanceof ErrorReply;
