/**
 * The network between nodes that share a `secret`: TLS with a certificate that is derived from it. The peer port also
 * takes calls, with which nodes join (conf/cli/join/). A call has one more byte in front of its handshake.
 */
import { scryptSync } from "node:crypto";
import { findOwnRefusal } from "../../core/net/own_handshake.ts";
import { Tls } from "../../core/net/tls.ts";
import { type Handshake, listenWith, TlsTransport } from "../../core/net/tls_transport.ts";
import { identityOfSeed } from "../../core/system/certificate.ts";
import type { Logger } from "../../core/system/logger.ts";
import type { Connection, Transport } from "../../core/system/transport.ts";

export const CALL = "J".charCodeAt(0);

/** Gets the connection of a caller that has the secret, and settles when that has ended. */
export type CallHandler = (connection: Connection) => Promise<void>;

/** Throws if the runtime can't check certificates. */
export async function tlsOfSecret(secret: string, transport: Transport): Promise<Tls> {
  // Every caller sees the public key and can test guesses against it, so each guess has to be slow.
  const seed = scryptSync(secret, "dynomite: TLS between nodes", 32);
  const tls = new Tls(await identityOfSeed(seed), "TLSv1.3");
  await findOwnRefusal(tls, transport);
  return tls;
}

export function secretNetwork(transport: Transport, tls: Tls, logger: Logger, onCall?: CallHandler): Transport {
  const secured = new TlsTransport(transport, tls, logger, false);
  const handshake: Handshake = async (connection, received) => {
    if (received[0] !== CALL || onCall === undefined) return await tls.accept(connection, received);
    const call = await tls.accept(connection, received.length > 1 ? received.subarray(1) : undefined);
    await onCall(call);
    return call;
  };
  return {
    listen: (address, options) => listenWith(transport, address, options, handshake, logger),
    connect: (address, timeoutMs) => secured.connect(address, timeoutMs),
    holdDescriptor: () => transport.holdDescriptor?.(),
  };
}
