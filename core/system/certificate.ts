/** Writes X.509 certificates with `@peculiar/x509`, because node:crypto can only read them. */
import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey, generateKeyPairSync, hkdfSync, type KeyObject } from "node:crypto";
import { isIP } from "node:net";

export interface CertificateRequest {
  /** The common name. */
  readonly name: string;
  /** Host names and IP addresses that the certificate is valid for. */
  readonly hosts: readonly string[];
  /** P-256 or Ed25519, as `createKey` makes them. */
  readonly key: KeyObject;
  /** The signer of the certificate. Default: self-signed. */
  readonly issuer?: { readonly name: string; readonly key: KeyObject };
  /** True for a CA certificate, which may sign other certificates. */
  readonly isAuthority?: boolean;
  readonly validFrom: Date;
  readonly validUntil: Date;
}

/** A new private key on the curve P-256, which all clients support. */
export function createKey(): KeyObject {
  return generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
}

/** The Ed25519 key with this seed of 32 bytes. */
function keyOfSeed(seed: Uint8Array): KeyObject {
  // RFC 8410, section 7: the seed follows a fixed head.
  const head = Buffer.from("302e020100300506032b657004220420", "hex");
  return createPrivateKey({ key: Buffer.concat([head, seed]), format: "der", type: "pkcs8" });
}

export function pemOf(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }) as string;
}

/**
 * An identity that all nodes with the same private key have. They accept only certificates of the key that is derived
 * from it, so no CA is needed.
 */
export function deriveIdentity(privateKey: string) {
  const secret = createPrivateKey(privateKey).export({ type: "pkcs8", format: "der" }) as Buffer;
  const seed = hkdfSync("sha256", secret, new Uint8Array(0), "dynomite: TLS between nodes", 32);
  return identityOfSeed(new Uint8Array(seed));
}
/** `seed` has 32 bytes. */
export async function identityOfSeed(seed: Uint8Array) {
  const key = keyOfSeed(seed);
  const validity = { validFrom: new Date("2000-01-01T00:00:00Z"), validUntil: new Date("9999-12-31T23:59:59Z") };
  const certificate = await writeCertificate({ name: "dynomite", hosts: ["dynomite"], key, ...validity });
  return { certificate, key: pemOf(key), authorities: certificate };
}

/** Returns the certificate as PEM. */
export async function writeCertificate(request: CertificateRequest): Promise<string> {
  // Loaded on demand, because only nodes that generate a certificate need it. The library needs this polyfill first.
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const { name, hosts, key, isAuthority = false, issuer = { name, key } } = request;
  const { KeyUsageFlags: { keyCertSign, digitalSignature }, ExtendedKeyUsage: { serverAuth, clientAuth } } = x509;
  const algorithm = issuer.key.asymmetricKeyType === "ed25519" ? "Ed25519" : { name: "ECDSA", namedCurve: "P-256" };
  const signingKey = new Uint8Array(issuer.key.export({ type: "pkcs8", format: "der" }));
  const alternativeNames = hosts.map((value) => ({ type: isIP(value) ? "ip" as const : "dns" as const, value }));
  const spkiOf = (of: KeyObject) => new Uint8Array(createPublicKey(of).export({ type: "spki", format: "der" }));
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: [{ CN: [issuer.name] }],
    notBefore: request.validFrom,
    notAfter: request.validUntil,
    publicKey: spkiOf(key),
    signingKey: await crypto.subtle.importKey("pkcs8", signingKey, algorithm, false, ["sign"]),
    extensions: [
      new x509.BasicConstraintsExtension(isAuthority, undefined, true),
      new x509.KeyUsagesExtension(isAuthority ? keyCertSign : digitalSignature, true),
      // Strict clients, such as Python's, require both.
      await x509.SubjectKeyIdentifierExtension.create(spkiOf(key), false, crypto),
      await x509.AuthorityKeyIdentifierExtension.create(spkiOf(issuer.key), false, crypto),
      ...isAuthority ? [] : [new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth])],
      ...hosts.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(alternativeNames)],
    ],
  }, crypto);
  return `${certificate.toString("pem")}\n`;
}
