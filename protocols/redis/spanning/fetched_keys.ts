/**
 * What a request that runs on scratch copies has read from the primaries, and what it still needs. A run requests every
 * key that it accesses. If something is missing, it is locked and read, and the request runs again from its start.
 */
import type { SpanContext } from "../../../core/contracts/spanning.ts";
import type { KeyName } from "../../../core/effects/effect.ts";
import { ANY_KEY } from "../../../core/effects/replica_datastore.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";
import { type Batch, type LaterReply, textOf, type Word } from "../commands/parsed_commands.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";

/** A collection with more elements stays at its owner, as long as the commands allow that (partial/). */
export const ELEMENTS_MAX = 64;
/** Maximum number of keys in one call of `PROBE`. */
const PROBED_MAX = 500;

/** For each key: its expiry time, and its payload, or else its type, its size and the last ID of a stream. */
const PROBE = `local counters={list='LLEN',hash='HLEN',set='SCARD',zset='ZCARD',stream='XLEN'}
local found={}
for i,key in ipairs(KEYS) do
  local kind=redis.call('TYPE',key).ok
  local size=counters[kind] and redis.call(counters[kind],key) or 0
  local time=math.min(redis.call('PEXPIRETIME',key),2^53-1)
  if size<=${ELEMENTS_MAX} then found[i]={time,redis.call('DUMP',key)} else
    found[i]={time,kind,size,''}
    local facts=kind=='stream' and redis.call('XINFO','STREAM',key) or {}
    for j=1,#facts,2 do if facts[j]=='last-generated-id' then found[i][4]=facts[j+1] end end
  end
end
return found`;

/** Returns up to ARGV[1] pages of a scan. */
const SCAN = `local pages={}
repeat
  pages[#pages+1]=redis.call('SCAN',unpack(ARGV,2))
  ARGV[2]=pages[#pages][1]
until ARGV[2]=='0' or #pages==tonumber(ARGV[1])
return pages`;
/** Once a read visits this many keys, further reads only double the number of pages. */
const SCANNED_MANY = 100_000;

export interface ScanFilter {
  readonly database: number;
  /** The options MATCH and TYPE, in latin-1. */
  readonly words: readonly string[];
  readonly count: number;
}
export interface ScanPage {
  readonly keys: readonly string[];
  readonly next: string;
}

export interface LargeValue {
  /** The type name, as in the reply to TYPE. */
  readonly type: string;
  readonly size: number;
  /** The last ID of a stream; empty for other types. */
  readonly lastId: string;
}
export interface FetchedKey extends KeyName {
  /** The DUMP payload, or a summary of a large value. Undefined if there is no such key. */
  readonly value: Uint8Array | LargeValue | undefined;
  /** The expiry time in Unix ms; 0 for never. */
  readonly expiresAt: number;
}

/** A primary has refused a read. */
export class ReadError extends Error {
  constructor(readonly reply: Reply) {
    super("a read for a request on copies has failed");
  }
}

export class FetchedKeys {
  /** The size of the whole values. */
  byteCount = 0;
  /** The number of keys in the pages of scans. */
  scannedCount = 0;
  readonly #context: Pick<SpanContext, "rangeOf" | "ranges" | "ringNumber" | "countReceivers">;
  readonly #keys = new Map<string, FetchedKey>();
  readonly #replies = new Map<string, Reply>();
  readonly #lists = new Map<string, readonly string[]>();
  readonly #pages = new Map<string, ScanPage>();
  /** In how many round trips parts of each key were read. */
  readonly #rounds = new Map<string, number>();
  /** The number of subscribers, by command and channel. */
  readonly #receivers = new Map<string, number>();
  readonly #uncounted = new Map<string, Request>();
  /** The missing keys. `#asked` has the other missing reads: `add` queues one and returns its reply handler. */
  readonly #probed = new Map<string, KeyName>();
  readonly #asked = new Map<string, { readonly name: KeyName; add(reads: Batch): () => void }>();

  constructor(context: Pick<SpanContext, "rangeOf" | "ranges" | "ringNumber" | "countReceivers">) {
    this.#context = context;
  }

