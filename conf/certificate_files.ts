/** Reads the files that the options of the group "Encryption" name. */
import type { Conf } from "./schema.ts";
import { readTextFile } from "./text_file.ts";

/** Texts in PEM format. Undefined: the option isn't set. */
export interface CertificateFiles {
  readonly certificate: string | undefined;
  readonly key: string | undefined;
  readonly clientAuthorities: string | undefined;
  readonly nodeAuthorities: string | undefined;
  readonly datastoreAuthorities: string | undefined;
}

/** Throws if a file can't be read. */
export async function readCertificateFiles(conf: Conf): Promise<CertificateFiles> {
  const [certificate, key, clientAuthorities, nodeAuthorities, datastoreAuthorities] = await Promise.all([
    read("tls_cert_file", conf.tlsCertFile),
    read("tls_key_file", conf.tlsKeyFile),
    read("tls_client_ca_file", conf.tlsClientCaFile),
    read("tls_ca_file", conf.tlsCaFile),
    read("datastore_tls_ca_file", conf.datastoreCaFile),
  ]);
  return { certificate, key, clientAuthorities, nodeAuthorities, datastoreAuthorities };
}

/** Reads `pem_key_file`. Throws if it can't be read. */
export async function readSharedKey({ pemKeyFile }: Conf): Promise<string> {
  return (await read("pem_key_file", pemKeyFile))!;
}

async function read(option: string, path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined;
  return await readTextFile(path).catch((error) => {
    throw new Error(`${option} ${path}: ${error.message}`);
  });
}
