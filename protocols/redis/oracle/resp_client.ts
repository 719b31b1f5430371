/**
 * A Redis client that supports pipelines and returns each reply parsed and as raw bytes. It shares no code with the
 * nodes, which would hide their bugs.
 */
import { latin1, parseReply, quote, type RespReply } from "./resp_value.ts";

/** An argument. Text is sent as UTF-8, a number in decimal. */
export type Arg = string | number | Uint8Array;
/** A command with its arguments. */
export type Args = readonly Arg[];

const encoder = new TextEncoder();
const CRLF = encoder.encode("\r\n");

export function argBytes(arg: Arg): Uint8Array {
  return arg instanceof Uint8Array ? arg : encoder.encode(String(arg));
}

/** Encodes a command as RESP. */
export function encodeCommand(args: Args): Uint8Array[] {
  const parts: Uint8Array[] = [encoder.encode(`*${args.length}\r\n`)];
  for (const arg of args) {
    const bytes = argBytes(arg);
    parts.push(encoder.encode(`$${bytes.length}\r\n`), bytes, CRLF);
  }
  return parts;
}

/** The command as it is typed in redis-cli. */
export function showCommand(args: Args): string {
  return args.map((arg) => {
    const text = latin1(argBytes(arg));
    return /^[\w.:*()[\]{}+-]+$/.test(text) && text.length < 100 ? text : quote(text);
  }).join(" ");
}

export function joined(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

/** The user of a client, and the CA certificate for its TLS connection, in PEM format. */
export interface Login {
  readonly ca: string;
  readonly user: string;
  readonly password: string;
}

/** A real connection, or a simulated one. */
type Stream = Pick<Deno.Conn, "read" | "write" | "close">;

/** Opens an authenticated TLS connection to a port of this machine. */
export async function connectAs(port: number, { ca, user, password }: Login): Promise<Deno.TlsConn> {
  const hostname = "127.0.0.1";
  const socket = await Deno.connect({ hostname, port });
  socket.setNoDelay(true);
  using onFailure = new DisposableStack();
  const connection = onFailure.use(await Deno.startTls(socket, { hostname, caCerts: [ca] }));
  const { text } = await new RespClient(connection, 256).call("AUTH", user, password);
  if (text !== "OK") throw new Error(`AUTH got ${JSON.stringify(text)}`);
  onFailure.move();
  return connection;
}

export class RespClient {
  readonly #connection: Stream;
  #received: Uint8Array;
  #start = 0;
  #end = 0;

  /** The buffer for replies begins with `bufferBytes`, and grows. */
  constructor(connection: Stream, bufferBytes = 65_536) {
    this.#received = new Uint8Array(bufferBytes);
    this.#connection = connection;
  }

  /** With `protocol` 3, switches to RESP3. Throws if that fails. */
  static async connect(port: number, protocol: 2 | 3 = 2, hostname = "127.0.0.1"): Promise<RespClient> {
    const client = new RespClient(await Deno.connect({ hostname, port }));
    if (protocol === 3) {
      const hello = await client.call("HELLO", "3");
      if (hello.type !== "%") throw new Error(`HELLO 3 got ${JSON.stringify(new TextDecoder().decode(hello.raw))}`);
    }
    return client;
  }

  /** Connects with TLS, and authenticates. Throws if that fails. */
  static async logIn(port: number, login: Login): Promise<RespClient> {
    return new RespClient(await connectAs(port, login));
  }

  async call(...args: Arg[]): Promise<RespReply> {
    return (await this.pipeline([args]))[0]!;
  }

  /** Sends all commands at once and returns their replies. Throws if the connection ends before the last reply. */
  async pipeline(commands: readonly Args[]): Promise<RespReply[]> {
    const [, replies] = await Promise.all([
      this.send(joined(commands.flatMap(encodeCommand))),
      this.replies(commands.length),
    ]);
    return replies;
  }

  /** Sends all commands at once. Their replies are read with `replies`. */
  sendAll(commands: readonly Args[]): Promise<void> {
    return this.send(joined(commands.flatMap(encodeCommand)));
  }
  async send(bytes: Uint8Array): Promise<void> {
    for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
  }

  /** Reads the next `count` replies. */
  async replies(count: number): Promise<RespReply[]> {
    const replies: RespReply[] = [];
    while (replies.length < count) {
      const reply = parseReply(this.#received, this.#start, this.#end);
      if (reply === undefined) {
        if (!await this.#read()) {
          throw new Error(`the connection ended after ${replies.length} of ${count} replies`);
        }
        continue;
      }
      this.#start += reply.raw.length;
      replies.push({ ...reply, raw: reply.raw.slice() });
    }
    return replies;
  }

  close(): void {
    this.#connection.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #read(): Promise<boolean> {
    const unread = this.#end - this.#start;
    if (this.#end === this.#received.length) {
      const target = unread * 2 > this.#received.length ? new Uint8Array(this.#received.length * 2) : this.#received;
      target.set(this.#received.subarray(this.#start, this.#end));
      this.#received = target;
      this.#start = 0;
      this.#end = unread;
    }
    const count = await this.#connection.read(this.#received.subarray(this.#end));
    this.#end += count ?? 0;
    return count !== null;
  }
}