  get all(): Iterable<FetchedKey> {
    return this.#keys.values();
  }
  get ranges(): readonly number[] {
    return this.#context.ranges;
  }
  get ringNumber(): number | undefined {
    return this.#context.ringNumber;
  }
  /** The number of keys and replies so far. */
  get count(): number {
    return this.#keys.size + this.#replies.size;
  }
  /** True if fetching the whole value is cheaper than more round trips for its parts. */
  isReadOften(name: KeyName, { size }: LargeValue): boolean {
    return (this.#rounds.get(textOf(name)) ?? 0) > Math.min(200, 24 + size / 1000);
  }
  get missingCount(): number {
    return this.#probed.size + this.#asked.size + this.#uncounted.size;
  }

  has(name: KeyName): boolean {
    return this.#keys.has(textOf(name));
  }

  // ---- Each of these returns undefined for what is missing, and asks for it.
  get(name: KeyName): FetchedKey | undefined {
    const found = this.#keys.get(textOf(name));
    if (found === undefined) this.#probed.set(textOf(name), name);
    return found;
  }
  /** Asks for the whole value, whatever its size. */
  wantWhole(name: KeyName): void {
    if (this.#keys.get(textOf(name))?.value instanceof Uint8Array) return;
    const add = (reads: Batch) => {
      const [dumped, expiry] = ["DUMP", "PEXPIRETIME"].map((command) => this.#readKey(reads, name, command));
      return () => {
        const { isNull, value } = cursorOf(dumped!);
        this.set(name, isNull ? undefined : value, cursorOf(expiry!).integer);
      };
    };
    this.#asked.set(`whole ${textOf(name)}`, { name, add });
  }
  /** The reply of the key's owner to a read, in RESP2. Reads with random replies differ in `turn`. */
  read(name: KeyName, words: readonly Word[], turn = 0): Reply | undefined {
    const id = `read ${name.database} ${turn} ${decodeLatin1(encodeCommands([words]))}`;
    const add = (reads: Batch) => {
      const reply = reads.add(this.#context.rangeOf(name), name.database, Access.Read, words);
      const exists = this.#keys.has(textOf(name)) ? this.#readKey(reads, name, "EXISTS") : undefined;
      return () => {
        this.#replies.set(id, reply());
        // A lock doesn't keep a key from expiring.
        if (exists !== undefined && integerOf(exists()) === 0) this.set(name, undefined, 0);
      };
    };
    if (!this.#replies.has(id)) this.#asked.set(id, { name, add });
    return this.#replies.get(id);
  }
  /** The reply to a PUBLISH or SPUBLISH, which is borrowed. */
  receiversOf(message: Request): number | undefined {
    const id = `${message.command.name} ${decodeLatin1(message.arg(1))}`;
    if (!this.#receivers.has(id)) this.#uncounted.set(id, message.copy());
    return this.#receivers.get(id);
  }
  /** The keys that match a pattern. This locks all keys. */
  list(database: number, pattern: Uint8Array): readonly string[] | undefined {
    const { ranges, rangeOf } = this.#context;
    const id = `list ${database} ${decodeLatin1(pattern)}`;
    const words = ["KEYS", pattern.slice()];
    const add = (reads: Batch) => {
      const replies = ranges.map((range) => reads.add(range, database, Access.Read, words));
      // A datastore can have several shards.
      return () =>
        this.#lists.set(
          id,
          ranges.flatMap((range, i) =>
            textsOf(cursorOf(replies[i]!)).filter((key) => rangeOf({ database, key }) === range)
          ),
        );
    };
    if (!this.#lists.has(id)) this.#asked.set(id, { name: ANY_KEY, add });
    return this.#lists.get(id);
  }

  /** A page of one shard's scan. This locks all keys. The more pages a request has needed, the more are read ahead. */
  page({ database, words, count }: ScanFilter, range: number, cursor: string): ScanPage | undefined {
    const idOf = (cursor: string) => JSON.stringify([database, words, count, range, cursor]);
    const add = (reads: Batch) => {
      const known = Math.ceil(this.#pages.size / this.ranges.length);
      const ahead = cursor === "0" ? 0 : Math.min(4 * known ** 2, Math.max(known, Math.floor(SCANNED_MANY / count)));
      const scan = [
        "EVAL_RO",
        SCAN,
        "0",
        String(1 + ahead),
        cursor,
        "COUNT",
        String(count),
        ...words.map(encodeLatin1),
      ];
      const reply = reads.add(range, database, Access.Read, scan, true);
      return () => {
        const pages = cursorOf(reply);
        for (let left = pages.count, from = cursor; left > 0; left--) {
          const next = pages.next().next().text;
          const keys = textsOf(pages.next()).filter((key) => this.#context.rangeOf({ database, key }) === range);
          this.#pages.set(idOf(from), { keys, next });
          this.scannedCount += keys.length;
          from = next;
        }
      };
    };
    if (!this.#pages.has(idOf(cursor))) this.#asked.set(idOf(cursor), { name: ANY_KEY, add });
    return this.#pages.get(idOf(cursor));
  }

  /** Counts the receivers that are missing. */
  async countReceivers(): Promise<void> {
    await Promise.all([...this.#uncounted].map(async ([id, message]) => {
      this.#receivers.set(id, await this.#context.countReceivers(message));
      this.#uncounted.delete(id);
    }));
  }
  /**
   * Adds the reads for all that is missing. `take` is to be called when they have their replies; it throws `ReadError`.
   */
  request(reads: Batch): { readonly keys: readonly KeyName[]; take(): void } {
    const [probed, asked] = [[...this.#probed.values()], [...this.#asked.values()]];
    this.#probed.clear();
    this.#asked.clear();
    for (const id of new Set(asked.map(({ name }) => textOf(name)))) {
      this.#rounds.set(id, 1 + (this.#rounds.get(id) ?? 0));
    }
    const takers: (() => void)[] = [];
    for (
      const names of Map.groupBy(probed, (name) => `${name.database} ${this.#context.rangeOf(name)}`).values()
    ) {
      while (names.length > 0) takers.push(this.#probe(reads, names.splice(0, PROBED_MAX)));
    }
    for (const { add } of asked) takers.push(add(reads));
    return { keys: [...probed, ...asked.map(({ name }) => name)], take: () => takers.forEach((take) => take()) };
  }
  #probe(reads: Batch, names: readonly KeyName[]): () => void {
    const words = ["EVAL_RO", PROBE, String(names.length), ...names.map(({ key }) => encodeLatin1(key))];
    const reply = reads.add(this.#context.rangeOf(names[0]!), names[0]!.database, Access.Read, words, true);
    return () => {
      const cursor = cursorOf(reply);
      for (const name of names) {
        const isLarge = cursor.next().count > 2;
        const expiry = cursor.next().integer;
        if (isLarge) {
          this.set(
            name,
            { type: cursor.next().text, size: cursor.next().integer, lastId: cursor.next().text },
            expiry,
          );
        } else this.set(name, cursor.next().isNull ? undefined : cursor.value, expiry);
      }
    };
  }
  #readKey(reads: Batch, { database, key }: KeyName, command: string): LaterReply {
    return reads.add(this.#context.rangeOf({ database, key }), database, Access.Read, [command, encodeLatin1(key)]);
  }
  /** `expiry`: the reply to PEXPIRETIME, which is -2 for a key that has expired since its value was read. */
  set({ database, key }: KeyName, value: FetchedKey["value"], expiry: number): void {
    if (value instanceof Uint8Array) this.byteCount += value.length;
    const expiresAt = Math.max(0, Math.min(expiry, Number.MAX_SAFE_INTEGER));
    this.#keys.set(textOf({ database, key }), { database, key, value: expiry === -2 ? undefined : value, expiresAt });
  }
}

function cursorOf(later: LaterReply): ReplyCursor {
  const reply = later();
  if (reply.kind === ReplyKind.Error) throw new ReadError(reply);
  return new ReplyCursor().begin(reply);
}
/** The elements of the array at the cursor, in latin-1; none for an error. */
export function textsOf(cursor: ReplyCursor): string[] {
  return Array.from({ length: cursor.count }, () => cursor.next().latin1);
}
