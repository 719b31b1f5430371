/**
 * The network between the nodes: a TCP proxy for each pair, so that it can fail without the rights of an administrator.
 *
 *     node A --> 127.0.0.1:PORT (A to B) --> dyn_listen of node B
 *
 * A connection carries bytes in both directions, and each direction follows the rules from its sender to its receiver.
 * As in a real network, bytes that are cut off aren't lost: TCP repeats them, so they arrive after the cut, even if the
 * sender has closed the connection meanwhile. Unlike there, a new connection seems to open during a cut; it is silent.
 * While a node doesn't run, the proxies in front of it don't listen, so that connections are refused.
 */
import { sleep } from "../../../core/system/clock.ts";

/** What happens to bytes from some nodes to others, by index. */
export interface LinkRule {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /**
   * `cut` holds bytes back. `refuse` closes connections. A number delays bytes by that many ms. Two effects act like a
   * firewall, on both directions of the connections that `from` opens to `to`: `block` holds all of them back, and
   * `forget` only those that are open when the rule begins.
   */
  readonly effect: "cut" | "refuse" | "block" | "forget" | number;
}

const BUFFER_BYTES = 32 * 1024;
/** The limit for the delayed reads of one direction of a connection, like TCP's window. */
const DELAYED_READS_MAX = 256;
/** The connection limit for each pair of nodes. */
const CONNECTIONS_MAX = 64;
const RETRY_MS = 10;

/** A pair of nodes. */
export interface LinkPair {
  readonly from: number;
  readonly to: number;
  /** The proxy port to which node `from` connects. */
  readonly port: number;
  /** The peer port of node `to`. */
  readonly targetPort: number;
}

interface Connection extends LinkPair {
  readonly sockets: Deno.TcpConn[];
  /** The active `forget` rules that have hit it. */
  readonly forgottenBy: Set<LinkRule>;
}

export class Links {
  readonly #rules = new Set<LinkRule>();
  readonly #pairs: readonly LinkPair[];
  readonly #listeners = new Map<LinkPair, Deno.TcpListener>();
  readonly #connections = new Set<Connection>();
  /** Resolved when the next rule ends. */
  #change = Promise.withResolvers<void>();
  #isClosed = false;

  constructor(pairs: readonly LinkPair[]) {
    this.#pairs = pairs;
  }

  /** Accepts connections to a node, which listens now; or refuses them. */
  setListening(node: number, isListening: boolean): void {
    for (const pair of this.#pairs.filter(({ to }) => to === node)) {
      const listener = this.#listeners.get(pair);
      if (isListening === (listener !== undefined) || this.#isClosed) continue;
      if (isListening) {
        const opened = Deno.listen({ hostname: "127.0.0.1", port: pair.port });
        this.#listeners.set(pair, opened);
        void this.#accept(opened, pair);
      } else {
        this.#listeners.delete(pair);
        listener!.close();
      }
    }
  }

  /** Returns a function that ends the rule. */
  add(rule: LinkRule): () => void {
    this.#rules.add(rule);
    if (rule.effect === "refuse") {
      for (const connection of this.#connections) if (this.#isRefused(connection)) close(connection);
    }
    const forgotten = [...this.#connections].filter(({ from, to }) =>
      rule.effect === "forget" && rule.from.includes(from) && rule.to.includes(to)
    );
    for (const { forgottenBy } of forgotten) forgottenBy.add(rule);
    return () => {
      for (const { forgottenBy } of forgotten) forgottenBy.delete(rule);
      this.#rules.delete(rule);
      this.#notify();
    };
  }
  #notify(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  close(): void {
    this.#isClosed = true;
    this.#rules.clear();
    this.#notify();
    for (const listener of this.#listeners.values()) listener.close();
    this.#listeners.clear();
    for (const connection of this.#connections) close(connection);
  }

  #isRefused({ from, to }: LinkPair): boolean {
    return this.#has("refuse", from, to) || this.#has("refuse", to, from);
  }
  #has(effect: LinkRule["effect"], from: number, to: number): boolean {
    for (const rule of this.#rules) {
      if (rule.effect === effect && rule.from.includes(from) && rule.to.includes(to)) return true;
    }
    return false;
  }
  #delayMs(from: number, to: number): number {
    let sum = 0;
    for (const rule of this.#rules) {
      if (typeof rule.effect === "number" && rule.from.includes(from) && rule.to.includes(to)) sum += rule.effect;
    }
    return sum;
  }

