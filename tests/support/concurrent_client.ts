/** A Redis client that doesn't advance the clock, so that many can run at the same time. */
import { decodeReply, type Reply } from "../../conf/tools/torture/client.ts";
import type { Clock } from "../../core/system/clock.ts";
import type { Address, Connection, Transport } from "../../core/system/transport.ts";
import { commandOf } from "../../protocols/redis/wire/build_request.ts";
import { ErrorReply, RespParser } from "../../protocols/redis/wire/client/resp.ts";
import { Input } from "../../protocols/redis/wire/input.ts";
import { joined } from "./resp_client.ts";

/** Longer than the default `timeout` of a node. */
const TIMEOUT_MS = 8_000;

export type Command = readonly string[];

/** The encoding of requests and replies. `memcachedWire` is another. */
export interface ClientWire {
  encode(commands: readonly Command[]): Uint8Array;
  createParser(input: Input): Pick<RespParser, "next">;
}
const resp: ClientWire = {
  encode: (commands) => joined(commands.map((command) => commandOf(...command))),
  createParser: (input) => new RespParser(input),
};

export class Client implements Disposable {
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #input: Input;
  readonly #wire: ClientWire;
  readonly #parser: Pick<RespParser, "next">;

  private constructor(connection: Connection, clock: Clock, wire: ClientWire) {
    this.#wire = wire;
    this.#connection = connection;
    this.#clock = clock;
    this.#input = new Input(connection);
    this.#parser = wire.createParser(this.#input);
  }

  /** Returns undefined if the connection is refused. */
  static async open(network: Transport, clock: Clock, address: Address, wire = resp): Promise<Client | undefined> {
    const connection = await network.connect(address, TIMEOUT_MS).catch(() => undefined);
    return connection && new Client(connection, clock, wire);
  }

  /** Returns undefined if no reply arrives. The connection is closed then. */
  async call(...command: Command): Promise<Reply | undefined> {
    return (await this.pipeline([command]))[0];
  }
  /** Returns the replies that have arrived in time. */
  async pipeline(commands: readonly Command[]): Promise<Reply[]> {
    const bytes = this.#wire.encode(commands);
    try {
      for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
    } catch {
      return []; // The connection broke.
    }
    return await this.receive(commands.length);
  }
  /** Doesn't wait for replies. Rejects if the connection has broken. */
  async send(commands: readonly Command[]): Promise<void> {
    const bytes = this.#wire.encode(commands);
    for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
  }
  async receive(count: number, limitMs = TIMEOUT_MS): Promise<Reply[]> {
    const cancel = this.#clock.after(limitMs, () => this.close());
    const replies: Reply[] = [];
    while (replies.length < count) {
      const reply = this.#parser.next();
      if (reply !== undefined) replies.push(decodeReply(reply));
      else if (!await this.#input.fill().catch(() => false)) break;
    }
    cancel();
    return replies;
  }

  close(): void {
    this.#connection.close();
  }
  [Symbol.dispose](): void {
    this.close();
  }
}

export function isFailure(reply: Reply | undefined): reply is ErrorReply | undefined {
  return reply === undefined || reply instanceof ErrorReply;
}

export function describeReply(reply: Reply | undefined): string {
  if (reply === undefined) return "no reply";
  return reply instanceof ErrorReply ? `-${reply.text}` : String(reply ?? "nil").replace(/\.+$/, "");
}
