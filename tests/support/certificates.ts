/** Certificate authorities for tests. */
import type { KeyObject } from "node:crypto";
import { createKey, pemOf, writeCertificate } from "../../core/system/certificate.ts";

const DAY_MS = 24 * 3600 * 1000;
const HOSTS = ["127.0.0.1", "localhost"];

export interface IssuedFiles {
  readonly certificate: string;
  readonly key: string;
  /** The certificate of the authority. */
  readonly authorities: string;
}

export class TestAuthority {
  readonly certificate: string;
  readonly #key: KeyObject;

  private constructor(certificate: string, key: KeyObject) {
    this.certificate = certificate;
    this.#key = key;
  }

  static async create(): Promise<TestAuthority> {
    const key = createKey();
    const request = { name: "test authority", hosts: [], key, isAuthority: true, ...validity(1) };
    return new TestAuthority(await writeCertificate(request), key);
  }

  /** A certificate that ends in `days`, or has ended if that is negative. */
  async issue(hosts: readonly string[] = HOSTS, days = 1): Promise<IssuedFiles> {
    const key = createKey();
    const issuer = { name: "test authority", key: this.#key };
    const certificate = await writeCertificate({ name: "test node", hosts, key, issuer, ...validity(days) });
    return { certificate, key: pemOf(key), authorities: this.certificate };
  }
}

function validity(days: number) {
  const now = Date.now();
  return { validFrom: new Date(now - 3 * DAY_MS), validUntil: new Date(now + days * DAY_MS) };
}

/** Files of certificates, removed at the end. */
export class CertificateFolder implements AsyncDisposable {
  readonly path = Deno.makeTempDirSync({ prefix: "dynomite_tls_" });

  /** Writes or replaces the files `NAME.crt`, `NAME.key` and `NAME-ca.crt`. Returns the options for them. */
  write(name: string, { certificate, key, authorities }: IssuedFiles) {
    const files = {
      tlsCertFile: `${this.path}/${name}.crt`,
      tlsKeyFile: `${this.path}/${name}.key`,
      authorities: `${this.path}/${name}-ca.crt`,
    };
    Deno.writeTextFileSync(files.tlsCertFile, certificate);
    Deno.writeTextFileSync(files.tlsKeyFile, key);
    Deno.writeTextFileSync(files.authorities, authorities);
    return files;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.path, { recursive: true });
  }
}
