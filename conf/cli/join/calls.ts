/** The calls between nodes with `host`: a connection to the peer port, with one line of JSON in each direction. */
import {
  array,
  type GenericSchema,
  type InferOutput,
  literal,
  number,
  object,
  optional,
  parse,
  string,
  variant,
} from "valibot";
import { ByteWriter, decode, encode, LF } from "../../../core/lib/bytes.ts";
import { type Tls, UntrustedCertificate } from "../../../core/net/tls.ts";
import { finishWithin } from "../../../core/net/tls_transport.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { type Connection, isRefusal, type Transport } from "../../../core/system/transport.ts";
import { memberSchema, placeSchema, settingsSchema } from "../../node_file.ts";
import { CALL } from "../../setup/secret_network.ts";
import { peerAddress, Problem } from "../../value_types.ts";

const wish = object({
  datacenter: string(),
  rack: optional(string()),
  copies: number(),
  /** Set for a spare: how long a node has to be down. With 0 it waits for an operator. */
  replaceAfterMs: optional(number()),
});
/** `id` is random, and lasts as long as the process. */
const sender = { id: string(), address: string() };

const call = variant("type", [
  object({ type: literal("hello"), ...sender }),
  /** A member looks for a node that is down. */
  object({ type: literal("search"), ...sender }),
  object({ type: literal("place"), ...sender, wish }),
  /** A member asks for further tokens. */
  object({ type: literal("grow"), ...sender }),
  /** An operator wants the next new node to take the place of this one. */
  object({ type: literal("replace"), ...sender, node: string() }),
]);
const answer = object({
  ...sender,
  /** From a node without a place: its own address and those of its `join`, when all have answered without one, too. */
  founders: optional(array(string())),
  /** From a node without a place that is in its own `join`. Those get their places first, and so each its own rack. */
  isListed: optional(literal(true)),
  /** From a node that has a place, also while it starts. */
  datacenter: optional(string()),
  /** From a running member. */
  cluster: optional(object({
    members: array(memberSchema),
    /** The member that hands out places. */
    usher: string(),
    options: settingsSchema,
  })),
  place: optional(placeSchema),
  /** Why the caller doesn't get what it has asked for now. */
  obstacle: optional(string()),
});

export type Wish = InferOutput<typeof wish>;
export type Call = InferOutput<typeof call>;
export type Answer = InferOutput<typeof answer>;

/** A call without an answer. The message names the address and the cause. */
export class CallError extends Error {
  constructor(message: string, readonly hasOtherSecret = false) {
    super(message);
  }
}

/** Never rejects. */
export type Caller = (address: string, call: Call) => Promise<Answer | CallError>;

const CONNECT_MS = 2_000;
/** The other node may make a call of its own before it answers. */
const ANSWER_MS = 8_000;
const LINE_BYTES_MAX = 4 * 1024 * 1024;

export function callerOf(transport: Transport, tls: Tls): Caller {
  return async (address, call) => {
    let connection: Connection | undefined;
    try {
      const target = peerAddress.parse(address);
      if (target instanceof Problem) throw new Error(target.text);
      connection = await transport.connect(target, CONNECT_MS);
      await connection.write(Uint8Array.of(CALL));
      connection = await finishWithin(CONNECT_MS, connection, tls.connect(connection, undefined));
      await writeLine(connection, call);
      return await finishWithin(ANSWER_MS, connection, readLine(connection, answer));
    } catch (error) {
      if (error instanceof UntrustedCertificate) return new CallError(`${address} has another secret`, true);
      const reason = isRefusal(error) ? "connection refused" : messageOf(error);
      return new CallError(
        connection === undefined
          ? `can't reach ${address}: ${reason}`
          : `${address} doesn't answer as the peer port of a node with --host (${reason})`,
      );
    } finally {
      connection?.close();
    }
  };
}

export function answerCall(connection: Connection, answerTo: (call: Call) => Promise<Answer>): Promise<void> {
  const converse = async () => {
    await writeLine(connection, await answerTo(await readLine(connection, call)));
    // The caller closes first, so that it gets the whole answer.
    await connection.read(new Uint8Array(1));
  };
  return finishWithin(2 * ANSWER_MS, connection, converse()).catch(() => {});
}

async function writeLine(connection: Connection, value: Call | Answer): Promise<void> {
  const bytes = encode(`${JSON.stringify(value)}\n`);
  for (let done = 0; done < bytes.length;) done += await connection.write(bytes.subarray(done));
}

async function readLine<S extends GenericSchema>(connection: Connection, schema: S): Promise<InferOutput<S>> {
  const [line, bytes] = [new ByteWriter(), new Uint8Array(16 * 1024)];
  while (line.bytes[line.length - 1] !== LF) {
    const count = await connection.read(bytes);
    if (count === null) throw new Error("closed by the other side");
    if (line.length + count > LINE_BYTES_MAX) throw new Error(`the message exceeds ${LINE_BYTES_MAX} bytes`);
    line.copy(bytes, 0, count);
  }
  return parse(schema, JSON.parse(decode(line.take())));
}
