/**
 * What docs/operate/production.md adds to the README's cluster: host names, credentials in files, only TLS on the client
 * and stats ports, and a user that can't run `FLUSHALL` or `CONFIG`.
 */
import { createKey, pemOf, writeCertificate } from "../../../core/system/certificate.ts";
import type { Login } from "../../../protocols/redis/oracle/resp_client.ts";

/** The only name that resolves on every machine. */
export const HOST_NAME = "localhost";
const VALID_MS = 365 * 24 * 3_600_000;

export interface Checklist {
  /** How applications connect. */
  readonly login: Login;
  readonly adminToken: string;
  /** Writes a node's files to `folder`, and returns the flags that use them. */
  install(folder: string, ports: { readonly clients: number; readonly peers: number }): readonly string[];
}

/** The CA certificate among a node's files, for the `--ca-file` of commands. */
export function caFileIn(folder: string): string {
  return `${folder}/ca.crt`;
}

/** Generates the certificates and credentials of one cluster. */
export async function createChecklist(): Promise<Checklist> {
  const validity = { validFrom: new Date(), validUntil: new Date(Date.now() + VALID_MS) };
  const [issuer, key] = [{ name: "dynomite torture", key: createKey() }, createKey()];
  const ca = await writeCertificate({ ...issuer, hosts: [], isAuthority: true, ...validity });
  const login = { ca, user: "app", password: crypto.randomUUID() };
  const adminToken = crypto.randomUUID();
  /** The content of each file, by the option that names it. */
  const files = {
    secret_file: crypto.randomUUID(),
    requirepass_file: crypto.randomUUID(),
    admin_token_file: adminToken,
    aclfile: `user ${login.user} on >${login.password} ~* &* +@all -flushall -config\n`,
    tls_cert_file: await writeCertificate({
      name: HOST_NAME,
      hosts: [HOST_NAME, "127.0.0.1"],
      key,
      issuer,
      ...validity,
    }),
    tls_key_file: pemOf(key),
  };
  return {
    login,
    adminToken,
    install(folder, { clients, peers }) {
      Deno.writeTextFileSync(caFileIn(folder), ca);
      for (const [name, text] of Object.entries(files)) {
        Deno.writeTextFileSync(`${folder}/${name}`, text, { mode: 0o600 });
      }
      const settings = [
        ...Object.keys(files).map((name) => `${name}=${folder}/${name}`),
        "listen=none",
        `listen_tls=127.0.0.1:${clients}`,
        // The host name may also stand for ::1.
        `dyn_listen=127.0.0.1:${peers}`,
        "stats_tls=true",
      ];
      return ["--standalone-port", "--stats-addr=127.0.0.1", ...settings.flatMap((setting) => ["--set", setting])];
    },
  };
}
