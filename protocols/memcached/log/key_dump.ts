/** The keys of a Memcached server, from its crawler (`lru_crawler metadump`). It has no cursor, and serves one client. */
import { ByteWriter, decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { CONNECT_TIMEOUT_MS } from "../../../core/net/upstream_connection.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import type { Address, Connection, Transport } from "../../../core/system/transport.ts";

/** `hash` finds each key once. `all` can miss one that is used meanwhile. */
const DUMP = encode("lru_crawler metadump hash\r\n");
const BUSY_MS = 20;
const READ_BYTES = 64 * 1024;
/** A dump fails after this time without a byte. */
const SILENCE_MS = 30_000;
/** Limit of the names that one dump holds at a time. */
const NAME_BYTES_MAX = 256 * 1024 * 1024;
const PAGE_BYTES = 64 * 1024;

/** The server doesn't list its keys. */
export class DumpRefused extends Error {}

/** Names in latin-1, first in, first out. */
export class KeyDump {
  state: "reading" | "done" | "failed" = "reading";
  /** Keys were left out, because those before them weren't taken. */
  isCut = false;
  /** Becomes true if the rest isn't needed. */
  isCancelled = false;
  error: unknown;
  /** Each name follows a byte with its length. */
  readonly #pages: ByteWriter[] = [];
  #offset = 0;

  get isExhausted(): boolean {
    return this.state === "done" && this.#pages.length === 0;
  }
  add(key: string): void {
    if (this.#pages.length * PAGE_BYTES > NAME_BYTES_MAX) return void (this.isCut = true);
    if ((this.#pages.at(-1)?.length ?? Infinity) + key.length >= PAGE_BYTES) {
      this.#pages.push(new ByteWriter(PAGE_BYTES));
    }
    const page = this.#pages.at(-1)!;
    page.byte(key.length);
    page.copy(encodeLatin1(key));
  }
  /** Removes up to `count` of those that have arrived. */
  take(count: number): string[] {
    const keys: string[] = [];
    while (keys.length < count && this.#pages.length > 0) {
      const { bytes, length } = this.#pages[0]!;
      const start = this.#offset + 1;
      this.#offset = start + bytes[start - 1]!;
      keys.push(decodeLatin1(bytes, start, this.#offset));
      if (this.#offset < length) continue;
      this.#pages.shift();
      this.#offset = 0;
    }
    return keys;
  }
}

/** Runs the dumps of one server in turn, each over a connection of its own. */
export class KeyDumps {
  readonly #address: Address;
  readonly #parts: { readonly transport: Transport; readonly clock: Clock };
  #last: Promise<void> = Promise.resolve();
  #connection: Connection | undefined;
  #isClosed = false;

  constructor(address: Address, parts: { readonly transport: Transport; readonly clock: Clock }) {
    this.#address = address;
    this.#parts = parts;
  }

  /** `ended` never rejects. The dump ends after `countMax` keys for which `isWanted` is true. */
  begin(isWanted: (key: string) => boolean, countMax = Infinity): { dump: KeyDump; ended: Promise<void> } {
    const dump = new KeyDump();
    const ended = this.#last = this.#last.then(async () => {
      try {
        while (!await this.#read(dump, isWanted, countMax)) {
          await sleep(BUSY_MS, this.#parts.clock);
        }
        dump.state = "done";
      } catch (error) {
        dump.state = "failed";
        dump.error = error;
      }
    });
    return { dump, ended };
  }
  /** Returns one of its keys; undefined if it has none. Throws if the server doesn't answer, or `DumpRefused`. */
  async findKey(): Promise<string | undefined> {
    const { dump, ended } = this.begin(() => true, 1);
    await ended;
    if (dump.state === "failed") throw dump.error;
    return dump.take(1)[0];
  }
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#connection?.close();
    await this.#last;
  }

  /** Returns false if the crawler is busy. */
  async #read(dump: KeyDump, isWanted: (key: string) => boolean, countMax: number): Promise<boolean> {
    const { transport, clock } = this.#parts;
    if (this.#isClosed) throw new Error("the node is stopping");
    const connection = this.#connection = await transport.connect(this.#address, CONNECT_TIMEOUT_MS);
    try {
      for (let sent = 0; sent < DUMP.length;) sent += await connection.write(DUMP.subarray(sent));
      const bytes = new Uint8Array(READ_BYTES);
      for (let rest = ""; !this.#isClosed && !dump.isCancelled;) {
        const cancel = clock.after(SILENCE_MS, () => connection.close());
        const count = await connection.read(bytes).finally(cancel);
        if (count === null || rest.length > READ_BYTES) break;
        const lines = (rest + decodeLatin1(bytes, 0, count)).split("\n");
        rest = lines.pop()!;
        for (const line of lines) {
          if (line.startsWith("END") || line.startsWith("BUSY")) return line.startsWith("END");
          if (!line.startsWith("key=")) throw new DumpRefused(line.trim());
          const key = decodeKey(line.slice("key=".length, line.indexOf(" ")));
          if (!isWanted(key)) continue;
          dump.add(key);
          if (--countMax === 0) return true;
        }
      }
      throw new Error("the list of keys is incomplete");
    } finally {
      connection.close();
    }
  }
}

/** Bytes are encoded as in a URL, but aren't UTF-8. */
function decodeKey(text: string): string {
  return text.replace(/%([0-9A-Fa-f]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}
