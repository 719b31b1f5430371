/**
 * The least that a server on Deno's sockets does for SET and GET. It has no acknowledgements, retries, limits or
 * statistics, so a node can't be cheaper. The last two options add parts of a node, to show what these cost.
 *
 *     --port N        where it listens
 *     --follower N    passes the bytes of each SET on to this port
 *     --silent        a follower, which doesn't reply
 *     --server N      stores the values in the Redis server at this port, and doesn't serve GET
 *     --half          with --server: it gets half of the keys, like a second worker. It can be another of these servers
 *     --tls FILE      clients use TLS, by node:tls as with a node. The file has the certificate, and then its key
 *     --log           keeps the last writes in as much memory as a node's log has
 *     --engine        runs the commands with the parser and the embedded engine of a node
 */
import { parseArgs } from "node:util";
import { ENTRY_HEAD_BYTES } from "../../core/effects/entry_codec.ts";
import { ByteWriter, copyBytes, encode } from "../../core/lib/bytes.ts";
import { Deque } from "../../core/lib/deque.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { Tls } from "../../core/net/tls.ts";
import { TlsTransport } from "../../core/net/tls_transport.ts";
import { Access } from "../../core/pipeline/request.ts";
import { hashOf } from "../../core/storage/embedded/memory/hash.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { UpcomingKeys } from "../../core/storage/embedded/upcoming_keys.ts";
import { SystemClock, Tick } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { systemRandom } from "../../core/system/random.ts";
import type { Address, Connection } from "../../core/system/transport.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";

const OK = encode("+OK\r\n");
const NIL = encode("$-1\r\n");
const UNKNOWN = encode("-ERR unknown command\r\n");
const [CR, ZERO, S, G] = encode("\r0SG");
/** Larger than any request of the benchmarks. */
const READ_BYTES = 256 * 1024;
const SLOTS = 1 << 18;
const LOG_BYTES = 64 * 2 ** 20;
const LOOK_AHEAD_BYTES = 8 * 1024;
const CONNECT_MS = 5_000;

const plain = new DenoTransport();
const tick = new Tick(new SystemClock());

/** Sends all that it gets in a tick with one write. */
class Output {
  #bytes = new Uint8Array(1024);
  #spare = new Uint8Array(1024);
  #length = 0;
  #isDue = false;
  /** Replies of the server. Nothing is sent before all have come. */
  #expected = 0;
  constructor(readonly connection: Connection) {}

