/**
 * A Redis server in the simulated network, on the embedded engine. `condition` is the first word of an error by which a
 * real server says that it can't serve: it then refuses the commands that Redis 7 refuses, by the flags of its command
 * table.
 */
import { ByteWriter, decode, encode, equalsIgnoreCase, LF } from "../../core/lib/bytes.ts";
import { Access, type Request } from "../../core/pipeline/request.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import type { Watch } from "../../core/storage/embedded/watches.ts";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Address, Connection, Listener } from "../../core/system/transport.ts";
import commands from "../../protocols/redis/commands/commands.json" with { type: "json" };
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { resolvedRequest } from "../../protocols/redis/wire/build_request.ts";
import { embeddedVersion } from "../../protocols/redis/wire/datastore_version.ts";
import { ReplyFormat, RespWriter } from "../../protocols/redis/wire/encode.ts";
import { isInteger } from "../../protocols/redis/wire/integers.ts";
import type { MemoryNetwork } from "./memory_transport.ts";
import { type Keep, SimAof } from "./sim_aof.ts";
import { offsetClock, type SimClock } from "./sim_clock.ts";

interface Refusal {
  /** The whole error. */
  readonly text: string;
  refuses(name: string, flags: readonly string[]): boolean;
}

const isWrite = (_: string, flags: readonly string[]) => flags.includes("write");

export const refusals = {
  LOADING: {
    text: "LOADING Redis is loading the dataset in memory",
    refuses: (_, flags) => !flags.includes("loading"),
  },
  MASTERDOWN: {
    text: "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    refuses: (_, flags) => !flags.includes("stale"),
  },
  READONLY: { text: "READONLY You can't write against a read only replica.", refuses: isWrite },
  OOM: {
    text: "OOM command not allowed when used memory > 'maxmemory'.",
    refuses: (_, flags) => flags.includes("denyoom"),
  },
  MISCONF: {
    text: "MISCONF Errors writing to the AOF file: No space left on device",
    refuses: (name, flags) => name === "ping" || isWrite(name, flags),
  },
} as const satisfies Readonly<Record<string, Refusal>>;
export type Condition = keyof typeof refusals;

const flagsOf = new Map(Object.entries(commands).map(([name, { flags }]) => [name, flags as readonly string[]]));

export class SimRedis {
  readonly aof: SimAof;
  condition: Condition | undefined;
  /** It answers SLOWLOG GET, though without entries. */
  hasSlowLog = false;
  /** A connection gets no further than to this command, as if its client were killed while it sent that. */
  stallsAt: string | undefined;
  /** How long the server takes for each read from a connection. */
  delayMs = 0;
  /** Its replies are held for this long, as by a slow network, while it goes on reading. */
  lateMs = 0;
  /** How far its wall clock is ahead. */
  clockOffsetMs = 0;
  /** The CPU time that the server takes for each byte that it reads. Its connections take turns. */
  cpuMsPerByte = 0;
  #cpuMs = 0;
  #worksUntil = -Infinity;
  /** A command after which the server sends nothing for `ms`, and how often it has been received. */
  slow: { readonly name: string; readonly key?: string; readonly ms: number; runs: number } | undefined;
  #busyUntil = -Infinity;
  readonly #clock: SimClock;
  /** What INFO reports. */
  version = embeddedVersion.version;
  readonly #protocol = new RedisProtocol();
  readonly #engine: Engine;
  readonly #executor: RedisExecutor;
  readonly #network: MemoryNetwork;
  readonly #address: Address;
  readonly #databases: number;
  readonly #connections = new Set<ServedConnection>();
  #listener: Listener | undefined;
  #runs = 0;
  #clientIds = 0;

