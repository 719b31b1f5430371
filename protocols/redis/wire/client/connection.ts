/** A connection to a Redis server or a node. */
import { TransferError, Unavailable } from "../../../../core/backup/errors.ts";
import { messageOf } from "../../../../core/system/logger.ts";
import { addressOf, type Connection as Stream } from "../../../../core/system/transport.ts";
import { encodeCommands } from "../build_request.ts";
import { Input } from "../input.ts";
import type { Endpoint } from "./endpoint.ts";
import { BadResp, type Command, ErrorReply, type Reply, RespParser } from "./resp.ts";

const CONNECT_MS_MAX = 10_000;
/** How long a read waits before the connection counts as lost. It is Redis' default of `repl-timeout`. */
const SILENCE_MS_MAX = 60_000;
/** Errors of Redis and of nodes whose cause is usually temporary. */
const TEMPORARY =
  /^(LOADING|BUSY|TRYAGAIN|MASTERDOWN|NOMASTERLINK|CLUSTERDOWN|READONLY|NOREPLICAS|(ERR|SERVER_ERROR) (Dynomite|Peer|Storage):) /;

export function isTemporary(reply: Reply | undefined): boolean {
  return reply instanceof ErrorReply && TEMPORARY.test(reply.text);
}

function connectSocket({ host: hostname, port, usesTls, ca, identity }: Endpoint, limitMs: number): Promise<Deno.Conn> {
  const caCerts = ca === undefined ? [] : [ca];
  // `startTls` takes no certificate.
  if (identity !== undefined) return Deno.connectTls({ hostname, port, caCerts, ...identity });
  return Deno.connect({ hostname, port, signal: AbortSignal.timeout(limitMs) }).then<Deno.Conn>((socket) => {
    socket.setNoDelay(true);
    return usesTls ? Deno.startTls(socket, { hostname, caCerts }) : socket;
  });
}

/** The encoding of commands and replies. */
export interface Wire {
  encode(commands: readonly Command[]): Uint8Array;
  /** `next` returns undefined until `input` has a whole reply, and throws `BadResp` for an invalid one. */
  createParser(input: Input): { next(): Reply | undefined };
  login(user: string | undefined, password: string): Command;
}
const respWire: Wire = {
  encode: encodeCommands,
  createParser: (input) => new RespParser(input),
  login: (user, password) => ["AUTH", ...user === undefined ? [] : [user], password],
};

type Socket = Pick<Stream, "read" | "write" | "close">;

/** A pipelined connection. Its methods throw `Unavailable` when the connection is lost. */
export class Connection implements Disposable {
  readonly name: string;
  readonly input: Input;
  /** The server closes the connection after its next reply. Then `input` ends, and doesn't throw. */
  expectsEnd = false;
  silenceMsMax: number = SILENCE_MS_MAX;
  readonly #socket: Socket;
  readonly #wire: Wire;
  readonly #parser: ReturnType<Wire["createParser"]>;
  #writing: Promise<unknown> = Promise.resolve();
  #reading: Promise<unknown> = Promise.resolve();
  /** Why the connection was closed. */
  #problem: string | undefined;

  constructor(name: string, socket: Socket, wire: Wire = respWire) {
    this.name = name;
    this.#socket = socket;
    this.input = new Input({ read: (buffer) => this.#read(buffer) });
    this.#wire = wire;
    this.#parser = wire.createParser(this.input);
  }

  /** Connects and logs in. */
  static async open(
    endpoint: Endpoint & { readonly wire?: Wire | undefined },
    silenceMsMax: number = SILENCE_MS_MAX,
  ): Promise<Connection> {
    const name = addressOf(endpoint);
    const socket = await connectSocket(endpoint, Math.min(CONNECT_MS_MAX, silenceMsMax)).catch((error) => {
      const reason = error instanceof Deno.errors.ConnectionRefused ? "connection refused" : messageOf(error);
      throw new Unavailable(`can't reach ${name}: ${reason}`);
    });
    const connection = new Connection(name, socket, endpoint.wire);
    connection.silenceMsMax = silenceMsMax;
    await connection.logIn(endpoint.user, endpoint.password);
    return connection;
  }
  /** Logs in if there is a password. */
  async logIn(user: string | undefined, password: string | undefined): Promise<void> {
    if (password !== undefined) await this.expect(this.#wire.login(user, password));
  }

  /** Returns the replies. Calls can overlap; they are answered in order. */
  call(commands: readonly Command[]): Promise<Reply[]> {
    this.send(commands);
    const replies = this.#reading.then(() => this.receive(commands.length));
    this.#reading = replies.catch(() => {});
    return replies;
  }
  /** Returns the reply to a command that must not fail. If it does, closes the connection and throws. */
  async expect(command: Command): Promise<Reply> {
    const [reply] = await this.call([command]);
    if (!(reply instanceof ErrorReply)) return reply!;
    this.close();
    throw new (isTemporary(reply) ? Unavailable : TransferError)(`${this.name} refused ${command[0]}: ${reply.text}`);
  }

  /** Sends commands without waiting. A write failure is reported by the next read. */
  send(commands: readonly Command[]): void {
    const bytes = this.#wire.encode(commands);
    this.#writing = this.#writing.then(async () => {
      for (let sent = 0; sent < bytes.length;) sent += await this.#socket.write(bytes.subarray(sent));
    }).catch((error) => this.close(messageOf(error)));
  }
  async receive(count: number): Promise<Reply[]> {
    const replies: Reply[] = [];
    try {
      while (replies.length < count) {
        const reply = this.#parser.next();
        if (reply === undefined) await this.input.fill();
        else replies.push(reply);
      }
    } catch (error) {
      throw error instanceof BadResp ? new TransferError(`${this.name}: ${error.message}`) : error;
    }
    return replies;
  }
  /** Reads a line of the reply to SYNC or PSYNC, which isn't RESP. */
  async receiveLine(): Promise<string> {
    const line = await this.input.line();
    if (line === undefined) throw new TransferError(`${this.name} sent an invalid reply to a replica`);
    return line;
  }

  close(reason = "closed"): void {
    if (this.#problem !== undefined) return;
    this.#problem = reason;
    try {
      this.#socket.close();
    } catch {
      // A failed TLS handshake has already closed the socket.
    }
  }
  [Symbol.dispose](): void {
    this.close();
  }

  async #read(buffer: Uint8Array): Promise<number | null> {
    const timer = setTimeout(() => this.close(`silent for ${this.silenceMsMax / 1000} s`), this.silenceMsMax);
    const count = await this.#socket.read(buffer).catch((error) => this.close(messageOf(error)));
    clearTimeout(timer);
    if (typeof count === "number" || (count === null && this.expectsEnd)) return count;
    this.close("closed by the server");
    throw new Unavailable(`lost the connection to ${this.name}: ${this.#problem}`);
  }
}