  async #accept(listener: Deno.TcpListener, pair: LinkPair): Promise<void> {
    const open = new Set<Connection>();
    while (true) {
      let socket: Deno.TcpConn;
      try {
        socket = await listener.accept();
      } catch {
        if (this.#listeners.get(pair) !== listener) return;
        // The other side has left before it was accepted, or too many files are open.
        await sleep(RETRY_MS);
        continue;
      }
      const connection = { ...pair, sockets: [socket], forgottenBy: new Set<LinkRule>() };
      if (open.size >= CONNECTIONS_MAX || this.#isRefused(pair)) {
        close(connection);
        continue;
      }
      open.add(connection);
      this.#connections.add(connection);
      void this.#connect(connection).finally(() => {
        close(connection);
        open.delete(connection);
        this.#connections.delete(connection);
      });
    }
  }

  async #connect(connection: Connection): Promise<void> {
    const { from, to, targetPort, sockets } = connection;
    const [near] = sockets as [Deno.TcpConn];
    try {
      await this.#deliver(connection, from, to);
      await this.#deliver(connection, to, from);
      if (this.#isRefused(connection)) return;
      const far = await Deno.connect({ hostname: "127.0.0.1", port: targetPort });
      sockets.push(far);
      if (this.#isRefused(connection) || this.#isClosed) return;
      for (const socket of sockets) socket.setNoDelay(true);
      await Promise.all([this.#copy(near, far, connection, from, to), this.#copy(far, near, connection, to, from)]);
    } catch {
      // One side has closed the connection, or doesn't listen: the other one sees that, too.
    }
  }
  /** Copies until the sender has sent everything. Throws if the receiver has closed the connection. */
  async #copy(source: Deno.TcpConn, target: Deno.TcpConn, connection: Connection, from: number, to: number) {
    const buffer = new Uint8Array(BUFFER_BYTES);
    // Reading continues during a delay. Otherwise later bytes would also wait for the delay of earlier ones.
    const delayed: Promise<void>[] = [];
    for (let count: number | null = 0; count !== null;) {
      count = await source.read(buffer).catch(async (error) => {
        await delayed.at(-1);
        throw error;
      });
      const bytes = count === null ? undefined : buffer.slice(0, count);
      const [dueAt, previous] = [performance.now() + this.#delayMs(from, to), delayed.at(-1)];
      const written = (async () => {
        await previous;
        await this.#deliver(connection, from, to, dueAt - performance.now());
        if (bytes === undefined) return await target.closeWrite();
        for (let sent = 0; sent < bytes.length;) sent += await target.write(bytes.subarray(sent));
      })();
      // Ends the next read.
      written.catch(() => close(connection));
      delayed.push(written);
      if (dueAt <= performance.now()) await Promise.all(delayed.splice(0));
      else if (delayed.length > DELAYED_READS_MAX) await delayed.shift();
    }
    await delayed.at(-1);
  }
  /** Returns when bytes from one node may arrive at the other. */
  async #deliver(connection: Connection, from: number, to: number, delayMs = this.#delayMs(from, to)): Promise<void> {
    if (delayMs > 0) await sleep(delayMs);
    while (this.#has("cut", from, to) || this.#isBlocked(connection)) await this.#change.promise;
  }
  #isBlocked({ from, to, forgottenBy }: Connection): boolean {
    return !this.#isClosed && (forgottenBy.size > 0 || this.#has("block", from, to));
  }
}

function close({ sockets }: Connection): void {
  for (const socket of sockets.splice(0)) {
    try {
      socket.close();
    } catch {
      // It is closed already.
    }
  }
}
