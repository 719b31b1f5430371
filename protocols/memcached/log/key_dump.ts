/**
 * Lists the keys of a Memcached server with `lru_crawler metadump`. The crawler has no cursor, and serves one client at
 * a time.
 */
import { ByteWriter, decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { CONNECT_TIMEOUT_MS } from "../../../core/net/upstream_connection.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import type { Address, Connection, Transport } from "../../../core/system/transport.ts";
import { OWN_KEYS } from "./own_items.ts";

/** Mode `hash` lists each key once. Mode `all` can miss a key that is accessed during the dump. */
const DUMP = encode("lru_crawler metadump hash\r\n");
const BUSY_MS = 20;
const READ_BYTES = 64 * 1024;
/** A dump fails after this time without a byte. */
const SILENCE_MS = 30_000;
/** Maximum size of the key names that one dump buffers. */
const NAME_BYTES_MAX = 256 * 1024 * 1024;
const PAGE_BYTES = 64 * 1024;

/** The server refuses to list its keys. */
export class DumpRefused extends Error {}

/** A FIFO queue of the key names that a dump has received, in latin-1. */
export class KeyDump {
  state: "reading" | "done" | "failed" = "reading";
  /** True if keys were dropped because the buffer was full. */
  isTruncated = false;
  /** The size of all names, including the dropped ones, as a multiple of the buffer. */
  buffersNeeded = 0;
  /** Set by the consumer when it doesn't need the remaining keys. */
  isCancelled = false;
  error: unknown;
  /** The buffered names, each prefixed with a length byte. */
  readonly #pages: ByteWriter[] = [];
  readonly #bytesMax: number;
  #offset = 0;

  constructor(bytesMax = NAME_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }
  get isExhausted(): boolean {
    return this.state === "done" && this.#pages.length === 0;
  }
  add(key: string): void {
    this.buffersNeeded += (1 + key.length) / this.#bytesMax;
    if (this.#pages.length * PAGE_BYTES > this.#bytesMax) return void (this.isTruncated = true);
    if ((this.#pages.at(-1)?.length ?? Infinity) + key.length >= PAGE_BYTES) {
      this.#pages.push(new ByteWriter(PAGE_BYTES));
    }
    const page = this.#pages.at(-1)!;
    page.byte(key.length);
    page.copy(encodeLatin1(key));
  }
  /** Removes and returns up to `count` buffered keys. */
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

  /** Queues a dump, which ends after `countMax` keys for which `isWanted` is true. `ended` never rejects. */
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
  /**
   * Returns any key of the server; undefined if the server is empty. Throws if the server doesn't answer, or refuses
   * the dump (`DumpRefused`).
   */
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
          // Memcached 1.6.43 and later confirm the command before they list the keys.
          if (line === "OK\r") continue;
          if (!line.startsWith("key=")) throw new DumpRefused(line.trim());
          const key = decodeKey(line.slice("key=".length, line.indexOf(" ")));
          if (OWN_KEYS.includes(key) || !isWanted(key)) continue;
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

/** Decodes a percent-encoded key, whose bytes needn't be UTF-8. */
function decodeKey(text: string): string {
  return text.replace(/%([0-9A-Fa-f]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}
