/**
 * TLS with the certificates for one purpose: clients, other nodes, or the datastore. They can be replaced at any time.
 */
import { createPublicKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { versions } from "node:process";
import { connect, createServer, type SecureVersion, TLSSocket } from "node:tls";
import type { Connection } from "../system/transport.ts";
import { ConnectionStream, TlsConnection, type TlsPath } from "./tls_connection.ts";
import { PINNED_DENO } from "../system/pinned_deno.ts";

/** The first byte that a client sends (RFC 8446, 5.1). */
export const HANDSHAKE = 22;

/** The contents of the TLS files, in PEM format. */
export interface TlsFiles {
  /** This side's certificate and private key. */
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  /** The CA certificates that verify the other side. If set, clients must present a certificate. */
  readonly authorities?: string | undefined;
}

/** The other side has closed the connection during the handshake. */
export class EndedHandshake extends Error {
  override message = "TLS handshake failed: closed by the other side";
}

/** The other side presented no certificate. */
export class MissingCertificate extends Error {
  override message = "it has no certificate";
}

export class UntrustedCertificate extends Error {}

export class UnsupportedRuntime extends Error {
  constructor(problem = "can't check the certificates of others") {
    super(`Deno ${versions.deno} ${problem}; use Deno ${PINNED_DENO}`);
  }
}

interface TlsOptions {
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly ca: string | undefined;
  readonly minVersion: SecureVersion;
}

export class Tls {
  /** When the first of this side's certificates expires, in wall clock ms. */
  expiresAt: number | undefined;
  readonly #minVersion: SecureVersion;
  readonly #path: TlsPath;
  #options!: TlsOptions;
  #authorities: readonly X509Certificate[] | undefined;

  /** Throws if the files don't match, or if the runtime can't check certificates. Nodes call `openTls` instead. */
  constructor(files: TlsFiles, minVersion: SecureVersion = "TLSv1.2", path: TlsPath = "records") {
    if (!("getPeerX509Certificate" in TLSSocket.prototype)) throw new UnsupportedRuntime();
    this.#minVersion = minVersion;
    this.#path = path;
    this.use(files);
  }

  /** Uses other files for all handshakes from now on. Throws, and keeps the old ones, if they don't match. */
  use({ certificate, key: keyFile, authorities }: TlsFiles): void {
    const key = keyFile === undefined ? undefined : privateKeyIn(keyFile);
    if (certificate !== undefined && key !== undefined) {
      const spki = { type: "spki", format: "pem" } as const;
      if (readCertificates(certificate)[0]!.publicKey.export(spki) !== createPublicKey(key).export(spki)) {
        throw new Error("the private key doesn't belong to the certificate");
      }
    }
    this.#authorities = authorities === undefined ? undefined : readCertificates(authorities);
    if (certificate !== undefined) {
      this.expiresAt = Math.min(...readCertificates(certificate).map(({ validTo }) => Date.parse(validTo)));
    }
    this.#options = { cert: certificate, key, ca: authorities, minVersion: this.#minVersion };
  }

  /** Answers the handshake of a client. `received` was read from the connection before. Throws if it is refused. */
  accept(connection: Connection, received?: Uint8Array): Promise<Connection> {
    return new Promise((resolve, reject) => {
      if (received !== undefined && received[0] !== HANDSHAKE) return reject(new Error("it doesn't use TLS"));
      const requestCert = this.#authorities !== undefined;
      const stream = new ConnectionStream(connection, received);
      // One server per connection, because nothing else shows which connection a socket belongs to.
      const server = createServer({ ...this.#options, requestCert, rejectUnauthorized: false }, (socket) => {
        finish(socket, stream, this.#path, () => requestCert && this.#check(socket), resolve, reject);
      });
      server.on("tlsClientError", (error) => reject(handshakeError(error.message)));
      // Load balancers close a connection with the last message of the handshake. The server emits no event then.
      for (const event of ["end", "close"]) {
        stream.on(event, () => reject(new EndedHandshake()));
      }
      server.emit("connection", stream);
    });
  }

  /**
   * Begins a handshake. `host` is undefined if the certificate may be for any host. Throws if the other side is
   * refused.
   */
  connect(connection: Connection, host: string | undefined): Promise<Connection> {
    return this.#connect(connection, host, (socket) => this.#check(socket, host));
  }

  #connect(connection: Connection, host: string | undefined, check: (socket: TLSSocket) => void): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const stream = new ConnectionStream(connection);
      const socket = connect({
        ...this.#options,
        socket: stream,
        servername: host === undefined || isIP(host) ? "" : host,
        rejectUnauthorized: false,
        checkServerIdentity: () => undefined,
      }, () => finish(socket, stream, this.#path, () => check(socket), resolve, reject));
      socket.on("error", (error) => reject(handshakeError(error.message)));
      socket.on("close", () => reject(handshakeError("closed by the other side")));
    });
  }

  /** Does a handshake with itself, over the two ends of a connection. Throws if `accept` would refuse this side. */
  async acceptSelf(near: Connection, far: Connection): Promise<void> {
    const [accepted] = await Promise.allSettled([this.accept(far), this.#connect(near, undefined, () => {})]);
    near.close();
    far.close();
    if (accepted.status === "rejected") throw accepted.reason;
  }

  /**
   * Throws if the certificate of the other side isn't valid. `authorized` alone doesn't prove that: the runtime may set
   * it after a resumed session, or for a CA that browsers trust.
   */
  #check(socket: TLSSocket, host?: string): void {
    const chain = chainOf(socket);
    const [leaf] = chain;
    if (leaf === undefined) throw new MissingCertificate();
    const now = Date.now();
    if (now > Date.parse(leaf.validTo)) throw new Error(`its certificate expired on ${leaf.validTo}`);
    if (now < Date.parse(leaf.validFrom)) throw new Error(`its certificate is valid only from ${leaf.validFrom}`);
    // The runtime can't tell whether the other side has the key of such a certificate.
    if (!socket.authorized && !hasVersionField(leaf)) {
      throw new UntrustedCertificate(
        `its certificate (${leaf.subject}) has version 1; sign it again with an extension, such as subjectAltName`,
      );
    }
    if (!socket.authorized || (this.#authorities !== undefined && !isSigned(chain, this.#authorities))) {
      throw new UntrustedCertificate(`its certificate (${leaf.subject}) isn't signed by a trusted CA`);
    }
    if (host !== undefined && (isIP(host) ? leaf.checkIP(host) : leaf.checkHost(host)) === undefined) {
      throw new Error(`its certificate is for ${leaf.subjectAltName ?? leaf.subject}, not for ${host}`);
    }
  }
}

/** Ends a handshake with `check`, which throws if the other side is refused. */
function finish(
  socket: TLSSocket,
  stream: ConnectionStream,
  path: TlsPath,
  check: () => void,
  resolve: (connection: Connection) => void,
  reject: (error: unknown) => void,
): void {
  try {
    check();
    resolve(new TlsConnection(socket, stream, path));
  } catch (error) {
    socket.destroy();
    reject(error);
  }
}

function handshakeError(reason: string): Error {
  return new Error(`TLS handshake failed: ${reason}`);
}

/** The certificates in a text in PEM format. Throws if there is none. */
function readCertificates(text: string): readonly X509Certificate[] {
  const found = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (found === null) throw new Error("expected a certificate in PEM format");
  return found.map((pem) => new X509Certificate(pem));
}

/** Only version 1 has none. It would be the first element of the inner of two sequences (RFC 5280, 4.1). */
function hasVersionField({ raw }: X509Certificate): boolean {
  const contentOf = (start: number) => start + 2 + (raw[start + 1]! < 0x80 ? 0 : raw[start + 1]! - 0x80);
  return raw[contentOf(contentOf(0))] === 0xa0;
}

/** The file may also have the parameters of a curve, or the certificate. */
function privateKeyIn(text: string): string {
  const pem = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----.+?-----END \1-----/s.exec(text)?.[0];
  if (pem === undefined) throw new Error("expected a private key in PEM format");
  if (pem.includes("ENCRYPTED")) {
    throw new Error("expected a private key without a passphrase; openssl pkey removes it");
  }
  return `${pem}\n`;
}

/** The certificate of the other side, followed by those of intermediate CAs. */
function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  const chain: X509Certificate[] = [];
  // The last one of a chain is its own issuer.
  for (let next = socket.getPeerX509Certificate(); next !== undefined; next = next.issuerCertificate) {
    if (chain.some(({ fingerprint256 }) => fingerprint256 === next!.fingerprint256)) break;
    chain.push(next);
  }
  return chain;
}

/** True if one of `authorities` signed the first certificate of `chain`, directly or through the next ones. */
function isSigned(chain: readonly X509Certificate[], authorities: readonly X509Certificate[]): boolean {
  for (const [i, certificate] of chain.entries()) {
    if (i > 0 && !chain[i - 1]!.verify(certificate.publicKey)) return false;
    if (authorities.some(({ subject, publicKey }) => subject === certificate.issuer && certificate.verify(publicKey))) {
      return true;
    }
  }
  return false;
}