  expect(): this {
    this.#expected++;
    return this;
  }
  addExpected(): void {
    this.#expected--;
    this.add(OK, 0, OK.length);
  }
  add(bytes: Uint8Array, start: number, end: number): void {
    const length = this.#length + end - start;
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(this.#bytes.buffer.transfer(2 * length));
    copyBytes(bytes, start, end, this.#bytes, this.#length);
    this.#length = length;
    if (!this.#isDue) tick.schedule(this);
    this.#isDue = true;
  }
  async flush(): Promise<void> {
    while (this.#length > 0 && this.#expected === 0) {
      const bytes = this.#bytes;
      const length = this.#length;
      this.#bytes = this.#spare;
      this.#spare = bytes;
      this.#length = 0;
      for (let sent = 0; sent < length;) sent += await this.connection.write(bytes.subarray(sent, length));
    }
    this.#isDue = false;
  }
}

/** A hash table that never frees memory. A record is the key and the value, as they stand in the request. */
class Store {
  /** The start and the end of each record. */
  readonly #slots = new Int32Array(2 * SLOTS);
  readonly #records = new Uint8Array(1 << 30);
  #used = 1;

  set(bytes: Uint8Array, key: number, value: number, end: number): void {
    const slots = this.#slots;
    const slot = this.#find(bytes, key, value);
    if (slots[slot + 1]! - slots[slot]! !== end - key) {
      slots[slot] = this.#used;
      slots[slot + 1] = this.#used += end - key;
    }
    copyBytes(bytes, key, end, this.#records, slots[slot]!);
  }
  get(bytes: Uint8Array, key: number, end: number, output: Output): void {
    const slot = this.#find(bytes, key, end);
    if (this.#slots[slot] === 0) output.add(NIL, 0, NIL.length);
    else output.add(this.#records, this.#slots[slot]! + end - key, this.#slots[slot + 1]!);
  }
  #find(bytes: Uint8Array, start: number, end: number): number {
    for (let hash = hashOf(bytes, start, end);; hash++) {
      const slot = 2 * (hash & (SLOTS - 1));
      const record = this.#slots[slot]!;
      let i = 0;
      while (start + i < end && this.#records[record + i] === bytes[start + i]) i++;
      if (record === 0 || start + i === end) return slot;
    }
  }
}

/** A ring of entries. Their heads stay empty. */
class Log {
  readonly #bytes = new Uint8Array(LOG_BYTES);
  #end = 0;

  add(bytes: Uint8Array, start: number, end: number): void {
    if (this.#end + ENTRY_HEAD_BYTES + end - start > LOG_BYTES) this.#end = 0;
    this.#end = copyBytes(bytes, start, end, this.#bytes, this.#end + ENTRY_HEAD_BYTES);
  }
}

function replicate(bytes: Uint8Array, start: number, end: number): void {
  log?.add(bytes, start, end);
  for (const link of links) link.add(bytes, start, end);
}

/** The end of the bulk string at `start`. It is beyond `end` if the string is incomplete. */
function skipString(bytes: Uint8Array, start: number, end: number): number {
  let length = 0;
  while (++start < end && bytes[start] !== CR) length = 10 * length + bytes[start]! - ZERO!;
  return start + length + 4;
}

/** Runs the complete requests, and returns their end. They have two or three arguments. */
function execute(bytes: Uint8Array, length: number, output: Output): number {
  for (let start = 0, end;; start = end) {
    const key = skipString(bytes, start + 4, length);
    const value = skipString(bytes, key, length);
    end = bytes[start + 1] === ZERO! + 2 ? value : skipString(bytes, value, length);
    if (end > length) return start;
    if (bytes[start + 8] === S && options.half && bytes[value - 3]! % 2 === 0) {
      store.set(bytes, key, value, end);
      output.add(OK, 0, OK.length);
    } else if (bytes[start + 8] === S) {
      replicate(bytes, start, end);
      if (server === undefined) store.set(bytes, key, value, end);
      if (options.silent) continue;
      if (server === undefined) output.add(OK, 0, OK.length);
      else waiting.push(output.expect());
    } else if (bytes[start + 8] === G && server === undefined) store.get(bytes, key, end, output);
    else output.add(UNKNOWN, 0, UNKNOWN.length);
  }
}

function withEngine(): typeof execute {
  const protocol = new RedisProtocol();
  const engine = new Engine({ path: ":memory:", clock: new SystemClock(), random: systemRandom() });
  const executor = new RedisExecutor(engine, protocol);
  const parser = protocol.createRequestParser({ maxRequestBytes: READ_BYTES });
  const [keys, replies] = [new UpcomingKeys(), new ByteWriter()];
  return (bytes, length, output) => {
    let start = 0;
    for (let end, seen = 0; (end = parser.parse(bytes, start, length)) > 0; start = end) {
      if (start >= seen && end < length) {
        executor.findUpcomingKeys(bytes, start, seen = Math.min(length, start + LOOK_AHEAD_BYTES), keys);
        keys.prefetch(engine.dataset(0));
      }
      executor.execute(parser.request, 0, replies);
      if (parser.request.command.access === Access.Write) replicate(bytes, start, end);
    }
    parser.reset();
    if (!options.silent && start > 0) output.add(replies.bytes, 0, replies.length);
    replies.clear();
    return start;
  };
}

/** `take` returns how many of the bytes it has used. */
async function readAll(connection: Connection, take: (bytes: Uint8Array, length: number) => number): Promise<void> {
  using _ = { [Symbol.dispose]: () => connection.close() };
  const bytes = new Uint8Array(READ_BYTES);
  for (let length = 0, read; (read = await connection.read(length === 0 ? bytes : bytes.subarray(length)));) {
    const used = take(bytes, length += read);
    if (used > 0 && used < length) bytes.copyWithin(0, used, length);
    length -= used;
  }
}

function addressOf(port: string): Address {
  return { kind: "tcp", host: "127.0.0.1", port: Number(port) };
}
async function connect(port: string): Promise<Output> {
  return new Output(await plain.connect(addressOf(port), CONNECT_MS));
}

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    port: { type: "string" },
    follower: { type: "string", multiple: true },
    silent: { type: "boolean" },
    server: { type: "string" },
    half: { type: "boolean" },
    tls: { type: "string" },
    log: { type: "boolean" },
    engine: { type: "boolean" },
  },
});
// redis-benchmark ends without reading its last replies.
addEventListener("unhandledrejection", (event) => {
  const { ConnectionReset, BrokenPipe, BadResource } = Deno.errors;
  if ([ConnectionReset, BrokenPipe, BadResource].some((kind) => event.reason instanceof kind)) {
    event.preventDefault();
  }
});

const store = new Store();
const log = options.log ? new Log() : undefined;
const run = options.engine ? withEngine() : execute;
/** The clients whose requests the Redis server hasn't answered yet. */
const waiting = new Deque<Output>();
const links = await Promise.all((options.follower ?? []).map(connect));
const server = options.server === undefined ? undefined : await connect(options.server);
if (server !== undefined) {
  links.push(server);
  readAll(server.connection, (_, length) => {
    const used = length - length % OK.length;
    if (!options.silent) { for (let i = 0; i < used; i += OK.length) waiting.shift()!.addExpected(); }
    return used;
  });
}
const pem = options.tls && Deno.readTextFileSync(options.tls);
const tls = pem ? new Tls({ certificate: pem, key: pem.slice(pem.lastIndexOf("-----BEGIN")) }) : undefined;
const network = tls ? new TlsTransport(plain, tls, silentLogger) : plain;
const listener = await network.listen(addressOf(options.port!));
while (true) {
  const connection = await listener.accept();
  const output = new Output(connection);
  readAll(connection, (bytes, length) => run(bytes, length, output));
}
