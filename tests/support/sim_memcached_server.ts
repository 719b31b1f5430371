/**
 * A Memcached server in the simulated network, on the embedded engine. Like 1.6.40 and later, it doesn't know a command
 * after a space, takes the key of `delete noreply` for the option too, and ignores the b of `me` if it comes last.
 */
import { ByteWriter, decodeLatin1, encodeLatin1, LF } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Address, Connection, Listener } from "../../core/system/transport.ts";
import { TextWriter } from "../../protocols/memcached/encode.ts";
import { MemcachedExecutor } from "../../protocols/memcached/engine/executor.ts";
import { MemcachedProtocol } from "../../protocols/memcached/mod.ts";
import { MemcachedRequestParser } from "../../protocols/memcached/request_parser.ts";
import type { MemoryNetwork } from "./memory_transport.ts";
import { offsetClock, type SimClock } from "./sim_clock.ts";

const DUMP = "lru_crawler metadump hash\r\n";
const FIXED_REPLIES: Readonly<Record<string, string>> = { mn: "MN", version: "VERSION 1.6.43" };

export class SimMemcachedServer {
  /** A connection gets no further than to a request for this key, as if its client were killed while it sent that. */
  stallsAt: string | undefined;
  /** How far its wall clock is ahead. */
  clockOffsetMs = 0;
  readonly #engine: Engine;
  readonly #executor: MemcachedExecutor;
  readonly #listener: Listener;
  readonly #connections = new Set<Connection>();
  /** Every key that a request has named. */
  readonly #named = new Set<string>();

  constructor(network: MemoryNetwork, clock: SimClock, address: Address) {
    this.#engine = new Engine({
      path: ":memory:",
      clock: offsetClock(clock, () => this.clockOffsetMs),
      random: new SeededRandom(1),
      synchronous: "off",
      databases: 1,
    });
    const writer = new TextWriter(new ByteWriter());
    this.#executor = new MemcachedExecutor(this.#engine, {
      commands: new MemcachedProtocol().commands,
      writer,
      itemBytesMax: 1024 ** 2,
    });
    const listener = this.#listener = network.listen(address);
    const accept = async () => {
      for (;;) this.#serve(await listener.accept());
    };
    accept().catch(() => {}); // The listener is closed.
  }

  get keys(): string[] {
    return [...this.#named].filter((key) => this.get(key) !== undefined);
  }
  get(key: string): string | undefined {
    const { items } = this.#engine;
    return items.load(encodeLatin1(key)) === 0 ? undefined : decodeLatin1(items.value);
  }
  evict(key: string): void {
    const { items } = this.#engine;
    if (items.load(encodeLatin1(key)) !== 0) items.remove(items.id);
  }
  /** Closes all connections, and loses all items. */
  restart(): void {
    for (const connection of this.#connections) connection.close();
    this.#connections.clear();
    for (const key of this.keys) this.evict(key);
  }
  stop(): void {
    this.#listener.close();
    for (const connection of this.#connections) connection.close();
  }

  async #serve(connection: Connection): Promise<void> {
    this.#connections.add(connection);
    const parser = new MemcachedRequestParser({ maxRequestBytes: Infinity }, true);
    const [buffer, out] = [new Uint8Array(1 << 18), new ByteWriter()];
    try {
      for (let end = 0;;) {
        const count = await connection.read(buffer.subarray(end));
        if (count === null || !this.#connections.has(connection)) break;
        end += count;
        let start = 0;
        if (end === DUMP.length && decodeLatin1(buffer, 0, end) === DUMP) {
          out.ascii(`OK\r\n${this.keys.map((key) => `key=${encodeURIComponent(key)} exp=-1\n`).join("")}END\r\n`);
          start = end;
        }
        for (let next = 0; start < end && (next = parser.parse(buffer, start, end)) >= 0; start = next) {
          const line = decodeLatin1(buffer, start, buffer.indexOf(LF, start) + 1);
          if (line.startsWith(" ")) {
            out.ascii("ERROR\r\n");
            next = start + line.length;
          } else if (/^me \S+ b\r\n$/.test(line)) out.ascii("EN\r\n");
          else if (!this.#execute(parser.request, line === "delete noreply\r\n" ? new ByteWriter() : out)) return;
        }
        parser.reset();
        buffer.copyWithin(0, start, end);
        end -= start;
        for (let sent = 0; sent < out.length;) sent += await connection.write(out.bytes.slice(sent, out.length));
        out.clear();
      }
    } catch {
      // The connection broke.
    }
    this.#connections.delete(connection);
    connection.close();
  }
  /** Returns false if the connection stalls. */
  #execute(request: Request, out: ByteWriter): boolean {
    const key = request.keyArg > 0 ? decodeLatin1(request.arg(request.keyArg)) : undefined;
    if (key !== undefined && key === this.stallsAt) return false;
    if (key !== undefined) this.#named.add(key);
    const fixed = FIXED_REPLIES[request.command.name];
    if (request.command.name === "stats") {
      out.ascii(`STAT time ${Math.floor(this.#engine.clock.wall() / 1000)}\r\nEND\r\n`);
    } else if (fixed !== undefined) out.ascii(`${fixed}\r\n`);
    else this.#executor.execute(request, 0, out);
    this.#engine.commit();
    return true;
  }
}
