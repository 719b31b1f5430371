/**
 * The peer port of a node with `host`. The first byte of a connection says what it is:
 *
 *     J        a call (gossip/join/calls.ts): a TLS handshake, and then one line of JSON in each direction
 *     M        a cluster with a different secret reports that it expects a member at this address
 *     other    a link between two nodes, which begins with its TLS handshake
 */
import { type GenericSchema, type InferOutput, parse } from "valibot";
import { ByteWriter, decode, encode, LF } from "../../../core/lib/bytes.ts";
import type { NameCache } from "../../../core/net/name_cache.ts";
import { EndedHandshake, type Tls, type TlsFiles, UntrustedCertificate } from "../../../core/net/tls.ts";
import { finishWithin, type Handshake, listenWith, TlsTransport } from "../../../core/net/tls_transport.ts";
import { type Logger, messageOf } from "../../../core/system/logger.ts";
import { type Connection, isRefusal, type Transport } from "../../../core/system/transport.ts";
import {
  type Answer,
  answerSchema,
  type Call,
  CallError,
  type CallNetwork,
  callSchema,
} from "../../../gossip/join/calls.ts";
import { peerAddress, Problem } from "../../options/value_types.ts";
import { tlsOfSecrets } from "../secret_network.ts";
import { proxiedNetwork } from "./proxied_network.ts";

export interface PeerPort extends CallNetwork {
  /** The network for links. While it listens, calls are answered. */
  links(logger: Logger): Transport;
  /** From now on, new connections present the first of these secrets, and accept each of them. */
  useSecrets(secrets: readonly string[]): void;
  /** Tells a node with a different secret that this cluster expects a member at its address. Never rejects. */
  reportMissing(address: string): Promise<void>;
}
export interface CallHandler {
  answer(call: Call): Promise<Answer>;
  /** Called when `host` has sent `reportMissing`. The report is unauthenticated. */
  onMissed(host: string): void;
}

const CALL = "J".charCodeAt(0);
const MISSING = "M".charCodeAt(0);
const CONNECT_MS = 2_000;
/** The other node may make a call of its own before it answers. */
const ANSWER_MS = 8_000;
const LINE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Sets up TLS from `secrets`. `proxyOffset` is added to peer ports when connecting, for `dynomite torture`.
 * `onIdentity` gets the certificates now, and whenever they change.
 */
export async function openPeerPort(
  sockets: NameCache,
  secrets: readonly string[],
  handler: CallHandler,
  proxyOffset?: number,
  onIdentity?: (identity: TlsFiles) => void,
): Promise<PeerPort> {
  const { tls, useSecrets } = await tlsOfSecrets(secrets, sockets, onIdentity);
  const transport = proxiedNetwork(sockets, proxyOffset);
  const handshake: Handshake = async (connection, received) => {
    if (received[0] === MISSING && received.length === 1) {
      handler.onMissed(connection.remote.replace(/:\d+$/, ""));
      throw new EndedHandshake();
    }
    if (received[0] !== CALL) return await tls.accept(connection, received);
    const call = await tls.accept(connection, received.length > 1 ? received.subarray(1) : undefined);
    await answerCall(call, (call) => handler.answer(call));
    return call;
  };
  return {
    useSecrets,
    call: callerOf(transport, tls),
    resolve: (host) => sockets.lookUp(host),
    links(logger) {
      const secured = new TlsTransport(transport, tls, logger, false);
      return {
        listen: (address, options) => listenWith(transport, address, options, handshake, logger),
        connect: (address, timeoutMs) => secured.connect(address, timeoutMs),
        holdDescriptor: () => transport.holdDescriptor?.(),
      };
    },
    async reportMissing(address) {
      const connection = await connect(transport, address).catch(() => undefined);
      await connection?.write(Uint8Array.of(MISSING)).catch(() => {});
      connection?.close();
    },
  };
}

async function connect(transport: Transport, address: string): Promise<Connection> {
  const target = peerAddress.parse(address);
  if (target instanceof Problem) throw new Error(target.text);
  return await transport.connect(target, CONNECT_MS);
}

function callerOf(transport: Transport, tls: Tls): PeerPort["call"] {
  return async (address, call) => {
    let connection: Connection | undefined;
    try {
      connection = await connect(transport, address);
      await connection.write(Uint8Array.of(CALL));
      connection = await finishWithin(CONNECT_MS, connection, tls.connect(connection, undefined));
      await writeLine(connection, call);
      return await finishWithin(ANSWER_MS, connection, readLine(connection, answerSchema));
    } catch (error) {
      if (error instanceof UntrustedCertificate) return new CallError(`${address} has a different secret`, true);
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

function answerCall(connection: Connection, answerTo: (call: Call) => Promise<Answer>): Promise<void> {
  const converse = async () => {
    await writeLine(connection, await answerTo(await readLine(connection, callSchema)));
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
