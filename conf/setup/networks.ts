/** The networks of a node: which of its ports and connections use TLS, and with which certificates. */
import { type CertificateField, readCertificateFiles } from "../options/certificate_files.ts";
import type { Conf } from "../options/schema.ts";
import { messageOf, withFields } from "../../core/system/logger.ts";
import { findOwnRefusal } from "../../core/net/own_handshake.ts";
import type { Tls } from "../../core/net/tls.ts";
import { openTls, warnOfSlowTls } from "../../core/net/tls_runtime.ts";
import { TlsTransport } from "../../core/net/tls_transport.ts";
import { openPeerNetwork, type PeerNetworkParts } from "./peer_network.ts";
import type { Clock } from "../../core/system/clock.ts";
import type { Transport } from "../../core/system/transport.ts";

export interface NodeNetworks {
  /** The transport of `listen_tls`. */
  readonly tlsClients: Transport | undefined;
  readonly peers: Transport;
  readonly datastore: Transport;
  readonly stats: Transport;
  /** When the first certificate of `tls_cert_file` expires, in wall clock ms. */
  readonly expiresAt: number | undefined;
  /**
   * Reads the certificate files that `conf` names, for all handshakes from now on. Open connections are kept. Throws if
   * they can't be used.
   */
  use(conf: Conf): Promise<void>;
  /** Reloads the current certificate files. Logs errors instead of throwing. */
  reload(): Promise<void>;
  /** Calls `reload` when the files have changed, until the result is called. */
  watch(clock: Clock): () => void;
}

const WATCH_MS = 2_000;

/** Throws if a file can't be read or used, or if the runtime can't check the certificates of others. */
export async function openNetworks(conf: Conf, parts: PeerNetworkParts): Promise<NodeNetworks> {
  const { transport, logger } = parts;
  let files = await readCertificateFiles(conf);
  /** `caField` is the option with the CA certificates that the other side is checked against. */
  const filesFor = (caField?: CertificateField) => ({
    certificate: files.tlsCertFile,
    key: files.tlsKeyFile,
    authorities: caField && files[caField],
  });
  const users = new Map<Tls, CertificateField | undefined>();
  const createTls = async (caField?: CertificateField, minVersion?: "TLSv1.3") => {
    const tls = await openTls(filesFor(caField), minVersion);
    users.set(tls, caField);
    return tls;
  };
  const secure = (category: string, tls: Tls) => new TlsTransport(transport, tls, withFields(logger, { category }));

  const { server, listenTls, tlsCaFile, tlsClientCaFile, statsTls } = conf;
  let tlsClients: Transport | undefined;
  if (listenTls !== undefined) {
    const tls = await createTls(tlsClientCaFile === undefined ? undefined : "tlsClientCaFile");
    if (tlsClientCaFile !== undefined) await findOwnRefusal(tls, transport);
    tlsClients = secure("clients", tls);
  }
  const nodeTls = tlsCaFile === undefined ? undefined : await createTls("tlsCaFile", "TLSv1.3");
  if (nodeTls !== undefined) {
    const reason = await findOwnRefusal(nodeTls, transport);
    if (reason !== undefined) throw new Error(`tls_cert_file: other nodes would refuse this node: ${reason}`);
  }
  const use = async (next: Conf) => {
    if (users.size === 0) return;
    files = await readCertificateFiles(next);
    for (const [tls, caField] of users) tls.use(filesFor(caField));
    conf = next;
    logger.notice("certificates reloaded");
  };
  const reload = () =>
    use(conf).catch((error) =>
      logger.error("can't use the new certificates, still using the old ones: {reason}", { reason: messageOf(error) })
    );
  const usesTlsServer = server.kind === "tcp" && server.usesTls === true;
  const peers = await openPeerNetwork(conf, nodeTls, parts);
  const datastore = usesTlsServer ? secure("datastore", await createTls("datastoreCaFile")) : transport;
  const stats = statsTls ? secure("admin", await createTls()) : transport;
  await warnOfSlowTls(logger);
  return {
    tlsClients,
    peers,
    datastore,
    stats,
    get expiresAt() {
      return users.keys().next().value?.expiresAt;
    },
    use,
    reload,
    watch(clock) {
      let [last, tried] = [JSON.stringify(files), JSON.stringify(files)];
      const check = async () => {
        const current = await readCertificateFiles(conf).then(JSON.stringify, messageOf);
        // A tool may be between writing the certificate and its key.
        const isStable = current === last;
        last = current;
        if (!isStable || current === tried) return;
        tried = current;
        if (current !== JSON.stringify(files)) await reload();
      };
      return users.size === 0 ? () => {} : clock.every(WATCH_MS, () => void check());
    },
  };
}
