/** The clients of the benchmark. */
import type { TimedRequest } from "../../../conf/tools/torture/availability.ts";
import { encode, LF } from "../../../core/lib/bytes.ts";
import { type Args, RespClient } from "../../support/resp_client.ts";
import type { RespReply } from "../../support/resp_value.ts";

/** It also bounds the number of requests in flight. */
export const TIMEOUT_MS = 5_000;
const IDLE_MAX = 8;

/** Gives each request in flight its own connection. Idle connections close when the process exits. */
export class RespPool {
  readonly #idle: RespClient[] = [];

  constructor(readonly hostname: string, readonly port: number) {}

  /** Throws after an error reply or a timeout. */
  async call(args: Args, timeoutMs = TIMEOUT_MS): Promise<RespReply> {
    const { hostname, port } = this;
    const signal = AbortSignal.timeout(timeoutMs);
    let client = this.#idle.pop();
    if (client === undefined) {
      const socket = await Deno.connect({ hostname, port, signal });
      socket.setNoDelay(true);
      client = new RespClient(socket);
    }
    using lease = new DisposableStack();
    lease.use(client);
    signal.onabort = () => lease.dispose();
    const reply = await client.call(...args);
    if (reply.type === "-") throw new Error(`${args[0]}: ${reply.text}`);
    if (this.#idle.length < IDLE_MAX && !lease.disposed) {
      lease.move();
      this.#idle.push(client);
    }
    return reply;
  }
}

const [DOLLAR, MINUS] = encode("$-");

interface Batch extends PromiseWithResolvers<void> {
  readonly sentMs: number;
  repliesLeft: number;
}

/** A connection that sends without waiting for replies. It understands only replies whose values have no line break. */
class Pipeline {
  isClosed = false;
  readonly #batches: Batch[] = [];
  readonly #socket: Promise<Deno.TcpConn>;
  #written: Promise<unknown> = Promise.resolve();

  constructor(hostname: string, port: number) {
    this.#socket = Deno.connect({ hostname, port });
    this.#read().catch((error) => this.#close(error));
  }

  /** Rejects after an error reply. A timeout closes the connection. */
  send(bytes: Uint8Array, count: number): Promise<void> {
    const batch = { ...Promise.withResolvers<void>(), sentMs: performance.now(), repliesLeft: count };
    this.#batches.push(batch);
    if (batch.sentMs - this.#batches[0]!.sentMs > TIMEOUT_MS) this.#close(new Error("timeout"));
    this.#written = this.#written.then(async () => {
      for (let sent = 0; sent < bytes.length;) sent += await (await this.#socket).write(bytes.subarray(sent));
    }).catch((error) => this.#close(error));
    return batch.promise;
  }
  async #read(): Promise<never> {
    const [socket, buffer] = [await this.#socket, new Uint8Array(65_536)];
    socket.setNoDelay(true);
    for (let end = 0;;) {
      const count = await socket.read(buffer.subarray(end));
      if (count === null || this.isClosed) throw new Error("the connection has ended");
      const bytes = buffer.subarray(0, end += count);
      let start = 0;
      for (let next; (next = bytes.indexOf(LF, start) + 1) > 0; start = next) {
        if (bytes[start] === DOLLAR && bytes[start + 1] !== MINUS) continue;
        const batch = this.#batches[0]!;
        if (bytes[start] === MINUS) batch.reject(new Error("an error reply"));
        if (--batch.repliesLeft === 0) this.#batches.shift()!.resolve();
      }
      buffer.copyWithin(0, start, end);
      end -= start;
    }
  }
  #close(error: unknown): void {
    for (const { reject } of this.#batches.splice(0)) reject(error);
    if (!this.isClosed) this.#socket.then((socket) => socket.close(), () => {});
    this.isClosed = true;
  }
}

/** The connections of each reader and writer. */
export const CONNECTIONS = 8;

/** Returns a function that sends these commands at once, over the next of its connections to that server. */
export function pipelineOf(commands: readonly (readonly string[])[]): (server: RespPool) => Promise<void> {
  const encodeWords = (words: readonly string[]) => words.map((word) => `$${word.length}\r\n${word}\r\n`).join("");
  const bytes = encode(commands.map((words) => `*${words.length}\r\n${encodeWords(words)}`).join(""));
  const pipelines = new Map<RespPool, Pipeline[]>();
  let turn = 0;
  return (server) => {
    if (!pipelines.has(server)) pipelines.set(server, []);
    const [own, index] = [pipelines.get(server)!, turn++ % CONNECTIONS];
    if (own[index]?.isClosed !== false) own[index] = new Pipeline(server.hostname, server.port);
    return own[index].send(bytes, commands.length);
  };
}

/** Sends a POST request if there is a body. Throws after an error status or a timeout. */
export async function fetchJson<T>(url: string, body?: object, headers: HeadersInit = {}): Promise<T> {
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(url, { ...post, headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`);
  return await response.json();
}

/** An open-loop load: it sends at a fixed rate, whatever the replies do. */
export class Load implements Disposable {
  readonly attempts: TimedRequest[] = [];
  readonly #timer: ReturnType<typeof setInterval>;

  constructor(perSecond: number, send: (index: number) => Promise<unknown>) {
    const intervalMs = 1000 / perSecond;
    let dueMs = performance.now() + intervalMs;
    this.#timer = setInterval(() => {
      for (; dueMs <= performance.now(); dueMs += intervalMs) {
        const attempt = { startMs: performance.now(), successMs: Infinity };
        send(this.attempts.push(attempt)).then(() => attempt.successMs = performance.now(), () => {});
      }
    }, intervalMs);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