  constructor(network: MemoryNetwork, clock: SimClock, address: Address, databases = 16) {
    const random = new SeededRandom(1);
    this.#engine = new Engine({
      path: ":memory:",
      clock: offsetClock(clock, () => this.clockOffsetMs),
      random,
      synchronous: "off",
      databases,
    });
    this.#engine.expiry.onRemoved = (database, key) => {
      for (const connection of this.#connections) {
        if (connection.getsEvents) connection.writeRemoved(database, key, "expired");
      }
    };
    this.#executor = new RedisExecutor(
      this.#engine,
      this.#protocol,
    );
    this.#executor.onMessage = (message) => {
      if (message.command.name !== "spublish") return;
      for (const connection of this.#connections) connection.writeShardMessage(message);
    };
    this.aof = new SimAof(clock);
    this.#clock = clock;
    this.#network = network;
    this.#address = address;
    this.#databases = databases;
    this.start();
  }

  /** Accepts connections. */
  start(): void {
    this.#runs++;
    const listener = this.#listener = this.#network.listen(this.#address);
    const accept = async () => {
      for (;;) this.#serve(await listener.accept());
    };
    accept().catch(() => {}); // The listener is closed.
  }
  /** Closes the port and all connections. The data stays. */
  stop(): void {
    this.#listener?.close();
    for (const { connection } of this.#connections) connection.close();
    this.#connections.clear();
  }

  /** Stops the server, and leaves it with the data of its append-only file. See `SimAof.losePower`. */
  losePower(keep: Keep): void {
    this.stop();
    for (const request of [resolvedRequest(this.#protocol.table, ["FLUSHALL"]), ...this.aof.losePower(keep)]) {
      this.#executor.execute(request, ReplyFormat.Resp2, new ByteWriter());
      this.#engine.commit();
    }
  }

  /** Evicts a key of database 0, as a full server does. */
  evict(key: string): void {
    this.#engine.dataset(0).keyspace.delete(encode(key));
    for (const connection of this.#connections) {
      if (!connection.getsEvents) continue;
      connection.writeRemoved(0, encode(key), "evicted");
      connection.flush().catch(() => {});
    }
  }
  /** Closes the connections that get keyspace events. */
  dropSubscribers(): void {
    for (const { connection, getsEvents } of this.#connections) if (getsEvents) connection.close();
  }

  async #serve(connection: Connection): Promise<void> {
    const served = new ServedConnection(connection);
    this.#connections.add(served);
    const parser = this.#protocol.createRequestParser({ maxRequestBytes: 2 ** 29 });
    let buffer = new Uint8Array(1 << 20);
    let [end, dueAt] = [0, 0];
    try {
      for (;;) {
        if (end === buffer.length) buffer = new Uint8Array(buffer.buffer.transfer(2 * end));
        const count = await connection.read(buffer.subarray(end));
        if (count === null) break;
        if (this.delayMs > 0) await sleep(this.delayMs, this.#clock);
        if (this.cpuMsPerByte > 0) await this.#work(count * this.cpuMsPerByte);
        if (!this.#connections.has(served)) break;
        end += count;
        let start = 0;
        for (let next = 0; start < end; start = next) {
          next = parser.parse(buffer, start, end);
          if (next < 0) break;
          if (parser.request.command.name === this.stallsAt) return;
          const isSlowKey = (key?: string) => key === undefined || decode(parser.request.arg(1)) === key;
          if (parser.request.command.name === this.slow?.name && isSlowKey(this.slow.key)) {
            this.slow.runs++;
            this.#busyUntil = this.#clock.now() + this.slow.ms;
          }
          const { command: { name }, argCount } = parser.request;
          const waits = name === "waitaof" && argCount > 1 && decode(parser.request.arg(1)) === "1";
          this.#execute(parser.request, served);
          this.aof.commit();
          if (waits && !this.aof.denied.has(name)) await this.aof.waitForFsync();
          served.out.copy(served.messages.take());
          served.messages.clear();
        }
        buffer.copyWithin(0, start, end);
        end -= start;
        if (this.#busyUntil > this.#clock.now()) await sleep(this.#busyUntil - this.#clock.now(), this.#clock);
        if (this.aof.holdsReplies) await this.aof.fsync();
        // A subscriber gets its events without asking.
        for (const other of this.#connections) if (other !== served && other.getsEvents) other.flush().catch(() => {});
        // Replies that were produced while earlier ones were held must not be held for the whole time again.
        dueAt = this.#clock.now() + this.lateMs;
        if (this.lateMs > 0) served.flush(() => sleep(dueAt - this.#clock.now(), this.#clock)).catch(() => {});
        else await served.flush();
      }
    } catch {
      // The connection broke.
    }
    this.#connections.delete(served);
    connection.close();
  }

  async #work(ms: number): Promise<void> {
    this.#worksUntil = Math.max(this.#worksUntil, this.#clock.now()) + ms;
    await sleep(this.#worksUntil - this.#clock.now(), this.#clock);
    this.#cpuMs += ms;
  }

  #execute(request: Request, served: ServedConnection): void {
    const { name } = request.command;
    const { out } = served;
    const { text, refuses }: Refusal = refusals[this.condition ?? "LOADING"];
    request.database = served.database;
    if (this.condition !== undefined && refuses(name, flagsOf.get(name.split("|")[0]!) ?? [])) {
      out.copy(encode(`-${text}\r\n`));
      served.isAborted = true;
    } else if (equalsIgnoreCase(request.bytes, request.argStart(0), request.argEnd(0), "multi")) {
      served.queued = [];
      served.isAborted = false;
      out.ascii("+OK\r\n");
    } else if (name === "exec") {
      const queued = served.queued!;
      served.queued = undefined;
      const hasChanged = this.#engine.watches.hasChanged(served.watch);
      this.#engine.watches.clear(served.watch);
      if (served.isAborted) return out.ascii("-EXECABORT Transaction discarded because of previous errors.\r\n");
      if (hasChanged) return new RespWriter(out, served.replyFormat).nilArray();
      out.ascii(`*${queued.length}\r\n`);
      for (const command of queued) this.#execute(command, served);
    } else if (served.queued !== undefined) {
      served.queued.push(request.copy());
      out.ascii("+QUEUED\r\n");
    } else if (this.aof.answer(request, new RespWriter(out, served.replyFormat))) return;
    else if (name === "ping") out.ascii("+PONG\r\n");
    else if (name === "info" && request.argCount === 2 && decode(request.arg(1)) === "server") {
      new RespWriter(out, served.replyFormat).bulkText(
        `redis_version:${this.version}\r\nrun_id:${this.#runs}\r\n`,
      );
    } else if (name === "info" && request.argCount === 2 && decode(request.arg(1)) === "cpu") {
      const text = `used_cpu_sys:0.000000\r\nused_cpu_user:${(this.#cpuMs / 1000).toFixed(6)}\r\n`;
      new RespWriter(out, served.replyFormat).bulkText(text);
    } else if (name === "slowlog|get" && this.hasSlowLog) out.ascii("*0\r\n");
    else if (name === "client|id") out.ascii(`:${++this.#clientIds}\r\n`);
    // A simulated connection delivers nothing after its end.
    else if (name === "client|kill") out.ascii(":0\r\n");
    else if (name === "hello") {
      served.replyFormat = ReplyFormat.Resp3;
      out.ascii("%0\r\n");
    } else if (name === "psubscribe") served.getsEvents = true;
    else if (name === "ssubscribe") {
      served.shardChannels.add(decode(request.arg(1)));
      out.ascii(">3\r\n$10\r\nssubscribe\r\n+channel\r\n:1\r\n");
    } else if (name === "config|set") out.ascii("+OK\r\n");
    else if (name === "select") out.ascii(this.#select(decode(request.arg(1)), served));
    else if (name === "unwatch") {
      this.#engine.watches.clear(served.watch);
      out.ascii("+OK\r\n");
    } else if (name === "config|get") out.ascii("*2\r\n$22\r\nnotify-keyspace-events\r\n$2\r\nAE\r\n");
    else this.#run(request, served);
  }
  #select(index: string, served: ServedConnection): string {
    if (!isInteger(index)) return "-ERR value is not an integer or out of range\r\n";
    if (Number(index) !== (Number(index) | 0)) {
      return "-ERR value is out of range, value must between -2147483648 and 2147483647\r\n";
    }
    if (Number(index) < 0 || Number(index) >= this.#databases) return "-ERR DB index is out of range\r\n";
    served.database = Number(index);
    return "+OK\r\n";
  }
  #run(request: Request, { replyFormat, out, watch }: ServedConnection): void {
    if (request.command.access === Access.Write) this.aof.add(request);
    // An event comes before the reply.
    const reply = new ByteWriter();
    // No connection waits: only transactions have such commands.
    const waits = request.command.byPrimary === "block";
    this.#executor.execute(
      waits ? this.#protocol.blocking.copy(request) : request,
      replyFormat,
      reply,
      waits ? undefined : watch,
    );
    this.#engine.commit();
    out.copy(reply.bytes, waits ? reply.bytes.indexOf(LF) + 1 : 0, reply.length);
  }
}

class ServedConnection {
  replyFormat: number = ReplyFormat.Resp2;
  database = 0;
  getsEvents = false;
  readonly shardChannels = new Set<string>();
  /** Messages follow the reply of the command that has published them. */
  readonly messages = new ByteWriter();
  /** The commands since MULTI. */
  queued: Request[] | undefined;
  isAborted = false;
  readonly watch: Watch = new Map();
  readonly out = new ByteWriter();
  #isFlushing = false;

  constructor(readonly connection: Connection) {}

  async flush(hold?: () => Promise<void>): Promise<void> {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    while (this.out.length > 0) {
      const bytes = this.out.take();
      this.out.clear();
      if (hold !== undefined) await hold();
      for (let sent = 0; sent < bytes.length;) sent += await this.connection.write(bytes.subarray(sent));
    }
    this.#isFlushing = false;
  }

  writeShardMessage(message: Request): void {
    if (!this.shardChannels.has(decode(message.arg(1)))) return;
    const writer = new RespWriter(this.messages, ReplyFormat.Resp3);
    writer.push(3);
    for (const word of [encode("smessage"), message.arg(1), message.arg(2)]) writer.bulk(word);
  }
  writeRemoved(database: number, key: Uint8Array, event: "expired" | "evicted"): void {
    const writer = new RespWriter(this.out, ReplyFormat.Resp3);
    writer.push(4);
    for (const text of ["pmessage", `__keyevent@*__:${event}`, `__keyevent@${database}__:${event}`]) {
      writer.bulkText(text);
    }
    writer.bulk(key);
  }
}
