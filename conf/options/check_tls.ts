/** Validates combinations of the options in the group "Encryption". */
import type { ConfField, Values } from "./schema.ts";

export interface TlsFindings {
  /** What is wrong with the value of an option. */
  problem(field: ConfField, text: string): void;
  /** An option has no effect, if the file sets it. */
  noEffect(field: ConfField, reason: string): void;
}

export function checkTls(values: Values, { problem, noEffect }: TlsFindings): void {
  const { listenTls, statsTls, tlsCertFile, tlsKeyFile, tlsCaFile, server, dataStore } = values;
  const usesTlsServer = server?.kind === "tcp" && server.usesTls === true;
  if (!("tlsCertFile" in values && "tlsKeyFile" in values)) {
    // An invalid value has its own problem.
  } else if (tlsCertFile === undefined) {
    if (listenTls !== undefined) problem("listenTls", "requires tls_cert_file");
    if (statsTls) problem("statsTls", "requires tls_cert_file");
    if (tlsCaFile !== undefined) problem("tlsCaFile", "requires tls_cert_file, a certificate of this node");
    noEffect("tlsKeyFile", "tls_cert_file isn't set");
  } else {
    if (tlsKeyFile === undefined) problem("tlsCertFile", "requires tls_key_file");
    if (listenTls === undefined && !statsTls && tlsCaFile === undefined && !usesTlsServer) {
      noEffect("tlsCertFile", "no port and no connection uses TLS");
    }
  }
  if (listenTls === undefined) noEffect("tlsClientCaFile", "listen_tls isn't set");
  if (!usesTlsServer) noEffect("datastoreCaFile", "servers doesn't begin with rediss://");
  else if ("datastoreCaFile" in values && values.datastoreCaFile === undefined) {
    problem("server", "rediss:// requires datastore_tls_ca_file");
  }
  if (usesTlsServer && dataStore === "memcached") {
    problem("server", "expected a Memcached server without TLS, got rediss://");
  }
  checkPeers(values, { problem, noEffect });
}

function checkPeers(values: Values, { problem, noEffect }: TlsFindings): void {
  const { secureServerOption: security, tlsCaFile, allowLegacyPeers } = values;
  if (security === undefined || allowLegacyPeers === undefined || !("tlsCaFile" in values)) return;
  if ((values.secret ?? values.host) !== undefined) noEffect("allowLegacyPeers", "peers need the secret");
  if (tlsCaFile !== undefined && !allowLegacyPeers) {
    if (security !== "all") {
      problem("tlsCaFile", `requires secure_server_option: all, got ${security}; or set allow_c_peers: true`);
    }
    for (const field of ["pemKeyFile", "mbufSize"] as const) noEffect(field, "tls_ca_file is set");
    return;
  }
  const reason = "secure_server_option is none";
  if (security === "none") { for (const field of ["pemKeyFile", "mbufSize"] as const) noEffect(field, reason); }
}
