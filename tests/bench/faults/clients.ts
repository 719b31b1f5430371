/** The clients of the benchmark. */
import type { TimedRequest } from "../../../conf/tools/torture/availability.ts";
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
