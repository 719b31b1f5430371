/** Decides how nodes connect to each other: in clear text, with TLS, or as C Dynomite does (net/peer_transport.ts). */
import { readPemFile } from "../options/certificate_files.ts";
import { peerAccessOf, whyPeersAreRefused } from "../options/peer_access.ts";
import type { Conf } from "../options/schema.ts";
import { DnodeEncryption } from "../../protocols/dnode/encryption.ts";
import { SharedKey } from "../../protocols/dnode/cipher.ts";
import { deriveIdentity } from "../../core/system/certificate.ts";
import { isSecured, type Location } from "../../core/contracts/link_security.ts";
import { type Logger, messageOf, withFields } from "../../core/system/logger.ts";
import { GuardedTransport } from "../../core/net/guarded_transport.ts";
import { findOwnRefusal } from "../../core/net/own_handshake.ts";
import { PeerTransport } from "../../core/net/peer_transport.ts";
import type { Tls } from "../../core/net/tls.ts";
import { openTls } from "../../core/net/tls_runtime.ts";
import { TlsTransport } from "../../core/net/tls_transport.ts";
import { tlsOfSecrets } from "./secret_network.ts";
import { DATASTORE_REPLY_BYTES_MAX } from "./datastore.ts";
import { type Protocol, REQUEST_HEAD_BYTES } from "../../core/frontend/protocol.ts";
import type { Transport } from "../../core/system/transport.ts";

export interface PeerNetworkParts {
  readonly transport: Transport;
  readonly protocol: Protocol;
  readonly logger: Logger;
  /** Where the node at `host:port` is, if that is known. Called when a connection to it is opened. */
  locate(address: string): Location | undefined;
  /** The network of a peer port that also answers calls (join/peer_port.ts). */
  readonly links?: ((logger: Logger) => Transport) | undefined;
  /** True while local clients may do everything without logging in. Commands can change that. */
  isOpenToClients(): boolean;
}

/** `tls` has the certificates of `tls_ca_file`. Throws if `pem_key_file` is needed, and can't be used. */
export async function openPeerNetwork(conf: Conf, tls: Tls | undefined, parts: PeerNetworkParts): Promise<Transport> {
  const { secureServerOption: security, allowLegacyPeers, mbufSize } = conf;
  const { transport, protocol, locate } = parts;
  const logger = withFields(parts.logger, { category: "peers" });
  if (parts.links !== undefined) return parts.links(logger);
  if (conf.secret !== undefined) {
    return new TlsTransport(transport, (await tlsOfSecrets([conf.secret], transport)).tls, logger, false);
  }
  if (tls !== undefined && !allowLegacyPeers) return new TlsTransport(transport, tls, logger);
  const access = peerAccessOf(conf);
  const guard = (isLocal: boolean) => {
    if (access === "none" || !parts.isOpenToClients()) return whyPeersAreRefused.none;
    return isLocal ? undefined : whyPeersAreRefused["this machine"];
  };
  const isGuarded = access === "this machine" || access === "none";
  const guarded = isGuarded ? new GuardedTransport(transport, guard, logger) : transport;
  if (tls === undefined && security === "none") return guarded;

  const shared = security === "none" ? undefined : await openSharedKey(conf, { ...parts, logger });
  const requestBytesMax = conf.maxRequestBytes + REQUEST_HEAD_BYTES;
  const replyBytesMax = Math.max(requestBytesMax, DATASTORE_REPLY_BYTES_MAX);
  return new PeerTransport(guarded, {
    security,
    self: conf,
    tls: tls ?? shared?.tls,
    checksHosts: tls !== undefined,
    legacy: new DnodeEncryption(
      { key: shared?.key, mbufSize, requestBytesMax, replyBytesMax },
      protocol.peers.legacyProbe,
    ),
    locate,
  }, logger);
}

/**
 * Returns the key, and a `Tls` that accepts only nodes with the same key. Returns undefined if the key can't be used and
 * no known node needs it.
 */
async function openSharedKey(conf: Conf, parts: PeerNetworkParts) {
  const { transport, logger } = parts;
  const isNeeded = conf.dynSeeds.some((seed) => isSecured(conf.secureServerOption, conf, seed));
  try {
    const pem = (await readPemFile(conf, "pemKeyFile"))!;
    const key = new SharedKey(pem);
    const tls = await openTls(await deriveIdentity(pem), "TLSv1.3");
    await findOwnRefusal(tls, transport);
    if (isNeeded) {
      logger.warn(
        "connections to C Dynomite use its encryption, which is weak: others can change messages, and see which are " +
          "equal. Replace those nodes, and set tls_ca_file",
      );
    }
    return { key, tls };
  } catch (error) {
    if (isNeeded) throw error;
    logger.warn("{reason}; connections that have to be encrypted will fail", { reason: messageOf(error) });
    return undefined;
  }
}
