/** The links between nodes that share a `secret` use TLS, with a certificate that is derived from it. */
import { scryptSync } from "node:crypto";
import { findOwnRefusal } from "../../core/net/own_handshake.ts";
import type { Tls, TlsFiles } from "../../core/net/tls.ts";
import { openTls } from "../../core/net/tls_runtime.ts";
import { identityOfSeed } from "../../core/system/certificate.ts";
import type { Transport } from "../../core/system/transport.ts";

/**
 * Presents the first secret, and accepts each of them. `useSecrets` replaces them for later handshakes. `onIdentity` gets
 * the certificates that are in use. Throws if the runtime can't check certificates.
 */
export async function tlsOfSecrets(
  secrets: readonly string[],
  transport: Transport,
  onIdentity: (identity: TlsFiles) => void = () => {},
): Promise<{ readonly tls: Tls; useSecrets(secrets: readonly string[]): void }> {
  let identities = new Map<string, ReturnType<typeof identityOf>>();
  const derive = async () => {
    identities = new Map(secrets.map((secret) => [secret, identities.get(secret) ?? identityOf(secret)]));
    const all = await Promise.all(identities.values());
    return { ...all[0]!, authorities: all.map(({ certificate }) => certificate).join("") };
  };
  const first = await derive();
  const tls = await openTls(first, "TLSv1.3");
  onIdentity(first);
  await findOwnRefusal(tls, transport);
  return {
    tls,
    useSecrets(next) {
      if (next.join(" ") === secrets.join(" ")) return;
      secrets = next;
      void derive().then((files) => {
        if (secrets !== next) return;
        tls.use(files);
        onIdentity(files);
      });
    },
  };
}

function identityOf(secret: string) {
  // Every caller sees the public key and can test guesses against it, so each guess has to be slow.
  return identityOfSeed(scryptSync(secret, "dynomite: TLS between nodes", 32));
}
