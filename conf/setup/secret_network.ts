/** The links between nodes that share a `secret` use TLS, with a certificate that is derived from it. */
import { scryptSync } from "node:crypto";
import { findOwnRefusal } from "../../core/net/own_handshake.ts";
import type { Tls } from "../../core/net/tls.ts";
import { openTls } from "../../core/net/tls_runtime.ts";
import { identityOfSeed } from "../../core/system/certificate.ts";
import type { Transport } from "../../core/system/transport.ts";

/** Throws if the runtime can't check certificates. */
export async function tlsOfSecret(secret: string, transport: Transport): Promise<Tls> {
  // Every caller sees the public key and can test guesses against it, so each guess has to be slow.
  const seed = scryptSync(secret, "dynomite: TLS between nodes", 32);
  const tls = await openTls(await identityOfSeed(seed), "TLSv1.3");
  await findOwnRefusal(tls, transport);
  return tls;
}
