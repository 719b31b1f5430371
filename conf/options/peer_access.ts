/** Which programs may use the peer port, which gives access to all data. */
import type { Values } from "./schema.ts";

export type PeerAccess = "authenticated" | "everyone" | "this machine" | "none";

/** The shared key of `pem_key_file` doesn't count, because C Dynomite's encryption authenticates no message. */
export function peerAccessOf(conf: Values): PeerAccess {
  if ((conf.secret ?? conf.host) !== undefined) return "authenticated";
  if (conf.allowLegacyPeers) return "everyone";
  if (conf.tlsCaFile !== undefined) return "authenticated";
  if (conf.insecure) return "everyone";
  return (conf.requirepass ?? conf.aclFile ?? conf.tlsClientCaFile) === undefined ? "this machine" : "none";
}

const REMEDY = "give all nodes a secret or tls_ca_file; for peers that can't authenticate, set allow_c_peers: true";

export const whyPeersAreRefused = {
  "this machine": `peers on other machines must authenticate: ${REMEDY}`,
  none: `clients must authenticate, so peers must too: ${REMEDY}`,
} as const;
