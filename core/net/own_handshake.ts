import { messageOf } from "../system/logger.ts";
import type { Connection, Transport } from "../system/transport.ts";
import { MissingCertificate, type Tls, UnsupportedRuntime } from "./tls.ts";

/**
 * Tests a TLS handshake of this node with itself. Returns why peers would refuse the certificate of this node, or
 * undefined. Throws if the runtime doesn't ask clients for certificates, as some versions do: it would accept any
 * client.
 */
export async function findOwnRefusal(tls: Tls, transport: Transport): Promise<string | undefined> {
  const [near, far] = await connectToSelf(transport);
  try {
    await tls.acceptSelf(near, far);
    return undefined;
  } catch (error) {
    if (!(error instanceof MissingCertificate)) return messageOf(error);
    throw new UnsupportedRuntime();
  }
}

/** Both ends of a new loopback connection. */
export async function connectToSelf(transport: Transport): Promise<[near: Connection, far: Connection]> {
  const listener = await transport.listen({ kind: "tcp", host: "127.0.0.1", port: 0 });
  return await Promise.all([transport.connect(listener.address, 5_000), listener.accept()]).finally(() =>
    listener.close()
  );
}
