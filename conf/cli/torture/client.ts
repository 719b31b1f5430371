/** A connection of a client to a node, with one request at a time. */
import { encodeCommand, parseReply, type Reply } from "./resp.ts";

/** The connection ended, or there was no reply in time: the request may have been executed, or be executed later. */
export class ConnectionLost extends Error {}

export class Client {
  readonly #connection: Deno.TcpConn;
  #received = new Uint8Array(4096);
  #count = 0;

  private constructor(connection: Deno.TcpConn) {
    this.#connection = connection;
  }

  /** @throws {ConnectionLost} if nothing listens. */
  static async connect(port: number): Promise<Client> {
    try {
      const connection = await Deno.connect({ hostname: "127.0.0.1", port });
      connection.setNoDelay(true);
      return new Client(connection);
    } catch {
      throw new ConnectionLost();
    }
  }

  /** @throws {ConnectionLost} after which the client must be closed. */
  async call(command: readonly string[], timeoutMs: number): Promise<Reply> {
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.close();
    }, timeoutMs);
    try {
      const bytes = encodeCommand(command);
      for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
      const reply = await this.#read();
      // The timer has closed the connection in the moment in which the reply arrived.
      if (isLate) throw new ConnectionLost();
      return reply;
    } catch (error) {
      const isClosed = isLate || error instanceof ConnectionLost || error instanceof Deno.errors.ConnectionReset ||
        error instanceof Deno.errors.BrokenPipe || error instanceof Deno.errors.ConnectionAborted;
      throw isClosed ? new ConnectionLost() : error;
    } finally {
      clearTimeout(timer);
    }
  }
  async #read(): Promise<Reply> {
    while (true) {
      const parsed = parseReply(this.#received.subarray(0, this.#count));
      if (parsed !== undefined) {
        // Without a pipeline, nothing follows it.
        this.#count = 0;
        return parsed.reply;
      }
      if (this.#count === this.#received.length) {
        const grown = new Uint8Array(2 * this.#count);
        grown.set(this.#received);
        this.#received = grown;
      }
      const count = await this.#connection.read(this.#received.subarray(this.#count));
      if (count === null) throw new ConnectionLost();
      this.#count += count;
    }
  }

  close(): void {
    try {
      this.#connection.close();
    } catch {
      // It is closed already.
    }
  }
}
